//! Waits for the operator's answer to the request of a command.

use std::time::{Duration, Instant};

use barbless_cluster::crd::{ChangeKind, ChangePhase};
use barbless_engine::format::text_of;
use barbless_engine::process::interrupted;
use barbless_engine::report::{Report, printable};
use barbless_lifecycle::install::answer::{
    CommandAnswer, is_deletion_approved, passes_by_itself, request_of, status_of,
};
use barbless_package::error::outage::is_unserved;
use barbless_package::failure::Failure;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::reason::Code;
use barbless_package::request::ROLLBACK_TO;
use barbless_release::approval::APPROVE_DELETION;
use serde_json::Value;

use super::ask;
use super::release::Release;
use crate::commands::debug::Session;
use crate::output;

mod module;

pub(super) const POLL: Duration = Duration::from_millis(250);

/// How far a command follows its request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Goal {
    /// The operator can no longer refuse it.
    Accepted,
    Succeeded,
}

/// A request that has been written.
pub(super) struct Submitted<'a> {
    pub(super) id: &'a ApplicationId,
    /// The Application or Module with the request.
    pub(super) written: &'a Value,
    /// The last revision before it, if that is known.
    pub(super) base: Option<u32>,
    pub(super) rollback_to: Option<u32>,
    /// The objects whose deletion the user has confirmed.
    pub(super) confirmed_deletion: Option<&'a [String]>,
    pub(super) goal: Goal,
}

impl<'a> Submitted<'a> {
    pub(super) fn new(id: &'a ApplicationId, written: &'a Value) -> Self {
        Self { id, written, base: None, rollback_to: None, confirmed_deletion: None, goal: Goal::Succeeded }
    }

    fn is_uninstall(&self) -> bool {
        self.written["metadata"]["deletionTimestamp"].is_string()
    }

    /// Shows the progress until the request has succeeded, and returns the object. That is null after an uninstall.
    pub(super) async fn wait(&self, session: &Session, timeout: Duration) -> Result<Value, Report> {
        let mut live = self.written.clone();
        let report = tokio::select! {
            result = Box::pin(self.follow(session, &mut live)) => match result {
                Ok(()) => return Ok(live),
                Err(report) => report,
            },
            () = tokio::time::sleep(timeout) => match Box::pin(self.read_again(session, &mut live, timeout)).await {
                Ok(()) => return Ok(live),
                Err(report) => report,
            },
            () = interrupted() => {
                let report = Report::new(Code::Interrupted.as_str(), "stopped by the user");
                return Err(report.hint("the operator goes on; see barbless why"));
            }
        };
        if !live.is_null()
            && let Ok(why) = Box::pin(session.why(self.id, &live, false)).await
        {
            output::tell(&format!("\n{why}"));
        }
        Err(report)
    }

    /// The result once the time is up. The last read may have got a dead connection.
    async fn read_again(&self, session: &Session, live: &mut Value, timeout: Duration) -> Result<(), Report> {
        let late = |code: Code, what: &str| {
            Report::new(code.as_str(), format!("{what} within {timeout:?}")).hint("the operator goes on")
        };
        *live =
            self.read(session).await.map_err(|_| late(Code::ApiTimedOut, "the API server did not tell the result"))?;
        if Box::pin(self.has_succeeded(session, live)).await? {
            return Ok(());
        }
        Err(match status_of(live).change.and_then(|it| it.reason) {
            Some(reason) if is_unserved(&reason) => {
                late(Code::ApiTimedOut, "the API server did not serve the operator")
            }
            _ => late(Code::TimedOut, "it did not finish"),
        })
    }

    /// Null if the object is gone.
    pub(super) async fn read(&self, session: &Session) -> Result<Value, Report> {
        let target = ObjectRef::of(self.written).map_err(|error| Report::of(Code::InternalError.as_str(), &error))?;
        let found = ask(session, session.cluster.get(&target)).await?;
        Ok(found.filter(|it| it["metadata"]["uid"] == self.written["metadata"]["uid"]).unwrap_or_default())
    }

    /// Keeps the newest copy of the object in `live`.
    async fn follow(&self, session: &Session, live: &mut Value) -> Result<(), Report> {
        let mut shown = String::new();
        loop {
            let line = match self.read(session).await {
                Ok(found) => {
                    *live = found;
                    if Box::pin(self.has_succeeded(session, live)).await? {
                        return Ok(());
                    }
                    progress_line(live)
                }
                // That says nothing about the request. An API server that is starting even denies access.
                Err(report) => Some(format!("cannot read the status: {}", printable(&report.message, false))),
            };
            if let Some(line) = line.filter(|it| *it != shown) {
                output::tell(&format!("├─ {line}"));
                shown = line;
            }
            tokio::time::sleep(POLL).await;
        }
    }

    async fn has_succeeded(&self, session: &Session, live: &Value) -> Result<bool, Report> {
        if live.is_null() {
            let gone = Report::new(Code::ApplicationNotFound.as_str(), "the Application was deleted");
            return if self.is_uninstall() { Ok(true) } else { Err(gone) };
        }
        let is_rollback = self.rollback_to.is_some();
        if !self.is_uninstall() && !is_rollback && live["spec"] != self.written["spec"] {
            return Err(Report::new(Code::RequestChanged.as_str(), "somebody else has changed the Application"));
        }
        let answer = match self.rollback_to.filter(|_| self.id.is_module()) {
            Some(revision) => Box::pin(module::answer(session, self, live, revision)).await?,
            None => CommandAnswer::of(self.written, live),
        };
        match answer {
            CommandAnswer::Pending if self.goal == Goal::Accepted => {
                let status = status_of(live);
                Ok(request_of(self.written)
                    .and_then(|it| it.change_in(&status))
                    .is_some_and(|it| it.revision.is_some()))
            }
            CommandAnswer::Pending => Ok(false),
            // The operator removes the request next, and must not remove that of a later command.
            CommandAnswer::Succeeded => Ok(!is_rollback || live["metadata"]["annotations"][ROLLBACK_TO].is_null()),
            CommandAnswer::Ended(failure) => Err(failure.into()),
            // A rollback has no prompt, and `barbless approve` takes its place.
            CommandAnswer::Blocked(_) if is_rollback => Ok(self.goal == Goal::Accepted),
            CommandAnswer::Blocked(reason) | CommandAnswer::Failed(reason) => {
                let pending = status_of(live).pending_deletion;
                let Some(confirmed) = pending.filter(|it| Some(it.objects.as_slice()) == self.confirmed_deletion)
                else {
                    return Err(Failure::new(&reason, "the operator cannot go on").hint(hint(&reason)).into());
                };
                ask(session, session.cluster.annotate_application(self.id, APPROVE_DELETION, Some(&confirmed.id)))
                    .await?;
                Ok(false)
            }
        }
    }
}

/// The release once no rollback is at work on it. Only then are its values known. One that fails or waits is replaced instead.
pub(super) async fn after_rollback<F: Future<Output = Result<Release, Report>>>(
    mut release: Release,
    find: impl Fn() -> F,
    timeout: Duration,
) -> Result<Release, Report> {
    let begun = Instant::now();
    if release.application.as_ref().is_some_and(is_rolling_back) {
        output::tell("waiting for the rollback that was requested before");
    }
    while release.application.as_ref().is_some_and(is_rolling_back) {
        let stopped = |code: Code, message: &str| {
            Report::new(code.as_str(), format!("{message}; nothing was changed"))
                .at(release.to_string())
                .hint(format!("see barbless why {release}; to withdraw it, remove the annotation {ROLLBACK_TO}"))
        };
        if begun.elapsed() >= timeout {
            return Err(stopped(Code::TimedOut, "a rollback is still going on"));
        }
        tokio::time::sleep(POLL).await;
        release = find().await?;
    }
    Ok(release)
}

fn is_rolling_back(live: &Value) -> bool {
    let status = status_of(live);
    let is_requested =
        live["metadata"]["annotations"][ROLLBACK_TO].as_str().is_some_and(|it| it.parse::<u32>().is_ok());
    let is_refused = status.blocked_by.is_some_and(|it| it.rollback.is_some());
    let change = status.change.filter(|it| it.kind == ChangeKind::Rollback && !is_deletion_approved(live));
    let is_stuck = change.is_some_and(|change| {
        let is_seen = request_of(live)
            .is_none_or(|it| change.requests.iter().chain(&change.expired_requests).any(|id| *id == it.request_id()));
        let passes = change.reason.as_deref().is_some_and(passes_by_itself);
        is_seen && !passes && matches!(change.phase, ChangePhase::Waiting | ChangePhase::Retrying)
    });
    is_requested && !is_refused && !is_stuck
}

fn hint(reason: &str) -> &'static str {
    match Code::parse(reason) {
        Some(Code::ClusterScopeNotGranted | Code::NotGranted | Code::ForeignNamespace) => {
            "approvals count only if the package's grant has `asApproved: true`; the operator retries by itself"
        }
        Some(Code::AwaitingApproval) => {
            "ask an administrator to review it with `barbless approve`; the operator then goes on without another command"
        }
        Some(Code::PlanOutdated) => "run the command again, and review its plan",
        Some(Code::RolledBack) => {
            "the Application has the new spec, but somebody has rolled it back; run the command again"
        }
        Some(Code::HelmHookFailed) => {
            "the Application stays; correct the cause and run `barbless retry`, which runs the hook again"
        }
        Some(Code::RetriesExceeded) => "correct the cause and run `barbless retry`, or roll back",
        Some(Code::Paused) => "the request stays, and is carried out when spec.paused is removed",
        _ => "the Application stays, and the operator retries by itself",
    }
}

/// `None` while the status is about an earlier spec.
fn progress_line(live: &Value) -> Option<String> {
    let status = Some(&live["status"]).filter(|it| it["observedGeneration"] == live["metadata"]["generation"])?;
    let (summary, tracking) = (&status["summary"], &status["tracking"]);
    let message = text_of(&summary["message"]).lines().next().unwrap_or_default();
    let steps = tracking["completed"].as_u64().zip(tracking["remaining"].as_u64().filter(|it| *it > 0));
    let steps = steps.map(|(completed, remaining)| format!(" ({completed} of {} steps)", completed + remaining));
    let line = format!("{}: {message}{}", text_of(&summary["state"]), steps.unwrap_or_default());
    Some(printable(line.trim_end_matches([':', ' ']), false))
}
