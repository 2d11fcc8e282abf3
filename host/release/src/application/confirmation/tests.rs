use serde_json::json;

use super::*;
use crate::release::scope::{GuardedWrite, ReleaseOwner};

fn input() -> ApplicationInput {
    ApplicationInput::of_version("1.0.0", json!({}))
}

fn shown(revisions: u32) -> PlanScope {
    PlanScope {
        release: "shop/db".to_owned(),
        applied_by: ReleaseOwner::Operator,
        base: None,
        inputs: InputDigests {
            package: "files".to_owned(),
            secrets: Some("digest-of-secrets".to_owned()),
            ..InputDigests::default()
        },
        permissions: BTreeSet::new(),
        writes: (1..=revisions).map(|revision| GuardedWrite::PruneRevision { revision }).collect(),
        changes: None,
    }
}

#[test]
fn a_confirmation_holds_only_for_the_request_that_it_was_made_for() {
    let text = Confirmation::annotation(&input(), &shown(1), jiff::Timestamp::UNIX_EPOCH).unwrap();
    assert!(!text.contains("digest-of-secrets"), "{text}");
    let confirmation = Confirmation::read(&text).unwrap();
    let scope = confirmation.scope_for(&input()).unwrap();
    assert_eq!(scope.writes, shown(1).writes);
    assert_eq!(scope.inputs.package, "files");

    let changes: [fn(&mut ApplicationInput); 6] = [
        |it| it.observed.is_deleting = true,
        |it| it.observed.generation += 1,
        |it| it.spec.package_version = "1.1.0".to_owned(),
        |it| it.requests.rollback_to = Some(1),
        |it| it.observed.automatic_rollback = Some(1),
        |it| it.requests.rotations = BTreeSet::from(["db".to_owned()]),
    ];
    for change in changes {
        let mut other = input();
        change(&mut other);
        assert_eq!(confirmation.scope_for(&other), None, "{other:?}");
    }
}

#[test]
fn an_upgrade_keeps_its_confirmation_if_the_rollbacks_that_overwrite_it_are_refused() {
    let confirm = |input: &ApplicationInput, revisions| {
        Confirmation::read(&Confirmation::annotation(input, &shown(revisions), jiff::Timestamp::UNIX_EPOCH).unwrap())
    };
    let mut rollback = input();
    rollback.requests.confirmation = confirm(&input(), 1);
    for revision in [2, 3] {
        rollback.requests.rollback_to = Some(revision);
        rollback.requests.confirmation = confirm(&rollback, revision);
        let confirmation = rollback.requests.confirmation.as_ref().unwrap();
        assert_eq!(confirmation.scope_for(&rollback).unwrap().writes, shown(revision).writes);
        assert_eq!(confirmation.scope_for(&input()).unwrap().writes, shown(1).writes);
    }
}

#[test]
fn a_plan_that_does_not_fit_in_an_annotation_has_none() {
    assert_eq!(Confirmation::annotation(&input(), &shown(10_000), jiff::Timestamp::UNIX_EPOCH), None);
}
