//! What a package requires of the platform, and whether the platform has it.
//!
//! Constraints have the syntax of Masterminds/semver v3; see [`barbless_goformats::semver`].
//! All requirements are evaluated, and every unmet one is reported.

use std::collections::BTreeMap;
use std::fmt;

use barbless_goformats::semver as masterminds;
use semver::Version;
use serde::{Deserialize, Serialize};

use crate::reason::Code;

mod absence;

pub use absence::{AbsentModules, REQUIREMENTS_UNKNOWN};

/// Characters of one constraint.
const CONSTRAINT_CHARACTERS: usize = 256;
/// What the platform version `dev` stands for.
const DEV_VERSION: Version = Version::new(2, 0, 0);

/// A semantic-version constraint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Constraint {
    text: String,
    parsed: masterminds::Constraint,
}

/// Why a constraint is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("constraint {text:?} is not valid: {why}")]
pub struct BadConstraint {
    /// The constraint.
    pub text: String,
    /// What is wrong with it.
    pub why: String,
}

impl Constraint {
    /// Parses a constraint.
    ///
    /// # Errors
    /// [`BadConstraint`] with the part that is not understood.
    pub fn parse(text: &str) -> Result<Self, BadConstraint> {
        let bad = |why: String| BadConstraint { text: text.to_owned(), why };
        if text.len() > CONSTRAINT_CHARACTERS {
            return Err(bad(format!("must be at most {CONSTRAINT_CHARACTERS} characters")));
        }
        let parsed = masterminds::Constraint::parse(text).map_err(bad)?;
        Ok(Self { text: text.trim().to_owned(), parsed })
    }

    /// Whether a version satisfies it.
    #[must_use]
    pub fn matches(&self, version: &Version) -> bool {
        self.parsed.matches(version)
    }

    /// A version that satisfies all constraints: that of a `dev` platform if possible, else one next to a bound.
    pub(crate) fn satisfying(constraints: &[&Self]) -> Option<Version> {
        let bounds = constraints.iter().flat_map(|it| it.parsed.bounds());
        let near = bounds.flat_map(|it| {
            [
                release(it),
                Version::new(it.major, it.minor, it.patch.saturating_add(1)),
                Version::new(it.major, it.minor.saturating_add(1), 0),
                Version::new(it.major.saturating_add(1), 0, 0),
                it.clone(),
            ]
        });
        let mut candidates = [DEV_VERSION].into_iter().chain(near).chain([Version::new(0, 0, 0)]);
        candidates.find(|version| constraints.iter().all(|it| it.matches(version)))
    }

    /// The constraint as it was written.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for Constraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Serialize for Constraint {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl<'de> Deserialize<'de> for Constraint {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse(&String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
    }
}

/// Parses a version as Kubernetes and Deckhouse write it: `v1.30.2`, `1.30`, `v1.30.2-rc.1+build`.
///
/// # Errors
/// The text and what is wrong with it.
pub fn parse_version(text: &str) -> Result<Version, BadConstraint> {
    masterminds::parse_version(text.trim()).map_err(|why| BadConstraint { text: text.to_owned(), why })
}

/// `requirements` of a manifest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Requirements {
    /// Version of Kubernetes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kubernetes: Option<Constraint>,
    /// Version of the platform.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deckhouse: Option<Constraint>,
    /// Modules of the platform.
    pub modules: ModuleRequirements,
}

/// What must hold of the modules of the platform.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ModuleRequirements {
    /// Must be there and match.
    pub mandatory: Vec<ModuleRequirement>,
    /// Must match if they are there; all have a constraint.
    pub conditional: Vec<ModuleRequirement>,
    /// Of each group, at least one must be there and match.
    pub any_of: Vec<ModuleGroup>,
    /// Of no group may one be there and match.
    pub none_of: Vec<ModuleGroup>,
}

/// One module and its version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModuleRequirement {
    /// Name of the module.
    pub name: String,
    /// Its version; any if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub constraint: Option<Constraint>,
}

impl ModuleRequirement {
    fn matches(&self, version: &Version) -> bool {
        self.constraint.as_ref().is_none_or(|constraint| constraint.matches(&release(version)))
    }
}

impl fmt::Display for ModuleRequirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.constraint {
            Some(constraint) => write!(f, "{} {constraint}", self.name),
            None => f.write_str(&self.name),
        }
    }
}

/// A named group of modules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModuleGroup {
    /// Name of the group.
    pub name: String,
    /// What it is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Its members.
    pub modules: Vec<ModuleRequirement>,
}

/// What the platform has.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Platform {
    /// Version of Kubernetes, if known.
    pub kubernetes_version: Option<Version>,
    /// Version of the Deckhouse platform; absent elsewhere.
    pub deckhouse_version: Option<Version>,
    /// Enabled modules and their versions.
    pub modules: BTreeMap<String, Version>,
    /// Packages that are installed in the namespace that this is about, and their versions.
    pub applications: BTreeMap<String, Version>,
    /// What templates see as `.Platform`, beside the versions.
    pub values: serde_json::Map<String, serde_json::Value>,
}

impl Platform {
    /// The platform as the requirements of a package see it: no package meets its own.
    #[must_use]
    pub fn seen_by(mut self, package: &str) -> Self {
        self.applications.remove(package);
        self
    }

    /// `.Platform` of templates on a cluster of this version.
    #[must_use]
    pub fn for_templates(&self, kube_version: &str) -> serde_json::Value {
        let mut root = serde_json::Value::Object(self.values.clone());
        // Deckhouse writes it without the `v` of `.Capabilities.KubeVersion`.
        let kube_version = kube_version.strip_prefix('v').unwrap_or(kube_version);
        crate::json::merge(&mut root, &serde_json::json!({"discovery": {"kubernetesVersion": kube_version}}));
        if let Some(version) = &self.deckhouse_version {
            root["deckhouseVersion"] = format!("v{version}").into();
        }
        root
    }

    /// The value `global` of a module: `.Platform`, and the names of the modules as `enabledModules`.
    #[must_use]
    pub fn global(&self) -> serde_json::Value {
        let kube_version = self.kubernetes_version.as_ref().map(|version| format!("v{version}"));
        let mut root = self.for_templates(&kube_version.unwrap_or_default());
        root["enabledModules"] = self.modules.keys().map(String::as_str).collect();
        root
    }

    /// Whether templates make the same of both.
    #[must_use]
    pub fn renders_like(&self, other: &Self) -> bool {
        let Self { kubernetes_version, deckhouse_version, values, modules: _, applications: _ } = self;
        (kubernetes_version, deckhouse_version, values)
            == (&other.kubernetes_version, &other.deckhouse_version, &other.values)
    }

    /// Reads the version that an API server says. What vendors append (`v1.30.2-eks-036c24b`) is no pre-release.
    ///
    /// # Errors
    /// As [`parse_version`].
    pub fn parse_server_version(text: &str) -> Result<Version, BadConstraint> {
        parse_version(text.split(['-', '+']).next().unwrap_or(text))
    }

    /// Reads a version of the platform, where `dev` stands for a version newer than all.
    ///
    /// # Errors
    /// As [`parse_version`].
    pub(crate) fn parse_platform_version(text: &str) -> Result<Version, BadConstraint> {
        if text == "dev" { Ok(DEV_VERSION) } else { parse_version(text) }
    }
}

/// One requirement that the platform does not meet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unmet {
    /// Stable reason in PascalCase.
    pub reason: String,
    /// What is required, for example `Kubernetes` or `module prometheus`.
    pub subject: String,
    /// Which of it.
    pub required: String,
    /// What is there.
    pub actual: String,
}

impl fmt::Display for Unmet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: required {}, found {}", self.subject, self.required, self.actual)
    }
}

impl Requirements {
    /// Every requirement that the platform does not meet, in the order of the manifest.
    #[must_use]
    pub fn unmet(&self, platform: &Platform) -> Vec<Unmet> {
        let Self { kubernetes, deckhouse, modules } = self;
        let mut unmet = Vec::new();
        let versions = [
            ("KubernetesVersion", "Kubernetes", kubernetes, &platform.kubernetes_version, "an unknown version"),
            ("PlatformVersion", "Deckhouse", deckhouse, &platform.deckhouse_version, "no Deckhouse platform"),
        ];
        for (reason, subject, constraint, version, nothing) in versions {
            let Some(constraint) = constraint else { continue };
            if version.as_ref().is_some_and(|version| constraint.matches(version)) {
                continue;
            }
            unmet.push(Unmet {
                reason: format!("{reason}Unmet"),
                subject: subject.to_owned(),
                required: constraint.to_string(),
                actual: version.as_ref().map_or_else(|| nothing.to_owned(), |version| describe(constraint, version)),
            });
        }
        modules.unmet(platform, &mut unmet);
        unmet
    }
}

/// A version that fails only because of its pre-release says so: nobody sees that otherwise.
fn describe(constraint: &Constraint, version: &Version) -> String {
    if !version.pre.is_empty() && constraint.matches(&release(version)) {
        format!("{version} (a pre-release matches only a constraint that mentions one, for example >= 1.2.3-0)")
    } else {
        version.to_string()
    }
}

/// A version without its pre-release and build.
fn release(version: &Version) -> Version {
    Version::new(version.major, version.minor, version.patch)
}

impl ModuleRequirements {
    fn unmet(&self, platform: &Platform, unmet: &mut Vec<Unmet>) {
        let Self { mandatory, conditional, any_of, none_of } = self;
        // An application can meet a requirement and cannot break one: installing it must uninstall no other.
        let provided = |name: &str| platform.modules.get(name).or_else(|| platform.applications.get(name));
        let found = |name: &str| match provided(name) {
            Some(version) => version.to_string(),
            None => "not enabled".to_owned(),
        };
        let required = |requirement: &ModuleRequirement| match &requirement.constraint {
            Some(constraint) => constraint.to_string(),
            None => "enabled".to_owned(),
        };
        for requirement in mandatory {
            let version = provided(&requirement.name);
            if !version.is_some_and(|version| requirement.matches(version)) {
                let reason =
                    if version.is_some() { Code::ModuleVersionUnmet.as_str() } else { Code::ModuleNotEnabled.as_str() };
                unmet.push(Unmet {
                    reason: reason.to_owned(),
                    subject: format!("module {}", requirement.name),
                    required: required(requirement),
                    actual: found(&requirement.name),
                });
            }
        }
        for requirement in conditional {
            if platform.modules.get(&requirement.name).is_some_and(|version| !requirement.matches(version)) {
                unmet.push(Unmet {
                    reason: Code::ModuleVersionUnmet.as_str().to_owned(),
                    subject: format!("module {} (only if enabled)", requirement.name),
                    required: required(requirement),
                    actual: found(&requirement.name),
                });
            }
        }
        let list = |items: Vec<String>| items.join(", ");
        let holds = |requirement: &&ModuleRequirement| {
            platform.modules.get(&requirement.name).is_some_and(|version| requirement.matches(version))
        };
        for group in any_of {
            if !group.modules.iter().any(|member| provided(&member.name).is_some_and(|version| member.matches(version)))
            {
                unmet.push(Unmet {
                    reason: Code::AnyOfUnmet.as_str().to_owned(),
                    subject: format!("anyOf group {}", group.name),
                    required: format!("one of {}", list(group.modules.iter().map(ToString::to_string).collect())),
                    actual: list(
                        group.modules.iter().map(|member| format!("{} {}", member.name, found(&member.name))).collect(),
                    ),
                });
            }
        }
        for group in none_of {
            let present: Vec<&ModuleRequirement> = group.modules.iter().filter(holds).collect();
            if !present.is_empty() {
                unmet.push(Unmet {
                    reason: Code::NoneOfPresent.as_str().to_owned(),
                    subject: format!("noneOf group {}", group.name),
                    required: format!("none of {}", list(group.modules.iter().map(ToString::to_string).collect())),
                    actual: list(
                        present.iter().map(|member| format!("{} {}", member.name, found(&member.name))).collect(),
                    ),
                });
            }
        }
    }
}

#[cfg(test)]
mod tests;
