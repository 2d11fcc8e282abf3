//! Names that scripts, dashboards, manifests and components depend on. Additions pass, and a removal must be listed.

use std::collections::BTreeSet;
use std::path::Path;

use clap::CommandFactory as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tower::ServiceExt as _;

use super::*;
use crate::support::{async_barbless_command, operator_log};

/// The reason codes that a release had, and the flags as `COMMAND FLAG`. The changelog has an upgrade step for each.
const REMOVED: &[&str] =
    &["barbless render --random", "FailurePoliciesDiffer", "HookErasesFields", "HooksIgnored", "QueuesDiffer"];

/// The commands that are now below `barbless debug`.
const MOVED_TO_DEBUG: &[&str] = &["dump", "inspect", "queue", "scheduler", "snapshots"];

/// The lines of a list, from all releases.
fn lines(name: &str) -> BTreeSet<String> {
    let texts = RELEASES.map(|release| std::fs::read_to_string(release.fixture(name)).unwrap());
    texts.iter().flat_map(|text| text.lines()).map(str::to_owned).collect()
}

/// The Rust source below a folder, without test files and the development cluster.
fn source(path: &Path) -> String {
    if ["tests", "tests.rs", "target", "benches", "devcluster"].iter().any(|name| path.ends_with(name)) {
        String::new()
    } else if path.is_dir() {
        std::fs::read_dir(path).unwrap().map(|entry| source(&entry.unwrap().path())).collect()
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        std::fs::read_to_string(path).unwrap()
    } else {
        String::new()
    }
}

async fn get(router: axum::Router, path: &str) -> String {
    let response = router.oneshot(axum::http::Request::get(path).body(String::new()).unwrap()).await.unwrap();
    assert_eq!(response.status(), 200, "{path}");
    text(&axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap())
}

#[test]
fn commands_flags_and_environment_variables_exist() {
    let mut cli = Cli::command();
    cli.build();
    for line in lines("commands.txt") {
        let (path, options) = line.split_once(':').unwrap();
        let mut names = Vec::from_iter(path.split(' ').skip(1));
        if names.first().is_some_and(|it| MOVED_TO_DEBUG.contains(it)) {
            names.insert(0, "debug");
        }
        let command = names.iter().fold(&cli, |parent, name| parent.find_subcommand(name).expect(path));
        let mut known = BTreeSet::new();
        for argument in command.get_arguments() {
            let long = argument.get_all_aliases().into_iter().flatten().chain(argument.get_long());
            known.extend(long.map(|name| format!("--{name}")));
            known.extend(argument.get_short().map(|name| format!("-{name}")));
            known.extend(argument.get_env().map(|name| name.display().to_string()));
        }
        for option in options.split_whitespace() {
            let name = format!("{path} {option}");
            assert_eq!(known.contains(option), !REMOVED.contains(&name.as_str()), "{name}");
        }
    }
}

#[test]
fn reason_codes_are_still_defined() {
    let source = source(&root().join("host"));
    let literals: BTreeSet<&str> = source.split('"').collect();
    for reason in lines("reasons.txt") {
        let exists = literals.contains(reason.as_str()) || barbless_package::reason::Reason::find(&reason).is_some();
        assert!(exists || REMOVED.contains(&reason.as_str()), "{reason} is gone");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn routes_and_metrics_are_served() {
    let cluster = RecordedCluster::start(V0_1_0).await;
    let operator = cluster.operator(&[]).await;
    cluster.set_word("third").await;

    let index = get(barbless_operator::inspect_api::router(Arc::clone(&operator.shared)), "/api/v1").await;
    operator.stop().await;

    // Probes and process metrics are set up once per process.
    let (_server, kubeconfig) = cluster.serve().await;
    let log = cluster.state.path("log");
    let _process = async_barbless_command()
        .args(["operator", "--namespace=default", "--listen=127.0.0.1:0", "--lease-duration=10m"])
        .args(["--kubeconfig", &kubeconfig, "--packages", &cluster.state.path("packages"), "--config"])
        .arg(V0_1_0.fixture("operator.yaml"))
        .env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR"))
        .stderr(operator_log(&log))
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    cluster.set_word("fourth").await;
    let log = std::fs::read_to_string(log).unwrap();
    let line = log.lines().find(|line| line.contains("serving probes and metrics")).unwrap();
    let address = serde_json::from_str::<Value>(line).unwrap()["address"].as_str().unwrap().to_owned();

    for route in lines("routes.txt") {
        if route.starts_with("/api/") {
            assert!(index.contains(&format!("\"{route}\"")), "{route}");
        } else {
            fetch(&address, &route).await;
        }
    }
    assert_eq!(barbless_operator::admission::PATH, "/validate/v1alpha1/applications");
    assert_eq!(barbless_operator::server::TUNNEL_PATH, "/tunnel");
    assert_eq!(barbless_package::hook::webhook::registration::ROOT, "/modules/");
    assert_metrics(&fetch(&address, "/metrics").await);
}

async fn fetch(address: &str, path: &str) -> String {
    let mut stream = tokio::net::TcpStream::connect(address).await.unwrap();
    stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    assert_eq!(response.split(' ').nth(1), Some("200"), "{path}: {response}");
    response
}

fn assert_metrics(page: &str) {
    let source = source(&root().join("host"));
    for line in lines("metrics.txt") {
        let mut words = line.split(' ');
        let name = words.next().unwrap();
        let is_series = |line: &&str| line.split(['{', ' ']).next().unwrap().trim_end_matches("_count") == name;
        match page.lines().find(is_series) {
            Some(series) => words.for_each(|label| assert!(series.contains(&format!("{label}=")), "{series}: {label}")),
            // Some metrics have no series without modules, webhooks or failures.
            None => {
                let name = name.trim_start_matches("controller_runtime_").trim_end_matches("_total");
                assert!(source.contains(&format!("\"{name}")), "{line}");
            }
        }
    }
}

fn assert_schema_accepts(new: &Value, old: &Value, path: &str) {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    assert!(new.is_object() && new["type"] == old["type"], "{path} was removed or changed its type");
    assert!(list(&new["required"]).iter().all(|it| list(&old["required"]).contains(it)), "{path}: required");
    assert!(new["enum"].is_null() || list(&old["enum"]).iter().all(|it| list(&new["enum"]).contains(it)), "{path}");
    for (name, old) in old["properties"].as_object().into_iter().flatten() {
        assert_schema_accepts(&new["properties"][name], old, &format!("{path}.{name}"));
    }
    for keyword in ["items", "additionalProperties"].into_iter().filter(|keyword| old[keyword].is_object()) {
        assert_schema_accepts(&new[keyword], &old[keyword], path);
    }
}

#[test]
fn crds_keep_their_fields() {
    let recorded =
        RELEASES.map(|release| std::fs::read_to_string(RecordedState::unpack(release).path("crds.yaml")).unwrap());
    let current: Vec<Value> = serde_saphyr::from_multiple(&stdout(&["crds"])).unwrap();
    for old in recorded.iter().flat_map(|text| serde_saphyr::from_multiple::<Value>(text).unwrap()) {
        let name = old["metadata"]["name"].as_str().unwrap();
        let new = current.iter().find(|crd| crd["metadata"]["name"] == name).expect(name);
        for old in old["spec"]["versions"].as_array().unwrap() {
            let new = new["spec"]["versions"].as_array().unwrap().iter().find(|it| it["name"] == old["name"]);
            assert_schema_accepts(
                &new.expect(name)["schema"]["openAPIV3Schema"],
                &old["schema"]["openAPIV3Schema"],
                name,
            );
        }
    }
}

#[test]
fn the_wit_contract_does_not_change_without_a_new_version() {
    let read = |folder: &str| {
        let mut resolve = wit_parser::Resolve::default();
        let (package, _) = resolve.push_dir(root().join(folder)).unwrap();
        let mut printer = wit_component::WitPrinter::default();
        printer.emit_docs(false).print(&resolve, package, &[]).unwrap();
        (resolve.packages[package].name.version.clone(), printer.output.to_string())
    };
    let current = read("wit");
    for release in RELEASES.into_iter().filter(|it| !it.has_older_contract()) {
        let released = read(&format!("wit/released/{}", release.contract));
        assert!(current == released || current.0 > released.0, "wit/ changed: raise the version of its package");
    }
}
