//! Rolls a release back to an earlier revision.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::gate::{AdmittedPlan, DataAtRisk};
use barbless_package::catalogue::signature::is_unverified;
use barbless_package::reason::Code;
use barbless_package::request::ROLLBACK_TO;
use barbless_package::values::Patches;
use barbless_release::application::hold::{self, RevisionInputs};
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::cause::{self, RevisionCause};
use barbless_release::release::conflict::ApplyPurpose;
use barbless_release::release::hook_policy::HelmHookPolicy;
use barbless_release::release::request::ReleaseRequest;
use barbless_release::release::revision::{RestoredRevision, restored_identity, restores_inputs};
use barbless_release::release::revisions::{self, RollbackVerdict};
use barbless_release::release::secret_edits::SecretEdits;
use barbless_release::release::spec::PlanOptions;
use barbless_release::release::{
    Hold, Plan, PlanInput, ReleaseAction, ReleaseIdentity, ReleaseStatus, Rendered, conflict, data_loss, history,
    maintenance, rendering,
};
use tokio_util::sync::CancellationToken;

use super::apply::{RevisionContent, check_rbac, deploy};
use super::helm_hooks::Retries;
use super::planning::Planned;
use super::{Release, generated, helm_hooks, repair, revision_hooks, stored};
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate::{self, PlanOrigin, Proposal, approvals, policy, propose};
use crate::reconciler::package::hold::restored;
use crate::reconciler::records;
use crate::reconciler::records::edited_secrets;

pub(crate) mod passwords;
pub(crate) mod preview;
pub(crate) mod settle;

/// Finds out which revision "the one before the last" is and writes its number into the request. A process that goes on
/// after this one would otherwise count from the revision that the rollback makes.
pub(crate) async fn pin_rollback(env: &Environment) -> Result<Answer, Failure> {
    let id = &env.id;
    let history = env.cluster.release_history(id).await.map_err(cluster_failure)?;
    let revision = match revisions::rollback_target(&Vec::from_iter(history.iter().map(Record::stored)), 0) {
        Ok(revision) => revision,
        Err(failure) => return Ok(Answer::Refused(failure)),
    };
    let written = env.cluster.replace_annotation(id, ROLLBACK_TO, "0", Some(&revision.to_string())).await;
    // If the request is another one by now, the application is told of that one.
    written.map_err(cluster_failure)?;
    Ok(Answer::Revision(revision))
}

/// Makes the objects those of an earlier revision again.
pub(crate) async fn roll_back(release: &Release, intent: &Intent, revision: u32, token: &CancellationToken) -> Answer {
    let history = match records::history(&release.env, intent).await {
        Ok(history) => history,
        Err(failure) => return Answer::Failed(failure),
    };
    match Box::pin(is_needed(release, intent, &history, revision)).await {
        Ok(true) => {
            if let Some(version) = revision_hooks::package_to_load(release, intent, &history) {
                return Answer::NeedsPackage(version);
            }
            Box::pin(apply_rollback(release, intent, &history, revision, token)).await.unwrap_or_else(|it| it)
        }
        Ok(false) => Box::pin(done(release, intent, &history)).await,
        Err(answer) => answer,
    }
}

/// The answer for a history that ends with the rollback.
async fn done(release: &Release, intent: &Intent, history: &[Record]) -> Answer {
    if history.last().is_none_or(|it| it.set_aside.is_none()) {
        return Answer::Done;
    }
    restored(&release.env, intent, history).await.unwrap_or(Answer::RollbackHolds)
}

/// What a rollback to `target` holds against. Without a request, it applies a frozen rollback again.
fn hold_of(intent: &Intent, history: &[Record], target: &Record) -> Option<Hold> {
    fn inputs(record: &Record) -> RevisionInputs<'_> {
        let (change, hold) = record.identity().map(|it| (it.revision.change, it.revision.hold)).unwrap_or_default();
        RevisionInputs { stored: record.stored(), inputs: change.map(|it| it.inputs), hold }
    }
    if intent.input.rollback_to().is_none() {
        return target
            .identity()?
            .revision
            .hold
            .or_else(|| Some(Hold { spec: intent.input.decision_digest(), is_frozen: true }));
    }
    let from = history.iter().rfind(|it| it.rollback_of != Some(target.revision))?;
    hold::of_rollback(intent, &inputs(from), &inputs(target))
}

/// Makes the checks of [`roll_back`] before the `beforeApply` hooks.
pub(crate) async fn admit(
    release: &Release,
    intent: &Intent,
    revision: u32,
    token: &CancellationToken,
) -> Result<Answer, Answer> {
    let history = records::history(&release.env, intent).await?;
    if !Box::pin(is_needed(release, intent, &history, revision)).await? {
        return Ok(Answer::Done);
    }
    let PreparedRollback { proposal, target, last, retries, .. } =
        Box::pin(prepare_rollback(release, intent, &history, revision, Purpose::Revision)).await?;
    retries.check()?;
    Box::pin(pass_gate(release, intent, &proposal, [target, last], token)).await?;
    Ok(revision_hooks::keep_plan(release, &proposal, &history))
}

async fn pass_gate(
    release: &Release,
    intent: &Intent,
    proposal: &Proposal,
    records: [&Record; 2],
    token: &CancellationToken,
) -> Result<AdmittedPlan, Answer> {
    // A rollback can precede the first load of the package, which registers the records.
    for record in records {
        release.env.instance.redactor.add_record(record, None);
    }
    let claims = &proposal.findings.deployed_claims;
    let data =
        Box::pin(gate::data_at_risk_in_apply(&release.env, intent, &proposal.plan, claims, &[], DataAtRisk::default()))
            .await?;
    let admitted = Box::pin(proposal.admit(&release.gate, intent, data)).await?;
    check_rbac(release, &proposal.plan, token).await?;
    Ok(admitted)
}

/// False if the last revision is this rollback already. The error is the reason to refuse it, or a read that has failed.
async fn is_needed(release: &Release, intent: &Intent, history: &[Record], revision: u32) -> Result<bool, Answer> {
    let target = history.iter().find(|it| it.revision == revision);
    let edits = edited_secrets::known(&release.env, history);
    let (rotated, kept) = target
        .map(|target| restored_objects(intent, history, target, inherited_identity(history), &edits))
        .map(|it| (it.retired, it.kept))
        .unwrap_or_default();
    let rotated = Vec::from_iter(rotated.iter().map(String::as_str));
    let stored = Vec::from_iter(history.iter().map(Record::stored));
    let refuse = |refusal| Answer::Refused(generated::pending_rotations(intent, history).advise(refusal));
    match revisions::check_rollback(&stored, revision, &rotated).map_err(refuse)? {
        RollbackVerdict::Proceed => {
            let unfinished = target.map(helm_hooks::unfinished).unwrap_or_default();
            if !release.env.instance.skip_helm_hooks {
                revisions::check_unfinished_hooks(&stored, revision, &unfinished).map_err(Answer::Refused)?;
            }
            // Only an Application has settings of today.
            let is_requested = intent.mode == ReconcileMode::Continuous && !intent.is_rollback_automatic(revision);
            let requested = is_requested.then(|| intent.input.requested().settings());
            match passwords::check(&release.env.cluster, history, revision, kept, requested).await {
                Err(Answer::Refused(refusal)) => Err(refuse(refusal)),
                checked => checked.map(|()| true),
            }
        }
        // No earlier process can have carried out the request of a command.
        RollbackVerdict::AlreadyDone if intent.mode == ReconcileMode::Once => Ok(true),
        // An earlier rollback to the same revision does not hold against a newer spec or upgrade.
        RollbackVerdict::AlreadyDone => {
            let last = history
                .last()
                .and_then(Record::identity)
                .filter(|it| it.revision.change.is_some() || it.revision.hold.is_some());
            let has_to_hold = target.is_some_and(|it| hold_of(intent, history, it).is_some());
            Ok(has_to_hold && last.is_some_and(|it| !hold::is_in_force(&it, intent)))
        }
        RollbackVerdict::NotAuthentic => {
            Err(Answer::Refused(records::not_authentic(&release.env, &format!("v{revision}"))))
        }
    }
}

/// The objects that a rollback applies. Their values are named as `SECRET/KEY`.
struct RestoredObjects {
    objects: Vec<Rendered>,
    /// The values from before a rotation.
    retired: Vec<String>,
    /// The passwords that only an edit has, and that are kept.
    kept: Vec<String>,
}

/// An automatic rollback takes the current values in place of retired ones: nobody is there to choose another way back. So does a
/// retry, whose first attempt has taken the edits into the generated values.
fn restored_objects(
    intent: &Intent,
    history: &[Record],
    target: &Record,
    current: Option<ReleaseIdentity>,
    edits: &SecretEdits,
) -> RestoredObjects {
    let mut objects = target.rendered();
    for entry in generated::added_since(history, target) {
        rendering::carry_over(
            &entry,
            &mut objects,
            history.last().into_iter().flat_map(|it| &it.objects).map(|it| &it.object),
        );
    }
    let pending = generated::pending_rotations(intent, history);
    let mut rotated = generated::rotated_since(history, target.revision, current);
    let kept = edits.keep_in_rollback(&mut objects, &mut rotated);
    let is_retry = history
        .last()
        .is_some_and(|it| it.rollback_of == Some(target.revision) && it.status != ReleaseStatus::Deployed);
    if is_retry || intent.is_rollback_automatic(target.revision) {
        let newer = history.iter().rev().take_while(|it| it.revision > target.revision);
        let newer = newer.flat_map(|it| &it.objects).map(|it| &it.object);
        rotated.retain(|entry| !rendering::carry_over(entry, &mut objects, newer.clone()));
    }
    if !intent.is_rollback_automatic(target.revision) {
        // The next render would replace such a password, although the rollback has said that it stays.
        rotated.extend(kept.iter().filter(|entry| pending.replaces(entry)).cloned());
    }
    RestoredObjects { objects, retired: rotated, kept }
}

/// What the objects of a stored revision are planned for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Revision,
    Repair,
}

/// A rollback that has not passed the gate yet.
struct PreparedRollback<'a> {
    proposal: Proposal,
    target: &'a Record,
    last: &'a Record,
    patches: Patches,
    identity: Option<ReleaseIdentity>,
    cause: RevisionCause,
    retries: Retries,
    maintenance_rules: Vec<conflict::Rule>,
    /// For the plan, and for the output of the command.
    notes: Vec<String>,
}

async fn prepare_rollback<'a>(
    release: &Release,
    intent: &Intent,
    history: &'a [Record],
    revision: u32,
    purpose: Purpose,
) -> Result<PreparedRollback<'a>, Answer> {
    let (Some(target), Some(last)) = (history.iter().find(|record| record.revision == revision), history.last()) else {
        return Err(Code::NoSuchRevision.failure(format!("there is no revision {revision} any more")).into());
    };
    // A repair depends neither on the registry nor on the package of a change, and has the approval of today.
    let is_signed_repair = purpose == Purpose::Repair && target.is_signed();
    // A process that finds a request for a rollback when it starts has no package in force yet.
    let (grant, requested, patches) = match release.packages.current() {
        loaded if intent.mode == ReconcileMode::Once || is_signed_repair => {
            let instance = &release.env.instance;
            policy::admit(&release.gate, &target.package.0, history, None).await?;
            let recorded = || target.identity().and_then(|it| it.authority.requested_permissions).unwrap_or_default();
            let requested = approvals::widest(instance, &target.package.0).await?.unwrap_or_else(recorded);
            let patches = if loaded.is_ok() { release.packages.patches() } else { Record::patches_of(history) };
            (instance.grant_for(&requested), requested, patches)
        }
        Ok(package) => {
            let manifest = &package.package.manifest;
            let is_loaded = manifest.version.to_string() == target.package.1;
            match target.identity().and_then(|it| it.authority.requested_permissions).filter(|_| !is_loaded) {
                // Anybody who may write Secrets could put a request into an unsigned record.
                Some(requested) if target.is_signed() => {
                    (release.env.instance.grant_for(&requested), requested, release.packages.patches())
                }
                recorded => (
                    package.grant.clone(),
                    recorded.unwrap_or_else(|| package.requested.clone()),
                    release.packages.patches(),
                ),
            }
        }
        Err(_) => {
            let fetched = release.env.instance.bundles.fetch(&target.package.1).await;
            let source =
                fetched.map_err(|it| if is_unverified(&it) { Answer::Refused(it) } else { Answer::Failed(it) })?;
            let (compiled, _) = release.env.services.library.open(&release.env.services.sandbox, source).await?;
            let manifest = &compiled.package.manifest;
            policy::admit(&release.gate, &manifest.name, history, None).await?;
            let requested = approvals::requested(&release.env.instance, &compiled.package).await?;
            (release.env.instance.grant_for(&requested), requested, Record::patches_of(history))
        }
    };
    let mut previous = release.env.cluster.inventory_of(history).await.map_err(cluster_failure)?;
    if intent.is_rollback_automatic(revision) {
        // Nobody is there to approve a deletion, and the failed version must not keep running for that reason.
        previous.iter_mut().for_each(|it| it.keep |= data_loss::holds_data(&it.target.gvk));
        let undone = history.iter().filter(|it| it.revision > revision).filter_map(Record::identity);
        let imported = Vec::from_iter(undone.flat_map(|it| it.ownership.imported));
        previous.iter_mut().for_each(|it| it.keep |= imported.contains(&it.target));
    }
    let mut identity = inherited_identity(history);
    if let Some(identity) = &mut identity {
        generated::withdraw_rotations(&release.env, intent, history, identity).await?;
    }
    let edits = Box::pin(edited_secrets::current(&release.env, history)).await?;
    if let Some(identity) = &mut identity {
        edited_secrets::adopt(&release.env, &edits, identity);
    }
    // A requested rollback is refused in maintenance. One that holds is reapplied with today's label.
    let maintenance =
        intent.input.is_in_maintenance() && history.iter().any(|it| it.revision == revision && it.set_aside.is_some());
    let restored = restored_objects(intent, history, target, identity.clone(), &edits);
    let mut notes =
        Vec::from_iter(restored.kept.iter().map(|it| format!("the edited password {it} is not rolled back")));
    notes.extend(generated::pending_rotations(intent, history).notes());
    let input = PlanInput {
        application: &release.env.id,
        package: &target.package.0,
        action: ReleaseAction::Rollback,
        rendered: restored.objects,
        definitions: Vec::new(),
        previous: &previous,
        maintenance,
        skip_hooks: release.env.instance.skip_helm_hooks,
    };
    let (package, version) = target.package.clone();
    let attachments = target.identity().map(|it| it.attachments.all).unwrap_or_default().into();
    let mut proposal = Box::pin(propose(
        &release.gate,
        PlanOrigin { package, version, requested, grant, is_loaded: false, attachments },
        input,
        // The recorded objects have the labels that they were applied with.
        PlanOptions { keeps_heritage: true, ..PlanOptions::of(&intent.input.release()) },
        Vec::new(),
    ))
    .await?;
    proposal.findings.secret_changes =
        Box::pin(edited_secrets::changed_keys(&release.env, history, &proposal.plan)).await?;
    proposal.findings.deployed_claims = stored::deployed_claims(release, history);
    let stored = Vec::from_iter(history.iter().map(Record::stored));
    let cause = cause::of_rollback(intent, &stored, maintenance);
    let hook_policy =
        HelmHookPolicy::of(intent, identity.as_ref().map(|it| it.hooks.helm_hook_defaults).unwrap_or_default());
    helm_hooks::select(release, &mut proposal, history, cause, hook_policy);
    let retries = Retries::of(ReleaseRequest::to_roll_back(intent, revision), hook_policy, &proposal.plan, Some(last));
    let maintenance_rules = maintenance::rules(&stored, &proposal.plan, maintenance, cause);
    Ok(PreparedRollback { proposal, target, last, patches, identity, cause, retries, maintenance_rules, notes })
}

/// The plan that applies the objects of a stored revision, with the authority of its version and attachments.
pub(super) async fn proposal_of(
    release: &Release,
    intent: &Intent,
    history: &[Record],
    revision: u32,
) -> Result<Proposal, Answer> {
    Ok(Box::pin(prepare_rollback(release, intent, history, revision, Purpose::Repair)).await?.proposal)
}

/// For a preview: the plan that restores a rollback that holds, in place of the rendered one.
pub(crate) async fn restoration(
    release: &Release,
    intent: &Intent,
    rendered: Planned,
    revision: u32,
) -> Result<Planned, Answer> {
    let history = records::history(&release.env, intent).await?;
    let PreparedRollback { proposal, cause, maintenance_rules, .. } =
        Box::pin(prepare_rollback(release, intent, &history, revision, Purpose::Revision)).await?;
    let mut released = rendered.released;
    // The spec stays held back, although this plan replaces its render.
    released.iter_mut().for_each(|it| it.set_aside = Some(proposal.plan.digest.clone()));
    Ok(Planned {
        plan: Arc::clone(&proposal.plan),
        released,
        proposal,
        cause,
        maintenance_rules,
        incomplete: None,
        replaced_passwords: Default::default(),
        ..rendered
    })
}

/// A rollback completes an adoption that has failed. It renders nothing, so it keeps what the last attempt found out about
/// Helm's release, such as its integers and pinned annotations.
fn inherited_identity(history: &[Record]) -> Option<ReleaseIdentity> {
    let attempt = history.last().filter(|it| !it.written_by_helm && Record::awaiting_adoption(history).is_some());
    attempt.and_then(Record::identity).or_else(|| Record::identity_of(history))
}

/// Makes the objects those of an earlier revision again. Nothing is rendered.
async fn apply_rollback(
    release: &Release,
    intent: &Intent,
    history: &[Record],
    revision: u32,
    token: &CancellationToken,
) -> Result<Answer, Answer> {
    let PreparedRollback { proposal, target, last, patches, identity, cause, retries, maintenance_rules, notes } =
        Box::pin(prepare_rollback(release, intent, history, revision, Purpose::Revision)).await?;
    retries.check()?;
    let plan = &proposal.plan;
    let admitted = Box::pin(pass_gate(release, intent, &proposal, [target, last], token)).await?;
    let rendered = release.cache().planned.clone();
    if let Some(rendered) = rendered.filter(|it| revision == last.revision && it.is_frozen_repair(intent))
        && Box::pin(repair::recreate_without_revision(release, intent, &admitted, &rendered.missing)).await?
    {
        Box::pin(publish_frozen(release, intent)).await?;
        return Ok(Box::pin(done(release, intent, history)).await);
    }
    let rules = intent.conflict_rules(plan, &maintenance_rules, apply_purpose(last, plan))?;
    let hold = hold_of(intent, history, target);
    let holds = hold.is_some();
    let restored = RestoredRevision {
        hold,
        identity: target.identity(),
        settings: &target.settings,
        chart_values: target.chart_values(),
        requested: proposal.origin.requested.clone(),
    };
    let mut identity = identity.map(|it| restored_identity(it, restored, intent));
    if let Some(identity) = identity.as_mut().filter(|it| restores_inputs(intent) || it.revision.change.is_some()) {
        generated::restore_triggers(identity, target);
        if !generated::rotated_since(history, revision, Some(identity.clone())).is_empty()
            || !generated::added_since(history, target).is_empty()
        {
            // The restored objects have newer passwords than that render had.
            identity.render.iter_mut().for_each(|it| it.output = None);
        }
    }

    let content = RevisionContent {
        action: history::Action::Rollback,
        cause,
        package_version: &target.package.1,
        settings: &target.settings,
        notes: &target.notes,
        last_revision: Some(last.revision),
        rollback_of: Some(revision),
        request: retries.request,
        retry_limit: retries.limit,
        set_aside: holds.then(|| last.set_aside.as_deref().unwrap_or(&last.digest)),
        seed: last.seed.as_deref(),
        // They are those of now, as the plan is that was set aside.
        patches: &patches,
        take_over: false,
        outputs: outputs_of(history, target),
        identity,
        rules,
        repaired_first: &[],
    };

    deploy(release, intent, &admitted, content, token).await?;
    notes.into_iter().for_each(|it| release.env.caution(it));
    if !holds {
        return Ok(Answer::Done);
    }
    Ok(Box::pin(done(release, intent, &records::history(&release.env, intent).await?)).await)
}

fn apply_purpose(last: &Record, plan: &Plan) -> ApplyPurpose {
    let is_deployed = last.status == ReleaseStatus::Deployed && last.digest == plan.digest;
    if is_deployed { ApplyPurpose::Recreation } else { ApplyPurpose::Change }
}

/// The outputs that belong to the objects of a revision. The record of a rollback has the hooks' values of its own time.
fn outputs_of(history: &[Record], revision: &Record) -> BTreeMap<String, String> {
    let earlier = |it: &&Record| {
        history.iter().find(|other| Some(other.revision) == it.rollback_of && other.revision < it.revision)
    };
    std::iter::successors(Some(revision), earlier).last().unwrap_or(revision).patches.outputs()
}

/// Shows a frozen rollback in the status of a restored Application. No render describes its objects.
pub(super) async fn publish_frozen(release: &Release, intent: &Intent) -> Result<(), Failure> {
    let history = records::history(&release.env, intent).await?;
    if let Some(deployed) = stored::deployed(&history) {
        let settings = release.packages.public_settings(intent, &deployed.settings, deployed.identity().as_ref());
        release.publish(&deployed.objects, settings, outputs_of(&history, deployed)).await;
    }
    Ok(())
}
