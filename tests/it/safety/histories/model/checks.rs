//! What has been decided and granted so far, and the promises that follow from it.

use std::collections::BTreeSet;
use std::time::Duration;

use axum::http::Method;
use barbless_release::approval::APPROVE_DELETION;
use serde_json::Value;
use tokio::time::Instant;

use super::cluster::{RECORD_PREFIX, Snapshot};
use super::package::{DELETE_HOOK, HelmNumber, WIDE_VERSION};
use super::process::Write;
use super::runner::Violation;
use super::steps::Pruning;

/// The time that the operator may take to reload its configuration.
const RELOAD_MAX: Duration = Duration::from_secs(2);
/// The start of each text that a user writes into a live object.
pub(super) const EDITED: &str = "Edited";

/// The grant in the operator's configuration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum GrantRule {
    #[default]
    AsApproved,
    /// Fixed permissions without Roles.
    Narrow,
    /// Fixed permissions for every version.
    Wide,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Authority {
    pub(super) rule: GrantRule,
    /// Whether the approvals of the narrow and of the wide permissions exist.
    pub(super) approvals: [bool; 2],
}

impl Authority {
    pub(super) fn is_approved(self, wide: bool) -> bool {
        self.approvals[usize::from(wide)]
    }

    /// Whether this version may run, or any version if none is given.
    pub(super) fn admits(self, version: Option<u8>) -> bool {
        self.rule != GrantRule::AsApproved
            || self.is_approved(true)
            || (self.is_approved(false) && version != Some(WIDE_VERSION))
    }

    fn allows(self, write: &Write) -> bool {
        let is_denied = self.rule == GrantRule::Narrow && write.name == "reader" && write.method != Method::DELETE;
        self.admits(write.version) && !is_denied
    }
}

/// The generated value of one Secret.
#[derive(Default)]
pub(super) struct GeneratedValue {
    current: Option<Value>,
    /// A user asked for a new value, and there is none yet.
    pub(super) may_change: bool,
    /// The values before and after manual edits. A rollback, or recreating the Secret, may return to them; see
    /// `docs/authoring/generated-values.md`.
    edits: Vec<Value>,
}

impl GeneratedValue {
    pub(super) fn edit(&mut self, value: Value) {
        self.edits.extend(self.current.replace(value.clone()));
        self.edits.push(value);
    }
}

/// One step, after the operator has settled.
pub(super) struct Outcome<'a> {
    pub(super) before: &'a Snapshot,
    pub(super) after: &'a Snapshot,
    pub(super) writes: &'a [Write],
    /// Whether one of the new revisions is a rollback.
    pub(super) rolled_back: bool,
}

#[derive(Default)]
pub(super) struct Model {
    pub(super) authority: Authority,
    /// The authority before the last change of the configuration, and the time of that change.
    pub(super) replaced_authority: Option<(Authority, Instant)>,
    pub(super) is_suspended: bool,
    /// Helm or the command line has the objects, and the operator has not written a release record for them.
    pub(super) belongs_to_helm: bool,
    /// The number that Helm installed the release with, until a setting replaces it or the release is uninstalled.
    pub(super) helm_number: Option<HelmNumber>,
    /// How the Application is being removed.
    pub(super) pruning: Option<Pruning>,
    /// The UIDs of the PVCs that the approved deletion request named.
    pub(super) approved_claims: BTreeSet<String>,
    /// The PVC of `db` is from before an `eject`, and no revision since has that StatefulSet. Nothing ties it to the release.
    pub(super) has_untied_claim: bool,
    pub(super) password: GeneratedValue,
    pub(super) token: GeneratedValue,
}

impl Model {
    /// Notes the values of the Secrets that exist before the first step.
    pub(super) fn learn_values(&mut self, start: &Snapshot) {
        for (name, generated) in [("password", &mut self.password), ("token", &mut self.token)] {
            generated.current = start.objects.get(name).map(|secret| secret["data"]["value"].clone());
        }
    }

    /// Checks a step and advances the model. Adds the cases that occurred to `coverage`.
    pub(super) fn check(&mut self, step: &Outcome<'_>, coverage: &mut Vec<&'static str>) -> Result<(), Violation> {
        if self.belongs_to_helm && step.writes.iter().any(|write| write.name.starts_with(RECORD_PREFIX)) {
            self.belongs_to_helm = false;
            coverage.push("release adopted");
        }
        self.has_untied_claim &= !step.after.objects.contains_key("db");
        self.check_claims(step, coverage)?;
        self.check_authority(step, coverage)?;
        self.check_values(step, coverage)?;
        self.check_helm_number(step, coverage)?;
        self.check_pruning(step, coverage)
    }

    /// The live object prints the number as Helm did.
    fn check_helm_number(&self, step: &Outcome<'_>, coverage: &mut Vec<&'static str>) -> Result<(), Violation> {
        let Some(number) = self.helm_number else { return Ok(()) };
        let word = step.after.objects.get("config").and_then(|it| it["data"]["word"].as_str());
        let Some(word) = word.filter(|it| !it.starts_with(EDITED)) else { return Ok(()) };
        if !word.ends_with(&format!(" {}", number.text())) {
            return Err(Violation::new("numbers", format!("Helm rendered {}, but config has {word:?}", number.text())));
        }
        if step.writes.iter().any(|it| it.name == "config" && it.version.is_some()) {
            coverage.push(match number {
                HelmNumber::FromSetFlag => "Helm's integer kept",
                HelmNumber::FromFile => "Helm's float kept",
            });
        }
        Ok(())
    }

    fn check_claims(&mut self, step: &Outcome<'_>, coverage: &mut Vec<&'static str>) -> Result<(), Violation> {
        for (name, claim) in step.before.claims() {
            let uid = claim["metadata"]["uid"].as_str().unwrap();
            if step.after.objects.get(name).is_some_and(|it| it["metadata"]["uid"] == uid) {
                continue;
            }
            // The others have `keep`, or belong to a StatefulSet.
            let goes_with_release = !self.belongs_to_helm && ["data", "cache"].contains(&name.as_str());
            coverage.push(if self.approved_claims.contains(uid) {
                "PVC deleted after approval"
            } else if goes_with_release && self.pruning == Some(Pruning::DeletePolicy) {
                "PVC deleted with the Application"
            } else {
                return Err(Violation::new("data", format!("PVC {name} was deleted without an explicit decision")));
            });
        }
        if step.after.annotation(APPROVE_DELETION).is_none() {
            self.approved_claims.clear();
        }
        Ok(())
    }

    fn check_authority(&self, step: &Outcome<'_>, coverage: &mut Vec<&'static str>) -> Result<(), Violation> {
        coverage.extend((!self.authority.admits(Some(WIDE_VERSION))).then_some("step without authority"));
        let was_allowed = |write: &Write| {
            self.replaced_authority.is_some_and(|(old, at)| write.at < at + RELOAD_MAX && old.allows(write))
        };
        match step.writes.iter().find(|it| it.is_rendered() && !self.authority.allows(it) && !was_allowed(it)) {
            Some(write) => Err(Violation::new("authority", format!("{write} exceeds {:?}", self.authority))),
            None => Ok(()),
        }
    }

    fn check_values(&mut self, step: &Outcome<'_>, coverage: &mut Vec<&'static str>) -> Result<(), Violation> {
        for (name, generated) in [("password", &mut self.password), ("token", &mut self.token)] {
            let Some(secret) = step.after.objects.get(name) else { continue };
            let value = &secret["data"]["value"];
            let Some(old) = generated.current.replace(value.clone()) else { continue };
            let is_recreated =
                step.before.objects.get(name).is_none_or(|it| it["metadata"]["uid"] != secret["metadata"]["uid"]);
            let undoes_edit = (step.rolled_back || is_recreated) && generated.edits.contains(value);
            if old == *value {
                coverage.extend(is_recreated.then_some("value restored"));
            } else if std::mem::take(&mut generated.may_change) {
                coverage.push("value rotated");
            } else if !undoes_edit {
                return Err(Violation::new("generated values", format!("{name} changed from {old} to {value}")));
            }
        }

        Ok(())
    }

    fn check_pruning(&mut self, step: &Outcome<'_>, coverage: &mut Vec<&'static str>) -> Result<(), Violation> {
        let Some(pruning) = self.pruning else { return Ok(()) };
        let is_gone = step.after.application.is_null();
        if matches!(pruning, Pruning::Delete | Pruning::DeletePolicy) {
            if is_gone && !self.belongs_to_helm {
                self.helm_number = None;
            }
            if is_gone && step.after.claims().all(|(name, _)| self.has_untied_claim && name == "state-db-0") {
                (self.password, self.token) = Default::default();
            }
        } else {
            let uninstalls = |it: &&Write| it.name == DELETE_HOOK || (it.is_rendered() && it.method == Method::DELETE);
            if let Some(write) = step.writes.iter().find(uninstalls) {
                return Err(Violation::new("data", format!("{pruning:?} must keep the release, but led to {write}")));
            }
            if !is_gone {
                return Err(Violation::new("progress", format!("{pruning:?} did not remove the Application")));
            }
            coverage.push("release orphaned");
        }
        self.pruning = self.pruning.filter(|_| !is_gone);
        Ok(())
    }
}
