//! The operator, `install`, `plan` and `render` make the same objects of the same input.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::standalone::{new_env, run};
use super::{chart, write};
use crate::support::{OperatorEnv, skip_without, text};

/// Shows each value with the type that templates see.
const TYPED: &str = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: "{{ .Release.Name }}-config"}
data:
  service: {{ .Release.Service }}
  {{- range $key, $value := .Values }}
  {{ $key }}: {{ printf "%T %v" $value $value | quote }}
  {{- end }}
"#;
const SCHEMA: &str = r#"{"properties": {"checked": {"type": "boolean"}}}"#;
const DEPLOYMENT: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: '{{ .Release.Name }}'}, spec: {replicas: 1, \
    selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: example.com/c}]}}}}";
const SCRIPT: &str = r#"import { hook } from "barbless";
hook("mark", { afterRender: 1 }, (ctx) => {
  for (const object of ctx.rendered().filter((it) => it.kind === "ConfigMap")) {
    ctx.patches.createOrUpdate({ ...object, data: { ...object.data, script: "ran" } });
  }
});"#;

fn patch(key: &str) -> Value {
    json!({"target": {"kind": "ConfigMap"}, "patch": format!("data: {{{key}: patched}}")})
}

fn write_files(env: &OperatorEnv, more: &[(&str, &str)]) {
    let files = [[("templates/config.yaml", TYPED), ("values.schema.json", SCHEMA)].as_slice(), more].concat();
    chart(&env.path("packages"), "web", &files);
    write(&env.path("values.yaml"), b"file: 20261229\ntag: 1\n");
    write(&env.path("text"), b"20261229");
    write(&env.path("patch.yaml"), json!({"patches": [patch("note")]}).to_string().as_bytes());
    let nothing = json!({"target": {"kind": "Nothing"}, "patch": "data: {}", "optional": true});
    write(&env.path("nothing.yaml"), json!({"patches": [nothing]}).to_string().as_bytes());
    write(&env.path("platform.yaml"), b"{}");
    env.configure(&json!({}), &json!([{"packages": ["*"], "asRequested": true, "attachments": "Allowed"}]));
}

/// An environment with the files, the chart `db`, an API for the program, and an operator. The guard keeps the last two running.
pub(super) async fn with_operator(more: &[(&str, &str)]) -> (OperatorEnv, impl Sized + use<>) {
    with_configured_operator(more, |_| ()).await
}

/// `configure` runs before the operator starts. A command does not wait for it to read its configuration again.
pub(super) async fn with_configured_operator(
    more: &[(&str, &str)],
    configure: fn(&OperatorEnv),
) -> (OperatorEnv, impl Sized + use<>) {
    let env = OperatorEnv::new().await;
    let server = env.serve(env.api.router()).await;
    write_files(&env, more);
    configure(&env);
    chart(&env.path("packages"), "db", &[]);
    let operator = env.operator(&[]).await;
    operator.leads().await;
    (env, (operator, server))
}

pub(super) fn operator_flags(env: &OperatorEnv) -> String {
    format!("--repository local --operator-namespace {}", env.api.namespace())
}

async fn data(env: &OperatorEnv, release: &str) -> Value {
    env.config_map(&format!("{release}-config")).await["data"].take()
}

/// The standard output of `render`.
async fn rendered(env: &OperatorEnv, flags: &str) -> Value {
    let mut program = env.program();
    program.args(["render", "packages/web", "--repeatable"]).args(flags.split_whitespace()).current_dir(env.path(""));
    let output = program.output().await.unwrap();
    assert!(output.status.success(), "render {flags}: {}", text(&output.stderr));
    serde_saphyr::from_str(&text(&output.stdout)).unwrap()
}

/// Installs the chart with `values.yaml` and these `--set` values. False if Helm is missing.
async fn helm_install(env: &OperatorEnv, release: &str, set: &str) -> bool {
    if skip_without("helm") {
        return false;
    }
    let mut helm = tokio::process::Command::new("helm");
    helm.args([
        "install",
        release,
        "./packages/web",
        "--disable-openapi-validation",
        "-f",
        "values.yaml",
        "--set",
        set,
    ]);
    let output = helm.current_dir(env.path("")).env("KUBECONFIG", env.path("kubeconfig")).output().await.unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    true
}

/// Requires that `plan` prints what `upgrade --dry-run` does, and that it exits with `code`. Without a change, only the dry run
/// has the steps of a revision.
async fn assert_plan_equals_dry_run(env: &OperatorEnv, release: &str, flags: &str, upgrade_flags: &str, code: i32) {
    let plan = run(env, &format!("plan packages/web --name {release} {flags}"), code).await;
    let dry_run =
        run(env, &format!("upgrade {release} packages/web --install --dry-run {flags} {upgrade_flags}"), 0).await;
    // This operator has no inspect API. The warning about that follows the standard output.
    let plan = plan.split("warning: the plan is not the operator's").next().unwrap();
    let summary = |text: &str| text.lines().find(|it| it.starts_with("plan: ")).map(str::to_owned);
    let is_equal = match code {
        0 => dry_run.contains("the upgrade was requested") && summary(plan).unwrap() == summary(&dry_run).unwrap(),
        _ => dry_run.starts_with(plan),
    };
    assert!(is_equal, "{flags}: plan printed\n{plan}\nand the dry run\n{dry_run}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_value_flag_gives_the_same_objects_on_all_paths() {
    let (env, _running) = with_operator(&[]).await;
    let of_operator = operator_flags(&env);
    let all = "-f values.yaml --set tag=20261229,list={7,a} --set-string text=1 --set-json json=20261229 --set-file read=text \
               --set-literal literal=1,2";
    let of_all = json!({
        "service": "Helm", "file": "float64 2.0261229e+07", "tag": "int64 20261229", "list": "[]interface {} [7 a]",
        "text": "string 1", "json": "float64 2.0261229e+07", "read": "string 20261229", "literal": "string 1,2",
    });
    let unchecked = json!({"service": "Helm", "checked": "int64 1000000", "note": "patched"});
    for (flags, expected) in
        [(all, of_all), ("--set checked=1000000 --skip-schema-validation --attach patch.yaml", unchecked)]
    {
        assert_eq!(rendered(&env, flags).await["data"], expected, "render {flags}");
        for (release, own, upgrade_flags) in [("alone", "--no-operator", ""), ("managed", "", of_operator.as_str())] {
            let flags = format!("{flags} {own}");
            assert_plan_equals_dry_run(&env, release, &flags, upgrade_flags, 3).await;
            run(&env, &format!("upgrade {release} packages/web --install --yes {flags} {upgrade_flags}"), 0).await;
            assert_eq!(data(&env, release).await, expected, "{release} {flags}");
            assert_plan_equals_dry_run(&env, release, &flags, upgrade_flags, 0).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_has_the_values_and_attachments_of_the_release_in_the_namespace_of_the_context() {
    let (env, own) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    write_files(&env, &[]);
    run(&env, &format!("install web packages/web --set tag=20261229 --attach patch.yaml --yes {own}"), 0).await;
    assert_plan_equals_dry_run(&env, "web", "", "", 0).await;
    assert_plan_equals_dry_run(&env, "web", "--reuse-values --set other=2", "", 3).await;
    run(&env, "upgrade web packages/web --reuse-values --set other=2 --yes", 0).await;
    let expected = json!({"service": "Helm", "tag": "int64 20261229", "other": "int64 2", "note": "patched"});
    assert_eq!(data(&env, "web").await, expected);
    run(&env, "upgrade web packages/web --reuse-values -f values.yaml --yes", 0).await;
    assert_eq!(data(&env, "web").await["tag"], "float64 1");

    let offline = run(&env, "plan packages/web --no-cluster", 3).await;
    assert!(offline.starts_with("no cluster: ") && offline.contains("install, revision 1"), "{offline}");
    assert!(
        run(&env, "plan packages/web --no-cluster --reuse-values", 2)
            .await
            .contains("only for an application in a cluster")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn whole_numbers_stay_whole_when_an_operator_adopts_the_release() {
    let (env, _running) = with_operator(&[]).await;
    run(&env, "install web packages/web -f values.yaml --set tag=20261229 --yes --no-operator", 0).await;
    let mut expected = data(&env, "web").await;
    let of_operator = operator_flags(&env);
    run(&env, &format!("upgrade web packages/web --take-ownership --yes {of_operator}"), 0).await;
    env.change("web", json!({"settings": {"word": "new"}})).await;
    env.shows("web", "word", "string new".into()).await;
    expected["word"] = "string new".into();
    assert_eq!(data(&env, "web").await, expected);
    assert_eq!(expected["tag"], "int64 20261229");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn the_numbers_of_a_helm_release_keep_their_types_after_an_adoption() {
    let (env, _running) = with_operator(&[]).await;
    for (release, flags) in [("alone", "--no-operator".to_owned()), ("managed", operator_flags(&env))] {
        if !helm_install(&env, release, "tag=20261229,big=9007199254740993,small=3").await {
            return;
        }
        let mut expected = data(&env, release).await;
        assert_eq!([&expected["tag"], &expected["file"]], ["int64 20261229", "float64 2.0261229e+07"]);

        run(&env, &format!("upgrade {release} packages/web --take-ownership --yes {flags}"), 0).await;
        assert_eq!(data(&env, release).await, expected, "{release}");
        assert_plan_equals_dry_run(&env, release, "", &flags, 0).await;
        run(&env, &format!("upgrade {release} packages/web --reuse-values --set word=new --yes {flags}"), 0).await;
        expected["word"] = "string new".into();
        assert_eq!(data(&env, release).await, expected, "{release}");

        write(&env.path("same.yaml"), b"tag: 20261229\n");
        let repeated =
            run(&env, &format!("upgrade {release} packages/web --reuse-values -f same.yaml --yes {flags}"), 0).await;
        assert!(repeated.contains("warning: /tag stays an integer"), "{repeated}");
        assert_eq!(data(&env, release).await, expected, "{release}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn a_rollback_after_a_failed_adoption_keeps_the_integers_of_helm() {
    let hook = "{{ if .Values.fails }}{apiVersion: v1, kind: Pod, metadata: {name: check, annotations: {helm.sh/hook: post-upgrade, \
        devcluster.barbless.dev/run: fail}}, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}}{{ end }}";
    let (env, own) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    write_files(&env, &[("templates/check.yaml", hook)]);
    if !helm_install(&env, "web", "tag=20261229").await {
        return;
    }
    let upgrade = format!("upgrade web packages/web --reuse-values --yes {own}");
    let failed = run(&env, &format!("{upgrade} --take-ownership --set fails=true"), 1).await;
    assert!(failed.contains("HelmHookFailed"), "{failed}");

    let refused = run(&env, "rollback web 2 --yes", 1).await;
    assert!(refused.contains("RollbackSkipsHook"), "{refused}");
    run(&env, "rollback web 2 --no-hooks --yes", 0).await;
    run(&env, &format!("{upgrade} --set fails=false,word=new"), 0).await;
    let shown = data(&env, "web").await;
    assert_eq!([&shown["tag"], &shown["word"]], ["int64 20261229", "string new"]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn an_adoption_stops_if_the_types_of_its_numbers_cannot_be_found() {
    let hashed = "{apiVersion: v1, kind: ConfigMap, metadata: {name: web-config}, data: {sum: \"{{ printf `%v %v %v` \
                  .Values.a .Values.file .Values.tag | sha256sum }}\"}}";
    let (env, own) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    write_files(&env, &[("templates/config.yaml", hashed)]);
    let numbers = "a=1000000,tag=2000000";
    if !helm_install(&env, "web", numbers).await {
        return;
    }
    let expected = data(&env, "web").await;

    let adopt = format!("upgrade web packages/web --take-ownership --yes {own}");
    let blocked = run(&env, &adopt, 1).await;
    assert!(blocked.contains("AdoptionBlocked") && blocked.contains("/a, /file, /tag"), "{blocked}");
    run(&env, &format!("{adopt} --reuse-values --set {numbers}"), 0).await;
    assert_eq!(data(&env, "web").await, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_starts_from_the_revision_that_a_rollback_has_restored() {
    let (env, _running) = with_operator(&[]).await;
    let of_operator = operator_flags(&env);
    for number in [1, 2] {
        run(&env, &format!("upgrade web packages/web --install --set count={number} --yes {of_operator}"), 0).await;
    }
    run(&env, &format!("rollback web --yes --operator-namespace {}", env.api.namespace()), 0).await;
    env.shows("web", "count", "int64 1".into()).await;

    let plan = run(&env, "plan packages/web --name web --set count=2", 3).await;
    assert!(plan.contains("-count: 1") && !plan.contains("modified in the cluster"), "{plan}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_field_of_the_spec_gives_the_same_objects_in_the_operator_and_in_a_plan() {
    let (env, _running) = with_operator(&[("templates/deployment.yaml", DEPLOYMENT)]).await;
    let source = json!({"metadata": {"name": "source"}, "data": {"values.yaml": "sourced: 20261229"}});
    env.send("POST", "api/v1", "configmaps", &source).await.unwrap();
    env.install("db", "db", json!({})).await;
    let mirror = json!({"mirrors": {"example.com": "mirror.example"}});
    let spec = json!({
        "packageName": "web", "packageVersion": "v1.0.0", "packageRepositoryName": "local",
        "settings": {"tag": 20_261_229, "checked": "no"},
        "integerSettings": ["/tag"],
        "settingsFrom": [{"kind": "ConfigMap", "name": "source"}],
        "release": {
            "name": "shop", "wait": false, "timeout": "1m", "crds": "Skip", "skipSchemaValidation": true, "historyLimit": 2,
            "helmHooks": "OnRequest", "helmHookRetries": 0,
        },
        "paused": false,
        "patches": [patch("note")],
        "hooks": [{"name": "mark", "script": SCRIPT}],
        "extensions": [{"packageName": "image-mirror", "packageVersion": "1.0.0", "settings": mirror}],
        "dependsOn": [{"name": "db"}],
        "resourceRequests": [{"kind": "Deployment", "name": "shop", "replicas": 0}],
        "update": {"mode": "Manual"},
        "autoRollback": {"enabled": false},
        "driftDetection": {"mode": "Report"},
        "deletionPolicy": "Delete",
        "releaseChannel": "stable",
        "settingsVersion": 1,
    });
    let crd = barbless_cluster::crds().swap_remove(0);
    let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"];
    let keys = |map: &Value| BTreeSet::from_iter(map.as_object().unwrap().keys().cloned());
    assert_eq!(Vec::from_iter(&keys(schema) - &keys(&spec)), ["maintenance"], "a new field belongs in this test");
    assert_eq!(keys(&schema["release"]["properties"]), keys(&spec["release"]), "a new field belongs in this test");

    let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "web"}, "spec": spec});
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &application).await.unwrap();
    let is_applied =
        |it: &Value| barbless_lifecycle::install::Progress::of(it) == barbless_lifecycle::install::Progress::Applied;
    env.wait_for_application("web", "applied", is_applied).await;
    let expected = json!({
        "service": "Helm", "tag": "int64 20261229", "sourced": "float64 2.0261229e+07", "checked": "string no",
        "note": "patched", "script": "ran",
    });
    assert_eq!(data(&env, "shop").await, expected);
    let deployment = env.object("apps/v1", "Deployment", "shop").await["spec"].take();
    assert_eq!(deployment["replicas"], 0);
    assert_eq!(deployment["template"]["spec"]["containers"][0]["image"], "mirror.example/c");
    let of_operator = operator_flags(&env);
    assert_plan_equals_dry_run(&env, "shop", "", &of_operator, 0).await;

    env.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    crate::support::eventually("the plan of maintenance to be applied", async || {
        let mut program = env.program();
        let output =
            program.args(["plan", "packages/web", "--name", "shop"]).current_dir(env.path("")).output().await.unwrap();
        output.status.success().then_some(()).ok_or_else(|| text(&output.stdout) + &text(&output.stderr))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_platform_or_an_attachment_that_does_nothing_changes_no_rendered_value() {
    let (env, _) = new_env().await;
    let context = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: "{{ .Release.Name }}", namespace: "{{ .Release.Namespace }}"}
data:
  big: "{{ .Values.big }}"
  release: "{{ .Release.Revision }} {{ .Release.IsUpgrade }}"
  cluster: "{{ .Capabilities.KubeVersion }} {{ len .Capabilities.APIVersions }} {{ len (lookup "v1" "Namespace" "" "") }}"
  drawn: "{{ randAlphaNum 16 }} {{ now | unixEpoch }}"
"#;
    write_files(&env, &[("templates/config.yaml", context)]);
    for flags in [
        "--set big=1000000",
        "--set checked=no --skip-schema-validation --name a.long.name-of-more-than-24-characters -n shop",
        "--kube-version 1.30 --api-versions example.com/v1 --is-upgrade",
    ] {
        let alone = rendered(&env, flags).await;
        for more in ["--attach nothing.yaml", "--platform platform.yaml"] {
            assert_eq!(rendered(&env, &format!("{flags} {more}")).await, alone, "{flags} {more}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_history_is_limited_with_and_without_an_operator() {
    let (env, _running) = with_operator(&[]).await;
    let of_operator = operator_flags(&env);
    let revisions = async |release: &str| {
        let records = env.list("Secret", &format!("owner=helm,name={release}")).await;
        Vec::from_iter(records.iter().map(|it| it["metadata"]["labels"]["version"].as_str().unwrap().to_owned()))
    };
    for (release, own) in [("alone", "--no-operator"), ("managed", of_operator.as_str())] {
        for step in 1..=3 {
            let line =
                format!("upgrade {release} packages/web --install --set step={step} --history-max 2 --yes {own}");
            let shown = run(&env, &line, 0).await;
            assert_eq!(shown.contains("deleted from the history\n  revision 1\n"), step == 3, "{shown}");
        }
        assert_eq!(revisions(release).await, ["2", "3"]);
        let plan =
            run(&env, &format!("plan packages/web --name {release} --set step=4 --history-max 1 -o json"), 3).await;
        // The standard error follows the document.
        let plan: Value = serde_json::Deserializer::from_str(&plan).into_iter().next().unwrap().unwrap();
        assert_eq!(plan["prunedRevisions"], json!([2]), "the deployed one stays");
    }
    env.cluster
        .annotate_application(&env.id("managed"), barbless_package::request::ROLLBACK_TO, Some("2"))
        .await
        .unwrap();
    env.shows("managed", "step", "int64 2".into()).await;
    assert_eq!(revisions("managed").await, ["2", "3", "4"], "the target and the deployed revision stay");
}
