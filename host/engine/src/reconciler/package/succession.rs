//! Lets a renamed Application continue the release of its former name, before its records are read.

use barbless_cluster::Record;
use barbless_domain::application::Intent;
use barbless_domain::event::Failure;
use barbless_domain::identity::ApplicationId;
use barbless_domain::release::succession::Predecessor;

use super::Packages;
use crate::reconciler::environment::cluster_failure;

/// With `take-over`, transfers the release that another Application has kept under this one's release name.
pub(super) async fn take_over(packages: &Packages, intent: &Intent, package: &str) -> Result<(), Failure> {
    let env = &packages.env;
    if !intent.input.requests.take_over || intent.is_uninstalling() {
        return Ok(());
    }
    let Some(name) = env.cluster.release_claimant(&env.id).await.map_err(cluster_failure)? else { return Ok(()) };
    let release = env.id.release_name();
    let former = ApplicationId::new(env.id.namespace(), &name).and_then(|it| it.with_release(Some(release)));
    // The render reports a claim that cannot be transferred, such as that of a saved state.
    let Ok(former) = former else { return Ok(()) };
    let exists = env.cluster.application_exists(&former).await.map_err(cluster_failure)?;
    let history = env.cluster.release_history(&former).await.map_err(cluster_failure)?;
    let Some(last) = history.last() else { return Ok(()) };
    let is_signed = last.is_signed() && !history.iter().any(Record::is_forged);
    let predecessor = Predecessor { name: &name, exists, package: &last.package.0, status: last.status, is_signed };
    predecessor.check_transfer(release, package)?;
    // Hooks may have run while this Application had no release. What they set must not replace the values of this one.
    packages.data().unrestored = Some(Record::patches_of(&history));
    let transferred = env.cluster.transfer_release(&former, &env.id, &history).await;
    transferred.map_err(|error| Failure::new(error.reason(), error.chain()))?;
    env.progress(format!("release {release} was transferred from Application {name}"));
    Ok(())
}
