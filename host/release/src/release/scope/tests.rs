use serde_json::json;

use super::*;
use crate::release::{self, PlanInput, ReleaseAction, Rendered};
use barbless_package::grant::Scope;
use barbless_package::identity::ApplicationId;

fn secret(data: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db", "namespace": "shop"}, "stringData": data})
}

fn object() -> ObjectRef {
    ObjectRef::of(&secret(&json!({}))).unwrap()
}

fn shown() -> PlanScope {
    PlanScope {
        release: "shop/web".to_owned(),
        applied_by: ReleaseOwner::CommandLine,
        base: Some(BaseRevision {
            number: 3,
            is_deployed: true,
            first_deployed: None,
            owner: ReleaseOwner::CommandLine,
        }),
        inputs: InputDigests { secrets: Some("keyed".to_owned()), ..InputDigests::default() },
        permissions: ["watch Secrets".to_owned()].into(),
        writes: [GuardedWrite::PruneRevision { revision: 1 }].into(),
        changes: None,
    }
}

#[test]
fn each_difference_is_named() {
    type Edit = fn(&mut PlanScope);
    let cases: [(Edit, &str); 15] = [
        (|it| it.release = "shop/db".to_owned(), "it is the plan of shop/web"),
        (
            |it| it.applied_by = ReleaseOwner::Operator,
            "it was made for the command line, and the operator would apply it",
        ),
        (|it| it.base = None, "the release was uninstalled"),
        (|it| it.base.as_mut().unwrap().number = 4, "it starts from revision 3, and the release has revision 4"),
        (|it| it.base.as_mut().unwrap().is_deployed = false, "the status of revision 3 has changed"),
        (|it| it.base.as_mut().unwrap().owner = ReleaseOwner::Helm, "the release now belongs to Helm"),
        (|it| it.base.as_mut().unwrap().first_deployed = Some("later".to_owned()), "the release was installed again"),
        (|it| it.inputs.package.push('x'), "the files of the package differ"),
        (|it| it.inputs.attachments.push('x'), "the attachments differ"),
        (|it| it.inputs.values.push('x'), "the values differ"),
        (
            |it| it.inputs.options.push('x'),
            "--no-hooks, --force-conflicts, the annotations, the CRD policy or the history limit differ",
        ),
        (
            |it| it.inputs.secrets = Some("other".to_owned()),
            "a secret value differs, or the plan was made in another cluster",
        ),
        (|it| it.inputs.secrets = None, "its secret values cannot be compared, because the namespace cannot be read"),
        (|it| it.permissions = ["create Roles".to_owned()].into(), "it would also allow: create Roles"),
        (
            |it| it.writes = [GuardedWrite::PruneRevision { revision: 2 }].into(),
            "it would also delete revision 2 from the history",
        ),
    ];
    for (edit, difference) in cases {
        let mut current = shown();
        edit(&mut current);
        assert_eq!(shown().covers(&current), Err(outdated(&[difference.to_owned()])));
    }
}

#[test]
fn a_plan_may_do_less_than_was_shown() {
    let current = PlanScope { permissions: BTreeSet::new(), writes: BTreeSet::new(), ..shown() };
    assert_eq!(shown().covers(&current), Ok(()));
}

#[test]
fn only_a_release_with_a_revision_has_something_to_lose() {
    let writes = [GuardedWrite::Delete { object: object() }].into();
    assert_eq!(shown().allows(&writes).unwrap_err().reason, Code::PlanOutdated.as_str());
    assert_eq!(PlanScope { base: None, ..shown() }.allows(&writes), Ok(()));
}

#[test]
fn a_hook_is_bound_only_where_the_plan_has_run_it() {
    let after_helm = Trigger::Lifecycle(Stage::AfterHelm);
    let before_delete = Trigger::Lifecycle(Stage::BeforeDeleteHelm);
    let upgrade = PlanScope { writes: [GuardedWrite::without_preview("late", &after_helm)].into(), ..shown() };
    assert!(upgrade.shows_hook("other", &after_helm));
    assert!(upgrade.shows_hook("late", &Trigger::Lifecycle(Stage::BeforeHelm)));
    assert!(!upgrade.shows_hook("late", &after_helm));
    assert!(!upgrade.shows_hook("other", &before_delete));

    let uninstall = PlanScope { inputs: InputDigests::default(), ..shown() };
    assert!(uninstall.shows_hook("other", &before_delete));
    assert!(!uninstall.shows_hook("other", &after_helm));
}

#[test]
fn replaced_and_removed_keys_change_and_new_and_empty_ones_do_not() {
    let before = secret(&json!({"same": "a", "replaced": "b", "removed": "c", "empty": ""}));
    let after = secret(&json!({"same": "a", "replaced": "x", "empty": "y", "new": "z"}));
    let input = PlanInput {
        application: &ApplicationId::new("shop", "web").unwrap(),
        package: "shop",
        action: ReleaseAction::Upgrade,
        rendered: vec![Rendered { object: after, source: "all.yaml".into() }],
        definitions: Vec::new(),
        previous: &[],
        maintenance: false,
        skip_hooks: false,
    };
    let plan = release::plan(input, |_| Some(Scope::Namespaced), |_| false).unwrap();
    let expected =
        ["removed", "replaced"].map(|key| GuardedWrite::ChangeSecretKey { object: object(), key: key.to_owned() });
    assert_eq!(secret_changes(&plan, [(&object(), &before)]), expected.into());
}

#[test]
fn only_shown_revisions_and_the_own_failed_attempts_are_pruned() {
    let base = BaseRevision { number: 3, is_deployed: true, first_deployed: None, owner: ReleaseOwner::Operator };
    let scope = PlanScope {
        release: "shop/db".to_owned(),
        applied_by: ReleaseOwner::Operator,
        base: Some(base),
        inputs: InputDigests::default(),
        permissions: BTreeSet::new(),
        writes: [GuardedWrite::PruneRevision { revision: 1 }].into(),
        changes: None,
    };
    let allows = |number, status| scope.allows_pruning(&RevisionObjects { number, status, objects: Vec::new() });
    assert!(allows(1, ReleaseStatus::Superseded) && allows(4, ReleaseStatus::Failed));
    assert!(!allows(2, ReleaseStatus::Failed) && !allows(4, ReleaseStatus::Superseded));
}
