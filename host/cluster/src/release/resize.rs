//! Grows the PVCs of a StatefulSet and replaces it while its Pods stay, as the first part of its apply.
//!
//! Every write is tried as a dry run before the first one is made. Then the PVCs grow, a Secret stores the [`ReplacedSet`], the
//! StatefulSet is deleted and created, and the Secret is removed. The next apply continues after any of these writes.

use std::time::Duration;

use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::patch_collector::Propagation;
use barbless_release::release::conflict::{self, Rule, Settled};
use barbless_release::release::forecast::{Foreseen, PlannedChange, Role};
use barbless_release::release::volumes::{self, ReplacedSet};
use barbless_release::release::{Directives, Plan, ReleaseObject, StepId, claims, stale};
use serde_json::{Value, json};

use super::apply::INITIAL_MANAGER;
use super::precondition::{only_over, uid};
use super::{Change, Progress, ReleaseError, Run, is_immutable};
use crate::application::MANAGER;
use crate::limits::CONFLICT_RETRIES;
use crate::record::helm_managers;
use crate::request::{Target, annotation, metadata};
use crate::{Cluster, Error, harmless};

/// The annotation of the Secret that has the [`ReplacedSet`], as JSON.
const REPLACED_SET: &str = "packages.deckhouse.io/replaced-stateful-set";
/// Time between two reads of a StatefulSet whose Pods are being released.
const ORPHAN_POLL: Duration = Duration::from_millis(200);
const NOT_OF_THE_SET: &str = "it does not grow, because it does not belong to the StatefulSet";

/// The writes before the apply of one StatefulSet. The API server has accepted each as a dry run.
#[derive(Default)]
struct Resize {
    growing: Vec<GrowingClaim>,
    /// The PVCs of others that have the name of a claim template.
    skipped: Vec<ObjectRef>,
    replaces: bool,
}

struct GrowingClaim {
    target: ObjectRef,
    before: Value,
    after: Value,
}

pub(super) fn core_kind(kind: &str) -> Gvk {
    Gvk { group: String::new(), version: "v1".to_owned(), kind: kind.to_owned() }
}

fn state_secret(application: &ApplicationId, set: &ObjectRef) -> ObjectRef {
    ObjectRef {
        gvk: core_kind("Secret"),
        namespace: application.namespace().to_owned(),
        name: volumes::state_secret_name(application, set),
    }
}

fn failed(target: &ObjectRef, why: String) -> ReleaseError {
    ReleaseError::ObjectFailed { target: Box::new(target.clone()), why }
}

fn growth_patch(size: &Value) -> Value {
    json!({"spec": {"resources": {"requests": {"storage": size}}}})
}

fn why_replaced(application: &ApplicationId, live: &Value) -> String {
    let own = Vec::from_iter(helm_managers(application, live).chain([MANAGER]));
    let effect = match volumes::other_template_managers(live, &own).join(" and ").as_str() {
        "" => "its Pods and PVCs stay".to_owned(),
        others => format!("its Pods restart without the fields of {others}, its PVCs stay"),
    };
    format!("the size of a claim template changes; {effect}, and no PVC shrinks")
}

/// Fails if a plan asks for smaller volumes than a live StatefulSet has.
pub(super) fn needs_replacement(
    plan: &Plan,
    target: &ObjectRef,
    wanted: &Value,
    live: Option<&Value>,
) -> Result<bool, ReleaseError> {
    let Some(live) = live.filter(|_| volumes::is_stateful_set(&target.gvk)) else { return Ok(false) };
    volumes::needs_replacement(plan.action, wanted, live).map_err(|error| failed(target, error.to_string()))
}

impl Cluster {
    /// Reads and tries what the apply of a StatefulSet has to do first. Nothing is written.
    async fn prepare_resize(
        &self,
        plan: &Plan,
        target: &ObjectRef,
        wanted: &Value,
        live: Option<&Value>,
        rules: &[Rule],
    ) -> Result<Resize, ReleaseError> {
        let mut resize = Resize { replaces: needs_replacement(plan, target, wanted, live)?, ..Resize::default() };
        let dry_run = Self::new(harmless(self.client().clone()));
        if let Some(live) = live.filter(|_| resize.replaces) {
            let at = Target { resource: &self.resolve(&target.gvk).await?, object: target };
            self.try_other_changes(&plan.application, &at, wanted, live, rules).await?;
            // The API server authorizes, validates and admits a creation before it finds that the name is taken.
            match dry_run.create_in(&at, MANAGER, wanted).await {
                Err(error) if !error.is_already_exists() => return Err(error.into()),
                _ => {}
            }
        }
        if !volumes::asks_for_resize(wanted) {
            return Ok(resize);
        }
        let resource = self.resolve(&core_kind("PersistentVolumeClaim")).await?;
        let mut smaller = self.list_in(&resource, Some(&target.namespace), "", false).await?;
        smaller.retain(|it| volumes::larger_size(wanted, it).is_some());
        if smaller.is_empty() {
            return Ok(resize);
        }
        let neighbours = self.stateful_sets(&target.namespace).await?;
        for before in smaller {
            let Ok(claim) = ObjectRef::of(&before) else { continue };
            // A PVC that the release renders has the size of its own manifest.
            let is_rendered = plan.objects().any(|it| it.target == claim);
            let Some(size) = volumes::larger_size(wanted, &before).filter(|_| !is_rendered) else { continue };
            if !claims::belongs_to_set(&plan.application, live.unwrap_or(wanted), &neighbours, &before) {
                resize.skipped.push(claim);
                continue;
            }
            let at = Target { resource: &resource, object: &claim };
            let after = match dry_run.merge_in(&at, MANAGER, &growth_patch(size)).await {
                Err(error) if matches!(error.code(), Some(403 | 422)) => {
                    let remedy = "it has to be bound, and its StorageClass needs allowVolumeExpansion";
                    return Err(failed(&claim, format!("it cannot grow ({remedy}): {}", error.chain())));
                }
                after => after?,
            };
            resize.growing.push(GrowingClaim { target: claim, before, after });
        }
        Ok(resize)
    }

    /// A replacement must not let a change pass that an apply would refuse, such as another selector or a field conflict.
    async fn try_other_changes(
        &self,
        application: &ApplicationId,
        at: &Target<'_>,
        wanted: &Value,
        live: &Value,
        rules: &[Rule],
    ) -> Result<(), ReleaseError> {
        let mut object = only_over(Some(live), &volumes::with_live_sizes(wanted, live));
        if let Some(field) = stale::strategy(&at.object.gvk, wanted, live) {
            object["spec"][field] = json!({"type": "RollingUpdate"});
        }
        if Directives::of(wanted).replicas_on_creation.is_some()
            && let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut)
        {
            spec.remove("replicas");
        }
        let mut tried = self.dry_apply_in(at, MANAGER, false, &object).await;
        if let Some(mut conflict) = tried.as_ref().err().and_then(|it| it.field_conflict(at.object)) {
            conflict.fields.retain(|it| !helm_managers(application, live).any(|manager| manager == it.manager));
            let fields = Vec::from_iter(conflict.fields.iter().map(|it| it.field.as_str()));
            match conflict::settle(at.object, &object, &fields, rules) {
                Settled::Retry { object, .. } => tried = self.dry_apply_in(at, MANAGER, true, &object).await,
                Settled::Open(open) => {
                    conflict.fields = open.into_iter().filter_map(|it| conflict.fields.get(it).cloned()).collect();
                    return Err(ReleaseError::FieldConflict { conflicts: vec![conflict] });
                }
            }
        }
        match tried {
            Ok(_) => Ok(()),
            Err(source) if is_immutable(&source) => {
                Err(ReleaseError::Immutable { target: Box::new(at.object.clone()), source })
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Corrects the forecast of each StatefulSet that is resized, and adds its PVCs before it.
    pub(crate) async fn foresee_resizes(
        &self,
        plan: &Plan,
        rules: &[Rule],
        forecast: Vec<Foreseen>,
    ) -> Result<Vec<Foreseen>, Error> {
        let mut result = Vec::with_capacity(forecast.len());
        for mut seen in forecast {
            // The forecast of somebody else's object is a refusal without its live state.
            let is_own = seen.before.is_some() || !matches!(seen.outlook, PlannedChange::Refused { .. });
            let is_set = is_own && seen.role == Role::Object && volumes::is_stateful_set(&seen.target.gvk);
            let manifest = if is_set { plan.objects.iter().find(|it| it.target == seen.target) } else { None };
            if let Some(ReleaseObject { target, object, source }) = manifest {
                let claim = |target, outlook| Foreseen {
                    target,
                    role: Role::Object,
                    source: source.clone(),
                    before: None,
                    after: None,
                    outlook,
                    fields: Vec::new(),
                };
                match self.prepare_resize(plan, target, object, seen.before.as_ref(), rules).await {
                    Ok(Resize { growing, skipped, replaces }) => {
                        result.extend(growing.into_iter().map(|it| Foreseen {
                            before: Some(it.before),
                            after: Some(it.after),
                            ..claim(it.target, PlannedChange::Applied)
                        }));
                        let left = PlannedChange::Left(NOT_OF_THE_SET.to_owned());
                        result.extend(skipped.into_iter().map(|it| claim(it, left.clone())));
                        if replaces {
                            let live = seen.before.as_ref().unwrap_or(&Value::Null);
                            seen.outlook = PlannedChange::Recreated(why_replaced(&plan.application, live));
                        }
                    }
                    Err(ReleaseError::Request(error @ Error::Unreachable { .. })) => return Err(error),
                    Err(ReleaseError::FieldConflict { .. }) if seen.outlook == PlannedChange::Conflict => {}
                    Err(error) => {
                        let reason = error.reason().to_owned();
                        seen.outlook = PlannedChange::Refused { reason, message: error.chain() };
                    }
                }
            }
            result.push(seen);
        }
        Ok(result)
    }

    /// The state of a replacement that has not finished.
    pub(crate) async fn replaced_set(
        &self,
        application: &ApplicationId,
        set: &ObjectRef,
    ) -> Result<Option<ReplacedSet>, Error> {
        let target = state_secret(application, set);
        let Some(secret) = self.get(&target).await? else { return Ok(None) };
        serde_json::from_str(annotation(&secret, REPLACED_SET).unwrap_or_default()).map(Some).map_err(|_| {
            let why = format!("its annotation {REPLACED_SET} is invalid; delete it, and check the replicas of {set}");
            Error::Malformed { object: target.to_string(), why }
        })
    }

    async fn store_replaced_set(
        &self,
        application: &ApplicationId,
        set: &ObjectRef,
        replaced: &ReplacedSet,
    ) -> Result<(), Error> {
        let target = state_secret(application, set);
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {
            "name": target.name, "namespace": target.namespace,
            "annotations": {REPLACED_SET: json!(replaced).to_string()},
        }});
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        self.apply_in(&at, None, MANAGER, true, &secret).await.map(drop)
    }

    async fn forget_replaced_set(&self, application: &ApplicationId, set: &ObjectRef) -> Result<(), Error> {
        let target = state_secret(application, set);
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: &target };
        self.delete_in(&at, Propagation::Background, None).await.map(drop)
    }

    /// Grows a PVC, unless somebody else has made it large enough by now.
    async fn grow_claim(&self, set: &Value, claim: GrowingClaim) -> Result<(), Error> {
        let at = Target { resource: &self.resolve(&claim.target.gvk).await?, object: &claim.target };
        let mut live = claim.before;
        for _ in 0..CONFLICT_RETRIES {
            let Some(mut patch) = volumes::larger_size(set, &live).map(growth_patch) else { return Ok(()) };
            patch["metadata"] = json!({"resourceVersion": live["metadata"]["resourceVersion"]});
            match self.merge_in(&at, MANAGER, &patch).await {
                Err(error) if error.is_lost_race() => match self.get_in(&at).await? {
                    Some(now) if uid(Some(&now)) == uid(Some(&live)) => live = now,
                    _ => return Err(error),
                },
                grown => return grown.map(drop),
            }
        }
        Err(Error::Contended { action: "patch", object: claim.target.to_string(), attempts: CONFLICT_RETRIES })
    }
}

impl Run<'_> {
    /// Does what a StatefulSet needs before `wanted` can be applied. Returns the live object afterwards.
    pub(super) async fn resize_volumes(
        &self,
        step: StepId,
        target: &ObjectRef,
        wanted: &Value,
        before: Option<&Value>,
    ) -> Result<Option<Value>, ReleaseError> {
        let mut replaced = self.cluster.replaced_set(self.application(), target).await?;
        let mut live = before.cloned();
        if let Some(replaced) = &replaced
            && before
                .is_some_and(|it| uid(Some(it)) == Some(&replaced.uid) && metadata(it, "deletionTimestamp").is_some())
        {
            self.wait_until_orphaned(target, &replaced.uid).await?;
            live = None;
        }
        let resize = self.cluster.prepare_resize(self.plan, target, wanted, live.as_ref(), &self.rules).await?;
        for target in resize.skipped {
            self.tell(Progress::Left { target, why: NOT_OF_THE_SET.to_owned() });
        }
        for claim in resize.growing {
            let target = claim.target.clone();
            self.cluster.grow_claim(wanted, claim).await?;
            self.tell(Progress::Applied { target, change: Change::Configured });
        }
        if let Some(old) = live.take_if(|_| resize.replaces) {
            replaced = Some(self.delete_without_pods(target, &old).await?);
        }
        if let Some(replaced) = replaced.as_ref().filter(|_| live.is_none()) {
            let successor = replaced.successor(target, wanted, &self.rules);
            live = Some(Box::pin(self.apply_object(step, target, &successor, None, false)).await?.1);
        }
        if let Some(held) = live.as_ref().and_then(volumes::kept_fields) {
            let at = Target { resource: &self.served(target).await?, object: target };
            match self.cluster.apply_in(&at, None, INITIAL_MANAGER, false, &only_over(live.as_ref(), &held)).await {
                // An autoscaler has taken them already.
                Err(error) if error.field_conflict(target).is_some() => {}
                applied => live = Some(applied?),
            }
        }
        if replaced.is_some() {
            self.cluster.forget_replaced_set(self.application(), target).await?;
        }
        Ok(live)
    }

    /// Ends an interrupted replacement of a StatefulSet that the release has deleted. Its Pods have no owner to go with.
    pub(super) async fn abandon_resize(&self, set: &ObjectRef, propagation: Propagation) -> Result<(), Error> {
        let Some(replaced) = self.cluster.replaced_set(self.application(), set).await? else { return Ok(()) };
        if propagation != Propagation::Orphan {
            let resource = self.cluster.resolve(&core_kind("Pod")).await?;
            let pods = self.cluster.list_in(&resource, Some(&set.namespace), volumes::POD_NAME_LABEL, false).await?;
            for pod in pods.iter().filter(|it| replaced.has_left(set, it)) {
                let Ok(target) = ObjectRef::of(pod) else { continue };
                let at = Target { resource: &resource, object: &target };
                self.cluster.delete_in(&at, Propagation::Background, metadata(pod, "uid")).await?;
                self.tell(Progress::Deleting { target });
            }
        }
        self.cluster.forget_replaced_set(self.application(), set).await
    }

    async fn delete_without_pods(&self, target: &ObjectRef, checked: &Value) -> Result<ReplacedSet, ReleaseError> {
        let at = Target { resource: &self.served(target).await?, object: target };
        Box::pin(self.protect_claims_of(target)).await?;
        // It may have been scaled since the operation began.
        let live = self.cluster.get_in(&at).await?.filter(|it| uid(Some(it)) == uid(Some(checked)));
        let live = live.ok_or_else(|| failed(target, "it was deleted concurrently".to_owned()))?;
        if self.options.cancel.is_cancelled() {
            return Err(ReleaseError::Cancelled);
        }
        let replaced = ReplacedSet::of(&live, &self.options.manager);
        self.cluster.store_replaced_set(self.application(), target, &replaced).await?;
        self.cluster.delete_in(&at, Propagation::Orphan, Some(&replaced.uid)).await?;
        self.wait_until_orphaned(target, &replaced.uid).await?;
        Ok(replaced)
    }

    /// Polls, because the executor's watches end at once when the operation is cancelled. This step has to go on while the
    /// executor drains, or the Pods would be left without a controller. The deadline of the operation bounds it.
    async fn wait_until_orphaned(&self, target: &ObjectRef, deleted: &str) -> Result<(), Error> {
        while uid(self.cluster.get(target).await?.as_ref()) == Some(deleted) {
            tokio::time::sleep(ORPHAN_POLL).await;
        }
        Ok(())
    }
}
