//! `certificates` and `password-hashes`: the functions of the Rust SDK, with the time and the seed of the run.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use barbless_package::run::LogLevel;
use barbless_sdk::certificates::{self, Certificates, KeyPair, Spec};
use barbless_sdk::clock::Timestamp;
use barbless_sdk::{Error, password_hashes};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use sha2::{Digest as _, Sha256};
use wasmtime::Result;
use wasmtime::component::{HasSelf, Linker};

use super::log::Log;
use crate::contract::credentials::barbless::hooks::types::HookError;
use crate::contract::credentials::barbless::hooks::{certificates as wit, password_hashes as wit_hashes};
use crate::machine::thread_cpu_time;
use crate::outcome::Stop;
use crate::state::State;

/// Bytes of the PEM texts and names of one call. A call cannot be interrupted, so this bounds its time.
const ARGUMENT_BYTES: usize = 256 << 10;

type Answer<T> = Result<std::result::Result<T, HookError>>;

pub(super) fn link(linker: &mut Linker<State>) -> Result<()> {
    wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state)?;
    wit_hashes::add_to_linker::<State, HasSelf<State>>(linker, |state| state)
}

/// What one call takes from the run to another thread.
struct Call {
    now: Timestamp,
    random: ChaCha20Rng,
    log: Log,
}

impl certificates::Run for Call {
    fn now(&self) -> Timestamp {
        self.now
    }

    fn random_bytes(&mut self, len: usize) -> Vec<u8> {
        let mut bytes = vec![0; len];
        self.random.fill_bytes(&mut bytes);
        bytes
    }

    fn log(&mut self, message: &str, fields: &[(String, String)]) {
        self.log.write(LogLevel::Info, message, fields);
    }
}

impl State {
    /// Each call gets its own generator. Random bytes that the hook publishes reveal nothing about it.
    fn begin_call(&mut self, function: &'static str) -> std::result::Result<Call, Stop> {
        let input = Arc::clone(self.run(function)?);
        let nonce = self.random().next_u64().to_le_bytes();
        let seed = Sha256::new().chain_update(function).chain_update(input.seed).chain_update(nonce).finalize();
        let random = ChaCha20Rng::from_seed(seed.into());
        Ok(Call { now: Timestamp::from_unix_ms(input.now_unix_ms), random, log: self.log.clone() })
    }

    /// Runs `work` outside the async runtime, and charges its CPU time to this call.
    async fn compute<T: Send + 'static>(
        &mut self,
        work: impl FnOnce() -> barbless_sdk::Result<T> + Send + 'static,
    ) -> Answer<T> {
        let timed = move || {
            let before = thread_cpu_time();
            (work(), thread_cpu_time().saturating_sub(before))
        };
        let (result, used) = self.share.spawn_blocking(timed).await?;
        self.clock.charge(used)?;
        Ok(result.map_err(|error| HookError {
            code: error.code().to_owned(),
            message: error.message().to_owned(),
            hint: error.hint_text().map(str::to_owned),
            retry_after_ms: None,
        }))
    }
}

impl wit::Host for State {
    async fn ensure(&mut self, existing: Option<wit::Issued>, spec: wit::Spec) -> Answer<wit::Issued> {
        let mut call = self.begin_call("certificates.ensure")?;
        let stored = existing.as_ref().map_or(0, |it| bytes(&it.ca) + bytes(&it.leaf) + it.ca_bundle.len());
        check_size(stored, &spec)?;
        let existing =
            existing.map(|it| Certificates { ca: it.ca.into(), leaf: it.leaf.into(), ca_bundle: it.ca_bundle });
        self.compute(move || {
            let Certificates { ca, leaf, ca_bundle } = certificates::ensure_in(&mut call, existing, &convert(spec)?)?;
            Ok(wit::Issued { ca: ca.into(), leaf: leaf.into(), ca_bundle })
        })
        .await
    }

    async fn ensure_leaf(
        &mut self,
        ca: wit::KeyPair,
        existing: Option<wit::KeyPair>,
        spec: wit::Spec,
    ) -> Answer<wit::KeyPair> {
        let mut call = self.begin_call("certificates.ensure-leaf")?;
        check_size(bytes(&ca) + existing.as_ref().map_or(0, bytes), &spec)?;
        self.compute(move || {
            let (ca, existing) = (KeyPair::from(ca), existing.map(KeyPair::from));
            certificates::ensure_leaf_in(&mut call, &ca, existing, &convert(spec)?).map(wit::KeyPair::from)
        })
        .await
    }
}

impl wit_hashes::Host for State {
    async fn ensure(&mut self, existing: Option<String>, password: String) -> Answer<String> {
        let mut salt = [0; 16];
        self.begin_call("password-hashes.ensure")?.random.fill_bytes(&mut salt);
        self.compute(move || password_hashes::ensure_with(existing, &password, || salt)).await
    }

    async fn verify(&mut self, password: String, hash: String) -> Answer<bool> {
        self.count()?;
        self.compute(move || password_hashes::verify(&password, &hash)).await
    }
}

fn bytes(pair: &wit::KeyPair) -> usize {
    pair.certificate.len() + pair.key.len()
}

fn check_size(stored: usize, spec: &wit::Spec) -> std::result::Result<(), Stop> {
    // One more for each name, so that empty names count too.
    let names: usize = spec.dns_names.iter().chain(&spec.ip_addresses).map(|name| name.len() + 1).sum();
    if stored + names + spec.common_name.len() > ARGUMENT_BYTES {
        return Err(Stop::BadOutput(format!("the arguments of 'certificates' exceed {} KiB", ARGUMENT_BYTES >> 10)));
    }
    Ok(())
}

fn convert(spec: wit::Spec) -> barbless_sdk::Result<Spec> {
    let mut converted = Spec::new(spec.common_name).dns_names(spec.dns_names);
    for text in spec.ip_addresses {
        let address = text.parse::<IpAddr>().map_err(|_| {
            Error::new("CertificateSpecInvalid", format!("`{text}` is not an IP address"))
                .hint("use an address without a port or a prefix length, and pass host names as DNS names")
        })?;
        converted = converted.ip_addresses([address]);
    }
    if let Some(seconds) = spec.lifetime_seconds {
        converted = converted.lifetime(Duration::from_secs(seconds));
    }
    if let Some(seconds) = spec.ca_lifetime_seconds {
        converted = converted.ca_lifetime(Duration::from_secs(seconds));
    }
    if let Some(seconds) = spec.renew_before_seconds {
        converted = converted.renew_before(Duration::from_secs(seconds));
    }
    Ok(converted)
}

impl From<wit::KeyPair> for KeyPair {
    fn from(pair: wit::KeyPair) -> Self {
        Self { certificate: pair.certificate, key: pair.key }
    }
}

impl From<KeyPair> for wit::KeyPair {
    fn from(pair: KeyPair) -> Self {
        Self { certificate: pair.certificate, key: pair.key }
    }
}
