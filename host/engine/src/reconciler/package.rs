//! The loaded package of an application, and its values.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use barbless_package::failure::Failure;
use barbless_package::grant::{Grant, Permission};
use barbless_package::hook::HookDeclaration;
use barbless_package::hook::declaration::Hook;
use barbless_package::package::chart::CHART;
use barbless_package::package::{Package, PackageSource};
use barbless_package::patch_collector::managers::HookManagers;
use barbless_package::reason::Code;
use barbless_package::values::{Computed, Patches, Values, digest};
use barbless_release::application::Intent;
use barbless_release::application::status::Publication;
use barbless_release::release::ReleaseIdentity;
use barbless_release::release::adoption::{inherited_values, value_pointers, without_helm_values};
use barbless_release::release::object_names::ObjectNames;
use barbless_sandbox::Prepared;
use serde_json::Value;
use tokio::sync::Semaphore;

use self::attachments::{AttachedAs, Attachments};
use self::findings::LoadFindings;
use self::jq::Filters;
use self::revision_notes::RevisionNotes;
use self::synchronizations::Synchronizations;
use super::environment::library::Loan;
use super::environment::{Environment, locked};
use super::gate::{Gate, PlanOrigin};

pub(crate) mod attachments;
mod findings;
pub(crate) mod hold;
pub(crate) mod jq;
mod link;
pub(crate) mod load;
mod process_options;
pub(crate) mod provisional;
pub(crate) mod renamed;
pub(crate) mod requirements;
mod revision_notes;
pub(crate) mod settings;
pub(crate) mod settings_bindings;
pub(crate) mod subcharts;
mod synchronizations;
pub(crate) mod transition;
pub(crate) mod unrecorded;
pub(crate) mod values;
pub(crate) mod watch_permissions;
mod written_secrets;

/// The active package, the one that may replace it, and the values.
pub(crate) struct Packages {
    env: Arc<Environment>,
    gate: Arc<Gate>,
    data: Mutex<PackageData>,
    pub(crate) findings: LoadFindings,
    pub(crate) revisions: RevisionNotes,
    pub(crate) synchronizations: Synchronizations,
    /// Held from the check of a run's values until they are committed, operations included. No operation is applied for a
    /// run whose values another hook has made invalid meanwhile.
    pub(crate) committing: tokio::sync::Mutex<()>,
    /// Held while the Secret of unrecorded values is read or written.
    unrecorded: tokio::sync::Mutex<unrecorded::SecretState>,
    /// One jq evaluation at a time, so that a slow one does not take the turns of other applications.
    pub(crate) jq: Arc<Semaphore>,
}

/// The packages and their values have one lock, because an activation replaces both.
#[derive(Default)]
struct PackageData {
    fetched: Option<PackageSource>,
    candidate: Option<Arc<LoadedPackage>>,
    current: Option<Arc<LoadedPackage>>,
    /// The settings of the last revision. Delete hooks get them in place of `spec.settingsFrom`.
    released_settings: Value,
    /// The values of the adopted Helm release; they lie beneath `spec.settings`.
    helm_values: serde_json::Map<String, Value>,
    values: Option<Values>,
    /// What hooks of an earlier process set: as the release record or the Secret of unrecorded values has it.
    recorded: Patches,
    /// What hooks have set and the values do not have yet, because they wait for settings that are valid.
    unrestored: Option<Patches>,
    /// What the Secret of unrecorded values should have.
    unsaved: unrecorded::SecretContent,
    /// The documents of the last apply that ended well.
    applied: Option<Computed>,
    /// Whether the values are those of the release that the application takes over from a renamed one.
    continues_renamed: bool,
}

impl Packages {
    /// The field manager of a hook, among those of the package in force and its attachments.
    pub(crate) fn hook_managers(&self, hook: &str) -> HookManagers {
        let current = self.current().ok();
        HookManagers::new(hook, current.iter().flat_map(LoadedPackage::all_hooks).map(|(_, it)| it.name()))
    }

    pub(crate) fn new(env: Arc<Environment>, gate: Arc<Gate>) -> Self {
        Self {
            env,
            gate,
            data: Mutex::default(),
            findings: LoadFindings::default(),
            revisions: RevisionNotes::default(),
            synchronizations: Synchronizations::default(),
            committing: tokio::sync::Mutex::default(),
            unrecorded: tokio::sync::Mutex::default(),
            jq: Arc::new(Semaphore::new(1)),
        }
    }

    fn data(&self) -> MutexGuard<'_, PackageData> {
        locked(&self.data)
    }

    /// The active package. It is a bug if an effect needs one and there is none.
    pub(crate) fn current(&self) -> Result<Arc<LoadedPackage>, Failure> {
        self.data().current.clone().ok_or_else(|| Code::InternalError.failure("no package is active"))
    }

    /// Asks the values a question, if there are any yet. They are locked meanwhile.
    pub(crate) fn read_values<T>(&self, read: impl FnOnce(&Values) -> T) -> Option<T> {
        self.data().values.as_ref().map(read)
    }

    /// The same, unless they are made of defaults in place of settings that are not valid.
    pub(crate) fn read_valid_values<T>(&self, read: impl FnOnce(&Values) -> T) -> Option<T> {
        self.data().valid_values().map(read)
    }

    /// Changes what the values remember about their origin. What a hook sets goes through [`values::commit_values`].
    pub(crate) fn annotate_values<T>(&self, annotate: impl FnOnce(&mut Values) -> T) -> Option<T> {
        self.data().values.as_mut().map(annotate)
    }

    pub(crate) fn has_values(&self) -> bool {
        self.data().values.is_some()
    }

    pub(crate) fn has_valid_values(&self) -> bool {
        self.data().valid_values().is_some()
    }

    /// For a test case, which brings its own values.
    pub(crate) fn replace_values(&self, values: Values) {
        self.data().values = Some(values);
    }

    /// The documents of the last apply that ended well.
    pub(crate) fn applied(&self) -> Option<Computed> {
        self.data().applied.clone()
    }

    pub(crate) fn set_applied(&self, documents: Option<Computed>) {
        self.data().applied = documents;
    }

    /// Effective settings as the status may show them.
    pub(crate) fn public_settings(
        &self,
        intent: &Intent,
        effective: &Value,
        identity: Option<&ReleaseIdentity>,
    ) -> Publication {
        let data = self.data();
        let adopted = identity.map_or(&data.helm_values, |it| &it.from_helm.values);
        Publication {
            settings: Arc::new(without_helm_values(effective, intent.input.settings(), adopted)),
            inherited_values: value_pointers(&inherited_values(adopted, intent.input.settings())),
            ..Publication::default()
        }
    }

    /// The values and the effective settings, if there are any yet.
    pub(crate) fn computed(&self) -> Option<Computed> {
        self.data().values.as_ref().map(|values| values.computed().clone())
    }

    /// The same, with empty documents before there are any.
    pub(crate) fn documents(&self) -> Computed {
        self.computed().unwrap_or_else(|| {
            let empty = Arc::new(Value::Object(serde_json::Map::new()));
            let digest = digest(&empty);
            Computed { settings: Arc::clone(&empty), values: empty, digest: digest.clone(), settings_digest: digest }
        })
    }

    /// What Helm needs beneath the settings to render the same objects: the chart's defaults, and what hooks have set.
    pub(crate) fn chart_values(&self, package: &Arc<Package>) -> ChartValues {
        if self.env.id.is_module() || package.source.get(CHART).is_none() {
            ChartValues::Empty
        } else if package.uses_helm_values() && self.patches().is_empty() {
            ChartValues::Defaults(Arc::clone(package))
        } else {
            ChartValues::Computed(self.documents().values)
        }
    }

    /// What hooks have set in the values.
    pub(crate) fn patches(&self) -> Patches {
        self.data().values.as_ref().map(|values| values.patches().clone()).unwrap_or_default()
    }
}

/// The result of [`Packages::chart_values`]. It shares its source, because an application keeps it with its last plan.
#[derive(Debug)]
pub(crate) enum ChartValues {
    Empty,
    Defaults(Arc<Package>),
    Computed(Arc<Value>),
}

impl ChartValues {
    pub(crate) fn to_map(&self) -> serde_json::Map<String, Value> {
        match self {
            Self::Empty => serde_json::Map::new(),
            Self::Defaults(package) => package.static_values.clone(),
            Self::Computed(values) => values.as_object().cloned().unwrap_or_default(),
        }
    }
}

impl PackageData {
    /// The values, unless they are made of defaults in place of settings that are not valid.
    fn valid_values(&self) -> Option<&Values> {
        self.values.as_ref().filter(|_| self.unrestored.is_none())
    }
}

/// A package whose components are compiled, linked and described.
#[derive(Clone)]
pub(crate) struct LoadedPackage {
    pub(crate) package: Arc<Package>,
    /// The permissions that it requests.
    pub(crate) requested: Vec<Permission>,
    pub(crate) grant: Grant,
    /// By name.
    pub(crate) hooks: Vec<Hook>,
    /// Component of each hook.
    pub(crate) components: BTreeMap<String, Arc<LinkedComponent>>,
    /// Components that judge settings.
    pub(crate) checkers: Vec<Arc<LinkedComponent>>,
    /// Components that decide whether the module runs.
    pub(crate) enablers: Vec<Arc<LinkedComponent>>,
    /// Components that judge health.
    pub(crate) assessors: Vec<Arc<LinkedComponent>>,
    /// jq programs of its bindings.
    pub(crate) filters: Filters,
    /// Effective settings with which this version was deployed before it was loaded.
    pub(crate) deployed_settings: Option<Value>,
    /// How its release reads the names in the operations of hooks.
    pub(crate) object_names: ObjectNames,
    /// See [`subcharts`].
    pub(crate) subchart_defaults: Option<Arc<Value>>,
    /// What is attached to it.
    pub(crate) attachments: Arc<Attachments>,
    /// Set if it is the package of an attachment itself.
    pub(crate) attached: Option<Arc<AttachedAs>>,
    pub(crate) _loan: Loan,
}

impl LoadedPackage {
    /// Itself, and then the packages of its attachments.
    pub(crate) fn with_attachments(self: &Arc<Self>) -> impl Iterator<Item = &Arc<Self>> {
        std::iter::once(self).chain(self.attachments.packages())
    }

    /// Its hooks and those of its attachments, each with the package that has it.
    pub(crate) fn all_hooks(self: &Arc<Self>) -> impl Iterator<Item = (&Arc<Self>, &Hook)> {
        self.with_attachments().flat_map(|package| package.hooks.iter().map(move |hook| (package, hook)))
    }

    /// The package that has a hook.
    pub(crate) fn owner_of(self: &Arc<Self>, hook: &str) -> Arc<Self> {
        Arc::clone(self.with_attachments().find(|it| it.components.contains_key(hook)).unwrap_or(self))
    }

    /// The environment of its hooks, given that of the application.
    pub(crate) fn environment<'a>(&'a self, application: &'a Arc<Environment>) -> &'a Arc<Environment> {
        self.attached.as_ref().map_or(application, |it| &it.env)
    }

    pub(crate) fn origin(&self) -> PlanOrigin {
        let manifest = &self.package.manifest;
        PlanOrigin {
            package: manifest.name.clone(),
            version: manifest.version.to_string(),
            requested: self.requested.clone(),
            grant: self.grant.clone(),
            is_loaded: true,
            attachments: Arc::clone(&self.attachments.resolved),
        }
    }

    /// The component that has a hook.
    pub(crate) fn component(&self, hook: &str) -> Result<&Arc<LinkedComponent>, Failure> {
        self.components
            .get(hook)
            .ok_or_else(|| Code::InternalError.failure(format!("no component has a hook '{hook}'")))
    }

    /// Whether a hook can hide settings in the values, and waits for its foreground deletions.
    pub(crate) fn follows_addon_operator(&self, hook: &str) -> bool {
        self.components.get(hook).is_some_and(|it| it.prepared.component().follows_addon_operator())
    }

    /// The hook of this name.
    pub(crate) fn declaration(&self, hook: &str) -> Option<&HookDeclaration> {
        self.hooks.iter().map(|it| &it.declaration).find(|it| it.name == hook)
    }
}

/// A component that can run.
pub(crate) struct LinkedComponent {
    pub(crate) path: String,
    pub(crate) digest: String,
    pub(crate) prepared: Prepared,
}
