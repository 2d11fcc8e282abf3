//! From a case to what goes into the run: settings and values as the schema has them, objects as filters project them.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_engine::reconciler::HookTestRunner;
use barbless_package::attachment;
use barbless_package::failure::Failure;
use barbless_package::hook::action::ActionCall;
use barbless_package::hook::{
    Binding, FieldRequirement, HookDeclaration, KubernetesBinding, LabelOperator, LabelSelector, Trigger,
};
use barbless_package::identity::Gvk;
use barbless_package::json::{KeyOrder, SelectorMatch, SelectorRequirement, TreeDiff};
use barbless_package::package::document::{Document, join};
use barbless_package::package::{Problem, nearest};
use barbless_package::reason::Code;
use barbless_package::run::facts::RunFacts;
use barbless_package::run::{RunInput, Snapshot, SnapshotItem, SnapshotState, ValuesChange};
use barbless_package::values::Values;
use serde_json::Value;

use super::case::{Case, Given, TEST_CALLER};
use super::facts;

#[cfg(test)]
mod tests;

/// In whose name the values of a case are set.
const EARLIER_HOOKS: &str = "earlier hooks";

/// What a case gives to a run.
pub(super) struct Prepared {
    pub(super) input: Arc<RunInput>,
    pub(super) values: Values,
}

/// Works out the input of a case.
///
/// # Errors
/// Everything in the case that does not fit the package.
pub(super) async fn prepare(
    case: &Case,
    document: &Document,
    trial: &HookTestRunner,
) -> Result<Prepared, Vec<Problem>> {
    let at = |key: &str| join(&case.pointer, key);
    let failed =
        |key: &str, it: Failure| Problem { hint: it.hint, ..document.problem(&it.reason, &at(key), it.message) };
    let name = full_name(&case.hook, trial).map_err(|it| vec![failed("hook", it)])?;
    let (of_extension, values) = match trial.extension_settings(name, &case.settings) {
        Ok(None) => (None, values_of(case, case.settings.clone(), name, trial)),
        Ok(own) => (own, values_of(case, serde_json::json!({}), name, trial)),
        Err(problems) => (None, Err(("settings", problems))),
    };
    let trial = match &values {
        Ok(values) => &trial.with_bindings_for(values).await.map_err(|it| vec![failed("settings", it)])?,
        Err(_) => trial,
    };
    let hook =
        trial.hooks().find(|hook| hook.name == name).expect("settings change the bindings of hooks, not their names");
    let mut problems = Vec::new();
    let mut trigger = case.trigger.clone().unwrap_or_else(|| first_trigger(hook));
    if let Some((message, hint)) = unfit_trigger(hook, &trigger) {
        let problem = document.problem(Code::BadTrigger.as_str(), &at("trigger"), message);
        problems.push(Problem { hint: Some(hint), ..problem });
    }
    if let Trigger::Action(call) = &mut trigger
        && let Some(action) = hook.actions().find(|it| it.name == call.name)
    {
        match action.complete(call.parameters.clone()) {
            Ok(parameters) => Arc::make_mut(call).parameters = parameters,
            Err(failure) => problems.push(failed("trigger", failure)),
        }
    }
    let values = match values {
        Ok(values) => Some(values),
        Err((key, found)) => {
            problems.extend(found.into_iter().map(|found| Problem {
                hint: found.hint.clone(),
                ..document.problem(&found.reason, &at(key), found.to_string())
            }));
            None
        }
    };
    let facts = facts::of_case(case, document, &trigger, &trial.instance(), &mut problems);
    let snapshots = snapshots_of(case, document, trial, (hook, &facts), &mut problems).await;
    let Some(values) = values.filter(|_| problems.is_empty()) else { return Err(problems) };
    let computed = values.computed();
    let input = RunInput {
        hook: name.to_owned(),
        trigger: trigger.for_hook(hook),
        attempt: case.attempt,
        dry_run: false,
        instance: trial.instance(),
        values: trial.with_subcharts(computed.clone()),
        settings: of_extension.unwrap_or_else(|| Arc::clone(&computed.settings)),
        snapshots,
        facts,
        now_unix_ms: case.now_unix_ms,
        seed: case.seed,
    };
    Ok(Prepared { input: Arc::new(input), values })
}

/// The hook that a case names. The name of its attachment can be left out.
fn full_name<'a>(given: &str, trial: &'a HookTestRunner) -> Result<&'a str, Failure> {
    let names = Vec::from_iter(trial.hooks().map(|hook| hook.name.as_str()));
    let mut found = Vec::from_iter(names.iter().copied().filter(|it| *it == given));
    if found.is_empty() {
        found.extend(names.iter().filter(|it| attachment::declared_name(it) == given));
    }
    // A run of an extension can be a test case of its own package.
    if found.is_empty() && names.iter().all(|it| attachment::owner(it).is_none()) {
        found.extend(names.iter().filter(|it| **it == attachment::declared_name(given)));
    }
    match found[..] {
        [name] => Ok(name),
        [] => {
            let attach = if attachment::owner(given).is_some() { "; pass its attachment with --attach" } else { "" };
            Err(Code::UnknownHook
                .failure(format!("the package has no hook '{given}'"))
                .hint(like(given, &names, "the hooks are") + attach))
        }
        _ => Err(Code::UnknownHook
            .failure(format!("several hooks have the name '{given}'"))
            .hint(format!("write {}", found.join(" or ")))),
    }
}

fn like(word: &str, known: &[&str], all: &str) -> String {
    match nearest(word, known) {
        Some(nearest) => format!("did you mean '{nearest}'?"),
        None if known.is_empty() => "there are none".to_owned(),
        None => format!("{all}: {}", known.join(", ")),
    }
}

fn values_of(
    case: &Case,
    settings: Value,
    hook: &str,
    trial: &HookTestRunner,
) -> Result<Values, (&'static str, Vec<Problem>)> {
    let mut base = trial.values(settings).map_err(|problems| ("settings", problems))?;
    if let Some(global) = case.values.get(barbless_package::values::GLOBAL).filter(|_| trial.instance().is_module) {
        base = base.with_global(global.clone());
    }
    let changes = changes_to(&base.computed().values, &case.values);
    let author =
        attachment::owner(hook).map_or_else(|| EARLIER_HOOKS.to_owned(), |it| attachment::qualified(it, EARLIER_HOOKS));
    base.apply_changes(&author, &changes).map_err(|problems| ("values", problems))
}

/// What hooks must have set so that the values have all of this.
fn changes_to(values: &Value, wanted: &Value) -> Vec<ValuesChange> {
    let diff = TreeDiff { key_order: KeyOrder::Sorted, descend: |it| it.has_maps() };
    let mut changes = Vec::new();
    diff.for_each(values, wanted, |difference| {
        if let Some(value) = difference.after {
            changes.push(ValuesChange { pointer: difference.path.pointer(), value: Some(value.clone()) });
        }
    });
    changes
}

/// Why a hook runs if nobody says it: for its first binding.
fn first_trigger(hook: &HookDeclaration) -> Trigger {
    match hook.bindings.iter().find(|it| **it != Binding::FromSettings).map(Binding::plain) {
        Some(Binding::Action(action)) => Trigger::Action(Arc::new(ActionCall {
            name: action.name.clone(),
            id: TEST_CALLER.to_owned(),
            user: TEST_CALLER.to_owned(),
            ..ActionCall::default()
        })),
        Some(Binding::Lifecycle { stage, .. }) => Trigger::Lifecycle(*stage),
        Some(Binding::Schedule(schedule)) => Trigger::Schedule(schedule.name.clone()),
        // A request cannot be made up.
        _ => Trigger::Synchronization(hook.kubernetes().map(|binding| binding.name.clone()).collect()),
    }
}

/// What is wrong with a trigger, and what to do.
fn unfit_trigger(hook: &HookDeclaration, trigger: &Trigger) -> Option<(String, String)> {
    let kubernetes: Vec<&str> = hook.kubernetes().map(|binding| binding.name.as_str()).collect();
    let unknown = |name: &str| {
        let message = format!("hook '{}' has no kubernetes binding '{name}'", hook.name);
        (message, like(name, &kubernetes, "its kubernetes bindings are"))
    };
    match trigger {
        Trigger::Lifecycle(stage) => hook.order_at(*stage).is_none().then(|| {
            let message = format!("hook '{}' is not bound to {}", hook.name, stage.as_str());
            (message, "omit the trigger to use the hook's first binding".to_owned())
        }),
        Trigger::Schedule(name) => {
            let schedules: Vec<&str> = hook.schedules().map(|schedule| schedule.name.as_str()).collect();
            (!schedules.contains(&name.as_str())).then(|| {
                let message = format!("hook '{}' has no schedule '{name}'", hook.name);
                (message, like(name, &schedules, "its schedules are"))
            })
        }
        Trigger::Action(call) => {
            let actions = Vec::from_iter(hook.actions().map(|it| it.name.as_str()));
            (!actions.contains(&call.name.as_str())).then(|| {
                (
                    format!("hook '{}' has no action '{}'", hook.name, call.name),
                    like(&call.name, &actions, "its actions are"),
                )
            })
        }
        Trigger::Review(review) => {
            let webhooks = hook.bindings.iter().filter_map(Binding::webhook);
            let names: Vec<&str> = webhooks.filter(|(kind, _)| *kind == review.kind).map(|(_, name)| name).collect();
            (!names.contains(&review.binding.as_str())).then(|| {
                let message =
                    format!("hook '{}' has no {} binding '{}'", hook.name, review.kind.as_str(), review.binding);
                (message, like(&review.binding, &names, "those that it has are"))
            })
        }
        Trigger::Object { .. } | Trigger::Readiness => unfit_trigger(hook, &trigger.to_stored()),
        Trigger::Synchronization(names) => {
            names.iter().find(|name| !kubernetes.contains(&name.as_str())).map(|name| unknown(name))
        }
        Trigger::Events(changes) => {
            changes.iter().find(|change| !kubernetes.contains(&change.binding.as_str())).map(|it| unknown(&it.binding))
        }
    }
}

/// The snapshots of all bindings; one that the case does not mention selects nothing.
async fn snapshots_of(
    case: &Case,
    document: &Document,
    trial: &HookTestRunner,
    (hook, facts): (&HookDeclaration, &RunFacts),
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, SnapshotState> {
    let pointer = join(&case.pointer, "snapshots");
    let (mut snapshots, of_facts) = (BTreeMap::new(), facts.to_stored(&case.name));
    let known: Vec<&str> = hook.kubernetes().map(|binding| binding.name.as_str()).collect();
    for name in case.snapshots.keys().filter(|name| !known.contains(&name.as_str()) && !of_facts.contains_key(*name)) {
        let message = format!("hook '{}' has no kubernetes binding '{name}'", hook.name);
        let problem = document.problem(Code::UnknownBinding.as_str(), &join(&pointer, name), message);
        problems.push(Problem { hint: Some(like(name, &known, "its kubernetes bindings are")), ..problem });
    }
    for binding in hook.kubernetes() {
        let pointer = join(&pointer, &binding.name);
        let items = match case.snapshots.get(&binding.name) {
            None => Vec::new(),
            Some(Given::NotSynchronised(reason)) => {
                snapshots.insert(binding.name.clone(), SnapshotState::NotSynchronised(reason.clone()));
                continue;
            }
            Some(Given::Projections(items)) => items.clone(),
            Some(Given::Objects(objects)) => {
                projected(objects, &pointer, document, trial, hook, binding, problems).await
            }
        };
        // Ordered as in a snapshot of the cluster.
        let items: BTreeMap<(String, String), Arc<SnapshotItem>> =
            items.into_iter().map(|item| ((item.namespace.clone(), item.name.clone()), Arc::new(item))).collect();
        let snapshot = Snapshot::new(items.into_values().collect());
        snapshots.insert(binding.name.clone(), SnapshotState::Ready(Arc::new(snapshot)));
    }
    snapshots
}

async fn projected(
    objects: &[Value],
    pointer: &str,
    document: &Document,
    trial: &HookTestRunner,
    hook: &HookDeclaration,
    binding: &KubernetesBinding,
    problems: &mut Vec<Problem>,
) -> Vec<SnapshotItem> {
    let namespaced = match Gvk::parse(&binding.api_version, &binding.kind) {
        Ok(gvk) => trial.is_namespaced(&gvk).await,
        Err(_) => true,
    };
    let instance = trial.instance();
    let namespace = binding.namespace_names.first().unwrap_or(&instance.namespace);
    let only = (namespaced && !instance.is_module).then_some(namespace.as_str());
    let mut items = Vec::new();
    for (index, object) in objects.iter().enumerate() {
        let at = format!("{pointer}/objects/{index}");
        let mut object = object.clone();
        if namespaced && let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.entry("namespace").or_insert_with(|| Value::String(namespace.clone()));
        }
        if let Some(why) = unselected(binding, &object, only) {
            let message = format!("binding '{}' does not select this object: {why}", binding.name);
            let hint = "change the object to match the binding, or remove it: the hook would not see it".to_owned();
            problems.push(Problem { hint: Some(hint), ..document.problem(Code::NotSelected.as_str(), &at, message) });
            continue;
        }
        match trial.project(&hook.name, binding, &object).await {
            Ok(one) => items.push(SnapshotItem::new(one.namespace, one.name, one.projection, one.object)),
            Err(why) => {
                let message = format!("the filter of binding '{}' fails: {why}", binding.name);
                let hint =
                    "in a cluster the snapshot would be unavailable: set notSynchronised to the reason".to_owned();
                problems
                    .push(Problem { hint: Some(hint), ..document.problem(Code::FilterFailed.as_str(), &at, message) });
            }
        }
    }
    items
}

/// Why a binding does not select an object.
fn unselected(binding: &KubernetesBinding, object: &Value, namespace: Option<&str>) -> Option<String> {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let (api_version, kind, name) = (text("/apiVersion"), text("/kind"), text("/metadata/name"));
    if (api_version, kind) != (binding.api_version.as_str(), binding.kind.as_str()) {
        return Some(format!("it is a {api_version} {kind}, not a {} {}", binding.api_version, binding.kind));
    }
    if name.is_empty() {
        return Some("it has no metadata.name".to_owned());
    }
    if let Some(namespace) = namespace
        && text("/metadata/namespace") != namespace
    {
        return Some(format!("its namespace is '{}', not '{namespace}'", text("/metadata/namespace")));
    }
    // A case has no Namespace objects: their labels count as matching.
    let (found, named) = (text("/metadata/namespace"), &binding.namespace_names);
    if !found.is_empty() && !named.is_empty() && !named.iter().any(|wanted| wanted == found) {
        return Some(format!("its namespace is '{found}', not one of: {}", named.join(", ")));
    }
    if !binding.name_selector.is_empty() && !binding.name_selector.iter().any(|wanted| wanted == name) {
        return Some(format!("its name is '{name}', not one of: {}", binding.name_selector.join(", ")));
    }
    unlabelled(binding.label_selector.as_ref(), &object["metadata"]["labels"]).or_else(|| {
        let unmet = binding.field_selector.iter().find(|field| !field_holds(field, object))?;
        let FieldRequirement { field, equals, value } = unmet;
        Some(format!("{field} must {}be '{value}'", if *equals { "" } else { "not " }))
    })
}

fn unlabelled(selector: Option<&LabelSelector>, labels: &Value) -> Option<String> {
    let selector = selector?;
    if let Some((key, value)) = selector.match_labels.iter().find(|(key, value)| labels[key] != *value) {
        return Some(format!("its label {key} is not '{value}'"));
    }
    let unmet = selector.match_expressions.iter().find(|requirement| {
        let value = labels.get(&requirement.key).filter(|it| it.is_string());
        SelectorRequirement::from(*requirement).evaluate(value) != SelectorMatch::Yes
    })?;
    let words = match unmet.operator {
        LabelOperator::In => "must be one of the values",
        LabelOperator::NotIn => "must be none of the values",
        LabelOperator::Exists => "must exist",
        LabelOperator::DoesNotExist => "must be absent",
    };
    Some(format!("its label {} {words}", unmet.key))
}

fn field_holds(requirement: &FieldRequirement, object: &Value) -> bool {
    let node = requirement.field.split('.').try_fold(object, |node, segment| node.get(segment));
    let found = match node {
        Some(Value::String(text)) => text.clone(),
        Some(Value::Null) | None => String::new(),
        Some(other) => other.to_string(),
    };
    (found == requirement.value) == requirement.equals
}
