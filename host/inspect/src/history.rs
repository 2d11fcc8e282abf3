//! The revisions of a release, from its records.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{Cluster, Record};
use barbless_engine::documents::{ObjectChange, Redacted, Revision, RevisionChanges, RollbackPlan, convert};
use barbless_engine::format::text_of;
use barbless_engine::reconciler::{Inspection, RollbackPrediction, RollbackRequest};
use barbless_engine::redaction::revisions::RevisionMask;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::Report;
use barbless_package::attachment::draft::edits_of;
use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_release::release::ReleaseObject;
use barbless_release::release::access_changes::attachment_changes;
use serde_json::Value;

use super::errors::refusal;
use super::query::Options;

/// Oldest first.
pub(super) async fn document(cluster: &Cluster, id: &ApplicationId, show_secrets: bool) -> Result<Redacted, Report> {
    let history = cluster.release_history(id).await.map_err(refusal)?;
    let secrets = if show_secrets { Secrets::shown() } else { Secrets::default() };
    Ok(Redacted::list(history.iter().map(|record| Redacted::new(&item(record, show_secrets), &secrets))))
}

/// One revision, with what it changed. `known` are the secrets that only the reconciler has seen, such as lookups.
pub(super) async fn revision(
    id: &ApplicationId,
    options: &Options,
    inspection: &Inspection,
    known: &Secrets,
) -> Result<Redacted, Report> {
    let history = inspection.cluster().release_history(id).await.map_err(refusal)?;
    let record = history.iter().find(|it| Some(it.revision) == options.revision).ok_or_else(|| {
        Report::new(Code::RevisionNotFound.as_str(), "there is no record of this revision")
            .hint("barbless history lists the revisions")
    })?;
    let mask = if options.show_secrets { RevisionMask::shown() } else { inspection.revision_mask(&history, known) };
    if options.plan_rollback == Some(true) {
        let request =
            RollbackRequest { history: &history, target: record, mask: &mask, show_secrets: options.show_secrets };
        let plan = rollback_plan(
            &request,
            Box::pin(inspection.plan_rollback(&request, options.force_conflicts == Some(true))).await,
        );
        return Ok(Redacted::new(&plan, mask.secrets()).with_review(plan.review.as_ref()));
    }
    let previous = history.iter().rfind(|it| it.revision < record.revision);
    let attachments =
        |of: Option<&Record>| of.and_then(Record::identity).map(|it| it.attachments.all).unwrap_or_default();
    let document = RevisionChanges {
        revision: item(record, options.show_secrets),
        compared_with: previous.map(|it| it.revision),
        changes: changes(
            &by_name(previous.iter().flat_map(|it| &it.objects)),
            &by_name(&record.objects),
            record,
            &mask,
        ),
        attachment_changes: attachment_changes(&record.application, &attachments(previous), &attachments(Some(record))),
    };
    Ok(Redacted::new(&document, mask.secrets()))
}

/// The document of a rollback's dry run. Only its objects are masked.
pub fn rollback_plan(request: &RollbackRequest<'_>, prediction: Result<RollbackPrediction, Failure>) -> RollbackPlan {
    let RollbackRequest { history, target, mask, .. } = *request;
    let from = history.last().map_or(0, |it| it.revision);
    let mut document = RollbackPlan { revision: target.revision, from, ..RollbackPlan::default() };
    match prediction {
        Ok(RollbackPrediction { review: scoped, plan, pending_deletion }) => {
            // The newest record of an object counts.
            let recorded = history.iter().flat_map(|it| &it.objects);
            let before =
                by_name(recorded.filter(|it| plan.previous.contains(&it.target) && !plan.kept.contains(&it.target)));
            document.changes = changes(&before, &by_name(&plan.objects), target, mask);
            document.needs_approval = pending_deletion.map(|it| it.objects).unwrap_or_default();
            let review = scoped.to_review();
            document.problem = convert(&review.document.problems.first());
            document.pruned_revisions = review.pruned_revisions;
            document.review = Some(scoped);
        }
        Err(failure) => document.problem = convert(&failure),
    }
    document
}

/// The details of an error can quote anything, including secrets that no record has.
pub(super) fn description(record: &Record, show_secrets: bool) -> String {
    match record.description.split_once(": ").filter(|_| !show_secrets) {
        Some((summary, _)) => format!("{summary}: (details redacted)"),
        None => record.description.clone(),
    }
}

fn item(record: &Record, show_secrets: bool) -> Revision {
    let (change, origin) = record
        .identity()
        .filter(|_| !record.written_by_helm)
        .map(|it| (it.revision.change, it.revision.origin))
        .unwrap_or_default();
    Revision {
        revision: record.revision,
        status: record.status.as_str().to_owned(),
        package: record.package.0.clone(),
        version: record.package.1.clone(),
        updated: record.last_deployed.map(|it| format!("{it:.0}")),
        rollback_of: record.rollback_of,
        follow_up: change.is_some_and(|it| it.is_follow_up),
        cause: origin.as_ref().map(|it| it.cause.as_str().to_owned()),
        requested_by: origin.and_then(|it| it.requested_by),
        objects: record.objects.len(),
        description: description(record, show_secrets),
    }
}

/// By kind, name, namespace and group.
type Objects<'a> = BTreeMap<[&'a str; 4], &'a Value>;

/// `record` says what attachments did to the objects.
fn changes(before: &Objects<'_>, after: &Objects<'_>, record: &Record, mask: &RevisionMask) -> Vec<ObjectChange> {
    let names = BTreeSet::from_iter(before.keys().chain(after.keys()));
    let attachments = record.identity().map(|it| it.attachments).unwrap_or_default();
    let changes = names.into_iter().filter(|name| before.get(*name) != after.get(*name)).map(|name| {
        let (before, after) = mask.mask_objects(before.get(name).copied(), after.get(name).copied());
        let [kind, name, ..] = name;
        ObjectChange {
            object: format!("{kind}/{name}"),
            before,
            after,
            edits: edits_of(&attachments.changes, kind, name).collect(),
        }
    });
    changes.collect()
}

fn by_name<'a>(objects: impl IntoIterator<Item = &'a ReleaseObject>) -> Objects<'a> {
    let objects = objects.into_iter().map(|it| &it.object).map(|object| {
        let [name, namespace] = ["name", "namespace"].map(|key| text_of(&object["metadata"][key]));
        let group = text_of(&object["apiVersion"]).rsplit_once('/').map_or("", |it| it.0);
        ([text_of(&object["kind"]), name, namespace, group], object)
    });
    objects.collect()
}
