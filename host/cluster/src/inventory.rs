//! Which objects of a release are there, and which objects nobody removes.

use std::collections::{BTreeMap, BTreeSet};

use barbless_package::failure::Failure;
use barbless_package::grant::{INSTANCE_LABEL, Scope};
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::patch_collector::Propagation;
use barbless_package::reason::Code;
use barbless_release::release::outlives_uninstall;
use barbless_release::release::prune_protection::PruneProtection;
use barbless_release::release::volumes::is_stateful_set;
use barbless_release::release::{Directives, InventoryItem, ReleaseStatus};
use futures::{FutureExt as _, StreamExt, TryStreamExt};
use serde_json::Value;

use crate::Cluster;
use crate::discovery::Resource;
use crate::error::Error;
use crate::limits::PARALLEL;
use crate::record::{Record, helm_marks, hook_identity};
use crate::release::{foreign_owner, other_release, protection_patch};
use crate::request::{Target, annotation, answered, metadata};

/// The objects of an inventory that need a repair.
#[derive(Debug, Default)]
pub struct InventoryCheck {
    /// Those that do not exist.
    pub missing: Vec<ObjectRef>,
    /// Those that lack the annotations against pruning.
    pub prunable: Vec<ObjectRef>,
}

/// What became of the orphans of an application.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PurgeReport {
    /// What was asked to go. It is not waited for.
    pub deleted: Vec<ObjectRef>,
    /// What happened, one line each; every line has the word "orphan".
    pub entries: Vec<PurgeLine>,
}

/// The result of a purge that may delete only some orphans.
#[derive(Debug)]
pub struct SelectivePurge {
    /// What became of the selected ones.
    pub report: PurgeReport,
    /// The others, which stay.
    pub unselected: Vec<ObjectRef>,
}

/// An object that a purge deletes.
struct Orphan {
    target: ObjectRef,
    uid: Option<String>,
}

/// One line of a [`PurgeReport`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PurgeLine {
    /// How much it matters.
    pub level: PurgeLevel,
    /// The text.
    pub text: String,
}

/// How much a line matters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PurgeLevel {
    /// What happened.
    Info,
    /// Something was left.
    Warn,
    /// Something failed and is to be repeated.
    Error,
}

impl PurgeReport {
    /// The lines, for people.
    pub fn lines(&self) -> impl Iterator<Item = String> + '_ {
        self.entries.iter().map(|entry| entry.text.clone())
    }

    /// Why the step has to be repeated, if it has to.
    #[must_use]
    pub fn failure(&self) -> Option<Failure> {
        let errors: Vec<&str> = self
            .entries
            .iter()
            .filter(|entry| entry.level == PurgeLevel::Error)
            .map(|entry| entry.text.as_str())
            .collect();
        (!errors.is_empty()).then(|| Failure {
            reason: Code::OrphansNotPurged.as_str().to_owned(),
            message: errors.join("; "),
            hint: None,
            retry_after_ms: None,
        })
    }

    fn say(&mut self, level: PurgeLevel, application: &ApplicationId, text: String) {
        match level {
            PurgeLevel::Info => tracing::info!(%application, "{text}"),
            PurgeLevel::Warn => tracing::warn!(%application, "{text}"),
            PurgeLevel::Error => tracing::error!(%application, "{text}"),
        }
        self.entries.push(PurgeLine { level, text });
    }
}

impl Cluster {
    /// What may be in the cluster after a history, oldest first; see [`Record::inventory_of`]. What was applied under a
    /// version of the API that is no longer served is named under one that is: it is the same object. A kind that is not
    /// served under any version stays as it is.
    ///
    /// Only an authentic deployed revision vouches for its objects. Any other may list a name that it never applied, or that somebody
    /// has reused since, so its objects count only if they exist and carry the marks of the release.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn inventory_of(&self, history: &[Record]) -> Result<Vec<InventoryItem>, Error> {
        let Some(application) = history.last().map(|it| &it.application) else { return Ok(Vec::new()) };
        let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed).filter(|it| it.is_authentic());
        let vouched: BTreeSet<_> =
            deployed.into_iter().flat_map(|it| &it.objects).map(|it| hook_identity(&it.target)).collect();
        // An uninstall neither adopts nor deletes a kept object, but must see it to leave its Namespace.
        let is_uninstalling = history.last().is_some_and(|it| it.status == ReleaseStatus::Uninstalling);
        let items = Record::inventory_of(history).into_iter().map(|item| {
            let is_vouched =
                item.shared || (item.keep && is_uninstalling) || vouched.contains(&hook_identity(&item.target));
            self.current_item(application, item, is_vouched).boxed()
        });
        let items: Vec<_> = futures::stream::iter(Vec::from_iter(items)).buffered(PARALLEL).try_collect().await?;
        Ok(items.into_iter().flatten().collect())
    }

    /// [`Self::inventory_of`] for an uninstall, which keeps more objects than an upgrade.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn inventory_for_removal(&self, history: &[Record]) -> Result<Vec<InventoryItem>, Error> {
        let objects = history.iter().flat_map(|it| &it.objects);
        let newest = BTreeMap::from_iter(objects.map(|it| (hook_identity(&it.target), &it.object)));
        let mut items = self.inventory_of(history).await?;
        for item in &mut items {
            item.keep |= newest.get(&hook_identity(&item.target)).is_some_and(|it| outlives_uninstall(it));
        }
        Ok(items)
    }

    /// The item under a served version of its API, unless it does not count.
    async fn current_item(
        &self,
        application: &ApplicationId,
        mut item: InventoryItem,
        is_vouched: bool,
    ) -> Result<Option<InventoryItem>, Error> {
        let resource = match self.resolve_any(&item.target.gvk).await {
            Err(Error::KindNotServed { .. }) => return Ok(Some(item)),
            resolved => resolved?,
        };
        item.target.gvk.version.clone_from(&resource.api.version);
        let at = Target { resource: &resource, object: &item.target };
        if is_vouched || at.misplaced().is_some() {
            return Ok(Some(item));
        }
        let is_marked = |live: Value| {
            foreign_owner(application, &item.target, &live, false).is_none()
                || helm_marks(&live).is_some_and(|marks| marks.are_of(application))
        };
        let counts = match self.get_served(&at).await? {
            Some(live) => {
                // An object that was carried forward has no manifest.
                item.propagation = item.propagation.or(Directives::of(&live).propagation);
                is_marked(live)
            }
            // The Pods of an interrupted resize still run.
            None => is_stateful_set(&item.target.gvk) && self.replaced_set(application, &item.target).await?.is_some(),
        };
        Ok(counts.then_some(item))
    }

    /// Reads an object. A version of the API that is no longer served answers like an absent object, so that is ruled out.
    async fn get_served(&self, at: &Target<'_>) -> Result<Option<Value>, Error> {
        if let Some(live) = self.get_in(at).await? {
            return Ok(Some(live));
        }
        match self.resolve_anew(&at.object.gvk).await {
            Ok(now) if now.api.version != at.resource.api.version => {
                self.get_in(&Target { resource: &now, object: at.object }).await
            }
            Ok(_) | Err(Error::KindNotServed { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// What the cluster serves of a kind: under this version, or else under another of its group, the preferred one first.
    ///
    /// # Errors
    /// [`Error::KindNotServed`] if there is none, or if the API server refuses or does not answer.
    pub(crate) async fn resolve_any(&self, gvk: &Gvk) -> Result<Resource, Error> {
        match self.resolve(gvk).await {
            // There are no others of the core.
            Err(Error::KindNotServed { .. }) if !gvk.group.is_empty() => {}
            resolved => return resolved,
        }
        let groups = answered("discover", "API groups", self.client().list_api_groups()).await?;
        for group in groups.groups.into_iter().filter(|group| group.name == gvk.group) {
            let preferred = group.preferred_version.map(|it| it.version);
            let versions = group.versions.into_iter().map(|it| it.version);
            for version in preferred.into_iter().chain(versions).filter(|version| *version != gvk.version) {
                match self.resolve(&Gvk { version, ..gvk.clone() }).await {
                    Err(Error::KindNotServed { .. }) => {}
                    resolved => return resolved,
                }
            }
        }
        Err(Error::KindNotServed { gvk: gvk.clone() })
    }

    /// The same, asked again if the last answer is not from a moment ago: a version that went meanwhile answers like an
    /// object that is not there.
    pub(crate) async fn resolve_anew(&self, gvk: &Gvk) -> Result<Resource, Error> {
        self.discovery().forget_older(&gvk.api_version());
        self.resolve_any(gvk).await
    }

    /// Which of these objects of an application are not there. One list of metadata per kind, under whichever version of
    /// the API is served; an object without the label of the application counts as missing, since the next apply has to
    /// put it back.
    ///
    /// # Errors
    /// If the API server refuses or does not answer. A kind that is not served has no objects.
    pub async fn missing(
        &self,
        application: &ApplicationId,
        references: &[ObjectRef],
    ) -> Result<Vec<ObjectRef>, Error> {
        Ok(self.check_labelled(application, references, &PruneProtection::Unchanged).await?.missing)
    }

    /// Makes one list of metadata for each kind and namespace. The result has the order of `references`.
    pub(crate) async fn check_labelled(
        &self,
        application: &ApplicationId,
        references: &[ObjectRef],
        protection: &PruneProtection,
    ) -> Result<InventoryCheck, Error> {
        let mut collections: BTreeMap<(&Gvk, &str), BTreeMap<&str, &ObjectRef>> = BTreeMap::new();
        for target in references {
            collections.entry((&target.gvk, &target.namespace)).or_default().insert(&target.name, target);
        }
        let labels = &format!("{INSTANCE_LABEL}={}", application.label());
        // Each list is dropped at once, because hooks can make labels and annotations large.
        let lists = collections.into_iter().map(|((gvk, namespace), wanted)| {
            async move {
                let list = self.labelled_metadata(gvk, (!namespace.is_empty()).then_some(namespace), labels).await?;
                let found = list.iter().filter_map(|live| {
                    let target = *wanted.get(metadata(live, "name")?)?;
                    Some((target, protection_patch(protection, application, live).is_some()))
                });
                Ok::<_, Error>(Vec::from_iter(found))
            }
            .boxed()
        });
        // Collected before they are polled: the compiler cannot prove that a stream of borrowing closures is `Send`.
        let lists: Vec<_> = futures::stream::iter(Vec::from_iter(lists)).buffered(PARALLEL).try_collect().await?;
        let is_prunable: BTreeMap<&ObjectRef, bool> = lists.into_iter().flatten().collect();
        let mut check = InventoryCheck::default();
        for target in references {
            match is_prunable.get(target) {
                None => check.missing.push(target.clone()),
                Some(true) => check.prunable.push(target.clone()),
                Some(false) => {}
            }
        }
        Ok(check)
    }

    /// As [`Self::missing`], but an object with `werf.io/ownership: anyone` needs no label: somebody else may have created it.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn check_inventory(
        &self,
        application: &ApplicationId,
        items: &[InventoryItem],
        protection: &PruneProtection,
    ) -> Result<InventoryCheck, Error> {
        let targets: Vec<ObjectRef> = items.iter().map(|item| item.target.clone()).collect();
        let shared: BTreeSet<&ObjectRef> = items.iter().filter(|item| item.shared).map(|item| &item.target).collect();
        let labelled = self.check_labelled(application, &targets, protection).await?;
        let mut missing = Vec::new();
        for target in labelled.missing {
            if !shared.contains(&target) || !self.exists_in_any_version(&target).await? {
                missing.push(target);
            }
        }
        Ok(InventoryCheck { missing, prunable: labelled.prunable })
    }

    /// A kind that is not served has no objects.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn exists_in_any_version(&self, object: &ObjectRef) -> Result<bool, Error> {
        match self.resolve_any(&object.gvk).await {
            Ok(resource) => Ok(self.get_in(&Target { resource: &resource, object }).await?.is_some()),
            Err(Error::KindNotServed { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The metadata of the objects of a kind that have labels; none if it is not served.
    async fn labelled_metadata(&self, gvk: &Gvk, namespace: Option<&str>, labels: &str) -> Result<Vec<Value>, Error> {
        let mut resolved = self.resolve_any(gvk).await;
        // A list is only not found if the version that was served is so no longer.
        for is_last in [false, true] {
            let resource = match resolved {
                Ok(resource) => resource,
                Err(Error::KindNotServed { .. }) => break,
                Err(error) => return Err(error),
            };
            match self.list_in(&resource, namespace, labels, true).await {
                Err(error) if error.is_not_found() && !is_last => resolved = self.resolve_anew(gvk).await,
                listed => return listed,
            }
        }
        Ok(Vec::new())
    }

    /// The orphans that [`Self::purge_orphans`] would delete, as the unselected ones of a purge that deletes nothing.
    pub async fn find_orphans(&self, application: &ApplicationId, kinds: &[(String, String)]) -> SelectivePurge {
        self.purge_orphans(application, kinds, &|_| false).await
    }

    /// Deletes what a deleted application may have left: objects of these kinds, given as `(kind, version)`, in its
    /// namespace and with its label. A version is `<group>/<version>`, or `<version>` for every group that serves the
    /// kind at that version.
    ///
    /// Deletion is in the background, for the object with that uid only, and not waited for. Left are objects that
    /// already go, objects that `helm.sh/resource-policy: keep` protects, cluster-scoped kinds and kinds that are not
    /// served. An API error does not stop the rest; the report has a [`PurgeReport::failure`] then.
    ///
    /// Only the orphans that `is_selected` accepts are deleted.
    pub async fn purge_orphans(
        &self,
        application: &ApplicationId,
        kinds: &[(String, String)],
        is_selected: &(dyn Fn(&ObjectRef) -> bool + Sync),
    ) -> SelectivePurge {
        let mut report = PurgeReport::default();
        let mut unselected = Vec::new();
        // Kinds may be spelt twice, and both spellings may mean one.
        let mut seen = BTreeSet::new();
        for (kind, version) in kinds {
            let found = match self.orphan_kinds(kind, version).await {
                Ok(found) => found,
                Err(error) => {
                    let text =
                        format!("orphan resources of kind {kind} ({version}) were not searched for: {}", error.chain());
                    report.say(PurgeLevel::Error, application, text);
                    continue;
                }
            };
            if found.is_empty() {
                let text = format!("orphan kind {kind} ({version}) is skipped: the cluster does not serve it");
                report.say(PurgeLevel::Warn, application, text);
            }
            for resource in found {
                if seen.insert((resource.api.group.clone(), resource.api.plural.clone())) {
                    for orphan in self.orphans_of_kind(application, &resource, &mut report).await {
                        if is_selected(&orphan.target) {
                            self.delete_orphan(application, &resource, orphan, &mut report).await;
                        } else {
                            unselected.push(orphan.target);
                        }
                    }
                }
            }
        }
        SelectivePurge { report, unselected }
    }

    /// The served kinds that a declaration means.
    async fn orphan_kinds(&self, kind: &str, version: &str) -> Result<Vec<Resource>, Error> {
        let mut found = Vec::new();
        let mut candidates = Vec::new();
        if version.contains('/') {
            candidates.push(version.to_owned());
        } else {
            candidates.push(version.to_owned());
            let groups = answered("discover", "API groups", self.client().list_api_groups()).await?;
            for group in groups.groups {
                let served = group.versions.into_iter().filter(|served| served.version == version);
                candidates.extend(served.map(|served| served.group_version));
            }
        }
        for api_version in candidates {
            let Ok(gvk) = Gvk::parse(&api_version, kind) else { continue };
            match self.resolve(&gvk).await {
                Ok(resource) => found.push(resource),
                Err(Error::KindNotServed { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(found)
    }

    async fn orphans_of_kind(
        &self,
        application: &ApplicationId,
        resource: &Resource,
        report: &mut PurgeReport,
    ) -> Vec<Orphan> {
        let kind = &resource.api.kind;
        if resource.scope == Scope::Cluster {
            let text = format!("orphan kind {kind} is skipped: it is cluster-scoped");
            report.say(PurgeLevel::Warn, application, text);
            return Vec::new();
        }
        if !resource.serves("list") || !resource.serves("delete") {
            let text = format!("orphan kind {kind} is skipped: it cannot be listed or deleted");
            report.say(PurgeLevel::Warn, application, text);
            return Vec::new();
        }
        let labels = format!("{INSTANCE_LABEL}={}", application.label());
        let objects = match self.list_in(resource, Some(application.namespace()), &labels, true).await {
            Ok(objects) => objects,
            Err(error) => {
                let text = format!("orphan resources of kind {kind} could not be listed: {}", error.chain());
                report.say(PurgeLevel::Error, application, text);
                return Vec::new();
            }
        };
        let mut orphans = Vec::new();
        for object in objects {
            let Ok(target) = ObjectRef::of(&object) else { continue };
            if metadata(&object, "deletionTimestamp").is_some()
                || barbless_package::grant::other_owner(application, &object).is_some()
            {
                continue;
            }
            if let Some(owner) = other_release(application, &object) {
                let text = format!("orphan {target} was not deleted: it belongs to {owner}");
                report.say(PurgeLevel::Info, application, text);
                continue;
            }
            if is_protected(&object) {
                let text = format!("orphan {target} was not deleted: its resource policy keeps it");
                report.say(PurgeLevel::Info, application, text);
                continue;
            }
            orphans.push(Orphan { target, uid: metadata(&object, "uid").map(str::to_owned) });
        }
        orphans
    }

    async fn delete_orphan(
        &self,
        application: &ApplicationId,
        resource: &Resource,
        orphan: Orphan,
        report: &mut PurgeReport,
    ) {
        let Orphan { target, uid } = orphan;
        let at = Target { resource, object: &target };
        match self.delete_in(&at, Propagation::Background, uid.as_deref()).await {
            Ok(true) => {
                report.say(PurgeLevel::Info, application, format!("orphan {target} was deleted"));
                report.deleted.push(target);
            }
            Ok(false) => {}
            // Another object took its place.
            Err(error) if error.is_lost_race() => {}
            Err(error) => {
                let text = format!("orphan {target} could not be deleted: {}", error.chain());
                report.say(PurgeLevel::Error, application, text);
            }
        }
    }
}

/// Whether an orphan stays: nothing but Helm's own annotation protects it. What else keeps an object of a release does
/// not outlive the application.
fn is_protected(object: &serde_json::Value) -> bool {
    annotation(object, "helm.sh/resource-policy").is_some_and(|policy| policy.trim().eq_ignore_ascii_case("keep"))
}
