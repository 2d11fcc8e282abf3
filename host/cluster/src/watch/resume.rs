//! Watches one object from a state that is already known, which saves the list.

use std::sync::Arc;

use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use kube::api::{Api, WatchEvent as ApiEvent, WatchParams};
use serde_json::Value;

use super::memory::WatchMeter;
use super::object::WatchedObject;
use super::{WatchEvent, WatchSpec, field_selector, label_selector, selected};
use crate::Cluster;
use crate::request::metadata;

impl Cluster {
    /// As [`Self::watch`], for a selection that has only `known`. After any interruption, such as an expired `resourceVersion`,
    /// it continues with a list.
    pub(crate) fn watch_from(&self, spec: WatchSpec, known: Value) -> BoxStream<'static, WatchEvent> {
        let listing = self.watch(spec.clone());
        let Some(version) = metadata(&known, "resourceVersion").map(str::to_owned) else { return listing.boxed() };
        let changes = stream::once(changes_after(self.clone(), spec, version)).flat_map(stream::iter).flatten();
        stream::iter([WatchEvent::Synced(vec![Arc::new(known)])]).chain(changes).chain(listing).boxed()
    }
}

/// The stream ends at the first error.
async fn changes_after(cluster: Cluster, spec: WatchSpec, version: String) -> Option<BoxStream<'static, WatchEvent>> {
    let resource = cluster.resolve(&spec.gvk).await.ok()?;
    let client = cluster.watch_client().clone();
    let api: Api<WatchedObject> = match &spec.namespace {
        Some(namespace) => Api::namespaced_with(client, namespace, &resource.api),
        None => Api::all_with(client, &resource.api),
    };
    let mut parameters = WatchParams::default().fields(&field_selector(&spec)).disable_bookmarks();
    if let Some(labels) = &spec.labels {
        parameters = parameters.labels(&label_selector(labels));
    }
    let meter = WatchMeter::new(cluster.inner.watch_memory.reservation(spec.namespace.as_deref()));
    let events = meter.scope(api.watch(&parameters, &version)).await.ok()?;
    let changes = events.map(move |event| match event.ok()? {
        ApiEvent::Added(object) | ApiEvent::Modified(object) => {
            selected(&spec, &resource, object).map(WatchEvent::Applied)
        }
        ApiEvent::Deleted(object) => selected(&spec, &resource, object).map(WatchEvent::Deleted),
        ApiEvent::Bookmark(_) | ApiEvent::Error(_) => None,
    });
    Some(changes.take_while(|it| std::future::ready(it.is_some())).filter_map(std::future::ready).boxed())
}
