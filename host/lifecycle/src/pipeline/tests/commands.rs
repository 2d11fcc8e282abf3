//! What the options of a command do to a change that is under way.

use std::time::Duration;

use super::*;
use barbless_release::application::CommandRequest;

#[test]
fn the_timeout_of_a_command_also_ends_the_wait_of_a_hook() {
    let mut world = installed();
    let command = CommandRequest { id: "c".into(), generation: 2, timeout_seconds: Some(60), ..Default::default() };
    let input = input_of("1.0.0").with_settings(json!({"a": 1})).with_generation(2);
    world.observe(input.edited(|it| it.requests.command = Some(command)));
    while !world.take_log().contains(&"beforeHelm c".to_owned()) {
        assert!(world.answer());
    }
    world.fail("HookNotYet");
    world.now = world.now.after(Duration::from_secs(60));
    world.send(Event::Tick);
    while !world.take_log().contains(&"beforeHelm c".to_owned()) {
        assert!(world.answer());
    }
    world.fail("HookNotYet");
    assert_eq!(world.app.changes().unfinished().unwrap().failures, 1);
}

#[test]
fn skipping_the_delete_hooks_stops_an_uninstall_that_waits_for_one() {
    let mut world = installed();
    world.observe(input_of("1.0.0").deleted());
    while !world.take_log().contains(&"Uninstall".to_owned()) {
        assert!(world.answer());
    }
    world.observe(input_of("1.0.0").deleted().skipping_delete_hooks(true));
    assert!(world.take_log().iter().any(|it| it.starts_with("cancel")));
    let (ticket, _) = world.flying.pop_first().unwrap();
    world.send(Event::Answered(ticket, Answer::Cancelled));
    assert!(matches!(world.flying.values().next(), Some(Work::Uninstall { skip_hooks: true })));
}
