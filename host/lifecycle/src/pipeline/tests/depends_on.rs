//! What waits for `spec.dependsOn`, and what does not.

use super::*;
use crate::event::Recorded;
use crate::status::Activity;
use barbless_release::depends_on::{ApplicationRef, DependencyState, DependencyStatus};

/// Sends an input with the dependency `demo/db`, and returns the effects that follow without any time passing.
fn tell(world: &mut World, input: &ApplicationInput, state: DependencyState) -> Vec<String> {
    let mut input = input.clone();
    let target = ApplicationRef { namespace: "demo".to_owned(), name: "db".to_owned() };
    input.observed.dependencies = vec![DependencyStatus { target, state }];
    world.observe(input);
    while world.answer() {}
    world.take_log()
}

fn has(log: &[String], effect: &str) -> bool {
    log.iter().any(|it| it == effect)
}

fn restarted(old: World) -> World {
    World { released: old.released, digest: old.digest, ..World::new() }
}

fn recorded(input: ApplicationInput) -> ApplicationInput {
    let version = Some("1.0.0".to_owned());
    let recorded = Recorded { version, installed: true, ..Recorded::default() };
    input.with_recorded(recorded)
}

#[test]
fn an_installation_runs_no_hook_and_sets_no_timer_until_the_dependency_is_ready() {
    let (mut world, wanted) = (World::new(), input_of("1.0.0"));
    let log = tell(&mut world, &wanted, DependencyState::NotFound);
    assert_eq!(log, ["Deploy", "Load", "Adopt", "CheckRequirements", "Configure"]);
    assert_eq!(world.app.wake(), None);
    let status = world.app.status();
    assert_eq!(status.summary.message, "the installation waits: dependency demo/db does not exist");
    assert_eq!(status.activity, Activity::Reconciling("DependencyNotReady".to_owned()));
    assert_eq!(world.app.blocked_by().unwrap().dependency.unwrap(), "demo/db");
    assert!(tell(&mut world, &wanted, DependencyState::NotGranted).is_empty());
    assert_eq!(world.app.status().activity, Activity::Stalled("DependencyNotGranted".to_owned()));
    assert!(has(&tell(&mut world, &wanted, DependencyState::Ready), "Apply"));
    assert_eq!(world.app.blocked_by(), None);
}

#[test]
fn an_installed_application_is_left_alone_and_can_be_rolled_back_and_deleted() {
    let mut world = installed();
    let before = world.app.status();
    assert!(tell(&mut world, &input_of("1.0.0"), DependencyState::NotFound).is_empty());
    assert_eq!((world.app.status().summary, world.app.status().activity), (before.summary, before.activity));

    let changed = input_of("1.0.0").with_generation(2).with_settings(json!({"a": 1}));
    assert_eq!(tell(&mut world, &changed, DependencyState::NotFound), ["Configure"]);
    let rollback = changed.clone().with_rollback(1);
    assert!(has(&tell(&mut world, &rollback, DependencyState::NotFound), "SettleRollback"));
    assert!(!world.app.is_waiting_for_dependencies());
    assert_eq!(tell(&mut world, &input_of("2.0.0"), DependencyState::NotFound), ["Deploy", "Load"]);
    tell(&mut world, &input_of("2.0.0").deleted(), DependencyState::NotFound);
    assert!(world.app.is_finished());
}

#[test]
fn the_installed_version_keeps_its_hooks_while_an_upgrade_waits_also_after_a_restart() {
    let (mut world, wanted) = (installed(), recorded(input_of("2.0.0").with_generation(2)));
    world.digest = "d2".to_owned();
    assert_eq!(tell(&mut world, &wanted, DependencyState::NotReady), ["Deploy", "Load"]);
    let mut world = restarted(world);
    assert!(!has(&tell(&mut world, &wanted, DependencyState::NotReady), "Render"));
    assert_eq!((world.app.loaded().unwrap().version.as_str(), world.app.is_listening()), ("1.0.0", true));
    assert_eq!(world.app.rollout(), Rollout::Blocked);
    assert_eq!(world.app.status().summary.message, "the upgrade waits: dependency demo/db is not ready");
    assert!(has(&tell(&mut world, &wanted, DependencyState::Ready), "Apply"));
    assert_eq!(world.app.installed_version(), Some("2.0.0"));
}

#[test]
fn after_a_restart_the_render_shows_whether_anything_waits() {
    let wanted = recorded(input_of("1.0.0"));
    let mut world = restarted(installed());
    tell(&mut world, &wanted, DependencyState::NotReady);
    assert!(world.app.is_idle());

    let mut world = World { digest: "d2".to_owned(), ..restarted(world) };
    assert_eq!(tell(&mut world, &wanted, DependencyState::NotReady).last().unwrap(), "Render");
    assert!(world.app.is_waiting_for_dependencies());
    let log = tell(&mut world, &wanted, DependencyState::Ready);
    assert_eq!(log, ["beforeHelm c", "beforeHelm a", "beforeHelm b", "Render", "Apply", "afterHelm a"]);
}
