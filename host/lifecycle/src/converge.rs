//! The scheduler of modules: the queues `main` and `parallel_queue_N`, and the converge.
//!
//! It does no work of its own. Each module is a [`crate::pipeline::App`], and a task is one or more
//! [turns](crate::pipeline::Turn) of a module. Like the pipeline it has no clock, and every input gives the effects to perform.
//!
//! Guarantees, held by the model test: within a converge no module runs before those that it depends on, nor before a
//! critical module of lower weight; dependants are deleted first; a module has one turn at a time; a module that fails holds
//! up only those that come after it by these rules; nothing is tried again without a back-off or news.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use semver::Version;
use serde_json::Value;

use crate::effect::{Cause, Signal};
use crate::event::{Event, Failure, Loaded};
use barbless_package::limits;
use barbless_package::limits::budget::{Bucket, Resource};
use barbless_package::package::requirement::Platform;
use barbless_package::queue::{Backoff, OnFailure, Position, Queue, Ticket, Time};
use barbless_release::application::ApplicationInput;

mod approval;
mod decision;
mod graph;
mod inspect;
mod phases;
mod restart;
mod task;
mod unknown;
mod work;

use decision::SWITCHED_OFF;
use decision::{Decision, Verdict};
use graph::Tier;
pub use graph::{Cycle, Graph, ModuleId};
pub use inspect::ModuleView;
pub use task::{Phase, QueueId, Reason, Task};

/// One thing that happened.
#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// The input of these modules changed. It is the first input, with all of them and the global hooks.
    Specified(Vec<(ModuleId, ModuleInput)>),
    /// A module tells something.
    Signal(ModuleId, Signal),
    /// The global values as they are now. They come before each signal of the global hooks.
    GlobalValues(Arc<Value>),
    /// The platform without what modules add to it.
    Platform(Platform),
    /// The names that a ModuleConfig disables, and that the platform does not have. Only their releases are purged.
    MissingDisabled(BTreeSet<String>),
    /// The names of all releases of modules.
    Discovered(Ticket, Result<Vec<String>, Failure>),
    /// How a purge ended.
    Purged(Ticket, Result<(), Failure>),
    /// Time has passed.
    Tick,
}

/// The ModuleConfig and the Module of one module.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ModuleInput {
    /// `spec.enabled` of its ModuleConfig.
    pub enabled: Option<bool>,
    /// The input of its reconciler.
    pub input: ApplicationInput,
}

/// One thing to do.
#[derive(Debug, Clone, PartialEq)]
pub enum Output {
    /// Pass an event to a module.
    Tell(ModuleId, Box<Event>),
    /// Answer with [`Input::Discovered`].
    Discover(Ticket),
    /// Remove the release of this name; answer with [`Input::Purged`].
    Purge(Ticket, String),
    /// Modules see this platform from now on.
    Decided(Arc<Platform>),
    /// Applications see this from now on.
    Provide(Provided),
    /// Applications begin nothing, or go on. None starts before the first of these.
    Pause(bool),
    /// An attempt at a task has ended, for the log.
    Ended(QueueId, Task, Option<Failure>),
}

/// What modules add to the platform of applications.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Provided {
    /// The modules that are enabled and were installed.
    pub modules: BTreeMap<String, Version>,
    /// The global values.
    pub values: Arc<Value>,
}

impl Provided {
    /// A platform with this on top.
    #[must_use]
    pub fn onto(&self, base: &Platform) -> Platform {
        let mut platform = base.clone();
        platform.modules.extend(self.modules.clone());
        for (key, value) in self.values.as_object().into_iter().flatten() {
            barbless_package::json::merge(platform.values.entry(key).or_insert(Value::Null), value);
        }
        platform
    }
}

/// The modules of which an earlier process has left something, each with the version that it has installed, if any.
pub type Found = BTreeMap<ModuleId, Option<Version>>;

/// How the queues are set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    /// Before a task is tried again.
    pub backoff: Backoff,
    /// How many parallel queues there are; at least one is made.
    pub parallel_queues: usize,
}

impl Default for Policy {
    fn default() -> Self {
        Self { backoff: Backoff::MODULE, parallel_queues: limits::PARALLEL_QUEUES }
    }
}

/// The queues of the modules of one platform.
#[derive(Debug, Clone)]
pub struct Scheduler {
    graph: Arc<Graph>,
    backoff: Backoff,
    /// By [`ModuleId`].
    modules: Vec<Standing>,
    /// By [`QueueId`].
    queues: Vec<Queue<Task>>,
    /// The parallel queue that got a task last.
    last_parallel: usize,
    next_ticket: u64,
    /// What ApplyKubeConfigValues has to pass on.
    wishes: Vec<(ModuleId, ModuleInput)>,
    global_hooks: Option<Loaded>,
    base: Platform,
    values: Arc<Value>,
    /// The global values that the last converge works with; nothing while it has not read them.
    basis: Option<Arc<Value>>,
    decision: Decision,
    /// What the last complete decision led to.
    platform: Option<Arc<Platform>>,
    /// Modules of it of which it was not known whether they are enabled.
    doubtful: Vec<String>,
    /// The modules that it found explicitly disabled.
    disabled: BTreeSet<String>,
    /// Explicitly disabled modules that are not in the graph.
    disabled_external: BTreeSet<String>,
    /// See [`Input::MissingDisabled`].
    missing_disabled: BTreeSet<String>,
    /// An earlier process has written the global values down.
    inherited: bool,
    /// Converges in a row for [`Reason::AfterAllValuesChanged`].
    repeats: u32,
    /// The budget of the converges that hooks cause.
    converges: Bucket,
    /// Unknown releases were looked for.
    discovered: bool,
    busy_since: Option<Time>,
    /// Nothing until applications were told what there is.
    paused: Option<bool>,
    now: Time,
    out: Vec<Output>,
}

/// Where a module stands.
#[derive(Debug, Clone)]
struct Standing {
    switch: Option<bool>,
    settings: Value,
    verdict: Verdict,
    /// See [`Scheduler::distrust_default`].
    doubt: Option<String>,
    /// Its own, or that of the latest enabled module that it depends on.
    tier: Tier,
    /// Something of it may be in the cluster.
    present: bool,
    /// Its removal waits for approval, or for a dependant that does.
    removal_postponed: bool,
    /// The version whose run succeeded last, in this process or an earlier one.
    installed: Option<Version>,
    /// Its definitions are applied, or it has none.
    ensured: bool,
    /// The converge that is under way still has to run it.
    due: bool,
    /// It has a ModuleRun in a queue.
    queued: bool,
    /// The failing module that it was told it waits for.
    held_up_by: Option<ModuleId>,
}

impl Standing {
    fn may_run(&self) -> bool {
        self.is_enabled() && self.verdict.frozen().is_none()
    }

    fn is_enabled(&self) -> bool {
        self.verdict.against().is_none()
    }
}

impl Scheduler {
    /// A scheduler with the tasks of the start in `main`.
    #[must_use]
    pub fn new(graph: Arc<Graph>, policy: Policy, base: Platform, found: &Found) -> Self {
        let modules = graph.iter().map(|(id, module)| Standing {
            switch: None,
            doubt: None,
            settings: Value::Null,
            verdict: Verdict::Disabled(Vec::new()),
            tier: Tier::of(module),
            present: found.contains_key(&id),
            removal_postponed: false,
            installed: found.get(&id).cloned().flatten(),
            ensured: !module.has_crds,
            due: false,
            queued: false,
            held_up_by: None,
        });
        let mut queues = vec![Queue::new(policy.backoff, OnFailure::Block)];
        queues.resize(1 + policy.parallel_queues.max(1), Queue::new(policy.backoff, OnFailure::MoveToTail));
        let mut scheduler = Self {
            modules: modules.collect(),
            graph,
            backoff: policy.backoff,
            queues,
            last_parallel: 0,
            next_ticket: 0,
            wishes: Vec::new(),
            global_hooks: None,
            base,
            values: Arc::default(),
            basis: None,
            decision: Decision::default(),
            platform: None,
            doubtful: Vec::new(),
            disabled: BTreeSet::new(),
            disabled_external: BTreeSet::new(),
            missing_disabled: BTreeSet::new(),
            inherited: found.get(&ModuleId::GLOBAL).is_some_and(Option::is_some),
            repeats: 0,
            converges: Bucket::new(Resource::Reconciliations, &Default::default()),
            discovered: false,
            busy_since: None,
            paused: None,
            now: Time::default(),
            out: found.keys().map(|id| Output::Tell(*id, Box::new(Event::Found))).collect(),
        };
        scheduler.queue_startup();
        scheduler
    }

    /// Takes one input and says what to do about it, in order.
    #[must_use]
    pub fn step(&mut self, input: Input, now: Time) -> Vec<Output> {
        self.now = now;
        match input {
            Input::Specified(wishes) => {
                self.wishes = wishes;
                self.retry_postponed_removals();
                self.add(QueueId::MAIN, Position::Head, vec![Task::ApplyKubeConfigValues]);
            }
            Input::Signal(module, Signal::TurnWanted(cause)) => self.turn_wanted(module, cause),
            Input::Signal(_, Signal::TurnEnded(ticket, answer)) => self.turn_ended(ticket, answer),
            Input::GlobalValues(values) => self.values_changed(values),
            Input::Platform(base) => {
                if std::mem::replace(&mut self.base, base) != self.base {
                    self.request_converge(Reason::PlatformChanged);
                }
            }
            Input::MissingDisabled(names) => {
                if std::mem::replace(&mut self.missing_disabled, names) != self.missing_disabled {
                    self.discovered = false;
                    self.request_converge(Reason::KubeConfigChanged);
                }
            }
            Input::Discovered(ticket, releases) => self.releases_discovered(ticket, releases),
            Input::Purged(ticket, outcome) => {
                if let Some((queue, _)) = self.answered(ticket) {
                    self.end(queue, outcome);
                }
            }
            Input::Tick => {}
        }
        self.pump();
        self.pause();
        self.name_blockers();
        std::mem::take(&mut self.out)
    }

    /// When [`Input::Tick`] is wanted, if nothing happens before.
    #[must_use]
    pub fn wake(&self) -> Option<Time> {
        let tasks = self.queues.iter().flat_map(Queue::iter).map(|entry| entry.not_before);
        let resumption = self.busy_since.map(|since| since.after(limits::MARKETPLACE_PAUSE));
        tasks.chain(resumption).filter(|at| *at > self.now).min()
    }

    /// Whether all its queues are empty.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.queues.iter().all(Queue::is_empty)
    }

    /// Whether a task is on its way that has not failed. Otherwise it is idle, or stalled.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        let working = self
            .main()
            .head()
            .filter(|head| head.running.is_some() && !matches!(head.task, Task::ParallelModuleRun(_)));
        working.into_iter().chain(self.queues[1..].iter().flat_map(Queue::iter)).any(|entry| entry.failures == 0)
    }

    /// Applications wait for work, not for what keeps failing, and not for ever.
    fn pause(&mut self) {
        self.busy_since = self.is_busy().then(|| self.busy_since.unwrap_or(self.now));
        let paused = self.busy_since.is_some_and(|since| self.now < since.after(limits::MARKETPLACE_PAUSE));
        // Without a decision they would lose their requirements, unless they can go on with what an earlier process left.
        if self.platform.is_none() && self.paused.is_none() {
            if paused || !self.inherited || self.values.is_null() {
                return;
            }
            self.provide();
        }
        if self.paused.replace(paused) != Some(paused) {
            self.out.push(Output::Pause(paused));
        }
    }

    fn apply_wishes(&mut self) {
        let mut switched = false;
        for (id, ModuleInput { enabled, input }) in std::mem::take(&mut self.wishes) {
            let was_off = self.modules.get(id.0).is_some_and(|it| it.switch == Some(false));
            let is_off = enabled == Some(false) && id != ModuleId::GLOBAL;
            if let Some(module) = self.modules.get_mut(id.0) {
                switched |= std::mem::replace(&mut module.switch, enabled) != enabled;
                if std::mem::replace(&mut module.settings, input.settings().clone()) != *input.settings() {
                    switched |= self.settings_changed(id);
                }
            }
            // The module knows what that means for it, and asks for a turn.
            self.tell(id, Event::Input(Box::new(input)));
            // That needs no decision, and the webhooks of the module may keep one from being made.
            if is_off || was_off {
                self.tell(id, Event::SwitchedOff(is_off));
            }
            if is_off {
                self.set_verdict(id, Verdict::Disabled(vec![SWITCHED_OFF.to_owned()]));
            } else if was_off && self.modules.get(id.0).is_some_and(|it| it.verdict.against().is_some()) {
                self.set_verdict(
                    id,
                    Verdict::Disabled(vec!["it was disabled, and the next converge evaluates it again".to_owned()]),
                );
            }
        }
        if switched {
            self.request_converge(Reason::KubeConfigChanged);
        }
    }

    /// The enabled component reads the settings, so it is asked again: before the next run of an enabled module, which
    /// leaves the others alone. Says whether it takes a converge.
    fn settings_changed(&mut self, id: ModuleId) -> bool {
        let module = &mut self.modules[id.0];
        let declined = matches!(module.verdict, Verdict::Declined(_));
        if module.may_run() {
            module.verdict = Verdict::Unconfirmed;
            let mut runs =
                self.queues.iter_mut().filter_map(Queue::head_mut).filter(|it| it.task == Task::ModuleRun(id));
            if runs.next().and_then(|run| run.running.take()).is_some() {
                self.tell(id, Event::Turn(None));
            }
        }
        declined || (self.phase() == Some(Phase::DecideEnabled) && id <= self.decision.subject())
    }

    fn turn_wanted(&mut self, id: ModuleId, cause: Cause) {
        let deciding = self.decision.subject();
        for entry in self.queues.iter_mut().flat_map(Queue::iter_mut) {
            if work::worker(&entry.task, deciding) == Some(id) {
                entry.not_before = Time::default();
            }
        }
        let converges = match self.modules.get(id.0) {
            None => cause.is_wish(),
            Some(module) if module.due || !module.may_run() => false,
            Some(module) => {
                // The change may be what the task that holds `main` is waiting for.
                let held = self.phase() == Some(Phase::WaitDeleteAndRunModules)
                    || self.main().head().is_some_and(|head| head.failures > 0 && head.task != Task::ModuleRun(id));
                let overtakes = cause.is_wish() && module.tier != Tier::Functional && held;
                self.queue_run(id);
                overtakes
            }
        };
        if converges {
            self.request_converge(Reason::KubeConfigChanged);
        }
    }

    fn set_verdict(&mut self, id: ModuleId, verdict: Verdict) {
        if verdict != self.modules[id.0].verdict {
            self.tell(id, Event::Requirements(verdict.against().cloned().unwrap_or_default()));
            if verdict.frozen() != self.modules[id.0].verdict.frozen() {
                self.tell(id, Event::Unsettled(verdict.frozen().cloned()));
            }
            self.modules[id.0].verdict = verdict;
        }
    }

    fn provide(&mut self) {
        let staying = self.graph.iter().zip(&self.modules).filter(|(_, it)| it.is_enabled() || self.platform.is_none());
        let modules =
            staying.filter_map(|((_, module), it)| Some((module.name.clone(), it.installed.clone()?))).collect();
        let values = Arc::clone(self.basis.as_ref().unwrap_or(&self.values));
        self.out.push(Output::Provide(Provided { modules, values }));
    }

    fn main(&self) -> &Queue<Task> {
        &self.queues[QueueId::MAIN.0]
    }

    fn main_mut(&mut self) -> &mut Queue<Task> {
        &mut self.queues[QueueId::MAIN.0]
    }

    fn add(&mut self, queue: QueueId, position: Position, tasks: Vec<Task>) {
        let added = self.queues[queue.0].insert(position, tasks, Time::default());
        debug_assert!(added.is_ok(), "the limits of modules, hooks and purges together are below that of a queue");
    }

    fn tell(&mut self, module: ModuleId, event: Event) {
        self.out.push(Output::Tell(module, Box::new(event)));
    }
}
