use serde_json::Value;

use super::*;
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
