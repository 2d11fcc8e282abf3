//! What the hooks of a preview would have written. A dry run stores nothing, so later reads get these objects in place of the
//! live ones, and later writes start from them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_package::attachment::selector::parse_selector;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::json::SelectorMatch;
use barbless_package::patch_collector::{Action, Operation, OperationResult, Subresource};
use futures::StreamExt as _;
use futures::stream::BoxStream;
use serde_json::Value;

use crate::request::metadata;
use crate::watch::{field_selector, label_selector};
use crate::{Cluster, ForeseenOperation, Observation, WatchSpec};

mod release;
#[cfg(test)]
mod tests;
mod writes;

pub use release::ReplacedPredictions;
pub(crate) use writes::scale_of;

/// The objects that hooks would have written or deleted. A clone shares them.
#[derive(Clone, Default)]
pub struct PredictedWrites(Arc<Mutex<BTreeMap<ObjectRef, Prediction>>>);

/// The state of one object after the operations so far.
#[derive(Clone)]
pub(crate) enum Prediction {
    /// The API server does not have it, or has an earlier object of its name.
    Created(Value),
    /// The API server has an earlier state of it.
    Changed(Value),
    Deleted,
}

impl Prediction {
    pub(crate) fn into_object(self) -> Option<Value> {
        match self {
            Self::Created(object) | Self::Changed(object) => Some(object),
            Self::Deleted => None,
        }
    }
}

/// What a list asks for.
pub(crate) struct ListQuery<'a> {
    pub(crate) gvk: &'a Gvk,
    pub(crate) namespace: Option<&'a str>,
    pub(crate) labels: &'a str,
    pub(crate) fields: &'a str,
}

impl ListQuery<'_> {
    fn selects(&self, target: &ObjectRef, object: &Value) -> bool {
        let labels = parse_selector(self.labels).map(|it| it.evaluate(&object["metadata"]["labels"]));
        target.gvk == *self.gvk
            && self.namespace.is_none_or(|it| it == target.namespace)
            && labels == Some(SelectorMatch::Yes)
            && matches_fields(self.fields, object)
    }
}

/// Evaluates a [field selector](https://kubernetes.io/docs/concepts/overview/working-with-objects/field-selectors/).
fn matches_fields(selector: &str, object: &Value) -> bool {
    let mut is_escaped = false;
    let terms = selector.split(|c| {
        let is_separator = c == ',' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        is_separator
    });
    terms.filter_map(|term| term.split_once('=')).all(|(field, wanted)| {
        let wanted = wanted.strip_prefix('=').unwrap_or(wanted);
        let wanted = wanted.replace("\\,", ",").replace("\\=", "=").replace("\\\\", "\\");
        let found = match field.trim_end_matches('!').trim().split('.').fold(object, |node, key| &node[key]) {
            Value::String(text) => text.clone(),
            Value::Null => String::new(),
            other => other.to_string(),
        };
        (found == wanted) != field.ends_with('!')
    })
}

impl PredictedWrites {
    /// A copy that later writes do not change.
    #[must_use]
    pub fn checkpoint(&self) -> Self {
        Self(Arc::new(Mutex::new(self.lock().clone())))
    }

    /// Forgets the writes since a checkpoint.
    pub fn restore(&self, checkpoint: &Self) {
        let earlier = checkpoint.lock().clone();
        *self.lock() = earlier;
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ObjectRef, Prediction>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether an object of this kind would have been written or deleted.
    #[must_use]
    pub fn has_kind(&self, gvk: &Gvk) -> bool {
        self.lock().keys().any(|it| it.gvk == *gvk)
    }

    /// Whether the listed object of a kind is replaced by a prediction.
    pub(crate) fn replaces(&self, gvk: &Gvk, listed: &Value) -> bool {
        let text = |field| metadata(listed, field).unwrap_or_default().to_owned();
        self.lock().contains_key(&ObjectRef { gvk: gvk.clone(), namespace: text("namespace"), name: text("name") })
    }

    /// The predicted objects that a list would have.
    pub(crate) fn selected(&self, query: &ListQuery<'_>) -> Vec<Value> {
        let all = self.lock();
        let selected = all.iter().filter_map(|(target, prediction)| match prediction {
            Prediction::Created(object) | Prediction::Changed(object) => {
                query.selects(target, object).then(|| object.clone())
            }
            Prediction::Deleted => None,
        });
        selected.collect()
    }

    /// Makes the first list of a watch what it would be after the writes.
    pub fn over_list<'a>(&self, spec: &WatchSpec, seen: BoxStream<'a, Observation>) -> BoxStream<'a, Observation> {
        let labels = spec.labels.as_ref().map(label_selector).unwrap_or_default();
        let fields = field_selector(spec);
        let query =
            ListQuery { gvk: &spec.gvk, namespace: spec.namespace.as_deref(), labels: &labels, fields: &fields };
        let mut predicted = self.selected(&query);
        predicted.retain(|it| spec.names.is_empty() || spec.names.iter().any(|name| it["metadata"]["name"] == *name));
        for metadata in predicted.iter_mut().filter_map(|it| it["metadata"].as_object_mut()) {
            metadata.remove("managedFields");
        }
        let predicted = Vec::from_iter(predicted.into_iter().map(|it| Observation::Listed(Arc::new(it))));
        let writes = self.clone();
        let gvk = spec.gvk.clone();
        let changed = seen.flat_map(move |observation| {
            futures::stream::iter(match observation {
                Observation::Listed(object) if writes.replaces(&gvk, &object) => Vec::new(),
                Observation::ListEnds => predicted.iter().cloned().chain([Observation::ListEnds]).collect(),
                other => vec![other],
            })
        });
        changed.boxed()
    }
}

/// It shows no object: a Secret may be among them.
impl std::fmt::Debug for PredictedWrites {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PredictedWrites").finish_non_exhaustive()
    }
}

impl Cluster {
    /// The same connection, on which reads and dry runs see these writes, and each foreseen operation adds to them.
    /// Its client must be [`harmless`](crate::harmless).
    #[must_use]
    pub fn for_prediction(&self, writes: &PredictedWrites) -> Self {
        Self { predicted: Some(writes.clone()), ..self.clone() }
    }

    /// See [`Self::for_prediction`].
    #[must_use]
    pub fn predicted_writes(&self) -> Option<&PredictedWrites> {
        self.predicted.as_ref()
    }
}

impl Cluster {
    /// A connection on which one write is tried over the same predictions.
    pub(crate) fn for_trial(&self) -> Self {
        Self { predicted: self.predicted.clone(), ..Self::new(crate::harmless(self.client().clone())) }
    }

    pub(crate) fn prediction(&self, target: &ObjectRef) -> Option<Prediction> {
        self.predicted.as_ref()?.lock().get(target).cloned()
    }

    pub(crate) fn predicts_namespace(&self, name: &str) -> bool {
        let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Namespace".to_owned() };
        let namespace = ObjectRef { gvk, namespace: String::new(), name: name.to_owned() };
        matches!(self.prediction(&namespace), Some(Prediction::Created(_)))
    }

    /// Keeps the result of an operation whose target has its namespace.
    pub(crate) async fn predict(&self, operation: &Operation, foreseen: &ForeseenOperation) {
        let Some(writes) = &self.predicted else { return };
        let target = &operation.target;
        if matches!(foreseen.result, OperationResult::Failed { .. }) {
            return;
        }
        if matches!(operation.action, Action::Delete { .. }) && foreseen.before.is_some() {
            writes.lock().insert(target.clone(), Prediction::Deleted);
            return;
        }
        let Some(mut object) = foreseen.after.clone() else { return };
        if let Some(subresource) = operation.subresource {
            let Ok(Some(mut whole)) = Box::pin(self.get(target)).await else { return };
            if subresource == Subresource::Scale {
                whole["spec"]["replicas"] = object["spec"]["replicas"].as_i64().unwrap_or_default().into();
            } else {
                whole["status"] = object["status"].take();
            }
            object = whole;
        }
        // The next dry run is checked against the version that the API server has.
        if let Some(version) = foreseen.before.as_ref().and_then(|it| metadata(it, "resourceVersion")) {
            object["metadata"]["resourceVersion"] = version.into();
        }
        let is_created = foreseen.before.is_none() || matches!(self.prediction(target), Some(Prediction::Created(_)));
        let prediction = if is_created { Prediction::Created(object) } else { Prediction::Changed(object) };
        writes.lock().insert(target.clone(), prediction);
    }
}
