//! Starting tasks, and what their ends lead to.

use std::sync::Arc;

use super::decision::Verdict;
use super::graph::Tier;
use super::{ModuleId, Output, Phase, QueueId, Reason, Scheduler, Task};
use crate::event::{Answer, Event, Failure};
use crate::pipeline::{Order, Turn};
use barbless_package::hook::Stage;
use barbless_package::limits;
use barbless_package::queue::{Position, Ticket};
use barbless_package::reason::Code;

/// The module whose turn a task is. `deciding` is the one that a decision is at.
pub(super) fn worker(task: &Task, deciding: ModuleId) -> Option<ModuleId> {
    match task {
        Task::ModuleEnsureCRDs(id) | Task::ModuleDelete(id) | Task::ModuleRun(id) => Some(*id),
        Task::ConvergeModules(_, Phase::DecideEnabled) => Some(deciding),
        Task::GlobalHookRun(..) | Task::ConvergeModules(_, Phase::WaitBeforeAll) => Some(ModuleId::GLOBAL),
        task => task.is_startup().then_some(ModuleId::GLOBAL),
    }
}

impl Scheduler {
    /// Starts whatever may start now.
    pub(super) fn pump(&mut self) {
        loop {
            if let Some(Task::ParallelModuleRun(batch)) = self.main().head().map(|head| &head.task)
                && batch.iter().all(|id| !self.modules[id.0].due)
            {
                self.end(QueueId::MAIN, Ok(()));
            }
            while self.start_next(QueueId::MAIN) {}
            self.dispatch();
            for queue in 1..self.queues.len() {
                self.start_next(QueueId(queue));
            }
            // A converge waits for work that is on its way, not for what keeps failing: it may be the cure.
            let waits = self.main().iter().any(|entry| entry.task.is_next_converge() && entry.not_before <= self.now);
            if !(waits && !self.is_busy() && self.abandon()) {
                return;
            }
        }
    }

    /// Gives the parallel queues the modules of the current tier that wait for no other.
    fn dispatch(&mut self) {
        let tier = match self.main().head().map(|head| &head.task) {
            Some(Task::ParallelModuleRun(batch)) => self.modules[batch[0].0].tier,
            _ if self.phase() == Some(Phase::WaitFunctionalModules) => Tier::Functional,
            _ => return,
        };
        for id in (0..self.modules.len()).map(ModuleId) {
            let module = &self.modules[id.0];
            if module.due && !module.queued && module.tier == tier && self.awaited_by(id).next().is_none() {
                self.queue_in_parallel(id);
            }
        }
    }

    /// What it depends on and the converge has not run yet.
    pub(super) fn awaited_by(&self, id: ModuleId) -> impl Iterator<Item = &ModuleId> {
        self.graph.needs(id).iter().filter(|need| self.modules[need.0].due)
    }

    /// A run outside of a converge, unless one is queued.
    pub(super) fn queue_run(&mut self, id: ModuleId) {
        match &mut self.modules[id.0] {
            module if module.queued => {}
            module if module.tier == Tier::Functional => self.queue_in_parallel(id),
            module => {
                module.queued = true;
                self.add(QueueId::MAIN, Position::Tail, vec![Task::ModuleRun(id)]);
            }
        }
    }

    /// The shortest queue gets it; equal ones take turns.
    fn queue_in_parallel(&mut self, id: ModuleId) {
        let in_turn = (self.last_parallel + 1..self.queues.len()).chain(1..=self.last_parallel);
        self.last_parallel = in_turn.min_by_key(|queue| self.queues[*queue].len()).unwrap_or(1);
        self.modules[id.0].queued = true;
        self.add(QueueId(self.last_parallel), Position::Tail, vec![Task::ModuleRun(id)]);
    }

    fn is_free(&self, task: &Task) -> bool {
        match task {
            Task::ConvergeModules(_, Phase::StandBy) => self.phase().is_none(),
            Task::ConvergeModules(_, Phase::WaitFunctionalModules) => !self.modules.iter().any(|module| module.due),
            _ => true,
        }
    }

    /// Says whether there was a task to start.
    fn start_next(&mut self, queue: QueueId) -> bool {
        let Some(place) = self.queues[queue.0].find(self.now, |task| self.is_free(task)) else { return false };
        let Some(task) = self.queues[queue.0].bring(place).map(|head| head.task.clone()) else { return false };
        match task {
            Task::ModuleEnsureHooks => self.give_turn(queue, Order::Load),
            Task::GlobalHookRun(stage, hook) => self.give_turn(queue, Order::Hook(stage, hook)),
            Task::GlobalHookEnableScheduleBindings => self.give_turn(queue, Order::Schedules),
            Task::GlobalHookEnableKubernetesBindings => self.give_turn(queue, Order::Watches),
            Task::GlobalHookWaitKubernetesSynchronization => self.give_turn(queue, Order::Synchronization),
            Task::ApplyKubeConfigValues => {
                self.end(queue, Ok(()));
                self.apply_wishes();
            }
            Task::ConvergeModules(reason, phase) => self.converge(reason, phase),
            Task::ModuleEnsureCRDs(_) => self.give_turn(queue, Order::EnsureCrds),
            Task::ModuleDelete(id) if self.postponed_dependant(id).is_some() => self.postpone_removal(None),
            Task::ModuleDelete(id) => {
                self.modules[id.0].installed = None;
                self.give_turn(queue, Order::Delete);
            }
            Task::ModuleRun(id) => {
                let order = self.next_order(id);
                self.give_turn(queue, order);
            }
            Task::ParallelModuleRun(_) => {
                self.run(queue);
            }
            Task::DiscoverHelmReleases => {
                let ticket = self.run(queue);
                self.out.push(Output::Discover(ticket));
            }
            Task::ModulePurge(release) => {
                let ticket = self.run(queue);
                self.out.push(Output::Purge(ticket, release));
            }
        }
        true
    }

    /// A run first makes up for what failed earlier in the converge.
    fn next_order(&mut self, id: ModuleId) -> Order {
        let module = &mut self.modules[id.0];
        match &module.verdict {
            Verdict::Unconfirmed => {
                let mut before = self.platform.clone().unwrap_or_default();
                Arc::make_mut(&mut before).modules.retain(|name, _| {
                    !self.doubtful.contains(name) && self.graph.id(name).is_none_or(|other| other < id)
                });
                Order::CheckEnabled(before)
            }
            _ if !module.ensured => Order::EnsureCrds,
            _ => {
                module.present = true;
                Order::Run(self.platform.clone().unwrap_or_default())
            }
        }
    }

    /// The head of a queue is under way.
    fn run(&mut self, queue: QueueId) -> Ticket {
        self.next_ticket += 1;
        let ticket = Ticket(self.next_ticket);
        if let Some(head) = self.queues[queue.0].head_mut() {
            head.running = Some(ticket);
        }
        ticket
    }

    pub(super) fn give_turn(&mut self, queue: QueueId, order: Order) {
        let ticket = self.run(queue);
        if let Some(head) = self.queues[queue.0].head()
            && let Some(module) = worker(&head.task, self.decision.subject())
        {
            self.tell(module, Event::Turn(Some(Turn { ticket, order, failures: head.failures })));
        }
    }

    /// The task that waited for this answer; nothing if it was abandoned.
    pub(super) fn answered(&mut self, ticket: Ticket) -> Option<(QueueId, Task)> {
        self.queues.iter_mut().enumerate().find_map(|(index, queue)| {
            let head = queue.head_mut().filter(|head| head.running == Some(ticket))?;
            head.running = None;
            Some((QueueId(index), head.task.clone()))
        })
    }

    /// The head of a queue is done, or waits for its next attempt.
    pub(super) fn end(&mut self, queue: QueueId, outcome: Result<(), Failure>) {
        let tasks = &mut self.queues[queue.0];
        let Some(task) = tasks.head().map(|head| head.task.clone()) else { return };
        match &outcome {
            Err(failure) if task.is_removal() && failure.reason == barbless_release::approval::APPROVAL_REQUIRED => {
                self.postpone_removal(Some(failure.clone()))
            }
            Err(failure) if !matches!(task, Task::ModuleEnsureCRDs(_)) => tasks.fail(failure.clone(), self.now),
            _ => drop(tasks.pop()),
        }
        self.out.push(Output::Ended(queue, task, outcome.err()));
    }

    pub(super) fn turn_ended(&mut self, ticket: Ticket, answer: Answer) {
        let Some((queue, task)) = self.answered(ticket) else { return };
        match (task, answer) {
            (Task::ConvergeModules(_, Phase::DecideEnabled), answer) => {
                let objections = if let Answer::Requirements(reasons) = answer { Some(reasons) } else { None };
                return self.decision.answered(
                    &self.graph,
                    objections,
                    self.modules[self.decision.subject().0].present,
                );
            }
            (_, Answer::Failed(failure)) => return self.end(queue, Err(failure)),
            (Task::ConvergeModules(..), _) => return self.begin_decision(),
            (Task::ModuleRun(id), answer) => return self.run_answered(queue, id, answer),
            (Task::ModuleEnsureHooks, Answer::Loaded(loaded)) => {
                self.global_hooks = Some(loaded);
                self.add(queue, Position::After, self.global_hook_runs(Stage::OnStartup));
            }
            (Task::ModuleEnsureCRDs(id), _) => self.modules[id.0].ensured = true,
            (Task::ModuleDelete(id), _) => {
                self.modules[id.0].present = false;
                if std::mem::take(&mut self.modules[id.0].removal_postponed) {
                    self.retry_postponed_removals();
                }
            }
            _ => {}
        }
        self.end(queue, Ok(()));
    }

    fn run_answered(&mut self, queue: QueueId, id: ModuleId, answer: Answer) {
        let module = &mut self.modules[id.0];
        match answer {
            Answer::Requirements(reasons) if reasons.is_empty() => {
                module.verdict = Verdict::Enabled;
                // Those that exclude it were given the benefit of the doubt.
                if self.doubtful.iter().any(|name| name == self.graph.name(id)) {
                    self.request_converge(Reason::EnabledChanged);
                }
            }
            Answer::Requirements(reasons) => {
                // It goes on holding up its dependants until they are decided anew.
                self.end(queue, Err(Code::ModuleNotEnabled.failure(reasons.join("; "))));
                self.request_converge(Reason::EnabledChanged);
            }
            _ if !module.ensured => module.ensured = true,
            _ => {
                (module.due, module.queued) = (false, false);
                let version = self.graph.get(id).map(|it| it.version.clone());
                if std::mem::replace(&mut module.installed, version) != module.installed {
                    self.provide();
                }
                self.end(queue, Ok(()));
            }
        }
    }

    pub(super) fn releases_discovered(&mut self, ticket: Ticket, releases: Result<Vec<String>, Failure>) {
        let Some((queue, _)) = self.answered(ticket) else { return };
        let outcome = releases.map(|releases| {
            let missing = releases.into_iter().filter(|name| self.graph.id(name).is_none());
            let disabled = missing.filter(|name| self.missing_disabled.contains(name));
            let purges = disabled.take(limits::PURGES).map(Task::ModulePurge).collect();
            self.add(queue, Position::After, purges);
        });
        self.end(queue, outcome);
    }

    pub(super) fn global_hook_runs(&self, stage: Stage) -> Vec<Task> {
        let hooks = self.global_hooks.iter().flat_map(|loaded| loaded.hooks_at(stage));
        hooks.map(|hook| Task::GlobalHookRun(stage, hook)).collect()
    }
}
