//! `barbless test --health`: the `health_test.yaml` files of a directory of checks.
//!
//! As in Argo CD's own tests, the kind of the object selects the check, not the folder of the case, and the check runs
//! even if the object is being deleted.

use std::path::Path;
use std::time::Duration;

use barbless_engine::health::{HealthChecks, files};
use barbless_engine::report::{Exit, Report, printable};
use barbless_health::{Case, Checks, Health, Limits, cases};
use barbless_package::reason::Code;
use serde::Serialize;
use serde_json::json;

use crate::cli::Output;

/// Longer than in operation, so that a busy build server fails no test.
const DEADLINE: Duration = Duration::from_secs(10);

#[derive(Serialize)]
struct Ran {
    name: String,
    /// Why it failed, if it did.
    failure: Option<String>,
}

/// Runs the command.
///
/// # Errors
/// If a check or a file of cases is malformed, or there are none. A case that fails is no error.
pub(crate) fn test(directory: &Path, output: Output) -> Result<Exit, Report> {
    let checks = files::checks(&HealthChecks { health_dir: Some(directory.to_owned()), ..HealthChecks::default() })?;
    let mut ran = Vec::new();
    for (name, folder) in files::folders(directory)? {
        let path = folder.join("health_test.yaml");
        let text = path.is_file().then(|| files::text(&path)).transpose()?;
        let cases = text.as_deref().map_or(Ok(Vec::new()), cases).map_err(|why| {
            files::malformed(Code::BadHealthTest.as_str(), &path, why)
                .hint("each of `tests` has an inputPath and a healthStatus")
        })?;
        for case in &cases {
            ran.push(Ran { name: format!("{name}/{}", case.input_path), failure: run(&checks, &folder, case).err() });
        }
        if cases.is_empty() {
            ran.push(Ran { name, failure: Some("the check has no cases in a health_test.yaml".to_owned()) });
        }
    }
    let failures = ran.iter().filter_map(|one| Some(format!("FAILED {}: {}\n", one.name, one.failure.as_ref()?)));
    let failures: Vec<String> = failures.collect();
    let (passed, failed) = (ran.len() - failures.len(), failures.len());
    let text = format!("{}{passed} passed, {failed} failed\n", printable(&failures.concat(), true));
    crate::output::document(output, &json!({"passed": passed, "failed": failed, "cases": ran}), || text)?;
    Ok(if failed == 0 { Exit::Ok } else { Exit::ChecksFailed })
}

fn run(checks: &Checks, folder: &Path, case: &Case) -> Result<(), String> {
    let documents = files::manifests(&folder.join(&case.input_path)).map_err(|report| report.message)?;
    let object = documents.first().ok_or("the file is empty")?;
    let check = checks.custom(object).ok_or("no check matches the apiVersion and kind of the object")?;
    let limits = Limits { deadline: DEADLINE, ..Limits::default() };
    let answer = check.program.evaluate(object, jiff::Timestamp::now().as_second(), limits).answer;
    let found = answer.map_err(|error| format!("{}: {error}", check.origin))?;
    let shown = |health: &Option<Health>| {
        health.as_ref().map_or_else(|| "no status".to_owned(), |it| format!("{} {:?}", it.status, it.message))
    };
    if found == case.expected {
        Ok(())
    } else {
        Err(format!("expected {}, found {}", shown(&case.expected), shown(&found)))
    }
}
