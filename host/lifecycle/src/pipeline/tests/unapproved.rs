//! A process that starts while an update waits for approval.

use super::*;
use barbless_package::grant::approval::AWAITING_APPROVAL;

/// Version 1.0.0 is installed, and loading 2.0.0 has just failed.
fn restarted() -> World {
    let mut world = starting();
    refuse_update(&mut world);
    world
}

fn starting() -> World {
    let mut world = World { released: Some(released("d1", false)), ..World::new() };
    let recorded = crate::event::Recorded { version: Some("1.0.0".into()), installed: true, ..Default::default() };
    world.observe(input_of("2.0.0").with_recorded(recorded));
    world
}

fn refuse_update(world: &mut World) {
    while !matches!(world.flying.values().next(), Some(Work::Load { version }) if version == "2.0.0") {
        assert!(world.answer(), "the update is not loaded: {:?}", world.log);
    }
    world.fail(AWAITING_APPROVAL);
}

fn assert_waits_and_then_updates(mut world: World) {
    assert!(world.flying.is_empty() && !world.log.iter().any(|it| it == "Render"), "{:?}", world.log);
    assert_eq!(world.app.status().summary.state, AWAITING_APPROVAL);
    world.send(Event::CatalogueChanged);
    while world.answer() {}
    let status = world.app.status();
    assert_eq!((status.summary.state.as_str(), status.current_version.as_deref()), ("Ready", Some("2.0.0")));
}

#[test]
fn the_installed_version_listens_but_applies_nothing() {
    let mut world = restarted();
    refuse_update(&mut world);
    assert!(world.app.is_listening() && world.app.loaded().is_some_and(|it| it.version == "1.0.0"));
    assert_waits_and_then_updates(world);
}

#[test]
fn an_installed_version_that_cannot_start_does_not_block_the_update() {
    let mut world = restarted();
    world.fail("VersionNotFound");
    refuse_update(&mut world);
    assert_waits_and_then_updates(world);

    let mut world = restarted();
    while !matches!(world.flying.values().next(), Some(Work::RunHook { .. })) {
        assert!(world.answer());
    }
    world.fail("HookError");
    assert_waits_and_then_updates(world);
}

#[test]
fn the_installed_version_listens_while_the_update_is_not_verified() {
    let mut world = starting();
    world.fail("SignatureMissing");
    while !matches!(world.flying.values().next(), Some(Work::Deploy { version }) if version == "2.0.0") {
        assert!(world.answer(), "the update is not fetched: {:?}", world.log);
    }
    world.fail("SignatureMissing");
    assert!(world.app.is_listening() && world.app.loaded().is_some_and(|it| it.version == "1.0.0"));
    assert!(world.flying.is_empty() && !world.log.iter().any(|it| it == "Render"), "{:?}", world.log);
    assert!(world.app.status().summary.message.contains("SignatureMissing"));
}

#[test]
fn a_denied_package_holds_the_deletion_until_it_is_allowed_or_its_hooks_are_skipped() {
    for reason in [AWAITING_APPROVAL, "SignatureInvalid", "BadVerification", "NotGranted", "PackageNotAllowed"] {
        for skips in [false, true] {
            let mut world = World { released: Some(released("d1", false)), ..World::new() };
            let recorded =
                crate::event::Recorded { version: Some("1.0.0".into()), installed: true, ..Default::default() };
            let deleted = input_of("1.0.0").with_recorded(recorded).deleted();
            world.observe(deleted.clone());
            for _ in 0..2 * limits::REMOVAL_LOAD_ATTEMPTS {
                world.fail(reason);
                assert!(world.flying.is_empty() && world.app.status().summary.tip.contains("skip-delete-hooks"));
                world.send(Event::CatalogueChanged);
            }
            if skips {
                world.observe(deleted.skipping_delete_hooks(true));
                world.fail(reason);
            }
            world.settle();
            assert!(
                world.app.is_finished() && world.app.removal.warning(&world.app.inputs, &world.app.facts).is_none()
            );
            assert_eq!(world.log.iter().any(|it| it == "beforeDeleteHelm c"), !skips, "{reason}");
        }
    }
}

#[test]
fn a_deletion_that_cancels_a_retry_has_not_failed() {
    let mut world = restarted();
    refuse_update(&mut world);
    world.send(Event::CatalogueChanged);
    world.observe(input_of("2.0.0").deleted());
    assert_eq!(world.app.status().milestone().unwrap().reason, "Deleting");
}

#[test]
fn the_installed_version_listens_while_the_update_rejects_its_settings() {
    let mut world = starting();
    for _ in 0..2 {
        world.now = world.now.after(barbless_package::limits::RETRY_CAP_LIFECYCLE);
        world.send(Event::Tick);
        while !matches!(world.flying.values().next(), Some(Work::Configure { .. })) {
            assert!(world.answer(), "{:?}", world.log);
        }
        world.fail("SettingsInvalid");
    }
    while world.answer() {}
    assert!(world.app.is_listening() && world.app.loaded().is_some_and(|it| it.version == "1.0.0"));
    assert_eq!(world.app.status().activity, crate::status::Activity::Stalled("SettingsInvalid".into()));
    assert!(!world.log.iter().any(|it| it == "Render"), "{:?}", world.log);

    world.observe(input_of("2.0.0").with_generation(2).with_settings(serde_json::json!({"fixed": true})));
    while world.answer() {}
    assert_eq!(world.app.status().current_version.as_deref(), Some("2.0.0"));
}

#[test]
fn an_automatic_update_that_is_approved_after_its_window_waits_for_the_next() {
    use barbless_api::crd::ChangePhase;

    let hours = |count: u64| Time(count * 3_600_000);
    // A package asks when it is loaded, and a bare chart when it is rendered.
    for asks_at in ["Load", "Render"] {
        let update = json!({"versions": "*", "mode": "Auto", "windows": [{"from": "0:00", "to": "1:00"}]});
        let input = input_of("1.0.0").edited(|it| it.spec.update = serde_json::from_value(update).unwrap());
        let mut world = World::new();
        world.observe(input.clone());
        world.settle();
        world.digest = "d2".into();
        // The selection of a version leaves the generation as it is.
        world.send(Event::Input(input.with_version("2.0.0").into()));
        while !world.flying.values().any(|it| word(it) == asks_at) {
            assert!(world.answer());
        }
        world.fail(AWAITING_APPROVAL);
        world.take_log();

        world.now = hours(12);
        world.send(Event::CatalogueChanged);
        while world.answer() {}
        assert!(!world.take_log().contains(&"Apply".to_owned()), "{asks_at}");
        let change = world.app.changes().unfinished().unwrap();
        assert_eq!((change.phase, change.reason.as_deref()), (ChangePhase::Waiting, Some("WaitingForWindow")));
        assert!(world.app.status().summary.message.ends_with("1970-01-02T00:00:00Z"), "{asks_at}");

        world.settle();
        assert_eq!((world.now, world.app.installed_version()), (hours(24), Some("2.0.0")), "{asks_at}");
    }
}
