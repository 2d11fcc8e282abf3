//! The input of a run, as addon-operator would write it.

use std::collections::BTreeMap;

use barbless_package::hook::webhook::WebhookKind;
use barbless_package::hook::{HookDeclaration, Projection, READINESS, Stage, Trigger};
use barbless_package::run::{RunInput, SnapshotItem, SnapshotState, stored};
use barbless_package::values::GLOBAL;
use serde_json::{Value, json};
use wasmtime::component::{ComponentType, Lower};

#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct Request {
    hook: u32,
    #[component(name = "memory-limit")]
    memory_limit: u64,
    environment: Vec<(String, String)>,
    #[component(name = "binding-context")]
    binding_context: String,
    snapshots: Vec<Snapshot>,
    values: String,
    #[component(name = "config-values")]
    config_values: String,
}

#[derive(ComponentType, Lower)]
#[component(record)]
pub(super) struct Snapshot {
    binding: String,
    objects: String,
    #[component(name = "filter-results")]
    filter_results: String,
}

impl Request {
    /// Fails if a snapshot is not synchronised: the protocol could show it only as empty.
    pub(super) fn new(
        index: u32,
        hook: &HookDeclaration,
        input: &RunInput,
        options: super::ProcessOptions,
        memory_limit: u64,
    ) -> Result<Self, String> {
        let mut snapshots = Vec::new();
        // The release is in the binding context: a hook may iterate over its snapshots.
        let is_shown =
            |binding: &str| binding != stored::RELEASE && input.trigger != Trigger::Lifecycle(Stage::OnStartup);
        for (binding, state) in input.stored_snapshots().iter().filter(|(binding, _)| is_shown(binding)) {
            let items = match state {
                SnapshotState::Ready(snapshot) => &snapshot.items,
                SnapshotState::NotSynchronised(why) => {
                    return Err(format!("the snapshot '{binding}' is not synchronised: {why}"));
                }
            };
            let is_whole = is_whole(hook, binding);
            let parts = || items.iter().map(|item| parts(item, is_whole));
            let (objects, filter_results) = (lines(parts().map(|it| it.0)), lines(parts().map(|it| it.1)));
            snapshots.push(Snapshot { binding: binding.clone(), objects, filter_results });
        }
        let instance = &input.instance;
        let environment = match instance.is_module {
            true => vec![("MODULE_NAME", &instance.name)],
            false => vec![("APPLICATION_NAME", &instance.name), ("APPLICATION_NAMESPACE", &instance.namespace)],
        };
        let key = super::values_key(input);
        Ok(Self {
            hook: index,
            memory_limit,
            environment: environment.into_iter().map(|(name, value)| (name.to_owned(), value.clone())).collect(),
            binding_context: Value::Array(contexts(hook, input)).to_string(),
            snapshots,
            values: nested(&input.values, key.as_deref(), options.has_root_values),
            config_values: nested(&input.settings, key.as_deref(), options.has_root_values),
        })
    }
}

fn is_whole(hook: &HookDeclaration, binding: &str) -> bool {
    binding == stored::RENDERED || hook.kubernetes().any(|it| it.name == binding && it.filter == Projection::Whole)
}

/// The object and the result of the filter.
fn parts(item: &SnapshotItem, is_whole: bool) -> (Option<&Value>, Option<&Value>) {
    if is_whole { (Some(&item.projection), None) } else { (item.object.as_ref(), Some(&item.projection)) }
}

fn lines<'a>(values: impl Iterator<Item = Option<&'a Value>>) -> String {
    let mut text = Vec::new();
    for value in values.flatten() {
        // A Value is always valid JSON, and a Vec takes any write.
        let _ = serde_json::to_writer(&mut text, value);
        text.push(b'\n');
    }
    String::from_utf8(text).unwrap_or_default()
}

/// Moves a module's own values below its key. With `keeps_root` they are at the root too.
fn nested(document: &Value, key: Option<&str>, keeps_root: bool) -> String {
    let (Some(key), Some(members)) = (key, document.as_object()) else { return document.to_string() };
    let own = BTreeMap::from_iter(members.iter().filter(|(name, _)| *name != GLOBAL));
    let member = |(name, value): (&String, &Value)| format!("{}:{value}", json!(name));
    let mut parts = Vec::from_iter(members.get_key_value(GLOBAL).filter(|_| key != GLOBAL).map(member));
    // Before the others: the TypeScript runner takes the first member of the settings for the module's key.
    parts.push(format!("{}:{}", json!(key), serde_json::to_string(&own).unwrap_or_default()));
    parts.extend(own.into_iter().filter(|(name, _)| keeps_root && *name != key).map(member));
    format!("{{{}}}", parts.join(","))
}

fn contexts(hook: &HookDeclaration, input: &RunInput) -> Vec<Value> {
    let group = |binding: &str| {
        let group = hook.kubernetes().find(|it| it.name == binding)?.group.as_ref()?;
        Some(json!({"binding": group, "type": "Group", "groupName": group}))
    };
    let mut contexts = match &input.trigger {
        Trigger::Lifecycle(stage) => {
            let mut context = json!({"binding": stage.as_str()});
            if let Some(release) = &input.facts.release {
                context["release"] = json!(release);
            }
            vec![context]
        }
        // A program cannot declare an action or a controller.
        Trigger::Action(_) | Trigger::Object { .. } => Vec::new(),
        Trigger::Readiness => vec![json!({"binding": READINESS, "type": "Schedule"})],
        Trigger::Schedule(name) => vec![json!({"binding": name, "type": "Schedule"})],
        Trigger::Synchronization(names) => Vec::from_iter(
            names.iter().map(|name| group(name).unwrap_or_else(|| json!({"binding": name, "type": "Synchronization"}))),
        ),
        Trigger::Events(changes) => Vec::from_iter(changes.iter().zip(input.changed().items).map(|(change, item)| {
            group(&change.binding).unwrap_or_else(|| {
                let (object, result) = parts(&item, is_whole(hook, &change.binding));
                let event = format!("{:?}", change.event);
                json!({"binding": change.binding, "type": "Event", "watchEvent": event, "object": object, "filterResult": result})
            })
        })),
        Trigger::Review(review) => {
            let request = &review.request;
            let mut context = json!({"binding": review.binding, "type": format!("{:?}", review.kind), "review": {"request": request}});
            if review.kind == WebhookKind::Conversion {
                context["fromVersion"] = request["objects"][0]["apiVersion"].clone();
                context["toVersion"] = request["desiredAPIVersion"].clone();
            }
            vec![context]
        }
    };
    contexts.dedup();
    contexts
}
