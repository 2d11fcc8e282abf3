//! Finds the fields in which the result of each call lands.
//!
//! Most values can be searched for. For one that is short, hashed or otherwise transformed, the templates run again with only
//! that value changed.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Mode, Renderer, Tracker,
    fields::{Aliases, Field, Fields, ObjectId, items},
    state::{DISTINCTIVE_BYTES, Entry, Landing, Output},
};
use crate::{Error, Kind, Limit, Rendered};

/// With more calls to probe than this, their fields stay unknown.
const PROBES_MAX: usize = 128;
/// A shorter value could explain a change by chance.
const ATTRIBUTED_BYTES_MIN: usize = 4;
const LABEL_CHARS_MAX: usize = 64;

/// A render with placeholders, and the fields of its calls.
pub(super) struct Locations {
    pub(super) salt: [u8; 32],
    pub(super) rendered: Rendered,
    pub(super) calls: Vec<Entry>,
    pub(super) fields: Fields,
    /// The objects in order, each with its name without placeholders.
    objects: Vec<(ObjectId, ObjectId)>,
}

/// The result of a render in which some calls returned other values.
struct Probe {
    changed: Vec<Landing>,
    /// For each changed field, the call whose new value alone accounts for the change. `None` unless all have one.
    causes: Option<Vec<usize>>,
}

impl Locations {
    pub(super) fn find(renderer: &Renderer<'_>, salt: Option<[u8; 32]>) -> Result<Self, Error> {
        let run = |salt| renderer.run(Tracker::new(Mode::Placeholder, salt, BTreeMap::new()));
        let fresh = super::path::digest([renderer.input.seed]);
        let (rendered, tracker) = match run(salt.unwrap_or(fresh)) {
            // Some templates fail for some values, such as an unquoted `randAscii`. That must not become permanent.
            (Err(_), tracker) if salt.is_some() && !tracker.calls.is_empty() => run(fresh),
            outcome => outcome,
        };
        let (salt, calls) = (tracker.seed, tracker.calls);
        let mut found = Self { salt, rendered: rendered?, calls, fields: Fields::default(), objects: Vec::new() };
        if found.calls.is_empty() {
            return Ok(found);
        }
        for id in object_ids(renderer, &found.rendered) {
            check_deadline(renderer)?;
            let alias = ObjectId { name: found.without_placeholders(&id.name), ..id.clone() };
            found.objects.push((id, alias));
        }
        found.fields = renderer.fields(&found.rendered, &found.aliases(renderer, &found.rendered));
        found.search(renderer)?;
        found.probe_remaining(renderer)?;
        Ok(found)
    }

    fn without_placeholders(&self, text: &str) -> String {
        let values =
            self.calls.iter().map(|call| call.value.parts()[0]).filter(|it| (4..=text.len()).contains(&it.len()));
        values.fold(text.to_owned(), |text, value| text.replace(value, "*").replace(&value.to_lowercase(), "*"))
    }

    /// Maps the objects of another render to those of this one. Objects with different names are paired in order.
    pub(super) fn aliases(&self, renderer: &Renderer<'_>, other: &Rendered) -> Aliases {
        let mut aliases: Aliases = self.objects.iter().cloned().collect();
        let theirs = object_ids(renderer, other);
        let names: BTreeSet<_> = theirs.iter().collect();
        let mut unpaired: Vec<_> = self.objects.iter().filter(|(id, _)| !names.contains(id)).collect();
        for id in &theirs {
            let same_shape = |ours: &ObjectId| ours.kind == id.kind && ours.name.len().abs_diff(id.name.len()) < 4;
            if !aliases.contains_key(id)
                && let Some(index) = unpaired.iter().position(|(ours, _)| same_shape(ours))
            {
                aliases.insert(id.clone(), unpaired.remove(index).1.clone());
            }
        }
        aliases
    }

    fn search(&mut self, renderer: &Renderer<'_>) -> Result<(), Error> {
        for index in 0..self.calls.len() {
            check_deadline(renderer)?;
            let value = &self.calls[index].value;
            let landing = |(field, before): (&Field, &str)| Landing {
                field: field.clone(),
                label: self.label(before),
                verbatim: true,
            };
            let landings: Vec<_> = self.fields.containing(value).map(landing).collect();
            self.calls[index].fields = (!landings.is_empty()).then_some(landings);
        }
        Ok(())
    }

    /// The last word of the last line.
    fn label(&self, before: &str) -> String {
        let line = self.without_placeholders(before.rsplit('\n').next().unwrap_or_default());
        let mut words = line.rsplit(|c: char| !c.is_alphanumeric() && !"_-.@".contains(c));
        words
            .find(|word| word.contains(char::is_alphanumeric))
            .unwrap_or_default()
            .chars()
            .take(LABEL_CHARS_MAX)
            .collect()
    }

    fn probe_remaining(&mut self, renderer: &Renderer<'_>) -> Result<(), Error> {
        let is_secret = |landing: &Landing| landing.field.is_secret();
        let outside_secrets = (0..self.calls.len()).filter(|i| !self.calls[*i].field_names().any(Field::is_secret));
        let mut open: Vec<usize> = outside_secrets.collect();
        let mut attributed: Option<Vec<(usize, Landing)>> = None;
        if open.len() > 1 {
            match self.probe(renderer, &open)? {
                Some(Probe { changed, .. }) if changed.is_empty() => {
                    open.drain(..).for_each(|index| self.calls[index].fields = Some(Vec::new()));
                }
                Some(Probe { changed, causes }) if !changed.iter().any(is_secret) => {
                    attributed = causes.map(|causes| causes.into_iter().zip(changed).collect());
                    open.retain(|index| self.calls[*index].fields.is_none());
                }
                _ => {}
            }
        }
        if open.len() > PROBES_MAX {
            return Ok(());
        }
        for index in open {
            let changed = match &attributed {
                Some(all) => Some(all.iter().filter(|(call, _)| *call == index).map(|(_, it)| it.clone()).collect()),
                None => self.probe(renderer, &[index])?.map(|it| it.changed),
            };
            let Some(mut changed): Option<Vec<Landing>> = changed else { continue };
            // Checksum annotations depend on many values, and must not make one pass for another.
            let is_annotation = |landing: &Landing| landing.field.path.contains("/metadata/annotations/");
            if self.calls[index].fields.is_some() || changed.iter().any(is_secret) {
                changed.retain(is_secret);
            } else if !changed.iter().all(is_annotation) {
                changed.retain(|landing| !is_annotation(landing));
            }
            self.calls[index].fields.get_or_insert_default().extend(changed);
        }
        Ok(())
    }

    /// The fields that change when these calls return other values; nothing if the templates then fail.
    fn probe(&self, renderer: &Renderer<'_>, calls: &[usize]) -> Result<Option<Probe>, Error> {
        let assigned = self.calls.iter().map(|call| (call.path.clone(), call.clone())).collect();
        let mut tracker = Tracker::new(Mode::Placeholder, self.salt, assigned);
        tracker.altered = calls.iter().map(|index| self.calls[*index].path.clone()).collect();
        let (result, tracker) = renderer.run(tracker);
        Ok(tolerate(result)?.map(|other| {
            let fields = renderer.fields(&other, &self.aliases(renderer, &other));
            let landing = |field: &Field| {
                let key = self
                    .fields
                    .get(field)
                    .zip(fields.get(field))
                    .and_then(|(one, other)| key_of_changed_line(one, other));
                Landing { field: field.clone(), label: self.label(key.unwrap_or_default()), verbatim: false }
            };
            let changed: Vec<Landing> = self.fields.changed(&fields).map(landing).collect();
            let is_worthwhile = (2..=PROBES_MAX).contains(&calls.len());
            let causes = if is_worthwhile { self.causes(calls, &tracker.calls, &fields, &changed) } else { None };
            Probe { changed, causes }
        }))
    }

    /// See [`Probe::causes`]. It saves a render for each call, as with the random suffixes in the names of test Pods.
    fn causes(&self, calls: &[usize], altered: &[Entry], fields: &Fields, changed: &[Landing]) -> Option<Vec<usize>> {
        let altered: BTreeMap<&String, &Output> = altered.iter().map(|call| (&call.path, &call.value)).collect();
        let cause = |landing: &Landing| {
            let before = self.fields.get(&landing.field)?;
            let after = fields.get(&landing.field)?;
            calls.iter().copied().find(|index| {
                let call = &self.calls[*index];
                match (&call.value, altered.get(&call.path)) {
                    (Output::Text(old), Some(Output::Text(new))) => is_replacement(before, after, old, new),
                    _ => false,
                }
            })
        };
        changed.iter().map(cause).collect()
    }

    /// The placeholders that can be searched for.
    pub(super) fn placeholders(&self) -> impl Iterator<Item = &str> {
        self.calls.iter().filter_map(|call| match &call.value {
            Output::Text(text) if text.len() >= DISTINCTIVE_BYTES => Some(text.as_str()),
            _ => None,
        })
    }
}

/// Whether `after` is `before` with `new` in place of `old`, either as they are or in lower case.
fn is_replacement(before: &str, after: &str, old: &str, new: &str) -> bool {
    let explains = |old: &str, new: &str| before.contains(old) && before.replace(old, new) == after;
    old.len() >= ATTRIBUTED_BYTES_MIN && (explains(old, new) || explains(&old.to_lowercase(), &new.to_lowercase()))
}

/// The key of the first line that differs, if it has the form `key=value` or `key: value`.
fn key_of_changed_line<'a>(one: &'a str, other: &str) -> Option<&'a str> {
    let (one, other) = one.lines().zip(other.lines()).find(|(one, other)| one != other)?;
    Some(one.split_once(['=', ':'])?.0).filter(|key| other.starts_with(key))
}

/// Ignores the failure of an auxiliary render, unless time ran out: the outcome must not depend on the load of the machine.
pub(super) fn tolerate(result: Result<Rendered, Error>) -> Result<Option<Rendered>, Error> {
    match result {
        Err(error) if error.kind == Kind::Limit(Limit::Deadline) => Err(error),
        result => Ok(result.ok()),
    }
}

pub(super) fn check_deadline(renderer: &Renderer<'_>) -> Result<(), Error> {
    if (renderer.input.deadline)() { Err(Error::limit("", Limit::Deadline)) } else { Ok(()) }
}

fn object_ids(renderer: &Renderer<'_>, rendered: &Rendered) -> Vec<ObjectId> {
    let objects = rendered.manifests.iter().flat_map(|manifest| items(&manifest.object));
    objects.map(|object| ObjectId::of(object, &renderer.release.namespace)).collect()
}
