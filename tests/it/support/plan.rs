//! Makes a plan in the process of the test, through a client of its choice.

use std::sync::Arc;

use barbless_catalog::Catalogue;
use barbless_cluster::crd::Maintenance;
use barbless_cluster::{Cluster, harmless};
use barbless_engine::bundle::Bundles;
use barbless_engine::reconciler::{self, DevRole, Grants, Instance, PlanSubject, Prediction, Role, Services};
use barbless_engine::report::Report;
use barbless_engine::review::{Document, Review};
use barbless_package::identity::ApplicationId;
use barbless_package::package::requirement::Platform;
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_release::application::{ApplicationInput, Observed};
use barbless_release::release::conflict::Rule;
use barbless_sandbox::Sandbox;
use serde_json::Value;

/// What is to be planned.
pub(crate) struct PlanRequest {
    /// The application.
    pub(crate) id: ApplicationId,
    /// Name of its package.
    pub(crate) package: String,
    /// Version of its package.
    pub(crate) version: String,
    /// Where its bundle comes from.
    pub(crate) bundles: Arc<dyn Bundles>,
    /// What its hooks may do.
    pub(crate) grants: Grants,
    /// `spec.settings`.
    pub(crate) settings: Value,
    /// `spec.maintenance`.
    pub(crate) maintenance: bool,
    /// What Helm installed under the same name is taken over.
    pub(crate) take_over: bool,
    /// What the operator says about fields of other managers.
    pub(crate) rules: Vec<Rule>,
    /// Show secrets.
    pub(crate) show_secrets: bool,
    /// The moment that hooks and templates see.
    pub(crate) now: Time,
    /// The cluster, in words.
    pub(crate) cluster: String,
}

/// Makes a plan. Nothing is written through the client, whatever the package wants.
pub(crate) async fn foresee(client: kube::Client, sandbox: Sandbox, wish: &PlanRequest) -> Result<Document, Report> {
    Ok(Box::pin(foresee_review(client, sandbox, wish)).await?.document)
}

/// The same, with all that commands show.
pub(crate) async fn foresee_review(
    client: kube::Client,
    sandbox: Sandbox,
    wish: &PlanRequest,
) -> Result<Review, Report> {
    let cluster = Cluster::new(harmless(client));
    let kubernetes_version = Platform::parse_server_version(&cluster.version().await?).ok();
    let (_platform, facts) = tokio::sync::watch::channel(Platform { kubernetes_version, ..Platform::default() });
    // The live Application has the fields that a request lacks.
    let live = match Box::pin(cluster.application(&wish.id)).await {
        Err(barbless_cluster::Error::KindNotServed { .. }) => None,
        found => found?,
    };
    let mut input = live.map_or_else(ApplicationInput::default, |it| it.selected_input());
    if input.version() != wish.version || *input.settings() != wish.settings {
        // Such a request would end an automatic rollback.
        input.refused.retain(|it| it.failure.reason != Code::UpgradeRolledBack);
    }
    input.observed = Observed { generation: 1, ..Observed::default() };
    input.spec.package_name.clone_from(&wish.package);
    input.spec.package_version.clone_from(&wish.version);
    input.spec.settings = Some(wish.settings.clone());
    input.spec.settings_from.clear();
    input.spec.maintenance = wish.maintenance.then_some(Maintenance::NoResourceReconciliation);
    input.requests.take_over = wish.take_over;
    input.spec.resource_requests.clear();
    let repositories = Arc::new(Catalogue::new(cluster.clone(), Vec::new(), None));
    let role = Role::Dev(DevRole { repositories: Some(repositories), ..DevRole::default() });
    let instance = Instance::launch(role, wish.id.clone(), Arc::clone(&wish.bundles), wish.grants.clone());
    let mut input = input.for_preview();
    input.spec.settings =
        Some(Box::pin(reconciler::resolve_settings(&cluster, &instance, &[], input.settings())).await?);
    let subject = PlanSubject {
        rules: wish.rules.clone(),
        show_secrets: wish.show_secrets,
        ..PlanSubject::new(&instance.id, &input, wish.cluster.clone())
    };
    let services = Services::temporary(cluster, sandbox, "plan", facts);
    Ok(Box::pin(Prediction::make(services, instance.for_plan(wish.now), input, subject)).await?.review)
}
