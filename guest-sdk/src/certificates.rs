//! A certificate authority (CA), leaf certificates and their renewal. Requires the feature `certificates`.
//!
//! Keys are ECDSA P-256. Randomness and time come from the [`Context`], so a run can be replayed. This module stores
//! nothing: pass the previous result to [`ensure`], and run the hook on a schedule so that it renews in time.
//!
//! ```
//! use barbless_sdk::certificates::{self, Spec};
//! use barbless_sdk::prelude::*;
//!
//! fn tls(ctx: &mut Context) -> Result<()> {
//!     let spec = Spec::new("webhook").dns_names(["webhook.shop.svc"]);
//!     let existing = ctx.values().get("/internal/tls")?;
//!     ctx.values().set("/internal/tls", &certificates::ensure(ctx, existing, &spec)?)
//! }
//!
//! let first = TestContext::builder().seed(1).run(tls).expect_ok();
//! let second = TestContext::builder().seed(2).values(first.values().clone()).run(tls).expect_ok();
//! assert_eq!(first.values(), second.values());
//! ```

mod issue;
mod key;
mod parse;
mod spec;
#[cfg(test)]
mod tests;
mod time;
mod x509;

use std::fmt;

use serde::{Deserialize, Serialize};

use self::issue::Issuer;
use self::key::PrivateKey;
use self::parse::Certificate;
use self::spec::Request;
pub use self::spec::Spec;
use crate::clock::Timestamp;
use crate::{Context, Error, Result, log};

/// Internal. The time, randomness and log of a run. The host implements it for hooks in other languages.
#[doc(hidden)]
pub trait Run {
    /// The time of the run.
    fn now(&self) -> Timestamp;
    /// The next random bytes, which must be suitable for secrets.
    fn random_bytes(&mut self, len: usize) -> Vec<u8>;
    /// Writes a line to the log.
    fn log(&mut self, message: &str, fields: &[(String, String)]);
}

impl Run for &Context {
    fn now(&self) -> Timestamp {
        Context::now(self)
    }

    fn random_bytes(&mut self, len: usize) -> Vec<u8> {
        self.random().bytes(len)
    }

    fn log(&mut self, message: &str, fields: &[(String, String)]) {
        log::write(log::Level::Info, message, fields);
    }
}

/// A CA, a leaf certificate that it signed, and the trust bundle for clients.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Certificates {
    /// The current CA. Its key is needed to renew the leaf.
    pub ca: KeyPair,
    /// The certificate and key for the server: `tls.crt` and `tls.key` in a Secret.
    pub leaf: KeyPair,
    /// The current CA certificate and earlier ones that have not expired, as PEM: `ca.crt` or a webhook's `caBundle`.
    #[serde(default)]
    pub ca_bundle: String,
}

/// A certificate and its private key. `Debug` omits the key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyPair {
    /// The certificate, as PEM.
    pub certificate: String,
    /// The private key, as PEM. New keys are PKCS #8; SEC 1 (`EC PRIVATE KEY`) is also accepted.
    pub key: String,
}

impl fmt::Debug for KeyPair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyPair").field("certificate", &self.certificate).finish_non_exhaustive()
    }
}

/// Returns `existing` if it is still good, and otherwise creates or renews what is needed.
///
/// * The CA is replaced when it expires within [`Spec::renew_before`] or is not valid yet. Its certificate stays in
///   [`Certificates::ca_bundle`] until it expires, so that servers with the previous leaf are still trusted.
/// * The leaf is replaced by the rules of [`ensure_leaf`], which include a change of the CA.
///
/// # Errors
/// * `CertificateSpecInvalid` if a name or a duration in `spec` is not allowed.
/// * `CertificateInvalid` if part of `existing` cannot be parsed, or its CA cannot sign certificates.
/// * `CertificateKeyUnsupported` if the CA or the leaf has a key that is not ECDSA P-256.
pub fn ensure(mut ctx: &Context, existing: Option<Certificates>, spec: &Spec) -> Result<Certificates> {
    ensure_in(&mut ctx, existing, spec)
}

/// Internal. [`ensure`] without a [`Context`].
#[doc(hidden)]
pub fn ensure_in(run: &mut dyn Run, existing: Option<Certificates>, spec: &Spec) -> Result<Certificates> {
    let request = spec.resolve(run.now())?;
    let (ca, leaf, bundle) = match existing {
        Some(Certificates { ca, leaf, ca_bundle }) => (Some(ca), Some(leaf), ca_bundle),
        None => (None, None, String::new()),
    };
    let previous = ca.as_ref().map(load_ca).transpose()?;
    let ca = match ca.zip(previous.as_ref()) {
        Some((ca, previous)) if !request.is_due(&previous.certificate) => ca,
        _ => {
            run.log("issuing a CA certificate", &[("name".to_owned(), request.names.common_name.clone())]);
            issue::ca(run, &request)
        }
    };
    let issuer = load_ca(&ca)?;
    let ca_bundle = update_bundle(bundle, &issuer, previous.as_ref(), &request)?;
    let leaf = keep_or_issue_leaf(run, &issuer, leaf, &request)?;
    Ok(Certificates { ca, leaf, ca_bundle })
}

/// Returns `existing` if it is still good, and otherwise a new leaf that `ca` signed. It never renews the CA.
///
/// Use it for more leaves of one CA, or with a CA that is managed elsewhere. A leaf is replaced, with a new key, when:
///
/// * it expires within [`Spec::renew_before`] and the CA is valid for longer, or it is not valid yet;
/// * its common name, DNS names or IP addresses differ from `spec`;
/// * its key does not match its certificate;
/// * `ca` did not sign it, or expires before it.
///
/// ```
/// use barbless_sdk::certificates::{self, Spec};
/// use barbless_sdk::prelude::*;
///
/// fn mutual_tls(ctx: &mut Context) -> Result<()> {
///     let values = ctx.values();
///     let server = certificates::ensure(ctx, values.get("/internal/server")?, &Spec::new("db").dns_names(["db"]))?;
///     let client = certificates::ensure_leaf(ctx, &server.ca, values.get("/internal/client")?, &Spec::new("app"))?;
///     values.set("/internal/server", &server)?;
///     values.set("/internal/client", &client)
/// }
/// # TestContext::builder().run(mutual_tls).expect_ok();
/// ```
///
/// # Errors
/// As [`ensure`]; also `CertificateInvalid` if the CA has expired or is not valid yet.
pub fn ensure_leaf(mut ctx: &Context, ca: &KeyPair, existing: Option<KeyPair>, spec: &Spec) -> Result<KeyPair> {
    ensure_leaf_in(&mut ctx, ca, existing, spec)
}

/// Internal. [`ensure_leaf`] without a [`Context`].
#[doc(hidden)]
pub fn ensure_leaf_in(run: &mut dyn Run, ca: &KeyPair, existing: Option<KeyPair>, spec: &Spec) -> Result<KeyPair> {
    let request = spec.resolve(run.now())?;
    let issuer = load_ca(ca)?;
    if !(issuer.certificate.not_before..issuer.certificate.not_after).contains(&request.now) {
        return Err(Error::new("CertificateInvalid", format!("the CA certificate is not valid at {}", run.now()))
            .hint("renew the CA first, for example with `certificates::ensure`"));
    }
    keep_or_issue_leaf(run, &issuer, existing, &request)
}

fn keep_or_issue_leaf(run: &mut dyn Run, ca: &Issuer, existing: Option<KeyPair>, request: &Request) -> Result<KeyPair> {
    let reason = match existing {
        None => "there is none",
        Some(leaf) => {
            let (certificate, key) = load(&leaf, "leaf")?;
            match renewal_reason(&certificate, &key, &ca.certificate, request) {
                Some(reason) => reason,
                None => return Ok(leaf),
            }
        }
    };
    let fields = [("name".to_owned(), request.names.common_name.clone()), ("reason".to_owned(), reason.to_owned())];
    run.log("issuing a leaf certificate", &fields);
    Ok(issue::leaf(run, ca, request))
}

fn renewal_reason(leaf: &Certificate, key: &PrivateKey, ca: &Certificate, request: &Request) -> Option<&'static str> {
    if !leaf.is_signed_by(ca) {
        Some("it was not signed by the CA")
    } else if leaf.public_key != Some(key.public_key()) {
        Some("its key does not match")
    } else if leaf.names != request.names {
        Some("its names differ")
    } else if leaf.not_after > ca.not_after {
        Some("it outlives the CA")
    } else if leaf.not_before > request.now {
        Some("it is not valid yet")
    } else if request.is_due(leaf) && leaf.not_after < ca.not_after {
        // A leaf that expires with its CA cannot be extended, and would be replaced in every run.
        Some("it is near expiry")
    } else {
        None
    }
}

/// Adds the current and the previous CA to the bundle, and removes expired certificates.
fn update_bundle(bundle: String, current: &Issuer, previous: Option<&Issuer>, request: &Request) -> Result<String> {
    let existing = parse::certificates(&bundle).map_err(|error| error.context("CA bundle"))?;
    let mut trusted: Vec<&Certificate> = vec![&current.certificate];
    for certificate in previous.map(|previous| &previous.certificate).into_iter().chain(&existing) {
        if certificate.not_after >= request.now && !trusted.contains(&certificate) {
            trusted.push(certificate);
        }
    }
    if trusted.len() == existing.len() && trusted.iter().all(|certificate| existing.contains(certificate)) {
        return Ok(bundle);
    }
    Ok(trusted.iter().map(|certificate| x509::to_pem(x509::CERTIFICATE_LABEL, &certificate.der)).collect())
}

fn load_ca(ca: &KeyPair) -> Result<Issuer> {
    let (certificate, key) = load(ca, "CA")?;
    if !certificate.can_sign_certificates() {
        return Err(x509::invalid("the CA certificate is not allowed to sign certificates"));
    }
    if certificate.public_key != Some(key.public_key()) {
        return Err(x509::invalid("the CA key does not match the CA certificate"));
    }
    Ok(Issuer { certificate, key })
}

fn load(pair: &KeyPair, role: &str) -> Result<(Certificate, PrivateKey)> {
    let certificate =
        parse::own_certificate(&pair.certificate).map_err(|error| error.context(format!("{role} certificate")))?;
    let key = PrivateKey::from_pem(&pair.key).map_err(|error| error.context(format!("{role} key")))?;
    Ok((certificate, key))
}
