//! Watches Applications and gives those of a shard a supervisor each.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use barbless_cluster::{ApplicationEvent, MalformedApplication, SeenApplication};
use barbless_engine::reconciler::Services;
use barbless_package::identity::ApplicationId;
use barbless_package::replicas::shard::Shard;
use futures::StreamExt as _;
use futures::future::{OptionFuture, join};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::start_queue::StartQueue;
use super::supervisor::Supervisor;
use super::{platform, record_key, shards};
use crate::fleet::{Key, Namespace, ObservedApplication, forget_if_gone};
use crate::shared::Shared;
use crate::{module_controller, modules};

/// What the applications of one shard work with.
pub(super) struct Assignment {
    pub(super) shard: Shard,
    /// Their cluster takes writes only while the shard's Lease is held.
    pub(super) services: Arc<Services>,
    /// They start once their release records are signed.
    pub(super) being_signed: watch::Sender<BTreeSet<ApplicationId>>,
}

/// Keeps the fleet up to date. Never ends.
pub(super) async fn watch_applications(shared: Arc<Shared>) {
    let fleet = &shared.fleet;
    let installed = OptionFuture::from(shared.modules().map(async |modules| match shared.shard_count {
        1 => module_controller::stand_by(&shared, modules).await,
        _ => platform::follow(&shared, modules).await,
    }));
    let mut relists = fleet.relists.subscribe();
    let following = async {
        loop {
            let request = *relists.borrow_and_update();
            tokio::select! {
                () = follow(&shared, request) => {}
                _ = relists.changed() => {}
            }
        }
    };
    join(fleet.leading.run_until_cancelled(installed), following).await;
}

/// Before applications start. The watch may be behind, and a provider that it has not seen would suspend its dependents.
pub(super) async fn catch_up(shared: &Shared) {
    let (fleet, mut request) = (&shared.fleet, 0);
    fleet.relists.send_modify(|count| {
        *count += 1;
        request = *count;
    });
    let _ = fleet.listed.subscribe().wait_for(|listed| *listed >= request).await;
    super::surroundings::refresh_version(shared, &mut 0).await;
    let mut known: BTreeSet<String> =
        fleet.keys().into_iter().map(|(namespace, name)| format!("{namespace}.{name}")).collect();
    known.extend(shared.modules().into_iter().flat_map(modules::Modules::ids).map(ToString::to_string));
    known.extend(fleet.configuration().borrow().modules().keys().cloned());
    shared.services.runs.retire_all_but(&known);
}

async fn follow(shared: &Shared, request: u64) {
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
                fleet.synced.cancel();
                fleet.listed.send_replace(request);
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

/// Runs the modules and, without shards, the applications until it is told to stop; ends when they have.
pub(super) async fn lead(shared: &Arc<Shared>, stop: &CancellationToken) {
    shared.fleet.leading.cancel();
    let unsigned = stop
        .run_until_cancelled(Box::pin(async {
            catch_up(shared).await;
            record_key::load(shared).await
        }))
        .await;
    let signing = OptionFuture::from(unsigned.flatten().map(|it| Box::pin(record_key::sign_all(shared, it))));
    let modules = OptionFuture::from(shared.modules().map(async |modules| {
        let signed = record_key::wait(&shared.being_signed, |ids| ids.iter().any(ApplicationId::is_module));
        stop.run_until_cancelled(signed).await;
        module_controller::lead(shared, modules, stop).await;
    }));
    let applications = async {
        if shared.shard_count > 1 {
            let publishing = OptionFuture::from(shared.modules().map(|modules| platform::publish(shared, modules)));
            join(stop.run_until_cancelled(Box::pin(publishing)), stop.cancelled()).await;
        } else if stop.run_until_cancelled(Box::pin(shards::wait_until_released(shared))).await.is_some() {
            let (services, being_signed) = (Arc::clone(&shared.services), shared.being_signed.clone());
            supervise(shared, &Arc::new(Assignment { shard: Shard::ALL, services, being_signed }), stop).await;
        }
    };
    join(stop.run_until_cancelled(signing), join(modules, applications)).await;
}

/// Gives each application of a shard a supervisor, once it is known what the modules provide.
pub(super) async fn supervise(shared: &Arc<Shared>, assignment: &Arc<Assignment>, stop: &CancellationToken) {
    let fleet = &shared.fleet;
    if let Some(modules) = shared.modules() {
        stop.run_until_cancelled(Box::pin(super::waiting::wait_for_modules(shared, assignment, modules))).await;
    }
    let supervisors = TaskTracker::new();
    let starting = StartQueue::spawn();
    let mut arrivals = fleet.arrivals.subscribe();
    arrivals.mark_changed();
    while stop.run_until_cancelled(arrivals.changed()).await.is_some() {
        let mut namespaces = fleet.locked();
        let own = namespaces.iter_mut().filter(|(namespace, _)| assignment.shard.contains(namespace));
        for (namespace, Namespace { platform, absent_modules, members, .. }) in own {
            for (name, member) in members.iter_mut().filter(|(_, member)| !member.supervised) {
                member.supervised = true;
                let supervisor = Supervisor {
                    shared: Arc::clone(shared),
                    assignment: Arc::clone(assignment),
                    sightings: member.sighting.subscribe(),
                    platform: platform.subscribe(),
                    absent_modules: absent_modules.subscribe(),
                    starting: starting.clone(),
                    stop: stop.clone(),
                    revocation: Default::default(),
                };
                supervisors.spawn(attend((namespace.clone(), name.clone()), supervisor));
            }
        }
    }
    supervisors.close();
    supervisors.wait().await;
}

async fn attend(key: Key, mut supervisor: Supervisor) {
    while !supervisor.stop.is_cancelled() {
        if forget_if_gone(&mut supervisor.shared.fleet.locked(), &key) {
            return;
        }
        supervisor.attend().await;
    }
    // Another shard of this process may have its namespace next.
    let fleet = &supervisor.shared.fleet;
    let mut namespaces = fleet.locked();
    if let Some(member) = namespaces.get_mut(&key.0).and_then(|it| it.members.get_mut(&key.1)) {
        member.supervised = false;
    }
    forget_if_gone(&mut namespaces, &key);
    fleet.arrivals.send_replace(());
}
