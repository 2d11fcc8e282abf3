//! `spec.release`, and manifests that Helm accepts.

use super::*;
use crate::release::spec::{CRD_POLICY_ANNOTATION, CrdPolicy, ReleaseSpec};

fn planned(options: PlanOptions, objects: Vec<Value>, crds: Vec<Value>, previous: &[InventoryItem]) -> Plan {
    let application = app();
    let definitions = crds.into_iter().map(|object| Rendered { object, source: "crds/a.yaml".to_owned() }).collect();
    let input = PlanInput { definitions, ..input(&application, objects, previous) };
    plan_with(input, options, scope_of, |_| true).expect("a plan")
}

#[test]
fn custom_resources_that_an_own_webhook_names_wait_for_the_workloads() {
    let mut webhook = object("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "webhook");
    webhook["webhooks"] = json!([{"rules": [
        {"apiGroups": ["example.org", ""], "resources": ["policies", "secrets", "certificaterequests"]},
        {"apiGroups": ["*"], "resources": ["*"]},
    ]}]);
    let objects = vec![
        webhook,
        object("example.org/v1", "Policy", "policy"),
        object("example.org/v1", "Certificate", "certificate"),
        object("apps/v1", "Deployment", "web"),
        object("v1", "Secret", "secret"),
    ];
    let expected =
        ["secret", "secret? web", "web? certificate", "certificate? webhook", "webhook?", "policy", "policy?"];
    assert_eq!(shown(&plan_of(objects, &[]).expect("a plan")), expected);
}

#[test]
fn without_waiting_only_crds_hooks_and_declared_dependencies_are_awaited() {
    let objects = vec![
        definition_of("mysteries", "example.org", "Mystery"),
        object("example.org/v1", "Mystery", "custom"),
        object("apps/v1", "StatefulSet", "db"),
        object("apps/v1", "Deployment", "web"),
        annotated(
            object("apps/v1", "Deployment", "worker"),
            json!({"werf.io/deploy-dependency-a": "state=ready,name=db"}),
        ),
        annotated(object("batch/v1", "Job", "migrate"), json!({"helm.sh/hook": "post-install"})),
    ];
    let options = PlanOptions::of(&ReleaseSpec { skips_waiting: true, ..ReleaseSpec::default() });
    let plan = planned(options, objects, Vec::new(), &[item("v1", "ConfigMap", "old", false)]);
    let needed: BTreeSet<StepId> = plan.steps.iter().flat_map(|it| it.after.clone()).collect();
    let waits = plan.steps.iter().filter(|it| {
        matches!(it.work, Work::Ready { .. } | Work::HookEnd { .. } | Work::Gone { .. })
            && (it.blocking || needed.contains(&it.id))
    });
    let names = Vec::from_iter(waits.filter_map(|it| plan.target_of(it)).map(|it| it.name.as_str()));
    assert_eq!(names, ["mysteries.example.org", "db", "migrate"]);
}

#[test]
fn other_objects_of_crds_follow_the_crds_and_are_only_created() {
    let forged = json!({CRD_POLICY_ANNOTATION: "Replace"});
    let crds = vec![
        annotated(object("example.org/v1", "Mystery", "m"), forged.clone()),
        annotated(definition_of("mysteries", "example.org", "Mystery"), forged),
    ];
    let plan = planned(PlanOptions::default(), Vec::new(), crds, &[]);
    assert_eq!(shown(&plan), ["define mysteries.example.org", "define mysteries.example.org?", "define m"]);
    let policies = Vec::from_iter(plan.definitions.iter().map(|it| crate::release::spec::crd_policy(&it.object)));
    assert_eq!(policies, [None, Some(CrdPolicy::Create)]);
    assert!(plan.inventory().is_empty());
}

#[test]
fn a_test_hook_refuses_no_release() {
    let test = |object| annotated(object, json!({"helm.sh/hook": "test"}));
    let objects = vec![
        test(object("example.org/v1", "Mystery", "unserved")),
        test(object("rbac.authorization.k8s.io/v1", "ClusterRole", "ungranted")),
        test(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "x-"}})),
    ];
    let plan = plan_of(objects, &[]).expect("a plan");
    assert_eq!((plan.all_hooks().len(), plan.notes.len()), (2, 1), "{:?}", plan.notes);
    assert!(plan.managed_hooks().is_empty() && plan.written().next().is_none());
}

/// The expected values are what Helm 4.2 leaves on Kubernetes 1.34.
#[test]
fn null_entries_of_maps_keep_their_keys() {
    let pod = |entry: Value, quantity: Value| {
        json!({
            "metadata": {"labels": {"a": entry}, "annotations": {"a": entry}},
            "spec": {"nodeSelector": {"a": entry}, "containers": [{"resources": {"limits": {"cpu": quantity}}}]},
        })
    };
    let (null, empty) = (json!({"a": null}), json!({"a": ""}));
    let cases = [
        ("v1", "Secret", "stringData", null.clone(), empty.clone()),
        ("v1", "ConfigMap", "data", null.clone(), empty.clone()),
        ("v1", "Service", "spec", json!({"selector": null, "type": null}), json!({})),
        ("v1", "Service", "spec", json!({"selector": {"a": null}}), json!({"selector": empty})),
        ("apps/v1", "Deployment", "spec", json!({"selector": {"matchLabels": null}}), json!({"selector": {}})),
        ("v1", "PodTemplate", "template", pod(Value::Null, Value::Null), pod(json!(""), json!("0"))),
        ("example.org/v1", "Widget", "spec", json!({"labels": {"a": null}}), json!({"labels": {}})),
    ];
    for (api_version, kind, field, written, expected) in cases {
        let mut manifest = annotated(object(api_version, kind, "x"), json!({"werf.io/weight": null}));
        manifest[field] = written;
        let applied = |options| planned(options, vec![manifest.clone()], Vec::new(), &[]).objects.remove(0).object;
        let kept = applied(PlanOptions::default());
        assert_eq!((&kept[field], &kept["metadata"]["annotations"]), (&expected, &json!({"werf.io/weight": ""})));
        let dropped = applied(PlanOptions { drops_empty_values: true, ..PlanOptions::default() });
        assert_eq!(dropped["metadata"]["annotations"], json!({}));
    }
}

#[test]
fn a_timeout_out_of_range_is_ignored_with_a_warning() {
    for (timeout, seconds) in [("1m30s", Some(90)), ("0s", None), ("99999999h", None)] {
        let release = json!({"timeout": timeout});
        let release: barbless_api::crd::ReleaseSettings = serde_json::from_value(release).unwrap();
        assert_eq!(ReleaseSpec::from(&release).timeout.map(|it| it.as_secs()), seconds);
        assert_eq!(ReleaseSpec::refusal(&release).is_some(), seconds.is_none());
    }
}
