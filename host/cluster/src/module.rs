//! Modules and ModuleConfigs. The status of a Module is written like that of an Application.

use barbless_lifecycle::event::{Failure, Recorded};
use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::Propagation;
use barbless_release::application::ApplicationInput;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::application::MANAGER;
use crate::catalogue::conditions;
use crate::crd::{self, ApplicationSpec, ApplicationStatus, ModuleSpec};
use crate::request::{Target, metadata};
use crate::{Cluster, Error};

/// The kind that shows a module.
pub const MODULE: &str = "Module";
/// The kind that configures one.
pub const MODULE_CONFIG: &str = "ModuleConfig";

/// A Module that was seen.
#[derive(Debug, Clone, PartialEq)]
pub struct SeenModule {
    /// Its name.
    pub name: String,
    /// Its uid, for Events.
    pub uid: String,
    /// The namespace of its release.
    pub namespace: String,
    /// Its version, its requests and what its status says. Settings and maintenance are in the ModuleConfig.
    pub input: ApplicationInput,
    /// The effective settings that were applied last; `null` if they did not fit into the status.
    pub applied: Option<Value>,
}

impl SeenModule {
    /// Reads a Module; what cannot be read counts as absent.
    #[must_use]
    pub fn of(object: &Value) -> Self {
        let text = |field| metadata(object, field).unwrap_or_default().to_owned();
        let status = ApplicationStatus::deserialize(&object["status"]).unwrap_or_default();
        Self {
            name: text("name"),
            uid: text("uid"),
            namespace: ModuleSpec::deserialize(&object["spec"]).unwrap_or_default().namespace,
            input: Self::input_of(object),
            applied: status
                .last_applied_configuration
                .or(status.last_applied_configuration_omitted.then_some(Value::Null)),
        }
    }

    /// The input that a Module gives. Its settings are unknown: they are in the ModuleConfig.
    fn input_of(object: &Value) -> ApplicationInput {
        let spec = ApplicationSpec {
            package_version: ModuleSpec::deserialize(&object["spec"]).unwrap_or_default().version,
            settings: Some(Value::Null),
            ..ApplicationSpec::default()
        };
        let status = ApplicationStatus::deserialize(&object["status"]).unwrap_or_default();
        let annotations = serde_json::from_value(object["metadata"]["annotations"].clone()).unwrap_or_default();
        let generation = object["metadata"]["generation"].as_i64().unwrap_or_default();
        let mut input = ApplicationInput::of_object(spec, &annotations, Some(&status), generation);
        // The scheduler removes a module, and does so from the start each time.
        input.observed.deletion_step = None;
        input
    }

    /// `metadata.generation`.
    #[must_use]
    pub fn generation(&self) -> i64 {
        self.input.observed.generation
    }

    /// `spec.version`.
    #[must_use]
    pub fn version(&self) -> &str {
        self.input.version()
    }

    /// What its status says.
    #[must_use]
    pub fn recorded(&self) -> &Recorded {
        &self.input.observed.recorded
    }
}

pub(crate) fn reference(kind: &str, name: &str) -> ObjectRef {
    ObjectRef { gvk: crd::gvk(kind), namespace: String::new(), name: name.to_owned() }
}

impl Cluster {
    /// All Modules.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn modules(&self) -> Result<Vec<SeenModule>, Error> {
        Ok(self.list(&crd::gvk(MODULE), None, "").await?.iter().map(SeenModule::of).collect())
    }

    /// Creates a Module, or gives it this spec.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn put_module(&self, name: &str, spec: &ModuleSpec) -> Result<SeenModule, Error> {
        let object = json!(crd::Module::new(name, spec.clone()));
        Ok(SeenModule::of(&self.apply_object(MANAGER, "", &object).await?))
    }

    /// Shows that nobody looks after a Module, and why.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn refuse_module(&self, module: &SeenModule, why: &Failure) -> Result<(), Error> {
        self.hold_module(module, why, None).await
    }

    /// As [`Self::refuse_module`], with the deletion that waits for approval.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn hold_module(
        &self,
        module: &SeenModule,
        why: &Failure,
        pending: Option<crd::PendingDeletion>,
    ) -> Result<(), Error> {
        let status = barbless_lifecycle::status::refused(module.generation(), why);
        self.refuse(&reference(MODULE, &module.name), &status, pending, jiff::Timestamp::now()).await.map(drop)
    }

    /// Deletes a Module, if it is there.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn delete_module(&self, name: &str) -> Result<(), Error> {
        let at = Target { resource: &self.resolve(&crd::gvk(MODULE)).await?, object: &reference(MODULE, name) };
        self.delete_in(&at, Propagation::Background, None).await.map(drop)
    }

    /// Shows on a ModuleConfig the version of the schema in which it was accepted, with `message`, or why it was not.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn report_module_config(
        &self,
        name: &str,
        generation: i64,
        verdict: Result<u32, &Failure>,
        message: &str,
    ) -> Result<(), Error> {
        let mut conditions = conditions("Accepted", verdict.map(|_| message));
        conditions[0]["observedGeneration"] = generation.into();
        let fields = json!({
            "observedGeneration": generation, "version": verdict.map(|it| it.to_string()).unwrap_or_default(),
            "message": conditions[0]["message"], "conditions": conditions,
        });
        self.set_status(&reference(MODULE_CONFIG, name), &fields).await
    }
}
