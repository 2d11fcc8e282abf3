//! The invariant of the fault pass: no object is deleted that the same test keeps without faults.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;
use std::sync::Mutex;

use axum::extract::Request;
use axum::http::Method;
use axum::middleware::{Next, from_fn};

/// Names the file to which a process appends the deletions that succeeded.
pub(crate) const LOG: &str = "BARBLESS_DELETION_LOG";

/// The deletions that were requested in this process, as `TEST PATH`.
static REQUESTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Records the deletions that pass through a router.
pub(crate) fn record(router: axum::Router, test: String, log: Option<std::path::PathBuf>) -> axum::Router {
    router.layer(from_fn(move |request: Request, next: Next| {
        let deletes =
            request.method() == Method::DELETE && !request.uri().query().unwrap_or_default().contains("dryRun");
        let (line, log) = (deletes.then(|| format!("{test} {}", request.uri().path())), log.clone());
        if log.is_none() {
            REQUESTED.lock().unwrap().extend(line.clone());
        }
        async move {
            let response = next.run(request).await;
            if let Some((line, log)) = line.zip(log).filter(|_| response.status().is_success()) {
                let mut file = std::fs::File::options().append(true).open(log).unwrap();
                file.write_all(format!("{line}\n").as_bytes()).unwrap();
            }
            response
        }
    }))
}

/// The deletions in a log that the tests of this process did not make.
pub(crate) fn unexpected(log: &Path) -> BTreeSet<String> {
    // A failed attempt takes a revision, so a test that deletes records may delete ones with other numbers.
    let any_revision = |line: &str| match line.contains("/sh.helm.release.v1.") {
        true => line.trim_end_matches(|c: char| c.is_ascii_digit()).to_owned(),
        false => line.to_owned(),
    };
    let expected: BTreeSet<_> = REQUESTED.lock().unwrap().iter().map(|line| any_revision(line)).collect();
    let log = std::fs::read_to_string(log).unwrap();
    log.lines().filter(|line| !expected.contains(&any_revision(line))).map(str::to_owned).collect()
}

#[tokio::test]
async fn a_deletion_that_only_the_second_run_makes_is_reported() {
    let log = tempfile::NamedTempFile::new().unwrap();
    for (log, paths) in [(None, &["/pods/a"][..]), (Some(log.path().to_owned()), &["/pods/a", "/pvcs/b"])] {
        let router = record(axum::Router::new().fallback(async || "{}"), "example".to_owned(), log);
        let client = barbless::app::client_by(router, "default");
        for path in paths {
            client.request_text(axum::http::Request::delete(*path).body(Vec::new()).unwrap()).await.unwrap();
        }
    }
    assert_eq!(Vec::from_iter(unexpected(log.path())), ["example /pvcs/b"]);
}
