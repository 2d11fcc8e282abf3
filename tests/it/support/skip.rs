//! Skips a test that needs a missing program. The tests in `tests/devcluster` include this file too.

use std::io::Write as _;

/// Starts the line `SKIPPED: TEST needs WHAT`. `tests/run` collects these lines and repeats them at its end.
pub(crate) const SKIPPED: &str = "SKIPPED: ";

/// `tests/run` sets this for the tests that are not ignored. They must not depend on what is installed.
pub(crate) const NO_PROGRAMS: &str = "BARBLESS_NO_PROGRAMS";

/// Reports that the current test cannot go on. The caller then returns. With `CI=true`, this fails the test instead.
pub(crate) fn skip(missing: &str) {
    assert!(!std::env::var("CI").is_ok_and(|it| it == "true"), "CI needs {missing}");
    let line = format!("{SKIPPED}{} needs {missing}\n", std::thread::current().name().unwrap_or("a test"));
    // The harness would capture the output of `println!`.
    std::io::stdout().write_all(line.as_bytes()).unwrap();
}

/// Calls [`skip`] and returns true if a program is not installed.
#[must_use]
pub(crate) fn skip_without(program: &str) -> bool {
    assert!(std::env::var_os(NO_PROGRAMS).is_none(), "add #[ignore = \"programs: needs {program}\"] to this test");
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_missing = !std::env::split_paths(&path).any(|folder| folder.join(program).is_file());
    if is_missing {
        skip(program);
    }
    is_missing
}
