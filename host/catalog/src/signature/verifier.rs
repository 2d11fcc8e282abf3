//! Verifies signatures against the keys and identities of a repository, without any request to Sigstore.

use barbless_engine::format::{list, text_of};
use barbless_engine::process::blocking;
use barbless_engine::report::chain;
use barbless_package::catalogue::signature::{
    BAD_VERIFICATION, SIGNATURE_INVALID, SIGNATURE_MISSING, Verification, simple_signing_names, statement_names,
};
use barbless_package::failure::Failure;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value;
use sigstore_verify::VerificationPolicy;
use sigstore_verify::crypto::{SigningScheme, VerificationKey};
use sigstore_verify::trust_root::TrustedRoot;
use sigstore_verify::types::{Bundle, DerPublicKey, Sha256Hash, SignatureBytes};

use super::{BUNDLE_TYPE, Found, SIMPLE_SIGNING_TYPE, crypto, find};
use crate::image::{Store, hex_of};

const IN_TOTO_TYPE: &str = "application/vnd.in-toto+json";

pub(crate) struct Verifier {
    verification: Verification,
    /// Each key with its index in the spec, once for each hash that cosign uses with it.
    keys: Vec<(usize, VerificationKey)>,
    keyless: Option<sigstore_verify::Verifier>,
}

fn bad(field: &str, why: &str) -> Failure {
    Failure::new(BAD_VERIFICATION, format!("spec.verify{field} of the PackageRepository: {why:.300}"))
}

/// The PEM blocks of one entry, and at least one item.
fn split_keys(text: &str) -> impl Iterator<Item = &str> {
    text.trim().split_inclusive("-----END PUBLIC KEY-----").chain(text.trim().is_empty().then_some(""))
}

fn keys_of(pem: &str) -> Result<Vec<VerificationKey>, Box<dyn std::error::Error>> {
    let der = DerPublicKey::from_pem(pem)?;
    let key = VerificationKey::from_spki(&der)?;
    crypto::algorithm(key.scheme())?;
    if key.scheme() == SigningScheme::Ed25519 {
        return Err("cosign signs with Ed25519ph, which ring cannot verify".into());
    }
    // cosign 2 hashes with SHA-256, whatever the key.
    let with_sha256 = (key.scheme() == SigningScheme::EcdsaP384Sha384)
        .then(|| VerificationKey::from_spki_with_scheme(&der, SigningScheme::EcdsaP384Sha256));
    Ok(std::iter::once(key).chain(with_sha256.transpose()?).collect())
}

impl Verifier {
    pub(crate) fn new(verification: &Verification) -> Result<Self, Failure> {
        crypto::install();
        let mut keys = Vec::new();
        let entries = verification.public_keys.iter().enumerate();
        for (index, pem) in entries.flat_map(|(index, text)| split_keys(text).map(move |pem| (index, pem))) {
            // The error could quote a private key that was pasted by mistake.
            let read = keys_of(pem).map_err(|_| {
                bad(&format!(".publicKeys[{index}]"), "it is not an ECDSA (P-256, P-384) or RSA public key")
                    .hint("use the content of cosign.pub, from BEGIN PUBLIC KEY to END PUBLIC KEY")
            })?;
            keys.extend(read.into_iter().map(|key| (index, key)));
        }
        let keyless = verification.trusted_root.as_ref().map(|json| {
            let root = TrustedRoot::from_json(json).map_err(|error| chain(&error));
            root.and_then(|root| sigstore_verify::Verifier::new(&root).map_err(|error| chain(&error))).map_err(|why| {
                bad(".keyless.trustedRoot", &why).hint("use the content of Sigstore's trusted_root.json")
            })
        });
        if keys.is_empty() && keyless.is_none() {
            return Err(bad("", "it trusts nobody").hint("add `publicKeys` or `keyless`, or remove `verify`"));
        }
        Ok(Self { verification: verification.clone(), keys, keyless: keyless.transpose()? })
    }

    /// Says who signed the manifest with this digest.
    pub(crate) async fn verify(
        self: std::sync::Arc<Self>,
        store: &impl Store,
        path: &str,
        digest: &str,
    ) -> Result<String, Failure> {
        let (found, digest) = (find(store, path, digest).await, digest.to_owned());
        blocking(move || self.judge(&found, &digest)).await
    }

    fn judge(&self, found: &Found, digest: &str) -> Result<String, Failure> {
        let mut objections = std::collections::BTreeSet::new();
        for (layer, content) in found.signatures.iter().flat_map(super::Signature::layers) {
            let signer = match text_of(&layer["mediaType"]) {
                SIMPLE_SIGNING_TYPE => self.simple_signing(layer, content, digest),
                kind if kind.starts_with(BUNDLE_TYPE) => self.bundle(content, digest),
                _ => continue,
            };
            match signer {
                Ok(signer) => return Ok(format!("{digest} is signed by {signer}")),
                Err(why) => objections.insert(why),
            };
        }
        Err(match &found.problem {
            Some(problem) => Failure { message: format!("reading signatures: {}", problem.message), ..problem.clone() },
            None if objections.is_empty() => Failure::new(SIGNATURE_MISSING, format!("{digest} is not signed"))
                .hint("sign it with `cosign sign`, then `kubectl annotate --overwrite packagerepository NAME packages.deckhouse.io/scan=$RANDOM`"),
            None => {
                let why = Vec::from_iter(objections).join("; ");
                Failure::new(SIGNATURE_INVALID, format!("{digest} has no trusted signature: {why:.1000}"))
                    .hint("check who published it; to trust the signer, add it to spec.verify of the PackageRepository")
            }
        })
    }

    fn simple_signing(&self, layer: &Value, payload: &[u8], digest: &str) -> Result<String, String> {
        let annotations = &layer["annotations"];
        if !simple_signing_names(payload, digest) {
            return Err("a signature is for another image".to_owned());
        }
        self.by_key(payload, &annotations["dev.cosignproject.cosign/signature"]).map_err(|why| {
            match annotations["dev.sigstore.cosign/certificate"].is_string() {
                true => "a keyless signature is in the format of cosign 2, and only Sigstore bundles are supported"
                    .to_owned(),
                false => why,
            }
        })
    }

    fn bundle(&self, content: &[u8], digest: &str) -> Result<String, String> {
        let bundle: Value = serde_json::from_slice(content).unwrap_or_default();
        let envelope = &bundle["dsseEnvelope"];
        let payload = BASE64_STANDARD.decode(text_of(&envelope["payload"])).unwrap_or_default();
        if envelope["payloadType"] != IN_TOTO_TYPE || !statement_names(&payload, digest) {
            return Err("a Sigstore bundle is not a signature of this image".to_owned());
        }
        // https://github.com/secure-systems-lab/dsse/blob/master/protocol.md
        let signed =
            [format!("DSSEv1 {} {IN_TOTO_TYPE} {} ", IN_TOTO_TYPE.len(), payload.len()).as_bytes(), &payload].concat();
        let signature = list(&envelope["signatures"]).first().map_or(&Value::Null, |it| &it["sig"]);
        match self.by_key(&signed, signature) {
            Err(_) if bundle["verificationMaterial"]["publicKey"].is_null() => self.by_certificate(&bundle, digest),
            signer => signer,
        }
    }

    fn by_key(&self, signed: &[u8], signature: &Value) -> Result<String, String> {
        let signature = SignatureBytes::new(BASE64_STANDARD.decode(text_of(signature)).unwrap_or_default());
        let key = self.keys.iter().find(|(_, key)| key.verify(signed, &signature).is_ok());
        key.map(|(index, _)| format!("publicKeys[{index}]"))
            .ok_or_else(|| "a signature matches none of the keys".to_owned())
    }

    /// Checks the certificate chain, the certificate transparency timestamp and the transparency log entry.
    fn by_certificate(&self, bundle: &Value, digest: &str) -> Result<String, String> {
        let verifier = self.keyless.as_ref().ok_or("a signature is keyless, and spec.verify has no `keyless`")?;
        let invalid = |error: &(dyn std::error::Error + 'static)| {
            format!("a keyless signature is invalid: {:.300}", chain(error))
        };
        // Not the original text: both parsers must see the same payload.
        let bundle = Bundle::from_json(&bundle.to_string()).map_err(|error| invalid(&error))?;
        let hash = Sha256Hash::from_hex(hex_of(digest).unwrap_or_default()).map_err(|error| invalid(&error))?;
        let result =
            verifier.verify(hash, &bundle, &VerificationPolicy::any_identity()).map_err(|error| invalid(&error))?;
        let (issuer, subject) = (result.issuer().unwrap_or_default(), result.identity().map(ToString::to_string));
        match subject {
            Some(subject) if self.verification.trusts(issuer, &subject) => Ok(format!("{subject} of {issuer}")),
            subject => Err(format!("the signer {} of {issuer} is not in `identities`", subject.unwrap_or_default())),
        }
    }
}
