//! The imports of a component. Each interface is one module that holds its host functions, their checks and limits, and
//! what it records of a run. See `docs/internals/adding-a-capability.md`.

use std::collections::BTreeSet;

use barbless_package::grant::Interface;
use barbless_package::run::RunOutcome;
use wasmtime::component::{HasSelf, Linker};

use crate::contract::barbless::hooks::types;
use crate::state::State;

mod base_values;
mod clock;
mod cluster;
mod crds;
mod credentials;
mod event_loop;
mod http;
mod instance;
pub(crate) mod log;
pub(crate) mod metrics;
pub(crate) mod patch_collector;
mod random;
mod release;
mod review;
mod run_state;
mod script;
mod settings;
pub(crate) mod snapshots;
mod task;
pub(crate) mod values;
pub(crate) mod wasi;

pub(crate) const SCRIPT: &str = "script";
/// Interfaces that need no grant and are always linked. They only compute, from their arguments and the input of the call.
pub(crate) const GRANT_FREE: [&str; 3] = ["certificates", "password-hashes", SCRIPT];

/// What the sandbox needs to know of a capability.
struct Capability {
    /// Adds its host functions to a linker.
    link: fn(&mut Linker<State>) -> wasmtime::Result<()>,
    /// Moves what it collected during a run into the outcome.
    record: fn(&mut State, &mut RunOutcome),
}

/// The match has no default, so an interface without an implementation does not compile.
fn of(interface: Interface) -> Capability {
    match interface {
        Interface::PatchCollector => patch_collector::CAPABILITY,
        Interface::Snapshots => snapshots::CAPABILITY,
        Interface::Values => values::CAPABILITY,
        Interface::Settings => settings::CAPABILITY,
        Interface::Instance => instance::CAPABILITY,
        Interface::Log => log::CAPABILITY,
        Interface::Metrics => metrics::CAPABILITY,
        Interface::Clock => clock::CAPABILITY,
        Interface::Random => random::CAPABILITY,
        Interface::Review => review::CAPABILITY,
        Interface::Wasi => wasi::CAPABILITY,
        Interface::Cluster => cluster::CAPABILITY,
        Interface::Http => http::CAPABILITY,
    }
}

impl types::Host for State {}

/// The interface whose grant an import needs.
pub(crate) fn grant_of(import: &str) -> Option<Interface> {
    match import {
        "release" | "crds" | "task" | "run-state" => Some(Interface::Snapshots),
        "server-side-apply" => Some(Interface::PatchCollector),
        "event-loop" => Some(Interface::Http),
        "outputs" | "base-values" => Some(Interface::Values),
        other => Interface::parse(other).filter(|it| *it != Interface::Wasi),
    }
}

/// A linker that has these interfaces, those of [`GRANT_FREE`], and no other.
pub(crate) fn linker(engine: &wasmtime::Engine, interfaces: &BTreeSet<Interface>) -> wasmtime::Result<Linker<State>> {
    let mut linker = Linker::new(engine);
    types::add_to_linker::<State, HasSelf<State>>(&mut linker, |state| state)?;
    credentials::link(&mut linker)?;
    script::link(&mut linker)?;
    for &interface in interfaces {
        (of(interface).link)(&mut linker)?;
    }
    Ok(linker)
}

/// Completes the outcome of a run, in the order of [`Interface::ALL`].
pub(crate) fn record(state: &mut State, outcome: &mut RunOutcome) {
    for interface in Interface::ALL {
        (of(interface).record)(state, outcome);
    }
}
