//! The released way for a program to make a plan.

use std::sync::Arc;

use barbless_cluster::crd::Maintenance;
use barbless_cluster::{Cluster, harmless};
use barbless_domain::application::Observed;
use barbless_domain::identity::ApplicationId;
use barbless_domain::queue::Time;
use barbless_domain::reason::Code;
use barbless_domain::release::conflict::Rule;
use barbless_engine::bundle::Bundles;
use barbless_engine::reconciler::{DevRole, Grants, Instance, Role};
use barbless_engine::report::Report;
use barbless_engine::review::{Document, Review};
use barbless_sandbox::Sandbox;
use serde_json::Value;

use super::{PlanSettings, predict};
use crate::cli::AttachFlags;
use crate::local_platform::LocalPlatform;

/// What is to be planned.
pub struct PlanRequest {
    /// The application.
    pub id: ApplicationId,
    /// Name of its package.
    pub package: String,
    /// Version of its package.
    pub version: String,
    /// Where its bundle comes from.
    pub bundles: Arc<dyn Bundles>,
    /// What its hooks may do.
    pub grants: Grants,
    /// `spec.settings`.
    pub settings: Value,
    /// `spec.maintenance`.
    pub maintenance: bool,
    /// What Helm installed under the same name is taken over.
    pub take_over: bool,
    /// `spec.resourceRequests`.
    pub resource_requests: Vec<barbless_domain::resources::ResourceRequest>,
    /// What the operator says about fields of other managers.
    pub rules: Vec<Rule>,
    /// Leave Helm hooks out.
    pub skip_helm_hooks: bool,
    /// Show secrets.
    pub show_secrets: bool,
    /// The moment that hooks and templates see.
    pub now: Time,
    /// The cluster, in words.
    pub cluster: String,
}

impl std::fmt::Debug for PlanRequest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PlanRequest").field("id", &self.id).field("version", &self.version).finish_non_exhaustive()
    }
}

/// Makes a plan. Nothing is written through the client, whatever the package wants.
///
/// # Errors
/// If the package or its settings are bad, or the API server does not answer. What goes wrong once hooks have run is a
/// problem in the plan.
pub async fn foresee(client: kube::Client, sandbox: Sandbox, wish: &PlanRequest) -> Result<Document, Report> {
    Ok(Box::pin(foresee_review(client, sandbox, wish)).await?.document)
}

/// The same, with all that commands show.
///
/// # Errors
/// As [`foresee`].
pub async fn foresee_review(client: kube::Client, sandbox: Sandbox, wish: &PlanRequest) -> Result<Review, Report> {
    let cluster = Cluster::new(harmless(client));
    let local = LocalPlatform::complete(None, true, &[], &cluster.version().await?);
    // The live Application has the fields that a request lacks.
    let mut input = Box::pin(cluster.live_input(&wish.id)).await?;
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
    input.set_resource_requests(wish.resource_requests.clone());
    let role = Role::Dev(DevRole {
        repositories: Some(AttachFlags::default().repositories(&cluster)),
        skips_helm_hooks: wish.skip_helm_hooks,
        ..DevRole::default()
    });
    let instance = Instance::launch(role, wish.id.clone(), Arc::clone(&wish.bundles), wish.grants.clone());
    let settings = PlanSettings {
        show_secrets: wish.show_secrets,
        now: wish.now,
        rules: wish.rules.clone(),
        ..PlanSettings::new(wish.cluster.clone())
    };
    Ok(Box::pin(predict(&cluster, sandbox, instance, input, local, &settings)).await?.review)
}
