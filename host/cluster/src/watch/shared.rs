//! One watch for all who ask for the same selection.
//!
//! A hub owns the watch and hands everything on. Whoever joins late makes it list anew, once for all who join meanwhile;
//! the others see a list in which nothing has changed. So nobody has to keep whole objects for those who may come.
//!
//! The applications of a namespace also share, in small groups, the watches of their own objects. Each watch costs a
//! connection, and a small group keeps a list short.
//!
//! Whoever takes too long to take what is handed on is let go, so that they delay nobody else; their stream goes on
//! with a watch of its own, at their own speed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::hook::{LabelOperator, LabelRequirement, LabelSelector};
use barbless_package::identity::Gvk;
use barbless_package::json::memory_of;
use futures::future::join_all;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _};
use serde_json::Value;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, sleep_until, timeout};

use super::memory::Reservation;
use super::{Observation, WatchSpec};
use crate::Cluster;
use crate::limits::{
    SHARED_WATCH_BACKLOG, SHARED_WATCH_GATHER, SHARED_WATCH_GROUP, SHARED_WATCH_PATIENCE, SHARED_WATCH_PLACE_BYTES,
};
use crate::request::label;

/// The part of [`Cluster::batching_delay`] that lies between two lists for new members of a group. Their readiness waits for it.
const NEWCOMER_DELAY_DIVISOR: u32 = 2;

/// A selection, and the number of a group of applications.
type Key = (WatchSpec, Option<usize>);

/// One who shares a watch.
#[derive(Debug, Clone)]
struct Member {
    /// Boxed, because a channel allocates 32 slots at a time.
    events: mpsc::UnboundedSender<Box<Queued>>,
    /// The free places of its backlog.
    places: Arc<Semaphore>,
    /// In a group, the value of its instance label.
    instance: Option<String>,
    /// How long the others have waited for it since it last kept up.
    debt: Duration,
}

/// An observation in the backlog of a member. It counts until the member asks for the next one.
#[derive(Debug)]
struct Queued {
    seen: Observation,
    _places: OwnedSemaphorePermit,
    _memory: Arc<Reservation>,
}

/// The watches that are shared.
#[derive(Debug, Default)]
pub(crate) struct Hubs {
    hubs: Mutex<BTreeMap<Key, Hub>>,
}

impl Hubs {
    fn locked(&self) -> MutexGuard<'_, BTreeMap<Key, Hub>> {
        // Nothing that can panic happens under the lock.
        self.hubs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, Clone)]
struct Hub {
    joins: mpsc::UnboundedSender<Member>,
    /// Told when a member leaves.
    leaves: Arc<Notify>,
}

/// Tells the hub that a member is gone.
struct Leave(Arc<Notify>);

impl Drop for Leave {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}

enum Source {
    /// The channel is dropped before the hub is told.
    Shared {
        events: mpsc::UnboundedReceiver<Box<Queued>>,
        current: Option<Box<Queued>>,
        _leave: Leave,
    },
    Alone(BoxStream<'static, Observation>),
}

impl Cluster {
    /// Watches a selection, together with all others who watch the same. The stream has no end.
    pub fn observe(&self, mut spec: WatchSpec) -> impl Stream<Item = Observation> + Send + 'static + use<> {
        // The order in which conditions are written means nothing.
        spec.names.sort_unstable();
        spec.fields.sort_unstable();
        if let Some(labels) = &mut spec.labels {
            labels.match_labels.sort_unstable();
            labels.match_expressions.sort_unstable();
        }
        self.follow(join(self, &spec, None), spec)
    }

    /// Watches the objects of a kind that have this value of the instance label. Objects of other applications may be
    /// reported as deleted. The stream has no end.
    pub fn observe_instance(
        &self,
        gvk: Gvk,
        namespace: Option<String>,
        instance: String,
    ) -> impl Stream<Item = Observation> + Send + 'static + use<> {
        let spec = WatchSpec::all(gvk, namespace);
        let (source, alone) = (join(self, &spec, Some(instance.clone())), of_instances(&spec, [&instance]));
        self.follow(source, alone).filter_map(move |seen| {
            let is_foreign = |object: &Value| label(object, INSTANCE_LABEL) != Some(&instance);
            std::future::ready(match seen {
                Observation::Listed(object) if is_foreign(&object) => None,
                // It may have been relabelled.
                Observation::Applied(object) if is_foreign(&object) => Some(Observation::Deleted(object)),
                seen => Some(seen),
            })
        })
    }

    /// `spec` is for a watch of its own, should it need one.
    fn follow(&self, source: Source, spec: WatchSpec) -> impl Stream<Item = Observation> + Send + 'static + use<> {
        futures::stream::unfold((self.clone(), spec, source), |(cluster, spec, mut source)| async move {
            loop {
                let next = match &mut source {
                    Source::Shared { events, current, .. } => {
                        *current = None;
                        *current = events.recv().await;
                        current.as_ref().map(|it| it.seen.clone())
                    }
                    Source::Alone(events) => events.next().await,
                };
                if let Some(seen) = next {
                    return Some((seen, (cluster, spec, source)));
                }
                // It was too slow for the others.
                source = Source::Alone(cluster.observe_alone(spec.clone()).boxed());
            }
        })
    }

    /// How many watches are shared at present.
    #[must_use]
    pub fn shared_watches(&self) -> usize {
        self.inner.hubs.locked().len()
    }
}

fn of_instances<'a>(spec: &WatchSpec, instances: impl IntoIterator<Item = &'a String>) -> WatchSpec {
    let values = instances.into_iter().cloned().collect();
    let requirement = LabelRequirement { key: INSTANCE_LABEL.to_owned(), operator: LabelOperator::In, values };
    WatchSpec {
        labels: Some(LabelSelector { match_labels: Vec::new(), match_expressions: vec![requirement] }),
        ..spec.clone()
    }
}

fn join(cluster: &Cluster, spec: &WatchSpec, instance: Option<String>) -> Source {
    let (sender, events) = mpsc::unbounded_channel();
    let mut key = (spec.clone(), instance.as_ref().map(|_| 0));
    let places = Arc::new(Semaphore::new(SHARED_WATCH_BACKLOG));
    let member = Member { events: sender, places, instance, debt: Duration::ZERO };
    let mut hubs = cluster.inner.hubs.locked();
    // The map, the hub's task and each member have a reference.
    while key.1.is_some() && hubs.get(&key).is_some_and(|hub| Arc::strong_count(&hub.leaves) >= SHARED_WATCH_GROUP + 2)
    {
        key.1 = key.1.map(|group| group + 1);
    }
    let known = hubs.get(&key).filter(|hub| hub.joins.send(member.clone()).is_ok()).cloned();
    let hub = known.unwrap_or_else(|| {
        let (joins, joined) = mpsc::unbounded_channel();
        let hub = Hub { joins, leaves: Arc::new(Notify::new()) };
        // It cannot fail: the receiver is in scope.
        let _ = hub.joins.send(member);
        hubs.insert(key.clone(), hub.clone());
        tokio::spawn(run(cluster.clone(), key, joined, Arc::clone(&hub.leaves)));
        hub
    });
    Source::Shared { events, current: None, _leave: Leave(hub.leaves) }
}

/// Watches for as long as there is a member.
async fn run(cluster: Cluster, key: Key, mut joins: mpsc::UnboundedReceiver<Member>, leaves: Arc<Notify>) {
    let mut members: Vec<Member> = Vec::new();
    // Those who have seen no beginning of a list yet.
    let mut late: Vec<Member> = Vec::new();
    let reservation = || cluster.inner.watch_memory.reservation(key.0.namespace.as_deref());
    loop {
        // Those who start together share the first list.
        tokio::time::sleep(SHARED_WATCH_GATHER).await;
        late.extend(std::iter::from_fn(|| joins.try_recv().ok()));
        let instances = BTreeSet::from_iter(members.iter().chain(&late).filter_map(|it| it.instance.clone()));
        let spec = if key.1.is_some() { of_instances(&key.0, &instances) } else { key.0.clone() };
        let mut events = cluster.observe_alone(spec).boxed();
        let mut listing = key.1.is_none() || !instances.is_empty();
        let newcomers_at = Instant::now() + cluster.batching_delay() / NEWCOMER_DELAY_DIVISOR;
        // Who is late waits for the list that is under way, and then for the next one.
        loop {
            while let Ok(member) = joins.try_recv() {
                late.push(member);
            }
            members.retain(|member| !member.events.is_closed());
            late.retain(|member| !member.events.is_closed());
            if members.is_empty() && late.is_empty() && ended(&cluster, &key, &mut joins, &mut late) {
                return;
            }
            // A member that joined just now needs a new list, and no event may come to wake the hub.
            let needs_list = !listing && !late.is_empty();
            // Applications that are installed together share it. One that comes back after an upgrade does not wait: it reports
            // the health of its previous revision until then.
            let is_newcomer = |member: &Member| member.instance.as_ref().is_some_and(|it| !instances.contains(it));
            let can_wait = !members.is_empty() && late.iter().all(is_newcomer) && Instant::now() < newcomers_at;
            if needs_list && !can_wait {
                break;
            }
            let seen = tokio::select! {
                seen = events.next() => seen,
                joined = joins.recv() => match joined {
                    Some(member) => {
                        late.push(member);
                        continue;
                    }
                    None => return,
                },
                () = leaves.notified() => continue,
                () = sleep_until(newcomers_at), if needs_list => continue,
            };
            // It has no end.
            let Some(seen) = seen else { break };
            match &seen {
                Observation::ListBegins => {
                    listing = true;
                    members.extend(late.extract_if(.., |it| it.instance.iter().all(|it| instances.contains(it))));
                }
                Observation::ListEnds => listing = false,
                Observation::Failed { .. } => hand_on(&mut late, &seen, reservation()).await,
                Observation::Applied(object) if key.1.is_none() => cluster.inner.changed.put(object),
                Observation::Listed(_) | Observation::Applied(_) | Observation::Deleted(_) => {}
            }
            hand_on(&mut members, &seen, reservation()).await;
        }
    }
}

/// Whether the last member is gone and nobody has joined. Whoever comes later starts another hub.
fn ended(cluster: &Cluster, key: &Key, joins: &mut mpsc::UnboundedReceiver<Member>, late: &mut Vec<Member>) -> bool {
    let mut hubs = cluster.inner.hubs.locked();
    match joins.try_recv() {
        Ok(member) => {
            late.push(member);
            false
        }
        Err(_) => {
            hubs.remove(key);
            true
        }
    }
}

/// Gives it to all; lets those go who do not take it, or for whom the others have waited too long in all.
async fn hand_on(members: &mut Vec<Member>, seen: &Observation, mut memory: Reservation) {
    let bytes = match seen {
        Observation::Listed(object) | Observation::Applied(object) | Observation::Deleted(object) => memory_of(object),
        Observation::ListBegins | Observation::ListEnds | Observation::Failed { .. } => 0,
    };
    // In a namespace that is over its limit, a backlog has one object.
    let places = if memory.resize(bytes) { 1 + bytes / SHARED_WATCH_PLACE_BYTES } else { SHARED_WATCH_BACKLOG };
    let places = u32::try_from(places.min(SHARED_WATCH_BACKLOG)).expect("a backlog is short");
    let memory = &Arc::new(memory);
    let give = |mut member: Member| async move {
        if member.places.available_permits() > SHARED_WATCH_BACKLOG / 2 {
            member.debt = Duration::ZERO;
        }
        let taken = match Arc::clone(&member.places).try_acquire_many_owned(places) {
            Ok(taken) => taken,
            Err(_) => {
                let began = Instant::now();
                let patience = SHARED_WATCH_PATIENCE.saturating_sub(member.debt);
                let taken =
                    timeout(patience, Arc::clone(&member.places).acquire_many_owned(places)).await.ok()?.ok()?;
                member.debt += began.elapsed();
                taken
            }
        };
        let queued = Queued { seen: seen.clone(), _places: taken, _memory: Arc::clone(memory) };
        member.events.send(Box::new(queued)).is_ok().then_some(member)
    };
    let given = join_all(std::mem::take(members).into_iter().map(give)).await;
    members.extend(given.into_iter().flatten());
}
