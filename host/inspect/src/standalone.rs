//! The status of a release that has no Application, from its last record and its live objects.

use barbless_cluster::{Cluster, ListedRelease, Record};
use barbless_engine::documents::{ApplicationSummary, Status, convert};
use barbless_engine::health::{Assessor, summarize};
use barbless_engine::redaction::sources::SecretSources;
use barbless_health::Verdict;
use barbless_lifecycle::health::ApplicationHealth;
use barbless_package::identity::ApplicationId;
use barbless_package::limits::HEALTH_RESOURCES;
use barbless_release::release::ReleaseStatus;
use serde_json::Value;

use crate::{health, history};

pub struct StandaloneRelease {
    listed: ListedRelease,
    /// The last revision, or why it cannot be read.
    record: Result<Record, String>,
}

impl StandaloneRelease {
    /// Never fails: a release whose record cannot be read is still shown.
    pub(crate) async fn read(cluster: &Cluster, listed: ListedRelease) -> Self {
        let record = match cluster.release_revision(&listed.id, listed.last_revision).await {
            Ok(Some(record)) => Ok(record),
            Ok(None) => Err("it is malformed, or was deleted concurrently".to_owned()),
            Err(error) => Err(error.chain()),
        };
        Self { listed, record }
    }

    pub(crate) fn id(&self) -> &ApplicationId {
        &self.listed.id
    }

    pub(crate) fn settings(&self) -> Option<&Value> {
        self.record.as_ref().ok().map(|it| &it.settings)
    }

    /// Whether the last revision is known not to come from the command line.
    pub fn may_have_application(&self) -> bool {
        self.record.as_ref().is_ok_and(|it| !it.is_standalone())
    }

    /// Its messages are redacted unless `show_secrets` is set.
    pub(crate) async fn status(&self, cluster: &Cluster, show_secrets: bool) -> Status {
        let ListedRelease { id, last_revision, created, .. } = &self.listed;
        let mut summary = ApplicationSummary {
            namespace: Some(id.namespace().to_owned()),
            name: id.name().to_owned(),
            standalone_release: Some(id.release_name().to_owned()),
            created: created.clone(),
            current_version: Box::pin(self.deployed_version(cluster)).await,
            ..ApplicationSummary::default()
        };
        let record = match &self.record {
            Ok(record) => record,
            Err(why) => {
                let message = format!("the record of revision {last_revision} cannot be read: {why}");
                let health = ApplicationHealth { status: Verdict::Unknown.to_string(), ..ApplicationHealth::default() };
                summary.state = Verdict::Unknown.to_string();
                summary.message = Some(message.clone());
                return Status {
                    summary,
                    health: convert(&ApplicationHealth { message, ..health }),
                    ..Status::default()
                };
            }
        };
        let health = match record.status {
            ReleaseStatus::Uninstalled => None,
            _ => Some(Box::pin(live_health(cluster, record, show_secrets)).await),
        };
        let problem = health.as_ref().and_then(problem);
        let absent = if record.is_standalone() { "an operator" } else { "an Application" };
        let origin = format!("revision {last_revision}, without {absent}");
        if let Some(first) = record.first_deployed {
            summary.created = format!("{first:.0}");
        }
        summary.package = Some(record.package.0.clone());
        summary.version = Some(record.package.1.clone());
        summary.state = record.status.as_str().to_owned();
        summary.ready = record.status == ReleaseStatus::Deployed && problem.is_none();
        let failure = (record.status == ReleaseStatus::Failed).then(|| failure(record, show_secrets));
        summary.message = Some(Vec::from_iter([Some(origin), failure, problem].into_iter().flatten()).join("; "));
        Status { summary, health: convert(&health), ..Status::default() }
    }

    /// After a failed upgrade, this is the version of an earlier revision.
    async fn deployed_version(&self, cluster: &Cluster) -> Option<String> {
        let revision = self.listed.deployed_revision?;
        match &self.record {
            Ok(record) if record.revision == revision => Some(record.package.1.clone()),
            _ => Some(cluster.release_revision(self.id(), revision).await.ok()??.package.1),
        }
    }
}

/// By the built-in checks, which the operator also uses by default. Objects without a check are not read.
async fn live_health(cluster: &Cluster, record: &Record, show_secrets: bool) -> ApplicationHealth {
    let assessor = Assessor::default();
    let objects = Vec::from_iter(record.objects.iter().filter(|it| assessor.covers(&it.object)));
    let assessed = health::assess_live(cluster, &objects, &assessor, &[]).await;
    // Messages are not truncated, because that could cut a secret in two.
    let mut health = summarize(assessed.iter(), assessor.compatibility(), HEALTH_RESOURCES, usize::MAX);
    if !show_secrets && health.resources.iter().any(|it| !it.message.is_empty()) {
        let secrets = SecretSources { records: std::slice::from_ref(record), ..SecretSources::default() }.secrets();
        for resource in &mut health.resources {
            resource.message = secrets.mask_text(&resource.message);
        }
    }
    health
}

fn failure(record: &Record, show_secrets: bool) -> String {
    match history::description(record, show_secrets) {
        whole if whole == record.description => whole,
        redacted => format!("{redacted}, see --show-secrets"),
    }
}

/// The worst object and its verdict, unless the release is as it should be.
fn problem(health: &ApplicationHealth) -> Option<String> {
    if matches!(health.status.parse(), Ok(Verdict::Healthy | Verdict::Suspended)) {
        return None;
    }
    Some(match health.resources.first() {
        Some(worst) if worst.message.is_empty() => format!("{} is {}", worst.resource, worst.status),
        Some(worst) => format!("{} is {}: {}", worst.resource, worst.status, worst.message),
        None => health.status.clone(),
    })
}
