//! The objects of the package's controller: one that follows the tenant, one that is invalid, and one for each tenant.

use serde_json::{Value, json};

use super::super::cluster::{ModelCluster, collection};
use super::super::runner::Violation;
use super::steps::Inputs;
use super::{ENDS, NO_TRACE, UNASKED};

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
pub(super) async fn unfinished(cluster: &ModelCluster, expected: Inputs, application: &Value) -> Option<Violation> {
    let Inputs { tenant, word, .. } = expected;
    let expected_receipt = json!({"number": tenant.to_string(), "word": word.to_string()});
    let ledger = get(cluster, "ledger").await["data"].take();
    let receipt = get(cluster, "receipt").await["data"].take();
    if ledger != json!({"order": "open", format!("order-{tenant}"): "open"}) || receipt != expected_receipt {
        return Some(Violation::new(
            NO_TRACE,
            format!("the controller has left {ledger} and {receipt} for {expected:?}"),
        ));
    }
    let is_named = application["status"].to_string().contains("/invalid (");
    (!is_named).then(|| Violation::new(ENDS, "the status does not name the invalid order"))
}

/// Fails if the controller has used a setting before its migration. An installation does not hold it back.
pub(super) async fn require_migrated(cluster: &ModelCluster, passed_words: &[String]) -> Result<(), Violation> {
    let receipt = get(cluster, "receipt").await;
    match receipt["data"]["word"].as_str() {
        Some(word) if !passed_words.is_empty() && !passed_words.iter().any(|it| it == word) => {
            Err(Violation::new(UNASKED, format!("the controller has used the setting {word} before its migration")))
        }
        _ => Ok(()),
    }
}

pub(super) async fn require_released(cluster: &ModelCluster) -> Result<(), Violation> {
    for name in ["order", "invalid"] {
        if get(cluster, name).await["metadata"]["finalizers"].is_array() {
            return Err(Violation::new(NO_TRACE, format!("{name} has a finalizer after the uninstall")));
        }
    }
    Ok(())
}
