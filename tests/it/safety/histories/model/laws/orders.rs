//! The objects of the package's controller: one that follows the tenant, one that is invalid, and one for each tenant.

use serde_json::{Value, json};

use super::super::cluster::{ModelCluster, collection};
use super::super::runner::Violation;
use super::{ENDS, NO_TRACE};

async fn get(cluster: &ModelCluster, name: &str) -> Value {
    cluster.send("GET", &format!("{}/{name}", collection("ConfigMap")), &json!({})).await
}

async fn create(cluster: &ModelCluster, name: &str, number: &str) {
    let order = json!({"metadata": {"name": name, "labels": {"order": "yes"}}, "data": {"number": number}});
    cluster.send("POST", &collection("ConfigMap"), &order).await;
}

pub(super) async fn begin(cluster: &ModelCluster, tenant: u8) {
    cluster.send("POST", &collection("ConfigMap"), &json!({"metadata": {"name": "ledger"}})).await;
    for (name, number) in [("order", &*tenant.to_string()), ("invalid", ""), (&format!("order-{tenant}"), "1")] {
        create(cluster, name, number).await;
    }
}

pub(super) async fn change(cluster: &ModelCluster, old: u8, new: u8) {
    let path = |name: &str| format!("{}/{name}", collection("ConfigMap"));
    cluster.send("PATCH", &path("order"), &json!({"data": {"number": new.to_string()}})).await;
    cluster.send("DELETE", &path(&format!("order-{old}")), &json!({})).await;
    create(cluster, &format!("order-{new}"), "1").await;
}

/// The law that is violated if the controller does nothing more.
pub(super) async fn unfinished(cluster: &ModelCluster, tenant: u8, application: &Value) -> Option<Violation> {
    let number = tenant.to_string();
    let ledger = get(cluster, "ledger").await["data"].take();
    let receipt = get(cluster, "receipt").await["data"].take();
    if ledger != json!({"order": "open", format!("order-{tenant}"): "open"}) || receipt["number"] != number {
        return Some(Violation::new(NO_TRACE, format!("the controller has left {ledger} and {receipt} for {tenant}")));
    }
    let is_named = application["status"].to_string().contains("/invalid (");
    (!is_named).then(|| Violation::new(ENDS, "the status does not name the invalid order"))
}

pub(super) async fn require_released(cluster: &ModelCluster) -> Result<(), Violation> {
    for name in ["order", "invalid"] {
        if get(cluster, name).await["metadata"]["finalizers"].is_array() {
            return Err(Violation::new(NO_TRACE, format!("{name} has a finalizer after the uninstall")));
        }
    }
    Ok(())
}
