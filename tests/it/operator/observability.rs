//! What the program tells of itself: probes, metrics, log lines and traces.

use std::collections::BTreeSet;
use std::sync::Mutex;

use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::{KeyValue, any_value};
use opentelemetry_proto::tonic::trace::v1::{ResourceSpans, Span};
use prost::Message as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::*;
use crate::support::terminate;

/// `correct horse battery`, as a Secret has it.
const SECRET: &str = "Y29ycmVjdCBob3JzZSBiYXR0ZXJ5";

/// An operator in a process of its own: logging and tracing are set up once per process.
struct Program {
    child: tokio::process::Child,
    log: PathBuf,
}

impl Program {
    fn start(env: &OperatorEnv, name: &str, variables: &[(&str, &str)]) -> Self {
        let (mut program, log) = (env.program(), env.path(name));
        program.args(env.arguments(&["--listen=127.0.0.1:0", "--secure-listen=127.0.0.1:0"]));
        program.env("POD_NAME", name).env("NO_PROXY", "127.0.0.1").envs(variables.iter().copied());
        Self { child: program.stderr(operator_log(&log)).spawn().unwrap(), log }
    }

    /// Waits for a log line whose text contains this. Every line must be JSON.
    async fn logged(&self, text: &str) -> Value {
        eventually(text, async || {
            let log = std::fs::read_to_string(&self.log).unwrap();
            let whole = log.split_inclusive('\n').filter(|line| line.ends_with('\n'));
            let mut lines = whole.map(|line| serde_json::from_str::<Value>(line).expect(line));
            lines.find(|line| line["msg"].as_str().is_some_and(|it| it.contains(text))).ok_or_else(|| log.clone())
        })
        .await
    }

    /// Waits until a path answers with this code and a body that contains this.
    async fn serves(&self, path: &str, code: u16, text: &str) -> String {
        let line = self.logged("serving probes and metrics").await;
        eventually(&format!("{code} and {text} at {path}"), async || {
            let mut stream = tokio::net::TcpStream::connect(line["address"].as_str().unwrap()).await.unwrap();
            stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await.unwrap();
            let mut answer = String::new();
            stream.read_to_string(&mut answer).await.unwrap();
            let (head, body) = answer.split_once("\r\n\r\n").unwrap();
            if head[9..12] == code.to_string() && body.contains(text) { Ok(body.to_owned()) } else { Err(answer) }
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_is_alive_before_it_is_ready_and_ready_without_leading() {
    let env = OperatorEnv::new().await;
    let leader = env.operator(&[]).await;
    leader.leads().await;
    let answering = CancellationToken::new();
    let gate = answering.clone();
    let held = axum::middleware::map_request(move |request: axum::extract::Request| {
        let gate = gate.clone();
        async move {
            gate.cancelled().await;
            request
        }
    });
    let _api = env.serve(env.api.router().layer(held)).await;
    let program = Program::start(&env, "second", &[("OTEL_TRACES_EXPORTER", "zipkin")]);
    assert_eq!(program.logged("traces are not exported").await["level"], "warn");
    for path in ["/livez", "/healthz", "/readyz/ping"] {
        program.serves(path, 200, "ok").await;
    }
    program.serves("/readyz", 503, "[+]ping ok\n[+]machine-code ok\n[-]informer-sync failed\n").await;
    program.serves("/readyz/nothing", 404, "no such check").await;
    answering.cancel();
    program.serves("/readyz?verbose", 200, "[+]informer-sync ok\nreadyz check passed\n").await;
    program.serves("/metrics", 200, "leader_election_master_status{name=\"barbless\"} 0").await;
}

/// One hook runs before each apply, one logs the contents of Secrets that change; the word `hang` is never applied.
fn talkative() -> PackageSource {
    let hangs = "{{ if eq .Values.word \"hang\" }}\napiVersion: v1\nkind: Pod\n\
        metadata: {name: hangs, annotations: {devcluster.barbless.dev/run: hang}}\n\
        spec: {containers: [{name: c, image: c}]}\n{{ end }}";
    let secrets =
        "configVersion: v1\nkubernetes: [{name: s, apiVersion: v1, kind: Secret, nameSelector: {matchNames: [vault]}}]";
    let mut source = plain("talk", "1.0.0", "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]")
        .with("values.yaml", "orphanResources: [{kind: Secret, version: v1}]")
        .with("templates/hangs.yaml", hangs)
        .with("hooks/bindings/quiet.yaml", "configVersion: v1\nbeforeHelm: 1")
        .with("hooks/bindings/told.yaml", secrets);
    source.insert("hooks/scripted.wasm", component("tests/guests/scripted.wasm")).unwrap();
    source
}

/// A collector of OTLP/HTTP: its URL, and what it has received.
pub(crate) async fn collector() -> (String, Arc<Mutex<Vec<ResourceSpans>>>) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (url, received) = (format!("http://{}", listener.local_addr().unwrap()), Arc::new(Mutex::new(Vec::new())));
    let kept = Arc::clone(&received);
    let take = axum::routing::post(move |body: axum::body::Bytes| async move {
        kept.lock().unwrap().extend(ExportTraceServiceRequest::decode(body).unwrap().resource_spans);
    });
    tokio::spawn(axum::serve(listener, axum::Router::new().route("/v1/traces", take)).into_future());
    (url, received)
}

fn attribute<'a>(attributes: &'a [KeyValue], key: &str) -> &'a str {
    match attributes.iter().find(|it| it.key == key).and_then(|it| it.value.as_ref()?.value.as_ref()) {
        Some(any_value::Value::StringValue(text)) => text,
        _ => "",
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_life_of_an_application_is_in_metrics_logs_and_traces() {
    let env = OperatorEnv::new().await;
    env.publish(&talkative());
    let _api = env.serve(env.api.router()).await;
    let (url, received) = collector().await;
    let variables = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", url.as_str()),
        ("OTEL_RESOURCE_ATTRIBUTES", "team=a"),
        ("BARBLESS_LIMITS", "logSizePerMinute=1Ki"),
    ];
    let mut program = Program::start(&env, "first", &variables);
    let id = env.id("web").to_string();
    let reconciled = async |result: &str, count: u32| {
        let series =
            format!("controller_runtime_reconcile_total{{controller=\"application\",result=\"{result}\"}} {count}\n");
        program.serves("/metrics", 200, &series).await
    };
    env.install("web", "talk", json!({})).await;
    reconciled("success", 1).await;
    let ready = format!("barbless_application_condition{{application=\"{id}\",type=\"Ready\",status=\"True\"}} 1");
    let page = program.serves("/metrics", 200, &ready).await;
    assert!(page.contains("master_status{name=\"barbless\"} 1") && !page.contains("maintenance"), "{page}");

    let vault = json!({"metadata": {"name": "vault", "labels": {"packages.deckhouse.io/instance": "web"}}, "data": {"k": SECRET}});
    env.send("POST", "api/v1", "secrets", &vault).await.unwrap();
    let line = program.logged("vault {").await;
    let keys = ["level", "application", "package", "hook", "source"].map(|key| line[key].as_str().unwrap());
    assert_eq!(keys, ["info", &id, "talk", "told", "hook"]);
    line["ts"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap();

    env.change("web", json!({"settings": {"word": "hang"}})).await;
    eventually("the Pod", async || env.list("Pod", "").await.pop().ok_or_else(String::new)).await;
    env.change("web", json!({"settings": {"word": 7}})).await;
    reconciled("cancelled", 1).await;
    let failure = program.logged("check settings failed").await;
    env.wait_for_application("web", "stalled", |it| !condition(it, "Stalled").is_empty()).await;
    env.change("web", json!({"settings": {"word": "well"}, "maintenance": "NoResourceReconciliation"})).await;
    reconciled("success", 2).await;
    all_that_is_named_is_exported(&exceed_log_budget(&env, &program).await);

    env.delete("web").await;
    assert_eq!(program.logged("orphan").await["application"], id);
    eventually("its series to go", async || {
        let page = program.serves("/metrics", 200, "active_workers{controller=\"application\"} 0").await;
        if page.contains(&id) { Err(page) } else { Ok(()) }
    })
    .await;

    // The last spans are sent when the process ends.
    terminate(program.child.id().unwrap());
    assert!(program.child.wait().await.unwrap().success());
    let received = received.lock().unwrap();
    assert!(!format!("{received:?} {}", std::fs::read_to_string(&program.log).unwrap()).contains(SECRET));
    each_reconciliation_is_a_trace(&received, &line, &failure);
}

/// Makes the hook `told` log until the metrics report it, and returns them.
async fn exceed_log_budget(env: &OperatorEnv, program: &Program) -> String {
    let page = eventually("an exceeded budget", async || {
        let patch = json!({"metadata": {"annotations": {"edited": jiff::Timestamp::now().to_string()}}});
        env.send("PATCH", "api/v1", "secrets/vault", &patch).await.unwrap();
        let page = program.serves("/metrics", 200, "").await;
        if page.contains("barbless_hook_budget_exceeded{") { Ok(page) } else { Err(page) }
    })
    .await;
    assert!(program.logged("log lines exceed").await["dropped_lines"].as_u64() > Some(0));
    page
}

fn each_reconciliation_is_a_trace(received: &[ResourceSpans], hook_line: &Value, failure_line: &Value) {
    let resource = &received[0].resource.as_ref().unwrap().attributes;
    assert_eq!(
        ["service.name", "k8s.pod.name", "team"].map(|key| attribute(resource, key)),
        ["barbless", "first", "a"]
    );
    let mut spans: Vec<&Span> = received.iter().flat_map(|it| &it.scope_spans).flat_map(|it| &it.spans).collect();
    spans.sort_by_key(|span| span.start_time_unix_nano);
    let below = |parent: &[u8]| spans.iter().copied().filter(|it| it.parent_span_id == parent).collect::<Vec<_>>();
    let roots = below(&[]);
    let root_of = |line: &Value| {
        let hex = |span: &Span| span.trace_id.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        *roots.iter().find(|span| line["trace_id"] == hex(span)).unwrap()
    };
    let steps = below(&roots[0].span_id);
    let names: Vec<_> = steps.iter().map(|it| it.name.as_str()).collect();
    assert_eq!((roots[0].name.as_str(), names[0]), ("application.reconcile", "package.fetch"));
    assert!(names.ends_with(&["hook.run", "hook.run", "helm.render", "release.apply"]), "{names:?}");
    let requests = below(&steps.last().unwrap().span_id);
    assert!(
        requests
            .iter()
            .any(|it| it.name == "k8s.patch" && attribute(&it.attributes, "url.path").ends_with("/web-config"))
    );

    let run = root_of(hook_line);
    assert_eq!(run.name, "hook.run");
    assert_eq!(attribute(&run.attributes, "faas.invocation_id"), hook_line["run_id"].to_string());
    let failed = root_of(failure_line);
    let told = ["cause", "result", "error.type"].map(|key| attribute(&failed.attributes, key));
    assert_eq!(told, ["SettingsChanged", "error", failure_line["error.code"].as_str().unwrap()]);
    assert_eq!(failed.status.as_ref().unwrap().code().as_str_name(), "STATUS_CODE_ERROR");
    assert!(roots.iter().all(|it| !it.name.starts_with("k8s.")), "a request is no trace of its own");
}

/// The alerts and the dashboard name only metrics that are on the page, and the documentation has all that are.
fn all_that_is_named_is_exported(page: &str) {
    let exported: BTreeSet<_> = page.lines().filter_map(|line| line.split(['{', ' ']).next()).collect();
    for text in [
        include_str!("../../../deploy/chart/files/alerts.yaml"),
        include_str!("../../../deploy/chart/files/dashboard.json"),
    ] {
        let words = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        let of_promql = ["histogram_quantile", "label_values", "__rate_interval"];
        let named: BTreeSet<_> = words.filter(|it| it.contains('_') && !of_promql.contains(it)).collect();
        assert!(named.len() > 5 && named.is_subset(&exported), "{:?}", &named - &exported);
    }
    for name in page.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()) {
        assert!(include_str!("../../../docs/reference/metrics.md").contains(&format!("`{name}`")), "{name}");
    }
}
