//! The queue and the failure policy of each schedule and kubernetes binding.

use serde::{Deserialize, Serialize};

use super::{Binding, HookDeclaration, ScheduleBinding, Trigger};

/// The name of the schedule, and of the queue, of a readiness binding.
pub const READINESS: &str = "readiness";

/// What a failed run leads to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum FailurePolicy {
    /// The run is retried, and blocks its queue.
    Retry,
    /// The run is only recorded.
    Ignore,
    /// The application is not ready until a later run of this schedule succeeds.
    NotReady,
}

impl FailurePolicy {
    /// The policy for a value of `allowFailure`.
    #[must_use]
    pub fn allowing(allow_failure: bool) -> Self {
        if allow_failure { Self::Ignore } else { Self::Retry }
    }
}

/// A binding that does not use the queue and the failure policy of its hook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct QueuedBinding {
    /// A schedule or kubernetes binding.
    pub binding: Binding,
    /// The queue of its runs.
    pub queue: String,
    /// What a failed run leads to.
    pub on_failure: FailurePolicy,
}

impl Binding {
    /// The binding without its queue and failure policy.
    #[must_use]
    pub fn plain(&self) -> &Self {
        match self {
            Self::Queued(queued) => &queued.binding,
            other => other,
        }
    }

    /// This binding with its own queue and failure policy.
    #[must_use]
    pub fn queued(&self, queue: &str, on_failure: FailurePolicy) -> Self {
        Self::Queued(Box::new(QueuedBinding { binding: self.plain().clone(), queue: queue.to_owned(), on_failure }))
    }

    /// A readiness binding.
    #[must_use]
    pub fn readiness(period_seconds: u32) -> Self {
        let schedule = ScheduleBinding { name: READINESS.to_owned(), crontab: format!("@every {period_seconds}s") };
        Self::Schedule(schedule).queued(READINESS, FailurePolicy::NotReady)
    }
}

impl HookDeclaration {
    /// The queue and the failure policy of one of its bindings.
    #[must_use]
    pub fn policy<'a>(&'a self, binding: &'a Binding) -> (&'a str, FailurePolicy) {
        match binding {
            Binding::Queued(queued) => (&queued.queue, queued.on_failure),
            _ => (&self.queue, FailurePolicy::allowing(self.allow_failure)),
        }
    }

    /// The name of its readiness schedule.
    #[must_use]
    pub fn readiness(&self) -> Option<&str> {
        self.bindings.iter().find_map(|binding| match (binding.plain(), self.policy(binding).1) {
            (Binding::Schedule(schedule), FailurePolicy::NotReady) => Some(schedule.name.as_str()),
            _ => None,
        })
    }

    /// Splits a trigger into one for each queue that its bindings use.
    #[must_use]
    pub fn by_queue(&self, trigger: Trigger) -> Vec<(String, Trigger)> {
        match trigger {
            Trigger::Synchronization(names) => self.split(names, String::as_str, Trigger::Synchronization),
            Trigger::Events(changes) => self.split(changes, |it| &it.binding, Trigger::Events),
            Trigger::Schedule(ref name) => vec![(self.schedule_policy(name).0.to_owned(), trigger)],
            Trigger::Object { ref binding, .. } => vec![(self.kubernetes_policy(binding).0.to_owned(), trigger)],
            Trigger::Readiness => {
                vec![(self.schedule_policy(self.readiness().unwrap_or(READINESS)).0.to_owned(), trigger)]
            }
            Trigger::Lifecycle(_) | Trigger::Review(_) | Trigger::Action(_) => vec![(self.queue.clone(), trigger)],
        }
    }

    /// What the failure of a run leads to. A run for several bindings is retried unless all of them allow it to fail.
    #[must_use]
    pub fn on_failure(&self, trigger: &Trigger) -> FailurePolicy {
        let may_fail = |name: &String| self.kubernetes_policy(name).1 == FailurePolicy::Ignore;
        match trigger {
            Trigger::Schedule(name) => self.schedule_policy(name).1,
            Trigger::Synchronization(names) => FailurePolicy::allowing(names.iter().all(may_fail)),
            Trigger::Events(changes) => FailurePolicy::allowing(changes.iter().map(|it| &it.binding).all(may_fail)),
            Trigger::Readiness => FailurePolicy::NotReady,
            Trigger::Lifecycle(_) | Trigger::Object { .. } | Trigger::Review(_) => FailurePolicy::Retry,
            Trigger::Action(_) => FailurePolicy::Ignore,
        }
    }

    fn split<T>(&self, items: Vec<T>, name: fn(&T) -> &str, trigger: fn(Vec<T>) -> Trigger) -> Vec<(String, Trigger)> {
        let mut parts: Vec<(&str, Vec<T>)> = Vec::new();
        for item in items {
            let queue = self.kubernetes_policy(name(&item)).0;
            match parts.iter_mut().find(|(known, _)| *known == queue) {
                Some((_, part)) => part.push(item),
                None => parts.push((queue, vec![item])),
            }
        }
        parts.into_iter().map(|(queue, part)| (queue.to_owned(), trigger(part))).collect()
    }

    fn schedule_policy(&self, name: &str) -> (&str, FailurePolicy) {
        self.policy_where(|binding| matches!(binding, Binding::Schedule(it) if it.name == name))
    }

    fn kubernetes_policy(&self, name: &str) -> (&str, FailurePolicy) {
        self.policy_where(|binding| matches!(binding, Binding::Kubernetes(it) if it.name == name))
    }

    fn policy_where(&self, is: impl Fn(&Binding) -> bool) -> (&str, FailurePolicy) {
        let binding = self.bindings.iter().find(|binding| is(binding.plain()));
        binding.map_or((&self.queue, FailurePolicy::allowing(self.allow_failure)), |it| self.policy(it))
    }
}
