//! Lets the release record correct what `lookup` finds: a deleted Secret is still there, and a rotated key has its new value.
//!
//! Hiding a key instead would give many charts an empty password, and others refuse to upgrade without their Secret.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};

use super::fields::{Field, ObjectId, items};
use super::lookups::as_served;
use super::state::{Entry, Replacement};
use super::{LookupMask, ReleaseRender, ReleaseState, Renderer, render_and_assign};
use crate::render::SharedWork;
use crate::{Error, Input, Lookup, Options, Release, Rendered};

pub(super) fn render(input: &Input<'_>, options: &Options, state: &ReleaseState) -> Result<ReleaseRender, Error> {
    let renderer =
        Renderer { input, options, shared: &SharedWork::default(), lookup: input.lookup, release: &input.release };
    let namespace = &input.release.namespace;
    let mut state = Cow::Borrowed(state);
    if !state.rotations.is_empty() {
        rotate(&renderer, state.to_mut())?;
    }
    loop {
        let lookup = RecordedLookup::new(&renderer, &state);
        let mut output = render_and_assign(&Renderer { lookup: &lookup, ..renderer }, &state)?;
        let Findings { mut restored, live, .. } = lookup.findings.into_inner();
        // Templates that render an object only while it is missing have to see that it is.
        restored.retain(|id| find(&output.rendered, id, namespace).is_none());
        if restored.is_empty() {
            // Until a revision succeeds, a deletion of the Secret would bring back the old value.
            let is_pending = |it: &&Replacement| {
                let recorded = state.deployed.iter().chain(&state.edited);
                live.get(&it.secret)
                    .into_iter()
                    .chain(recorded.filter(|object| ObjectId::of(object, namespace) == it.secret))
                    .any(|secret| as_served(secret.clone())["data"][&it.key] == it.old)
            };
            output.values.replacements = state.values.replacements.iter().filter(is_pending).cloned().collect();
            return Ok(output);
        }
        state.to_mut().deployed.retain(|it| !restored.contains(&ObjectId::of(it, namespace)));
    }
}

/// Carries out the requested rotations. A first installation without those Secrets gives the values that `lookup` would keep.
fn rotate(renderer: &Renderer<'_>, state: &mut ReleaseState) -> Result<(), Error> {
    let requests = std::mem::take(&mut state.rotations);
    let is_named = |entry: &Entry| {
        let mut keys = entry.field_names().filter_map(Field::secret_key);
        keys.any(|(name, key)| requests.iter().any(|it| it.0 == name && it.1.as_ref().is_none_or(|it| *it == key)))
    };
    let mut trial = ReleaseState { lookup_mask: LookupMask::default(), suspended: Vec::new(), ..state.clone() };
    trial.values.entries.retain(|it| !is_named(it));
    let lookup = RecordedLookup {
        hidden: requests.iter().map(|it| it.0.as_str()).collect(),
        ..RecordedLookup::new(renderer, &trial)
    };
    let release = Release { is_install: true, is_upgrade: false, ..renderer.release.clone() };
    let installation = render_and_assign(&Renderer { lookup: &lookup, release: &release, ..*renderer }, &trial);
    let kept = lookup.findings.into_inner().hidden;

    for (secret, key) in &requests {
        state.values.rotate(secret, key.as_deref());
    }
    if kept.is_empty() {
        return Ok(());
    }
    let ReleaseRender { rendered, values, .. } = installation?;
    let drawn = Vec::from_iter(values.entries.into_iter().filter(is_named));
    for field in drawn.iter().flat_map(Entry::field_names) {
        let text = |secret: &Json| Some(secret["data"][field.data_key()?].as_str()?.to_owned());
        let new = find(&rendered, &field.object, &release.namespace).and_then(|it| text(&as_served(it.clone())));
        if let (Some(key), Some(old), Some(new)) = (field.data_key(), kept.get(&field.object).and_then(text), new) {
            state.values.replacements.retain(|it| it.secret != field.object || it.key != key);
            // After an edit, or a rotation that has failed, a deletion of the Secret brings back yet another value.
            let deployed = state.deployed.iter().find(|it| ObjectId::of(it, &release.namespace) == field.object);
            let recorded = deployed.and_then(|it| text(&as_served(it.clone())));
            for old in BTreeSet::from_iter(recorded.into_iter().chain([old])) {
                let secret = field.object.clone();
                state.values.replacements.push(Replacement { secret, key: key.to_owned(), old, new: new.clone() });
            }
        }
    }
    state.values.count_rotations(&drawn);
    state.values.salt = values.salt.or(state.values.salt);
    state.values.entries.retain(|it| !is_named(it));
    state.values.entries.extend(drawn);
    Ok(())
}

fn find<'a>(rendered: &'a Rendered, id: &ObjectId, namespace: &str) -> Option<&'a Json> {
    rendered.manifests.iter().flat_map(|it| items(&it.object)).find(|it| ObjectId::of(it, namespace) == *id)
}

/// The Secrets and ConfigMaps that the templates have asked for by name.
#[derive(Default)]
struct Findings {
    restored: BTreeSet<ObjectId>,
    live: BTreeMap<ObjectId, Json>,
    hidden: BTreeMap<ObjectId, Json>,
}

struct RecordedLookup<'a> {
    cluster: &'a dyn Lookup,
    namespace: &'a str,
    state: &'a ReleaseState,
    /// The names of Secrets that are not found.
    hidden: BTreeSet<&'a str>,
    findings: RefCell<Findings>,
}

impl<'a> RecordedLookup<'a> {
    fn new(renderer: &Renderer<'a>, state: &'a ReleaseState) -> Self {
        Self {
            cluster: renderer.lookup,
            namespace: &renderer.release.namespace,
            state,
            hidden: BTreeSet::new(),
            findings: RefCell::default(),
        }
    }
}

impl Lookup for RecordedLookup<'_> {
    fn check_api_version(&self, name: &str) -> Result<(), String> {
        self.cluster.check_api_version(name)
    }

    fn reserve_memory(&self, total_bytes: u64) -> bool {
        self.cluster.reserve_memory(total_bytes)
    }

    fn lookup(&self, api_version: &str, kind: &str, namespace: &str, name: &str) -> Result<Json, String> {
        let mut object = self.cluster.lookup(api_version, kind, namespace, name)?;
        let id =
            ObjectId::of(&json!({"kind": kind, "metadata": {"namespace": namespace, "name": name}}), self.namespace);
        if !id.holds_data() || name.is_empty() || namespace.is_empty() {
            return Ok(object);
        }
        let mut findings = self.findings.borrow_mut();
        let mut recorded = self.state.deployed.iter().filter(|_| self.state.restores_deleted);
        if object["metadata"].is_object() {
            findings.live.insert(id.clone(), object.clone());
        } else if let Some(recorded) = recorded.find(|it| ObjectId::of(it, self.namespace) == id) {
            let edited = self.state.edited.iter().find(|it| ObjectId::of(it, self.namespace) == id);
            object = as_served(edited.unwrap_or(recorded).clone());
            findings.restored.insert(id.clone());
        } else {
            return Ok(object);
        }
        if kind == "Secret" && self.hidden.contains(name) {
            findings.hidden.insert(id, object);
            return Ok(json!({}));
        }
        for Replacement { key, old, new, .. } in self.state.values.replacements.iter().filter(|it| it.secret == id) {
            if object["data"][key] == *old {
                object["data"][key] = new.as_str().into();
            }
        }
        Ok(object)
    }
}
