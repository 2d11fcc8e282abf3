//! Collects the needs of one write: a set of manifests, or the result of a hook's operation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::neighbours::{Answer, ObjectSet, Query, Search, Searcher};
use super::pod_security::{Relaxation, relaxation};
use super::references::References;
use super::{Need, Requirement, Rule, classes, needs_of, needs_of_change};
use crate::identity::{ApplicationId, ObjectRef};
use crate::manifest::directives::{Directives, Ownership, ResourcePolicy};
use crate::manifest::lifecycle::{HOOK_ANNOTATION, HookEvent, ReleaseAction};
use crate::manifest::marks::is_create_only;
use crate::patch_collector::precheck::EarlierOperations;

/// What a write needs, before the cluster is asked.
#[derive(Debug)]
pub struct Review<'a> {
    /// With the first object that has each need.
    pub(super) needs: BTreeMap<Need, &'a ObjectRef>,
    pub(super) searches: Vec<(Search, &'a ObjectRef)>,
    pub(super) written: Arc<ObjectSet>,
    /// For each Pod Security need, the relaxation that applies to all workloads that have it.
    relaxations: BTreeMap<Need, Option<Relaxation>>,
    /// See [`Self::into_precheck`].
    pending: Option<EarlierOperations<'a>>,
}

/// The objects of a release, to which its other objects may refer.
#[derive(Debug)]
pub struct ProvidedObjects {
    written: Arc<ObjectSet>,
    for_hooks: ObjectSet,
    for_objects: ObjectSet,
}

impl ProvidedObjects {
    /// Takes those that the release will own.
    #[must_use]
    pub fn of<'a>(all: impl Iterator<Item = (&'a ObjectRef, &'a Value)>) -> Self {
        // An existing object of that name stays, whoever owns it.
        let all = all.filter(|(_, object)| !is_create_only(object));
        let all = all.map(|(target, object)| (target, object, Directives::of(object)));
        let owned = Vec::from_iter(all.filter(|(.., directives)| directives.ownership == Ownership::Release));
        // An object that is never created would reserve its name for a later object of somebody else.
        let created = || owned.iter().filter(|(.., it)| !it.resource_policies.contains(&ResourcePolicy::SkipCreate));
        Self {
            written: Arc::new(owned.iter().map(|it| it.0).collect()),
            for_hooks: created().map(|it| it.0).collect(),
            for_objects: created().filter(|it| is_deployed(it.1)).map(|it| it.0).collect(),
        }
    }
}

impl<'a> Review<'a> {
    /// Objects that are applied together, beside those that the release already has. Unless they are shared, the apply
    /// fails if one belongs to somebody else.
    #[must_use]
    pub fn of_manifests(objects: &[(&'a ObjectRef, &Value)], existing: &[(&ObjectRef, &Value)]) -> Self {
        let all = objects.iter().map(|(target, object)| (*target, *object)).chain(existing.iter().copied());
        Self::of_part(objects, &ProvidedObjects::of(all))
    }

    /// Some of the objects of a release. The cost does not depend on how many others it has.
    #[must_use]
    pub fn of_part(objects: &[(&'a ObjectRef, &Value)], release: &ProvidedObjects) -> Self {
        let mut review = Self::new(Arc::clone(&release.written));
        for &(source, object) in objects {
            let provided = if is_deployed(object) { &release.for_objects } else { &release.for_hooks };
            let mut needs = needs_of(source, object);
            needs.retain(|need| !need.subject().is_some_and(|it| provided.contains(it)));
            let mut searches = References::of(source, object).searches;
            searches.retain(|it| !matches!(it, Search::Named(target) if provided.contains(target)));
            review.add(source, object, needs, searches);
        }
        review
    }

    /// The result of a hook's operation. See `needs_of_change`.
    #[must_use]
    pub fn of_change(target: &'a ObjectRef, before: Option<&Value>, after: &Value) -> Self {
        let old = before.map(|it| References::of(target, it).searches).unwrap_or_default();
        let mut searches = References::of(target, after).searches;
        searches.retain(|it| !old.contains(it));
        let mut review = Self::new(Arc::new(ObjectSet::from_iter([target])));
        review.add(target, after, needs_of_change(target, before, after), searches);
        review
    }

    /// The same before these operations are applied. It has only the needs that they cannot affect.
    #[must_use]
    pub fn into_precheck(self, earlier: EarlierOperations<'a>) -> Self {
        Self { pending: Some(earlier), ..self }
    }

    /// Whether the write is reviewed again later.
    #[must_use]
    pub fn is_precheck(&self) -> bool {
        self.pending.is_some()
    }

    fn new(written: Arc<ObjectSet>) -> Self {
        Self { needs: BTreeMap::new(), searches: Vec::new(), written, relaxations: BTreeMap::new(), pending: None }
    }

    fn add(&mut self, source: &'a ObjectRef, object: &Value, needs: BTreeSet<Need>, searches: Vec<Search>) {
        for need in needs {
            let need = match need {
                Need::Pod(level, setting) => {
                    let relaxed = classes::pod_template(&source.gvk, object).and_then(|pod| relaxation(pod, &setting));
                    let need = Need::from(Rule::Pod { workload: workload_name(source), level, setting });
                    let shared = self.relaxations.entry(need.clone()).or_insert(relaxed);
                    *shared = shared.and(relaxed);
                    need
                }
                other => other,
            };
            self.needs.entry(need).or_insert(source);
        }
        self.searches.extend(searches.into_iter().map(|it| (it, source)));
    }

    /// Whether [`Self::on_kubernetes`] can change the needs.
    #[must_use]
    pub fn depends_on_kubernetes_version(&self) -> bool {
        self.relaxations.values().any(Option::is_some)
    }

    /// Applies the Pod Security Standards of this version of Kubernetes, if it is later than 1.34.
    #[must_use]
    pub fn on_kubernetes(mut self, major: u64, minor: u64) -> Self {
        for (need, relaxed) in std::mem::take(&mut self.relaxations) {
            if let Some(relaxed) = relaxed.filter(|it| it.since <= (major, minor))
                && let Some(source) = self.needs.remove(&need)
                && let (Some(level), Need::Other(Requirement(Rule::Pod { setting, workload, .. }))) =
                    (relaxed.level, need)
            {
                self.needs.insert(Rule::Pod { level, setting, workload }.into(), source);
            }
        }
        self
    }

    /// All needs, each with the first object that has it.
    ///
    /// # Errors
    /// The queries that `answers` still lacks. Their answers may lead to more.
    pub fn needs(
        &self,
        application: &ApplicationId,
        answers: &BTreeMap<Query, Answer>,
    ) -> Result<BTreeMap<Need, &'a ObjectRef>, BTreeSet<Query>> {
        // A permission for Services or policies in another namespace is one for the Pods that are there.
        let searches = Vec::from_iter(self.searches.iter().filter(|(search, source)| {
            !matches!(search, Search::Selects(_)) || source.namespace == application.namespace()
        }));
        let borrowed = Vec::from_iter(searches.iter().map(|(search, source)| (search, *source)));
        let mut searcher = Searcher::new(application, &self.written, answers, &borrowed);
        let mut needs = self.needs.clone();
        for (search, source) in searches {
            for rule in searcher.run(search, source) {
                needs.entry(rule.into()).or_insert(*source);
            }
        }
        let pending = self.pending.unwrap_or(EarlierOperations(&[]));
        if searcher.missing.iter().any(|it| is_affected(it, pending)) {
            needs.clone_from(&self.needs);
        } else if !searcher.missing.is_empty() {
            return Err(searcher.missing);
        }
        needs.retain(|need, _| !need.subject().is_some_and(|it| pending.may_change(it)));
        Ok(needs)
    }
}

/// Whether these operations can change the answer.
fn is_affected(query: &Query, pending: EarlierOperations<'_>) -> bool {
    match query {
        Query::Get(target) => pending.may_change(target),
        Query::List { gvk, .. } => pending.may_change_kind(|it| it.group == gvk.group && it.kind == gvk.kind),
    }
}

/// Whether an install or an upgrade creates it, unlike a test or a delete hook.
fn is_deployed(object: &Value) -> bool {
    use HookEvent::{PostInstall, PostUpgrade, PreInstall, PreUpgrade};
    let deploy_on = Directives::of(object).deploy_on;
    if !deploy_on.is_empty() {
        return deploy_on.iter().any(|(action, _)| matches!(action, ReleaseAction::Install | ReleaseAction::Upgrade));
    }
    object["metadata"]["annotations"][HOOK_ANNOTATION].as_str().is_none_or(|events| {
        let mut events = events.split(',').filter_map(|word| HookEvent::parse(&word.trim().to_ascii_lowercase()));
        events.any(|it| matches!(it, PreInstall | PostInstall | PreUpgrade | PostUpgrade))
    })
}

/// Names a workload in stored exemptions. Charts end the name of a Job with a revision, version or hash, which is left out.
fn workload_name(ObjectRef { gvk, namespace, name }: &ObjectRef) -> String {
    let mut name = name.as_str();
    while let Some((stem, last)) = name.rsplit_once('-')
        && gvk.kind == "Job"
        && last.contains(|c: char| c.is_ascii_digit())
    {
        name = stem;
    }
    format!("{}/{namespace}/{name}", gvk.kind)
}

#[cfg(test)]
mod tests;
