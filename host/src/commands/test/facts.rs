//! `rendered`, `release`, `plan` and `failure` of a test case. A case can also have them in their stored form, as snapshots.

use std::sync::Arc;

use barbless_package::hook::{Stage, Trigger};
use barbless_package::package::Problem;
use barbless_package::package::document::{Document, join};
use barbless_package::reason::Code;
use barbless_package::run::facts::{ReleaseChange, RevisionFailure, RevisionPlan, RunFacts};
use barbless_package::run::{Instance, Snapshot, SnapshotItem, SnapshotState};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::case::{Case, Given};

/// The facts of a run with this trigger.
pub(super) fn of_case(
    case: &Case,
    document: &Document,
    trigger: &Trigger,
    instance: &Instance,
    problems: &mut Vec<Problem>,
) -> RunFacts {
    let stage = if let Trigger::Lifecycle(stage) = trigger { Some(*stage) } else { None };
    let mut reader = FactReader { case, document, trigger, problems };
    let plan = reader.read("plan", stage == Some(Stage::BeforeApply), RevisionPlan::default());
    let failure = reader.read("failure", stage == Some(Stage::OnFailure), RevisionFailure::default());
    let release =
        ReleaseChange { action: plan.as_ref().map(|it| it.action).unwrap_or_default(), ..ReleaseChange::default() };
    let release = reader.read("release", stage.is_some_and(Stage::knows_release) && !instance.is_module, release);
    let rendered =
        reader.read("rendered", matches!(stage, Some(Stage::AfterRender | Stage::BeforeApply)), Vec::<Value>::new());
    let facts =
        RunFacts { release, plan, failure, rendered: rendered.map(|objects| snapshot(objects.iter().map(item))) };

    let mut stored = facts.to_stored(&instance.name);
    for (name, state) in &mut stored {
        *state = match case.snapshots.get(name) {
            Some(Given::Objects(objects)) => SnapshotState::Ready(snapshot(objects.iter().map(item))),
            Some(Given::Projections(items)) => SnapshotState::Ready(snapshot(items.iter().cloned())),
            Some(Given::NotSynchronised(reason)) => SnapshotState::NotSynchronised(reason.clone()),
            None => continue,
        };
    }
    // One that is not valid is lost here, and then reported like the snapshot of an unknown binding.
    RunFacts::take_stored(&mut stored)
}

struct FactReader<'a> {
    case: &'a Case,
    document: &'a Document,
    trigger: &'a Trigger,
    problems: &'a mut Vec<Problem>,
}

impl FactReader<'_> {
    /// The value of a key, if the run has that fact.
    fn read<T: DeserializeOwned>(&mut self, key: &str, is_of_run: bool, default: T) -> Option<T> {
        let pointer = join(&self.case.pointer, key);
        let message = match self.document.value.pointer(&pointer).map(T::deserialize) {
            None => return is_of_run.then_some(default),
            Some(_) if !is_of_run => format!("a run for {} does not have it", self.trigger.as_str()),
            Some(Ok(given)) => return Some(given),
            Some(Err(error)) => error.to_string(),
        };
        let hint = Some(hint_for(key).to_owned());
        self.problems.push(Problem { hint, ..self.document.problem(Code::BadValue.as_str(), &pointer, message) });
        None
    }
}

/// The runs that have a fact, and its form.
fn hint_for(key: &str) -> &'static str {
    match key {
        "plan" => "`plan` is for beforeApply, such as {action: Upgrade, revision: 2, changes: []}",
        "failure" => "`failure` is for onFailure, and has `revision`, `version`, `reason` and `message`",
        "release" => "`release` is for the stages of a release, such as {action: Upgrade, previousVersion: 1.0.0}",
        _ => "`rendered` is for afterRender and beforeApply, and is a list of objects",
    }
}

fn item(object: &Value) -> SnapshotItem {
    let (namespace, name) = barbless_package::hook::snapshot::key_of(object);
    SnapshotItem::new(namespace, name, object.clone(), None)
}

fn snapshot(items: impl Iterator<Item = SnapshotItem>) -> Arc<Snapshot> {
    Arc::new(Snapshot::new(items.map(Arc::new).collect()))
}
