//! Keeps the operator from overwriting another product's CRDs of the same names.

use barbless_domain::identity::ObjectRef;
use serde_json::Value;

use crate::application::MANAGER;
use crate::{ApiError, Cluster, Error, crds};

impl Cluster {
    /// Fails with the reason `ForeignCRD` unless each of our CRDs is absent or ours.
    pub(crate) async fn check_crd_owners(&self) -> Result<(), Error> {
        let mut foreign = Vec::new();
        for target in Vec::from_iter(crds().iter().flat_map(ObjectRef::of)) {
            if let Some(live) = self.get(&target).await?.filter(|live| !is_ours(live)) {
                foreign.push(format!("{} (field managers {:?})", target.name, schema_managers(&live)));
            }
        }
        if foreign.is_empty() {
            return Ok(());
        }
        Err(Error::Api(Box::new(ApiError {
            action: "install",
            object: "the CRDs".to_owned(),
            code: 409,
            reason: "ForeignCRD".to_owned(),
            message: format!(
                "another product owns {}; replacing a schema would drop stored fields",
                foreign.join(", ")
            ),
            causes: Vec::new(),
            in_doubt: false,
        })))
    }
}

/// Our files carry the label, whichever tool applies them. It can survive when Deckhouse replaces the schema.
fn is_ours(crd: &Value) -> bool {
    let managers = schema_managers(crd);
    let is_labeled = crd["metadata"]["labels"]["app.kubernetes.io/name"] == "barbless";
    managers.contains(&MANAGER) || (is_labeled && !managers.iter().any(|it| it.starts_with("deckhouse")))
}

fn schema_managers(crd: &Value) -> Vec<&str> {
    let entries = crd["metadata"]["managedFields"].as_array().into_iter().flatten();
    entries
        .filter(|it| it["fieldsV1"]["f:spec"]["f:versions"].is_object())
        .filter_map(|it| it["manager"].as_str())
        .collect()
}
