//! Hides the secrets of rendered objects from the hooks of an attachment.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_package::attachment::hidden::{HiddenValues, reveal_names};
use barbless_package::run::{Snapshot, SnapshotItem};

use crate::reconciler::environment::Environment;
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::package::values::sees_secrets;

/// The rendered objects as a hook sees them.
pub(crate) struct View {
    pub(crate) snapshot: Arc<Snapshot>,
    /// The secrets of each, by its position. `None` if the hook sees all of them.
    pub(crate) hidden: Option<BTreeMap<usize, HiddenValues>>,
}

/// The objects as the hook sees them, and the secrets of those that it does not see whole.
pub(crate) fn of<'a>(
    env: &Environment,
    package: &LoadedPackage,
    objects: impl Iterator<Item = &'a serde_json::Value>,
) -> View {
    let secrets = (!sees_secrets(env, package, None)).then(|| env.instance.redactor.secrets());
    let (mut items, mut hidden) = (Vec::new(), BTreeMap::new());
    for (index, object) in objects.enumerate() {
        let [namespace, name] = ["namespace", "name"].map(|it| object["metadata"][it].as_str().unwrap_or_default());
        let is_local = namespace.is_empty() || namespace == env.id.namespace();
        let is_readable = || object["kind"] == "Secret" && is_local && sees_secrets(env, package, Some(name));
        let shown = secrets.as_ref().map_or_else(
            || object.clone(),
            |secrets| {
                let mut shown = if is_readable() { object.clone() } else { secrets.mask_for_hook(object) };
                // An operation has to be able to name the object.
                let identity = ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"];
                for pointer in if shown == *object { &[][..] } else { &identity } {
                    shown
                        .pointer_mut(pointer)
                        .zip(object.pointer(pointer))
                        .into_iter()
                        .for_each(|(it, own)| it.clone_from(own));
                }
                reveal_names(object, &mut shown);
                hidden.insert(index, HiddenValues::hide(object, &mut shown));
                shown
            },
        );
        items.push(Arc::new(SnapshotItem::new(namespace.to_owned(), name.to_owned(), shown, None)));
    }
    View { snapshot: Arc::new(Snapshot::new(items)), hidden: secrets.is_some().then_some(hidden) }
}
