//! Keeps a password that somebody has chosen by editing its Secret, for when that Secret is deleted.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_domain::application::Intent;
use barbless_domain::event::Failure;
use barbless_domain::identity::ObjectRef;
use barbless_domain::release::rendering::{overwritten_keys, with_edited_data};
use barbless_domain::release::{Plan, ReleaseObject};
use serde_json::{Map, Value, json};

use super::Release;
use super::manifests::Manifests;
use crate::reconciler::environment::cluster_failure;

/// The edited data that one check keeps.
const EDITS_BYTES_MAX: usize = 64 << 10;

/// The edited keys of the deployed Secrets, as a drift check has last seen them.
pub(super) type EditedSecrets = BTreeMap<ObjectRef, Value>;

fn secrets(objects: &[ReleaseObject]) -> impl Iterator<Item = &ReleaseObject> {
    objects.iter().filter(|it| it.target.gvk.is_core("Secret"))
}

/// Remembers which of these Secrets are edited, unless edits are corrected. True if one of the edits is new.
pub(super) async fn look_for(release: &Release, intent: &Intent, objects: &[ReleaseObject]) -> Result<bool, Failure> {
    if intent.input.drift().is_some_and(|it| it.corrects) {
        release.cache().edited_secrets.clear();
        return Ok(false);
    }
    let (mut has_new_edit, mut room) = (false, EDITS_BYTES_MAX);
    for ReleaseObject { target, object, .. } in secrets(objects) {
        let Some(live) = release.env.cluster.get(target).await.map_err(cluster_failure)? else { continue };
        let known = &mut release.cache().edited_secrets;
        let earlier = known.remove(target);
        let keys = overwritten_keys(object, &live);
        if keys.is_empty() {
            continue;
        }
        let mut data = Map::from_iter(keys.into_iter().map(|key| (key.to_owned(), live["data"][key].clone())));
        let bytes = data.values().filter_map(Value::as_str).map(str::len).sum();
        match room.checked_sub(bytes) {
            Some(left) => room = left,
            None => data.clear(),
        }
        let version = &live["metadata"]["resourceVersion"];
        has_new_edit |= earlier.is_none_or(|it| it["version"] != *version);
        known.insert(target.clone(), json!({"version": version, "data": data}));
    }
    Ok(has_new_edit)
}

/// Gives the missing Secrets in the plan of a repair the data that they last had.
pub(super) fn restore(release: &Release, plan: &mut Arc<Plan>, missing: &[ObjectRef]) {
    let cache = release.cache();
    for (target, live) in cache.edited_secrets.iter().filter(|(target, _)| missing.contains(target)) {
        for secret in Arc::make_mut(plan).objects.iter_mut().filter(|it| it.target == *target) {
            secret.object = with_edited_data(&secret.object, live);
        }
    }
}

/// Stores the edits of the Secrets that a render drops, so that a later change brings the chosen passwords back.
pub(super) async fn keep_dropped(release: &Release, deployed: &Record, made: &mut Manifests) -> Result<(), Failure> {
    for ReleaseObject { target, .. } in secrets(&deployed.objects) {
        let is_rendered = |it: &Value| it["kind"] == "Secret" && it["metadata"]["name"] == *target.name;
        if made.generated.is_empty() || made.objects.iter().any(|it| is_rendered(&it.object)) {
            continue;
        }
        if let Some(live) = release.env.cluster.get(target).await.map_err(cluster_failure)? {
            made.generated.follow_edits_of(&live, release.env.id.namespace());
            release.env.instance.redactor.add_texts(made.generated.secrets());
        }
    }
    Ok(())
}
