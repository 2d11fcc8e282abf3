//! The views that are read from the API server alone.

use std::time::Duration;

use barbless_cluster::{Cluster, LeaseHolder, MODULE, crd};
use barbless_domain::approval::{APPROVAL_REQUIRED, requested_id};
use barbless_domain::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_domain::request::Requests;
use barbless_engine::format::spelled;
use barbless_engine::format::{list, text_of};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::Report;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::{Value, json};

use super::errors::{not_found, refusal};
use super::query::{Query, Scope, View, bad_name};
use super::{routing, tree, why};
use crate::shared::LEASE;

/// Longest wait for the renewal of a Lease that looks expired.
const SECOND_LOOK: Duration = Duration::from_secs(5);

/// Reads for a command, or for a caller of the inspect API.
pub struct Reader<'a> {
    pub cluster: &'a Cluster,
    pub operator_namespace: &'a str,
    /// The cluster is asked with the rights of the user. The operator does not lend its own for the logs of containers.
    pub as_user: bool,
    /// `barbless dev` reconciles, which may have no Lease.
    pub is_dev: bool,
    /// Appended to suggested commands.
    pub flags: &'a str,
}

/// Whether somebody looks after the applications.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "state", content = "message")]
pub enum Operator {
    Running(String),
    Down(String),
    Unknown(String),
}

fn gvk(scope: &Scope) -> Gvk {
    crd::gvk(if scope.has_modules() { MODULE } else { "Application" })
}

/// The one Application or Module of a scope. Not parsed: one that the operator cannot read is still to be shown.
pub async fn application(cluster: &Cluster, scope: &Scope) -> Result<Value, Report> {
    let [namespace, name] = [scope.namespace(), scope.name()].map(|part| part.unwrap_or_default().to_owned());
    cluster.get(&ObjectRef { gvk: gvk(scope), namespace, name }).await.map_err(refusal)?.ok_or_else(|| not_found(scope))
}

/// Its identity. Only the Module knows the namespace of a module.
pub fn identity(scope: &Scope, object: &Value) -> Result<ApplicationId, Report> {
    match scope {
        Scope::One(id) => Ok(id.clone()),
        _ => ApplicationId::module(text_of(&object["spec"]["namespace"]), text_of(&object["metadata"]["name"]))
            .map_err(|bad| bad_name(&bad)),
    }
}

impl Reader<'_> {
    /// Nothing for a view that only the leader has.
    pub async fn read(&self, query: &Query) -> Result<Option<Value>, Report> {
        let Query { scope, view, options } = query;
        let secrets = |application: &Value, objects: &[Value]| match options.show_secrets {
            true => Secrets::shown(),
            false => Secrets::of(objects, [application]),
        };
        match view {
            View::Applications => {
                let labels = options.label_selector.as_deref().unwrap_or_default();
                let objects = match scope {
                    Scope::One(_) | Scope::Module(_) => vec![application(self.cluster, scope).await?],
                    _ => self.cluster.list(&gvk(scope), scope.namespace(), labels).await.map_err(refusal)?,
                };
                let items = objects.iter().filter_map(|it| secrets(it, &[]).mask_documents(None, Some(&row(it))).1);
                Ok(Some(json!({"items": items.collect::<Value>()})))
            }
            View::Status => {
                let application = application(self.cluster, scope).await?;
                let mut document = status(&application);
                document["operator"] = json!(self.operator(scope.namespace()).await);
                Ok(secrets(&application, &[]).mask_documents(None, Some(&document)).1)
            }
            View::Tree | View::Why => {
                let application = application(self.cluster, scope).await?;
                let mut tree = Box::pin(tree::read(self.cluster, &identity(scope, &application)?)).await;
                tree::take_verdicts(&mut tree.roots, &application["status"]["health"]);
                let document = match view {
                    View::Tree => json!({"application": row(&application), "objects": tree.roots, "notes": tree.notes}),
                    _ => json!(Box::pin(why::explain(self, &status(&application), &tree)).await),
                };
                Ok(secrets(&application, &tree.rendered).mask_documents(None, Some(&document)).1)
            }
            View::History if options.revision.is_none() => {
                let id = identity(scope, &application(self.cluster, scope).await?)?;
                super::history::document(self.cluster, &id, options.show_secrets).await.map(Some)
            }
            _ => Ok(None),
        }
    }

    /// The replica that reconciles a namespace, or else the leader.
    pub async fn operator(&self, reconciled: Option<&str>) -> Operator {
        if self.is_dev {
            return Operator::Running("barbless dev".to_owned());
        }
        let namespace = self.operator_namespace;
        let lease = match routing::shard_count(self.cluster, namespace).await {
            Ok(count) => routing::lease_of(reconciled, count),
            Err(error) => return Operator::Unknown(error.chain()),
        };
        let mut before: Option<LeaseHolder> = None;
        loop {
            let holder = match self.cluster.lease_holder(namespace, &lease).await {
                Ok(Some(holder)) => holder,
                Ok(None) => {
                    return Operator::Unknown(format!(
                        "there is no Lease {namespace}/{lease}; name the operator's namespace with --operator-namespace, unless this is barbless dev"
                    ));
                }
                Err(error) => return Operator::Unknown(error.chain()),
            };
            let Some(renewed) = holder.renewed.filter(|_| !holder.identity.is_empty()) else {
                return Operator::Down(format!("nobody holds the Lease {namespace}/{lease}"));
            };
            let is_fresh = Timestamp::now().duration_since(renewed).unsigned_abs() <= holder.duration;
            match before {
                // The clock of this machine may be wrong; a Lease that changes is held, whatever its time says.
                None if !is_fresh => tokio::time::sleep((holder.duration / 3).min(SECOND_LOOK)).await,
                Some(before) if before == holder => {
                    return Operator::Down(format!(
                        "{} has not renewed the Lease {namespace}/{lease} since {renewed:.0}",
                        holder.identity
                    ));
                }
                _ if lease == LEASE => return Operator::Running(format!("{} is the leader", holder.identity)),
                _ => return Operator::Running(format!("{} holds the Lease {lease}", holder.identity)),
            }
            before = Some(holder);
        }
    }
}

/// An Application in a list, or a Module, which has no namespace.
fn row(application: &Value) -> Value {
    let (metadata, spec, status) = (&application["metadata"], &application["spec"], &application["status"]);
    let (package, version) = match metadata["namespace"].is_string() {
        true => (&spec["packageName"], &spec["packageVersion"]),
        false => (&metadata["name"], &spec["version"]),
    };
    json!({
        "namespace": metadata["namespace"], "name": metadata["name"],
        "created": metadata["creationTimestamp"], "deleted": metadata["deletionTimestamp"],
        "package": package, "repository": spec["packageRepositoryName"],
        "version": version, "currentVersion": status["currentVersion"]["version"],
        "maintenance": spec["maintenance"],
        "state": status["summary"]["state"].as_str().unwrap_or("Unknown"), "message": status["summary"]["message"],
        "ready": list(&status["conditions"]).iter().any(|it| it["type"] == "Ready" && it["status"] == "True"),
        "health": status["health"]["status"], "lastRun": list(&status["recentRuns"]).last(),
        "pending": match status["pendingApproval"].is_object() {
            true => Some("permissions"),
            false => pending_approval(status).map(|_| "deletion"),
        },
    })
}

/// An Application by itself. Settings are left to `dump`: the operator knows better which of them are secret.
pub fn status(application: &Value) -> Value {
    let mut document = row(application);
    document["tip"] = application["status"]["summary"]["tip"].clone();
    let annotations = serde_json::from_value(application["metadata"]["annotations"].clone()).unwrap_or_default();
    let requests = Requests::of(&annotations);
    document["skippedHooks"] = requests.skip_hooks.into();
    document["skipDeleteHooks"] = requests.skip_delete_hooks.into();
    for field in ["generation", "finalizers"] {
        document[field] = application["metadata"][field].clone();
    }
    for field in [
        "observedGeneration",
        "conditions",
        "health",
        "tracking",
        "urls",
        "recentRuns",
        "deletionStep",
        "suspensionStep",
        "pendingApproval",
        "update",
    ] {
        document[field] = application["status"][field].clone();
    }
    document
}

/// The application or module of a document, as commands take it.
pub fn subject(document: &Value) -> String {
    spelled(document["namespace"].as_str(), text_of(&document["name"]))
}

/// The ID and the message of the request that a status shows.
pub fn pending_approval(status: &Value) -> Option<(&str, &str)> {
    let condition = list(&status["conditions"]).iter().find(|it| it["reason"] == APPROVAL_REQUIRED)?;
    let message = text_of(&condition["message"]);
    Some((requested_id(message)?, message))
}
