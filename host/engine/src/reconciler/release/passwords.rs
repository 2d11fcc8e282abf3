//! Finds the generated passwords with which a plan would lock a release out of its volumes.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::Record;
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::values::Patches;
use barbless_release::release::lost_values::would_use;
use barbless_release::release::password_sources::{
    field_values, had_variable, is_redirected, literal_values, names_password, same_object,
};
use barbless_release::release::rendering::secret_data;
use barbless_release::release::{Plan, ReleaseIdentity, ReleaseStatus};
use barbless_template::Password;
use barbless_template::{GeneratedValues, ReleaseState};
use serde::Deserialize as _;
use serde_json::Value;

use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate::volumes::has_volumes;

/// What the data of a release was last used with.
pub(super) struct Earlier<'a> {
    values: GeneratedValues,
    /// Those of the revision in use, or what an uninstall has saved.
    manifests: Vec<&'a Value>,
    /// Older revisions, newest first.
    superseded: Vec<&'a Record>,
}

fn manifests_of(record: &Record) -> impl Iterator<Item = &Value> {
    record.objects.iter().map(|it| &it.object).chain(record.hooks.iter().map(|it| &it.hook.object))
}

fn values_of(record: &Record) -> GeneratedValues {
    record.identity().and_then(|it| GeneratedValues::deserialize(it.generated.values?).ok()).unwrap_or_default()
}

fn content_in<'a>(manifests: impl Iterator<Item = &'a Value>, secret: &str, key: &str) -> Option<Vec<u8>> {
    let mut secrets = manifests.filter(|it| it["kind"] == "Secret" && it["metadata"]["name"] == secret);
    secrets.find_map(|it| secret_data(it).remove(key))
}

impl<'a> Earlier<'a> {
    /// `None` for a new release. `state` counts until a revision has succeeded.
    pub(super) fn of(history: &'a [Record], state: Option<&'a ReleaseState>) -> Option<Self> {
        let Some(in_use) = super::stored::deployed(history).or(history.last().filter(|_| state.is_none())) else {
            return state.map(|it| Self {
                values: it.values.clone(),
                manifests: it.suspended.iter().collect(),
                superseded: Vec::new(),
            });
        };
        Some(Self {
            values: values_of(in_use),
            manifests: manifests_of(in_use).collect(),
            superseded: history.iter().rev().filter(|it| it.status == ReleaseStatus::Superseded).collect(),
        })
    }

    /// Whether a password that `after` states for a variable takes the place of another.
    fn loses_variable(&self, before: &Value, after: &Value, password: &Password<'_>) -> bool {
        let old = literal_values(before, password.key);
        if old.is_empty() {
            return password.is_new && had_variable(&self.manifests, before, after, password.key);
        }
        let new = literal_values(after, password.key);
        old.iter().any(|it| password.replaces(it.as_bytes()) && !new.contains(it))
    }

    /// What the key of a password last had. If the Secret was edited and then removed, no revision has that, but the password does.
    fn content(&self, password: &Password<'_>) -> Option<Vec<u8>> {
        let Password { object, key, .. } = *password;
        content_in(self.manifests.iter().copied(), object, key).or_else(|| {
            let (record, content) =
                self.superseded.iter().find_map(|it| Some((it, content_in(manifests_of(it), object, key)?)))?;
            let was_edited = self.values.rotated_since(&values_of(record)).any(|it| it == format!("{object}/{key}"));
            (password.is_new || !was_edited).then_some(content)
        })
    }
}

/// Whether a password that `after` has in an ordinary field takes the place of another.
fn loses_field(before: &Value, after: &Value, password: &Password<'_>) -> bool {
    let new = field_values(after, password.key);
    field_values(before, password.key).iter().any(|it| password.replaces(it.as_bytes()) && !new.contains(it))
}

/// The keys of Secrets, variables and other fields that get a generated password which existing data does not know. A rotation is not among them.
pub(super) async fn replaced(
    env: &Environment,
    plan: &Plan,
    generated: &GeneratedValues,
    earlier: &Earlier<'_>,
) -> Result<BTreeMap<ObjectRef, BTreeSet<String>>, Failure> {
    let rotated = BTreeSet::from_iter(generated.rotated_since(&earlier.values).filter_map(|it| it.split_once('/')));
    let hooks = plan.running_hooks().map(|(_, it)| (&it.target, &it.object));
    let planned = BTreeMap::from_iter(hooks.chain(plan.objects.iter().map(|it| (&it.target, &it.object))));

    let manifests = Vec::from_iter(planned.values().copied());
    let mut replaced = Vec::new();
    let mut added = Vec::new();
    let passwords = generated.passwords(&earlier.values);
    for password in passwords.iter().filter(|it| !rotated.contains(&(it.object, it.key))) {
        let object = planned.iter().find(|(it, _)| it.gvk.kind == password.kind && it.name == password.object);
        let Some((&target, manifest)) = object else { continue };
        if !password.is_in_usual_place {
            // The Secret or variable decides for a password that is in one too, also about its rotation.
            let is_copy = || passwords.iter().any(|it| it.is_in_usual_place && it.is_same(password));
            let is_lost = |before: &Value| loses_field(before, manifest, password);
            if names_password(password.key, password.label)
                && !is_copy()
                && same_object(&earlier.manifests, manifest).is_some_and(is_lost)
                && env.cluster.get(target).await.map_err(cluster_failure)?.as_ref().is_none_or(is_lost)
            {
                replaced.push((target, password.key));
            }
            continue;
        }
        if !target.gvk.is_core("Secret") {
            match same_object(&earlier.manifests, manifest) {
                Some(before) if earlier.loses_variable(before, manifest, password) => {
                    let live = env.cluster.get(target).await.map_err(cluster_failure)?;
                    if live.is_none_or(|it| earlier.loses_variable(&it, manifest, password)) {
                        replaced.push((target, password.key));
                    }
                }
                _ if password.is_new => added.push((target, password.key)),
                _ => {}
            }
            continue;
        }
        let content = |secret: &Value| secret_data(secret).remove(password.key);
        let is_replaced = |old: &Vec<u8>| password.replaces(old) && content(manifest).as_ref() != Some(old);
        let old = earlier.content(password);
        if !old.as_ref().map_or(password.is_new, is_replaced) {
            continue;
        }
        // After an edit, a URL still has the password that the data no longer uses.
        if passwords.iter().any(|other| password.is_known_from(other, || earlier.content(other))) {
            continue;
        }
        let live = env.cluster.get(target).await.map_err(cluster_failure)?;
        match live.as_ref().and_then(content).or(old) {
            Some(old) if is_replaced(&old) => replaced.push((target, password.key)),
            Some(_) => {}
            None if is_redirected(&earlier.manifests, &manifests, password.object, password.key) => {
                replaced.push((target, password.key))
            }
            None => added.push((target, password.key)),
        }
    }

    if !replaced.is_empty() && !has_volumes(env, &manifests).await? {
        replaced.clear();
    }
    if !added.is_empty() && takes_volumes(env, &earlier.manifests, &manifests).await? {
        replaced.extend(added);
    }
    let mut keys: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (object, key) in replaced {
        keys.entry(object.clone()).or_default().insert(key.to_owned());
    }
    Ok(keys)
}

/// The keys of Secrets in which another package or attachment would replace a password of hooks that existing data knows.
pub(super) async fn displaced(
    env: &Environment,
    plan: &Plan,
    identity: &ReleaseIdentity,
    patches: &Patches,
    history: &[Record],
) -> Result<Vec<(ObjectRef, String)>, Failure> {
    let package_of = |it: &ReleaseIdentity| it.revision.change.as_ref().map(|it| it.package.clone());
    let has_same_code =
        |it: ReleaseIdentity| package_of(&it) == package_of(identity) && it.attachments.all == identity.attachments.all;
    let deployed = super::stored::deployed(history).filter(|it| !it.patches.is_empty());
    let Some(deployed) = deployed.filter(|it| !it.identity().is_some_and(has_same_code)) else { return Ok(Vec::new()) };
    let hooks = plan.running_hooks().map(|(_, it)| (&it.target, &it.object));
    let planned = BTreeMap::from_iter(hooks.chain(plan.objects.iter().map(|it| (&it.target, &it.object))));
    let manifests = Vec::from_iter(planned.values().copied());
    let keys = patches.displaced_keys(manifests.iter().copied(), &deployed.patches, manifests_of(deployed));
    if keys.is_empty() || !has_volumes(env, &manifests).await? {
        return Ok(Vec::new());
    }
    let secret =
        |name: &str| planned.keys().find(|it| it.gvk.is_core("Secret") && it.name == name).map(|&it| it.clone());
    Ok(keys.into_iter().filter_map(|(name, key)| Some((secret(&name)?, key))).collect())
}

/// Whether the new manifests begin to use a PVC that exists, as when a database is switched on.
async fn takes_volumes(env: &Environment, old: &[&Value], new: &[&Value]) -> Result<bool, Failure> {
    let claims = env.cluster.claims_in(env.id.namespace()).await.map_err(cluster_failure)?.unwrap_or_default();
    Ok(claims.iter().any(|it| would_use(&env.id, new, it) && !would_use(&env.id, old, it)))
}
