use serde_json::json;

use super::*;
use barbless_package::grant::{Permission, Scope};
use barbless_package::identity::ApplicationId;
use barbless_release::approval::PendingSubject;
use barbless_release::release::{self, PlanInput, RemovalInput, Rendered};

const WRITING: [ReleaseAction; 3] = [ReleaseAction::Install, ReleaseAction::Upgrade, ReleaseAction::Rollback];

fn id() -> ApplicationId {
    ApplicationId::new("shop", "web").unwrap()
}

fn binding(annotations: &Value) -> Value {
    json!({
        "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
        "metadata": {"name": "web", "annotations": annotations},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "web"},
    })
}

fn permissions() -> Vec<Permission> {
    let line = json!({"apiGroups": ["rbac.authorization.k8s.io"], "kinds": ["RoleBinding"], "verbs": ["apply"]});
    vec![serde_json::from_value(line).unwrap()]
}

fn plan(action: ReleaseAction, object: Value) -> Arc<Plan> {
    let input = PlanInput {
        application: &id(),
        package: "shop",
        action,
        rendered: vec![Rendered { object, source: "all.yaml".into() }],
        definitions: Vec::new(),
        previous: &[],
        maintenance: false,
        skip_hooks: false,
    };
    Arc::new(release::plan(input, |_| Some(Scope::Namespaced), |_| false).unwrap())
}

fn removal(installed: &Plan, skip_hooks: bool) -> Arc<Plan> {
    Arc::new(release::plan_removal(&RemovalInput {
        application: &id(),
        package: "shop",
        inventory: &installed.inventory(),
        defined: &Default::default(),
        hooks: &installed.hooks,
        skip_hooks,
    }))
}

fn authority(grant: &Grant) -> Authority<'_> {
    Authority {
        version: "1.0.0",
        grant,
        grants_on_demand: false,
        policy: Policy::default(),
        exemptions: Exemptions::new("shop"),
        approval: None,
        signature: Ok(()),
        attachments: Ok(()),
        confirmed: None,
    }
}

fn verdict(plan: &Arc<Plan>, authority: &Authority<'_>) -> String {
    let data = (DeletionRule::NeedsApproval(1), DataAtRisk::default());
    match admit(Arc::clone(plan), authority, &PlanFindings::default(), data) {
        Ok(_) => "admitted".to_owned(),
        Err(Answer::Failed(failure)) => failure.reason,
        Err(Answer::Refused(failure)) => format!("refused {}", failure.reason),
        Err(other) => panic!("{other:?}"),
    }
}

#[test]
fn every_action_needs_the_grant_the_approval_and_the_signature() {
    let (id, permissions, none) = (id(), permissions(), Grant::none());
    let grant = Grant::with(permissions.clone());
    let request =
        || ApprovalRequest { application: &id, repository: "local", package: "shop", permissions: &permissions };
    let approvals = [request().approval()];
    let with_hook = plan(ReleaseAction::Install, binding(&json!({"helm.sh/hook": "pre-delete"})));
    for plan in WRITING.map(|action| plan(action, binding(&json!({})))).into_iter().chain([removal(&with_hook, false)])
    {
        let prefix = if plan.action == ReleaseAction::Rollback { "refused " } else { "" };
        let approved = Authority { approval: Some((request(), &approvals)), ..authority(&grant) };
        assert_eq!(verdict(&plan, &approved), "admitted");
        assert_eq!(verdict(&plan, &authority(&none)), "NotGranted");
        let revoked = Authority { approval: Some((request(), &[])), ..authority(&grant) };
        assert_eq!(verdict(&plan, &revoked), format!("{prefix}AwaitingApproval"));
        let unsigned = Authority { signature: Err(Failure::new("SignatureInvalid", "no key")), ..authority(&grant) };
        assert_eq!(verdict(&plan, &unsigned), format!("{prefix}SignatureInvalid"));
        let attached = Authority { attachments: Err(Failure::new("AttachmentsDenied", "no")), ..authority(&grant) };
        assert_eq!(verdict(&plan, &attached), format!("{prefix}AttachmentsDenied"));
    }
}

#[test]
fn a_confirmed_plan_admits_only_the_deletions_that_it_has_shown() {
    let grant = Grant::none();
    let removal = removal(&plan(ReleaseAction::Install, binding(&json!({}))), true);
    let mut shown = PlanScope {
        release: "shop/web".to_owned(),
        applied_by: scope::ReleaseOwner::CommandLine,
        base: Some(scope::BaseRevision {
            number: 1,
            is_deployed: true,
            first_deployed: None,
            owner: scope::ReleaseOwner::CommandLine,
        }),
        inputs: scope::InputDigests::default(),
        permissions: BTreeSet::new(),
        writes: BTreeSet::new(),
        changes: None,
    };
    assert_eq!(verdict(&removal, &Authority { confirmed: Some(&shown), ..authority(&grant) }), "PlanOutdated");
    shown.writes.extend(scope::deletions(&removal));
    assert_eq!(verdict(&removal, &Authority { confirmed: Some(&shown), ..authority(&grant) }), "admitted");
}

#[test]
fn an_uninstall_that_runs_no_hook_needs_no_authority() {
    let none = Grant::none();
    let unsigned = Authority { signature: Err(Failure::new("SignatureInvalid", "no key")), ..authority(&none) };
    for (hook, skip_hooks) in [("pre-delete", true), ("pre-install", false)] {
        let installed = plan(ReleaseAction::Install, binding(&json!({"helm.sh/hook": hook})));
        assert_eq!(verdict(&removal(&installed, skip_hooks), &unsigned), "admitted", "{hook}");
    }
}

#[test]
fn an_approval_covers_exactly_the_reviewed_loss() {
    let plan = plan(ReleaseAction::Upgrade, binding(&json!({})));
    let crd = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "a.b.c"}});
    let check = |generation, field: &str, annotation: &str| {
        let narrowed = [(ObjectRef::of(&crd).unwrap(), ("uid".to_owned(), vec![field.to_owned()]))].into();
        let at_risk = DataAtRisk { narrowed, annotation: annotation.to_owned(), ..DataAtRisk::default() };
        check_deletion(&plan, DeletionRule::NeedsApproval(generation), at_risk)
    };
    let Err(Answer::NeedsApproval(pending)) = check(1, "v1: .spec.size", "") else { panic!("it does not wait") };
    assert!(pending.failure.message.contains("would drop v1: .spec.size from"), "{}", pending.failure.message);
    let PendingSubject::Deletion(deletion) = pending.subject else { panic!("not a deletion") };
    assert!(matches!(check(1, "v1: .spec.size", &deletion.id), Ok(DeletionVerdict::Approved { .. })));
    assert!(check(2, "v1: .spec.size", &deletion.id).is_err());
    assert!(check(1, "v1: .spec.replicas", &deletion.id).is_err());
}

#[test]
fn orphans_are_purged_only_by_an_explicit_removal_with_a_trusted_list() {
    let values = json!({"orphanResources": [{"kind": "PersistentVolumeClaim", "version": "v1"}]});
    let kinds = |is_removal_explicit, are_settings_valid| {
        let undertaking =
            if is_removal_explicit { barbless_release::application::Undertaking::Deletion } else { Default::default() };
        let admitted =
            admit_purge(&Intent { undertaking, ..Intent::default() }, &json!({}), &values, are_settings_valid);
        admitted.map(|it| it.map(|it| it.kinds().to_vec())).map_err(|it| it.reason)
    };
    assert_eq!(kinds(true, true), Ok(Some(vec![("PersistentVolumeClaim".to_owned(), "v1".to_owned())])));
    assert_eq!(kinds(false, true), Ok(None));
    assert_eq!(kinds(true, false), Err("SettingsInvalid".to_owned()));
}

#[test]
fn accepted_settings_purge_nothing_if_those_of_the_spec_spare_a_kind() {
    let jobs = json!([{"kind": "Job", "version": "batch/v1"}]);
    let values = json!({"orphanResources": jobs});
    for (settings, is_purged) in [
        (json!({}), true),
        (json!({"orphanResources": jobs}), true),
        (json!({"orphanResources": []}), false),
        (json!({"orphanResources": null}), false),
        (json!({"orphanResources": "Job"}), false),
        (json!({"orphanResources": [{"kind": "Secret", "version": "v1"}]}), false),
    ] {
        let input = barbless_release::application::ApplicationInput::of_version("1.0.0", settings.clone());
        let undertaking = barbless_release::application::Undertaking::Deletion;
        let intent = Intent { input: input.into(), undertaking, ..Intent::default() };
        let admitted = admit_purge(&intent, &values, &values, true).map(|it| it.is_some()).map_err(|it| it.reason);
        assert_eq!(admitted, if is_purged { Ok(true) } else { Err("SettingsInvalid".to_owned()) }, "{settings}");
    }
}

#[test]
fn a_hook_can_add_a_kind_to_those_of_the_settings() {
    let [jobs, secrets] = [json!({"kind": "Job", "version": "batch/v1"}), json!({"kind": "Secret", "version": "v1"})];
    let settings = json!({"orphanResources": [jobs]});
    let input = barbless_release::application::ApplicationInput::of_version("1.0.0", settings.clone());
    let undertaking = barbless_release::application::Undertaking::Deletion;
    let intent = Intent { input: input.into(), undertaking, ..Intent::default() };
    let admitted =
        admit_purge(&intent, &settings, &json!({"orphanResources": [jobs, secrets]}), true).unwrap().unwrap();
    assert_eq!(Vec::from_iter(admitted.kinds().iter().map(|it| it.0.as_str())), ["Job", "Secret"]);
}
