//! Winning the Lease, keeping it and giving it up. Each renewal opens the fence for a while; nothing else does.

use barbless_cluster::{Claim, Error};
use barbless_domain::election::{Candidate, Found, Timing};
use barbless_engine::report::Report;
use jiff::Timestamp;
use tokio::time::{Instant, sleep, timeout};

use crate::shared::{LEASE, Shared};

pub(super) struct Election<'a> {
    shared: &'a Shared,
    claim: Claim,
    timing: Timing,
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
    pub(super) fn new(shared: &'a Shared) -> Self {
        let config = &shared.config;
        let claim = Claim {
            namespace: config.namespace.clone(),
            name: LEASE.to_owned(),
            identity: config.identity.clone(),
            process: config.process.clone(),
            duration: config.timing.lease,
            annotations: config.lease_annotations.clone(),
        };
        Self { shared, claim, timing: config.timing }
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
                    return Err(Report::new("LeaseUnusable", error.chain()).hint(hint));
                }
                Err(error) => tracing::warn!(error = error.chain(), "the Lease cannot be had"),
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
                    Err(error) => tracing::warn!(error = error.chain(), "the Lease is not renewed"),
                }
            }
        };
        let why = tokio::select! {
            biased;
            () = self.shared.fence.closed() => format!("it was not renewed within {:.1?}", self.timing.may_write()),
            () = taken => "another process holds it".to_owned(),
        };
        Report::new("LeaseLost", why)
            .at(format!("Lease {}/{LEASE}", self.claim.namespace))
            .hint("start the operator again; if the API server is often slow, give a longer --lease-duration")
    }

    /// Lets the next process lead at once.
    pub(super) async fn resign(&self) {
        let released = timeout(self.timing.may_write(), self.shared.cluster.release_lease(&self.claim)).await;
        if !matches!(released, Ok(Ok(()))) {
            tracing::warn!("the Lease is not given up; it runs out by itself");
        }
    }

    async fn round(&self, may_take: impl FnOnce(&Found) -> bool) -> Result<Round, Error> {
        let attempt = Box::pin(async {
            let lease = self.shared.cluster.lease(&self.claim).await?;
            if !may_take(&lease.found) {
                return Ok(Round::Taken);
            }
            let sent = Instant::now();
            if !self.shared.cluster.hold_lease(&self.claim, &lease, Timestamp::now()).await? {
                return Ok(Round::Open);
            }
            self.shared.fence.open_until(sent + self.timing.may_write());
            Ok(Round::Held)
        });
        // A connection that hangs leaves time for an attempt on another one.
        timeout(self.timing.may_write() / 2, attempt).await.unwrap_or(Ok(Round::Open))
    }
}
