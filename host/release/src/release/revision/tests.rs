use serde_json::json;

use super::*;
use crate::fixtures::released;

fn source() -> RevisionSource<'static> {
    RevisionSource {
        version: "1.0.0".to_owned(),
        uses_helm_values: true,
        hooks: Vec::new(),
        object_names: ObjectNames::Undecided,
        uninstall_work: UninstallWork::DeleteHooks,
        revision_hooks: Vec::new(),
        requested: &[],
        attachments: &[],
        attachments_have_delete_hooks: false,
        module_repository: None,
    }
}

fn identity(lineage: Lineage, mode: ReconcileMode) -> ReleaseIdentity {
    let render = RenderResult { generated_values: json!({}), context: None, changes: &[] };
    let intent = Intent { mode, ..Intent::default() };
    rendered_identity(ReleaseIdentity::new("web".to_owned()), lineage, &source(), render, &intent)
}

#[test]
fn only_a_new_or_adopted_release_gains_the_marks_of_helm() {
    let has_marks = |lineage| identity(lineage, ReconcileMode::Continuous).conventions.has_helm_marks;
    assert_eq!([Lineage::New, Lineage::Adopted, Lineage::Own].map(has_marks), [true, true, false]);
}

#[test]
fn only_a_release_without_an_operator_records_that_its_uninstall_needs_the_package() {
    assert!(identity(Lineage::New, ReconcileMode::Once).hooks.uninstall_needs_package);
    assert!(!identity(Lineage::New, ReconcileMode::Continuous).hooks.uninstall_needs_package);
}

#[test]
fn without_an_operator_other_input_makes_a_revision_of_the_same_objects() {
    let settings = json!({"a": 1});
    let standing = |version, wanted: Value, is_held_rollback| {
        let recorded = RecordedInput { version, settings: &settings, attachments: Vec::new(), is_held_rollback };
        let released = Some(compared_once(released("same", false), &recorded, &source(), &wanted));
        Standing::of(&comparison::Rendered { digest: "same".to_owned(), released, missing: 0, is_withheld: false })
    };
    assert_eq!(standing("1.0.0", json!({"a": 1}), false), Standing::Unchanged);
    assert_eq!(standing("1.0.0", json!({"a": 2}), false), Standing::Changed);
    assert_eq!(standing("0.9.0", json!({"a": 1}), false), Standing::Changed);
    assert_eq!(standing("1.0.0", json!({"a": 1}), true), Standing::Changed);
}

#[test]
fn a_record_keeps_the_values_that_made_its_objects() {
    let values = |key: &str| Map::from_iter([(key.to_owned(), json!(1))]);
    let kept = |standing, recorded| {
        let mut planned = ReleaseIdentity::new("web".to_owned());
        planned.chart_values = values("planned");
        kept_identity(standing, planned, recorded, None, &Intent::default()).map(|it| it.chart_values)
    };
    assert_eq!(kept(Standing::Unchanged, values("recorded")), Some(values("recorded")));
    assert_eq!(kept(Standing::Unchanged, Map::new()), Some(values("planned")));
    assert_eq!(kept(Standing::HeldBack, Map::new()), Some(Map::new()));
    assert_eq!(kept(Standing::Changed, values("recorded")), None);
}

#[test]
fn a_rollback_that_holds_keeps_the_request_of_its_own_version() {
    let requesting = |permissions: Value| {
        let mut identity = ReleaseIdentity::new("web".to_owned());
        identity.authority.requested_permissions = serde_json::from_value(permissions).unwrap();
        identity
    };
    let recorded = requesting(json!([{"apiGroups": [""], "kinds": ["Secret"], "verbs": ["watch"]}]));
    let kept = kept_identity(
        Standing::HeldBack,
        requesting(json!([])),
        Map::new(),
        Some(recorded.clone()),
        &Intent::default(),
    );
    assert_eq!(kept.unwrap().authority.requested_permissions, recorded.authority.requested_permissions);
}
