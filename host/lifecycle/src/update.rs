//! Automatic updates and rollbacks of an application: from its spec, its progress and the catalog to `status.update`.

use std::time::Duration;

use jiff::Timestamp;
use semver::Version;

use self::status::{FailedChange, HealthyRevision};
use crate::pipeline::{ChangeProgress, Rollout};
use crate::status::Milestone;
use barbless_package::package::requirement::Platform;
use barbless_package::reason::Code;

mod offer;
mod status;
#[cfg(test)]
mod tests;

#[doc(inline)]
pub use barbless_release::application::update_policy::UpdateSpec;
pub use offer::{Offer, Offers};
pub use status::UpdateStatus;

use barbless_release::application::update_policy::Policy;
use status::{FailedVersion, Rollback, Selection, Upgrade};

pub(crate) const ROLLED_BACK: &str = Code::UpgradeRolledBack.as_str();
const UPDATING: &str = "Updating";
const PAUSED: &str = Code::UpdatesPaused.as_str();
/// How long the objects must stay Degraded for a rollback.
const DEGRADED_FOR: Duration = Duration::from_secs(10);
/// Workloads must stay unavailable for the length of the observation period, and at least this long.
const UNAVAILABLE_FOR_MIN: Duration = Duration::from_secs(30);
/// Failed versions that are remembered, and the characters of their messages.
const FAILED_KEPT: (usize, usize) = (20, 500);

/// What a decision is made of.
#[derive(Debug, Clone, Copy)]
pub struct Situation<'a> {
    /// The spec.
    pub spec: &'a UpdateSpec,
    /// Its generation.
    pub generation: i64,
    /// The version that was last applied completely.
    pub installed: Option<&'a str>,
    /// The progress, after the application was told the result of [`UpdateStatus::select`].
    pub rollout: &'a Rollout,
    /// Absent until the catalog is known.
    pub offers: Option<&'a Offers>,
    /// As the package sees it.
    pub platform: &'a Platform,
    /// The time.
    pub now: Timestamp,
}

/// The outcome of [`decide`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// To be stored before it takes effect.
    pub status: UpdateStatus,
    /// An Event to write then.
    pub event: Option<Milestone>,
    /// When to decide again if nothing else changes.
    pub recheck: Option<Duration>,
}

/// Decides the next `status.update`.
#[must_use]
pub fn decide(before: &UpdateStatus, situation: &Situation<'_>) -> Decision {
    decide_for_change(before, situation, None)
}

/// As [`decide`]. Only the change tells which revision is healthy, and how a change of settings fares.
#[must_use]
pub fn decide_for_change(
    before: &UpdateStatus,
    situation: &Situation<'_>,
    change: Option<&ChangeProgress>,
) -> Decision {
    let Situation { spec, rollout, .. } = *situation;
    let mut status = UpdateStatus { selected: before.selection(spec).cloned(), ..before.clone() };
    if let Some(selection) = &mut status.selected {
        selection.package_version.clone_from(&spec.package_version);
        selection.rollback.iter_mut().filter(|_| *rollout != Rollout::RollingBack).for_each(|it| it.revision = None);
    }
    status.failed_change.iter_mut().filter(|_| *rollout != Rollout::RollingBack).for_each(|it| it.revision = None);
    let mut decision = Decision { status, event: None, recheck: None };
    let wanted = decision.status.version(spec).unwrap_or(spec.version()).to_owned();
    match (situation.installed, rollout) {
        (_, Rollout::RollingBack) => {}
        (_, Rollout::Paused) if spec.is_active() => {
            decision.status.upgrade = None;
            decision.say(PAUSED, "it is paused, in maintenance, suspended, frozen or held by a rollback".to_owned());
        }
        (Some(installed), _) if decision.observe(situation, change, installed, &wanted) => {}
        (Some(installed), _) => match &spec.policy {
            Some(Ok(policy)) => decision.update(situation, policy, installed, &wanted),
            Some(Err(failure)) => decision.say(&failure.reason, failure.message.clone()),
            None => decision.describe_selection(),
        },
        (None, _) => {}
    }
    decision.follow_health(situation, change);
    // A refused rollback says more than that the upgrade goes on.
    if let Some(Milestone { reason, message, .. }) = decision.event.clone().filter(|it| it.warning) {
        decision.say(&reason, message);
    }
    decision
}

fn elapsed(since: &str, now: Timestamp) -> Duration {
    since.parse().ok().and_then(|since| now.duration_since(since).try_into().ok()).unwrap_or_default()
}

impl Decision {
    fn say(&mut self, reason: &str, message: String) {
        (self.status.reason, self.status.message) = (reason.to_owned(), message);
    }

    fn announce(&mut self, warning: bool, reason: &str, message: String) {
        self.event = Some(Milestone { warning, reason: reason.to_owned(), message: message.clone() });
        self.say(reason, message);
    }

    fn describe_selection(&mut self) {
        match self.status.selected.clone() {
            Some(Selection { version, rollback: Some(Rollback { from, .. }), .. }) => {
                self.say(ROLLED_BACK, format!("version {from} failed and was rolled back to {version}"));
            }
            Some(Selection { version, .. }) => {
                self.say(
                    Code::VersionKept.as_str(),
                    format!("an update selected version {version}; change spec.packageVersion to leave it"),
                );
            }
            None => self.say("", String::new()),
        }
    }

    /// Remembers the deployed revision while it is healthy. One that a rollback holds at counts as healthy.
    fn follow_health(&mut self, situation: &Situation<'_>, change: Option<&ChangeProgress>) {
        if situation.spec.observation.is_none() {
            self.status.healthy = None;
        } else if let Some(change) = change.filter(|it| it.has_succeeded)
            && let Some((revision, version)) = change.deployed_revision.zip(situation.installed)
            && (*situation.rollout == Rollout::Installed
                || (*situation.rollout == Rollout::Paused && change.is_rollback))
        {
            self.status.healthy =
                Some(HealthyRevision { revision, version: version.to_owned(), change: change.id.clone() });
        }
    }

    /// Follows a change, and rolls it back if it fails. True if no update may start now.
    fn observe(
        &mut self,
        situation: &Situation<'_>,
        change: Option<&ChangeProgress>,
        installed: &str,
        wanted: &str,
    ) -> bool {
        let Situation { spec, generation, rollout, now, .. } = *situation;
        let healthy = self.status.healthy.as_ref();
        let change = change.filter(|it| spec.includes_settings && !it.is_rollback);
        let change_id = change.map(|it| it.id.clone());
        let is_returning = self.status.selected.as_ref().is_some_and(|it| it.rollback.is_some());
        let has_new_settings = change.zip(healthy).is_some_and(|(change, healthy)| change.id != healthy.change);
        let known = self.status.upgrade.take().filter(|it| it.to == wanted && it.change == change_id);
        let begun = ((installed != wanted && !is_returning) || has_new_settings).then(|| Upgrade {
            from: healthy.map_or(installed, |it| &it.version).to_owned(),
            to: wanted.to_owned(),
            change: change_id,
            fallback: healthy.cloned(),
            ..Upgrade::default()
        });
        // A return to the healthy version has no other to fall back on.
        let upgrade = known.or(begun).filter(|it| it.from != it.to || it.change.is_some());
        let Some((period, mut upgrade)) = spec.observation.zip(upgrade) else { return false };
        if installed != wanted || change.is_some_and(|it| !it.has_succeeded) {
            let failure =
                if let Rollout::Failed(why) = rollout { Some(why) } else { change.and_then(|it| it.failure.as_ref()) };
            if let Some(why) = failure {
                return self.roll_back(situation, &upgrade, why);
            }
            let message = if installed == wanted {
                format!("within version {wanted}")
            } else {
                format!("from version {installed} to {wanted}")
            };
            self.say(UPDATING, message);
            self.status.upgrade = Some(upgrade);
            return *rollout != Rollout::Blocked;
        }
        let stamp = || format!("{now:.0}");
        if upgrade.installed_at.is_none() {
            self.status.failed.retain(|it| it.version != wanted);
            upgrade.generation = generation;
        }
        let observed = elapsed(upgrade.installed_at.get_or_insert_with(stamp), now);
        // A problem that began within the period is followed to its end.
        let has_problem = |it: &Upgrade| it.degraded_since.is_some() || it.unavailable_since.is_some();
        // What goes wrong after a change of the spec is not the version's fault.
        if upgrade.generation != generation || (observed >= period && !has_problem(&upgrade)) {
            return false;
        }
        let problem = match rollout {
            Rollout::Degraded(why) => Some((&mut upgrade.degraded_since, DEGRADED_FOR, format!("Degraded: {why}"))),
            Rollout::Unavailable(why) => {
                upgrade.degraded_since = None;
                Some((&mut upgrade.unavailable_since, period.max(UNAVAILABLE_FOR_MIN), format!("Degraded: {why}")))
            }
            // A restart of the operator is not a recovery.
            Rollout::Unassessed => None,
            _ if observed >= period => return false,
            _ => {
                (upgrade.degraded_since, upgrade.unavailable_since) = (None, None);
                None
            }
        };
        let left = match problem {
            Some((since, allowed, why)) => {
                // A Pod in a crash loop can be ready for a moment.
                self.status.healthy.clone_from(&upgrade.fallback);
                match allowed.saturating_sub(elapsed(since.get_or_insert_with(stamp), now)) {
                    Duration::ZERO => return self.roll_back(situation, &upgrade, &why),
                    left => Some(left),
                }
            }
            None => period.checked_sub(observed).filter(|left| !left.is_zero()),
        };
        let message = format!("version {wanted} is rolled back if it turns Degraded or unavailable within {period:?}");
        self.say("Observing", message);
        (self.status.upgrade, self.recheck) = (Some(upgrade), left);
        true
    }

    /// False if the package forbids it.
    fn roll_back(&mut self, situation: &Situation<'_>, upgrade: &Upgrade, why: &str) -> bool {
        let (Situation { spec, generation, offers, .. }, Upgrade { from, to, .. }) = (*situation, upgrade);
        let versions = Version::parse(to).ok().zip(Version::parse(from).ok()).filter(|_| from != to);
        let objection = offers.zip(versions).and_then(|(offers, (to, from))| offers.downgrade_objection(&to, &from));
        if let Some(objection) = objection {
            let message = format!("version {to} failed, and is not rolled back to {from}: {objection}");
            self.event =
                Some(Milestone { warning: true, reason: Code::RollbackForbidden.as_str().to_owned(), message });
            return false;
        }
        let message = why.chars().take(FAILED_KEPT.1).collect();
        // A hold would pause the update policy, which has to move on from a version that it has selected.
        let holds = upgrade.change.is_some() && (from == to || self.status.selected.is_none());
        if let Some(HealthyRevision { revision, .. }) = upgrade.fallback.as_ref().filter(|_| holds) {
            self.status.failed_change = Some(FailedChange { message, generation, revision: Some(*revision) });
            self.announce(
                true,
                ROLLED_BACK,
                format!("the change failed and is rolled back to revision {revision}: {why}"),
            );
            return true;
        }
        let failed = &mut self.status.failed;
        failed.retain(|it| it.version != *to);
        failed.push(FailedVersion { version: to.clone(), message });
        failed.drain(..failed.len().saturating_sub(FAILED_KEPT.0));
        let settings_digest = spec.settings_digest.clone();
        let rollback = Rollback {
            from: to.clone(),
            upgrade_request: spec.upgrade_request.clone(),
            settings_digest,
            generation,
            revision: Some(0),
        };
        self.status.selected = Some(Selection { rollback: Some(rollback), ..Selection::new(from, spec) });
        self.announce(true, ROLLED_BACK, format!("version {to} failed and is rolled back to {from}: {why}"));
        true
    }

    fn update(&mut self, situation: &Situation<'_>, policy: &Policy, installed: &str, wanted: &str) {
        let Situation { spec, rollout, offers, platform, now, .. } = *situation;
        let is_pending = installed != wanted;
        if is_pending {
            self.say(UPDATING, format!("from version {installed} to {wanted}"));
            // An automatic update that is stuck can give way to another one.
            let is_automatic = self.status.selected.as_ref().is_some_and(|it| it.rollback.is_none());
            if !is_automatic || !matches!(rollout, Rollout::Blocked | Rollout::Failed(_)) {
                return;
            }
        } else if !matches!(
            rollout,
            Rollout::Installed | Rollout::Degraded(_) | Rollout::Unavailable(_) | Rollout::Unassessed
        ) {
            return;
        }
        let ([Ok(current), Ok(floor), Ok(pending)], Some(offers)) =
            ([installed, spec.version(), wanted].map(Version::parse), offers)
        else {
            return;
        };
        let failed = |version: &Version| self.status.failed.iter().any(|it| it.version == version.to_string());
        match offers.choose(policy, (&current, &floor), failed, platform) {
            Ok(Some(version)) if *version == pending => {}
            Ok(Some(version)) if *version > pending => match policy.next_window(now) {
                Some(start) => {
                    self.say(Code::WaitingForWindow.as_str(), format!("version {version} is installed at {start}"));
                    self.recheck = start.duration_since(now).try_into().ok();
                }
                None => {
                    self.status.selected = Some(Selection::new(&version.to_string(), spec));
                    self.announce(false, UPDATING, format!("from version {installed} to {version}"));
                }
            },
            _ if is_pending && *rollout == Rollout::Blocked && pending > current => {
                self.status.selected = (current > floor).then(|| Selection::new(installed, spec));
            }
            _ if is_pending => {}
            Ok(_) => {
                self.say(Code::UpToDate.as_str(), format!("there is no newer version than {installed} to install"))
            }
            Err(failure) => self.say(&failure.reason, failure.message),
        }
    }
}
