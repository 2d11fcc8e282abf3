//! `cluster` and `http` against a development cluster and a server on the loopback interface.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::sync::{Arc, LazyLock, Mutex};

use barbless_package::grant::{Grant, Interface};
use barbless_package::hook::{Stage, Trigger};
use barbless_package::identity::ApplicationId;
use barbless_package::run::external::{Request, Response};
use barbless_package::run::{Instance, RunInput};
use barbless_sandbox::{Compiler, Config, PendingResponse, Prepared, Responder, Sandbox};
use serde_json::{Value, json};

use super::{conformance_package, fails, run, succeeds, without_sources, write};
use crate::support::async_barbless_command;

mod transport;

fn package() -> tempfile::TempDir {
    static BUILT: LazyLock<std::path::PathBuf> = LazyLock::new(|| conformance_package("rust", "rust-requests"));
    without_sources(&BUILT)
}

/// Serves for as long as the tests run. Returns its port and the request lines that it has seen.
fn server() -> (u16, Arc<Mutex<Vec<String>>>) {
    let (listener, seen) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::new(Mutex::new(Vec::new())));
    let (port, log) = (listener.local_addr().unwrap().port(), Arc::clone(&seen));
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let head =
                Vec::from_iter(BufReader::new(&stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty()));
            let line = head[0].trim_end_matches(" HTTP/1.1").to_owned();
            let (status, body) = match line.as_str() {
                "GET /redirect" => ("302 Found\r\nlocation: /elsewhere", String::new()),
                "GET /large" => ("200 OK", "x".repeat((4 << 20) + 1)),
                _ => ("200 OK", format!("response {}", log.lock().unwrap().len())),
            };
            log.lock().unwrap().push(line);
            let _ = write!(
                stream,
                "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
        }
    });
    (port, seen)
}

fn replays(data: &Path) -> bool {
    succeeds("replay", Path::new("1"), &["--data-dir", data.to_str().unwrap(), "-o", "json"])
        .contains("\"identical\": true")
}

#[test]
fn http_needs_the_interface_the_host_and_the_network_and_is_replayed_offline() {
    let (folder, scratch, (port, seen)) = (package(), tempfile::tempdir().unwrap(), server());
    let (package, file, host) = (folder.path(), scratch.path().join("grant.yaml"), format!("localhost:{port}"));
    let manifest = fs::read_to_string(package.join("package.yaml")).unwrap();
    write(&package.join("package.yaml"), manifest.replace("api.example.com", &format!("'{host}'")));
    let ask = |method: &str, path: &str| {
        let settings = json!({"action": "http", "method": method, "url": format!("http://{host}{path}")});
        write(&package.join("dev.yaml"), json!({"settings": settings}).to_string());
    };
    let flags = ["--grants", file.to_str().unwrap()];
    ask("GET", "/");
    let missing = format!("extraInterfaces: [cluster, http], httpHosts: ['{host}'], httpNetworks: ['127.0.0.1/32']}}");
    fails("plan", package, &[], &["HttpDenied", "is not granted", &format!("{{asRequested: true, {missing}")]);
    write(&file, "asRequested: true");
    fails("plan", package, &flags, &[&format!("{{{missing}")]);
    let mut grant = json!({"asRequested": true});
    for (key, value, refusal) in [
        ("extraInterfaces", json!(["cluster", "http"]), "InterfaceNotGranted"),
        ("httpHosts", json!([host]), "is not granted"),
        ("httpNetworks", json!(["127.0.0.1/32"]), "is not a public address"),
    ] {
        write(&file, grant.to_string());
        fails("plan", package, &flags, &[refusal]);
        grant[key] = value;
    }
    write(&file, grant.to_string());
    ask("POST", "/");
    fails("plan", package, &flags, &["only GET and HEAD"]);
    assert_eq!(*seen.lock().unwrap(), [""; 0]);

    ask("GET", "/large");
    fails("plan", package, &flags, &["HttpFailed", "exceeds 4 MiB"]);
    ask("GET", "/redirect");
    assert_eq!(run("plan", package, &flags).0, 3);
    ask("POST", "/order");
    let data = scratch.path().join("data");
    succeeds("dev", package, &[&["--once", "--data-dir", data.to_str().unwrap()], &flags[..]].concat());
    let before = seen.lock().unwrap().clone();
    assert!(before.contains(&"POST /order".to_owned()) && !before.contains(&"GET /elsewhere".to_owned()), "{before:?}");
    assert!(replays(&data));
    let case = package.join("tests/saved.yaml");
    succeeds(
        "replay",
        Path::new("1"),
        &["--data-dir", data.to_str().unwrap(), "--save-fixture", case.to_str().unwrap()],
    );
    succeeds("test", package, &["run 1"]);
    assert_eq!(*seen.lock().unwrap(), before);
}

#[test]
fn cluster_reads_follow_the_grant_and_secrets_that_they_return_are_masked() {
    const ENCODED: &str = "Y29ycmVjdC1ob3JzZS1iYXR0ZXJ5";
    let (folder, scratch) = (package(), tempfile::tempdir().unwrap());
    let (package, data, file) = (folder.path(), scratch.path().join("data"), scratch.path().join("grant.yaml"));
    let secret = |name: &str, role: &str| json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "labels": {"role": role}}, "data": {"a": ENCODED}});
    let script = json!({"settings": {"action": "cluster"}, "objects": [secret("a", "input"), secret("b", "other")]});
    write(&package.join("dev.yaml"), script.to_string());
    let at = ["--data-dir", data.to_str().unwrap()];
    let printed = succeeds("dev", package, &[&["--once"][..], &at].concat());
    let shown = |flags: &[&str]| succeeds("runs", Path::new("1"), &[&["-o", "json"][..], &at, flags].concat());
    assert!(!(printed + &shown(&[]) + &run("plan", package, &[]).1).contains(ENCODED));
    assert!(shown(&["--show-secrets"]).contains(ENCODED));
    let record: Value = serde_json::from_str(&shown(&[])).unwrap();
    let values = Vec::from_iter(record["values"].as_array().unwrap().iter().map(|it| it["value"].clone()));
    assert_eq!(values, [json!(["a"]), json!(true), json!(true), json!(true)]);
    assert!(replays(&data));

    write(
        &file,
        "extraInterfaces: [cluster, http]\npermissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [watch]}]",
    );
    fails("plan", package, &["--grants", file.to_str().unwrap()], &["ClusterReadForbidden", "'watch' on Secret"]);
}

#[test]
fn a_panic_in_rust_logs_its_stack_with_source_lines() {
    let (folder, data) = (package(), tempfile::tempdir().unwrap());
    write(&folder.path().join("dev.yaml"), "settings: {action: crash}");
    let source =
        fs::read_to_string(crate::support::root().join("tests/languages/rust/hooks/conformance/src/lib.rs")).unwrap();
    let frame = format!("(src/lib.rs:{})", source.lines().position(|it| it.contains("out of range")).unwrap() + 1);
    let at = ["--data-dir", data.path().to_str().unwrap()];
    fails("dev", folder.path(), &[&["--once"][..], &at].concat(), &["the hook failed at:", &frame]);
    let record: Value =
        serde_json::from_str(&succeeds("runs", Path::new("1"), &[&["-o", "json"][..], &at].concat())).unwrap();
    assert!(record["backtrace"][0].as_str().unwrap().ends_with(&frame), "{record}");
    assert!(replays(data.path()));
}

fn input(settings: Value) -> Arc<RunInput> {
    let [name, namespace, package_name, package_version] = ["shop", "demo", "shop", "1.0.0"].map(String::from);
    Arc::new(RunInput {
        hook: "conformance".to_owned(),
        trigger: Trigger::Lifecycle(Stage::BeforeHelm),
        attempt: 1,
        dry_run: false,
        instance: Instance { name, namespace, package_name, package_version, is_module: false },
        values: Arc::new(json!({})),
        settings: Arc::new(settings),
        snapshots: Default::default(),
        facts: Default::default(),
        now_unix_ms: 0,
        seed: [0; 32],
    })
}

/// Responds only after another run has ended.
struct AfterAnotherRun(Prepared);

impl Responder for AfterAnotherRun {
    fn respond<'a>(&'a self, _: &'a Request) -> PendingResponse<'a> {
        Box::pin(async {
            Response::Failed(format!("the other {}", self.0.run(&input(json!({"action": "clock"}))).await.end))
        })
    }
}

#[tokio::test]
async fn a_hook_that_waits_for_a_response_holds_no_permit() {
    let sandbox = Sandbox::new(Config { in_flight: 1, ..Config::new(Compiler::InProcess) }).unwrap();
    let component = sandbox.load(fs::read(package().path().join("hooks/conformance.wasm")).unwrap()).await.unwrap();
    let grant = Grant { interfaces: Interface::ALL.into(), ..Grant::none() };
    let prepared = sandbox.prepare(&component, &ApplicationId::new("demo", "shop").unwrap(), &grant).unwrap();
    let input = input(json!({"action": "http", "method": "GET", "url": "https://example.com"}));
    let (outcome, exchanges) = prepared.run_with(&input, &AfterAnotherRun(prepared.clone())).await;
    assert_eq!((outcome.end.to_string().as_str(), exchanges.len()), ("HttpFailed: the other succeeded", 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_web_ui_of_dev_shows_a_denied_request_without_its_query() {
    let (folder, scratch) = (package(), tempfile::tempdir().unwrap());
    let settings = json!({"action": "http", "method": "GET", "url": "http://localhost:1/path?key=hunter2"});
    write(&folder.path().join("dev.yaml"), json!({"settings": settings}).to_string());
    let mut dev = async_barbless_command();
    dev.arg("dev").arg(folder.path()).arg("--name=web").env("TMPDIR", scratch.path());
    let ui = crate::operator::debug::web::WebUi::of(&mut dev).await;
    let run = ui.get("/api/v1/namespaces/default/applications/web/runs?run=1", "requests").await;
    let request = &run["requests"][0];
    assert_eq!((&request["summary"], &request["denied"]), (&json!("GET http://localhost:1/path?…"), &json!(true)));
}
