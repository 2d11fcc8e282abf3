//! The definitions in `crds/` of a module, in place before its first hook runs.
//!
//! They go the way of a release that has nothing else, without a record: the same grant, the same look at whose they are,
//! the same refusal of an upgrade that would lose objects. Nothing ever deletes them.

use std::sync::Arc;

use barbless_domain::application::Intent;
use barbless_domain::event::{Answer, Failure};
use barbless_domain::gate::{DataAtRisk, DeletionRule};
use barbless_domain::limits;
use barbless_domain::reason::Code;
use barbless_domain::release::spec::PlanOptions;
use barbless_domain::release::tracking::Tracking;
use barbless_domain::release::{PlanInput, ReleaseAction, conflict};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::progress::{MANAGER, reporting_options};
use super::{Release, executor};
use crate::reconciler::gate::propose;
use crate::reconciler::templates::read_crds;
use crate::reconciler::webhooks::Conversions;

/// Creates and updates the definitions of the package in force, and waits until they are established. It can be dropped at
/// any point. A dry run serves no webhook, so its definitions get no conversion.
pub(crate) async fn ensure(release: &Release, intent: &Intent, is_dry_run: bool) -> Result<(), Answer> {
    let package = release.packages.current()?;
    let files = Arc::clone(&package.package);
    let (mut definitions, warnings) = tokio::task::spawn_blocking(move || read_crds(&files))
        .await
        .map_err(|error| Code::InternalError.failure(format!("reading crds/: {error}")))??;
    for warning in warnings {
        release.env.caution(warning);
    }
    let conversions = Conversions::prepare(&release.env, &package, &mut definitions, is_dry_run)?;
    if !definitions.is_empty() {
        let input = PlanInput {
            application: &release.env.id,
            package: &package.package.manifest.name,
            action: ReleaseAction::Install,
            rendered: Vec::new(),
            definitions,
            previous: &[],
            maintenance: false,
            skip_hooks: true,
        };
        let proposal =
            Box::pin(propose(&release.gate, package.origin(), input, PlanOptions::default(), Vec::new())).await?;
        // The administrator who enables a module decides what its CRDs are.
        let admitted =
            Box::pin(proposal.admit(&release.gate, intent, (DeletionRule::Allowed, DataAtRisk::default()))).await?;
        let (mut options, reported) =
            reporting_options(release, limits::DEFINITIONS_DEADLINE, &CancellationToken::new());
        // The status tracks releases, and this is none.
        options.tracking = watch::channel(Tracking::default()).0;
        // Whoever installed a definition before, the module says from now on what it is.
        options.rules = conflict::take_all(&admitted.plan().definitions);
        let applied = Box::pin(executor::apply(&release.env.cluster, &admitted, options)).await;
        reported.await;
        applied.map_err(|error| Failure {
            hint: error.hint().map(str::to_owned),
            ..Failure::new(error.reason(), error.chain())
        })?;
        Box::pin(conversions.register(&release.env, MANAGER)).await?;
    }
    Ok(())
}
