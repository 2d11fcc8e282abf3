//! Requests on single objects, as JSON.
//!
//! Objects stay `serde_json::Value`: a typed object would drop what it does not know. Names are checked here, once,
//! because they become part of a URL.

use std::collections::BTreeSet;

use barbless_package::grant::Scope;
use barbless_package::grant::bad_name;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::patch_collector::Propagation;
use barbless_package::run::external::Selectors;
use kube::api::{
    DeleteParams, GetParams, ListParams, Patch, PatchParams, PostParams, Preconditions, PropagationPolicy,
};
use serde_json::Value;

use crate::Cluster;
use crate::bounded_list::{ListBound, PageReader};
use crate::discovery::Resource;
use crate::error::Error;
use crate::limits::{LISTS_ANEW, PAGE, PAGES_MAX, REQUEST_WAIT};
use crate::predicted::{ListQuery, Prediction, scale_of};
use crate::retry::MaybeApplied;
use crate::write_recovery;

type BuiltRequest = Result<http::Request<Vec<u8>>, kube::core::request::Error>;

/// Which collection a request goes to, and what it is called in messages.
pub(crate) struct Target<'a> {
    pub(crate) resource: &'a Resource,
    pub(crate) object: &'a ObjectRef,
}

impl Target<'_> {
    /// Why the object must not be written or deleted, if it was judged as one of a namespace and is in none.
    pub(crate) fn misplaced(&self) -> Option<&'static str> {
        (self.resource.scope == Scope::Cluster && !self.object.namespace.is_empty())
            .then_some("the kind is cluster-scoped, but the object names a namespace")
    }

    /// The request builder of the collection, for a request that changes something.
    fn writes(&self, action: &'static str) -> Result<kube::core::Request, Error> {
        match self.misplaced() {
            Some(why) => Err(Error::BadRequest { action, object: self.object.to_string(), why: why.to_owned() }),
            None => self.requests(action),
        }
    }

    /// The request builder of the collection.
    pub(crate) fn requests(&self, action: &'static str) -> Result<kube::core::Request, Error> {
        let ObjectRef { namespace, name, .. } = self.object;
        let odd_name = bad_name(&self.object.gvk, name).map(|_| name);
        for part in [namespace].into_iter().chain(odd_name) {
            check_segment(part).map_err(|why| Error::BadRequest {
                action,
                object: self.object.to_string(),
                why: why.to_owned(),
            })?;
        }
        Ok(kube::core::Request::new(self.resource.path((!namespace.is_empty()).then_some(namespace))))
    }
}

/// Refuses what would lead a URL to another object.
pub(crate) fn check_segment(part: &str) -> Result<(), &'static str> {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | ':' | '@' | '+' | '=');
    if part == "." || part == ".." || part.len() > 253 || !part.chars().all(plain) {
        return Err("the name contains invalid characters");
    }
    Ok(())
}

/// Waits for the answer to a request, and not for ever.
pub(crate) async fn answered<T>(
    action: &'static str,
    object: impl std::fmt::Display,
    answer: impl Future<Output = Result<T, kube::Error>>,
) -> Result<T, Error> {
    match tokio::time::timeout(REQUEST_WAIT, answer).await {
        Ok(answer) => answer.map_err(|error| Error::of(action, object, error)),
        Err(_) => Err(Error::TimedOut { action, object: object.to_string(), waited: REQUEST_WAIT }),
    }
}

impl Cluster {
    async fn send(&self, action: &'static str, object: &ObjectRef, request: BuiltRequest) -> Result<Value, Error> {
        self.send_within(action, object, request, ListBound::NONE).await
    }

    async fn send_within(
        &self,
        action: &'static str,
        object: &ObjectRef,
        request: BuiltRequest,
        bound: ListBound<'_>,
    ) -> Result<Value, Error> {
        let mut request = request.map_err(|error| Error::BadRequest {
            action,
            object: object.to_string(),
            why: crate::error::chain(&error),
        })?;
        let doubt = MaybeApplied::default();
        request.extensions_mut().insert(doubt.clone());
        request.extensions_mut().insert(self.warnings.clone());
        let answer = answered(action, object, self.client().request_text(request)).await;
        let text = answer.map_err(|error| error.doubted(doubt.is_set()))?;
        bound.budget().parse_stored_object(&text).map_err(|error| bound.error(action, object, error))
    }

    fn body(action: &'static str, object: &ObjectRef, value: &Value) -> Result<Vec<u8>, Error> {
        serde_json::to_vec(value).map_err(|error| Error::BadRequest {
            action,
            object: object.to_string(),
            why: error.to_string(),
        })
    }

    /// Reads an object; nothing if there is none.
    pub(crate) async fn get_in(&self, target: &Target<'_>) -> Result<Option<Value>, Error> {
        self.get_in_within(target, ListBound::NONE).await
    }

    /// [`Self::get_in`] for a package, which may choose an object that is costly to parse.
    pub(crate) async fn get_in_within(
        &self,
        target: &Target<'_>,
        bound: ListBound<'_>,
    ) -> Result<Option<Value>, Error> {
        const ACTION: &str = "get";
        if let Some(prediction) = self.prediction(target.object) {
            return Ok(prediction.into_object());
        }
        let request = target.requests(ACTION)?.get(&target.object.name, &GetParams::default());
        match self.send_within(ACTION, target.object, request, bound).await {
            Ok(object) => Ok(Some(object)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads an object; nothing if there is none.
    ///
    /// # Errors
    /// If its kind is not served, or the API server refuses or does not answer.
    pub async fn get(&self, object: &ObjectRef) -> Result<Option<Value>, Error> {
        let resource = self.resolve(&object.gvk).await?;
        self.get_in(&Target { resource: &resource, object }).await
    }

    /// [`Self::get`] for a package.
    ///
    /// # Errors
    /// The same, and if the object exceeds the bound.
    pub async fn get_within(&self, object: &ObjectRef, bound: Option<ListBound<'_>>) -> Result<Option<Value>, Error> {
        let resource = self.resolve(&object.gvk).await?;
        self.get_in_within(&Target { resource: &resource, object }, bound.unwrap_or(ListBound::NONE)).await
    }

    /// Lists objects of a kind, all pages of it, without `metadata.managedFields`.
    ///
    /// # Errors
    /// If the kind is not served, or the API server refuses or does not answer.
    pub async fn list(&self, gvk: &Gvk, namespace: Option<&str>, labels: &str) -> Result<Vec<Value>, Error> {
        let resource = self.resolve(gvk).await?;
        self.list_in(&resource, namespace, labels, false).await
    }

    /// Lists the objects that match two selectors, if there are at most 10,000.
    ///
    /// # Errors
    /// As [`Self::list`], and if there are more.
    pub async fn list_selected(
        &self,
        gvk: &Gvk,
        namespace: Option<&str>,
        selectors: &Selectors,
    ) -> Result<Vec<Value>, Error> {
        self.list_within(gvk, namespace, selectors, None).await
    }

    /// [`Self::list_selected`] for a package, which may choose objects that are costly to parse.
    ///
    /// # Errors
    /// The same, and if the objects exceed the bound.
    pub async fn list_within(
        &self,
        gvk: &Gvk,
        namespace: Option<&str>,
        Selectors { labels, fields }: &Selectors,
        bound: Option<ListBound<'_>>,
    ) -> Result<Vec<Value>, Error> {
        let resource = self.resolve(gvk).await?;
        let selection =
            Selection { labels, metadata_only: false, managed_fields: false, only: None, page: PAGE, pages: 20 };
        let bound = bound.unwrap_or_else(|| ListBound::default_for(namespace));
        let listed = self.list_by_fields(&resource, namespace, &selection, fields, bound).await?;
        let why = "there are too many objects; use a selector".to_owned();
        let too_many = Error::BadRequest { action: "list", object: collection(&resource, namespace), why };
        if listed.whole { Ok(listed.objects) } else { Err(too_many) }
    }

    /// [`Self::list`] for a package, which may choose objects that are costly to parse.
    ///
    /// # Errors
    /// The same, and if the objects exceed the bound.
    pub async fn list_all_within(
        &self,
        gvk: &Gvk,
        namespace: Option<&str>,
        bound: ListBound<'_>,
    ) -> Result<Vec<Value>, Error> {
        let resource = self.resolve(gvk).await?;
        self.list_by_fields(&resource, namespace, &Selection::all("", false), "", bound)
            .await?
            .whole(&resource, namespace)
    }

    pub(crate) async fn list_in(
        &self,
        resource: &Resource,
        namespace: Option<&str>,
        labels: &str,
        metadata_only: bool,
    ) -> Result<Vec<Value>, Error> {
        self.list_some(resource, namespace, &Selection::all(labels, metadata_only)).await?.whole(resource, namespace)
    }

    /// Lists objects of a kind, up to a number of pages.
    pub(crate) async fn list_some(
        &self,
        resource: &Resource,
        namespace: Option<&str>,
        selection: &Selection<'_>,
    ) -> Result<Listed, Error> {
        self.list_by_fields(resource, namespace, selection, "", ListBound::default_for(namespace)).await
    }

    pub(crate) async fn list_by_fields(
        &self,
        resource: &Resource,
        namespace: Option<&str>,
        selection: &Selection<'_>,
        fields: &str,
        bound: ListBound<'_>,
    ) -> Result<Listed, Error> {
        const ACTION: &str = "list";
        let what = collection(resource, namespace);
        if let Err(why) = check_segment(namespace.unwrap_or_default()) {
            return Err(Error::BadRequest { action: ACTION, object: what, why: why.to_owned() });
        }
        let requests = kube::core::Request::new(resource.path(namespace));
        let mut params = ListParams::default().limit(selection.page);
        if !selection.labels.is_empty() {
            params = params.labels(selection.labels);
        }
        if !fields.is_empty() {
            params = params.fields(fields);
        }
        let first = params.clone();
        let mut listed = Listed { objects: Vec::new(), whole: false };
        let mut anew = 0;
        let mut page = 0;
        let mut reader = PageReader::new(bound, selection);
        while page < selection.pages {
            page += 1;
            let request = match selection.metadata_only {
                true => requests.list_metadata(&params),
                false => requests.list(&params),
            };
            let request = request.map_err(|error| Error::BadRequest {
                action: ACTION,
                object: what.clone(),
                why: crate::error::chain(&error),
            })?;
            let mut answer = match Box::pin(reader.read(self.client(), request, &what)).await {
                // It took so long that the API server no longer knows the state that the list was of.
                Err(error) if error.code() == Some(410) && page > 1 && anew < LISTS_ANEW => {
                    (page, anew, params) = (0, anew + 1, first.clone());
                    listed.objects.clear();
                    reader = PageReader::new(bound, selection);
                    continue;
                }
                answer => answer?,
            };
            if answer.get("items").is_none() && !answer["kind"].as_str().is_some_and(|kind| kind.ends_with("List")) {
                return Err(Error::Malformed { object: what, why: "the response is not a list".to_owned() });
            }
            let token = answer.pointer("/metadata/continue").and_then(Value::as_str).unwrap_or_default().to_owned();
            if let Some(Value::Array(items)) = answer.get_mut("items").map(Value::take) {
                listed.objects.extend(items.into_iter().map(|item| identified(item, resource, selection)));
            }
            if token.is_empty() {
                listed.whole = true;
                break;
            }
            params = params.continue_token(&token);
        }
        if let Some(writes) = &self.predicted {
            let api = &resource.api;
            let gvk = &Gvk { group: api.group.clone(), version: api.version.clone(), kind: api.kind.clone() };
            if writes.has_kind(gvk) {
                listed.objects.retain(|it| !writes.replaces(gvk, it));
                let predicted = writes.selected(&ListQuery { gvk, namespace, labels: selection.labels, fields });
                let kept = predicted.into_iter().filter(|it| selection.keeps(it));
                listed.objects.extend(kept.map(|item| identified(item, resource, selection)));
                let key = |it: &Value| ["namespace", "name"].map(|field| metadata(it, field).map(str::to_owned));
                listed.objects.sort_by_cached_key(key);
            }
        }
        Ok(listed)
    }

    /// Creates an object. One that exists because an attempt that was not answered has made it is the one that was asked
    /// for.
    pub(crate) async fn create_in(&self, target: &Target<'_>, manager: &str, object: &Value) -> Result<Value, Error> {
        const ACTION: &str = "create";
        if let Some(prediction) = self.prediction(target.object) {
            return self.create_predicted(target, prediction, manager, object).await;
        }
        let params = PostParams { dry_run: false, field_manager: Some(manager.to_owned()) };
        let request = target.writes(ACTION)?.create(&params, Self::body(ACTION, target.object, object)?);
        match self.send(ACTION, target.object, request).await {
            Err(error) if error.is_already_exists() && error.is_in_doubt() => {
                let live = self.get_in(target).await?;
                live.filter(|live| write_recovery::is_made_of(live, object, manager)).ok_or(error)
            }
            created => created,
        }
    }

    /// Replaces an object, or a subresource of it.
    pub(crate) async fn replace_in(
        &self,
        target: &Target<'_>,
        subresource: Option<&str>,
        manager: &str,
        object: &Value,
    ) -> Result<Value, Error> {
        const ACTION: &str = "update";
        if let Some(Prediction::Created(created)) = self.prediction(target.object) {
            return self.replace_created(target, created, subresource, manager, object).await;
        }
        let params = PostParams { dry_run: false, field_manager: Some(manager.to_owned()) };
        let requests = target.writes(ACTION)?;
        let body = Self::body(ACTION, target.object, object)?;
        let name = &target.object.name;
        let request = match subresource {
            None => requests.replace(name, &params, body),
            Some(subresource) => requests.replace_subresource(subresource, name, &params, body),
        };
        self.send(ACTION, target.object, request).await
    }

    /// Reads a subresource; nothing if there is none.
    pub(crate) async fn get_subresource_in(
        &self,
        target: &Target<'_>,
        subresource: &str,
    ) -> Result<Option<Value>, Error> {
        const ACTION: &str = "get";
        if let Some(prediction) = self.prediction(target.object).filter(|_| subresource == "scale") {
            return Ok(prediction.into_object().as_ref().map(scale_of));
        }
        let request = target.requests(ACTION)?.get_subresource(subresource, &target.object.name);
        match self.send(ACTION, target.object, request).await {
            Ok(object) => Ok(Some(object)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Applies an object, or a subresource of it, on the server side.
    pub(crate) async fn apply_in(
        &self,
        target: &Target<'_>,
        subresource: Option<&str>,
        manager: &str,
        force: bool,
        object: &Value,
    ) -> Result<Value, Error> {
        const ACTION: &str = "apply";
        if let Some(prediction) = self.prediction(target.object) {
            return self.apply_predicted(target, prediction, subresource, manager, force, object).await;
        }
        let params =
            PatchParams { dry_run: false, force, field_manager: Some(manager.to_owned()), field_validation: None };
        self.patch_with(ACTION, target, subresource, &params, &Patch::Apply(object)).await
    }

    /// What [`Self::apply_in`] would make of an object.
    pub(crate) async fn dry_apply_in(
        &self,
        target: &Target<'_>,
        manager: &str,
        force: bool,
        object: &Value,
    ) -> Result<Value, Error> {
        let params =
            PatchParams { dry_run: true, force, field_manager: Some(manager.to_owned()), field_validation: None };
        self.patch_with("apply", target, None, &params, &Patch::Apply(object)).await
    }

    /// Merges a patch into an object.
    pub(crate) async fn merge_in(&self, target: &Target<'_>, manager: &str, patch: &Value) -> Result<Value, Error> {
        let params = PatchParams { field_manager: Some(manager.to_owned()), ..PatchParams::default() };
        self.patch_with("patch", target, None, &params, &Patch::Merge(patch)).await
    }

    /// Carries out the operations of a JSON patch on an object, all or none.
    pub(crate) async fn json_patch_in(
        &self,
        target: &Target<'_>,
        manager: &str,
        operations: &Value,
    ) -> Result<Value, Error> {
        const ACTION: &str = "patch";
        let params = PatchParams { field_manager: Some(manager.to_owned()), ..PatchParams::default() };
        // The client has this kind of patch for operations of a type of its own only; the header is the difference.
        let request = target.writes(ACTION)?.patch(&target.object.name, &params, &Patch::Merge(operations));
        let request = request.map(|mut request| {
            let kind = http::HeaderValue::from_static("application/json-patch+json");
            request.headers_mut().insert(http::header::CONTENT_TYPE, kind);
            request
        });
        self.send(ACTION, target.object, request).await
    }

    async fn patch_with(
        &self,
        action: &'static str,
        target: &Target<'_>,
        subresource: Option<&str>,
        params: &PatchParams,
        patch: &Patch<&Value>,
    ) -> Result<Value, Error> {
        let requests = target.writes(action)?;
        let name = &target.object.name;
        let request = match subresource {
            None => requests.patch(name, params, patch),
            Some(subresource) => requests.patch_subresource(subresource, name, params, patch),
        };
        self.send(action, target.object, request).await
    }

    /// Deletes an object if it is still the one with this uid. Says whether there was one.
    pub(crate) async fn delete_in(
        &self,
        target: &Target<'_>,
        propagation: Propagation,
        uid: Option<&str>,
    ) -> Result<bool, Error> {
        Ok(self.delete_with_result(target, propagation, uid).await? != Deletion::NotFound)
    }

    pub(crate) async fn delete_with_result(
        &self,
        target: &Target<'_>,
        propagation: Propagation,
        uid: Option<&str>,
    ) -> Result<Deletion, Error> {
        const ACTION: &str = "delete";
        if matches!(self.prediction(target.object), Some(Prediction::Created(_))) {
            return Ok(Deletion::Finished);
        }
        let propagation = match propagation {
            Propagation::Foreground => PropagationPolicy::Foreground,
            Propagation::Background => PropagationPolicy::Background,
            Propagation::Orphan => PropagationPolicy::Orphan,
        };
        let params = DeleteParams {
            propagation_policy: Some(propagation),
            preconditions: uid.map(|uid| Preconditions { uid: Some(uid.to_owned()), resource_version: None }),
            ..DeleteParams::default()
        };
        let request = target.writes(ACTION)?.delete(&target.object.name, &params);
        let response = self.send(ACTION, target.object, request).await;
        let is_gone = |it: &Value| match metadata(it, "uid") {
            Some(_) => metadata(it, "deletionTimestamp").is_none(),
            None => it["status"] == "Success" && it["code"] != 202,
        };
        if response.as_ref().is_ok_and(is_gone) {
            return Ok(Deletion::Finished);
        }
        Ok(if Self::was_removed(response)? { Deletion::Begun } else { Deletion::NotFound })
    }

    /// Evicts the Pod with this uid; false if there is no Pod.
    pub(crate) async fn evict_in(&self, target: &Target<'_>, uid: Option<&str>) -> Result<bool, Error> {
        const ACTION: &str = "evict";
        if matches!(self.prediction(target.object), Some(Prediction::Created(_))) {
            return Ok(true);
        }
        let ObjectRef { namespace, name, .. } = target.object;
        let eviction = serde_json::json!({
            "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"namespace": namespace, "name": name},
            "deleteOptions": {"preconditions": {"uid": uid}},
        });
        let body = Self::body(ACTION, target.object, &eviction)?;
        let request = target.writes(ACTION)?.create_subresource("eviction", name, &PostParams::default(), body);
        Self::was_removed(self.send(ACTION, target.object, request).await)
    }

    fn was_removed(response: Result<Value, Error>) -> Result<bool, Error> {
        match response {
            Ok(_) => Ok(true),
            // Gone by an attempt that was not answered, or by somebody else: it is what was asked for, in any case.
            Err(error) if error.is_not_found() => Ok(error.is_in_doubt()),
            Err(error) => Err(error),
        }
    }
}

/// What the response to a deletion says about the object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Deletion {
    NotFound,
    /// It may remain for its finalizers or its grace period.
    Begun,
    Finished,
}

/// What is listed, and how much of it.
pub(crate) struct Selection<'a> {
    /// A label selector; all objects if empty.
    pub(crate) labels: &'a str,
    /// Nothing but `metadata`.
    pub(crate) metadata_only: bool,
    /// With `metadata.managedFields`.
    pub(crate) managed_fields: bool,
    /// Names of the objects that are kept of each page; all if absent.
    pub(crate) only: Option<&'a BTreeSet<&'a str>>,
    /// Objects in one page.
    pub(crate) page: u32,
    /// Pages that are asked for.
    pub(crate) pages: usize,
}

impl<'a> Selection<'a> {
    pub(crate) fn all(labels: &'a str, metadata_only: bool) -> Self {
        Self { labels, metadata_only, managed_fields: false, only: None, page: PAGE, pages: PAGES_MAX }
    }

    pub(crate) fn keeps(&self, item: &Value) -> bool {
        self.only.is_none_or(|only| metadata(item, "name").is_some_and(|name| only.contains(name)))
    }
}

/// What a list has shown.
pub(crate) struct Listed {
    /// The objects, in the order of the API server.
    pub(crate) objects: Vec<Value>,
    /// There are no more of them.
    pub(crate) whole: bool,
}

impl Listed {
    /// The objects of a list of [`Selection::all`].
    fn whole(self, resource: &Resource, namespace: Option<&str>) -> Result<Vec<Value>, Error> {
        if self.whole {
            return Ok(self.objects);
        }
        let object = collection(resource, namespace);
        Err(Error::Malformed { object, why: format!("the list does not end after {PAGES_MAX} pages") })
    }
}

/// A collection, for messages.
fn collection(resource: &Resource, namespace: Option<&str>) -> String {
    format!("{} in namespace {:?}", resource.api.plural, namespace.unwrap_or("*"))
}

/// Items of a list do not say what they are; a metadata list says it is metadata.
fn identified(mut item: Value, resource: &Resource, selection: &Selection<'_>) -> Value {
    if let Some(map) = item.as_object_mut() {
        if selection.metadata_only || !map.contains_key("kind") {
            map.insert("apiVersion".to_owned(), resource.api.api_version.clone().into());
            map.insert("kind".to_owned(), resource.api.kind.clone().into());
        }
        if !selection.managed_fields
            && let Some(metadata) = map.get_mut("metadata").and_then(Value::as_object_mut)
        {
            metadata.remove("managedFields");
        }
    }
    item
}

/// A text field of the metadata of an object.
pub(crate) fn metadata<'a>(object: &'a Value, field: &str) -> Option<&'a str> {
    object.get("metadata")?.get(field)?.as_str()
}

/// A label of an object.
pub(crate) fn label<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object.get("metadata")?.get("labels")?.get(name)?.as_str()
}

/// An annotation of an object.
pub(crate) fn annotation<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object.get("metadata")?.get("annotations")?.get(name)?.as_str()
}
