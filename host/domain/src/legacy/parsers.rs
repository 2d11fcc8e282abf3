//! The released functions that read parts of a spec from JSON.

use barbless_api::crd::{ApplicationSpec, DriftDetection};
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::drift::DriftPolicy;
use crate::update::UpdateSpec;

impl DriftPolicy {
    /// Reads `spec.driftDetection`. `None` if it is off or invalid.
    #[deprecated(since = "0.1.3", note = "use `DriftPolicy::new`")]
    #[must_use]
    pub fn of(spec: &Value) -> Option<Self> {
        Self::new(&DriftDetection::deserialize(spec).ok()?)
    }
}

impl UpdateSpec {
    /// Reads the spec of an Application. Absent names count as empty.
    #[deprecated(since = "0.1.3", note = "use `UpdateSpec::from` with an `ApplicationSpec`")]
    #[must_use]
    pub fn of(spec: &Value) -> Self {
        let mut whole = json!({"packageName": "", "packageVersion": ""});
        for field in ["packageVersion", "settings", "settingsFrom", "update", "autoRollback"] {
            if !spec[field].is_null() {
                whole[field] = spec[field].clone();
            }
        }
        match ApplicationSpec::deserialize(&whole) {
            Ok(spec) => Self::from(&spec),
            Err(error) => Self::invalid(spec["packageVersion"].as_str().unwrap_or_default(), &error.to_string()),
        }
    }
}
