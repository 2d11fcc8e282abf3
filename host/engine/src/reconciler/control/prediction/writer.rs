//! Describes a dry run as a [`Document`].

use std::sync::Arc;

use barbless_cluster::{Foreseen, PlannedChange, Record, Role};
use barbless_package::failure::Failure;
use barbless_package::patch_collector::{Operation, OperationResult, Subresource};
use barbless_release::release::conflict::Settlement;
use barbless_release::release::forecast;
use barbless_release::release::prune_protection::{PruneProtection, claim_labels};
use barbless_release::release::scope::InputDigests;
use barbless_release::release::volumes::is_stateful_set;
use barbless_release::release::{digest, upgrade_needed};
use serde_json::{Value, json};

use super::PlanSubject;
use crate::difference::{self, Budget, Difference};
use crate::reconciler::control::dry_run::DryRun;
use crate::reconciler::hooks::preview::DryRunHook;
use crate::reconciler::patch_collector::predicting::PredictedResult;
use crate::reconciler::release::planning::Planned;
use crate::redaction::secrets::Secrets;
use crate::redaction::sources::SecretSources;
use crate::report::{Exit, Report};
use crate::review::{
    Change, Document, FieldPart, HookLater, HookPart, ObjectPart, OperationPart, ProblemPart, Revision, Summary,
    resizes, steps,
};

const MODIFIED: &str = "it was modified in the cluster; nothing is applied while the manifests stay the same";
const ROLLED_BACK: &str = "it was rolled back";

/// Lines of the log of one hook.
pub(super) const LOG_LINES_MAX: usize = 50;

/// Why an object is written although nothing is applied.
fn correction_note(object: &Foreseen) -> &'static str {
    match object.before {
        Some(_) => "it was modified in the cluster; drift correction undoes that",
        None if object.target.gvk.is_core("PersistentVolumeClaim") => {
            "it is missing, and is recreated without its data"
        }
        None => "it is missing, and is recreated without a revision",
    }
}

/// Writes the document: everything goes through the masks first.
pub(super) struct Writer {
    pub(super) secrets: Arc<Secrets>,
    budget: Budget,
}

impl Writer {
    pub(super) fn new(show_secrets: bool, dry_run: &DryRun, foreseen: &[Foreseen], known: &Secrets) -> Self {
        if show_secrets {
            return Self { secrets: Arc::new(Secrets::shown()), budget: Budget::default() };
        }
        let mut objects: Vec<&Value> = Vec::new();
        objects.extend(foreseen.iter().flat_map(|it| [&it.before, &it.after]).flatten());
        if let Some(planned) = &dry_run.planned {
            let plan = &planned.plan;
            objects.extend(plan.objects.iter().map(|it| &it.object));
            objects.extend(plan.hooks.values().flatten().map(|it| &it.object));
        }
        let mut documents: Vec<&Value> = vec![&dry_run.values, &dry_run.settings];
        for run in dry_run.runs.iter().chain(&dry_run.if_failed) {
            documents.extend([&*run.before, &*run.after]);
            for (operation, fate) in &run.operations {
                objects.extend(operation.action.object());
                if let PredictedResult::Foreseen(foreseen) = fate {
                    objects.extend([&foreseen.before, &foreseen.after].into_iter().flatten());
                }
            }
        }
        let sources = SecretSources {
            records: dry_run.planned.as_ref().map(|it| it.last.as_slice()).unwrap_or_default(),
            objects,
            documents,
            of_runs: dry_run.runs.iter().chain(&dry_run.if_failed).flat_map(|run| &run.told).collect(),
            known: Some(known),
        };
        Self { secrets: Arc::new(sources.secrets()), budget: Budget::default() }
    }

    /// The digests are of redacted text, so they reveal no more than the document.
    pub(super) fn input_digests(&self, run: &DryRun, integers: &[String]) -> InputDigests {
        let (_, settings) = self.secrets.mask_settings(None, Some(&run.settings));
        let attachments =
            run.attachments.iter().map(|it| json!([it.attachment.name, self.secrets.mask_text(&it.text())]));
        InputDigests {
            package: run.planned.as_ref().map(|it| it.package_digest.clone()).unwrap_or_default(),
            attachments: digest([&attachments.collect()]),
            values: digest([&json!([settings, integers])]),
            ..InputDigests::default()
        }
    }

    pub(super) fn document(
        mut self,
        subject: &PlanSubject,
        dry_run: &DryRun,
        foreseen: &[Foreseen],
        warnings: &[String],
    ) -> Document {
        let planned = dry_run.planned.as_ref();
        let last = planned.and_then(|planned| planned.last.as_ref());
        let applies = dry_run.applies;
        let needed = planned.and_then(|Planned { plan, last, missing, .. }| {
            let last = last.as_ref().map(|last| (last.status, last.digest.as_str()));
            upgrade_needed(last, &plan.digest, missing)
        });
        let reason = match needed {
            Some(reason) => applies.then(|| reason.to_string()),
            None if planned.is_some_and(|it| it.is_upgrade_requested) => {
                applies.then(|| "the upgrade was requested".to_owned())
            }
            None if last.is_some_and(|it| it.maintenance == subject.maintenance) => {
                applies.then(|| "the version and values are recorded".to_owned())
            }
            None => applies.then(|| "the maintenance mode changes".to_owned()),
        };
        let from = last.map(|last| last.revision);
        let to = applies.then(|| from.map_or(1, |from| from.saturating_add(1)));
        let settings = match last {
            Some(last) => self.documents(Some(&last.settings), Some(&dry_run.settings)),
            None => Difference::default(),
        };
        let hooks: Vec<HookPart> = dry_run.runs.iter().chain(&dry_run.if_failed).map(|run| self.run(run)).collect();
        let later = |hook: &String| HookLater { hook: hook.clone(), trigger: "afterHelm".to_owned() };
        let is_held_back = !applies && planned.is_some_and(Planned::is_held_back);
        let not_applied = (!applies).then_some(if is_held_back { ROLLED_BACK } else { MODIFIED });
        let mut objects: Vec<ObjectPart> = foreseen
            .iter()
            // Hooks run, and dropped objects go, only with an apply.
            .filter(|one| applies || matches!(one.role, Role::Definition | Role::Object))
            .map(|one| {
                let is_corrected = dry_run.corrected.contains(&one.target);
                let mut object = self.object(one, last, not_applied.filter(|_| !is_corrected));
                object.notes.extend(is_corrected.then(|| correction_note(one).to_owned()));
                object
            })
            .collect();
        let plan = planned.map(|planned| &*planned.plan).filter(|_| applies);
        let mut notes: Vec<String> = warnings.iter().map(|text| self.secrets.mask_text(text)).collect();
        notes.extend(planned.into_iter().flat_map(|it| &it.plan.notes).map(|note| self.secrets.mask_text(note)));
        let hook_notes = planned.filter(|_| applies).into_iter().flat_map(|it| &it.hook_notes);
        notes.extend(hook_notes.map(|note| self.secrets.mask_text(note)));
        notes.extend(dry_run.if_failed.iter().map(|run| {
            format!(
                "hook '{}' runs only if this revision fails, and may do something else for the real cause",
                run.hook
            )
        }));
        let mut problems = self.problems(dry_run, foreseen);
        for change in planned.iter().flat_map(|it| &it.changes) {
            let text = self.secrets.mask_text(&change.to_string());
            match objects.iter_mut().find(|it| it.target.gvk.kind == change.kind && it.target.name == change.name) {
                Some(object) if object.change == Change::Unchanged => {}
                Some(object) => object.notes.push(text),
                None => notes.extend(applies.then(|| format!("{} {}: {text}", change.kind, change.name))),
            }
        }
        if let Some(failure) = &dry_run.failure {
            let problem = self.problem(failure);
            if !problems.contains(&problem) {
                problems.push(problem);
            }
        }
        let mut document = Document {
            application: subject.application.clone(),
            package: subject.package.clone(),
            version: subject.version.clone(),
            cluster: subject.cluster.clone(),
            action: plan.map_or("none", |plan| plan.action.as_str()).to_owned(),
            revision: Revision { from, to: to.filter(|_| plan.is_some()) },
            reason,
            settings,
            hooks,
            hooks_later: dry_run.after.iter().map(later).collect(),
            steps: plan.map(steps::steps).unwrap_or_default(),
            stages: plan.map(steps::stages).unwrap_or_default(),
            objects,
            notes,
            problems,
            summary: Summary::default(),
        };
        if let Some(plan) = plan {
            resizes::add_steps(&mut document, plan, foreseen);
        }
        document.summary = document.count();
        document
    }

    fn documents(&mut self, before: Option<&Value>, after: Option<&Value>) -> Difference {
        let (before, after) = self.secrets.mask_settings(before, after);
        difference::of(before.as_ref(), after.as_ref(), &mut self.budget)
    }

    fn objects(&mut self, before: Option<&Value>, after: Option<&Value>) -> Difference {
        let (before, after) = self.secrets.mask_objects(before, after);
        difference::of(before.as_ref(), after.as_ref(), &mut self.budget)
    }

    fn problem(&self, failure: &Failure) -> ProblemPart {
        let exit = Report::from(failure.clone()).exit;
        ProblemPart {
            reason: failure.reason.clone(),
            message: self.secrets.mask_text(&failure.message),
            hint: failure.hint.as_deref().map(|hint| self.secrets.mask_text(hint)),
            denied: exit == Exit::Denied,
        }
    }

    /// Everything that would stop the host, in the order in which it would meet it.
    fn problems(&self, dry_run: &DryRun, foreseen: &[Foreseen]) -> Vec<ProblemPart> {
        let mut problems = Vec::new();
        for run in &dry_run.runs {
            problems.extend(run.failure.iter().map(|failure| self.problem(failure)));
            for (operation, fate) in &run.operations {
                let at = |message: &str| format!("hook '{}': {message}", run.hook);
                match fate {
                    PredictedResult::Denied(failure) => {
                        let problem = self.problem(failure);
                        problems.push(ProblemPart { message: at(&problem.message), ..problem });
                    }
                    PredictedResult::Foreseen(foreseen) => {
                        if let OperationResult::Failed { reason, message } = &foreseen.result {
                            let failure = Failure::new(reason, at(&format!("{operation}: {message}")));
                            problems.push(self.problem(&failure));
                        }
                    }
                }
            }
        }
        let written = foreseen.iter().filter(|it| dry_run.applies || dry_run.corrected.contains(&it.target));
        problems
            .extend(written.filter_map(forecast::refusal).map(|it| ProblemPart { denied: false, ..self.problem(&it) }));
        problems
    }

    fn run(&mut self, run: &DryRunHook) -> HookPart {
        let DryRunHook {
            hook,
            trigger,
            failure,
            log,
            before,
            after,
            operations,
            waiting: _,
            told: _,
            changes_values: _,
        } = run;
        let mut lines: Vec<String> =
            log.iter().take(LOG_LINES_MAX).map(|line| self.secrets.mask_text(&line.to_string())).collect();
        if log.len() > LOG_LINES_MAX {
            lines.push(format!("… {} more lines", log.len() - LOG_LINES_MAX));
        }
        HookPart {
            hook: hook.clone(),
            trigger: trigger.as_str().to_owned(),
            failure: failure.as_ref().map(|failure| self.problem(failure)),
            log: lines,
            values: self.documents(Some(before), Some(after)),
            operations: operations.iter().map(|(operation, fate)| self.operation(operation, fate)).collect(),
        }
    }

    fn operation(&mut self, operation: &Operation, fate: &PredictedResult) -> OperationPart {
        let mut object = ObjectPart {
            target: operation.target.clone(),
            change: Change::Refused,
            source: String::new(),
            events: Vec::new(),
            reason: None,
            notes: Vec::new(),
            fields: Vec::new(),
            difference: Difference::default(),
        };
        let mut denied = None;
        match fate {
            PredictedResult::Denied(failure) => denied = Some(self.problem(failure)),
            PredictedResult::Foreseen(foreseen) => match &foreseen.result {
                OperationResult::Failed { reason, message } => {
                    object.reason = Some(reason.clone());
                    object.notes.push(self.secrets.mask_text(message));
                }
                OperationResult::Skipped => {
                    object.change = Change::Unknown;
                    object.notes.push(format!("untried: namespace {:?} does not exist yet", object.target.namespace));
                    object.difference = self.objects(None, foreseen.after.as_ref());
                }
                OperationResult::Done | OperationResult::Unchanged => {
                    let of = |object: &Option<Value>| object.as_ref().map(|it| part_of(operation, it));
                    let (before, after) = (of(&foreseen.before), of(&foreseen.after));
                    object.change = match (&before, &after) {
                        (None, None) => Change::Unchanged,
                        (None, Some(_)) => Change::Create,
                        (Some(_), None) => Change::Delete,
                        (Some(before), Some(after)) if before == after => Change::Unchanged,
                        (Some(_), Some(_)) => Change::Change,
                    };
                    if object.change != Change::Delete {
                        object.difference = self.objects(before.as_ref(), after.as_ref());
                    }
                }
            },
        }
        OperationPart { operation: operation.to_string(), denied, object }
    }

    /// `not_applied` says why an object that differs stays as it is, if the plan is not applied.
    fn object(&mut self, foreseen: &Foreseen, last: Option<&Record>, not_applied: Option<&str>) -> ObjectPart {
        let Foreseen { target, role, source, before, after, outlook, fields } = foreseen;
        let mut reason = None;
        let mut notes = Vec::new();
        let clean = |object: &Option<Value>| object.as_ref().map(difference::without_traces);
        let (mut before, after) = (clean(before), clean(after));
        let mut shown = true;
        let change = match outlook {
            PlannedChange::Created => Change::Create,
            PlannedChange::Applied if before == after => Change::Unchanged,
            PlannedChange::Applied => Change::Change,
            PlannedChange::Recreated(why) => {
                notes.push(why.clone());
                // The API server will not say what it makes of it: what was rendered last is compared.
                before = last.and_then(|last| applied_last(last, foreseen));
                shown = before.is_some();
                Change::Recreate
            }
            PlannedChange::Deleted => Change::Delete,
            PlannedChange::Left(why) => {
                notes.push(why.clone());
                shown = false;
                if *role == Role::Kept { Change::Keep } else { Change::Left }
            }
            PlannedChange::Conflict => {
                shown = false;
                Change::Conflict
            }
            PlannedChange::Refused { reason: code, message } => {
                reason = Some(code.clone());
                notes.push(self.secrets.mask_text(message));
                shown = false;
                Change::Refused
            }
            PlannedChange::Untried(why) => {
                notes.push(self.secrets.mask_text(&format!("untried: {why}")));
                if before.is_some() {
                    before = last.and_then(|last| applied_last(last, foreseen)).or(before);
                    Change::Change
                } else {
                    Change::Create
                }
            }
        };
        let change = match (change, not_applied) {
            (Change::Create, Some(_)) => {
                notes = vec!["it is missing and would not be recreated".to_owned()];
                shown = false;
                Change::Left
            }
            (Change::Change | Change::Recreate | Change::Conflict | Change::Refused, Some(why)) => {
                notes = vec![why.to_owned()];
                Change::Left
            }
            (change, _) => change,
        };
        let protects_claims = match &foreseen.before {
            Some(live) => !claim_labels(live).is_empty() && matches!(change, Change::Delete | Change::Recreate),
            None => *role == Role::Dropped && is_stateful_set(&target.gvk),
        };
        if protects_claims {
            notes.push("its PVCs get the annotations against Argo CD's pruning, if that is permitted".to_owned());
        }
        let settled = |settlement: Option<Settlement>| match settlement {
            Some(Settlement::Take) => "taken",
            Some(Settlement::Yield) => "left",
            None => "open",
        };
        let difference = match change {
            Change::Delete | Change::Unchanged | Change::Keep => Difference::default(),
            _ if shown => self.objects(before.as_ref(), after.as_ref()),
            _ => Difference::default(),
        };
        ObjectPart {
            target: target.clone(),
            change,
            source: source.clone(),
            events: match role {
                Role::Hook(events) => events.clone(),
                _ => Vec::new(),
            },
            reason,
            notes,
            fields: fields
                .iter()
                .map(|it| FieldPart {
                    field: it.field.clone(),
                    manager: it.manager.clone(),
                    settlement: settled(it.settlement),
                })
                .collect(),
            difference,
        }
    }
}

/// What the last revision rendered of an object.
fn applied_last(last: &Record, foreseen: &Foreseen) -> Option<Value> {
    let rendered = last.objects.iter().find(|it| it.target == foreseen.target)?;
    let applied = PruneProtection::Unchanged.annotated(&rendered.object, foreseen.before.as_ref());
    Some(difference::without_traces(&applied))
}

/// The part of an object that an operation is about.
fn part_of(operation: &Operation, object: &Value) -> Value {
    match operation.subresource {
        Some(Subresource::Status) => object.get("status").cloned().unwrap_or_default(),
        Some(Subresource::Scale | Subresource::Eviction) | None => difference::without_traces(object),
    }
}
