//! Applies the objects of Helm hooks.

use barbless_package::grant::Scope;
use barbless_package::identity::ObjectRef;
use barbless_release::release::hook_journal::ttl_of;
use barbless_release::release::{
    DeletePolicy, Directives, HelmHook, HookEvent, Ownership, ReleaseAction, StepId, belongs_to_host, is_kept,
    is_permanent,
};

use super::deploy::Moment;
use super::ownership::{foreign_owner, with_creator};
use super::waiter::{Verdict, outcome};
use super::{Ended, Foreign, ReleaseError, Run};
use crate::error::Error;
use crate::request::metadata;

/// A hook such as a Secret, which `helm.sh/resource-policy: keep` protects from being recreated, is updated instead.
pub(crate) fn is_updated_in_place(hook: &HelmHook, live: &serde_json::Value) -> bool {
    !hook.runs_once() && is_kept(live) && Directives::of(live).ownership == Ownership::Release
}

impl Run<'_> {
    /// Applies the object of a hook, after what an earlier run left of it is gone.
    pub(super) async fn hook(&self, step: StepId, event: HookEvent, hook: &HelmHook) -> Result<Ended, ReleaseError> {
        let target = &hook.target;
        if let Some(why) = self.disbelieved(hook).await? {
            return Ok(Ended::left(why));
        }
        if self.has_lost_namespace(target).await? {
            return Ok(Ended::left("its namespace has been deleted already"));
        }
        let journaled = self.operation.attempt.filter(|_| hook.runs_once());
        if journaled.is_none() {
            self.record_start(target).await?;
        }
        // The gate admitted the hook for the scope that the plan assumed. The next plan knows the real one.
        if (self.served(target).await?.scope == Scope::Cluster) != target.namespace.is_empty() {
            let why = "its kind was not served when the release was planned, and has another scope than assumed; the next \
                       attempt uses the right one";
            return Err(ReleaseError::ObjectFailed { target: Box::new(target.clone()), why: why.to_owned() });
        }
        // A Job that does not run again may have filled this Secret or volume.
        let is_resumed = !hook.runs_once() && self.precedes_earlier_success(event, hook);
        let mut before = self.cluster.get(target).await?;
        if let Some(live) = &before {
            if let Some(owner) = foreign_owner(self.application(), target, live, false) {
                let foreign = Foreign { target: target.clone(), owner };
                return Err(ReleaseError::NotOurs { objects: vec![foreign] });
            }
            if let Some(attempt) = journaled.filter(|_| matches!(outcome(live), Verdict::Pending(_))) {
                Box::pin(self.await_replaced_hook(attempt, event, hook)).await?;
            }
            // What has failed cannot be applied again to any effect.
            let has_failed = hook.runs_once()
                && hook.delete_policies.contains(&DeletePolicy::BeforeCreationIfImmutable)
                && matches!(outcome(live), Verdict::Failed(_));
            if (hook.is_made_anew() && !is_updated_in_place(hook, live) && !is_resumed) || has_failed {
                self.delete_and_wait(step, target, live).await?;
                before = None;
            }
        }
        if let Some(attempt) = journaled {
            if before.is_none() {
                self.add_to_journal(attempt, event, hook);
            }
            self.record_start(target).await?;
        }
        let mut object = with_creator(self.application(), target, &hook.object, before.as_ref());
        // The journal has it, and the Job gets it once its result is stored.
        if journaled.and(ttl_of(hook)).is_some()
            && let Some(spec) = object.to_mut()["spec"].as_object_mut()
        {
            spec.remove("ttlSecondsAfterFinished");
        }
        if is_permanent(self.application(), target) {
            return self.define(step, target, &object, before.as_ref()).await;
        }
        let anew = hook.runs_once() || hook.delete_policies.contains(&DeletePolicy::BeforeCreationIfImmutable);
        let (outcome, after) = self.apply_object(step, target, &object, before.as_ref(), anew).await?;
        if let Some(attempt) = journaled {
            // Until now, the result of an earlier run could have been taken for that of this one.
            if before.is_some() {
                self.add_to_journal(attempt, event, hook);
            }
            self.chronicle.journal().identify(target, metadata(&after, "uid"));
            self.chronicle.write(Moment::JournalChanged).await;
        }
        Ok(Ended { object: Some(after), ..Ended::of(outcome) })
    }

    /// A hook that is not in the record does not run.
    async fn record_start(&self, target: &ObjectRef) -> Result<(), ReleaseError> {
        self.chronicle.write(|written| Moment::HookBegins(target.clone(), written)).await;
        if self.options.cancel.is_cancelled() { Err(ReleaseError::Cancelled) } else { Ok(()) }
    }

    /// Whether an earlier attempt of this removal got as far as the Namespace of a hook, which can then never run again.
    async fn has_lost_namespace(&self, hook: &ObjectRef) -> Result<bool, Error> {
        let home = self.plan.prune.iter().find(|it| it.gvk.is_core("Namespace") && it.name == hook.namespace);
        let Some(home) = home else { return Ok(false) };
        Ok(self.cluster.get(home).await?.is_none_or(|live| metadata(&live, "deletionTimestamp").is_some()))
    }

    /// Why a hook of a record is not one that a plan would have let through. A record is a Secret, and who may write
    /// Secrets in the namespace may not write everything that the host may: objects of other namespaces, of the cluster
    /// and of the host are left out. What was rendered has been looked at when the plan was made, and so have the hooks
    /// in the removal of a module.
    async fn disbelieved(&self, hook: &HelmHook) -> Result<Option<&'static str>, ReleaseError> {
        let is_verified = self.operation.verified_hooks.contains(&hook.object)
            && ObjectRef::of(&hook.object).is_ok_and(|named| named == hook.target);
        if is_verified || !matches!(self.plan.action, ReleaseAction::Uninstall | ReleaseAction::Test) {
            return Ok(None);
        }
        let target = &hook.target;
        let scope = match self.cluster.resolve(&target.gvk).await {
            Ok(resource) => resource.scope,
            Err(Error::KindNotServed { .. }) => Scope::Namespaced,
            Err(error) => return Err(error.into()),
        };
        let is_target = ObjectRef::of(&hook.object).is_ok_and(|named| named == *target);
        let is_granted = self.application().is_module() && self.plan.action == ReleaseAction::Uninstall;
        let is_in_reach = match scope {
            Scope::Cluster => is_granted && target.namespace.is_empty(),
            Scope::Namespaced if is_granted => self.application().may_enter(&target.namespace),
            Scope::Namespaced => target.namespace == self.application().namespace(),
        };
        Ok(if !is_in_reach {
            Some("the record names a hook outside the namespace of the application")
        } else if !is_target || belongs_to_host(self.application(), target, &hook.object).is_some() {
            Some("the record names a hook that no package may have")
        } else {
            None
        })
    }
}
