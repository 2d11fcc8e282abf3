//! The versions that the catalog offers, and the choice among them.

use std::collections::BTreeMap;

use semver::Version;
use serde_json::{Value, json};

use barbless_package::catalogue::signature::VERIFIED;
use barbless_package::catalogue::{Published, VersionId, metadata};
use barbless_package::failure::Failure;
use barbless_package::package::requirement::{Constraint, Platform, Requirements};
use barbless_package::reason::Code;
use barbless_release::application::update_policy::{Mode, Policy};

pub(super) const UPDATE_BLOCKED: &str = Code::UpdateBlocked.as_str();

/// What an update needs to know of an ApplicationPackageVersion.
#[derive(Debug, Clone, PartialEq)]
pub struct Offer {
    /// The version.
    pub id: VersionId,
    /// Why it cannot be installed.
    defect: Option<&'static str>,
    requirements: Requirements,
    /// `versionCompatibilityRules`.
    rules: Value,
}

/// The versions and channels of one package of one repository.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Offers {
    /// In any order.
    pub versions: Vec<Offer>,
    /// Versions by channel.
    pub channels: BTreeMap<String, Version>,
}

impl Offer {
    /// Reads an ApplicationPackageVersion. `None` if its spec names no version.
    #[must_use]
    pub fn of(object: &Value) -> Option<Self> {
        let (published, status) = (Published::of(object)?, &object["status"]);
        let mut conditions = status["conditions"].as_array().into_iter().flatten();
        let defect = if conditions.any(|it| it["type"] == VERIFIED && it["status"] != "True") {
            Some("its signature is not verified")
        } else if published.draft.is_some() {
            Some("it is a draft")
        } else {
            (!published.exists || published.meta.deleting).then_some("it was removed from the repository")
        };
        let described = &status["packageMetadata"];
        let outline = metadata::outline(&published.id, &json!({"packageMetadata": described}));
        Some(Self {
            id: published.id,
            defect,
            requirements: outline.map(|it| it.manifest.requirements).unwrap_or_default(),
            rules: described["versionCompatibilityRules"].clone(),
        })
    }
}

impl Offers {
    /// The version to update to, which is newer than `installed` and `floor`. `None` if there is no such version.
    pub(super) fn choose(
        &self,
        policy: &Policy,
        (installed, floor): (&Version, &Version),
        failed: impl Fn(&Version) -> bool,
        platform: &Platform,
    ) -> Result<Option<&Version>, Failure> {
        let head = policy.channel.as_ref().map(|channel| {
            self.channels.get(channel).ok_or_else(|| {
                let known = Vec::from_iter(self.channels.keys().map(String::as_str)).join(", ");
                Failure::new(
                    UPDATE_BLOCKED,
                    format!("the package has no channel '{channel}'; its channels are: [{known}]"),
                )
            })
        });
        let head = head.transpose()?;
        if self.versions.is_empty() {
            return Err(Failure::new(UPDATE_BLOCKED, "the catalog has no ApplicationPackageVersion of the package"));
        }
        if policy.versions.is_some() && !self.versions.iter().any(|it| policy.allows(it.id.version())) {
            return Err(Failure::new(UPDATE_BLOCKED, "no version of the catalog is in the range spec.update.versions"));
        }
        let mut newer = Vec::from_iter(self.versions.iter().filter(|it| {
            let version = it.id.version();
            version > installed.max(floor) && policy.allows(version) && head.is_none_or(|head| version <= head)
        }));
        newer.sort_by_key(|it| std::cmp::Reverse(it.id.version()));
        let Some(goal) = newer.first().filter(|it| head.is_none_or(|head| it.id.version() == head)) else {
            return Ok(None);
        };
        let objection = |offer: &Offer| {
            let version = offer.id.version();
            match policy.mode {
                _ if failed(version) => Some("it has failed and was rolled back".to_owned()),
                _ if offer.defect.is_some() => offer.defect.map(str::to_owned),
                Mode::Manual => Some("mode is Manual".to_owned()),
                Mode::AutoPatch if (version.major, version.minor) != (installed.major, installed.minor) => {
                    Some("mode AutoPatch allows only patch versions; set mode: Auto".to_owned())
                }
                _ => offer.requirements.unmet(platform).first().map(ToString::to_string),
            }
        };
        let with_rules = |offer: &Offer| {
            objection(offer).or_else(|| violation(&offer.rules["upgrade"], installed, offer.id.version(), installed))
        };
        // Older versions than that of a channel are only steps towards it.
        let has_alternatives = head.is_none() || objection(goal).is_none();
        match newer.iter().find(|it| has_alternatives && with_rules(it).is_none()) {
            Some(offer) => Ok(Some(offer.id.version())),
            None => {
                let why = with_rules(goal).unwrap_or_default();
                Err(Failure::new(UPDATE_BLOCKED, format!("version {} is not installed: {why}", goal.id.version())))
            }
        }
    }

    /// Why the rules of the version `from` forbid going back to `to`.
    pub(super) fn downgrade_objection(&self, from: &Version, to: &Version) -> Option<String> {
        let rule = &self.versions.iter().find(|it| it.id.version() == from && from > to)?.rules["downgrade"];
        let steps = self.versions.iter().filter(|it| it.id.version() > to && it.id.version() <= from).count();
        let limit = rule["maxRollback"].as_u64().filter(|most| steps as u64 > *most);
        // Here `to` is the oldest version that may be returned to.
        let mut rule = rule.as_object()?.clone();
        let oldest = rule.remove("to");
        rule.insert("from".to_owned(), oldest.unwrap_or_default());
        limit
            .map(|most| format!("versionCompatibilityRules has maxRollback: {most}"))
            .or_else(|| violation(&rule.into(), to, from, to))
    }
}

/// Checks one rule for the step between two versions. `from` and `to` of the rule are bounds for `bounded`.
fn violation(rule: &Value, older: &Version, newer: &Version, bounded: &Version) -> Option<String> {
    for (key, operator) in [("from", ">="), ("to", "<=")] {
        let bound = match &rule[key] {
            Value::Null => continue,
            Value::String(text) if text.is_empty() => continue,
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let is_plain = bound.starts_with(|first: char| first.is_ascii_digit() || first == 'v');
        let range = if is_plain { format!("{operator} {bound}") } else { bound };
        if !Constraint::parse(&range).is_ok_and(|it| it.matches(bounded)) {
            return Some(format!("versionCompatibilityRules needs {range}, not {bounded}"));
        }
    }
    let parts = [
        ("allowSkipMajor", older.major, newer.major),
        ("allowSkipMinor", older.minor, newer.minor),
        ("allowSkipPatches", older.patch, newer.patch),
    ];
    let (key, old, new) = parts.into_iter().find(|(_, old, new)| old != new)?;
    let is_allowed = rule[key].is_null() || rule[key].as_u64().is_some_and(|most| new.abs_diff(old) - 1 <= most);
    (!is_allowed).then(|| format!("versionCompatibilityRules has {key}: {}", rule[key]))
}
