//! What a running application has in memory, as documents.
//!
//! The locks of the application are held only to clone what is shared. Objects are masked here, where it is known what
//! they are; the whole document is masked when it is serialized, with [`Inspection::secrets`].

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::pipeline::App;
use barbless_lifecycle::pipeline::inspect::QueueView;
use barbless_package::failure::Failure;
use barbless_package::hook::KubernetesBinding;
use barbless_package::hook::schedule::Zone;
use barbless_package::reason::Code;
use barbless_package::run::{RunRecord, SnapshotState};
use barbless_package::values::Computed;
use barbless_release::application::ApplicationInput;
use barbless_release::release::Plan;
use serde_json::{Value, json};

use super::Parts;
use super::handle::Handle;
use super::prediction::rollback::{self, RollbackPrediction, RollbackRequest};
use crate::documents::{
    Dump, HookState, PackageState, Queue, RenderedObject, Schedule, Scheduling, Snapshot, SnapshotObject, ValueOrigin,
    convert,
};
use crate::format::{moment, spelled, text_of};
use crate::reconciler::environment::clock::now;
use crate::reconciler::environment::locked;
use crate::reconciler::package::{LoadedPackage, provisional};
use crate::reconciler::release::planning::planned;
use crate::redaction::revisions::{RevisionMask, reads_objects};
use crate::redaction::secrets::Secrets;
use crate::redaction::sources::SecretSources;

/// The queue system of modules.
pub const ADDON_OPERATOR: &str = "addon-operator";

/// An application at one moment.
pub struct Inspection {
    parts: Arc<Parts>,
    app: Arc<App>,
    package: Option<Arc<LoadedPackage>>,
    plan: Option<Arc<Plan>>,
    values: Arc<Value>,
    settings: Arc<Value>,
    snapshots: Vec<(String, KubernetesBinding, SnapshotState)>,
}

impl Handle {
    /// Nothing once its loop has ended.
    pub fn inspect(&self) -> Option<Inspection> {
        let parts = self.parts.upgrade()?;
        let package = parts.packages.current().ok();
        let Computed { values, settings, .. } = parts.packages.documents();
        let plan = parts.release.cache().planned.as_ref().map(|planned| Arc::clone(&planned.plan));
        let mut snapshots = Vec::new();
        for (loaded, hook) in package.iter().flat_map(LoadedPackage::all_hooks) {
            let mut states = parts.bindings.snapshots_of(loaded, hook.name());
            for binding in hook.declaration.kubernetes() {
                snapshots
                    .extend(states.remove(&binding.name).map(|state| (hook.name().to_owned(), binding.clone(), state)));
            }
        }
        Some(Inspection { app: self.state(), parts, package, plan, values, settings, snapshots })
    }
}

/// Everything that a plan applies, with the template that it is from.
fn objects_of(plan: &Plan) -> impl Iterator<Item = (&String, &Value)> {
    let hooks = plan.all_hooks().into_iter().map(|hook| (&hook.source, &hook.object));
    plan.definitions.iter().chain(plan.objects()).map(|one| (&one.source, &one.object)).chain(hooks)
}

impl Inspection {
    /// The application's own connection, which impersonates the ServiceAccount of its grant.
    pub fn cluster(&self) -> &barbless_cluster::Cluster {
        &self.parts.env.services.cluster
    }

    /// Renders with the current values, by the code that an apply uses. Nothing is written and no hook runs.
    pub async fn render(&mut self) -> Result<(), Failure> {
        let configured = self.package.is_some() && self.parts.packages.has_values();
        let Some(input) = self.app.input().filter(|_| configured) else {
            return Err(Code::NotConfigured
                .failure("the package is not loaded, or has no valid settings yet")
                .hint(format!("barbless why {}", spelled(self.namespace(), self.app.id().name()))));
        };
        let intent = self.app.intent();
        self.plan = Some(
            Box::pin(planned(&self.parts.release, &intent, input.is_in_maintenance(), input.requests.take_over))
                .await?
                .plan,
        );
        Ok(())
    }

    /// The plan of a rollback, by the code that a rollback uses. Nothing is written. The failure is not redacted.
    pub async fn plan_rollback(
        &self,
        request: &RollbackRequest<'_>,
        forces_conflicts: bool,
    ) -> Result<RollbackPrediction, Failure> {
        self.app.no_rollback().map_or(Ok(()), Err)?;
        Box::pin(rollback::predict(&self.parts, &self.app, request, forces_conflicts)).await
    }

    /// What is secret in its objects, snapshots, values and runs.
    pub fn secrets(&self) -> Secrets {
        let runs = self.parts.env.services.runs.of(&self.app.id().to_string());
        let written =
            runs.iter().flat_map(|run| &run.operations).filter_map(|(operation, _)| operation.action.object());
        let mut objects: Vec<&Value> =
            self.plan.iter().flat_map(|plan| objects_of(plan)).map(|it| it.1).chain(written).collect();
        let mut filtered = Vec::new();
        for (_, binding, state) in &self.snapshots {
            let SnapshotState::Ready(snapshot) = state else { continue };
            for item in &snapshot.items {
                objects.extend(item.object.iter().chain([&item.projection]));
                // A filter may give the contents of a Secret any shape.
                if binding.kind == "Secret" && binding.filter != barbless_package::hook::Projection::Whole {
                    let name = format!("{}/{}", item.namespace, item.name);
                    filtered.push(json!({"kind": "Secret", "metadata": {"name": name}, "data": item.projection}));
                }
            }
        }
        let documents = [&*self.values, &*self.settings].into_iter().chain(self.app.input().map(|it| it.settings()));
        let known = self.parts.env.instance.redactor.secrets();
        let provisional = provisional::of_values(&self.parts.packages);
        let sources = SecretSources {
            // The redactor has the secrets of the records.
            records: &[],
            objects: objects.into_iter().chain(&filtered).collect(),
            documents: documents.collect(),
            of_runs: runs.iter().flat_map(|run| &run.told).collect(),
            known: Some(&known),
        };
        sources.secrets().union(&Secrets::registered(Vec::from_iter(provisional), Vec::new()))
    }

    /// Masks the objects of its release records. `known` is [`Self::secrets`].
    pub fn revision_mask(&self, history: &[Record], known: &Secrets) -> RevisionMask {
        let (id, instance) = (self.app.id(), &self.parts.env.instance);
        let has_credentials = instance.bundles.registry(id.namespace()).is_some_and(|registry| {
            let config = text_of(&registry["dockercfg"]);
            Secrets::default().mask_text(config) != config
        });
        let reads_secrets = self.package.as_ref().is_none_or(|loaded| {
            // The repository may have shared its credentials earlier.
            let names_credentials = |bytes: &[u8]| str::from_utf8(bytes).is_ok_and(|it| it.contains("dockercfg"));
            loaded.with_attachments().any(|it| reads_objects(&it.grant.permissions))
                || loaded.package.source.iter().any(|it| names_credentials(it.1))
        });
        RevisionMask::new(history, &instance.redactor, known, id.is_module() || has_credentials || reads_secrets)
    }

    /// The rendered objects.
    pub fn manifests(&self, secrets: &Secrets) -> Vec<RenderedObject> {
        let objects = self.plan.iter().flat_map(|plan| objects_of(plan)).map(|(source, object)| RenderedObject {
            source: source.clone(),
            object: secrets.mask_objects(None, Some(object)).1.unwrap_or_default(),
        });
        objects.collect()
    }

    fn namespace(&self) -> Option<&str> {
        (!self.app.id().is_module()).then(|| self.app.id().namespace())
    }

    /// The queues.
    pub fn queues(&self) -> Vec<Queue> {
        let queues = self.app.queue_views(now()).into_iter().map(|queue| match self.app.id().is_module() {
            true => Queue::new(ADDON_OPERATOR, QueueView { name: spelled(None, &queue.name), ..queue }),
            false => Queue::new("marketplace", queue),
        });
        queues.collect()
    }

    /// One document for each kubernetes binding, of one hook or of all.
    pub fn snapshots(&self, only: Option<&str>, secrets: &Secrets) -> Vec<Snapshot> {
        let mut documents = Vec::new();
        for (hook, binding, state) in self.snapshots.iter().filter(|(hook, ..)| only.is_none_or(|only| only == hook)) {
            // All of a Secret: kubectl keeps a copy of its contents in an annotation.
            let masked = |value: &Value| match binding.kind.as_str() {
                "Secret" => Some(secrets.mask_all(value)),
                _ => secrets.mask_objects(None, Some(value)).1,
            };
            let mut document = Snapshot {
                hook: hook.clone(),
                binding: binding.name.clone(),
                api_version: binding.api_version.clone(),
                kind: binding.kind.clone(),
                ..Snapshot::default()
            };
            match state {
                SnapshotState::NotSynchronised(why) => document.not_synchronised = Some(why.clone()),
                SnapshotState::Ready(snapshot) => {
                    let items = snapshot.items.iter().map(|item| SnapshotObject {
                        namespace: item.namespace.clone(),
                        name: item.name.clone(),
                        projection: masked(&item.projection).unwrap_or_default(),
                        object: item.object.as_ref().and_then(masked),
                    });
                    document.objects = Some(items.collect());
                    document.count = Some(snapshot.items.len());
                    document.bytes = Some(snapshot.sum().bytes);
                }
            }
            documents.push(document);
        }
        documents
    }

    /// The kind that a binding of a recorded run watched. Unknown once the component has been replaced.
    pub fn kind_of(&self, record: &RunRecord, binding: &str) -> Option<&str> {
        let (package, hook) = self.package.as_ref()?.all_hooks().find(|(_, hook)| hook.name() == record.hook)?;
        package.components.get(&record.hook).filter(|it| it.digest == record.component)?;
        hook.declaration.kubernetes().find(|it| it.name == binding).map(|it| it.kind.as_str())
    }

    /// Whether it may run, and what is due when.
    pub fn scheduler(&self) -> Scheduling {
        let manifest = self.package.as_ref().map(|loaded| &loaded.package.manifest);
        let platform = self.parts.env.services.platform.borrow().clone();
        let unmet = manifest.map(|it| it.requirements.unmet(&platform.seen_by(&it.name))).unwrap_or_default();
        let mut schedules = Vec::new();
        for (_, hook) in self.package.iter().flat_map(LoadedPackage::all_hooks) {
            for (name, schedule) in &hook.schedules {
                // An interval counts from its last tick, which only its timer knows.
                let known = self.app.is_listening() && !schedule.as_str().contains("@every");
                let next = schedule.next(now().0.cast_signed(), &Zone::utc()).filter(|_| known);
                let next = next.map(|ms| moment(ms.cast_unsigned()));
                schedules.push(Schedule {
                    hook: hook.name().to_owned(),
                    name: name.clone(),
                    crontab: schedule.as_str().to_owned(),
                    next,
                });
            }
        }
        Scheduling {
            namespace: self.namespace().map(str::to_owned),
            name: self.app.id().name().to_owned(),
            package: manifest.map(|it| it.name.clone()),
            version: manifest.map(|it| it.version.to_string()),
            state: self.app.scheduling().to_owned(),
            last_cause: self.app.last_cause().as_str().to_owned(),
            requirements: json!(manifest.map(|it| &it.requirements)),
            unmet: convert(&unmet),
            schedules,
            next_drift_check: self.app.next_drift_check().map(|time| moment(time.0)),
            ..Scheduling::default()
        }
    }

    /// Everything but snapshots, manifests and runs.
    pub fn dump(&self, secrets: &Secrets) -> Dump {
        let masked = |settings: &Value| secrets.mask_settings(None, Some(settings)).1.unwrap_or_default();
        let desired = self.app.input().map(|it| desired_state(it, &masked(it.settings())));
        let package = self.package.as_ref().map(|loaded| {
            let hooks = loaded.all_hooks().map(|(owner, hook)| HookState {
                component: hook.component.clone(),
                digest: owner.components.get(hook.name()).map(|it| it.digest.clone()),
                ..convert(&hook.declaration)
            });
            PackageState {
                manifest: json!(loaded.package.manifest),
                digest: json!(loaded.package.digest),
                images: json!(loaded.package.images),
                grant: json!(loaded.grant),
                hooks: hooks.collect(),
            }
        });
        let value_origins = self.parts.packages.read_values(|values| {
            let set = values.patches().entries().iter().filter(|it| it.change.value.is_some());
            Vec::from_iter(set.map(|it| ValueOrigin { pointer: it.change.pointer.clone(), hook: it.hook.clone() }))
        });
        let value_origins = value_origins.unwrap_or_default();
        Dump {
            namespace: self.namespace().map(str::to_owned),
            name: self.app.id().name().to_owned(),
            desired: convert(&desired),
            status: json!(self.app.status()),
            internal_conditions: convert(&self.app.internal_conditions()),
            package,
            settings: masked(&self.settings),
            values: masked(&self.values),
            value_origins,
            queues: self.queues(),
            steps: locked(&self.parts.steps).0.iter().cloned().collect(),
            platform: None,
        }
    }
}

/// The field `desired` of a dump, with these settings.
fn desired_state(input: &ApplicationInput, settings: &Value) -> Value {
    let ApplicationInput { requests, observed, refused, .. } = input;
    json!({
        "generation": observed.generation,
        "version": input.version(),
        "settings": settings,
        "maintenance": input.is_in_maintenance(),
        "deleting": observed.is_deleting,
        "skipDeleteHooks": requests.skip_delete_hooks,
        "skipHooks": requests.skip_hooks,
        "retry": requests.retry,
        "deletionStep": observed.deletion_step,
        "rollbackTo": input.rollback_to(),
        "takeOver": requests.take_over,
        "fieldConflicts": requests.field_conflicts,
        "refused": refused,
        "resourceRequests": input.resource_requests(),
        "recorded": observed.recorded,
    })
}
