//! Runs many applications of many packages on a cluster.
//!
//! Every replica watches Applications, its configuration and the version of the cluster. The one that holds the Lease also
//! runs a loop for each application ([`Fleet`]). A process leads once: when it loses the Lease, it ends.

use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{Cluster, Fence};
use barbless_engine::metrics::Metrics;
use barbless_engine::progress::Notices;
use barbless_engine::reconciler::webhooks::Registrar;
use barbless_engine::reconciler::{Library, Services};
use barbless_engine::report::Report;
use barbless_engine::run_store::RunLog;
use barbless_sandbox::Sandbox;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::catalog::Catalogue;
use crate::config::Config;
use crate::fleet::Fleet;
use crate::shared::LEASE;
use crate::shared::Shared;
use crate::{admission, server};
use election::Election;

pub(crate) mod applications;
mod approvals;
mod election;
mod probes;
mod record_key;
mod supervisor;
mod surroundings;
mod waiting;
mod webhooks;

/// How long applications get to finish what they are writing. Kubernetes gives a Pod 30 seconds.
const SHUTDOWN: Duration = Duration::from_secs(20);

/// An operator that watches and does not lead yet.
#[derive(Debug)]
pub struct Operator {
    shared: Arc<Shared>,
    _probes: probes::Probes,
    /// None of them ends; they go with the operator.
    tasks: JoinSet<()>,
    https: Option<server::Serving>,
}

/// What the HTTPS server of every replica serves.
fn secure_routes(shared: &Arc<Shared>) -> axum::Router {
    crate::inspect_api::router(Arc::clone(shared))
        .merge(admission::router(Arc::clone(shared)))
        .merge(webhooks::router(Arc::clone(shared)))
}

impl Operator {
    /// Checks that it can work, and begins to watch.
    ///
    /// # Errors
    /// If its configuration is not valid, its data folder is not usable, or the cluster does not answer or has no
    /// Applications.
    pub async fn start(client: kube::Client, sandbox: Sandbox, mut config: Config) -> Result<Self, Report> {
        let metrics = Metrics::default();
        let probes = probes::Probes::start(config.listen, &metrics).await?;
        let cluster = Cluster::new(metrics.process().metered(&client));
        let configuration = surroundings::first(&cluster, &config).await?;
        let fleet = Fleet::new(configuration, surroundings::unlisted_modules(&cluster, &config).await);
        let runs = match &config.data_dir {
            Some(dir) => RunLog::open(dir).map_err(|error| {
                Report::of("DataDirUnusable", &error).hint("give each operator a --data-dir of its own")
            })?,
            None => RunLog::in_memory(),
        };
        let https = server::Server::bind(&config.https, &cluster, &config.namespace, config.modules.is_some()).await?;
        config.lease_annotations.extend(https.iter().flat_map(server::Server::lease_annotations));
        if let Some(server) = &https {
            server.export_expiry(&metrics);
        }
        // Port 0 has become a number.
        config.https.secure_listen = https.as_ref().map(server::Server::address);
        if let Some(modules) = &config.modules {
            metrics.show_modules(modules);
        }
        let fence = Fence::default();
        let services = Arc::new(Services {
            cluster: cluster.fenced(&fence),
            sandbox,
            library: Library::default(),
            health: config.health.clone(),
            runs: runs.bounded(config.run_records_bytes),
            notices: Notices::default(),
            metrics,
            // Leaders write one after the other, so each goes on at once with a release that the one before had begun.
            owner: format!("holder of Lease {}/{LEASE}", config.namespace),
            // Each application gets that of its namespace.
            platform: tokio::sync::watch::Sender::default().subscribe(),
        });
        let bundles = config.data_dir.as_ref().map(|dir| dir.join("bundles"));
        let catalogue = Catalogue::new(cluster.clone(), config.packages.clone(), bundles);
        let endpoint = https.as_ref().map(server::Server::endpoint);
        let registrar = Arc::new(Registrar::new(services.cluster.clone(), &config.namespace, endpoint));
        let (being_signed, approvals) = Default::default();
        let shared =
            Arc::new(Shared { config, cluster, services, catalogue, fleet, registrar, fence, being_signed, approvals });
        probes.show(&shared);
        let mut tasks = JoinSet::new();
        tasks.spawn(applications::watch_applications(Arc::clone(&shared)));
        tasks.spawn(surroundings::follow_file(Arc::clone(&shared)));
        tasks.spawn(surroundings::follow_version(Arc::clone(&shared)));
        let https = https.map(|server| server.spawn(secure_routes(&shared)));
        Ok(Self { https, shared, _probes: probes, tasks })
    }

    /// What its parts work with.
    #[must_use]
    pub fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// Waits for the Lease and works until `shutdown`. Then applications finish what they are writing, and the Lease is given
    /// up.
    ///
    /// # Errors
    /// `LeaseLost`; nothing is written after that. `LeaseUnusable` if it can never be had.
    pub async fn run(mut self, shutdown: impl Future<Output = ()>) -> Result<(), Report> {
        Box::pin(self.work(shutdown)).await?;
        if let Some(https) = self.https.take() {
            https.drain().await;
        }
        Ok(())
    }

    async fn work(&mut self, shutdown: impl Future<Output = ()>) -> Result<(), Report> {
        let shared = Arc::clone(&self.shared);
        let election = Election::new(&shared);
        let broken = || Report::new("InternalError", "an operator task stopped: this is a bug in Barbless");
        let mut shutdown = std::pin::pin!(shutdown);
        tokio::select! {
            won = election.win() => won?,
            () = &mut shutdown => return Ok(()),
            _ = self.tasks.join_next() => return Err(broken()),
        }
        self.tasks.spawn({
            let shared = Arc::clone(&shared);
            async move {
                Box::pin(shared.catalogue.run(shared.services.cluster.clone(), shared.config.watch_namespace.clone()))
                    .await
            }
        });
        self.tasks.spawn(approvals::follow(Arc::clone(&shared)));
        let stop = CancellationToken::new();
        let _stop_with_this = stop.drop_guard_ref();
        let out_of_time = async {
            shutdown.await;
            tracing::info!("shutting down");
            stop.cancel();
            tokio::time::sleep(SHUTDOWN).await;
            tracing::warn!("not every application has finished; the next leader resumes them");
        };
        let outcome = tokio::select! {
            lost = election.keep() => Err(lost),
            _ = self.tasks.join_next() => Err(broken()),
            () = out_of_time => Ok(false),
            () = applications::lead(&shared, &stop) => Ok(true),
        };
        shared.fence.close();
        // Unless all have finished, writes may be on their way: the Lease runs out by itself then.
        if outcome? {
            election.resign().await;
        }
        Ok(())
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        self.shared.fence.close();
    }
}
