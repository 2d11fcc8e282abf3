//! The removal of a release, and the run of its tests.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{DeleteCause, Graph, sort_for_removal};
use super::order::{self, Part};
use super::{HelmHook, HookEvent, InventoryItem, Plan, ReleaseAction};
use barbless_package::identity::{ApplicationId, ObjectRef};

/// What a removal is made of.
#[derive(Debug, Clone)]
pub struct RemovalInput<'a> {
    /// The application.
    pub application: &'a ApplicationId,
    /// Name of its package.
    pub package: &'a str,
    /// What may be in the cluster.
    pub inventory: &'a [InventoryItem],
    /// Group and kind of the custom resources that the release defines, see [`super::defined_by`].
    pub defined: &'a BTreeSet<(String, String)>,
    /// The hooks of the release, by event. Of a module only those that [`barbless_package::grant::allows_rendered`] lets through.
    pub hooks: &'a BTreeMap<HookEvent, Vec<HelmHook>>,
    /// No hook runs: those of a release that cannot be removed otherwise.
    pub skip_hooks: bool,
}

/// Whether an object is never deleted, and changed only as [`super::check_definition`] allows: a definition of a module, from
/// whichever folder. It may have been in `crds/` before.
#[must_use]
pub fn is_permanent(application: &ApplicationId, target: &ObjectRef) -> bool {
    application.is_module() && target.gvk.is_definition()
}

/// Why an object of [`Plan::kept`] stays.
#[must_use]
pub fn why_kept(application: &ApplicationId, target: &ObjectRef) -> &'static str {
    if is_permanent(application, target) {
        "the CRDs of a module are never deleted"
    } else if target.gvk.is_core("Namespace") {
        "its resource policy keeps it, or it contains a kept object"
    } else {
        "its resource policy keeps it"
    }
}

/// Divides what a release gives up. A Namespace would take everything in it along, so it stays if it is `in_use` or has a
/// kept object.
pub(super) fn kept_and_going<'a: 'n, 'n>(
    application: &ApplicationId,
    items: impl Iterator<Item = &'a InventoryItem> + Clone,
    mut in_use: BTreeSet<&'n str>,
) -> (Vec<&'a InventoryItem>, Vec<&'a InventoryItem>) {
    in_use.extend(items.clone().filter(|item| item.keep).map(|item| item.target.namespace.as_str()));
    items.partition(|InventoryItem { target, keep, .. }| {
        *keep
            || is_permanent(application, target)
            || (target.gvk.is_core("Namespace") && in_use.contains(target.name.as_str()))
    })
}

/// Plans the removal of a release: hooks before; webhooks, custom resources before their definition and while their
/// operator still runs, workloads, definitions, and at last configuration and accounts; hooks after; the Namespaces that
/// these hooks are in.
#[must_use]
pub fn plan_removal(input: &RemovalInput<'_>) -> Plan {
    plan(input, true)
}

/// The same plan, but it ends once the deletions are accepted: an afterDeleteHelm hook may have to remove
/// finalizers. Custom resources are still waited for if the release has a workload, which may be their controller.
#[must_use]
pub fn plan_removal_without_waiting(input: &RemovalInput<'_>) -> Plan {
    plan(input, false)
}

fn plan(input: &RemovalInput<'_>, waits: bool) -> Plan {
    const CUSTOM_RESOURCES: u8 = 1;
    let mut parts: BTreeMap<u8, Vec<&InventoryItem>> = BTreeMap::new();
    let hooks = if input.skip_hooks { BTreeMap::new() } else { input.hooks.clone() };
    let of = |event: HookEvent| hooks.get(&event).map_or(&[] as &[HelmHook], Vec::as_slice);
    let (kept, going) = kept_and_going(input.application, input.inventory.iter(), BTreeSet::new());
    let needed: BTreeSet<&String> = of(HookEvent::PostDelete).iter().map(|it| &it.target.namespace).collect();
    let (last, going): (Vec<_>, Vec<_>) =
        going.into_iter().partition(|it| it.target.gvk.is_core("Namespace") && needed.contains(&it.target.name));
    for item in going {
        let gvk = &item.target.gvk;
        let part = match Part::of(gvk, input.defined.contains(&(gvk.group.clone(), gvk.kind.clone()))) {
            Part::Admission => 0,
            Part::Custom => CUSTOM_RESOURCES,
            // A custom resource whose definition is not in the release: an operator elsewhere looks after it.
            Part::Workloads if !order::is_known(&gvk.kind) => CUSTOM_RESOURCES,
            Part::Workloads => 2,
            Part::Definitions => 3,
            Part::Foundation => 4,
        };
        parts.entry(part).or_default().push(item);
    }
    let mut graph = Graph::default();
    let mut gate = graph.hooks(HookEvent::PreDelete, of(HookEvent::PreDelete), Vec::new());
    let mut prune = Vec::new();
    let has_workload = parts.values().flatten().any(|it| it.target.gvk.group == "apps");
    for (part, mut items) in parts {
        graph.skip_waiting(!(waits || (part == CUSTOM_RESOURCES && has_workload)));
        sort_for_removal(&mut items);
        gate = graph.removals(&items, DeleteCause::Removed, gate);
        prune.extend(items.iter().map(|item| item.target.clone()));
    }
    gate = graph.hooks(HookEvent::PostDelete, of(HookEvent::PostDelete), gate);
    graph.skip_waiting(!waits);
    graph.removals(&last, DeleteCause::Removed, gate);
    prune.extend(last.iter().map(|item| item.target.clone()));
    let notes = std::mem::take(&mut graph.notes);
    let (steps, notes) = match graph.finish() {
        Ok(steps) => (steps, notes),
        // Dependencies that wait for each other are no reason to keep a release for ever.
        Err(_) => {
            let free: Vec<InventoryItem> = input
                .inventory
                .iter()
                .map(|item| InventoryItem { delete_dependencies: Vec::new(), ..item.clone() })
                .collect();
            let mut plan = plan(&RemovalInput { inventory: &free, ..input.clone() }, waits);
            plan.notes.push("the delete dependencies of the release form a cycle and are ignored".to_owned());
            return plan;
        }
    };
    Plan {
        action: ReleaseAction::Uninstall,
        hooks,
        steps,
        previous: input.inventory.iter().map(|item| item.target.clone()).collect(),
        marked: InventoryItem::marked(input.inventory),
        prune,
        kept: kept.into_iter().map(|item| item.target.clone()).collect(),
        notes,
        ..Plan::empty(input.application, input.package, ReleaseAction::Uninstall)
    }
}

/// Plans a run of the tests of a release: its hooks of [`HookEvent::Test`].
#[must_use]
pub fn plan_test(application: &ApplicationId, package: &str, hooks: &BTreeMap<HookEvent, Vec<HelmHook>>) -> Plan {
    let mut graph = Graph::default();
    let tests = hooks.get(&HookEvent::Test).cloned().unwrap_or_default();
    graph.hooks(HookEvent::Test, &tests, Vec::new());
    let mut plan = Plan::empty(application, package, ReleaseAction::Test);
    // Hooks alone never wait for each other in a circle.
    plan.steps = graph.finish().unwrap_or_default();
    plan.hooks = BTreeMap::from([(HookEvent::Test, tests)]);
    plan
}
