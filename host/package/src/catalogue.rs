//! The catalogue: which versions of which packages there are, what is published about them, and who uses them.
//!
//! Objects of the cluster come in as JSON and are reduced to what decisions need. Nothing is fetched here.

use std::fmt;

use semver::Version;
use serde_json::Value;

use crate::failure::Failure;
use crate::identity::dns_label;
use crate::reason::Code;

pub mod chart_index;
pub mod metadata;
pub mod repository;
pub mod retry;
pub mod selection;
pub mod signature;
pub mod usage;

#[cfg(test)]
mod tests;

/// The repository that stands for the folders of the operator.
pub const LOCAL: &str = "local";
/// Label of an ApplicationPackageVersion: `true` while it cannot be installed.
pub const DRAFT_LABEL: &str = "packages.deckhouse.io/draft";
/// Label with the name of its package.
pub const PACKAGE_LABEL: &str = "packages.deckhouse.io/package";
/// Label with the name of its repository.
pub const REPOSITORY_LABEL: &str = "packages.deckhouse.io/repository";
/// Label that is `false` once a scan no longer finds it.
pub const EXISTS_LABEL: &str = "packages.deckhouse.io/exist-in-registry";
/// Annotation of a PackageRepository: each new value starts a scan.
pub const SCAN_ANNOTATION: &str = "packages.deckhouse.io/scan";
/// Annotation of a PackageRepository. `true`: a scan reads only the versions that Applications use.
pub const ON_DEMAND_ANNOTATION: &str = "packages.deckhouse.io/on-demand";
/// Annotation of an ApplicationPackageVersion: `ADDRESS@DIGEST`. Unlike the status, it is restored from a backup.
pub const PIN_ANNOTATION: &str = "packages.deckhouse.io/pinned";
/// Condition of an ApplicationPackageVersion.
pub const METADATA_LOADED: &str = "MetadataLoaded";

/// One version of one package of one repository. Its parts are safe in paths, URLs and names of objects.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct VersionId {
    repository: String,
    package: String,
    version: Version,
}

impl VersionId {
    /// Checks the parts. No repository is [`LOCAL`]; the version may begin with `v`.
    ///
    /// # Errors
    /// `BadName` or `BadVersion`.
    pub fn new(repository: Option<&str>, package: &str, version: &str) -> Result<Self, Failure> {
        let repository = repository.filter(|name| !name.is_empty()).unwrap_or(LOCAL);
        let names = repository.split('.').try_for_each(|part| dns_label("repository name", part));
        names.and(dns_label("package name", package)).map_err(|bad| Code::BadName.failure(bad.to_string()))?;
        let parsed = Version::parse(version.strip_prefix('v').unwrap_or(version)).ok().filter(|_| version.len() <= 100);
        let version = parsed.ok_or_else(|| {
            Code::BadVersion.failure(format!("{version:?} is not a semantic version")).hint("for example v1.2.3")
        })?;
        Ok(Self { repository: repository.to_owned(), package: package.to_owned(), version })
    }

    /// What the spec of an Application or of an ApplicationPackageVersion names.
    ///
    /// # Errors
    /// As [`Self::new`].
    pub fn of(object: &Value) -> Result<Self, Failure> {
        let repository = text(object, "/spec/packageRepositoryName");
        Self::new(Some(repository), text(object, "/spec/packageName"), text(object, "/spec/packageVersion"))
    }

    /// What the status of an Application says is installed.
    #[must_use]
    pub fn installed(application: &Value) -> Option<Self> {
        let (repository, package) =
            (text(application, "/spec/packageRepositoryName"), text(application, "/spec/packageName"));
        Self::new(Some(repository), package, text(application, "/status/currentVersion/version")).ok()
    }

    /// The version that a scan takes a tag for: only `vMAJOR.MINOR.PATCH` is one.
    #[must_use]
    pub fn discovered(repository: &str, package: &str, tag: &str) -> Option<Self> {
        Self::new(Some(repository), package, tag).ok().filter(|id| id.version.pre.is_empty() && id.tag() == tag)
    }

    /// Name of the repository.
    #[must_use]
    pub fn repository(&self) -> &str {
        &self.repository
    }

    /// Name of the package.
    #[must_use]
    pub fn package(&self) -> &str {
        &self.package
    }

    /// The version.
    #[must_use]
    pub fn version(&self) -> &Version {
        &self.version
    }

    /// Its tag in a registry. A tag cannot have `+`; as with Helm, `_` stands for it.
    #[must_use]
    pub fn tag(&self) -> String {
        format!("v{}", self.version).replace('+', "_")
    }

    /// Names for its ApplicationPackageVersion. The first is the usual one, but ambiguous (`a-b` and `c`, `a` and `b-c`);
    /// the second is for a version that finds it taken.
    #[must_use]
    pub fn object_names(&self) -> [String; 2] {
        let usual = format!("{}-{}-v{}", self.repository, self.package, self.version).replace('+', "-").to_lowercase();
        let digest = crate::values::digest(&self.to_string().into());
        let suffix: String = digest.chars().skip("sha256:".len()).take(10).collect();
        [usual.clone(), format!("{usual}-{suffix}")]
    }
}

impl fmt::Display for VersionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{} v{}", self.repository, self.package, self.version)
    }
}

/// What the catalogue needs of the metadata of an object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Meta {
    /// Its name.
    pub name: String,
    /// Its uid.
    pub uid: String,
    /// Its resource version.
    pub resource_version: String,
    /// Its finalizers.
    pub finalizers: Vec<String>,
    /// Whether it is being deleted.
    pub deleting: bool,
}

impl Meta {
    /// That of an object.
    #[must_use]
    pub fn of(object: &Value) -> Self {
        Self {
            name: text(object, "/metadata/name").to_owned(),
            uid: text(object, "/metadata/uid").to_owned(),
            resource_version: text(object, "/metadata/resourceVersion").to_owned(),
            finalizers: items(&object["metadata"]["finalizers"]).filter_map(Value::as_str).map(str::to_owned).collect(),
            deleting: !object["metadata"]["deletionTimestamp"].is_null(),
        }
    }
}

/// An ApplicationPackageVersion without its descriptions and schemas.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Published {
    /// The object.
    pub meta: Meta,
    /// Which version.
    pub id: VersionId,
    /// Why it cannot be installed, if it cannot.
    pub draft: Option<String>,
    /// Whether the last scan found it.
    pub exists: bool,
    has_verification: bool,
    bundle: Value,
    saved_pin: Option<String>,
    usage: Value,
}

impl Published {
    /// Reads an object; nothing if its spec names no version.
    #[must_use]
    pub fn of(object: &Value) -> Option<Self> {
        let (labels, status) = (&object["metadata"]["labels"], &object["status"]);
        let draft = match items(&status["conditions"]).find(|it| it["type"] == METADATA_LOADED) {
            Some(loaded) if loaded["status"] != "True" => Some(text(loaded, "/message").to_owned()),
            Some(_) if labels[DRAFT_LABEL] != "true" => None,
            _ => Some("its metadata is not loaded yet".to_owned()),
        };
        Some(Self {
            meta: Meta::of(object),
            id: VersionId::of(object).ok()?,
            draft,
            exists: labels[EXISTS_LABEL] != "false",
            has_verification: items(&status["conditions"]).any(|it| it["type"] == signature::VERIFIED),
            bundle: status["bundle"].clone(),
            saved_pin: object["metadata"]["annotations"][PIN_ANNOTATION].as_str().map(str::to_owned),
            usage: serde_json::json!({"usedBy": status["usedBy"], "usedByCount": status["usedByCount"]}),
        })
    }

    /// Whether it has the condition [`signature::VERIFIED`], true or not.
    #[must_use]
    pub fn has_verification(&self) -> bool {
        self.has_verification
    }

    /// The digest that a scan found at this address. One of another address says nothing: a mirror may repack.
    #[must_use]
    pub fn pin(&self, address: &str) -> Option<&str> {
        if self.is_restored() {
            return self.saved_pin.as_ref()?.strip_prefix(address)?.strip_prefix('@');
        }
        self.bundle["digest"].as_str().filter(|_| self.bundle["repository"] == address)
    }

    /// Whether it has the annotation with its pin.
    #[must_use]
    pub fn has_saved_pin(&self) -> bool {
        self.saved_pin.is_some()
    }

    /// Whether only that annotation has it.
    #[must_use]
    pub fn is_restored(&self) -> bool {
        self.has_saved_pin() && self.bundle.is_null()
    }
}

/// A text of an object; empty if there is none.
pub fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
