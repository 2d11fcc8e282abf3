//! Reading an AdmissionReview. A tree of values can take a hundred times the bytes of its text, so settings stay text until
//! their nodes are counted, and what no decision reads is skipped.

use std::fmt;

use barbless_cluster::ApplicationSpec;
use barbless_cluster::FINALIZER;
use barbless_engine::nodes::Nodes;
use barbless_lifecycle::update::{UpdateSpec, UpdateStatus};
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use barbless_release::admission::Review;
use barbless_yaml::JsonText;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Nodes of a new spec.
const SPEC_NODES: u32 = 20_000;
/// Nodes of all reviews under way, with their old specs and applied settings.
pub(super) const ALL_NODES: u32 = 100_000;

#[derive(Deserialize)]
pub(super) struct AdmissionReview {
    pub(super) request: Request,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Request {
    pub(super) uid: String,
    pub(super) operation: String,
    #[serde(default)]
    pub(super) user_info: barbless_cluster::User,
    pub(super) object: Option<Object>,
    pub(super) old_object: Option<Object>,
}

type Raw = Option<JsonText<String>>;

/// The fields of an Application that [`Review`] reads.
#[derive(Deserialize, Serialize)]
pub(crate) struct Object {
    pub(super) metadata: Metadata,
    spec: Raw,
    status: Option<Status>,
}

#[derive(Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Metadata {
    pub(super) namespace: String,
    pub(super) name: String,
    deletion_timestamp: Option<String>,
    #[serde(deserialize_with = "own_finalizer")]
    finalizers: Vec<String>,
    annotations: Option<Annotations>,
}

/// The list is not built, because a caller chooses its length.
fn own_finalizer<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    let all = Raw::deserialize(deserializer)?;
    Ok(Vec::from_iter(text(&all).contains(&format!("\"{FINALIZER}\"")).then(|| FINALIZER.to_owned())))
}

/// Those that [`Review`] reads.
#[derive(Deserialize, Serialize)]
struct Annotations {
    #[serde(rename = "packages.deckhouse.io/take-over")]
    take_over: Option<String>,
    #[serde(rename = "packages.deckhouse.io/take-over-allow-changes")]
    take_over_allow_changes: Option<String>,
    #[serde(rename = "packages.deckhouse.io/take-over-from")]
    take_over_from: Option<String>,
    #[serde(rename = "packages.deckhouse.io/approve-deletion")]
    approve_deletion: Option<String>,
    #[serde(rename = "packages.deckhouse.io/field-conflicts")]
    field_conflicts: Option<String>,
    #[serde(rename = "packages.deckhouse.io/keep-secrets")]
    keep_secrets: Option<String>,
    #[serde(rename = "packages.deckhouse.io/await-package")]
    await_package: Option<String>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Status {
    current_version: Raw,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_applied_configuration: Raw,
    #[serde(default, skip_serializing)]
    update: Raw,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    package_repository_name: Option<String>,
    package_name: Option<String>,
    package_version: Option<String>,
    settings: Raw,
    settings_from: Raw,
    patches: Raw,
    hooks: Raw,
    extensions: Raw,
}

impl Object {
    fn outline(&self) -> Result<Value, Failure> {
        let spec = serde_json::from_str::<Option<Spec>>(text(&self.spec)).map_err(malformed)?.unwrap_or_default();
        let version = self.status.as_ref().and_then(|it| it.current_version.as_ref()).map(JsonText::get);
        Ok(json!({"metadata": self.metadata, "status": {"currentVersion": version}, "spec": {
            "packageRepositoryName": spec.package_repository_name, "packageName": spec.package_name,
            "packageVersion": spec.package_version, "settings": text(&spec.settings), "text": text(&self.spec),
            "settingsFrom": [text(&spec.settings_from)],
            "patches": text(&spec.patches), "hooks": text(&spec.hooks), "extensions": text(&spec.extensions),
        }}))
    }
}

/// A [`Review`] whose values are not built yet.
pub(super) struct RawReview {
    pub(super) new: Object,
    pub(super) old: Option<Object>,
}

impl RawReview {
    /// Enough for [`Review::triage`] and [`Review::take_over_change`], with texts in place of trees: the API server writes
    /// equal values as equal texts.
    pub(super) fn outline(&self) -> Result<Review, Failure> {
        Ok(Review { new: self.new.outline()?, old: self.old.as_ref().map(Object::outline).transpose()? })
    }

    /// Whether only the metadata or the status changes.
    pub(super) fn has_same_spec(&self) -> bool {
        self.old.as_ref().is_some_and(|old| text(&old.spec) == text(&self.new.spec))
    }

    /// The nodes that [`Self::parse`] would build, unless they are too many.
    pub(super) fn nodes(&self) -> Result<u32, Failure> {
        let count = |raw: &Raw| serde_json::from_str(text(raw)).map(|Nodes(nodes)| nodes).map_err(malformed);
        let status = self.old.iter().flat_map(|it| &it.status);
        let status = status.flat_map(|it| [&it.current_version, &it.last_applied_configuration, &it.update]);
        let old = self.old.iter().map(|it| &it.spec).chain(status).map(count).sum::<Result<u32, _>>()?;
        let new = count(&self.new.spec)?;
        if new > SPEC_NODES || new + old > ALL_NODES {
            let message =
                format!("the spec has more than {SPEC_NODES} nodes, or {ALL_NODES} with the previous settings");
            return Err(Code::SpecTooLarge.failure(message).hint("move bulk data to a ConfigMap"));
        }
        Ok(new + old)
    }

    pub(super) fn parse(self) -> Result<Review, Failure> {
        let parse = |object: Object| serde_json::to_value(object).map_err(malformed);
        let update = self.old.as_ref().and_then(|it| it.status.as_ref()?.update.as_ref());
        let update: Option<UpdateStatus> = update.and_then(|it| serde_json::from_str(it.get()).ok());
        let mut review =
            Review { new: parse(Object { status: None, ..self.new })?, old: self.old.map(parse).transpose()? };
        // Settings are for the version that runs, which an update may have selected.
        for object in review.old.iter_mut().chain([&mut review.new]) {
            let selected = update.as_ref().and_then(|update| {
                let spec = ApplicationSpec::deserialize(&object["spec"]).ok()?;
                update.version(&UpdateSpec::from(&spec))
            });
            if let Some((version, spec)) = selected.zip(object["spec"].as_object_mut()) {
                spec.insert("packageVersion".to_owned(), version.into());
            }
        }
        Ok(review)
    }
}

fn text(raw: &Raw) -> &str {
    raw.as_ref().map_or("null", JsonText::get)
}

fn malformed(error: impl fmt::Display) -> Failure {
    Code::BadReview.failure(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn update(old: &Value, new: &Value) -> RawReview {
        let object = |spec| serde_json::from_str(&json!({"metadata": {}, "spec": spec}).to_string()).unwrap();
        RawReview { new: object(new), old: Some(object(old)) }
    }

    #[test]
    fn settings_are_checked_against_the_version_that_an_update_selected() {
        let status = json!({"update": {"selected": {"version": "1.3.0", "packageVersion": "1.0.0"}}});
        let object = |version: &str| {
            let object =
                json!({"metadata": {}, "spec": {"packageName": "web", "packageVersion": version}, "status": status});
            serde_json::from_str(&object.to_string()).unwrap()
        };
        for (written, checked) in [("1.0.0", "1.3.0"), ("2.0.0", "2.0.0")] {
            let review = RawReview { new: object(written), old: Some(object("1.0.0")) }.parse().unwrap();
            assert_eq!(review.new["spec"]["packageVersion"], checked);
        }
    }

    #[test]
    fn too_many_nodes_are_refused_unless_the_settings_are_unchanged() {
        let (small, large) = (json!({"settings": [1, "a,b", null]}), json!({"settings": vec![json!({}); 20_000]}));
        assert_eq!(update(&small, &large).outline().unwrap().triage(), None);
        assert_eq!(update(&small, &large).nodes().unwrap_err().reason, "SpecTooLarge");
        assert_eq!(update(&large, &small).nodes(), Ok(20_007));
        assert_eq!(update(&large, &small).parse().unwrap().new["spec"], small);
        let paused = json!({"settings": large["settings"], "maintenance": "NoResourceReconciliation"});
        assert!(update(&large, &paused).outline().unwrap().triage().is_some());
        let hidden = json!({"settings": {"$serde_json::private::RawValue": "[1]"}});
        assert_eq!(update(&small, &hidden).nodes().unwrap_err().reason, "BadReview");
    }
}
