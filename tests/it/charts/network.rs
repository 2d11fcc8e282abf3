//! What a command sends to the API server, and how it treats warnings and silence.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::body::{Body, Bytes};
use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::Response;
use serde_json::json;

use super::chart;
use super::parity::operator_flags;
use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture, WORKLOAD};
use crate::support::{OperatorEnv, eventually};

const PASSWORD: &str = "correct-horse-battery";

/// One warning comes with each write of a ConfigMap, and another only if that is no dry run.
async fn warn(request: Request, next: Next) -> Response {
    let uri = request.uri().to_string();
    let is_write = request.method() == "PATCH" && uri.contains("/configmaps/");
    let mut response = next.run(request).await;
    let late = (!uri.contains("dryRun")).then_some("late");
    for word in ["early"].into_iter().chain(late).filter(|_| is_write) {
        response.headers_mut().append("warning", format!(r#"299 - "{word} about {PASSWORD}""#).parse().unwrap());
    }
    response
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_shows_each_warning_once() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[]).await;
    let _server = fixture.env.serve(fixture.env.api.router().layer(from_fn(warn))).await;
    for (flags, counts) in [("--dry-run", [1, 0]), ("", [1, 1])] {
        let shown = fixture.upgrade(&format!("--set password={PASSWORD} {flags}"), 0).await;
        assert_eq!(["early about", "late about"].map(|it| shown.matches(it).count()), counts, "{shown}");
        assert!(!shown.contains(PASSWORD), "{shown}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_writes_an_event_for_each_warning_and_application() {
    let env = OperatorEnv::new().await;
    chart(&env.path("packages"), "web", &[]);
    let _operator = env.operator_on(env.api.router().layer(from_fn(warn)), &[]).await;
    for name in ["a", "b"] {
        env.install(name, "web", json!({"password": PASSWORD})).await;
        env.ready(name).await;
    }
    eventually("four Events", async || {
        let mut events = env.list("Event", "").await;
        events.retain(|it| it["reason"] == "ApiWarning");
        assert!(!json!(events).to_string().contains(PASSWORD));
        (events.len() == 4).then_some(()).ok_or_else(|| json!(events).to_string())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_silent_watch_does_not_undo_a_release_that_is_ready() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[WORKLOAD]).await;
    let silence = async |request: Request, next: Next| match request.uri().to_string().contains("watch=true") {
        true => Response::new(Body::from_stream(futures::stream::pending::<std::io::Result<Bytes>>())),
        false => next.run(request).await,
    };
    let _server = fixture.env.serve(fixture.env.api.router().layer(from_fn(silence))).await;
    let shown = fixture.upgrade("--atomic --timeout 30s", 0).await;
    assert!(shown.contains("is deployed as revision 1"), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_reads_objects_together_and_an_uninstall_lists_only_its_own_secrets() {
    let secrets =
        "{{ range until 5 }}\n---\n{apiVersion: v1, kind: Secret, metadata: {name: 'own-{{ . }}'}}\n{{ end }}";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/secrets.yaml", secrets)]).await;
    fixture.upgrade("", 0).await;
    let (sender, reads) = std::sync::mpsc::channel();
    let record = from_fn(move |request: Request, next: Next| {
        if request.method() == "GET" {
            sender.send(request.uri().to_string()).unwrap();
        }
        next.run(request)
    });
    let _server = fixture.env.serve(fixture.env.api.router().layer(record)).await;

    fixture.upgrade("--dry-run", 0).await;
    assert_eq!(reads.try_iter().filter(|it| it.contains("/secrets/own-")).count(), 0);
    super::standalone::run(&fixture.env, "uninstall web --yes --no-operator", 0).await;
    let lists = Vec::from_iter(reads.try_iter().filter(|it| it.contains("/secrets?")));
    assert!(lists.len() <= 5 && lists.iter().all(|it| it.contains("Selector=")), "{lists:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_whose_state_is_unknown_is_not_undone() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[WORKLOAD]).await;
    let is_applied = Arc::new(AtomicBool::new(false));
    let silence = from_fn(move |request: Request, next: Next| {
        let uri = request.uri().to_string();
        let is_read = request.method() == "GET";
        let is_silent = uri.contains("/deployments")
            && !uri.contains("dryRun")
            && is_applied.fetch_or(!is_read, Ordering::Relaxed)
            && is_read;
        async move {
            match is_silent || uri.contains("watch=true") {
                true => std::future::pending().await,
                false => next.run(request).await,
            }
        }
    });
    let _server = fixture.env.serve(fixture.env.api.router().layer(silence)).await;
    let shown = fixture.upgrade("--atomic --timeout 25s", 1).await;
    assert!(shown.contains("unknown, so nothing was undone"), "{shown}");
    assert!(fixture.env.api.writes().iter().all(|it| it.verb != "delete"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_operator_does_not_get_a_ready_release_uninstalled() {
    let env = OperatorEnv::new().await;
    chart(&env.path("packages"), "web", &[WORKLOAD]);
    env.configure(&json!({}), &json!([{"packages": ["*"], "asRequested": true}]));
    let _server = env.serve(env.api.router()).await;
    let silence = async |request: Request, next: Next| {
        let uri = request.uri().to_string();
        match uri.contains("/deployments") && uri.contains("watch=true") {
            true => Response::new(Body::from_stream(futures::stream::pending::<std::io::Result<Bytes>>())),
            false => next.run(request).await,
        }
    };
    let operator = env.operator_on(env.api.router().layer(from_fn(silence)), &[]).await;
    operator.leads().await;

    let shown =
        run(&env, &format!("install web packages/web --yes --atomic --timeout 30s {}", operator_flags(&env)), 0).await;
    assert!(shown.contains("is deployed as revision"), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_that_hangs_at_the_deadline_undoes_nothing() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[]).await;
    let silence = async |request: Request, next: Next| {
        let uri = request.uri().to_string();
        let hangs = request.method() == "PATCH" && uri.contains("/configmaps") && !uri.contains("dryRun");
        let response = next.run(request).await;
        if hangs { std::future::pending().await } else { response }
    };
    let _server = fixture.env.serve(fixture.env.api.router().layer(from_fn(silence))).await;
    let shown = fixture.upgrade("--atomic --timeout 15s", 1).await;
    assert!(shown.contains("unknown, so nothing was undone"), "{shown}");
    assert!(fixture.env.api.writes().iter().all(|it| it.verb != "delete"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_login_that_would_not_be_used_is_refused() {
    for mode in [Mode::Operator, Mode::Standalone] {
        let fixture = ReleaseFixture::start(mode, &[]).await;
        fixture.upgrade("", 0).await;
        fixture.upgrade("--set replicas=2", 0).await;
        for command in ["rollback web 1", "uninstall web --yes", "run web backup"] {
            let shown = run(&fixture.env, &format!("{command} --username ci --password token"), 2).await;
            assert!(shown.contains("--username is used only"), "{shown}");
        }
    }
}
