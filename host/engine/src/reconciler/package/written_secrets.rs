//! Looks for the values of hooks in live Secrets, before the activation of a package drops them.
//!
//! A value is usually marked as generated when it is written. That misses what 0.1.2 wrote, and JSON and jq patches.

use std::sync::Arc;

use barbless_package::failure::Failure;
use barbless_package::values::{Patches, Values};

use super::{LoadedPackage, Packages};
use crate::reconciler::environment::cluster_failure;

/// Marks the values in memory and the `recorded` ones. It makes no request unless the candidate would drop one of them.
pub(super) async fn mark_generated(
    packages: &Packages,
    candidate: &Arc<LoadedPackage>,
    recorded: &mut Patches,
) -> Result<(), Failure> {
    if !drops_values(packages, candidate, recorded) {
        return Ok(());
    }
    let access = packages.env.release_access();
    let secrets =
        packages.env.cluster.secrets_of_hooks(&packages.env.id, access.former()).await.map_err(cluster_failure)?;
    recorded.mark_generated(&secrets);
    let mut data = packages.data();
    if let Some(unrestored) = &mut data.unrestored {
        unrestored.mark_generated(&secrets);
    }
    if let Some(values) = &mut data.values {
        values.mark_generated(&secrets);
    }
    Ok(())
}

fn drops_values(packages: &Packages, candidate: &Arc<LoadedPackage>, recorded: &Patches) -> bool {
    let hooks = candidate.all_hooks().map(|(_, hook)| hook.name().to_owned()).collect();
    let data = packages.data();
    let all = [Some(recorded), data.unrestored.as_ref(), data.values.as_ref().map(Values::patches)];
    let shrinks =
        |it: &Patches| it.for_hooks(&hooks, &candidate.attachments.resolved).entries().len() < it.entries().len();
    all.into_iter().flatten().any(shrinks)
}
