use barbless_api::crd::RevisionCause::{HookValues, Maintenance, Refresh, Repair, Request, Rotation};
use serde_json::json;

use super::*;
use crate::release::RevisionFacts;
use crate::release::revision::recorded_change;

/// The request, the values and the objects are one letter each. A fourth letter stands for maintenance mode.
fn identity(letters: &str, cause: RevisionCause) -> ReleaseIdentity {
    let change = recorded_change(&Intent::default(), &letters[..1], None);
    let basis = RenderBasis {
        request: ReleaseRequest::of_revision(&Intent::default(), &change).decision().to_owned(),
        values: Some(letters[1..2].to_owned()),
        output: Some(letters[2..3].to_owned()),
    };
    let origin = Some(RevisionOrigin { cause, requested_by: None });
    let revision = RevisionFacts { basis: Some(basis), origin, change: Some(change), ..RevisionFacts::default() };
    ReleaseIdentity { revision, ..ReleaseIdentity::new("web".to_owned()) }
}

fn stored(letters: &str, status: ReleaseStatus) -> StoredRevision<'_> {
    StoredRevision {
        number: 1,
        status,
        version: "1.0.0",
        digest: &letters[2..],
        maintenance: letters.len() > 3,
        rollback_of: None,
        set_aside: None,
        is_authentic: true,
    }
}

fn cause(deployed: &str, failed: Option<(&str, RevisionCause)>, next: &str, due: Option<Due>) -> RevisionCause {
    decide(deployed, failed, next, due).0
}

/// The cause, and whether the revision is withheld.
fn decide(
    deployed: &str,
    failed: Option<(&str, RevisionCause)>,
    next: &str,
    due: Option<Due>,
) -> (RevisionCause, bool) {
    let mut history = vec![stored(deployed, ReleaseStatus::Deployed)];
    history.extend(failed.map(|(letters, _)| stored(letters, ReleaseStatus::Failed)));
    let identities = [Some((deployed, Request)), failed].map(|it| it.map(|(letters, cause)| identity(letters, cause)));
    let next =
        NextRevision { identity: &identity(next, Request), digest: &next[2..], maintenance: next.len() > 3, due };
    let identity_of = |index: usize| identities[index].clone();
    let cause = of_render(&Intent::default(), &history, identity_of, &next);
    (cause, is_withheld(&Intent::default(), &history, identity_of, &next, cause))
}

#[test]
fn maintenance_mode_lets_no_change_begin() {
    for (failed, next, expected) in [
        (None, "bbb", false),
        (None, "aaam", false),
        (None, "abbm", false),
        (None, "bbbm", true),
        (Some(("aaam", Maintenance)), "aaam", false),
        (Some(("aaam", Maintenance)), "bbbm", true),
        (Some(("bbb", Request)), "bbbm", false),
        (Some(("bbbm", Request)), "bbbm", false),
        (Some(("bbb", Request)), "cccm", true),
        (Some(("bbbm", Request)), "cccm", true),
        (Some(("bbb", Request)), "aaam", true),
    ] {
        assert_eq!(decide("aaa", failed, next, None).1, expected, "{next} after {failed:?}");
    }
    assert!(decide("aaa", None, "aabm", Some(Due::Renewal)).1);
}

#[test]
fn the_cause_is_what_has_changed_the_objects() {
    for (deployed, next, expected) in [
        ("aaa", "bbb", Request),
        ("aaa", "abb", HookValues),
        ("aaa", "aab", Refresh),
        ("aaa", "aaa", Repair),
        ("aaa", "bba", Repair),
        ("aaa", "aaam", Maintenance),
        ("aaa", "abbm", Maintenance),
        ("aaa", "bbbm", Request),
        ("aaam", "aaa", Maintenance),
        ("aaam", "bba", Maintenance),
        ("aaam", "aab", Maintenance),
        ("aaam", "abb", HookValues),
        ("aaam", "bbb", Request),
    ] {
        assert_eq!(cause(deployed, None, next, None), expected, "{deployed} to {next}");
    }
    assert_eq!(cause("aaa", None, "aaa", Some(Due::Request)), Request);
    assert_eq!(cause("aaa", None, "aab", Some(Due::Renewal)), Rotation);
}

#[test]
fn another_attempt_keeps_its_cause_and_a_revert_is_a_request() {
    for (failed, next, expected) in [
        (("aaa", Request), "aaa", Request),
        (("aaa", Repair), "aaa", Repair),
        (("aab", Rotation), "aab", Rotation),
        (("abb", HookValues), "abb", HookValues),
        (("aaam", Maintenance), "aaa", Maintenance),
        (("bbb", Request), "aaa", Request),
    ] {
        assert_eq!(cause("aaa", Some(failed), next, None), expected, "{failed:?} to {next}");
    }
}

#[test]
fn the_last_editor_is_neither_the_operator_nor_a_writer_of_the_status() {
    let application = json!({"metadata": {"managedFields": [
        {"manager": "kustomize-controller", "time": "2027-01-02T00:00:00Z"},
        {"manager": "kubectl-create", "time": "2027-01-01T00:00:00Z"},
        {"manager": "barbless", "time": "2027-01-03T00:00:00Z"},
        {"manager": "other", "subresource": "status", "time": "2027-01-03T00:00:00Z"},
    ]}});
    assert_eq!(last_editor(&application, "barbless").unwrap(), "field manager kustomize-controller");
}
