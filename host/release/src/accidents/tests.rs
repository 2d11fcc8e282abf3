use serde_json::json;

use super::*;

fn secret(name: &str, password: &str) -> Value {
    json!({"kind": "Secret", "metadata": {"name": name}, "stringData": {"password": password}})
}

fn config(name: &str, data: &Value) -> Value {
    json!({"kind": "ConfigMap", "metadata": {"name": name, "resourceVersion": data.to_string()}, "data": data})
}

/// A lifecycle in which these versions were written.
fn result(versions: &[Value]) -> LifecycleResult {
    let mut result = LifecycleResult::default();
    versions.iter().for_each(|it| result.note_version(it));
    let last = BTreeMap::from_iter(versions.iter().map(|it| (name_of(it), it.clone())));
    result.note_objects("the change", &Vec::from_iter(last.into_values()));
    result
}

/// What a hook writes with this random text.
fn usual(random: &str) -> Vec<Value> {
    let job = json!({"kind": "Job", "metadata": {"name": format!("backup-{random}"), "uid": random}});
    vec![secret("login", random), config("app", &json!({"url": format!("db://{random}"), "mode": "a"})), job]
}

fn differences(edit: impl FnOnce(&mut Vec<Value>)) -> Vec<String> {
    let mut versions = usual("cccccccc");
    edit(&mut versions);
    result(&versions).differences(&[result(&usual("aaaaaaaa")), result(&usual("bbbbbbbb"))])
}

#[test]
fn other_random_values_and_names_are_no_difference() {
    assert_eq!(differences(|_| {}), [""; 0]);
    assert_eq!(differences(|it| it.push(secret("login", "cccccccc"))), [""; 0]);
    assert_eq!(differences(|it| it.push(secret("sh.helm.release.v1.web.v2", "cccccccc"))), [""; 0]);
}

#[test]
fn a_second_password_is_found_by_its_history_and_by_its_copies() {
    assert_eq!(
        differences(|it| it.insert(0, secret("login", "dddddddd"))),
        ["the key password of Secret/login had 2 values instead of 1"]
    );
    assert_eq!(
        differences(|it| it[0] = secret("login", "dddddddd")),
        ["after the change, ConfigMap/app lacks the value of the key password of Secret/login"]
    );
}

#[test]
fn objects_and_jobs_are_compared_by_name_or_else_by_number() {
    assert_eq!(
        differences(|it| it[1]["data"]["mode"] = "b".into()),
        ["after the change, ConfigMap/app differs in .data.mode"]
    );
    assert_eq!(differences(|it| drop(it.remove(0))), ["after the change, Secret/login is missing"]);
    assert_eq!(
        differences(|it| it.push(config("more", &json!({})))),
        ["after the change, there is also ConfigMap/more"]
    );
    assert_eq!(
        differences(|it| it.extend(usual("dddddddd").pop())),
        [
            "the number of Jobs was 2 instead of 1",
            "after the change, the number of Job objects with generated names is 2 instead of 1"
        ]
    );
}
