//! Reports an APIService as available while its Service has a ready endpoint. Its API is not served.

use serde_json::{Value, json};

use super::work::{Item, Queue, Role};
use super::{Context, Next};
use crate::json::{at, list, text};
use crate::status::ApiError;
use crate::store::Change;

const API_SERVICES: &str = "apiregistration.k8s.io/apiservices";
const ENDPOINTS: &str = "/endpoints";

pub(super) fn enqueue(context: &Context, change: &Change, queue: &mut Queue) {
    if &*change.table == API_SERVICES {
        queue.push(Item::of(Role::ApiService, change));
    } else if &*change.table == ENDPOINTS {
        for stored in context.registry.store.list(API_SERVICES, None).0 {
            if service_of(&stored.value) == Some((&change.key.0, &change.key.1)) {
                let key = (String::new(), text(&stored.value, &["metadata", "name"]).to_owned());
                queue.push(Item { role: Role::ApiService, table: API_SERVICES.into(), key });
            }
        }
    }
}

pub(super) fn api_service(context: &Context, item: &Item) -> Result<Next, ApiError> {
    let Some(stored) = context.get(item) else { return Ok(Next::Done) };
    let is_ready = |(namespace, name)| {
        let endpoints = context.registry.store.get(ENDPOINTS, namespace, name);
        endpoints.is_some_and(|it| list(&it.value, &["subsets"]).iter().any(|it| !list(it, &["addresses"]).is_empty()))
    };
    let (status, reason, message) = match service_of(&stored.value).map(is_ready) {
        None => ("True", "Local", "the API has no Service"),
        Some(true) => ("True", "Passed", "the Service has a ready endpoint"),
        Some(false) => ("False", "MissingEndpoints", "the Service has no ready endpoint"),
    };
    let condition = json!({"type": "Available", "status": status, "reason": reason, "message": message});
    context.set_status(&stored, &json!({"conditions": [condition]}))?;
    Ok(Next::Done)
}

/// Namespace and name.
fn service_of(api_service: &Value) -> Option<(&str, &str)> {
    at(api_service, &["spec", "service"]).map(|service| (text(service, &["namespace"]), text(service, &["name"])))
}
