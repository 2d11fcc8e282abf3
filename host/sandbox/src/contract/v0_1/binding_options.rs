//! `binding-options`: the queues and failure policies that a component declares for single bindings.

use barbless_domain::hook::{Binding, FailurePolicy, HookDeclaration};
use barbless_domain::limits::{BINDINGS_PER_HOOK, HOOKS_PER_PACKAGE};

use crate::error::LoadError;
use crate::text::shown;
use generated::exports::barbless::hooks::binding_options as wit;

#[allow(unreachable_pub, reason = "generated")]
mod generated {
    wasmtime::component::bindgen!({ path: "wit/released/0.1.2", world: "with-binding-options", exports: { default: async } });
}

pub(crate) const INTERFACE: &str = "binding-options";

/// The results of `describe`.
pub(crate) type Results = (Vec<wit::Options>,);

/// Attaches each of the options to the binding that it names.
pub(crate) fn apply(mut hooks: Vec<HookDeclaration>, (all,): Results) -> Result<Vec<HookDeclaration>, LoadError> {
    let bad = |what| Err(LoadError::BadDeclaration { what });
    // The caller rejects these, and searching them would take long.
    if hooks.len() > HOOKS_PER_PACKAGE || hooks.iter().any(|hook| hook.bindings.len() > BINDINGS_PER_HOOK) {
        return Ok(hooks);
    }
    for options in all {
        let hook = hooks.iter_mut().find(|hook| hook.name == options.hook);
        let binding = hook.into_iter().flat_map(|hook| &mut hook.bindings).find(|it| match (it, options.kind) {
            (Binding::Schedule(it), wit::BindingKind::Schedule) => it.name == options.binding,
            (Binding::Kubernetes(it), wit::BindingKind::Kubernetes) => it.name == options.binding,
            _ => false,
        });
        let Some(binding) = binding else {
            let (hook, binding) = (shown(&options.hook, 64), shown(&options.binding, 64));
            return bad(format!(
                "'{INTERFACE}' names the binding '{binding}' of hook '{hook}' twice, or it does not exist"
            ));
        };
        let on_failure = match options.on_failure {
            wit::FailurePolicy::Retry => FailurePolicy::Retry,
            wit::FailurePolicy::Ignore => FailurePolicy::Ignore,
            wit::FailurePolicy::NotReady => FailurePolicy::NotReady,
        };
        *binding = binding.queued(&options.queue, on_failure);
    }
    Ok(hooks)
}
