//! The condition `Throttled`: which work is delayed, and because of which hooks.

use std::collections::{BTreeMap, BTreeSet};

use super::StatusCondition;
use barbless_package::failure::Failure;
use barbless_package::limits::budget::Resource;
use barbless_package::reason::Code;

/// What delays work, the most serious first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Throttle {
    /// The application's budget.
    Budget(Resource),
    /// A hook that only its own writes trigger.
    OwnWrites,
    /// The rate limit that a hook declares.
    RateLimit,
    /// The fixed rate of drift checks.
    DriftChecks,
}

impl Throttle {
    pub(crate) fn describe(self, hooks: &BTreeSet<String>) -> Failure {
        let noun = if hooks.len() == 1 { "hook" } else { "hooks" };
        let hooks = Vec::from_iter(hooks.iter().map(|it| format!("'{it}'"))).join(", ");
        match self {
            Self::Budget(resource) => {
                let effect = match resource {
                    Resource::Runs
                    | Resource::Operations
                    | Resource::WrittenBytes
                    | Resource::Reads
                    | Resource::CpuTime => "runs are delayed and merged",
                    Resource::Reconciliations => "changes of values are delayed and merged",
                    Resource::LogBytes => "lines are dropped from the operator's log",
                };
                Code::BudgetExceeded.failure(format!("{noun} {hooks} exceeded {}, so {effect}", resource.limit()))
            }
            Self::OwnWrites => Code::HookTriggersItself
                .failure(format!("nothing but own writes keeps triggering {noun} {hooks}, so runs are delayed")),
            Self::RateLimit => {
                Code::HookRateLimited.failure(format!("runs wait for the declared rate limit of {noun} {hooks}"))
            }
            Self::DriftChecks => {
                Code::DriftChecksLimited.failure("objects of the release change so often that drift checks are delayed")
            }
        }
    }
}

pub(super) fn condition(delays: &BTreeMap<Throttle, BTreeSet<String>>) -> Option<StatusCondition> {
    let delays = Vec::from_iter(delays.iter().map(|(throttle, hooks)| throttle.describe(hooks)));
    Some(StatusCondition {
        reason: delays.first()?.reason.clone(),
        kind: "Throttled".to_owned(),
        status: "True".to_owned(),
        message: Vec::from_iter(delays.into_iter().map(|it| it.message)).join("; "),
    })
}
