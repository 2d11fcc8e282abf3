//! Canary values are planted in every source of secrets, and searched for in every output.

use barbless_package::package::PackageSource;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::operator::debug::web::WebUi;
use crate::operator::observability::collector;
use crate::support::{OperatorEnv, TestCli, component, eventually, operator_log, plain};

/// The setting `word` selects how the canaries are spilled.
const TEMPLATE: &str = r#"
{{- $generated := randAlphaNum 20 }}
{{- $rendered := "Canary-rendered" }}
{{- $found := (lookup "v1" "Secret" .Release.Namespace "found").data.k | b64dec }}
{{- $key := printf "-----BEGIN %s-----\nCanaryPem0\n-----END %s-----" "PRIVATE KEY" "PRIVATE KEY" }}
{{- $all := "" }}
{{- range list $generated $rendered $found $key .Values.password .Values.marked .Values.sourced }}
{{- $all = print $all " " . " " (b64enc .) " " (print "u" . | b64enc) " " (print "u:" . | b64enc) }}
{{- end }}
{{- if eq .Values.word "fail" }}{{ fail (print "spilled-by-template" $all) }}{{ end }}
apiVersion: v1
kind: Secret
metadata:
  name: made
  {{- if eq .Values.word "label" }}
  labels: {a: {{ print "spilled-by-server" $all | quote }}}
  {{- end }}
stringData:
  generated: user:{{ $generated }}
  rendered: {{ $rendered }}
  {{- if eq .Values.word "number" }}
  pin: 73914628501
  {{- end }}
"#;

fn leaky() -> PackageSource {
    let schema = "{type: object, properties: {word: {type: string, default: hello}, password: {type: string}, \
        marked: {type: string, format: password}, sourced: {type: string}}}";
    let binding = |name: &str, more: &str| {
        format!(
            "configVersion: v1\nkubernetes: [{{name: s, apiVersion: v1, kind: Secret, nameSelector: {{matchNames: [{name}]}}{more}}}]"
        )
    };
    let mut source = plain("leaky", "1.0.0", "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]")
        .with("values.yaml", "orphanResources: [{kind: Secret, version: v1}]")
        .with("openapi/settings.yaml", schema)
        .with("templates/secret.yaml", TEMPLATE)
        .with("hooks/bindings/told.yaml", &binding("watched", ""))
        .with("hooks/bindings/quiet.yaml", &binding("filtered", ", jqFilter: '.data.k + 1'"));
    source.insert("hooks/scripted.wasm", component("tests/guests/scripted.wasm")).unwrap();
    source
}

fn assert_clean(what: &str, output: &str, canaries: &[&str]) {
    for canary in canaries {
        let encodings = (0..3).map(|skip| STANDARD.encode(&canary[skip..][..(canary.len() - skip) / 3 * 3]));
        for form in encodings.chain([(*canary).to_owned()]) {
            assert!(!output.contains(&form), "{what} has {canary} as {form}: {output}");
        }
    }
}

async fn plant(env: &OperatorEnv, name: &str) {
    let metadata = json!({"name": name, "labels": {"packages.deckhouse.io/instance": "web"}});
    let secret = json!({"metadata": metadata, "stringData": {"k": format!("Canary-{name}")}});
    env.send("POST", "api/v1", "secrets", &secret).await.unwrap();
}

async fn assert_web_ui_is_clean(cli: &TestCli, canaries: &[&str]) {
    let (ui, namespace) = (WebUi::start(cli).await, cli.env.api.namespace());
    let root = format!("/api/v1/namespaces/{namespace}/applications/web");
    let get = async |view: &str, evidence: &str| {
        let document = ui.get(&format!("{root}{view}"), evidence).await;
        assert_clean(&format!("the web UI's {view}"), &document.to_string(), canaries);
        document["items"].as_array().cloned().unwrap_or_default()
    };
    for view in ["", "/status", "/why", "/tree", "/logs", "/queues", "/scheduler", "/snapshots"] {
        get(view, "").await;
    }
    get("/dump", "spilled-by-server").await;
    for revision in get("/history", "could not be applied").await {
        get(&format!("/history?revision={}", revision["revision"]), "changes").await;
    }
    for run in get("/runs", "told").await {
        get(&format!("/runs?run={}", run["run"]), "snapshotObjects").await;
        let replay = json!({"action": "replay", "application": format!("{namespace}/web"), "run": run["run"]});
        assert_clean("a replay", &ui.act(&replay).await.1.to_string(), canaries);
    }
}

async fn no_output_has_a_canary(log_format: &str) {
    let cli = TestCli::new().await;
    let (env, namespace) = (&cli.env, cli.env.api.namespace());
    env.publish(&leaky());
    plant(env, "found").await;
    plant(env, "sourced").await;
    // No dry run precedes an installation, so its refusal gets into the history.
    env.install("web", "leaky", json!({"word": "label", "password": "Canary-named", "marked": "Canary-marked"})).await;
    let source = json!({"kind": "Secret", "name": "sourced", "valuesKey": "k", "targetPath": "sourced"});
    env.change("web", json!({"settingsFrom": [source]})).await;
    let (url, spans) = collector().await;
    let mut program = env.program();
    let data = env.data_dir_flag();
    program.args(env.arguments(&["--secure-listen=127.0.0.1:0", "--log-level=debug", &data, log_format]));
    program.envs([
        ("OTEL_EXPORTER_OTLP_ENDPOINT", &*url),
        ("OTEL_BSP_SCHEDULE_DELAY", "50"),
        ("NO_PROXY", "127.0.0.1"),
    ]);
    let _operator = program.stderr(operator_log(env.path("log"))).spawn().unwrap();
    env.wait_for_application("web", "the refusal", |it| it["status"].to_string().contains("spilled-by-server")).await;
    env.change("web", json!({"settings": {"word": "hello"}})).await;
    env.ready("web").await;
    let made = env.object("v1", "Secret", "made").await;
    let generated = String::from_utf8(STANDARD.decode(made["data"]["generated"].as_str().unwrap()).unwrap()).unwrap();
    let canaries = ["Canary-", "CanaryPem", "73914628501", generated.strip_prefix("user:").unwrap()];
    cli.shows("debug dump web --show-secrets", &["Canary-sourced"]).await;

    plant(env, "watched").await;
    let logs = cli.shows("logs web --tail 1 -o json", &["watched {"]).await;
    assert_clean("logs", &logs, &canaries);
    let run = format!("runs {} -o json", serde_json::from_str::<Value>(&logs).unwrap()["run"]);
    for line in [&run, "debug snapshots web -o json"] {
        assert_clean(line, &cli.shows(line, &["(redacted)"]).await, &canaries);
    }
    let plan = format!("plan {} --name web -n {namespace}", env.path("packages/leaky/1.0.0").display());
    for (word, evidence) in [("fail", "spilled-by-template"), ("label", "spilled-by-server"), ("number", "stringData")]
    {
        env.change("web", json!({"settings": {"word": word}})).await;
        let application =
            env.wait_for_application("web", evidence, |it| it["status"].to_string().contains(evidence)).await;
        assert_clean("the status", &application["status"].to_string(), &canaries);
        assert_clean("dump", &cli.shows("debug dump web -o json", &[evidence]).await, &canaries);
        assert_clean("why", &cli.shows("why web", &[evidence]).await, &canaries);
        let rendered = cli.run(&format!("render {namespace}/web")).await.1;
        let planned = format!("{:?}", env.program().args(plan.split(' ')).output().await.unwrap());
        for output in [rendered, planned] {
            assert!(output.contains(evidence), "{output}");
            assert_clean("a render or plan", &output, &canaries);
        }
    }
    env.change("web", json!({"settings": {"word": "hello"}})).await;
    env.ready("web").await;
    plant(env, "filtered").await;

    let having = |text: String, part| if text.contains::<&str>(part) { Ok(text) } else { Err(text) };
    assert_clean("dump", &cli.shows("debug dump web -o json", &["/filtered"]).await, &canaries);
    Box::pin(assert_web_ui_is_clean(&cli, &canaries)).await;
    let events = eventually("Events", async || having(json!(env.list("Event", "").await).to_string(), "spilled")).await;
    assert_clean("an Event", &events, &canaries);
    let spans = eventually("spans", async || having(format!("{:?}", spans.lock().unwrap()), "error.type")).await;
    assert_clean("a span", &spans, &canaries);
    for line in having(std::fs::read_to_string(env.path("log")).unwrap(), "spilled-by-server").unwrap().lines() {
        assert_clean("the log", line, &canaries);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_output_has_a_canary_with_json_logs() {
    Box::pin(no_output_has_a_canary("--log-format=json")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_output_has_a_canary_with_text_logs() {
    Box::pin(no_output_has_a_canary("--log-format=text")).await;
}

#[tokio::test]
async fn the_secret_of_one_application_leaves_the_status_of_another_alone() {
    let env = OperatorEnv::new().await;
    let schema = "{type: object, additionalProperties: {type: string}}";
    let template = r#"{{ fail (print "echo " .Values.word) }}"#;
    env.publish(
        &plain("parrot", "1.0.0", "").with("openapi/settings.yaml", schema).with("templates/config.yaml", template),
    );
    let _operator = env.operator(&[]).await;
    for (name, password, shown) in [("owner", "same-text", "echo (redacted)"), ("other", "unrelated", "echo same-text")]
    {
        env.install(name, "parrot", json!({"word": "same-text", "password": password})).await;
        let status =
            env.wait_for_application(name, "failed", |it| it["status"].to_string().contains("echo ")).await["status"]
                .to_string();
        assert!(status.contains(shown), "{status}");
    }
}
