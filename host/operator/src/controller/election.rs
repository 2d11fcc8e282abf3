//! Winning the Lease, keeping it and giving it up. Each renewal opens the fence for a while; nothing else does.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use barbless_cluster::{Claim, Error, Fence, Lease};
use barbless_engine::report::Report;
use barbless_package::reason::Code;
use barbless_package::replicas::election::{Candidate, Found, Timing};
use barbless_package::replicas::shard::{COUNT_ANNOTATION, HANDOVER_ANNOTATION};
use jiff::Timestamp;
use tokio::time::{Instant, sleep, timeout};

use crate::shared::Shared;

/// The Lease of the leader, or of a shard. Dropping it closes the fence.
pub(super) struct Election<'a> {
    shared: &'a Shared,
    claim: Claim,
    timing: Timing,
    pub(super) fence: Fence,
    /// Another replica has asked for the Lease.
    pub(super) is_requested: AtomicBool,
}

/// The claim of this process to a Lease, as one of `count` shards.
pub(super) fn claim(shared: &Shared, name: &str, count: u32) -> Claim {
    let config = &shared.config;
    let mut annotations = config.lease_annotations.clone();
    annotations.extend((count > 1).then(|| (COUNT_ANNOTATION.to_owned(), count.to_string())));
    Claim {
        namespace: config.namespace.clone(),
        name: name.to_owned(),
        identity: config.identity.clone(),
        process: config.process.clone(),
        duration: config.timing.lease,
        annotations,
    }
}

impl Drop for Election<'_> {
    fn drop(&mut self) {
        self.fence.close();
    }
}

/// What came of one attempt.
enum Round {
    Held,
    /// Another process has it.
    Taken,
    /// No answer, or a lost race: the next attempt tells.
    Open,
}

impl<'a> Election<'a> {
    pub(super) fn new(shared: &'a Shared, claim: Claim, fence: Fence) -> Self {
        Self { shared, claim, timing: shared.config.timing, fence, is_requested: AtomicBool::new(false) }
    }

    /// Waits until this process leads.
    pub(super) async fn win(&self) -> Result<(), Report> {
        self.shared.fleet.synced().await;
        tracing::info!(identity = self.claim.identity, namespace = self.claim.namespace, "waiting for the Lease");
        let (mut candidate, begun) = (Candidate::default(), Instant::now());
        loop {
            match self.round(|found| candidate.may_take(found, begun.elapsed())).await {
                Ok(Round::Held) => break,
                Ok(Round::Taken | Round::Open) => {}
                Err(error) if matches!(error.code(), Some(403 | 404)) => {
                    let hint = "the namespace of --namespace must exist, and the operator must be allowed to get, create and update Leases in it";
                    return Err(Report::new(Code::LeaseUnusable.as_str(), error.chain()).hint(hint));
                }
                Err(error) => tracing::warn!(error = error.chain(), "cannot acquire the Lease"),
            }
            sleep(self.timing.look()).await;
        }
        tracing::info!(identity = self.claim.identity, "leading");
        Ok(())
    }

    /// Renews the Lease until it is lost.
    pub(super) async fn keep(&self) -> Report {
        let taken = async {
            let mut pause = self.timing.renew();
            loop {
                sleep(pause).await;
                pause = self.timing.look();
                match self.round(|found| !matches!(found, Found::Held { .. })).await {
                    Ok(Round::Held) => pause = self.timing.renew(),
                    Ok(Round::Taken) => return,
                    Ok(Round::Open) => {}
                    Err(error) => tracing::warn!(error = error.chain(), "cannot renew the Lease"),
                }
            }
        };
        let why = tokio::select! {
            biased;
            () = self.fence.closed() => format!("it was not renewed within {:.1?}", self.timing.may_write()),
            () = taken => "another process holds it".to_owned(),
        };
        Report::new(Code::LeaseLost.as_str(), why)
            .at(format!("Lease {}/{}", self.claim.namespace, self.claim.name))
            .hint("restart the operator; if the API server is often slow, increase --lease-duration")
    }

    /// Lets the next process lead at once.
    pub(super) async fn resign(&self) {
        let released = timeout(self.timing.may_write(), self.shared.cluster.release_lease(&self.claim)).await;
        if !matches!(released, Ok(Ok(()))) {
            tracing::warn!("cannot release the Lease; it will expire");
        }
    }

    /// Takes or renews the Lease. False if somebody else wrote it since it was read.
    pub(super) async fn hold(&self, lease: &Lease) -> Result<bool, Error> {
        let sent = Instant::now();
        let is_held = self.shared.cluster.hold_lease(&self.claim, lease, Timestamp::now()).await?;
        if is_held {
            self.fence.open_until(sent + self.timing.may_write());
            let is_requested = lease.found == Found::Mine && lease.annotations().contains_key(HANDOVER_ANNOTATION);
            self.is_requested.fetch_or(is_requested, Relaxed);
        }
        Ok(is_held)
    }

    async fn round(&self, may_take: impl FnOnce(&Found) -> bool) -> Result<Round, Error> {
        let attempt = Box::pin(async {
            let lease = self.shared.cluster.lease(&self.claim).await?;
            if !may_take(&lease.found) {
                return Ok(Round::Taken);
            }
            Ok(if self.hold(&lease).await? { Round::Held } else { Round::Open })
        });
        // A connection that hangs leaves time for an attempt on another one.
        timeout(self.timing.may_write() / 2, attempt).await.unwrap_or(Ok(Round::Open))
    }
}
