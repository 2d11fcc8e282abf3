//! What counts as a failed upgrade.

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
        assert_eq!(world.app.rollout(), Rollout::Installed);
        world.digest = "d2".into();
        world.send(Event::Observed(desired("2.0.0")));
        assert!(!matches!(fail_at(&mut world, effect, reason), Rollout::Failed(_)));
        assert_eq!(fail_at(&mut world, effect, reason), second, "{reason}");
    }
}

#[test]
fn a_rollback_that_holds_pauses_updates() {
    let mut world = installed();
    world.send(Event::Observed(Desired { rollback_to: Some(1), ..desired("1.0.0") }));
    assert_eq!(world.app.rollout(), Rollout::RollingBack);
    world.settle();
    assert_eq!(world.app.rollout(), Rollout::Paused);
    world.now = world.app.wake().unwrap();
    world.send(Event::Tick);
    assert_eq!(world.app.rollout(), Rollout::Paused, "also during a drift check");
}
