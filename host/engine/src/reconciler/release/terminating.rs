//! Deletes an application whose namespace is terminating. Nothing can be created there, and Kubernetes deletes the release
//! records and RoleBindings in any order. It also deletes the application's objects, so only those elsewhere need work.

use std::collections::BTreeMap;

use barbless_cluster::ClaimLists;
use barbless_lifecycle::event::{Answer, Event, Failure};
use barbless_package::reason::Code;
use barbless_release::application::Intent;
use barbless_release::release::{RemovalInput, defined_by, plan_removal};
use tokio_util::sync::CancellationToken;

use super::Release;
use super::removal::{data, remove_without_record};
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate;

const FORBIDDEN: &str = "Forbidden";

/// Whether the application is being deleted together with its namespace. If that is unknown, no step is skipped.
pub(crate) async fn applies(env: &Environment, intent: &Intent) -> bool {
    let id = &env.id;
    intent.is_deletion_begun() && !id.is_module() && env.cluster.is_namespace_terminating(id).await.unwrap_or(false)
}

/// Tells the pipeline after a failed delete hook that the namespace is terminating.
pub(crate) async fn report(env: &Environment, intent: &Intent) {
    if applies(env, intent).await {
        let _ = env.events.send(Event::NamespaceTerminating).await;
    }
}

/// Tells the pipeline that a package is unavailable in a terminating namespace, where a deletion must not wait for it.
pub(super) async fn mark_unavailable_package(env: &Environment, intent: &Intent, answer: Answer) -> Answer {
    let Some(failure) = answer.failure() else { return answer };
    let (id, is_deleted) = (&env.id, intent.is_uninstalling());
    if !is_deleted || id.is_module() || !env.cluster.is_namespace_terminating(id).await.unwrap_or(false) {
        return answer;
    }
    let message = format!("{}: {}", failure.reason, failure.message);
    Answer::Failed(Failure { reason: Code::NamespaceTerminating.as_str().to_owned(), message, ..failure.clone() })
}

/// Deletes the objects outside the namespace, with the rights that the application still has.
pub(crate) async fn uninstall(release: &Release, intent: &Intent, token: &CancellationToken) -> Result<(), Answer> {
    release.health.stop();
    match delete_outside(release, intent, token).await {
        Err(Answer::Failed(failure)) if failure.reason == FORBIDDEN => {
            warn(&release.env, "objects outside of it are not deleted", &failure).await;
            Ok(())
        }
        result => result,
    }
}

async fn delete_outside(release: &Release, intent: &Intent, token: &CancellationToken) -> Result<(), Answer> {
    let (cluster, id) = (&release.env.cluster, &release.env.id);
    let history = match cluster.release_history(id).await {
        Err(error) if error.reason() == FORBIDDEN => Vec::new(),
        history => history.map_err(cluster_failure)?,
    };
    let mut inventory = cluster.inventory_for_removal(&history).await.map_err(cluster_failure)?;
    let planned = release.cache().planned.clone();
    // Any of the records may be gone. An object is deleted only if it is marked as this application's.
    let (package, defined) = match (planned, history.last()) {
        (Some(planned), _) => {
            let current = planned.plan.inventory();
            inventory.retain(|old| current.iter().all(|it| it.target != old.target));
            inventory.extend(current);
            (planned.plan.package.clone(), defined_by(planned.plan.objects().map(|it| &it.object)))
        }
        (None, Some(last)) => (last.package.0.clone(), last.defined()),
        (None, None) => {
            let failure = Code::NoRelease.failure("no release record can be read");
            warn(&release.env, "any objects outside of it are not deleted", &failure).await;
            return Ok(());
        }
    };
    inventory.retain(|it| {
        let namespace = if it.target.gvk.is_core("Namespace") { &it.target.name } else { &it.target.namespace };
        namespace != id.namespace()
    });
    let input = RemovalInput {
        application: id,
        package: &package,
        inventory: &inventory,
        defined: &defined,
        hooks: &BTreeMap::new(),
        skip_hooks: true,
    };
    let policy = gate::data_policy(&release.env, intent);
    let removal = data::plan_keeping(cluster, &ClaimLists::default(), policy, &input, plan_removal)
        .await
        .map_err(cluster_failure)?;
    Box::pin(remove_without_record(release, intent, removal, token)).await
}

async fn warn(env: &Environment, consequence: &str, failure: &Failure) {
    let message = format!("the namespace is terminating and {consequence}: {}", failure.message);
    env.warn(Code::NamespaceTerminating.failure(message)).await;
}
