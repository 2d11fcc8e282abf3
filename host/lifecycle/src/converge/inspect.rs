//! The state of the scheduler for people: in `barbless debug queue` and `scheduler`, and in the status of modules that wait.

use std::collections::BTreeSet;

use serde::Serialize;

use super::work::worker;
use super::{ModuleId, Phase, QueueId, Scheduler, Task};
use crate::event::Event;
use crate::pipeline::inspect::{QueueView, TaskView};
use barbless_package::package::module::Module;
use barbless_package::queue::{Entry, Queue, Time};

/// Where a module stands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ModuleView {
    /// The module.
    #[serde(flatten)]
    pub module: Module,
    /// Undecided, Disabled, Disabling, Frozen, Waiting, Queued or Active.
    pub state: &'static str,
    /// Why it is disabled or frozen.
    pub reasons: Vec<String>,
    /// The modules that the converge has to run before it.
    pub waits_for: Vec<String>,
}

impl Scheduler {
    /// `main` and the parallel queues.
    pub fn queues(&self) -> impl Iterator<Item = (QueueId, &Queue<Task>)> {
        (0..).map(QueueId).zip(&self.queues)
    }

    /// The same as documents.
    #[must_use]
    pub fn queue_views(&self, now: Time) -> Vec<QueueView> {
        let view = |(id, queue): (QueueId, &Queue<Task>)| QueueView {
            name: id.to_string(),
            length: queue.len(),
            tasks: queue.iter().map(|entry| self.task_view(entry, now)).collect(),
        };
        self.queues().map(view).collect()
    }

    fn task_view(&self, entry: &Entry<Task>, now: Time) -> TaskView {
        let (name, detail) = entry.task.describe(&self.graph);
        let view = TaskView { detail, ..TaskView::of(entry, name, now) };
        match &entry.task {
            Task::GlobalHookRun(stage, hook) => {
                TaskView { hook: Some(hook.clone()), detail: stage.as_str().to_owned(), ..view }
            }
            // It shows what it is waiting for.
            Task::ParallelModuleRun(_) if entry.running.is_some() => {
                let error = self.queues[1..].iter().flat_map(Queue::iter).find_map(|run| run.failure.clone());
                TaskView { error, ..view }
            }
            Task::ConvergeModules(_, Phase::WaitFunctionalModules) => TaskView { state: "Running", ..view },
            _ => view,
        }
    }

    /// Tells each module that waits for a failing one which that is, for its status.
    pub(super) fn name_blockers(&mut self) {
        let deciding = self.decision.subject();
        let failing = |entry: &Entry<Task>| worker(&entry.task, deciding).filter(|_| entry.failures > 0);
        let in_main =
            self.main().head().and_then(failing).filter(|_| self.phase() != Some(Phase::WaitFunctionalModules));
        let beside: Vec<ModuleId> = self.queues[1..].iter().flat_map(Queue::iter).filter_map(failing).collect();
        for id in (0..self.modules.len()).map(ModuleId) {
            let module = &self.modules[id.0];
            let waits = module.due || self.platform.is_none() || (module.present && !module.is_enabled());
            let by = if waits && in_main != Some(id) {
                let earlier =
                    beside.iter().copied().find(|it| self.modules[it.0].due && self.modules[it.0].tier < module.tier);
                let through =
                    |need: &ModuleId| beside.contains(need).then_some(*need).or(self.modules[need.0].held_up_by);
                in_main.or(earlier.or_else(|| self.awaited_by(id).find_map(through)).filter(|_| module.due))
            } else {
                None
            };
            let by = by.or_else(|| self.postponed_dependant(id));
            if std::mem::replace(&mut self.modules[id.0].held_up_by, by) != by {
                self.tell(id, Event::HeldUp(by.map(|it| self.graph.name(it).to_owned())));
            }
        }
    }

    /// All modules, in order.
    #[must_use]
    pub fn module_views(&self) -> Vec<ModuleView> {
        let all = || self.graph.iter().zip(&self.modules);
        let current_tier = self.modules.iter().filter(|it| it.due).map(|it| it.tier).min();
        let views = all().map(|((id, module), standing)| {
            let (state, reasons) = match standing.verdict.against() {
                _ if self.platform.is_none() => ("Undecided", Vec::new()),
                Some(reasons) => (if standing.present { "Disabling" } else { "Disabled" }, reasons.clone()),
                _ if !standing.may_run() => {
                    ("Frozen", Vec::from_iter(standing.verdict.frozen().map(|it| it.message.clone())))
                }
                _ if standing.queued => ("Queued", Vec::new()),
                _ if standing.due => ("Waiting", Vec::new()),
                _ => ("Active", Vec::new()),
            };
            let before = all().filter(|((other, _), it)| {
                let earlier_tier = Some(it.tier) == current_tier && it.tier < standing.tier;
                standing.due && it.due && (earlier_tier || self.graph.needs(id).contains(other))
            });
            let before = BTreeSet::from_iter(before.map(|((other, _), _)| other).chain(standing.held_up_by));
            let waits_for = before.into_iter().map(|other| self.graph.name(other).to_owned()).collect();
            ModuleView { module: module.clone(), state, reasons, waits_for }
        });
        views.collect()
    }
}
