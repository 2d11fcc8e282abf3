//! Chooses the version of a chart as Helm's `--version` and `--devel` do.

use semver::Version;

use crate::failure::Failure;
use crate::package::requirement::{BadConstraint, Constraint};
use crate::reason::Code;

/// A version, a range of versions, or the newest one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    range: Option<(String, Constraint)>,
    pre_releases: bool,
}

impl Wanted {
    /// `pre_releases` counts only without a range.
    ///
    /// # Errors
    /// If the range cannot be parsed.
    pub fn new(range: Option<&str>, pre_releases: bool) -> Result<Self, BadConstraint> {
        let range = range.map(str::trim).filter(|it| !it.is_empty());
        let range = range.map(|text| Constraint::parse(text).map(|parsed| (text.to_owned(), parsed))).transpose()?;
        Ok(Self { range, pre_releases })
    }

    /// The text that was given, if it is one complete version.
    #[must_use]
    pub fn exact(&self) -> Option<&str> {
        self.range.as_ref().map(|(text, _)| text.as_str()).filter(|text| version_of_tag(text).is_some())
    }

    /// The exact version if it is available, else the highest that matches.
    ///
    /// # Errors
    /// `VersionNotFound`.
    pub fn select<'a>(
        &self,
        chart: &str,
        available: impl Iterator<Item = &'a Version> + Clone,
    ) -> Result<&'a Version, Failure> {
        let exact = self.exact().and_then(version_of_tag);
        let matching = available.clone().filter(|version| match &self.range {
            Some((_, range)) => range.matches(version),
            None => self.pre_releases || version.pre.is_empty(),
        });
        matching.max_by_key(|version| (exact.as_ref() == Some(*version), *version)).ok_or_else(|| {
            let failure = Code::VersionNotFound.failure(match &self.range {
                Some((text, _)) => format!("no version of '{chart}' matches {text}"),
                None => format!("'{chart}' has no released version"),
            });
            match available.max() {
                Some(newest) => failure.hint(format!("the newest is {newest}; choose it with --version")),
                None => failure.hint("check the name and the address"),
            }
        })
    }
}

/// The version in a tag, with or without `v`. Helm writes `_` for `+`.
#[must_use]
pub fn version_of_tag(tag: &str) -> Option<Version> {
    Version::parse(&tag.strip_prefix('v').unwrap_or(tag).replace('_', "+")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_chosen_as_helm_chooses_it() {
        let tags = ["1.2.0", "v1.2.10", "1.2.9", "1.3.0_a", "1.3.0_b", "2.0.0-rc.1"];
        let available = tags.map(|tag| version_of_tag(tag).unwrap());
        for (range, devel, expected) in [
            (None, false, Ok("1.3.0+b")),
            (None, true, Ok("2.0.0-rc.1")),
            (Some("1.2"), true, Ok("1.2.10")),
            (Some("v1.2.9"), false, Ok("1.2.9")),
            (Some("1.3.0+a"), false, Ok("1.3.0+a")),
            (Some("2.0.0-rc.1"), false, Ok("2.0.0-rc.1")),
            (Some("^2"), false, Err("no version of 'web' matches ^2")),
        ] {
            let chosen = Wanted::new(range, devel).unwrap().select("web", available.iter());
            let chosen = chosen.map(Version::to_string).map_err(|it| it.message);
            assert_eq!(chosen, expected.map(str::to_owned).map_err(str::to_owned), "{range:?}");
        }
    }
}
