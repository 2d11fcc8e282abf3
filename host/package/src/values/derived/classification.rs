//! Tells derived values from state by repetitions of a run, which have other random numbers, another time and no effect.
//!
//! The first repetition reads all that the run has set. Each further one lacks the values that may still be derived. It must
//! set them again, and otherwise do what the first did.

use std::collections::BTreeSet;

use barbless_api::failure::Failure;
use serde_json::Value;

use super::shapes::{altered, at, counts, grows, is_empty, is_read_by, names_credential, number};
use super::{Derived, Evidence, absolute, is_within, may_be_derived};
use crate::package::PackageSource;
use crate::reason::Code;
use crate::run::external::{Exchange, Request};
use crate::run::{RunOutcome, ValuesChange};
use crate::values::generated::leaves;
use crate::values::{Values, changed};

/// After so many repetitions without a result, all is state.
const ROUNDS_MAX: u32 = 4;

/// What a successful run has done.
pub struct Repetition {
    values: Value,
    /// The targets of its operations, and its requests.
    effects: BTreeSet<String>,
}

impl Repetition {
    /// `None` unless the run has succeeded.
    #[must_use]
    pub fn of(before: &Value, outcome: &RunOutcome, exchanges: &[Exchange]) -> Option<Self> {
        let requests = exchanges.iter().filter_map(|it| match &it.request {
            Request::Http(http) => Some(http.url.clone()),
            other => other.reads_cluster().then(|| format!("{other:?}")),
        });
        let effects = outcome.operations.iter().map(|it| it.target.to_string()).chain(requests).collect();
        Some(Self { values: changed(before, &outcome.values).ok().filter(|_| outcome.end.is_ok())?, effects })
    }

    /// The first place in a value at which two runs without stored state agree with each other, and not with this run.
    #[must_use]
    pub fn outdated_place(&self, pointer: &str, [fresh, other]: [&Self; 2]) -> Option<String> {
        let mut found = Vec::new();
        leaves(pointer, at(&self.values, pointer), &mut found);
        found.into_iter().map(|it| it.0).chain([pointer.to_owned()]).find(|it| {
            let expected = at(&fresh.values, it);
            expected == at(&other.values, it) && expected != at(&self.values, it)
        })
    }

    /// The values after it.
    #[must_use]
    pub fn values(&self) -> &Value {
        &self.values
    }
}

/// What a hook reads besides the values and settings.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OutsideInput {
    /// Nothing.
    None,
    /// Objects other than Secrets.
    Objects,
    /// Secrets or the network. What it has copied from there must outlast the source.
    Credentials,
}

/// The changes of one run, while they are being classified.
pub struct Classification<'a> {
    before: &'a Value,
    /// The values without what hooks have set.
    base: &'a Value,
    changes: Vec<ValuesChange>,
    run: &'a Repetition,
    /// The repetition that has read the run's own output.
    again: &'a Repetition,
    candidates: Derived,
    /// Other values for the candidates that may be counters, or choices that were made once.
    probes: Vec<ValuesChange>,
    outside: OutsideInput,
    /// The chart, if the hook is not of its author. Its templates can read keys that have no default.
    chart: Option<&'a PackageSource>,
    rounds_left: u32,
}

impl<'a> Classification<'a> {
    /// All changes count as state at first.
    #[must_use]
    pub fn new(
        before: &'a Value,
        base: &'a Value,
        changes: &[ValuesChange],
        run: &'a Repetition,
        again: &'a Repetition,
        chart: Option<&'a PackageSource>,
    ) -> Self {
        let changes = absolute(before, changes).unwrap_or_default();
        Self {
            before,
            base,
            changes,
            run,
            again,
            candidates: Derived::new(),
            probes: Vec::new(),
            outside: OutsideInput::None,
            chart,
            rounds_left: ROUNDS_MAX,
        }
    }

    /// Selects the changes that may be derived. `seen` are the values that the run has started from, and `earlier` the hooks that
    /// always run before it. `of_other_version` has had the same values, and another version of the package.
    pub fn select(
        &mut self,
        seen: &Values,
        earlier: &[String],
        outside: OutsideInput,
        of_other_version: Option<&Repetition>,
    ) {
        self.outside = outside;
        let stored = &seen.patches;
        for ValuesChange { pointer, .. } in self.changes.iter().filter(|it| may_be_derived(it)) {
            let mut replaced = stored.entries.iter().filter(|it| is_within(&it.change.pointer, pointer));
            let replaces_state = replaced.any(|it| !stored.is_derived(it) || !earlier.contains(&it.hook));
            let [default, first, second] = [self.base, &self.run.values, &self.again.values].map(|it| at(it, pointer));
            if replaces_state || counts(default, first, second) {
                continue;
            }
            let is_of_chart = self.is_of_chart(pointer);
            if grows(first, second) || (is_of_chart && (first != second || !is_empty(default))) {
                self.candidates.insert(pointer.clone(), Evidence::Transforms);
            } else if is_of_chart
                && outside != OutsideInput::Credentials
                && !names_credential(pointer, first)
                && of_other_version.is_none_or(|it| at(&it.values, pointer) == first)
            {
                self.candidates.insert(pointer.clone(), Evidence::Fills);
            } else {
                continue;
            }
            if self.may_be_choice(pointer) || (first == second && !self.new_numbers(pointer).is_empty()) {
                self.probes.push(ValuesChange { pointer: pointer.clone(), value: Some(altered(first)) });
            }
        }
    }

    fn may_be_choice(&self, pointer: &str) -> bool {
        self.outside == OutsideInput::Objects && self.candidates.get(pointer) == Some(&Evidence::Fills)
    }

    /// The pointers of the whole numbers in a value that have no default.
    fn new_numbers(&self, pointer: &str) -> Vec<String> {
        let mut found = Vec::new();
        leaves(pointer, at(&self.run.values, pointer), &mut found);
        found
            .into_iter()
            .filter(|(leaf, it)| number(it).is_some() && is_empty(at(self.base, leaf)))
            .map(|it| it.0)
            .collect()
    }

    /// Whether a repetition that has read an [`altered`] value shows that value to be a choice or a counter.
    fn builds_on(&self, pointer: &str, probed: &Repetition) -> bool {
        let first = at(&self.run.values, pointer);
        if self.may_be_choice(pointer) {
            return at(&probed.values, pointer) != first || altered(first) == *first;
        }
        self.new_numbers(pointer).iter().any(|leaf| {
            let [first, result] = [&self.run.values, &probed.values].map(|it| at(it, leaf));
            counts(&Value::Null, &altered(first), result) || (matches!(number(first), Some(0 | 1)) && result != first)
        })
    }

    fn is_of_chart(&self, pointer: &str) -> bool {
        let key = pointer.split('/').nth(1).unwrap_or_default();
        self.base.pointer(&format!("/{key}")).is_some() || self.chart.is_some_and(|it| is_read_by(it, key))
    }

    /// The values for the next repetition, unless the result is known.
    #[must_use]
    pub fn next_input(&self) -> Option<Value> {
        if self.candidates.is_empty() || self.rounds_left == 0 {
            return None;
        }
        if !self.probes.is_empty() {
            return Some(changed(self.before, &self.probes).unwrap_or_default());
        }
        let state =
            Vec::from_iter(self.changes.iter().filter(|it| !self.candidates.contains_key(&it.pointer)).cloned());
        Some(changed(self.before, &state).unwrap_or_else(|_| self.before.clone()))
    }

    /// Takes the repetition for [`Self::next_input`].
    pub fn narrow(&mut self, fresh: Option<&Repetition>) {
        if !self.probes.is_empty() {
            for ValuesChange { pointer, .. } in std::mem::take(&mut self.probes) {
                if fresh.is_none_or(|it| self.builds_on(&pointer, it)) {
                    self.candidates.remove(&pointer);
                }
            }
            return;
        }
        let Some(fresh) = fresh else { return self.candidates.clear() };
        let count = self.candidates.len();
        self.candidates.retain(|it, _| fresh.values.pointer(it) == self.run.values.pointer(it));
        self.rounds_left -= 1;
        if self.candidates.len() < count && self.rounds_left > 0 {
            return;
        }
        // A candidate may be the flag that keeps the hook from making its state again.
        let remakes_state =
            self.changes.iter().map(|it| &it.pointer).filter(|it| !self.candidates.contains_key(*it)).any(|it| {
                let found = fresh.values.pointer(it);
                found != self.again.values.pointer(it) && found != self.run.values.pointer(it)
            });
        if self.candidates.len() < count || remakes_state || !fresh.effects.is_subset(&self.again.effects) {
            self.candidates.clear();
        }
        self.rounds_left = 0;
    }

    /// Checks that no value of the chart would grow with each run.
    ///
    /// # Errors
    /// `ValueAccumulates`.
    pub fn check_growth(&self, hook: &str, seen: &Values) -> Result<(), Failure> {
        // The other hook may set it afresh each time.
        let is_of_other =
            |pointer: &str| seen.patches.entries.iter().any(|it| it.hook != hook && it.change.pointer == pointer);
        let state = self.changes.iter().filter(|it| may_be_derived(it) && !self.candidates.contains_key(&it.pointer));
        let mut own = state.map(|it| &it.pointer).filter(|it| self.is_of_chart(it) && !is_of_other(it));
        let Some(pointer) = own.find(|it| grows(at(&self.run.values, it), at(&self.again.values, it))) else {
            return Ok(());
        };
        Err(Code::ValueAccumulates
            .failure(format!(
                "hook '{hook}' builds {pointer} on its own earlier output, so it would grow with each run"
            ))
            .hint(format!("compute it from ctx.values.base({pointer:?}), and keep state below /internal")))
    }

    /// The result.
    #[must_use]
    pub fn into_derived(self) -> Derived {
        self.candidates
    }
}
