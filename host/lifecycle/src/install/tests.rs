use super::*;

#[test]
fn long_release_names_get_distinct_valid_application_names() {
    assert_eq!(application_name("cert-manager"), "cert-manager");
    let names = ["kube-prometheus-stack-one", "kube-prometheus-stack-two", "a.b", "a-b"].map(application_name);
    assert!(names.iter().all(|name| ApplicationId::new("shop", name).is_ok()), "{names:?}");
    assert_eq!(std::collections::BTreeSet::from_iter(&names).len(), 4);
    assert!(names[0].starts_with("kube-prometheus-s-"), "{names:?}");
}

#[test]
fn a_repository_keeps_what_it_offers_and_gains_the_version() {
    let spec = |charts: Value| json!({"registry": {"repo": "oci://example.com/charts"}, "charts": charts});
    let wanted = spec(json!([{"name": "web", "versions": "2.0.0"}]));
    for (live, expected) in [
        (json!([{"name": "web", "versions": "1.0.0"}]), json!([{"name": "web", "versions": "1.0.0 || 2.0.0"}])),
        (json!([{"name": "web", "versions": ">=1"}]), json!([{"name": "web", "versions": ">=1"}])),
        (json!([{"name": "web"}]), json!([{"name": "web"}])),
        (json!([{"name": "db"}]), json!([{"name": "db"}, {"name": "web", "versions": "2.0.0"}])),
    ] {
        assert_eq!(offering(&spec(live), &wanted), Ok(spec(expected)));
    }
}

#[test]
fn a_repository_that_requires_signatures_is_not_bypassed() {
    let repository = |name: &str, repo: &str, chart: &str, verify: Value| {
        let spec =
            json!({"registry": {"repo": repo}, "charts": [{"name": chart, "versions": "1.0.0"}], "verify": verify});
        json!({"metadata": {"name": name}, "spec": spec})
    };
    let wanted = repository("", "oci://example.com/charts", "web", Value::Null);
    let all = [
        repository("elsewhere", "example.org/charts", "web", json!({})),
        repository("other-chart", "example.com/charts", "db", Value::Null),
        repository("same", "example.com/charts/", "web", Value::Null),
        repository("signed", "example.com/charts", "db", json!({"keys": ["k"]})),
        repository("own", "example.com/charts", "old", Value::Null),
    ];
    let chosen = |count: usize| choose_repository(&all[..count], &wanted["spec"], "own").unwrap();
    let own = |verify: Value| repository("", "example.com/charts", "web", verify)["spec"].clone();
    assert_eq!(chosen(1), None);
    assert_eq!(chosen(2), Some(RepositoryChoice::Own(own(Value::Null))));
    assert_eq!(chosen(3), Some(RepositoryChoice::Shared(&all[2])));
    let mut signed = own(json!({"keys": ["k"]}));
    assert_eq!(chosen(4), Some(RepositoryChoice::Own(signed.clone())));
    signed["charts"] = json!([all[4]["spec"]["charts"][0], signed["charts"][0]]);
    assert_eq!(chosen(5), Some(RepositoryChoice::Own(signed)));
}

#[test]
fn only_the_status_of_the_current_generation_counts() {
    let application = |observed: i64, conditions: &[[&str; 3]]| {
        let conditions =
            conditions.iter().map(|[kind, status, reason]| json!({"type": kind, "status": status, "reason": reason}));
        json!({"metadata": {"generation": 2}, "status": {"observedGeneration": observed, "conditions": Vec::from_iter(conditions)}})
    };
    let (applied, failed) = (["ConfigurationApplied", "True", ""], ["Stalled", "True", "HookFailed"]);
    let unready = ["DependenciesReady", "False", "DependencyNotReady"];
    for (observed, conditions, expected) in [
        (1, &[applied][..], Progress::Working),
        (1, &[failed], Progress::Working),
        (2, &[applied], Progress::Applied),
        (2, &[applied, ["Reconciling", "True", "ApplyingManifests"]], Progress::Working),
        (2, &[applied, ["Stalled", "True", "Degraded"]], Progress::Applied),
        (2, &[applied, unready, ["Reconciling", "True", "DependencyNotReady"]], Progress::Working),
        (2, &[applied, unready], Progress::Applied),
        (2, &[failed], Progress::Stalled("HookFailed")),
        (2, &[["ConfigurationApplied", "False", "RolledBack"]], Progress::Stalled("RolledBack")),
    ] {
        assert_eq!(Progress::of(&application(observed, conditions)), expected, "{conditions:?}");
    }
}

#[test]
fn a_policy_that_keeps_the_release_is_refused_once_the_uninstall_has_begun() {
    let check = |policy: &str, step: Option<&str>| {
        check_deletion_policy(&json!({"spec": {"deletionPolicy": policy}, "status": {"deletionStep": step}}))
    };
    for step in ["BeforeHooks", "Uninstall", "AfterHooks", "Purge"] {
        assert_eq!(check("Orphan", Some(step)).unwrap_err().reason, Code::ReleaseInProgress);
        assert!(check("Delete", Some(step)).is_ok());
    }
    assert!(check("Orphan", None).is_ok());
    assert!(check("Orphan", Some("Finalize")).is_ok());
}
