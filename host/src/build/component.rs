//! From a core module to a component in its place.

use std::fs;
use std::path::{Path, PathBuf};

use wasm_encoder::{ComponentSection as _, CustomSection};
use wasmparser::{Parser, Payload};
use wit_component::{ComponentEncoder, DecodedWasm};

use super::BuildError;

/// What the host loads at most, and therefore what is worth building.
pub(super) const BYTES_MAX: u64 = barbless_package::limits::COMPONENT_BYTES;

/// The interfaces of the contract begin with it.
const CONTRACT: &str = "barbless:hooks/";

/// Makes a component of a module that carries its world in a section, as `wit-bindgen` puts it there, and checks that it
/// is valid and has something to offer.
pub(super) fn encode(name: &str, module: &[u8]) -> Result<Vec<u8>, BuildError> {
    let failed = |detail: String| BuildError::Encode { name: name.to_owned(), detail };
    // A module that was built for WASI components is one already.
    let component = if module.get(4..8) == Some(&[0x0d, 0, 1, 0]) {
        module.to_vec()
    } else {
        ComponentEncoder::default()
            .module(module)
            .and_then(|encoder| encoder.validate(true).encode())
            .map_err(|error| failed(format!("{error:#}")))?
    };
    match wit_component::decode(&component).map_err(|error| failed(format!("{error:#}")))? {
        DecodedWasm::Component(resolve, world) => {
            let exports = resolve.worlds.get(world).map(|world| &world.exports);
            let has_any = exports
                .is_some_and(|exports| exports.keys().any(|key| resolve.name_world_key(key).starts_with(CONTRACT)));
            if has_any { Ok(component) } else { Err(BuildError::NoHooks { name: name.to_owned() }) }
        }
        DecodedWasm::WitPackage(..) => Err(BuildError::NoHooks { name: name.to_owned() }),
    }
}

/// The content of the last custom section with this name.
pub(super) fn section<'a>(component: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let sections = Parser::new(0).parse_all(component).map_while(Result::ok).filter_map(|payload| match payload {
        Payload::CustomSection(section) if section.name() == name => Some(section.data()),
        _ => None,
    });
    sections.last()
}

pub(super) fn add_section(component: &mut Vec<u8>, name: &str, data: &[u8]) {
    CustomSection { name: name.into(), data: data.into() }.append_to_component(component);
}

/// Puts a component in place in one step.
pub(super) fn put(out: &Path, component: &[u8]) -> Result<(), BuildError> {
    let write = |source| BuildError::Write { path: out.to_owned(), source };
    let temporary = temporary_name(out);
    let written = fs::write(&temporary, component).and_then(|()| fs::rename(&temporary, out));
    if written.is_err() {
        // Best effort: the error that matters is the one of writing.
        let _ = fs::remove_file(&temporary);
    }
    written.map_err(write)
}

/// In the same folder, since a rename cannot cross file systems; with the process, so that two builds do not meet.
fn temporary_name(out: &Path) -> PathBuf {
    let mut name = out.file_name().unwrap_or_default().to_owned();
    name.push(format!(".{}.wasm.tmp", std::process::id()));
    out.with_file_name(name)
}
