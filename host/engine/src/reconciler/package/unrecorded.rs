//! Keeps the values of hooks in a Secret, from the run that set them until a release record has them.

use barbless_cluster::{Record, UnrecordedValues};
use barbless_domain::application::Intent;
use barbless_domain::event::Failure;
use barbless_domain::values::Patches;

use super::Packages;
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::records;

/// What this process knows of the Secret.
#[derive(Default)]
pub(super) struct SecretState {
    /// `None` until it was read or written.
    exists: Option<bool>,
    /// The last attempt to write it failed.
    is_outdated: bool,
    /// See [`UnrecordedValues::continue_release`].
    continues_release: bool,
}

/// What a process has read of its release before its first hook.
pub(super) struct StoredState<'a> {
    pub(super) package_name: &'a str,
    pub(super) history: &'a [Record],
    /// Whether there are records, or the saved state of a suspension.
    pub(super) has_release: bool,
    /// Whether the package has hooks, or the release has values of hooks.
    pub(super) uses_hooks: bool,
}

/// The values in the Secret, if they are newer than those of the release.
pub(super) async fn read(
    packages: &Packages,
    intent: &Intent,
    stored: StoredState<'_>,
) -> Result<Option<Patches>, Failure> {
    let env = &packages.env;
    let mut state = packages.unrecorded.lock().await;
    *state = SecretState { continues_release: stored.has_release, ..SecretState::default() };
    if !stored.uses_hooks {
        return Ok(None);
    }
    let found = match env.cluster.unrecorded_values(&env.id).await {
        // The values of the release are enough to delete it.
        Err(_) if intent.input.observed.is_deleting => return Ok(None),
        found => found.map_err(cluster_failure)?,
    };
    state.exists = Some(found.is_some());
    let applies =
        |it: &UnrecordedValues| it.package_name == stored.package_name && (it.continue_release || !stored.has_release);
    let Some(mut found) = found.filter(applies) else { return Ok(None) };
    // The command line signs nothing, and an adoption trusts its records too.
    let is_adopted = intent.input.requests.take_over && !stored.history.iter().any(Record::is_signed);
    if found.is_forged && !is_adopted {
        if intent.input.observed.is_deleting {
            return Ok(None);
        }
        let name = UnrecordedValues::secret(&env.id).name;
        let message = format!("Secret {name} was not signed by this operator; delete it to discard its hook values");
        return Err(Failure { message, ..records::not_authentic(env, "") });
    }
    state.continues_release |= found.continue_release;
    // A revision that failed may have put them into a Secret since.
    found.values.mark_generated(Record::manifests_of(stored.history).iter().map(|it| &it.object));
    Ok(Some(found.values))
}

/// Writes the current values if a run has changed them. The run has taken effect, so a failure is only a warning, and the
/// next run tries again.
pub(crate) async fn save(packages: &Packages, have_changed: bool) {
    let env = &packages.env;
    let mut state = packages.unrecorded.lock().await;
    if !have_changed && !state.is_outdated {
        return;
    }
    let values = packages.data().valid_values().map(|it| it.patches().clone());
    let Some((values, package)) = values.zip(packages.current().ok()) else { return };
    let unrecorded = UnrecordedValues {
        package_name: package.package.manifest.name.clone(),
        values,
        continue_release: state.continues_release,
        is_forged: false,
    };
    let result = env.cluster.save_unrecorded_values(&env.id, &unrecorded).await;
    state.exists = Some(true);
    state.is_outdated = result.is_err();
    if let Err(error) = result {
        let message =
            format!("the values set by hooks are not stored yet, and a restart loses them: {}", error.chain());
        env.warn(Failure::new(error.reason(), message)).await;
    }
}

/// Whether the values of hooks continue those of a release.
pub(crate) async fn continue_release(packages: &Packages) -> bool {
    packages.unrecorded.lock().await.continues_release
}

/// Notes that a record with the current values is about to be written.
pub(crate) async fn begin_release(packages: &Packages) {
    packages.unrecorded.lock().await.continues_release = true;
}

/// Deletes the Secret if a record with these values makes it unnecessary.
pub(crate) async fn note_recorded(packages: &Packages, recorded: &Patches) {
    let env = &packages.env;
    let mut state = packages.unrecorded.lock().await;
    state.continues_release = true;
    if state.exists != Some(true) || packages.patches().entries() != recorded.entries() {
        return;
    }
    match env.cluster.delete_unrecorded_values(&env.id).await {
        Ok(()) => {
            state.exists = Some(false);
            state.is_outdated = false;
        }
        // It is tried again after the next render.
        Err(error) => {
            tracing::warn!(application = %env.id, error = error.chain(), "cannot delete the Secret of hook values")
        }
    }
}

/// Deletes the Secret after an uninstall, which has saved the values if they are still needed. A suspension before the
/// first release has nowhere else to keep them.
pub(crate) async fn discard(packages: &Packages, intent: &Intent) -> Result<(), Failure> {
    let env = &packages.env;
    let mut state = packages.unrecorded.lock().await;
    if !intent.input.observed.is_deleting && !state.continues_release {
        return Ok(());
    }
    let deleted = async {
        let exists = match state.exists {
            Some(exists) => exists,
            None => env.cluster.get(&UnrecordedValues::secret(&env.id)).await?.is_some(),
        };
        if exists { env.cluster.delete_unrecorded_values(&env.id).await } else { Ok(()) }
    };
    match deleted.await {
        // A terminating namespace may have lost its RoleBindings, and deletes the Secret itself.
        Err(error) if error.code() != Some(403) => return Err(cluster_failure(error)),
        _ => *state = SecretState { exists: Some(false), ..SecretState::default() },
    }
    Ok(())
}
