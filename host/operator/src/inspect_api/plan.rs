//! Plans the draft of an Application with the configuration, the packages and the credentials of the operator.

use std::sync::Arc;

use axum::body::{Body, Bytes, to_bytes};
use barbless_cluster::{SeenApplication, User, crd};
use barbless_engine::documents::Redacted;
use barbless_engine::nodes::Nodes;
use barbless_engine::reconciler::{OperatorDraft, Services};
use barbless_engine::report::{Exit, Report};
use barbless_engine::review::{DraftRequest, DraftResponse};
use barbless_inspect::query::ANSWER_BYTES;
use barbless_lifecycle::update::{UpdateSpec, UpdateStatus};
use barbless_package::catalogue::LOCAL;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_package::run::Sum;
use barbless_release::application::ApplicationInput;
use serde::Deserialize as _;
use serde_json::json;
use tokio::sync::watch;

use self::access::PlanView;
use crate::shared::Shared;
use crate::{fleet, instance};

pub(super) mod access;

/// Bytes of a request. An API server stores no larger object.
const REQUEST_BYTES: usize = 2 * 1024 * 1024;
/// JSON values of a request: more than the admission webhook accepts in a spec.
const REQUEST_NODES: u32 = 25_000;

pub(super) async fn read_body(body: Body) -> Result<Bytes, Report> {
    to_bytes(body, REQUEST_BYTES).await.map_err(|_| too_large(&format!("{} MiB", REQUEST_BYTES >> 20)))
}

fn too_large(limit: &str) -> Report {
    let report = Report::new(Code::SpecTooLarge.as_str(), format!("the draft exceeds {limit}"));
    report.hint("move bulk data to a ConfigMap").exit(Exit::Usage)
}

fn parse(body: &[u8]) -> Result<DraftRequest, Report> {
    let malformed = |error: serde_json::Error| Report::of(Code::BadApplication.as_str(), &error).exit(Exit::Usage);
    let Nodes(nodes) = serde_json::from_slice(body).map_err(malformed)?;
    if nodes > REQUEST_NODES {
        return Err(too_large(&format!("{REQUEST_NODES} JSON values")));
    }
    serde_json::from_slice(body).map_err(malformed)
}

/// `user` has passed [`access::admit`], which has read `live`.
pub(super) async fn answer(
    shared: &Shared,
    user: &User,
    id: &ApplicationId,
    live: Option<&SeenApplication>,
    body: &[u8],
) -> Result<Redacted, Report> {
    require_managed(shared, id).await?;
    let mut request = parse(body)?;
    let application = application(id, &request)?;
    Box::pin(access::check_draft(&shared.cluster, user, &application, &request)).await?;
    request.assume_approval = request.assume_approval && access::may_approve(&shared.cluster, user).await?;
    tracing::info!(user = user.username, application = %id, reveals = request.show_secrets, "a draft is planned");
    let view = match access::may_read_secrets(&shared.cluster, user, id.namespace()).await? {
        true => PlanView::Whole,
        false => PlanView::WithoutSecrets { namespace: id.namespace() },
    };
    let mut draft = draft(shared, &application, live, &request);
    let mut response = Box::pin(draft.plan()).await?;
    let has_secrets = matches!(&response, DraftResponse::Planned(plan) if plan.has_existing_secrets());
    if view != PlanView::Whole && has_secrets {
        // "Nothing to apply" would confirm a guess at a secret value.
        draft.input.requests.upgrade = Some(jiff::Timestamp::now().to_string());
        response = Box::pin(draft.plan()).await?;
    }
    if let DraftResponse::Planned(plan) = &mut response {
        Box::pin(access::hide_unreadable(&shared.cluster, user, &mut plan.review.document, view)).await?;
        if view != PlanView::Whole {
            plan.hide_secrets();
        }
    }
    let document = Redacted::draft_plan(&response);
    if Sum::of(&document).bytes > ANSWER_BYTES {
        return Err(Report::new(Code::AnswerTooLarge.as_str(), format!("the plan exceeds {} MiB", ANSWER_BYTES >> 20)));
    }
    Ok(document)
}

/// Fails unless this operator would start a reconciler in the namespace now.
async fn require_managed(shared: &Shared, id: &ApplicationId) -> Result<(), Report> {
    if let Some(watched) = shared.config.watch_namespace.as_ref().filter(|it| *it != id.namespace()) {
        return Err(Report::new(Code::OperatorNotFound.as_str(), format!("this operator manages only {watched}"))
            .hint("name the operator of the namespace with --operator-namespace"));
    }
    if let Some(modules) = shared.modules() {
        if modules.namespace() == id.namespace() {
            let message = "this namespace has the releases and Secrets of the modules";
            return Err(Report::new(Code::NamespaceOfModules.as_str(), message).exit(Exit::Denied));
        }
        if modules.paused().borrow().is_none() {
            let message = "this replica does not reconcile yet, because it waits for the modules";
            return Err(Report::new(Code::NotLeader.as_str(), message).hint("retry shortly"));
        }
    }
    shared.fleet.synced().await;
    Ok(())
}

/// The name comes from the path, for which the access was checked. A caller cannot supply a UID or a status.
fn application(id: &ApplicationId, request: &DraftRequest) -> Result<SeenApplication, Report> {
    let gvk = crd::gvk("Application");
    let metadata =
        json!({"namespace": id.namespace(), "name": id.name(), "generation": 1, "annotations": request.annotations});
    let object = json!({"apiVersion": gvk.api_version(), "kind": gvk.kind, "metadata": metadata, "spec": request.spec});
    SeenApplication::parse(&object).map_err(|bad| Report::from(bad.failure()).exit(Exit::Usage))
}

fn draft<'a>(
    shared: &Shared,
    application: &'a SeenApplication,
    live: Option<&SeenApplication>,
    request: &'a DraftRequest,
) -> OperatorDraft<'a> {
    let id = &application.id;
    let spec = &application.application.spec;
    let repository = spec.package_repository_name.as_deref();
    let catalogue = match &request.repository_spec {
        Some(draft) => shared.catalogue.of_draft(repository.unwrap_or(LOCAL), draft),
        None => shared.catalogue.clone(),
    };
    let bundles = catalogue.bundles(repository, &spec.package_name);
    let trust = fleet::trust(&shared.fleet.configuration().borrow(), application);
    let platform = watch::channel(shared.fleet.platform_for(id)).1;
    let sandbox = shared.services.sandbox.clone();
    let mut services =
        Arc::unwrap_or_clone(Services::temporary(shared.cluster.for_dry_runs(), sandbox, "plan", platform.clone()));
    services.library = shared.services.library.clone();
    let mut services = Arc::unwrap_or_clone(services.of(id.namespace(), &trust, platform));
    services.cluster = services.cluster.for_local_application(application);
    let absent_modules = watch::channel(shared.fleet.absent_modules_for(id)).1;
    OperatorDraft {
        services: Arc::new(services),
        instance: instance::launch(shared, application, trust, bundles, absent_modules)
            .with_draft_sources(request.sources.clone()),
        application,
        input: input(application, live),
        request,
    }
}

/// The input of the draft, with the version that an update or an automatic rollback has selected.
fn input(draft: &SeenApplication, live: Option<&SeenApplication>) -> ApplicationInput {
    let mut input = draft.input();
    let stored = live.and_then(|it| it.application.status.as_ref()?.update.as_deref());
    if let Some(status) = stored.and_then(|it| UpdateStatus::deserialize(it).ok()) {
        status.select(&UpdateSpec::from(&draft.application.spec), &mut input);
    }
    input
}
