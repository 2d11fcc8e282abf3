//! What a lifecycle run is told about the release: whether this is an installation, an upgrade or a rollback, and from what.
//!
//! It follows from the records, so a restart between the apply and an `afterHelm` hook loses nothing.

use serde_json::Value;

use barbless_package::run::facts::{ReleaseChange, RevisionAction};

/// The version and the effective settings of a revision that was applied successfully.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedState {
    /// The version of the package.
    pub version: String,
    /// The digest of all settings.
    pub settings_digest: String,
    /// The settings that are not sensitive.
    pub public_settings: Value,
}

impl AppliedState {
    fn is(&self, version: &str, settings_digest: &str) -> bool {
        self.version == version && self.settings_digest == settings_digest
    }
}

/// The last change of a release's version or settings.
#[derive(Debug, Clone, Default)]
pub struct Transition {
    current: Option<AppliedState>,
    previous: Option<AppliedState>,
    is_rollback: bool,
    /// The rollback stays in place while the spec is the one that it has set aside.
    holds: bool,
}

impl Transition {
    /// Notes a successful revision. One that changes neither the version nor the settings continues the transition.
    pub fn record(&mut self, state: AppliedState, is_rollback: bool, holds: bool) {
        self.holds = holds;
        let is_same = self.current.as_ref().is_some_and(|it| it.is(&state.version, &state.settings_digest));
        if !is_same || is_rollback != self.is_rollback {
            (self.previous, self.is_rollback) = (self.current.replace(state), is_rollback);
        }
    }

    /// The document for a run with this version and these settings.
    #[must_use]
    pub fn describe(&self, version: &str, settings_digest: &str) -> ReleaseChange {
        let is = |state: &Option<AppliedState>| state.as_ref().is_some_and(|it| it.is(version, settings_digest));
        let (action, is_applied, previous) = match &self.current {
            None => (RevisionAction::Install, false, &None),
            _ if self.is_rollback && (is(&self.current) || (self.holds && is(&self.previous))) => {
                (RevisionAction::Rollback, true, &self.previous)
            }
            current if !is(current) => (RevisionAction::Upgrade, false, current),
            _ if self.previous.is_none() => (RevisionAction::Install, true, &None),
            _ => (RevisionAction::Upgrade, true, &self.previous),
        };
        change(action, is_applied, previous.as_ref())
    }

    /// The change of a revision that is about to be made.
    #[must_use]
    pub fn before(&self, action: RevisionAction) -> ReleaseChange {
        change(action, false, self.current.as_ref())
    }
}

fn change(action: RevisionAction, applied: bool, previous: Option<&AppliedState>) -> ReleaseChange {
    ReleaseChange {
        action,
        applied,
        previous_version: previous.map(|it| it.version.clone()),
        previous_settings: previous.map(|it| it.public_settings.clone()),
    }
}

/// The settings without those that differ in `masked`. A placeholder could be copied into a password.
#[must_use]
pub fn without_masked(settings: &Value, masked: &Value) -> Option<Value> {
    match settings {
        _ if settings == masked => Some(settings.clone()),
        Value::Object(map) => {
            Some(map.iter().filter_map(|(key, it)| Some((key, without_masked(it, masked.get(key)?)?))).collect())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_run_is_told_the_last_change_of_version_or_settings() {
        let mut transition = Transition::default();
        let mut after = |revision: Option<(&str, bool)>, desired: &str| {
            if let Some((version, is_rollback)) = revision {
                let (settings_digest, public_settings) = (String::new(), Value::Null);
                let state = AppliedState { version: version.into(), settings_digest, public_settings };
                transition.record(state, is_rollback, is_rollback && version != desired);
            }
            let told = transition.describe(desired, "");
            json!([told.action, told.applied, told.previous_version])
        };
        assert_eq!(after(None, "1"), json!(["Install", false, null]));
        assert_eq!(after(Some(("1", false)), "1"), json!(["Install", true, null]));
        assert_eq!(after(None, "2"), json!(["Upgrade", false, "1"]));
        assert_eq!(after(Some(("2", false)), "2"), json!(["Upgrade", true, "1"]));
        assert_eq!(after(Some(("2", false)), "2"), json!(["Upgrade", true, "1"]));
        assert_eq!(after(Some(("1", true)), "2"), json!(["Rollback", true, "2"]));
        assert_eq!(after(Some(("1", true)), "1"), json!(["Rollback", true, "2"]));
        assert_eq!(after(None, "2"), json!(["Upgrade", false, "1"]));
    }

    #[test]
    fn a_masked_setting_is_left_out() {
        let settings = json!({"db": {"password": "a", "port": 1}, "users": ["a"]});
        let masked = json!({"db": {"password": "*", "port": 1}, "users": ["*"]});
        assert_eq!(without_masked(&settings, &masked), Some(json!({"db": {"port": 1}})));
    }
}
