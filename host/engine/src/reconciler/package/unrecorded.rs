//! Keeps the values of hooks in a Secret, from the run that set them until a release record has them.
//!
//! A run that sets values and has operations is stored before its first operation, as an [`UnfinishedRun`]. The write after
//! its last operation replaces that with its values, or just removes it if the run has failed.

use std::collections::BTreeSet;

use barbless_cluster::{Record, UnrecordedValues};
use barbless_package::failure::Failure;
use barbless_package::hook::action::StoredAction;
use barbless_package::patch_collector::{Operation, OperationResult};
use barbless_package::values::Patches;
use barbless_package::values::Values;
use barbless_package::values::unfinished::UnfinishedRun;
use barbless_release::application::Intent;

use super::Packages;
use crate::reconciler::environment::cluster_failure;
use crate::reconciler::records;

pub(crate) mod actions;

/// What this process knows of the Secret.
#[derive(Default)]
pub(super) struct SecretState {
    /// `None` until it was read or written.
    exists: Option<bool>,
    /// The [`SecretContent::version`] that it has.
    version: u64,
    /// See [`UnrecordedValues::continue_release`].
    continues_release: bool,
}

/// What the Secret should have, beside the values themselves.
#[derive(Default)]
pub(super) struct SecretContent {
    /// Counts the changes.
    version: u64,
    /// Whether the values are newer than those of the release.
    has_values: bool,
    /// At most one for each hook.
    runs: Vec<UnfinishedRun>,
    /// Oldest first.
    actions: Vec<StoredAction>,
    /// The hook whose entry in `runs` is being applied for the first time.
    running: Option<String>,
    /// Set from an uninstall until the next settings are checked. Watches still run hooks for a while.
    pub(super) is_discarded: bool,
}

impl SecretContent {
    fn has_work(&self) -> bool {
        !self.runs.is_empty() || !self.actions.is_empty()
    }

    /// Moves the values of the unfinished runs of removed hooks into `values`.
    pub(super) fn abandon_runs(&mut self, hooks: &BTreeSet<String>, values: &mut Patches) {
        for run in self.runs.iter().filter(|it| !hooks.contains(&it.hook)) {
            values.add_abandoned(run);
            self.has_values = true;
        }
        self.runs.retain(|it| hooks.contains(&it.hook));
    }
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
    packages.data().unsaved = SecretContent::default();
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
    if found.is_forged {
        // Whoever can write the Secret must not choose what the operator does with the grant.
        found.unfinished_runs.iter_mut().for_each(|it| it.operations.clear());
    }
    found.actions.retain(|it| !found.is_forged && Some(&it.application_uid) == env.instance.uid.as_ref());
    packages.data().unsaved = SecretContent {
        has_values: true,
        runs: found.unfinished_runs,
        actions: found.actions,
        ..SecretContent::default()
    };
    // A revision that failed may have put them into a Secret since.
    found.values.mark_generated(Record::manifests_of(stored.history).iter().map(|it| &it.object));
    Ok(Some(found.values))
}

/// The values before a run.
pub(crate) struct Checkpoint {
    values: Option<Box<Values>>,
    has_values: bool,
}

pub(crate) fn checkpoint(packages: &Packages) -> Checkpoint {
    let data = packages.data();
    Checkpoint { values: data.values.clone().map(Box::new), has_values: data.unsaved.has_values }
}

impl Checkpoint {
    /// The caller has held [`Packages::committing`] since the checkpoint.
    pub(crate) fn restore(self, packages: &Packages) {
        let mut data = packages.data();
        data.values = self.values.map(|it| *it);
        data.unsaved.has_values = self.has_values;
        data.unsaved.version += 1;
    }
}

/// Notes that a run has committed new values.
pub(crate) fn note_changed(packages: &Packages) {
    let content = &mut packages.data().unsaved;
    content.has_values = true;
    content.version += 1;
}

/// Notes a run whose operations are about to begin. The caller holds [`Packages::committing`] until [`end_run`].
pub(crate) fn begin_run(packages: &Packages, run: UnfinishedRun) {
    let content = &mut packages.data().unsaved;
    content.runs.retain(|it| it.hook != run.hook);
    content.running = Some(run.hook.clone());
    content.runs.push(run);
    content.version += 1;
}

/// Forgets the unfinished run of a hook.
pub(crate) fn end_run(packages: &Packages, hook: &str) {
    let content = &mut packages.data().unsaved;
    content.running.take_if(|it| it.as_str() == hook);
    content.runs.retain(|it| it.hook != hook);
    content.version += 1;
}

/// Leaves the operations that have no successful result to the next run of the hook.
pub(crate) fn postpone_run(packages: &Packages, hook: &str, results: &[(Operation, OperationResult)]) {
    let content = &mut packages.data().unsaved;
    content.running.take_if(|it| it.as_str() == hook);
    content.runs.iter_mut().filter(|it| it.hook == hook).for_each(|it| it.advance(results));
}

/// The run of a hook that was interrupted, in this process or in an earlier one.
pub(crate) fn interrupted_run(packages: &Packages, hook: &str) -> Option<UnfinishedRun> {
    let content = &packages.data().unsaved;
    content.runs.iter().find(|it| it.hook == hook && content.running.as_deref() != Some(hook)).cloned()
}

/// Brings the Secret up to date. It makes no request if nothing has changed.
async fn write(packages: &Packages) -> Result<(), barbless_cluster::Error> {
    let env = &packages.env;
    let mut state = packages.unrecorded.lock().await;
    let Ok(package) = packages.current() else { return Ok(()) };
    let version;
    let unrecorded = {
        let data = packages.data();
        version = data.unsaved.version;
        let is_due = version != state.version && !data.unsaved.is_discarded;
        let Some(values) = data.valid_values().filter(|_| is_due) else { return Ok(()) };
        (data.unsaved.has_values || data.unsaved.has_work()).then(|| UnrecordedValues {
            package_name: package.package.manifest.name.clone(),
            values: values.patches().clone(),
            unfinished_runs: data.unsaved.runs.clone(),
            actions: data.unsaved.actions.clone(),
            continue_release: state.continues_release,
            is_forged: false,
        })
    };
    if let Some(unrecorded) = unrecorded {
        state.exists = Some(true);
        env.cluster.save_unrecorded_values(&env.id, &unrecorded).await?;
    } else if state.exists == Some(true) {
        env.cluster.delete_unrecorded_values(&env.id).await?;
        state.exists = Some(false);
    }
    state.version = version;
    Ok(())
}

async fn warn_unsaved(packages: &Packages, error: &barbless_cluster::Error) {
    let message = format!("the values set by hooks are not stored yet, and a restart loses them: {}", error.chain());
    packages.env.warn(Failure::new(error.reason(), message)).await;
}

/// Stores what a run depends on. If the operations of a run make the Secret too large, that is only a warning: its values fit,
/// and are stored after them.
pub(crate) async fn require_saved(packages: &Packages, hook: &str) -> Result<(), Failure> {
    match write(packages).await {
        Ok(()) => Ok(()),
        Err(error) if matches!(error.code(), Some(413 | 422)) && !packages.data().unsaved.runs.is_empty() => {
            warn_unsaved(packages, &error).await;
            Ok(())
        }
        Err(error) => {
            Err(Failure::new(error.reason(), format!("hook '{hook}': cannot store its values: {}", error.chain())))
        }
    }
}

/// Stores the result of a run. It has taken effect, so a failure is only a warning, and the next run tries again.
pub(crate) async fn save(packages: &Packages) {
    if let Err(error) = write(packages).await {
        warn_unsaved(packages, &error).await;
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

/// Deletes the Secret if a record with these values makes it unnecessary. One that has to stay gets the same values.
pub(crate) async fn note_recorded(packages: &Packages, recorded: &Patches) {
    {
        let mut state = packages.unrecorded.lock().await;
        state.continues_release = true;
        let mut data = packages.data();
        let current = data.values.as_ref().map(|it| it.patches().entries()).unwrap_or_default();
        if state.exists != Some(true) || current != recorded.entries() {
            return;
        }
        data.unsaved.has_values = false;
        data.unsaved.version += 1;
    }
    // It is tried again after the next render.
    if let Err(error) = write(packages).await {
        tracing::warn!(application = %packages.env.id, error = error.chain(), "cannot update the Secret of hook values");
    }
}

/// Deletes the Secret after an uninstall, which has saved the values if they are still needed. A suspension before the
/// first release has nowhere else to keep them, and no suspension has another place for an unfinished run.
pub(crate) async fn discard(packages: &Packages, intent: &Intent) -> Result<(), Failure> {
    let env = &packages.env;
    let mut state = packages.unrecorded.lock().await;
    let is_needed = !state.continues_release || !packages.data().unsaved.runs.is_empty();
    if is_needed && !intent.input.observed.is_deleting {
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
    packages.data().unsaved = SecretContent { is_discarded: true, ..SecretContent::default() };
    Ok(())
}
