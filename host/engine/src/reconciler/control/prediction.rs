//! Compares a dry run with the cluster, and describes it as a [`Review`] in which nothing is secret.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::{ApplyPolicy, Cluster, Foreseen, UnrecordedValues};
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::release::conflict::Rule;
use barbless_release::release::forecast::surviving_account;
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::rejection;
use barbless_release::release::scope::ObjectChanges;
use barbless_release::release::scope::{GuardedWrite, InputDigests, live_secret_changes, possible_secret_changes};
use tokio::sync::broadcast;

use self::writer::{LOG_LINES_MAX, Writer};
use super::dry_run::{DryRun, dry_run};
use crate::progress::Notice;
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::services::Services;
use crate::reconciler::release::progress::MANAGER;
use crate::redaction::Redactor;
use crate::redaction::secrets::Secrets;
use crate::report::Report;
use crate::review::{Review, resizes};
use crate::run_store::shown;

pub(crate) mod action;
mod protection;
mod recorded;
pub(crate) mod rollback;
pub(crate) mod uninstall;
mod writer;

/// What a plan is about, and how it is shown.
pub struct PlanSubject {
    pub application: String,
    pub package: String,
    pub version: String,
    /// The cluster, in words.
    pub cluster: String,
    pub maintenance: bool,
    pub take_over: bool,
    pub integer_settings: Vec<String>,
    /// Conflict rules that precede those of the input.
    pub rules: Vec<Rule>,
    /// Notes that precede those of the dry run.
    pub notes: Vec<String>,
    pub show_secrets: bool,
}

impl PlanSubject {
    /// The note of a plan for a paused application. The input of its dry run has no pause.
    #[must_use]
    pub fn pause_note(input: &ApplicationInput) -> Option<String> {
        let note = "the Application is paused: none of this happens until spec.paused is removed";
        input.spec.paused.then(|| note.to_owned())
    }

    /// The subject of a dry run with this input. Secrets are masked.
    #[must_use]
    pub fn new(id: &ApplicationId, input: &ApplicationInput, cluster: String) -> Self {
        Self {
            application: id.to_string(),
            package: input.spec.package_name.clone(),
            version: input.version().to_owned(),
            cluster,
            maintenance: input.is_in_maintenance(),
            take_over: input.requests.take_over,
            integer_settings: input.spec.integer_settings.clone(),
            rules: Vec::new(),
            notes: Vec::new(),
            show_secrets: false,
        }
    }
}

/// A dry run and its description.
pub struct Prediction {
    pub review: Review,
    /// Those of the package, the attachments and the values.
    pub inputs: InputDigests,
    /// It is not redacted.
    pub run: DryRun,
    /// What the dry run has shown to be secret.
    pub secrets: Arc<Secrets>,
    /// A change of each key of the release's existing Secrets.
    pub possible_secret_changes: BTreeSet<GuardedWrite>,
}

impl Prediction {
    /// Makes a dry run and describes it. The cluster of `services` must not be writable, and the settings of `input` must be
    /// resolved.
    ///
    /// # Errors
    /// If the dry run fails before any hook or template has run, or the API server does not answer.
    pub async fn make(
        services: Arc<Services>,
        instance: Instance,
        input: ApplicationInput,
        mut subject: PlanSubject,
    ) -> Result<Self, Report> {
        let cluster = services.cluster.clone();
        let policy = ApplyPolicy {
            protection: PruneProtection::Unchanged,
            unowned_objects: instance.unowned_objects,
            record_source: input.requests.take_over_from.clone(),
        };
        let mut notices = services.notices.subscribe();
        let redactor = Arc::clone(&instance.redactor);
        let installer = instance.installer();
        let run = Box::pin(dry_run(services, instance, input)).await;
        let mut after_render = BTreeSet::new();
        loop {
            match notices.try_recv() {
                Ok((_, Notice::Progress { text })) => subject.notes.push(text),
                // Only `afterRender` hooks leave records in a dry run, one for each render.
                Ok((_, Notice::Ran(record))) => {
                    let secrets = shown::secrets_of(&record, subject.show_secrets);
                    let lines = record.log.iter().take(LOG_LINES_MAX);
                    let lines = lines.map(|it| secrets.mask_text(&format!("hook '{}': {it}", record.hook)));
                    let lines = Vec::from_iter(lines);
                    subject.notes.retain(|it| !lines.contains(it));
                    subject.notes.extend(lines);
                    after_render.insert(record.hook.clone());
                }
                Ok(_) | Err(broadcast::error::TryRecvError::Lagged(_)) => {}
                Err(_) => break,
            }
        }
        let plan = run.planned.as_ref().map(|it| Arc::clone(&it.plan));
        let described = Box::pin(Self::describe(&cluster, policy, run, subject, &redactor)).await;
        let is_forbidden = match &described {
            Ok(it) => it.review.document.problems.iter().any(|it| it.reason == Code::Forbidden),
            Err(report) => report.code == Code::Forbidden,
        };
        // One error with all missing rules takes the place of the API server's refusals.
        if let Some(plan) = plan.filter(|_| is_forbidden) {
            Box::pin(cluster.check_rbac(&plan, installer, MANAGER)).await?;
        }
        let mut prediction = described?;
        prediction.review.document.summary.hooks += after_render.len();
        Ok(prediction)
    }

    /// Describes a finished dry run. Its plan is tried on `cluster`, which must not be writable.
    async fn describe(
        cluster: &Cluster,
        mut policy: ApplyPolicy,
        mut run: DryRun,
        subject: PlanSubject,
        redactor: &Redactor,
    ) -> Result<Self, Report> {
        // Without a run there is nothing to show but the failure.
        if run.planned.is_none() && run.runs.is_empty() {
            let mut failure = run.failure.take();
            failure.iter_mut().filter(|_| !subject.show_secrets).for_each(|failure| redactor.redact_failure(failure));
            return Err(failure.unwrap_or_else(|| Code::InternalError.failure("planning produced no result")).into());
        }
        let mut foreseen = match &run.planned {
            Some(planned) => {
                let rules = [subject.rules.as_slice(), &run.rules].concat();
                let cluster = cluster.for_prediction(&run.writes);
                if run.applies {
                    policy.protection = PruneProtection::On;
                }
                cluster.foresee_release(&planned.plan, &rules, subject.take_over, &policy).await?
            }
            None => Vec::new(),
        };
        if let Some(waiting) = run.runs.iter().find(|it| it.waiting.is_some()) {
            let why = format!("hook '{}' may still replace it", waiting.hook);
            foreseen.iter_mut().for_each(|it| rejection::postpone(it, &why));
        }
        let mut notes = Vec::from_iter(subject.notes.iter().cloned().chain(run.waiting()));
        notes.extend(cluster.take_warnings().iter().map(|it| format!("warning: {it}")));
        for rendered in run.planned.iter().flat_map(|it| &it.plan.objects) {
            let own = foreseen.iter().find(|it| it.target == rendered.target);
            notes.extend(own.and_then(|it| surviving_account(&rendered.object, it)));
        }
        if let Some(planned) = &run.planned {
            let has_operator = !planned.identity.revision.is_standalone;
            if run.applies && has_operator {
                notes.extend(planned.repairs.repair_notes(&planned.plan, &foreseen));
            }
            if run.applies || has_operator {
                notes.extend(planned.repairs.edit_notes(&foreseen, run.applies));
            }
            protection::annotate_recreated(&run.corrected, &mut foreseen);
            notes.extend(Box::pin(protection::notes(cluster, planned, &foreseen, run.applies)).await?);
        }
        let writer = Writer::new(subject.show_secrets, &run, &foreseen, &redactor.secrets());
        let secrets = Arc::clone(&writer.secrets);
        let inputs = writer.input_digests(&run, &subject.integer_settings);
        let document = writer.document(&subject, &run, &foreseen, &notes);
        let mut writes = run.guarded_writes.clone();
        if run.applies {
            writes.extend(live_secret_changes(&foreseen));
        }
        for corrected in foreseen.iter().filter(|it| run.corrected.contains(&it.target)) {
            writes.extend(live_secret_changes(std::slice::from_ref(corrected)));
        }
        let mut review = Review::new(document, &writes);
        // While a rollback holds, its record keeps the attachments that it has restored.
        let planned = run.planned.as_ref().filter(|it| run.applies || !it.is_held_back());
        if let Some(last) = planned.and_then(|it| it.last.as_ref()) {
            review.compare_with(last, &run.attachments);
        }
        review.bookkeeping = bookkeeping(&run, &foreseen);
        let rendered = run.planned.iter().filter(|_| run.applies).flat_map(|it| &it.replaced_passwords);
        for (object, keys) in rendered.chain(&run.passwords_replaced_by_hooks) {
            let describe = |key| {
                format!(
                    "{}/{}: {key} gets a generated value, and PVCs may need the old one; to keep it, pass it in the values",
                    object.gvk.kind, object.name
                )
            };
            review.deleted_data.extend(keys.iter().map(describe));
        }
        review.deleted_data.extend(run.emptied_volumes.iter().cloned());
        review.changes =
            Some(ObjectChanges::of(foreseen.iter().filter(|it| run.applies || run.corrected.contains(&it.target))));
        let live = foreseen.iter().filter_map(|it| Some((&it.target, it.before.as_ref()?)));
        let last = run.planned.iter().flat_map(|it| &it.last);
        let objects = last.clone().flat_map(|it| &it.objects).map(|it| (&it.target, &it.object));
        let hooks = last.flat_map(|it| &it.hooks).map(|it| (&it.hook.target, &it.hook.object));
        let possible_secret_changes = possible_secret_changes(live.chain(objects).chain(hooks));
        Ok(Self { review, inputs, run, secrets, possible_secret_changes })
    }
}

/// See [`Review::bookkeeping`]. A hook that the dry run could not run may set values too.
fn bookkeeping(run: &DryRun, foreseen: &[Foreseen]) -> Vec<String> {
    let Some(planned) = &run.planned else { return Vec::new() };
    let mut names = Vec::new();
    if run.runs.iter().any(|it| it.changes_values) || !run.after.is_empty() {
        names.push(format!("Secret/{}", UnrecordedValues::secret(&planned.plan.application).name));
    }
    if run.applies {
        names.extend(resizes::state_secrets(&planned.plan, foreseen));
    }
    names
}
