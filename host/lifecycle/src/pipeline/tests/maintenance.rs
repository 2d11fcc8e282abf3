//! Changes that no request stands for, and that maintenance mode withholds.

use super::*;

fn is_waiting(world: &World) -> bool {
    world.app.status().activity == Activity::Stalled("InMaintenance".to_owned())
}

fn run(world: &mut World, input: ApplicationInput) {
    let events = [Event::Input(input.into()), Event::Requirements(Vec::new()), turn(Order::Run(Default::default()))];
    world.play_module(events);
}

fn with_new_settings() -> ApplicationInput {
    input_of("1.0.0").with_settings(json!({"a": 1}))
}

fn waiting_module() -> World {
    let mut world = World { digest: "d2".into(), withheld_digest: Some("d2".into()), ..module() };
    run(&mut world, with_new_settings().in_maintenance());
    assert!(is_waiting(&world), "{:?}", world.app.status());
    assert_eq!(world.released, Some(released("d1", false)));
    world
}

#[test]
fn the_change_of_a_module_waits_until_the_mode_ends() {
    let mut world = waiting_module();
    run(&mut world, with_new_settings().with_generation(2));
    assert!(!is_waiting(&world));
    assert_eq!(world.released, Some(released("d2", false)));
}

#[test]
fn a_disabled_module_has_no_change_that_waits() {
    let mut world = waiting_module();
    world.play_module([Event::Requirements(vec!["it is disabled".to_owned()]), turn(Order::Delete)]);
    assert_eq!(world.released, None);
    assert!(!is_waiting(&world), "{:?}", world.app.status());

    run(&mut world, with_new_settings().in_maintenance());
    assert_eq!(world.released, Some(released("d2", true)));
    assert!(!is_waiting(&world), "{:?}", world.app.status());
}

#[test]
fn a_renewal_stalls_an_application_until_the_mode_ends() {
    let mut world = installed();
    world.observe(input_of("1.0.0").in_maintenance());
    world.settle();
    assert!(!is_waiting(&world));

    world.digest = "renewed".into();
    world.withheld_digest = Some("renewed".into());
    world.send(Event::PlatformChanged);
    world.settle();
    assert!(is_waiting(&world), "{:?}", world.app.status());
    assert_eq!(world.released, Some(released("d1", true)));

    world.observe(input_of("1.0.0"));
    world.settle();
    assert!(!is_waiting(&world));
    assert_eq!(world.released, Some(released("renewed", false)));
}
