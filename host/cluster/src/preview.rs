//! What would become of objects: asked of the API server with dry runs, and written nowhere.
//!
//! [`harmless`] makes of a client one through which nothing can be written: every request that is not a reading one says
//! `dryRun=All`, whatever code sends it. All that is foreseen here goes through such a client, and so may everything else
//! that must not change a cluster.

use std::collections::{BTreeMap, BTreeSet};

use barbless_package::identity::Gvk;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::patch_collector::OperationResult;
use barbless_package::reason::Code;
use barbless_release::release::changes_nothing;
use barbless_release::release::conflict::{self, Rule, Settled, Settlement, settle};
use barbless_release::release::forecast::{Foreseen, PlannedChange, Role, SettledField};
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::rejection::{self, Cause, Rejection};
use barbless_release::release::spec::is_create_only;
use barbless_release::release::string_data::with_edited_keys_as_data;
use barbless_release::release::volumes::is_stateful_set;
use barbless_release::release::{
    DeletePolicy, Directives, HelmHook, HookEvent, Plan, ReleaseObject, ResourcePolicy, check_definition, defined_by,
    is_kept, is_permanent, maintenance, stale, without_foreign_conversion,
};
use futures::future::BoxFuture;
use futures::lock::Mutex;
use futures::{FutureExt as _, StreamExt as _, TryStreamExt as _};

use serde_json::{Value, json};

use crate::error::{ApiError, Error};
use crate::limits::PARALLEL;
use crate::live_objects::LiveMemory;
use crate::record::{HookIdentity, hook_identity};
use crate::release::{
    claimed_by, foreign_owner, is_immutable, is_job, is_replaceable, is_updated_in_place, must_be_ours, other_release,
    owner_before_deletion, owner_by_label, with_creator,
};
use crate::request::Target;
use crate::{ApplyPolicy, Cluster, ReleaseStore, helm_marks, renamed};

mod client;

pub use client::harmless;

/// Field manager of what a release applies.
const MANAGER: &str = "barbless";
/// Rounds of settling conflicts: fields that are taken or left may uncover others.
const SETTLE_ROUNDS: usize = 3;

/// What an operation of a hook would do.
#[derive(Debug, Clone, PartialEq)]
pub struct ForeseenOperation {
    /// How it would end.
    pub result: OperationResult,
    /// The object before it.
    pub before: Option<Value>,
    /// The object after it; none if it is deleted.
    pub after: Option<Value>,
}

type Work<'a> = BoxFuture<'a, Result<Foreseen, Error>>;

impl Cluster {
    /// What carrying out a plan would do to each object, in the order of the plan: definitions, hooks, objects, what
    /// goes, what stays. `rules` are those of the operator for fields of other managers. With `take_over`, what hooks of
    /// Helm's release of the same name left is ours, and so is the release of a renamed Application.
    ///
    /// # Assumptions
    /// The client of this cluster is [`harmless`].
    ///
    /// # Errors
    /// If the API server does not answer. What it refuses is part of the answer.
    pub async fn foresee_release(
        &self,
        plan: &Plan,
        rules: &[Rule],
        take_over: bool,
        policy: &ApplyPolicy,
    ) -> Result<Vec<Foreseen>, Error> {
        let records = ReleaseStore::new(self, None, policy.record_source.as_deref());
        let definitions = plan.definitions.iter().map(|it| &it.object);
        let defined = defined_by(plan.objects().map(|it| &it.object).chain(definitions));
        let identity =
            |it: &ObjectRef| (it.gvk.group.clone(), it.gvk.kind.clone(), it.namespace.clone(), it.name.clone());
        let managed: BTreeSet<_> = plan.previous.iter().map(identity).collect();
        let rules: Vec<Rule> = rules.iter().cloned().chain(conflict::own_rules(&plan.objects)).collect();
        let (hooks_of_helm, mut managers_of_helm) = match take_over {
            true => (records.hooks_of_helm(&plan.application).await?, self.managers_of_helm(plan).await?),
            false => (BTreeSet::new(), BTreeSet::new()),
        };
        let application = &plan.application;
        let former = if take_over { Box::pin(records.former_applications(application)).await? } else { Vec::new() };
        // An earlier rename has patched the marks, and this one patches them again before the apply.
        managers_of_helm.extend((!former.is_empty()).then(|| MANAGER.to_owned()));
        let targets = Vec::from_iter(plan.objects.iter().map(|it| &it.target));
        // A kind that is not served is reported for each of its objects.
        let kinds = targets.iter().map(|it| (it.gvk.group.clone(), it.gvk.kind.clone())).collect();
        let is_managed = |it: &ObjectRef| managed.contains(&identity(it));
        let memory = LiveMemory::default();
        let mut found =
            Box::pin(self.live_objects(application, targets.clone().into_iter(), &is_managed, &kinds, &memory)).await?;
        let known = Mutex::new(targets.into_iter().map(|it| (it.clone(), found.remove(it))).collect());
        let look = Look {
            known,
            cluster: self,
            policy,
            application,
            former,
            defined,
            rules,
            hooks_of_helm,
            managers_of_helm,
            take_over,
            rejections: Mutex::default(),
        };
        let look = &look;

        let mut hooks: BTreeMap<&ObjectRef, (&HelmHook, Vec<HookEvent>)> = BTreeMap::new();
        let mut order = Vec::new();
        for (event, hook) in plan.running_hooks() {
            let entry = hooks.entry(&hook.target).or_insert_with(|| {
                order.push(&hook.target);
                (hook, Vec::new())
            });
            entry.1.push(event);
        }
        let definitions = plan.definitions.iter().map(|it| look.object(it, Role::Definition, false).boxed());
        let hooks = order
            .into_iter()
            .filter_map(|target| hooks.remove(target))
            .map(|(hook, events)| look.hook(hook, events).boxed());
        let objects = plan.objects.iter().map(|it| {
            let managed = managed.contains(&identity(&it.target));
            look.object(it, Role::Object, managed).boxed()
        });
        let prune = plan.prune.iter().map(|target| look.dropped(target, &plan.marked).boxed());
        let kept = plan.kept.iter().map(|target| look.kept(target, plan.why_kept(target)).boxed());
        // Collected before they are polled: the compiler cannot prove that a stream of borrowing closures is `Send`.
        let work: Vec<Work<'_>> = definitions.chain(hooks).chain(objects).chain(prune).chain(kept).collect();
        let foreseen = futures::stream::iter(work).buffered(PARALLEL);
        let forecast = foreseen.map_ok(|seen| without_foreign_recreation(application, seen)).try_collect().await?;
        let mut forecast = Box::pin(self.foresee_resizes(plan, &look.rules, forecast)).await?;
        let rejections = look.rejections.lock().await;
        // In the order of the steps, because an untried object can be the reason for the next.
        for rejection in plan.steps.iter().filter_map(|step| rejections.get(plan.target_of(step)?)) {
            rejection.reconsider(plan, &mut forecast);
        }
        Ok(forecast)
    }
}

/// What is needed to foresee one object.
struct Look<'a> {
    cluster: &'a Cluster,
    policy: &'a ApplyPolicy,
    application: &'a ApplicationId,
    /// The Applications whose objects become ours first.
    former: Vec<ApplicationId>,
    /// Kinds that the release defines.
    defined: BTreeSet<(String, String)>,
    rules: Vec<Rule>,
    /// Objects of hooks that become ours.
    hooks_of_helm: BTreeSet<HookIdentity>,
    /// The fields of these managers become ours before the apply.
    managers_of_helm: BTreeSet<String>,
    /// Objects with Helm's marks become ours.
    take_over: bool,
    rejections: Mutex<BTreeMap<ObjectRef, Rejection>>,
    /// The live objects that were read in advance.
    known: Mutex<BTreeMap<ObjectRef, Option<Value>>>,
}

/// The live object, or why it cannot be looked at.
enum Live {
    Found(crate::Resource, Value),
    Absent(crate::Resource),
    NotServed,
}

impl Look<'_> {
    async fn live(&self, target: &ObjectRef) -> Result<Live, Error> {
        let resource = match self.cluster.resolve(&target.gvk).await {
            Ok(resource) => resource,
            Err(Error::KindNotServed { .. }) => return Ok(Live::NotServed),
            Err(error) => return Err(error),
        };
        let known = self.known.lock().await.remove(target);
        let found = match known {
            Some(found) => found,
            None => self.cluster.get_in(&Target { resource: &resource, object: target }).await?,
        };
        Ok(match found {
            Some(object) => Live::Found(resource, object),
            None => Live::Absent(resource),
        })
    }

    async fn object(&self, object: &ReleaseObject, role: Role, managed: bool) -> Result<Foreseen, Error> {
        let ReleaseObject { target, object, source } = object;
        let mut seen = Foreseen {
            target: target.clone(),
            role,
            source: source.clone(),
            before: None,
            after: Some(object.clone()),
            outlook: PlannedChange::Created,
            fields: Vec::new(),
        };
        let (resource, live) = match self.live(target).await? {
            Live::Found(resource, live) => (resource, Some(live)),
            Live::Absent(resource) => (resource, None),
            Live::NotServed if self.is_defined(target) || matches!(seen.role, Role::Hook(_)) => {
                return Ok(Foreseen { outlook: unserved_kind(), ..seen });
            }
            Live::NotServed => {
                seen.outlook = refused(&Error::KindNotServed { gvk: target.gvk.clone() });
                return Ok(seen);
            }
        };
        if live.is_some() && is_create_only(object) {
            let outlook = PlannedChange::Left("it exists, and is only created".to_owned());
            return Ok(Foreseen { outlook, ..seen });
        }
        let as_renamed = live.clone().map(|it| renamed(&self.former, self.application, target, it));
        if let Some(live) = &as_renamed {
            let owned = seen.role != Role::Definition && must_be_ours(target, object);
            let is_taken = self.take_over && helm_marks(live).is_some_and(|marks| marks.are_of(self.application));
            let takes_back = self.take_over && seen.role == Role::Object;
            let owner = match owned {
                true if seen.role == Role::Object && self.imports(target, live) => None,
                true if takes_back => owner_by_label(self.application, target, live, managed || is_taken),
                true => foreign_owner(self.application, target, live, managed || is_taken),
                false => claimed_by(self.application, target, live),
            };
            if let Some(owner) = owner {
                seen.outlook = not_ours(target, &owner);
                return Ok(seen);
            }
        }
        let is_definition = seen.role == Role::Definition || is_permanent(self.application, target);
        if let Some(live) = live {
            if is_definition && let Err(error) = check_definition(&live, object) {
                let message = format!("{target} is not upgraded: {error}");
                seen.outlook = PlannedChange::Refused { reason: Code::UnsafeDefinition.as_str().to_owned(), message };
                return Ok(seen);
            }
            seen.before = Some(live);
        }
        let of_module = seen.before.as_ref().filter(|_| is_definition && self.application.is_module());
        let reduced = of_module.and_then(|live| without_foreign_conversion(live, object, MANAGER));
        let labelled;
        let mut object = reduced.as_ref().unwrap_or(object);
        if seen.role == Role::Object && maintenance::only_labels(&self.rules, target) {
            let Some(live) = &seen.before else {
                return Ok(Foreseen { outlook: PlannedChange::Left(maintenance::STAYS_DELETED.to_owned()), ..seen });
            };
            let is_updated = !Directives::of(object).resource_policies.contains(&ResourcePolicy::SkipUpdate);
            labelled = maintenance::labelled(target, object, live, MANAGER).filter(|_| is_updated);
            let Some(labelled) = &labelled else {
                return Ok(Foreseen { outlook: PlannedChange::Applied, after: seen.before.clone(), ..seen });
            };
            object = labelled;
        } else if seen.role == Role::Object
            && let Some(outlook) = by_policy(target, object, seen.before.is_some())
        {
            seen.outlook = outlook;
            return Ok(seen);
        }
        let protection = if seen.role == Role::Object { &self.policy.protection } else { &PruneProtection::Off };
        let object = &*protection.annotated(object, seen.before.as_ref());
        seen.after = Some(object.clone());
        let mut object = with_creator(self.application, target, object, as_renamed.as_ref()).into_owned();
        if let Some(replicas) = Directives::of(&object).replicas_on_creation
            && let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut)
        {
            // They are set once; later applies do not name them.
            match seen.before {
                Some(_) => spec.remove("replicas"),
                None => spec.insert("replicas".to_owned(), replicas.into()),
            };
            seen.after = Some(object.clone());
        }
        // The executor sends no request for it, so no admission check can refuse it.
        if seen.before.as_ref().is_some_and(|live| changes_nothing(&object, live, MANAGER)) {
            return Ok(Foreseen { outlook: PlannedChange::Applied, after: seen.before.clone(), ..seen });
        }
        self.apply_without_stale_fields(&Target { resource: &resource, object: target }, object, seen).await
    }

    /// A dry run cannot follow the patch that removes [`stale`] fields, so its effect is added to the result.
    async fn apply_without_stale_fields(
        &self,
        at: &Target<'_>,
        mut object: Value,
        seen: Foreseen,
    ) -> Result<Foreseen, Error> {
        let gvk = &at.object.gvk;
        let strategy = seen.before.as_ref().and_then(|live| stale::strategy(gvk, &object, live));
        let strategy = strategy
            .map(|field| (field, std::mem::replace(&mut object["spec"][field], json!({"type": "RollingUpdate"}))));
        let mut seen = self.apply(at, &object, seen).await?;
        if let (Some(live), Some(after), PlannedChange::Applied) = (&seen.before, &mut seen.after, &seen.outlook) {
            if let Some((field, wanted)) = strategy {
                after["spec"][field] = wanted;
            }
            let managers = Vec::from_iter(self.managers_of_helm.iter().map(String::as_str).chain([MANAGER]));
            if let Some(Value::Object(data)) = after.get_mut("data") {
                for key in stale::secret_keys(gvk, &object, live, &managers) {
                    data.remove(key);
                }
            }
        }
        Ok(seen)
    }

    /// Tries the apply, and settles what other managers have.
    async fn apply(&self, at: &Target<'_>, object: &Value, mut seen: Foreseen) -> Result<Foreseen, Error> {
        let is_imported = seen.before.as_ref().is_some_and(|live| self.imports(at.object, live));
        let imported = Vec::from_iter(is_imported.then(|| conflict::take_object(at.object)));
        let mut object = with_edited_keys_as_data(&at.object.gvk, object, seen.before.as_ref(), MANAGER);
        let mut force = false;
        for _ in 0..SETTLE_ROUNDS {
            let error = match self.cluster.apply_of_release(at, MANAGER, force, &object).await {
                Ok(after) => {
                    seen.outlook = if seen.before.is_some() { PlannedChange::Applied } else { PlannedChange::Created };
                    // What is made is shown as it was written; what is changed, as the API server will have it.
                    if seen.before.is_some() {
                        seen.after = Some(after);
                    }
                    return Ok(seen);
                }
                Err(error) => error,
            };
            let Some(mut conflict) = error.field_conflict(at.object) else {
                return Box::pin(self.judge(at, error, seen)).await;
            };
            conflict.fields.retain(|it| !self.managers_of_helm.contains(&it.manager));
            if conflict.fields.is_empty() {
                force = true;
                continue;
            }
            let fields: Vec<&str> = conflict.fields.iter().map(|it| it.field.as_str()).collect();
            let rules = [self.rules.clone(), imported.clone(), conflict.release_rules(self.application)].concat();
            let settled = settle(at.object, &object, &fields, &rules);
            let open: BTreeSet<usize> = match &settled {
                Settled::Open(open) => open.iter().copied().collect(),
                Settled::Retry { .. } => BTreeSet::new(),
            };
            for (index, field) in conflict.fields.iter().enumerate() {
                let settlement = match &settled {
                    _ if open.contains(&index) => None,
                    _ => settlement(at.object, &object, &field.field, &rules),
                };
                let field = SettledField { field: field.field.clone(), manager: field.manager.clone(), settlement };
                if !seen.fields.contains(&field) {
                    seen.fields.push(field);
                }
            }
            match settled {
                Settled::Retry { object: next, force: forced } => {
                    object = next;
                    force = force || forced;
                }
                Settled::Open(_) => break,
            }
        }
        self.note_rejection(at, Cause::FieldManager).await;
        seen.outlook = PlannedChange::Conflict;
        Ok(seen)
    }

    fn imports(&self, target: &ObjectRef, live: &Value) -> bool {
        self.policy.unowned_objects.imports(self.application, target, live)
    }

    /// What an apply that failed means.
    async fn judge(&self, at: &Target<'_>, error: Error, mut seen: Foreseen) -> Result<Foreseen, Error> {
        let target = at.object;
        if let Error::Api(refusal) = &error {
            self.note_rejection(at, self.cause_of(refusal).await).await;
        }
        seen.outlook = match error {
            error @ (Error::Unreachable { .. } | Error::TimedOut { .. }) => return Err(error),
            error if matches!(error.code(), Some(429 | 502..)) => return Err(error),
            error if error.is_lost_race() => PlannedChange::Untried("its dry run has met another write".to_owned()),
            error if seen.before.is_some() && is_immutable(&error) => {
                let directives = seen.after.as_ref().map(Directives::of).unwrap_or_default();
                let asked = directives.delete_policies.contains(&DeletePolicy::BeforeCreationIfImmutable);
                let may = match seen.role {
                    Role::Object => asked || is_replaceable(target, seen.before.as_ref()),
                    Role::Hook(_) => asked || is_job(target) || target.gvk.is_core("Pod"),
                    Role::Definition | Role::Dropped | Role::Kept => false,
                };
                match may && !directives.resource_policies.contains(&ResourcePolicy::SkipRecreate) {
                    true => PlannedChange::Recreated("it cannot be changed in this way".to_owned()),
                    false => PlannedChange::Refused {
                        reason: Code::ImmutableField.as_str().to_owned(),
                        message: error.chain(),
                    },
                }
            }
            // A dry run does not make the namespace that an earlier step makes.
            error if error.is_missing_namespace() => {
                PlannedChange::Untried(format!("namespace {:?} does not exist yet", target.namespace))
            }
            error => refused(&error),
        };
        Ok(seen)
    }

    async fn note_rejection(&self, at: &Target<'_>, cause: Cause) {
        let rejection = Rejection { target: at.object.clone(), resource: at.resource.api.plural.clone(), cause };
        self.rejections.lock().await.insert(at.object.clone(), rejection);
    }

    async fn cause_of(&self, refusal: &ApiError) -> Cause {
        if let Some(name) = rejection::policy_name(&refusal.message)
            && let Ok(gvk) = Gvk::parse("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy")
            && let Ok(Some(policy)) =
                self.cluster.get(&ObjectRef { gvk, namespace: String::new(), name: name.to_owned() }).await
        {
            return Cause::of_policy(&policy);
        }
        Cause::of(refusal.code, &refusal.message)
    }

    async fn hook(&self, hook: &HelmHook, events: Vec<HookEvent>) -> Result<Foreseen, Error> {
        let object =
            ReleaseObject { target: hook.target.clone(), object: hook.object.clone(), source: hook.source.clone() };
        let of_helm = self.hooks_of_helm.contains(&hook_identity(&hook.target));
        if !hook.is_made_anew() {
            return self.object(&object, Role::Hook(events), of_helm).await;
        }
        let mut seen = Foreseen {
            target: hook.target.clone(),
            role: Role::Hook(events),
            source: hook.source.clone(),
            before: None,
            after: Some(hook.object.clone()),
            outlook: PlannedChange::Created,
            fields: Vec::new(),
        };
        match self.live(&hook.target).await? {
            Live::Found(_, live) if is_updated_in_place(hook, &live) => {
                return self.object(&object, seen.role, of_helm).await;
            }
            Live::Found(_, live) => {
                let live = renamed(&self.former, self.application, &hook.target, live);
                if let Some(owner) = foreign_owner(self.application, &hook.target, &live, of_helm) {
                    seen.outlook = not_ours(&hook.target, &owner);
                } else {
                    seen.outlook =
                        PlannedChange::Recreated("the object from an earlier run is deleted first".to_owned());
                }
                seen.before = Some(live);
            }
            Live::NotServed => seen.outlook = unserved_kind(),
            Live::Absent(resource) => {
                return self.apply(&Target { resource: &resource, object: &hook.target }, &hook.object, seen).await;
            }
        }
        Ok(seen)
    }

    async fn dropped(&self, target: &ObjectRef, marked: &BTreeSet<ObjectRef>) -> Result<Foreseen, Error> {
        let mut seen = Foreseen {
            target: target.clone(),
            role: Role::Dropped,
            source: String::new(),
            before: None,
            after: None,
            outlook: PlannedChange::Deleted,
            fields: Vec::new(),
        };
        let gone = |why: &str| PlannedChange::Left(why.to_owned());
        match self.live(target).await? {
            Live::Found(resource, live) => {
                if let Some(why) = (Target { resource: &resource, object: target }).misplaced() {
                    return Ok(Foreseen { outlook: gone(why), ..seen });
                }
                if let Some(owner) = owner_before_deletion(self.application, marked, target, &live) {
                    seen.outlook = PlannedChange::Left(format!("it belongs to {owner}"));
                } else if is_kept(&live) {
                    seen.outlook = PlannedChange::Left("its resource policy keeps it".to_owned());
                }
                seen.before = Some(live);
            }
            Live::Absent(_) => {
                // The Pods of an interrupted resize are still to be deleted.
                let has_pods = is_stateful_set(&target.gvk)
                    && self.cluster.replaced_set(self.application, target).await?.is_some();
                if !has_pods {
                    seen.outlook = gone("it is already deleted");
                }
            }
            Live::NotServed => seen.outlook = gone("the cluster no longer serves its kind"),
        }
        Ok(seen)
    }

    async fn kept(&self, target: &ObjectRef, why: &str) -> Result<Foreseen, Error> {
        let seen = self.dropped(target, &BTreeSet::new()).await?;
        Ok(Foreseen { role: Role::Kept, outlook: PlannedChange::Left(why.to_owned()), ..seen })
    }

    fn is_defined(&self, target: &ObjectRef) -> bool {
        self.defined.contains(&(target.gvk.group.clone(), target.gvk.kind.clone()))
    }
}

/// What is done about a field that has a rule: the question is put for this field alone.
fn settlement(target: &ObjectRef, object: &Value, field: &str, rules: &[Rule]) -> Option<Settlement> {
    match settle(target, object, &[field], rules) {
        Settled::Retry { force: true, .. } => Some(Settlement::Take),
        Settled::Retry { force: false, .. } => Some(Settlement::Yield),
        Settled::Open(_) => None,
    }
}

/// What the annotations of an object say about it, whatever the API server would say.
fn by_policy(target: &ObjectRef, object: &Value, exists: bool) -> Option<PlannedChange> {
    let directives = Directives::of(object);
    let policies = &directives.resource_policies;
    let recreated = directives.delete_policies.contains(&DeletePolicy::BeforeHookCreation)
        && !policies.contains(&ResourcePolicy::SkipRecreate)
        && target.gvk.kind != "CustomResourceDefinition";
    let left = |what: &str| Some(PlannedChange::Left(format!("its resource policy says that it is not {what}")));
    match exists {
        false if policies.contains(&ResourcePolicy::SkipCreate) => left("created"),
        true if policies.contains(&ResourcePolicy::SkipUpdate) => left("changed"),
        true if recreated => Some(PlannedChange::Recreated("its delete policy removes it first".to_owned())),
        _ => None,
    }
}

/// An object that another release has taken is not deleted to recreate it.
fn without_foreign_recreation(application: &ApplicationId, mut seen: Foreseen) -> Foreseen {
    if matches!(seen.outlook, PlannedChange::Recreated(_))
        && let Some(owner) = seen.before.as_ref().and_then(|live| other_release(application, live))
    {
        seen.outlook = not_ours(&seen.target, &owner);
    }
    seen
}

fn unserved_kind() -> PlannedChange {
    PlannedChange::Untried("the cluster does not serve its kind yet; an earlier step has to install the CRD".to_owned())
}

fn refused(error: &Error) -> PlannedChange {
    PlannedChange::Refused { reason: error.reason().to_owned(), message: error.chain() }
}

fn not_ours(target: &ObjectRef, owner: &str) -> PlannedChange {
    PlannedChange::Refused {
        reason: Code::ObjectNotOwned.as_str().to_owned(),
        message: format!("{target} already exists and is not managed by this release: {owner}"),
    }
}
