//! A new process deletes an installed application whose package it cannot get.

use super::*;
use crate::event::Recorded;
use barbless_release::release::uninstall_work::UninstallWork;

/// `is_restart` is a process that finds the status of the deletion, in which `Installed` is false.
fn deleted(is_restart: bool, deletion_step: Option<DeletionStep>) -> (World, ApplicationInput) {
    let mut world = World { released: Some(released("d1", false)), ..World::new() };
    let recorded = Recorded { version: Some("1.0.0".into()), installed: !is_restart, ..Recorded::default() };
    let deleted = input_of("1.0.0").with_recorded(recorded).deleted().at_deletion_step(deletion_step);
    world.observe(deleted.clone());
    (world, deleted)
}

/// Fails each attempt until the deletion goes on without the package, and returns their number.
fn attempts(world: &mut World, reason: &str) -> Option<u32> {
    (1..=100).find(|_| {
        world.fail(reason);
        let goes_on = !world.flying.is_empty();
        if !goes_on {
            assert!(world.app.status().summary.tip.contains("skip-delete-hooks"));
            world.now = world.app.wake().unwrap();
            world.send(Event::Tick);
        }
        goes_on
    })
}

#[test]
fn the_deletion_waits_until_the_package_is_back_or_its_hooks_are_skipped() {
    for (reason, is_fetched) in [("RegistryUnavailable", false), ("VersionNotFound", false), ("BadManifest", true)] {
        for (is_restart, skips) in [(false, false), (true, false), (false, true)] {
            let (mut world, deleted) = deleted(is_restart, None);
            if is_fetched {
                world.answer();
            }
            assert_eq!(attempts(&mut world, reason), None, "{reason}");
            if skips {
                world.observe(deleted.skipping_delete_hooks(true));
                world.fail(reason);
            }
            world.settle();
            assert!(world.app.is_finished());
            assert_eq!(world.log.iter().any(|it| it == "beforeDeleteHelm c"), !skips, "{reason}");
        }
    }
}

#[test]
fn a_terminating_namespace_or_finished_hooks_end_the_wait() {
    for (step, reason, expected) in [
        (None, "NamespaceTerminating", Some(limits::TERMINATING_HOOK_ATTEMPTS)),
        (Some(DeletionStep::AfterHooks), "RegistryUnavailable", None),
        (Some(DeletionStep::Purge), "RegistryUnavailable", Some(limits::REMOVAL_LOAD_ATTEMPTS)),
    ] {
        let (mut world, _) = deleted(true, step);
        assert_eq!(attempts(&mut world, reason), expected, "{step:?}");
        assert_eq!(world.app.removal.warning(&world.app.inputs, &world.app.facts).is_some(), expected.is_some());
        world.settle();
        assert!(world.app.is_finished());
    }
}

#[test]
fn only_delete_hooks_make_the_deletion_wait_without_end() {
    for (work, expected) in [
        (UninstallWork::Nothing, Some(1)),
        (UninstallWork::Purge, Some(limits::REMOVAL_LOAD_ATTEMPTS)),
        (UninstallWork::DeleteHooks, None),
    ] {
        let (mut world, _) = deleted(true, None);
        world.send(Event::UninstallWork(work));
        assert_eq!(attempts(&mut world, "RegistryUnavailable"), expected, "{work:?}");
        assert_eq!(
            world.app.removal.warning(&world.app.inputs, &world.app.facts).is_some(),
            work == UninstallWork::Purge
        );
        world.settle();
        assert!(world.app.is_finished());
    }
}

#[test]
fn a_record_that_needs_a_decision_stalls_at_the_first_attempt() {
    for (reason, is_stalled) in [("RecordNotAuthentic", true), ("ReleaseNotAdopted", true), ("ApiTimedOut", false)] {
        let mut world = World::new();
        world.observe(input_of("1.0.0"));
        world.answer();
        let (ticket, _) = world.flying.pop_first().unwrap();
        let failure = barbless_package::failure::Failure {
            retry_after_ms: Some(5_000),
            ..barbless_package::failure::Failure::new(reason, "no")
        };
        world.send(Event::Answered(ticket, Answer::Failed(failure)));
        assert_eq!(matches!(world.app.status().activity, crate::status::Activity::Stalled(_)), is_stalled, "{reason}");
    }
}
