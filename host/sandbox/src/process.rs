//! `process-hooks`: translates between a run and the file formats of addon-operator.

use barbless_domain::declaration::v1::printed;
use barbless_domain::grant::Interface;
use barbless_domain::hook::HookDeclaration;
use barbless_domain::limits::HOOKS_PER_PACKAGE;
use barbless_domain::run::{RunEnd, RunInput};
use wasmtime::Store;
use wasmtime::component::{ComponentExportIndex, ComponentType, Instance, Lift, TypedFunc};

use crate::contract::exports::barbless::hooks::hooks::HookError;
use crate::error::LoadError;
use crate::outcome::hook_error;
use crate::state::State;
use crate::text::shown;
use request::Request;
use response::Response;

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

pub(crate) fn declarations(hooks: &[HookConfig]) -> Result<Vec<HookDeclaration>, LoadError> {
    let declare = |hook: &HookConfig| {
        printed::declaration(&hook.name, &hook.config).map_err(|problems| {
            // The lines are not those of a file.
            let problems = Vec::from_iter(problems.iter().map(|it| format!("{}: {}", it.path, it.message)));
            LoadError::BadDeclaration { what: shown(&format!("hook '{}': {}", hook.name, problems.join("; ")), 2048) }
        })
    };
    hooks.iter().take(HOOKS_PER_PACKAGE + 1).map(declare).collect()
}

pub(crate) async fn run(
    store: &mut Store<State>,
    instance: &Instance,
    export: ComponentExportIndex,
    hooks: &[HookDeclaration],
    input: &RunInput,
) -> wasmtime::Result<RunEnd> {
    let failed = |code: &str, message| {
        hook_error(HookError { code: code.to_owned(), message, hint: None, retry_after_ms: None })
    };
    let Some((index, hook)) = (0..).zip(hooks).find(|(_, hook)| hook.name == input.hook) else {
        return Ok(failed("HookNotFound", format!("the component has no hook '{}'", input.hook)));
    };
    let request = match Request::new(index, hook, input, store.data().limits.memory_bytes) {
        Ok(request) => request,
        Err(why) => return Ok(failed("SnapshotNotSynchronised", why)),
    };
    let function = instance.get_typed_func::<(Request,), (Response,)>(&mut *store, export)?;
    let (response,) = function.call_async(&mut *store, (request,)).await?;
    response.collect(store.data_mut(), input)?;
    Ok(response.error.map_or(RunEnd::Ok, |message| failed("HookProgramFailed", message)))
}

/// The key below which a module's hooks see its values. An application's values are the whole document.
fn values_key(input: &RunInput) -> Option<String> {
    input.instance.is_module.then(|| barbless_domain::module::values_key(&input.instance.name))
}
