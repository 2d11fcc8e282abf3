//! Takes, runs and hands over shards, as [`barbless_package::replicas::shard`] decides.
//!
//! Each tenure of a shard has a fence and a connection of its own, so nothing of an earlier tenure can write again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use barbless_cluster::{Error, Fence, Lease, PROCESS_ANNOTATION};
use barbless_engine::reconciler::Services;
use barbless_engine::report::Report;
use barbless_package::reason::Code;
use barbless_package::replicas::election::Found;
use barbless_package::replicas::shard::{Balancer, HANDOVER_ANNOTATION, Moves, Shard, ShardLease, count_in};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::applications::{self, Assignment};
use super::election::{Election, claim};
use super::{SHUTDOWN, record_key};
use crate::shared::{LEASE, Shared};

/// Lists the Leases, and decides.
struct Observer<'a> {
    shared: &'a Shared,
    balancer: Balancer,
    begun: Instant,
    leases: BTreeMap<String, Lease>,
}

impl<'a> Observer<'a> {
    fn new(shared: &'a Shared) -> Self {
        Self { shared, balancer: Balancer::default(), begun: Instant::now(), leases: BTreeMap::new() }
    }

    fn lease(&self, index: u32) -> Lease {
        self.leases.get(&Shard::lease_name(index)).cloned().unwrap_or_else(Lease::absent)
    }

    /// Carries out the moves that concern the Leases of others, and returns all.
    async fn look(&mut self, held: &BTreeSet<u32>) -> Result<Moves, Error> {
        let Shared { cluster, config, .. } = self.shared;
        self.leases = cluster.leases(&claim(self.shared, LEASE, 1)).await?;
        let leader = self.leases.get(LEASE).filter(|it| it.found != Found::Released);
        let shards = self.leases.iter().filter_map(|(name, lease)| {
            let annotations = lease.annotations();
            let seen = ShardLease {
                found: lease.found.clone(),
                process: annotations.get(PROCESS_ANNOTATION).cloned().unwrap_or_default(),
                count: count_in(&annotations),
                is_requested: annotations.contains_key(HANDOVER_ANNOTATION),
            };
            Some((Shard::index_of(name)?, seen))
        });
        let leader = leader.map(|it| count_in(&it.annotations()));
        let moves = self.balancer.step(leader, &shards.collect(), held, (config.timing, self.begun.elapsed()));
        let of = |index| claim(self.shared, &Shard::lease_name(index), 1);
        for index in &moves.clear {
            cluster.clear_lease(&of(*index), &self.lease(*index)).await?;
        }
        if let Some(index) = moves.request {
            cluster.annotate_lease(&of(index), &self.lease(index), HANDOVER_ANNOTATION, &config.identity).await?;
        }
        Ok(moves)
    }
}

/// For a leader without shards: waits until no replica of a sharded operator is left at work.
pub(super) async fn wait_until_released(shared: &Shared) {
    let mut observer = Observer::new(shared);
    loop {
        match observer.look(&BTreeSet::new()).await {
            Ok(moves) if moves.may_start && moves.count == Some(1) => return,
            Ok(_) => tracing::info!("applications wait until the Leases of the shards are released"),
            // A role that may not list Leases has never been used with shards.
            Err(error) if error.code() == Some(403) && observer.leases.is_empty() => return,
            Err(error) => tracing::warn!(error = error.chain(), "cannot list the Leases of the shards"),
        }
        sleep(shared.config.timing.look()).await;
    }
}

/// One shard, from taking its Lease to releasing it.
struct Tenure<'a> {
    shard: Shard,
    election: Election<'a>,
    /// Cancelled once no Lease of another count is held.
    start: CancellationToken,
    stop: CancellationToken,
    ended: CancellationToken,
}

/// Works until `stop`, and returns when all shards are released.
pub(super) async fn run(shared: &Arc<Shared>, stop: &CancellationToken) -> Result<(), Report> {
    let (taken, mut new) = mpsc::unbounded_channel();
    let balancing = async { stop.run_until_cancelled(Box::pin(balance(shared, stop, taken))).await.unwrap_or(Ok(())) };
    let serving = async {
        let mut tenures = FuturesUnordered::new();
        loop {
            tokio::select! {
                Some(tenure) = new.recv() => tenures.push(Box::pin(serve(shared, tenure))),
                Some(outcome) = tenures.next() => outcome?,
                else => return Ok(()),
            }
        }
    };
    tokio::try_join!(balancing, serving).map(drop)
}

async fn balance<'a>(
    shared: &'a Shared,
    stop: &CancellationToken,
    taken: mpsc::UnboundedSender<Arc<Tenure<'a>>>,
) -> Result<(), Report> {
    shared.fleet.synced().await;
    let (mut observer, mut tenures) = (Observer::new(shared), Vec::<Arc<Tenure<'_>>>::new());
    let timing = shared.config.timing;
    loop {
        tenures.retain(|it| !it.ended.is_cancelled());
        let round = async {
            let moves = observer.look(&tenures.iter().map(|it| it.shard.index).collect()).await?;
            steer(&tenures, &moves);
            for (&index, count) in moves.take.iter().filter_map(|index| Some((index, moves.count?))) {
                let election = Election::new(shared, claim(shared, &Shard::lease_name(index), count), Fence::default());
                if election.hold(&observer.lease(index)).await? {
                    let (shard, (start, ended)) = (Shard { index, count }, Default::default());
                    let tenure = Arc::new(Tenure { shard, election, start, stop: stop.child_token(), ended });
                    tenures.push(Arc::clone(&tenure));
                    drop(taken.send(tenure));
                }
            }
            Ok::<_, Error>(!moves.take.is_empty())
        };
        match timeout(timing.may_write() / 2, Box::pin(round)).await {
            // What was taken starts after the next list.
            Ok(Ok(true)) => continue,
            Ok(Err(error)) if matches!(error.code(), Some(403)) => {
                let hint = "with --shards, the operator must be allowed to get, list, create and update Leases in its namespace";
                return Err(Report::new(Code::LeaseUnusable.as_str(), error.chain()).hint(hint));
            }
            Ok(Err(error)) => tracing::warn!(error = error.chain(), "cannot read or take the Leases of the shards"),
            Ok(Ok(false)) | Err(_) => {}
        }
        sleep(timing.look()).await;
    }
}

/// Starts and stops the shards that were held before the list.
fn steer(tenures: &[Arc<Tenure<'_>>], moves: &Moves) {
    for tenure in tenures {
        // One at a time, and never the last: the request was made on an older list.
        let can_spare = tenures.len() > 1 && !tenures.iter().any(|it| it.stop.is_cancelled());
        let is_requested = tenure.election.is_requested.swap(false, Relaxed);
        if moves.count != Some(tenure.shard.count) || (is_requested && can_spare) {
            tenure.stop.cancel();
        } else if moves.may_start {
            tenure.start.cancel();
        }
    }
}

async fn serve(shared: &Arc<Shared>, tenure: Arc<Tenure<'_>>) -> Result<(), Report> {
    let Tenure { shard, election, start, stop, ended } = &*tenure;
    let (Shard { index, count }, _ended) = (*shard, ended.drop_guard_ref());
    let services = Services { cluster: shared.cluster.fenced(&election.fence), ..Services::clone(&shared.services) };
    let assignment =
        Arc::new(Assignment { shard: *shard, services: Arc::new(services), being_signed: watch::Sender::default() });
    let work = async {
        let prepared = async {
            start.cancelled().await;
            applications::catch_up(shared).await;
            record_key::load_for_shard(shared, &assignment).await;
        };
        if stop.run_until_cancelled(Box::pin(prepared)).await.is_some() {
            tracing::info!(index, count, "reconciling a shard");
            shared.shards.send_modify(|held| _ = held.insert(*shard, election.fence.clone()));
            let signing = stop.run_until_cancelled(Box::pin(record_key::wait_for_leader(shared, &assignment)));
            tokio::join!(signing, applications::supervise(shared, &assignment, stop));
        }
    };
    let out_of_time = async {
        stop.cancelled().await;
        sleep(SHUTDOWN).await;
    };
    let has_finished = tokio::select! {
        lost = election.keep() => return Err(lost),
        () = work => true,
        () = out_of_time => false,
    };
    election.fence.close();
    shared.shards.send_modify(|held| _ = held.remove(shard));
    if !has_finished {
        // Writes may be on their way.
        let timing = shared.config.timing;
        sleep(timing.lease.saturating_sub(timing.may_write())).await;
    }
    election.resign().await;
    tracing::info!(index, count, "released a shard");
    Ok(())
}
