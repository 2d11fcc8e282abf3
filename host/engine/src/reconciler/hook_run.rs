//! Runs a hook and checks its output. The operator, plans, tests, renders and webhooks all call [`run`], and differ in the
//! [`Writer`] that they pass.
//!
//! No writer gets any of the output before all of it is checked. A run that fails passes on only the operations that it has
//! marked `on_failure`, and those pass the same checks.

use std::borrow::Cow;
use std::sync::Arc;

use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::hook::{Stage, Trigger};
use barbless_package::limits::GuestLimits;
use barbless_package::patch_collector::AfterFailure;
use barbless_package::reason::Code;
use barbless_package::run::external::Exchange;
use barbless_package::run::facts::{RunState, RunTask};
use barbless_package::run::{RunEnd, RunInput, RunOutcome, Usage};
use barbless_package::values::Computed;
use barbless_package::values::derived::Derived;
use barbless_release::release::Rendered;
use barbless_sandbox::{EndedRun, Responder};
use tokio::time::Instant;

use self::derived::RunValues;
use self::external::{CrdsOnly, Granted};
use self::input::Digests;
use self::run_inputs::RunInputs;
use super::bindings::Bindings;
use super::environment::stop::Stop;
use super::environment::{Environment, locked};
use super::gate::Gate;
use super::package::values::note_run;
use super::package::{LinkedComponent, LoadedPackage, Packages};

pub(crate) mod denial;
mod derived;
pub(crate) mod external;
mod generated;
mod input;
mod output;
mod placeholders;
mod record;
mod refusal;
mod run_inputs;
mod until;
pub(crate) mod view;

pub(crate) use output::{Accepted, Destination, Output, Results, Settled, Unsettled, Writer, skipped};
pub(crate) use refusal::Refusal;
pub(crate) use until::{Interruption, Until};

/// What the runs of one application's hooks read and change.
pub(crate) struct HookRunner {
    pub(crate) env: Arc<Environment>,
    pub(crate) gate: Arc<Gate>,
    pub(crate) packages: Arc<Packages>,
    pub(crate) bindings: Arc<Bindings>,
}

impl HookRunner {
    /// The package that has a hook, and the runner with that package's environment.
    pub(crate) fn of_hook(&self, hook: &str) -> Result<(Self, Arc<LoadedPackage>), Failure> {
        let package = self.packages.current()?.owner_of(hook);
        Ok((self.of_package(&package), package))
    }

    /// Notes a failed run, and returns its answer.
    pub(crate) fn failed(&self, hook: &str, trigger: &Trigger, failure: Failure) -> Answer {
        if let Trigger::Synchronization(bindings) = trigger {
            self.packages.synchronizations.note_failure(hook, bindings);
        }
        match self.packages.current() {
            Ok(package) => {
                let after_failure = AfterFailure::of(&package.owner_of(hook).package.source, hook);
                Answer::of_failed_run(trigger, after_failure, failure)
            }
            Err(_) => Answer::Failed(failure),
        }
    }

    pub(crate) fn of_package(&self, package: &LoadedPackage) -> Self {
        let (env, gate) = package.attached.as_ref().map_or((&self.env, &self.gate), |it| (&it.env, &it.gate));
        Self { env: env.clone(), gate: gate.clone(), packages: self.packages.clone(), bindings: self.bindings.clone() }
    }
}

/// A hook, where it is, and who runs it.
#[derive(Clone, Copy)]
pub(crate) struct Callee<'a> {
    /// With the environment of `package`.
    pub(crate) runner: &'a HookRunner,
    pub(crate) package: &'a LoadedPackage,
    pub(crate) hook: &'a str,
}

impl<'a> Callee<'a> {
    fn component(self) -> Result<&'a LinkedComponent, Failure> {
        Ok(self.package.component(self.hook)?.as_ref())
    }
}

/// A run that is about to begin.
pub(crate) struct Call<'a> {
    callee: Callee<'a>,
    component: &'a LinkedComponent,
    values: RunValues<'a>,
    digests: Digests,
    pub(crate) input: RunInput,
    pub(crate) task: Option<RunTask>,
    pub(crate) state: RunState,
    /// What an `afterRender` hook reads of `crds/`.
    pub(crate) crds: &'a [Rendered],
    /// Those of the component, unless the caller has less time.
    pub(crate) limits: GuestLimits,
    /// Stands in for the cluster, the network and the task.
    test_case: Option<&'a dyn Responder>,
}

impl<'a> Call<'a> {
    /// With the values and snapshots that the application has now.
    pub(crate) async fn new(callee: Callee<'a>, trigger: Trigger, attempt: u32) -> Result<Box<Self>, Failure> {
        let mut values = RunValues::new(callee)?;
        Box::pin(values.hide_derived(&trigger)).await?;
        let input = input::of(callee, trigger, attempt, values.documents());
        Self::with_input(callee, values, input)
    }

    /// Of an `afterRender` hook, with the values of its render.
    pub(crate) fn of_render(callee: Callee<'a>, computed: Computed) -> Result<Box<Self>, Failure> {
        let input = input::of(callee, Trigger::Lifecycle(Stage::AfterRender), 1, computed);
        Self::with_input(callee, RunValues::new(callee)?, input)
    }

    /// Of a test case, which has no record. The grant applies to the requests that `case` answers.
    pub(crate) fn of_case(callee: Callee<'a>, input: RunInput, case: &'a dyn Responder) -> Result<Box<Self>, Failure> {
        let mut values = RunValues::new(callee)?;
        values.derive_from_given(&input.trigger);
        let mut call = Self::with_input(callee, values, (input, Digests::default()))?;
        call.test_case = Some(case);
        Ok(call)
    }

    fn with_input(
        callee: Callee<'a>,
        values: RunValues<'a>,
        (input, digests): (RunInput, Digests),
    ) -> Result<Box<Self>, Failure> {
        let component = callee.component()?;
        Ok(Box::new(Self {
            callee,
            component,
            values,
            digests,
            input,
            task: None,
            state: RunState::default(),
            crds: &[],
            limits: component.prepared.limits().clone(),
            test_case: None,
        }))
    }
}

/// A run that has ended, with what became of its output.
pub(crate) struct Ran<'a> {
    callee: Callee<'a>,
    component: &'a LinkedComponent,
    digests: Digests,
    pub(crate) input: Arc<RunInput>,
    /// As the hook has left it.
    pub(crate) guest: EndedRun,
    pub(crate) results: Results,
    /// Whether the values have changed.
    pub(crate) verdict: Result<bool, Refusal>,
    /// Whether it has failed only because the API server is unavailable.
    pub(crate) is_outage: bool,
}

/// Runs a hook, checks its output, and passes that to the writer.
pub(crate) async fn run<'a>(call: Box<Call<'a>>, writer: &mut dyn Writer, stop: &Stop) -> Box<Ran<'a>> {
    let Call { callee, component, values, digests, input, task, state, crds, limits, test_case } = *call;
    let Callee { runner, package, .. } = callee;
    let (input, destination) = (Arc::new(input), writer.destination());
    let granted = Granted::new(&runner.env, package, input.dry_run, test_case);
    let crds = CrdsOnly(crds);
    let outside: &dyn Responder = if destination == Destination::Render { &crds } else { &granted };
    let responder = RunInputs::new(&runner.packages, package, task, outside).with_state(state).or_of_case(test_case);
    let (prepared, begun) = (component.prepared.with_limits(&limits), Instant::now());
    let guest = tokio::select! {
        ended = Box::pin(prepared.run_reserved(&input, &responder)) => ended,
        // The store goes with the future.
        () = stop.token.cancelled() => {
            let (guest, verdict) = (cancelled(begun, stop), Err(Refusal::Run(Code::HookCancelled.failure(stop.why()))));
            let results = Results::new();
            return Box::new(Ran { callee, component, digests, input, guest, results, verdict, is_outage: false });
        }
    };
    // From here on the run is finished rather than stopped: operations are never left half-way by a newer wish.
    let mut outcome = Cow::Borrowed(&guest.outcome);
    let adjusted = Box::pin(adjust(callee, &values, destination, (&input, &guest.exchanges), &mut outcome)).await;
    let (results, mut verdict) = match adjusted {
        Ok(derived) => Box::pin(Output::new(callee, &outcome, derived.as_ref(), stop).settle(writer)).await,
        Err(failure) => (skipped(&outcome.operations), Err(Refusal::Output(failure))),
    };
    if destination.is_cluster() {
        let denied_reads = std::mem::take(&mut *locked(&granted.denied_reads));
        match &mut verdict {
            Ok(_) => note_run(&runner.packages, &input, &outcome),
            Err(refusal) => Box::pin(denial::complete(refusal, callee, &outcome, denied_reads, stop)).await,
        }
    }
    let is_outage = match &verdict {
        // A hook with operations for its failure has given up.
        Err(Refusal::Run(_)) => !outcome.end.is_not_yet() && results.is_empty() && granted.has_met_outage(&outcome.end),
        verdict => verdict.as_ref().is_err_and(Refusal::is_outage),
    };
    Box::new(Ran { callee, component, digests, input, guest, results, verdict, is_outage })
}

fn cancelled(begun: Instant, stop: &Stop) -> EndedRun {
    let wall_us = u64::try_from(begun.elapsed().as_micros()).unwrap_or(u64::MAX);
    let end = RunEnd::Cancelled { why: stop.why().to_owned() };
    EndedRun {
        outcome: RunOutcome::new(end, Usage { wall_us, ..Usage::default() }),
        exchanges: Vec::new(),
        memory: None,
    }
}

/// The checks that may repeat the run with another input, and without effect. They can replace the changes of the values.
/// Returns those that are derived, if the run can derive values.
async fn adjust(
    callee: Callee<'_>,
    values: &RunValues<'_>,
    destination: Destination,
    (input, exchanges): (&RunInput, &[Exchange]),
    outcome: &mut Cow<'_, RunOutcome>,
) -> Result<Option<Derived>, Failure> {
    let Callee { runner, package, .. } = callee;
    Box::pin(placeholders::check_independence(&runner.env, package, input, exchanges, outcome)).await?;
    if !destination.is_cluster() {
        return Ok(None);
    }
    let derived = Box::pin(values.finish(input, exchanges, outcome)).await?;
    if let Some(kept) =
        Box::pin(generated::with_kept_values(runner, callee.component()?, input, exchanges, outcome)).await
    {
        *outcome = Cow::Owned(kept);
    }
    Ok(derived)
}
