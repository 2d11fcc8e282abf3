//! What an installed release may keep although the policy would deny it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{DeniedBy, FirstEdition, Need, Origin, Requirement, Review, Rule, Violation, needs_of, pod_security};
use crate::identity::ObjectRef;

/// Exemptions that violations add to one release. They are stored in each of its records.
const EXEMPTIONS_MAX: usize = 1_000;
/// The edition of the rules. The first, of 0.1.1, stored no number. The third adds the Pod Security rules for cgroups.
const EDITION: u32 = 3;
const SECOND_EDITION: u32 = 2;

/// What an installed release may keep using without a grant until its next change: whatever was reported instead of denied,
/// and whatever it had before there was a rule against it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exemptions {
    package: String,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    needs: BTreeSet<String>,
    /// The version that was installed before there was a policy. What its hooks write is not known in advance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    hooks_of: Option<String>,
    #[serde(default)]
    edition: u32,
    /// The versions that were installed under the first edition. Its rules still apply to their hooks.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    first_edition_versions: BTreeSet<String>,
    /// The first edition exempted a Pod setting for all workloads. These of its `needs` now have one key for each workload;
    /// the others came from hooks.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    narrowed: BTreeSet<String>,
}

impl Exemptions {
    /// None, for a release of this package.
    #[must_use]
    pub fn new(package: &str) -> Self {
        Self { package: package.to_owned(), edition: EDITION, ..Self::default() }
    }

    /// Those of a release that was installed before there was a policy.
    #[must_use]
    pub fn of_legacy<'a>(
        (package, version): (&str, &str),
        objects: impl IntoIterator<Item = (&'a ObjectRef, &'a Value)>,
    ) -> Self {
        let needs = objects.into_iter().flat_map(|(target, object)| needs_of(target, object));
        Self { needs: needs.map(|it| it.key()).collect(), hooks_of: Some(version.to_owned()), ..Self::new(package) }
    }

    /// The package that they apply to.
    #[must_use]
    pub fn package(&self) -> &str {
        &self.package
    }

    /// Adds others, unless they belong to another package.
    pub fn merge(&mut self, other: &Self) {
        if other.package == self.package {
            self.needs.extend(other.needs.iter().cloned());
            self.hooks_of = self.hooks_of.take().or_else(|| other.hooks_of.clone());
            self.first_edition_versions.extend(other.first_edition_versions.iter().cloned());
            self.narrowed.extend(other.narrowed.iter().cloned());
        }
    }

    /// Whether the revision that stored them was checked with today's rules.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.edition >= EDITION
    }

    /// Exempts a revision that is not [current](Self::is_current) from the rules that were added since. `stored` are the
    /// exemptions of that revision. Call it after all stored exemptions are merged.
    pub fn inherit(&mut self, stored: Option<&Self>, version: Option<&str>, manifests: &[(&ObjectRef, &Value)]) {
        let review = Review::of_manifests(manifests, &[]);
        let is_of_cgroups = |need: &&Need| matches!(need, Need::Other(Requirement(Rule::Pod { setting, .. })) if pod_security::is_of_cgroups(setting));
        self.needs.extend(review.needs.keys().filter(is_of_cgroups).map(Need::key));
        if stored.is_none_or(|it| it.edition < SECOND_EDITION) {
            self.inherit_from_first_edition(version, &review);
        }
    }

    fn inherit_from_first_edition(&mut self, version: Option<&str>, review: &Review<'_>) {
        for (need, source) in &review.needs {
            let is_inherited = match need.in_first_edition() {
                FirstEdition::Unchecked => true,
                FirstEdition::Key(key) if self.needs.contains(&key) => {
                    self.narrowed.insert(key);
                    true
                }
                FirstEdition::Key(_) => false,
                // It took every rendered object for one that is created, and every data source for a local one.
                FirstEdition::Same => matches!(need, Need::Use(target)
                    if review.written.contains(target) || target.namespace != source.namespace),
            };
            if is_inherited {
                self.needs.insert(need.key());
            }
        }
        self.needs.extend(review.searches.iter().map(|(search, source)| search.key(source)));
        self.first_edition_versions.extend(version.map(str::to_owned));
    }

    pub(super) fn covers(&self, violation: &Violation, origin: Origin<'_>) -> bool {
        let covers_hook_of = |version: &str| {
            let is_first_edition = self.first_edition_versions.contains(version);
            self.hooks_of.as_deref() == Some(version)
                || match &violation.first_edition {
                    FirstEdition::Same => false,
                    FirstEdition::Unchecked => is_first_edition,
                    FirstEdition::Key(key) => {
                        self.needs.contains(key) && (is_first_edition || !self.narrowed.contains(key))
                    }
                }
        };
        violation.denied_by != DeniedBy::All
            && match origin {
                Origin::Change => false,
                Origin::Manifests => self.needs.contains(&violation.key),
                Origin::Hook(version) => self.needs.contains(&violation.key) || covers_hook_of(version),
            }
    }

    pub(super) fn add(&mut self, violations: &[Violation]) {
        let room = EXEMPTIONS_MAX.saturating_sub(self.needs.len());
        let keys = violations.iter().filter(|it| it.denied_by != DeniedBy::None).map(|it| it.key.clone());
        let new = Vec::from_iter(keys.filter(|key| !self.needs.contains(key)).take(room));
        self.needs.extend(new);
    }
}
