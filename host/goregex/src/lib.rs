//! Translates [Go's regular expressions](https://pkg.go.dev/regexp/syntax), which templates and CRDs use, for the `regex` crate.

/// Go's syntax in that of the crate: Perl classes are ASCII, `\Q..\E` quotes, a brace that repeats nothing is a brace.
#[must_use]
pub fn translate(pattern: &str) -> String {
    let chars: Vec<char> = pattern.chars().collect();
    let mut out = String::with_capacity(pattern.len() + 16);
    let (mut i, mut class) = (0, false);
    while let Some(c) = chars.get(i).copied() {
        i += 1;
        match c {
            '\\' => {
                let Some(next) = chars.get(i).copied() else {
                    out.push('\\');
                    break;
                };
                i += 1;
                match next {
                    'Q' => {
                        let rest: String = chars[i..].iter().collect();
                        let (quoted, length) = match rest.find("\\E") {
                            Some(end) => (&rest[..end], rest[..end].chars().count() + 2),
                            None => (rest.as_str(), rest.chars().count()),
                        };
                        out.push_str(&regex::escape(quoted));
                        i += length;
                    }
                    'd' => out.push_str(if class { "0-9" } else { "[0-9]" }),
                    'D' => out.push_str("[^0-9]"),
                    'w' => out.push_str(if class { "0-9A-Za-z_" } else { "[0-9A-Za-z_]" }),
                    'W' => out.push_str("[^0-9A-Za-z_]"),
                    's' => out.push_str(if class { r"\t\n\x0c\r " } else { r"[\t\n\x0c\r ]" }),
                    'S' => out.push_str(r"[^\t\n\x0c\r ]"),
                    'b' => out.push_str(r"(?-u:\b)"),
                    'B' if !class => out.push_str(r"(?-u:\B)"),
                    'p' | 'P' | 'x' if chars.get(i) == Some(&'{') => {
                        out.extend(['\\', next, '{']);
                        i += 1;
                    }
                    // Word boundaries in the crate, literals in Go.
                    '<' | '>' => out.push(next),
                    '0'..='7' if next == '0' || chars.get(i).is_some_and(|c| c.is_digit(8)) => {
                        let digits = chars[i - 1..].iter().take(3).map_while(|c| c.to_digit(8));
                        i += digits.clone().count() - 1;
                        out.push_str(&format!("\\x{{{:x}}}", digits.fold(0, |code, digit| code * 8 + digit)));
                    }
                    c => {
                        out.push('\\');
                        out.push(c);
                    }
                }
                // A Perl class does not start a range, as in `[\w-.]`.
                if class && "dDwWsS".contains(next) && chars.get(i) == Some(&'-') {
                    out.push_str("\\-");
                    i += 1;
                }
            }
            '[' if class => {
                // `[:alpha:]` stays; any other bracket inside a class is itself.
                if chars.get(i) == Some(&':') && chars[i + 1..].windows(2).take(8).any(|end| end == [':', ']']) {
                    out.push('[');
                    while let Some(c) = chars.get(i).copied() {
                        out.push(c);
                        i += 1;
                        if c == ']' {
                            break;
                        }
                    }
                } else {
                    out.push_str("\\[");
                }
            }
            '[' => {
                class = true;
                out.push('[');
                if chars.get(i) == Some(&'^') {
                    out.push('^');
                    i += 1;
                }
                // A bracket that comes first is itself.
                if chars.get(i) == Some(&']') {
                    out.push_str("\\]");
                    i += 1;
                }
            }
            ']' if class => {
                class = false;
                out.push(']');
            }
            '&' | '~' if class => {
                out.push('\\');
                out.push(c);
            }
            '-' if class && chars.get(i) == Some(&'-') => out.push_str("\\-"),
            '{' if !class => {
                let rest: String = chars[i..].iter().take_while(|c| **c != '}').collect();
                let closed = chars.get(i + rest.chars().count()) == Some(&'}');
                let is_repeat = closed
                    && rest.starts_with(|c: char| c.is_ascii_digit())
                    && rest.split(',').count() <= 2
                    && rest.chars().all(|c| c.is_ascii_digit() || c == ',');
                out.push_str(if is_repeat { "{" } else { "\\{" });
            }
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    #[test]
    fn patterns_match_what_they_match_in_go() {
        for (pattern, matching, other) in [
            (r"^[^/[\]{}]+$", "name", "a["),
            (r"^[\w-.]+$", "a-b.c", "é"),
            (r"^\p{L}{2}\x{2e}$", "éa.", "é1."),
            (r"^{{.+}}$", "{{a}}", "a"),
        ] {
            let regex = regex::Regex::new(&super::translate(pattern)).unwrap();
            assert_eq!([regex.is_match(matching), regex.is_match(other)], [true, false], "{pattern}");
        }
    }
}
