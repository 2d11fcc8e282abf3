//! The plan of an upgrade that needs a new approval or repository, for a user who may neither create that nor try the upgrade.

use barbless_engine::review::{Change, ObjectPart, Review, short};
use barbless_release::release::data_loss::holds_data;

const AS_INSTALLATION: &str = "this upgrade is shown as a first installation, so the cluster may still refuse it; for the exact \
     plan, merge its approval and repository first";

/// Says that `installation` stands for an upgrade, and what that would delete. `uninstall` lists the objects of the release.
pub(super) fn mark_as_upgrade(installation: &mut Review, uninstall: Option<&Review>) {
    let is_rendered = |installed: &ObjectPart| {
        let name = |it: &ObjectPart| (it.target.namespace.clone(), short(&it.target));
        installation.document.objects.iter().any(|it| name(it) == name(installed))
    };
    // An object with a note is deleted for another reason than being in the release.
    let is_installed = |it: &ObjectPart| it.change == Change::Delete && it.events.is_empty() && it.notes.is_empty();
    let installed = uninstall.into_iter().flat_map(|it| &it.document.objects).filter(|it| is_installed(it));
    let dropped = Vec::from_iter(installed.filter(|it| !is_rendered(it)).map(|it| &it.target));

    let deletions = match uninstall {
        None => "it does not show what would be deleted".to_owned(),
        Some(_) if dropped.is_empty() => "it has all objects of the release".to_owned(),
        Some(_) => {
            let names = Vec::from_iter(dropped.iter().map(|it| short(it))).join(", ");
            format!("it lacks these objects, which the upgrade would probably delete: {names}")
        }
    };
    installation.deleted_data.extend(dropped.iter().filter(|it| holds_data(&it.gvk)).map(ToString::to_string));
    "upgrade".clone_into(&mut installation.document.action);
    installation.document.reason = None;
    installation.document.notes.splice(..0, [AS_INSTALLATION.to_owned(), deletions]);
}
