//! The loop of one application: take an event, ask the domain what to do, perform it, and feed the answer back.
//!
//! The operator and `dev` run it with the [`live`] performer; `plan`, `permissions` and `test` with the [`dry_run`] one.

use std::sync::{Arc, Mutex};

use barbless_lifecycle::effect::Effect;
use barbless_lifecycle::event::Event;
use barbless_lifecycle::pipeline::{self, App, DeletionStep};
use barbless_package::queue::Time;

use self::steps::Steps;
use super::bindings::Bindings;
use super::environment::instance::Instance;
use super::environment::meter::UsageMeter;
use super::environment::services::Services;
use super::environment::{Environment, inbox};
use super::gate::Gate;
use super::health::HealthMonitor;
use super::hook_run::HookRunner;
use super::package::Packages;
use super::release::Release;
use super::webhooks::Webhooks;
use crate::state::Changes;

mod action_results;
mod actions;
mod derived_request;
pub(crate) mod draft;
pub(crate) mod dry_run;
mod effects;
pub(crate) mod handle;
pub(crate) mod inspect;
mod live;
mod pending_approval;
pub(crate) mod post_render;
pub(crate) mod prediction;
mod profile;
pub(crate) mod settings_from;
mod spans;
mod status;
mod steps;
pub(crate) mod survey;
pub(crate) mod test_runner;

/// The source of a loop's events, and the receiver of its effects.
trait Performer {
    /// Waits for the next event. `None` ends the loop.
    async fn next_event(&mut self, state: &Changes) -> Option<Event>;

    /// Sees the redacted event before the domain does, and returns the time of the step.
    fn begin_step(&mut self, event: &Event) -> Time;

    /// Takes the effects of a step. Their answers come from [`Self::next_event`].
    fn perform(&mut self, effects: Vec<Effect>, state: &Changes);
}

async fn run_loop(env: &Environment, state: &Changes, performer: &mut impl Performer) {
    while !state.read(App::is_finished) {
        let Some(mut event) = performer.next_event(state).await else { break };
        env.instance.redactor.redact_event(&mut event);
        let now = performer.begin_step(&event);
        performer.perform(state.step(|app| pipeline::step(app, event, now)), state);
    }
}

/// The parts of one application's reconciler. Only this module has all of them.
struct Parts {
    env: Arc<Environment>,
    packages: Arc<Packages>,
    bindings: Arc<Bindings>,
    runner: Arc<HookRunner>,
    webhooks: Webhooks,
    health: Arc<HealthMonitor>,
    release: Release,
    steps: Mutex<Steps>,
    /// The step of the deletion that was stored last. It is held while the status is written.
    deletion_step: tokio::sync::Mutex<Option<DeletionStep>>,
}

impl Parts {
    fn new(services: Arc<Services>, instance: Instance, events: inbox::EventSender) -> Arc<Self> {
        let (id, cluster) = (instance.id.clone(), services.cluster.clone());
        let meter = Arc::new(Mutex::new(UsageMeter::new(services.sandbox.overrides())));
        let access = Arc::default();
        let secrets = Arc::default();
        let env = Arc::new(Environment { id, cluster, services, instance, events, access, meter, secrets });
        let gate = Arc::new(Gate::new(env.clone()));
        let packages = Arc::new(Packages::new(env.clone(), gate.clone()));
        let bindings = Arc::new(Bindings::new(env.clone(), packages.clone()));
        let health = Arc::new(HealthMonitor::new(env.clone(), packages.clone()));
        let runner =
            Arc::new(HookRunner { env: env.clone(), gate, packages: packages.clone(), bindings: bindings.clone() });
        let release = Release::new(runner.clone(), health.clone());
        let (webhooks, (steps, deletion_step)) = (Webhooks::new(runner.clone()), Default::default());
        Arc::new(Self { env, packages, bindings, runner, webhooks, health, release, steps, deletion_step })
    }

    /// For a caller that watches nothing, and so gets no events.
    fn without_inbox(services: Arc<Services>, instance: Instance) -> Arc<Self> {
        Self::new(services, instance, inbox::channel(1).0)
    }
}
