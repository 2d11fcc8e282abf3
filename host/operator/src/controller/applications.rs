//! Watches Applications and, in the leader, gives each a supervisor.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use barbless_cluster::{ApplicationEvent, MalformedApplication, SeenApplication};
use barbless_domain::identity::ApplicationId;
use futures::StreamExt as _;
use futures::future::{OptionFuture, join};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::record_key;
use super::supervisor::{STARTING, Supervisor};
use crate::fleet::{Key, Namespace, ObservedApplication, forget_if_gone};
use crate::shared::Shared;
use crate::{module_controller, modules};

/// Keeps the fleet up to date. Never ends.
pub(super) async fn watch_applications(shared: Arc<Shared>) {
    let fleet = &shared.fleet;
    let installed = OptionFuture::from(shared.modules().map(|modules| module_controller::stand_by(&shared, modules)));
    fleet.leading.run_until_cancelled(join(follow(&shared, &fleet.synced), installed)).await;
    // The watch of a standby may be behind, and a provider that it has not seen would suspend its dependents.
    follow(&shared, &fleet.fresh).await;
}

async fn follow(shared: &Shared, listed: &CancellationToken) {
    let fleet = &shared.fleet;
    let valid = |mut seen: SeenApplication| {
        // It is the largest part of the object, and only written by us.
        if let Some(status) = &mut Arc::make_mut(&mut seen.application).status {
            status.tracking = None;
        }
        ((seen.id.namespace().to_owned(), seen.id.name().to_owned()), ObservedApplication::Valid(Arc::new(seen)))
    };
    let bad =
        |bad: MalformedApplication| ((bad.namespace.clone(), bad.name.clone()), ObservedApplication::Malformed(bad));
    let mut events = shared.cluster.watch_applications(shared.config.watch_namespace.clone()).boxed();
    while let Some(event) = events.next().await {
        match event {
            ApplicationEvent::Synced { applications, malformed } => {
                let mut all: BTreeMap<Key, ObservedApplication> =
                    fleet.keys().into_iter().map(|key| (key, ObservedApplication::Gone)).collect();
                all.extend(applications.into_iter().map(valid).chain(malformed.into_iter().map(bad)));
                fleet.note(all);
                listed.cancel();
            }
            ApplicationEvent::Applied(seen) => fleet.note([valid(*seen)]),
            ApplicationEvent::Malformed(malformed) => fleet.note([bad(malformed)]),
            ApplicationEvent::Deleted { namespace, name } => {
                fleet.note([((namespace, name), ObservedApplication::Gone)])
            }
            ApplicationEvent::Failed { reason, message } => {
                tracing::warn!(reason, error = message, "watching Applications")
            }
        }
    }
}

/// Runs modules and applications until it is told to stop; ends when they have.
pub(super) async fn lead(shared: &Arc<Shared>, stop: &CancellationToken) {
    let fleet = &shared.fleet;
    fleet.leading.cancel();
    let unsigned = stop
        .run_until_cancelled(Box::pin(async {
            fleet.fresh.cancelled().await;
            super::surroundings::refresh_version(shared, &mut 0).await;
            record_key::load(shared).await
        }))
        .await;
    let mut known: BTreeSet<String> = fleet.seen(None).iter().map(|seen| seen.id.to_string()).collect();
    known.extend(shared.modules().into_iter().flat_map(modules::Modules::ids).map(ToString::to_string));
    shared.services.runs.retire_all_but(&known);
    let signing = OptionFuture::from(unsigned.flatten().map(|it| Box::pin(record_key::sign_all(shared, it))));
    let modules = OptionFuture::from(shared.modules().map(async |modules| {
        stop.run_until_cancelled(record_key::wait(shared, |ids| ids.iter().any(ApplicationId::is_module))).await;
        module_controller::lead(shared, modules, stop).await;
    }));
    join(stop.run_until_cancelled(signing), join(modules, supervise(shared, stop))).await;
}

/// Gives each application a supervisor, once it is known what the modules provide.
async fn supervise(shared: &Arc<Shared>, stop: &CancellationToken) {
    let fleet = &shared.fleet;
    if let Some(modules) = shared.modules() {
        stop.run_until_cancelled(Box::pin(super::waiting::wait_for_modules(shared, modules))).await;
    }
    let (supervisors, starting) = (TaskTracker::new(), Arc::new(Semaphore::new(STARTING)));
    while stop.run_until_cancelled(fleet.arrivals.notified()).await.is_some() {
        for (namespace, Namespace { platform, absent_modules, members, .. }) in fleet.locked().iter_mut() {
            for (name, member) in members.iter_mut().filter(|(_, member)| !member.supervised) {
                member.supervised = true;
                let key = (namespace.clone(), name.clone());
                let mut supervisor = Supervisor {
                    shared: Arc::clone(shared),
                    sightings: member.sighting.subscribe(),
                    platform: platform.subscribe(),
                    absent_modules: absent_modules.subscribe(),
                    starting: Arc::clone(&starting),
                    stop: stop.clone(),
                };
                supervisors.spawn(async move {
                    while !supervisor.stop.is_cancelled()
                        && !forget_if_gone(&mut supervisor.shared.fleet.locked(), &key)
                    {
                        supervisor.attend().await;
                    }
                });
            }
        }
    }
    supervisors.close();
    supervisors.wait().await;
}
