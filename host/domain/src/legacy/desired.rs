//! The input of release 0.1.0.

use std::sync::OnceLock;

use barbless_api::crd::{self, ApplicationSpec, ContainerResources, Maintenance};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::application::{AnnotationRequests, ApplicationInput, Observed};
use crate::event::{Failure, Recorded, RefusedRequest};
use crate::pipeline::{App, DeletionStep};
use crate::reason::Code;
use crate::resources::ResourceRequest;
use crate::update::{UpdateSpec, UpdateStatus};

/// The fields of an `Application` that release 0.1.0 had.
#[deprecated(since = "0.1.3", note = "read the `Application` itself, and send it with `SeenApplication::event`")]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Desired {
    /// `metadata.generation`, echoed in the status.
    pub generation: i64,
    /// Version of the package.
    pub version: String,
    /// `spec.settings`; an empty object if absent, null if they were refused and no earlier ones stand in.
    pub settings: Value,
    /// `spec.maintenance: NoResourceReconciliation`.
    pub maintenance: bool,
    /// The object is being deleted.
    pub deleting: bool,
    /// Delete hooks are skipped, as the annotation of the operator demands.
    pub skip_delete_hooks: bool,
    /// Hooks that do not run, as an operator wants it; in order.
    pub skip_hooks: Vec<String>,
    /// The value of the annotation that asks for a retry.
    pub retry: String,
    /// Step at which an earlier process left the deletion.
    pub deletion_step: Option<DeletionStep>,
    /// Revision of the release that an operator wants back; 0 is the one before the last.
    pub rollback_to: Option<u32>,
    /// Objects that another release or nobody owns may be taken over.
    pub take_over: bool,
    /// What is to be done about fields that other managers have, as the operator wrote it; empty if they wrote nothing.
    pub field_conflicts: String,
    /// Requests of the operator that cannot be read. They count as not made, and are shown.
    pub refused: Vec<RefusedRequest>,
    /// `spec.resourceRequests`.
    pub resource_requests: Vec<ResourceRequest>,
    /// What its status says. It counts when a process sees the object for the first time.
    pub recorded: Recorded,
}

impl Desired {
    /// Why there are no settings to work with.
    #[must_use]
    pub fn without_settings(&self) -> Option<&Failure> {
        let refused = self.refused.iter().find(|it| it.place == crate::values::SETTINGS);
        refused.filter(|_| self.settings.is_null()).map(|it| &it.failure)
    }
}

impl From<&ApplicationInput> for Desired {
    fn from(input: &ApplicationInput) -> Self {
        let ApplicationInput { requests, observed, refused, .. } = input;
        Self {
            generation: observed.generation,
            version: input.version().to_owned(),
            settings: input.settings().clone(),
            maintenance: input.is_in_maintenance(),
            deleting: observed.is_deleting,
            skip_delete_hooks: requests.skip_delete_hooks,
            skip_hooks: requests.skip_hooks.clone(),
            retry: requests.retry.clone(),
            deletion_step: observed.deletion_step,
            rollback_to: input.rollback_to(),
            take_over: requests.take_over,
            field_conflicts: requests.field_conflicts.clone(),
            refused: refused.clone(),
            resource_requests: input.resource_requests(),
            recorded: observed.recorded.clone(),
        }
    }
}

impl From<Desired> for ApplicationInput {
    fn from(desired: Desired) -> Self {
        let spec = ApplicationSpec {
            package_version: desired.version,
            settings: Some(desired.settings),
            maintenance: desired.maintenance.then_some(Maintenance::NoResourceReconciliation),
            ..ApplicationSpec::default()
        };
        let requests = AnnotationRequests {
            skip_delete_hooks: desired.skip_delete_hooks,
            skip_hooks: desired.skip_hooks,
            retry: desired.retry,
            rollback_to: desired.rollback_to,
            take_over: desired.take_over,
            field_conflicts: desired.field_conflicts,
            ..AnnotationRequests::default()
        };
        let observed = Observed {
            generation: desired.generation,
            is_deleting: desired.deleting,
            deletion_step: desired.deletion_step,
            recorded: desired.recorded,
            is_partial: true,
            ..Observed::default()
        };
        let mut input = Self { spec, requests, observed, refused: desired.refused };
        input.set_resource_requests(desired.resource_requests);
        input
    }
}

impl ApplicationInput {
    /// Sets `spec.resourceRequests` from the released type, in which a kind is any text.
    pub fn set_resource_requests(&mut self, requests: Vec<ResourceRequest>) {
        self.spec.resource_requests.clear();
        for ResourceRequest { kind, name, replicas, containers } in requests {
            let Ok(kind) = serde_json::from_value(kind.as_str().into()) else {
                let failure = Code::FieldHasNoEffect.failure(format!("{kind} is not a kind of workload"));
                self.refused.push(RefusedRequest { place: "spec.resourceRequests".to_owned(), failure });
                continue;
            };
            let containers = containers.into_iter().map(|(name, resources)| ContainerResources { name, resources });
            self.spec.resource_requests.push(crd::ResourceRequest {
                kind,
                name,
                replicas,
                containers: containers.collect(),
            });
        }
    }

    /// A partial input with the missing fields of the live object.
    #[must_use]
    pub fn completed(self, live: Self) -> Self {
        let spec = ApplicationSpec {
            package_version: self.spec.package_version,
            settings: self.spec.settings,
            maintenance: self.spec.maintenance,
            resource_requests: self.spec.resource_requests,
            ..live.spec
        };
        let requests = AnnotationRequests {
            adoption_allows_changes: live.requests.adoption_allows_changes,
            take_over_from: live.requests.take_over_from,
            keeps_secrets: live.requests.keeps_secrets,
            rotations: live.requests.rotations,
            deletion_approval: live.requests.deletion_approval,
            confirmation: live.requests.confirmation,
            upgrade: live.requests.upgrade,
            forces_conflicts: live.requests.forces_conflicts,
            resets_values: live.requests.resets_values,
            ..self.requests
        };
        let observed = Observed { retention: live.observed.retention, is_partial: false, ..self.observed };
        Self { spec, requests, observed, refused: self.refused }
    }

    /// The field `desired` of `barbless dump`, with these settings.
    #[must_use]
    pub fn to_dump(&self, settings: Value) -> Value {
        json!(Desired { settings, ..Desired::from(self) })
    }
}

/// The result of [`App::desired`], converted when it is first asked for.
#[derive(Debug, Clone, Default)]
pub(crate) struct DesiredCache(OnceLock<Box<Desired>>);

/// It follows from the input, so it makes no difference between two applications.
impl PartialEq for DesiredCache {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl App {
    /// What the `Application` said last.
    #[deprecated(since = "0.1.3", note = "`Desired` is deprecated")]
    #[must_use]
    pub fn desired(&self) -> Option<&Desired> {
        let input = self.input()?;
        Some(self.desired_cache.0.get_or_init(|| Box::new(input.into())))
    }
}

impl UpdateStatus {
    /// Puts the selection into what the application is told.
    #[deprecated(since = "0.1.3", note = "`Desired` is deprecated")]
    pub fn apply_to(&self, spec: &UpdateSpec, desired: &mut Desired) {
        let mut input = ApplicationInput::from(desired.clone());
        self.select(spec, &mut input);
        *desired = Desired::from(&input);
    }
}
