//! Loads and rotates the generated values of a release, and protects Secrets whose values no record has.

use std::collections::BTreeSet;

use barbless_cluster::{Record, SuspendedRelease, helm_marks};
use barbless_package::failure::Failure;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::request::ROTATE_SECRETS;
use barbless_release::application::Intent;
use barbless_release::release::adoption::not_consented;
use barbless_release::release::rotations::{BegunRotation, PendingRotations};
use barbless_release::release::secret_edits::is_untouched_by;
use barbless_release::release::{DeletePolicy, HookEvent, ReleaseIdentity, ReleaseStatus, lost_values, rendering};
use barbless_release::release::{HOOK_ANNOTATION, outlives_uninstall};
use barbless_template::{GeneratedValues, ReleaseState};
use serde::Deserialize;
use serde_json::Value;

use super::manifests::{Manifests, ReleaseRenderer};
use crate::reconciler::environment::seed::Seed;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate::volumes::has_volumes;
use crate::reconciler::package::unrecorded;
use crate::reconciler::package::values::replace_hook_values;
use crate::reconciler::records;
use crate::reconciler::records::edited_secrets;

/// Names of Secrets, each with a key.
pub(super) type SecretKeys = BTreeSet<(String, String)>;

/// What the next render starts from. Requested rotations are left to it, and noted in `identity`.
pub(super) async fn load(
    env: &Environment,
    intent: &Intent,
    history: &[Record],
    suspended: Option<SuspendedRelease>,
    identity: &mut ReleaseIdentity,
) -> Result<ReleaseState, Failure> {
    let mut state = ReleaseState::default();
    state.restores_deleted = true;
    state.clock_unix_ms = env.instance.now().0.try_into().ok();
    if let Some(record) = history.iter().rfind(|record| record.status == ReleaseStatus::Deployed) {
        state.deployed = expected_data(record);
        // The objects of a frozen rollback would not get a new value.
        state.frozen = record.set_aside.is_some() && intent.input.restored().is_none();
    } else if let Some(suspended) = suspended {
        let mask = suspended.identity.render.and_then(|it| serde_json::from_value(it.lookup_mask).ok());
        (state.lookup_mask, state.frozen) = (mask.unwrap_or_default(), true);
        (state.deployed, state.suspended) = (suspended.manifests.clone(), suspended.manifests);
    }
    match &identity.generated.values {
        Some(stored) => {
            // The error of the parser would quote values.
            state.values = Deserialize::deserialize(stored).map_err(|_| {
                Failure::new(rendering::VALUES_LOST, "the generated values in the release record cannot be read")
                    .hint("run the version of Barbless that wrote the record, or restore the record from a backup")
            })?;
        }
        None => {
            state.import_seed = identity.generated.seed.as_deref().and_then(Seed::parse).map(|seed| seed.0);
            state.import_from = recorded_manifests(history, &state);
        }
    }
    env.instance.redactor.add_texts(state.values.secrets());
    let mut unwritten = Vec::new();
    // An interrupted adoption has stored values too. A rotation would block it, and follows it instead.
    let has_values = !state.values.is_empty() || (state.import_from.is_empty() && !state.deployed.is_empty());
    if has_values && Record::awaiting_adoption(history).is_none() {
        let requests = intent.input.requests.rotations.clone();
        let deployed = super::stored::deployed(history);
        let mut done = deployed.and_then(Record::identity).map(|it| it.generated.rotations).unwrap_or_default();
        let is_rollback =
            requests != identity.generated.rotations && deployed.is_some_and(|it| it.rollback_of.is_some());
        for item in &identity.generated.rotations - &done {
            let earlier = Box::pin(before_unwritten_rotation(env, history, &item)).await?;
            match BegunRotation::of(&item, &requests, earlier.is_some()) {
                BegunRotation::Withdrawn => {
                    undo_rotation(&mut state.values, &item, &earlier.unwrap_or_default());
                    continue;
                }
                BegunRotation::Unwritten => unwritten.push(item.clone()),
                BegunRotation::Written => {}
            }
            done.insert(item);
        }
        for item in requests.difference(&done) {
            let (secret, key) = rendering::rotation_target(item);
            state.rotations.push((secret.to_owned(), key.map(str::to_owned)));
        }
        identity.generated.rotations = rendering::remembered_rotations(requests, done, is_rollback);
    } else if state.values.is_empty() && state.import_from.is_empty() {
        // The values will be new anyway. Rotating them at the next render would lock out a database that already uses them.
        identity.generated.rotations.clone_from(&intent.input.requests.rotations);
    }
    let applied = super::stored::last_applied(history);
    Box::pin(edited_secrets::restore(env, history, applied, &unwritten, &mut state)).await?;
    env.instance.redactor.add_texts(state.values.secrets());
    Ok(state)
}

/// Undoes the unwritten rotations that are no longer requested, for a rollback, which renders nothing.
pub(super) async fn withdraw_rotations(
    env: &Environment,
    intent: &Intent,
    history: &[Record],
    identity: &mut ReleaseIdentity,
) -> Result<(), Failure> {
    let stored = identity.generated.values.as_ref().and_then(|it| GeneratedValues::deserialize(it).ok());
    let Some(mut values) = stored else { return Ok(()) };
    for item in &identity.generated.rotations - &intent.input.requests.rotations {
        if let Some(earlier) = Box::pin(before_unwritten_rotation(env, history, &item)).await? {
            undo_rotation(&mut values, &item, &earlier);
            identity.generated.rotations.remove(&item);
            identity.generated.values = Some(serde_json::json!(values));
        }
    }
    Ok(())
}

pub(super) fn pending_rotations(intent: &Intent, history: &[Record]) -> PendingRotations {
    let done = super::stored::deployed(history)
        .and_then(Record::identity)
        .map(|it| it.generated.rotations)
        .unwrap_or_default();
    PendingRotations::new(&intent.input.requests.rotations, &done)
}

fn undo_rotation(values: &mut GeneratedValues, item: &str, earlier: &GeneratedValues) {
    let (secret, key) = rendering::rotation_target(item);
    values.undo_rotation(secret, key, earlier);
}

/// The values of the deployed revision, if only failed revisions have this rotation and none has written its Secret.
async fn before_unwritten_rotation(
    env: &Environment,
    history: &[Record],
    item: &str,
) -> Result<Option<GeneratedValues>, Failure> {
    let (secret, _) = rendering::rotation_target(item);
    let Some(deployed) = super::stored::deployed(history) else { return Ok(None) };
    let identity = deployed.identity().filter(|it| !it.generated.rotations.contains(item));
    let earlier = identity.and_then(|it| GeneratedValues::deserialize(it.generated.values?).ok());
    let recorded = Record::manifests_of(std::slice::from_ref(deployed))
        .into_iter()
        .find(|it| it.target.gvk.is_core("Secret") && it.target.name == secret);
    let (Some(earlier), Some(recorded)) = (earlier, recorded) else { return Ok(None) };
    let attempts = history.iter().filter(|it| it.revision > deployed.revision).flat_map(|it| &it.objects);
    let attempts = Vec::from_iter(attempts.filter(|it| it.target == recorded.target).map(|it| &it.object));
    let written = Record::written_secrets(history).remove(&recorded.target).unwrap_or_default();
    let live = env.cluster.get(&recorded.target).await.map_err(cluster_failure)?;
    Ok(is_untouched_by(&attempts, &recorded.object, &written, live.as_ref()).then_some(earlier))
}

/// The `SECRET/KEY` entries of a revision whose values were rotated since.
pub(super) fn rotated_since(history: &[Record], revision: u32, current: Option<ReleaseIdentity>) -> Vec<String> {
    let Some(target) = history.iter().find(|it| it.revision == revision) else { return Vec::new() };
    let values = |identity: Option<ReleaseIdentity>| -> GeneratedValues {
        identity.and_then(|it| serde_json::from_value(it.generated.values?).ok()).unwrap_or_default()
    };
    // A failed revision counts: it may have written the Secret, and the next render starts from its values.
    let (current, earlier) = (values(current), values(target.identity()));
    let secrets = target.objects.iter().filter(|it| it.target.gvk.is_core("Secret"));
    let restored: BTreeSet<String> = secrets
        .flat_map(|it| rendering::secret_data(&it.object).into_keys().map(|key| format!("{}/{key}", it.target.name)))
        .collect();
    let of_templates = current.rotated_since(&earlier).filter(|key| restored.contains(*key)).map(str::to_owned);
    let newest = history.last().into_iter().flat_map(|it| &it.objects).map(|it| &it.object);
    let of_hooks = Record::patches_of(history).rotated_keys(newest, target.objects.iter().map(|it| &it.object));
    let all = BTreeSet::from_iter(of_templates.chain(of_hooks.iter().map(|(secret, key)| format!("{secret}/{key}"))));
    Vec::from_iter(all)
}

/// The `SECRET/KEY` entries that hooks have filled since a revision. They keep their values, so a rollback must not empty them.
pub(super) fn added_since(history: &[Record], target: &Record) -> Vec<String> {
    let newest = history.last().into_iter().flat_map(|it| &it.objects).map(|it| &it.object);
    let added = Record::patches_of(history).added_keys(newest, target.objects.iter().map(|it| &it.object));
    added.iter().map(|(secret, key)| format!("{secret}/{key}")).collect()
}

/// Gives an identity the random Job names and Pod metadata of an earlier revision. Values that cannot be read stay as they are.
pub(super) fn restore_triggers(identity: &mut ReleaseIdentity, target: &Record) {
    let values = |identity: &ReleaseIdentity| GeneratedValues::deserialize(identity.generated.values.as_ref()?).ok();
    if let Some((mut current, earlier)) = values(identity).zip(target.identity().as_ref().and_then(values)) {
        current.restore_triggers(earlier);
        identity.generated.values = Some(serde_json::json!(current));
    }
}

fn recorded_manifests(history: &[Record], state: &ReleaseState) -> Vec<Value> {
    match history {
        [] => state.suspended.clone(),
        _ => Record::manifests_of(history).into_iter().map(|it| it.object).collect(),
    }
}

/// The Secrets and ConfigMaps that a revision left in the cluster and that an upgrade would create again.
fn expected_data(record: &Record) -> Vec<Value> {
    let transient: BTreeSet<_> = record.inventory().into_iter().filter(|it| it.transient).map(|it| it.target).collect();
    let objects = record.objects.iter().filter(|it| !transient.contains(&it.target)).map(|it| &it.object);
    let hooks = record.hooks.iter().filter(|it| {
        it.last_run.is_some()
            && !it.hook.delete_policies.contains(&DeletePolicy::HookSucceeded)
            && [HookEvent::PreUpgrade, HookEvent::PostUpgrade].iter().any(|event| it.hook.events.contains(event))
    });
    let all = objects.chain(hooks.map(|it| &it.hook.object));
    all.filter(|object| object["kind"] == "Secret" || object["kind"] == "ConfigMap").cloned().collect()
}

/// Renders, unless new values would replace existing ones that no record has.
pub(super) async fn render_without_loss(
    renderer: &ReleaseRenderer<'_>,
    state: ReleaseState,
) -> Result<Manifests, Failure> {
    let ReleaseRenderer { release, intent, history, .. } = *renderer;
    let awaits_records = release.cache().awaits_records;
    if awaits_records && !history.is_empty() {
        // Hooks have generated new values in the meantime. Those of the restored records take their place.
        Box::pin(replace_hook_values(&release.packages, intent, records::hook_values(history))).await?;
    }
    let is_first = history.is_empty() && state.suspended.is_empty();
    let checked = async {
        let manifests = render_checked(renderer, state).await?;
        if is_first {
            Box::pin(check_claims(renderer, &manifests)).await?;
        }
        Ok::<_, Failure>(manifests)
    };
    let result = checked.await;
    let is_waiting = result.as_ref().is_err_and(|failure| awaits_records || failure.reason == rendering::VALUES_LOST);
    release.cache().awaits_records = is_waiting && history.is_empty();
    result
}

async fn render_checked(renderer: &ReleaseRenderer<'_>, mut state: ReleaseState) -> Result<Manifests, Failure> {
    let manifests = Box::pin(renderer.manifests(&state)).await?;
    check_rotations(renderer, &state, &manifests).await?;
    let (mut lost, secrets) = lost_values(renderer, &state, &manifests).await?;
    if lost.is_empty() {
        return Ok(manifests);
    }
    let is_installation = renderer.history.is_empty() && state.suspended.is_empty();
    let is_hook = |secret: &Value| secret["metadata"]["annotations"][HOOK_ANNOTATION].is_string();
    // An uninstall leaves these, so they do not show that the records of a release are missing.
    let are_leftovers = is_installation && secrets.iter().all(|it| is_hook(it) || outlives_uninstall(it));
    let keeps = renderer.intent.input.requests.keeps_secrets || are_leftovers;
    if keeps {
        state.import_from.retain(|old| !secrets.iter().any(|live| old["kind"] == "Secret" && name(old) == name(live)));
        state.import_from.extend(secrets);
        let manifests = Box::pin(renderer.manifests(&state)).await?;
        let overwritten;
        (lost, overwritten) = lost_values(renderer, &state, &manifests).await?;
        let objects = Vec::from_iter(manifests.objects.iter().map(|it| &it.object));
        let are_replaceable = are_leftovers && overwritten.iter().all(is_hook);
        if lost.is_empty() || (are_replaceable && !has_volumes(&renderer.release.env, &objects).await?) {
            return Ok(manifests);
        }
    }
    Err(rendering::values_lost(&lost, keeps))
}

/// An item that names nothing fails a requested upgrade. Otherwise it must not stop the reconciliation.
async fn check_rotations(
    renderer: &ReleaseRenderer<'_>,
    state: &ReleaseState,
    manifests: &Manifests,
) -> Result<(), Failure> {
    let env = &renderer.release.env;
    let rotated = Vec::from_iter(manifests.generated.rotated_since(&state.values).filter_map(|it| it.split_once('/')));
    for (secret, key) in &state.rotations {
        if !rotated.iter().any(|found| found.0 == secret && key.as_ref().is_none_or(|key| found.1 == key)) {
            let item = key.as_ref().map_or_else(|| secret.clone(), |key| format!("{secret}/{key}"));
            let text = format!("{ROTATE_SECRETS}: '{item}' names no generated value; check the name");
            let failure =
                barbless_package::reason::Code::BadAnnotation.failure(&text).hint("correct or remove that item");
            if renderer.is_upgrade_requested {
                return Err(failure);
            }
            env.progress(text);
            Box::pin(env.warn(failure)).await;
        }
    }
    Ok(())
}

/// Fails if an installation would give new generated values to PVCs that exist already.
async fn check_claims(renderer: &ReleaseRenderer<'_>, manifests: &Manifests) -> Result<(), Failure> {
    let ReleaseRenderer { release, intent, .. } = *renderer;
    let env = &release.env;
    let all = manifests.objects.iter().map(|it| &it.object);
    let objects =
        Vec::from_iter(all.flat_map(|it| it["items"].as_array().map_or(std::slice::from_ref(it), Vec::as_slice)));
    if !objects.iter().any(|it| lost_values::declares_claims(it)) {
        return Ok(());
    }
    let mut keys = manifests.new_secret_keys.clone();
    if !unrecorded::continue_release(&release.packages).await {
        keys.extend(release.packages.patches().generated_keys(objects.iter().copied()));
    }
    keys.retain(|key| !lost_values::is_rotation_requested(&intent.input.requests.rotations, key));
    if keys.is_empty() {
        return Ok(());
    }
    let live = env.cluster.claims_in(env.id.namespace()).await.map_err(cluster_failure)?.unwrap_or_default();
    let is_used = |claim: &&Value| {
        lost_values::would_use(&env.id, &objects, claim) && helm_marks(claim).is_none_or(|marks| marks.are_of(&env.id))
    };
    let claims = Vec::from_iter(live.iter().filter(is_used).map(name));
    if claims.is_empty() {
        return Ok(());
    }
    // A key that still exists is not lost. `render_checked` and the check of ownership decide whether it may be overwritten.
    let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
    for secret in BTreeSet::from_iter(keys.iter().map(|(secret, _)| secret.clone())) {
        let target = ObjectRef { gvk: gvk.clone(), namespace: env.id.namespace().to_owned(), name: secret };
        let live = env.cluster.get(&target).await.map_err(cluster_failure)?.unwrap_or_default();
        let data = rendering::secret_data(&live);
        keys.retain(|(secret, key)| *secret != target.name || !data.contains_key(key.as_str()));
    }
    if keys.is_empty() { Ok(()) } else { Err(lost_values::failure(&keys, &claims)) }
}

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

/// Whether a live Secret is the application's, or one of Helm's that the user asked to take over with its values.
fn has_values_of(secret: &Value, id: &ApplicationId, intent: &Intent) -> bool {
    let instance = &secret["metadata"]["labels"][INSTANCE_LABEL];
    if !instance.is_null() {
        return *instance == *id.label();
    }
    let is_asked = intent.input.requests.take_over
        && intent.input.requests.adoption_allows_changes
        && intent.input.requests.keeps_secrets;
    is_asked && helm_marks(secret).is_some_and(|marks| marks.are_of(id))
}

/// The `SECRET/KEY` entries that would be overwritten, and their live Secrets.
async fn lost_values(
    renderer: &ReleaseRenderer<'_>,
    state: &ReleaseState,
    manifests: &Manifests,
) -> Result<(Vec<String>, Vec<Value>), Failure> {
    let ReleaseRenderer { release, intent, package, history, identity, .. } = *renderer;
    let id = &release.env.id;
    let mut suspects = manifests.new_secret_keys.clone();
    if !suspects.is_empty() && identity.generated.values.is_some() {
        for secret in recorded_manifests(history, state).iter().filter(|it| it["kind"] == "Secret") {
            let data = rendering::secret_data(secret);
            suspects.retain(|(secret_name, key)| secret_name != name(secret) || !data.contains_key(key.as_str()));
        }
    }
    // Hooks generate values too, and there is no telling which keys have them.
    let suspects_all = history.is_empty() && state.suspended.is_empty() && package.all_hooks().next().is_some();
    let (mut lost, mut secrets) = (Vec::new(), Vec::new());
    let objects = manifests.objects.iter().map(|it| &it.object);
    for manifest in objects.flat_map(|it| it["items"].as_array().map_or(std::slice::from_ref(it), Vec::as_slice)) {
        let Some(mut target) = ObjectRef::of(manifest).ok().filter(|it| it.gvk.is_core("Secret")) else { continue };
        if target.namespace.is_empty() {
            id.namespace().clone_into(&mut target.namespace);
        }
        let is_suspect = |key: &&str| suspects_all || suspects.contains(&(target.name.clone(), (*key).to_owned()));
        // What the package may not write is refused later, and must not be read for it here.
        let is_granted =
            barbless_package::grant::needs::MissingPermission::of_rendered(id, &package.grant, &target, "").is_none();
        if !is_granted || !rendering::secret_data(manifest).keys().any(is_suspect) {
            continue;
        }
        let live = release.env.cluster.get(&target).await.map_err(cluster_failure)?;
        let is_imported = |it: &Value| release.env.instance.unowned_objects.imports(id, &target, it);
        let Some(live) = live.filter(|it| has_values_of(it, id, intent) || is_imported(it)) else { continue };
        let is_of_helm = live["metadata"]["labels"][INSTANCE_LABEL].is_null() && !is_imported(&live);
        if is_of_helm && !records::may_adopt(&release.env).await? {
            return Err(not_consented(id));
        }
        let keys = rendering::overwritten_keys(manifest, &live).into_iter().filter(is_suspect);
        let keys = Vec::from_iter(keys.map(|key| format!("{}/{key}", target.name)));
        secrets.extend((!keys.is_empty()).then_some(live));
        lost.extend(keys);
    }
    Ok((lost, secrets))
}
