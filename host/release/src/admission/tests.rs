use semver::Version;
use serde_json::json;

use super::*;
use barbless_package::package::PackageSource;

const SCHEMA: &str = "
type: object
properties:
  zone: {type: string, default: a, x-deckhouse-immutable: true}
  password: {type: string, minLength: 12}
  size:
    type: integer
    x-deckhouse-validations: [{expression: self >= oldSelf, message: cannot shrink}]
";

fn package(requirements: &str) -> Package {
    let manifest = format!(
        "{{type: Application, name: shop, version: 1.0.0, stage: Preview, descriptions: {{en: x}}, requirements: {requirements}}}"
    );
    Package::load(PackageSource::new().with("package.yaml", &manifest).with("openapi/settings.yaml", SCHEMA)).unwrap()
}

fn facts(requirements: &str) -> Facts {
    let platform = Platform { kubernetes_version: Some(Version::new(1, 30, 0)), ..Platform::default() };
    Facts { package: Ok(package(requirements)), platform, neighbours: Vec::new(), removing: false }
}

fn application(patch: &Value) -> Value {
    let mut object = json!({"metadata": {"namespace": "n", "name": "a"}, "spec": {"packageName": "shop", "packageVersion": "v1.0.0"}});
    barbless_package::json::merge(&mut object, patch);
    object
}

fn update(old: &Value, new: &Value) -> Review {
    Review { old: Some(application(old)), new: application(new) }
}

fn fields(decision: &Decision) -> Vec<&str> {
    decision.violations.iter().map(|it| it.field.as_str()).collect()
}

#[test]
fn all_violations_are_reported_together_and_without_values() {
    let new = application(
        &json!({"metadata": {"name": "a".repeat(25)}, "spec": {"settings": {"password": "hunter2", "sise": 1}}}),
    );
    let facts =
        Facts { removing: true, ..facts("{kubernetes: {constraint: '>= 1.31'}, modules: {mandatory: [{name: db}]}}") };
    let decision = Review { new, old: None }.decide(&facts);
    let reasons: Vec<_> = decision.violations.iter().map(|it| it.failure.reason.as_str()).collect();
    assert_eq!(
        reasons,
        ["BadName", "RemovalInProgress", "SchemaViolated", "UnknownKey", "KubernetesVersionUnmet", "ModuleNotEnabled"]
    );
    let message = decision.message();
    assert!(
        message.contains("Kubernetes: required >= 1.31, found 1.30.0") && message.contains("did you mean 'size'?"),
        "{message}"
    );
    assert!(!message.contains("hunter2") && decision.settings.is_none(), "{message}");
}

#[test]
fn only_a_change_of_version_or_settings_is_checked() {
    for (change, checked) in [
        (json!({"metadata": {"finalizers": ["x"], "annotations": {"a": "b"}}}), false),
        (json!({"spec": {"maintenance": "NoResourceReconciliation"}}), false),
        (json!({"spec": {"settings": {}, "packageVersion": "1.0.0", "packageRepositoryName": "local"}}), false),
        (json!({"spec": {"settings": {"size": 1}}}), true),
        (json!({"spec": {"packageVersion": "v2.0.0"}}), true),
        (json!({"metadata": {"deletionTimestamp": "forged"}, "spec": {"packageName": "other"}}), true),
    ] {
        assert_eq!(update(&json!({}), &change).triage(), (!checked).then(Decision::default), "{change}");
    }
    let deleting = json!({"metadata": {"deletionTimestamp": "2030-01-01T00:00:00Z"}});
    assert_eq!(update(&deleting, &json!({})).triage(), Some(Decision::default()));
    let changed = update(&deleting, &json!({"spec": {"packageVersion": "nonsense"}})).triage().unwrap();
    assert_eq!((changed.violations.len(), changed.warnings.len()), (0, 1));
    assert_eq!(Review { new: application(&deleting), old: None }.triage(), None);
}

#[test]
fn frozen_fields_hold_across_versions_and_transition_rules_within_one() {
    let applied = |version: &str| json!({"status": {"currentVersion": {"version": version}, "lastAppliedConfiguration": {"zone": "b", "size": 5}}});
    for (old, settings, expected) in [
        (applied("1.0.0"), json!({"zone": "b", "size": 6}), &[][..]),
        (applied("1.0.0"), json!({"zone": "c", "size": 4}), &["spec.settings.size", "spec.settings.zone"]),
        (applied("1.0.0"), json!({"size": 5}), &["spec.settings.zone"]),
        (applied("0.9.0"), json!({"zone": "c", "size": 4}), &["spec.settings.zone"]),
        (json!({}), json!({"zone": "a"}), &[]),
        (json!({}), json!({"zone": "c"}), &["spec.settings.zone"]),
        (json!({"spec": {"packageVersion": "0.9.0"}}), json!({"zone": "c"}), &[]),
    ] {
        let decision = update(&old, &json!({"spec": {"settings": settings}})).decide(&facts("{}"));
        assert_eq!(fields(&decision), expected, "{old} {settings}");
    }
}

#[test]
fn settings_get_their_defaults_and_need_a_schema() {
    let review = Review { new: application(&json!({"spec": {"settings": {"size": 1}}})), old: None };
    assert_eq!(review.decide(&facts("{}")).settings, Some(json!({"size": 1, "zone": "a"})));
    let bare = Facts { package: Ok(Package { settings_schema: None, ..package("{}") }), ..facts("{}") };
    assert_eq!(review.decide(&bare).violations[0].failure.reason, "SettingsWithoutSchema");
}

#[test]
fn a_cycle_is_one_only_without_a_way_out() {
    let needs = |name: &str| format!("{{modules: {{mandatory: [{{name: {name}}}]}}}}");
    let either = || "{modules: {anyOf: [{name: g, modules: [{name: shop}, {name: cache}]}]}}".to_owned();
    let nothing = || "{}".to_owned();
    for (neighbours, module, expected) in [
        (vec![("db", needs("cache")), ("cache", needs("shop"))], "x", "shop db cache shop"),
        (vec![("db", needs("cache")), ("cache", needs("shop"))], "cache", ""),
        (vec![("db", needs("cache")), ("cache", needs("db"))], "x", ""),
        (vec![("db", either())], "x", "shop db shop"),
        (vec![("db", either()), ("cache", nothing())], "x", ""),
        (vec![("db", needs("shop")), ("shop", nothing())], "x", ""),
        (vec![("db", "{modules: {conditional: [{name: shop, constraint: '1'}]}}".to_owned())], "x", ""),
    ] {
        let mut facts = facts("{}");
        facts.platform.modules.insert(module.to_owned(), Version::new(1, 0, 0));
        facts.neighbours =
            neighbours.iter().map(|(name, it)| ((*name).to_owned(), package(it).manifest.requirements)).collect();
        let own = package(&needs("db")).manifest.requirements;
        assert_eq!(cycle("shop", &own, &facts).unwrap_or_default().join(" "), expected, "{neighbours:?}");
    }
}

#[test]
fn a_request_that_starts_or_changes_an_adoption_needs_access_to_the_release() {
    let with = |annotations: Value| json!({"metadata": {"annotations": annotations}});
    let and = |base: &Value, more: Value| {
        let mut all = base.clone();
        barbless_package::json::merge(&mut all, &more);
        all
    };
    let (none, pending) = (json!({}), with(json!({TAKE_OVER: "true"})));
    let adopted = and(&pending, json!({"status": {"currentVersion": {"version": "1.0.0"}}}));
    let deleted = json!({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}});
    let upgrade = json!({"spec": {"packageVersion": "2.0.0"}});
    let allow = with(json!({TAKE_OVER_ALLOW_CHANGES: "true"}));
    for (old, new, expected) in [
        (&none, pending.clone(), Some(TAKE_OVER)),
        (&with(json!({TAKE_OVER: "false"})), pending.clone(), Some(TAKE_OVER)),
        (&deleted, and(&deleted, pending.clone()), Some(TAKE_OVER)),
        (&none, allow.clone(), Some(TAKE_OVER_ALLOW_CHANGES)),
        (&adopted, and(&adopted, allow.clone()), Some(TAKE_OVER_ALLOW_CHANGES)),
        (&pending, and(&pending, upgrade.clone()), Some("spec")),
        (&pending, and(&pending, with(json!({APPROVE_DELETION: "1"}))), Some(APPROVE_DELETION)),
        (&pending, and(&pending, with(json!({FIELD_CONFLICTS: "take"}))), Some(FIELD_CONFLICTS)),
        (&pending, and(&pending, with(json!({barbless_package::request::RETRY: "1"}))), None),
        (&and(&pending, allow), pending.clone(), None),
        (&pending, upgrade.clone(), None),
        (&adopted, and(&adopted, upgrade), None),
        (&none, with(json!({TAKE_OVER: "false"})), None),
    ] {
        let expected =
            expected.map(|it| if it == "spec" { it.to_owned() } else { format!("metadata.annotations[{it}]") });
        assert_eq!(update(old, &new).take_over_change(), expected, "{old} -> {new}");
    }
    assert!(Review { old: None, new: application(&pending) }.take_over_change().is_some());
    assert!(Review { old: None, new: application(&none) }.take_over_change().is_none());
}
