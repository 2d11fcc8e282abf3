//! What `-o json` prints for Git, and what Flux and Argo CD must leave alone. See `docs/guides/gitops.md`.

use barbless_package::manifest::gitops::{INSTANCE_LABEL, SUBSTITUTE};
use barbless_package::request::ROLLBACK_TO;
use barbless_release::release::ReleaseStatus;
use serde_json::{Value, json};

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture};
use super::{chart, write};
use crate::support::{OperatorEnv, eventually, isolated_command, skip_without, text};

const OPTIONS: &str = "argocd.argoproj.io/sync-options";

async fn generate(env: &OperatorEnv, flags: &str) -> Value {
    let printed = run(env, &format!("install web packages/web --repository local -o json {flags}"), 0).await;
    assert!(!printed.contains("chosen-in-helm"), "{printed}");
    let list: Value = serde_json::Deserializer::from_str(&printed).into_iter().next().unwrap().unwrap();
    list["items"].as_array().unwrap().last().unwrap().clone()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn adopted_values_are_named_in_the_status_until_the_manifest_has_them() {
    if skip_without("helm") {
        return;
    }
    let test = "{apiVersion: v1, kind: ConfigMap, metadata: {name: 'test-{{ randAlpha 5 | lower }}', annotations: {helm.sh/hook: test}}}";
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {it: '{{ .Values.db.phrase }}'}}";
    let fixture =
        ReleaseFixture::start(Mode::Operator, &[("templates/test.yaml", test), ("templates/db.yaml", secret)]).await;
    let env = &fixture.env;
    let mut helm = tokio::process::Command::from(isolated_command("helm"));
    helm.args("install web ./packages/web --disable-openapi-validation --set replicas=2,db.debug=true,db.phrase=chosen-in-helm".split(' '));
    let output = helm.current_dir(env.path("")).env("KUBECONFIG", env.path("kubeconfig")).output().await.unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    let settings = json!({"replicas": 2, "db": {"debug": true}});
    assert_eq!(generate(env, "--take-ownership").await["spec"]["settings"], settings);

    fixture.upgrade("--take-ownership", 0).await;
    let inherited = json!(["/db/debug", "/db/phrase", "/replicas"]);
    env.wait_for_application("web", "naming them", |it| it["status"]["inheritedValues"] == inherited).await;

    let events = json!(env.list("Event", "").await).to_string();
    assert!(!events.contains("was missing"), "{events}");

    let mut application = generate(env, "--secret-out secret.yaml").await;
    assert_eq!(application["spec"]["settings"], settings);
    application["spec"]["settings"] = json!({"replicas": 2});
    let secret = serde_saphyr::from_slice(&std::fs::read(env.path("secret.yaml")).unwrap()).unwrap();
    for object in [secret, application] {
        env.cluster.apply_object("git", "", &object).await.unwrap();
    }
    env.shows("web", "values", json!({"db": {"phrase": "chosen-in-helm"}, "replicas": 2}).to_string().into()).await;
    env.wait_for_application("web", "without them", |it| it["status"]["inheritedValues"].is_null()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn scripts_opt_out_of_substitution_and_labelled_objects_out_of_pruning() {
    let labelled =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: data, labels: {app.kubernetes.io/instance: web}}}";
    let fixture = ReleaseFixture::start(Mode::Operator, &[("templates/data.yaml", labelled)]).await;
    let env = &fixture.env;
    write(
        &env.path("team.js"),
        b"import { hook } from 'barbless'; hook('a', { beforeHelm: 1 }, (ctx) => ctx.values.set('/a', `${1}`));",
    );
    assert!(generate(env, "").await["metadata"]["annotations"][SUBSTITUTE].is_null());
    let mut application = generate(env, "--attach team.js").await;
    assert_eq!(application["metadata"]["annotations"][SUBSTITUTE], "disabled");

    application["metadata"]["labels"] = json!({INSTANCE_LABEL: "web"});
    env.cluster.apply_object("argocd-controller", "", &application).await.unwrap();
    env.ready("web").await;
    let options =
        async |name| env.config_map(name).await["metadata"]["annotations"]["argocd.argoproj.io/sync-options"].take();
    assert_eq!([options("data").await, options("web-config").await], [json!("Prune=false,Delete=false"), Value::Null]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_claims_of_a_release_opt_out_of_pruning_before_the_first_sync() {
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, labels: {app.kubernetes.io/instance: web}}, \
                 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    for mode in [Mode::Standalone, Mode::Operator] {
        let fixture = ReleaseFixture::start(mode, &[("templates/data.yaml", claim)]).await;
        let env = &fixture.env;
        let options =
            async || env.object("v1", "PersistentVolumeClaim", "data").await["metadata"]["annotations"][OPTIONS].take();
        fixture.upgrade("--wait=false", 0).await;
        assert_eq!(options().await, "Prune=false,Delete=false");

        let metadata = json!({"name": "data", "annotations": {OPTIONS: "Prune=confirm"}});
        let edit = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata});
        env.cluster.apply_object("kubectl", env.api.namespace(), &edit).await.unwrap();
        fixture.upgrade("--wait=false --set replicas=2", 0).await;
        assert_eq!(options().await, "Prune=confirm");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_protection_outlasts_a_repair_a_correction_and_a_rollback() {
    let labelled = "{apiVersion: v1, kind: ConfigMap, metadata: {name: data, labels: {app.kubernetes.io/instance: web}}, data: {a: b}}";
    let fixture = ReleaseFixture::start(Mode::Operator, &[("templates/data.yaml", labelled)]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    fixture.upgrade("--set replicas=2", 0).await;
    let is_protected = async || {
        let found = json!(env.list("ConfigMap", &format!("{INSTANCE_LABEL}=web")).await);
        let has_options = found[0]["metadata"]["annotations"][OPTIONS] == "Prune=false,Delete=false";
        (has_options && found[0]["data"]["a"] == "b").then_some(()).ok_or_else(|| found.to_string())
    };

    env.cluster.delete_for_user(&env.config_map("data").await).await.unwrap();
    env.change("web", json!({"driftDetection": {"mode": "Correct"}})).await;
    eventually("the repair", is_protected).await;
    let edit = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "data"}, "data": {"a": "edited"}});
    env.cluster.apply_object("kubectl", env.api.namespace(), &edit).await.unwrap();
    eventually("the correction", is_protected).await;
    assert_eq!(fixture.deployed_revision().await, 2);

    env.cluster.annotate_application(&env.id("web"), ROLLBACK_TO, Some("1")).await.unwrap();
    eventually("the rollback", async || (fixture.deployed_revision().await == 3).then_some(()).ok_or_else(String::new))
        .await;
    is_protected().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn existing_objects_are_protected_without_a_revision_and_keep_their_edits() {
    let labelled = "{apiVersion: v1, kind: ConfigMap, data: {a: b}, metadata: {name: data, labels: {app.kubernetes.io/instance: web}, \
                    annotations: {argocd.argoproj.io/sync-options: '{{ .Values.option }}=true'}}}";
    let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &[("templates/data.yaml", labelled)]).await;
    let env = &fixture.env;
    let options = async || env.config_map("data").await["metadata"]["annotations"][OPTIONS].take();
    fixture.upgrade("--set option=Replace", 0).await;
    let edit = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "data"}, "data": {"a": "edited"}});
    env.cluster.apply_object("kubectl", env.api.namespace(), &edit).await.unwrap();

    // As an earlier version has left it.
    let removal = json!({"metadata": {"annotations": {OPTIONS: "Replace=true"}}});
    env.send("PATCH", "api/v1", "configmaps/data?fieldManager=barbless-prune-protection", &removal).await.unwrap();
    // On a real control plane, the kubeconfig has no credentials for the operator.
    if !env.api.is_real() {
        let plan = fixture.plan_manifest(|_| {}, 0).await;
        assert!(plan.contains("/data gets the annotations"), "{plan}");
    }

    // Drift detection begins with a check.
    env.change("web", json!({"driftDetection": {"mode": "Report"}})).await;
    eventually("the annotations", async || {
        let found = options().await;
        (found == "Replace=true,Prune=false,Delete=false").then_some(()).ok_or_else(|| found.to_string())
    })
    .await;
    assert_eq!(env.config_map("data").await["data"]["a"], "edited");
    assert_eq!(fixture.deployed_revision().await, 1);

    let undone = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "data"}, "data": {"a": "b"}});
    env.cluster.apply_object("kubectl", env.api.namespace(), &undone).await.unwrap();
    fixture.upgrade("--set option=Validate", 0).await;
    assert_eq!(options().await, "Validate=true,Prune=false,Delete=false");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_operator_protects_the_claims_of_stalled_releases() {
    let claim = "{{ if .Values.broken }}{{ fail \"broken\" }}{{ else if not .Values.dropped }}\
                 {apiVersion: v1, kind: PersistentVolumeClaim, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}, \
                 metadata: {name: '{{ .Release.Name }}', labels: {app.kubernetes.io/instance: web}, \
                 annotations: {werf.io/track-termination-mode: NonBlocking}}}{{ end }}";
    let env = OperatorEnv::new().await;
    chart(&env.path("packages"), "web", &[("templates/data.yaml", claim)]);
    let names = ["broken", "dropped", "maintained"];
    let is_protected = async |name| {
        let found = json!(env.list("PersistentVolumeClaim", "").await.iter().find(|it| it["metadata"]["name"] == name));
        let has_options = found["metadata"]["annotations"][OPTIONS] == "Prune=false,Delete=false";
        has_options.then_some(()).ok_or_else(|| found.to_string())
    };
    let operator = env.operator(&[]).await;
    for name in names {
        env.install(name, "web", json!({})).await;
        eventually("the installation", async || {
            let application = env.object("deckhouse.io/v1alpha1", "Application", name).await;
            application["status"]["currentVersion"].is_object().then_some(()).ok_or_else(|| application.to_string())
        })
        .await;
    }
    env.change("maintained", json!({"maintenance": "NoResourceReconciliation"})).await;
    eventually("maintenance mode", async || {
        let last = env.cluster.latest_release(&env.id("maintained")).await.unwrap().unwrap();
        (last.maintenance && last.status == ReleaseStatus::Deployed).then_some(()).ok_or_else(String::new)
    })
    .await;
    operator.stop().await;
    for name in names {
        env.change(name, json!({"settings": {name: true}})).await;
        let metadata = json!({"name": name, "annotations": {OPTIONS: ""}});
        let edit = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata});
        env.cluster.apply_object("kubectl", env.api.namespace(), &edit).await.unwrap();
        is_protected(name).await.unwrap_err();
    }

    let _operator = env.operator(&[]).await;
    for name in names {
        eventually("the annotations", async || is_protected(name).await).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_mode_protects_every_kind_and_keeps_its_edits() {
    let labelled = "{apiVersion: v1, kind: ConfigMap, metadata: {name: data, labels: {app.kubernetes.io/instance: web}}, data: {a: b}}";
    let env = OperatorEnv::new().await;
    chart(&env.path("packages"), "web", &[("templates/data.yaml", labelled)]);
    let is_protected = async || {
        let live = env.config_map("data").await;
        let last = env.cluster.latest_release(&env.id("web")).await.unwrap().unwrap();
        let has_options = live["metadata"]["annotations"][OPTIONS] == "Prune=false,Delete=false";
        (has_options && last.status == ReleaseStatus::Deployed).then_some(()).ok_or_else(|| live.to_string())
    };
    let operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    is_protected().await.unwrap();
    env.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    eventually("the last apply", async || {
        let last = env.cluster.latest_release(&env.id("web")).await.unwrap().unwrap();
        if last.revision > 1 { is_protected().await } else { Err("no revision for the mode".to_owned()) }
    })
    .await;

    operator.stop().await;
    let edit = json!({"metadata": {"annotations": {OPTIONS: null}}, "data": {"a": "edited"}});
    env.send("PATCH", "api/v1", "configmaps/data", &edit).await.unwrap();
    let _operator = env.operator(&[]).await;
    eventually("the patch", is_protected).await;
    assert_eq!(env.config_map("data").await["data"]["a"], "edited");

    env.change("web", json!({"maintenance": null})).await;
    eventually("the rendered data", async || {
        let live = env.config_map("data").await;
        (live["data"]["a"] == "b").then_some(()).ok_or_else(|| live.to_string())
    })
    .await;
}
