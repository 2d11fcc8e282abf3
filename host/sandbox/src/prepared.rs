//! A component that is linked for one grant, and the calls that it can be asked for.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_package::attachment::declared_name;
use barbless_package::grant::{Denial, Interface};
use barbless_package::hook::Binding;
use barbless_package::json::JsonError;
use barbless_package::limits::GuestLimits;
use barbless_package::run::external::Exchange;
use barbless_package::run::{Instance, LogLine, RunEnd, RunInput, RunOutcome, Usage};
use serde_json::Value;
use tokio::sync::mpsc;
use wasmtime::Store;
use wasmtime::component::{ComponentExportIndex, ComponentNamedList, InstancePre, Lift, Lower, Resource};

use crate::capability;
use crate::component::Component;
use crate::contract::{
    self, AssessResults, BindingsResults, CheckResults, EnabledResults, ProjectResults, RunParams, RunResults,
    WitDecision, WitHealthStatus, WitVerdict,
};
use crate::error::CallError;
use crate::external::dispatcher::{Dispatcher, Message};
use crate::external::{Recorded, Responder};
use crate::lane::{Lane, Permit};
use crate::machine::Machine;
use crate::outcome::{self, Stop};
use crate::process;
use crate::share::{Reservation, Share};
use crate::state::{Access, DocumentLimits, State};
use crate::text::shown;
use crate::trace;

/// Warnings of `check-settings` that are kept.
const WARNINGS_MAX: usize = 100;
/// Bytes of a message to users.
const MESSAGE_BYTES: usize = 4096;

/// A component that is linked for the grant of one application. Cheap to clone.
#[derive(Clone)]
pub struct Prepared {
    pub(crate) linked: Arc<Linked>,
    limits: Arc<GuestLimits>,
    pub(crate) process_options: process::ProcessOptions,
}

/// What was linked.
pub(crate) struct Linked {
    pub(crate) machine: Arc<Machine>,
    pub(crate) lane: Arc<Lane>,
    pub(crate) share: Share,
    pub(crate) component: Component,
    pub(crate) pre: InstancePre<State>,
    pub(crate) exports: Exports,
    /// The imports of an interpreter that are not granted.
    pub(crate) denied: BTreeMap<Interface, Denial>,
    pub(crate) documents: DocumentLimits,
}

/// A run that has ended.
#[derive(Debug)]
pub struct EndedRun {
    /// What came out of it.
    pub outcome: RunOutcome,
    /// Its requests with their responses.
    pub exchanges: Vec<Exchange>,
    /// Counts the memory of both towards the namespace until it is dropped.
    pub memory: Option<Arc<Reservation>>,
}

/// Places of the functions of the component.
pub(crate) struct Exports {
    pub(crate) bindings_for: Option<ComponentExportIndex>,
    pub(crate) run: Option<ComponentExportIndex>,
    pub(crate) controllers: Option<ComponentExportIndex>,
    pub(crate) process_config: Option<ComponentExportIndex>,
    pub(crate) process_run: Option<ComponentExportIndex>,
    pub(crate) check: Option<ComponentExportIndex>,
    pub(crate) enabled: Option<ComponentExportIndex>,
    pub(crate) project: Option<ComponentExportIndex>,
    pub(crate) assess: Option<ComponentExportIndex>,
}

/// An answer, with what it left behind.
#[derive(Debug, Clone, PartialEq)]
pub struct CallOutcome<T> {
    /// The answer.
    pub answer: Result<T, CallError>,
    /// Log lines.
    pub log: Vec<LogLine>,
    /// What it cost.
    pub usage: Usage,
}

/// Answer of `check-settings`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The settings can be used; with warnings for the user.
    Allow {
        /// The warnings, bounded and safe to show.
        warnings: Vec<String>,
    },
    /// They cannot.
    Reject {
        /// Why not, bounded and safe to show.
        reason: String,
    },
}

/// Status of an object, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AssessedStatus {
    /// All is well.
    Healthy,
    /// Waits for something outside.
    Suspended,
    /// Not yet, but on the way.
    Progressing,
    /// Not there.
    Missing,
    /// Broken.
    Degraded,
    /// Cannot be told.
    Unknown,
}

/// Answer of `assess-health`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Health {
    /// The verdict.
    pub status: AssessedStatus,
    /// Why, bounded and safe to show.
    pub message: String,
}

impl Prepared {
    pub(crate) fn new(linked: Linked, limits: Arc<GuestLimits>) -> Self {
        Self { linked: Arc::new(linked), limits, process_options: process::ProcessOptions::default() }
    }

    /// The component.
    #[must_use]
    pub fn component(&self) -> &Component {
        &self.linked.component
    }

    /// The limits of its calls.
    #[must_use]
    pub fn limits(&self) -> &GuestLimits {
        &self.limits
    }

    /// The same with other limits. The engine's own bounds (memory, table elements, stack) can be lowered, not raised.
    #[must_use]
    pub fn with_limits(&self, limits: &GuestLimits) -> Self {
        let engine = &self.limits;
        let limits = GuestLimits {
            memory_bytes: limits.memory_bytes.min(engine.memory_bytes),
            table_elements: limits.table_elements.min(engine.table_elements),
            stack_bytes: engine.stack_bytes,
            ..limits.clone()
        };
        Self { limits: Arc::new(limits), ..self.clone() }
    }

    /// Runs a hook in a store of its own. Never fails: how it ended is part of the outcome.
    ///
    /// Needs a tokio runtime with timers. The run takes turns with those of other namespaces, see [`crate::share`]; those
    /// waits count neither as CPU nor as wall-clock time. Dropping the future ends the guest.
    ///
    /// *Malicious guests*: every limit of [`GuestLimits`] holds; guest code gives way to other tasks at every tick.
    pub async fn run(&self, input: &Arc<RunInput>) -> RunOutcome {
        self.run_with(input, &Recorded::default()).await.0
    }

    /// Runs a hook whose `cluster` and `http` requests go to a responder, and returns them with their responses. The run
    /// holds no permit while it waits for one, and that time counts towards its wall-clock limit.
    pub async fn run_with(&self, input: &Arc<RunInput>, responder: &dyn Responder) -> (RunOutcome, Vec<Exchange>) {
        let EndedRun { outcome, exchanges, .. } = self.run_reserved(input, responder).await;
        (outcome, exchanges)
    }

    /// [`Self::run_with`] for a caller that keeps the output for a while.
    pub async fn run_reserved(&self, input: &Arc<RunInput>, responder: &dyn Responder) -> EndedRun {
        let Linked { lane, share, component, denied, documents, .. } = &*self.linked;
        let makes_requests = component.makes_requests();
        let may_wait =
            makes_requests && [Interface::Cluster, Interface::Http].iter().any(|it| !denied.contains_key(it));
        let _waiting = if may_wait { Some(lane.waiting_permit(share).await) } else { None };
        let mut permit = Some(lane.permit(share).await);
        let access = Access::Run(Arc::clone(input));
        let mut state = State::new(access, Arc::clone(&self.limits), *documents, share, component.script());
        let (outbox, inbox) = makes_requests.then(|| mpsc::channel(1)).unzip();
        state.requests.outbox = outbox;
        let serve = async {
            let Some(mut inbox) = inbox else { return std::future::pending().await };
            let mut dispatcher = Dispatcher::new(responder, denied);
            // A reply fails if the run has timed out.
            while let Some(message) = inbox.recv().await {
                let permit = may_wait.then_some(&mut permit);
                match message {
                    Message::Ask(request, reply) => {
                        drop(reply.send(self.releasing(permit, dispatcher.ask(request)).await))
                    }
                    Message::Wait(timeout_ms, reply) => {
                        drop(reply.send(self.releasing(permit, dispatcher.wait(timeout_ms)).await))
                    }
                    Message::Start(number, request) => dispatcher.start(number, request).await,
                    Message::Cancel(number) => dispatcher.cancel(number),
                }
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            ended = share.run(Arc::clone(&state.clock), self.clone().run_in_store(state, Arc::clone(input))) => ended,
            never = serve => never,
        }
    }

    /// Gives a permit back while the run waits, and then takes it again.
    async fn releasing<'a, T>(&'a self, permit: Option<&mut Option<Permit<'a>>>, wait: impl Future<Output = T>) -> T {
        let Some(permit) = permit else { return wait.await };
        drop(permit.take());
        let result = wait.await;
        *permit = Some(self.linked.lane.permit(&self.linked.share).await);
        result
    }

    async fn run_in_store(self, state: State, input: Arc<RunInput>) -> EndedRun {
        let (machine, clock) = (&self.linked.machine, Arc::clone(&state.clock));
        let mut store = machine.store(state);
        let call = async {
            let returned = self.call_hook(&mut store, &input).await;
            if let Some(wait) = store.data().memory.wait_for_documents() {
                wait.await;
            }
            returned
        };
        let returned = machine.drive(&clock, call).await;
        let mut state = store.into_data();
        let usage = state.usage();
        let end = returned.unwrap_or_else(|error| {
            let mut end = outcome::failed(&error, &self.limits, state.panic.take());
            state.flush_streams();
            trace::record(&error, self.component(), &mut end, &state.log);
            end
        });
        let mut outcome = RunOutcome::new(end, usage);
        capability::record(&mut state, &mut outcome);
        EndedRun { outcome, exchanges: state.requests.exchanges, memory: state.memory.into_reservation() }
    }

    async fn call_hook(&self, store: &mut Store<State>, input: &RunInput) -> wasmtime::Result<RunEnd> {
        let Linked { exports, component, pre, .. } = &*self.linked;
        let Some(run) = exports.run.or(exports.process_run) else {
            return Ok(RunEnd::HostFault { what: "the component does not export 'hooks'".to_owned() });
        };
        let instance = pre.instantiate_async(&mut *store).await?;
        if exports.run.is_none() {
            return Box::pin(process::run(store, &instance, run, component, input, self.process_options)).await;
        }
        let hook = declared_name(&input.hook);
        store.data_mut().patches.honours_resource_versions = component.honours_resource_versions(hook);
        // Not by the generated bindings: they compare the types of all exports each time, `describe` included.
        let function = instance.get_typed_func::<RunParams<'_>, RunResults>(&mut *store, run)?;
        let context = contract::context(input);
        // There is one collector; its number says nothing.
        let (result,) = function.call_async(store, (hook, &context, Resource::new_borrow(0))).await?;
        Ok(contract::run_end(result))
    }

    /// The bindings that a hook has for these settings. It sees `log` and `instance` alone.
    pub async fn bindings_for(
        &self,
        hook: &str,
        instance: &Arc<Instance>,
        settings: &Value,
    ) -> CallOutcome<Vec<Binding>> {
        const EXPORT: &str = "bindings-for";
        let params = (declared_name(hook).to_owned(), settings.to_string());
        let access = Access::Instance(Arc::clone(instance));
        let outcome = self.call::<_, BindingsResults>(EXPORT, self.linked.exports.bindings_for, access, params).await;
        outcome.and_then(|(bindings,)| {
            let bindings = bindings.and_then(|all| all.into_iter().map(contract::binding).collect());
            bindings.map_err(|message| CallError::Refused { export: EXPORT, message: shown(&message, MESSAGE_BYTES) })
        })
    }

    /// Asks `check-settings`. It sees `log` and `instance` alone.
    pub async fn check_settings(&self, instance: &Arc<Instance>, settings: &Value) -> CallOutcome<Verdict> {
        const EXPORT: &str = "check-settings";
        let text = settings.to_string();
        let access = Access::Instance(Arc::clone(instance));
        let outcome = self.call::<_, CheckResults>(EXPORT, self.linked.exports.check, access, (text,)).await;
        outcome.and_then(|(verdict,)| {
            Ok(match verdict {
                WitVerdict::Allow(warnings) => Verdict::Allow {
                    warnings: warnings.iter().take(WARNINGS_MAX).map(|text| shown(text, MESSAGE_BYTES)).collect(),
                },
                WitVerdict::Reject(reason) => Verdict::Reject { reason: shown(&reason, MESSAGE_BYTES) },
            })
        })
    }

    /// Asks `check-enabled` for a reason why the module is not to run. It sees `log` and `instance` alone.
    pub async fn why_disabled(&self, instance: &Arc<Instance>, values: &Value) -> CallOutcome<Option<String>> {
        const EXPORT: &str = "check-enabled";
        let text = values.to_string();
        let access = Access::Instance(Arc::clone(instance));
        let outcome = self.call::<_, EnabledResults>(EXPORT, self.linked.exports.enabled, access, (text,)).await;
        outcome.and_then(|(decision,)| match decision {
            Ok(WitDecision::Enabled) => Ok(None),
            Ok(WitDecision::Disabled(reason)) => Ok(Some(shown(&reason, MESSAGE_BYTES))),
            Err(message) => Err(CallError::Refused { export: EXPORT, message: shown(&message, MESSAGE_BYTES) }),
        })
    }

    /// Asks `filter` for the projection of an object. It sees `log` alone.
    pub async fn project(&self, hook: &str, binding: &str, object: &Value) -> CallOutcome<Value> {
        const EXPORT: &str = "filter";
        let text = object.to_string();
        let params = (declared_name(hook).to_owned(), binding.to_owned(), text);
        let read = |(projection,): ProjectResults, state: &mut State| {
            let text = match projection {
                Ok(text) => text,
                Err(message) => return Ok(Err(message)),
            };
            state.memory.output.parse_json(&text).map(Ok).map_err(|error| match error {
                JsonError::Exceeded(exceeded) => exceeded.into(),
                JsonError::Invalid(error) => Stop::BadOutput(format!("the projection is not valid JSON: {error}")),
            })
        };
        let outcome = self.call_and_read(EXPORT, self.linked.exports.project, Access::Log, params, read).await;
        outcome.and_then(|projection| {
            projection.map_err(|message| CallError::Refused { export: EXPORT, message: shown(&message, MESSAGE_BYTES) })
        })
    }

    /// Asks `assess-health` for its opinion on an object, if it has one. It sees `log` alone.
    pub async fn assess_health(&self, object: &Value) -> CallOutcome<Option<Health>> {
        const EXPORT: &str = "assess-health";
        let text = object.to_string();
        let outcome = self.call::<_, AssessResults>(EXPORT, self.linked.exports.assess, Access::Log, (text,)).await;
        outcome.and_then(|(health,)| {
            Ok(health.map(|health| Health {
                status: match health.status {
                    WitHealthStatus::Healthy => AssessedStatus::Healthy,
                    WitHealthStatus::Suspended => AssessedStatus::Suspended,
                    WitHealthStatus::Progressing => AssessedStatus::Progressing,
                    WitHealthStatus::Missing => AssessedStatus::Missing,
                    WitHealthStatus::Degraded => AssessedStatus::Degraded,
                    WitHealthStatus::Unknown => AssessedStatus::Unknown,
                },
                message: shown(&health.message, MESSAGE_BYTES),
            }))
        })
    }

    async fn call<P, R>(
        &self,
        export: &'static str,
        index: Option<ComponentExportIndex>,
        access: Access,
        params: P,
    ) -> CallOutcome<R>
    where
        P: ComponentNamedList + Lower + Send + Sync + 'static,
        R: ComponentNamedList + Lift + Send + Sync + 'static,
    {
        self.call_and_read(export, index, access, params, |result: R, _| Ok(result)).await
    }

    /// `read` is a part of the call: it counts as its CPU time.
    async fn call_and_read<P, R, T>(
        &self,
        export: &'static str,
        index: Option<ComponentExportIndex>,
        access: Access,
        params: P,
        read: fn(R, &mut State) -> Result<T, Stop>,
    ) -> CallOutcome<T>
    where
        P: ComponentNamedList + Lower + Send + Sync + 'static,
        R: ComponentNamedList + Lift + Send + Sync + 'static,
        T: Send + 'static,
    {
        let Some(index) = index else {
            let answer = Err(CallError::NotExported { export });
            return CallOutcome { answer, log: Vec::new(), usage: Usage::default() };
        };
        let Linked { lane, share, component, documents, .. } = &*self.linked;
        let _permit = lane.permit(share).await;
        let state = State::new(access, Arc::clone(&self.limits), *documents, share, component.script());
        let (Self { linked, limits, .. }, clock) = (self.clone(), Arc::clone(&state.clock));
        let work = async move {
            let clock = Arc::clone(&state.clock);
            let mut store = linked.machine.store(state);
            let call = async {
                let instance = linked.pre.instantiate_async(&mut store).await?;
                let function = instance.get_typed_func::<P, R>(&mut store, index)?;
                let result = function.call_async(&mut store, params).await?;
                Ok(read(result, store.data_mut())?)
            };
            let returned = linked.machine.drive(&clock, call).await;
            let mut state = store.into_data();
            let panic = state.panic.take();
            CallOutcome {
                answer: returned
                    .map_err(|error| CallError::Ended { export, end: outcome::failed(&error, &limits, panic) }),
                usage: state.usage(),
                log: state.take_log(),
            }
        };
        share.run(clock, work).await
    }
}

impl std::fmt::Debug for Prepared {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Prepared").field("component", &self.linked.component).finish_non_exhaustive()
    }
}

impl<T> CallOutcome<T> {
    fn and_then<U>(self, then: impl FnOnce(T) -> Result<U, CallError>) -> CallOutcome<U> {
        CallOutcome { answer: self.answer.and_then(then), log: self.log, usage: self.usage }
    }
}
