//! The views that are read from the API server alone.

use std::time::Duration;

use barbless_cluster::{Cluster, LeaseHolder, MODULE, crd};
use barbless_domain::approval::{APPROVAL_REQUIRED, requested_id};
use barbless_domain::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_domain::request::Requests;
use barbless_engine::documents::{
    ApplicationRow, ApplicationSummary, PendingDeletion, Redacted, Status, Tree, convert,
};
use barbless_engine::format::{list, text_of};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::Report;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::Value;

use super::errors::{not_found, refusal};
use super::query::{Query, Scope, View, bad_name};
use super::{routing, tree, why};
use crate::endpoint::LEASE;

/// Longest wait for the renewal of a Lease that looks expired.
const SECOND_LOOK: Duration = Duration::from_secs(5);

/// A top-level field that no stored Application has: the name of the release without an operator that this one describes.
pub const STANDALONE_RELEASE: &str = "standaloneRelease";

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
        Scope::One(id) => id.with_release(object["spec"]["release"]["name"].as_str()).map_err(|bad| bad_name(&bad)),
        _ => ApplicationId::module(text_of(&object["spec"]["namespace"]), text_of(&object["metadata"]["name"]))
            .map_err(|bad| bad_name(&bad)),
    }
}

impl Reader<'_> {
    /// Nothing for a view that only the leader has.
    pub async fn read(&self, query: &Query) -> Result<Option<Redacted>, Report> {
        let Query { scope, view, options } = query;
        let applications = match (view, scope) {
            (View::Applications, Scope::All | Scope::Namespace(_) | Scope::Modules) => {
                let labels = options.label_selector.as_deref().unwrap_or_default();
                self.cluster.list(&gvk(scope), scope.namespace(), labels).await.map_err(refusal)?
            }
            (View::History, _) if options.revision.is_some() => return Ok(None),
            (View::Applications | View::Status | View::Why | View::Tree | View::History, _) => {
                vec![application(self.cluster, scope).await?]
            }
            _ => return Ok(None),
        };
        Box::pin(self.describe(query, &applications)).await.map(Some)
    }

    /// A view that [`Self::read`] has, of these Applications or Modules. They need not be in the cluster.
    pub async fn describe(&self, query: &Query, applications: &[Value]) -> Result<Redacted, Report> {
        let Query { scope, view, options } = query;
        let secrets = |application: &Value, objects: &[Value]| match options.show_secrets {
            true => Secrets::shown(),
            false => Secrets::of(objects, [application]),
        };
        match (view, applications) {
            (View::Applications, _) => {
                Ok(Redacted::list(applications.iter().map(|it| Redacted::new(&row(it), &secrets(it, &[])))))
            }
            (View::Status, [application]) => {
                let status = status(application);
                let operator = convert(&self.operator_of(&status).await);
                Ok(Redacted::new(&Status { operator, ..status }, &secrets(application, &[])))
            }
            (View::Why, [application]) => {
                Ok(Box::pin(self.why(&identity(scope, application)?, application, options.show_secrets)).await)
            }
            (View::Tree, [application]) => {
                let tree = Box::pin(self.tree(&identity(scope, application)?, application)).await;
                let secrets = secrets(application, &tree.rendered);
                let objects = tree.roots.iter().map(tree::Node::document).collect();
                Ok(Redacted::new(&Tree { application: row(application), objects, notes: tree.notes }, &secrets))
            }
            (View::History, [application]) => {
                super::history::document(self.cluster, &identity(scope, application)?, options.show_secrets).await
            }
            _ => Err(not_found(scope)),
        }
    }

    pub(super) async fn operator_of(&self, status: &Status) -> Operator {
        match status.summary.standalone_release {
            Some(_) => Operator::Unknown("the release was installed without one".to_owned()),
            None => self.operator(status.summary.namespace.as_deref()).await,
        }
    }

    async fn tree(&self, id: &ApplicationId, application: &Value) -> tree::Tree {
        let mut tree = Box::pin(tree::read(self.cluster, id)).await;
        tree::take_verdicts(&mut tree.roots, &application["status"]["health"]);
        tree
    }

    /// The view `why` of an Application or Module, which need not be in the cluster.
    pub async fn why(&self, id: &ApplicationId, application: &Value, show_secrets: bool) -> Redacted {
        let (tree, status) = (Box::pin(self.tree(id, application)).await, Box::new(status(application)));
        let secrets = if show_secrets { Secrets::shown() } else { Secrets::of(&tree.rendered, [application]) };
        Redacted::new(&Box::pin(why::explain(self, &status, &tree)).await, &secrets)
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

fn summary(application: &Value) -> ApplicationSummary {
    let (metadata, spec, status) = (&application["metadata"], &application["spec"], &application["status"]);
    let (package, version) = match metadata["namespace"].is_string() {
        true => (&spec["packageName"], &spec["packageVersion"]),
        false => (&metadata["name"], &spec["version"]),
    };
    let text = |value: &Value| value.as_str().map(str::to_owned);
    ApplicationSummary {
        namespace: text(&metadata["namespace"]),
        name: text_of(&metadata["name"]).to_owned(),
        created: text_of(&metadata["creationTimestamp"]).to_owned(),
        deleted: text(&metadata["deletionTimestamp"]),
        package: text(package),
        repository: text(&spec["packageRepositoryName"]),
        version: text(version),
        current_version: text(&status["currentVersion"]["version"]),
        maintenance: text(&spec["maintenance"]),
        standalone_release: text(&application[STANDALONE_RELEASE]),
        state: status["summary"]["state"].as_str().unwrap_or("Unknown").to_owned(),
        message: text(&status["summary"]["message"]),
        ready: list(&status["conditions"]).iter().any(|it| it["type"] == "Ready" && it["status"] == "True"),
        last_run: convert(&list(&status["recentRuns"]).last()),
        pending: match status["pendingApproval"].is_object() {
            true => Some("permissions".to_owned()),
            false => pending_deletion(status).map(|_| "deletion".to_owned()),
        },
    }
}

fn row(application: &Value) -> ApplicationRow {
    ApplicationRow { summary: summary(application), health: convert(&application["status"]["health"]["status"]) }
}

/// The document of an Application or Module, without `operator`.
pub fn status(application: &Value) -> Status {
    let (metadata, status) = (&application["metadata"], &application["status"]);
    let requests = Requests::of(&convert(&metadata["annotations"]));
    Status {
        summary: summary(application),
        tip: convert(&status["summary"]["tip"]),
        skipped_hooks: requests.skip_hooks,
        skip_delete_hooks: requests.skip_delete_hooks,
        generation: convert(&metadata["generation"]),
        finalizers: convert(&metadata["finalizers"]),
        observed_generation: convert(&status["observedGeneration"]),
        conditions: convert(&status["conditions"]),
        health: convert(&status["health"]),
        tracking: convert(&status["tracking"]),
        urls: convert(&status["urls"]),
        outputs: convert(&status["outputs"]),
        recent_runs: convert(&status["recentRuns"]),
        deletion_step: convert(&status["deletionStep"]),
        suspension_step: convert(&status["suspensionStep"]),
        pending_approval: status["pendingApproval"].clone(),
        pending_deletion: pending_deletion(status),
        blocked_by: convert(&status["blockedBy"]),
        update: convert(&status["update"]),
        operator: Default::default(),
    }
}

fn pending_deletion(status: &Value) -> Option<PendingDeletion> {
    convert::<Option<PendingDeletion>>(&status["pendingDeletion"]).or_else(|| {
        // An operator of 0.1.1 has the ID only in a message.
        let condition = list(&status["conditions"]).iter().find(|it| it["reason"] == APPROVAL_REQUIRED)?;
        Some(PendingDeletion { id: requested_id(text_of(&condition["message"]))?.to_owned(), objects: Vec::new() })
    })
}

/// Describes a pending deletion for people.
pub fn deletion_message(status: &Status, pending: &PendingDeletion) -> String {
    let condition = status.conditions.iter().flatten().find(|it| it.reason == APPROVAL_REQUIRED);
    condition.map_or_else(|| format!("it would delete {}", pending.objects.join(", ")), |it| it.message.clone())
}
