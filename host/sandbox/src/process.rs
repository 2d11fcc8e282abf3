//! `process-hooks`: translates between a run and the file formats of addon-operator.

use barbless_package::grant::Interface;
use barbless_package::hook::HookDeclaration;
use barbless_package::hook::declaration::v1::printed;
use barbless_package::json::DocumentBudget;
use barbless_package::limits::HOOKS_PER_PACKAGE;
use barbless_package::reason::Code;
use barbless_package::run::{RunEnd, RunInput};
use wasmtime::Store;
use wasmtime::component::{ComponentExportIndex, ComponentType, Instance, Lift, TypedFunc};

use crate::component::Component;
use crate::contract::exports::barbless::hooks::hooks::HookError;
use crate::error::LoadError;
use crate::outcome::hook_error;
use crate::state::State;
use crate::text::shown;
pub use options::ProcessOptions;
use request::Request;
use response::Response;

mod options;
mod request;
mod response;

pub(crate) const INTERFACE: &str = "process-hooks";
/// The interfaces whose data the request and the response carry.
pub(crate) const IMPLIED: [Interface; 7] = [
    Interface::PatchCollector,
    Interface::Snapshots,
    Interface::Values,
    Interface::Settings,
    Interface::Instance,
    Interface::Metrics,
    Interface::Review,
];

#[derive(ComponentType, Lift)]
#[component(record)]
pub(crate) struct HookConfig {
    name: String,
    config: String,
}

/// Checks the types of both functions, and returns `config`.
pub(crate) fn config(
    store: &mut Store<State>,
    instance: &Instance,
    config: ComponentExportIndex,
    run: ComponentExportIndex,
) -> wasmtime::Result<TypedFunc<(), (Vec<HookConfig>,)>> {
    instance.get_typed_func::<(Request,), (Response,)>(&mut *store, run)?;
    instance.get_typed_func(store, config)
}

/// The hooks that have a binding. addon-operator accepts the others too, and never runs them.
pub(crate) fn declarations(
    hooks: &[HookConfig],
    budget: &mut DocumentBudget,
) -> Result<Vec<HookDeclaration>, LoadError> {
    let mut declarations = Vec::new();
    for hook in hooks.iter().take(HOOKS_PER_PACKAGE + 1) {
        match printed::declaration_within(&hook.name, &hook.config, budget) {
            Ok(declaration) => declarations.push(declaration),
            Err(problems) if problems.iter().all(|it| it.reason == Code::NoBindings) => {
                tracing::warn!("hook '{}' has no binding and never runs", shown(&hook.name, 253));
            }
            Err(problems) => {
                // The lines are not those of a file.
                let problems = problems.iter().map(|it| {
                    let place = if it.path.is_empty() { String::new() } else { format!("{}: ", it.path) };
                    let hint = it.hint.as_ref().map(|hint| format!(" ({hint})")).unwrap_or_default();
                    format!("{place}{}{hint}", it.message)
                });
                let what = format!("hook '{}': {}", hook.name, Vec::from_iter(problems).join("; "));
                return Err(LoadError::BadDeclaration { what: shown(&what, 2048) });
            }
        }
    }
    Ok(declarations)
}

/// The names in the order of `config`, by which a request selects its hook.
pub(crate) fn names(hooks: &[HookConfig]) -> Vec<String> {
    hooks.iter().take(HOOKS_PER_PACKAGE + 1).map(|it| shown(&it.name, 256)).collect()
}

pub(crate) async fn run(
    store: &mut Store<State>,
    instance: &Instance,
    export: ComponentExportIndex,
    component: &Component,
    input: &RunInput,
    options: ProcessOptions,
) -> wasmtime::Result<RunEnd> {
    let failed = |code: &str, message| {
        hook_error(HookError { code: code.to_owned(), message, hint: None, retry_after_ms: None })
    };
    let wanted = barbless_package::attachment::declared_name(&input.hook);
    let index = (0..).zip(component.process_names()).find_map(|(index, name)| (name == wanted).then_some(index));
    let Some((index, hook)) = index.zip(component.hooks().iter().find(|hook| hook.name == wanted)) else {
        return Ok(failed(Code::HookNotFound.as_str(), format!("the component has no hook '{}'", input.hook)));
    };
    let request = match Request::new(index, hook, input, options, store.data().limits.memory_bytes) {
        Ok(request) => request,
        Err(why) => return Ok(failed(Code::SnapshotNotSynchronised.as_str(), why)),
    };
    let function = instance.get_typed_func::<(Request,), (Response,)>(&mut *store, export)?;
    let (response,) = function.call_async(&mut *store, (request,)).await?;
    let not_yet = response.collect(store.data_mut(), input, options)?;
    let error = response.error.map(|message| failed(Code::HookProgramFailed.as_str(), message));
    Ok(error.or(not_yet.map(hook_error)).unwrap_or(RunEnd::Ok))
}

/// The key below which a module's hooks see its values. An application's values are the whole document.
fn values_key(input: &RunInput) -> Option<String> {
    input.instance.is_module.then(|| barbless_package::package::module::values_key(&input.instance.name))
}
