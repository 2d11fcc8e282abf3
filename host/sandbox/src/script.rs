//! Script components: an interpreter, followed by one custom section with its program.
//!
//! Only the interpreter is compiled. Its machine code is cached by the digest of exactly the bytes that were compiled, so
//! no program can influence the code that another one runs on.

use wasmparser::BinaryReader;

/// The name of the custom section.
pub const SECTION: &str = "barbless:script";
/// The largest program, in bytes. It stays in memory while its component is loaded, and each call copies it.
pub const SOURCE_BYTES: u64 = 32 << 20;

/// Bytes of the magic number and the version.
const HEADER_BYTES: usize = 8;
const CUSTOM_SECTION_ID: u8 = 0;

/// Makes a component that runs `source` on `interpreter`.
#[must_use]
pub fn attach(interpreter: &[u8], source: &[u8]) -> Vec<u8> {
    let name = [leb128(SECTION.len()).as_slice(), SECTION.as_bytes()].concat();
    [interpreter, &[CUSTOM_SECTION_ID], &leb128(name.len() + source.len()), &name, source].concat()
}

/// The interpreter and the source, if this component has a script section after its last section of another type. Other
/// custom sections, such as a build stamp, may follow the script; they are not part of the interpreter.
#[must_use]
pub fn split(component: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut reader = BinaryReader::new(component, 0);
    reader.read_bytes(HEADER_BYTES).ok()?;
    let mut found = None;
    while !reader.eof() {
        let (start, id) = (reader.current_position(), reader.read_u8().ok()?);
        let mut section = reader.read_reader().ok()?;
        if id != CUSTOM_SECTION_ID {
            found = None;
        } else if section.read_string().ok()? == SECTION {
            found = Some((component.get(..start)?, section.read_bytes(section.bytes_remaining()).ok()?));
        }
    }
    found
}

fn leb128(mut number: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
    bytes
}
