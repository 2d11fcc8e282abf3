//! The state of the operator, as the inspect API reads it.

use std::path::Path;

use barbless_catalog::LOCAL;
use barbless_cluster::Cluster;
use barbless_engine::format::text_of;
use barbless_engine::reconciler::{Handle, Services};
use barbless_inspect::replica::Replica;
use barbless_lifecycle::converge::Scheduler;
use barbless_package::identity::ApplicationId;
use barbless_package::package::requirement::Platform;
use barbless_package::replicas::shard::Shard;
use serde_json::Value;

use crate::modules::Modules;
use crate::shared::Shared;

impl Replica for Shared {
    fn services(&self) -> &Services {
        &self.services
    }

    fn data_dir(&self) -> Option<&Path> {
        self.config.data_dir.as_deref()
    }

    fn applications(&self) -> Vec<ApplicationId> {
        self.fleet.handles().into_iter().map(|(id, _)| id).collect()
    }

    fn application(&self, id: &ApplicationId) -> Option<Handle> {
        self.fleet.get(id)
    }

    /// Impersonates the ServiceAccount of the grant, if it names one. That of a module is in the operator's namespace.
    fn cluster_of(&self, id: &ApplicationId, application: &Value) -> Cluster {
        let configuration = self.fleet.configuration().borrow().clone();
        let spec = &application["spec"];
        let repository = spec["packageRepositoryName"].as_str().unwrap_or(LOCAL);
        let (namespace, trust) = match id.is_module() {
            true => (self.config.namespace.as_str(), configuration.trust_in_module(id.name())),
            false => (id.namespace(), configuration.trust(repository, text_of(&spec["packageName"]), id.namespace())),
        };
        match &trust.service_account {
            Some(account) => self.cluster.as_service_account(namespace, account),
            None => self.cluster.clone(),
        }
    }

    fn module_ids(&self) -> Vec<ApplicationId> {
        self.modules().map(Modules::all_ids).unwrap_or_default()
    }

    fn module(&self, name: &str) -> Option<Handle> {
        self.modules()?.get(name)
    }

    fn read_scheduler(&self, read: &mut dyn FnMut(&Scheduler)) {
        if let Some(modules) = self.modules() {
            modules.scheduler(read);
        }
    }

    fn held_shards(&self) -> Vec<Shard> {
        Self::held_shards(self)
    }

    fn platform(&self) -> Platform {
        self.fleet.platform()
    }
}
