#![expect(clippy::needless_pass_by_value, reason = "the arguments are `json!` literals")]

use serde_json::json;

use super::*;
use crate::configuration::Configuration;

fn shop() -> ApplicationId {
    ApplicationId::new("team", "shop").unwrap()
}

fn object(api_version: &str, kind: &str, spec: Value) -> (ObjectRef, Value) {
    let object =
        json!({"apiVersion": api_version, "kind": kind, "metadata": {"namespace": "team", "name": "x"}, "spec": spec});
    (ObjectRef::of(&object).unwrap(), object)
}

fn deployment(pod: Value) -> (ObjectRef, Value) {
    object("apps/v1", "Deployment", json!({"template": {"spec": pod}}))
}

fn mounting(secret: &str) -> (ObjectRef, Value) {
    deployment(json!({"volumes": [{"name": "v", "secret": {"secretName": secret}}]}))
}

/// The reason of the denial, `reported`, or nothing.
fn verdict(
    config: &str,
    (target, object): &(ObjectRef, Value),
    live: Option<Value>,
    exemptions: &mut Exemptions,
) -> String {
    let configuration = Configuration::parse("c.yaml", &format!("{{kind: OperatorConfiguration, {config}}}")).unwrap();
    let trust = configuration.trust("local", "shop", "team");
    let (policy, grant, needs) = (trust.policy(), trust.grant(&[]), needs_of(target, object));
    let violations =
        Vec::from_iter(needs.iter().filter_map(|it| policy.violation((&shop(), &grant), "x", it, live.as_ref())));
    match policy.decide(&violations, Origin::Manifests, exemptions) {
        Ok(warning) => warning.map(|_| "reported".to_owned()).unwrap_or_default(),
        Err(denial) => denial.reason,
    }
}

fn fresh(config: &str, object: &(ObjectRef, Value), live: Option<Value>) -> String {
    verdict(config, object, live, &mut Exemptions::new("shop"))
}

#[test]
fn a_violation_is_denied_by_default_and_a_grant_lifts_that() {
    let mut shared = object("v1", "ConfigMap", Value::Null);
    shared.1["metadata"]["annotations"] = json!({"werf.io/ownership": "anyone"});
    let (pod, denied, reported) = ("PodSecurityNotGranted", "NotGranted", "reported");
    let permission =
        |group, kind, verb| format!("permissions: [{{apiGroups: ['{group}'], kinds: [{kind}], verbs: [{verb}]}}]");
    for (object, expected, grant) in [
        (deployment(json!({"hostPID": true})), pod, "podSecurity: privileged".to_owned()),
        (shared, denied, permission("", "ConfigMap", "apply")),
        (mounting("theirs"), denied, permission("", "Secret", "use")),
        (deployment(json!({"serviceAccount": "admin"})), denied, permission("", "ServiceAccount", "use")),
        (object("v1", "Service", json!({"externalIPs": ["192.0.2.1"]})), denied, "externalIPs: true".to_owned()),
        (
            object("gateway.networking.k8s.io/v1", "Gateway", json!({})),
            denied,
            permission("gateway.networking.k8s.io", "Gateway", "apply"),
        ),
    ] {
        let found = ["enforcement: enforce", "", "enforcement: audit"].map(|it| fresh(it, &object, Some(json!({}))));
        assert_eq!(found, [expected, expected, reported], "{object:?}");
        let granted = format!("enforcement: enforce, grants: [{{packages: [shop], {grant}}}]");
        assert_eq!(fresh(&granted, &object, Some(json!({}))), "", "{object:?}");
    }
}

#[test]
fn a_grant_can_require_restricted() {
    let config = "grants: [{packages: [shop], podSecurity: restricted}]";
    let plain = deployment(json!({"containers": [{"name": "c"}]}));
    assert_eq!([fresh("", &plain, None), fresh(config, &plain, None)], ["", "PodSecurityNotGranted"]);
    let context = json!({
        "runAsNonRoot": true, "allowPrivilegeEscalation": false, "seccompProfile": {"type": "RuntimeDefault"},
        "capabilities": {"drop": ["ALL"]},
    });
    assert_eq!(fresh(config, &deployment(json!({"containers": [{"securityContext": context}]})), None), "");
}

#[test]
fn a_reference_needs_ownership_consent_or_a_permission() {
    let live = |label: Value, consent: Value| {
        Some(json!({"metadata": {"labels": {INSTANCE_LABEL: label}, "annotations": {USABLE_BY: consent}}}))
    };
    let enforce = "enforcement: enforce";
    let granted = "enforcement: enforce, grants: [{packages: [shop], permissions: [{apiGroups: [''], kinds: [Secret], verbs: [use]}]}]";
    let by_hook = json!({"metadata": {"managedFields": [{"manager": "barbless-hooks-shop"}]}});
    for (config, live, expected) in [
        (enforce, None, "NotGranted"),
        (granted, None, ""),
        (enforce, Some(by_hook), ""),
        (enforce, live(json!("shop"), Value::Null), ""),
        (enforce, live(Value::Null, json!("web, shop")), ""),
        (enforce, live(Value::Null, json!("shop2,module/shop")), "NotGranted"),
        (granted, live(json!("neighbour"), Value::Null), "ForeignObject"),
        (enforce, live(json!("neighbour"), json!("*")), ""),
    ] {
        assert_eq!(fresh(config, &mounting("s"), live.clone()), expected, "{live:?}");
    }
}

#[test]
fn the_remedy_names_who_can_act_and_is_written_for_a_script_if_one_asks() {
    let configuration = Configuration::parse("c.yaml", "{kind: OperatorConfiguration, enforcement: enforce}").unwrap();
    let trust = configuration.trust("local", "shop", "team");
    let (target, object) = mounting("db");
    let needs = needs_of(&target, &object);
    let violation =
        needs.iter().find_map(|it| trust.policy().violation((&shop(), &trust.grant(&[])), "x", it, None)).unwrap();
    let of_package = violation.to_string();
    assert!(of_package.contains("the package's author can add") && of_package.contains("verbs: [use]"), "{of_package}");
    let of_script = violation.of_attachment().to_string();
    assert!(of_script.contains("`requestPermissions`") && of_script.contains(r#"verbs: ["use"]"#), "{of_script}");
    assert!(!of_script.contains("manifest"), "{of_script}");
}

#[test]
fn every_way_to_refer_to_an_object_is_found() {
    let container = json!({"env": [{"valueFrom": {"secretKeyRef": {"name": "env"}}}], "envFrom": [{"secretRef": {"name": "from"}}]});
    let clone = json!({"spec": {"dataSource": {"kind": "PersistentVolumeClaim", "name": "cloned"}}});
    let pod = json!({
        "serviceAccountName": "default", "imagePullSecrets": [{"name": "pull"}], "initContainers": [container],
        "volumes": [
            {"projected": {"sources": [{"secret": {"name": "projected"}}, {"configMap": {"name": "public"}}]}},
            {"csi": {"nodePublishSecretRef": {"name": "csi"}}}, {"rbd": {"secretRef": {"name": "rbd"}}},
            {"persistentVolumeClaim": {"claimName": "claim"}}, {"ephemeral": {"volumeClaimTemplate": clone}},
        ],
    });
    let (target, job) = object("batch/v1", "CronJob", json!({"jobTemplate": {"spec": {"template": {"spec": pod}}}}));
    let needs = needs_of(&target, &job);
    let names = Vec::from_iter(needs.iter().filter_map(Need::subject).map(|it| it.name.as_str()));
    assert_eq!(names, ["claim", "cloned", "csi", "env", "from", "projected", "pull", "rbd"]);
}

#[test]
fn records_and_keys_can_never_be_mounted() {
    let config = "enforcement: audit, grants: [{packages: [shop], permissions: [{apiGroups: [''], kinds: ['*'], verbs: [use]}]}]";
    for name in ["sh.helm.release.v1.web.v1", "sh.helm.release.v1.web.suspended", RECORD_KEY_SECRET] {
        let object = mounting(name);
        let mut legacy = Exemptions::of_legacy(("shop", "1.0.0"), [(&object.0, &object.1)]);
        assert_eq!(verdict(config, &object, None, &mut legacy), "HostObject");
    }
}

#[test]
fn an_installed_release_keeps_what_it_has_and_gains_nothing() {
    let host_path = |path: &str| deployment(json!({"volumes": [{"hostPath": {"path": path}}]}));
    let (logs, root) = (host_path("/var/log"), host_path("/"));
    let mut audited = Exemptions::new("shop");
    verdict("enforcement: audit", &logs, None, &mut audited);
    for mut exemptions in [audited, Exemptions::of_legacy(("shop", "1.0.0"), [(&logs.0, &logs.1)])] {
        assert_eq!(verdict("enforcement: enforce", &logs, None, &mut exemptions), "reported");
        assert_eq!(verdict("enforcement: enforce", &root, None, &mut exemptions), "PodSecurityNotGranted");
        let mut other = Exemptions::new("other");
        other.merge(&exemptions);
        assert_eq!(other, Exemptions::new("other"));
    }
    let mut granted = Exemptions::new("shop");
    verdict("grants: [{packages: [shop], podSecurity: privileged}]", &root, None, &mut granted);
    assert_eq!(verdict("", &root, None, &mut granted), "PodSecurityNotGranted", "the grant was revoked");
}

#[test]
fn only_the_hooks_of_the_legacy_version_can_add_exemptions() {
    let (policy, need) = (Policy::default(), Need::Pod(PodSecurity::Baseline, "hostPID=true".to_owned()));
    let violations = [policy.violation((&shop(), &Grant::none()), "x", &need, None).unwrap()];
    let mut exemptions = Exemptions::of_legacy(("shop", "1.0.0"), []);
    let allowed =
        ["2.0.0", "1.0.0", "2.0.0"].map(|it| policy.decide(&violations, Origin::Hook(it), &mut exemptions).is_ok());
    assert_eq!(allowed, [false, true, true]);
}

#[test]
fn a_change_of_a_pod_spec_is_checked_as_a_whole() {
    let (target, before) =
        deployment(json!({"hostPID": true, "serviceAccountName": "admin", "containers": [{"image": "a"}]}));
    let mut after = before.clone();
    after["spec"]["replicas"] = json!(2);
    assert_eq!(needs_of_change(&target, Some(&before), &after), BTreeSet::new());
    after["spec"]["template"]["spec"]["containers"][0]["image"] = json!("b");
    let needs = needs_of_change(&target, Some(&before), &after);
    assert!(needs.contains(&Need::Pod(PodSecurity::Baseline, "hostPID=true".to_owned())), "{needs:?}");
    assert!(needs.iter().all(|it| it.subject().is_none()), "{needs:?}");
}

#[test]
fn rules_limit_the_packages_of_the_namespaces_that_they_select() {
    let text = "{kind: OperatorConfiguration, allowedPackages: [{namespaces: ['team-*'], packages: [web], repositories: [ours]}, \
        {namespaces: [team-a], packages: [db]}]}";
    let configuration = Configuration::parse("c.yaml", text).unwrap();
    for (repository, package, namespace, is_allowed) in [
        ("ours", "web", "team-b", true),
        ("theirs", "web", "team-b", false),
        ("ours", "db", "team-b", false),
        ("theirs", "db", "team-a", true),
        ("theirs", "any", "other", true),
    ] {
        let policy = configuration.trust(repository, package, namespace).policy();
        assert_eq!(policy.admit(package, false, false).is_ok(), is_allowed, "{repository} {package} {namespace}");
        assert_eq!(policy.admit(package, false, true).unwrap().is_none(), is_allowed);
    }
}

#[test]
fn an_exemption_covers_what_is_installed_and_no_change() {
    let (target, object) = mounting("theirs");
    let need = needs_of(&target, &object).pop_first().unwrap();
    let violations = Vec::from_iter(Policy::default().violation((&shop(), &Grant::with(Vec::new())), "x", &need, None));
    let mut exemptions = Exemptions::new("shop");
    Policy::audit().decide(&violations, Origin::Change, &mut exemptions).unwrap();
    let mut is_allowed = |origin| Policy::default().decide(&violations, origin, &mut exemptions).is_ok();
    assert_eq!([Origin::Manifests, Origin::Hook("1.0.0"), Origin::Change].map(&mut is_allowed), [true, true, false]);
}
