//! The revisions of a release, from its records.

use barbless_cluster::Cluster;
use barbless_domain::identity::ApplicationId;
use barbless_engine::redaction::Redactor;
use barbless_engine::report::Report;
use serde_json::{Value, json};

use super::errors::refusal;

/// Oldest first.
pub(super) async fn document(cluster: &Cluster, id: &ApplicationId, show_secrets: bool) -> Result<Value, Report> {
    let history = cluster.release_history(id).await.map_err(refusal)?;
    // The description of a failed revision is an error, which can quote anything.
    let redactor = Redactor::default();
    history.iter().filter(|_| !show_secrets).for_each(|record| redactor.add_record(record, None));
    let items = history.iter().map(|record| {
        let mut description = record.description.clone();
        redactor.redact(&mut description);
        json!({
            "revision": record.revision, "status": record.status.as_str(), "package": record.package.0,
            "version": record.package.1, "updated": record.last_deployed.map(|it| format!("{it:.0}")),
            "rollbackOf": record.rollback_of, "objects": record.objects.len(), "description": description,
        })
    });
    Ok(json!({"items": items.collect::<Value>()}))
}
