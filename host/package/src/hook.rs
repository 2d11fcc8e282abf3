//! Hooks and their bindings, as a component declares them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::hook::action::{ActionBinding, ActionCall};
use crate::hook::controller::{ControllerBinding, ObjectKey};
use crate::hook::webhook::{AdmissionBinding, ConversionBinding, Review, WebhookKind};
#[doc(inline)]
pub use crate::json::label_operator::LabelOperator;
use crate::json::{SelectorOperator, SelectorRequirement};
use crate::run::SnapshotItem;
use crate::run::stored::StoredTrigger;

pub mod action;
pub mod controller;
pub mod declaration;
pub mod own_writes;
pub mod pace;
mod policy;
pub mod schedule;
pub mod snapshot;
pub mod webhook;

pub use policy::{FailurePolicy, QueuedBinding, READINESS};

/// Queue of a hook that names none.
pub const DEFAULT_QUEUE: &str = "main";

/// A moment in the life of an application at which hooks run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Stage {
    /// Once after the package was loaded.
    OnStartup,
    /// Before the templates are rendered.
    BeforeHelm,
    /// After the rendered objects were applied.
    AfterHelm,
    /// Before the release is removed.
    BeforeDeleteHelm,
    /// After the release was removed.
    AfterDeleteHelm,
    /// Before a converge runs the modules; for global hooks.
    BeforeAll,
    /// After a converge ran the modules; for global hooks.
    AfterAll,
    /// Between rendering and the plan. The operations of such a run edit the rendered objects.
    AfterRender,
    /// Between the gate and the first write of an installation, an upgrade or a rollback.
    BeforeApply,
    /// Once for a revision that has failed.
    OnFailure,
}

impl Stage {
    /// All of them.
    pub const ALL: [Self; 10] = [
        Self::OnStartup,
        Self::BeforeHelm,
        Self::AfterHelm,
        Self::BeforeDeleteHelm,
        Self::AfterDeleteHelm,
        Self::BeforeAll,
        Self::AfterAll,
        Self::AfterRender,
        Self::BeforeApply,
        Self::OnFailure,
    ];

    /// Whether a run of an application's hook is told the change of its release. An `afterRender` run must not depend on it.
    #[must_use]
    pub fn knows_release(self) -> bool {
        matches!(self, Self::OnStartup | Self::BeforeHelm | Self::BeforeApply | Self::AfterHelm)
    }

    /// The word that users know, for example `beforeHelm`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OnStartup => "onStartup",
            Self::BeforeHelm => "beforeHelm",
            Self::AfterHelm => "afterHelm",
            Self::BeforeDeleteHelm => "beforeDeleteHelm",
            Self::AfterDeleteHelm => "afterDeleteHelm",
            Self::BeforeAll => "beforeAll",
            Self::AfterAll => "afterAll",
            Self::AfterRender => "afterRender",
            Self::BeforeApply => "beforeApply",
            Self::OnFailure => "onFailure",
        }
    }
}

/// One hook of a component.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HookDeclaration {
    /// Unique in the package.
    pub name: String,
    /// Why it runs.
    pub bindings: Vec<Binding>,
    /// Queue of its schedule and kubernetes runs.
    pub queue: String,
    /// A failing schedule or kubernetes run is dropped in place of being repeated.
    #[serde(default)]
    pub allow_failure: bool,
    /// How often it may run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate_limit: Option<RateLimit>,
}

/// At most `burst` runs at once, then one per interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RateLimit {
    /// Milliseconds between two runs.
    pub min_interval_ms: u64,
    /// Runs without a pause; at least 1.
    pub burst: u32,
}

/// Why a hook runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Binding {
    /// At a moment of the lifecycle, by order.
    Lifecycle {
        /// When.
        stage: Stage,
        /// Lower runs first; ties go by hook name.
        order: i32,
    },
    /// At times.
    Schedule(ScheduleBinding),
    /// When objects change.
    Kubernetes(KubernetesBinding),
    /// When the API server asks whether a request may pass.
    Validating(AdmissionBinding),
    /// The same, and the hook may change the object.
    Mutating(AdmissionBinding),
    /// When the API server needs custom resources in another version.
    Conversion(ConversionBinding),
    /// A schedule or kubernetes binding with its own queue and failure policy.
    Queued(Box<QueuedBinding>),
    /// When a user requests it.
    Action(ActionBinding),
    /// The hook has further bindings, which depend on the settings.
    FromSettings,
    /// The hook runs for each object of one of its kubernetes bindings.
    Controller(ControllerBinding),
}

impl Binding {
    /// Kind and name of a webhook binding.
    #[must_use]
    pub fn webhook(&self) -> Option<(WebhookKind, &str)> {
        match self {
            Self::Validating(binding) => Some((WebhookKind::Validating, &binding.name)),
            Self::Mutating(binding) => Some((WebhookKind::Mutating, &binding.name)),
            Self::Conversion(binding) => Some((WebhookKind::Conversion, &binding.name)),
            Self::Lifecycle { .. }
            | Self::Schedule(_)
            | Self::Kubernetes(_)
            | Self::Queued(_)
            | Self::Action(_)
            | Self::FromSettings
            | Self::Controller(_) => None,
        }
    }
}

/// A schedule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleBinding {
    /// Unique among the schedules of the hook.
    pub name: String,
    /// The expression.
    pub crontab: String,
}

/// A selection of objects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KubernetesBinding {
    /// Unique among the kubernetes bindings of the hook; the name of the snapshot.
    pub name: String,
    /// `v1`, `apps/v1`, …
    pub api_version: String,
    /// Kind of the objects.
    pub kind: String,
    /// Names; empty selects all.
    #[serde(default)]
    pub name_selector: Vec<String>,
    /// Names of namespaces; empty selects that of an application, and all for a module.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub namespace_names: Vec<String>,
    /// Labels that must hold of the namespace, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace_labels: Option<Box<LabelSelector>>,
    /// Labels that must hold.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label_selector: Option<LabelSelector>,
    /// Fields that must match.
    #[serde(default)]
    pub field_selector: Vec<FieldRequirement>,
    /// How an object is projected.
    pub filter: Projection,
    /// Changes that run the hook.
    pub execute_on_events: Vec<WatchEventType>,
    /// Run once when enabled.
    pub execute_on_synchronization: bool,
    /// Wait for that run before the package is applied.
    pub wait_for_synchronization: bool,
    /// Keep whole objects beside their projections.
    #[serde(default)]
    pub keep_full_objects: bool,
    /// Group of bindings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Other bindings whose snapshots go with this one.
    #[serde(default)]
    pub include_snapshots_from: Vec<String>,
}

/// Labels that must hold, all of them.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LabelSelector {
    /// Label and value.
    #[serde(default)]
    pub match_labels: Vec<(String, String)>,
    /// Further conditions.
    #[serde(default)]
    pub match_expressions: Vec<LabelRequirement>,
}

/// One condition on a label.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LabelRequirement {
    /// Name of the label.
    pub key: String,
    /// What must hold.
    pub operator: LabelOperator,
    /// Values for `In` and `NotIn`.
    #[serde(default)]
    pub values: Vec<String>,
}

impl From<&LabelRequirement> for SelectorRequirement {
    fn from(LabelRequirement { key, operator, values }: &LabelRequirement) -> Self {
        Self {
            key: key.clone(),
            operator: SelectorOperator::Known(*operator),
            values: values.iter().cloned().collect(),
        }
    }
}

/// One condition on a field.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FieldRequirement {
    /// Path, for example `status.phase`.
    pub field: String,
    /// `=` or `!=`.
    pub equals: bool,
    /// Value to compare with.
    pub value: String,
}

/// How an object is projected before it is kept.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Projection {
    /// Not at all, apart from `metadata.managedFields`.
    Whole,
    /// An object from JSON pointer to value.
    Fields(Vec<String>),
    /// A jq program.
    Jq(String),
    /// The `filter` export of the component.
    Component,
}

/// A change of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum WatchEventType {
    /// It appeared.
    Added,
    /// It changed.
    Modified,
    /// It is gone.
    Deleted,
}

/// Why a run takes place.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(from = "StoredTrigger", into = "StoredTrigger")]
pub enum Trigger {
    /// A moment of the lifecycle.
    Lifecycle(Stage),
    /// The schedule of this name is due.
    Schedule(String),
    /// The kubernetes bindings of these names were enabled.
    Synchronization(Vec<String>),
    /// Objects changed.
    Events(Vec<Change>),
    /// A controller runs for one of its objects.
    Object {
        /// The kubernetes binding of those objects.
        binding: String,
        /// Which of them.
        key: ObjectKey,
    },
    /// The readiness binding is probed.
    Readiness,
    /// The API server asks a webhook binding.
    Review(Arc<Review>),
    /// A user has requested an action.
    Action(Arc<ActionCall>),
}

impl Trigger {
    /// A short word for logs and tables.
    #[must_use]
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Lifecycle(stage) => stage.as_str(),
            Self::Schedule(_) | Self::Readiness => "schedule",
            Self::Synchronization(_) => "synchronization",
            Self::Events(_) | Self::Object { .. } => "event",
            Self::Action(_) => "action",
            Self::Review(review) => review.kind.as_str(),
        }
    }
}

/// One change that led to a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Change {
    /// Kubernetes binding.
    pub binding: String,
    /// What happened.
    pub event: WatchEventType,
    /// Namespace of the object.
    pub namespace: String,
    /// Name of the object.
    pub name: String,
    /// What was last known of an object that is gone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<Arc<SnapshotItem>>,
}

impl HookDeclaration {
    /// Order of the hook at a stage, if it is bound to it.
    #[must_use]
    pub fn order_at(&self, at: Stage) -> Option<i32> {
        self.bindings.iter().find_map(|binding| match binding {
            Binding::Lifecycle { stage, order } if *stage == at => Some(*order),
            _ => None,
        })
    }

    /// Its kubernetes bindings.
    pub fn kubernetes(&self) -> impl Iterator<Item = &KubernetesBinding> {
        self.bindings.iter().filter_map(|binding| match binding.plain() {
            Binding::Kubernetes(kubernetes) => Some(kubernetes),
            _ => None,
        })
    }

    /// Its validating and mutating bindings.
    pub fn admissions(&self) -> impl Iterator<Item = (WebhookKind, &AdmissionBinding)> {
        self.bindings.iter().filter_map(|binding| match binding {
            Binding::Validating(admission) => Some((WebhookKind::Validating, admission)),
            Binding::Mutating(admission) => Some((WebhookKind::Mutating, admission)),
            _ => None,
        })
    }

    /// Its conversion bindings.
    pub fn conversions(&self) -> impl Iterator<Item = &ConversionBinding> {
        self.bindings.iter().filter_map(|binding| match binding {
            Binding::Conversion(conversion) => Some(conversion),
            _ => None,
        })
    }

    /// Its actions.
    pub fn actions(&self) -> impl Iterator<Item = &ActionBinding> {
        self.bindings.iter().filter_map(|binding| match binding {
            Binding::Action(action) => Some(action),
            _ => None,
        })
    }

    /// What makes it run for one object at a time, if it does.
    #[must_use]
    pub fn controller(&self) -> Option<&ControllerBinding> {
        self.bindings.iter().find_map(|binding| match binding {
            Binding::Controller(controller) => Some(controller),
            _ => None,
        })
    }

    /// Whether it has bindings that depend on the settings.
    #[must_use]
    pub fn depends_on_settings(&self) -> bool {
        self.bindings.contains(&Binding::FromSettings)
    }

    /// Whether it runs before a revision, or after a failed one.
    #[must_use]
    pub fn is_revision_hook(&self) -> bool {
        self.order_at(Stage::BeforeApply).or(self.order_at(Stage::OnFailure)).is_some()
    }

    /// Its schedules.
    pub fn schedules(&self) -> impl Iterator<Item = &ScheduleBinding> {
        self.bindings.iter().filter_map(|binding| match binding.plain() {
            Binding::Schedule(schedule) => Some(schedule),
            _ => None,
        })
    }
}
