//! What the inspect API needs of a process that reconciles: an operator, or `barbless dev`.

use std::path::Path;

use barbless_cluster::Cluster;
use barbless_engine::reconciler::{Handle, Services};
use barbless_lifecycle::converge::Scheduler;
use barbless_package::identity::ApplicationId;
use barbless_package::package::requirement::Platform;
use barbless_package::replicas::shard::Shard;
use serde_json::Value;

pub trait Replica: Send + Sync {
    fn services(&self) -> &Services;

    /// Where the inputs of runs are stored.
    fn data_dir(&self) -> Option<&Path>;

    /// Without modules.
    fn applications(&self) -> Vec<ApplicationId>;

    fn application(&self, id: &ApplicationId) -> Option<Handle>;

    /// The connection for reading the objects and records of an Application or Module, whether or not it runs here.
    fn cluster_of(&self, _id: &ApplicationId, _application: &Value) -> Cluster {
        self.services().cluster.clone()
    }

    /// The modules in their order, and then `global`.
    fn module_ids(&self) -> Vec<ApplicationId> {
        Vec::new()
    }

    fn module(&self, _name: &str) -> Option<Handle> {
        None
    }

    /// Calls `read` with the scheduler of the modules, if it runs in this process.
    fn read_scheduler(&self, _read: &mut dyn FnMut(&Scheduler)) {}

    fn held_shards(&self) -> Vec<Shard> {
        vec![Shard::ALL]
    }

    fn platform(&self) -> Platform {
        self.services().platform.borrow().clone()
    }
}
