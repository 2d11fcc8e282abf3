//! Schemas for Deckhouse have [Go's regular expressions](https://pkg.go.dev/regexp/syntax); the validator takes ECMAScript's.

const POSIX_CLASSES: [(&str, &str); 11] = [
    ("[:alnum:]", "0-9A-Za-z"),
    ("[:alpha:]", "A-Za-z"),
    ("[:ascii:]", r"\x00-\x7F"),
    ("[:blank:]", r"\t "),
    ("[:digit:]", "0-9"),
    ("[:lower:]", "a-z"),
    ("[:print:]", r"\x20-\x7E"),
    ("[:space:]", r" \t-\r"),
    ("[:upper:]", "A-Z"),
    ("[:word:]", "_0-9A-Za-z"),
    ("[:xdigit:]", "0-9A-Fa-f"),
];
/// In Go, a hyphen after a class escape is a literal.
const IN_CLASS: [(&str, &str); 3] = [(r"\w-", r"\w\-"), (r"\d-", r"\d\-"), (r"\s-", r"\s\-")];
const OUTSIDE_CLASS: [(&str, &str); 3] = [("(?P<", "(?<"), (r"\A", "(?-m:^)"), (r"\z", "(?-m:$)")];

/// Rewrites the common constructs that only Go has. The validator reports any others.
pub(super) fn to_ecmascript(pattern: &str) -> String {
    let start = if pattern.starts_with('^') { "^" } else { "" };
    let flags = pattern[start.len()..].strip_prefix("(?").and_then(|rest| rest.split_once(')'));
    match flags.filter(|(flags, _)| !flags.is_empty() && flags.chars().all(|it| "is".contains(it))) {
        Some((flags, rest)) => format!("(?{flags}:{start}{})", rewrite(rest)),
        None => rewrite(pattern),
    }
}

fn rewrite(mut rest: &str) -> String {
    let (mut out, mut in_class) = (String::new(), false);
    loop {
        let (table, classes) = if in_class { (&IN_CLASS, &POSIX_CLASSES[..]) } else { (&OUTSIDE_CLASS, &[][..]) };
        if let Some((after, new)) =
            table.iter().chain(classes).find_map(|(old, new)| Some((rest.strip_prefix(old)?, new)))
        {
            out.push_str(new);
            rest = after;
            continue;
        }
        let mut characters = rest.chars();
        let Some(first) = characters.next() else { return out };
        out.push(first);
        match first {
            '[' | ']' => in_class = first == '[',
            '\\' => {
                out.extend(characters.next());
                if out.ends_with(['p', 'P']) && characters.as_str().starts_with(char::is_uppercase) {
                    out.extend(characters.next().map(|category| format!("{{{category}}}")));
                }
            }
            _ => {}
        }
        rest = characters.as_str();
    }
}
