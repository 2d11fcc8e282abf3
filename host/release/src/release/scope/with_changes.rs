//! Serializes a flattened [`PlanScope`] as the two fields `scope` and `objectChanges`. Version 0.1.3 rejects a `scope` that has
//! more fields than it knows.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{ObjectChanges, PlanScope};

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Fields<S, C> {
    scope: S,
    object_changes: Option<C>,
}

/// Writes both fields.
///
/// # Errors
/// Those of the serializer.
pub fn serialize<S: Serializer>(scope: &PlanScope, serializer: S) -> Result<S::Ok, S::Error> {
    Fields { scope, object_changes: scope.changes.as_ref() }.serialize(serializer)
}

/// Reads both fields.
///
/// # Errors
/// If `scope` is missing, or one is malformed.
pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<PlanScope, D::Error> {
    optional(deserializer)?.ok_or_else(|| serde::de::Error::missing_field("scope"))
}

/// Reads both fields, if there is a `scope`.
///
/// # Errors
/// If one is malformed.
pub fn optional<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<PlanScope>, D::Error> {
    let fields = Fields::<Option<PlanScope>, ObjectChanges>::deserialize(deserializer)?;
    Ok(fields.scope.map(|scope| PlanScope { changes: fields.object_changes, ..scope }))
}
