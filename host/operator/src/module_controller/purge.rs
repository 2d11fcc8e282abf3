//! Removes a disabled module whose package is gone.

use std::sync::Arc;

use barbless_cluster::crd::{self, ModuleSpec};
use barbless_cluster::{Cluster, Error, EventType, MODULE, SeenModule};
use barbless_engine::reconciler::{self, Instance, Services, cluster_failure};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_release::approval::{PendingDecision, PendingSubject};

pub(super) async fn purge(services: Arc<Services>, instance: Instance) -> Result<(), Failure> {
    let id = instance.id.clone();
    match reconciler::purge_module(Arc::clone(&services), instance).await {
        Ok(()) => services.cluster.delete_module(id.name()).await.map_err(cluster_failure),
        Err(Answer::NeedsApproval(pending)) => {
            let PendingDecision { mut failure, subject } = *pending;
            failure.message += "; cause: its ModuleConfig disables it";
            let deletion = if let PendingSubject::Deletion(it) = &subject { Some(it.into()) } else { None };
            Box::pin(ask_for_approval(&services.cluster, &id, &failure, deletion)).await.map_err(cluster_failure)?;
            Err(failure)
        }
        Err(answer) => Err(reconciler::into_failure(&answer)),
    }
}

/// The module has no loop that would write its status, and may have no Module to annotate.
async fn ask_for_approval(
    cluster: &Cluster,
    id: &ApplicationId,
    why: &Failure,
    pending: Option<crd::PendingDeletion>,
) -> Result<(), Error> {
    let target = ObjectRef { gvk: crd::gvk(MODULE), namespace: String::new(), name: id.name().to_owned() };
    let module = match cluster.get(&target).await? {
        Some(live) if live["status"]["summary"]["message"] == why.message => return Ok(()),
        Some(live) => SeenModule::of(&live),
        None => {
            cluster
                .put_module(id.name(), &ModuleSpec { namespace: id.namespace().to_owned(), ..ModuleSpec::default() })
                .await?
        }
    };
    cluster.hold_module(&module, why, pending).await?;
    cluster.event(id, &module.uid, EventType::Warning, &why.reason, &why.message, jiff::Timestamp::now()).await;
    Ok(())
}
