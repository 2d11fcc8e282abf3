//! Keeps a password that somebody has chosen by editing its Secret, for when that Secret is deleted or rolled back.

use std::collections::BTreeSet;
use std::time::Duration;

use barbless_cluster::Record;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::rendering::rotation_target;
use barbless_release::release::scope::{self, GuardedWrite};
use barbless_release::release::secret_edits::{GeneratedKeys, SecretEdits};
use barbless_release::release::{Plan, ReleaseIdentity, ReleaseStatus};
use barbless_template::{GeneratedValues, ReleaseState};
use serde::Deserialize as _;

use crate::reconciler::environment::{Environment, cluster_failure, locked};

/// What becomes of the edits that a check finds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EditFate {
    Kept,
    /// A correction follows. It renders first, and so keeps what the templates read with `lookup`.
    Corrected,
}

fn values_of(identity: &ReleaseIdentity) -> Option<GeneratedValues> {
    GeneratedValues::deserialize(identity.generated.values.as_ref()?).ok().filter(|it| !it.is_empty())
}

pub(crate) fn generated_keys(identity: &ReleaseIdentity) -> GeneratedKeys {
    let mut keys = GeneratedKeys::new();
    for (secret, key) in values_of(identity).iter().flat_map(GeneratedValues::all_secret_keys) {
        keys.entry(secret).or_default().insert(key);
    }
    keys
}

/// Lets the operator watch the Secrets that have the generated values of a revision.
pub(crate) fn watch(env: &Environment, intent: &Intent, identity: Option<&ReleaseIdentity>) {
    if intent.mode == ReconcileMode::Continuous && !env.instance.is_preview() && !env.id.is_module() {
        env.secrets.follow(env, identity.map(generated_keys).unwrap_or_default());
    }
}

pub(crate) fn recorded(history: &[Record]) -> SecretEdits {
    history.last().map(Record::secret_edits).unwrap_or_default()
}

/// The edits that the records have, and those that were deleted with their Secrets since.
pub(crate) fn known(env: &Environment, history: &[Record]) -> SecretEdits {
    let mut edits = recorded(history);
    locked(&env.secrets.deleted).update(&mut edits, &Record::written_secrets(history));
    redact(env, &edits);
    edits
}

fn redact(env: &Environment, edits: &SecretEdits) {
    if !edits.is_empty() {
        env.instance.redactor.add_objects(&Vec::from_iter(edits.secrets().map(|(_, secret)| secret)));
    }
}

/// The edits of the live Secrets, and the known ones of those that are gone.
pub(crate) async fn current(env: &Environment, history: &[Record]) -> Result<SecretEdits, Failure> {
    observe(env, history, EditFate::Kept).await
}

async fn observe(env: &Environment, history: &[Record], fate: EditFate) -> Result<SecretEdits, Failure> {
    let mut edits = known(env, history);
    let has_values = Record::identity_of(history).is_some_and(|it| values_of(&it).is_some());
    if !has_values || (fate == EditFate::Corrected && edits.is_empty()) {
        return Ok(edits);
    }
    for (target, written) in Record::written_secrets(history) {
        match (env.cluster.get(target).await.map_err(cluster_failure)?, fate) {
            (Some(live), EditFate::Kept) => edits.observe(target, &written, &live),
            (Some(_), EditFate::Corrected) => edits.forget(target),
            (None, _) => {}
        }
    }
    redact(env, &edits);
    Ok(edits)
}

/// The keys of Secrets that a plan changes, compared with the revision in use. A key that keeps its edit is not among them.
pub(crate) async fn changed_keys(
    env: &Environment,
    history: &[Record],
    plan: &Plan,
) -> Result<BTreeSet<GuardedWrite>, Failure> {
    let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed);
    let Some(in_use) = deployed.or(history.last()) else { return Ok(BTreeSet::new()) };
    let objects = in_use.objects.iter().map(|it| (&it.target, &it.object));
    let hooks = in_use.hooks.iter().map(|it| (&it.hook.target, &it.hook.object));
    let changes = scope::secret_changes(plan, objects.chain(hooks));
    if changes.is_empty() {
        return Ok(changes);
    }
    let edits = current(env, history).await?;
    let edited = Vec::from_iter(edits.secrets());
    let edited = || edited.iter().map(|(target, secret)| (*target, secret));
    let kept = &scope::possible_secret_changes(edited()) - &scope::secret_changes(plan, edited());
    Ok(&changes - &kept)
}

/// What [`record`] has found and done.
pub(crate) struct RecordedEdits {
    /// Whether one of the edits is new.
    pub(crate) has_news: bool,
    /// A check goes on after a failure, because a repair must not wait for the record.
    pub(crate) write: Result<(), Failure>,
}

/// Stores the current edits in the newest record.
pub(crate) async fn record(
    env: &Environment,
    history: &mut [Record],
    fate: EditFate,
) -> Result<RecordedEdits, Failure> {
    let edits = observe(env, history, fate).await?;
    let has_news = edits.has_news_since(&recorded(history));
    if let Some(last) = history.last_mut()
        && let Err(error) = Box::pin(env.cluster.keep_secret_edits(last, &edits)).await
    {
        tracing::warn!(application = %env.id, error = error.chain(), "cannot store the edits of Secrets");
        return Ok(RecordedEdits { has_news, write: Err(Failure::new(error.reason(), error.chain())) });
    }
    let stored = recorded(history);
    if let Some(target) = edits.not_kept_by(&stored).next().filter(|_| has_news) {
        let message = format!("the edit of {target} is too large for the release record, or that is being written");
        env.warn(Code::SecretEditNotStored.failure(message)).await;
    }
    Ok(RecordedEdits { has_news, write: Ok(()) })
}

/// Stores the edits that a failed command has not applied. An operator does that in its next check.
pub(crate) async fn record_after_failure(env: &Environment, intent: &Intent, identity: Option<&ReleaseIdentity>) {
    /// The failure may have been that of the connection.
    const PATIENCE: Duration = Duration::from_secs(5);
    if intent.mode == ReconcileMode::Continuous || identity.is_none_or(|it| generated_keys(it).is_empty()) {
        return;
    }
    let store = async { record(env, &mut super::history(env, intent).await?, EditFate::Kept).await?.write };
    if !matches!(tokio::time::timeout(PATIENCE, Box::pin(store)).await, Ok(Ok(()))) {
        tracing::debug!(application = %env.id, "cannot check the Secrets for edits after the failure");
    }
}

/// Tells a render what the Secrets that are gone last had: the data of the `applied` revision, with the known edits. An edit
/// does not replace the new value of a rotation that is still to be written.
pub(crate) async fn restore(
    env: &Environment,
    history: &[Record],
    applied: Option<&Record>,
    unwritten_rotations: &[String],
    state: &mut ReleaseState,
) -> Result<(), Failure> {
    let edits = known(env, history);
    let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed);
    let attempt = applied.filter(|it| it.status != ReleaseStatus::Deployed);
    let secrets = attempt.iter().flat_map(|it| &it.objects).filter(|it| it.target.gvk.is_core("Secret"));
    state.edited.extend(secrets.map(|it| edits.applied_to(it).unwrap_or_else(|| it.object.clone())));
    // The attempt may lack a Secret that it has not got to prune.
    state.edited.extend(deployed.iter().flat_map(|it| &it.objects).filter_map(|it| edits.applied_to(it)));
    let mut gone = Vec::new();
    for (target, mut secret) in edits.secrets() {
        let rotations = unwritten_rotations.iter().map(|it| rotation_target(it));
        for (_, rotated) in rotations.filter(|(name, _)| *name == target.name) {
            if let Some(data) = secret["data"].as_object_mut() {
                data.retain(|key, _| rotated.is_some_and(|it| it != key));
            }
        }
        if env.cluster.get(target).await.map_err(cluster_failure)?.is_none() {
            gone.push(secret);
        }
    }
    if !gone.is_empty() {
        state.values.follow_edits_of(&gone, env.id.namespace());
    }
    Ok(())
}

/// Takes the chosen passwords into the generated values, for an operation that renders nothing.
pub(crate) fn adopt(env: &Environment, edits: &SecretEdits, identity: &mut ReleaseIdentity) {
    let Some(mut values) = values_of(identity).filter(|_| !edits.is_empty()) else { return };
    values.follow_edits_of(&Vec::from_iter(edits.secrets().map(|(_, secret)| secret)), env.id.namespace());
    identity.generated.values = Some(serde_json::json!(values));
}
