use super::*;

fn named(text: &str) -> ApplicationRef {
    let (namespace, name) = text.split_once('/').unwrap();
    ApplicationRef { namespace: namespace.to_owned(), name: name.to_owned() }
}

/// Evaluates the first of these Applications: name, whether it is ready, its dependencies, and its granted namespaces.
fn messages(watched: Option<&str>, all: &[(&str, bool, &str, &str)]) -> Vec<String> {
    let find = |wanted: &ApplicationRef| {
        all.iter().find(|it| named(it.0) == *wanted).map(|(_, is_ready, depends_on, granted)| DependencyNode {
            is_ready: *is_ready,
            depends_on: depends_on.split_whitespace().map(named).collect(),
            granted_namespaces: granted.split_whitespace().map(str::to_owned).collect(),
        })
    };
    let own = named(all[0].0);
    let states = evaluate(&own, &find(&own).unwrap(), watched, find);
    states.iter().map(|it| it.failure().map(|it| it.message).unwrap_or_default()).collect()
}

#[test]
fn each_dependency_has_its_own_state() {
    let all = [("a/web", false, "a/db a/cache a/typo", ""), ("a/db", true, "", ""), ("a/cache", false, "", "")];
    assert_eq!(messages(None, &all), ["", "dependency a/cache is not ready", "dependency a/typo does not exist"]);
}

#[test]
fn another_namespace_is_looked_at_only_with_a_grant() {
    let denied = ["dependency ops/db is in a namespace that the grant does not cover"];
    let web = ("a/web", false, "ops/db", "other");
    assert_eq!(messages(None, &[web]), denied);
    assert_eq!(messages(None, &[web, ("ops/db", true, "", "")]), denied);
    assert_eq!(messages(None, &[web, ("ops/db", false, "a/web", "*")]), denied);
    let granted = [("a/web", false, "ops/db", "o*"), ("ops/db", true, "", "")];
    assert_eq!(messages(None, &granted), [""]);
    assert_eq!(messages(Some("a"), &granted), ["dependency ops/db is in a namespace that the operator does not watch"]);
}

#[test]
fn a_cycle_is_reported_with_the_path_that_the_dependent_may_see() {
    assert_eq!(messages(None, &[("a/web", true, "a/web", "")]), ["dependency cycle: a/web -> a/web"]);
    let mut all = [("a/web", true, "b/db", "b"), ("b/db", true, "c/disk", "c"), ("c/disk", true, "a/web", "a")];
    assert_eq!(messages(None, &all), ["dependency cycle: a/web -> b/db -> (hidden) -> a/web"]);
    all[2].3 = "";
    assert_eq!(messages(None, &all), [""], "an entry without a grant closes no cycle");
    let beside = [("a/web", false, "a/x", ""), ("a/x", false, "a/y", ""), ("a/y", false, "a/x", "")];
    assert_eq!(messages(None, &beside), ["dependency a/x is not ready"]);
}
