//! `install -o yaml`: the objects for the operator, to keep in Git.

use barbless_cluster::Cluster;
use barbless_engine::reconciler::{Grants, Purpose};
use barbless_engine::report::{Exit, Report};
use barbless_engine::review::{Change, Review};
use barbless_lifecycle::install::approvals::{ApprovalAction, of_attachments};
use barbless_lifecycle::install::label_tracking::check_label_tracking;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_package::identity::ApplicationId;
use barbless_package::manifest::gitops::{GitOwner, SUBSTITUTE, TRACKING_ID};
use barbless_package::reason::Code;
use barbless_package::request::AWAIT_PACKAGE;
use serde_json::{Value, json};

use super::application::Draft;
use super::preview::{self, Preview, Setup};
use super::release::{Reconciler, Release};
use super::repository::Repository;
use super::{Request, ask_if_allowed, check_flags, operator, secret_settings};
use crate::cli::Manifests;
use crate::commands::debug::Session;
use crate::connection::namespace_from_environment;
use crate::local_package::KUBERNETES_VERSION;
use crate::local_platform::LocalPlatform;
use crate::{local_cluster, output};

/// The permissions come from a render against the cluster of the kubeconfig, or against an empty one if there is none.
pub(super) async fn print(request: &Request<'_>, format: Manifests) -> Result<Exit, Report> {
    let args = request.args;
    check_flags(args, Reconciler::Operator)?;
    let session = match Session::open(&args.connection).await {
        Err(report) if args.connection.names_cluster() => return Err(report),
        session => session.ok(),
    };
    let namespace = args.namespace.as_deref().or(session.as_ref().map(|it| it.config.default_namespace.as_str()));
    let of_environment = namespace_from_environment()?;
    let namespace = namespace.or(of_environment.as_deref()).unwrap_or("default");
    let release = match &session {
        Some(session) => Box::pin(Release::find(session, namespace, &args.name, false)).await?,
        None => Release::new(namespace, &args.name)?,
    };
    let repository = Box::pin(Repository::for_git(session.as_ref(), request, &release)).await?;
    let mut draft = Draft::new(request, &release, Reconciler::Operator)?;
    secret_settings::require_file(request, &draft)?;
    let mut secrets = Vec::from_iter(draft.secret.as_ref().map(|it| it.object.clone()));
    repository.name_in(&mut draft);
    annotate_for_git(&mut draft);
    let preview = match &session {
        Some(session) => Box::pin(operator::preview(session, request, &draft)).await?,
        None => Box::pin(preview_offline(request, &draft)).await?,
    };
    if let Some(session) = &session {
        secrets.extend(Box::pin(preview.adopted.move_into(&mut draft, session, request, &preview.secrets)).await?);
        let is_in_git = release.application.as_ref().is_some_and(|it| GitOwner::of(&it["metadata"]).is_some());
        if !is_in_git
            && let Err(risk) = check_label_tracking(
                &args.name,
                &Box::pin(live_objects(session, &release.id, Some(&preview.review))).await?,
            )
        {
            output::tell(&format!("warning: {}; {}", risk.message, risk.hint.unwrap_or_default()));
        }
    }
    let (application, package) = (&release.id, &request.manifest.name);
    let approval =
        ApprovalRequest { application, repository: &repository.name, package, permissions: &preview.permissions };
    let mut attachments = preview.attachment_request(&approval);
    if let Some(needed) = &attachments
        && let Some(session) = &session
    {
        let existing = ask_if_allowed(session, session.cluster.approvals()).await?.unwrap_or_default();
        if of_attachments(needed, request.attachments.as_ref(), &[], &existing) == ApprovalAction::LeaveUnseen {
            output::tell(
                "the attachments get no approval, because this command was not given their text; use `barbless approve`",
            );
            attachments = None;
        }
    }
    let own_namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
    let objects = [
        args.create_namespace.then_some(own_namespace),
        repository.manifest(),
        Some(from_git(barbless_cluster::approval_object(&approval))),
        attachments.as_ref().map(barbless_cluster::attachment_approval_object).map(from_git),
        Some(draft.object),
    ];
    let objects: Vec<Value> = objects.into_iter().flatten().collect();
    secret_settings::write_out(request, &secrets)?;
    if let Some(note) = repository.left_to_do() {
        output::tell(&note);
    }
    output::tell("nothing is installed; apply these objects, or commit them to Git");
    output::print(&match format {
        Manifests::Json => format!("{:#}\n", json!({"apiVersion": "v1", "kind": "List", "items": objects})),
        Manifests::Yaml => objects.iter().map(output::yaml).collect::<Result<Vec<_>, _>>()?.join("---\n"),
    })?;
    Ok(Exit::Ok)
}

/// The objects of a plan that exist and may be read, without those of Helm hooks, and the PVCs of former StatefulSets.
pub(in crate::commands) async fn live_objects(
    session: &Session,
    id: &ApplicationId,
    plan: Option<&Review>,
) -> Result<Vec<Value>, Report> {
    let claims = session.cluster.detached_claims(id.namespace(), id.release_name());
    let mut objects = ask_if_allowed(session, claims).await?.unwrap_or_default();
    let parts = plan.map_or(&[][..], |it| &it.document.objects);
    for part in parts.iter().filter(|it| !matches!(it.change, Change::Create) && it.events.is_empty()) {
        match ask_if_allowed(session, session.cluster.get(&part.target)).await {
            Err(report) if report.code == Code::KindNotServed => {}
            live => objects.extend(live?.flatten()),
        }
    }
    Ok(objects)
}

fn annotate_for_git(draft: &mut Draft) {
    draft.annotate(AWAIT_PACKAGE, "true".to_owned());
    if let Some(annotations) = draft.object["metadata"]["annotations"].as_object_mut() {
        annotations.remove(TRACKING_ID);
    }
    if draft.object["spec"]["hooks"].to_string().contains('$') {
        draft.annotate(SUBSTITUTE, "disabled".to_owned());
        if draft.object["spec"]["settings"].to_string().contains("${") {
            output::tell(
                "warning: Flux substitutes no variable in an Application with this script; move such settings to settingsFrom",
            );
        }
    }
}

pub(super) async fn preview_offline(request: &Request<'_>, draft: &Draft) -> Result<Preview, Report> {
    let devcluster = local_cluster::start(None, false).await?;
    let cluster = Cluster::new(local_cluster::client_of(&devcluster));
    let preview = async {
        cluster.ensure_namespace(draft.seen()?.id.namespace()).await?;
        let setup = Setup {
            grants: Grants::AsAsked,
            purpose: Some(Purpose::SurveyInstall),
            platform: LocalPlatform::of_package(&request.chart.path, None, KUBERNETES_VERSION)?,
            reconciler: Reconciler::Operator,
            cluster: "an empty one, because you may not read this one".to_owned(),
            namespace_uid: None,
        };
        preview::of(&cluster, request, draft, setup).await
    };
    let preview = Box::pin(preview).await;
    devcluster.stop().await;
    preview
}

/// Marks an approval as one that can be deleted just before its Application, which is no revocation.
fn from_git(mut approval: Value) -> Value {
    approval["metadata"]["annotations"] = json!({AWAIT_PACKAGE: "true"});
    approval
}
