//! Validates and compiles a component, and bounds what the host has to load of the result. Time and memory are not bounded
//! here: a valid component of 1 MB can take gigabytes to validate.

use barbless_package::limits::GuestLimits;
use object::read::elf::ElfFile64;
use object::{Endianness, Object as _, ObjectSection as _};
use serde::{Deserialize, Serialize};
use wasmparser::{Validator, WasmFeatures};
use wasmtime::Engine;

use crate::error::{LoadError, METADATA};
use crate::text::shown;

/// Bytes of machine code for one byte of the largest component. Real components have 2 to 5.
const GROWTH: u64 = 6;
/// Bytes of machine code that even a tiny component may have.
const MACHINE_CODE_MIN: u64 = 16 << 20;
/// The section with types, names and initialisers. The host maps the rest, but parses this into dozens of times its size.
const METADATA_SECTION: &str = ".wasmtime.info";
/// Bytes of that section. A Go hook has 600 KiB.
const METADATA_BYTES: u64 = 3 << 20;
/// The same for each function that a component may have, if that is more.
const METADATA_BYTES_PER_FUNCTION: u64 = 39;

/// What is wrong with a component.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Refusal {
    Malformed { offset: u64, what: String },
    NotCompiled { what: String },
    MachineCode { actual: u64, limit: u64 },
    Metadata { actual: u64, limit: u64 },
}

impl From<Refusal> for LoadError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Malformed { offset, what } => Self::Malformed { offset, what },
            Refusal::NotCompiled { what } => Self::Compile { what },
            Refusal::MachineCode { actual, limit } => Self::TooLarge { what: "bytes of machine code", actual, limit },
            Refusal::Metadata { actual, limit } => Self::TooLarge { what: METADATA, actual, limit },
        }
    }
}

pub(super) fn machine_code_max(limits: &GuestLimits) -> u64 {
    limits.component_bytes.saturating_mul(GROWTH).max(MACHINE_CODE_MIN)
}

pub(super) fn compile(engine: &Engine, wasm: &[u8], limits: &GuestLimits) -> Result<Vec<u8>, Refusal> {
    validate(wasm)?;
    let not_compiled = |error| Refusal::NotCompiled { what: shown(&format!("{error:#}"), 1024) };
    let artefact = engine.precompile_component(wasm).map_err(not_compiled)?;
    let actual = artefact.len() as u64;
    let limit = machine_code_max(limits);
    if actual > limit {
        return Err(Refusal::MachineCode { actual, limit });
    }
    let limit = METADATA_BYTES.max(METADATA_BYTES_PER_FUNCTION * u64::from(limits.component_functions));
    match metadata_bytes(&artefact) {
        Some(actual) if actual > limit => Err(Refusal::Metadata { actual, limit }),
        Some(_) => Ok(artefact),
        None => Err(Refusal::NotCompiled { what: format!("its machine code has no section {METADATA_SECTION}") }),
    }
}

/// Checks the component against the allowed proposals. The engine alone would accept more, such as typed function references.
fn validate(wasm: &[u8]) -> Result<(), Refusal> {
    // The engine has no garbage collector, so that references to host objects do not exist either.
    let features = WasmFeatures::WASM2
        .difference(WasmFeatures::GC_TYPES)
        .union(WasmFeatures::COMPONENT_MODEL)
        .union(WasmFeatures::EXTENDED_CONST)
        .union(WasmFeatures::MULTI_MEMORY);
    match Validator::new_with_features(features).validate_all(wasm) {
        Ok(_types) => Ok(()),
        Err(error) => Err(Refusal::Malformed { offset: error.offset(), what: shown(error.message(), 512) }),
    }
}

fn metadata_bytes(artefact: &[u8]) -> Option<u64> {
    Some(ElfFile64::<Endianness>::parse(artefact).ok()?.section_by_name(METADATA_SECTION)?.size())
}
