//! `script`: the program of an interpreter. It is available in every call, because it also declares the hooks.

use std::sync::Arc;

use wasmtime::StoreContextMut;
use wasmtime::component::Linker;

use crate::contract;
use crate::state::State;

/// Generated bindings would return a `Vec`, which is one more copy of the source in each call.
pub(super) fn link(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let (major, minor, patch) = contract::VERSION;
    let name = format!("{}/{}@{major}.{minor}.{patch}", contract::PACKAGE, super::SCRIPT);
    linker.instance(&name)?.func_wrap("source", |mut store: StoreContextMut<'_, State>, (): ()| {
        let state = store.data_mut();
        state.count()?;
        Ok((Arc::clone(&state.script),))
    })
}
