//! The program is killed with SIGKILL at each step of a life: when a write has been carried out and not answered.

use std::collections::BTreeSet;
use std::sync::Mutex;

use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};

use super::*;

/// Between one process and the API.
#[derive(Clone)]
struct Trap {
    /// The steps at which a process was killed already.
    passed: Arc<Mutex<BTreeSet<String>>>,
    sprung: CancellationToken,
    /// One write at a time, so that none is under way when the process dies.
    turn: Arc<tokio::sync::Mutex<()>>,
}

/// The step of a life that a write is.
fn step(method: &str, path: &str, body: &Value) -> Option<String> {
    let (_, object) = path.split_once("/namespaces/")?.1.split_once('/')?;
    match object.split('/').next()? {
        "applications" if object.ends_with("/status") => {
            Some(format!("status {} {}", body["status"]["deletionStep"], body["status"]["suspensionStep"]))
        }
        "applications" | "configmaps" => Some(format!("{method} {object} {}", body["metadata"]["labels"]["witness"])),
        // Without the revision: each attempt makes a new one.
        "secrets" => {
            let state = body.as_array().into_iter().flatten().find(|it| it["path"] == "/metadata/labels/status");
            Some(format!("{method} record {}", state.map_or(&body["metadata"]["labels"]["status"], |it| &it["value"])))
        }
        _ => None,
    }
}

async fn trapped(State(trap): State<Trap>, request: Request, next: Next) -> Response {
    if request.method() == "GET" {
        return next.run(request).await;
    }
    let (parts, body) = request.into_parts();
    let body = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
    let step = step(parts.method.as_str(), parts.uri.path(), &serde_json::from_slice(&body).unwrap_or_default());
    let _turn = trap.turn.lock().await;
    if !trap.sprung.is_cancelled() {
        let answer = next.run(Request::from_parts(parts, body.into())).await;
        if !answer.status().is_success() || !step.is_some_and(|step| trap.passed.lock().unwrap().insert(step)) {
            return answer;
        }
        trap.sprung.cancel();
    }
    axum::http::StatusCode::BAD_GATEWAY.into_response()
}

/// Runs operators, one after the other, until `done`. Each is killed at the first step at which none was before.
/// Gives the steps.
async fn killed_until<F: Future>(env: &OperatorEnv, done: impl Fn() -> F) -> BTreeSet<String> {
    let passed = Arc::default();
    loop {
        let trap = Trap { passed: Arc::clone(&passed), sprung: CancellationToken::new(), turn: Arc::default() };
        let _serving = env.serve(env.api.router().layer(from_fn_with_state(trap.clone(), trapped))).await;
        let mut process = env.program().args(env.arguments(&[])).stderr(operator_log(env.path("log"))).spawn().unwrap();
        let is_done = tokio::select! {
            () = trap.sprung.cancelled() => false,
            _ = done() => true,
            ended = process.wait() => panic!("the operator has ended by itself: {ended:?}"),
        };
        trap.sprung.cancel();
        drop(trap.turn.lock().await);
        process.kill().await.unwrap();
        // The next one would wait for ten minutes.
        env.tamper_with_lease(json!({"holderIdentity": null})).await;
        if is_done {
            return passed.lock().unwrap().clone();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "sweeps: kills the operator at each write"]
async fn install_upgrade_suspension_and_deletion_end_right_whenever_the_process_is_killed() {
    let env = OperatorEnv::new().await;
    let dropped = "{apiVersion: v1, kind: ConfigMap, metadata: {name: dropped}}";
    env.publish(&witnessed("shop", "1.0.0", NEEDS_DB).with("templates/dropped.yaml", dropped));
    env.publish(&witnessed("shop", "2.0.0", NEEDS_DB));
    let with_db = json!({"modules": {"db": "1.0.0"}});
    env.platform(&with_db);
    env.install("web", "shop", json!({})).await;
    let steps = killed_until(&env, || env.ready("web")).await;
    assert!(steps.contains("PATCH configmaps/dropped null"), "{steps:#?}");
    let uid = env.config_map("web-config").await["metadata"]["uid"].clone();

    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    let steps = killed_until(&env, || env.ready("web")).await;
    assert!(steps.contains("DELETE configmaps/dropped null"), "{steps:#?}");
    let config = env.config_map("web-config").await;
    assert_eq!([&config["data"]["version"], &config["metadata"]["uid"]], [&json!("2.0.0"), &uid]);
    assert_eq!(env.marks("web").await[2..], [0, 0]);

    // A delete hook runs once, and once more for the process that died before it could write the next step down.
    env.platform(&json!({"modules": {}}));
    let steps = killed_until(&env, || env.suspended("web")).await;
    assert_eq!(env.marks("web").await[2..], [2, 2], "{steps:#?}");
    assert!(env.config_map("d8a-web-orphan").await.is_object());

    env.platform(&with_db);
    killed_until(&env, || env.ready("web")).await;
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    let steps = killed_until(&env, || env.wait_for_application("web", "gone", Value::is_null)).await;
    assert_eq!(steps.iter().filter(|step| step.starts_with("status \"")).count(), 7, "{steps:#?}");
    assert_eq!(env.marks("web").await[2..], [4, 4], "{steps:#?}");
    for kind in ["ConfigMap", "Secret"] {
        assert_eq!(env.list(kind, "packages.deckhouse.io/instance").await, Vec::<Value>::new());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_ends_the_program_well_and_frees_the_lease() {
    use rustix::process::{Pid, Signal, kill_process};
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let _serving = env.serve(env.api.router()).await;
    let mut process = env.program().args(env.arguments(&[])).stderr(operator_log(env.path("log"))).spawn().unwrap();
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    kill_process(Pid::from_raw(process.id().unwrap().cast_signed()).unwrap(), Signal::TERM).unwrap();
    assert!(with_timeout("the operator to exit", process.wait()).await.unwrap().success());
    assert_eq!(env.object("coordination.k8s.io/v1", "Lease", "barbless").await["spec"]["holderIdentity"], Value::Null);
    env.ready("web").await;
}
