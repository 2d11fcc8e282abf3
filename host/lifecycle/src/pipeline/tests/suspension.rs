//! Requirements and versions that go and come.

use super::*;

#[test]
fn lost_requirements_suspend_and_met_ones_resume() {
    let mut world = World::new();
    world.observe(input_of("1.0.0"));
    world.settle();
    world.take_log();
    world.send(Event::Requirements(vec!["module 'x' is not enabled".into()]));
    world.settle();
    assert_eq!(
        world.take_log(),
        [
            "suspend BeforeHooks",
            "beforeDeleteHelm c",
            "suspend Uninstall",
            "Uninstall",
            "suspend AfterHooks",
            "afterDeleteHelm d",
            "suspend done",
            "StopBindings"
        ]
    );
    assert_eq!(world.status.as_ref().unwrap().summary.state, "Suspended");
    world.send(Event::Requirements(vec![]));
    world.settle();
    let log = world.take_log();
    assert_eq!(log[..3], ["Configure", "StartBindings", "synchronization a"]);
    assert!(!log.iter().any(|word| word.starts_with("onStartup")), "once per load: {log:?}");
    assert_eq!(world.status.as_ref().unwrap().summary.message, "");
}

#[test]
fn a_new_process_finishes_a_suspension_before_it_installs_again() {
    let all = ["beforeDeleteHelm c", "Uninstall", "afterDeleteHelm d", "suspend done", "Apply"];
    for (done, step) in
        [DeletionStep::BeforeHooks, DeletionStep::Uninstall, DeletionStep::AfterHooks].into_iter().enumerate()
    {
        let mut world = World::new();
        let recorded = crate::event::Recorded { suspension_step: Some(step), ..Default::default() };
        world.observe(input_of("1.0.0").with_recorded(recorded));
        world.settle();
        world.log.retain(|word| all.contains(&word.as_str()));
        assert_eq!(world.log, all[done..], "{step:?}");
    }
}

#[test]
fn a_new_process_refuses_a_rollback_during_a_suspension() {
    let mut world = World::new();
    let recorded = crate::event::Recorded { suspension_step: Some(DeletionStep::Uninstall), ..Default::default() };
    world.observe(input_of("1.0.0").with_recorded(recorded).with_rollback(1));
    world.settle();
    assert!(!world.log.iter().any(|it| it.to_lowercase().contains("rollback")), "{:?}", world.log);
    assert_eq!(world.app.refused_rollback().unwrap().reason, "Suspended");
}

#[test]
fn a_version_that_never_existed_delays_no_deletion_and_one_that_appears_is_fetched_at_once() {
    let mut world = World::new();
    world.observe(input_of("9.9.9"));
    world.fail("VersionNotFound");
    world.send(Event::CatalogueChanged);
    assert_eq!(world.take_log(), ["Deploy", "Deploy"]);
    world.fail("VersionNotFound");
    world.observe(input_of("9.9.9").deleted());
    world.fail("VersionNotFound");
    while world.answer() {}
    assert!(world.app.is_finished());
}

#[test]
fn a_restored_application_waits_for_its_requirements_and_one_that_was_served_is_suspended() {
    for version in [None, Some("1.0.0".to_owned())] {
        let mut world = World { released: Some(released("d1", false)), ..World::new() };
        let recorded = crate::event::Recorded { version: version.clone(), ..Default::default() };
        let event = Event::Input(input_of("1.0.0").with_recorded(recorded).into());
        world.send(event);
        while world.log.last().is_none_or(|word| word != "CheckRequirements") {
            world.answer();
        }
        let (ticket, _) = world.flying.pop_first().unwrap();
        world.send(Event::Answered(ticket, Answer::Requirements(vec!["x".into()])));
        world.settle();
        assert_eq!(world.released.is_none(), version.is_some());
    }
}

#[test]
fn a_requirement_that_is_lost_and_met_again_within_a_pause_suspends_nothing() {
    for (last, suspended) in [(vec![], false), (vec!["y".to_owned()], true)] {
        let mut world = installed();
        for event in [Event::Paused(true), Event::Requirements(vec!["x".to_owned()]), Event::Requirements(last)] {
            world.send(event);
        }
        world.settle();
        assert!(world.take_log().is_empty());
        world.send(Event::Paused(false));
        world.settle();
        assert_eq!(world.take_log().contains(&"Uninstall".to_owned()), suspended);
    }
}

fn in_maintenance() -> ApplicationInput {
    input_of("1.0.0").in_maintenance().with_generation(2)
}

fn lost() -> Event {
    Event::Requirements(vec!["x is off".to_owned()])
}

fn assert_frozen(world: &mut World) {
    while world.answer() {}
    assert!(world.released.is_some() && !world.log.iter().any(|it| it.contains("DeleteHelm")), "{:?}", world.log);
    assert_eq!(condition(world, "Frozen").as_deref(), Some("True RequirementsUnmet"));
    assert_eq!(condition(world, "Installed").as_deref(), Some("True Installed"));
}

#[test]
fn maintenance_defers_a_suspension_until_it_ends() {
    for is_met_again in [false, true] {
        let mut world = installed();
        world.observe(in_maintenance());
        world.settle();
        world.send(lost());
        assert_frozen(&mut world);
        if is_met_again {
            world.send(Event::Requirements(vec![]));
        }
        world.observe(input_of("1.0.0").with_generation(3));
        world.settle();
        assert_eq!(world.log.contains(&"Uninstall".to_owned()), !is_met_again);
        assert_eq!(world.app.status().summary.state, if is_met_again { "Ready" } else { "Suspended" });
    }
}

#[test]
fn maintenance_cancels_a_suspension_that_has_not_started() {
    let awaits_approval = |world: &mut World| {
        world.send(lost());
        world.fail("ApprovalRequired");
    };
    let awaits_cancellation = |world: &mut World| {
        world.send(Event::PlatformChanged);
        world.send(lost());
    };
    for prepare in [awaits_approval, awaits_cancellation] {
        let mut world = installed();
        prepare(&mut world);
        world.observe(in_maintenance());
        assert_frozen(&mut world);
        world.send(Event::Requirements(vec![]));
        world.settle();
        assert!(!world.log.contains(&"Uninstall".to_owned()), "{:?}", world.log);
        assert_eq!(world.app.status().summary.state, "Ready");
    }
}

#[test]
fn a_new_process_does_not_suspend_an_application_in_maintenance() {
    let mut world = World { released: Some(released("d1", true)), ..World::new() };
    let recorded = crate::event::Recorded { version: Some("1.0.0".into()), installed: true, ..Default::default() };
    world.observe(in_maintenance().with_recorded(recorded));
    while world.log.last().is_none_or(|word| word != "CheckRequirements") {
        assert!(world.answer());
    }
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, Answer::Requirements(vec!["x is off".into()])));
    assert_frozen(&mut world);

    // The version that ends the maintenance has no such requirement.
    world.observe(input_of("2.0.0").with_generation(3));
    world.settle();
    assert!(!world.log.contains(&"Uninstall".to_owned()), "{:?}", world.log);
    assert_eq!(world.app.installed_version(), Some("2.0.0"));
}
