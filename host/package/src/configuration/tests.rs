use serde_json::json;

use super::*;

#[test]
fn the_first_rule_that_matches_decides_and_none_means_no_permission() {
    let text = "kind: OperatorConfiguration
grants:
- {packages: [shop], namespaces: [team-*], repositories: [ours], asRequested: true}
- {packages: ['sh*'], interfaces: [log], permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [watch]}]}
";
    let configuration = Configuration::parse("c.yaml", text).unwrap();
    let requested =
        [serde_json::from_value(json!({"apiGroups": [""], "kinds": ["Secret"], "verbs": ["watch"]})).unwrap()];
    let granted = |repository, package, namespace| {
        let grant = configuration.trust(repository, package, namespace).grant(&requested);
        (grant.permissions.iter().map(|it| it.kinds.concat()).collect::<String>(), grant.interfaces.len())
    };
    assert_eq!(
        granted("ours", "shop", "team-a"),
        ("Secret".into(), Interface::ALL.into_iter().filter(|it| it.is_default()).count())
    );
    assert_eq!(granted("theirs", "shop", "team-a"), ("ConfigMap".into(), 2));
    assert_eq!(granted("ours", "shop", "other"), ("ConfigMap".into(), 2));
    assert_eq!(
        granted("ours", "blog", "team-a"),
        (String::new(), Interface::ALL.into_iter().filter(|it| it.is_default()).count())
    );
}

#[test]
fn all_that_is_wrong_is_told_with_its_line() {
    let text = "kind: Other
platform:
  modules:
    db: newest
grants:
- {packages: [a], namespace: [b]}
- {packages: [a], serviceAccount: 'x:y'}
";
    let problems = Configuration::parse("c.yaml", text).unwrap_err();
    let places: Vec<_> = problems.iter().map(|it| (it.line.unwrap(), it.path.as_str())).collect();
    assert_eq!(
        places,
        [(1, "kind"), (4, "platform.modules.db"), (6, "grants[0].namespace"), (7, "grants[1].serviceAccount")]
    );
    assert_eq!(problems[2].hint.as_deref(), Some("did you mean `namespaces`?"));
    assert!(Configuration::parse("c.yaml", "").is_err());
}

#[test]
fn rules_for_packages_and_for_modules_do_not_mix() {
    let parse = |rules: &str| Configuration::parse("c.yaml", &format!("{{kind: {KIND}, grants: [{rules}]}}"));
    let configuration = parse("{packages: [a], asRequested: true}, {modules: [b], asRequested: true}").unwrap();
    assert_eq!(["a", "b"].map(|name| configuration.trust("local", name, "x").as_requested), [true, false]);
    assert_eq!(["a", "b"].map(|name| configuration.trust_in_module(name).as_requested), [false, true]);
    for rule in ["{asRequested: true}", "{modules: [a], packages: [a]}", "{modules: [a], namespaces: [x]}"] {
        assert!(parse(rule).is_err(), "{rule}");
    }
}

#[test]
fn a_grant_wins_over_flags_and_flags_over_the_limits_of_the_file() {
    let text = "kind: OperatorConfiguration
limits: {memory: 100Mi, cpuTime: 1s, hostCalls: 2e+06}
grants:
- {packages: [big], limits: {memory: 1Gi}}
- {modules: [big], limits: {cpuTime: 5s}}
";
    let configuration = Configuration::parse("c.yaml", text).unwrap();
    let limits = |trust: Trust, flags: &LimitOverrides| {
        let limits = trust.limits(flags).apply(Default::default());
        (limits.memory_bytes >> 20, limits.cpu_ms, limits.host_calls)
    };
    let (none, flag) = (LimitOverrides::default(), LimitOverrides::parse("memory", "200Mi").unwrap());
    assert_eq!(limits(configuration.trust("r", "other", "n"), &none), (100, 1000, 2_000_000));
    assert_eq!(limits(configuration.trust("r", "other", "n"), &flag), (200, 1000, 2_000_000));
    assert_eq!(limits(configuration.trust("r", "big", "n"), &flag), (1024, 1000, 2_000_000));
    assert_eq!(limits(configuration.trust_in_module("big"), &none), (100, 5000, 2_000_000));
}

#[test]
fn invalid_limits_are_reported_with_their_lines() {
    let text = "kind: OperatorConfiguration
limits:
  memory: 128
  cpu: 1s
grants:
- packages: [a]
  limits:
    wallTime: [1s]
- {packages: [b], limits: 3}
";
    let problems = Configuration::parse("c.yaml", text).unwrap_err();
    let mut places: Vec<_> = problems.iter().map(|it| (it.line.unwrap(), it.path.as_str())).collect();
    places.sort_unstable();
    let expected = [(3, "limits.memory"), (4, "limits.cpu"), (8, "grants[0].limits.wallTime"), (9, "grants[1].limits")];
    assert_eq!(places, expected);
}

#[test]
fn a_bad_value_in_a_grant_file_is_reported_at_its_key() {
    let document = Document::parse("g.yaml", "asRequested: true\nhttpNetworks: [127.0.0.1]\n").unwrap();
    let problems = Trust::parse(&document).unwrap_err();
    assert_eq!((problems[0].line, problems[0].path.as_str()), (Some(2), "httpNetworks"));
}

#[test]
fn as_approved_stands_alone_and_is_for_applications() {
    let parse = |rule: &str| {
        Configuration::parse("c.yaml", &format!("{{kind: {KIND}, grants: [{{{rule}, asApproved: true}}]}}"))
    };
    assert!(parse("packages: [shop]").unwrap().trust("local", "shop", "web").needs_approval());
    for rule in ["packages: [shop], asRequested: true", "modules: [cni]"] {
        assert!(parse(rule).unwrap_err()[0].message.contains("cannot be combined"), "{rule}");
    }
}
