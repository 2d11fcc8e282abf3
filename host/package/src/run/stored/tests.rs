use serde_json::Value;

use super::*;
use crate::hook::controller::ControllerBinding;
use crate::hook::{Binding, ScheduleBinding};
use crate::run::facts::{ReleaseChange, RevisionAction, RevisionFailure, RevisionPlan};
use crate::run::{RunEnd, Usage};

fn items(state: &SnapshotState) -> Value {
    let SnapshotState::Ready(snapshot) = state else { panic!("{state:?}") };
    json!(snapshot.items)
}

#[test]
fn facts_are_stored_as_the_snapshots_of_earlier_releases() {
    let object = SnapshotItem::new("demo".to_owned(), "a".to_owned(), json!({"kind": "Pod"}), None);
    let facts = RunFacts {
        release: Some(ReleaseChange { action: RevisionAction::Upgrade, applied: true, ..ReleaseChange::default() }),
        plan: Some(RevisionPlan { revision: 2, ..RevisionPlan::default() }),
        failure: Some(RevisionFailure { reason: "Broken".to_owned(), ..RevisionFailure::default() }),
        rendered: Some(Arc::new(Snapshot::new(vec![Arc::new(object)]))),
    };
    let mut stored = facts.to_stored("web");
    assert_eq!(
        Vec::from_iter(stored.keys()),
        ["barbless:failure", "barbless:plan", "barbless:release", "barbless:rendered"]
    );
    let release = json!({"action": "Upgrade", "applied": true, "previousVersion": null, "previousSettings": null});
    assert_eq!(items(&stored["barbless:release"]), json!([{"namespace": "", "name": "web", "projection": release}]));

    stored.insert("pods".to_owned(), SnapshotState::NotSynchronised("no list".to_owned()));
    assert_eq!(RunFacts::take_stored(&mut stored), facts);
    assert_eq!(Vec::from_iter(stored.keys()), ["pods"]);
    assert!(RunFacts::default().to_stored("web").is_empty());
}

#[test]
fn outputs_are_stored_as_values_with_a_reserved_pointer() {
    let change = |pointer: &str, value| ValuesChange { pointer: pointer.to_owned(), value };
    let (url, gone) = (change("/barbless:output:url", Some(json!("a"))), change("/barbless:output:old", None));
    let size = change("/size", Some(json!(1)));
    let mut outcome = RunOutcome::new(RunEnd::Ok, Usage::default());
    outcome.add_stored_changes(vec![url.clone(), size.clone(), gone.clone()]);

    let output = |name: &str, value| OutputChange { name: name.to_owned(), value };
    assert_eq!(outcome.outputs, [output("url", Some(json!("a"))), output("old", None)]);
    assert_eq!(outcome.values, std::slice::from_ref(&size));
    assert_eq!(*outcome.effects("h").values, [size, url, gone]);
}

fn hook(binding: Binding) -> HookDeclaration {
    let (name, queue) = ("h".to_owned(), "main".to_owned());
    HookDeclaration { name, bindings: vec![binding], queue, allow_failure: false, rate_limit: None }
}

#[test]
fn a_stored_trigger_regains_its_meaning_from_its_hook() {
    let controller = ControllerBinding { binding: "orders".to_owned(), owns: Vec::new(), finalizer: None };
    let object = controller.trigger(("demo".to_owned(), "a".to_owned()));
    let modified = json!({"events": [{"binding": "orders", "event": "Modified", "namespace": "demo", "name": "a"}]});
    let deleted = Change { event: WatchEventType::Deleted, ..object.changes()[0].clone() };
    let schedule = ScheduleBinding { name: READINESS.to_owned(), crontab: "@hourly".to_owned() };
    let of_schedule = json!({"schedule": "readiness"});
    for (trigger, binding, stored) in [
        (object.clone(), Binding::Controller(controller.clone()), modified.clone()),
        (object.to_stored(), Binding::FromSettings, modified),
        (Trigger::Events(vec![deleted.clone()]), Binding::Controller(controller), json!({"events": [deleted]})),
        (Trigger::Readiness, Binding::readiness(15), of_schedule.clone()),
        (Trigger::Schedule(READINESS.to_owned()), Binding::Schedule(schedule), of_schedule),
    ] {
        assert_eq!(json!(trigger), stored);
        assert_eq!(serde_json::from_value::<Trigger>(stored).unwrap().for_hook(&hook(binding)), trigger);
    }
}
