//! What must not be removed, or held up, because something else is in trouble.

use barbless_domain::event::{Failure, RefusedRequest};
use barbless_domain::hook::Stage;
use barbless_domain::values::SETTINGS;
use serde_json::{Value, json};

use super::queues::only;
use super::rig::{Rig, hook, module};

fn two_modules() -> Rig {
    Rig::new(vec![module("a", None, &[]), module("b", None, &[])])
}

#[test]
fn an_enabled_component_is_not_asked_about_settings_that_were_refused() {
    let mut rig = two_modules();
    rig.settle();
    let refusal = RefusedRequest { place: SETTINGS.to_owned(), failure: Failure::new("UnknownKey", "wrod") };
    rig.wish("a", |it| (it.desired.settings, it.desired.refused) = (Value::Null, vec![refusal]));
    rig.pass(100);
    assert!(rig.member("a").released.is_some());
    assert_eq!(rig.app("a").status().summary.message, "UnknownKey: wrod");
}

#[test]
fn a_module_that_may_or_may_not_be_enabled_displaces_no_other() {
    let mut rig = two_modules();
    rig.wish("a", |it| it.desired.settings = json!({"off": 1}));
    rig.member("b").shuns = "a";
    rig.settle();
    rig.member("a").fails = Some("enabled");
    rig.wish("a", |it| it.desired.settings = json!({}));
    rig.settle();
    rig.wish("b", |it| it.desired.settings = json!({"n": 1}));
    rig.pass(100);
    assert_eq!(rig.member("b").released, Some(json!({"n": 1})));
    rig.member("a").fails = None;
    rig.pass(32);
    assert_eq!(only(&rig.steps, "uninstall"), ["b uninstall"]);
}

#[test]
fn a_module_that_declines_while_another_one_takes_long_is_not_asked_again_at_once() {
    let mut rig = two_modules();
    rig.member("b").hangs = Some("apply");
    rig.settle();
    rig.wish("a", |it| it.desired.settings = json!({"off": 1}));
    rig.settle();
    assert_eq!(only(&rig.steps, "a enabled").len(), 2);
}

#[test]
fn after_a_restart_applications_get_what_was_installed_even_while_a_global_hook_fails() {
    let mut rig = two_modules();
    (rig.member("a").hooks, rig.member("a").fails) = (vec![hook("h", &[Stage::AfterHelm])], Some("afterHelm"));
    rig.member("global").hooks = vec![hook("h", &[Stage::OnStartup])];
    rig.settle();
    let before = rig.provided.clone();
    assert_eq!(Vec::from_iter(before.modules.keys()), ["b"]);
    for fails in [None, Some("onStartup")] {
        rig.member("global").fails = fails;
        rig.restart();
        rig.settle();
        assert_eq!((&rig.provided, rig.paused), (&before, false));
    }
}

#[test]
fn webhooks_that_block_main_have_their_hooks_loaded_and_go_when_their_module_is_switched_off() {
    let mut rig = two_modules();
    // It has a release, and no status that says so.
    (rig.member("a").hooks, rig.member("a").fails) = (vec![hook("h", &[Stage::AfterHelm])], Some("afterHelm"));
    rig.member("global").hooks = vec![hook("h", &[Stage::BeforeAll])];
    rig.settle();
    (rig.member("global").fails, rig.member("b").fails) = (Some("beforeAll"), Some("load"));
    rig.restart();
    rig.settle();
    assert!(rig.app("a").loaded().is_some());
    for name in ["a", "b"] {
        assert!(rig.member(name).registered);
        rig.wish(name, |it| it.enabled = Some(false));
        rig.settle();
        assert!(!rig.member(name).registered && rig.member(name).released.is_some());
    }
}

#[test]
fn a_module_that_waits_says_for_whom() {
    let mut rig = Rig::new(vec![
        module("a", None, &[]),
        module("b", None, &["a"]),
        module("c", None, &["b"]),
        module("d", None, &["typo"]),
    ]);
    let says = |rig: &mut Rig, name| {
        rig.pass(32);
        rig.app(name).status().summary.message
    };
    rig.member("global").hooks = vec![hook("h", &[Stage::BeforeAll])];
    (rig.member("global").fails, rig.member("a").fails) = (Some("load"), Some("apply"));
    assert_eq!(says(&mut rig, "c"), "held up by the failure of module/global");
    rig.member("global").fails = None;
    assert_eq!(says(&mut rig, "c"), "held up by the failure of module/a");
    assert!(says(&mut rig, "d").ends_with("the platform has no module 'typo'"));
    rig.member("a").fails = None;
    assert_eq!(says(&mut rig, "c"), "");
    rig.member("global").fails = Some("beforeAll");
    rig.wish("c", |it| it.enabled = Some(false));
    rig.wish("c", |it| it.enabled = Some(true));
    assert_eq!(
        says(&mut rig, "c"),
        "it was disabled, and the next converge evaluates it again; held up by the failure of module/global"
    );
}
