//! Reads the objects of a release with few requests:
//!
//! 1. Of a kind of which an earlier apply left two or more objects, all objects with the label of the application are
//!    listed, whole; of a page nothing else is kept, and there are few pages. An upgrade that finds everything in its place
//!    asks for nothing else.
//! 2. Of those that this did not show, if there are four or more of a kind, the metadata of all objects of the kind in the
//!    namespace is listed, one page of it: an installation learns so that nothing is there. Nothing that others keep in
//!    their Secrets is read. If there is more than a page, what is not on it stays in doubt.
//! 3. What is still in doubt, what lacks our label, and what is rare is read one by one.
//!
//! Where the host may not list, or a list takes too much memory, everything is read one by one. Hooks and users can make the
//! objects much larger than they were rendered, so all of them share a bound.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::json::{DocumentBudget, memory_of};
use futures::future::BoxFuture;
use futures::{FutureExt as _, StreamExt, TryStreamExt};
use serde_json::Value;

use crate::Cluster;
use crate::bounded_list::ListBound;
use crate::discovery::Resource;
use crate::error::Error;
use crate::limits::{
    LIST_NAMES, LIST_OURS, LIVE_LIST_DIVISOR, LIVE_OBJECTS_BYTES, OWN_PAGE_MORE, OWN_PAGES_MORE, PAGE, PARALLEL,
};
use crate::request::{Selection, Target, metadata};

type Work<'a, T> = BoxFuture<'a, Result<T, Error>>;

/// The memory of the objects that are found. Each counts as soon as it is parsed, also while other reads are pending.
pub(crate) struct LiveMemory {
    budget: Mutex<DocumentBudget>,
    list_bound: ListBound<'static>,
}

impl Default for LiveMemory {
    fn default() -> Self {
        Self::new(LIVE_OBJECTS_BYTES)
    }
}

impl LiveMemory {
    pub(crate) fn new(bytes: usize) -> Self {
        let list_bound = ListBound { bytes: (bytes / LIVE_LIST_DIVISOR) as u64, name: "the limit of a list" };
        Self { budget: Mutex::new(DocumentBudget::new(bytes)), list_bound }
    }

    fn keep(&self, target: &ObjectRef, object: Value) -> Result<(ObjectRef, Value), Error> {
        let spent = self.budget.lock().unwrap_or_else(PoisonError::into_inner).spend(memory_of(&object));
        spent.map(|()| (target.clone(), object)).map_err(|exceeded| Error::BadRequest {
            action: "read",
            object: "the live objects of the release".to_owned(),
            why: format!(
                "they take more than {} MiB of memory; remove what hooks or users have added to the largest ones",
                exceeded.limit >> 20
            ),
        })
    }
}

impl Cluster {
    /// Those of the objects that are there; see the module for how they are looked for. `is_managed` says that an earlier
    /// apply left one; kinds that are `defined` by the release may be served later.
    pub(crate) async fn live_objects<'r>(
        &self,
        application: &ApplicationId,
        targets: impl Iterator<Item = &'r ObjectRef>,
        is_managed: &(dyn Fn(&ObjectRef) -> bool + Sync),
        defined: &BTreeSet<(String, String)>,
        memory: &LiveMemory,
    ) -> Result<BTreeMap<ObjectRef, Value>, Error> {
        let mut kinds: BTreeMap<(&Gvk, &str), Vec<&ObjectRef>> = BTreeMap::new();
        for target in targets {
            kinds.entry((&target.gvk, &target.namespace)).or_default().push(target);
        }
        // Collected before they are polled: the compiler cannot prove that a stream of borrowing closures is `Send`.
        let looks: Vec<Work<'_, Seen>> = kinds
            .into_iter()
            .map(|((gvk, namespace), wanted)| {
                async move {
                    let resource = match self.resolve(gvk).await {
                        Ok(resource) => resource,
                        // Its definition comes with the release.
                        Err(Error::KindNotServed { .. })
                            if defined.contains(&(gvk.group.clone(), gvk.kind.clone())) =>
                        {
                            return Ok(Seen::default());
                        }
                        Err(error) => return Err(error),
                    };
                    let namespace = (!namespace.is_empty()).then_some(namespace);
                    let ours = wanted.iter().filter(|target| is_managed(target)).count();
                    self.listed(application, resource, namespace, &wanted, ours, memory).await
                }
                .boxed()
            })
            .collect();
        let seen: Vec<Seen> = futures::stream::iter(looks).buffered(PARALLEL).try_collect().await?;
        let mut live = BTreeMap::new();
        let mut reads: Vec<Work<'_, Option<(ObjectRef, Value)>>> = Vec::new();
        for Seen { found, doubtful } in seen {
            live.extend(found);
            for (resource, target) in doubtful {
                reads.push(
                    async move {
                        let found = self.get_in(&Target { resource: &resource, object: &target }).await?;
                        found.map(|object| memory.keep(&target, object)).transpose()
                    }
                    .boxed(),
                );
            }
        }
        let read: Vec<_> = futures::stream::iter(reads).buffered(PARALLEL).try_collect().await?;
        live.extend(read.into_iter().flatten());
        Ok(live)
    }

    /// What lists show of objects of a kind, of which `ours` were left by an earlier apply.
    async fn listed(
        &self,
        application: &ApplicationId,
        resource: Resource,
        namespace: Option<&str>,
        wanted: &[&ObjectRef],
        ours: usize,
        memory: &LiveMemory,
    ) -> Result<Seen, Error> {
        let mut doubtful: BTreeMap<&str, &ObjectRef> = wanted.iter().map(|it| (it.name.as_str(), *it)).collect();
        let mut found = Vec::new();
        let mut may_list = resource.serves("list");
        if may_list && ours >= LIST_OURS {
            let labels = format!("{INSTANCE_LABEL}={}", application.label());
            let page = u32::try_from(ours.saturating_add(OWN_PAGE_MORE)).unwrap_or(PAGE).min(PAGE);
            let pages = ours / PAGE as usize + 1 + OWN_PAGES_MORE;
            let names: BTreeSet<&str> = doubtful.keys().copied().collect();
            let only = Some(&names);
            let selection =
                Selection { labels: &labels, metadata_only: false, managed_fields: true, only, page, pages };
            match self.list_by_fields(&resource, namespace, &selection, "", memory.list_bound).await {
                Ok(listed) => {
                    for object in listed.objects {
                        if let Some(target) = metadata(&object, "name").and_then(|name| doubtful.remove(name)) {
                            found.push(memory.keep(target, object)?);
                        }
                    }
                }
                Err(error) if cannot_list(&error) => may_list = false,
                Err(error) => return Err(error),
            }
        }
        if may_list && doubtful.len() >= LIST_NAMES {
            let selection =
                Selection { labels: "", metadata_only: true, managed_fields: false, only: None, page: PAGE, pages: 1 };
            match self.list_by_fields(&resource, namespace, &selection, "", memory.list_bound).await {
                Ok(listed) if listed.whole => {
                    let names: BTreeSet<&str> = listed.objects.iter().filter_map(|it| metadata(it, "name")).collect();
                    doubtful.retain(|name, _| names.contains(name));
                }
                Ok(_) => {}
                Err(error) if cannot_list(&error) => {}
                Err(error) => return Err(error),
            }
        }
        let doubtful = doubtful.into_values().map(|target| (resource.clone(), target.clone())).collect();
        Ok(Seen { found, doubtful })
    }
}

/// What lists have shown of one kind.
#[derive(Default)]
struct Seen {
    found: Vec<(ObjectRef, Value)>,
    /// What has to be read.
    doubtful: Vec<(Resource, ObjectRef)>,
}

/// Whether single objects may be read all the same: lists are forbidden or not served, one exceeds its bound, or one took so
/// long that the API server forgot where it was.
fn cannot_list(error: &Error) -> bool {
    matches!(error, Error::BadRequest { .. }) || matches!(error.code(), Some(403 | 404 | 405 | 410))
}
