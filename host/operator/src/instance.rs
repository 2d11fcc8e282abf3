//! The configuration that the operator gives the reconciler of an Application, and the dry run of a draft.

use std::sync::Arc;

use barbless_cluster::SeenApplication;
use barbless_engine::bundle::Bundles;
use barbless_engine::reconciler::{ApprovalSource, Grants, Instance, OperatorRole, Role};
use barbless_package::catalogue::LOCAL;
use barbless_package::configuration::Trust;
use barbless_package::package::requirement::AbsentModules;
use barbless_package::values::settings_from::SourceAccess;
use tokio::sync::watch;

use crate::shared::Shared;

pub(crate) fn launch(
    shared: &Shared,
    seen: &SeenApplication,
    trust: Trust,
    bundles: Arc<dyn Bundles>,
    absent_modules: watch::Receiver<AbsentModules>,
) -> Instance {
    let approvals = uses_approvals(&trust).then(|| ApprovalSource {
        repository: seen.application.spec.package_repository_name.as_deref().unwrap_or(LOCAL).to_owned(),
        approvals: shared.approvals.subscribe(),
    });
    let config = &shared.config;
    // A development cluster has one user.
    let knows_authors = config.https.webhook_configuration.is_some() || config.is_development;
    let role = Role::Operator(OperatorRole {
        uid: seen.uid.clone(),
        configuration: shared.fleet.configuration(),
        approvals,
        repositories: Arc::new(shared.catalogue.clone()),
        attachment_limits: trust.of_attachments().limits(shared.services.sandbox.overrides()),
        in_operator_namespace: seen.id.namespace() == config.namespace && config.watch_namespace.is_none(),
        source_access: if knows_authors { SourceAccess::OfAuthor } else { SourceAccess::ByConsent },
        absent_modules,
        intervals: config.intervals,
        auto_grant: shared.auto_grant(&seen.application.spec.package_name),
    });
    Instance::launch(role, seen.id.clone(), bundles, Grants::Configured(trust))
        .in_development(shared.config.is_development)
}

pub(crate) fn uses_approvals(trust: &Trust) -> bool {
    trust.needs_approval() || trust.attachments().may_need_approval()
}
