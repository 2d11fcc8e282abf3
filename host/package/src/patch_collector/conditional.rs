//! Writes with a precondition, and the options of a server-side apply.

use serde_json::Value;

use super::{Action, Operation};

const MANAGER_BYTES_MAX: usize = 40;

fn version_of(object: &Value) -> Option<&str> {
    object["metadata"]["resourceVersion"].as_str().filter(|it| !it.is_empty())
}

impl Action {
    /// An apply with options.
    ///
    /// # Errors
    /// If the name of the manager is not valid.
    pub fn apply_with(object: Value, force: bool, manager: Option<String>) -> Result<Self, String> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
        if manager.as_ref().is_some_and(|it| it.is_empty() || it.len() > MANAGER_BYTES_MAX || !it.chars().all(is_plain))
        {
            return Err(format!("a field manager has 1 to {MANAGER_BYTES_MAX} letters, digits, '-', '_' or '.'"));
        }
        Ok(Self::ApplyWith { object, force, manager })
    }

    /// Whether it is a server-side apply.
    #[must_use]
    pub fn is_apply(&self) -> bool {
        matches!(self, Self::Apply { .. } | Self::ApplyWith { .. })
    }

    /// Whether its object takes the place of the whole live one.
    #[must_use]
    pub fn is_replacement(&self) -> bool {
        matches!(self, Self::CreateOrUpdate { .. } | Self::Update { .. })
    }

    /// Whether it takes the fields of other managers.
    #[must_use]
    pub fn is_forced(&self) -> bool {
        matches!(self, Self::ApplyWith { force: true, .. })
    }

    /// The whole object that it writes, unless it is a patch or a deletion.
    #[must_use]
    pub fn object(&self) -> Option<&Value> {
        match self {
            Self::Create { object }
            | Self::CreateIfNotExists { object }
            | Self::CreateOrUpdate { object }
            | Self::Update { object }
            | Self::ApplyWith { object, .. }
            | Self::Apply { object } => Some(object),
            Self::MergePatch { .. } | Self::JsonPatch { .. } | Self::JqPatch { .. } | Self::Delete { .. } => None,
        }
    }

    /// The whole object or the merge patch that it writes. `None` if it is a deletion, or depends on the live object.
    #[must_use]
    pub fn written_fields(&self) -> Option<&Value> {
        match self {
            Self::MergePatch { patch } => Some(patch),
            _ => self.object(),
        }
    }

    /// The `resourceVersion` that the live object must have.
    #[must_use]
    pub fn required_version(&self) -> Option<&str> {
        match self {
            Self::Update { object } | Self::ApplyWith { object, .. } => version_of(object),
            _ => None,
        }
    }
}

impl Operation {
    /// Makes the `resourceVersion` of its object a precondition. That of a patch always is one.
    #[must_use]
    pub fn with_precondition(self) -> Self {
        let action = match self.action {
            Action::CreateOrUpdate { object } if version_of(&object).is_some() => Action::Update { object },
            Action::Apply { object } if version_of(&object).is_some() => {
                Action::ApplyWith { object, force: false, manager: None }
            }
            other => other,
        };
        Self { action, ..self }
    }

    /// Its field manager. An own one extends the `shared` one, so that a hook cannot act as somebody else's.
    #[must_use]
    pub fn field_manager(&self, shared: &str) -> String {
        match &self.action {
            Action::ApplyWith { manager: Some(own), .. } => format!("{shared}/{own}"),
            _ => shared.to_owned(),
        }
    }
}
