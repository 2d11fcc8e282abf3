//! Modules from PackageRepositories: which version of each the platform gets.
//!
//! A module that leaves the platform is uninstalled. So neither a version that cannot be loaded nor a missing entry in the
//! configuration removes one that is installed.

use std::collections::BTreeMap;

use semver::Version;
use serde::Deserialize;

use crate::failure::Failure;
use crate::identity::ApplicationId;
use crate::reason::Code;

#[cfg(test)]
mod tests;

/// Where a module comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    /// The name of a PackageRepository.
    pub repository: String,
    /// The version.
    pub version: Version,
    /// The digest of its image, once it is pinned.
    pub digest: Option<String>,
}

/// An entry of `modules` in the configuration.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) repository: String,
    pub(crate) version: String,
    pub(crate) digest: Option<String>,
}

/// What a Module says that the platform had last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LastUsed {
    /// Absent for a module of the directory.
    pub origin: Option<Origin>,
    /// Whether anything of it is installed.
    pub is_installed: bool,
}

/// How to get one module.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Choice {
    /// The first that loads is used.
    pub origins: Vec<Origin>,
    /// If none loads, the module of the directory is used. Otherwise the module is left alone.
    pub may_use_directory: bool,
    /// What to report even if the first origin loads.
    pub warning: Option<Failure>,
}

impl Origin {
    /// Whether an image that was loaded as `other` is the one that this asks for.
    #[must_use]
    pub fn is_met_by(&self, other: &Self) -> bool {
        (&self.repository, &self.version) == (&other.repository, &other.version)
            && (self.digest.is_none() || self.digest == other.digest)
    }
}

/// The modules that do not simply come from the directory, whose versions are `in_directory`.
#[must_use]
pub fn choose(
    listed: &BTreeMap<String, Origin>,
    used: &BTreeMap<String, LastUsed>,
    in_directory: &BTreeMap<String, Version>,
) -> BTreeMap<String, Choice> {
    let mut choices = BTreeMap::new();
    for (name, wanted) in listed {
        let last = used.get(name);
        let before = last.and_then(|it| it.origin.clone());
        // The digest of the first download stays, wherever the tag has moved.
        let first = (!before.as_ref().is_some_and(|it| wanted.is_met_by(it))).then(|| wanted.clone());
        let may_use_directory = last.is_some_and(|it| it.origin.is_none()) && in_directory.contains_key(name);
        let origins = first.into_iter().chain(before).collect();
        choices.insert(name.clone(), Choice { origins, may_use_directory, warning: None });
    }
    for (name, last) in used.iter().filter(|(name, it)| it.is_installed && !listed.contains_key(*name)) {
        if last.origin.is_none() && in_directory.is_empty() && name != ApplicationId::GLOBAL {
            let warning = Code::ModuleUnlisted
                .failure("the operator has no modules directory; the objects stay")
                .hint("start the operator with --modules, or list the module; then disable it to remove it");
            choices.insert(name.clone(), Choice { warning: Some(warning), ..Choice::default() });
        }
        let is_superseded = |it: &Origin| in_directory.get(name).is_some_and(|version| *version >= it.version);
        let Some(origin) = last.origin.clone().filter(|it| !is_superseded(it)) else { continue };
        let message = format!("the configuration no longer lists the module; version {} stays", origin.version);
        let warning = Code::ModuleUnlisted.failure(message).hint("list it again, or disable it to remove it");
        choices
            .insert(name.clone(), Choice { origins: vec![origin], may_use_directory: false, warning: Some(warning) });
    }
    choices
}
