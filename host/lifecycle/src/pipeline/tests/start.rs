//! What precedes the operation on each path: the CRDs, and then the bindings.

use super::*;
use crate::event::Recorded;
use barbless_package::hook::KubernetesBinding;

fn controller() -> World {
    let widgets = KubernetesBinding { api_version: "example.com/v1".to_owned(), ..objects("widgets") };
    World { hooks: vec![hook("a", vec![Binding::Kubernetes(widgets)])], ..World::new() }
}

#[test]
fn crds_are_created_before_their_watches_start() {
    let mut world = controller();
    world.observe(input_of("1.0.0"));
    world.settle();
    assert_eq!(
        world.take_log()[4..],
        ["Configure", "CreateCrds", "StartBindings", "synchronization a", "Render", "Apply"]
    );
    world.observe(input_of("1.0.0").with_settings(json!({"a": 1})));
    world.settle();
    assert_eq!(world.take_log(), ["Configure", "Render"]);
}

#[test]
fn a_deletion_that_a_new_process_finds_starts_the_bindings_and_writes_no_crd() {
    for (step, expected) in [
        (None, &["persist BeforeHooks", "StartBindings", "persist Uninstall", "Uninstall"][..]),
        (Some(DeletionStep::Uninstall), &["persist Uninstall", "StartBindings", "Uninstall", "synchronization a"]),
        (Some(DeletionStep::AfterHooks), &["persist AfterHooks", "persist StopHooks"]),
    ] {
        let mut world = World { released: installed().released, ..controller() };
        let recorded = Recorded { version: Some("1.0.0".to_owned()), installed: true, ..Recorded::default() };
        world.observe(input_of("1.0.0").with_recorded(recorded).deleted().at_deletion_step(step));
        world.settle();
        assert_eq!(world.take_log()[3..][..expected.len()], *expected);
        assert!(world.app.is_finished());
    }
}
