//! The life of a change: what starts one, which one-off requests belong to it, and how it ends.
//!
//! Only the Application, its sources and its update policy start a change. Values of hooks, the platform and repairs never do.
//! See docs/internals/decisions/0033.

mod refusal;
#[cfg(test)]
mod tests;

use std::time::Duration;

use barbless_api::crd::{
    ApplicationStatus, ChangeKind, ChangeOrigin, ChangePhase, ChangeStatus, FollowUpStatus, RevisionCause,
};
use jiff::Timestamp;
use serde_json::{Value, json};

pub use self::refusal::{AUTO_ROLLBACK, is_unchecked_rollback};
use super::requests::{rollback_id, upgrade_id};
use super::status::whole_seconds;
use super::{ApplicationInput, CommandRequest};
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::queue::Time;
use barbless_package::request::{FORCE_CONFLICTS, TAKE_OVER};

/// The least time that an interrupted attempt gets, so that it can see what has finished while no operator ran.
const RESUMED_MIN: Duration = Duration::from_secs(30);

/// The last two changes of an application.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChangeLog {
    /// The newest change.
    pub current: Option<Box<ChangeStatus>>,
    /// The one before it.
    pub previous: Option<Box<ChangeStatus>>,
    /// The newest revision, unless it was requested.
    pub follow_up: Option<Box<FollowUpStatus>>,
    /// Why the last request for a rollback was refused.
    refusal: Option<Box<Failure>>,
    /// The revision of that request, if the status of an earlier process says that it still stands refused.
    refused_revision: Option<u32>,
}

/// What the running attempt of a change reports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AttemptProgress {
    /// The revision that it has begun.
    pub revision: Option<u32>,
    /// Why that is made.
    pub cause: RevisionCause,
    /// The Helm hook of an earlier attempt that it waits for, outside its own timeout.
    pub earlier_hook: Option<ObjectRef>,
    /// The Jobs and Pods of Helm hooks that are not known to have ended.
    pub running_hooks: Vec<ObjectRef>,
    /// Whether the Helm hooks that precede its objects have succeeded.
    pub has_passed_early_hooks: bool,
    /// Whether all objects of the revision are applied. They may not be ready.
    pub has_applied_objects: bool,
}

/// The attempts at the current request in which a Helm hook has failed, as the release records tell.
#[derive(Debug, Clone, PartialEq)]
pub struct FailedAttempts {
    /// How many there were.
    pub count: u32,
    /// When the last one failed.
    pub last_time: Time,
    /// Why it did.
    pub failure: Failure,
}

/// What an input has started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Transition {
    /// The current change continues.
    None,
    /// A change that no command waits for.
    Change,
    /// An upgrade or an uninstall that one waits for.
    Command,
    /// A rollback that a command has requested.
    RollbackCommand,
    /// The annotation of a rollback was removed and set again.
    RepeatedRollback,
}

/// The one-off requests of an input, by their IDs.
struct Requests {
    /// All that the annotations have.
    present: Vec<String>,
    /// Those that no change has had yet, or that a new request has repeated.
    new: Vec<String>,
    /// Whether one of the new ones asks for a change, and not only for an option.
    starts_change: bool,
    command: Option<String>,
    /// The origin of a new request for a rollback.
    rollback: Option<ChangeOrigin>,
}

impl Requests {
    fn of(input: &ApplicationInput, current: Option<&ChangeStatus>) -> Self {
        let requests = &input.requests;
        let is_known =
            |id: &String| current.is_some_and(|it| it.requests.contains(id) || it.expired_requests.contains(id));
        let command = requests.command.as_ref().filter(|it| !is_known(&it.request_id()));
        // A copy of an Application has the command of the original, whose options say nothing about its annotations.
        let of_command = match command {
            Some(it) if it.generation > input.observed.generation => vec![it.request_id()],
            _ => command.map(ids_of).unwrap_or_default(),
        };
        let upgrade = requests.upgrade.as_deref().map(upgrade_id);

        // An annotation that has no more effect does not stand in the way of an automatic rollback.
        let annotated = requests.rollback_to.map(rollback_id);
        let is_spent =
            |id: &String| !of_command.contains(id) && current.is_some_and(|it| it.expired_requests.contains(id));
        let requested = annotated.clone().filter(|it| !is_spent(it));
        let automatic = input.observed.automatic_rollback.filter(|_| requested.is_none()).map(rollback_id);
        let automatic = automatic.filter(|it| annotated.as_ref() != Some(it));

        let starters =
            [requests.command.as_ref().map(CommandRequest::request_id), upgrade.clone(), annotated, automatic.clone()];
        let starters = Vec::from_iter(starters.into_iter().flatten());
        let mut present = starters.clone();
        present.extend(requests.command.iter().flat_map(|it| &it.replaces).map(|it| it.request_id()));
        present.extend(requests.forces_conflicts.then(|| FORCE_CONFLICTS.to_owned()));
        // One that no command has set stays until a user removes it.
        present.extend(
            requests.take_over.then(|| TAKE_OVER.to_owned()).filter(|it| is_known(it) || of_command.contains(it)),
        );

        // The spec was edited again before any operator saw the command.
        let is_outdated = command.is_some_and(|it| it.generation != input.observed.generation);
        let is_new = |id: &&String| match of_command.contains(id) {
            true => !is_outdated,
            // A rollback leaves the option of the upgrade before it in the annotation.
            false if *id == FORCE_CONFLICTS && command.is_some_and(|it| it.rollback_to.is_some()) => false,
            false => !is_known(id),
        };
        let new = Vec::from_iter(present.iter().filter(is_new).cloned());
        let rollbacks = [(requested, ChangeOrigin::Request), (automatic, ChangeOrigin::AutoRollback)];
        let rollback = rollbacks.into_iter().find(|(id, _)| id.as_ref().is_some_and(|it| new.contains(it)));
        Self {
            rollback: rollback.map(|(_, origin)| origin),
            starts_change: starters.iter().any(|it| new.contains(it)),
            command: command.filter(|_| !is_outdated).map(|it| it.id.clone()),
            present,
            new,
        }
    }
}

fn ids_of(command: &CommandRequest) -> Vec<String> {
    let CommandRequest {
        id: _,
        generation: _,
        rollback_to,
        force_conflicts,
        take_over,
        on_failure: _,
        rotations: _,
        timeout_seconds: _,
        undoes: _,
        user: _,
        replaces: _,
    } = command;
    let options = [
        rollback_to.map(rollback_id),
        force_conflicts.then(|| FORCE_CONFLICTS.to_owned()),
        take_over.then(|| TAKE_OVER.to_owned()),
    ];
    options.into_iter().flatten().chain([command.request_id()]).collect()
}

impl ChangeLog {
    /// The changes that a status has stored.
    pub fn of(status: &ApplicationStatus) -> Self {
        Self {
            current: status.change.clone(),
            previous: status.previous_change.clone(),
            follow_up: status.follow_up.clone(),
            refusal: refusal::stored(status).map(Box::new),
            refused_revision: status.blocked_by.as_ref().and_then(|it| it.rollback_revision),
        }
    }

    /// Takes the next input.
    pub fn receive(&mut self, input: &ApplicationInput, is_installed: bool, now: Time) -> Transition {
        let is_repeated = self.forget_cleared_rollback(input);
        let is_new = self.follow(input, is_installed, now);
        // The last process may have cleared it during a change that it never wrote to the status.
        if self.forget_cleared_rollback(input) {
            self.follow(input, is_installed, now);
        }
        let is_command = is_new && self.unfinished().is_some_and(|it| it.command.is_some());
        match self.unfinished().map(|it| it.kind) {
            Some(ChangeKind::Rollback) if is_command => Transition::RollbackCommand,
            Some(ChangeKind::Rollback) if is_repeated => Transition::RepeatedRollback,
            _ if is_command => Transition::Command,
            _ if is_new => Transition::Change,
            _ => Transition::None,
        }
    }

    /// Continues the current change or replaces it. Returns whether a new one has started.
    pub(crate) fn follow(&mut self, input: &ApplicationInput, is_installed: bool, now: Time) -> bool {
        let Requests { present, new, starts_change, command, rollback } = Requests::of(input, self.current.as_deref());
        let spec_digest = short_digest(&input.decision_digest().into());
        let is_readable = !input.settings().is_null();
        let sources_digest =
            is_readable.then(|| short_digest(&json!([input.observed.source_uids, input.inputs_digest()])));
        let is_rollback = rollback.is_some();

        let origin = match self.current.as_deref() {
            // A command has repeated the uninstall, and waits for a result of its own.
            _ if input.observed.is_deleting && command.is_some() => Some(ChangeOrigin::Request),
            current if input.observed.is_deleting => {
                current.is_none_or(|it| it.kind != ChangeKind::Uninstall).then_some(ChangeOrigin::Spec)
            }
            _ if is_rollback => rollback,
            _ if starts_change => Some(ChangeOrigin::Request),
            None => Some(ChangeOrigin::Spec),
            Some(current) if current.spec_digest != spec_digest => Some(origin_of_spec(current, input)),
            Some(current) if current.kind == ChangeKind::Rollback && !current.phase.is_result() => None,
            Some(current) => {
                let digests = current.sources_digest.as_ref().zip(sources_digest.as_ref());
                digests.is_some_and(|(old, new)| old != new).then_some(ChangeOrigin::Source)
            }
        };
        if let Some(origin) = origin {
            let kind = match origin {
                _ if input.observed.is_deleting => ChangeKind::Uninstall,
                ChangeOrigin::AutoRollback => ChangeKind::Rollback,
                _ if is_rollback => ChangeKind::Rollback,
                _ if is_installed => ChangeKind::Upgrade,
                _ => ChangeKind::Install,
            };
            let previous = self.current.as_ref().map(|it| it.id.clone());
            // If this rollback is refused too, the change before both goes on.
            if kind != ChangeKind::Rollback || !self.current.as_deref().is_some_and(is_unchecked_rollback) {
                self.end(ChangePhase::Superseded);
                self.previous = self.current.take();
            }
            // A process that ends before it has written the status leaves the next one with the same ID.
            let owner = if input.observed.uid.is_empty() { json!(now) } else { json!(input.observed.uid) };
            self.current = Some(Box::new(ChangeStatus {
                id: short_digest(&json!([owner, previous, input.observed.generation, sources_digest, new])),
                kind,
                origin,
                phase: ChangePhase::Progressing,
                reason: None,
                command,
                generation: input.observed.generation,
                start_time: format_time(now),
                deadline: None,
                failures: 0,
                revision: None,
                spec_digest,
                sources_digest: None,
                requests: Vec::new(),
                expired_requests: Vec::new(),
            }));
        }
        if let Some(current) = &mut self.current {
            current.generation = input.observed.generation;
            current.sources_digest = sources_digest.or(current.sources_digest.take());
            (current.requests, current.expired_requests) =
                present.into_iter().partition(|it| new.contains(it) || current.requests.contains(it));
        }
        origin.is_some()
    }

    /// Forgets a request for a rollback that was removed during the current change. Returns whether it has been made again.
    fn forget_cleared_rollback(&mut self, input: &ApplicationInput) -> bool {
        // The change has its place back from a refused rollback, so that request is newer than the removal.
        if input.requests.rollback_to.is_some_and(|it| self.refusal_of(it).is_some())
            && self.current.as_ref().is_some_and(|it| it.phase != ChangePhase::Refused)
        {
            return false;
        }
        let current = self.current.as_mut().filter(|it| input.requests.rollback_cleared.as_ref() == Some(&it.id));
        let Some((current, id)) = current.zip(input.requests.rollback_to.map(rollback_id)) else { return false };
        current.requests.retain(|it| *it != id);
        current.expired_requests.retain(|it| *it != id);
        true
    }

    /// The IDs of the annotations that must have no more effect, because their change was replaced. That of a refused rollback
    /// stays on the object, so that the status can go on saying why.
    pub fn expired(&self, input: &ApplicationInput) -> Vec<String> {
        let Some(current) = self.current.as_ref().filter(|_| !input.observed.is_deleting) else { return Vec::new() };
        let ids = [FORCE_CONFLICTS, TAKE_OVER]
            .map(str::to_owned)
            .into_iter()
            .chain(input.requests.rollback_to.filter(|it| self.refusal_of(*it).is_none()).map(rollback_id));
        ids.filter(|it| current.expired_requests.contains(it)).collect()
    }

    /// The input without those annotations and without a refused rollback, if it has any.
    pub fn without_expired(&self, input: &ApplicationInput) -> Option<ApplicationInput> {
        let mut expired = self.expired(input);
        expired.extend(input.requests.rollback_to.filter(|it| self.refusal_of(*it).is_some()).map(rollback_id));
        if expired.is_empty() {
            return None;
        }
        let is_expired = |id: &str| expired.iter().any(|it| it == id);
        let mut input = input.clone();
        input.requests.forces_conflicts &= !is_expired(FORCE_CONFLICTS);
        input.requests.take_over &= !is_expired(TAKE_OVER);
        input.requests.rollback_to.take_if(|it| is_expired(&rollback_id(*it)));
        Some(input)
    }

    /// The current change, unless it has a result.
    pub fn unfinished(&self) -> Option<&ChangeStatus> {
        self.current.as_deref().filter(|it| !it.phase.is_result())
    }

    /// Edits the current change. One that has a result stays as it is.
    pub fn update(&mut self, edit: impl FnOnce(&mut ChangeStatus)) {
        if let Some(change) = self.current.as_deref_mut().filter(|it| !it.phase.is_result()) {
            edit(change);
        }
    }

    /// Ends the current change with this result.
    pub fn end(&mut self, result: ChangePhase) {
        self.update(|change| {
            change.phase = result;
            change.deadline = None;
            change.reason.take_if(|_| result == ChangePhase::Succeeded);
        });
    }

    /// Notes a revision that has begun.
    pub fn begin_revision(&mut self, revision: u32, cause: RevisionCause) {
        let status = FollowUpStatus { revision: revision.into(), cause, phase: ChangePhase::Progressing, reason: None };
        self.follow_up = (cause != RevisionCause::Request).then(|| Box::new(status));
    }

    /// Notes the result of a revision. `failure` is a reason code.
    pub fn end_revision(&mut self, revision: u32, failure: Option<&str>) {
        if let Some(follow_up) = self.follow_up.as_mut().filter(|it| it.revision == i64::from(revision)) {
            follow_up.phase = if failure.is_some() { ChangePhase::Retrying } else { ChangePhase::Succeeded };
            follow_up.reason = failure.map(str::to_owned);
        }
    }

    /// Sets the deadline of an attempt. If an interrupted one has left a deadline, returns the time until then.
    pub fn begin_attempt(&mut self, timeout: Duration, now: Time) -> Option<Duration> {
        let deadline = self.unfinished()?.deadline.as_ref().and_then(|it| it.parse::<Timestamp>().ok());
        let left = deadline.map(|it| Duration::from_millis(it.as_millisecond().unsigned_abs().saturating_sub(now.0)));
        let left = left.map(|it| it.max(RESUMED_MIN).min(timeout));
        self.update(|change| change.deadline = Some(format_time(now.after(left.unwrap_or(timeout)))));
        left
    }
}

/// Why the version, settings or attachments differ from those of the current change.
fn origin_of_spec(current: &ChangeStatus, input: &ApplicationInput) -> ChangeOrigin {
    match current.generation == input.observed.generation {
        true if input.is_version_rolled_back() => ChangeOrigin::AutoRollback,
        true => ChangeOrigin::UpdatePolicy,
        false => ChangeOrigin::Spec,
    }
}

/// The first 16 digits of the digest of a value.
pub fn short_digest(value: &Value) -> String {
    barbless_package::values::digest(value).trim_start_matches("sha256:").chars().take(16).collect()
}

/// A time as the status has it, in whole seconds.
pub fn format_time(time: Time) -> String {
    whole_seconds(Timestamp::from_millisecond(time.0.cast_signed()).unwrap_or_default())
}

/// Reads a time of the status.
pub fn parse_time(text: &str) -> Option<Time> {
    Some(Time(text.parse::<Timestamp>().ok()?.as_millisecond().unsigned_abs()))
}
