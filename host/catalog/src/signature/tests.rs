//! `tests/it/operator/packages/signatures.rs` tests keys with real cosign and a real registry.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_package::catalogue::signature::Verification;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use rcgen::{KeyPair, SigningKey as _};
use serde_json::json;

use super::*;
use crate::image::{descriptor, digest};
use crate::registry::NOT_FOUND;

const IMAGE: &str = "sha256:c811d58de79c92f03214e63aa339484e488d694ae8a6283b5f3f17a9faf50172";
const KEYLESS: &str = include_str!("data/kubewarden-controller.sigstore.json");
const ROOT: &str = include_str!("data/trusted_root.json");
const ISSUER: &str = "https://token.actions.githubusercontent.com";
const WORKFLOW: &str = "https://github.com/kubewarden/kubewarden-controller/.github/workflows/release.yml@refs/tags/*";
const BUNDLE: &str = "application/vnd.dev.sigstore.bundle.v0.3+json";

/// A registry with the referrers API.
#[derive(Default)]
struct FakeRegistry {
    content: BTreeMap<String, Vec<u8>>,
    referrers: Vec<Value>,
    is_down: bool,
}

impl FakeRegistry {
    fn add(&mut self, media_type: &str, bytes: &[u8]) -> Value {
        self.content.insert(digest(bytes), bytes.to_vec());
        descriptor(media_type, bytes)
    }

    fn with(bundles: &[&Value]) -> Self {
        let mut registry = Self::default();
        for bundle in bundles {
            let (config, layer) =
                (registry.add(EMPTY_TYPE, b"{}"), registry.add(BUNDLE, bundle.to_string().as_bytes()));
            let manifest =
                json!({"artifactType": BUNDLE, "config": config, "layers": [layer], "subject": {"digest": IMAGE}});
            let entry = registry.add(oci::MANIFEST, manifest.to_string().as_bytes());
            registry.referrers.push(entry);
        }
        registry
    }

    async fn verify(&self, spec: &Value, digest: &str) -> Result<String, Failure> {
        Arc::new(Verifier::new(&Verification::of(spec).unwrap())?).verify(self, "shop", digest).await
    }
}

impl Store for FakeRegistry {
    async fn read(&self, _path: &str, part: Part<'_>) -> Result<Vec<u8>, Failure> {
        match part {
            _ if self.is_down => Err(Failure::new("RegistryUnavailable", "")),
            Part::Referrers(_) => Ok(json!({"manifests": self.referrers}).to_string().into_bytes()),
            _ => self.content.get(part.name_and_bound().0).cloned().ok_or_else(|| Failure::new(NOT_FOUND, "")),
        }
    }
}

fn keyless(root: &str, issuer: &str, subject: &str) -> Value {
    json!({"keyless": {"trustedRoot": root, "identities": [{"issuer": issuer, "subject": subject}]}})
}

fn signed(key: &KeyPair, predicate: &str) -> Value {
    let statement = json!({"predicateType": predicate, "subject": [{"digest": {"sha256": IMAGE[7..]}}]}).to_string();
    let signature =
        key.sign(format!("DSSEv1 28 application/vnd.in-toto+json {} {statement}", statement.len()).as_bytes());
    json!({"verificationMaterial": {"publicKey": {}}, "dsseEnvelope": {
        "payloadType": "application/vnd.in-toto+json", "payload": BASE64_STANDARD.encode(statement),
        "signatures": [{"sig": BASE64_STANDARD.encode(signature.unwrap())}],
    }})
}

#[tokio::test]
async fn a_public_keyless_signature_passes_only_for_its_image_identity_and_root() {
    let registry = FakeRegistry::with(&[&serde_json::from_str(KEYLESS).unwrap()]);
    let trusted = keyless(ROOT, ISSUER, WORKFLOW);
    assert!(registry.verify(&trusted, IMAGE).await.unwrap().contains("release.yml@refs/tags/v1.34.0"));
    let without = |key: &str| {
        let mut root: Value = serde_json::from_str(ROOT).unwrap();
        root[key] = json!([]);
        keyless(&root.to_string(), ISSUER, WORKFLOW)
    };
    for (spec, image, why) in [
        (trusted, digest(b"other").as_str(), "not a signature of this image"),
        (keyless(ROOT, "https://accounts.google.com", WORKFLOW), IMAGE, "is not in `identities`"),
        (keyless(ROOT, ISSUER, "https://github.com/other/*"), IMAGE, "is not in `identities`"),
        (without("certificateAuthorities"), IMAGE, "is invalid"),
        (without("tlogs"), IMAGE, "is invalid"),
        (without("ctlogs"), IMAGE, "is invalid"),
        (
            json!({"publicKeys": [KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem()]}),
            IMAGE,
            "has no `keyless`",
        ),
    ] {
        let failure = registry.verify(&spec, image).await.unwrap_err();
        assert!(failure.reason == "SignatureInvalid" && failure.message.contains(why), "{why}: {failure:?}");
    }
}

#[tokio::test]
async fn a_keyless_bundle_with_another_envelope_or_without_its_log_entry_fails() {
    let forged =
        signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(), SIGN_PREDICATE)["dsseEnvelope"].clone();
    for (pointer, value) in [("/dsseEnvelope", forged), ("/verificationMaterial/tlogEntries", json!([]))] {
        let mut bundle: Value = serde_json::from_str(KEYLESS).unwrap();
        *bundle.pointer_mut(pointer).unwrap() = value;
        let failure = FakeRegistry::with(&[&bundle]).verify(&keyless(ROOT, ISSUER, WORKFLOW), IMAGE).await.unwrap_err();
        assert!(failure.message.contains("a keyless signature is invalid"), "{failure:?}");
    }
}

#[tokio::test]
async fn one_signature_of_a_trusted_key_is_enough_and_an_attestation_is_none() {
    for algorithm in [&rcgen::PKCS_ECDSA_P256_SHA256, &rcgen::PKCS_ECDSA_P384_SHA384] {
        let [ours, theirs] = [(); 2].map(|()| KeyPair::generate_for(algorithm).unwrap());
        let spec = json!({"publicKeys": [ours.public_key_pem()]});
        let others = [signed(&theirs, SIGN_PREDICATE), signed(&ours, "https://spdx.dev/Document"), json!("no bundle")];
        let verify =
            async |bundles: &[&Value]| FakeRegistry::with(bundles).verify(&spec, IMAGE).await.map_err(|it| it.reason);
        assert_eq!(verify(&[]).await, Err("SignatureMissing".into()));
        assert_eq!(verify(&others.each_ref()).await, Err("SignatureInvalid".into()));
        let signer = verify(&[&others[0], &others[2], &signed(&ours, SIGN_PREDICATE)]).await;
        assert_eq!(signer, Ok(format!("{IMAGE} is signed by publicKeys[0]")));
        let joined = json!({"publicKeys": [theirs.public_key_pem() + &ours.public_key_pem()]});
        assert_eq!(
            FakeRegistry::with(&[&signed(&ours, SIGN_PREDICATE)]).verify(&joined, IMAGE).await.ok(),
            signer.ok()
        );
    }
}

#[tokio::test]
async fn verification_fails_closed() {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let (good, spec) = (signed(&key, SIGN_PREDICATE), json!({"publicKeys": [key.public_key_pem()]}));
    let ed25519 = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap().public_key_pem();
    let keys = [json!([key.serialize_pem()]), json!("x"), json!([ed25519]), json!([key.public_key_pem(), " "])];
    for spec in keys.map(|it| json!({"publicKeys": it})).into_iter().chain([json!({}), keyless("{", ISSUER, "*")]) {
        let failure = FakeRegistry::with(&[&good]).verify(&spec, IMAGE).await.unwrap_err();
        assert!(failure.reason == "BadVerification" && !failure.message.contains("PRIVATE"), "{failure:?}");
    }
    let down = FakeRegistry { is_down: true, ..FakeRegistry::with(&[&good]) };
    assert_eq!(down.verify(&spec, IMAGE).await.unwrap_err().reason, "RegistryUnavailable");

    let mut large = good.clone();
    large["padding"] = "x".repeat(SIGNATURE_BYTES as usize).into();
    assert_eq!(FakeRegistry::with(&[&large]).verify(&spec, IMAGE).await.unwrap_err().reason, "BundleTooLarge");
    let other = json!({});
    let after = |count| FakeRegistry::with(&[vec![&other; count], vec![&good]].concat());
    assert!(after(SIGNATURES_MAX - 1).verify(&spec, IMAGE).await.is_ok());
    assert!(after(SIGNATURES_MAX).verify(&spec, IMAGE).await.is_err());
}

#[tokio::test]
async fn a_registry_with_the_referrers_api_gets_no_index_tag() {
    let registry = FakeRegistry::with(&[&json!({})]);
    let found = find(&registry, "shop", IMAGE).await;
    let uploads = transfer::uploads(&registry, "shop", IMAGE, &found.signatures).await.unwrap();
    assert_eq!(Vec::from_iter(uploads.iter().map(|it| it.0.as_str())), [&registry.referrers[0]["digest"]]);
}
