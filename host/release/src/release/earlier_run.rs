//! Decides what an attempt does about a Helm hook that an earlier attempt has left unfinished.
//!
//! Nothing goes on beside a hook whose container runs, and nothing replaces it.

use super::hook_journal::HookStart;

/// How an attempt is related to an unfinished run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    /// The attempt that started the run was interrupted, and this one continues it.
    Resumed,
    /// Another attempt at the same inputs.
    SameWork,
    /// An attempt at other inputs.
    OtherWork,
}

/// What the object of an unfinished run shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RunState {
    /// It has not ended, and nothing is known to keep it from running.
    Running,
    /// It has succeeded.
    Succeeded,
    /// It has failed.
    Failed {
        /// The UID of its Job or Pod.
        uid: String,
        /// The cause that its status gives.
        why: String,
    },
    /// It has not ended, and none of its containers runs.
    CannotStart {
        /// The UID of its Job or Pod.
        uid: String,
        /// Why not.
        obstacle: Obstacle,
    },
    /// Somebody has deleted its object before its result was known. It may have done any part of its work.
    Deleted {
        /// The UID of its Job or Pod.
        uid: String,
    },
    /// Its object was never created, or its result is known.
    Gone,
}

/// Why no container of an unfinished hook runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// Its Pods crash, or get no image or node.
    FailingPods(HookStart),
    /// The API server refuses to create its Pods.
    RefusedPods,
    /// Its time is up, and no container has started, as when a volume is missing.
    Overdue,
}

impl RunState {
    /// The UID of a run that counts as failed, and whether it had begun its work.
    #[must_use]
    pub fn failure(&self) -> Option<(&str, HookStart)> {
        match self {
            Self::Failed { uid, .. } | Self::Deleted { uid } => Some((uid, HookStart::Started)),
            Self::CannotStart { uid, obstacle: Obstacle::FailingPods(start) } => Some((uid, *start)),
            Self::CannotStart { uid, .. } => Some((uid, HookStart::NeverStarted)),
            Self::Running | Self::Succeeded | Self::Gone => None,
        }
    }
}

/// What an attempt has seen of a run before its last state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sighting {
    /// The attempt has found it running.
    Running,
    /// It had stopped before the attempt began.
    Stopped,
    /// The same, and a change of 0.1.5 or earlier has gone on without it.
    Overtaken,
}

/// Whether a failed hook may run again, once the failure of this run is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RetryBudget {
    /// It may.
    Available,
    /// Only a new request allows that.
    UsedUp,
}

/// What an attempt does when it stops waiting for a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// Fail with a timeout. The run goes on.
    TimeOut,
    /// Take its success as that of this attempt.
    AcceptSuccess,
    /// Fail, and report the output of the run.
    ReportFailure {
        /// The UID of its Job or Pod.
        uid: String,
        /// The cause that its status gives.
        why: String,
    },
    /// Fail, and keep the object: nothing replaces it, and its Pods show the cause.
    ReportObstacle,
    /// Delete the object, so that it cannot start later beside the hook that replaces it. Then forget the run.
    Replace {
        /// The UID of its Job or Pod.
        uid: String,
    },
    /// Forget the run, so that the hook runs again if the plan has it.
    Forget,
}

impl Relation {
    /// Whether the attempt would run the same hook with the same inputs.
    #[must_use]
    pub fn is_same_work(self) -> bool {
        matches!(self, Self::Resumed | Self::SameWork)
    }

    /// The state that counts when the attempt first looks. A resumed attempt waits as the one that started the run would.
    #[must_use]
    pub fn at_first_look(self, state: RunState) -> RunState {
        match (self, state) {
            (Self::Resumed, RunState::CannotStart { .. }) => RunState::Running,
            (_, state) => state,
        }
    }

    /// The state that counts after the attempt has found the run healthy. Its Job decides whether a failed Pod gets another try.
    #[must_use]
    pub fn while_waiting(self, state: RunState) -> RunState {
        match (self, state) {
            (Self::SameWork, RunState::CannotStart { obstacle: Obstacle::FailingPods(_), .. }) => RunState::Running,
            (_, state) => self.at_first_look(state),
        }
    }

    /// Decides on the last state of a run.
    #[must_use]
    pub fn decide(self, state: RunState, sighting: Sighting, retries: RetryBudget) -> Decision {
        let is_own_run = self == Self::Resumed || (self == Self::SameWork && sighting == Sighting::Running);
        match state {
            RunState::Running => Decision::TimeOut,
            RunState::Succeeded if self.is_same_work() && sighting != Sighting::Overtaken => Decision::AcceptSuccess,
            RunState::Failed { uid, why } if is_own_run || retries == RetryBudget::UsedUp => {
                Decision::ReportFailure { uid, why }
            }
            RunState::Deleted { uid } if retries == RetryBudget::UsedUp => {
                Decision::ReportFailure { uid, why: "it was deleted before its result was known".to_owned() }
            }
            RunState::CannotStart { .. } if retries == RetryBudget::UsedUp => Decision::ReportObstacle,
            RunState::CannotStart { uid, .. } => Decision::Replace { uid },
            RunState::Succeeded | RunState::Failed { .. } | RunState::Deleted { .. } | RunState::Gone => {
                Decision::Forget
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Relation::{OtherWork, Resumed, SameWork};
    use super::RetryBudget::{Available, UsedUp};
    use super::*;

    const RELATIONS: [Relation; 3] = [Resumed, SameWork, OtherWork];
    const CRASHING: Obstacle = Obstacle::FailingPods(HookStart::Started);

    fn blocked(obstacle: Obstacle) -> RunState {
        RunState::CannotStart { uid: "1".into(), obstacle }
    }

    #[test]
    fn an_obstacle_ends_the_wait_unless_the_run_is_resumed_or_its_job_can_retry() {
        // For each relation, whether the attempt keeps waiting at its first look, and later.
        for (obstacle, expected) in [
            (CRASHING, [(true, true), (false, true), (false, false)]),
            (Obstacle::RefusedPods, [(true, true), (false, false), (false, false)]),
            (Obstacle::Overdue, [(true, true), (false, false), (false, false)]),
        ] {
            let waits = RELATIONS.map(|relation| {
                let first = relation.at_first_look(blocked(obstacle));
                let later = relation.while_waiting(blocked(obstacle));
                (first == RunState::Running, later == RunState::Running)
            });
            assert_eq!(waits, expected, "{obstacle:?}");
        }
    }

    #[test]
    fn each_last_state_has_its_decision() {
        let failed = RunState::Failed { uid: "1".into(), why: "exit 1".into() };
        let report = Decision::ReportFailure { uid: "1".into(), why: "exit 1".into() };
        let stuck = blocked(CRASHING);
        let replace = Decision::Replace { uid: "1".into() };
        let deleted = RunState::Deleted { uid: "1".into() };
        let unknown =
            Decision::ReportFailure { uid: "1".into(), why: "it was deleted before its result was known".into() };
        for (relation, state, sighting, retries, expected) in [
            (Resumed, &RunState::Running, Sighting::Running, Available, &Decision::TimeOut),
            (SameWork, &RunState::Running, Sighting::Running, Available, &Decision::TimeOut),
            (OtherWork, &RunState::Running, Sighting::Running, Available, &Decision::TimeOut),
            (Resumed, &RunState::Succeeded, Sighting::Stopped, UsedUp, &Decision::AcceptSuccess),
            (SameWork, &RunState::Succeeded, Sighting::Running, Available, &Decision::AcceptSuccess),
            (SameWork, &RunState::Succeeded, Sighting::Overtaken, Available, &Decision::Forget),
            (OtherWork, &RunState::Succeeded, Sighting::Running, Available, &Decision::Forget),
            (Resumed, &failed, Sighting::Stopped, Available, &report),
            (SameWork, &failed, Sighting::Running, Available, &report),
            (SameWork, &failed, Sighting::Stopped, Available, &Decision::Forget),
            (SameWork, &failed, Sighting::Stopped, UsedUp, &report),
            (OtherWork, &failed, Sighting::Running, Available, &Decision::Forget),
            (SameWork, &stuck, Sighting::Stopped, Available, &replace),
            (SameWork, &stuck, Sighting::Stopped, UsedUp, &Decision::ReportObstacle),
            (OtherWork, &stuck, Sighting::Running, Available, &replace),
            (Resumed, &deleted, Sighting::Stopped, UsedUp, &unknown),
            (SameWork, &deleted, Sighting::Stopped, UsedUp, &unknown),
            (SameWork, &deleted, Sighting::Stopped, Available, &Decision::Forget),
            (SameWork, &RunState::Gone, Sighting::Running, UsedUp, &Decision::Forget),
        ] {
            let decision = relation.decide(state.clone(), sighting, retries);
            assert_eq!(decision, *expected, "{relation:?} {state:?} {sighting:?} {retries:?}");
        }
    }
}
