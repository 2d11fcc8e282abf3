//! Gives modules other versions while the rest keep running.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_cluster::SeenModule;
use barbless_engine::reconciler::Handle;
use barbless_lifecycle::converge::{Input, ModuleId, ModuleInput};
use futures::future::join_all;
use tokio::sync::mpsc::UnboundedReceiver;

use super::Conductor;

type Seen = BTreeMap<ModuleId, SeenModule>;

impl Conductor<'_> {
    /// Returns with the reason for which all modules have to restart.
    pub(super) async fn run_with_updates(
        &mut self,
        mut seen: Seen,
        mut inbox: UnboundedReceiver<Input>,
    ) -> &'static str {
        let mut updated = Vec::new();
        loop {
            if let Err(why) = Box::pin(self.run(&seen, &mut inbox, &updated)).await {
                return why;
            }
            match Box::pin(self.end_outdated(&mut seen, &mut inbox)).await {
                Ok(ended) => updated = ended,
                Err(why) => return why,
            }
        }
    }

    /// Takes the current set of modules. Ends the loops of those that differ in it, and writes their Modules.
    async fn end_outdated(
        &mut self,
        seen: &mut Seen,
        inbox: &mut UnboundedReceiver<Input>,
    ) -> Result<Vec<ModuleId>, &'static str> {
        let set = self.modules.set();
        let updated = set.updated_since(&self.set).ok_or("the list or the order of the modules has changed")?;
        self.restarting.extend(&updated);
        let loops = Vec::from_iter(updated.iter().map(|module| self.loops[module].clone()));
        loops.iter().for_each(Handle::drain);
        join_all(loops.iter().map(Handle::ended)).await;
        // The last signals of the old loops are about the old versions.
        for input in Vec::from_iter(std::iter::from_fn(|| inbox.try_recv().ok())) {
            self.receive(input).await;
        }
        for module in &updated {
            let (name, spec) = (set.graph.name(*module), set.spec(*module));
            tracing::info!(module = name, version = spec.version, "restarting the module with another version");
            let written = self.shared.services.cluster.put_module(name, &spec).await.map_err(|error| {
                tracing::warn!(module = name, error = error.chain(), "the Module is not written");
                "a Module could not be updated"
            });
            seen.insert(*module, written?);
        }
        self.set = set;
        Ok(updated)
    }

    /// `wishes` has the settings of all modules, checked against their new versions.
    pub(super) async fn start_updated(
        &mut self,
        updated: &[ModuleId],
        seen: &Seen,
        wishes: &[(ModuleId, ModuleInput)],
    ) {
        if updated.is_empty() {
            return;
        }
        for module in updated {
            self.restarting.remove(module);
            self.start_loop(*module, &seen[module]);
        }
        let wishes = wishes.iter().filter(|(module, _)| updated.contains(module));
        let inputs = wishes.map(|(module, wish)| (*module, wish.input.clone())).collect();
        let outputs = self.modules.running().as_mut().map(|running| {
            (running.graph, running.loops) = (Arc::clone(&self.set.graph), self.loops.clone());
            running.scheduler.updated(Arc::clone(&self.set.graph), inputs, self.clock.now())
        });
        self.perform(outputs.unwrap_or_default()).await;
    }
}
