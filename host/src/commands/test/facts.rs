//! `rendered`, `release`, `plan` and `failure` of a test case. A saved run has them as reserved snapshots.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_domain::hook::{RENDERED_SNAPSHOT, Stage, Trigger};
use barbless_domain::package::Problem;
use barbless_domain::package::document::{Document, join};
use barbless_domain::reason::Code;
use barbless_domain::run::facts::{ReleaseChange, RevisionFailure, RevisionPlan, RunFact};
use barbless_domain::run::{Instance, Snapshot, SnapshotItem, SnapshotState};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::case::{Case, Given};

/// The reserved snapshots of a run with this trigger.
pub(super) fn snapshots(
    case: &Case,
    document: &Document,
    trigger: &Trigger,
    instance: &Instance,
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, SnapshotState> {
    let stage = if let Trigger::Lifecycle(stage) = trigger { Some(*stage) } else { None };
    let mut reader = FactReader { case, document, trigger, problems };
    let plan = reader.read("plan", stage == Some(Stage::BeforeApply), RevisionPlan::default());
    let failure = reader.read("failure", stage == Some(Stage::OnFailure), RevisionFailure::default());
    let release =
        ReleaseChange { action: plan.as_ref().map(|it| it.action).unwrap_or_default(), ..ReleaseChange::default() };
    let release = reader.read("release", stage.is_some_and(Stage::knows_release) && !instance.is_module, release);
    let rendered = reader.read("rendered", matches!(stage, Some(Stage::AfterRender | Stage::BeforeApply)), Vec::new());

    let mut all =
        BTreeMap::from_iter(rendered.map(|objects| (RENDERED_SNAPSHOT.to_owned(), ready(objects.iter().map(item)))));
    all.extend(plan.map(|it| it.entry(&instance.name)));
    all.extend(failure.map(|it| it.entry(&instance.name)));
    all.extend(release.map(|it| it.entry(&instance.name)));
    for (name, state) in &mut all {
        *state = match case.snapshots.get(name) {
            Some(Given::Objects(objects)) => ready(objects.iter().map(item)),
            Some(Given::Projections(items)) => ready(items.iter().cloned()),
            Some(Given::NotSynchronised(reason)) => SnapshotState::NotSynchronised(reason.clone()),
            None => continue,
        };
    }
    all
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
    let (namespace, name) = barbless_domain::snapshot::key_of(object);
    SnapshotItem::new(namespace, name, object.clone(), None)
}

fn ready(items: impl Iterator<Item = SnapshotItem>) -> SnapshotState {
    SnapshotState::Ready(Arc::new(Snapshot::new(items.map(Arc::new).collect())))
}
