//! Issues, stores, publishes and serves certificates, as [`barbless_package::replicas::rotation`] decides.
//!
//! Every replica does all of it, leader or not: the webhook must answer while there is no leader. Writes name the version
//! that they replace, so of two replicas one wins and the other takes what it wrote.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::TrustStore;
use barbless_engine::reconciler;
use barbless_engine::report::Report;
use barbless_package::hook::webhook::registration::{Endpoint, Origin};
use barbless_package::queue::{Backoff, Time};
use barbless_package::reason::Code;
use barbless_package::replicas::rotation::{self, Generation};
use futures::{FutureExt as _, StreamExt as _};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::tls;

/// Between two passes while nothing changes: well within [`rotation::OVERLAP`].
const INTERVAL: Duration = Duration::from_secs(120);
/// After a failed pass. The first is also the least pause, should another controller fight over the caBundle.
const RETRY: Backoff = Backoff { first: Duration::from_millis(250), cap: Duration::from_secs(30) };
/// Passes at the start before the operator gives up.
const ATTEMPTS: u32 = 6;
/// Certificates are valid from this long ago, for clients whose clocks are behind.
const BACKDATED: Duration = Duration::from_secs(3600);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Cluster(#[from] barbless_cluster::Error),
    #[error("issuing a certificate")]
    Issue(#[from] rcgen::Error),
    #[error("encoding the certificates")]
    Encode(#[from] serde_json::Error),
}

/// A generation with its PEM texts. The key of the CA is dropped after its one signature.
#[derive(Serialize, Deserialize)]
struct Issued {
    #[serde(flatten)]
    generation: Generation,
    ca: String,
    certificate: String,
    key: String,
    /// Behind the tokens in the paths of the modules' webhooks. Each generation hands it on to the next.
    #[serde(default)]
    webhook_key: String,
}

impl Issued {
    fn new(generation: Generation, now: Time) -> Result<Self, rcgen::Error> {
        let date = |time: Time| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_millis(time.0);
        let dated = |mut params: CertificateParams, name: &str| {
            params.distinguished_name.push(DnType::CommonName, name);
            (params.not_before, params.not_after) = (date(now) - BACKDATED, date(generation.expires));
            params
        };
        let mut ca = dated(CertificateParams::default(), &format!("barbless-ca@{}", now.0));
        ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        ca.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let ca = CertifiedIssuer::self_signed(ca, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?)?;
        let mut serving = dated(CertificateParams::new(Vec::from_iter(generation.names.clone()))?, "barbless");
        serving.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        serving.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ServerAuth];
        serving.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = serving.signed_by(&key, &ca)?.pem();
        Ok(Self { generation, ca: ca.pem(), certificate, key: key.serialize_pem(), webhook_key: String::new() })
    }

    /// Nothing if the texts are damaged.
    fn certified(&self) -> Option<Arc<CertifiedKey>> {
        CertificateDer::from_pem_slice(self.ca.as_bytes()).ok()?;
        let certificate = CertificateDer::from_pem_slice(self.certificate.as_bytes()).ok()?;
        let key = PrivateKeyDer::from_pem_slice(self.key.as_bytes()).ok()?;
        CertifiedKey::from_der(vec![certificate], key, &tls::provider()).ok().map(Arc::new)
    }
}

/// The certificates of one replica.
#[derive(Debug)]
pub(super) struct Certificates {
    store: TrustStore,
    names: BTreeSet<String>,
    served: watch::Sender<Option<Arc<CertifiedKey>>>,
    /// Of the one that is served; the epoch if there is none.
    pub(super) expires: watch::Sender<Time>,
    /// With the bundle and the key that are stored.
    pub(super) endpoint: watch::Sender<Endpoint>,
}

impl Certificates {
    pub(super) fn new(store: TrustStore, names: BTreeSet<String>, namespace: &str, origin: Origin) -> Self {
        let endpoint = Endpoint { namespace: namespace.to_owned(), origin, bundle: String::new(), key: String::new() };
        Self {
            store,
            names,
            served: watch::Sender::new(None),
            expires: watch::Sender::default(),
            endpoint: watch::Sender::new(endpoint),
        }
    }

    /// Gets the first certificate. That it cannot be published yet does not keep the operator from starting.
    pub(super) async fn load(&self) -> Result<(), Report> {
        let mut failures = 0;
        while let Err(error) = self.reconcile(reconciler::now()).await {
            if self.served.borrow().is_some() {
                break;
            }
            failures += 1;
            if failures == ATTEMPTS {
                return Err(Report::of(Code::CertificateUnavailable.as_str(), &error).hint(
                    "the operator's namespace must exist, and it needs get, create and update on Secrets there",
                ));
            }
            tokio::time::sleep(RETRY.wait(failures, None)).await;
        }
        Ok(())
    }

    /// Reconciles at each change and as time passes. Never ends.
    pub(super) async fn maintain(&self) {
        let mut changes = self.store.changes();
        let mut failures = 0_u32;
        loop {
            if failures == 0 {
                let _ = tokio::time::timeout(INTERVAL, changes.next()).await;
            }
            while changes.next().now_or_never().flatten().is_some() {}
            failures = match self.reconcile(reconciler::now()).await {
                Ok(()) => 0,
                // Another replica was faster.
                Err(Error::Cluster(error)) if error.code() == Some(409) => 1,
                Err(error) => {
                    tracing::warn!(
                        error = barbless_engine::report::chain(&error),
                        "the certificates are not up to date"
                    );
                    failures.saturating_add(1)
                }
            };
            tokio::time::sleep(RETRY.wait(failures, None)).await;
        }
    }

    pub(super) async fn reconcile(&self, now: Time) -> Result<(), Error> {
        let facts = |kept: &[Issued]| kept.iter().map(|it| it.generation.clone()).collect::<Vec<_>>();
        let stored = self.store.keys().await?;
        // What is damaged is replaced like what is missing.
        let mut kept: Vec<Issued> = serde_json::from_slice(&stored.document).unwrap_or_default();
        kept.retain(|it| it.certified().is_some());
        kept.drain(..rotation::to_drop(&facts(&kept), now));
        if let Some(generation) = rotation::to_issue(&facts(&kept), &self.names, now) {
            tracing::info!(names = ?generation.names, "issuing a serving certificate");
            kept.push(Issued::new(generation, now)?);
        }
        let key = match kept.iter().find(|it| !it.webhook_key.is_empty()) {
            Some(older) => older.webhook_key.clone(),
            None => barbless_package::values::digest(
                &KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?.serialize_pem().into(),
            ),
        };
        kept.iter_mut().for_each(|it| it.webhook_key.clone_from(&key));
        let stored = self.store.replace_keys(stored, serde_json::to_vec(&kept)?).await?;
        let served = rotation::to_serve(&facts(&kept), &self.names, now);
        self.served.send_replace(served.and_then(|index| kept.get(index)?.certified()));
        self.expires
            .send_replace(served.and_then(|index| kept.get(index)).map(|it| it.generation.expires).unwrap_or_default());
        let bundle: String = kept.iter().map(|it| it.ca.as_str()).collect();
        let endpoint = Endpoint { bundle, key, ..self.endpoint.borrow().clone() };
        self.endpoint.send_replace(endpoint.clone());
        let for_modules = Box::pin(self.store.publish_to_modules(&endpoint)).await;
        self.store.publish(&endpoint.bundle).await.and(for_modules)?;
        for issued in &mut kept {
            issued.generation.published.get_or_insert(now);
        }
        self.store.replace_keys(stored, serde_json::to_vec(&kept)?).await?;
        Ok(())
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.served.borrow().clone()
    }
}
