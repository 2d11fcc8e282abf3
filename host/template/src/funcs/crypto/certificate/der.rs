//! The parts of X.509 certificates and private keys, encoded and parsed by `yasna` and `pem`.
//!
//! Fields are assembled one by one, because installed releases depend on the exact bytes.

use yasna::{
    Tag, construct_der, encode_der,
    models::ObjectIdentifier,
    tags::{TAG_GENERALIZEDTIME, TAG_UTCTIME},
};

pub(super) const ECDSA_SHA256: &[u64] = &[1, 2, 840, 10045, 4, 3, 2];
pub(super) const ECDSA_SHA384: &[u64] = &[1, 2, 840, 10045, 4, 3, 3];
pub(super) const ECDSA_SHA512: &[u64] = &[1, 2, 840, 10045, 4, 3, 4];
pub(super) const EC_PUBLIC_KEY: &[u64] = &[1, 2, 840, 10045, 2, 1];
pub(super) const P256: &[u64] = &[1, 2, 840, 10045, 3, 1, 7];
pub(super) const P384: &[u64] = &[1, 3, 132, 0, 34];
pub(super) const P521: &[u64] = &[1, 3, 132, 0, 35];
pub(super) const RSA: &[u64] = &[1, 2, 840, 113549, 1, 1, 1];
pub(super) const RSA_SHA256: &[u64] = &[1, 2, 840, 113549, 1, 1, 11];
pub(super) const ED25519: &[u64] = &[1, 3, 101, 112];
pub(super) const KEY_USAGE: &[u64] = &[2, 5, 29, 15];
pub(super) const EXTENDED_KEY_USAGE: &[u64] = &[2, 5, 29, 37];
pub(super) const BASIC_CONSTRAINTS: &[u64] = &[2, 5, 29, 19];
pub(super) const SUBJECT_KEY_ID: &[u64] = &[2, 5, 29, 14];
pub(super) const AUTHORITY_KEY_ID: &[u64] = &[2, 5, 29, 35];
pub(super) const SUBJECT_ALT_NAME: &[u64] = &[2, 5, 29, 17];
pub(super) const SERVER_AUTH: &[u64] = &[1, 3, 6, 1, 5, 5, 7, 3, 1];
pub(super) const CLIENT_AUTH: &[u64] = &[1, 3, 6, 1, 5, 5, 7, 3, 2];
const COMMON_NAME: &[u64] = &[2, 5, 4, 3];

pub(super) fn sequence(parts: &[Vec<u8>]) -> Vec<u8> {
    construct_der(|writer| writer.write_sequence(|fields| parts.iter().for_each(|part| fields.next().write_der(part))))
}

pub(super) fn oid(arcs: &[u64]) -> Vec<u8> {
    encode_der(&ObjectIdentifier::from_slice(arcs))
}

/// A number that is not negative, from its big-endian bytes.
pub(super) fn integer(bytes: &[u8]) -> Vec<u8> {
    construct_der(|writer| writer.write_bigint_bytes(bytes, true))
}

pub(super) fn bits(unused: usize, bytes: &[u8]) -> Vec<u8> {
    construct_der(|writer| writer.write_bitvec_bytes(bytes, bytes.len() * 8 - unused))
}

pub(super) fn explicit(tag: u64, content: &[u8]) -> Vec<u8> {
    construct_der(|writer| writer.write_tagged(Tag::context(tag), |writer| writer.write_der(content)))
}

pub(super) fn implicit(tag: u64, content: &[u8]) -> Vec<u8> {
    primitive(Tag::context(tag), content)
}

fn primitive(tag: Tag, content: &[u8]) -> Vec<u8> {
    construct_der(|writer| writer.write_tagged_implicit(tag, |writer| writer.write_bytes(content)))
}

pub(super) fn extension(id: &[u64], critical: bool, value: &[u8]) -> Vec<u8> {
    let id = ObjectIdentifier::from_slice(id);
    if critical { encode_der(&(id, true, value)) } else { encode_der(&(id, value)) }
}

/// A name that consists of a common name.
pub(super) fn name(common: &str) -> Vec<u8> {
    if common.is_empty() {
        return sequence(&[]);
    }
    let attribute = encode_der(&(ObjectIdentifier::from_slice(COMMON_NAME), common));
    sequence(&[construct_der(|writer| writer.write_set_of(|set| set.next().write_der(&attribute)))])
}

/// A time out of `YYYYMMDDhhmmssZ`: two digits of the year until 2049, four from then on.
pub(super) fn time(stamp: &str) -> Vec<u8> {
    match stamp.get(..4).and_then(|year| year.parse::<u32>().ok()) {
        Some(1950..=2049) => primitive(TAG_UTCTIME, &stamp.as_bytes()[2..]),
        _ => primitive(TAG_GENERALIZEDTIME, stamp.as_bytes()),
    }
}

pub(super) fn to_pem(label: &str, bytes: &[u8]) -> String {
    pem::encode_config(&pem::Pem::new(label, bytes), pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF))
}

/// The first block with this label.
pub(super) fn from_pem(text: &str, label: &str) -> Option<Vec<u8>> {
    let block = &text[text.find(&format!("-----BEGIN {label}-----"))?..];
    // Templates often leave blank lines, which `pem` would take for the end of headers.
    pem::parse(block.replace(['\r', '\n'], " ")).ok().map(pem::Pem::into_contents)
}

/// The encoded fields of a SEQUENCE.
pub(super) fn fields(sequence: &[u8]) -> Option<Vec<Vec<u8>>> {
    yasna::parse_ber(sequence, |reader| reader.collect_sequence_of(|field| field.read_der())).ok()
}

/// The content of an element, without its tag and length.
pub(super) fn content(element: &[u8]) -> Option<Vec<u8>> {
    yasna::parse_ber(element, |reader| reader.read_tagged_der()).ok().map(|element| element.value().to_vec())
}

/// The element in the field with an explicit tag.
pub(super) fn tagged(fields: &[Vec<u8>], tag: u64) -> Option<Vec<u8>> {
    let read = |field| yasna::parse_ber(field, |reader| reader.read_tagged(Tag::context(tag), |it| it.read_der()));
    fields.iter().find_map(|field| read(field).ok())
}
