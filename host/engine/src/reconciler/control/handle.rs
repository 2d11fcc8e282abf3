//! Starts the loop of an application, and gives access to it.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::body::Bytes;
use barbless_lifecycle::event::{Answer, Event};
use barbless_lifecycle::pipeline::App;
use barbless_package::hook::webhook::registration::Route;
use barbless_package::hook::webhook::response::Response;
use barbless_release::application::Intent;
use tokio_util::sync::CancellationToken;

use super::Parts;
use super::live::LivePerformer;
use crate::reconciler::environment::inbox;
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::services::Services;
use crate::reconciler::release::removal;
use crate::reconciler::webhooks;
use crate::state::State;

/// Events that wait for an application. A sender beyond that waits, and so do the watches behind it.
const EVENTS: usize = 1024;

/// A running application.
#[derive(Debug, Clone)]
pub struct Handle {
    /// Weak: a handle does not keep the package and the snapshots of a loop that has ended.
    pub(super) parts: std::sync::Weak<Parts>,
    events: inbox::EventSender,
    state: State,
    objects: Arc<AtomicUsize>,
    stop: CancellationToken,
    drain: CancellationToken,
    /// Cancelled when no effect is under way and nobody writes its status any more.
    told: CancellationToken,
}

impl Handle {
    /// Ends the loop, its watches and its schedules; the application stays as it is, for another process to go on with.
    pub fn stop(&self) {
        self.stop.cancel();
    }

    /// The same, but delete hooks that have begun end first, and that is written down: another process does not repeat them.
    pub fn drain(&self) {
        self.drain.cancel();
    }

    /// Waits until the loop and its effects have ended and its last status is written, or cannot be.
    /// Call [`Self::stop`] before.
    pub async fn ended(&self) {
        self.told.cancelled().await;
    }

    /// Tells the application of something that happened. Waits while too much is waiting already; does nothing once the
    /// application is gone.
    pub async fn send(&self, event: Event) {
        let _ = self.events.send(event).await;
    }

    /// Its state now.
    #[must_use]
    pub fn state(&self) -> Arc<App> {
        self.state.copy()
    }

    /// Reads its state without copying it.
    pub fn read<T>(&self, look: impl FnOnce(&App) -> T) -> T {
        self.state.read(look)
    }

    /// Its own values, once it has had valid settings.
    pub fn values(&self) -> Option<Arc<serde_json::Value>> {
        self.parts.upgrade()?.packages.read_valid_values(barbless_package::values::Values::own)
    }

    /// How many objects the release had when it was applied last.
    #[must_use]
    pub fn objects(&self) -> usize {
        self.objects.load(Ordering::Relaxed)
    }

    /// Answers an AdmissionReview or a ConversionReview; nothing while no package is in force.
    pub async fn review(&self, route: &Route, body: Bytes) -> Option<Response> {
        self.parts.upgrade()?.webhooks.review(route, body).await
    }

    /// Waits until its state satisfies this. Nothing if the application is gone before.
    pub async fn wait_for(&self, holds: impl FnMut(&App) -> bool) -> Option<Arc<App>> {
        self.state.wait_for(holds).await
    }
}

/// Starts the loop of an application.
#[must_use]
pub fn start(mut services: Arc<Services>, instance: Instance) -> Handle {
    // The loop of a module outlives its Module object, which is recreated if somebody deletes it.
    let uid = instance.uid.as_deref().filter(|_| !instance.id.is_module());
    Arc::make_mut(&mut services).cluster = services.cluster.for_reconciler(uid);
    let (events, inbox) = inbox::channel(EVENTS);
    let (state, changes) = State::new(instance.initial_state().with_budget(services.sandbox.overrides()));
    let exported = services.metrics.begin(&instance.id.to_string(), state.clone());
    let parts = Parts::new(services, instance, events.clone());
    let (stop, drain, told) = Default::default();
    let objects = Arc::clone(&parts.release.objects);
    let handle = Handle { parts: Arc::downgrade(&parts), events, state, objects, stop, drain, told };
    let signals = (handle.stop.clone(), handle.drain.clone(), handle.told.clone().drop_guard());
    let mut performer = LivePerformer::new(parts, handle.state.clone(), inbox, signals);
    // The future is made inside its task: one that is moved in, or that takes `self`, is stored twice.
    tokio::spawn(async move {
        performer.run(&changes).await;
        drop(exported);
    });
    handle
}

/// Removes the webhooks and the release of a module whose package is gone. No hook of any kind runs.
pub async fn purge_module(services: Arc<Services>, instance: Instance) -> Result<(), Answer> {
    let parts = Parts::without_inbox(services, instance);
    // Even while the removal waits: nothing answers them any more.
    webhooks::unregister(&parts.env).await?;
    Box::pin(removal::uninstall(&parts.release, &Intent::default(), true, &CancellationToken::new())).await
}
