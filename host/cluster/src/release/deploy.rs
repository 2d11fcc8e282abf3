//! Carries out a plan together with the record of the release: looked at first, begun, kept alive, told of each hook, and
//! ended, whatever happens.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_release::release::hook_journal::HookJournal;
use barbless_release::release::spec::is_create_only;
use barbless_release::release::{Plan, ReleaseIdentity, ReleaseStatus, history};
use jiff::Timestamp;
use serde_json::Value;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::executor::{Applied, Prepared, Removed};
use super::{ReleaseError, ReleaseOperation, ReleaseOptions, ReleaseWriter};
use crate::record::{ChangeAttempt, Guards, HEARTBEAT, HookPhase, NewRevision, Record, RecordError};

/// Moments that nobody has written down yet. Hooks follow each other, so there are never more than a few.
const MOMENTS: usize = 16;
/// For each of the two looks at PVCs after an apply. The record gets no heartbeat meanwhile, and must not go stale.
const CLAIMS_TIMEOUT: Duration = Duration::from_secs(20);

/// What the record is told of while a plan is carried out.
pub(super) enum Moment {
    /// A hook is about to begin; it does once this is answered.
    HookBegins(ObjectRef, oneshot::Sender<()>),
    /// A hook has ended.
    HookEnds(ObjectRef, HookPhase),
    /// The journal may have changed. It is stored once this is answered.
    JournalChanged(oneshot::Sender<()>),
    /// The first object is about to be removed: the hooks before have allowed it.
    RemovalBegins(oneshot::Sender<()>),
    /// A Secret that the release no longer has is about to be deleted. This is its last state.
    SecretGoes(ObjectRef, Box<Value>, oneshot::Sender<()>),
}

/// Tells the record; a plan that is carried out without one tells nobody.
#[derive(Clone, Default)]
pub(super) struct ReleaseRecorder {
    moments: Option<mpsc::Sender<Moment>>,
    journal: Arc<Mutex<HookJournal>>,
}

impl ReleaseRecorder {
    /// The journal, which each write of the record stores.
    pub(super) fn journal(&self) -> MutexGuard<'_, HookJournal> {
        self.journal.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Tells of a moment and waits until it is written down. If it cannot be, the operation is cancelled meanwhile.
    pub(super) async fn write(&self, moment: impl FnOnce(oneshot::Sender<()>) -> Moment) {
        let Some(sender) = &self.moments else { return };
        let (written, answer) = oneshot::channel();
        if sender.send(moment(written)).await.is_ok() {
            let _ = answer.await;
        }
    }

    /// Tells how a hook ended. It is written down with what comes next.
    pub(super) fn hook_ended(&self, hook: &ObjectRef, phase: HookPhase) {
        if let Some(sender) = &self.moments {
            let _ = sender.try_send(Moment::HookEnds(hook.clone(), phase));
            // Not later, because its time to live begins only then.
            if phase == HookPhase::Succeeded && self.journal().succeed(hook) {
                let _ = sender.try_send(Moment::JournalChanged(oneshot::channel().0));
            }
        }
    }
}

/// Why a release could not be deployed or removed.
#[derive(Debug, thiserror::Error)]
pub enum DeployError {
    /// Its record forbids it, or cannot be read or written.
    #[error(transparent)]
    Record(#[from] RecordError),
    /// The plan could not be carried out.
    #[error(transparent)]
    Release(#[from] ReleaseError),
}

impl DeployError {
    /// Stable reason in PascalCase.
    #[must_use]
    pub fn reason(&self) -> &str {
        match self {
            Self::Record(error) => error.reason(),
            Self::Release(error) => error.reason(),
        }
    }

    /// What a user can do.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Record(error) => error.hint(),
            Self::Release(error) => error.hint(),
        }
    }

    /// The message with those of its sources.
    #[must_use]
    pub fn chain(&self) -> String {
        crate::error::chain(self)
    }

    /// Whether somebody stopped it, and nothing is wrong.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        matches!(self, Self::Release(ReleaseError::Cancelled))
    }
}

/// The record that an operation keeps.
struct Kept<'a> {
    record: &'a mut Record,
    /// The process that takes the record once objects are removed.
    owner: &'a str,
    /// The fields that Helm has become ours first.
    take_over: bool,
}

/// How a removal treats the history of the release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AfterRemoval {
    /// It goes too.
    Forget,
    /// It stays, and the last revision says that the release was removed.
    KeepHistory,
}

impl ReleaseWriter<'_> {
    /// Deploys a plan as a new revision. Ownership of all objects, the state of the release and the size of its record are
    /// looked at before anything is written.
    ///
    /// # Guarantees
    /// The record is written before each hook begins. However the operation ends, short of the end of the process, the
    /// revision is then deployed or failed; after the end of the process it counts as failed once its signs of life are
    /// old.
    ///
    /// # Errors
    /// See [`DeployError`].
    pub async fn deploy(
        self,
        application: &ApplicationId,
        revision: NewRevision<'_>,
        identity: Option<&ReleaseIdentity>,
        guards: Guards<'_>,
        attempt: Option<&ChangeAttempt>,
        options: &ReleaseOptions,
    ) -> Result<Applied, DeployError> {
        let operation = self.operation(attempt, &[]);
        let (plan, take_over) = (revision.plan, revision.take_over);
        let prepared = match Box::pin(operation.prepare(plan, options, take_over)).await {
            // Objects of Helm are most likely those of its release: that is the thing to say.
            Err(ReleaseError::NotOurs { objects }) if !take_over => {
                let theirs = operation.records.helm_release(application).await.map_err(RecordError::from)?;
                return Err(match theirs.and_then(|release| Some(release.records.last()?.revision)) {
                    Some(revision) => RecordError::BelongsToHelm { application: application.clone(), revision }.into(),
                    None => ReleaseError::NotOurs { objects }.into(),
                });
            }
            prepared => prepared?,
        };
        let mut record = self.begin_release(application, revision, identity, guards, attempt).await?;
        if let Some(attempt) = attempt {
            attempt.progress.send_modify(|it| it.revision = Some(record.revision));
        }
        let kept = Kept { record: &mut record, owner: "", take_over };
        let mut result = operation.keep(kept, plan, prepared, options).await?;
        if !options.cancel.is_cancelled()
            && let Ok(Err(error)) =
                timeout(CLAIMS_TIMEOUT, Box::pin(self.cluster.protect_set_claims(application, &plan.objects))).await
        {
            // The operator reports it at its next drift check, and any deletion of the StatefulSet does.
            tracing::debug!(%application, error = error.chain(), "cannot annotate the PVCs of a StatefulSet");
        }
        if result.is_ok()
            && let Some(claim) = Box::pin(self.record_claims(&mut record, plan)).await?
        {
            result = Err(ReleaseError::claim_deleted(claim));
        }
        if let Ok(applied) = &result {
            record.set_hook_journal(&HookJournal::default());
            record.set_secret_edits(&record.secret_edits().after_success(plan));
            record.out_of_reach.retain(|it| !applied.pruned.contains(it));
        }
        let (status, description) = match &result {
            Ok(_) => (ReleaseStatus::Deployed, "applied".to_owned()),
            Err(error) => (ReleaseStatus::Failed, error.chain()),
        };
        self.cluster.finish_release(&mut record, status, &description, Timestamp::now()).await?;
        Ok(result?)
    }

    /// Adds the PVCs of StatefulSets to a revision that is applied. Returns one that has come back empty meanwhile.
    async fn record_claims(self, record: &mut Record, plan: &Plan) -> Result<Option<ObjectRef>, RecordError> {
        let known = record.claim_uids();
        let Ok(reviewed) = timeout(CLAIMS_TIMEOUT, self.cluster.review_claims(&known, &plan.objects)).await else {
            tracing::warn!(application = %plan.application, "timed out reading the PVCs of the release");
            return Ok(None);
        };
        match reviewed {
            Ok(review) => {
                record.take_claim_uids(&review.uids)?;
                Ok(review.recreated.into_keys().next())
            }
            // The next drift check or revision compares them.
            Err(error) => {
                tracing::warn!(application = %plan.application, error = error.chain(), "cannot read the PVCs of the release");
                Ok(None)
            }
        }
    }

    /// Removes a release: the plan of a removal of its last revision. The revision counts as being removed once the hooks
    /// before have allowed it, and not before.
    ///
    /// Of the Helm hooks outside of the application's namespace, only `verified_hooks` are applied. They must come from a render
    /// that passed the grant, not from a release record.
    ///
    /// # Errors
    /// See [`DeployError`].
    pub async fn remove_release(
        self,
        plan: &Plan,
        (record, owner): (&mut Record, &str),
        after: AfterRemoval,
        verified_hooks: &[Value],
        attempt: Option<&ChangeAttempt>,
        options: &ReleaseOptions,
    ) -> Result<Removed, DeployError> {
        let operation = self.operation(attempt, verified_hooks);
        let application = plan.application.clone();
        let revision = record.revision();
        history::may_remove(std::slice::from_ref(&revision), owner, Timestamp::now())
            .map_err(|refusal| RecordError::Refused { application: application.clone(), refusal })?;
        let prepared = Box::pin(operation.prepare(plan, options, false)).await?;
        if let Some(attempt) = attempt {
            record.set_hook_journal(&record.journal_for(attempt, plan));
        }
        let kept = Kept { record, owner, take_over: false };
        let applied = operation.keep(kept, plan, prepared, options).await??;
        match after {
            AfterRemoval::Forget => self.cluster.delete_releases(&application).await.map_err(RecordError::from)?,
            AfterRemoval::KeepHistory => self.cluster.mark_uninstalled(record, "removed", Timestamp::now()).await?,
        }
        Ok(Removed { deleted: applied.pruned, left: applied.left })
    }
}

impl ReleaseOperation<'_> {
    /// Gives our manager the fields that Helm has of the objects of a plan, and makes ours what Helm's hooks left.
    async fn adopt(&self, plan: &Plan, manager: &str) -> Result<(), crate::error::Error> {
        let managers = self.cluster.managers_of_helm(plan).await?;
        let from = Vec::from_iter(managers.iter().map(String::as_str));
        // The objects come last: after an interruption, only they can show who the managers were.
        self.cluster.adopt_hooks(plan, self.records, &from, manager).await?;
        for object in plan.definitions.iter().filter(|it| !is_create_only(&it.object)).chain(&plan.objects) {
            match self.cluster.adopt_fields(&object.target, &from, manager).await {
                Ok(_) | Err(crate::error::Error::KindNotServed { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Recreates the objects of [`ChangeAttempt::repaired_first`]. Returns what is there afterwards.
    async fn after_repair(
        &self,
        plan: &Plan,
        options: &ReleaseOptions,
        prepared: Prepared,
        take_over: bool,
    ) -> Result<Prepared, ReleaseError> {
        let Some(attempt) = self.attempt.filter(|it| !it.repaired_first.is_empty()) else { return Ok(prepared) };
        for object in plan.objects.iter().filter(|it| attempt.repaired_first.contains(&it.target)) {
            let recreation = self.cluster.recreate_object(&plan.application, object, &self.policy.protection);
            options.cancel.run_until_cancelled(Box::pin(recreation)).await.ok_or(ReleaseError::Cancelled)??;
        }
        Box::pin(self.prepare(plan, options, take_over)).await
    }

    /// Carries a plan out while the record gives signs of life and is told of hooks. Says how the plan ended.
    ///
    /// # Errors
    /// If the record is somebody else's by now, or cannot be written: the work is stopped then.
    async fn keep(
        &self,
        kept: Kept<'_>,
        plan: &Plan,
        prepared: Prepared,
        options: &ReleaseOptions,
    ) -> Result<Result<Applied, ReleaseError>, RecordError> {
        let Kept { record, owner, take_over } = kept;
        let stop = options.cancel.child_token();
        let options = ReleaseOptions { cancel: stop.clone(), ..options.clone() };
        let (told, mut moments) = mpsc::channel(MOMENTS);
        let journal = self.attempt.map(|_| record.hook_journal()).unwrap_or_default();
        // Those of earlier attempts are waited for first.
        self.report_running_hooks(&journal);
        let recorder = ReleaseRecorder { moments: Some(told), journal: Arc::new(Mutex::new(journal)) };
        let attempt = async {
            let prepared = Box::pin(self.after_repair(plan, &options, prepared, take_over)).await?;
            let prepared = Box::pin(self.after_earlier_hooks(plan, &options, prepared, &recorder, take_over)).await?;
            if take_over {
                self.adopt(plan, &options.manager).await?;
            }
            self.carry_out_prepared(plan, &options, prepared, recorder.clone()).await
        };
        let work = async {
            let result = Box::pin(attempt).await;
            let has_ttl = recorder.journal().runs.iter().any(|it| it.ttl_seconds.is_some());
            if has_ttl && !options.cancel.is_cancelled() {
                recorder.write(Moment::JournalChanged).await;
            }
            result
        };
        let mut broken = None;
        let mut history = Vec::new();
        let mut work = std::pin::pin!(work);
        let result = loop {
            let written = tokio::select! {
                biased;
                Some(moment) = moments.recv() => {
                    let stores_journal = matches!(moment, Moment::JournalChanged(_));
                    let written = self.note(record, owner, moment, &recorder, &mut history).await;
                    if stores_journal && written.is_ok() {
                        self.cluster.let_recorded_hooks_expire(&record.hook_journal(), &options.manager).await;
                    }
                    written
                }
                result = &mut work => break result,
                () = tokio::time::sleep(HEARTBEAT), if record.owner.is_some() => {
                    match self.cluster.release_heartbeat(record, Timestamp::now()).await {
                        // A missed sign of life is made up for by the next.
                        Err(RecordError::Request(error)) => {
                            tracing::warn!(application = %record.application, error = error.chain(), "failed to renew the release heartbeat");
                            Ok(())
                        }
                        beaten => beaten,
                    }
                }
            };
            if let Err(error) = written {
                stop.cancel();
                broken.get_or_insert(error);
            }
        };
        // What was told last is in the record before it is ended.
        while let Ok(moment) = moments.try_recv() {
            if let Moment::HookEnds(hook, phase) = moment {
                record.hook_ended(&hook, phase, Timestamp::now());
            }
        }
        record.set_hook_journal(&recorder.journal());
        broken.map_or(Ok(result), Err)
    }

    fn report_running_hooks(&self, journal: &HookJournal) {
        if let Some(attempt) = self.attempt {
            let hooks = Vec::from_iter(journal.unfinished().map(|it| it.target.clone()));
            attempt.progress.send_if_modified(|it| std::mem::replace(&mut it.running_hooks, hooks.clone()) != hooks);
        }
    }

    async fn note(
        &self,
        record: &mut Record,
        owner: &str,
        moment: Moment,
        recorder: &ReleaseRecorder,
        history: &mut Vec<Record>,
    ) -> Result<(), RecordError> {
        let journal = recorder.journal().clone();
        self.report_running_hooks(&journal);
        let now = Timestamp::now();
        match moment {
            Moment::JournalChanged(written) => {
                if record.hook_journal() != journal {
                    record.set_hook_journal(&journal);
                    self.cluster.store_progress(record, now).await?;
                }
                let _ = written.send(());
            }
            Moment::HookBegins(hook, written) => {
                record.set_hook_journal(&journal);
                self.cluster.hook_started(record, &hook, now).await?;
                let _ = written.send(());
            }
            Moment::HookEnds(hook, phase) => record.hook_ended(&hook, phase, now),
            Moment::SecretGoes(target, live, written) => {
                Box::pin(self.cluster.keep_last_edit(record, history, &target, &live)).await?;
                let _ = written.send(());
            }
            Moment::RemovalBegins(written) => {
                self.cluster.mark_uninstalling(record, owner, now).await?;
                let _ = written.send(());
            }
        }
        Ok(())
    }
}
