//! `script`: the program of an interpreter. It is available in every call, because it also declares the hooks.

use std::sync::Arc;

use wasmtime::StoreContextMut;
use wasmtime::component::Linker;

use crate::contract::full_name;
use crate::state::State;

/// Generated bindings would return a `Vec`, which is one more copy of the source in each call.
pub(super) fn link(linker: &mut Linker<State>) -> wasmtime::Result<()> {
    let mut instance = linker.instance(&full_name(super::SCRIPT))?;
    instance.func_wrap("source", |mut store: StoreContextMut<'_, State>, (): ()| {
        let state = store.data_mut();
        state.count()?;
        Ok((Arc::clone(&state.script),))
    })
}
