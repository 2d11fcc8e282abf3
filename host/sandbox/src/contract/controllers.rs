//! The world `controller-component`, and the controllers that its export declares.

use barbless_package::hook::controller::ControllerBinding;
use barbless_package::hook::{Binding, HookDeclaration};
use barbless_package::limits::HOOKS_PER_PACKAGE;

use crate::error::LoadError;
use crate::text::shown;

wasmtime::component::bindgen!({
    path: "wit",
    world: "controller-component",
    imports: { "barbless:hooks/run-state": async | trappable, default: trappable },
    exports: { default: async },
    with: { "barbless:hooks/patch-collector": crate::contract::barbless::hooks::patch_collector },
});

use exports::barbless::hooks::controllers::Controller;

pub(crate) const INTERFACE: &str = "controllers";

/// The results of `describe`.
pub(crate) type Results = (Vec<Controller>,);

/// Adds each controller to the bindings of its hook. The domain checks the bindings that it names.
pub(crate) fn add_to(mut hooks: Vec<HookDeclaration>, (all,): Results) -> Result<Vec<HookDeclaration>, LoadError> {
    let bad = |what| LoadError::BadDeclaration { what };
    if all.len() > HOOKS_PER_PACKAGE {
        return Err(bad(format!("it has {} controllers, more than {HOOKS_PER_PACKAGE}", all.len())));
    }
    for Controller { hook, binding, owns, finalizer } in all {
        let declaration = hooks.iter_mut().find(|it| it.name == hook);
        let unknown = || bad(format!("'{INTERFACE}' names the hook '{}', which does not exist", shown(&hook, 64)));
        declaration.ok_or_else(unknown)?.bindings.push(Binding::Controller(ControllerBinding {
            binding,
            owns,
            finalizer,
        }));
    }
    Ok(hooks)
}
