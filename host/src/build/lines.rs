//! Replaces the debug information of a Rust hook with a small table of source lines for stack traces.
//!
//! DWARF is many times larger than the code and contains paths of the build machine, and the operator would have to parse it
//! from an untrusted package. The table covers only the crate's own files. `barbless_sandbox::trace` describes its format.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::path::Path;

use addr2line::Context;
use addr2line::gimli::{Dwarf, EndianSlice, LittleEndian, SectionId};
use barbless_sandbox::trace::TABLE_BYTES;
use wasm_encoder::Encode as _;
use wasmparser::{BinaryReader, FunctionBody, Operator, Parser, Payload, TypeRef};

const HEADER_BYTES: usize = 8;
const CUSTOM_SECTION_ID: u8 = 0;
/// In a component.
const MODULE_SECTION_ID: u8 = 1;

/// A module or a component without DWARF and function names. `None` if it is malformed.
pub(crate) fn strip(wasm: &[u8]) -> Option<Vec<u8>> {
    let mut reader = BinaryReader::new(wasm, 0);
    let mut stripped = reader.read_bytes(HEADER_BYTES).ok()?.to_vec();
    while !reader.eof() {
        let (id, mut section) = (reader.read_u8().ok()?, reader.read_reader().ok()?);
        let content = section.clone().read_bytes(section.bytes_remaining()).ok()?;
        if id == CUSTOM_SECTION_ID && section.read_string().is_ok_and(|it| it == "name" || it.starts_with(".debug_")) {
            continue;
        }
        stripped.push(id);
        match id {
            MODULE_SECTION_ID if Parser::is_component(wasm) => strip(content)?.as_slice().encode(&mut stripped),
            _ => content.encode(&mut stripped),
        }
    }
    Some(stripped)
}

/// The table for the sources below `folder`. Empty if there is no usable DWARF.
pub(super) fn table(wasm: &[u8], folder: &Path) -> String {
    let mut module = Module::default();
    for payload in Parser::new(0).parse_all(wasm).map_while(Result::ok) {
        match payload {
            Payload::ImportSection(imports) => {
                module.imports =
                    imports.into_imports().flatten().filter(|it| matches!(it.ty, TypeRef::Func(_))).count();
            }
            Payload::CodeSectionStart { unchecked_range, .. } => module.code_start = unchecked_range.start,
            Payload::CodeSectionEntry(body) => module.bodies.push(body),
            Payload::CustomSection(section) => {
                module.custom.insert(section.name(), section.data());
            }
            Payload::End(_) if module.custom.contains_key(".debug_line") => {
                return module.table(folder).unwrap_or_default();
            }
            Payload::End(_) => module = Module::default(),
            _ => {}
        }
    }
    String::new()
}

#[derive(Default)]
struct Module<'a> {
    /// Imported functions, which come first in the index.
    imports: usize,
    /// DWARF addresses are relative to this offset.
    code_start: u64,
    bodies: Vec<FunctionBody<'a>>,
    custom: HashMap<&'a str, &'a [u8]>,
}

impl Module<'_> {
    fn table(&self, folder: &Path) -> Option<String> {
        let section = |id: SectionId| {
            Ok::<_, ()>(EndianSlice::new(self.custom.get(id.name()).copied().unwrap_or_default(), LittleEndian))
        };
        let context = Context::from_dwarf(Dwarf::load(section).ok()?).ok()?;
        let mut table = String::new();
        for (body, index) in self.bodies.iter().zip(self.imports..) {
            for (operator, offset) in body.get_operators_reader().ok()?.into_iter_with_offsets().map_while(Result::ok) {
                // A frame is at a call, at a panic, or at the time check of a loop.
                if !matches!(
                    operator,
                    Operator::Call { .. }
                        | Operator::CallIndirect { .. }
                        | Operator::Unreachable
                        | Operator::Loop { .. }
                ) {
                    continue;
                }
                let frames = own_frames(&context, offset - self.code_start, folder).unwrap_or_default();
                if !frames.is_empty() && table.len() + frames.len() + 32 < TABLE_BYTES {
                    // Writing to a string cannot fail.
                    let _ = writeln!(table, "{index} {}\t{}", offset - body.range().start, frames);
                }
            }
        }
        Some(table)
    }
}

/// The functions at an address that are in `folder`, innermost first. There are several where code was inlined.
fn own_frames(context: &Context<EndianSlice<'_, LittleEndian>>, address: u64, folder: &Path) -> Option<String> {
    let (mut frames, mut found) = (context.find_frames(address).skip_all_loads().ok()?, Vec::new());
    while let Some(frame) = frames.next().ok()? {
        let Some(location) = frame.location else { continue };
        let Some(file) = location.file.and_then(|it| Path::new(it).strip_prefix(folder).ok()) else { continue };
        let function = frame.function.as_ref().and_then(|it| it.raw_name().ok()).unwrap_or_default();
        let line = location.line.map(|it| format!(":{it}")).unwrap_or_default();
        found.push(format!("{function}\t{}{line}", file.display()));
    }
    Some(found.join("\t"))
}
