//! Reads from the release history what entering or leaving maintenance involves, so that a restart or a retry loses nothing.

use barbless_cluster::Record;
use barbless_domain::event::Released;
use barbless_domain::release::conflict::{self, Rule};
use barbless_domain::release::{Plan, ReleaseStatus};

/// The conflict rules that undo manual edits, if this plan ends maintenance.
pub(super) fn restoring_rules(history: &[Record], plan: &Plan, maintenance: bool) -> Vec<Rule> {
    let deployed = history.iter().rposition(|it| it.status == ReleaseStatus::Deployed).unwrap_or(0);
    let ends = !maintenance && history.iter().skip(deployed).any(|it| it.maintenance);
    if ends { conflict::restoring(&plan.objects) } else { Vec::new() }
}

/// The revision that the pipeline compares a plan with. `unlabelled` is the digest of the plan without the maintenance label.
pub(super) fn released(history: &[Record], plan: &Plan, unlabelled: &str, maintenance: bool) -> Option<Released> {
    let last = history.last()?;
    let holds = |record: &Record| record.set_aside.as_deref() == Some(unlabelled);
    // A failed attempt to reapply a rollback does not end the rollback.
    let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed);
    let unfinished = deployed.filter(|it| holds(it) && last.rollback_of == Some(it.revision));
    let record = unfinished.unwrap_or(last);
    Some(Released {
        revision: record.revision,
        version: record.package.1.clone(),
        set_aside: if holds(record) { Some(plan.digest.clone()) } else { record.set_aside.clone() },
        digest: record.digest.clone(),
        deployed: record.status == ReleaseStatus::Deployed,
        // After such an attempt, any object may have the wrong label.
        maintenance: if unfinished.is_some() { !maintenance } else { record.maintenance },
    })
}
