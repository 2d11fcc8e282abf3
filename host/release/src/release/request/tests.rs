use std::sync::Arc;

use super::*;
use crate::application::ApplicationInput;
use crate::release::hook_journal::{HookJournal, HookStart};
use crate::release::{HelmHook, HookEvent};
use barbless_package::identity::ObjectRef;
use barbless_package::queue::Time;

fn intent(id: &str, phase: &str, edit: fn(&mut ApplicationInput)) -> Intent {
    let change = json!({
        "id": id, "kind": "Upgrade", "origin": "Spec", "phase": phase, "generation": 1, "startTime": "", "specDigest": "",
    });
    let mut input = ApplicationInput::of_version("1.0.0", json!({}));
    edit(&mut input);
    Intent { input: Arc::new(input), change: serde_json::from_value(change).unwrap(), ..Intent::default() }
}

fn request(id: &str, phase: &str, edit: fn(&mut ApplicationInput)) -> ReleaseRequest {
    ReleaseRequest::to_apply(&intent(id, phase, edit), "package")
}

/// The journal after the migration of a request has failed.
fn failed(request: &ReleaseRequest) -> HookJournal {
    let object = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}});
    let target = ObjectRef::of(&object).unwrap();
    let hook =
        HelmHook { target, object, source: String::new(), events: [].into(), weight: 0, delete_policies: [].into() };
    let run = JournalEntry::new(request.work(), HookEvent::PreUpgrade, &hook, Time(1));
    let mut journal = HookJournal { runs: vec![run], ..HookJournal::default() };
    journal.claim(request, &hook.target);
    journal.count_failure(request, &hook.target, "uid", HookStart::Started, Time(1));
    journal
}

fn nothing(_: &mut ApplicationInput) {}

fn rotate_and_skip(input: &mut ApplicationInput) {
    input.requests.rotations.insert("db/password@1".to_owned());
    input.requests.skip_hooks.push("copy".to_owned());
}

#[test]
fn only_a_user_decides_anew_repeats_a_success_or_resets_the_count() {
    let first = request("a", "Progressing", nothing);
    let journal = failed(&first);
    // Whether the decision, the work and the count are those of the first request.
    for (case, next, expected) in [
        ("another attempt", request("a", "Retrying", nothing), [true, true, true]),
        ("a rotation and a skipped hook", request("a", "Retrying", rotate_and_skip), [true, true, true]),
        ("a refused request", request("b", "Refused", nothing), [true, true, true]),
        ("a withdrawn request", request("b", "Withdrawn", nothing), [true, true, true]),
        ("a retry", request("a", "Retrying", |it| it.requests.retry.push('1')), [true, true, false]),
        ("the same command again", request("b", "Progressing", nothing), [true, true, false]),
        ("other settings", request("b", "Progressing", |it| it.spec.settings = Some(json!({"a": 1}))), [false; 3]),
    ] {
        let found = [
            next.has_decided(first.decision()),
            next.shares_work_with(&journal.runs[0]),
            journal.failures_of(&next).is_some(),
        ];
        assert_eq!(found, expected, "{case}");
    }
}

#[test]
fn a_request_that_has_waited_for_a_run_answers_for_its_failure() {
    let mut journal = failed(&request("a", "Progressing", nothing));
    let second = request("b", "Progressing", nothing);
    assert!(!second.answers_for(&journal.runs[0]));
    assert_eq!(second.relation_to(&journal.runs[0]), Relation::SameWork);

    let target = journal.runs[0].target.clone();
    journal.claim(&second, &target);
    assert!(second.answers_for(&journal.runs[0]));
    assert_eq!(second.relation_to(&journal.runs[0]), Relation::Resumed);
}

#[test]
fn the_digests_of_earlier_releases_still_match() {
    for edit in [nothing as fn(&mut ApplicationInput), rotate_and_skip] {
        let intent = intent("a", "Retrying", edit);
        let (inputs, requests) = (intent.input.inputs_digest(), &intent.input.requests);
        let request = ReleaseRequest::to_apply(&intent, "package");
        assert!(request.has_decided(&digest(&json!([inputs, "package", null, requests.skip_hooks]))));

        let work = digest(&json!([inputs, "package", requests.rotations]));
        let mut journal = failed(&request);
        journal.failures.as_mut().unwrap().request = digest(&json!([work, ""]));
        journal.runs[0].work = work;
        assert!(request.answers_for(&journal.runs[0]) && journal.failures_of(&request).is_some());
    }
}
