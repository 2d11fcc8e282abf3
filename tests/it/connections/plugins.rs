//! Credential plugins: when they run, and what their errors show.

use std::path::Path;

use axum::extract::Request;
use axum::http::StatusCode;
use serde_json::{Value, json};

use super::{proxy_to, recorder, run, write_kubeconfig};
use crate::support::tls::with_tls;

/// A user whose plugin returns `token-N` on its Nth run and fails after `successes` runs. Each run writes its request to the
/// file `runs`.
fn user_with_plugin(folder: &Path, successes: u32) -> Value {
    let runs = folder.join("runs");
    std::fs::write(&runs, "").unwrap();
    let script = format!(
        r#"echo "$KUBERNETES_EXEC_INFO" >>"$RUNS"
        n=0; while read -r _; do n=$((n + 1)); done <"$RUNS"
        [ $n -le {successes} ] || {{ echo 'the session has expired' >&2; exit 1; }}
        echo '{{"status": {{"token": "token-'$n'"}}}}'"#
    );
    json!({"exec": {
        "apiVersion": "client.authentication.k8s.io/v1beta1",
        "command": "/bin/sh", "args": ["-c", script, "--secret=canary"],
        "env": [{"name": "RUNS", "value": runs}, {"name": "KEY", "value": "canary"}],
    }})
}

fn runs(folder: &Path) -> Vec<Value> {
    let text = std::fs::read_to_string(folder.join("runs")).unwrap();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_401_runs_the_plugin_again_and_repeats_the_request_once() {
    let folder = tempfile::tempdir().unwrap();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, _) = with_tls(&listener.local_addr().unwrap().to_string(), "api.example.com").await;
    let echo = axum::Router::new().fallback(async |request: Request| {
        let is_accepted = request.uri().path() == "/echo" && request.headers()["authorization"] == "Bearer token-2";
        (if is_accepted { StatusCode::OK } else { StatusCode::UNAUTHORIZED }, request.into_body())
    });
    tokio::spawn(axum::serve(listener, echo).into_future());

    for proxy in [String::new(), proxy_to(&address).await] {
        let cluster =
            json!({"server": format!("https://{address}"), "insecure-skip-tls-verify": true, "proxy-url": proxy});
        let mut user = user_with_plugin(folder.path(), 9);
        // Each client of a process would otherwise share one plugin.
        user["exec"]["args"][2] = json!(proxy);
        user["exec"]["interactiveMode"] = json!("Never");
        write_kubeconfig(folder.path(), &cluster, &user);
        let (client, _) = barbless_engine::setup::connect(Some(&folder.path().join("config")), None).await.unwrap();
        let post = |path: &str| axum::http::Request::post(path).body(b"body".to_vec()).unwrap();

        for _ in 0..3 {
            assert_eq!(client.request_text(post("/echo")).await.unwrap(), "body");
        }
        assert_eq!(runs(folder.path()).len(), 2);
        let refused = client.request_text(post("/refused")).await.unwrap_err();
        assert!(matches!(&refused, kube::Error::Api(status) if status.code == 401), "{refused}");
        assert_eq!(runs(folder.path()).len(), 3);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plugin_that_fails_first_or_later_shows_no_arguments_and_no_environment() {
    let folder = tempfile::tempdir().unwrap();
    let (server, _) = with_tls(&recorder().await.0, "api.example.com").await;
    for proxy in [String::new(), proxy_to(&server).await] {
        for successes in [0, 1] {
            let cluster =
                json!({"server": format!("https://{server}"), "insecure-skip-tls-verify": true, "proxy-url": proxy});
            write_kubeconfig(folder.path(), &cluster, &user_with_plugin(folder.path(), successes));
            let stderr = run(folder.path(), "get --kubeconfig config --log-level trace", &[]).await;
            assert!(stderr.contains("the credential plugin /bin/sh failed"), "{stderr}");
            assert!(stderr.contains("the session has expired") && !stderr.contains("canary"), "{stderr}");
            assert_eq!(runs(folder.path())[0]["spec"], json!({"interactive": false}));
        }
    }
}
