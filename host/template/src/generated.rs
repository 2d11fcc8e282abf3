//! Keeps generated passwords, keys and certificates from one render of a release to the next.
//!
//! A value belongs to the fields in which it landed. The templates first run with placeholders, to find the fields of each
//! call ([`locate`]). Calls are then paired with the stored values of those fields ([`matching`]), and the templates run
//! again. Templates that generate nothing run once. See docs/internals/decisions/0006.

mod fields;
mod import;
mod locate;
mod lookups;
mod matching;
mod path;
mod recorded;
mod state;
#[cfg(test)]
mod tests;
mod tracker;

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
};

use fields::{Field, Fields};
use locate::Locations;
pub use lookups::LookupMask;
use lookups::{CachedLookup, MaskedLookup};
pub(crate) use path::Frame;
use serde_json::Value as Json;
use state::Entry;
pub use state::{GeneratedValues, Password};
pub(crate) use tracker::{Mode, Tracker, intercept};

use crate::{Error, Input, Lookup, Options, Release, Rendered, render};

/// What earlier renders of a release left. Start from `ReleaseState::default()` and set fields.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct ReleaseState {
    /// The values that the last render returned.
    pub values: GeneratedValues,
    /// The objects that should be in the cluster. If `lookup` misses a Secret or ConfigMap among them, somebody deleted it,
    /// and its values are generated again.
    pub deployed: Vec<Json>,
    /// The objects that a suspension removed. `lookup` still finds the Secrets and ConfigMaps among them.
    pub suspended: Vec<Json>,
    /// Objects from which to take the values that `values` lacks.
    pub import_from: Vec<Json>,
    /// The [`Input::seed`] with which [`render`](crate::render()) produced `import_from`, if it did.
    pub import_seed: Option<[u8; 32]>,
    /// Set to repeat an earlier render.
    pub lookup_mask: LookupMask,
    /// The time at which certificates are issued and checked for renewal. Default: [`Input::now_unix_ms`].
    pub clock_unix_ms: Option<i64>,
    /// Prevents renewal, and rotation after a deletion.
    pub frozen: bool,
    /// A deletion rotates nothing: `lookup` finds the missing Secrets and ConfigMaps in `deployed`.
    pub restores_deleted: bool,
    /// What `lookup` finds in place of those, if they were edited or applied since. The first of a name counts.
    pub edited: Vec<Json>,
    /// The Secrets, each with one key or all, whose values are generated again, even if `lookup` keeps them.
    pub rotations: Vec<(String, Option<String>)>,
}

/// The result of [`render_release`].
#[non_exhaustive]
pub struct ReleaseRender {
    /// The output.
    pub rendered: Rendered,
    /// The values for the next render. Store them before applying the output.
    pub values: GeneratedValues,
    /// What a later render needs to repeat this one after its output is applied.
    pub lookup_mask: LookupMask,
    /// The name and key of each Secret entry that got a new value.
    pub new_secret_keys: BTreeSet<(String, String)>,
}

/// Renders with the generated values of earlier renders. New values come from [`Input::seed`], which must be secret and
/// different for each call.
///
/// # Errors
/// As [`render`](crate::render()). The limits apply to each evaluation of the templates, and the deadline to all together.
pub fn render_release(input: &Input<'_>, options: &Options, state: &ReleaseState) -> Result<ReleaseRender, Error> {
    render::with_stack(&input.limits, || match recorded::render(input, options, state) {
        // The mask keeps templates from leaving out a Secret that they find. Others refuse a PVC whose Secret they do not find.
        Err(error) if !state.suspended.is_empty() && state.lookup_mask != LookupMask::default() => {
            let unmasked = ReleaseState { lookup_mask: LookupMask::default(), ..state.clone() };
            recorded::render(input, options, &unmasked).map_err(|_| error)
        }
        result => result,
    })
}

fn render_and_assign(base: &Renderer<'_>, state: &ReleaseState) -> Result<ReleaseRender, Error> {
    let namespace = &base.release.namespace;
    let cluster = CachedLookup::new(base.lookup, namespace);
    let lookup = MaskedLookup::new(&cluster, state, &state.lookup_mask);
    let renderer = Renderer { lookup: &lookup, ..*base };
    let locations = Locations::find(&renderer, state.values.salt)?;

    let deployed = LazyCell::new(|| Fields::of(&state.deployed, namespace));
    let is_deleted = |entry: &Entry| {
        !state.frozen
            && !state.restores_deleted
            && entry.field_names().any(|field| cluster.missed(field) && deployed.has(field))
    };
    let stored = state.values.entries.iter().filter(|entry| !is_deleted(entry)).cloned().collect();
    let (mut assigned, mut unused) = matching::assign(&locations.calls, stored);
    let mut edited = Vec::new();
    unused.retain_mut(|entry| {
        let before = entry.clone();
        let is_kept = entry.follow_edit(|field| cluster.found(field));
        edited.extend((!is_kept || *entry != before).then_some(before));
        is_kept
    });
    let missing: Vec<_> =
        locations.calls.iter().filter(|call| !assigned.contains_key(&call.path) && !is_deleted(call)).collect();
    assigned.extend(import::values(&renderer, &cluster, state, &locations, &missing)?);

    let (rendered, mut entries) = if locations.calls.is_empty() {
        (locations.rendered, Vec::new())
    } else {
        // Which calls happen can depend on generated values, so the placeholders may not have reached all of them.
        for entry in unused.iter().filter(|entry| entry.fields.is_none()) {
            assigned.entry(entry.path.clone()).or_insert_with(|| entry.clone());
        }
        render_with_values(&renderer, state, &mut assigned)?
    };
    let located: BTreeMap<&String, &Entry> = locations.calls.iter().map(|call| (&call.path, call)).collect();
    for entry in &mut entries {
        if let Some(call) = located.get(&entry.path) {
            (entry.function, entry.fields) = (call.function.clone(), call.fields.clone());
        }
    }
    let new = entries.iter().filter(|entry| !assigned.contains_key(&entry.path));
    let new_secret_keys = new.flat_map(Entry::field_names).filter_map(Field::secret_key).collect();
    let rotated = locations.calls.iter().filter(|call| is_deleted(call) && !assigned.contains_key(&call.path));
    let mut values = GeneratedValues::new(locations.salt, entries, unused);
    values.rotations.clone_from(&state.values.rotations);
    values.count_rotations(rotated.chain(&edited));
    Ok(ReleaseRender { lookup_mask: lookup.mask_for(&rendered), rendered, values, new_secret_keys })
}

fn render_with_values(
    renderer: &Renderer<'_>,
    state: &ReleaseState,
    assigned: &mut BTreeMap<String, Entry>,
) -> Result<(Rendered, Vec<Entry>), Error> {
    let clock_unix_ms = state.clock_unix_ms.unwrap_or(renderer.input.now_unix_ms);
    let mode = Mode::Real { clock_unix_ms, renew: !state.frozen };
    let run = |assigned: &BTreeMap<_, _>| renderer.run(Tracker::new(mode, renderer.input.seed, assigned.clone()));
    let (result, tracker) = match run(assigned) {
        // An imported CA whose key was in no object cannot sign. A new one takes its place.
        (Err(_), tracker) if tracker.calls.iter().any(|call| call.value.lacks_key()) => {
            assigned.retain(|_, entry| !entry.value.lacks_key());
            run(assigned)
        }
        outcome => outcome,
    };
    Ok((result?, tracker.calls))
}

/// Like [`render_with`](crate::render_with), and tells whether the output has a secret that follows from [`Input::seed`].
///
/// # Errors
/// As [`render`](crate::render()).
pub fn render_detecting_secrets(input: &Input<'_>, options: &Options) -> Result<(Rendered, bool), Error> {
    let shared = &render::SharedWork::default();
    let renderer = Renderer { input, options, shared, lookup: input.lookup, release: &input.release };
    let (rendered, tracker) = renderer.run(Tracker::new(Mode::Stream, input.seed, BTreeMap::new()));
    let rendered = rendered?;
    if tracker.calls.is_empty() {
        return Ok((rendered, false));
    }
    let fields = renderer.fields(&rendered, &BTreeMap::new());
    let secrets_differ = || {
        let (other, _) = renderer.run(Tracker::new(Mode::Placeholder, input.seed, BTreeMap::new()));
        other.map_or(true, |other| fields.changed(&renderer.fields(&other, &BTreeMap::new())).any(Field::is_secret))
    };
    let found = tracker.calls.iter().any(|call| fields.containing(&call.value).next().is_some()) || secrets_differ();
    Ok((rendered, found))
}

/// Evaluates the same templates repeatedly.
#[derive(Clone, Copy)]
struct Renderer<'a> {
    input: &'a Input<'a>,
    options: &'a Options,
    shared: &'a render::SharedWork,
    lookup: &'a dyn Lookup,
    release: &'a Release,
}

impl Renderer<'_> {
    fn run(&self, mut tracker: Tracker) -> (Result<Rendered, Error>, Tracker) {
        let input = Input {
            values: self.input.values.clone(),
            roots: self.input.roots.clone(),
            release: self.release.clone(),
            capabilities: self.input.capabilities.clone(),
            limits: self.input.limits.clone(),
            lookup: self.lookup,
            seed: tracker.seed,
            ..*self.input
        };
        (render::render_tracked(&input, self.options, self.shared, Some(&mut tracker)), tracker)
    }

    fn fields(&self, rendered: &Rendered, aliases: &fields::Aliases) -> Fields {
        let objects = rendered.manifests.iter().map(|manifest| &manifest.object);
        Fields::aliased(objects, &self.release.namespace, aliases)
    }
}
