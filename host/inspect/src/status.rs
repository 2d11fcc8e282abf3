//! The views that are read from the API server alone.

use std::time::Duration;

use barbless_cluster::{Cluster, Error, LeaseHolder, MODULE, crd};
use barbless_engine::documents::{
    ApplicationRow, ApplicationSummary, PendingDeletion, Redacted, Status, Tree, convert,
};
use barbless_engine::format::{list, text_of};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::redaction::sources::SecretSources;
use barbless_engine::report::Report;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_release::application::AnnotationRequests;
use barbless_release::approval::APPROVAL_REQUIRED;
use futures::StreamExt as _;
use jiff::Timestamp;
use serde::Serialize;
use serde_json::{Value, json};

use super::errors::{not_found, refusal};
use super::query::{Query, Scope, View, bad_name};
use super::releases::{self, CONCURRENT_RELEASES, Release, ReleaseList};
use super::replica::Replica;
use super::{routing, tree, why};
use crate::endpoint::LEASE;

/// Longest wait for the renewal of a Lease that looks expired.
const SECOND_LOOK: Duration = Duration::from_secs(5);

/// Reads for a command, or for a caller of the inspect API.
pub struct Reader<'a> {
    pub cluster: &'a Cluster,
    pub operator_namespace: &'a str,
    pub credentials: Credentials<'a>,
    /// `barbless dev` reconciles, which may have no Lease.
    pub is_dev: bool,
    /// Appended to suggested commands.
    pub flags: &'a str,
}

/// Whose credentials [`Reader::cluster`] has.
#[derive(Clone, Copy)]
pub enum Credentials<'a> {
    User,
    /// A caller is authorized for Applications and Modules only, so standalone releases and container logs are not read.
    Operator(&'a dyn Replica),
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

/// The Application or Module that a scope names.
pub(crate) async fn get(cluster: &Cluster, scope: &Scope) -> Result<Option<Value>, Error> {
    let [namespace, name] = [scope.namespace(), scope.name()].map(|part| part.unwrap_or_default().to_owned());
    cluster.get(&ObjectRef { gvk: gvk(scope), namespace, name }).await
}

/// The Applications or Modules of a scope that have these labels.
pub(crate) async fn list_objects(cluster: &Cluster, scope: &Scope, labels: &str) -> Result<Vec<Value>, Error> {
    cluster.list(&gvk(scope), scope.namespace(), labels).await
}

/// The Application or Module that a scope names. For any release, see [`releases::find`].
pub async fn application(cluster: &Cluster, scope: &Scope) -> Result<Value, Report> {
    get(cluster, scope).await.map_err(refusal)?.ok_or_else(|| not_found(scope))
}

/// The identity of an Application or Module. A Module has its namespace in its spec.
pub fn identity(object: &Value) -> Result<ApplicationId, Report> {
    let name = text_of(&object["metadata"]["name"]);
    let spec = &object["spec"];
    let id = match object["metadata"]["namespace"].as_str() {
        Some(namespace) => {
            ApplicationId::new(namespace, name).and_then(|it| it.with_release(spec["release"]["name"].as_str()))
        }
        None => ApplicationId::module(text_of(&spec["namespace"]), name),
    };
    id.map_err(|bad| bad_name(&bad))
}

impl Reader<'_> {
    /// Nothing for a view that only the leader has.
    pub async fn read(&self, query: &Query) -> Result<Option<Redacted>, Report> {
        let Query { scope, view, options } = query;
        let show_secrets = options.show_secrets;
        let document = match view {
            View::Applications => Box::pin(self.rows(query)).await?,
            View::Status => {
                let release = self.find(scope).await?;
                let status = release.status(self.cluster, show_secrets).await;
                let operator = convert(&self.operator_of(&status).await);
                Redacted::new(&Status { operator, ..status }, &status_secrets(&release, show_secrets))
            }
            View::Why => {
                let release = self.find(scope).await?;
                Box::pin(self.why(&release.id()?, &release, show_secrets)).await
            }
            View::Tree => Box::pin(self.tree(&self.find(scope).await?, show_secrets)).await?,
            View::History if options.revision.is_none() => {
                let release = self.find(scope).await?;
                let id = release.id()?;
                super::history::document(&self.cluster_of(&id, &release), &id, show_secrets).await?
            }
            _ => return Ok(None),
        };
        Ok(Some(document))
    }

    async fn find(&self, scope: &Scope) -> Result<Release, Report> {
        match self.credentials {
            Credentials::User => Box::pin(releases::find(self.cluster, scope)).await,
            Credentials::Operator(_) => application(self.cluster, scope).await.map(Release::Application),
        }
    }

    /// The connection for reading the objects, Events and records of a release.
    fn cluster_of(&self, id: &ApplicationId, release: &Release) -> Cluster {
        match (self.credentials, release) {
            (Credentials::Operator(replica), Release::Application(object)) => replica.cluster_of(id, object),
            _ => self.cluster.clone(),
        }
    }

    async fn rows(&self, query: &Query) -> Result<Redacted, Report> {
        let Query { scope, options, .. } = query;
        let labels = options.label_selector.as_deref().unwrap_or_default();
        let found = match (scope, self.credentials) {
            (Scope::One(_) | Scope::Module(_), _) => {
                ReleaseList { releases: vec![self.find(scope).await?], notes: Vec::new() }
            }
            (Scope::All | Scope::Namespace(_), Credentials::User) => {
                Box::pin(releases::list(self.cluster, scope, labels)).await?
            }
            (Scope::Modules, _) | (_, Credentials::Operator(_)) => {
                let objects = list_objects(self.cluster, scope, labels).await.map_err(refusal)?;
                ReleaseList { releases: objects.into_iter().map(Release::Application).collect(), notes: Vec::new() }
            }
        };
        let mut rows = Vec::new();
        for release in &found.releases {
            rows.push(Box::pin(self.redacted_row(release, options.show_secrets)));
        }
        let rows: Vec<Redacted> = futures::stream::iter(rows).buffered(CONCURRENT_RELEASES).collect().await;
        Ok(Redacted::list(rows).with_notes(&found.notes))
    }

    async fn redacted_row(&self, release: &Release, show_secrets: bool) -> Redacted {
        Redacted::new(&row(release.status(self.cluster, show_secrets).await), &status_secrets(release, show_secrets))
    }

    pub(super) async fn operator_of(&self, status: &Status) -> Operator {
        match status.summary.standalone_release {
            Some(_) => Operator::Unknown("the release has none".to_owned()),
            None => self.operator(status.summary.namespace.as_deref()).await,
        }
    }

    async fn tree(&self, release: &Release, show_secrets: bool) -> Result<Redacted, Report> {
        let id = release.id()?;
        let status = Box::new(release.status(self.cluster, show_secrets).await);
        let tree = Box::pin(read_tree(&self.cluster_of(&id, release), &id, &status)).await;
        let secrets = tree_secrets(release, &tree, show_secrets);
        let objects = tree.roots.iter().map(tree::Node::document).collect();
        Ok(Redacted::new(&Tree { application: row(*status), objects, notes: tree.notes }, &secrets))
    }

    /// The view `why`. An Application need not be in the cluster.
    pub async fn why(&self, id: &ApplicationId, release: &Release, show_secrets: bool) -> Redacted {
        let cluster = self.cluster_of(id, release);
        let status = Box::new(release.status(self.cluster, show_secrets).await);
        let tree = Box::pin(read_tree(&cluster, id, &status)).await;
        let diagnosis = Box::pin(why::explain(self, &cluster, &status, &tree)).await;
        Redacted::new(&diagnosis, &tree_secrets(release, &tree, show_secrets))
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
        rolled_back: list(&status["conditions"])
            .iter()
            .any(|it| matches!(Code::parse(text_of(&it["reason"])), Some(Code::RolledBack | Code::UpgradeRolledBack))),
        maintenance: text(&spec["maintenance"]),
        standalone_release: None,
        state: status["summary"]["state"].as_str().unwrap_or("Unknown").to_owned(),
        message: text(&status["summary"]["message"]),
        ready: list(&status["conditions"]).iter().any(|it| it["type"] == "Ready" && it["status"] == "True"),
        last_run: convert(&list(&status["recentRuns"]).last()),
        pending: match status["pendingApproval"].is_object() {
            true => Some("permissions".to_owned()),
            false => convert::<Option<PendingDeletion>>(&status["pendingDeletion"]).map(|_| "deletion".to_owned()),
        },
    }
}

fn row(status: Status) -> ApplicationRow {
    ApplicationRow { summary: status.summary, health: status.health.map(|it| it.status).filter(|it| !it.is_empty()) }
}

async fn read_tree(cluster: &Cluster, id: &ApplicationId, status: &Status) -> tree::Tree {
    let mut tree = tree::read(cluster, id).await;
    tree::take_verdicts(&mut tree.roots, &json!(status.health));
    tree
}

fn status_secrets(release: &Release, show_secrets: bool) -> Secrets {
    match release {
        _ if show_secrets => Secrets::shown(),
        Release::Application(object) => SecretSources { documents: vec![object], ..SecretSources::default() }.secrets(),
        // Its messages are redacted already.
        Release::Standalone(_) => Secrets::default(),
    }
}

fn tree_secrets(release: &Release, tree: &tree::Tree, show_secrets: bool) -> Secrets {
    if show_secrets {
        return Secrets::shown();
    }
    let documents = Vec::from_iter(release.settings());
    SecretSources { records: &tree.history, documents, ..SecretSources::default() }.secrets()
}

/// The document of an Application or Module, without `operator`.
pub fn status(application: &Value) -> Status {
    let (metadata, status) = (&application["metadata"], &application["status"]);
    let (requests, _) = AnnotationRequests::read(&convert(&metadata["annotations"]));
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
        actions: convert(&status["actions"]),
        running_helm_hooks: convert(&status["runningHelmHooks"]),
        deletion_step: convert(&status["deletionStep"]),
        suspension_step: convert(&status["suspensionStep"]),
        pending_approval: status["pendingApproval"].clone(),
        pending_deletion: convert(&status["pendingDeletion"]),
        blocked_by: convert(&status["blockedBy"]),
        update: convert(&status["update"]),
        operator: Default::default(),
    }
}

/// Describes a pending deletion for people.
pub fn deletion_message(status: &Status, pending: &PendingDeletion) -> String {
    let condition = status.conditions.iter().flatten().find(|it| it.reason == APPROVAL_REQUIRED);
    condition.map_or_else(|| format!("it would delete {}", pending.objects.join(", ")), |it| it.message.clone())
}
