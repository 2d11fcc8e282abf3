//! What must not be removed, or held up, because something else is in trouble.

use barbless_lifecycle::event::{Failure, RefusedRequest};
use barbless_package::hook::Stage;
use barbless_package::values::SETTINGS;
use serde_json::{Value, json};

use super::queues::only;
use super::simulation::{SchedulerSimulation, hook, module};

fn two_modules() -> SchedulerSimulation {
    SchedulerSimulation::new(vec![module("a", None, &[]), module("b", None, &[])])
}

#[test]
fn an_enabled_component_is_not_asked_about_settings_that_were_refused() {
    let mut simulation = two_modules();
    simulation.settle();
    let refusal = RefusedRequest { place: SETTINGS.to_owned(), failure: Failure::new("UnknownKey", "wrod") };
    simulation.wish("a", |it| (it.input.spec.settings, it.input.refused) = (Some(Value::Null), vec![refusal]));
    simulation.pass(100);
    assert!(simulation.member("a").released.is_some());
    assert_eq!(simulation.app("a").status().summary.message, "UnknownKey: wrod");
}

#[test]
fn a_module_that_may_or_may_not_be_enabled_displaces_no_other() {
    let mut simulation = two_modules();
    simulation.wish("a", |it| it.input.spec.settings = Some(json!({"off": 1})));
    simulation.member("b").shuns = "a";
    simulation.settle();
    simulation.member("a").fails = Some("enabled");
    simulation.wish("a", |it| it.input.spec.settings = Some(json!({})));
    simulation.settle();
    simulation.wish("b", |it| it.input.spec.settings = Some(json!({"n": 1})));
    simulation.pass(100);
    assert_eq!(simulation.member("b").released, Some(json!({"n": 1})));
    simulation.member("a").fails = None;
    simulation.pass(32);
    assert_eq!(only(&simulation.steps, "uninstall"), ["b uninstall"]);
}

#[test]
fn a_module_that_declines_while_another_one_takes_long_is_not_asked_again_at_once() {
    let mut simulation = two_modules();
    simulation.member("b").hangs = Some("apply");
    simulation.settle();
    simulation.wish("a", |it| it.input.spec.settings = Some(json!({"off": 1})));
    simulation.settle();
    assert_eq!(only(&simulation.steps, "a enabled").len(), 2);
}

#[test]
fn after_a_restart_applications_get_what_was_installed_even_while_a_global_hook_fails() {
    let mut simulation = two_modules();
    (simulation.member("a").hooks, simulation.member("a").fails) =
        (vec![hook("h", &[Stage::AfterHelm])], Some("afterHelm"));
    simulation.member("global").hooks = vec![hook("h", &[Stage::OnStartup])];
    simulation.settle();
    let before = simulation.provided.clone();
    assert_eq!(Vec::from_iter(before.modules.keys()), ["b"]);
    for fails in [None, Some("onStartup")] {
        simulation.member("global").fails = fails;
        simulation.restart();
        simulation.settle();
        assert_eq!((&simulation.provided, simulation.paused), (&before, false));
    }
}

#[test]
fn webhooks_that_block_main_have_their_hooks_loaded_and_go_when_their_module_is_switched_off() {
    let mut simulation = two_modules();
    // It has a release, and no status that says so.
    (simulation.member("a").hooks, simulation.member("a").fails) =
        (vec![hook("h", &[Stage::AfterHelm])], Some("afterHelm"));
    simulation.member("global").hooks = vec![hook("h", &[Stage::BeforeAll])];
    simulation.settle();
    (simulation.member("global").fails, simulation.member("b").fails) = (Some("beforeAll"), Some("load"));
    simulation.restart();
    simulation.settle();
    assert!(simulation.app("a").loaded().is_some());
    for name in ["a", "b"] {
        assert!(simulation.member(name).registered);
        simulation.wish(name, |it| it.enabled = Some(false));
        simulation.settle();
        assert!(!simulation.member(name).registered && simulation.member(name).released.is_some());
    }
}

#[test]
fn a_module_that_waits_says_for_whom() {
    let mut simulation = SchedulerSimulation::new(vec![
        module("a", None, &[]),
        module("b", None, &["a"]),
        module("c", None, &["b"]),
        module("d", None, &["typo"]),
    ]);
    let says = |simulation: &mut SchedulerSimulation, name| {
        simulation.pass(32);
        simulation.app(name).status().summary.message
    };
    simulation.member("global").hooks = vec![hook("h", &[Stage::BeforeAll])];
    (simulation.member("global").fails, simulation.member("a").fails) = (Some("load"), Some("apply"));
    assert_eq!(says(&mut simulation, "c"), "blocked by module/global");
    simulation.member("global").fails = None;
    assert_eq!(says(&mut simulation, "c"), "blocked by module/a");
    assert!(says(&mut simulation, "d").ends_with("the platform has no module 'typo'"));
    simulation.member("a").fails = None;
    assert_eq!(says(&mut simulation, "c"), "");
    simulation.member("global").fails = Some("beforeAll");
    simulation.wish("c", |it| it.enabled = Some(false));
    simulation.wish("c", |it| it.enabled = Some(true));
    assert_eq!(
        says(&mut simulation, "c"),
        "it was disabled, and the next converge evaluates it again; blocked by module/global"
    );
}
