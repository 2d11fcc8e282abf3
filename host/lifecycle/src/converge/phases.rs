//! The task ConvergeModules: what asks for one, its phases, and what ends one early.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::decision::{Decision, Verdict};
use super::graph::Tier;
use super::work::worker;
use super::{ModuleId, Output, Phase, QueueId, Reason, Scheduler, Task};
use crate::event::Event;
use crate::pipeline::Order;
use barbless_package::hook::Stage;
use barbless_package::limits;
use barbless_package::queue::Position;
use barbless_package::reason::Code;

impl Scheduler {
    /// The phase of the converge that is under way.
    pub(super) fn phase(&self) -> Option<Phase> {
        self.main().iter().find_map(|entry| match entry.task {
            Task::ConvergeModules(_, phase) if phase != Phase::StandBy => Some(phase),
            _ => None,
        })
    }

    /// What a person asks for takes the place of all that is under way. What hooks ask for waits at the tail, and for the
    /// budget if they keep asking.
    pub(super) fn request_converge(&mut self, reason: Reason) {
        if reason == Reason::KubeConfigChanged {
            self.abandon();
        }
        let task = Task::ConvergeModules(reason, Phase::StandBy);
        if self.main().iter().any(|entry| entry.task == task) {
            return;
        }
        self.add(QueueId::MAIN, Position::Tail, vec![task]);
        if matches!(reason, Reason::GlobalValuesChanged | Reason::EnabledChanged) {
            let start = self.converges.available_at().max(self.now);
            self.converges.spend("", 1, start);
            if let Some(entry) = self.main_mut().iter_mut().last() {
                entry.not_before = start;
            }
        }
    }

    pub(super) fn values_changed(&mut self, values: Arc<Value>) {
        use Reason::{AfterAllValuesChanged, GlobalValuesChanged};
        if std::mem::replace(&mut self.values, values) == self.values {
            return;
        }
        match &self.basis {
            // They are about to be read.
            None => {}
            Some(basis) if *basis == self.values => self.main_mut().retain_waiting(|task| {
                !matches!(task, Task::ConvergeModules(GlobalValuesChanged | AfterAllValuesChanged, Phase::StandBy))
            }),
            Some(_) if self.phase() != Some(Phase::WaitAfterAll) => self.request_converge(GlobalValuesChanged),
            Some(_) if self.repeats < limits::CONVERGE_REPEATS => self.request_converge(AfterAllValuesChanged),
            Some(_) => {}
        }
    }

    /// Drops all tasks that the next converge makes anew, and takes their turns back. Says whether there were any.
    pub(super) fn abandon(&mut self) -> bool {
        let goes = |task: &Task| !task.is_startup() && !task.is_next_converge();
        let dropped: Vec<_> = self.queues.iter_mut().flat_map(|queue| queue.remove(goes)).collect();
        for entry in &dropped {
            self.discovered &= !matches!(entry.task, Task::DiscoverHelmReleases | Task::ModulePurge(_));
            if let Some(module) = worker(&entry.task, self.decision.subject()).filter(|_| entry.running.is_some()) {
                self.tell(module, Event::Turn(None));
            }
        }
        for module in &mut self.modules {
            (module.due, module.queued) = (module.may_run(), false);
        }
        !dropped.is_empty()
    }

    /// The converge is at the head of `main`: what its phase waits for is done.
    pub(super) fn converge(&mut self, reason: Reason, phase: Phase) {
        match phase {
            Phase::StandBy => {
                self.abandon();
                self.basis = None;
                self.repeats = if reason == Reason::AfterAllValuesChanged { self.repeats + 1 } else { 0 };
                self.enter(Phase::WaitBeforeAll, self.global_hook_runs(Stage::BeforeAll));
                self.main_mut().retain_waiting(|task| !task.is_next_converge());
            }
            Phase::WaitBeforeAll => {
                self.give_turn(QueueId::MAIN, Order::Run(self.platform.clone().unwrap_or_default()))
            }
            Phase::DecideEnabled => match self.decision.advance(&self.graph, &self.modules) {
                Some(_) => self.give_turn(QueueId::MAIN, Order::CheckEnabled(self.decision.certain())),
                None => {
                    self.decided();
                    let tasks = self.plan();
                    self.enter(Phase::WaitDeleteAndRunModules, tasks);
                }
            },
            Phase::WaitDeleteAndRunModules => self.enter(Phase::WaitFunctionalModules, Vec::new()),
            Phase::WaitFunctionalModules => self.enter(Phase::WaitAfterAll, self.global_hook_runs(Stage::AfterAll)),
            Phase::WaitAfterAll => self.finish(),
        }
    }

    /// The converge at the head enters a phase, with these tasks ahead of it.
    fn enter(&mut self, next: Phase, ahead: Vec<Task>) {
        if let Some(head) = self.main_mut().head_mut()
            && let Task::ConvergeModules(_, phase) = &mut head.task
        {
            (*phase, head.failures, head.failure) = (next, 0, None);
        }
        self.add(QueueId::MAIN, Position::Head, ahead);
    }

    pub(super) fn begin_decision(&mut self) {
        self.basis = Some(Arc::clone(&self.values));
        self.decision =
            Decision::new(&self.graph, &self.base, &self.values, |id| self.modules[id.0].switch, |id| self.doubt(id));
        self.decision.absent.disabled.clone_from(&self.disabled_external);
        self.enter(Phase::DecideEnabled, Vec::new());
    }

    /// Puts the decision into force, for all modules at once.
    fn decided(&mut self) {
        let (Decision { platform, doubtful, verdicts, absent, .. }, graph) =
            (std::mem::take(&mut self.decision), Arc::clone(&self.graph));
        for ((id, module), verdict) in graph.iter().zip(verdicts) {
            self.set_verdict(id, verdict);
            let needs = graph.needs(id).iter().map(|need| &self.modules[need.0]).filter(|need| need.is_enabled());
            let tier = needs.map(|need| need.tier).fold(Tier::of(module), Tier::max);
            let standing = &mut self.modules[id.0];
            (standing.due, standing.tier) = (standing.may_run(), tier);
            standing.ensured &= standing.is_enabled() || !module.has_crds;
        }
        self.out.push(Output::Decided(Arc::clone(&platform)));
        (self.platform, self.doubtful, self.disabled) = (Some(platform), doubtful, absent.disabled);
        self.provide();
    }

    /// What `main` has to do before the functional modules. All definitions come first: a hook may watch those of any module.
    fn plan(&mut self) -> Vec<Task> {
        let modules = || self.modules.iter().enumerate().map(|(index, module)| (ModuleId(index), module));
        let definitions = modules().filter(|(_, it)| it.verdict == Verdict::Enabled && !it.ensured);
        let deletions = modules().rev().filter(|(_, it)| it.present && !it.is_enabled());
        let mut tasks: Vec<Task> = definitions.map(|(id, _)| Task::ModuleEnsureCRDs(id)).collect();
        tasks.extend(deletions.map(|(id, _)| Task::ModuleDelete(id)));
        let mut tiers: BTreeMap<Tier, Vec<ModuleId>> = BTreeMap::new();
        for (id, module) in modules().filter(|(_, it)| it.due && it.tier != Tier::Functional) {
            tiers.entry(module.tier).or_default().push(id);
        }
        tasks.extend(tiers.into_values().map(|batch| match batch[..] {
            [alone] => {
                self.modules[alone.0].queued = true;
                Task::ModuleRun(alone)
            }
            _ => Task::ParallelModuleRun(batch),
        }));
        tasks
    }

    fn finish(&mut self) {
        let unsettled = self.repeats >= limits::CONVERGE_REPEATS && self.basis.as_ref() != Some(&self.values);
        let why = unsettled.then(|| {
            let message =
                format!("afterAll hooks changed the global values in {} converges in a row", self.repeats + 1);
            Code::ConvergeLoop
                .failure(message)
                .hint("modules do not see the last change: make the hooks set the same values for the same cluster")
        });
        self.tell(ModuleId::GLOBAL, Event::Unsettled(why));
        if !std::mem::replace(&mut self.discovered, true) {
            self.add(QueueId::MAIN, Position::After, vec![Task::DiscoverHelmReleases]);
        }
        self.end(QueueId::MAIN, Ok(()));
    }
}
