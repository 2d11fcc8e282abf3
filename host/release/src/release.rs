//! A release as data: what will be applied, in which order, what goes, and whether anything has to be done at all.
//!
//! [`plan`] takes the rendered objects of a package and makes of them a [`Plan`] that can be printed, compared and
//! performed. It refuses what must not reach a cluster, all problems at once, before anything is written. Nothing here
//! talks to a cluster: where a kind lives is asked of a function. [`Execution`] says, while a plan is performed, what may
//! begin and what a failure means.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use barbless_package::grant::Scope;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::patch_collector::Propagation;
use barbless_package::reason::Code;

mod accept;
pub mod access;
pub mod access_changes;
pub mod adoption;
pub mod cause;
pub mod claim_uids;
pub mod claim_use;
pub mod claims;
pub mod comparison;
pub mod conflict;
pub mod data_loss;
mod definition;
mod digest;
pub mod earlier_failure;
pub mod earlier_run;
mod execution;
mod failures;
pub mod forecast;
mod graph;
mod helm;
pub mod helm_marks;
pub mod history;
pub mod hook_images;
pub mod hook_journal;
pub mod hook_policy;
mod identity;
pub mod incomplete;
pub mod integers;
pub mod kept_data;
pub mod live_difference;
pub mod lost_values;
pub mod maintenance;
mod names;
mod nulls;
pub mod object_names;
mod order;
mod output;
pub mod password_sources;
mod plan_summary;
pub mod prune_protection;
pub mod rejection;
mod removal;
pub mod rename;
pub mod rendering;
pub mod repair;
pub mod request;
pub mod retired;
pub mod revision;
pub mod revisions;
pub mod revocation;
pub mod rotations;
pub mod rules;
pub mod schema_fields;
pub mod scope;
pub mod secret_edits;
pub mod spec;
pub mod stale;
mod status;
pub mod string_data;
#[cfg(test)]
mod tests;
pub mod tracking;
pub mod transition;
mod unchanged;
pub mod uninstall_work;
mod unquoted;
pub mod volumes;
mod workload;

pub use accept::assumed_scope;
pub use accept::belongs_to_host;
pub use accept::defined_kinds;
pub use barbless_package::manifest::Rendered;
pub use barbless_package::manifest::directives::{
    BadAnnotation, Dependency, DependencyState, Directives, External, Ownership, Phase, ResourcePolicy,
    YIELD_ANNOTATION,
};
pub use barbless_package::manifest::lifecycle::{DeletePolicy, HOOK_ANNOTATION, HookEvent, ReleaseAction};
pub use barbless_package::manifest::marks::{APPLICATION_ANNOTATION, CREATOR_ANNOTATION};
pub use definition::{UnsafeDefinition, check_definition, without_foreign_conversion};
pub use digest::digest;
pub use execution::{CleanUp, Execution, Outcome, StepState};
pub use failures::{PodFailures, failures_allowed};
pub use graph::{DeleteCause, Step, StepId, Work};
pub use helm::{HelmHook, is_kept, outlives_uninstall, sort_hooks};
pub use identity::{
    AppliedAttachments, Conventions, GeneratedState, HelmInheritance, Hold, OwnershipFacts, PackageHooks,
    RecordedAuthority, RecordedChange, ReleaseIdentity, RevisionFacts, SettingsFacts,
};
pub use names::check_release_name;
pub use order::{install_rank, remove_rank};
pub use output::{ContainerRef, OUTPUT_LINES, last_words, shows_output_of_failure, speakers};
pub use removal::{RemovalInput, is_permanent, plan_removal, plan_removal_without_waiting, plan_test, why_kept};
pub use status::{ReleaseStatus, UpgradeReason, upgrade_needed};
pub use unchanged::changes_nothing;
pub use unquoted::unquoted_values;

use graph::{Graph, sort_for_install, sort_for_removal};
use kept_data::KeptData;
use order::LateKinds;
use spec::PlanOptions;

/// Label of everything that a package brings.
pub const HERITAGE_LABEL: &str = "heritage";
/// Value of [`HERITAGE_LABEL`].
pub const HERITAGE: &str = "deckhouse";
/// Label with the name of a module on what it brings, as in Deckhouse. It informs; the instance label decides.
pub const MODULE_LABEL: &str = "module";
/// Label of the objects of an application whose resources are left alone.
pub const MAINTENANCE_LABEL: &str = "maintenance.deckhouse.io/no-resource-reconciliation";
/// Objects in one release: etcd holds the release record, and a package of more objects than this is a mistake.
pub const OBJECTS_MAX: usize = 5_000;

/// How far an object is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readiness {
    /// It does what it is for.
    Ready,
    /// It is on its way; why it is not ready.
    Waiting(String),
    /// It will not become ready by itself; why.
    Failed(String),
}

/// Replaces each valid `List` by its items.
#[must_use]
pub fn without_lists(rendered: Vec<Rendered>) -> Vec<Rendered> {
    let expanded = rendered.into_iter().flat_map(|one| {
        let mut problems = Vec::new();
        let items = one.object.get("items").map(|_| accept::expand_lists(vec![one.clone()], &mut problems));
        items.filter(|_| problems.is_empty()).unwrap_or_else(|| vec![one])
    });
    expanded.collect()
}

/// An object of the inventory of an earlier apply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InventoryItem {
    /// The object.
    #[serde(flatten)]
    pub target: ObjectRef,
    /// It stays when the release drops it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep: bool,
    /// It is anyone's: that it was applied does not make it the release's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shared: bool,
    /// It was applied with [Helm's marks](helm_marks), so it is the release's only while it has them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_helm_marks: bool,
    /// It may be missing although nobody deleted it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub transient: bool,
    /// What becomes of its dependants when it is deleted, if its author says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub propagation: Option<Propagation>,
    /// What must be gone before it is deleted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub delete_dependencies: Vec<Dependency>,
}

impl InventoryItem {
    /// The item of an object; nothing for one that has no name.
    #[must_use]
    pub fn of(object: &Value) -> Option<Self> {
        let directives = Directives::of(object);
        Some(Self {
            target: ObjectRef::of(object).ok()?,
            keep: directives.is_kept(),
            shared: directives.ownership == Ownership::Anyone,
            has_helm_marks: helm_marks::are_on(object),
            transient: directives.may_be_absent(object),
            propagation: directives.propagation,
            delete_dependencies: directives.delete_dependencies,
        })
    }

    /// The targets of those items that were applied with Helm's marks.
    #[must_use]
    pub fn marked(items: &[Self]) -> BTreeSet<ObjectRef> {
        items.iter().filter(|it| it.has_helm_marks).map(|it| it.target.clone()).collect()
    }

    /// The inventory of objects; one that has no name is left out.
    #[must_use]
    pub fn of_objects<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Vec<Self> {
        objects.into_iter().filter_map(Self::of).collect()
    }
}

/// What a plan is made of.
#[derive(Debug, Clone)]
pub struct PlanInput<'a> {
    /// The application.
    pub application: &'a ApplicationId,
    /// Name of its package.
    pub package: &'a str,
    /// What is done: install, upgrade or rollback.
    pub action: ReleaseAction,
    /// The rendered objects, in the order of rendering.
    pub rendered: Vec<Rendered>,
    /// The definitions of kinds in `crds/`.
    pub definitions: Vec<Rendered>,
    /// What the last apply left in the cluster.
    pub previous: &'a [InventoryItem],
    /// Mark the objects as left alone.
    pub maintenance: bool,
    /// No Helm hook runs.
    pub skip_hooks: bool,
}

/// An object of a release.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ReleaseObject {
    /// The object.
    pub target: ObjectRef,
    /// What to apply.
    pub object: Value,
    /// Template that rendered it.
    pub source: String,
}

/// What an operation will do.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Plan {
    /// The application.
    pub application: ApplicationId,
    /// Name of its package.
    pub package: String,
    /// What is done to the release.
    pub action: ReleaseAction,
    /// The objects of `crds/`. They come first and are never deleted. A CRD is upgraded when that is safe.
    pub definitions: Vec<ReleaseObject>,
    /// The objects of the release that this operation deploys, in order of installation.
    pub objects: Vec<ReleaseObject>,
    /// The Helm hooks of each event, in order.
    pub hooks: BTreeMap<HookEvent, Vec<HelmHook>>,
    /// Everything that is done, each step after those that it waits for.
    pub steps: Vec<Step>,
    /// What the last apply left as its own.
    pub previous: Vec<ObjectRef>,
    /// Of that, what was applied with Helm's marks.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub marked: BTreeSet<ObjectRef>,
    /// Of that, what goes, in order of removal.
    pub prune: Vec<ObjectRef>,
    /// What stays although the release drops it.
    pub kept: Vec<ObjectRef>,
    /// The data that a removal keeps.
    #[serde(default, skip_serializing_if = "KeptData::is_empty")]
    pub kept_data: KeptData,
    /// Digest of all manifests, those included that another operation deploys: `sha256:…`.
    pub digest: String,
    /// What a reader should know, one sentence each.
    pub notes: Vec<String>,
}

impl Plan {
    /// The objects that a plan writes, each with its template file.
    pub fn written(&self) -> impl Iterator<Item = (&ObjectRef, &Value, &str)> {
        let runs = |event: &HookEvent| match self.action {
            ReleaseAction::Uninstall => matches!(event, HookEvent::PreDelete | HookEvent::PostDelete),
            ReleaseAction::Test => true,
            _ => *event != HookEvent::Test,
        };
        let objects = self.objects().chain(&self.definitions).map(|it| (&it.target, &it.object, it.source.as_str()));
        let hooks = self.hooks.iter().filter(move |(event, _)| runs(event)).flat_map(|(_, hooks)| hooks);
        // The executor runs an application's delete hook outside of its namespace only if a checked render has it too.
        let hooks = hooks.filter(move |it| {
            self.action != ReleaseAction::Uninstall
                || self.application.is_module()
                || it.target.namespace == self.application.namespace()
        });
        objects.chain(hooks.map(|it| (&it.target, &it.object, it.source.as_str())))
    }

    /// A plan that does nothing.
    fn empty(application: &ApplicationId, package: &str, action: ReleaseAction) -> Self {
        Self {
            application: application.clone(),
            package: package.to_owned(),
            action,
            definitions: Vec::new(),
            objects: Vec::new(),
            hooks: BTreeMap::new(),
            steps: Vec::new(),
            previous: Vec::new(),
            marked: BTreeSet::new(),
            prune: Vec::new(),
            kept: Vec::new(),
            kept_data: KeptData::default(),
            digest: digest([]),
            notes: Vec::new(),
        }
    }

    /// All objects of the release, in order.
    pub fn objects(&self) -> impl Iterator<Item = &ReleaseObject> {
        self.objects.iter()
    }

    /// The inventory that the plan leaves in the cluster.
    #[must_use]
    pub fn inventory(&self) -> Vec<InventoryItem> {
        let mut inventory = InventoryItem::of_objects(self.objects.iter().map(|it| &it.object));
        for item in &mut inventory {
            item.transient |= self.hooks.values().flatten().any(|hook| hook.deletes_after_apply(&item.target));
        }
        inventory
    }

    /// Why an object of [`Self::kept`] stays.
    #[must_use]
    pub fn why_kept(&self, target: &ObjectRef) -> &'static str {
        match self.kept_data.objects.contains(target) {
            true => "it may hold data",
            false => why_kept(&self.application, target),
        }
    }

    /// A hook by its place in a step.
    #[must_use]
    pub fn hook(&self, event: HookEvent, index: usize) -> Option<&HelmHook> {
        self.hooks.get(&event)?.get(index)
    }

    /// [`Self::all_hooks`] without tests, unless the plan runs them. Only `helm test` does, with the user's
    /// credentials, so nothing is checked for them.
    #[must_use]
    pub fn managed_hooks(&self) -> Vec<&HelmHook> {
        let mut hooks = self.all_hooks();
        hooks.retain(|hook| self.action == ReleaseAction::Test || hook.events.iter().any(|it| *it != HookEvent::Test));
        hooks
    }

    /// Every Helm hook once, in the order of the first event that it has.
    #[must_use]
    pub fn all_hooks(&self) -> Vec<&HelmHook> {
        let mut seen = BTreeSet::new();
        self.hooks.values().flatten().filter(|hook| seen.insert(hook.key())).collect()
    }

    /// The hooks that this operation runs, in order.
    pub fn running_hooks(&self) -> impl Iterator<Item = (HookEvent, &HelmHook)> {
        self.steps.iter().filter_map(|step| match step.work {
            Work::Hook { event, hook } => Some((event, self.hook(event, hook)?)),
            _ => None,
        })
    }

    /// The object that a step is about, if it is about one of this plan.
    #[must_use]
    pub fn target_of<'a>(&'a self, step: &'a Step) -> Option<&'a ObjectRef> {
        match &step.work {
            Work::Stage { .. } | Work::Await { .. } => None,
            Work::Define { definition } | Work::Defined { definition } => {
                self.definitions.get(*definition).map(|it| &it.target)
            }
            Work::Apply { object } | Work::Ready { object } => self.objects.get(*object).map(|it| &it.target),
            Work::Hook { event, hook } | Work::HookEnd { event, hook } => {
                self.hook(*event, *hook).map(|hook| &hook.target)
            }
            Work::Delete { target, .. } | Work::Gone { target } => Some(target),
        }
    }
}

/// One thing that is wrong with rendered objects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{source_file}: {what}: {why}")]
#[serde(rename_all = "camelCase")]
pub struct Problem {
    /// Stable reason in PascalCase.
    pub reason: String,
    /// Template.
    pub source_file: String,
    /// The object.
    pub what: String,
    /// What is wrong.
    pub why: String,
    /// What to do.
    pub hint: String,
}

/// Rendered objects that cannot become a release; everything that is wrong with them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refused {
    /// The problems, in the order of rendering; at least one.
    pub problems: Vec<Problem>,
}

impl Refused {
    /// Stable reason of the first problem.
    #[must_use]
    pub fn reason(&self) -> &str {
        self.problems.first().map_or(Code::BadManifest.as_str(), |problem| &problem.reason)
    }
}

impl std::error::Error for Refused {}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, problem) in self.problems.iter().enumerate() {
            if index > 0 {
                f.write_str("; ")?;
            }
            write!(f, "{problem}")?;
        }
        Ok(())
    }
}

/// Makes a plan of rendered objects.
///
/// `scope_of` says where objects of a kind live, and nothing for a kind that is not served; a kind that the release
/// itself defines need not be served yet. `cluster_allowed` says whether the release may have this cluster-scoped
/// object. A module may name any namespace here: [`barbless_package::grant::allows_rendered`] judges the objects of the plan.
///
/// # Errors
/// [`Refused`] with all problems: objects without apiVersion, kind or a proper name, objects that belong to the host,
/// foreign namespaces, a CRD in both `crds/` and a template, unknown kinds, cluster-scoped objects that are not allowed, annotations that cannot be
/// read, dependencies in a circle, and too many objects.
pub fn plan(
    input: PlanInput<'_>,
    scope_of: impl Fn(&Gvk) -> Option<Scope>,
    cluster_allowed: impl Fn(&ObjectRef) -> bool,
) -> Result<Plan, Refused> {
    plan_across_namespaces(input, scope_of, |target| target.namespace.is_empty() && cluster_allowed(target))
}

/// As [`plan`], but `outside_allowed` also decides about an application's objects in other namespaces.
///
/// # Errors
/// As [`plan`].
pub(crate) fn plan_across_namespaces(
    input: PlanInput<'_>,
    scope_of: impl Fn(&Gvk) -> Option<Scope>,
    outside_allowed: impl Fn(&ObjectRef) -> bool,
) -> Result<Plan, Refused> {
    plan_with(input, PlanOptions::default(), scope_of, outside_allowed)
}

/// As [`plan`], with options. `outside_allowed` also decides about an application's objects in other namespaces.
///
/// # Errors
/// As [`plan`].
pub fn plan_with(
    mut input: PlanInput<'_>,
    options: PlanOptions,
    scope_of: impl Fn(&Gvk) -> Option<Scope>,
    outside_allowed: impl Fn(&ObjectRef) -> bool,
) -> Result<Plan, Refused> {
    let action = input.action;
    let accepted = accept::accept(&mut input, options, &scope_of, &outside_allowed)?;
    let (mut objects, defined, hooks) = (accepted.objects, accepted.defined, accepted.hooks);
    let manifests =
        objects.iter().map(|(object, _)| &object.object).chain(accepted.definitions.iter().map(|it| &it.object));
    let mut seen = BTreeSet::new();
    let every_hook = hooks.values().flatten().filter(|hook| seen.insert(hook.key())).map(|hook| &hook.object);
    let digest = digest(manifests.chain(every_hook));

    objects.retain(|(_, directives)| directives.is_deployed(action, Phase::Main));
    let late = LateKinds::new(defined, objects.iter().map(|(object, _)| object));
    sort_for_install(&mut objects, &late);

    // Hooks count as present: an object that became a hook is no longer the release's to delete.
    let present: BTreeSet<_> = objects
        .iter()
        .map(|(object, _)| identity_of(&object.target))
        .chain(hooks.values().flatten().map(|hook| identity_of(&hook.target)))
        .chain(accepted.definitions.iter().map(|definition| identity_of(&definition.target)))
        .collect();
    let dropped = input.previous.iter().filter(|item| !present.contains(&identity_of(&item.target)));
    let in_use = present.iter().map(|(_, _, namespace, _)| *namespace).collect();
    let (kept, mut dropped) = removal::kept_and_going(input.application, dropped, in_use);
    sort_for_removal(&mut dropped);

    let mut graph = Graph::new(options.skips_waiting);
    let events = if input.skip_hooks {
        (None, None)
    } else {
        (HookEvent::of(action, Phase::Before), HookEvent::of(action, Phase::After))
    };
    let of = |event: Option<HookEvent>| event.and_then(|event| Some((event, hooks.get(&event)?.as_slice())));
    let mut gate = graph.definitions(&accepted.definitions);
    gate = graph.objects(of(events.0), &objects, &late, gate);
    gate = graph.removals(&dropped, DeleteCause::Dropped, gate);
    if let Some((event, hooks)) = of(events.1) {
        graph.hooks(event, hooks, gate);
    }
    let mut notes = accepted.notes;
    notes.append(&mut graph.notes);
    let prune = dropped.iter().map(|item| item.target.clone()).collect();
    let objects: Vec<ReleaseObject> = objects.into_iter().map(|(object, _)| object).collect();
    let steps = graph.finish().map_err(|cycle| Refused { problems: vec![circle(&cycle.0, &objects)] })?;
    Ok(Plan {
        application: input.application.clone(),
        package: input.package.to_owned(),
        action,
        definitions: accepted.definitions,
        objects,
        steps,
        previous: input.previous.iter().filter(|item| !item.shared).map(|item| item.target.clone()).collect(),
        marked: InventoryItem::marked(input.previous),
        prune,
        kept: kept.into_iter().map(|item| item.target.clone()).collect(),
        kept_data: KeptData::default(),
        hooks,
        digest,
        notes,
    })
}

/// Objects that wait for each other. Only objects with dependencies of their own can be in a circle.
fn circle(stuck: &[Work], objects: &[ReleaseObject]) -> Problem {
    let stuck: Vec<&ReleaseObject> = stuck
        .iter()
        .filter_map(|work| match work {
            Work::Apply { object } => objects.get(*object),
            _ => None,
        })
        .filter(|object| !Directives::of(&object.object).dependencies.is_empty())
        .collect();
    let names: Vec<String> = stuck.iter().map(|object| object.target.to_string()).collect();
    Problem {
        reason: Code::DependencyCycle.as_str().to_owned(),
        source_file: stuck.first().map(|object| object.source.clone()).unwrap_or_default(),
        what: names.join(", "),
        why: "these objects are in a dependency cycle, or depend on one".to_owned(),
        hint: "remove one of the werf.io/deploy-dependency annotations".to_owned(),
    }
}

/// What makes an object the same in two inventories: everything but the version.
fn identity_of(target: &ObjectRef) -> (&str, &str, &str, &str) {
    (&target.gvk.group, &target.gvk.kind, &target.namespace, &target.name)
}

/// Group and kind of the custom resources that objects of a release define.
#[must_use]
pub fn defined_by<'a>(objects: impl IntoIterator<Item = &'a Value>) -> BTreeSet<(String, String)> {
    let text = |object: &Value, pointer: &str| object.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
    objects
        .into_iter()
        .filter(|object| text(object, "/kind").as_deref() == Some("CustomResourceDefinition"))
        .filter_map(|object| Some((text(object, "/spec/group")?, text(object, "/spec/names/kind")?)))
        .collect()
}
