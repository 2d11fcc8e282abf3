//! The field `component` of an attachment: a WebAssembly component, compressed with gzip and in base64.

use std::io::Read as _;

use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};

/// The size of a component after decompression. Code that fits into the attachments has less than a quarter of it.
const BYTES_MAX: u64 = 4 << 20;

/// The text of the field.
///
/// # Errors
/// None for a slice; the signature is that of the compressor.
pub fn encode(component: &[u8]) -> std::io::Result<String> {
    let mut compressed = Vec::new();
    GzEncoder::new(component, Compression::best()).read_to_end(&mut compressed)?;
    Ok(STANDARD.encode(compressed))
}

pub(super) fn decode(text: &str) -> Result<Vec<u8>, Failure> {
    let invalid = |why: String| {
        let hint = "`--attach FILE.wasm` writes this field, and so does `gzip -9n <FILE.wasm | base64`";
        Code::BadAttachment.failure(format!("`component` {why}")).hint(hint)
    };
    let compressed = STANDARD.decode(String::from_iter(text.split_whitespace()));
    let compressed = compressed.map_err(|_| invalid("is not base64".to_owned()))?;
    let mut component = Vec::new();
    let read = GzDecoder::new(&*compressed).take(BYTES_MAX + 1).read_to_end(&mut component);
    if read.map_err(|error| invalid(format!("cannot be decompressed: {error}")))? as u64 > BYTES_MAX {
        return Err(invalid(format!("expands to more than {BYTES_MAX} bytes")).hint("publish it as an extension"));
    }
    Ok(component)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_component_is_decoded_up_to_its_limit() {
        let largest = vec![0; BYTES_MAX as usize];
        assert!(decode(&format!(" {}\n", encode(&largest).unwrap())).unwrap() == largest);
        let error = |text: &str| decode(text).unwrap_err().message;
        assert!(error(&encode(&[&largest[..], &[0]].concat()).unwrap()).contains("expands to more than"));
        assert!(error("AGFzbQ0AAQAAAAAAAAAA").contains("cannot be decompressed"));
        assert!(error("?").contains("is not base64"));
    }
}
