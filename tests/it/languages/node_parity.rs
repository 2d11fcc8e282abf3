//! Runs `tests/languages/node-parity` on Node.js and on Barbless, against one HTTP server.

use std::io::Write as _;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, mpsc};
use std::time::Instant;

use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::Redirect;
use axum::routing::any;
use serde_json::{Value, json};

use super::{copy, has_tools, root, succeeds, text, write};

fn server(results: mpsc::Sender<Value>) -> axum::Router {
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    gzip.write_all(b"[\"unpacked\"]").unwrap();
    let gzip = gzip.finish().unwrap();
    let begun = Instant::now();
    let barrier = Arc::new(tokio::sync::Barrier::new(2));
    let echo = async |method: Method, headers: HeaderMap, body: String| {
        json!([method.as_str(), headers.get("content-type").map(|it| it.to_str().unwrap()), body]).to_string()
    };
    let meet = move || async move {
        barrier.wait().await;
        "true"
    };
    axum::Router::new()
        .route("/echo", any(echo))
        .route("/empty", any(StatusCode::NO_CONTENT))
        .route("/moved", any(Redirect::to("/echo")))
        .route("/gzip", any(([("content-encoding", "gzip")], gzip)))
        .route("/never", any(std::future::pending::<()>))
        .route("/meet", any(meet))
        .route("/time", any(move || async move { begun.elapsed().as_millis().to_string() }))
        .route(
            "/results",
            any(move |body: String| async move { results.send(serde_json::from_str(&body).unwrap()).unwrap() }),
        )
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "typescript: needs Node.js and npm"]
async fn scripts_behave_as_in_node_or_name_what_is_missing() {
    if !has_tools("typescript") {
        return;
    }
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap();
    let (sender, results) = mpsc::channel();
    tokio::spawn(async { axum::serve(listener, server(sender)).await });
    let folder = tempfile::tempdir().unwrap();
    let package = &folder.path().join("shop");
    copy(&root().join("tests/languages/node-parity"), &package.join("hooks"));

    let import = "import { report } from './scripts.mjs';";
    let mut node = Command::new("node");
    node.args(["--input-type=module", "-e", &format!("{import} await report('http://{host}');")]);
    let output =
        node.current_dir(package.join("hooks")).envs([("TZ", "UTC"), ("LC_ALL", "en_US.UTF-8")]).output().unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    let node = results.try_recv().unwrap();

    // The value depends on the duration of each request.
    let hook = format!(
        "async (ctx) => ctx.values.set('/results', JSON.stringify([await report('http://{host}'), Date.now()]))"
    );
    write(
        &package.join("hooks/main.js"),
        format!("{import} import {{ hook }} from 'barbless'; hook('a', {{ onStartup: 1 }}, {hook});"),
    );
    write(&package.join("Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.0.0}");
    write(&package.join("package.yaml"), format!("httpHosts: ['{host}']"));
    write(&package.join("dev.yaml"), format!("grant: {{httpHosts: ['{host}'], httpNetworks: [127.0.0.1/32]}}"));
    let data = format!("--data-dir={}", folder.path().join("data").display());
    succeeds("dev", package, &["--once", &data]);
    let ours = results.try_recv().unwrap();

    let same = node["same"].as_object().unwrap();
    assert!(same.len() >= 60);
    let differing = same.iter().filter(|(name, result)| ours["same"][name] != **result);
    let mut problems =
        Vec::from_iter(differing.map(|(name, result)| format!("{name}: {}, not {result}", ours["same"][name])));
    for (name, error) in node["missing"].as_object().unwrap() {
        if !error.is_null() || !ours["missing"][name].as_str().is_some_and(|it| it.contains(name)) {
            problems.push(format!("{name}: {}, and on Node.js {error}", ours["missing"][name]));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));

    write(&package.join("tests/saved.yaml"), "");
    let fixture = format!("--save-fixture={}", package.join("tests/saved.yaml").display());
    assert!(succeeds("replay", Path::new("1"), &[&data, &fixture]).contains("identical"));
    succeeds("test", package, &[]);
    assert!(results.try_recv().is_err(), "a replay or a test case has sent a request");
}
