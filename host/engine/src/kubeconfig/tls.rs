//! The TLS configuration for an API server. It accepts three kinds of certificates that Go accepts and rustls does not.
//!
//! * A server certificate that is itself in the CA bundle, such as one from `openssl req -x509`.
//! * Certificates with P-521 keys.
//! * An X.509 version 1 client certificate, such as that of MicroK8s 1.34. rustls parses a client certificate only to compare it
//!   with the key, and its parser rejects version 1 (<https://github.com/rustls/rustls/issues/2364>). The API server accepts
//!   it, and checks the key in the handshake.

use std::sync::Arc;

use barbless_package::reason::Code;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kube::client::ConfigExt as _;
use kube::config::{AuthInfo, Cluster};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, InconsistentKeys, RootCertStore, SignatureScheme};
use secrecy::ExposeSecret as _;

use self::nist_p521::ALGORITHMS;
use super::invalid;
use crate::report::Report;

mod nist_p521;
#[cfg(test)]
mod tests;

/// A client certificate with its chain, and its key, both in PEM.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) certificate: Vec<u8>,
    pub(super) key: Vec<u8>,
}

impl Identity {
    pub(super) fn of_user(user: &AuthInfo) -> Result<Option<Self>, Report> {
        let certificate = user.client_certificate_data.as_deref();
        let Some(certificate) = read("client-certificate", certificate, user.client_certificate.as_deref())? else {
            return Ok(None);
        };
        let key = user.client_key_data.as_ref().map(|it| it.expose_secret());
        let key = read("client-key", key, user.client_key.as_deref())?.ok_or_else(|| {
            invalid("the client certificate has no key").hint("set client-key or client-key-data in the kubeconfig")
        })?;
        Ok(Some(Self { certificate, key }))
    }

    /// Whether a server that uses rustls, such as the operator, can parse the certificate.
    pub(super) fn is_version_3(&self) -> bool {
        CertificateDer::from_pem_slice(&self.certificate).is_ok_and(|it| ParsedCertificate::try_from(&it).is_ok())
    }

    fn certified_key(&self) -> Result<CertifiedKey, Report> {
        let bad = |message: &str| invalid(message).hint("check the user's certificate and key, or use a token");
        let chain =
            certificates(&self.certificate).ok_or_else(|| bad("the client certificate is not in PEM format"))?;
        let key = PrivateKeyDer::from_pem_slice(&self.key);
        let key = key.map_err(|_| bad("the client key is not an unencrypted key in PEM format"))?;
        let key = rustls::crypto::ring::sign::any_supported_type(&key).ok().or_else(|| nist_p521::signing_key(&key));
        let key =
            key.ok_or_else(|| bad("the client key is not RSA with 2048 to 4096 bits, P-256, P-384, P-521 or Ed25519"))?;
        let certified = CertifiedKey::new(chain, key);
        match certified.keys_match() {
            Err(rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) => {
                Err(bad("the client key does not belong to the client certificate"))
            }
            _ => Ok(certified),
        }
    }
}

/// The CA certificates of a cluster in DER. `None` means those of the system.
pub(super) fn authorities(cluster: &Cluster) -> Result<Option<Vec<Vec<u8>>>, Report> {
    let data = cluster.certificate_authority_data.as_deref();
    let Some(bundle) = read("certificate-authority", data, cluster.certificate_authority.as_deref())? else {
        return Ok(None);
    };
    let bundle = certificates(&bundle).ok_or_else(|| {
        invalid("the certificate authority has no certificate in PEM format").hint("use the CA bundle of the cluster")
    })?;
    Ok(Some(bundle.iter().map(|it| it.to_vec()).collect()))
}

/// Verifies the server as `config` says, and presents `identity`.
pub(super) fn client_config(config: &kube::Config, identity: Option<&Identity>) -> Result<ClientConfig, Report> {
    let unusable = |error: &dyn std::error::Error| {
        Report::of(Code::BadKubeconfig.as_str(), error).hint("check the certificate authority of the cluster")
    };
    let mut anonymous = config.clone();
    anonymous.auth_info = AuthInfo::default();
    let mut tls = anonymous.rustls_client_config().map_err(|error| unusable(&error))?;
    // The verifier of the library stays for the system's CAs, and for a Pod's CA file, which it reloads.
    if let Some(bundle) = &config.root_cert
        && config.root_cert_file.is_none()
        && !config.accept_invalid_certs
    {
        let verifier = BundleVerifier::new(bundle).map_err(|error| unusable(&error))?;
        tls.dangerous().set_certificate_verifier(Arc::new(verifier));
    }
    if let Some(identity) = identity {
        tls.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(identity.certified_key()?));
    }
    Ok(tls)
}

/// A field of a kubeconfig that is given either in base64 or as a file.
fn read(field: &str, data: Option<&str>, path: Option<&str>) -> Result<Option<Vec<u8>>, Report> {
    match (data, path) {
        (Some(data), _) => STANDARD.decode(data).map(Some).map_err(|_| {
            invalid(format!("{field}-data is not base64"))
                .hint(format!("encode the PEM file, or give its path in {field}"))
        }),
        (None, Some(path)) => std::fs::read(path).map(Some).map_err(|error| {
            // The content of a key or certificate is sometimes given in place of its path.
            let name = if path.len() > 255 || path.contains('\n') { "file" } else { path };
            invalid(format!("cannot read the {field} {name}: {error}")).hint("check the path")
        }),
        (None, None) => Ok(None),
    }
}

/// `None` unless there is at least one certificate.
fn certificates(pem: &[u8]) -> Option<Vec<CertificateDer<'static>>> {
    CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>().ok().filter(|it| !it.is_empty())
}

/// Accepts a certificate that is in the bundle or has a chain to it, if it is valid now and has the server's name.
#[derive(Debug)]
struct BundleVerifier {
    bundle: Vec<Vec<u8>>,
    roots: RootCertStore,
}

impl BundleVerifier {
    fn new(bundle: &[Vec<u8>]) -> Result<Self, rustls::Error> {
        let mut roots = RootCertStore::empty();
        for certificate in bundle {
            roots.add(CertificateDer::from(certificate.as_slice()))?;
        }
        Ok(Self { bundle: bundle.to_vec(), roots })
    }
}

/// Whether the certificate is a CA or has no known issuer. webpki reports either only after it has checked the validity period.
fn lacks_only_a_chain(error: &rustls::Error) -> bool {
    match error {
        rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer) => true,
        rustls::Error::InvalidCertificate(CertificateError::Other(other)) => {
            matches!(other.0.downcast_ref::<webpki::Error>(), Some(webpki::Error::CaUsedAsEndEntity))
        }
        _ => false,
    }
}

impl ServerCertVerifier for BundleVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let certificate = ParsedCertificate::try_from(end_entity)?;
        let is_in_bundle = self.bundle.iter().any(|it| it.as_slice() == &**end_entity);
        match verify_server_cert_signed_by_trust_anchor(&certificate, &self.roots, intermediates, now, ALGORITHMS.all) {
            Err(error) if is_in_bundle && lacks_only_a_chain(&error) => {}
            result => result?,
        }
        verify_server_name(&certificate, server_name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls12_signature(message, certificate, signed, &ALGORITHMS)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signed, &ALGORITHMS)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        ALGORITHMS.supported_schemes()
    }
}
