//! The values that hooks have set and that no render has shown to be public.
//!
//! Only a render tells whether a new value is a password. Until then it is *provisionally secret*: it is redacted in what
//! hooks log and in the views of the operator, but it is not registered, so templates, attachments and the status still get it.

use std::collections::{BTreeSet, VecDeque};

use barbless_package::limits::RUN_RECORDS;
use barbless_package::run::{LogLine, RunEnd, RunRecord, ValuesChange};
use serde_json::Value;

use super::secrets::output::RunOutput;
use super::secrets::{self, Secrets};
use super::{BYTES_MAX, Redactor, TEXTS_MAX};

/// What a [`Redactor`] knows about the values of hooks.
#[derive(Default)]
pub(super) struct HookValueState {
    /// The texts that the last render had, and that are in no Secret.
    public: BTreeSet<String>,
    /// The runs since then, oldest first.
    runs: VecDeque<ProvisionalRun>,
}

/// A stored run with texts that were provisionally secret at its time.
#[derive(Clone)]
pub(crate) struct ProvisionalRun {
    pub(crate) id: u64,
    /// Those that it has committed.
    pub(crate) committed: BTreeSet<String>,
    /// Those that its record lists as secret only because its log or error has them.
    pub(crate) withheld: Vec<String>,
}

impl ProvisionalRun {
    fn bytes(&self) -> usize {
        self.committed.iter().chain(&self.withheld).map(|it| size_of::<String>() + it.len()).sum()
    }

    /// Corrects the secrets that its record lists, and returns whether they have changed.
    pub(crate) fn correct(&self, record: &mut RunRecord, verdict: &Classification) -> bool {
        let mut told = BTreeSet::from_iter(record.told.iter().cloned());
        told.retain(|it| !(self.withheld.contains(it) && verdict.public.contains(it)));
        told.extend(self.committed.intersection(&verdict.secret).cloned());
        let is_changed = told.iter().ne(&record.told);
        record.told = Vec::from_iter(told);
        is_changed
    }
}

/// What a render has made of the values of hooks.
#[derive(Default)]
pub(crate) struct Classification {
    /// The texts that are a secret or a part of one.
    secret: BTreeSet<String>,
    public: BTreeSet<String>,
}

/// The strings and numbers that changes set, in each form that redaction looks for.
pub(crate) fn texts_of<'a>(changes: impl IntoIterator<Item = &'a ValuesChange>) -> BTreeSet<String> {
    // An output is set in order to be shown.
    texts_in(changes.into_iter().filter(|it| !it.is_output()).filter_map(|it| it.value.as_ref()))
}

fn texts_in<'a>(values: impl IntoIterator<Item = &'a Value>) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for value in values {
        secrets::texts(value, &mut |text| {
            secrets::forms(text, &mut |form| {
                if found.len() < TEXTS_MAX {
                    found.insert(form.to_owned());
                }
            });
        });
    }
    found
}

/// Those of the texts that a hook has put into its log or its error.
pub(crate) fn mentioned(texts: BTreeSet<String>, log: &[LogLine], end: &RunEnd) -> Vec<String> {
    RunOutput::of_messages(log, end).matches(&Secrets::registered(Vec::from_iter(texts), Vec::new()))
}

impl Redactor {
    /// Those of the texts that are provisionally secret. A copy of a setting is as secret as that setting.
    pub(crate) fn provisional(&self, mut texts: BTreeSet<String>, settings: &Value) -> BTreeSet<String> {
        let known = self.known();
        texts.retain(|it| !known.hook_values.public.contains(it));
        if texts.is_empty() {
            return texts;
        }
        let names = Vec::from_iter(known.names.iter().map(String::as_str)).join("\0");
        drop(known);
        let of_settings = texts_in([settings]);
        texts.retain(|it| !of_settings.contains(it) && !names.contains(it.as_str()));
        texts
    }

    /// Remembers a run until the next render.
    pub(crate) fn add_provisional_run(&self, run: ProvisionalRun) {
        if run.committed.is_empty() && run.withheld.is_empty() {
            return;
        }
        let runs = &mut self.known().hook_values.runs;
        runs.push_back(run);
        let mut bytes: usize = runs.iter().map(ProvisionalRun::bytes).sum();
        while runs.len() > RUN_RECORDS || (runs.len() > 1 && bytes > BYTES_MAX) {
            bytes -= runs.pop_front().map_or(0, |it| it.bytes());
        }
    }

    /// The runs that a render classifies if it begins now.
    pub(crate) fn provisional_runs(&self) -> Vec<ProvisionalRun> {
        Vec::from_iter(self.known().hook_values.runs.iter().cloned())
    }

    /// Classifies the texts of a render whose objects are registered, and forgets the runs that came before it.
    pub(crate) fn classify(&self, mut texts: BTreeSet<String>, runs: &[ProvisionalRun]) -> Classification {
        // A value that was overwritten before the render never reaches a Secret.
        texts.extend(runs.iter().flat_map(|it| &it.committed).cloned());
        let mut verdict = Classification::default();
        if !texts.is_empty() {
            let mut contents = RunOutput::default();
            self.secrets().texts().iter().for_each(|it| contents.add(it));
            let candidates = Secrets::registered(Vec::from_iter(texts.iter().cloned()), Vec::new());
            verdict.secret = BTreeSet::from_iter(contents.matches(&candidates));
            verdict.public = &texts - &verdict.secret;
        }
        let state = &mut self.known().hook_values;
        state.public.clone_from(&verdict.public);
        state.runs.retain(|it| runs.iter().all(|run| run.id != it.id));
        verdict
    }
}
