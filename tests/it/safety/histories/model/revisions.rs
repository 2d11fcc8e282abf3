//! Checks the revisions that a step has added.

use barbless_cluster::{Cluster, Record};
use barbless_package::identity::ApplicationId;
use barbless_release::release::ReleaseStatus;

use super::cluster::{ModelCluster, Snapshot};
use super::runner::Violation;

pub(super) const HISTORY_LIMIT: usize = 5;
/// The annotation that one of the patches sets on all objects.
pub(super) const PATCHED: &str = "example.com/patched";

pub(super) struct NewRevisions {
    /// The whole history, or nothing if the step has added no revision.
    records: Vec<Record>,
    /// The last revision before the step.
    known: Option<u32>,
}

impl NewRevisions {
    pub(super) async fn read(cluster: &ModelCluster, before: &Snapshot, after: &Snapshot) -> Self {
        let known = before.last_revision();
        let mut records = Vec::new();
        if after.last_revision() > known {
            let id = ApplicationId::new("default", "app").unwrap();
            records = Cluster::new(cluster.client()).release_history(&id).await.unwrap();
        }
        Self { records, known }
    }

    fn is_new(&self, record: &Record) -> bool {
        Some(record.revision) > self.known
    }

    pub(super) fn has_rollback(&self) -> bool {
        self.records.iter().any(|it| self.is_new(it) && it.rollback_of.is_some())
    }

    /// Those that are no rollback, and do not repeat the revision before them.
    fn rendered(&self) -> impl Iterator<Item = &Record> {
        let mut previous = None;
        self.records.iter().filter(move |record| {
            let is_repeated = previous.replace(record.digest.clone()).as_ref() == Some(&record.digest);
            self.is_new(record) && record.rollback_of.is_none() && !is_repeated
        })
    }

    /// While a rollback holds, a revision has the version, settings and attachments of the one before it.
    pub(super) fn check_hold(&self) -> Result<(), Violation> {
        let inputs =
            |it: &Record| serde_json::json!([it.package.1, it.settings, it.identity().map(|it| it.attachments.all)]);
        let is_held = |it: &Record| self.is_new(it) && it.set_aside.is_some() && it.rollback_of.is_none();
        match self
            .records
            .windows(2)
            .find(|it| is_held(&it[1]) && it[0].status != ReleaseStatus::Failed && inputs(&it[0]) != inputs(&it[1]))
        {
            Some(pair) => Err(Violation::new("rollback", format!("revision {} has other inputs", pair[1].revision))),
            None => Ok(()),
        }
    }

    /// Nothing is rendered while a dependency is missing, and nothing waits for one that is not.
    pub(super) fn check_dependency(
        &self,
        before: &Snapshot,
        after: &Snapshot,
        coverage: &mut Vec<&'static str>,
    ) -> Result<(), Violation> {
        let is_waiting = after.application["status"]["blockedBy"]["dependency"].is_string();
        coverage.extend(is_waiting.then_some("wait for a dependency"));
        if is_waiting && (after.is_terminating() || !after.has_dependency()) {
            return Err(Violation::new("progress", "it still waits for a dependency"));
        }
        match self.rendered().next().filter(|_| before.has_dependency() && after.has_dependency()) {
            Some(record) => Err(Violation::new("dependencies", format!("revision {} did not wait", record.revision))),
            None => Ok(()),
        }
    }

    /// A rendered revision has all patches applied, so there is none while a patch fails or lacks its approval.
    pub(super) fn check_patches(
        &self,
        after: &Snapshot,
        may_be_allowed: bool,
        coverage: &mut Vec<&'static str>,
    ) -> Result<(), Violation> {
        let Some(patches) = after.application["spec"]["patches"].as_array() else { return Ok(()) };
        // A patch may be meant for a version that was rolled back, and need not match in the earlier one.
        let is_rolled_back =
            crate::support::condition(&after.application, "RequestsAccepted") == "False/UpgradeRolledBack";
        let may_run = may_be_allowed && (is_rolled_back || patches.iter().all(|it| it["target"]["kind"] != "Nothing"));
        // The oldest record may repeat one that was pruned.
        for record in self.rendered().filter(|it| it.revision != self.records[0].revision && it.set_aside.is_none()) {
            if !may_run || record.objects.iter().any(|it| it.object["metadata"]["annotations"][PATCHED].is_null()) {
                return Err(Violation::new("attachments", format!("revision {} bypassed a patch", record.revision)));
            }
            coverage.push("revision with patches");
        }
        Ok(())
    }

    /// A rendered revision prints the number with the type that the spec gives it, and prunes the history.
    pub(super) fn check_number(&self, after: &Snapshot, coverage: &mut Vec<&'static str>) -> Result<(), Violation> {
        let spec = &after.application["spec"];
        let Some(last) = self.records.last().filter(|_| !spec["settings"]["number"].is_null()) else { return Ok(()) };
        if self.records.len() > HISTORY_LIMIT {
            return Err(Violation::new("history", format!("{} revisions are kept", self.records.len())));
        }
        if last.rollback_of.is_some() || last.set_aside.is_some() {
            return Ok(());
        }
        let is_integer = spec["integerSettings"].is_array();
        let config = last.objects.iter().find(|it| it.target.name == "config").unwrap();
        let word = config.object["data"]["word"].as_str().unwrap();
        if !word.ends_with(if is_integer { " 1000000" } else { " 1e+06" }) {
            return Err(Violation::new("numbers", format!("revision {} has {word:?}", last.revision)));
        }
        coverage.extend(is_integer.then_some("revision with an integer"));
        Ok(())
    }
}
