//! The Application as the API server stores it. It is all that a new process knows of the last one.

use std::collections::BTreeMap;

use barbless_api::crd::{ApplicationSpec, ApplicationStatus, HelmHookMode};
use serde_json::{Value, json};

use barbless_package::request::COMMAND;
use barbless_release::application::{ApplicationInput, CommandRequest, Retention};

pub(super) const TIMEOUT_SECONDS: u64 = 120;

pub(super) struct StoredApplication {
    spec: ApplicationSpec,
    pub(super) generation: i64,
    pub(super) annotations: BTreeMap<String, String>,
    pub(super) status: ApplicationStatus,
    pub(super) is_deleting: bool,
}

impl StoredApplication {
    pub(super) fn new(helm_hooks: Option<HelmHookMode>) -> Self {
        let release = json!({"timeout": format!("{TIMEOUT_SECONDS}s"), "helmHooks": helm_hooks});
        let spec = json!({"packageName": "db", "packageVersion": "1.0.0", "settings": {"word": 0}, "release": release});
        Self {
            spec: serde_json::from_value(spec).unwrap(),
            generation: 1,
            annotations: BTreeMap::new(),
            status: ApplicationStatus::default(),
            is_deleting: false,
        }
    }

    pub(super) fn input(&self) -> ApplicationInput {
        let mut input =
            ApplicationInput::of_object(self.spec.clone(), &self.annotations, Some(&self.status), self.generation);
        input.observed.uid = "uid".to_owned();
        input.observed.is_deleting = self.is_deleting;
        input.observed.retention = Retention::requested(&self.spec, &[]).filter(|_| self.is_deleting);
        input
    }

    /// Whether the edit changes the spec.
    pub(super) fn edit(&mut self, edit: impl FnOnce(&mut ApplicationSpec)) -> bool {
        let before = self.spec.clone();
        edit(&mut self.spec);
        self.generation += i64::from(before != self.spec);
        before != self.spec
    }

    /// The update policy selects a version, which leaves the generation as it is.
    pub(super) fn select(&mut self, version: &str) {
        version.clone_into(&mut self.spec.package_version);
    }

    /// Writes the request of a command. Like a command, it first removes those of earlier ones.
    pub(super) fn request(&mut self, command: &CommandRequest, (name, value): (&str, String), stale: &str) {
        self.annotations.remove(stale);
        self.annotations.insert(COMMAND.to_owned(), command.to_annotation());
        self.annotations.insert(name.to_owned(), value);
    }

    /// Applies a merge patch of the annotations.
    pub(super) fn patch_annotations(&mut self, patch: &Value) {
        for (name, value) in patch.as_object().unwrap() {
            match value.as_str() {
                Some(value) => self.annotations.insert(name.clone(), value.to_owned()),
                None => self.annotations.remove(name),
            };
        }
    }

    pub(super) fn has_condition(&self, kind: &str) -> bool {
        self.status.conditions.iter().any(|it| it.kind == kind && it.status == "True")
    }

    pub(super) fn is_observed(&self) -> bool {
        self.status.observed_generation == Some(self.generation)
    }

    /// As kstatus reads it.
    pub(super) fn is_current(&self) -> bool {
        self.is_observed() && !self.is_deleting && !self.has_condition("Stalled") && !self.has_condition("Reconciling")
    }
}
