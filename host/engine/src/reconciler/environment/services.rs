//! What all applications of a process share.

use std::sync::Arc;

use barbless_cluster::Cluster;
use barbless_package::configuration::Trust;
use barbless_package::package::requirement::Platform;
use barbless_sandbox::Sandbox;
use tokio::sync::watch;

use super::clock::now;
use super::library::Library;
use crate::metrics::Metrics;
use crate::progress::Notices;
use crate::run_store::RunLog;

/// A clone is cheap and shares all of it.
#[derive(Clone)]
pub struct Services {
    /// The cluster.
    pub cluster: Cluster,
    /// The sandbox.
    pub sandbox: Sandbox,
    /// The packages in use.
    pub library: Library,
    /// The health checks.
    pub health: crate::health::Assessor,
    /// The records of runs.
    pub runs: RunLog,
    /// What happens, for people.
    pub notices: Notices,
    /// What is measured.
    pub metrics: Metrics,
    /// Name of this process, unique: it owns the releases that it applies.
    pub owner: String,
    /// Versions and modules of the platform.
    pub platform: watch::Receiver<Platform>,
}

impl Services {
    /// Services for a command that keeps nothing.
    pub fn temporary(
        cluster: Cluster,
        sandbox: Sandbox,
        command: &str,
        platform: watch::Receiver<Platform>,
    ) -> Arc<Self> {
        Arc::new(Self {
            cluster,
            sandbox,
            library: Library::default(),
            health: crate::health::Assessor::default(),
            runs: RunLog::in_memory(),
            notices: Notices::default(),
            metrics: Metrics::default(),
            owner: format!("{command}-{}-{}", std::process::id(), now().0),
            platform,
        })
    }

    /// The same for one application: with its platform and limits, and as its ServiceAccount in `namespace` if it has one.
    pub fn of(&self, namespace: &str, trust: &Trust, platform: watch::Receiver<Platform>) -> Arc<Self> {
        let mut services = Self { platform, sandbox: self.sandbox_for(trust).for_namespace(namespace), ..self.clone() };
        if let Some(account) = &trust.service_account {
            services.cluster = services.cluster.as_service_account(namespace, account);
        }
        Arc::new(services)
    }

    /// The sandbox with the limits that the configuration sets for an application.
    #[must_use]
    pub fn sandbox_for(&self, trust: &Trust) -> Sandbox {
        self.sandbox.with_overrides(trust.limits(self.sandbox.overrides()))
    }
}

impl std::fmt::Debug for Services {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Services").finish_non_exhaustive()
    }
}
