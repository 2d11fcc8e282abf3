//! What the inspect API needs of a process that reconciles: an operator, or `barbless dev`.

use std::path::Path;

use barbless_domain::identity::ApplicationId;
use barbless_domain::requirement::Platform;
use barbless_domain::shard::Shard;
use barbless_engine::reconciler::{Handle, Services};

use crate::modules::Modules;
use crate::shared::Shared;

pub trait Replica: Send + Sync {
    fn services(&self) -> &Services;

    /// Where the inputs of runs are stored.
    fn data_dir(&self) -> Option<&Path>;

    /// Without modules.
    fn applications(&self) -> Vec<ApplicationId>;

    fn application(&self, id: &ApplicationId) -> Option<Handle>;

    fn modules(&self) -> Option<&Modules> {
        None
    }

    fn held_shards(&self) -> Vec<Shard> {
        vec![Shard::ALL]
    }

    fn platform(&self) -> Platform {
        self.services().platform.borrow().clone()
    }
}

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

    fn modules(&self) -> Option<&Modules> {
        Self::modules(self)
    }

    fn held_shards(&self) -> Vec<Shard> {
        Self::held_shards(self)
    }

    fn platform(&self) -> Platform {
        self.fleet.platform()
    }
}
