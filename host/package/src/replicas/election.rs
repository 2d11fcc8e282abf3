//! Who leads: when a process may take the Lease, and for how long it may then write.
//!
//! No two clocks are compared. A candidate counts on its own steady clock how long the Lease has not changed; the leader
//! counts on its own from the moment before it sent its last renewal, and stops writing a third of the duration sooner.

use std::time::Duration;

pub mod scope;

/// The intervals of an election, all parts of the duration of the Lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// How long a Lease that does not change is respected.
    pub lease: Duration,
}

impl Default for Timing {
    /// With two looks of a candidate, a leader that vanishes is followed within 15 seconds.
    fn default() -> Self {
        Self { lease: Duration::from_secs(12) }
    }
}

impl Timing {
    /// How long after a renewal was sent its sender may write. The rest of the duration is for writes on their way.
    #[must_use]
    pub fn may_write(self) -> Duration {
        self.lease * 2 / 3
    }

    /// Between two renewals.
    #[must_use]
    pub fn renew(self) -> Duration {
        (self.lease / 6).min(Duration::from_secs(2))
    }

    /// Between two looks of a candidate.
    #[must_use]
    pub fn look(self) -> Duration {
        self.renew() / 2
    }
}

/// What a process finds when it reads the Lease.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Found {
    /// There is none.
    Nothing,
    /// Its last holder gave it up.
    Released,
    /// This very process holds it.
    Mine,
    /// Another process holds it, perhaps one of the same name.
    Held {
        /// Changes with each renewal.
        renewal: String,
        /// How long its holder wants it respected.
        duration: Duration,
    },
}

/// What a process knows of the Lease.
#[derive(Debug, Clone, Default)]
pub struct Candidate {
    /// What was found last, since when, and for how long that is respected.
    last: Option<(Found, Duration, Duration)>,
}

impl Candidate {
    /// Whether the Lease may be written. `now` is of a steady clock, taken after the Lease was read.
    pub fn may_take(&mut self, found: &Found, now: Duration) -> bool {
        let respected = match found {
            Found::Released | Found::Mine => Duration::ZERO,
            Found::Held { duration, .. } => *duration,
            // The holder of a Lease that was deleted does not know yet.
            Found::Nothing => self.last.as_ref().map_or(Duration::ZERO, |(.., respected)| *respected),
        };
        let since = self.last.as_ref().filter(|(last, ..)| last == found).map_or(now, |(_, since, _)| *since);
        self.last = Some((found.clone(), since, respected));
        now.saturating_sub(since) >= respected
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn held(renewal: u128) -> Found {
        Found::Held { renewal: renewal.to_string(), duration: Timing::default().lease }
    }

    #[test]
    fn a_free_lease_is_taken_at_once_and_a_deleted_one_is_not() {
        let at = Duration::from_secs;
        assert!(Candidate::default().may_take(&Found::Nothing, at(0)));
        let mut candidate = Candidate::default();
        assert!(!candidate.may_take(&held(0), at(100)));
        assert!(candidate.clone().may_take(&Found::Released, at(101)));
        assert_eq!([101, 112, 113].map(|now| candidate.may_take(&Found::Nothing, at(now))), [false, false, true]);
    }

    proptest! {
        #[test]
        fn a_leader_that_vanishes_is_followed_after_its_last_write_and_within_fifteen_seconds(
            dies_ms in 1_000u64..60_000, first_look_ms in 0u64..1_000, latency_ms in 0u64..400,
        ) {
            let (timing, dies) = (Timing::default(), Duration::from_millis(dies_ms));
            let renewals = |at: Duration| at.min(dies).as_millis() / timing.renew().as_millis();
            let (mut candidate, mut now) = (Candidate::default(), Duration::from_millis(first_look_ms));
            while !candidate.may_take(&held(renewals(now)), now) {
                now += timing.look() + Duration::from_millis(latency_ms);
            }
            prop_assert!(now > dies + timing.may_write());
            prop_assert!(now <= dies + Duration::from_secs(15));
        }
    }
}
