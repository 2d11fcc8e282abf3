//! The invariant of the fault pass: no object is deleted that the same test keeps without faults.

use std::collections::BTreeSet;
use std::path::PathBuf;

use axum::body::Body;
use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::middleware::{Next, from_fn};
use axum::response::Response;

use super::append;

/// Set to delay each response to the test itself, so that the program finishes its work before the test ends.
pub(crate) const SLOW_OBSERVER: &str = "BARBLESS_SLOW_OBSERVER";
const CREATED: &str = "created ";
const DELETED: &str = "deleted ";

/// Records the creations and deletions that pass through a router, as lines `VERB TEST PATH` in a log.
pub(crate) fn record(router: axum::Router, test: String, log: PathBuf, has_faults: bool) -> axum::Router {
    router.layer(from_fn(move |request: Request, next: Next| {
        let (method, log) = (request.method().clone(), log.clone());
        let mut object = format!("{test} {}", request.uri().path());
        let is_dry_run = request.uri().query().unwrap_or_default().contains("dryRun");
        let deletes = method == Method::DELETE && !is_dry_run;
        // Without faults the request is enough: the test may end before the response.
        if deletes && !has_faults {
            append(&log, &format!("{DELETED}{object}"));
        }
        async move {
            let mut response = next.run(request).await;
            if deletes && response.status().is_success() {
                append(&log, &format!("{DELETED}{object}"));
            } else if response.status() == StatusCode::CREATED && !is_dry_run {
                if method == Method::POST {
                    let (parts, body) = response.into_parts();
                    let bytes = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
                    let created: serde_json::Value = serde_json::from_slice(&bytes).unwrap_or_default();
                    object = format!("{object}/{}", created["metadata"]["name"].as_str().unwrap_or_default());
                    response = Response::from_parts(parts, Body::from(bytes));
                }
                append(&log, &format!("{CREATED}{object}"));
            }
            response
        }
    }))
}

pub(crate) fn has_slow_observer() -> bool {
    std::env::var_os(SLOW_OBSERVER).is_some()
}

/// The API as the test itself sees it.
pub(crate) fn observed(router: axum::Router) -> axum::Router {
    if !has_slow_observer() {
        return router;
    }
    router.layer(from_fn(async |request: Request, next: Next| {
        let response = next.run(request).await;
        tokio::time::sleep(std::time::Duration::from_millis(400)).await;
        response
    }))
}

/// The deletions in the log of a run with faults of objects that were kept in the log without faults.
pub(crate) fn unexpected(log: &str, fault_free: &str) -> BTreeSet<String> {
    // A failed attempt takes a revision, so a test that deletes records may delete ones with other numbers.
    let any_revision = |line: &str| match line.contains("/sh.helm.release.v1.") {
        true => line.trim_end_matches(|c: char| c.is_ascii_digit()).to_owned(),
        false => line.to_owned(),
    };
    let fault_free: BTreeSet<_> = fault_free.lines().map(any_revision).collect();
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
    let logs = [(); 2].map(|()| tempfile::NamedTempFile::new().unwrap());
    let first = ["POST /pvcs", "PATCH /maps/both", "DELETE /maps/both"];
    let more = ["DELETE /pvcs/kept", "DELETE /pvcs/of-a-controller", "PATCH /maps/late", "DELETE /maps/late"];
    for (log, has_faults, requests) in
        [(&logs[0], false, first.to_vec()), (&logs[1], true, [&first[..], &more].concat())]
    {
        let respond = async |method: Method| {
            let status = if method == Method::DELETE { StatusCode::OK } else { StatusCode::CREATED };
            (status, r#"{"metadata": {"name": "kept"}}"#)
        };
        let router =
            record(axum::Router::new().fallback(respond), "example".to_owned(), log.path().to_owned(), has_faults);
        let client = barbless_engine::setup::client_by(router, "default");
        for (method, path) in requests.iter().filter_map(|it| it.split_once(' ')) {
            let request = axum::http::Request::builder().method(method).uri(path);
            client.request_text(request.body(Vec::new()).unwrap()).await.unwrap();
        }
    }
    let [fault_free, log] = logs.map(|log| std::fs::read_to_string(log).unwrap());
    assert_eq!(Vec::from_iter(unexpected(&log, &fault_free)), ["example /pvcs/kept", "example /pvcs/of-a-controller"]);
}
