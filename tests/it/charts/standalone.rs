//! `install`, `upgrade` and `uninstall` without an operator. See `docs/guides/install-a-chart.md`.

use barbless_cluster::Cluster;
use barbless_package::identity::ObjectRef;
use serde_json::{Value, json};

use super::{PRIVILEGED, chart, write};
use crate::support::{OperatorEnv, TestCluster, component, skip_without, text, witnessed};

const PASSWORD: &str =
    "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: '{{ randAlphaNum 24 }}'}}";
const CLAIM: &str = "{{ if .Values.disk }}{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
                     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}{{ end }}";

/// Runs a command line in the folder of the environment, checks its exit code, and returns all its output.
pub(crate) async fn run(env: &OperatorEnv, line: &str, code: i32) -> String {
    let mut program = env.program();
    program.args(line.split_whitespace()).current_dir(env.path("")).stdin(std::process::Stdio::null());
    let output = program.env("NO_PROXY", "127.0.0.1").output().await.unwrap();
    let shown = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{line}: {shown}");
    shown
}

/// A development cluster has no CRDs. A real one is shared and has them.
pub(super) async fn new_env() -> (OperatorEnv, &'static str) {
    let api = TestCluster::start(barbless_devcluster::Config::default()).await;
    let flags = if api.is_real() { "--no-operator" } else { "" };
    (OperatorEnv { cluster: Cluster::new(api.client()), api, folder: tempfile::tempdir().unwrap() }, flags)
}

async fn values(env: &OperatorEnv, release: &str) -> Value {
    let config = env.config_map(&format!("{release}-config")).await;
    serde_json::from_str(config["data"]["values"].as_str().unwrap()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chart_is_installed_upgraded_and_uninstalled_with_helms_flags() {
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    let notes = (
        "templates/NOTES.txt",
        r#"{{ if not (lookup "v1" "Secret" .Release.Namespace "no name") }}Hello from {{ .Release.Name }}{{ end }}"#,
    );
    chart(&env.path(""), "web", &[("templates/rbac.yaml", PRIVILEGED), ("templates/db.yaml", PASSWORD), notes]);
    let name = "a-release-name-of-more-than-24-characters";
    let password = async || env.object("v1", "Secret", "db").await["data"]["password"].clone();
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": format!("{}-reader", env.api.namespace())}});
    let role = async || env.cluster.get(&ObjectRef::of(&role).unwrap()).await.unwrap();

    let asked = run(&env, &format!("install {name} web --set a=1,b=2 {flags}"), 2).await;
    assert!(asked.contains("ClusterRoles of rbac.authorization.k8s.io in the whole cluster (can escalate"), "{asked}");
    run(&env, &format!("install {name} web --dry-run {flags}"), 0).await;
    run(&env, &format!("upgrade {name} web --yes {flags}"), 5).await;
    assert_eq!((password().await, role().await), (Value::Null, None));

    let installed = run(&env, &format!("install {name} web --set a=1,b=2 --yes {flags}"), 0).await;
    assert!(
        installed.contains("deployed as revision 1") && installed.contains(&format!("Hello from {name}")),
        "{installed}"
    );
    let first = password().await;
    assert!(first.is_string() && role().await.is_some());
    assert_eq!(env.list("Secret", &format!("owner=helm,name={name},status=deployed")).await.len(), 1);
    assert!(run(&env, &format!("install {name} web --yes {flags}"), 1).await.contains("ReleaseExists"));

    for (values_flags, expected) in [
        ("", json!({"a": 1, "b": 2})),
        ("--set b=3 --reuse-values", json!({"a": 1, "b": 3})),
        ("--set c.d=4,c.e=5", json!({"c": {"d": 4, "e": 5}})),
        ("--set c.d=null --reuse-values", json!({"c": {"e": 5}})),
        ("--reset-values", json!({})),
    ] {
        run(&env, &format!("upgrade {name} web --yes {values_flags}"), 0).await;
        assert_eq!((values(&env, name).await, password().await), (expected, first.clone()), "{values_flags}");
    }
    assert!(run(&env, "list", 0).await.contains(name));

    run(&env, &format!("uninstall {name}"), 2).await;
    assert_eq!(password().await, first);
    run(&env, &format!("uninstall {name} --yes"), 0).await;
    assert_eq!((env.list("Secret", "").await, role().await), (Vec::new(), None));
    run(&env, &format!("uninstall {name} --yes"), 5).await;
    run(&env, &format!("uninstall {name} --yes --ignore-not-found"), 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_policy_holds_and_yes_alone_deletes_no_data() {
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    let pods = "{{ if .Values.host }}{apiVersion: apps/v1, kind: Deployment, metadata: {name: agent}, spec: {replicas: 0, \
                selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {hostPID: true, \
                containers: [{name: c, image: example.com/c}]}}}}{{ end }}";
    let only_disk = (
        "templates/config.yaml",
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: c}, data: {a: '{{ if .Values.show }}{{ .Values.word }}{{ end }}'}}",
    );
    chart(&env.path(""), "web", &[("templates/claim.yaml", CLAIM), ("templates/pods.yaml", pods), only_disk]);
    let denied = run(&env, &format!("install web web --set disk=true,host=true --yes {flags}"), 6).await;
    assert!(denied.contains("--pod-security privileged"), "{denied}");
    assert_eq!(env.config_map("c").await, Value::Null);
    run(&env, &format!("install web web --set disk=true,host=true --yes --pod-security privileged {flags}"), 0).await;
    let claim = async || env.object("v1", "PersistentVolumeClaim", "data").await["metadata"]["uid"].clone();
    let uid = claim().await;
    assert!(run(&env, "tree web", 0).await.contains("PersistentVolumeClaim/data"));
    assert!(run(&env, "history web", 0).await.contains("deployed"));
    let why = run(&env, "why web", 0).await;
    assert!(why.contains("revision 1, without an operator") && !why.contains("barbless "), "{why}");
    run(&env, "why nosuch", 5).await;
    assert!(run(&env, "runs web", 1).await.contains("installed without one"));

    let refused = run(&env, "upgrade web web --set dsik=true --yes", 1).await;
    assert!(refused.contains("--allow-data-loss") && refused.contains("PersistentVolumeClaim"), "{refused}");
    assert!(uid.is_string() && claim().await == uid);

    // A value that changes no object is still stored.
    run(&env, "upgrade web web --set disk=true --yes", 0).await;
    run(&env, "upgrade web web --set word=kept --reuse-values --yes", 0).await;
    run(&env, "upgrade web web --set show=true,disk=false --reuse-values --yes --allow-data-loss", 0).await;
    assert_eq!((env.config_map("c").await["data"]["a"].clone(), claim().await), (json!("kept"), Value::Null));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_is_found_by_a_name_that_is_too_long_for_an_application() {
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    let config = ("templates/config.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: c}}");
    chart(&env.path(""), "web", &[config]);
    let name = "the-storefront-of-the-northern-region";
    run(&env, &format!("install {name} web --yes {flags}"), 0).await;
    assert!(run(&env, &format!("tree {name}"), 0).await.contains("ConfigMap/c"));
    run(&env, &format!("tree {name}-2"), 5).await;
    assert!(run(&env, "tree Not_A_Name", 2).await.contains("BadName"));
}

#[tokio::test(flavor = "multi_thread")]
async fn hooks_run_in_the_sandbox_and_none_is_skipped_unasked() {
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    for (path, bytes) in witnessed("shop", "1.0.0", "").iter() {
        write(&env.path("shop").join(path), bytes);
    }
    run(&env, &format!("install a shop --yes --skip-background-hooks {flags}"), 0).await;
    assert_eq!(env.marks("a").await, [1, 1, 0, 0]);
    assert!(run(&env, "uninstall a --yes", 2).await.contains("--package"));
    env.shows("a", "word", json!("hello")).await;
    let uninstalled = run(&env, "uninstall a --yes --package shop", 0).await;
    assert!(
        uninstalled.contains("beforeDeleteHelm hook") && uninstalled.contains("afterDeleteHelm hook"),
        "{uninstalled}"
    );
    env.shows("a", "word", Value::Null).await;

    let bindings = "configVersion: v1\nkubernetes: [{name: pods, apiVersion: v1, kind: Pod}]";
    let folder = chart(&env.path(""), "web", &[("hooks/bindings/greet.yaml", bindings)]);
    write(&folder.join("hooks/a.wasm"), &component("examples/minimal/hooks/minimal-hooks.wasm"));
    let refused = run(&env, &format!("install b web --yes {flags}"), 1).await;
    assert!(refused.contains("NeedsOperator") && refused.contains("greet"), "{refused}");
    assert_eq!(env.config_map("b-config").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_delete_hook_names_the_flag_that_skips_it() {
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    let hook = "{apiVersion: v1, kind: ConfigMap, metadata: {name: bye, annotations: {helm.sh/hook: pre-delete}}, \
                data: {'not a key': x}}";
    chart(&env.path(""), "web", &[("templates/hook.yaml", hook)]);
    run(&env, &format!("install web web --yes {flags}"), 0).await;
    let failed = run(&env, "uninstall web --yes", 1).await;
    assert!(failed.contains("skip them all with --no-hooks"), "{failed}");
    assert_ne!(env.config_map("web-config").await, Value::Null);
    run(&env, "uninstall web --yes --no-hooks", 0).await;
    assert_eq!(env.config_map("web-config").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_adopts_the_release_only_when_asked_and_keeps_its_values() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path("packages"), "web", &[("templates/db.yaml", PASSWORD), ("templates/claim.yaml", CLAIM)]);
    let _operator = env.operator(&[]).await;
    // The operator has begun to reconcile.
    env.install("other", "missing", json!({})).await;
    env.wait_for_application("other", "seen", |_| true).await;
    run(&env, "install web packages/web --set disk=true --yes --no-operator", 0).await;
    let secret = async || env.object("v1", "Secret", "db").await["data"].clone();
    let password = secret().await;

    env.install("web", "web", json!({})).await;
    env.wait_for_application("web", "refused", |it| it["status"].to_string().contains("ReleaseNotAdopted")).await;
    env.delete("web").await;
    assert_eq!(secret().await, password);

    let operator = format!("--operator-namespace {}", env.api.namespace());
    let adopted =
        run(&env, &format!("upgrade web packages/web --take-ownership --repository local --yes {operator}"), 0).await;
    assert!(adopted.contains("deployed as revision 2"), "{adopted}");
    let application = env.object("deckhouse.io/v1alpha1", "Application", "web").await;
    assert_eq!(application["metadata"]["name"], "web");
    assert!(!application["metadata"]["annotations"].to_string().contains("take-over"), "{application}");
    let listed = run(&env, "list -o wide --no-headers", 0).await;
    assert!(listed.lines().count() == 2 && !listed.contains("without an"), "only other and web: {listed}");
    env.change("web", json!({"settings": {"b": 2}})).await;
    env.shows("web", "values", json!({"b": 2, "disk": true}).to_string().into()).await;
    assert_eq!(secret().await, password);
    env.delete("web").await;
    assert_eq!(secret().await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn a_password_that_helm_has_drawn_since_is_not_reverted() {
    if skip_without("helm") {
        return;
    }
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path(""), "web", &[("templates/db.yaml", PASSWORD)]);
    let password = async || env.object("v1", "Secret", "db").await["data"]["password"].clone();
    run(&env, &format!("install web web --yes {flags}"), 0).await;
    let first = password().await;
    let mut helm = tokio::process::Command::new("helm");
    helm.args(["upgrade", "web", "./web", "--force-conflicts", "--disable-openapi-validation", "--set", "a=1"]);
    let output = helm.current_dir(env.path("")).env("KUBECONFIG", env.path("kubeconfig")).output().await.unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    let drawn = password().await;
    assert_ne!(drawn, first);
    run(&env, &format!("upgrade web web --take-ownership --yes {flags}"), 0).await;
    run(&env, "upgrade web web --set b=2 --reuse-values --yes", 0).await;
    assert_eq!((password().await, values(&env, "web").await), (drawn, json!({"a": 1, "b": 2})));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn a_null_takes_back_an_adopted_value_for_good() {
    if skip_without("helm") {
        return;
    }
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    let files = [
        ("values.yaml", "own: {a: 1}"),
        ("charts/sub/Chart.yaml", "{apiVersion: v2, name: sub, version: 1.0.0}"),
        ("charts/sub/values.yaml", "map: {a: 1}"),
    ];
    chart(&env.path(""), "web", &files);
    let mut helm = tokio::process::Command::new("helm");
    helm.args(["install", "web", "./web", "--disable-openapi-validation"]);
    helm.args(["--set", "own.a=2,own.b=2,own.c=2,sub.map.a=2,sub.map.b=2,sub.map.c=2"]);
    let output = helm.current_dir(env.path("")).env("KUBECONFIG", env.path("kubeconfig")).output().await.unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    run(&env, &format!("upgrade web web --take-ownership --yes {flags}"), 0).await;
    for set in ["own.a=null,own.b=null,sub.map.a=null,sub.map.b=null", "other=1"] {
        run(&env, &format!("upgrade web web --reuse-values --set {set} --yes"), 0).await;
        let values = values(&env, "web").await;
        assert_eq!([&values["own"], &values["sub"]["map"]], [&json!({"c": 2}); 2], "{set}");
    }
}
