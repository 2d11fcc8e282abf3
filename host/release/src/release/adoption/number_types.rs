//! Finds out which numbers of a Helm release were integers when Helm rendered it.
//!
//! Helm's record has the values as JSON, which does not say whether a number came from `--set` or from a file. The recorded
//! manifests do, so the chart is rendered with several choices and the closest result wins.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::release::integers::Integers;
use crate::release::rendering::secret_data;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use barbless_package::request::TAKE_OVER_ALLOW_CHANGES;

/// Limits the renders of one search. Only numbers whose type changes the output cost further renders.
const TRIALS_MAX: usize = 256;

/// Call [`Self::next_trial`] and [`Self::record`] in turn.
#[derive(Debug)]
pub struct IntegerSearch {
    recorded: Words,
    /// The best choice so far.
    integers: Integers,
    /// Its output, unless the templates reject it.
    output: Option<Words>,
    /// Groups of numbers to try with the other type. The last one is next.
    groups: Vec<Vec<String>>,
    trials: usize,
    /// Numbers whose type changes the output, although neither type is closer to the record.
    undecided: Integers,
}

impl IntegerSearch {
    /// `known` are integers in any case. `candidates` are floats, unless integers give an output closer to `recorded`.
    #[must_use]
    pub fn new<'a>(known: Integers, candidates: &Integers, recorded: impl IntoIterator<Item = &'a Value>) -> Self {
        let candidates = Vec::from_iter(candidates.difference(&known).cloned());
        // The first trial changes nothing.
        let groups = if candidates.is_empty() { Vec::new() } else { vec![candidates, Vec::new()] };
        let recorded = Words::of(recorded);
        Self { recorded, integers: known, output: None, groups, trials: 0, undecided: Integers::new() }
    }

    /// The integers to render with next, or nothing if the search is over.
    #[must_use]
    pub fn next_trial(&self) -> Option<Integers> {
        let group = Integers::from_iter(self.groups.last().filter(|_| self.trials < TRIALS_MAX)?.iter().cloned());
        Some(&self.integers ^ &group)
    }

    /// Takes the objects of the trial, or nothing if the templates rejected it.
    pub fn record<'a>(&mut self, objects: Option<impl IntoIterator<Item = &'a Value>>) {
        let Some(trial) = self.next_trial() else { return };
        let Some(mut group) = self.groups.pop() else { return };
        self.trials += 1;
        let output = objects.map(Words::of);
        let distance = |it: &Option<Words>| it.as_ref().map_or((usize::MAX, 0), |it| it.distance(&self.recorded));
        let tried = distance(&output);
        let best = distance(&self.output);
        if output != self.output {
            if group.len() > 1 {
                let half = group.split_off(group.len() / 2);
                self.groups.extend([half, group]);
            } else if tried == best {
                self.undecided.extend(group);
            }
        }
        if (tried, trial.len()) <= (best, self.integers.len()) {
            self.integers = trial;
            self.output = output;
        }
    }

    /// Whether the adoption may go on. It does so with a warning if the user accepts changes, although a number's type matters
    /// and was not found, as when only its hash is rendered.
    ///
    /// # Errors
    /// `AdoptionBlocked`, with the pointers of such numbers.
    pub fn check(&self, allows_changes: bool) -> Result<Option<String>, Failure> {
        let undecided = Vec::from_iter(self.undecided.iter().chain(self.groups.iter().flatten()).map(String::as_str));
        if undecided.is_empty() || self.output.as_ref() == Some(&self.recorded) {
            return Ok(None);
        }
        let message = format!(
            "Helm's record does not show whether these values are integers or floats, and the objects depend on it: {}",
            undecided.join(", ")
        );
        if allows_changes {
            return Ok(Some(message));
        }
        Err(Code::AdoptionBlocked.failure(message).hint(format!(
            "repeat with --reuse-values and --set, or name in spec.integerSettings, those that Helm got with --set; or accept a change with \
             the annotation {TAKE_OVER_ALLOW_CHANGES}: \"true\""
        )))
    }

    /// The best choice.
    #[must_use]
    pub fn into_integers(self) -> Integers {
        self.integers
    }
}

/// The words of some objects. Words, unlike fields, also tell two numbers in one embedded file apart.
#[derive(Default, PartialEq)]
struct Words {
    /// Each word after its object, field, line and position.
    placed: BTreeSet<String>,
    /// How often each word occurs. This still compares if a newer chart has moved them.
    counts: BTreeMap<String, usize>,
}

impl Words {
    fn of<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut words = Self::default();
        for object in objects {
            let place = format!("{}{}", object["kind"], object["metadata"]["name"]);
            words.add_value(&place, object);
            if object["kind"] == "Secret" {
                for (key, data) in secret_data(object) {
                    words.add_text(&format!("{place}/{key}"), &String::from_utf8_lossy(&data));
                }
            }
        }
        words
    }

    fn add_value(&mut self, place: &str, value: &Value) {
        match value {
            Value::Object(members) => {
                members.iter().for_each(|(key, it)| self.add_value(&format!("{place}/{key}"), it))
            }
            Value::Array(items) => {
                items.iter().enumerate().for_each(|(index, it)| self.add_value(&format!("{place}/{index}"), it));
            }
            Value::String(text) => self.add_text(place, text),
            other => self.add_text(place, &other.to_string()),
        }
    }

    /// A float such as `1.5e+06` is one word, so that its type does not move the words after it.
    fn add_text(&mut self, place: &str, text: &str) {
        let is_separator = |it: char| !it.is_alphanumeric() && it != '.' && it != '+';
        for (line, text) in text.lines().enumerate() {
            for (position, word) in text.split(is_separator).filter(|it| !it.is_empty()).enumerate() {
                self.placed.insert(format!("{place} {line} {position} {word}"));
                *self.counts.entry(word.to_owned()).or_default() += 1;
            }
        }
    }

    /// How many words differ at their places, and then how many differ anywhere.
    fn distance(&self, other: &Self) -> (usize, usize) {
        let surplus = |more: &Self, less: &Self| -> usize {
            let surplus_of = |(word, count): (_, &usize)| count.saturating_sub(*less.counts.get(word).unwrap_or(&0));
            more.counts.iter().map(surplus_of).sum()
        };
        (self.placed.symmetric_difference(&other.placed).count(), surplus(self, other) + surplus(other, self))
    }
}

/// Omits the words, which can be secret.
impl std::fmt::Debug for Words {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Words").finish_non_exhaustive()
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
        let (search, renders) = finished_search(64, wanted, render);
        assert_eq!(search.check(false), Ok(None));
        (search.into_integers(), renders)
    }

    fn finished_search(
        count: usize,
        wanted: &Integers,
        render: impl Fn(&Integers) -> Option<Value>,
    ) -> (IntegerSearch, usize) {
        let candidates = (0..count).map(|it| format!("/{it}")).collect();
        let mut search = IntegerSearch::new(pointers(&["/known"]), &candidates, &render(wanted));
        let mut renders = 0;
        while let Some(trial) = search.next_trial() {
            search.record(render(&trial).as_ref().map(|it| [it]));
            renders += 1;
        }
        (search, renders)
    }

    /// The same number `count` times, each with its type.
    fn equal_numbers(count: usize, integers: &Integers) -> Vec<&'static str> {
        let print = |n| if integers.contains(&format!("/{n}")) { "1000000 int64" } else { "1e+06 float64" };
        (0..count).map(print).collect()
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
    fn equal_numbers_are_told_apart_by_their_places() {
        let layouts: [fn(Vec<&str>) -> Value; 3] =
            [|it| json!(it), |it| it.join("\n").into(), |it| it.join(",").into()];
        for layout in layouts {
            for mix in 0..16_usize {
                let chosen = (0..4).filter(|bit| mix >> bit & 1 == 1).map(|bit| format!("/{bit}"));
                let wanted = chosen.chain(["/known".to_owned()]).collect();
                assert_eq!(search(&wanted, |it| Some(layout(equal_numbers(4, it)))).0, wanted);
            }
        }
    }

    #[test]
    fn numbers_that_cannot_be_decided_block_the_adoption() {
        let encoded = |it: &Integers| Some(STANDARD.encode(file(it)).replace(['+', '/'], "").into());
        let search = finished_search(64, &pointers(&["/1", "/40"]), encoded).0;
        let failure = search.check(false).unwrap_err();
        assert_eq!(failure.reason, Code::AdoptionBlocked.as_str());
        assert!(failure.message.ends_with(": /1, /2, /40"), "{failure:?}");
        assert_eq!(search.check(true), Ok(Some(failure.message)));

        let (search, renders) = finished_search(200, &pointers(&["/99"]), |it| Some(json!(equal_numbers(200, it))));
        assert!(renders == TRIALS_MAX && search.check(false).is_err());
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
