//! Names: validated once, at the edge.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

#[cfg(test)]
mod tests;

/// Why a name is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{kind} {value:?} is not valid: {reason}")]
pub struct BadName {
    /// What kind of name.
    pub kind: &'static str,
    /// The name.
    pub value: String,
    /// What is wrong with it.
    pub reason: &'static str,
}

/// Checks a DNS label (RFC 1123): lower-case letters, digits and `-`, at most 63 characters.
///
/// # Errors
/// [`BadName`] with the reason.
pub fn dns_label(kind: &'static str, value: &str) -> Result<(), BadName> {
    let bad = |reason| Err(BadName { kind, value: value.to_owned(), reason });
    let inner = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    if value.is_empty() {
        bad("it is empty")
    } else if value.len() > 63 {
        bad("it is longer than 63 characters")
    } else if !value.chars().all(inner) {
        bad("only lower-case letters, digits and '-' are allowed")
    } else if value.starts_with('-') || value.ends_with('-') {
        bad("it must begin and end with a letter or digit")
    } else {
        Ok(())
    }
}

/// An installed instance of a package: `<namespace>.<name>` of an application, `<name>` of a module. Names have no dots, so
/// the two never meet.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ApplicationId {
    namespace: String,
    name: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    module: bool,
    /// `spec.release.name`. It is immutable, so comparisons ignore it: an id made of a name alone finds the same application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    release: Option<Box<str>>,
}

impl PartialEq for ApplicationId {
    fn eq(&self, other: &Self) -> bool {
        self.key() == other.key()
    }
}

impl Eq for ApplicationId {}

impl PartialOrd for ApplicationId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for ApplicationId {
    fn cmp(&self, other: &Self) -> Ordering {
        self.key().cmp(&other.key())
    }
}

impl Hash for ApplicationId {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.key().hash(state);
    }
}

impl ApplicationId {
    /// Longest name of an application, in characters: objects of packages are called `d8a-<name>-…`.
    pub const NAME_MAX: usize = 24;
    /// Longest name of a module, in characters: it is the name of a Helm release.
    pub const MODULE_NAME_MAX: usize = 53;
    /// The module that holds the global hooks and the global values.
    pub const GLOBAL: &str = "global";
    /// What stands before the name of a module in the instance label. No name of an application has a dot.
    pub const MODULE_PREFIX: &str = "module.";

    /// Makes an id of valid parts.
    ///
    /// # Errors
    /// [`BadName`] if the namespace or the name is no DNS label, or the name is longer than [`Self::NAME_MAX`].
    pub fn new(namespace: &str, name: &str) -> Result<Self, BadName> {
        dns_label("namespace", namespace)?;
        // First the length: it is the same limit for all that are too long.
        if name.len() > Self::NAME_MAX {
            return Err(BadName {
                kind: "application name",
                value: name.to_owned(),
                reason: "it is longer than 24 characters",
            });
        }
        dns_label("application name", name)?;
        Ok(Self { namespace: namespace.to_owned(), name: name.to_owned(), module: false, release: None })
    }

    /// Makes the id of a module. `namespace` is the one that all modules share: it has their release records, and their
    /// objects that name no other.
    ///
    /// # Errors
    /// [`BadName`] if one of them is no DNS label, or the name is longer than [`Self::MODULE_NAME_MAX`].
    pub fn module(namespace: &str, name: &str) -> Result<Self, BadName> {
        dns_label("namespace", namespace)?;
        if name.len() > Self::MODULE_NAME_MAX {
            let reason = "it is longer than 53 characters";
            return Err(BadName { kind: "module name", value: name.to_owned(), reason });
        }
        dns_label("module name", name)?;
        Ok(Self { namespace: namespace.to_owned(), name: name.to_owned(), module: true, release: None })
    }

    /// The same application with this `spec.release.name`.
    ///
    /// # Errors
    /// [`BadName`] if Helm would refuse the name.
    pub fn with_release(&self, name: Option<&str>) -> Result<Self, BadName> {
        if let Some(name) = name {
            let bad = |reason| BadName { kind: "release name", value: name.to_owned(), reason };
            if name.len() > Self::MODULE_NAME_MAX {
                return Err(bad("it is longer than 53 characters"));
            }
            name.split('.').try_for_each(|part| dns_label("release name", part)).map_err(|it| bad(it.reason))?;
        }
        Ok(Self { release: name.map(Box::from), ..self.clone() })
    }

    /// The name of its Helm release, which the release records have.
    #[must_use]
    pub fn release_name(&self) -> &str {
        self.release.as_deref().unwrap_or(&self.name)
    }

    fn key(&self) -> (&str, &str, bool) {
        (&self.namespace, &self.name, self.module)
    }

    /// Whether it is a module, [`Self::GLOBAL`] included.
    #[must_use]
    pub fn is_module(&self) -> bool {
        self.module
    }

    /// Value of the instance label on its objects and release records.
    #[must_use]
    pub fn label(&self) -> String {
        if self.module { format!("{}{}", Self::MODULE_PREFIX, self.name) } else { self.name.clone() }
    }

    /// Whether a grant can let its hooks into a namespace: those of an application never leave its own.
    #[must_use]
    pub fn may_enter(&self, namespace: &str) -> bool {
        namespace == self.namespace || (self.module && dns_label("namespace", namespace).is_ok())
    }

    /// What messages call it.
    #[must_use]
    pub fn noun(&self) -> &'static str {
        if self.module { "module" } else { "application" }
    }

    /// Whether it stands for the global hooks.
    #[must_use]
    pub fn is_global(&self) -> bool {
        self.module && self.name == Self::GLOBAL
    }

    /// Namespace of the application.
    #[must_use]
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Name of the application.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }
}

impl fmt::Display for ApplicationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.module { f.write_str(&self.name) } else { write!(f, "{}.{}", self.namespace, self.name) }
    }
}

/// Group, version and kind of an object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Gvk {
    /// API group; empty for the core group.
    pub group: String,
    /// API version without the group.
    pub version: String,
    /// Kind.
    pub kind: String,
}

impl Gvk {
    /// Whether it is this kind of the core group.
    #[must_use]
    pub fn is_core(&self, kind: &str) -> bool {
        self.group.is_empty() && self.kind == kind
    }

    /// Whether it is the CustomResourceDefinition of Kubernetes; any group may have a kind of that name.
    #[must_use]
    pub fn is_definition(&self) -> bool {
        self.group == "apiextensions.k8s.io" && self.kind == "CustomResourceDefinition"
    }

    /// Parses `apps/v1` and a kind.
    ///
    /// # Errors
    /// [`BadName`] if one of them is empty or malformed.
    pub fn parse(api_version: &str, kind: &str) -> Result<Self, BadName> {
        let bad = |field, value: &str, reason| Err(BadName { kind: field, value: value.to_owned(), reason });
        if kind.is_empty() {
            return bad("kind", kind, "it is empty");
        }
        if kind.len() > 63 || !kind.chars().all(|c| c.is_ascii_alphanumeric() || c == '-') {
            return bad("kind", kind, "only up to 63 letters, digits and hyphens are allowed");
        }
        let (group, version) = match api_version.split_once('/') {
            Some((group, version)) if !group.is_empty() => (group, version),
            Some(_) => return bad("apiVersion", api_version, "the group before '/' is empty"),
            None => ("", api_version),
        };
        let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '.';
        if version.is_empty() {
            return bad("apiVersion", api_version, "the version is empty");
        }
        if !version.chars().all(plain) || !group.chars().all(plain) || api_version.len() > 253 {
            return bad("apiVersion", api_version, "it must be <version> or <group>/<version>");
        }
        Ok(Self { group: group.to_owned(), version: version.to_owned(), kind: kind.to_owned() })
    }

    /// `v1` or `apps/v1`.
    #[must_use]
    pub fn api_version(&self) -> String {
        if self.group.is_empty() { self.version.clone() } else { format!("{}/{}", self.group, self.version) }
    }
}

impl fmt::Display for Gvk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.api_version(), self.kind)
    }
}

/// One object of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ObjectRef {
    /// What it is.
    #[serde(flatten)]
    pub gvk: Gvk,
    /// Its namespace; empty for a cluster-scoped object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Its name.
    pub name: String,
}

impl ObjectRef {
    /// Reads the reference of an object from its own fields.
    ///
    /// # Errors
    /// [`BadName`] if `apiVersion`, `kind` or `metadata.name` is missing or malformed.
    pub fn of(object: &serde_json::Value) -> Result<Self, BadName> {
        let [api_version, kind] = ["apiVersion", "kind"].map(|it| object[it].as_str().unwrap_or_default());
        let [namespace, name] = ["namespace", "name"].map(|it| object["metadata"][it].as_str().unwrap_or_default());
        let gvk = Gvk::parse(api_version, kind)?;
        if name.is_empty() {
            return Err(BadName { kind: "metadata.name", value: String::new(), reason: "it is empty" });
        }
        Ok(Self { gvk, namespace: namespace.to_owned(), name: name.to_owned() })
    }
}

impl fmt::Display for ObjectRef {
    /// `Deployment demo/web` or `ClusterRole admin`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.gvk.kind)?;
        if !self.gvk.group.is_empty() {
            write!(f, ".{}", self.gvk.group)?;
        }
        if self.namespace.is_empty() {
            write!(f, " {}", self.name)
        } else {
            write!(f, " {}/{}", self.namespace, self.name)
        }
    }
}

/// The start of the name of a release record.
pub const RELEASE_RECORD_PREFIX: &str = "sh.helm.release.v1.";

/// Whether Helm stores release records in objects of this kind.
#[must_use]
pub fn can_hold_record(gvk: &Gvk) -> bool {
    gvk.is_core("Secret") || gvk.is_core("ConfigMap")
}

/// Whether an object of this kind and name is a release record.
#[must_use]
pub fn is_release_record(gvk: &Gvk, name: &str, object: &serde_json::Value) -> bool {
    can_hold_record(gvk) && (name.starts_with(RELEASE_RECORD_PREFIX) || object["type"] == "helm.sh/release.v1")
}
