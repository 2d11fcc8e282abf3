//! Reads the history of a release, and the identity that follows from it.

use barbless_cluster::{
    ApplyPolicy, ClaimLists, Record, RecordError, RecordSnapshot, ReleaseStore, SIGN_RECORDS, SavedState,
    SuspendedRelease,
};
use barbless_package::failure::Failure;
use barbless_package::grant::policy::RECORD_KEY_SECRET;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_package::request::TAKE_OVER;
use barbless_package::values::Patches;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::kept_data::KeptData;
use barbless_release::release::password_sources::same_object;
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::rename::Obstacle;
use barbless_release::release::{ReleaseStatus, adoption};
use serde_json::{Map, Value};

use super::environment::{Environment, cluster_failure};

mod claim;
mod consent;
pub(crate) mod edited_secrets;

pub(crate) use claim::{continued_history, unrecorded_of_former};
pub(crate) use consent::may_adopt;

/// The name of an application in [`SIGN_RECORDS`].
#[must_use]
pub fn signing_name(id: &ApplicationId) -> String {
    format!("{}/{}", if id.is_module() { "module" } else { id.namespace() }, id.name())
}

/// The denial of a record without a valid signature. `suffix` ends the name of its Secret.
pub(crate) fn not_authentic(env: &Environment, suffix: &str) -> Failure {
    let id = &env.id;
    let message = format!("Secret sh.helm.release.v1.{}.{suffix} was not signed by this operator", id.release_name());
    // Helm knows only revisions.
    let viewer = if suffix.starts_with('v') { "helm get all" } else { "kubectl get secret -o yaml" };
    Code::RecordNotAuthentic.failure(message).hint(format!(
        "restore the record, or the operator's key; to trust the record, review it with `{viewer}`, run `kubectl \
         annotate secret {RECORD_KEY_SECRET} {SIGN_RECORDS}={}` in the operator's namespace, and restart the operator",
        signing_name(id)
    ))
}

/// The revisions of the application, oldest first. They are not its own while a rename is unfinished.
pub(crate) async fn history(env: &Environment, intent: &Intent) -> Result<Vec<Record>, Failure> {
    history_on(env.records(), env, intent).await
}

/// As [`history`], from a store that may have a snapshot of the records.
async fn history_on(store: ReleaseStore<'_>, env: &Environment, intent: &Intent) -> Result<Vec<Record>, Failure> {
    let history = labelled_history(store, env, intent).await?;
    match Record::former_applications(&env.id, &history).first() {
        Some(other) if !intent.is_uninstalling() => {
            Err(Obstacle::NotRequested.failure(env.id.release_name(), other.name()))
        }
        _ => Ok(history),
    }
}

/// The revisions with the application's label. A forged one stops all but a deletion: going on without it would lose the
/// generated values.
async fn labelled_history(store: ReleaseStore<'_>, env: &Environment, intent: &Intent) -> Result<Vec<Record>, Failure> {
    let mut history = store.history(&env.id).await.map_err(cluster_failure)?;
    if (intent.input.requests.take_over || env.instance.is_preview()) && intent.mode == ReconcileMode::Continuous {
        // A preview has no key, and must read these records as the operator does.
        history.iter_mut().for_each(Record::disown_if_standalone);
    }
    let may_adopt = intent.input.requests.take_over || intent.input.observed.is_deleting;
    if !may_adopt && Record::awaiting_adoption(&history).is_some_and(Record::is_standalone) {
        return Err(Code::ReleaseNotAdopted
            .failure("a release of this name was installed without an operator")
            .hint(format!("to adopt it, set the annotation {TAKE_OVER} to \"true\"")));
    }
    match history.iter().rfind(|it| it.is_forged()) {
        Some(forged) if !intent.is_deletion_begun() => Err(not_authentic(env, &format!("v{}", forged.revision))),
        _ => Ok(history),
    }
}

/// The other namespace that a take-over is asked to get Helm's records from.
fn requested_source<'a>(env: &Environment, intent: &'a Intent) -> Option<&'a str> {
    intent
        .input
        .requests
        .take_over_from
        .as_deref()
        .filter(|it| intent.input.requests.take_over && *it != env.id.namespace())
}

/// The same, if the grant allows it.
fn source<'a>(env: &Environment, intent: &'a Intent) -> Option<&'a str> {
    requested_source(env, intent).filter(|it| env.instance.grants.allows_take_over_from(it))
}

/// Reads through a snapshot, and also finds the records that a take-over may get from another namespace.
pub(crate) fn store<'a>(env: &'a Environment, intent: &'a Intent, snapshot: &'a RecordSnapshot) -> ReleaseStore<'a> {
    ReleaseStore::new(&env.cluster, Some(snapshot), source(env, intent))
}

/// The policy of a revision, and of its preview.
pub(crate) fn apply_policy(env: &Environment, intent: &Intent, protection: PruneProtection) -> ApplyPolicy {
    let record_source = source(env, intent).map(str::to_owned);
    ApplyPolicy { protection, unowned_objects: env.instance.unowned_objects, record_source }
}

/// All revisions, oldest first. With `take_over`, those of Helm's release of the same name are among them.
pub(crate) async fn read(env: &Environment, intent: &Intent, take_over: bool) -> Result<Vec<Record>, Failure> {
    read_on(&RecordSnapshot::default(), env, intent, take_over).await
}

/// As [`read`], through a snapshot that other questions share.
pub(crate) async fn read_on(
    snapshot: &RecordSnapshot,
    env: &Environment,
    intent: &Intent,
    take_over: bool,
) -> Result<Vec<Record>, Failure> {
    intent.input.release().check_name(&env.id)?;
    let source = source(env, intent);
    let store = store(env, intent, snapshot);
    let mut history = continued_history(store, env, intent).await?;
    // The grant is needed only until the records are moved.
    if let Some(denied) = requested_source(env, intent).filter(|_| source.is_none())
        && history.iter().all(|it| it.written_by_helm)
        && !intent.is_uninstalling()
    {
        return Err(adoption::source_not_granted(denied));
    }
    if history.iter().all(|it| it.written_by_helm)
        && let Some(other) = Box::pin(store.release_claimant(&env.id)).await.map_err(cluster_failure)?
    {
        return Err(claim::refusal(env, &other).await);
    }
    // An uninstall has passed no check of consent, so its hooks do not get Helm's values.
    if take_over && intent.is_uninstalling() && env.instance.adopts_by_consent() {
        return Ok(history);
    }
    if (take_over || history.is_empty())
        && let Some(theirs) = store.helm_release(&env.id).await.map_err(cluster_failure)?
    {
        if !take_over {
            let revision = theirs.records.last().map_or(0, |record| record.revision);
            let refusal = RecordError::BelongsToHelm { application: env.id.clone(), revision };
            let failure = Failure::new(refusal.reason(), refusal.to_string());
            return Err(refusal.hint().map_or(failure.clone(), |hint| failure.hint(hint)));
        }
        history.extend(theirs.records);
        history.sort_by_key(|record| record.revision);
        history.dedup_by_key(|record| record.revision);
    }
    Ok(history)
}

/// What a suspension saved, until a revision of the resumed release succeeds.
pub(crate) async fn suspended(
    env: &Environment,
    intent: &Intent,
    history: &[Record],
) -> Result<Option<SuspendedRelease>, Failure> {
    suspended_on(env.records(), env, intent, history).await
}

/// As [`suspended`], from a store that may have a snapshot of the records.
pub(crate) async fn suspended_on(
    store: ReleaseStore<'_>,
    env: &Environment,
    intent: &Intent,
    history: &[Record],
) -> Result<Option<SuspendedRelease>, Failure> {
    if history.iter().any(|record| record.status == ReleaseStatus::Deployed) {
        return Ok(None);
    }
    match store.suspended_release(&env.id).await.map_err(cluster_failure)? {
        Some(saved) if saved.is_forged && intent.is_deletion_begun() => Ok(None),
        Some(saved) if saved.is_forged => Err(not_authentic(env, "suspended")),
        saved => Ok(saved),
    }
}

/// The same, but only if there is no revision at all.
pub(crate) async fn suspended_without_records(
    env: &Environment,
    intent: &Intent,
    history: &[Record],
) -> Result<Option<SuspendedRelease>, Failure> {
    if history.is_empty() { suspended(env, intent, history).await } else { Ok(None) }
}

/// The values that the release has from Helm and from its hooks.
pub(crate) fn values(history: &[Record], suspended: Option<SuspendedRelease>) -> (Map<String, Value>, Patches) {
    match Record::identity_of(history) {
        Some(identity) => (identity.from_helm.values, hook_values(history)),
        None => suspended.map(saved_values).unwrap_or_default(),
    }
}

/// The most recent values of hooks in a history. Records of 0.1.2 and earlier do not say which of them are generated, or
/// which code set them.
pub(crate) fn hook_values(history: &[Record]) -> Patches {
    let mut values = Record::patches_of(history);
    if values.is_empty() {
        return values;
    }
    // A rollback has the attachments of its target, and the values of its own time.
    if let Some(identity) = history.last().filter(|it| it.rollback_of.is_none()).and_then(Record::identity) {
        values.attribute_to(&identity.attachments.all);
    }
    values.mark_generated(Record::manifests_of(history).iter().map(|it| &it.object));
    values
}

fn saved_values(mut saved: SuspendedRelease) -> (Map<String, Value>, Patches) {
    saved.hook_values.attribute_to(&saved.identity.attachments.all);
    saved.hook_values.mark_generated(&saved.manifests);
    (saved.identity.from_helm.values, saved.hook_values)
}

/// Saves what the release needs to resume after its records are deleted, and returns whether there was a reason to.
pub(crate) async fn save_for_resume(
    claims: &ClaimLists,
    env: &Environment,
    history: &[Record],
    hook_values: Option<Patches>,
    kept_data: &KeptData,
) -> Result<bool, Failure> {
    let release = SuspendedRelease::of(history).filter(|_| !history.iter().any(Record::is_forged));
    let Some(mut release) = release else { return Ok(false) };
    release.hook_values = hook_values.unwrap_or(release.hook_values);
    release.kept_data = kept_data.clone();
    let edits = Box::pin(edited_secrets::current(env, history)).await?;
    if !edits.is_empty() {
        edited_secrets::adopt(env, &edits, &mut release.identity);
        let manifests = Record::manifests_of(history).into_iter();
        release.manifests = manifests.map(|it| edits.applied_to(&it).unwrap_or(it.object)).collect();
    }
    // The volumes may never have seen the passwords of a failed reinstallation.
    if history.iter().all(|it| it.status != ReleaseStatus::Deployed)
        && let Some(earlier) = env.records().suspended_release(&env.id).await.map_err(cluster_failure)?
        && !earlier.is_forged
        && earlier.version.is_some()
    {
        let known = Vec::from_iter(&earlier.manifests);
        release.manifests.retain(|it| same_object(&known, it).is_none());
        release.manifests.extend(earlier.manifests);
        release.version = earlier.version;
    }
    save_state(claims, env, &release).await
}

/// Returns whether anything was saved. A module's Secret never has an owner, so that is no news.
pub(crate) async fn save_state(
    claims: &ClaimLists,
    env: &Environment,
    release: &SuspendedRelease,
) -> Result<bool, Failure> {
    let saved = Box::pin(env.cluster.save_release_state(&env.id, release, claims)).await.map_err(cluster_failure)?;
    if saved == SavedState::Unowned && !env.id.is_module() {
        let message = format!(
            "{} keeps the generated values until you delete it, because Barbless cannot tell when the volumes are gone",
            SuspendedRelease::secret(&env.id)
        );
        Box::pin(env.warn_user(Code::DataKept.failure(message))).await;
    }
    Ok(saved != SavedState::NotNeeded)
}
