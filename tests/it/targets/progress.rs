//! What `.ci/run --all` keeps of each pass, so that `--resume` repeats only the tests that have not passed.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The variable with the folder of these files.
const STORE: &str = "BARBLESS_PASSED_PASSES";

/// The tests of a pass that have passed.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Progress {
    pub(super) tests: BTreeSet<String>,
    /// What their scenarios have logged. The second word of each line is the name of a test.
    pub(super) log: String,
}

fn file(pass: &str) -> Option<PathBuf> {
    Some(PathBuf::from(std::env::var_os(STORE)?).join(pass))
}

impl Progress {
    pub(super) fn load(pass: &str) -> Self {
        let read = |file| serde_json::from_slice(&std::fs::read(file).ok()?).ok();
        file(pass).and_then(read).unwrap_or_default()
    }

    pub(super) fn store(&self, pass: &str) {
        if let Some(file) = file(pass) {
            std::fs::write(file, serde_json::to_vec(self).unwrap()).unwrap();
        }
    }

    /// Leaves out all other tests.
    pub(super) fn of(mut self, tests: &[&str]) -> Self {
        self.tests.retain(|it| tests.contains(&it.as_str()));
        let is_kept = |line: &&str| line.split_whitespace().nth(1).is_some_and(|test| self.tests.contains(test));
        let log = self.log.split_inclusive('\n').filter(is_kept).collect();
        Self { tests: self.tests, log }
    }

    pub(super) fn followed_by(&self, later: &Self) -> Self {
        Self { tests: &self.tests | &later.tests, log: format!("{}{}", self.log, later.log) }
    }
}
