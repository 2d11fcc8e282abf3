//! Rewrites go-yaml's dialect as standard YAML.
//!
//! This is a single pass that finds token boundaries by go-yaml's rules. It builds no values and validates nothing: what
//! it does not recognize is copied for the parser to report.

/// Added indentation may grow the input by this factor, plus [`GROWTH_SLACK`] bytes.
const GROWTH_FACTOR: usize = 8;
const GROWTH_SLACK: usize = 4096;

/// Returns standard YAML that means what `text` means to go-yaml. Line numbers are preserved.
///
/// * Continuation lines of flow collections and quoted scalars are indented, as are block scalar headers.
/// * Tabs between tokens become spaces.
/// * Comments are removed, including those with no space before the `#`.
/// * The escape `\'` becomes `'`, and `*alias:` becomes `*alias :`.
/// * Plain scalars that only go-yaml reads as strings are quoted, such as the dash in `[cat, -]`.
/// * Decimal integers of more than 64 bits get the tag `!!float`.
///
/// Returns `None` if nothing changes, if a quote or bracket is unbalanced, or if the result would be too large.
#[must_use]
pub fn normalize(text: &str) -> Option<String> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text).replace("\r\n", "\n").replace('\r', "\n");
    let mut scanner = Scanner {
        rest: text.as_bytes(),
        output_max: text.len().saturating_mul(GROWTH_FACTOR).saturating_add(GROWTH_SLACK),
        key_allowed: true,
        ..Scanner::default()
    };
    while !scanner.rest.is_empty() {
        scanner.step()?;
    }
    String::from_utf8(scanner.output).ok().filter(|output| scanner.flow_depth == 0 && *output != text)
}

#[derive(Default)]
struct Scanner<'a> {
    rest: &'a [u8],
    /// Input column in bytes. Only ASCII can precede a token whose column matters.
    column: usize,
    output: Vec<u8>,
    output_max: usize,
    /// Columns of the open block collections.
    blocks: Vec<usize>,
    flow_depth: usize,
    /// Whether the next token can start a mapping key.
    key_allowed: bool,
    /// Column of the node on this line that a `:` would turn into the key of a block mapping.
    key_column: Option<usize>,
}

impl Scanner<'_> {
    fn step(&mut self) -> Option<()> {
        let in_flow = self.flow_depth > 0;
        match self.peek(0)? {
            b'\n' if in_flow => self.continuation_line()?,
            b'\n' => {
                self.copy(1);
                (self.key_allowed, self.key_column) = (true, None);
            }
            b'\t' if in_flow || !self.key_allowed => self.replace(1, b" "),
            b' ' | b'\t' => self.copy(1),
            b'#' => self.skip(self.line_length()),
            b'%' if self.column == 0 => self.copy(self.line_length()),
            _ if self.column == 0 && self.is_document_marker(0) => {
                self.copy(3);
                self.blocks.clear();
                self.key_allowed = false;
            }
            first => {
                while !in_flow && self.blocks.pop_if(|column| *column > self.column).is_some() {}
                self.token(first, in_flow)?;
            }
        }
        Some(())
    }

    fn token(&mut self, first: u8, in_flow: bool) -> Option<()> {
        match first {
            b']' | b'}' => {
                self.flow_depth = self.flow_depth.checked_sub(1)?;
                self.key_allowed = false;
                self.copy(1);
            }
            b',' => {
                self.key_allowed = true;
                self.copy(1);
            }
            b'?' if in_flow => self.flow_indicator(),
            b':' if in_flow && !self.key_allowed => self.flow_indicator(),
            b'-' | b'?' | b':' if !in_flow && self.is_separator(1) => {
                let key = self.key_column.take().filter(|_| first == b':');
                let column = key.unwrap_or(self.column);
                if column >= self.min_indent() {
                    self.blocks.push(column);
                }
                self.key_allowed = key.is_none();
                self.copy(1);
            }
            b'|' | b'>' if !in_flow => self.block_scalar()?,
            _ => {
                if self.key_allowed && !in_flow {
                    self.key_column = Some(self.column);
                }
                self.key_allowed = matches!(first, b'[' | b'{');
                self.node(first)?;
            }
        }
        Some(())
    }

    fn node(&mut self, first: u8) -> Option<()> {
        match first {
            b'[' | b'{' => {
                self.flow_depth += 1;
                self.copy(1);
            }
            b'&' | b'*' => {
                self.copy(self.count(0, |byte| !is_whitespace(byte) && !b":,[]{}".contains(&byte)));
                if self.peek(0) == Some(b':') {
                    self.output.push(b' ');
                }
            }
            b'!' if self.rest.starts_with(b"!!timestamp ") => self.replace("!!timestamp".len(), b"!!str"),
            b'!' => self.copy(self.count(0, |byte| !is_whitespace(byte))),
            b'"' | b'\'' => self.quoted_scalar(first)?,
            _ => self.plain_scalar()?,
        }
        Some(())
    }

    fn flow_indicator(&mut self) {
        self.copy(1);
        self.key_allowed = false;
        if !self.is_separator(0) {
            self.output.push(b' ');
        }
    }

    fn quoted_scalar(&mut self, quote: u8) -> Option<()> {
        self.copy(1);
        loop {
            match (quote, self.peek(0)?, self.peek(1)) {
                (_, b'\n', _) => self.continuation_line()?,
                (b'"', b'\\', Some(b'\'')) => self.replace(2, b"'"),
                (b'"', b'\\', Some(b'"' | b'\\')) | (b'\'', b'\'', Some(b'\'')) => self.copy(2),
                (_, byte, _) => {
                    self.copy(1);
                    if byte == quote {
                        return Some(());
                    }
                }
            }
        }
    }

    fn plain_scalar(&mut self) -> Option<()> {
        let start = self.output.len();
        loop {
            self.copy(1);
            while !self.is_separator(0) && !self.ends_plain_scalar(0) {
                self.copy(1);
            }
            let gap = self.count(0, is_whitespace);
            let next_indent = self.rest[..gap].iter().rev().position(|byte| *byte == b'\n');
            let outdented = next_indent.is_some_and(|indent| {
                (self.flow_depth == 0 && indent < self.min_indent()) || (indent == 0 && self.is_document_marker(gap))
            });
            if outdented || matches!(self.peek(gap), None | Some(b'#')) || self.ends_plain_scalar(gap) {
                break;
            }
            self.copy(self.count(0, is_blank));
            while self.peek(0) == Some(b'\n') {
                if self.flow_depth > 0 {
                    self.continuation_line()?;
                } else {
                    self.copy(self.count(0, is_whitespace));
                }
            }
        }
        let ends_with_indicator = match self.output[start..] {
            [b'-'] => !self.is_separator(0),
            [_, .., b'-' | b':'] => true,
            _ => false,
        };
        if (self.flow_depth > 0 && ends_with_indicator) || needs_quotes(&self.output[start..]) {
            let scalar = String::from_utf8(self.output.split_off(start)).ok()?;
            self.output.extend(format!("'{}'", scalar.replace('\'', "''")).bytes());
        } else if is_wide_integer(&self.output[start..], 10) && self.peek(0) != Some(b':') && !self.has_tag(start) {
            self.output.splice(start..start, *b"!!float ");
        }
        Some(())
    }

    /// Whether a tag precedes the scalar that starts at this place in the output.
    fn has_tag(&self, start: usize) -> bool {
        let before = self.output[..start].trim_ascii_end();
        let word = before.rsplit(|byte| is_whitespace(*byte) || b",[{".contains(byte)).next();
        word.is_some_and(|it| it.starts_with(b"!"))
    }

    fn ends_plain_scalar(&self, offset: usize) -> bool {
        match self.peek(offset) {
            Some(b':') => self.is_separator(offset + 1),
            Some(b',' | b'[' | b']' | b'{' | b'}') => self.flow_depth > 0,
            _ => false,
        }
    }

    fn block_scalar(&mut self) -> Option<()> {
        self.pad(self.min_indent().saturating_sub(self.column))?;
        let header = 1 + self.count(1, |byte| matches!(byte, b'+' | b'-' | b'1'..=b'9'));
        let digit = self.rest[..header].iter().find(|byte| byte.is_ascii_digit());
        let explicit = digit.map(|digit| self.blocks.last().unwrap_or(&0) + usize::from(digit - b'0'));
        self.copy(header);
        if matches!(self.peek(self.count(0, is_blank)), Some(b'#' | b'\n') | None) {
            self.skip(self.line_length());
        }
        let indent = explicit.unwrap_or_else(|| {
            let leading = &self.rest[..self.count(0, |byte| matches!(byte, b' ' | b'\n'))];
            leading.split(|byte| *byte == b'\n').map(<[u8]>::len).fold(self.min_indent().max(1), usize::max)
        });
        while self.peek(0) == Some(b'\n') {
            self.copy(1);
            let spaces = self.count(0, |byte| byte == b' ');
            if spaces < indent && spaces < self.line_length() {
                break;
            }
            self.copy(self.line_length());
        }
        // Comments are kept here: an empty line in their place could become part of the scalar.
        if self.peek(self.count(0, is_blank)) == Some(b'#') {
            self.replace(self.line_length(), b"#");
        }
        (self.key_allowed, self.key_column) = (true, None);
        Some(())
    }

    /// Copies a line break and indents the next line deeper than the enclosing block collection.
    fn continuation_line(&mut self) -> Option<()> {
        self.copy(1);
        if self.is_document_marker(0) {
            return None;
        }
        self.skip(self.count(0, is_blank));
        if self.is_separator(0) { Some(()) } else { self.pad(self.column.max(self.min_indent() + 1)) }
    }

    /// The first column that is inside the innermost block collection.
    fn min_indent(&self) -> usize {
        self.blocks.last().map_or(0, |column| column + 1)
    }

    fn is_document_marker(&self, offset: usize) -> bool {
        matches!(self.rest.get(offset..offset + 3), Some(b"---" | b"...")) && self.is_separator(offset + 3)
    }

    fn is_separator(&self, offset: usize) -> bool {
        self.peek(offset).is_none_or(is_whitespace)
    }

    fn peek(&self, offset: usize) -> Option<u8> {
        self.rest.get(offset).copied()
    }

    fn count(&self, offset: usize, predicate: impl Fn(u8) -> bool) -> usize {
        self.rest.iter().skip(offset).take_while(|byte| predicate(**byte)).count()
    }

    fn line_length(&self) -> usize {
        self.count(0, |byte| byte != b'\n')
    }

    fn skip(&mut self, length: usize) {
        let (skipped, rest) = self.rest.split_at(length);
        self.column = skipped.iter().rev().position(|byte| *byte == b'\n').unwrap_or(self.column + length);
        self.rest = rest;
    }

    fn copy(&mut self, length: usize) {
        self.replace(length, &self.rest[..length]);
    }

    fn replace(&mut self, length: usize, replacement: &[u8]) {
        self.output.extend_from_slice(replacement);
        self.skip(length);
    }

    fn pad(&mut self, spaces: usize) -> Option<()> {
        let length = self.output.len() + spaces;
        (length <= self.output_max).then(|| self.output.resize(length, b' '))
    }
}

/// Whether a plain scalar is a string only to go-yaml: it starts with a BOM, overflows a float like the Git hash `1234e567`, or is
/// hexadecimal and has more than 64 bits.
fn needs_quotes(scalar: &[u8]) -> bool {
    str::from_utf8(scalar).is_ok_and(|text| text.starts_with('\u{feff}') || text.parse().is_ok_and(f64::is_infinite))
        || scalar.strip_prefix(b"0x").is_some_and(|digits| is_wide_integer(digits, 16))
}

/// Whether the parser reads these digits as an integer of 128 bits, which JSON cannot hold.
fn is_wide_integer(digits: &[u8], radix: u32) -> bool {
    str::from_utf8(digits).is_ok_and(|text| match text.starts_with('-') {
        true => i128::from_str_radix(text, radix).is_ok_and(|it| i64::try_from(it).is_err()),
        false => u128::from_str_radix(text, radix).is_ok_and(|it| u64::try_from(it).is_err()),
    })
}

fn is_blank(byte: u8) -> bool {
    matches!(byte, b' ' | b'\t')
}

fn is_whitespace(byte: u8) -> bool {
    is_blank(byte) || byte == b'\n'
}
