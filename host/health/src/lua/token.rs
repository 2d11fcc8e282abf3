//! Lua source as tokens: enough to tell code from strings and comments. Syntax errors are left to the compiler.

/// A name, keyword, number, string (with its quotes) or operator.
#[derive(Clone, Copy, Debug)]
pub(super) struct Token<'a> {
    pub(super) text: &'a str,
    /// In bytes.
    pub(super) offset: usize,
    pub(super) line: usize,
}

pub(super) fn split(source: &str) -> Result<Vec<Token<'_>>, String> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let mut tokens = Vec::new();
    let (mut rest, mut line) = (source, 1);
    while let Some(first) = rest.chars().next() {
        let comment = rest.strip_prefix("--");
        let length = match (first, comment) {
            (_, Some(text)) => 2 + long_bracket(text).or_else(|| text.find(['\n', '\r'])).unwrap_or(text.len()),
            ('"' | '\'', _) => quoted(rest, first),
            ('[', _) => long_bracket(rest).unwrap_or(1),
            ('.' | ':', _) => rest.find(|c| c != first).unwrap_or(rest.len()),
            // Luau would read code inside a string after the first, and ignore everything after the second.
            ('`' | '\0', _) => return Err(format!("line {line}: unexpected character {first:?}")),
            _ if is_word(first) => rest.find(|c| !is_word(c)).unwrap_or(rest.len()),
            _ => first.len_utf8(),
        };
        let (text, after) = rest.split_at(length);
        if comment.is_none() && !first.is_whitespace() {
            tokens.push(Token { text, offset: source.len() - rest.len(), line });
        }
        line += text.matches('\n').count();
        rest = after;
    }
    Ok(tokens)
}

/// The length of `[==[ … ]==]`, if the text begins with one.
fn long_bracket(text: &str) -> Option<usize> {
    let inner = text.strip_prefix('[')?;
    let (level, rest) = inner.split_at(inner.find(|c| c != '=')?);
    let body = rest.strip_prefix('[')?;
    let close = format!("]{level}]");
    Some(body.find(&close).map_or(text.len(), |at| at + 2 * close.len()))
}

fn quoted(text: &str, quote: char) -> usize {
    let mut chars = text.char_indices().skip(1);
    while let Some((at, c)) = chars.next() {
        if c == quote {
            return at + 1;
        } else if c == '\\' {
            chars.next();
        }
    }
    text.len()
}
