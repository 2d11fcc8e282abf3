//! Versions and constraints as in Go's [Masterminds/semver](https://github.com/Masterminds/semver) v3.
//!
//! `>= 1.70`, `~1.2`, `^1`, `1.x`, `1.2 - 1.4`, a comma or space for "and", `||` for "or". Cargo's requirement syntax has
//! no `!=` or `||` and treats partial versions differently, so only the version type comes from the `semver` crate.
//! As of v3.4, a pre-release matches only if some comparator of the "and" group has a pre-release.
//!
//! Package manifests may also use `==`, an empty build suffix (`1.2+`) and wildcards in a version. The `strict` functions
//! reject these, as Helm does.

use std::cmp::Ordering;

use semver::{BuildMetadata, Prerelease, Version};

/// A parsed constraint: any group must match, and within a group every comparator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Constraint(Vec<Vec<Comparator>>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operator {
    Equal,
    NotEqual,
    Greater,
    Less,
    GreaterOrEqual,
    LessOrEqual,
    Tilde,
    Caret,
}

/// How much of a version was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Written {
    Nothing,
    Major,
    Minor,
    All,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Comparator {
    operator: Operator,
    written: Written,
    version: Version,
}

impl Constraint {
    /// Parses a constraint, or says what is wrong with it.
    pub fn parse(text: &str) -> Result<Self, String> {
        text.split("||").map(group).collect::<Result<_, _>>().map(Self)
    }

    /// Parses a constraint in the syntax that Helm accepts.
    pub fn parse_strict(text: &str) -> Option<Self> {
        Self::parse(text).ok().filter(|_| !text.contains("==") && !has_empty_build(text))
    }

    /// Whether a version satisfies the constraint.
    pub fn matches(&self, version: &Version) -> bool {
        self.0.iter().any(|all| {
            let mentions_pre = all.iter().any(|comparator| !comparator.version.pre.is_empty());
            (version.pre.is_empty() || mentions_pre) && all.iter().all(|comparator| comparator.matches(version))
        })
    }

    /// The versions that the constraint mentions.
    pub fn bounds(&self) -> impl Iterator<Item = &Version> {
        self.0.iter().flatten().map(|comparator| &comparator.version)
    }
}

/// Parses `v1.30.2`, `1.30` or `v1.30.2-rc.1+build`, or says what is wrong with it. Missing components are 0.
pub fn parse_version(text: &str) -> Result<Version, String> {
    match partial(text)? {
        (Written::Nothing, _) => Err("expected a major version".to_owned()),
        (_, version) => Ok(version),
    }
}

/// Parses a version in the syntax that Helm accepts, which is at most 256 bytes long.
pub fn parse_version_strict(text: &str) -> Option<Version> {
    let has_wildcard = text.split(['-', '+']).next()?.contains(['x', 'X', '*']);
    if text.len() > 256 || has_wildcard || has_empty_build(text) { None } else { parse_version(text).ok() }
}

fn has_empty_build(text: &str) -> bool {
    text.split('+').skip(1).any(|build| !build.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '-'))
}

/// Splits one "and"-group.
fn group(text: &str) -> Result<Vec<Comparator>, String> {
    let mut comparators = Vec::new();
    // Commas are blanks; a blank after an operator is none.
    let spaced = text.replace(',', " , ");
    let mut words = spaced.split_whitespace().peekable();
    let mut separated = true;
    while let Some(word) = words.next() {
        if word == "," {
            if separated {
                return Err("expected a version before ','".to_owned());
            }
            separated = true;
            continue;
        }
        separated = false;
        let (operator, mut rest) = operator(word);
        if rest.is_empty() {
            rest =
                words.next().filter(|next| *next != ",").ok_or_else(|| format!("expected a version after '{word}'"))?;
        }
        if operator.is_none() && words.peek() == Some(&"-") {
            words.next();
            let last = words.next().filter(|next| *next != ",").ok_or("expected a version after '-'".to_owned())?;
            comparators.push(comparator(Operator::GreaterOrEqual, rest)?);
            comparators.push(comparator(Operator::LessOrEqual, last)?);
            continue;
        }
        // `>=1.2<2` without a blank is valid.
        let mut operator = operator.unwrap_or(Operator::Equal);
        while let Some(at) = rest.find(['<', '>', '=', '!', '~', '^']) {
            let (version, tail) = rest.split_at(at);
            comparators.push(comparator(operator, version)?);
            let (next, after) = self::operator(tail);
            operator = next.ok_or_else(|| format!("unknown operator in '{tail}'"))?;
            rest = after;
            if rest.is_empty() {
                rest = words.next().ok_or_else(|| format!("expected a version after '{tail}'"))?;
            }
        }
        comparators.push(comparator(operator, rest)?);
    }
    match (comparators.is_empty(), separated) {
        (true, _) => Err("expected a version".to_owned()),
        (false, true) => Err("expected a version after ','".to_owned()),
        (false, false) => Ok(comparators),
    }
}

fn operator(word: &str) -> (Option<Operator>, &str) {
    // Longest first.
    const OPERATORS: [(&str, Operator); 12] = [
        ("!=", Operator::NotEqual),
        (">=", Operator::GreaterOrEqual),
        ("=>", Operator::GreaterOrEqual),
        ("<=", Operator::LessOrEqual),
        ("=<", Operator::LessOrEqual),
        ("~>", Operator::Tilde),
        ("==", Operator::Equal),
        ("=", Operator::Equal),
        (">", Operator::Greater),
        ("<", Operator::Less),
        ("~", Operator::Tilde),
        ("^", Operator::Caret),
    ];
    OPERATORS
        .iter()
        .find_map(|(text, operator)| word.strip_prefix(text).map(|rest| (Some(*operator), rest)))
        .unwrap_or((None, word))
}

fn comparator(operator: Operator, text: &str) -> Result<Comparator, String> {
    let (written, version) = partial(text)?;
    Ok(Comparator { operator, written, version })
}

/// A version of which parts may be missing or `x`, `X`, `*`.
fn partial(text: &str) -> Result<(Written, Version), String> {
    let plain = text.strip_prefix('v').unwrap_or(text);
    let end = plain.find(['-', '+']).unwrap_or(plain.len());
    let (numbers, suffix) = plain.split_at(end);
    let (pre, build) = match suffix.split_once('+') {
        Some((pre, build)) => (pre, build),
        None => (suffix, ""),
    };
    let mut parts = [0_u64; 3];
    let mut written = 0;
    let mut wild = false;
    for (index, part) in numbers.split('.').enumerate() {
        let Some(slot) = parts.get_mut(index) else { return Err(format!("'{text}' has more than three components")) };
        if matches!(part, "x" | "X" | "*") {
            wild = true;
        } else if part.is_empty() || !part.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(format!("'{text}' is not a valid version"));
        } else if !wild {
            *slot = part.parse().map_err(|_| format!("a number in '{text}' is too large"))?;
            written = index + 1;
        }
    }
    let mut version = Version::new(parts[0], parts[1], parts[2]);
    if let Some(pre) = pre.strip_prefix('-') {
        if pre.is_empty() {
            return Err(format!("empty pre-release in '{text}'"));
        }
        version.pre = Prerelease::new(pre).map_err(|_| format!("invalid pre-release in '{text}'"))?;
    }
    version.build = BuildMetadata::new(build).map_err(|_| format!("invalid build metadata in '{text}'"))?;
    let written = match written {
        0 => Written::Nothing,
        1 => Written::Major,
        2 => Written::Minor,
        _ => Written::All,
    };
    Ok((written, version))
}

impl Comparator {
    fn matches(&self, version: &Version) -> bool {
        let wanted = &self.version;
        let order = version.cmp_precedence(wanted);
        let major = version.major.cmp(&wanted.major);
        let minor = version.minor.cmp(&wanted.minor);
        match self.operator {
            Operator::Equal if self.written == Written::All => order == Ordering::Equal,
            Operator::Equal => self.tilde(version),
            Operator::NotEqual if self.written == Written::All => order != Ordering::Equal,
            Operator::NotEqual => !self.tilde(version),
            Operator::Less => order == Ordering::Less,
            Operator::GreaterOrEqual => order != Ordering::Less,
            // `> 11` means 12 or later, `> 11.1` means 11.2 or later.
            Operator::Greater => match self.written {
                Written::Nothing => false,
                Written::Major => major == Ordering::Greater,
                Written::Minor => major.then(minor) == Ordering::Greater,
                Written::All => order == Ordering::Greater,
            },
            // `<= 11` means all of 11.
            Operator::LessOrEqual => match self.written {
                Written::Nothing => true,
                Written::Major => major != Ordering::Greater,
                Written::Minor => major.then(minor) != Ordering::Greater,
                Written::All => order != Ordering::Greater,
            },
            Operator::Tilde => self.tilde(version),
            Operator::Caret => self.caret(version),
        }
    }

    /// The last written number may grow: `~1.2.3` is below 1.3, `~1` below 2.
    fn tilde(&self, version: &Version) -> bool {
        let wanted = &self.version;
        version.cmp_precedence(wanted) != Ordering::Less
            && match self.written {
                Written::Nothing => true,
                Written::Major => version.major == wanted.major,
                Written::Minor | Written::All => version.major == wanted.major && version.minor == wanted.minor,
            }
    }

    /// The first number that is not zero must stay.
    fn caret(&self, version: &Version) -> bool {
        let wanted = &self.version;
        if version.cmp_precedence(wanted) == Ordering::Less {
            return false;
        }
        match self.written {
            Written::Nothing => true,
            Written::Major => version.major == wanted.major,
            _ if wanted.major > 0 => version.major == wanted.major,
            Written::Minor => version.major == 0 && version.minor == wanted.minor,
            Written::All if wanted.minor > 0 => version.major == 0 && version.minor == wanted.minor,
            Written::All => version.major == 0 && version.minor == 0 && version.patch == wanted.patch,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_strict_syntax_rejects_what_helm_rejects() {
        for text in ["==1.2", "1.2+", "1.2+ || 3"] {
            assert!(Constraint::parse(text).unwrap().matches(&Version::new(1, 2, 5)), "{text}");
            assert_eq!(Constraint::parse_strict(text), None, "{text}");
        }
        for text in ["1.x", "1.0+"] {
            assert_eq!((parse_version(text), parse_version_strict(text)), (Ok(Version::new(1, 0, 0)), None), "{text}");
        }
        assert_eq!(parse_version_strict("v1.2-x+x").unwrap().to_string(), "1.2.0-x+x");
    }
}
