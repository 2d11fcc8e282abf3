//! Applies single objects of a plan.

use std::borrow::Cow;

use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_release::release::conflict::{self, Settled};
use barbless_release::release::is_kept;
use barbless_release::release::spec::is_create_only;
use barbless_release::release::string_data::with_edited_keys_as_data;
use barbless_release::release::{
    DeletePolicy, Directives, HookEvent, Outcome, Phase, ReleaseObject, ResourcePolicy, StepId, changes_nothing,
    check_definition, is_permanent, maintenance, repair, secret_edits, stale, volumes, without_foreign_conversion,
};
use serde_json::{Value, json};

use super::precondition::{only_over, uid};
use super::{Ended, Progress, ReleaseError, Run, with_creator};
use crate::discovery::Resource;
use crate::error::{Error, FieldConflict};
use crate::limits::{CONFLICT_PAUSE, CONFLICT_RETRIES, SIGHT};
use crate::record::helm_managers;
use crate::request::{Target, metadata};

/// Manager of the replicas that an object got when it was created.
pub(super) const INITIAL_MANAGER: &str = "barbless-initial";
/// Applies that taking a field needs: the first, one over a known resource version, and the forced one.
const APPLIES_PER_ATTEMPT: u32 = 3;
/// Responses of 500 in a row that are about the object, if a read of it succeeds after each.
const SERVER_ERRORS_MAX: u32 = 4;

impl crate::Cluster {
    /// Applies an object. The API server reports a failed webhook like a failure of its own, so only other requests tell which it is.
    pub(crate) async fn apply_of_release(
        &self,
        at: &Target<'_>,
        manager: &str,
        force: bool,
        object: &Value,
    ) -> Result<Value, Error> {
        let mut count = 0;
        loop {
            let mut refusal = match self.apply_in(at, None, manager, force, object).await {
                Err(Error::Api(refusal)) if refusal.code == 500 && refusal.reason == Code::InternalError => refusal,
                result => return result,
            };
            count += 1;
            if self.get_in(at).await.is_err() {
                return Err(Error::Api(refusal));
            }
            if count == SERVER_ERRORS_MAX {
                Code::ObjectRejected.as_str().clone_into(&mut refusal.reason);
                return Err(Error::Api(refusal));
            }
            tokio::time::sleep(CONFLICT_PAUSE * count).await;
        }
    }

    /// Gives the replica count of a new object to a manager of its own, so that later applies do not reset it.
    pub(super) async fn hold_initial_replicas(
        &self,
        at: &Target<'_>,
        created: &Value,
        replicas: u32,
    ) -> Result<Value, Error> {
        let target = at.object;
        let mut held = json!({
            "apiVersion": target.gvk.api_version(), "kind": target.gvk.kind,
            "metadata": {"name": target.name}, "spec": {"replicas": replicas},
        });
        if !target.namespace.is_empty() {
            held["metadata"]["namespace"] = target.namespace.as_str().into();
        }
        self.apply_in(at, None, INITIAL_MANAGER, false, &only_over(Some(created), &held)).await
    }
}

impl Run<'_> {
    /// Applies an object of the release, as its annotations say.
    pub(super) async fn apply(&self, step: StepId, object: &ReleaseObject) -> Result<Ended, ReleaseError> {
        let ReleaseObject { target, object, .. } = object;
        let directives = Directives::of(object);
        let policies = &directives.resource_policies;
        if maintenance::only_labels(&self.rules, target) && !policies.contains(&ResourcePolicy::SkipUpdate) {
            return Box::pin(self.label(step, target, object)).await;
        }
        let after_hook;
        let mut before = self.live.get(target);
        // A hook of the same name may have replaced or deleted the object.
        if self.plan.hooks.values().flatten().any(|hook| hook.target == *target) && before.is_some() {
            after_hook = self.cluster.get(target).await?;
            before = after_hook.as_ref();
        }
        let edited = Box::pin(self.with_late_edits(target, object)).await?;
        let object = edited.as_ref().unwrap_or(object);
        let object = &*self.operation.policy.protection.annotated(object, before);
        let object = &*with_creator(self.application(), target, object, before);
        let mut recreated = false;
        match before {
            None if policies.contains(&ResourcePolicy::SkipCreate) => {
                return Ok(Ended::left("its resource policy says that it is not created"));
            }
            Some(_) if policies.contains(&ResourcePolicy::SkipUpdate) => {
                return Ok(Ended::left("its resource policy says that it is not changed"));
            }
            _ if is_permanent(self.application(), target) => return self.define(step, target, object, before).await,
            None if self.is_expected_claim(target) => return Err(ReleaseError::claim_deleted(target.clone())),
            None if is_job(target) => Box::pin(self.await_dropped_jobs(step)).await?,
            // All objects of a kind would go with its definition.
            Some(live)
                if directives.delete_policies.contains(&DeletePolicy::BeforeHookCreation)
                    && !policies.contains(&ResourcePolicy::SkipRecreate)
                    && target.gvk.kind != "CustomResourceDefinition" =>
            {
                self.delete_and_wait(step, target, live).await?;
                before = None;
                recreated = true;
            }
            _ => {}
        }
        let resized;
        if volumes::may_be_resized(self.plan, target, object, before) {
            resized = Box::pin(self.resize_volumes(step, target, object, before)).await?;
            recreated |= uid(before) != uid(resized.as_ref());
            before = resized.as_ref();
        }
        let asked = directives.delete_policies.contains(&DeletePolicy::BeforeCreationIfImmutable)
            || is_replaceable(target, before);
        let may_recreate = asked && !policies.contains(&ResourcePolicy::SkipRecreate);
        let applied = match directives.replicas_on_creation {
            Some(replicas) => self.apply_replicas(step, target, object, before, replicas, may_recreate).await?,
            None => self.bring(step, target, object, before, may_recreate).await?,
        };
        let outcome = if recreated { Outcome::Recreated } else { applied.0 };
        if self.cluster.awaits_first_consumer(&applied.1).await {
            // Without the object, the readiness step has nothing to wait for. A workload that needs the PVC has its own.
            return Ok(Ended::of(outcome));
        }
        Ok(Ended { object: Some(applied.1), ..Ended::of(outcome) })
    }

    fn is_expected_claim(&self, target: &ObjectRef) -> bool {
        self.operation.attempt.is_some_and(|it| it.expected_claims.rendered.contains(target))
    }

    /// A Secret with the passwords that somebody has chosen while the Helm hooks ran.
    async fn with_late_edits(&self, target: &ObjectRef, manifest: &Value) -> Result<Option<Value>, ReleaseError> {
        let keys = self.unchanged_keys.get(target).filter(|_| repair::has_early_hook(self.plan));
        let Some(keys) = keys else { return Ok(None) };
        let live = self.cluster.get(target).await?.or_else(|| self.operation.attempt?.deleted_secret(target));
        Ok(live.and_then(|it| secret_edits::with_late_edits(manifest, keys, &it)))
    }

    /// Gives an object the label of maintenance mode. Its readiness is not waited for, because the user may be about to repair it.
    async fn label(&self, step: StepId, target: &ObjectRef, manifest: &Value) -> Result<Ended, ReleaseError> {
        let Some(live) = self.cluster.get(target).await? else { return Ok(Ended::left(maintenance::STAYS_DELETED)) };
        let Some(object) = maintenance::labelled(target, manifest, &live, &self.options.manager) else {
            return Ok(Ended::of(Outcome::Unchanged));
        };
        let object = self.operation.policy.protection.annotated(&object, Some(&live));
        Ok(Ended::of(self.bring(step, target, &object, Some(&live), false).await?.0))
    }

    /// Applies an object that gets its replicas once. Another manager holds them, so that a later apply, which does not
    /// name them, does not put them back.
    async fn apply_replicas(
        &self,
        step: StepId,
        target: &ObjectRef,
        object: &Value,
        before: Option<&Value>,
        replicas: u32,
        may_recreate: bool,
    ) -> Result<(Outcome, Value), ReleaseError> {
        let mut object = object.clone();
        let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) else {
            return self.bring(step, target, &object, before, may_recreate).await;
        };
        if before.is_some() {
            spec.remove("replicas");
            return self.bring(step, target, &object, before, may_recreate).await;
        }
        spec.insert("replicas".to_owned(), replicas.into());
        let (outcome, created) = self.apply_object(step, target, &object, None, may_recreate).await?;
        let resource = self.served(target).await?;
        let at = Target { resource: &resource, object: target };
        let after = self.cluster.hold_initial_replicas(&at, &created, replicas).await?;
        Ok((outcome, after))
    }

    /// Creates a definition of `crds/` or of a module, or puts it in place of the one that is there if that is safe.
    pub(super) async fn define(
        &self,
        step: StepId,
        target: &ObjectRef,
        object: &Value,
        before: Option<&Value>,
    ) -> Result<Ended, ReleaseError> {
        if let Some(before) = before {
            if is_create_only(object) {
                return Ok(Ended { object: Some(before.clone()), ..Ended::of(Outcome::Unchanged) });
            }
            check_definition(before, object)
                .map_err(|source| ReleaseError::UnsafeDefinition { target: Box::new(target.clone()), source })?;
        }
        let of_module = before.filter(|_| self.application().is_module());
        let reduced = of_module.and_then(|live| without_foreign_conversion(live, object, &self.options.manager));
        let (outcome, after) = self.bring(step, target, reduced.as_ref().unwrap_or(object), before, false).await?;
        Ok(Ended { object: Some(after), ..Ended::of(outcome) })
    }

    /// Brings one object to what is wanted: applies it, unless that would change nothing.
    async fn bring(
        &self,
        step: StepId,
        target: &ObjectRef,
        object: &Value,
        before: Option<&Value>,
        may_recreate: bool,
    ) -> Result<(Outcome, Value), ReleaseError> {
        if let Some(before) = before
            && let Some(live) = self.unchanged(target, object, before).await?
        {
            return Ok((Outcome::Unchanged, live));
        }
        self.apply_object(step, target, object, before, may_recreate).await
    }

    /// The live object if an apply would change nothing about it. What was seen before a hook ran or a while ago is looked
    /// at again.
    async fn unchanged(
        &self,
        target: &ObjectRef,
        object: &Value,
        before: &Value,
    ) -> Result<Option<Value>, ReleaseError> {
        let manager = &self.options.manager;
        if !changes_nothing(object, before, manager) {
            return Ok(None);
        }
        let hooks = HookEvent::of(self.plan.action, Phase::Before).and_then(|event| self.plan.hooks.get(&event));
        if hooks.is_none_or(Vec::is_empty) && self.started.elapsed() < SIGHT {
            return Ok(Some(before.clone()));
        }
        let live = self.cluster.get(target).await?;
        Ok(live.filter(|live| changes_nothing(object, live, manager)))
    }

    /// Applies one object; `before` is what was there, and `may_recreate` says that it may be recreated if it cannot
    /// be changed. Fields of other managers are taken or left as the rules say.
    pub(super) async fn apply_object(
        &self,
        step: StepId,
        target: &ObjectRef,
        object: &Value,
        before: Option<&Value>,
        may_recreate: bool,
    ) -> Result<(Outcome, Value), ReleaseError> {
        let resource = self.served(target).await?;
        let at = Target { resource: &resource, object: target };
        let manager = &self.options.manager;
        let mut lost_races = 0;
        // What is applied: without what is left to others, and only over the state that the decision was made about.
        let body = |object: &Value, live: Option<&Value>| with_edited_keys_as_data(&target.gvk, object, live, manager);
        let mut wanted = body(object, before);
        let mut force = false;
        let mut is_stale = before.is_some_and(|live| {
            // In a take-over, `before` was read while Helm still owned the fields.
            let managers = Vec::from_iter(helm_managers(self.application(), live).chain([manager.as_str()]));
            !stale::secret_keys(&target.gvk, object, live, &managers).is_empty()
                || stale::strategy(&target.gvk, object, live).is_some()
        });
        let outcome = |after: &Value| match before {
            None => Outcome::Created,
            Some(_) if uid(before) != uid(Some(after)) => Outcome::Recreated,
            Some(before) if metadata(before, "resourceVersion") == metadata(after, "resourceVersion") => {
                Outcome::Unchanged
            }
            Some(_) => Outcome::Configured,
        };
        let mut checked = before.map(Cow::Borrowed);
        let mut marked = Cow::Borrowed(object);
        for _ in 0..CONFLICT_RETRIES * APPLIES_PER_ATTEMPT {
            let attempt = async {
                if is_stale {
                    self.remove_stale_fields(&at, object, checked.as_deref()).await?;
                    is_stale = false;
                }
                self.cluster.apply_of_release(&at, manager, force, &only_over(checked.as_deref(), &wanted)).await
            };
            let error = match attempt.await {
                Ok(after) => return Ok((outcome(&after), after)),
                Err(error) => error,
            };
            // A failed precondition can surface as any conflict or validation error. A field conflict needs no read while
            // the UID is known: the apply that settles it has the same precondition.
            let keeps_precondition = checked.is_some() && error.field_conflict(target).is_some();
            if matches!(error.code(), Some(409 | 422)) && !keeps_precondition {
                let live = self.cluster.get_in(&at).await?;
                if uid(live.as_ref()) != uid(checked.as_deref()) {
                    if live.is_none() && self.is_expected_claim(target) {
                        return Err(ReleaseError::claim_deleted(target.clone()));
                    }
                    marked = with_creator(self.application(), target, object, live.as_ref());
                    if let Some(live) = &live {
                        if is_create_only(object) {
                            return Ok((Outcome::Unchanged, live.clone()));
                        }
                        self.check_again(target, object, live)?;
                        let skips = Directives::of(object).resource_policies.contains(&ResourcePolicy::SkipUpdate);
                        if skips || changes_nothing(&marked, live, manager) {
                            return Ok((outcome(live), live.clone()));
                        }
                    }
                    (wanted, force) = (body(&marked, live.as_ref()), false);
                    checked = live.map(Cow::Owned);
                    continue;
                }
            }
            if error.is_lost_race() {
                tokio::time::sleep(CONFLICT_PAUSE * 2_u32.pow(lost_races)).await;
                lost_races += 1;
                if lost_races == CONFLICT_RETRIES {
                    break;
                }
                // The state is another; what is taken of it is decided again.
                (wanted, force) = (body(&marked, checked.as_deref()), false);
            } else if let Some(conflict) = error.field_conflict(target) {
                (wanted, force) = self.settle(&at, &conflict, &wanted).await?;
            } else if let (Some(live), true) = (checked.as_deref(), is_immutable(&error)) {
                if !may_recreate {
                    return Err(ReleaseError::Immutable { target: Box::new(target.clone()), source: error });
                }
                self.delete_and_wait(step, target, live).await?;
                (checked, wanted, force) = (None, Value::clone(&marked), false);
            } else {
                return Err(error.into());
            }
        }
        Err(Error::Contended { action: "apply", object: target.to_string(), attempts: CONFLICT_RETRIES }.into())
    }

    /// Prepares the live object so that an apply of `wanted` leaves no [`stale`] field.
    async fn remove_stale_fields(&self, at: &Target<'_>, wanted: &Value, checked: Option<&Value>) -> Result<(), Error> {
        let manager = &self.options.manager;
        if let Some(live) = self.cluster.get_in(at).await?
            && uid(Some(&live)) == uid(checked)
            && let Some(patch) = stale::cleanup_patch(&at.object.gvk, wanted, &live, manager)
        {
            self.cluster.merge_in(at, manager, &patch).await?;
        }
        Ok(())
    }

    /// Settles a conflict: what to apply next, and whether by force. Fields are taken only of the state in which they
    /// were found in conflict: nothing else of somebody is taken with them.
    async fn settle(
        &self,
        at: &Target<'_>,
        conflict: &FieldConflict,
        wanted: &Value,
    ) -> Result<(Value, bool), ReleaseError> {
        let target = at.object;
        let fields: Vec<&str> = conflict.fields.iter().map(|it| it.field.as_str()).collect();
        let rules = [self.rules.clone(), conflict.release_rules(self.application())].concat();
        match conflict::settle(target, wanted, &fields, &rules) {
            Settled::Open(open) => {
                let fields = open.into_iter().filter_map(|index| conflict.fields.get(index).cloned()).collect();
                let conflicts = vec![FieldConflict { object: target.clone(), fields }];
                Err(ReleaseError::FieldConflict { conflicts })
            }
            Settled::Retry { mut object, force } => {
                let seen = metadata(wanted, "resourceVersion").is_some();
                if force && !seen {
                    // First the same again, over a known state: its conflicts are those that are taken.
                    let version = self.cluster.get_in(at).await?;
                    let version = version.as_ref().and_then(|live| metadata(live, "resourceVersion"));
                    let mut again = wanted.clone();
                    if let (Some(version), Some(metadata)) =
                        (version, again.get_mut("metadata").and_then(Value::as_object_mut))
                    {
                        metadata.insert("resourceVersion".to_owned(), version.into());
                    }
                    return Ok((again, false));
                }
                if !force && let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
                    metadata.remove("resourceVersion");
                }
                let fields = conflict.fields.clone();
                self.tell(Progress::Settled { target: target.clone(), fields, taken: force });
                Ok((object, force))
            }
        }
    }

    /// What the cluster serves for an object whose definition may have been established a moment ago.
    pub(super) async fn served(&self, target: &ObjectRef) -> Result<Resource, ReleaseError> {
        Ok(self.cluster.resolve_new(&target.gvk).await?)
    }
}

/// Whether an object with a changed immutable field is recreated without an annotation that asks for it. The new form of a Job
/// has to run. What a Helm hook has left is recreated like that hook.
pub(crate) fn is_replaceable(target: &ObjectRef, live: Option<&Value>) -> bool {
    let is_of_hook = live.is_some_and(|it| it["metadata"]["annotations"]["helm.sh/hook"].is_string() && !is_kept(it));
    is_job(target) || (is_of_hook && (target.gvk.is_core("Secret") || target.gvk.is_core("ConfigMap")))
}

pub(crate) fn is_job(target: &ObjectRef) -> bool {
    target.gvk.kind == "Job" && target.gvk.group == "batch"
}

/// Whether the API server refused to change fields that never change. It has no reason of its own for that.
pub(crate) fn is_immutable(error: &Error) -> bool {
    let Error::Api(refused) = error else { return false };
    let fixed = |text: &str| text.contains("immutable") || text.contains("updates to ");
    refused.code == 422
        && (refused.causes.iter().any(|cause| fixed(&cause.message))
            || refused.causes.is_empty() && fixed(&refused.message))
}
