//! The definitions in `crds/` of a module, in place before its first hook runs.
//!
//! They go the way of a release that has nothing else, without a record: the same grant, the same look at whose they are,
//! the same refusal of an upgrade that would lose objects. Nothing ever deletes them.

use std::sync::Arc;

use barbless_domain::event::{Answer, Failure};
use barbless_domain::gate::{DataAtRisk, DeletionRule};
use barbless_domain::hook::KubernetesBinding;
use barbless_domain::identity::Gvk;
use barbless_domain::limits;
use barbless_domain::package::Package;
use barbless_domain::release::tracking::Tracking;
use barbless_domain::release::{PlanInput, ReleaseAction, Rendered, conflict};
use barbless_template as template;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::gate::PlanOrigin;
use super::{Context, executor, release, webhooks};
use crate::progress::Notice;

/// Creates and updates the definitions of the package in force, and waits until they are established. It can be dropped at
/// any point.
pub(super) async fn ensure(context: &Arc<Context>) -> Result<(), Answer> {
    let package = context.instance.current()?;
    let files = Arc::clone(&package.package);
    let (mut definitions, warnings) = tokio::task::spawn_blocking(move || read(&files))
        .await
        .map_err(|error| Failure::new("InternalError", format!("reading crds/: {error}")))??;
    for warning in warnings {
        context.notice(Notice::Progress { text: format!("warning: {warning}") });
    }
    let conversions = webhooks::Conversions::prepare(context, &package, &mut definitions)?;
    if !definitions.is_empty() {
        let input = PlanInput {
            application: &context.instance.id,
            package: &package.package.manifest.name,
            action: ReleaseAction::Install,
            rendered: Vec::new(),
            definitions,
            previous: &[],
            maintenance: false,
            skip_hooks: true,
        };
        let proposal = Box::pin(release::propose(context, PlanOrigin::of(&package), input, Vec::new())).await?;
        // The administrator who enables a module decides what its CRDs are.
        let admitted = Box::pin(proposal.admit(context, (DeletionRule::Allowed, DataAtRisk::default()))).await?;
        let (mut options, told) =
            release::listened_to(context, limits::DEFINITIONS_DEADLINE, &CancellationToken::new());
        // The status tracks releases, and this is none.
        options.tracking = watch::channel(Tracking::default()).0;
        // Whoever installed a definition before, the module says from now on what it is.
        options.rules = conflict::take_all(&admitted.plan().definitions);
        let applied = Box::pin(executor::apply(&context.services.cluster, &admitted, &options)).await;
        let manager = options.manager.clone();
        drop(options);
        told.await;
        applied.map_err(|error| Failure {
            hint: error.hint().map(str::to_owned),
            ..Failure::new(error.reason(), error.chain())
        })?;
        Box::pin(conversions.register(context, &manager)).await?;
    }
    Ok(())
}

/// Whether a binding is about a kind of `crds/` that the cluster does not serve, and so has no objects of.
pub(super) async fn is_not_installed_yet(context: &Context, package: &Package, binding: &KubernetesBinding) -> bool {
    let Ok(gvk) = Gvk::parse(&binding.api_version, &binding.kind) else { return false };
    let defines =
        |it: &Rendered| it.object["spec"]["group"] == gvk.group && it.object["spec"]["names"]["kind"] == gvk.kind;
    matches!(context.services.cluster.resolve(&gvk).await, Err(barbless_cluster::Error::KindNotServed { .. }))
        && read(package).is_ok_and(|(definitions, _)| definitions.iter().any(defines))
}

/// Without templates, a rendering only reads `crds/`. Returns the CRDs and warnings about them.
fn read(package: &Package) -> Result<(Vec<Rendered>, Vec<String>), Failure> {
    let files = super::render::files_of(package, "crds/");
    let mut rendered = template::render(&template::Input::first(&files, &package.manifest.name, ""))
        .map_err(|error| super::render::template_failure(package, &error))?;
    super::render::prune_crds(&mut rendered);
    Ok((
        rendered.crds.into_iter().map(|it| Rendered { object: it.object, source: it.source }).collect(),
        rendered.warnings,
    ))
}
