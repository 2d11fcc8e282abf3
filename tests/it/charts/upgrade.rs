//! What an `upgrade` means, with and without an operator. `helm_flags` compares the latter with Helm.

use std::any::Any;

use barbless_package::identity::ObjectRef;
use barbless_package::request::{FORCE_CONFLICTS, UPGRADE};
use serde_json::{Value, json};

use super::parity::operator_flags;
use super::standalone::{new_env, run};
use super::{chart, write};
use crate::support::{OperatorEnv, eventually, isolated_command, skip_without, text};

pub(super) const WORKLOAD: (&str, &str) = (
    "templates/deployment.yaml",
    "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web, labels: {heritage: '{{ .Release.Service }}'}}, \
     spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}, annotations: \
     {rollme: '{{ randAlphaNum 12 }}', devcluster.barbless.dev/run: '{{ .Values.run | default \"succeed\" }}'}}, \
     spec: {containers: [{name: c, image: example.com/c}]}}}}",
);
const PASSWORD: (&str, &str) = (
    "templates/db.yaml",
    "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: '{{ .Values.password | default (randAlphaNum 24) }}'}}",
);
pub(super) const MIGRATION: (&str, &str) = (
    "templates/migration.yaml",
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: migration, annotations: {helm.sh/hook: pre-upgrade}}, \
     data: {revision: '{{ .Release.Revision }}'}}",
);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Operator,
    Standalone,
}

/// The chart `packages/web` and a cluster for its release `web`.
pub(super) struct ReleaseFixture {
    pub(super) env: OperatorEnv,
    flags: String,
    _running: Vec<Box<dyn Any>>,
}

impl ReleaseFixture {
    pub(super) async fn start(mode: Mode, files: &[(&str, &str)]) -> Self {
        Self::with_operator_flags(mode, files, &[]).await
    }

    /// An operator makes the plans itself.
    pub(super) async fn with_inspect_api(mode: Mode, files: &[(&str, &str)]) -> Self {
        Self::with_operator_flags(mode, files, &["--secure-listen=127.0.0.1:0"]).await
    }

    async fn with_operator_flags(mode: Mode, files: &[(&str, &str)], more: &[&str]) -> Self {
        let grant = json!({"packages": ["*"], "asRequested": true, "attachments": "Allowed"});
        Box::pin(Self::with_grant(mode, files, more, grant)).await
    }

    pub(super) async fn with_grant(mode: Mode, files: &[(&str, &str)], more: &[&str], grant: Value) -> Self {
        let env = match mode {
            Mode::Operator => OperatorEnv::new().await,
            Mode::Standalone => new_env().await.0,
        };
        let flags = match mode {
            Mode::Operator => operator_flags(&env),
            Mode::Standalone => "--no-operator".to_owned(),
        };
        chart(&env.path("packages"), "web", files);
        let mut running: Vec<Box<dyn Any>> = vec![Box::new(env.serve(env.api.router()).await)];
        if mode == Mode::Operator {
            env.configure(&json!({}), &json!([grant]));
            // A rollback on failure begins before the next attempt.
            let operator = env.operator(&[&["--retry-first=8s", "--retry-max=8s"], more].concat()).await;
            operator.leads().await;
            running.push(Box::new(operator));
        }
        Self { env, flags, _running: running }
    }

    pub(super) async fn upgrade(&self, flags: &str, code: i32) -> String {
        run(&self.env, &format!("upgrade web packages/web --install --yes {flags} {}", self.flags), code).await
    }

    pub(super) async fn plan(&self, flags: &str, code: i32) -> String {
        let mut program = self.env.program();
        program.env("BARBLESS_OPERATOR_NAMESPACE", self.env.api.namespace()).current_dir(self.env.path(""));
        let output =
            program.args(["plan", "web", "packages/web"]).args(flags.split_whitespace()).output().await.unwrap();
        let said = text(&output.stdout) + &text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{flags}: {said}");
        said
    }

    /// The output of `plan --manifests` for the live Application with this edit.
    pub(super) async fn plan_manifest(&self, edit: impl FnOnce(&mut Value), code: i32) -> String {
        let mut manifest = self.env.object("deckhouse.io/v1alpha1", "Application", "web").await;
        manifest["metadata"] = json!({"name": "web"});
        edit(&mut manifest);
        std::fs::write(self.env.path("web.json"), manifest.to_string()).unwrap();
        let mut program = self.env.program();
        program.env("BARBLESS_OPERATOR_NAMESPACE", self.env.api.namespace()).args(["plan", "--manifests"]);
        let output = program.arg(self.env.path("web.json")).output().await.unwrap();
        assert_eq!(output.status.code(), Some(code), "{output:?}");
        text(&output.stdout)
    }

    /// The values that the templates have got.
    pub(super) async fn values(&self) -> Value {
        serde_json::from_str(self.env.config_map("web-config").await["data"]["values"].as_str().unwrap()).unwrap()
    }

    pub(super) async fn deployed_revision(&self) -> u32 {
        let records = self.env.list("Secret", "owner=helm,name=web,status=deployed").await;
        records.iter().map(|it| it["metadata"]["labels"]["version"].as_str().unwrap().parse().unwrap()).max().unwrap()
    }

    async fn password(&self) -> Value {
        self.env.object("v1", "Secret", "db").await["data"]["password"].take()
    }

    async fn deployment(&self) -> Value {
        self.env.object("apps/v1", "Deployment", "web").await
    }
}

/// Declares a test for each mode.
macro_rules! in_both_modes {
    ($($(#[$attribute:meta])* $name:ident),+ $(,)?) => {$(
        mod $name {
            #[tokio::test(flavor = "multi_thread")]
            $(#[$attribute])*
            async fn with_an_operator() {
                Box::pin(super::$name(super::Mode::Operator)).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            $(#[$attribute])*
            async fn without_an_operator() {
                Box::pin(super::$name(super::Mode::Standalone)).await;
            }
        }
    )+};
}
pub(super) use in_both_modes;

in_both_modes!(
    an_unchanged_upgrade_runs_hooks_restarts_pods_and_waits,
    #[ignore = "programs: needs Helm"]
    value_flags_replace_the_values_of_an_adopted_release,
    conflicts_are_forced_for_one_command,
    a_marked_object_is_imported,
);

async fn an_unchanged_upgrade_runs_hooks_restarts_pods_and_waits(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[WORKLOAD, PASSWORD, MIGRATION]).await;
    let rollme = async || fixture.deployment().await["spec"]["template"]["metadata"]["annotations"]["rollme"].take();
    fixture.upgrade("--set a=1", 0).await;
    let password = fixture.password().await;
    let first = rollme().await;
    assert_eq!(fixture.deployment().await["metadata"]["labels"]["heritage"], "Helm");

    let plan = fixture.plan("--set a=1", 3).await;
    assert!(plan.contains("change Deployment") && plan.contains("pre-upgrade hook"), "{plan}");
    fixture.upgrade("--set a=1 --wait", 0).await;
    assert_eq!(fixture.deployed_revision().await, 2);
    assert_eq!(fixture.env.config_map("migration").await["data"]["revision"], "2");
    assert_ne!(rollme().await, first);
    assert_eq!(fixture.password().await, password);

    fixture.upgrade("--set run=hang", 0).await;
    assert_eq!(fixture.deployed_revision().await, 3);
    // The command or the operator's attempt may time out first.
    let mut program = fixture.env.program();
    program.args(format!("upgrade web packages/web --yes --wait --timeout 3s {}", fixture.flags).split(' '));
    let output = program.current_dir(fixture.env.path("")).output().await.unwrap();
    assert!(matches!(output.status.code(), Some(1 | 4)), "{}", text(&output.stderr));
}

async fn value_flags_replace_the_values_of_an_adopted_release(mode: Mode) {
    if skip_without("helm") {
        return;
    }
    let hook = MIGRATION.1.replace("pre-upgrade", "'pre-install,pre-upgrade'");
    let fixture = ReleaseFixture::start(mode, &[PASSWORD, (MIGRATION.0, &hook)]).await;
    let env = &fixture.env;
    let mut helm = tokio::process::Command::from(isolated_command("helm"));
    helm.args("install web ./packages/web --disable-openapi-validation --set old=1,password=chosen-in-helm".split(' '));
    let output = helm.current_dir(env.path("")).env("KUBECONFIG", env.path("kubeconfig")).output().await.unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));

    fixture.upgrade("--take-ownership --set new=2 --reuse-values", 0).await;
    assert_eq!(env.config_map("migration").await["data"]["revision"], "2");
    assert_eq!(fixture.values().await, json!({"old": 1, "password": "chosen-in-helm", "new": 2}));
    let plan = fixture.upgrade("--set new=3,password=chosen-later", 0).await;
    assert!(plan.contains("Secret/db: password") && !plan.contains("chosen-"), "{plan}");
    fixture.upgrade("", 0).await;
    assert_eq!(fixture.values().await, json!({"new": 3, "password": "chosen-later"}));
}

async fn conflicts_are_forced_for_one_command(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[]).await;
    let env = &fixture.env;
    let edit = async || {
        let edit = json!({"data": {"values": "{}"}});
        env.send("PATCH", "api/v1", "configmaps/web-config?fieldManager=other", &edit).await.unwrap();
    };
    fixture.upgrade("--set a=1", 0).await;
    edit().await;
    assert!(fixture.upgrade("--set a=2", 1).await.contains("--force-conflicts"));
    fixture.upgrade("--set a=2 --force-conflicts", 0).await;
    assert_eq!(fixture.values().await, json!({"a": 2}));
    if mode == Mode::Operator {
        let is_done =
            |it: &Value| [UPGRADE, FORCE_CONFLICTS].iter().all(|name| it["metadata"]["annotations"][name].is_null());
        env.wait_for_application("web", "without its requests", is_done).await;
    }
    edit().await;
    fixture.upgrade("--set a=3", 1).await;
    assert_eq!(fixture.values().await, json!({}));
}

async fn a_marked_object_is_imported(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[]).await;
    let env = &fixture.env;
    let unmarked = json!({"metadata": {"name": "web-config"}, "data": {"values": "{}"}});
    let created = env.send("POST", "api/v1", "configmaps?fieldManager=kubectl-create", &unmarked).await.unwrap();
    if mode == Mode::Standalone {
        assert!(fixture.upgrade("--set a=1", 1).await.contains("--take-ownership"));
    }
    let marks = json!({"metadata": {
        "labels": {"app.kubernetes.io/managed-by": "Helm"},
        "annotations": {"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": env.api.namespace()},
    }});
    env.send("PATCH", "api/v1", "configmaps/web-config?fieldManager=kubectl-annotate", &marks).await.unwrap();
    fixture.upgrade("--set a=1", 0).await;
    assert_eq!(fixture.values().await, json!({"a": 1}));
    assert_eq!(env.config_map("web-config").await["metadata"]["uid"], created["metadata"]["uid"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_takes_no_unmarked_object_and_a_failed_install_deletes_none() {
    let fixture = ReleaseFixture::start(Mode::Operator, &[]).await;
    let env = &fixture.env;
    let unmarked = json!({"metadata": {"name": "web-config"}, "data": {"values": "{}"}});
    env.send("POST", "api/v1", "configmaps?fieldManager=kubectl-create", &unmarked).await.unwrap();
    let refused = run(env, "install web packages/web --yes --no-operator --take-ownership --atomic", 2).await;
    assert!(refused.contains("--rollback-on-failure"), "{refused}");
    fixture.upgrade("--set a=1 --take-ownership", 1).await;
    assert_eq!(fixture.values().await, json!({}));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_selectors_that_aks_extends_do_not_stop_an_upgrade() {
    let webhook = "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, \
        metadata: {name: '{{ .Release.Namespace }}-web'}, webhooks: [{name: check.example.com, sideEffects: None, \
        admissionReviewVersions: [v1], timeoutSeconds: {{ .Values.timeout }}, \
        clientConfig: {service: {name: web, namespace: '{{ .Release.Namespace }}'}}, \
        namespaceSelector: {matchExpressions: [{key: team, operator: Exists}]}}]}";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/webhook.yaml", webhook)]).await;
    let env = &fixture.env;
    let name = format!("{}-web", env.api.namespace());
    let target = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": name},
    });
    let live = async || env.cluster.get(&ObjectRef::of(&target).unwrap()).await.unwrap().unwrap();
    let extend = async |manager: &str| {
        let mut object = live().await;
        let terms = object["webhooks"][0]["namespaceSelector"]["matchExpressions"].as_array_mut().unwrap();
        terms.push(json!({"key": "control-plane", "operator": "NotIn", "values": ["true"]}));
        let path = format!("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/{name}");
        env.request("PUT", &format!("{path}?fieldManager={manager}"), &object).await.unwrap();
    };
    fixture.upgrade("--set timeout=5", 0).await;
    extend("admissionsenforcer").await;
    fixture.upgrade("--set timeout=6", 0).await;
    assert_eq!(live().await["webhooks"][0]["timeoutSeconds"], 6);
    extend("other").await;
    assert!(fixture.upgrade("--set timeout=7", 1).await.contains("FieldConflict"));
    run(env, "uninstall web --yes", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_is_one_revision_also_after_a_restart_of_the_operator() {
    let env = OperatorEnv::new().await;
    chart(&env.path("packages"), "web", &[MIGRATION]);
    let operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    operator.stop().await;
    let request =
        async |value: &str| env.cluster.annotate_application(&env.id("web"), UPGRADE, Some(value)).await.unwrap();
    request("first").await;
    let operator = env.operator(&[]).await;
    let is_done = |it: &Value| it["metadata"]["annotations"][UPGRADE].is_null();
    env.wait_for_application("web", "without the request", is_done).await;
    operator.stop().await;

    // As if the operator had stopped before it removed the request.
    request("first").await;
    let _operator = env.operator(&[]).await;
    env.wait_for_application("web", "without the request", is_done).await;
    assert_eq!(env.config_map("migration").await["data"]["revision"], "2");
    request("second").await;
    eventually("the next revision", async || {
        let revision = env.config_map("migration").await["data"]["revision"].take();
        if revision == "3" { Ok(()) } else { Err(revision.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn get_prints_each_part_of_a_revision_without_its_secrets() {
    let notes = ("templates/NOTES.txt", "Log in with {{ .Values.password }}");
    let fixture = ReleaseFixture::start(Mode::Standalone, &[PASSWORD, notes]).await;
    let env = &fixture.env;
    let patches = json!({"patches": [{"target": {"kind": "ConfigMap"}, "patch": "data: {note: patched}"}]});
    write(&env.path("patch.yaml"), patches.to_string().as_bytes());
    fixture.upgrade("--set word=first,password=correct-horse", 0).await;
    fixture.upgrade("--set word=second --reuse-values --attach patch.yaml", 0).await;
    let name = format!("{}/web", env.api.namespace());
    for (line, expected) in [
        (format!("get values {name}"), "word: second"),
        ("get values web --revision 1 -o json".to_owned(), r#""word": "first""#),
        ("get manifest web".to_owned(), "note: patched"),
        ("get notes web".to_owned(), "Log in with"),
        ("get attachments web".to_owned(), "note: patched"),
    ] {
        let shown = run(env, &line, 0).await;
        assert!(shown.contains(expected) && !shown.contains("correct-horse"), "{line}: {shown}");
    }
    assert!(run(env, "get notes web --show-secrets", 0).await.contains("Log in with correct-horse"));
    run(env, "get values web --revision 3", 5).await;

    // Redacted values must not become the password.
    let redacted = env.program().args(["get", "values", "web"]).output().await.unwrap().stdout;
    write(&env.path("values.yaml"), &redacted);
    let password = fixture.password().await;
    assert!(fixture.upgrade("-f values.yaml", 2).await.contains("--show-secrets"));
    assert_eq!(fixture.password().await, password);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_account_that_outlives_its_field_is_pointed_out() {
    let workload = WORKLOAD
        .1
        .replace("spec: {containers", "spec: { {{ if .Values.own }}serviceAccountName: own, {{ end }}containers");
    let account = ("templates/account.yaml", "{apiVersion: v1, kind: ServiceAccount, metadata: {name: own}}");
    let fixture = ReleaseFixture::start(Mode::Standalone, &[(WORKLOAD.0, &workload), account]).await;
    assert!(!fixture.upgrade("--set own=true", 0).await.contains("keeps the ServiceAccount"));
    let shown = fixture.upgrade("--set own=false", 0).await;
    let live = fixture.env.object("apps/v1", "Deployment", "web").await;
    let is_kept = live["spec"]["template"]["spec"]["serviceAccountName"] == "own";
    assert!(is_kept || !fixture.env.api.is_real());
    assert_eq!(shown.contains("keeps the ServiceAccount own"), is_kept, "{shown}");
}
