use serde_json::json;

use super::*;

#[test]
fn a_password_is_redirected_only_if_it_had_another_source() {
    let imports = |names: &[&str]| {
        let sources = Vec::from_iter(names.iter().map(|it| json!({"secretRef": {"name": it}})));
        json!({"containers": [{"envFrom": sources}]})
    };
    let mounts = |name| json!({"volumes": [{"secret": {"secretName": name}}]});
    let cases = [
        (imports(&["external"]), imports(&["new"]), true),
        (imports(&["external"]), imports(&["external", "new"]), false),
        (imports(&["other"]), imports(&["new"]), false),
        (imports(&["new"]), imports(&["new"]), false),
        (json!({"initContainers": [{"env": [{"name": "LOGIN", "value": "given"}]}]}), imports(&["new"]), true),
        (mounts("external"), mounts("new"), true),
        (mounts("other"), mounts("new"), false),
        (json!({}), mounts("new"), false),
    ];
    let other = json!({"kind": "Secret", "metadata": {"name": "other"}, "data": {"USER": "YQ=="}});
    for (before, after, expected) in cases {
        let [old, new] = [before, after].map(|it| json!({"kind": "Deployment", "spec": {"template": {"spec": it}}}));
        assert_eq!(is_redirected(&[&old, &other], &[&new], "new", "LOGIN"), expected, "{old} to {new}");
    }
}

#[test]
fn a_password_outside_a_secret_is_known_by_its_name() {
    for (field, label, expected) in [
        ("adminPassword", "", true),
        ("DB_PASS", "", true),
        ("app.conf", "password", true),
        ("args", "--token", true),
        ("name", "job-", false),
        ("secret", "", false),
    ] {
        assert_eq!(names_password(field, label), expected, "{field} {label}");
    }
    let object = json!({"spec": {"users": [{"password": "a"}, {"password": ["b", "c"]}], "name": "d"}});
    assert_eq!(field_values(&object, "password"), ["a", "b", "c"]);
}
