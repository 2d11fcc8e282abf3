//! Pairs the calls of a render with stored values.
//!
//! A call gets a value only if they share a field. The call path, the loop items and the label decide between several values of one field.

use std::{cmp::Reverse, collections::BTreeMap};

use super::{
    fields::Field,
    state::{Entry, Landing},
};

/// How many values of one field and loop item a call is compared with. It keeps the work linear.
const CANDIDATES_MAX: usize = 64;

/// Returns the value for each call path that has one, and the values that no call gets.
pub(super) fn assign(calls: &[Entry], stored: Vec<Entry>) -> (BTreeMap<String, Entry>, Vec<Entry>) {
    let (new, old) = (Index::of(calls), Index::of(&stored));
    let mut pairs = Vec::new();
    for (call_index, call) in calls.iter().enumerate() {
        for index in old.candidates(call) {
            pairs.extend(score(call, &stored[index], &new, &old).map(|score| (Reverse(score), call_index, index)));
        }
    }
    pairs.sort_unstable();
    let mut stored: Vec<_> = stored.into_iter().map(Some).collect();
    let mut assigned = BTreeMap::new();
    for (_, call_index, index) in pairs {
        let path = &calls[call_index].path;
        if !assigned.contains_key(path) {
            assigned.extend(stored[index].take().map(|entry| (path.clone(), entry)));
        }
    }
    (assigned, stored.into_iter().flatten().collect())
}

/// How well a value suits a call. Earlier fields weigh more.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Score {
    same_landings_in_secrets: usize,
    same_landings: usize,
    same_traits: usize,
    same_path: bool,
    same_loops: bool,
}

fn score(call: &Entry, entry: &Entry, new: &Index<'_>, old: &Index<'_>) -> Option<Score> {
    let common = |(ours, theirs): (&Vec<u32>, &Vec<u32>)| ours.iter().filter(|it| theirs.contains(it)).count();
    let traits = Vec::from_iter(call.traits.iter().zip(&entry.traits).map(common));
    let same_items = !traits.contains(&0);
    let (same_path, same_loops) = (same_items && call.path == entry.path, same_items && call.loops == entry.loops);
    if call.function != entry.function {
        return None;
    }
    let is_unused = call.landings().is_empty() && entry.landings().is_empty();
    if is_unused || call.fields.is_none() || entry.fields.is_none() {
        return (call.path == entry.path && !entry.dormant).then(Score::default);
    }
    let before: BTreeMap<&Field, &Landing> = entry.landings().iter().map(|it| (&it.field, it)).collect();
    let shared: Vec<(&Landing, &Landing)> =
        call.landings().iter().filter_map(|now| Some((now, *before.get(&now.field)?))).collect();
    let corresponds = |(now, then): &(&Landing, &Landing)| {
        let labels_agree = now.label == then.label || now.label.is_empty() || then.label.is_empty();
        // The same call may get another label, unless the old one now belongs to another call.
        (same_path && (labels_agree || !new.has(call, then)))
            || (labels_agree && (same_loops || (new.is_sole(call, now) && old.is_sole(entry, then))))
    };
    // A value that had a field to itself does not move to a new one by way of a field that it shared with others.
    let moves = shared.len() < call.landings().len()
        && entry.landings().iter().any(|then| old.is_sole(entry, then))
        && !shared.iter().any(|(_, then)| old.is_sole(entry, then));
    let same = shared.iter().filter(|(now, then)| now == then);
    (shared.iter().any(corresponds) && !moves).then(|| Score {
        same_landings_in_secrets: same.clone().filter(|(now, _)| now.field.is_secret()).count(),
        same_landings: same.count(),
        same_traits: traits.iter().sum(),
        same_path,
        same_loops,
    })
}

#[derive(Default)]
struct Index<'a> {
    by_path: BTreeMap<&'a str, Vec<usize>>,
    by_landing: BTreeMap<(&'a str, &'a Landing), Vec<usize>>,
    by_field: BTreeMap<(&'a str, &'a Field), Vec<usize>>,
    by_loops: BTreeMap<(&'a str, &'a Field), Vec<usize>>,
}

impl<'a> Index<'a> {
    fn of(entries: &'a [Entry]) -> Self {
        let mut index = Self::default();
        for (position, entry) in entries.iter().enumerate() {
            index.by_path.entry(&entry.path).or_default().push(position);
            for landing in entry.landings() {
                index.by_landing.entry((&entry.function, landing)).or_default().push(position);
                index.by_field.entry((&entry.function, &landing.field)).or_default().push(position);
                index.by_loops.entry((&entry.loops, &landing.field)).or_default().push(position);
            }
        }
        index
    }

    fn has(&self, entry: &Entry, landing: &Landing) -> bool {
        self.by_landing.contains_key(&(&*entry.function, landing))
    }

    /// Whether no other result of the same function lands there.
    fn is_sole(&self, entry: &Entry, landing: &Landing) -> bool {
        self.by_landing.get(&(&*entry.function, landing)).is_some_and(|all| all.len() == 1)
    }

    fn candidates(&self, call: &'a Entry) -> std::collections::BTreeSet<usize> {
        let by_fields = call.landings().iter().flat_map(|landing| {
            [
                self.by_landing.get(&(&*call.function, landing)),
                self.by_field.get(&(&*call.function, &landing.field)),
                self.by_loops.get(&(&*call.loops, &landing.field)),
            ]
        });
        let lists = by_fields.chain([self.by_path.get(&*call.path)]).flatten();
        lists.flat_map(|list| list.iter().take(CANDIDATES_MAX)).copied().collect()
    }
}
