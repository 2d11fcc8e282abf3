//! When the operator's certificates are issued, served and dropped.
//!
//! A generation is a CA and the one serving certificate that it signed. Clients trust all generations that are kept. A
//! new one is served only after they have had [`OVERLAP`] to learn of it, and the one before is dropped only after all
//! replicas have had as long to switch. Lists of generations are ordered by age, the oldest first.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::queue::Time;

#[cfg(test)]
mod tests;

/// How long a generation is valid.
pub const LIFETIME: Duration = Duration::from_secs(90 * 24 * 3600);
/// How long before its end it is replaced: time enough for somebody to notice that this fails.
pub const RENEW_BEFORE: Duration = Duration::from_secs(30 * 24 * 3600);
/// Much longer than caches of API servers lag and than clocks of replicas differ.
pub const OVERLAP: Duration = Duration::from_secs(10 * 60);

/// What is decided on, of a CA and its serving certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Generation {
    /// Host names and addresses that it is valid for.
    pub names: BTreeSet<String>,
    /// End of its validity.
    pub expires: Time,
    /// Since when its CA is in every trust bundle.
    pub published: Option<Time>,
}

impl Generation {
    fn is_trusted_for(&self, at_least: Duration, now: Time) -> bool {
        self.published.is_some_and(|since| since.after(at_least) <= now)
    }
}

/// The generation to add, if one is due.
#[must_use]
pub fn to_issue(kept: &[Generation], names: &BTreeSet<String>, now: Time) -> Option<Generation> {
    let names = match kept.last().filter(|newest| now.after(RENEW_BEFORE) < newest.expires) {
        Some(newest) if newest.names.is_superset(names) => return None,
        // During a rollout replicas want different names; each would otherwise replace the certificate of the other.
        Some(newest) => newest.names.union(names).cloned().collect(),
        None => names.clone(),
    };
    Some(Generation { names, expires: now.after(LIFETIME), published: None })
}

/// Index of the generation to serve: the newest that clients are known to trust, or else the one they most likely do.
#[must_use]
pub fn to_serve(kept: &[Generation], names: &BTreeSet<String>, now: Time) -> Option<usize> {
    let fits = |it: &Generation| now < it.expires && it.names.is_superset(names);
    kept.iter().rposition(|it| fits(it) && it.is_trusted_for(OVERLAP, now)).or_else(|| kept.iter().position(fits))
}

/// How many of the oldest generations nobody serves any more.
#[must_use]
pub fn to_drop(kept: &[Generation], now: Time) -> usize {
    let replaced = kept.iter().rposition(|it| it.is_trusted_for(2 * OVERLAP, now)).unwrap_or(0);
    replaced.max(kept.iter().take_while(|it| it.expires <= now).count())
}
