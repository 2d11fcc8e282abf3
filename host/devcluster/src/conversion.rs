//! Conversion webhooks of CustomResourceDefinitions.
//!
//! The registry is synchronous and converts wherever it shows or stores an object. So the task of a request has a memo: what
//! is not in it is noted and stays unconverted, and from then on nothing is stored or sent. The handler asks the webhooks for
//! what was noted, and tries again. Controllers have no memo: they leave an object in the version that it is stored in.

use std::{
    cell::RefCell,
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use serde_json::{Value, json};

use crate::{
    admission::{ROUNDS_MAX, validation},
    catalog::{Resource, split_group_version},
    crd::structural,
    json::{at, copy, list, remove, text},
    registry::{CRD_TABLE, Registry},
    server::Shared,
    status::{ApiError, Cause},
    store::Stored,
};

const TIMEOUT: Duration = Duration::from_secs(30);
/// What a webhook may change of `metadata`.
const CHANGEABLE: [&str; 2] = ["labels", "annotations"];

tokio::task_local! {
    static MEMO: RefCell<Memo>;
}

#[derive(Default)]
struct Memo {
    known: HashMap<String, Value>,
    /// By the name of the definition and the desired version.
    wanted: BTreeMap<(String, String), Wanted>,
}

struct Wanted {
    definition: Arc<Stored>,
    objects: BTreeMap<String, Value>,
}

/// Runs work with a memo of its own.
pub(crate) fn with_memo<F: Future>(work: F) -> impl Future<Output = F::Output> {
    MEMO.scope(RefCell::default(), work)
}

/// The definition of a resource, if a webhook converts it.
pub(crate) fn definition(registry: &Registry, resource: &Resource) -> Option<Arc<Stored>> {
    resource.custom.as_ref()?;
    let found = registry.store.get(CRD_TABLE, "", &format!("{}.{}", resource.plural, resource.group));
    found.filter(|it| text(&it.value, &["spec", "conversion", "strategy"]) == "Webhook")
}

/// Converts an object if the webhook has answered for it; notes it otherwise.
pub(crate) fn convert(definition: Arc<Stored>, api_version: &str, object: &mut Value) {
    // Times and versions differ between tries, and between a write and its answer.
    let mut stable = object.clone();
    remove(&mut stable, &["metadata"]);
    for field in CHANGEABLE.into_iter().chain(["uid"]) {
        copy(object, &mut stable, &["metadata", field]);
    }
    let key = format!("{api_version} {stable}");
    let _ = MEMO.try_with(|memo| {
        let mut memo = memo.borrow_mut();
        if let Some(known) = memo.known.get(&key) {
            let mut converted = known.clone();
            copy(object, &mut converted, &["metadata"]);
            for field in CHANGEABLE {
                copy(known, &mut converted, &["metadata", field]);
            }
            *object = converted;
        } else {
            let name = text(&definition.value, &["metadata", "name"]).to_owned();
            let wanted = memo.wanted.entry((name, api_version.to_owned()));
            wanted.or_insert(Wanted { definition, objects: BTreeMap::new() }).objects.insert(key, object.clone());
        }
    });
}

/// Ends a try that has left an object unconverted.
pub(crate) fn complete() -> Result<(), ApiError> {
    match MEMO.try_with(|memo| memo.borrow().wanted.is_empty()) {
        Ok(false) => Err(ApiError::internal("a conversion webhook has not been called")),
        _ => Ok(()),
    }
}

impl Shared {
    /// Repeats a read until all that it shows is converted.
    pub(crate) async fn converting<T>(&self, read: impl Fn() -> Result<T, ApiError>) -> Result<T, ApiError> {
        for _ in 0..ROUNDS_MAX {
            let result = read();
            if !self.ask_converters().await? {
                return result;
            }
        }
        Err(ApiError::internal("the objects change faster than they are converted"))
    }

    /// Asks for what was noted; says whether there was anything, so that the last try does not count.
    pub(crate) async fn ask_converters(&self) -> Result<bool, ApiError> {
        let wanted = MEMO.try_with(|memo| std::mem::take(&mut memo.borrow_mut().wanted)).unwrap_or_default();
        let any = !wanted.is_empty();
        for ((_, desired), Wanted { definition, objects }) in wanted {
            let (keys, objects): (Vec<_>, Vec<_>) = objects.into_iter().unzip();
            let converted = Box::pin(self.ask(&definition.value, &desired, &objects)).await.map_err(|why| {
                let of = |field| objects.first().map_or("", |first| text(first, &[field]));
                ApiError::new(
                    500,
                    "",
                    format!("conversion webhook for {}, Kind={} {why}", of("apiVersion"), of("kind")),
                )
            })?;
            MEMO.with(|memo| memo.borrow_mut().known.extend(keys.into_iter().zip(converted)));
        }
        Ok(any)
    }

    async fn ask(&self, definition: &Value, desired: &str, objects: &[Value]) -> Result<Vec<Value>, String> {
        let webhook = &definition["spec"]["conversion"]["webhook"];
        let mut versions = list(webhook, &["conversionReviewVersions"]).iter().filter_map(Value::as_str);
        let version = versions.find(|it| matches!(*it, "v1" | "v1beta1")).unwrap_or("v1");
        let uid = uuid::Uuid::new_v4().to_string();
        let review = json!({"apiVersion": format!("apiextensions.k8s.io/{version}"), "kind": "ConversionReview",
                            "request": {"uid": uid, "desiredAPIVersion": desired, "objects": objects}});
        let answer = self.services.call(&self.registry, &webhook["clientConfig"], &review, TIMEOUT).await;
        let mut converted =
            answer.and_then(|answer| objects_of(&review, &answer)).map_err(|why| format!("failed: {why}"))?;
        if converted.len() != objects.len() {
            return Err(format!("returned {} objects, expected {}", converted.len(), objects.len()));
        }
        let version =
            list(definition, &["spec", "versions"]).iter().find(|it| it["name"] == split_group_version(desired).1);
        for (index, (before, after)) in objects.iter().zip(&mut converted).enumerate() {
            check(before, after, desired).map_err(|why| format!("returned invalid object at index {index}: {why}"))?;
            if let Some(schema) = version.and_then(|it| at(it, &["schema", "openAPIV3Schema"])) {
                structural::prune(after, schema, true, "", &mut Vec::new());
            }
        }
        Ok(converted)
    }
}

fn objects_of(review: &Value, answer: &Value) -> Result<Vec<Value>, String> {
    let response = at(answer, &["response"]).ok_or("no response provided")?;
    if review["apiVersion"] == "apiextensions.k8s.io/v1" {
        let gvk = |it: &Value| format!("{}, Kind={}", text(it, &["apiVersion"]), text(it, &["kind"]));
        if gvk(answer) != gvk(review) {
            return Err(format!("expected webhook response of {}, got {}", gvk(review), gvk(answer)));
        }
        let (asked, got) = (text(review, &["request", "uid"]), text(response, &["uid"]));
        if asked != got {
            return Err(format!("expected response.uid={asked:?}, got {got:?}"));
        }
    }
    match (text(response, &["result", "status"]), text(response, &["result", "message"])) {
        ("Success", _) => Ok(list(response, &["convertedObjects"]).to_vec()),
        (status, "") => Err(format!("response.result.status was '{status}', not 'Success'")),
        (_, message) => Err(message.to_owned()),
    }
}

fn check(before: &Value, after: &Value, desired: &str) -> Result<(), String> {
    for (what, wanted, field) in [("groupVersion", desired, "apiVersion"), ("kind", text(before, &["kind"]), "kind")] {
        if after[field] != wanted {
            return Err(format!("invalid {what} (expected {wanted}, received {})", text(after, &[field])));
        }
    }
    for (what, field) in [("name", "name"), ("namespace", "namespace"), ("UID", "uid")] {
        let (was, is) = (text(before, &["metadata", field]), text(after, &["metadata", field]));
        if was != is {
            return Err(format!("must have the same {what}: {was} != {is}"));
        }
    }
    Ok(())
}

/// What is wrong with `spec.conversion`. The paths are those of the real server's internal type.
pub(crate) fn validate(conversion: &Value, causes: &mut Vec<Cause>) {
    const CLIENT: &str = "spec.conversion.webhookClientConfig";
    const VERSIONS: &str = "spec.conversion.conversionReviewVersions";
    let (strategy, client) = (&conversion["strategy"], at(conversion, &["webhook", "clientConfig"]));
    let versions = list(conversion, &["webhook", "conversionReviewVersions"]);
    if strategy == "Webhook" {
        match client {
            Some(client) => validation::client(client, CLIENT, causes),
            None => causes.push(Cause::required(CLIENT, "required when strategy is set to Webhook")),
        }
        return validation::versions(versions, VERSIONS, causes);
    }
    if !strategy.is_null() && strategy != "None" {
        causes.push(Cause::not_supported("spec.conversion.strategy", strategy, &[json!("None"), json!("Webhook")]));
    }
    for (path, given) in [(CLIENT, client.is_some()), (VERSIONS, !versions.is_empty())] {
        causes.extend(given.then(|| Cause::forbidden(path, "should not be set when strategy is not set to Webhook")));
    }
}
