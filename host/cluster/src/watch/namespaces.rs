//! Objects in the namespaces that have certain labels: two watches, however many namespaces there are.
//!
//! The objects are not listed before the namespaces are. When a namespace that has objects begins or ceases to match, they
//! are listed anew, so nobody keeps objects for the case that they come to matter.

use std::collections::BTreeSet;

use barbless_package::hook::LabelSelector;
use barbless_package::identity::Gvk;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _};
use serde_json::Value;
use tokio::time::{Instant, sleep_until};

use super::{Observation, WatchEvent, WatchSpec};
use crate::Cluster;
use crate::limits::{NAMESPACES_GATHER, NAMESPACES_REMEMBERED};
use crate::request::metadata;

impl Cluster {
    /// Watches a selection in the namespaces that have these labels, and one of these names if there are any.
    pub fn observe_in_namespaces(
        &self,
        spec: WatchSpec,
        names: &[String],
        labels: &LabelSelector,
    ) -> impl Stream<Item = Observation> + Send + 'static + use<> {
        let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Namespace".to_owned() };
        let namespaces = WatchSpec { names: names.to_vec(), labels: Some(labels.clone()), ..WatchSpec::all(gvk, None) };
        let both = Both {
            namespaces: self.watch(namespaces).boxed(),
            objects: self.observe_alone(spec.clone()).boxed(),
            cluster: self.clone(),
            spec,
            matching: None,
            occupied: BTreeSet::new(),
            is_listing: true,
            relist_at: None,
        };
        futures::stream::unfold(both, |mut both| async move { Some((both.next().await?, both)) })
    }
}

struct Both {
    cluster: Cluster,
    spec: WatchSpec,
    namespaces: BoxStream<'static, WatchEvent>,
    objects: BoxStream<'static, Observation>,
    /// Nothing before the first list of namespaces.
    matching: Option<BTreeSet<String>>,
    /// Namespaces in which an object was seen since the last list began, whether they match or not.
    occupied: BTreeSet<String>,
    /// A list is never cut off for a newer one: among namespaces that keep changing none would end.
    is_listing: bool,
    relist_at: Option<Instant>,
}

impl Both {
    async fn next(&mut self) -> Option<Observation> {
        loop {
            let due = self.relist_at.filter(|_| !self.is_listing);
            let seen = tokio::select! {
                event = self.namespaces.next() => self.take_namespace(event?),
                seen = self.objects.next(), if self.matching.is_some() => self.take_object(seen?),
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                    self.objects = self.cluster.observe_alone(self.spec.clone()).boxed();
                    self.is_listing = true;
                    None
                }
            };
            if seen.is_some() {
                return seen;
            }
        }
    }

    fn take_namespace(&mut self, event: WatchEvent) -> Option<Observation> {
        let name = |namespace: &Value| metadata(namespace, "name").unwrap_or_default().to_owned();
        let matters = match event {
            WatchEvent::Synced(namespaces) => {
                let now: BTreeSet<String> = namespaces.iter().map(|it| name(it)).collect();
                let before = self.matching.take().unwrap_or_default();
                before.symmetric_difference(self.matching.insert(now)).any(|it| self.occupied.contains(it))
            }
            WatchEvent::Applied(it) => self.matching.as_mut()?.insert(name(&it)) && self.occupied.contains(&name(&it)),
            WatchEvent::Deleted(it) => self.matching.as_mut()?.remove(&name(&it)) && self.occupied.contains(&name(&it)),
            WatchEvent::Failed { reason, message } => {
                return Some(Observation::Failed { reason, message: format!("watch of namespaces: {message}") });
            }
        };
        if matters {
            self.relist_at.get_or_insert_with(|| Instant::now() + NAMESPACES_GATHER);
        }
        None
    }

    fn take_object(&mut self, seen: Observation) -> Option<Observation> {
        match &seen {
            Observation::ListBegins => {
                (self.is_listing, self.relist_at) = (true, None);
                self.occupied.clear();
            }
            Observation::ListEnds => self.is_listing = false,
            Observation::Listed(object) | Observation::Applied(object) => {
                let namespace = metadata(object, "namespace").unwrap_or_default();
                // Namespaces come and go; a list forgets those that are gone.
                if self.occupied.insert(namespace.to_owned())
                    && !self.is_listing
                    && self.occupied.len().is_multiple_of(NAMESPACES_REMEMBERED)
                {
                    self.relist_at.get_or_insert_with(Instant::now);
                }
                if !self.matching.as_ref()?.contains(namespace) {
                    return None;
                }
            }
            // The deletion of an object that nobody knows changes nothing.
            Observation::Deleted(_) | Observation::Failed { .. } => {}
        }
        Some(seen)
    }
}
