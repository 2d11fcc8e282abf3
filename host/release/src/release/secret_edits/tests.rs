use super::*;
use barbless_package::identity::ApplicationId;

fn secret(name: &str, data: &Value) -> ReleaseObject {
    let metadata = json!({"name": name, "namespace": "shop"});
    let object = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data});
    ReleaseObject { target: ObjectRef::of(&object).unwrap(), object, source: String::new() }
}

fn login(password: &str) -> ReleaseObject {
    secret("login", &json!({"user": "YXBw", "password": password}))
}

fn data_of(edits: &SecretEdits) -> Vec<Value> {
    edits.secrets().map(|(_, mut it)| it["data"].take()).collect()
}

#[test]
fn only_a_value_that_no_revision_has_written_is_an_edit() {
    let deployed = login("b2xk");
    let attempt = login("dHJ5");
    let mut edits = SecretEdits::default();
    // A later state replaces the edit.
    for (live, expected) in [("bmV3", vec![json!({"password": "bmV3"})]), ("dHJ5", vec![]), ("b2xk", vec![])] {
        edits.observe(&deployed.target, &[&deployed.object, &attempt.object], &login(live).object);
        assert_eq!(data_of(&edits), expected, "{live}");
    }
}

#[test]
fn a_repair_gets_the_edited_keys_and_the_recorded_ones() {
    let deployed = login("b2xk");
    let mut edits = SecretEdits::default();
    edits.observe(
        &deployed.target,
        &[&deployed.object],
        &secret("login", &json!({"password": "bmV3", "x": "eA=="})).object,
    );
    assert_eq!(edits.applied_to(&deployed), Some(login("bmV3").object));
    assert_eq!(edits.applied_to(&secret("other", &json!({"password": "b2xk"}))), None);
}

#[test]
fn an_edit_is_overwritten_only_by_another_value_of_its_key() {
    let deployed = login("b2xk");
    let mut edits = SecretEdits::default();
    edits.observe(&deployed.target, &[&deployed.object], &login("bmV3").object);
    assert_eq!(edits.overwritten_by(&deployed.target, &deployed.object), BTreeSet::from(["password"]));

    let other_user = secret("login", &json!({"user": "eA==", "password": "bmV3"}));
    assert_eq!(edits.overwritten_by(&deployed.target, &other_user.object), BTreeSet::new());
}

#[test]
fn an_edit_is_news_once_also_if_it_is_too_large_to_keep() {
    let deployed = login("b2xk");
    let mut edits = SecretEdits::default();
    for (text, is_news) in [("YWJj", true), ("YWJj", false), ("eHl6", true)] {
        let earlier = edits.clone();
        edits.observe(&deployed.target, &[&deployed.object], &login(&text.repeat(EDITS_BYTES_MAX / 4)).object);
        assert_eq!(edits.has_news_since(&earlier), is_news);
        assert_eq!(data_of(&edits), [json!({})]);
        assert_eq!(Vec::from_iter(edits.not_kept_by(&edits)), [&deployed.target]);
    }
}

#[test]
fn an_edit_outlives_the_revision_that_removes_its_secret_until_the_next_render() {
    use ReleaseAction::{Rollback, Upgrade};
    let deployed = login("b2xk");
    let mut edits = SecretEdits::default();
    edits.observe(&deployed.target, &[&deployed.object], &login("bmV3").object);
    let plan = |action, objects: &[&ReleaseObject], pruned: &[&ReleaseObject]| Plan {
        objects: objects.iter().map(|&it| it.clone()).collect(),
        prune: pruned.iter().map(|it| it.target.clone()).collect(),
        ..Plan::empty(&ApplicationId::new("shop", "web").unwrap(), "db", action)
    };
    for (plan, stays) in [
        (plan(Upgrade, &[&deployed], &[]), false),
        (plan(Upgrade, &[], &[&deployed]), true),
        (plan(Upgrade, &[], &[]), false),
        (plan(Rollback, &[], &[]), true),
        (plan(Rollback, &[&deployed], &[]), false),
    ] {
        assert_eq!(edits.clone().after_success(&plan).is_empty(), !stays, "{plan:?}");
    }
}

#[test]
fn an_apply_keeps_only_a_generated_value_that_is_edited_meanwhile_and_that_it_would_not_change() {
    let manifest = login("b2xk").object;
    let live = login("bmV3").object;
    for (key, at_start, expected) in [
        ("password", &manifest, Some(live.clone())),
        ("user", &manifest, None),
        ("password", &login("dHJ5").object, None),
        ("password", &live, None),
    ] {
        let unchanged = unchanged_keys(&manifest, &[key.to_owned()].into(), at_start);
        assert_eq!(with_late_edits(&manifest, &unchanged, &live), expected, "{key} {at_start}");
    }
}

#[test]
fn the_last_state_of_a_deleted_secret_replaces_its_recorded_edit_unless_it_is_too_large() {
    let deployed = login("b2xk");
    let written = WrittenSecrets::from([(&deployed.target, vec![&deployed.object])]);
    let mut recorded = SecretEdits::default();
    recorded.observe(&deployed.target, &[&deployed.object], &login("dHJ5").object);
    let large = "YWJj".repeat(DELETED_BYTES_MAX / 4);
    for (last, expected) in [("bmV3", Some("bmV3")), ("b2xk", None), (&large, Some("dHJ5"))] {
        let mut deleted = DeletedSecrets::default();
        deleted.insert(deployed.target.clone(), &login(last).object);
        let mut edits = recorded.clone();
        deleted.update(&mut edits, &written);
        assert_eq!(edits.applied_to(&deployed), expected.map(|it| login(it).object));
        assert_eq!(edits.not_kept_by(&recorded).count(), usize::from(expected == Some("bmV3")));

        deleted.retain(&WrittenSecrets::new());
        assert_eq!(deleted.get(&deployed.target), None);
    }
}

#[test]
fn a_rollback_keeps_only_the_rotated_values_that_an_edit_has() {
    let deployed = login("b2xk");
    let mut edits = SecretEdits::default();
    edits.observe(&deployed.target, &[&deployed.object], &login("bmV3").object);
    let mut objects = [Rendered { object: deployed.object, source: String::new() }];
    let mut rotated = vec!["login/password".to_owned(), "login/user".to_owned()];
    assert_eq!(edits.keep_in_rollback(&mut objects, &mut rotated), ["login/password"]);
    assert_eq!(rotated, ["login/user"]);
    assert_eq!(objects[0].object, login("bmV3").object);
}

#[test]
fn a_rollback_puts_an_edited_password_into_the_keys_that_contain_it_once() {
    let object = |name: &str, text: &str| Rendered {
        object: json!({"kind": "Secret", "metadata": {"name": name}, "stringData": {"text": text}}),
        source: String::new(),
    };
    let deployed = login("cG9zdGdyZXM=");
    let mut edits = SecretEdits::default();
    edits.observe(&deployed.target, &[&deployed.object], &login("bmV3").object);
    let mut objects = [
        Rendered { object: deployed.object, source: String::new() },
        object("url", "pg://app:postgres@db"),
        object("ambiguous", "postgres://app:postgres@db"),
        object("unrelated", "postgres"),
    ];
    let mut rotated = ["ambiguous/text", "login/password", "url/text"].map(str::to_owned).to_vec();
    assert_eq!(edits.keep_in_rollback(&mut objects, &mut rotated), ["login/password"]);
    assert_eq!(rotated, ["ambiguous/text"]);
    let texts = Vec::from_iter(objects[1..].iter().map(|it| it.object["stringData"]["text"].as_str().unwrap()));
    assert_eq!(texts, ["pg://app:new@db", "postgres://app:postgres@db", "postgres"]);
}

#[test]
fn a_secret_is_untouched_if_it_has_the_deployed_value_or_no_attempt_has_reached_it() {
    let [deployed, attempt, edited] = ["b2xk", "dHJ5", "bmV3"].map(|it| login(it).object);
    let (behind_hook, reached) = (&[&deployed][..], &[&deployed, &attempt][..]);
    for (written, live, expected) in [
        (behind_hook, None, true),
        (behind_hook, Some(&edited), true),
        (behind_hook, Some(&attempt), false),
        (reached, Some(&deployed), true),
        (reached, None, false),
        (reached, Some(&edited), false),
    ] {
        assert_eq!(is_untouched_by(&[&attempt], &deployed, written, live), expected, "{written:?} {live:?}");
    }
}
