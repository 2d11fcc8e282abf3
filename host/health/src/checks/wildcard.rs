//! Wildcards over `group/Kind`, as regular expressions: `*`, `**`, `?`, `[a-z]`, `[!a]`, `{a,b}` and `\`.
//!
//! Argo CD uses two libraries. In doublestar `*` stops at `/`; in gobwas/glob, as Argo CD calls it, it does not.

use regex::Regex;

pub(super) fn is_pattern(key: &str) -> bool {
    key.contains(['*', '?', '[', '{', '\\'])
}

/// None if the pattern is malformed.
pub(super) fn compile(pattern: &str, star_matches_slash: bool) -> Option<Regex> {
    let any = if star_matches_slash { "." } else { "[^/]" };
    let literal = |c: char| regex::escape(c.encode_utf8(&mut [0; 4]));
    // A key has one slash at most, so `**` differs from `*` only at the beginning.
    let (mut regex, rest) = match pattern.strip_prefix("**/") {
        Some(rest) if !star_matches_slash => ("(?:.*/)?".to_owned(), rest),
        _ if pattern == "**" => (".*".to_owned(), ""),
        _ => (String::new(), pattern),
    };
    let mut open_braces = 0_usize;
    let mut chars = rest.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '*' => regex.extend([any, "*"]),
            '?' => regex.push_str(any),
            '[' => {
                regex.push_str(if chars.next_if(|c| matches!(c, '!' | '^')).is_some() { "[^" } else { "[" });
                loop {
                    match chars.next()? {
                        ']' => break regex.push(']'),
                        '-' => regex.push('-'),
                        '\\' => regex.push_str(&literal(chars.next()?)),
                        c => regex.push_str(&literal(c)),
                    }
                }
            }
            '{' => {
                open_braces += 1;
                regex.push_str("(?:");
            }
            ',' if open_braces > 0 => regex.push('|'),
            '}' if open_braces > 0 => {
                open_braces -= 1;
                regex.push(')');
            }
            '\\' => regex.push_str(&literal(chars.next()?)),
            c => regex.push_str(&literal(c)),
        }
    }
    Regex::new(&format!("^{regex}$")).ok()
}
