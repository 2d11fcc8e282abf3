//! Plays an automatic update whose approval misses its window.

use serde_json::json;

use super::super::history::Noise;
use super::{CHANGE_MAX, Expected, Law, Player, Violation};
use crate::event::Event;
use barbless_package::queue::Time;

const MINUTE: u64 = 60_000;
/// No other step has this setting or a higher one, so the step ends a rollback that holds.
const FIRST_WORD: u8 = 10;
const UPDATE: &str = "2.0.0";

fn time_of_day(time: Time) -> String {
    let minutes = time.0 / MINUTE;
    format!("{}:{:02}", minutes / 60 % 24, minutes % 60)
}

impl Player {
    /// Returns to version 1, and goes on until the revision of the update has begun.
    pub(super) fn update_late(&mut self, number: usize, noise: Noise) -> Result<(), Violation> {
        self.wait(Noise::None, false)?;
        let word = FIRST_WORD + u8::try_from(number).unwrap();
        (self.spec.version, self.spec.word, self.expected) = (1, word, Expected::Spec);
        self.cluster.application().edit(|it| {
            it.package_version = "1.0.0".to_owned();
            it.settings = Some(json!({"word": word}));
        });
        self.jobs_asked_for += 1;
        self.operator.observe(&mut self.cluster);
        self.wait(Noise::None, false)?;

        let [first, closing, opening, end] =
            [0, 3, 15, 120].map(|it| Time((self.cluster.now.0 / MINUTE + it) * MINUTE));
        let windows = [(first, closing), (opening, end)]
            .map(|(from, to)| json!({"from": time_of_day(from), "to": time_of_day(to)}));
        let policy = json!({"versions": "*", "mode": "Auto", "windows": windows});
        self.cluster.application().edit(|it| it.update = serde_json::from_value(policy).unwrap());
        self.operator.observe(&mut self.cluster);
        self.wait(Noise::None, false)?;

        let revision = self.cluster.release.last_revision();
        self.cluster.unapproved = Some(UPDATE);
        self.cluster.application().select(UPDATE);
        self.operator.observe(&mut self.cluster);
        self.await_revision(revision, closing, noise)?;
        self.cluster.unapproved = None;
        self.operator.send(&mut self.cluster, Event::CatalogueChanged);
        self.await_revision(revision, Time(opening.0 - 5 * MINUTE), noise)?;
        self.await_revision(revision, opening.after(CHANGE_MAX), Noise::None)?;
        if self.cluster.now < opening {
            return Err(self.violation(Law::NothingRunsUnasked));
        }
        if self.cluster.release.last_revision() == revision {
            return Err(self.violation(Law::EveryChangeEnds));
        }
        self.spec.version = 2;
        Ok(())
    }

    /// Runs the operator until a revision follows this one, or until the time has come.
    fn await_revision(&mut self, revision: u32, until: Time, mut noise: Noise) -> Result<(), Violation> {
        while self.cluster.release.last_revision() == revision && self.cluster.now < until {
            self.disturb(&mut noise)?;
            self.operator.advance(&mut self.cluster);
            self.check_effects()?;
        }
        Ok(())
    }
}
