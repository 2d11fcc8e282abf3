use super::*;
use crate::identity::ApplicationId;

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
        edits.observe(&deployed.target, &[&deployed, &attempt], &login(live).object);
        assert_eq!(data_of(&edits), expected, "{live}");
    }
}

#[test]
fn a_repair_gets_the_edited_keys_and_the_recorded_ones() {
    let deployed = login("b2xk");
    let mut edits = SecretEdits::default();
    edits.observe(&deployed.target, &[&deployed], &secret("login", &json!({"password": "bmV3", "x": "eA=="})).object);
    assert_eq!(edits.applied_to(&deployed), Some(login("bmV3").object));
    assert_eq!(edits.applied_to(&secret("other", &json!({"password": "b2xk"}))), None);
}

#[test]
fn an_edit_is_news_once_also_if_it_is_too_large_to_keep() {
    let deployed = login("b2xk");
    let mut edits = SecretEdits::default();
    for (text, is_news) in [("YWJj", true), ("YWJj", false), ("eHl6", true)] {
        let earlier = edits.clone();
        edits.observe(&deployed.target, &[&deployed], &login(&text.repeat(EDITS_BYTES_MAX / 4)).object);
        assert_eq!(edits.has_news_since(&earlier), is_news);
        assert_eq!(data_of(&edits), [json!({})]);
    }
}

#[test]
fn an_edit_outlives_the_revision_that_removes_its_secret_until_the_next_render() {
    use ReleaseAction::{Rollback, Upgrade};
    let deployed = login("b2xk");
    let mut edits = SecretEdits::default();
    edits.observe(&deployed.target, &[&deployed], &login("bmV3").object);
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
        assert_eq!(with_late_edits(&manifest, &[key.to_owned()].into(), at_start, &live), expected, "{key} {at_start}");
    }
}
