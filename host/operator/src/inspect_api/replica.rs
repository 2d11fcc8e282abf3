//! The state of the operator, as the inspect API reads it.

use std::path::Path;

use barbless_domain::converge::Scheduler;
use barbless_domain::identity::ApplicationId;
use barbless_domain::requirement::Platform;
use barbless_domain::shard::Shard;
use barbless_engine::reconciler::{Handle, Services};
use barbless_inspect::replica::Replica;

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
