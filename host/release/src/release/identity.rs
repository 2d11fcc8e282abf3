//! What each revision of a release passes on to the next.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::adoption::PinnedAnnotation;
use super::cause::{RenderBasis, RevisionOrigin};
use super::hook_policy::HelmHookPolicy;
use super::object_names::ObjectNames;
use super::rendering::RenderContext;
use super::uninstall_work::UninstallWork;
use barbless_package::attachment::Resolved;
use barbless_package::attachment::draft::Change;
use barbless_package::grant::Permission;
use barbless_package::grant::policy::Exemptions;
use barbless_package::identity::ApplicationId;
use barbless_package::identity::ObjectRef;

/// The name of a release, and what its revision stores for the next one.
///
/// It is stored as one flat JSON object, which the signature of the record covers. The parts are not levels of that object.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReleaseIdentity {
    /// `.Release.Name`.
    pub name: String,
    /// The rules that it was installed with.
    #[serde(flatten)]
    pub conventions: Conventions,
    /// Its passwords and seeds.
    #[serde(flatten)]
    pub generated: GeneratedState,
    /// What it keeps from Helm.
    #[serde(flatten)]
    pub from_helm: HelmInheritance,
    /// What is known about its settings.
    #[serde(flatten)]
    pub settings: SettingsFacts,
    /// What its package may do.
    #[serde(flatten)]
    pub authority: RecordedAuthority,
    /// Which objects are its own.
    #[serde(flatten)]
    pub ownership: OwnershipFacts,
    /// The hooks of its package.
    #[serde(flatten)]
    pub hooks: PackageHooks,
    /// Who has made this revision, and why.
    #[serde(flatten)]
    pub revision: RevisionFacts,
    /// How the manifests were rendered.
    #[serde(default)]
    pub render: Option<RenderContext>,
    /// The values beneath the settings, for `helm upgrade --reuse-values`. They are stored where Helm stores the
    /// defaults of a chart. They are not signed, and no render reads them.
    #[serde(skip)]
    pub chart_values: Map<String, Value>,
    /// The secrets that a new revision has outside of its Secrets. They are stored beside the identity, because
    /// they are not passed on to the next revision.
    #[serde(skip)]
    pub copied_secrets: Vec<String>,
    /// The attachments that the objects of this revision were made with.
    #[serde(default, skip_serializing_if = "AppliedAttachments::is_empty")]
    pub attachments: AppliedAttachments,
}

/// The rules that were in force when the release was installed. Other ones would change its objects, so it keeps them.
/// A key that an old record lacks stands for the rule of its time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Conventions {
    /// Whether `genCA` and its relatives generate ECDSA keys instead of RSA keys.
    #[serde(default)]
    pub ecdsa_certificates: bool,
    /// Whether null entries of maps of strings are applied as empty strings. Releases that 0.1.1 or earlier installed
    /// keep dropping them: a new key would change immutable selectors and restart Pods.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_empty_values: bool,
    /// Whether a label `heritage` of the templates stays. Releases of 0.1.2 and earlier keep replacing it, because
    /// another value would be an upgrade.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_heritage: bool,
    /// Whether its objects get [Helm's marks](super::helm_marks). Adding them later would be an upgrade.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_helm_marks: bool,
    /// Whether the objects of its hooks get Deckhouse's name prefix.
    #[serde(default)]
    pub hook_object_names: ObjectNames,
}

/// What makes the random values of a release the same in each render. It is secret.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GeneratedState {
    /// The generated values, in the format of the template engine. Absent until they are imported from the manifests.
    #[serde(rename = "generatedValues", default)]
    pub values: Option<Value>,
    /// The items of [`ROTATE_SECRETS`](barbless_package::request::ROTATE_SECRETS) that were carried out.
    #[serde(default)]
    pub rotations: BTreeSet<String>,
    /// Seed of the random stream of a release that 0.1.0 installed, in hexadecimal.
    #[serde(default)]
    pub seed: Option<String>,
    /// The seed of the random numbers of `afterRender` hooks, in hexadecimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after_render_seed: Option<String>,
}

/// What an adopted release keeps of what Helm was given, or has rendered.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HelmInheritance {
    /// The user-supplied values of the adopted Helm release.
    #[serde(rename = "helmValues", default)]
    pub values: Map<String, Value>,
    /// Pod template annotations that keep the value Helm gave them.
    #[serde(default)]
    pub pinned_annotations: Vec<PinnedAnnotation>,
}

/// What is known about the settings of a revision, beside their values.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SettingsFacts {
    /// JSON pointers of the settings that came from Secrets, or were marked as sensitive, in this or an earlier revision.
    #[serde(rename = "secretSettings", default, skip_serializing_if = "BTreeSet::is_empty")]
    pub secrets: BTreeSet<String>,
    /// JSON pointers of the settings and adopted values that templates saw as integers.
    #[serde(rename = "integerSettings", default, skip_serializing_if = "BTreeSet::is_empty")]
    pub integers: BTreeSet<String>,
    /// Later settings that gave the same objects, and so made no revision. Hooks may depend on them.
    #[serde(rename = "laterSettings", default, skip_serializing_if = "Option::is_none")]
    pub later: Option<serde_json::Value>,
}

/// What the package of a revision has asked for or may do, and where it came from.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RecordedAuthority {
    /// What the release may use without a grant. Absent in a release from before the policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exemptions: Option<Exemptions>,
    /// The permissions that its package requested. Absent in a release of 0.1.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requested_permissions: Option<Vec<Permission>>,
    /// A warning for each of them that has a wildcard which the release does not need.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub permission_warnings: Vec<String>,
    /// The PackageRepository of a module. It protects the release if its Module is lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub module_repository: Option<String>,
}

/// What the manifests do not tell about the objects that a release has.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OwnershipFacts {
    /// The objects that existed before this upgrade added them. An automatic rollback leaves them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub imported: BTreeSet<ObjectRef>,
    /// The CRDs of `crds/` that this release created and nobody else has extended, each with a digest of its fields.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub own_definitions: BTreeMap<String, String>,
    /// `TEMPLATE-STATEFULSET` of each claim template in this or an earlier revision. Their PVCs outlive them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub claim_templates: BTreeSet<String>,
}

/// What has to be known about the hooks of a revision without loading its package.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PackageHooks {
    /// The names of the package's own hooks. Absent in the records of 0.1.1 and earlier.
    #[serde(rename = "packageHooks", default, skip_serializing_if = "Option::is_none")]
    pub names: Option<Vec<String>>,
    /// Its `beforeApply` and `onFailure` hooks. A rollback loads the package for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revision_hooks: Vec<String>,
    /// What its package does in an uninstall, beside Helm hooks. Absent in the records of 0.1.2 and earlier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uninstall_work: Option<UninstallWork>,
    /// For such a revision: whether its package has delete hooks or `orphanResources`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub uninstall_needs_package: bool,
    /// What its package says about Helm hooks.
    #[serde(default, skip_serializing_if = "HelmHookPolicy::is_default")]
    pub helm_hook_defaults: HelmHookPolicy,
}

/// Who has made a revision, and why.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RevisionFacts {
    /// Whether the command line applied this revision, without an operator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_standalone: bool,
    /// The change that made this revision. Absent in the records of 0.1.3 and earlier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<RecordedChange>,
    /// Why this revision was made. Absent in the records of 0.1.4 and earlier, like its basis.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<RevisionOrigin>,
    /// What its objects follow from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub basis: Option<RenderBasis>,
    /// Set while a rollback holds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold: Option<Hold>,
    /// The last value of [`UPGRADE`](barbless_package::request::UPGRADE) that a revision has carried out or replaced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade_request: Option<String>,
    /// `spec.packageVersion`, if an update or an automatic rollback has selected this version in its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_version: Option<String>,
}

/// What a revision stores of its change, beside the version, the settings and the attachments.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct RecordedChange {
    /// The ID that the status shows.
    pub id: String,
    /// The digest of its inputs.
    pub inputs: String,
    /// The digest of the package's files.
    pub package: String,
    /// `spec.resourceRequests`.
    pub resource_requests: Vec<barbless_api::crd::ResourceRequest>,
    /// Whether the change had succeeded before this revision, which is a repair or has new values of hooks.
    pub is_follow_up: bool,
}

/// What a rollback holds against.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Hold {
    /// The digest of the spec that it has overruled.
    pub spec: String,
    /// Whether its objects stay as they are recorded, and are not rendered again.
    pub is_frozen: bool,
}

/// The attachments of one revision.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AppliedAttachments {
    /// In order.
    pub all: Vec<Resolved>,
    /// Whether one of them has a delete hook.
    pub have_delete_hooks: bool,
    /// The first changes that they and the package's `afterRender` hooks made.
    pub changes: Vec<Change>,
}

impl Conventions {
    /// Those of a new release.
    const CURRENT: Self = Self {
        ecdsa_certificates: false,
        keeps_empty_values: true,
        keeps_heritage: true,
        has_helm_marks: false,
        hook_object_names: ObjectNames::Undecided,
    };

    /// Those of version 0.1.0.
    const FIRST: Self =
        Self { ecdsa_certificates: true, keeps_empty_values: false, keeps_heritage: false, ..Self::CURRENT };

    /// Whether only the library charts in `charts/` count if the package has no `Chart.yaml`. Releases with ECDSA certificates
    /// are those of version 0.1.0, which ignored that folder. Subcharts would add objects to them.
    #[must_use]
    pub fn uses_only_library_subcharts(self) -> bool {
        self.ecdsa_certificates
    }
}

impl AppliedAttachments {
    fn is_empty(&self) -> bool {
        self.all.is_empty() && self.changes.is_empty()
    }
}

impl ReleaseIdentity {
    /// The identity of a new release.
    #[must_use]
    pub fn new(name: String) -> Self {
        Self {
            name,
            conventions: Conventions::CURRENT,
            generated: GeneratedState::default(),
            from_helm: HelmInheritance::default(),
            settings: SettingsFacts::default(),
            authority: RecordedAuthority::default(),
            ownership: OwnershipFacts::default(),
            hooks: PackageHooks::default(),
            revision: RevisionFacts::default(),
            render: None,
            chart_values: Map::new(),
            copied_secrets: Vec::new(),
            attachments: AppliedAttachments::default(),
        }
    }

    /// The identity of a release whose records were written before identities were stored.
    #[must_use]
    pub fn legacy(application: &ApplicationId) -> Self {
        let name = match application.is_module() {
            true => application.name().to_owned(),
            false => format!("{}.{}", application.namespace(), application.name()),
        };
        Self { conventions: Conventions::FIRST, ..Self::new(name) }
    }

    /// The identity of a release that Helm installed with these values.
    #[must_use]
    pub fn adopted(application: &ApplicationId, values: &Value) -> Self {
        // addon-operator passes a module's computed values to Helm. They are not the user's choices.
        let values = values.as_object().filter(|_| !application.is_module()).cloned().unwrap_or_default();
        let from_helm = HelmInheritance { values, pinned_annotations: Vec::new() };
        Self { from_helm, ..Self::new(application.release_name().to_owned()) }
    }

    /// Adds what an operator keeps of a release that the command line installed. The record is not signed, so nothing that
    /// grants anything is among it.
    #[must_use]
    pub fn continuing(self, standalone: Self) -> Self {
        let Conventions { ecdsa_certificates, keeps_heritage, hook_object_names, .. } = standalone.conventions;
        let GeneratedState { values, after_render_seed, .. } = standalone.generated;
        let SettingsFacts { secrets, integers, .. } = standalone.settings;
        Self {
            name: standalone.name,
            conventions: Conventions { ecdsa_certificates, keeps_heritage, hook_object_names, ..self.conventions },
            generated: GeneratedState { values, after_render_seed, ..self.generated },
            settings: SettingsFacts { secrets, integers, ..self.settings },
            ..self
        }
    }
}

/// Omits the seed and the values, which are secret.
impl fmt::Debug for ReleaseIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReleaseIdentity").field("name", &self.name).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn rewritten(stored: &Value) -> Value {
        json!(ReleaseIdentity::deserialize(stored).expect("an identity"))
    }

    /// The keys that few records have, and numbers that a detour over floats would change.
    #[test]
    fn the_parts_are_stored_as_one_flat_object() {
        let numbers = json!({"largest": u64::MAX, "smallest": i64::MIN, "whole": 1, "float": 1.0, "tiny": 1e-300});
        let stored = json!({
            "name": "web", "ecdsaCertificates": true, "hookObjectNames": "prefixed", "seed": "00ff", "render": null,
            "helmValues": numbers, "generatedValues": numbers, "laterSettings": numbers, "pinnedAnnotations": [],
            "rotations": ["db"], "secretSettings": ["/password"], "integerSettings": ["/port"], "packageHooks": ["a"],
            "permissionWarnings": ["wide"], "moduleRepository": "main", "ownDefinitions": {"a.example.org": "1"},
            "claimTemplates": ["data-db"], "uninstallNeedsPackage": true, "revisionHooks": ["a"],
            "replacedVersion": "1.0.0", "hold": {"spec": "1", "isFrozen": true},
        });
        assert_eq!(rewritten(&stored).to_string(), stored.to_string());
    }

    #[test]
    fn missing_keys_have_defaults_and_unknown_keys_are_ignored() {
        let expected = json!({
            "name": "web", "ecdsaCertificates": false, "hookObjectNames": "unknown", "seed": null, "render": null,
            "helmValues": {}, "generatedValues": null, "pinnedAnnotations": [], "rotations": [],
        });
        assert_eq!(rewritten(&json!({"name": "web", "ofALaterVersion": 1, "values": {"a": 1}})), expected);
    }
}
