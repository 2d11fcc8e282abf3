//! Signs release records with an HMAC, because whoever can write Secrets in a namespace can edit them.
//!
//! The signature is a file of the chart, and covers only what Helm preserves. It does not cover the revision number or the
//! status, so the copy that `helm rollback` makes of a signed revision is valid.

use std::fmt;

use barbless_package::grant::policy::RECORD_KEY_SECRET;
use barbless_package::identity::{ApplicationId, ObjectRef};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use hmac::{Hmac, KeyInit as _, Mac as _};
use jiff::Timestamp;
use serde_json::{Map, Value, json};
use sha2::Sha256;
use tokio::sync::watch;

use super::{Record, RecordError, chart_files, store};
use crate::error::Error;
use crate::request::{Target, annotation};
use crate::trust::v1;
use crate::{Cluster, WatchEvent, WatchSpec};

/// On the key's Secret: the applications whose records the next leader signs as they are.
pub const SIGN_RECORDS: &str = "packages.deckhouse.io/sign-records";
const FILE: &str = "barbless-signature.json";

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct RecordKey([u8; 32]);

impl fmt::Debug for RecordKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RecordKey").finish_non_exhaustive()
    }
}

impl RecordKey {
    fn mac(&self, application: &ApplicationId, content: &Value) -> Hmac<Sha256> {
        let mut mac = Hmac::<Sha256>::new_from_slice(&self.0).expect("HMAC takes a key of any length");
        mac.update(json!([application.namespace(), application.label(), content]).to_string().as_bytes());
        mac
    }

    pub(super) fn sign(&self, application: &ApplicationId, content: &Value) -> String {
        hex::encode(self.mac(application, content).finalize().into_bytes())
    }

    pub(super) fn verifies(&self, application: &ApplicationId, content: &Value, signature: &str) -> bool {
        hex::decode(signature).is_ok_and(|tag| self.mac(application, content).verify_slice(&tag).is_ok())
    }
}

/// The key that the connections of a process share.
#[derive(Clone, Default)]
pub(crate) struct CurrentKey(watch::Sender<Option<RecordKey>>);

impl CurrentKey {
    pub(crate) fn get(&self) -> Option<RecordKey> {
        self.0.borrow().clone()
    }

    /// Subscribers are notified of a replacement, but not of the first key.
    fn set(&self, key: &RecordKey) {
        self.0.send_if_modified(|current| current.replace(key.clone()).is_some_and(|old| old != *key));
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Signature {
    /// This process has no key.
    Unchecked,
    /// The record is signed again whenever it is written.
    Valid(RecordKey),
    /// Writing the record does not make it valid.
    Invalid,
}

/// What is signed. This is a stored format: a change invalidates all signatures.
fn content(document: &Map<String, Value>) -> Value {
    let field = |key: &str| document.get(key).unwrap_or(&Value::Null);
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let hooks = list(field("hooks")).into_iter().map(|hook| {
        let weight = hook["weight"].as_i64().unwrap_or(0);
        json!([hook["manifest"], list(&hook["events"]), weight, list(&hook["delete_policies"])])
    });
    let chart = field("chart");
    let files =
        list(&chart["files"]).into_iter().filter(|it| it["name"] != FILE).map(|it| json!([it["name"], it["data"]]));
    json!([
        [chart["metadata"]["name"], chart["metadata"]["version"], list(&chart["templates"]).len()],
        field("manifest").as_str().unwrap_or_default(),
        Vec::from_iter(hooks),
        Vec::from_iter(files),
        canonical(field("config").as_object().map(|it| json!(it)).as_ref().unwrap_or(&json!({}))),
        canonical(&field("barbless")["valuesOfHooks"]),
    ])
}

/// The same for every way in which Go rewrites a value: it sorts keys and reads all numbers as floats.
fn canonical(value: &Value) -> Value {
    match value {
        Value::Number(number) => json!(["number", number.as_f64().map(f64::to_bits)]),
        Value::Array(items) => json!(["list", Vec::from_iter(items.iter().map(canonical))]),
        Value::Object(members) => {
            let mut members = Vec::from_iter(members.iter().map(|(key, member)| (key, canonical(member))));
            members.sort_by_key(|(key, _)| *key);
            json!(["map", members])
        }
        scalar => scalar.clone(),
    }
}

impl Record {
    /// Whether it has a valid signature, or was read without a key.
    #[must_use]
    pub fn is_authentic(&self) -> bool {
        self.signature != Signature::Invalid
    }

    /// Whether it has a valid signature. Without a key, a record is authentic but not signed.
    #[must_use]
    pub fn is_signed(&self) -> bool {
        matches!(self.signature, Signature::Valid(_))
    }

    /// Whether it claims to be the operator's work, and is not.
    #[must_use]
    pub fn is_forged(&self) -> bool {
        !self.is_authentic() && !self.is_rendered_by_helm()
    }

    pub(super) fn verify(&mut self, key: &RecordKey) {
        let signature: String = chart_files::read(&self.document, FILE).unwrap_or_default();
        let is_valid = key.verifies(&self.application, &content(&self.document), &signature);
        self.signature = if is_valid { Signature::Valid(key.clone()) } else { Signature::Invalid };
        self.disown_if_standalone();
    }

    /// Makes a revision of the command line one of Helm's, unless it is signed. Adopting it makes a signed revision.
    pub fn disown_if_standalone(&mut self) {
        if !self.is_signed() && self.is_standalone() {
            (self.signature, self.written_by_helm, self.digest) = (Signature::Invalid, true, String::new());
        }
    }

    pub(super) fn sign(&mut self) {
        if let Signature::Valid(key) = &self.signature {
            let signature = key.sign(&self.application, &content(&self.document));
            chart_files::write(&mut self.document, FILE, Some(&json!(signature)));
        }
    }
}

fn key_secret(namespace: &str) -> ObjectRef {
    v1("", "Secret", namespace, RECORD_KEY_SECRET)
}

fn key_in(secret: &Value) -> Option<RecordKey> {
    STANDARD.decode(secret["data"]["key"].as_str()?).ok()?.try_into().ok().map(RecordKey)
}

impl Cluster {
    /// Reads the key in the operator's namespace, or stores `fresh` as the key. From then on this connection and its clones sign
    /// and verify records. Returns the entries of [`SIGN_RECORDS`]. A new key has none: nothing tells an
    /// earlier record from a forged one.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or the Secret is damaged.
    pub async fn load_record_key(&self, namespace: &str, fresh: [u8; 32]) -> Result<Vec<String>, Error> {
        let target = key_secret(namespace);
        let secret = match self.get(&target).await? {
            Some(secret) => secret,
            None => {
                let metadata = json!({
                    "namespace": namespace, "name": target.name,
                    "labels": {"app.kubernetes.io/name": "barbless"},
                });
                let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"key": STANDARD.encode(fresh)}});
                let resource = self.resolve(&target.gvk).await?;
                self.create_in(&Target { resource: &resource, object: &target }, store::MANAGER, &secret).await?
            }
        };
        let why = "data.key must have 32 bytes; restore the Secret, or delete it to get a new key".to_owned();
        let key = key_in(&secret).ok_or_else(|| Error::Malformed { object: target.to_string(), why })?;
        self.record_key.set(&key);
        let entries = annotation(&secret, SIGN_RECORDS).unwrap_or_default().split(',').map(str::trim);
        Ok(entries.filter(|it| !it.is_empty()).map(str::to_owned).collect())
    }

    /// Uses each new key that the Secret gets. A Secret that is deleted or damaged leaves the key as it is. Never ends.
    pub async fn follow_record_key(&self, namespace: &str) {
        let ObjectRef { gvk, namespace, name } = key_secret(namespace);
        let mut events = self.watch(WatchSpec { names: vec![name], ..WatchSpec::all(gvk, Some(namespace)) }).boxed();
        while let Some(event) = events.next().await {
            let key = match event {
                WatchEvent::Synced(secrets) => secrets.first().and_then(|it| key_in(it)),
                WatchEvent::Applied(secret) => key_in(&secret),
                WatchEvent::Deleted(_) | WatchEvent::Failed { .. } => None,
            };
            if let Some(key) = key {
                self.record_key.set(&key);
            }
        }
    }

    /// Yields when the key in use has been replaced by another.
    pub fn record_key_replacements(&self) -> BoxStream<'static, ()> {
        let next = |mut key: watch::Receiver<Option<RecordKey>>| async move {
            key.changed().await.ok()?;
            Some(((), key))
        };
        futures::stream::unfold(self.record_key.0.subscribe(), next).boxed()
    }

    /// Replaces the entries of [`SIGN_RECORDS`].
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn set_records_to_sign(&self, namespace: &str, entries: &[String]) -> Result<(), Error> {
        let target = key_secret(namespace);
        let Some(mut secret) = self.get(&target).await? else { return Ok(()) };
        let Some(annotations) = secret["metadata"]["annotations"].as_object_mut() else { return Ok(()) };
        match entries {
            [] => annotations.remove(SIGN_RECORDS),
            _ => annotations.insert(SIGN_RECORDS.to_owned(), entries.join(",").into()),
        };
        let resource = self.resolve(&target.gvk).await?;
        self.replace_in(&Target { resource: &resource, object: &target }, None, store::MANAGER, &secret).await?;
        Ok(())
    }

    /// Signs the records of an application as they are, and what a suspension saved.
    ///
    /// # Errors
    /// See [`RecordError`].
    pub async fn sign_records(&self, application: &ApplicationId) -> Result<(), RecordError> {
        let Some(key) = self.record_key.get() else { return Ok(()) };
        let stored = self.stored_releases(application, &store::ours(application)).await?;
        let mut records = Vec::from_iter(stored.into_iter().filter_map(|it| it.record));
        records.sort_by_key(|it| it.revision);
        // A signature would give a release of the command line to an Application that has not asked to adopt it.
        if Record::awaiting_adoption(&records).is_some_and(Record::is_standalone) {
            return Ok(());
        }
        for mut record in records.into_iter().filter(|it| !it.is_authentic()) {
            record.signature = Signature::Valid(key.clone());
            self.store(&mut record, store::Hold::Keep, Timestamp::now()).await?;
        }
        self.sign_unrecorded_values(application, &key).await?;
        Ok(self.sign_suspended_release(application, &key).await?)
    }
}
