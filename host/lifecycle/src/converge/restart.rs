//! Replaces the loop of one module while the others keep running.

use std::sync::Arc;

use super::work::worker;
use super::{Graph, Input, ModuleId, Output, Phase, QueueId, Reason, Scheduler, Task};
use crate::effect::Cause;
use crate::event::Event;
use barbless_package::queue::{Position, Queue, Time};
use barbless_release::application::ApplicationInput;

impl Scheduler {
    /// A module, or the global hooks, got a new loop that knows nothing yet. `input` has the status that the old one
    /// left.
    #[must_use]
    pub fn loop_restarted(&mut self, id: ModuleId, input: ApplicationInput, now: Time) -> Vec<Output> {
        self.now = now;
        self.introduce(id, input);
        self.step(Input::Tick, now)
    }

    /// These modules have other versions, and got new loops as for [`Self::loop_restarted`]. None of them runs before a
    /// converge has checked the requirements of `graph`, for which [`Graph::has_order_of`] must hold.
    #[must_use]
    pub fn updated(&mut self, graph: Arc<Graph>, modules: Vec<(ModuleId, ApplicationInput)>, now: Time) -> Vec<Output> {
        debug_assert!(graph.has_order_of(&self.graph));
        (self.graph, self.now) = (graph, now);
        modules.into_iter().for_each(|(id, input)| self.introduce(id, input));
        self.request_converge(Reason::KubeConfigChanged);
        self.step(Input::Tick, now)
    }

    /// Tells a new loop what the old one knew.
    fn introduce(&mut self, id: ModuleId, input: ApplicationInput) {
        let module = self.modules.get(id.0).cloned();
        if module.as_ref().map_or(input.observed.recorded.has_begun(), |it| it.present) {
            self.tell(id, Event::Found);
        }
        self.tell(id, Event::Input(Box::new(input)));
        if let Some(module) = module {
            if module.switch == Some(false) {
                self.tell(id, Event::SwitchedOff(true));
            }
            self.tell(id, Event::Requirements(module.verdict.against().cloned().unwrap_or_default()));
            self.tell(id, Event::Unsettled(module.verdict.frozen().cloned()));
            self.modules[id.0].held_up_by = None;
            self.modules[id.0].ensured = self.graph.get(id).is_none_or(|it| !it.has_crds);
            // The old loop will not finish its turn, so the task starts again.
            let deciding = self.decision.subject();
            let heads = self.queues.iter_mut().filter_map(Queue::head_mut);
            heads.filter(|it| worker(&it.task, deciding) == Some(id)).for_each(|it| it.running = None);
            self.turn_wanted(id, Cause::RetryRequested);
        } else {
            self.abandon();
            self.main_mut().remove(|_| true);
            self.queue_startup();
        }
    }

    pub(super) fn queue_startup(&mut self) {
        let startup = vec![
            Task::ModuleEnsureHooks,
            Task::GlobalHookEnableScheduleBindings,
            Task::GlobalHookEnableKubernetesBindings,
            Task::GlobalHookWaitKubernetesSynchronization,
            Task::ConvergeModules(Reason::OperatorStartup, Phase::StandBy),
        ];
        self.add(QueueId::MAIN, Position::Tail, startup);
    }
}
