//! Makes sure that adopting a Helm release disturbs nothing.

use std::collections::BTreeSet;

use barbless_cluster::{Record, helm_marks};
use barbless_package::failure::Failure;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ObjectRef;
use barbless_release::application::Intent;
use barbless_release::release::adoption::{self, Adoption, IntegerSearch};
use barbless_release::release::integers::{self, Integers};
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::{Plan, ReleaseStatus, conflict};
use barbless_template::ReleaseState;

use super::manifests::ReleaseRenderer;
use super::progress::MANAGER;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::records;

/// The adoption that the next apply would be, if it is one.
pub(crate) fn pending<'a>(intent: &Intent, history: &'a [Record]) -> Option<Adoption<'a>> {
    Record::awaiting_adoption(history).map(|helm| Adoption {
        chart: &helm.package,
        is_deployed: helm.status == ReleaseStatus::Deployed,
        objects: &helm.objects,
        values: &helm.settings,
        allows_changes: intent.input.requests.adoption_allows_changes,
    })
}

/// The integers of the next revision. If it adopts a release of Helm's, they include those that Helm rendered it with.
pub(super) async fn find_integers(renderer: &ReleaseRenderer<'_>, state: &ReleaseState) -> Result<Integers, Failure> {
    let known = renderer.identity.settings.integers.clone();
    // The record of a standalone release names its integers.
    let helm = Record::awaiting_adoption(renderer.history).filter(|it| !it.is_standalone());
    let Some(helm) = helm.filter(|_| renderer.package.package.has_chart) else { return Ok(known) };
    let candidates = integers::adopted_whole_numbers(renderer.intent.input.settings(), renderer.identity);
    let recorded = helm.objects.iter().map(|it| &it.object).chain(helm.hooks.iter().map(|it| &it.hook.object));
    let mut search = IntegerSearch::new(known, &candidates, recorded);
    let mut identity = renderer.identity.clone();
    let seed = renderer.release.env.instance.seed()?;
    let now = renderer.release.env.instance.now();
    while let Some(trial) = search.next_trial() {
        identity.settings.integers = trial;
        let objects = ReleaseRenderer { identity: &identity, ..*renderer }.template_objects(state, seed, now).await?;
        search.record(objects.as_ref().map(|all| all.iter().map(|it| &it.object)));
    }
    if let Some(warning) = search.check(renderer.intent.input.requests.adoption_allows_changes)? {
        renderer.release.env.caution(warning);
    }
    Ok(search.into_integers())
}

/// Checks a plan that adopts a release. `may_take_unrecorded` says that it may take over objects that Helm installed although
/// no record of Helm's was found.
pub(super) async fn check_plan(
    env: &Environment,
    intent: &Intent,
    plan: &Plan,
    adoption: Option<Adoption<'_>>,
    may_take_unrecorded: bool,
) -> Result<(), Failure> {
    if adoption.is_none() && intent.input.requests.take_over && !records::may_adopt(env).await? {
        Box::pin(check_takes_nothing(env, plan)).await?;
    }
    if adoption.is_some() || may_take_unrecorded {
        match Box::pin(env.cluster.helm_releases(env.id.namespace())).await {
            Err(error) if error.code() == Some(403) => {
                env.caution(
                    "HelmReleases cannot be listed; if Flux has installed the release, suspend its HelmRelease"
                        .to_owned(),
                );
            }
            listed => adoption::check_helm_releases(&env.id, &listed.map_err(cluster_failure)?)?,
        }
    }
    let checked = match adoption {
        Some(adoption) => Box::pin(check(env, intent, &adoption, plan)).await,
        None if may_take_unrecorded => Box::pin(check_unrecorded(env, intent, plan)).await,
        None => Ok(()),
    };
    if checked.is_err() {
        // Its reads and dry runs stop at the first kind that RBAC forbids.
        Box::pin(env.cluster.check_rbac(plan, env.instance.installer(), MANAGER)).await?;
    }
    checked
}

/// Stops a take-over without consent if it would get an object from Helm.
async fn check_takes_nothing(env: &Environment, plan: &Plan) -> Result<(), Failure> {
    let unowned = env.instance.unowned_objects;
    for target in plan.objects().map(|it| &it.target) {
        let live = match env.cluster.get(target).await {
            Err(barbless_cluster::Error::KindNotServed { .. }) => None,
            live => live.map_err(cluster_failure)?,
        };
        if live.is_some_and(|it| adoption::needs_consent(&env.id, &it) && !unowned.imports(&env.id, target, &it)) {
            return Err(adoption::not_consented(&env.id));
        }
    }
    Ok(())
}

/// Tries the plan with dry runs, and lets the adoption judge the result.
async fn check(env: &Environment, intent: &Intent, adoption: &Adoption<'_>, plan: &Plan) -> Result<(), Failure> {
    let rules = conflict::read(&intent.input.requests.field_conflicts)?;
    let dry_run = env.cluster.for_dry_runs();
    let policy = records::apply_policy(env, intent, PruneProtection::Unchanged);
    adoption.check(plan, &dry_run.foresee_release(plan, &rules, true, &policy).await.map_err(cluster_failure)?)
}

/// Stops a take-over of objects that Helm installed, when no record of Helm's was found.
async fn check_unrecorded(env: &Environment, intent: &Intent, plan: &Plan) -> Result<(), Failure> {
    let mut marked = Vec::new();
    for target in plan.objects().map(|it| &it.target) {
        let live = match env.cluster.get(target).await {
            Err(barbless_cluster::Error::KindNotServed { .. }) => None,
            live => live.map_err(cluster_failure)?,
        };
        let live = live.filter(|it| {
            it["metadata"]["labels"][INSTANCE_LABEL].is_null()
                && !env.instance.unowned_objects.imports(&plan.application, target, it)
        });
        if live.as_ref().and_then(helm_marks).is_some_and(|marks| marks.are_of(&plan.application)) {
            marked.push(target);
        }
    }
    adoption::check_unrecorded(&marked, intent.input.requests.adoption_allows_changes)
}

/// The objects that a plan adds to the release, and that exist already.
pub(super) async fn imported_objects(env: &Environment, plan: &Plan) -> Result<BTreeSet<ObjectRef>, Failure> {
    let mut imported = BTreeSet::new();
    for target in plan.objects.iter().map(|it| &it.target).filter(|it| !plan.previous.contains(it)) {
        match env.cluster.get(target).await {
            Err(barbless_cluster::Error::KindNotServed { .. }) => {}
            // It may exist. The check of RBAC reports the missing right.
            Err(error) if error.code() == Some(403) => {
                imported.insert(target.clone());
            }
            live => imported.extend(live.map_err(cluster_failure)?.map(|_| target.clone())),
        }
    }
    Ok(imported)
}
