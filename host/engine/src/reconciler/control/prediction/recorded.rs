//! Describes a plan that is made from release records, and renders nothing.

use std::collections::BTreeSet;

use barbless_cluster::{Foreseen, Record};
use barbless_package::identity::ApplicationId;
use barbless_release::release::Plan;
use barbless_release::release::scope::{InputDigests, PlanScope, ReleaseOwner};

use super::PlanSubject;
use super::writer::Writer;
use crate::reconciler::control::dry_run::DryRun;
use crate::redaction::secrets::Secrets;
use crate::review::{Document, Review, resizes, steps};

/// The plan of a rollback or an uninstall, with its dry run on the API server.
pub(super) struct RecordedPlan<'a> {
    /// `None` if the release has no revision.
    pub(super) plan: Option<&'a Plan>,
    pub(super) foreseen: &'a [Foreseen],
    pub(super) last: Option<&'a Record>,
    /// They include those of all records.
    pub(super) secrets: &'a Secrets,
}

impl RecordedPlan<'_> {
    /// `run` has the hooks that run with it. The caller adds the next revision, if there is one.
    pub(super) fn document(&self, subject: &PlanSubject, run: DryRun) -> Document {
        let run = DryRun { applies: true, ..run };
        let notes = subject.notes.iter().chain(self.plan.iter().flat_map(|it| &it.notes));
        let notes = Vec::from_iter(notes.cloned().chain(run.waiting()));
        let writer = Writer::new(subject.show_secrets, &run, self.foreseen, self.secrets);
        let mut document = writer.document(subject, &run, self.foreseen, &notes);
        document.reason = None;
        document.revision.from = self.last.map(|it| it.revision);
        if let Some(plan) = self.plan {
            plan.action.as_str().clone_into(&mut document.action);
            document.steps = steps::steps(plan);
            document.stages = steps::stages(plan);
            resizes::add_steps(&mut document, plan, self.foreseen);
            document.summary = document.count();
        }
        document
    }

    /// What the confirmation of its review covers.
    pub(super) fn scope(&self, id: &ApplicationId, applied_by: ReleaseOwner, review: &Review) -> PlanScope {
        PlanScope {
            release: format!("{}/{}", id.namespace(), id.release_name()),
            applied_by,
            base: self.last.map(Record::as_base),
            inputs: InputDigests::default(),
            permissions: BTreeSet::new(),
            writes: review.writes.clone(),
            changes: review.changes.clone(),
        }
    }
}
