//! Writes the approvals and the Application, so that a refused Application leaves neither.

use barbless_cluster::{Cluster, crd, harmless};
use barbless_engine::report::Report;
use barbless_lifecycle::install::Progress;
use barbless_lifecycle::install::answer::status_of;
use barbless_package::attachment;
use barbless_package::grant::policy::USABLE_BY;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_package::request::{COMMAND, CONFIRMED_PLAN, RETRY, ROLLBACK_TO};
use barbless_release::application::CommandRequest;
use barbless_release::release::{adoption, scope};
use serde_json::Value;

use super::Submission;
use crate::commands::debug::Session;
use crate::commands::install::application::Draft;
use crate::commands::install::approvals::{self};
use crate::commands::install::release::{Release, parse};
use crate::commands::install::{Request, ask, ask_if_allowed, confirmation};

/// Returns the Application as it was written. The operator has to stay within the plan.
pub(super) async fn write(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    mut draft: Draft,
    plan: &Submission<'_>,
) -> Result<Value, Report> {
    let Submission { approvals, preview: confirmed, on_failure, .. } = plan;
    if release.application.as_ref().is_some_and(|it| Progress::of(it) != Progress::Applied) {
        draft.annotate(RETRY, jiff::Timestamp::now().to_string());
    }
    let mut created = Vec::new();
    let attempt = async {
        let dry_run = Cluster::new(harmless(session.cluster.client().clone()));
        let mut stored = send(session, &dry_run, release, &draft).await?;
        remove_replaced_rollback(&mut stored, release);
        Box::pin(require_fields(session, request, &draft, &stored)).await?;
        require_planned_requests(&draft, &stored)?;
        if let Some(plan) = confirmed {
            confirmation::check_version(&stored, &plan.review.document.version)?;
            let mut scope = plan.scope.clone();
            // A local plan lacks the edits of required extensions.
            scope.changes.take_if(|_| !plan.is_from_operator());
            if let Some(annotation) = confirmation::for_operator(&stored, &scope)? {
                draft.annotate(CONFIRMED_PLAN, annotation);
            }
        }
        let earlier = release
            .application
            .as_ref()
            .map(parse)
            .transpose()?
            .map(|it| it.input().requests.rotations)
            .unwrap_or_default();
        let command = CommandRequest {
            on_failure: on_failure.clone(),
            timeout_seconds: request.args.rollback_on_failure.then(|| request.timeout().as_secs().max(1)),
            rotations: Vec::from_iter(&draft.seen()?.input().requests.rotations - &earlier),
            force_conflicts: request.args.force_conflicts,
            take_over: request.args.take_ownership,
            user: session.user_name().await.ok(),
            ..CommandRequest::new(parse(&stored)?.generation(), jiff::Timestamp::now())
        };
        draft.annotate(COMMAND, command.to_annotation());
        if request.args.take_ownership {
            Box::pin(consent_to_adoption(session, &release.id)).await?;
        }
        approvals.create(session, &mut created).await?;
        send(session, &session.cluster, release, &draft).await
    };
    let report = match Box::pin(attempt).await {
        Ok(written) => return Ok(written),
        Err(report) => report,
    };
    let target = ObjectRef {
        gvk: crd::gvk("Application"),
        namespace: release.id.namespace().to_owned(),
        name: release.id.name().to_owned(),
    };
    let live = ask(session, session.cluster.get(&target)).await.unwrap_or_else(|_| release.application.clone());
    let is_changed = version_of(live.as_ref()) != version_of(release.application.as_ref());
    let spec = live.map(|mut it| it["spec"].take()).unwrap_or_default();
    // The write took effect after all, or an overlapping command needs the same approvals.
    let is_same = |field: &str| spec[field] == draft.object["spec"][field];
    if !(is_changed && is_same("packageVersion") && attachment::FIELDS.into_iter().all(is_same)) {
        approvals::withdraw(session, &created).await;
    }
    Err(if is_changed && spec != draft.object["spec"] { scope::overtaken().into() } else { report })
}

/// The operator ignores the request for a rollback that was there before the command.
fn remove_replaced_rollback(stored: &mut Value, release: &Release) {
    let Some(before) = release.application.as_ref().filter(|it| status_of(it).change.is_some()) else { return };
    if let Some(annotations) = stored.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut) {
        annotations
            .retain(|name, value| name != ROLLBACK_TO || *value != before["metadata"]["annotations"][ROLLBACK_TO]);
    }
}

/// Annotates the newest release record, because an operator without its webhook cannot tell that this user may read it.
async fn consent_to_adoption(session: &Session, id: &ApplicationId) -> Result<(), Report> {
    let secret = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
    let labels = format!("owner=helm,name={}", id.release_name());
    let listed = ask_if_allowed(session, session.cluster.list(&secret, Some(id.namespace()), &labels)).await?;
    let records = listed.unwrap_or_default();
    let newest = records.iter().max_by_key(|it| it["metadata"]["labels"]["version"].as_str()?.parse::<u32>().ok());
    if let Some(record) = newest.filter(|_| !adoption::is_consented(id, &records)) {
        let consent = [(USABLE_BY.to_owned(), id.name().to_owned())].into();
        ask_if_allowed(session, session.cluster.annotate_unchanged(record, &consent)).await?;
    }
    Ok(())
}

/// Fails if somebody has changed a request in the annotations since the draft was made. That leaves the generation as it is.
fn require_planned_requests(draft: &Draft, stored: &Value) -> Result<(), Report> {
    let mut planned = stored.clone();
    planned["metadata"]["annotations"] =
        draft.object["metadata"]["annotations"].as_object().cloned().unwrap_or_default().into();
    Ok(scope::check_requests(&parse(&planned)?.input(), &parse(stored)?.input())?)
}

/// What the preconditions of a write compare.
fn version_of(application: Option<&Value>) -> Option<[&Value; 2]> {
    application.map(|it| [&it["metadata"]["uid"], &it["metadata"]["generation"]])
}

async fn send(session: &Session, cluster: &Cluster, release: &Release, draft: &Draft) -> Result<Value, Report> {
    match &release.application {
        None => ask(session, cluster.create_for_user(&draft.object)).await,
        Some(live) => ask(session, cluster.replace_spec(live, &draft.object["spec"], &draft.annotations)).await,
    }
}

/// Fails if the API server drops a field of the draft that matters, because the operator's CRDs are older than this command.
async fn require_fields(session: &Session, request: &Request<'_>, draft: &Draft, stored: &Value) -> Result<(), Report> {
    let is_dropped = |field: &str| {
        let pointer = format!("/spec/{}", field.replace('.', "/"));
        let is_set = |value: &Value| !value.is_null() && value.as_array().is_none_or(|it| !it.is_empty());
        stored.pointer(&pointer).is_none() && draft.object.pointer(&pointer).is_some_and(is_set)
    };
    let release_fields = draft.object["spec"]["release"].as_object().into_iter().flatten();
    let release_fields = release_fields.map(|(key, _)| format!("release.{key}"));
    let fields =
        ["dependsOn", "settingsFrom"].into_iter().chain(attachment::FIELDS).map(str::to_owned).chain(release_fields);
    let mut dropped = Vec::from_iter(fields.filter(|it| is_dropped(it)));
    if is_dropped("integerSettings") && !Box::pin(renders_same_with_floats(session, request, draft)).await {
        dropped.push("integerSettings".to_owned());
    }
    if dropped.is_empty() {
        return Ok(());
    }
    let message = format!("the operator's CRDs are older than this command, and lack spec.{}", dropped.join(", spec."));
    Err(Report::new(Code::BadArguments.as_str(), message)
        .hint("upgrade the operator and its CRDs, or use the command of its version"))
}

/// False if that is not known.
async fn renders_same_with_floats(session: &Session, request: &Request<'_>, draft: &Draft) -> bool {
    let mut floats = draft.clone();
    floats.object["spec"]["integerSettings"] = Value::Array(Vec::new());
    let Ok(wanted) = Box::pin(super::preview(session, request, draft)).await else { return false };
    Box::pin(super::preview(session, request, &floats))
        .await
        .is_ok_and(|it| it.manifest_digest == wanted.manifest_digest)
}
