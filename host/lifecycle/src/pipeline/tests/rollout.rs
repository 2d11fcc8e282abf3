//! What counts as a failed upgrade.

use std::sync::Arc;

use super::*;

fn fail_at(world: &mut World, effect: &str, reason: &str) -> Rollout {
    while world.flying.values().next().is_none_or(|it| word(it) != effect) {
        if !world.answer() {
            world.now = world.app.wake().unwrap();
            world.send(Event::Tick);
        }
    }
    world.fail(reason);
    world.app.rollout()
}

#[test]
fn an_upgrade_fails_at_its_second_attempt_and_not_by_an_outage_or_a_wait() {
    let failed = Rollout::Failed("WorkloadFailed: it broke".into());
    for (effect, reason, second) in [
        ("Apply", "WorkloadFailed", failed),
        ("Apply", "ApiUnreachable", Rollout::Progressing),
        ("Apply", "ApprovalRequired", Rollout::Blocked),
        ("Load", "AwaitingApproval", Rollout::Blocked),
        ("Deploy", "RegistryUnavailable", Rollout::Blocked),
    ] {
        let mut world = installed();
        assert_eq!(world.app.rollout(), Rollout::Unassessed);
        world.digest = "d2".into();
        world.observe(input_of("2.0.0"));
        assert!(!matches!(fail_at(&mut world, effect, reason), Rollout::Failed(_)));
        assert_eq!(fail_at(&mut world, effect, reason), second, "{reason}");
    }
}

#[test]
fn a_rollback_that_holds_pauses_updates() {
    let mut world = installed();
    world.observe(input_of("1.0.0").with_rollback(1));
    assert_eq!(world.app.rollout(), Rollout::RollingBack);
    world.settle();
    assert_eq!(world.app.rollout(), Rollout::Paused);
    world.now = world.app.wake().unwrap();
    world.send(Event::Tick);
    assert_eq!(world.app.rollout(), Rollout::Paused, "also during a drift check");
}

#[test]
fn an_installed_version_is_judged_by_its_readiness_hook() {
    let mut world = World { hooks: vec![hook("h", vec![Binding::readiness(15)])], ..World::new() };
    world.observe(input_of("1.0.0"));
    while world.log.last().is_none_or(|it| it != "schedule h") {
        assert!(world.answer());
    }
    let healthy = crate::health::ApplicationHealth { status: "Healthy".into(), ..Default::default() };
    world.send(Event::Health(Arc::new(healthy)));
    assert_eq!(world.app.rollout(), Rollout::Unassessed);
    world.fail("NoLeader");
    assert_eq!(world.app.rollout(), Rollout::Unavailable("the readiness hook 'h' fails".into()));
    world.send(Event::ScheduleDue { hook: "h".into(), schedule: "readiness".into() });
    world.settle();
    assert_eq!(world.app.rollout(), Rollout::Installed);
}
