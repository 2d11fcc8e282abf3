//! Keeps an operator without its admission webhook from adopting a release for a user who may not read it.

use barbless_cluster::{Record, ReleaseStore};
use barbless_package::failure::Failure;
use barbless_package::identity::Gvk;
use barbless_release::application::Intent;
use barbless_release::release::adoption;

use crate::reconciler::environment::{Environment, cluster_failure};

/// Whether a request for a take-over may get what belongs to somebody else.
pub(crate) async fn may_adopt(env: &Environment) -> Result<bool, Failure> {
    if !env.instance.adopts_by_consent() {
        return Ok(true);
    }
    let secret = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
    let labels = format!("owner=helm,name={}", env.id.release_name());
    let records = env.cluster.list(&secret, Some(env.id.namespace()), &labels).await.map_err(cluster_failure)?;
    Ok(adoption::is_consented(&env.id, &records))
}

/// Whether the application has asked for a take-over, and may have it. One that it may not have fails only if it would get the
/// records of somebody else: the annotation can stay in Git after an adoption.
pub(super) async fn check_take_over(
    store: ReleaseStore<'_>,
    env: &Environment,
    intent: &Intent,
    history: &[Record],
) -> Result<bool, Failure> {
    let requests = &intent.input.requests;
    if !requests.take_over || may_adopt(env).await? {
        return Ok(requests.take_over);
    }
    let is_own = |record: &Record| {
        record.is_authentic()
            && !record.written_by_helm
            && record.application == env.id
            && record.package.0 == intent.input.spec.package_name
    };
    let has_foreign_history = !history.is_empty() && !history.iter().any(is_own);
    if has_foreign_history || store.helm_release(&env.id).await.map_err(cluster_failure)?.is_some() {
        return Err(adoption::not_consented(&env.id));
    }
    Ok(false)
}
