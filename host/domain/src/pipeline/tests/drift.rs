//! Checks that watches trigger.

use super::*;

/// Reports a change, runs the check, and returns how many seconds it waited.
fn touch(world: &mut World) -> u64 {
    world.send(Event::ObjectsTouched);
    let (before, due) = (world.now, world.app.wake().unwrap());
    world.now = due;
    world.send(Event::Tick);
    world.settle();
    assert_eq!(world.take_log(), ["CheckDrift"]);
    (due.0 - before.0) / 1000
}

#[test]
fn a_change_is_checked_after_a_second_and_a_fight_backs_off() {
    let mut world = installed();
    let waits = Vec::from_iter((0..14).map(|_| touch(&mut world)));
    assert_eq!(waits, [1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 9, 10, 10]);
    world.now = world.now.after(std::time::Duration::from_secs(60));
    assert_eq!(touch(&mut world), 1);
}

#[test]
fn a_change_during_a_reconciliation_is_checked_after_it_and_none_in_maintenance() {
    let mut world = installed();
    world.send(Event::PlatformChanged);
    world.send(Event::ObjectsTouched);
    world.settle();
    assert_eq!(world.app.wake(), Some(Time(world.now.0 + 1000)));
    world.send(Event::Edited(vec!["ConfigMap demo/a: .data.b".into()]));
    assert_eq!(condition(&world, "Drifted"), Some("True ObjectsEdited".into()));
    world.observe(input_of("1.0.0").in_maintenance());
    world.settle();
    world.send(Event::ObjectsTouched);
    assert_eq!((world.app.next_drift_check(), condition(&world, "Drifted")), (None, None));
}
