//! Keeps the list of ApplicationApprovals up to date.

use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::SeenApplication;
use barbless_engine::reconciler::KnownApprovals;
use barbless_package::catalogue::LOCAL;
use barbless_package::configuration::Configuration;
use barbless_package::grant::approval::Approval;
use futures::StreamExt as _;

use crate::shared::Shared;

const CATCH_UP_MAX: Duration = Duration::from_secs(10);

/// Never ends. It watches only once a grant needs approvals, since older installations lack their CRD and RBAC rule.
pub(super) async fn follow(shared: Arc<Shared>) {
    let _ = shared.fleet.configuration().wait_for(Configuration::uses_approvals).await;
    let mut changes = shared.cluster.watch_approvals().boxed();
    while let Some(change) = changes.next().await {
        if let Err(error) = &change {
            tracing::warn!(error, "watching ApplicationApprovals");
        }
        // Before the applications learn that they have lost them.
        let change = change.map(|change| {
            shared.pruned_approvals.send_modify(|it| it.add(change.pruned, jiff::Timestamp::now()));
            change.current
        });
        shared.approvals.send_if_modified(|known| {
            let new = Some(change.map(Arc::from));
            // An interrupted watch revokes nothing.
            let is_news = *known != new && !matches!((&*known, &new), (Some(Ok(_)), Some(Err(_))));
            if is_news {
                *known = new;
            }
            is_news
        });
    }
}

/// The approvals that concern one application, if they are known. Only a change of these needs to wake it.
pub(super) fn of_application(known: &KnownApprovals, seen: &SeenApplication) -> Option<Vec<Approval>> {
    let spec = &seen.application.spec;
    let repository = spec.package_repository_name.as_deref().unwrap_or(LOCAL);
    let all = known.as_ref()?.as_ref().ok()?;
    Some(all.iter().filter(|it| it.is_about(repository, &spec.package_name, seen.id.namespace())).cloned().collect())
}

/// Waits until the watch has the approvals that a command has created just before its request. The command would otherwise report
/// that they are missing.
pub(super) async fn catch_up(shared: &Shared, seen: &SeenApplication) {
    let wait = async {
        let listed = shared.services.cluster.approvals().await.unwrap_or_default();
        let own = of_application(&Some(Ok(listed.into())), seen).unwrap_or_default();
        let has_all = |known: &KnownApprovals| {
            of_application(known, seen).is_none_or(|known| own.iter().all(|it| known.contains(it)))
        };
        let _ = shared.approvals.subscribe().wait_for(has_all).await;
    };
    let _ = tokio::time::timeout(CATCH_UP_MAX, wait).await;
}
