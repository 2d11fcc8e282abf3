//! Recovers generated values from objects: those of an older release, of Helm, or of a restored backup.

use std::{collections::BTreeMap, sync::LazyLock};

use regex::Regex;

use super::{
    Mode, ReleaseState, Renderer, Tracker,
    fields::Fields,
    locate::{Locations, check_deadline, tolerate},
    lookups::{CachedLookup, LookupMask, MaskedLookup},
    state::{Entry, Output},
};
use crate::{Error, Release, funcs::crypto::certificate::inspect};

/// The values that the objects to import from have in the fields of these calls, by call path.
pub(super) fn values(
    renderer: &Renderer<'_>,
    cluster: &CachedLookup<'_>,
    state: &ReleaseState,
    locations: &Locations,
    missing: &[&Entry],
) -> Result<BTreeMap<String, Entry>, Error> {
    let mut assigned = BTreeMap::new();
    if missing.is_empty() || state.import_from.is_empty() {
        return Ok(assigned);
    }
    let namespace = &renderer.release.namespace;
    let mut streams = Vec::new();
    if let Some(seed) = state.import_seed {
        // The position of a call in the stream depends on the calls before it, which differ between install and upgrade.
        let mask = LookupMask::of_install(&state.import_from, namespace);
        let lookup = MaskedLookup::new(cluster, state, &mask);
        let release = Release { revision: 1, is_install: true, is_upgrade: false, ..renderer.release.clone() };
        for variant in [*renderer, Renderer { lookup: &lookup, release: &release, ..*renderer }] {
            streams.extend(Stream::replay(&variant, seed, state, locations)?);
        }
    }
    let existing = Fields::of(&state.import_from, namespace);
    for &call in missing {
        check_deadline(renderer)?;
        let replayed = || streams.iter().find_map(|stream| stream.confirmed(call, locations)).cloned();
        let extracted = || {
            let value = extract(call, locations, &existing, &streams)?;
            Some(Entry { value, arguments: None, ..call.clone() })
        };
        // A replayed certificate has the right key, but not the right dates.
        let entry = match call.value {
            Output::Certificate { .. } => extracted().or_else(replayed),
            _ => replayed().or_else(extracted),
        };
        assigned.extend(entry.map(|entry| (call.path.clone(), entry)));
    }
    Ok(assigned)
}

/// A render from the random stream that produced the existing objects.
struct Stream {
    calls: BTreeMap<String, Entry>,
    fields: Fields,
    existing: Fields,
}

impl Stream {
    fn replay(
        renderer: &Renderer<'_>,
        seed: [u8; 32],
        state: &ReleaseState,
        locations: &Locations,
    ) -> Result<Option<Self>, Error> {
        let (rendered, tracker) = renderer.run(Tracker::new(Mode::Stream, seed, BTreeMap::new()));
        Ok(tolerate(rendered)?.map(|rendered| {
            let aliases = locations.aliases(renderer, &rendered);
            Self {
                calls: tracker.calls.into_iter().map(|call| (call.path.clone(), call)).collect(),
                fields: renderer.fields(&rendered, &aliases),
                existing: Fields::aliased(&state.import_from, &renderer.release.namespace, &aliases),
            }
        }))
    }

    /// The replayed result of a call, if the existing objects prove that the stream has not shifted.
    fn confirmed(&self, call: &Entry, locations: &Locations) -> Option<&Entry> {
        let agrees = |field| {
            let (Some(replayed), Some(existing)) = (self.fields.get(field), self.existing.get(field)) else {
                return false;
            };
            // Other lines may have changed with the settings.
            let placeholders = locations.fields.get(field).unwrap_or_default();
            let mut generated =
                replayed.lines().zip(placeholders.lines()).filter(|(one, other)| one != other).peekable();
            replayed == existing || (generated.peek().is_some() && generated.all(|(line, _)| existing.contains(line)))
        };
        let is_confirmed = match call.fields {
            Some(_) => call.field_names().any(agrees),
            None => self.fields.changed(&locations.fields).all(agrees),
        };
        self.calls.get(&call.path).filter(|_| is_confirmed)
    }
}

/// Takes from the existing fields what stands in the place of the call's placeholder.
fn extract(call: &Entry, locations: &Locations, existing: &Fields, streams: &[Stream]) -> Option<Output> {
    let mut fields: Vec<_> = call.field_names().collect();
    fields.sort_by_key(|field| !field.is_secret());
    let part = |placeholder: &str| {
        fields.iter().find_map(|field| {
            let (rendered, existing) = (locations.fields.get(field)?, existing.get(field)?);
            match placeholder.starts_with("-----BEGIN") {
                true => extract_pem(placeholder, rendered, existing),
                false => extract_string(placeholder, rendered, existing, locations),
            }
        })
    };
    match &call.value {
        Output::Int(number) => part(&number.to_string())?.parse().ok().map(Output::Int),
        Output::Text(text) => part(text).map(Output::Text),
        Output::Certificate { cert, key: placeholder } => {
            let (cert, key) = (part(cert).unwrap_or_default(), part(placeholder));
            // The key of a CA is often in no object.
            let mut replayed = streams.iter().flat_map(|it| it.calls.values()).map(|call| call.value.parts());
            let key = key.or_else(|| Some(replayed.find(|[other, _]| inspect::same_key(&cert, other))?[1].to_owned()));
            let is_key_used = locations.fields.containing(&Output::Text(placeholder.clone())).next().is_some();
            let is_usable = key.is_some() || (!cert.is_empty() && !is_key_used && call.function.starts_with("genCA"));
            is_usable.then(|| Output::Certificate { cert, key: key.unwrap_or_default() })
        }
    }
}

fn extract_pem(placeholder: &str, rendered: &str, existing: &str) -> Option<String> {
    static BLOCK: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new("-----BEGIN [A-Z ]+-----[^-]+-----END [A-Z ]+-----").ok());
    let block = BLOCK.as_ref()?;
    let [ours, theirs] = [rendered, existing].map(|text| {
        let unindented = |pem: &str| pem.replace("\\n", "\n").lines().flat_map(|line| [line.trim(), "\n"]).collect();
        block.find_iter(text).map(|found| unindented(found.as_str())).collect::<Vec<String>>()
    });
    let found = theirs.get(ours.iter().position(|pem| pem == placeholder)?)?;
    let is_key = |pem: &str| pem.contains("PRIVATE KEY-----");
    (ours.len() == theirs.len() && is_key(found) == is_key(placeholder)).then(|| found.clone())
}

/// Finds the value by the rest of its line, or else by the word before it. It gives up unless both texts have the same number
/// of such places.
fn extract_string(placeholder: &str, rendered: &str, existing: &str, locations: &Locations) -> Option<String> {
    if rendered == placeholder {
        return (!existing.is_empty()).then(|| existing.to_owned());
    }
    locations.placeholders().find(|it| *it == placeholder)?;
    let (before, after) = rendered.lines().find_map(|line| line.split_once(placeholder))?;
    let any = |value: &str| format!(".{{{}}}", value.chars().count());
    let pattern = |text: &str| {
        let others = locations.placeholders().filter(|other| text.contains(other));
        others.fold(regex::escape(text), |pattern, other| pattern.replace(&regex::escape(other), &any(other)))
    };
    let word_start = before.trim_end_matches(|c: char| !c.is_alphanumeric()).trim_end_matches(char::is_alphanumeric);
    let next = after.chars().next().map_or("$".to_owned(), |next| regex::escape(&next.to_string()));
    let whole_line = format!("(?m)^{}({}){}$", pattern(before), any(placeholder), pattern(after));
    let nearby = format!(r"(?m)\b{}({}){next}", pattern(&before[word_start.len()..]), any(placeholder));
    [whole_line, nearby].iter().find_map(|pattern| {
        let pattern = Regex::new(pattern).ok()?;
        let [ours, theirs] =
            [rendered, existing].map(|text| pattern.captures_iter(text).map(|it| it[1].to_owned()).collect::<Vec<_>>());
        theirs.get(ours.iter().position(|it| it == placeholder)?).filter(|_| ours.len() == theirs.len()).cloned()
    })
}
