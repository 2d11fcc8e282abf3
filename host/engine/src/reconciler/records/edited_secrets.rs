//! Keeps a password that somebody has chosen by editing its Secret, for when that Secret is deleted or rolled back.

use std::collections::BTreeSet;

use barbless_cluster::{Cluster, Record};
use barbless_domain::event::Failure;
use barbless_domain::identity::ObjectRef;
use barbless_domain::release::ReleaseIdentity;
use barbless_domain::release::secret_edits::{GeneratedKeys, SecretEdits};
use barbless_template::{GeneratedValues, ReleaseState};
use serde::Deserialize as _;

use crate::reconciler::environment::{Environment, cluster_failure};

/// What becomes of the edits that a check finds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EditFate {
    Kept,
    /// A correction follows. It renders first, and so keeps what the templates read with `lookup`.
    Corrected,
}

fn values_of(identity: &ReleaseIdentity) -> Option<GeneratedValues> {
    GeneratedValues::deserialize(identity.generated_values.as_ref()?).ok().filter(|it| !it.is_empty())
}

pub(crate) fn generated_keys(identity: &ReleaseIdentity) -> GeneratedKeys {
    let mut keys = GeneratedKeys::new();
    for (secret, key) in values_of(identity).iter().flat_map(GeneratedValues::all_secret_keys) {
        keys.entry(secret).or_default().insert(key);
    }
    keys
}

/// The edits that the records know of.
pub(crate) fn recorded(history: &[Record]) -> SecretEdits {
    history.last().map(Record::secret_edits).unwrap_or_default()
}

/// The edits of the live Secrets, and the recorded ones of those that are gone.
pub(crate) async fn current(cluster: &Cluster, env: &Environment, history: &[Record]) -> Result<SecretEdits, Failure> {
    observe(cluster, env, history, EditFate::Kept).await
}

async fn observe(
    cluster: &Cluster,
    env: &Environment,
    history: &[Record],
    fate: EditFate,
) -> Result<SecretEdits, Failure> {
    let mut edits = recorded(history);
    let has_values = Record::identity_of(history).is_some_and(|it| values_of(&it).is_some());
    if !has_values || (fate == EditFate::Corrected && edits.is_empty()) {
        return Ok(edits);
    }
    let written = Record::written_secrets(history);
    for target in BTreeSet::from_iter(written.iter().map(|it| &it.target)) {
        match (cluster.get(target).await.map_err(cluster_failure)?, fate) {
            (Some(live), EditFate::Kept) => edits.observe(target, &written, &live),
            (Some(_), EditFate::Corrected) => edits.forget(target),
            (None, _) => {}
        }
    }
    for (_, secret) in edits.secrets() {
        env.instance.redactor.add_objects([&secret]);
    }
    Ok(edits)
}

/// Stores the current edits in the newest record. True if one of them is new.
pub(crate) async fn record(env: &Environment, history: &mut [Record], fate: EditFate) -> Result<bool, Failure> {
    let edits = observe(&env.cluster, env, history, fate).await?;
    let has_news = edits.has_news_since(&recorded(history));
    // The next check tries again, and a repair must not wait for that.
    if let Some(last) = history.last_mut()
        && let Err(error) = Box::pin(env.cluster.keep_secret_edits(last, &edits)).await
    {
        tracing::warn!(application = %env.id, error = error.chain(), "cannot store the edits of Secrets");
    }
    Ok(has_news)
}

/// Gives a render the recorded edits of the Secrets that are gone.
pub(crate) async fn restore(env: &Environment, history: &[Record], state: &mut ReleaseState) -> Result<(), Failure> {
    let edits = recorded(history);
    for (target, secret) in edits.secrets() {
        if env.cluster.get(target).await.map_err(cluster_failure)?.is_none() {
            state.values.follow_edits_of(&secret, env.id.namespace());
            state.edited.extend(manifest_with_edit(history, &edits, target));
            env.instance.redactor.add_objects([&secret]);
        }
    }
    Ok(())
}

fn manifest_with_edit(history: &[Record], edits: &SecretEdits, target: &ObjectRef) -> Option<serde_json::Value> {
    edits.applied_to(Record::written_secrets(history).into_iter().find(|it| it.target == *target)?)
}

/// Takes the chosen passwords into the generated values, for an operation that renders nothing.
pub(crate) fn adopt(env: &Environment, edits: &SecretEdits, identity: &mut ReleaseIdentity) {
    let Some(mut values) = values_of(identity).filter(|_| !edits.is_empty()) else { return };
    for (_, secret) in edits.secrets() {
        values.follow_edits_of(&secret, env.id.namespace());
    }
    identity.generated_values = Some(serde_json::json!(values));
}
