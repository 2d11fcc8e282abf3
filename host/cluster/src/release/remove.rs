//! Deletes single objects.

use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::Propagation;
use barbless_release::release::volumes::is_stateful_set;
use barbless_release::release::{Directives, Outcome, StepId, is_kept, is_permanent, why_kept};
use serde_json::Value;

use super::deploy::Moment;
use super::ownership::{foreign_owner, other_release, owner_before_deletion};
use super::waiter::Goal;
use super::{Ended, Foreign, Progress, ReleaseError, Run};
use crate::error::Error;
use crate::request::{Deletion, Target, metadata};

impl Run<'_> {
    /// Deletes an object that an earlier apply left, if it is still ours and nothing keeps it.
    pub(super) async fn delete(&self, target: &ObjectRef, propagation: Propagation) -> Result<Ended, ReleaseError> {
        let left = |live: &Value| match owner_before_deletion(self.application(), &self.plan.marked, target, live) {
            Some(owner) => Some(format!("it belongs to {owner}")),
            None if is_kept(live) => Some("its resource policy keeps it".to_owned()),
            None => None,
        };
        if self.plan.kept_data.retaining_sets.contains(target) {
            Box::pin(self.cluster.retain_claims(target)).await?;
        }
        let ended = self.delete_if(target, propagation, left).await?;
        // Somebody else has deleted it.
        if matches!(ended.outcome, Outcome::Done) {
            Box::pin(self.protect_claims_of(target)).await?;
        }
        if matches!(ended.outcome, Outcome::Done | Outcome::Deleted) && is_stateful_set(&target.gvk) {
            Box::pin(self.abandon_resize(target, propagation)).await?;
        }
        Ok(ended)
    }

    /// Deletes an object that this operation applied: the one with this uid. Without one, what is there is looked at.
    pub(super) async fn delete_applied(
        &self,
        target: &ObjectRef,
        uid: Option<String>,
        propagation: Propagation,
    ) -> Result<Ended, ReleaseError> {
        if is_permanent(self.application(), target) {
            return Ok(Ended::left(why_kept(self.application(), target)));
        }
        let Some(uid) = uid else {
            return self
                .delete_if(target, propagation, |live| {
                    let owner = foreign_owner(self.application(), target, live, false)?;
                    Some(format!("it belongs to {owner}"))
                })
                .await;
        };
        let resource = self.cluster.resolve_any(&target.gvk).await?;
        let at = Target { resource: &resource, object: target };
        Box::pin(self.protect_claims_of(target)).await?;
        match self.cluster.delete_in(&at, propagation, Some(&uid)).await {
            Ok(true) => Ok(Ended { deleted: Some(uid), ..Ended::of(Outcome::Deleted) }),
            Ok(false) => Ok(Ended::of(Outcome::Done)),
            Err(error) if error.is_lost_race() => Ok(Ended::left("it was replaced by another object")),
            Err(error) => Err(error.into()),
        }
    }

    /// Lets the record keep a password that somebody has put into a Secret which is pruned.
    async fn record_last_state(&self, target: &ObjectRef, live: Value) -> Result<(), ReleaseError> {
        if self.operation.generated_keys(target).is_some() && self.plan.prune.contains(target) {
            self.chronicle.write(|written| Moment::SecretGoes(target.clone(), Box::new(live), written)).await;
            // A record that cannot be written cancels the operation.
            if self.options.cancel.is_cancelled() {
                return Err(ReleaseError::Cancelled);
            }
        }
        Ok(())
    }

    /// Deletes an object unless `left` says why it is left.
    async fn delete_if(
        &self,
        target: &ObjectRef,
        propagation: Propagation,
        left: impl Fn(&Value) -> Option<String> + Send + Sync,
    ) -> Result<Ended, ReleaseError> {
        let mut resolved = self.cluster.resolve_any(&target.gvk).await;
        // A second look if another object takes its place in between, or the version of its API goes; a third is somebody
        // else's game.
        for _ in 0..3 {
            let resource = match resolved {
                Ok(resource) => resource,
                // With the definition of a custom resource all its objects are gone. Those of a kind that a new version of
                // Kubernetes has dropped are out of reach.
                Err(Error::KindNotServed { gvk }) => {
                    return Ok(Ended::left(format!("the cluster no longer serves {} {}", gvk.group, gvk.kind)));
                }
                Err(error) => return Err(error.into()),
            };
            let at = Target { resource: &resource, object: target };
            if let Some(why) = at.misplaced() {
                return Ok(Ended::left(why));
            }
            let Some(live) = self.cluster.get_in(&at).await? else {
                match self.cluster.resolve_anew(&target.gvk).await {
                    Ok(current) if current.api == resource.api => return Ok(Ended::of(Outcome::Done)),
                    // It was looked for under a version that is not served.
                    current => resolved = current,
                }
                continue;
            };
            if let Some(why) = left(&live) {
                return Ok(Ended::left(why));
            }
            let uid = metadata(&live, "uid").unwrap_or_default().to_owned();
            Box::pin(self.record_last_state(target, live)).await?;
            Box::pin(self.protect_claims_of(target)).await?;
            match self.cluster.delete_with_result(&at, propagation, Some(&uid)).await {
                Ok(Deletion::Finished) => return Ok(Ended::of(Outcome::Deleted)),
                Ok(Deletion::Begun) => return Ok(Ended { deleted: Some(uid), ..Ended::of(Outcome::Deleted) }),
                Ok(Deletion::NotFound) => return Ok(Ended::of(Outcome::Done)),
                Err(error) if error.is_lost_race() => resolved = Ok(resource),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(Ended::left("it was replaced by another object"))
    }

    /// Deletes an object that is about to be recreated, and waits until it is gone. It is known to have our label.
    pub(super) async fn delete_and_wait(
        &self,
        step: StepId,
        target: &ObjectRef,
        live: &Value,
    ) -> Result<(), ReleaseError> {
        if let Some(owner) = other_release(self.application(), live) {
            return Err(ReleaseError::NotOurs { objects: vec![Foreign { target: target.clone(), owner }] });
        }
        let propagation = Directives::of(live).propagation.unwrap_or(Propagation::Background);
        let failed = |why: String| ReleaseError::ObjectFailed { target: Box::new(target.clone()), why };
        if is_kept(live) && Directives::of(live).ownership == barbless_release::release::Ownership::Release {
            return Err(failed("it must be recreated, and its resource policy keeps it".to_owned()));
        }
        if self.plan.objects.iter().any(|it| it.target == *target) {
            self.await_job(step, target).await?;
        }
        let ended = self.delete_applied(target, metadata(live, "uid").map(str::to_owned), propagation).await?;
        match (ended.outcome, ended.deleted) {
            (Outcome::Left(why), _) => Err(failed(why)),
            (_, Some(uid)) => {
                self.tell(Progress::Deleting { target: target.clone() });
                self.wait(step, target, Goal::Gone { uid }).await?;
                self.tell(Progress::Gone { target: target.clone() });
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
