//! The definitions in `crds/` that have to be in place before the first hook runs.
//!
//! They go the way of a release that has nothing else, without a record: the same grant, the same look at whose they are,
//! the same refusal of an upgrade that would lose objects. Nothing ever deletes them.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::{Error, ReleaseError};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::gate::{DataAtRisk, DeletionRule};
use barbless_package::identity::Gvk;
use barbless_package::limits;
use barbless_package::reason::Code;
use barbless_release::application::Intent;
use barbless_release::release::spec::{CrdPolicy, PlanOptions};
use barbless_release::release::tracking::Tracking;
use barbless_release::release::{PlanInput, ReleaseAction, Rendered, conflict, defined_by};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::progress::{MANAGER, reporting_options};
use super::{Release, executor};
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::gate::propose;
use crate::reconciler::package::{LoadedPackage, load};
use crate::reconciler::templates::read_crds;
use crate::reconciler::webhooks::Conversions;

/// Creates and updates the definitions of a module, and waits until they are established. It can be dropped at
/// any point. A dry run serves no webhook, so its definitions get no conversion.
pub(crate) async fn ensure(release: &Release, intent: &Intent, is_dry_run: bool) -> Result<(), Answer> {
    let package = release.packages.current()?;
    let mut definitions = read(release, &package).await?;
    let conversions = Conversions::prepare(&release.env, &package, &mut definitions, is_dry_run)?;
    if !definitions.is_empty() {
        Box::pin(apply(release, intent, &package, definitions, PlanOptions::default())).await?;
        Box::pin(conversions.register(&release.env, MANAGER)).await?;
    }
    Ok(())
}

/// Creates the definitions of an application that the cluster lacks and its hooks watch. The others wait for its revision.
pub(crate) async fn create_watched(release: &Release, intent: &Intent) -> Result<(), Answer> {
    let package = release.packages.current()?;
    let watches = package.all_hooks().flat_map(|(_, it)| it.declaration.kubernetes());
    let watched = BTreeSet::from_iter(watches.filter_map(|it| Gvk::parse(&it.api_version, &it.kind).ok()));
    let mut unserved = BTreeSet::new();
    for gvk in watched {
        match release.env.cluster.resolve(&gvk).await {
            Ok(_) => {}
            Err(Error::KindNotServed { .. }) => _ = unserved.insert((gvk.group, gvk.kind)),
            Err(error) => return Err(cluster_failure(error).into()),
        }
    }
    let options = PlanOptions::of(&intent.input.release());
    if unserved.is_empty() || options.crds == Some(CrdPolicy::Skip) {
        return Ok(());
    }
    let mut definitions = read(release, &package).await?;
    definitions.retain(|it| !defined_by([&it.object]).is_disjoint(&unserved));
    if definitions.is_empty() {
        return Ok(());
    }
    load::follow_approval(&release.packages).await?;
    // One that exists lacks a version, and its upgrade needs the checks of a revision.
    let options = PlanOptions { crds: Some(CrdPolicy::Create), ..options };
    Box::pin(apply(release, intent, &*release.packages.current()?, definitions, options)).await
}

pub(super) async fn read(release: &Release, package: &LoadedPackage) -> Result<Vec<Rendered>, Failure> {
    let files = Arc::clone(&package.package);
    let (definitions, warnings) = tokio::task::spawn_blocking(move || read_crds(&files))
        .await
        .map_err(|error| Code::InternalError.failure(format!("reading crds/: {error}")))??;
    for warning in warnings {
        release.env.caution(warning);
    }
    Ok(definitions)
}

async fn apply(
    release: &Release,
    intent: &Intent,
    package: &LoadedPackage,
    definitions: Vec<Rendered>,
    options: PlanOptions,
) -> Result<(), Answer> {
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
    let proposal = Box::pin(propose(&release.gate, package.origin(), input, options, Vec::new())).await?;
    // The administrator who enables a module decides what its CRDs are. An application only creates some.
    let admitted =
        Box::pin(proposal.admit(&release.gate, intent, (DeletionRule::Allowed, DataAtRisk::default()))).await?;
    let (mut options, reported) = reporting_options(release, limits::DEFINITIONS_DEADLINE, &CancellationToken::new());
    // The status tracks releases, and this is none.
    options.tracking = watch::channel(Tracking::default()).0;
    // Whoever installed a definition before, a module says from now on what it is.
    options.rules = conflict::take_all(&admitted.plan().definitions);
    let applied = Box::pin(executor::apply(&release.env.cluster, &admitted, options)).await;
    reported.await;
    let failure = |error: ReleaseError| Failure {
        hint: error.hint().map(str::to_owned),
        ..Failure::new(error.reason(), error.chain())
    };
    Ok(applied.map_err(failure)?)
}
