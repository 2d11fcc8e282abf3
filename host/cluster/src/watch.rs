//! Watches: the state of a selection, and every change of it.
//!
//! A stream begins with [`WatchEvent::Synced`] when the first list is complete, never before: "not synchronised yet" is
//! silence or [`WatchEvent::Failed`], never an empty list. After an interruption that lost events the whole state comes
//! again as `Synced`. The stream has no end; dropping it ends the watch.
//!
//! Whoever keeps only a part of each object takes [`Cluster::observe`] instead: it gives the objects of a list one by
//! one, so that nobody holds all of them, and equal selections share one watch.

use std::sync::Arc;

use barbless_package::hook::{FieldRequirement, LabelOperator, LabelSelector};
use barbless_package::identity::Gvk;
use barbless_package::json::memory_of;
use futures::Stream;
use serde_json::Value;

use crate::Cluster;
use crate::bounded_list::ListBound;
use crate::discovery::Resource;

mod changed;
mod memory;
mod namespaces;
mod object;
mod resume;
mod shared;
mod stream;
mod timeouts;

pub(crate) use changed::ChangedObjects;
pub(crate) use memory::WatchMemory;
pub(crate) use shared::Hubs;
pub(crate) use timeouts::WatchTimeouts;

use object::WatchedObject;
use stream::Watch;

/// A selection of objects.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct WatchSpec {
    /// Kind of the objects.
    pub gvk: Gvk,
    /// Their namespace; absent selects all namespaces, and is right for cluster-scoped kinds.
    pub namespace: Option<String>,
    /// Names; empty selects all.
    pub names: Vec<String>,
    /// Labels that must hold.
    pub labels: Option<LabelSelector>,
    /// Fields that must match.
    pub fields: Vec<FieldRequirement>,
}

impl WatchSpec {
    /// All objects of a kind in a namespace.
    #[must_use]
    pub fn all(gvk: Gvk, namespace: Option<String>) -> Self {
        Self { gvk, namespace, names: Vec::new(), labels: None, fields: Vec::new() }
    }
}

/// What a watch tells. Objects are without `metadata.managedFields`.
#[derive(Debug, Clone, PartialEq)]
pub enum WatchEvent {
    /// The whole selection, after the first list and after each relist. What is not in it is not there.
    Synced(Vec<Arc<Value>>),
    /// An object appeared in the selection or changed.
    Applied(Arc<Value>),
    /// An object left the selection; its last state.
    Deleted(Arc<Value>),
    /// The watch is interrupted. It goes on by itself after a pause.
    Failed {
        /// Stable reason, for example `KindNotServed`.
        reason: String,
        /// What happened.
        message: String,
    },
}

/// What is seen of a selection. Objects are without `metadata.managedFields`.
#[derive(Debug, Clone, PartialEq)]
pub enum Observation {
    /// A list begins. One that has not ended comes to nothing.
    ListBegins,
    /// An object of the list.
    Listed(Arc<Value>),
    /// The list is complete: what was not in it is not there.
    ListEnds,
    /// An object appeared in the selection or changed.
    Applied(Arc<Value>),
    /// An object left the selection; its last state.
    Deleted(Arc<Value>),
    /// The watch is interrupted. It goes on by itself after a pause.
    Failed {
        /// Stable reason, for example `KindNotServed`.
        reason: String,
        /// What happened.
        message: String,
    },
}

impl Cluster {
    /// The client of watches.
    pub(crate) fn watch_client(&self) -> &kube::Client {
        self.inner.watches.get_or_init(|| timeouts::patient(self.inner.plain.clone(), self.inner.patience))
    }

    /// Watches a selection.
    pub fn watch(&self, spec: WatchSpec) -> impl Stream<Item = WatchEvent> + Send + 'static + use<> {
        let bound = ListBound::default_for(spec.namespace.as_deref());
        futures::stream::unfold(Watch::new(self.clone(), spec), move |mut watch| async move {
            Some((next_event(&mut watch, bound).await, watch))
        })
    }

    /// Watches a selection with a connection of its own, whoever else watches the same.
    pub fn observe_alone(&self, spec: WatchSpec) -> impl Stream<Item = Observation> + Send + 'static + use<> {
        futures::stream::unfold(
            Watch::new(self.clone(), spec),
            |mut watch| async move { Some((watch.next().await, watch)) },
        )
    }
}

/// Collects a list within the bound. A watcher that fails in the middle of a list starts it again.
async fn next_event(watch: &mut Watch, bound: ListBound<'_>) -> WatchEvent {
    let mut list = Vec::new();
    let mut budget = bound.budget();
    loop {
        let mut seen = watch.next().await;
        if let Observation::Listed(object) = &seen
            && let Err(exceeded) = budget.spend(memory_of(object))
        {
            seen = watch.refuse(&format!("the list is too large: {exceeded}; delete the largest objects"));
        }
        match seen {
            Observation::ListBegins => {
                list.clear();
                budget = bound.budget();
            }
            Observation::Listed(object) => list.push(object),
            Observation::ListEnds => return WatchEvent::Synced(list),
            Observation::Applied(object) => return WatchEvent::Applied(object),
            Observation::Deleted(object) => return WatchEvent::Deleted(object),
            Observation::Failed { reason, message } => return WatchEvent::Failed { reason, message },
        }
    }
}

/// The selector of the fields; one name is the server's work, several are ours.
pub(crate) fn field_selector(spec: &WatchSpec) -> String {
    let mut terms: Vec<String> = Vec::new();
    if let [name] = spec.names.as_slice() {
        terms.push(format!("metadata.name={}", escaped(name)));
    }
    for FieldRequirement { field, equals, value } in &spec.fields {
        terms.push(format!("{field}{}{}", if *equals { "=" } else { "!=" }, escaped(value)));
    }
    terms.join(",")
}

/// Escapes a value of a field selector.
fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\").replace(',', "\\,").replace('=', "\\=")
}

/// Writes a label selector as the API reads it.
#[must_use]
pub(crate) fn label_selector(selector: &LabelSelector) -> String {
    let equal = selector.match_labels.iter().map(|(key, value)| format!("{key}={value}"));
    let further = selector.match_expressions.iter().map(|requirement| {
        let (key, values) = (&requirement.key, requirement.values.join(","));
        match requirement.operator {
            LabelOperator::In => format!("{key} in ({values})"),
            LabelOperator::NotIn => format!("{key} notin ({values})"),
            LabelOperator::Exists => key.clone(),
            LabelOperator::DoesNotExist => format!("!{key}"),
        }
    });
    equal.chain(further).collect::<Vec<_>>().join(",")
}

/// The object as JSON, if it is one of those asked for.
fn selected(spec: &WatchSpec, resource: &Resource, object: WatchedObject) -> Option<Arc<Value>> {
    let mut fields = object.fields;
    let name = &fields.entry("metadata").or_insert_with(|| Value::Object(serde_json::Map::new()))["name"];
    if spec.names.len() > 1 && !spec.names.iter().any(|wanted| name == wanted) {
        return None;
    }
    // Items of a list do not say what they are.
    fields.insert("apiVersion".to_owned(), resource.api.api_version.clone().into());
    fields.insert("kind".to_owned(), resource.api.kind.clone().into());
    Some(Arc::new(fields.into()))
}
