//! The records and objects of a release. It follows the engine, and leaves the engine's decisions to the same functions.
//!
//! As in the engine, a revision starts the package's Job if its cause runs Helm hooks, unless it repeats an attempt at the same work.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use serde_json::json;

use super::volume::Volume;
use crate::event::{Answer, Failure, Released, Rendered};
use barbless_package::reason::Code;
use barbless_release::application::Intent;
use barbless_release::application::hold::{self, RestoredInputs, RevisionInputs};
use barbless_release::release::cause::{self, Due, NextRevision, RenderBasis, RevisionCause, RevisionOrigin};
use barbless_release::release::hook_policy::{HelmHookMode, HelmHookPolicy, RepairKind};
use barbless_release::release::rendering::RenderContext;
use barbless_release::release::request::ReleaseRequest;
use barbless_release::release::revision::{self, RestoredRevision};
use barbless_release::release::revisions::{RollbackVerdict, StoredRevision, check_rollback};
use barbless_release::release::{Hold, ReleaseAction, ReleaseIdentity, ReleaseStatus};

/// With this setting, the objects never become ready.
pub(super) const BROKEN_WORD: u8 = 9;
/// With this one, the templates have no PVC.
pub(super) const WORD_WITHOUT_VOLUME: u8 = 8;
const PACKAGE_DIGEST: &str = "package";

/// Everything that the objects follow from.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Objects {
    pub(super) version: u8,
    pub(super) word: u8,
    pub(super) tenant: u8,
    /// How often it was rotated.
    pub(super) password: usize,
}

/// What a user decides about them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Inputs {
    pub(super) version: u8,
    pub(super) word: u8,
}

impl Objects {
    pub(super) fn inputs(self) -> Inputs {
        Inputs { version: self.version, word: self.word }
    }
}

/// The Job of a revision.
#[derive(Clone, PartialEq)]
enum Migration {
    None,
    Succeeds,
    Fails,
    /// It has failed, and the Application had this request for a retry.
    Failed(String),
}

impl fmt::Display for Objects {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} {}", self.version, self.word, self.tenant, self.password)
    }
}

#[derive(Clone)]
struct Record {
    status: ReleaseStatus,
    objects: Objects,
    version: String,
    digest: String,
    maintenance: bool,
    rollback_of: Option<u32>,
    identity: ReleaseIdentity,
    work: String,
    migration: Migration,
}

/// The result of a render, which an apply needs.
#[derive(Clone)]
pub(super) struct Plan {
    objects: Objects,
    maintenance: bool,
    identity: ReleaseIdentity,
    cause: RevisionCause,
}

#[derive(Default)]
pub(super) struct Release {
    /// Revision 1 is first.
    records: Vec<Record>,
    pub(super) live: Option<Objects>,
    pub(super) lacks_object: bool,
    /// What the hook has stored.
    pub(super) tenant: u8,
    /// The objects of each Job that has started.
    pub(super) jobs: Vec<Objects>,
    pub(super) fails_next_job: bool,
    /// The inputs of the revisions that have come past their Job.
    migrated: BTreeSet<Inputs>,
    pub(super) volume: Volume,
}

impl Release {
    fn stored(&self) -> Vec<StoredRevision<'_>> {
        let records = (1..).zip(&self.records).map(|(number, it)| StoredRevision {
            number,
            status: it.status,
            version: &it.version,
            digest: &it.digest,
            maintenance: it.maintenance,
            rollback_of: it.rollback_of,
            set_aside: None,
            is_authentic: true,
        });
        records.collect()
    }

    fn deployed(&self) -> Option<&Record> {
        self.records.iter().rfind(|it| it.status == ReleaseStatus::Deployed)
    }

    pub(super) fn last_revision(&self) -> u32 {
        self.records.len().try_into().unwrap()
    }

    pub(super) fn installed_version(&self) -> Option<String> {
        self.deployed().map(|it| it.version.clone())
    }

    /// The first revision that has succeeded.
    pub(super) fn first_success(&self) -> Option<(u32, Objects)> {
        let has_succeeded = |it: &Record| matches!(it.status, ReleaseStatus::Deployed | ReleaseStatus::Superseded);
        (1..).zip(&self.records).find(|(_, it)| has_succeeded(it)).map(|(number, it)| (number, it.objects))
    }

    /// The inputs of the rollback that holds, unless its objects are frozen.
    pub(super) fn restored(&self, intent: &Intent) -> Option<Answer> {
        let mut holding = self.records.iter().rev().take_while(|it| hold::is_in_force(&it.identity, intent));
        let record = holding.find(|it| it.status == ReleaseStatus::Deployed)?;
        let settings = json!({"word": record.objects.word});
        RestoredInputs::of(&record.version, &settings, record.identity.clone()).map(Arc::new).map(Answer::Restored)
    }

    /// An interrupted attempt continues with the values that it began with.
    fn tenant_for(&self, intent: &Intent) -> u8 {
        let is_continued = |it: &&Record| {
            let change = it.identity.revision.change.as_ref();
            it.status == ReleaseStatus::PendingUpgrade
                && it.rollback_of.is_none()
                && change.is_some_and(|it| it.id == intent.change_id() && it.inputs == intent.input.inputs_digest())
        };
        self.records.last().filter(is_continued).map_or(self.tenant, |it| it.objects.tenant)
    }

    pub(super) fn render(&self, intent: &Intent, maintenance: bool) -> (Plan, Rendered) {
        let input = &intent.input;
        let objects = Objects {
            version: input.version()[..1].parse().unwrap(),
            word: serde_json::from_value(input.settings()["word"].clone()).unwrap(),
            tenant: self.tenant_for(intent),
            password: input.requests.rotations.len(),
        };
        let deployed = self.deployed().map(|it| it.identity.clone());
        let is_requested = revision::is_upgrade_requested(intent, || deployed.clone());
        let earlier = deployed.unwrap_or_else(|| ReleaseIdentity::new("web".to_owned()));
        let digest = objects.to_string();
        let mut render = RenderContext::new(1, false, 0, input.version(), input.settings());
        render.output = Some(digest.clone());
        let mut identity = ReleaseIdentity::new("web".to_owned());
        identity.render = Some(render);
        identity.generated.rotations = input.requests.rotations.clone();
        identity.revision.hold = input.restored().map(|it| it.hold.clone());
        identity.revision.upgrade_request = input.requests.upgrade.clone().or(earlier.revision.upgrade_request);
        identity.revision.change =
            Some(revision::recorded_change(intent, PACKAGE_DIGEST, earlier.revision.change.filter(|_| !is_requested)));
        identity.revision.basis = RenderBasis::new(intent, &identity, Some(objects.tenant.to_string()));
        let next = NextRevision {
            identity: &identity,
            digest: &digest,
            maintenance,
            due: is_requested.then_some(Due::Request),
        };
        let identity_of = |index: usize| Some(self.records[index].identity.clone());
        let cause = cause::of_render(intent, &self.stored(), identity_of, &next);
        let is_withheld = cause::is_withheld(intent, &self.stored(), identity_of, &next, cause);
        let released = self.compared(intent, &digest, maintenance);
        let released = released.map(|it| if is_requested { revision::outdated(it) } else { it });
        (
            Plan { objects, maintenance, identity, cause },
            Rendered { digest, released, missing: self.lacks_object.into(), is_withheld },
        )
    }

    /// The revision that a render is compared with. An unfinished attempt to reapply a frozen rollback does not end that.
    fn compared(&self, intent: &Intent, digest: &str, maintenance: bool) -> Option<Released> {
        let holds = |it: &Record| {
            it.identity.revision.hold.as_ref().is_some_and(|it| it.is_frozen)
                && hold::is_in_force(&it.identity, intent)
                && it.digest != digest
        };
        let last = self.records.last()?;
        let reapplied = (1..).zip(&self.records).find(|(number, it)| {
            it.status == ReleaseStatus::Deployed && last.rollback_of == Some(*number) && holds(it)
        });
        let (revision, record) = reapplied.unwrap_or((self.last_revision(), last));
        Some(Released {
            revision,
            version: record.version.clone(),
            digest: record.digest.clone(),
            deployed: record.status == ReleaseStatus::Deployed,
            maintenance: if reapplied.is_some() { !maintenance } else { record.maintenance },
            set_aside: holds(record).then(|| digest.to_owned()),
        })
    }

    pub(super) fn begin_apply(&mut self, intent: &Intent, plan: Plan, approval: String) -> Result<Objects, Answer> {
        self.begin(intent, plan, approval, None, &ReleaseRequest::to_apply(intent, PACKAGE_DIGEST))
    }

    /// The error is the answer if no revision follows.
    pub(super) fn begin_rollback(
        &mut self,
        intent: &Intent,
        revision: u32,
        approval: String,
    ) -> Result<Objects, Answer> {
        let verdict = check_rollback(&self.stored(), revision, &[]).map_err(Answer::Refused)?;
        let (target, last) = (&self.records[revision as usize - 1], self.records.last().unwrap());
        if target.objects.password != last.objects.password {
            return Err(Answer::Refused(Failure::new("RotatedSince", "the password was rotated")));
        }
        let hold = self.hold_of(intent, revision);
        if verdict == RollbackVerdict::AlreadyDone && (hold.is_none() || hold::is_in_force(&last.identity, intent)) {
            return Err(self.rollback_answer(intent));
        }
        let restored = RestoredRevision {
            identity: Some(target.identity.clone()),
            settings: &json!({"word": target.objects.word}),
            chart_values: serde_json::Map::new(),
            requested: Vec::new(),
            hold,
        };
        let identity = revision::restored_identity(last.identity.clone(), restored, intent);
        let maintenance = intent.input.is_in_maintenance();
        let cause = cause::of_rollback(intent, &self.stored(), maintenance);
        let plan = Plan { objects: target.objects, maintenance, identity, cause };
        self.begin(intent, plan, approval, Some(revision), &ReleaseRequest::to_roll_back(intent, revision))
    }

    fn hold_of(&self, intent: &Intent, revision: u32) -> Option<Hold> {
        let target = revision as usize - 1;
        if intent.input.rollback_to().is_none() {
            return self.records[target].identity.revision.hold.clone();
        }
        let inputs = |index: usize| RevisionInputs {
            stored: self.stored()[index],
            inputs: self.records[index].identity.revision.change.as_ref().map(|it| it.inputs.clone()),
            hold: self.records[index].identity.revision.hold.clone(),
        };
        let from = self.records.iter().rposition(|it| it.rollback_of != Some(revision))?;
        hold::of_rollback(intent, &inputs(from), &inputs(target))
    }

    pub(super) fn rollback_answer(&self, intent: &Intent) -> Answer {
        match self.records.last().and_then(|it| it.identity.revision.hold.as_ref()) {
            Some(_) => self.restored(intent).unwrap_or(Answer::RollbackHolds),
            None => Answer::Done,
        }
    }

    fn begin(
        &mut self,
        intent: &Intent,
        Plan { objects, maintenance, mut identity, cause }: Plan,
        approval: String,
        rollback_of: Option<u32>,
        request: &ReleaseRequest,
    ) -> Result<Objects, Answer> {
        if objects.word == WORD_WITHOUT_VOLUME && self.live.is_some_and(|it| it.word != WORD_WITHOUT_VOLUME) {
            let action = if rollback_of.is_some() { ReleaseAction::Rollback } else { ReleaseAction::Upgrade };
            self.volume.delete(action, intent.input.observed.generation, approval)?;
        }
        if self.awaits_retry(&intent.input.requests.retry) {
            return Err(Code::RetriesExceeded.failure("the migration has failed").into());
        }
        let work = request.work().to_owned();
        let attempt = self.records.last().filter(|it| it.status != ReleaseStatus::Deployed);
        let policy = HelmHookPolicy::of(intent, HelmHookPolicy::default());
        let is_automatic = policy.mode == Some(HelmHookMode::Automatic);
        let is_new = attempt.is_none_or(|it| it.work != work || (is_automatic && it.objects != objects))
            || attempt.is_some_and(|it| matches!(it.migration, Migration::Failed(_)));
        identity.revision.origin = Some(RevisionOrigin { cause, requested_by: None });
        let migration = match policy.runs_hooks(cause, RepairKind::Upgrade) {
            true if self.fails_next_job => Migration::Fails,
            true => Migration::Succeeds,
            false => Migration::None,
        };
        if migration != Migration::None && is_new {
            self.jobs.push(objects);
        }
        if migration != Migration::Fails {
            (self.live, self.lacks_object) = (Some(objects), false);
        }
        self.records.push(Record {
            status: ReleaseStatus::PendingUpgrade,
            objects,
            version: format!("{}.0.0", objects.version),
            digest: objects.to_string(),
            maintenance,
            rollback_of,
            identity,
            work,
            migration,
        });
        Ok(objects)
    }

    /// Whether the last revision has a Job.
    pub(super) fn has_job(&self) -> bool {
        self.records.last().is_some_and(|it| it.migration != Migration::None)
    }

    /// The Job of the last revision ends. If it fails, so does the revision.
    pub(super) fn end_migration(&mut self, intent: &Intent) -> Result<(), Failure> {
        let last = self.records.last_mut().unwrap();
        if last.migration != Migration::Fails {
            self.migrated.insert(last.objects.inputs());
            return Ok(());
        }
        (last.migration, last.status) = (Migration::Failed(intent.input.requests.retry.clone()), ReleaseStatus::Failed);
        self.fails_next_job = false;
        Err(Failure::new("HelmHookFailed", "the migration has failed"))
    }

    /// Whether a Job has failed since this request for a retry was made.
    pub(super) fn awaits_retry(&self, retry: &str) -> bool {
        self.records.last().is_some_and(|it| it.migration == Migration::Failed(retry.to_owned()))
    }

    /// Whether a controller with these inputs finds the data as it expects them. Before an installation there are none.
    pub(super) fn is_migrated_for(&self, inputs: Inputs) -> bool {
        self.deployed().is_none() || self.migrated.contains(&inputs)
    }

    /// The engine takes a cancelled revision for an interrupted one.
    pub(super) fn cancel(&mut self) {
        self.end(ReleaseStatus::PendingUpgrade);
    }

    /// Ends the last revision.
    pub(super) fn end(&mut self, status: ReleaseStatus) {
        let (last, earlier) = self.records.split_last_mut().unwrap();
        last.status = status;
        for record in earlier.iter_mut().filter(|it| it.status == status && status == ReleaseStatus::Deployed) {
            record.status = ReleaseStatus::Superseded;
        }
    }

    pub(super) fn uninstall(&mut self) {
        self.jobs.extend(self.live.take());
        self.records.clear();
        self.lacks_object = false;
    }
}
