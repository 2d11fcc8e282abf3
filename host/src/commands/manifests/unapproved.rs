//! The plan of a change that needs an approval, for a user who may neither approve it nor try it on the release.

use barbless_domain::reason::Code;
use barbless_domain::release::data_loss::holds_data;
use barbless_engine::review::{Change, ObjectPart, ProblemPart, Review, short};

const AS_INSTALLATION: &str = "the operator plans nothing that is not approved, so this upgrade is shown as a first \
     installation in an empty cluster";
const REMEDY: &str =
    "for the exact plan, merge the approval first, or plan as a user who may create ApplicationApprovals";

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

    let message = match uninstall {
        None => format!("{AS_INSTALLATION}; it does not show what would be deleted"),
        Some(_) if dropped.is_empty() => format!("{AS_INSTALLATION}; it has all objects of the release"),
        Some(_) => {
            let names = Vec::from_iter(dropped.iter().map(|it| short(it))).join(", ");
            format!("{AS_INSTALLATION}\nit lacks these objects, which the upgrade would probably delete: {names}")
        }
    };
    installation.deleted_data.extend(dropped.iter().filter(|it| holds_data(&it.gvk)).map(ToString::to_string));
    installation.document.problems.push(ProblemPart {
        reason: Code::AwaitingApproval.as_str().to_owned(),
        message,
        hint: Some(REMEDY.to_owned()),
        denied: true,
    });
}
