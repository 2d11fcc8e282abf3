//! Finds out which numbers of a Helm release were integers when Helm rendered it.
//!
//! Helm's record has the values as JSON, which does not say whether a number came from `--set` or from a file. The recorded
//! manifests do, so the chart is rendered with several choices and the closest result wins.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::release::rendering::secret_data;
use crate::values::integers::Integers;

/// Limits the renders of one search. Only numbers whose type changes the output cost further renders.
const TRIALS_MAX: usize = 100;

/// Internal. Call [`Self::next_trial`] and [`Self::record`] in turn.
#[derive(Debug)]
pub struct IntegerSearch {
    recorded: WordCounts,
    /// The best choice so far.
    integers: Integers,
    /// Its output, unless the templates reject it.
    output: Option<WordCounts>,
    /// Groups of numbers to try with the other type. The last one is next.
    groups: Vec<Vec<String>>,
    trials: usize,
}

impl IntegerSearch {
    /// `known` are integers in any case. `candidates` are floats, unless integers give an output closer to `recorded`.
    #[must_use]
    pub fn new<'a>(known: Integers, candidates: &Integers, recorded: impl IntoIterator<Item = &'a Value>) -> Self {
        let candidates = Vec::from_iter(candidates.difference(&known).cloned());
        // The first trial changes nothing.
        let groups = if candidates.is_empty() { Vec::new() } else { vec![candidates, Vec::new()] };
        Self { recorded: WordCounts::of(recorded), integers: known, output: None, groups, trials: 0 }
    }

    /// The integers to render with next, or nothing if the search is over.
    #[must_use]
    pub fn next_trial(&self) -> Option<Integers> {
        let group = Integers::from_iter(self.groups.last().filter(|_| self.trials < TRIALS_MAX)?.iter().cloned());
        Some(&self.integers ^ &group)
    }

    /// Takes the objects of the trial, or nothing if the templates rejected it.
    pub fn record<'a>(&mut self, objects: Option<impl IntoIterator<Item = &'a Value>>) {
        let (Some(trial), Some(mut group)) = (self.next_trial(), self.groups.pop()) else { return };
        self.trials += 1;
        let output = objects.map(WordCounts::of);
        if group.len() > 1 && output != self.output {
            let half = group.split_off(group.len() / 2);
            self.groups.extend([half, group]);
        }
        let distance = |it: &Option<WordCounts>| it.as_ref().map_or(usize::MAX, |it| it.distance(&self.recorded));
        if (distance(&output), trial.len()) <= (distance(&self.output), self.integers.len()) {
            (self.integers, self.output) = (trial, output);
        }
    }

    /// The best choice.
    #[must_use]
    pub fn into_integers(self) -> Integers {
        self.integers
    }
}

/// How often each word occurs in some objects. Words, unlike fields, also tell two numbers in one embedded file apart.
#[derive(Default, PartialEq)]
struct WordCounts(BTreeMap<String, usize>);

impl WordCounts {
    fn of<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut counts = Self::default();
        for object in objects {
            counts.add_value(object);
            if object["kind"] == "Secret" {
                secret_data(object).values().for_each(|it| counts.add_text(&String::from_utf8_lossy(it)));
            }
        }
        counts
    }

    fn add_value(&mut self, value: &Value) {
        match value {
            Value::Object(members) => {
                for (key, member) in members {
                    self.add_text(key);
                    self.add_value(member);
                }
            }
            Value::Array(items) => items.iter().for_each(|it| self.add_value(it)),
            Value::String(text) => self.add_text(text),
            other => self.add_text(&other.to_string()),
        }
    }

    fn add_text(&mut self, text: &str) {
        for word in text.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()) {
            *self.0.entry(word.to_owned()).or_default() += 1;
        }
    }

    fn distance(&self, other: &Self) -> usize {
        let surplus = |more: &Self, less: &Self| -> usize {
            more.0.iter().map(|(word, count)| count.saturating_sub(less.0.get(word).copied().unwrap_or(0))).sum()
        };
        surplus(self, other) + surplus(other, self)
    }
}

/// Omits the words, which can be secret.
impl std::fmt::Debug for WordCounts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("WordCounts").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use serde_json::json;

    use super::*;

    fn pointers(all: &[&str]) -> Integers {
        all.iter().map(|it| (*it).to_owned()).collect()
    }

    /// Searches among 64 numbers for those of `wanted`. Returns the result and the number of renders.
    fn search(wanted: &Integers, render: impl Fn(&Integers) -> Option<Value>) -> (Integers, usize) {
        let candidates = (0..64).map(|it| format!("/{it}")).collect();
        let mut search = IntegerSearch::new(pointers(&["/known"]), &candidates, &render(wanted));
        let mut renders = 0;
        while let Some(trial) = search.next_trial() {
            search.record(render(&trial).as_ref().map(|it| [it]));
            renders += 1;
        }
        (search.into_integers(), renders)
    }

    /// Prints the numbers 1, 2 and 40.
    fn file(integers: &Integers) -> String {
        let print =
            |n: u32| if integers.contains(&format!("/{n}")) { format!("{n}000000") } else { format!("{n}e+06") };
        [1, 2, 40].map(print).join("\n")
    }

    #[test]
    fn each_mix_of_types_in_one_encoded_file_is_found() {
        let secret = |it: &Integers| Some(json!({"kind": "Secret", "data": {"file": STANDARD.encode(file(it))}}));
        for mix in 0..8_usize {
            let chosen = ["/1", "/2", "/40"].into_iter().zip(0..).filter(|(_, bit)| mix >> bit & 1 == 1);
            let wanted = chosen.map(|(it, _)| it.to_owned()).chain(["/known".to_owned()]).collect();
            let (found, renders) = search(&wanted, secret);
            assert_eq!(found, wanted);
            assert!(renders <= 2 + 3 * 2 * 6, "two renders for each halving and printed number: {renders}");
        }
    }

    #[test]
    fn a_number_that_the_templates_reject_as_a_float_is_an_integer() {
        let wanted = pointers(&["/7", "/known", "/2"]);
        assert_eq!(search(&wanted, |it| it.contains("/7").then(|| file(it).into())).0, wanted);
    }

    #[test]
    fn two_renders_suffice_if_no_type_matters() {
        assert_eq!(search(&pointers(&["/3"]), |_| Some("same".into())), (pointers(&["/known"]), 2));
        assert_eq!(search(&pointers(&["/3"]), |_| None), (pointers(&["/known"]), 2));
    }
}
