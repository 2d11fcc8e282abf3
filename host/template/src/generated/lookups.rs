//! What `lookup` returns during the evaluations of one render.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::{
    ReleaseState,
    fields::{Field, Fields, ObjectId, items},
};
use crate::{Lookup, Rendered};

/// The objects and keys that a render looked up before it created them. A repetition of the render must not find them either.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LookupMask {
    objects: BTreeSet<ObjectId>,
    keys: BTreeSet<Field>,
}

impl LookupMask {
    /// The mask of a first installation, which found none of its objects.
    pub fn of_install(objects: &[Json], namespace: &str) -> Self {
        Self { objects: objects.iter().map(|it| ObjectId::of(it, namespace)).collect(), keys: BTreeSet::new() }
    }
}

/// API version, kind, namespace and name.
type Query = [String; 4];

/// Asks the cluster once for each query.
pub(super) struct CachedLookup<'a> {
    inner: &'a dyn Lookup,
    namespace: &'a str,
    answers: RefCell<BTreeMap<Query, Result<Json, String>>>,
}

impl<'a> CachedLookup<'a> {
    pub(super) fn new(inner: &'a dyn Lookup, namespace: &'a str) -> Self {
        Self { inner, namespace, answers: RefCell::default() }
    }

    fn get(&self, query: &Query) -> Result<Json, String> {
        let ask = || self.inner.lookup(&query[0], &query[1], &query[2], &query[3]);
        self.answers.borrow_mut().entry(query.clone()).or_insert_with(ask).clone()
    }

    fn covers(&self, [_, kind, namespace, name]: &Query, id: &ObjectId) -> bool {
        let in_namespace = match id.namespace.as_str() {
            // Cluster-scoped objects have no namespace either.
            "" => namespace == self.namespace || (namespace.is_empty() && !id.holds_data()),
            other => namespace == other,
        };
        *kind == id.kind && in_namespace && (name.is_empty() || *name == id.name)
    }

    /// The fields of an object, empty if it is absent. Nothing if the templates did not ask for it.
    fn seen(&self, id: &ObjectId, adjust: impl Fn(&Query, Json) -> Json) -> Option<Fields> {
        let answers = self.answers.borrow();
        let (query, answer) = answers.iter().find(|(query, _)| self.covers(query, id))?;
        let answer = adjust(query, answer.clone().ok()?);
        Some(Fields::of(items(&answer).iter().filter(|it| ObjectId::of(it, self.namespace) == *id), self.namespace))
    }

    /// Whether the templates looked for this entry of a Secret or ConfigMap in vain.
    pub(super) fn missed(&self, field: &Field) -> bool {
        field.data_key().is_some() && self.seen(&field.object, |_, answer| answer).is_some_and(|seen| !seen.has(field))
    }

    pub(super) fn found(&self, field: &Field) -> Option<String> {
        self.seen(&field.object, |_, answer| answer)?.0.remove(field)
    }
}

/// The cluster with the objects that a suspension removed, and without those of a mask.
pub(super) struct MaskedLookup<'a> {
    cluster: &'a CachedLookup<'a>,
    state: &'a ReleaseState,
    mask: &'a LookupMask,
}

impl<'a> MaskedLookup<'a> {
    pub(super) fn new(cluster: &'a CachedLookup<'a>, state: &'a ReleaseState, mask: &'a LookupMask) -> Self {
        Self { cluster, state, mask }
    }

    fn id(&self, object: &Json) -> ObjectId {
        ObjectId::of(object, self.cluster.namespace)
    }

    fn adjust(&self, query: &Query, mut answer: Json) -> Json {
        if self.state.suspended.is_empty() && *self.mask == LookupMask::default() {
            return answer;
        }
        let mut objects: Vec<Json> = items(&answer).iter().filter(|it| it["metadata"].is_object()).cloned().collect();
        for saved in &self.state.suspended {
            let id = self.id(saved);
            if id.holds_data() && self.cluster.covers(query, &id) && objects.iter().all(|it| self.id(it) != id) {
                objects.push(as_served(saved.clone()));
            }
        }
        objects.retain_mut(|object| self.apply_mask(object));
        if !query[3].is_empty() {
            return objects.pop().unwrap_or_else(|| json!({}));
        }
        if let Some(items) = answer.get_mut("items") {
            *items = objects.into();
        }
        answer
    }

    /// Removes masked keys, and returns whether the object is visible. Data that somebody edited is never masked.
    fn apply_mask(&self, object: &mut Json) -> bool {
        let (id, namespace) = (self.id(object), self.cluster.namespace);
        let keys: Vec<_> = self.mask.keys.iter().filter(|it| it.object == id).filter_map(Field::data_key).collect();
        if keys.is_empty() && !self.mask.objects.contains(&id) {
            return true;
        }
        let live = Fields::of([&*object], namespace);
        if let Some(deployed) = self.state.deployed.iter().find(|it| self.id(it) == id)
            && Fields::of([deployed], namespace).changed(&live).any(|field| field.data_key().is_some())
        {
            return true;
        }
        if let Some(Json::Object(data)) = object.get_mut("data") {
            data.retain(|key, _| !keys.contains(&key.as_str()));
        }
        !self.mask.objects.contains(&id)
    }

    /// What the output has and `lookup` did not find.
    pub(super) fn mask_for(&self, rendered: &Rendered) -> LookupMask {
        let mut mask = LookupMask::default();
        for object in rendered.manifests.iter().flat_map(|manifest| items(&manifest.object)) {
            let id = self.id(object);
            let Some(seen) = self.cluster.seen(&id, |query, answer| self.adjust(query, answer)) else { continue };
            if seen.0.is_empty() {
                mask.objects.insert(id);
            } else {
                let fields = Fields::of([object], self.cluster.namespace).0.into_keys();
                mask.keys.extend(fields.filter(|field| field.data_key().is_some() && !seen.has(field)));
            }
        }
        mask
    }
}

impl Lookup for MaskedLookup<'_> {
    fn check_api_version(&self, name: &str) -> Result<(), String> {
        self.cluster.inner.check_api_version(name)
    }

    fn reserve_memory(&self, total_bytes: u64) -> bool {
        self.cluster.inner.reserve_memory(total_bytes)
    }

    fn lookup(&self, api_version: &str, kind: &str, namespace: &str, name: &str) -> Result<Json, String> {
        let query = [api_version, kind, namespace, name].map(str::to_owned);
        Ok(self.adjust(&query, self.cluster.get(&query)?))
    }
}

/// Moves `stringData` into `data`, as the API server does.
pub(super) fn as_served(mut object: Json) -> Json {
    if let Some(Json::Object(strings)) = object.as_object_mut().and_then(|it| it.remove("stringData")) {
        let mut data = object["data"].as_object().cloned().unwrap_or_default();
        data.extend(
            strings.into_iter().map(|(key, text)| (key, STANDARD.encode(text.as_str().unwrap_or_default()).into())),
        );
        object["data"] = data.into();
    }
    object
}
