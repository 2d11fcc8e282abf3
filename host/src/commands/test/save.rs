//! A test case of a recorded run: its input, and what came of it when it was replayed.

use std::path::Path;

use barbless_engine::format::moment;
use barbless_engine::report::{Exit, Report};
use barbless_engine::run_store::shown;
use barbless_package::hook::{Change, Trigger};
use barbless_package::identity::ObjectRef;
use barbless_package::package::document::{Document, segments};
use barbless_package::run::external::{Exchange, HttpResponse, Request, Response};
use barbless_package::run::facts::RunFacts;
use barbless_package::run::{RunInput, RunOutcome, RunRecord, SnapshotItem, SnapshotState, ValuesChange};
use barbless_package::values;
use serde_json::{Map, Value, json};

use super::expect::{self, Actual};
use super::{case, read_text, rewrite};

/// Writes a case to a file, or adds it to those that are there.
///
/// # Errors
/// If the file cannot be read or written, or is no file of cases.
pub(crate) fn save(
    path: &Path,
    record: &RunRecord,
    input: &RunInput,
    exchanges: &[Exchange],
    outcome: &RunOutcome,
) -> Result<(), Report> {
    let text = if path.exists() { read_text(path)? } else { String::new() };
    rewrite::write(path, &with_case(&path.display().to_string(), &text, record, input, exchanges, outcome)?)
}

/// The text of a file of cases, with one more.
pub(crate) fn with_case(
    file: &str,
    text: &str,
    record: &RunRecord,
    input: &RunInput,
    exchanges: &[Exchange],
    outcome: &RunOutcome,
) -> Result<String, Report> {
    let bad = |problems: Vec<_>| Report::from(barbless_engine::report::failure_of(&problems)).exit(Exit::Usage);
    let document = Document::parse(file, text).map_err(bad)?;
    let cases = case::parse(&document).map_err(bad)?;
    let base = format!("{} at {}, run {}", record.hook, record.trigger.as_str(), record.id);
    let taken = |name: &String| cases.iter().any(|case| case.name == *name);
    let names = (2_u32..).map(|number| format!("{base} ({number})"));
    let name = std::iter::once(base.clone()).chain(names).find(|name| !taken(name)).unwrap_or(base);
    let case = case_of(&name, input, exchanges, outcome)?;
    rewrite::appended(&document, text, &case)
}

fn case_of(name: &str, input: &RunInput, exchanges: &[Exchange], outcome: &RunOutcome) -> Result<Value, Report> {
    let actual = actual_of(input, outcome)?;
    let mut case = Map::new();
    let mut put = |key: &str, value: Value| {
        case.insert(key.to_owned(), value);
    };
    put("name", json!(name));
    put("hook", json!(input.hook));
    put("trigger", trigger_of(&input.trigger));
    if input.attempt != 1 {
        put("attempt", json!(input.attempt));
    }
    put("application", json!({"namespace": input.instance.namespace, "name": input.instance.name}));
    put("settings", (*input.settings).clone());
    put("values", (*input.values).clone());
    let RunFacts { release, plan, failure, rendered } = &input.facts;
    let rendered = rendered.as_ref().map(|it| Vec::from_iter(it.items.iter().map(|item| &item.projection)));
    for (key, fact) in
        [("failure", json!(failure)), ("plan", json!(plan)), ("release", json!(release)), ("rendered", json!(rendered))]
    {
        if !fact.is_null() {
            put(key, fact);
        }
    }
    let snapshots =
        Map::from_iter(input.snapshots.iter().map(|(binding, state)| (binding.clone(), snapshot_of(state))));
    let mut base_values = Map::new();
    for Exchange { request, response } in exchanges {
        match (request, response) {
            (_, Response::Task(Some(task))) => {
                put("task", json!({"id": task.id, "startTime": moment(task.start_unix_ms)}))
            }
            (Request::BaseValue(pointer), Response::Values(found)) => {
                base_values.extend(found.first().map(|it| (pointer.clone(), it.clone())))
            }
            _ => {}
        }
    }
    for (key, members) in [("snapshots", snapshots), ("baseValues", base_values)] {
        if !members.is_empty() {
            put(key, Value::Object(members));
        }
    }
    let mut seen = std::collections::BTreeSet::new();
    let reads = exchanges.iter().filter(|it| it.request != Request::Crds);
    let http = exchanges.iter().enumerate().filter_map(|(index, it)| http_of(it, exchanges.get(index + 1)));
    let objects = reads.flat_map(Exchange::objects).filter(|it| seen.insert(ObjectRef::of(it).ok())).cloned();
    for (key, items) in [("cluster", Vec::from_iter(objects)), ("http", http.collect())] {
        if !items.is_empty() {
            put(key, Value::Array(items));
        }
    }
    put("now", json!(moment(input.now_unix_ms)));
    put("seed", json!(hex::encode(input.seed)));
    put("expect", expect::updated(&case::Expect::default(), false, &actual));
    Ok(Value::Object(case))
}

fn http_of(exchange: &Exchange, next: Option<&Exchange>) -> Option<Value> {
    let Request::Http(request) = &exchange.request else { return None };
    let mut entry = json!({"method": request.method, "url": request.url});
    if let Some(Exchange { response: Response::Duration(ms), .. }) = next {
        entry["durationMs"] = json!(ms);
    }
    match &exchange.response {
        Response::Http(HttpResponse { status, headers, body }) => {
            entry["status"] = json!(status);
            entry["headers"] = headers.iter().cloned().collect();
            match str::from_utf8(body) {
                Ok(text) => entry["body"] = json!(text),
                Err(_) => entry["bodyHex"] = json!(hex::encode(body)),
            }
        }
        Response::Failed(why) | Response::Denied(why) => entry["error"] = json!(why),
        _ => return None,
    }
    Some(entry)
}

/// What a hook left, as documents. What the host would make of it is for the test to say.
fn actual_of(input: &RunInput, outcome: &RunOutcome) -> Result<Actual, Report> {
    let effects = outcome.effects(&input.hook);
    let (values, changed) = changed(&input.values, &effects.values)?;
    Ok(Actual {
        answer: outcome.reply.as_ref().map(|reply| reply.document()).unwrap_or_default(),
        error: shown::error(&outcome.end),
        operations: effects.operations.into_iter().map(shown::operation).collect(),
        values,
        changed,
        logs: outcome.log.iter().map(ToString::to_string).collect(),
        metrics: shown::measurements(effects.metrics),
    })
}

/// The values after changes, and what of them was changed.
fn changed(before: &Value, changes: &[ValuesChange]) -> Result<(Value, Value), Report> {
    let after =
        values::changed(before, changes).map_err(|problem| Report::new(&problem.reason, problem.to_string()))?;
    let excerpt = excerpt(&after, changes);
    Ok((after, excerpt))
}

/// What stands at the places of changes: of a list the whole, and `null` for what is gone.
pub(super) fn excerpt(values: &Value, changes: &[ValuesChange]) -> Value {
    let mut excerpt = Map::new();
    for change in changes {
        let path = segments(&change.pointer).unwrap_or_default();
        let (mut from, mut into) = (values, &mut excerpt);
        for (depth, segment) in path.iter().enumerate() {
            let here = from.get(segment).unwrap_or(&Value::Null);
            let last = depth + 1 == path.len();
            match here {
                Value::Object(_) if !last => {
                    let member = into.entry(segment.clone()).or_insert_with(|| Value::Object(Map::new()));
                    let Value::Object(member) = member else { break };
                    (from, into) = (here, member);
                }
                here => {
                    into.insert(segment.clone(), here.clone());
                    break;
                }
            }
        }
    }
    Value::Object(excerpt)
}

fn trigger_of(trigger: &Trigger) -> Value {
    match trigger {
        Trigger::Lifecycle(stage) => json!(stage.as_str()),
        Trigger::Action(call) => {
            json!({"action": {"name": call.name, "id": call.id, "user": call.user, "parameters": call.parameters}})
        }
        Trigger::Schedule(name) => json!({ "schedule": name }),
        Trigger::Object { .. } | Trigger::Readiness => trigger_of(&trigger.to_stored()),
        Trigger::Synchronization(bindings) => json!({ "synchronization": bindings }),
        Trigger::Review(review) => {
            json!({ review.kind.as_str(): {"binding": review.binding, "request": review.request} })
        }
        Trigger::Events(changes) => json!({ "events": changes.iter().map(change_of).collect::<Vec<_>>() }),
    }
}

fn change_of(change: &Change) -> Value {
    let Change { binding, event, namespace, name, last } = change;
    let mut document = json!({"binding": binding, "event": event, "name": name});
    if !namespace.is_empty() {
        document["namespace"] = json!(namespace);
    }
    if let Some(last) = last {
        document["last"] = item_of(last);
    }
    document
}

fn item_of(item: &SnapshotItem) -> Value {
    let SnapshotItem { namespace, name, projection, object, .. } = item;
    let mut document = json!({"name": name, "projection": projection});
    if !namespace.is_empty() {
        document["namespace"] = json!(namespace);
    }
    if let Some(object) = object {
        document["object"] = object.clone();
    }
    document
}

fn snapshot_of(state: &SnapshotState) -> Value {
    match state {
        SnapshotState::NotSynchronised(reason) => json!({ "notSynchronised": reason }),
        SnapshotState::Ready(snapshot) => {
            let items = snapshot.items.iter().map(|item| item_of(item));
            json!({ "projections": items.collect::<Vec<_>>() })
        }
    }
}
