//! Builds whole inputs, such as the operator sends.

use barbless_api::crd::Maintenance;
use serde_json::{Value, json};

use crate::application::ApplicationInput;
use crate::event::Recorded;
use crate::pipeline::DeletionStep;

/// A new Application without settings or requests.
pub(super) fn input_of(version: &str) -> ApplicationInput {
    ApplicationInput::of_version(version, json!({})).edited(|it| it.observed.uid = "uid".to_owned())
}

pub(super) trait InputBuilder: Into<ApplicationInput> {
    fn edited(self, edit: impl FnOnce(&mut ApplicationInput)) -> ApplicationInput {
        let mut input = self.into();
        edit(&mut input);
        input
    }

    fn with_version(self, version: &str) -> ApplicationInput {
        self.edited(|it| it.spec.package_version = version.to_owned())
    }

    fn with_settings(self, settings: Value) -> ApplicationInput {
        self.edited(|it| it.spec.settings = Some(settings))
    }

    fn in_maintenance(self) -> ApplicationInput {
        self.edited(|it| it.spec.maintenance = Some(Maintenance::NoResourceReconciliation))
    }

    fn with_generation(self, generation: i64) -> ApplicationInput {
        self.edited(|it| it.observed.generation = generation)
    }

    fn with_recorded(self, recorded: Recorded) -> ApplicationInput {
        self.edited(|it| it.observed.recorded = recorded)
    }

    fn deleted(self) -> ApplicationInput {
        self.edited(|it| it.observed.is_deleting = true)
    }

    fn at_deletion_step(self, step: Option<DeletionStep>) -> ApplicationInput {
        self.edited(|it| it.observed.deletion_step = step)
    }

    fn with_rollback(self, revision: u32) -> ApplicationInput {
        self.edited(|it| it.requests.rollback_to = Some(revision))
    }

    fn with_retry(self, value: &str) -> ApplicationInput {
        self.edited(|it| it.requests.retry = value.to_owned())
    }

    fn skipping(self, hooks: &[&str]) -> ApplicationInput {
        self.edited(|it| it.requests.skip_hooks = hooks.iter().map(|name| (*name).to_owned()).collect())
    }

    fn skipping_delete_hooks(self, skips: bool) -> ApplicationInput {
        self.edited(|it| it.requests.skip_delete_hooks = skips)
    }
}

impl InputBuilder for ApplicationInput {}
