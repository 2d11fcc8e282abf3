//! A rollback that has to start the bindings of its hooks.

use super::hooks::due;
use super::*;

/// The first start of the bindings has been interrupted by a rollback, whose own start is under way.
fn starting_bindings() -> World {
    let mut world = World::new();
    world.released = Some(released("d1", false));
    world.hooks.push(hook("e", vec![at(Stage::OnFailure, 0), Binding::Kubernetes(objects("objects"))]));
    world.observe(input_of("1.0.0"));
    while !world.log.iter().any(|it| it == "StartBindings") {
        assert!(world.answer());
    }
    world.fail("BindingNotSynchronised");
    world.take_log();
    world.observe(input_of("1.0.0").with_rollback(1));
    assert_eq!(world.take_log(), ["StartBindings"]);
    world
}

#[test]
fn a_watch_that_fails_does_not_block_it() {
    let mut world = starting_bindings();
    world.fail("BindingNotSynchronised");
    world.settle();
    assert_eq!(world.log[..4], ["FindFailure", "onFailure e", "MarkFailure", "Rollback"]);
}

#[test]
fn its_bindings_trigger_nothing_before_the_synchronization() {
    let mut world = starting_bindings();
    world.answer();
    world.send(due("b"));
    world.settle();
    assert!(!world.take_log().contains(&"schedule b".to_owned()));
    world.send(due("b"));
    assert_eq!(world.take_log(), ["schedule b"]);
}
