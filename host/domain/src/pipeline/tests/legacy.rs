//! A program of release 0.1.0 sends `Desired`, and stores no change.
#![expect(deprecated, reason = "this is the test of the released input")]

use super::*;
use crate::event::Desired;
use crate::fixtures::desired;

#[test]
fn the_released_input_has_the_same_effects_without_a_change_log() {
    let changed = Desired { generation: 2, settings: json!({"a": 1}), ..desired("2.0.0") };
    let life = [
        (desired("1.0.0"), input_of("1.0.0")),
        (changed.clone(), input_of("2.0.0").with_settings(json!({"a": 1}))),
        (Desired { deleting: true, ..changed }, input_of("2.0.0").with_settings(json!({"a": 1})).deleted()),
    ];
    let (mut released, mut current) = (World::new(), World::new());
    for (desired, input) in life {
        released.send(Event::Observed(desired));
        current.observe(input);
        for world in [&mut released, &mut current] {
            world.digest.push('x');
            world.settle();
        }
        assert_eq!(released.take_log(), current.take_log());
        assert!(released.app.changes().current.is_none() && current.app.changes().current.is_some());
    }
    assert!(released.app.is_finished());
}

#[test]
fn without_a_change_log_new_settings_follow_a_failing_rollback() {
    let mut world = World::new();
    world.send(Event::Observed(desired("1.0.0")));
    world.settle();
    world.send(Event::Observed(Desired { rollback_to: Some(1), ..desired("2.0.0") }));
    world.fail("ObjectNotReady");
    world.take_log();
    world.send(Event::Observed(Desired { rollback_to: Some(1), settings: json!({"a": 1}), ..desired("2.0.0") }));
    world.settle();
    assert_eq!(world.take_log()[..4], ["Rollback", "SettleRollback", "Deploy", "Load"]);
}
