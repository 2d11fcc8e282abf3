//! The permissions that a package requests and an administrator grants.

use serde::{Deserialize, Serialize};

/// What may be done to a kind of object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verb {
    /// Select objects by a kubernetes binding.
    Watch,
    /// `create`, `create-if-not-exists`; half of `create-or-update`.
    Create,
    /// `apply`.
    Apply,
    /// The patches; half of `create-or-update`.
    Patch,
    /// `delete`.
    Delete,
    /// See and refuse requests of others, by a validating webhook.
    Validate,
    /// See, refuse and change them, by a mutating webhook.
    Mutate,
    /// Refer to an object that the application does not own, such as a Secret.
    Use,
}

impl Verb {
    /// The word of the manifest.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Watch => "watch",
            Self::Create => "create",
            Self::Apply => "apply",
            Self::Patch => "patch",
            Self::Delete => "delete",
            Self::Validate => "validate",
            Self::Mutate => "mutate",
            Self::Use => "use",
        }
    }
}

/// One line of `permissions` in `package.yaml`, and one line of a grant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Permission {
    /// Groups; `""` is the core group, `*` any but those that give rights to others.
    pub api_groups: Vec<String>,
    /// Kinds; `*` any, but none of a group that gives rights to others.
    pub kinds: Vec<String>,
    /// What may be done.
    pub verbs: Vec<Verb>,
    /// Names, with `*` for any text; absent allows all names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub names: Option<Vec<String>>,
    /// Namespaces, with `*` for any text; absent for the application's own, or the one that modules share. Only the
    /// templates of an application reach another namespace, and only one that is listed by its exact name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespaces: Option<Vec<String>>,
    /// Cluster-scoped kinds too. Without it only objects in namespaces are meant.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cluster: bool,
}
