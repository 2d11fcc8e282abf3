//! The requests for actions in the Secret. They share it with the values, so that one write stores all that a run has done.

use barbless_package::hook::action::{ActionProgress, StoredAction};

use crate::reconciler::package::Packages;

pub(crate) fn all(packages: &Packages) -> Vec<StoredAction> {
    packages.data().unsaved.actions.clone()
}

/// Does nothing if the request is there already.
pub(crate) fn add(packages: &Packages, action: StoredAction) {
    let content = &mut packages.data().unsaved;
    if content.actions.iter().all(|it| it.call.id != action.call.id) {
        content.actions.push(action);
        content.version += 1;
    }
}

/// `None` if the request is not stored, as without an operator.
pub(crate) fn progress(packages: &Packages, id: &str) -> Option<ActionProgress> {
    packages.data().unsaved.actions.iter().find(|it| it.call.id == id).map(|it| it.progress.clone())
}

pub(crate) fn set_progress(packages: &Packages, id: &str, progress: ActionProgress) {
    let content = &mut packages.data().unsaved;
    if let Some(action) = content.actions.iter_mut().find(|it| it.call.id == id && it.progress != progress) {
        action.progress = progress;
        content.version += 1;
    }
}

/// Also forgets operations that the request has left undone, unless values depend on them.
pub(crate) fn remove(packages: &Packages, id: &str) {
    let content = &mut packages.data().unsaved;
    content.actions.retain(|it| it.call.id != id);
    content.runs.retain(|it| it.action.as_deref() != Some(id) || !it.values.is_empty());
    content.version += 1;
}
