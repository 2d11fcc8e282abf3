//! Runs many applications of many packages on a cluster.
//!
//! Every replica watches Applications, its configuration and the version of the cluster. The one that holds the Lease also
//! runs the modules, the scans and a loop for each application ([`Fleet`]). With shards, all replicas divide the
//! applications. A process that loses a Lease ends.

use std::sync::Arc;
use std::time::Duration;

use barbless_catalog::Catalogue;
use barbless_cluster::{Cluster, Fence};
use barbless_engine::metrics::Metrics;
use barbless_engine::progress::Notices;
use barbless_engine::reconciler::{Library, Registrar, Services};
use barbless_engine::report::Report;
use barbless_engine::run_store::RunLog;
use barbless_package::reason::Code;
use barbless_sandbox::Sandbox;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use crate::config::Config;
use crate::fleet::Fleet;
use crate::shared::LEASE;
use crate::shared::Shared;
use crate::{admission, module_controller, server};
use election::Election;

pub(crate) mod applications;
mod approvals;
mod election;
mod leader;
mod machine_code;
mod platform;
mod probes;
mod record_key;
mod recovery;
mod revocation;
mod scope;
mod shards;
mod start_queue;
mod supervisor;
mod surroundings;
mod updates;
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
        .merge(machine_code::router(Arc::clone(shared)))
        .merge(webhooks::router(Arc::clone(shared)))
}

impl Operator {
    /// Checks, without writing, that no other operator manages the same namespaces. [`Self::run`] checks that too, but only
    /// after [`Self::start`] has applied CRDs and certificates.
    ///
    /// # Errors
    /// `OperatorConflict`.
    pub async fn check_scope(client: kube::Client, config: &Config) -> Result<(), Report> {
        // The probes are not served yet, so an API server that does not respond must not hold this up.
        let cluster = Cluster::new(client);
        tokio::time::timeout(scope::CHECK_TIMEOUT, Box::pin(scope::check(&cluster, config))).await.unwrap_or(Ok(()))
    }

    /// Checks that it can work, and begins to watch.
    ///
    /// # Errors
    /// If its configuration is not valid, its data folder is not usable, or the cluster does not answer or has no
    /// Applications.
    pub async fn start(client: kube::Client, sandbox: Sandbox, config: Config) -> Result<Self, Report> {
        Self::start_sharded(client, sandbox, config, 1).await
    }

    /// The same for an operator whose replicas divide the namespaces in this many shards.
    ///
    /// # Errors
    /// As [`Self::start`].
    pub async fn start_sharded(
        client: kube::Client,
        sandbox: Sandbox,
        mut config: Config,
        shards: u32,
    ) -> Result<Self, Report> {
        let metrics = Metrics::default();
        let probes = probes::Probes::start(config.listen, &metrics).await?;
        let cluster = Cluster::new(metrics.process().metered_transport(client.clone()));
        let configuration = surroundings::first(&cluster, &config).await?;
        let fleet = Fleet::new(configuration, surroundings::unlisted_modules(&cluster, &config).await);
        let runs = match &config.data_dir {
            Some(dir) => RunLog::open(dir).map_err(|error| error.report())?,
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
        let (fence, preloaded) = (Fence::default(), CancellationToken::new());
        let endpoint = https.as_ref().map(server::Server::endpoint);
        // Only with modules does the chart let replicas reach each other.
        let sandbox = match endpoint.clone().filter(|_| config.modules.is_some()) {
            Some(endpoint) => {
                let (cluster, fence, missed) = (cluster.clone(), fence.clone(), preloaded.clone());
                sandbox.with_machine_code_from(Arc::new(machine_code::FromLeader { cluster, endpoint, fence, missed }))
            }
            None => {
                preloaded.cancel();
                sandbox
            }
        };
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
            platform: watch::Sender::default().subscribe(),
        });
        let bundles = config.data_dir.as_ref().map(|dir| dir.join("bundles"));
        let catalogue = Catalogue::new(cluster.clone(), config.packages.clone(), bundles);
        catalogue.read_secrets_in(&config.namespace);
        let registrar = Arc::new(Registrar::new(services.cluster.clone(), &config.namespace, endpoint));
        let shared = Arc::new(Shared {
            config,
            cluster,
            services,
            catalogue,
            fleet,
            registrar,
            fence,
            preloaded,
            shard_count: shards.clamp(1, barbless_package::replicas::shard::SHARDS_MAX),
            shards: watch::Sender::default(),
            being_signed: watch::Sender::default(),
            approvals: watch::Sender::default(),
            pruned_approvals: watch::Sender::default(),
            permission_sink: std::sync::OnceLock::new(),
        });
        probes.show(&shared);
        let mut tasks = JoinSet::new();
        tasks.spawn(applications::watch_applications(Arc::clone(&shared)));
        tasks.spawn(surroundings::follow_file(Arc::clone(&shared)));
        tasks.spawn(surroundings::follow_version(Arc::clone(&shared)));
        tasks.spawn(module_controller::follow_repositories(Arc::clone(&shared)));
        tasks.spawn(module_controller::preload_while_standby(Arc::clone(&shared)));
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
    /// `LeaseLost`; nothing is written after that. `LeaseUnusable` if it can never be had. `OperatorConflict` if another
    /// operator manages some of its namespaces.
    pub async fn run(mut self, shutdown: impl Future<Output = ()>) -> Result<(), Report> {
        Box::pin(self.work(shutdown)).await?;
        if let Some(https) = self.https.take() {
            https.drain().await;
        }
        Ok(())
    }

    async fn work(&mut self, shutdown: impl Future<Output = ()>) -> Result<(), Report> {
        let shared = Arc::clone(&self.shared);
        let stop = CancellationToken::new();
        let _stop_with_this = stop.drop_guard_ref();
        self.tasks.spawn(follow_sources(Arc::clone(&shared)));
        let out_of_time = async {
            shutdown.await;
            tracing::info!("shutting down");
            stop.cancel();
            tokio::time::sleep(SHUTDOWN).await;
            tracing::warn!("not every application has finished; the next replica resumes them");
        };
        let sharding =
            async { if shared.shard_count > 1 { Box::pin(shards::run(&shared, &stop)).await } else { Ok(()) } };
        let working = async {
            stop.run_until_cancelled(Box::pin(scope::claim(&shared.cluster, &shared.config))).await.transpose()?;
            futures::future::try_join(Box::pin(lead(&shared, &stop)), sharding).await
        };
        // Unless all have finished, writes may be on their way: the Leases run out by themselves then.
        tokio::select! {
            outcome = Box::pin(working) => outcome.map(drop),
            _ = self.tasks.join_next() => Err(broken()),
            () = out_of_time => Ok(()),
        }
    }
}

fn broken() -> Report {
    Report::new(Code::InternalError.as_str(), "an operator task stopped: this is a bug in Barbless")
}

/// Waits for the leader's Lease, and does the leader's work until `stop`.
async fn lead(shared: &Arc<Shared>, stop: &CancellationToken) -> Result<(), Report> {
    let election = Election::new(shared, election::claim(shared, LEASE, shared.shard_count), shared.fence.clone());
    let Some(won) = stop.run_until_cancelled(election.win()).await else { return Ok(()) };
    won?;
    let catalogue = AbortOnDropHandle::new(tokio::spawn({
        let shared = Arc::clone(shared);
        async move {
            Box::pin(shared.catalogue.run(shared.services.cluster.clone(), shared.config.watch_namespace.clone())).await
        }
    }));
    tokio::select! {
        lost = election.keep() => return Err(lost),
        _ = catalogue => return Err(broken()),
        () = Box::pin(record_key::sign_after_replacement(shared)) => return Err(broken()),
        () = applications::lead(shared, stop) => {}
    }
    shared.fence.close();
    election.resign().await;
    Ok(())
}

/// Follows the approvals, repositories and record key that applications depend on, from when this process can have any.
/// Never ends.
async fn follow_sources(shared: Arc<Shared>) {
    let leading = &shared.fleet.leading;
    if shared.shard_count == 1 {
        leading.cancelled().await;
    }
    let repositories =
        leading.run_until_cancelled(Box::pin(barbless_catalog::controller::run(&shared.catalogue, None)));
    let key = Box::pin(shared.cluster.follow_record_key(&shared.config.namespace));
    tokio::join!(repositories, key, approvals::follow(Arc::clone(&shared)));
}

impl Drop for Operator {
    fn drop(&mut self) {
        self.shared.fence.close();
    }
}
