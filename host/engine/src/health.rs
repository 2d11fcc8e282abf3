//! Health checks in the host: reading their configuration and running them beside the async runtime. The
//! verdicts themselves are those of `barbless-health`.

pub mod args;
mod assessor;
mod cel;
pub mod files;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_health::{Compatibility, Member, aggregate};
use barbless_lifecycle::health::{ApplicationHealth, ResourceHealth};
use barbless_release::release::InventoryItem;
use serde_json::Value;

pub use args::HealthChecks;
pub use assessor::Assessor;
pub use assessor::Component;

/// The verdict on one object.
#[derive(Debug, Clone)]
pub struct Assessed {
    pub member: Member,
    /// The check that gave it.
    pub check: Arc<str>,
    /// The same object may get another verdict later: the check read the clock, or ran out of time.
    pub(crate) is_transient: bool,
}

impl Assessed {
    /// A verdict for which no check has run.
    pub fn unchecked(member: Member) -> Self {
        Self { member, check: Arc::default(), is_transient: false }
    }

    /// An object of a release that is not in the cluster. One that may go by itself, such as a Job with a time to live,
    /// has no verdict.
    pub(crate) fn absent(rendered: &Value) -> Self {
        let may_go = InventoryItem::of(rendered).is_some_and(|item| item.transient);
        Self::unchecked(if may_go { Member::live(rendered, None) } else { Member::absent(rendered) })
    }
}

/// The health of an application, listing at most `resources` of its objects, with messages of at most `message_bytes`.
pub fn summarize<'a>(
    all: impl Iterator<Item = &'a Assessed> + Clone,
    compatibility: Compatibility,
    resources: usize,
    message_bytes: usize,
) -> ApplicationHealth {
    let whole = aggregate(all.clone().map(|one| &one.member), compatibility);
    let counted = all.filter(|one| !one.member.is_excluded());
    let mut judged: Vec<_> = counted.filter_map(|one| Some((one, one.member.health()?))).collect();
    judged.sort_by_key(|(_, health)| Reverse(health.status));
    let mut counts = BTreeMap::new();
    for (_, health) in &judged {
        *counts.entry(health.status.to_string()).or_default() += 1;
    }
    let listed = judged.into_iter().take(resources).map(|(one, health)| ResourceHealth {
        resource: one.member.name().to_owned(),
        status: health.status.to_string(),
        message: health.clone().truncated(message_bytes).message,
        check: one.check.to_string(),
    });
    ApplicationHealth { status: whole.status.to_string(), message: whole.message, counts, resources: listed.collect() }
}
