//! An Application that is applied together with other objects.

use super::hooks::wait;
use super::*;
use crate::status::Activity;
use barbless_release::application::ApplicationInput;

fn from_git(version: &str, generation: i64) -> ApplicationInput {
    let mut input = ApplicationInput::of_version(version, json!({}));
    input.observed.generation = generation;
    input.observed.is_applied_with_others = true;
    input
}

#[test]
fn a_version_that_never_arrives_stalls_after_thirty_seconds() {
    let mut world = installed();
    let start = world.now;
    world.send(Event::Input(from_git("2.0.0", 2).into()));
    while matches!(world.status.as_ref().unwrap().activity, Activity::Reconciling(_)) && world.now.0 - start.0 < 60_000
    {
        if world.flying.is_empty() {
            wait(&mut world);
        } else {
            world.fail("VersionNotFound");
        }
    }
    assert!(matches!(world.status.as_ref().unwrap().activity, Activity::Stalled(_)));
    assert_eq!((world.now.0 - start.0) / 1000, 30);
}

#[test]
fn an_edit_of_a_source_waits_for_the_rest_of_its_commit() {
    let mut world = installed();
    let mut input = from_git("1.0.0", 2);
    input.spec.settings_from = serde_json::from_value(json!([{"kind": "ConfigMap", "name": "values"}])).unwrap();
    input.spec.settings = Some(json!({"renamed": 1}));
    world.send(Event::Input(input.clone().into()));
    assert!(world.take_log().is_empty());
    assert!(matches!(world.status.as_ref().unwrap().activity, Activity::Reconciling(_)));

    input.observed.generation = 3;
    input.spec.package_version = "2.0.0".into();
    world.send(Event::Input(input.into()));
    assert!(world.take_log().is_empty());
    wait(&mut world);
    assert!(matches!(world.flying.values().next(), Some(Work::Deploy { version }) if version == "2.0.0"));
}
