//! Keeps the operator from overwriting another product's CRDs of the same names.

use barbless_package::identity::ObjectRef;
use serde_json::Value;

use crate::application::MANAGER;
use crate::{ApiError, Cluster, Error, crds};

impl Cluster {
    /// The CRDs to apply. Fails with the reason `ForeignCRD` unless each of them is absent or ours.
    pub(crate) async fn installable_crds(&self) -> Result<Vec<Value>, Error> {
        let (mut installable, mut foreign) = (Vec::new(), Vec::new());
        for crd in crds() {
            let Ok(target) = ObjectRef::of(&crd) else { continue };
            match self.get(&target).await?.filter(|live| !is_ours(live)) {
                Some(live) => foreign.push(format!("{} (field managers {:?})", target.name, schema_managers(&live))),
                None => installable.push(crd),
            }
        }
        if foreign.is_empty() {
            return Ok(installable);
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
