//! The configuration, and which check it selects.

use barbless_health::Verdict::{Degraded, Healthy, Progressing, Unknown};
use barbless_health::{Checks, ConfigError, Configuration, Health, Language, Luau, cases, manifests};
use serde_json::{Value, json};

use crate::scripts::PATIENT;

fn saying(text: &str) -> String {
    format!("return {{status = 'Healthy', message = [==[{text}]==]}}")
}

/// Each script of the directory says its folder.
fn compiled(data: &Value, folders: &[&str]) -> Result<Checks, ConfigError> {
    let mut configuration = Configuration::from_config_map(&json!({"kind": "ConfigMap", "data": data}))?;
    for folder in folders {
        configuration.add_file(folder, Language::Lua, saying(&format!("dir {folder}")))?;
    }
    let luau = Luau::default();
    Checks::compile(configuration, |_| &luau)
}

/// `resource.customizations` in which each script says its key.
fn map(keys: &[&str]) -> Value {
    let entries: Value = keys.iter().map(|key| (*key, json!({"health.lua": saying(key)}))).collect();
    json!({"resource.customizations": entries.to_string()})
}

fn object(key: &str) -> Value {
    let (version, kind) =
        key.split_once('/').map_or(("v1".to_owned(), key), |(group, kind)| (format!("{group}/v1"), kind));
    json!({"apiVersion": version, "kind": kind, "metadata": {"generation": 2}, "spec": {"paused": true}})
}

fn message(checks: &Checks, object: &Value) -> Option<String> {
    checks.assess(object, 0, PATIENT).map(|health| health.message)
}

#[test]
fn checks_are_tried_in_the_order_of_precedence() {
    let keys = ["apps/Deployment", "apps/Dep*", "*/*"];
    let folders = ["apps/Deployment", "_/_", "apps/_"];
    let mut deployment = object("apps/Deployment");
    let winner = |keys, folders, object: &Value| message(&compiled(&map(keys), folders).unwrap(), object).unwrap();
    for first in 0..3 {
        assert_eq!(winner(&keys[first..], &folders[..], &deployment), keys[first]);
        assert_eq!(winner(&[], &folders[first..], &deployment), format!("dir {}", folders[first]));
    }
    assert_eq!(winner(&[], &[], &deployment), "Deployment is paused");
    deployment["metadata"]["deletionTimestamp"] = json!("2026-01-01T00:00:00Z");
    assert_eq!(winner(&keys, &folders, &deployment), "Pending deletion");
}

#[test]
fn an_empty_status_decides_and_an_entry_without_a_script_does_not() {
    let judged = |data| message(&compiled(&data, &[]).unwrap(), &object("apps/Deployment"));
    assert_eq!(judged(json!({"resource.customizations.health.all": "return {}"})), None);
    let others = json!({
        "url": "https://argo.example.com",
        "resource.customizations": "'*/*': {actions: a}",
        "resource.customizations.ignoreDifferences.all": "a",
        "resource.customizations.useOpenLibs.apps_Deployment": true,
    });
    assert_eq!(judged(others).unwrap(), "Deployment is paused");
}

#[test]
fn split_keys_override_the_map_field_by_field() {
    let probe = "return {status = 'Healthy', message = type(string)}";
    let data = json!({
        "resource.customizations": json!({
            "a.io/A": {"health.lua": "error()", "health.lua.useOpenLibs": true},
            "a.io/B": {"health.lua": probe},
        }).to_string(),
        "resource.customizations.health.a.io_A": probe,
        "resource.customizations.useOpenLibs.a.io_B": "1",
        "resource.customizations.health.Secret": probe,
    });
    let checks = compiled(&data, &[]).unwrap();
    let found = ["a.io/A", "a.io/B", "Secret"].map(|key| message(&checks, &object(key)).unwrap());
    assert_eq!(found, ["table", "table", "nil"]);
}

#[test]
fn wildcards_are_doublestar_by_the_manual_and_gobwas_by_the_code() {
    for (pattern, key, expected) in [
        ("*.aws.io/*", "ec2.aws.io/Instance", [true, true]),
        ("*.aws.io/*", "ec2-aws.io/Instance", [false, false]),
        ("*.aws*", "ec2.aws.io/Instance", [false, true]),
        ("*", "a.io/A", [false, true]),
        ("*", "Secret", [true, true]),
        ("**", "a.io/A", [true, true]),
        ("**/Secret", "Secret", [true, false]),
        ("*/*", "Secret", [false, false]),
        ("{a,b}.io/[A-D]?", "b.io/Cx", [true, true]),
        ("a.io/[!A]*", "a.io/Ab", [false, false]),
        ("a.io/\\*", "a.io/A", [false, false]),
        ("a.io/a*", "a.io/A", [false, false]),
    ] {
        let found = ["documented", "argo-cd"].map(|compatibility| {
            let mut data = map(&[pattern]);
            data["compatibility"] = json!(compatibility);
            compiled(&data, &[]).unwrap().covers(&object(key))
        });
        assert_eq!(found, expected, "{pattern} and {key}");
    }
    assert!(!compiled(&json!({"compatibility": "argo-cd"}), &["_"]).unwrap().covers(&object("a.io/A")));
}

#[test]
fn a_bad_configuration_names_its_key() {
    for (key, value, expected) in [
        ("resource.customizations.health.a_b_C", "return", "more than one _"),
        ("resource.customizations.health.*_C", "return", "cannot have wildcards"),
        ("resource.customizations.helth.a_C", "return", "helth is unknown"),
        ("resource.customizations.useOpenLibs.a_C", "maybe", "maybe"),
        ("resource.customizations.health.a_C", "\nif then", "line 2"),
        ("resource.customizations.health.a_C", "goto out", "goto is supported only"),
        ("resource.customizations", "*.io/*: {}", "alias"),
        ("resource.customizations", "a/C: return", "must be a map"),
        ("resource.customizations", "'a/[C': {health.lua: return}", "malformed"),
        ("resource.customizations", "a/C: {health.lua: a, health.cel: b}", "both"),
        ("compatibility", "flux", "neither"),
    ] {
        let error = compiled(&json!({key: value}), &[]).unwrap_err();
        assert!(error.place.starts_with(key) && error.message.contains(expected), "{value}: {error}");
    }
}

#[test]
fn kstatus_judges_custom_resources_that_follow_it_if_it_is_enabled() {
    let checks = compiled(&json!({"kstatus": "true"}), &[]).unwrap();
    let is = |kind: &str, status: &str| json!({"type": kind, "status": status});
    for (status, expected) in [
        (json!(null), None),
        (json!({"conditions": [is("Other", "False")]}), None),
        (json!({"observedGeneration": 2}), Some(Healthy)),
        (json!({"observedGeneration": 1, "conditions": [is("Stalled", "True")]}), Some(Progressing)),
        (json!({"conditions": [{"type": "Ready", "status": "True", "observedGeneration": 1}]}), Some(Progressing)),
        (json!({"conditions": [is("Ready", "True")]}), Some(Healthy)),
        (json!({"conditions": [is("Ready", "False")]}), Some(Progressing)),
        (json!({"conditions": [is("Ready", "True"), is("Reconciling", "True")]}), Some(Progressing)),
        (json!({"conditions": [is("Ready", "False"), is("Stalled", "True")]}), Some(Degraded)),
        (json!({"conditions": [is("Stalled", "False")]}), Some(Healthy)),
        (json!({"conditions": 1}), Some(Unknown)),
    ] {
        let mut resource = object("a.io/A");
        resource["status"] = status;
        assert_eq!(checks.assess(&resource, 0, PATIENT).map(|health| health.status), expected, "{resource}");
        assert_eq!(Checks::default().assess(&resource, 0, PATIENT), None);
    }
    let kinds = ["gateway.networking.k8s.io/Gateway", "rbac.authorization.k8s.io/Role", "Secret"];
    assert_eq!(kinds.map(|key| checks.covers(&object(key))), [true, false, false]);
}

#[test]
fn test_files_are_read_as_leniently_as_go_reads_them() {
    let read = cases("tests:\n- inputpath: a.yaml\n  HealthStatus: {status: Healthy}\n- inputPath: b.yaml").unwrap();
    assert_eq!((read[0].input_path.as_str(), &read[0].expected), ("a.yaml", &Some(Health::new(Healthy, ""))));
    assert_eq!(read[1].expected, None);
    assert_eq!(cases("tests: [{}]").unwrap_err(), "tests[0]: inputPath is missing");
    let text = "---\n---\na: {b: 1}\na: {c: 'True'}\n---\nd: 2026-01-01T00:00:00Z";
    assert_eq!(manifests(text).unwrap(), [json!({"a": {"c": "True"}}), json!({"d": "2026-01-01T00:00:00Z"})]);
}
