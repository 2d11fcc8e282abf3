//! The invariant of the fault pass: no object is deleted that the same test keeps without faults.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::middleware::{Next, from_fn};
use axum::response::Response;

/// Names the file to which a process appends its creations and deletions.
pub(crate) const LOG: &str = "BARBLESS_DELETION_LOG";
/// Set to delay each response to the test itself, so that the program finishes its work before the test ends.
pub(crate) const SLOW_OBSERVER: &str = "BARBLESS_SLOW_OBSERVER";
const CREATED: &str = "created ";
const DELETED: &str = "deleted ";

/// The creations and deletions of a process without that file, as `VERB TEST PATH`.
static FAULT_FREE: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

fn note(line: String, log: Option<&Path>) {
    match log {
        Some(log) => {
            let mut file = std::fs::File::options().append(true).open(log).unwrap();
            file.write_all((line + "\n").as_bytes()).unwrap();
        }
        None => drop(FAULT_FREE.lock().unwrap().insert(line)),
    }
}

/// Records the creations and deletions that pass through a router.
pub(crate) fn record(router: axum::Router, test: String, log: Option<PathBuf>) -> axum::Router {
    router.layer(from_fn(move |request: Request, next: Next| {
        let (method, log) = (request.method().clone(), log.clone());
        let mut object = format!("{test} {}", request.uri().path());
        let is_dry_run = request.uri().query().unwrap_or_default().contains("dryRun");
        let deletes = method == Method::DELETE && !is_dry_run;
        // Without faults the request is enough: the test may end before the response.
        if deletes && log.is_none() {
            note(format!("{DELETED}{object}"), None);
        }
        async move {
            let mut response = next.run(request).await;
            if deletes && response.status().is_success() {
                note(format!("{DELETED}{object}"), log.as_deref());
            } else if response.status() == StatusCode::CREATED && !is_dry_run {
                if method == Method::POST {
                    let (parts, body) = response.into_parts();
                    let bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
                    let created: serde_json::Value = serde_json::from_slice(&bytes).unwrap_or_default();
                    object = format!("{object}/{}", created["metadata"]["name"].as_str().unwrap_or_default());
                    response = Response::from_parts(parts, Body::from(bytes));
                }
                note(format!("{CREATED}{object}"), log.as_deref());
            }
            response
        }
    }))
}

/// The API as the test itself sees it.
pub(crate) fn observed(router: axum::Router) -> axum::Router {
    if std::env::var_os(SLOW_OBSERVER).is_none() {
        return router;
    }
    router.layer(from_fn(async |request: Request, next: Next| {
        let response = next.run(request).await;
        tokio::time::sleep(std::time::Duration::from_millis(400)).await;
        response
    }))
}

/// Adds the log of another run without faults to what this process did.
pub(crate) fn add_fault_free(log: &Path) {
    FAULT_FREE.lock().unwrap().extend(std::fs::read_to_string(log).unwrap().lines().map(str::to_owned));
}

/// The deletions in a log of objects that the tests of this process kept.
pub(crate) fn unexpected(log: &Path) -> BTreeSet<String> {
    // A failed attempt takes a revision, so a test that deletes records may delete ones with other numbers.
    let any_revision = |line: &str| match line.contains("/sh.helm.release.v1.") {
        true => line.trim_end_matches(|c: char| c.is_ascii_digit()).to_owned(),
        false => line.to_owned(),
    };
    let fault_free: BTreeSet<_> = FAULT_FREE.lock().unwrap().iter().map(|line| any_revision(line)).collect();
    let log = std::fs::read_to_string(log).unwrap();
    let lines: BTreeSet<&str> = log.lines().collect();
    let was_kept = |object: &&str| {
        let [created, deleted] = [CREATED, DELETED].map(|verb| format!("{verb}{object}"));
        // What only the slower run got to create, such as the object of a scheduled hook, did not exist in the other one.
        let existed = fault_free.contains(&any_revision(&created)) || !lines.contains(&*created);
        existed && !fault_free.contains(&any_revision(&deleted))
    };
    lines.iter().filter_map(|line| line.strip_prefix(DELETED)).filter(was_kept).map(str::to_owned).collect()
}

#[tokio::test]
async fn a_deletion_that_only_the_second_run_makes_is_reported() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let first = ["POST /pvcs", "PATCH /maps/both", "DELETE /maps/both"];
    let more = ["DELETE /pvcs/kept", "DELETE /pvcs/of-a-controller", "PATCH /maps/late", "DELETE /maps/late"];
    for (log, requests) in [(None, first.to_vec()), (Some(log.path().to_owned()), [&first[..], &more].concat())] {
        let respond = async |method: Method| {
            let status = if method == Method::DELETE { StatusCode::OK } else { StatusCode::CREATED };
            (status, r#"{"metadata": {"name": "kept"}}"#)
        };
        let router = record(axum::Router::new().fallback(respond), "example".to_owned(), log);
        let client = barbless::app::client_by(router, "default");
        for (method, path) in requests.iter().filter_map(|it| it.split_once(' ')) {
            let request = axum::http::Request::builder().method(method).uri(path);
            client.request_text(request.body(Vec::new()).unwrap()).await.unwrap();
        }
    }
    assert_eq!(Vec::from_iter(unexpected(log.path())), ["example /pvcs/kept", "example /pvcs/of-a-controller"]);
}
