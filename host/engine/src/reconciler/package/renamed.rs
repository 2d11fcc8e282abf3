//! Restores the state of a renamed Application's release, if the package was loaded before that release was found.

use std::collections::BTreeSet;

use barbless_cluster::Record;
use barbless_package::failure::Failure;

use super::Packages;
use crate::reconciler::gate::policy;
use crate::reconciler::records;

/// Returns whether the history is that of a rename, and its values of hooks still have to be computed with the settings.
pub(crate) async fn restore_state(packages: &Packages, history: &[Record]) -> Result<bool, Failure> {
    let env = &packages.env;
    if Record::former_applications(&env.id, history).is_empty() {
        return Ok(false);
    }
    let is_restored = packages.data().continues_renamed;
    if !is_restored {
        let package = packages.current()?;
        policy::admit(&packages.gate, &package.package.manifest.name, history, None).await?;
        for record in history {
            env.instance.redactor.add_record(record, Some(&package.package));
        }
        let newer = records::unrecorded_of_former(env, history).await?;
        let values = newer.unwrap_or_else(|| records::hook_values(history));
        let hooks = BTreeSet::from_iter(package.all_hooks().map(|(_, hook)| hook.name().to_owned()));
        let mut data = packages.data();
        data.unrestored = Some(values.for_hooks(&hooks, &package.attachments.resolved));
        data.continues_renamed = true;
    }
    Ok(packages.data().unrestored.is_some())
}
