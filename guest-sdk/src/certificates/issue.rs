//! Creates and signs certificates: RFC 5280, section 4.

use std::net::IpAddr;

use yasna::{DERWriter, Tag};

use super::key::PrivateKey;
use super::parse::Certificate;
use super::spec::Request;
use super::time::Time;
use super::x509::{self, Names, write_oid};
use super::{KeyPair, Run};

/// A CA certificate with the key that matches it.
pub(super) struct Issuer {
    pub(super) certificate: Certificate,
    pub(super) key: PrivateKey,
}

/// The fields in which a CA and a leaf differ. Names and extensions are encoded.
struct Template<'a> {
    issuer: &'a [u8],
    subject: &'a [u8],
    validity: [Time; 2],
    extensions: &'a [Vec<u8>],
}

/// A self-signed CA that can sign only leaves.
pub(super) fn ca(run: &mut dyn Run, request: &Request) -> KeyPair {
    let key = PrivateKey::generate(run);
    let name = distinguished_name(&format!("{} CA", request.names.common_name));
    let extensions = [
        extension(x509::BASIC_CONSTRAINTS, true, |writer| {
            writer.write_sequence(|constraints| {
                constraints.next().write_bool(true);
                constraints.next().write_u8(0);
            });
        }),
        key_usage(x509::DIGITAL_SIGNATURE | x509::KEY_CERT_SIGN),
        subject_key_id(&key),
        authority_key_id(&key.public_key().id()),
    ];
    let validity = [request.not_before, request.ca_not_after];
    sign(run, &Template { issuer: &name, subject: &name, validity, extensions: &extensions }, &key, &key)
}

/// A certificate for server and client authentication.
pub(super) fn leaf(run: &mut dyn Run, ca: &Issuer, request: &Request) -> KeyPair {
    let key = PrivateKey::generate(run);
    let names = &request.names;
    let mut extensions = vec![
        extension(x509::BASIC_CONSTRAINTS, true, |writer| writer.write_sequence(|_| {})),
        key_usage(x509::DIGITAL_SIGNATURE),
        extension(x509::EXTENDED_KEY_USAGE, false, |writer| {
            writer.write_sequence(|usages| {
                write_oid(usages.next(), x509::SERVER_AUTH);
                write_oid(usages.next(), x509::CLIENT_AUTH);
            });
        }),
        subject_key_id(&key),
        authority_key_id(&ca.certificate.key_id.clone().unwrap_or_else(|| ca.key.public_key().id())),
    ];
    if !names.dns_names.is_empty() || !names.ip_addresses.is_empty() {
        extensions.push(subject_alt_names(names));
    }
    let template = Template {
        issuer: &ca.certificate.subject,
        subject: &distinguished_name(&names.common_name),
        validity: [request.not_before, request.leaf_not_after.min(ca.certificate.not_after)],
        extensions: &extensions,
    };
    sign(run, &template, &key, &ca.key)
}

fn sign(run: &mut dyn Run, template: &Template<'_>, key: &PrivateKey, issuer_key: &PrivateKey) -> KeyPair {
    let write_algorithm = |writer: DERWriter<'_>| {
        writer.write_sequence(|algorithm| write_oid(algorithm.next(), x509::ECDSA_WITH_SHA256));
    };
    let signed_part = yasna::construct_der(|writer| {
        writer.write_sequence(|fields| {
            // Version 3 is encoded as 2.
            fields.next().write_tagged(Tag::context(0), |version| version.write_u8(2));
            fields.next().write_bigint_bytes(&serial_number(run), true);
            write_algorithm(fields.next());
            fields.next().write_der(template.issuer);
            fields.next().write_sequence(|times| template.validity.iter().for_each(|time| time.write(times.next())));
            fields.next().write_der(template.subject);
            key.public_key().write(fields.next());
            fields.next().write_tagged(Tag::context(3), |writer| {
                writer.write_sequence(|list| template.extensions.iter().for_each(|der| list.next().write_der(der)));
            });
        });
    });
    let signature = issuer_key.sign(&signed_part);
    let der = yasna::construct_der(|writer| {
        writer.write_sequence(|certificate| {
            certificate.next().write_der(&signed_part);
            write_algorithm(certificate.next());
            certificate.next().write_bitvec_bytes(&signature, signature.len() * 8);
        });
    });
    KeyPair { certificate: x509::to_pem(x509::CERTIFICATE_LABEL, &der), key: key.to_pem() }
}

/// 126 random bits after the bits `01`, which make the number positive and its length fixed.
fn serial_number(run: &mut dyn Run) -> Vec<u8> {
    let mut serial = run.random_bytes(16);
    serial[0] = serial[0] & 0x3f | 0x40;
    serial
}

fn distinguished_name(common_name: &str) -> Vec<u8> {
    yasna::construct_der(|writer| {
        writer.write_sequence(|name| {
            name.next().write_set(|part| {
                part.next().write_sequence(|attribute| {
                    write_oid(attribute.next(), x509::COMMON_NAME);
                    attribute.next().write_utf8_string(common_name);
                });
            });
        });
    })
}

fn extension(oid: &[u64], is_critical: bool, write_value: impl FnOnce(DERWriter<'_>)) -> Vec<u8> {
    yasna::construct_der(|writer| {
        writer.write_sequence(|extension| {
            write_oid(extension.next(), oid);
            if is_critical {
                extension.next().write_bool(true);
            }
            extension.next().write_bytes(&yasna::construct_der(write_value));
        });
    })
}

fn key_usage(bits: u8) -> Vec<u8> {
    // DER omits trailing zero bits.
    extension(x509::KEY_USAGE, true, |writer| writer.write_bitvec_bytes(&[bits], 8 - bits.trailing_zeros() as usize))
}

fn subject_key_id(key: &PrivateKey) -> Vec<u8> {
    extension(x509::SUBJECT_KEY_ID, false, |writer| writer.write_bytes(&key.public_key().id()))
}

fn authority_key_id(id: &[u8]) -> Vec<u8> {
    extension(x509::AUTHORITY_KEY_ID, false, |writer| writer.write_sequence(|it| write_implicit(it.next(), 0, id)))
}

fn subject_alt_names(names: &Names) -> Vec<u8> {
    extension(x509::SUBJECT_ALT_NAME, false, |writer| {
        writer.write_sequence(|list| {
            for name in &names.dns_names {
                write_implicit(list.next(), x509::DNS_NAME_TAG, name.as_bytes());
            }
            for address in &names.ip_addresses {
                match address {
                    IpAddr::V4(v4) => write_implicit(list.next(), x509::IP_ADDRESS_TAG, &v4.octets()),
                    IpAddr::V6(v6) => write_implicit(list.next(), x509::IP_ADDRESS_TAG, &v6.octets()),
                }
            }
        });
    })
}

fn write_implicit(writer: DERWriter<'_>, tag: u64, bytes: &[u8]) {
    writer.write_tagged_implicit(Tag::context(tag), |writer| writer.write_bytes(bytes));
}
