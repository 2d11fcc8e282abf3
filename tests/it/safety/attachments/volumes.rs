//! Growing volumes is a part of the release, and hooks neither delete data unasked nor write the objects of other releases.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;
use barbless_release::approval::{APPROVAL_REQUIRED, APPROVE_DELETION};

use super::*;
use crate::charts::standalone::run;

pub(super) const RESIZE: &str = "packages.deckhouse.io/resize-volumes";
const DB: &str = r#"{ apiVersion: "apps/v1", kind: "StatefulSet", name: "db" }"#;

fn claim_spec(env: &OperatorEnv, size: &str) -> Value {
    let class = env.api.namespace();
    json!({"accessModes": ["ReadWriteOnce"], "storageClassName": class, "resources": {"requests": {"storage": size}}})
}

/// A StatefulSet without `replicas`, whose PVCs go with their Pods.
pub(super) fn stateful_set(env: &OperatorEnv, name: &str, size: &str) -> Value {
    let mut set = deployment(name).0;
    set["kind"] = "StatefulSet".into();
    set["spec"].as_object_mut().unwrap().remove("replicas");
    set["spec"]["serviceName"] = name.into();
    set["spec"]["persistentVolumeClaimRetentionPolicy"] = json!({"whenScaled": "Delete", "whenDeleted": "Delete"});
    set["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": claim_spec(env, size)}]);
    set
}

/// Creates the StorageClass, and the bound PVCs of 1Gi that a StatefulSet would create.
pub(super) async fn provision(env: &OperatorEnv, set: &str, count: usize) {
    let class = env.api.namespace();
    let object = json!({"metadata": {"name": class}, "provisioner": "example.com/disk", "allowVolumeExpansion": true});
    // It exists from the second call on.
    let _ = env.request("POST", "/apis/storage.k8s.io/v1/storageclasses", &object).await;
    for ordinal in 0..count {
        let name = format!("data-{set}-{ordinal}");
        let volume = format!("{class}-{name}");
        let mut claim = json!({"metadata": {"name": name, "labels": {"app": set}}, "spec": claim_spec(env, "1Gi")});
        claim["spec"]["volumeName"] = volume.as_str().into();
        let spec = json!({
            "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "storageClassName": class,
            "csi": {"driver": "disk.example.com", "volumeHandle": volume},
        });
        let volume = json!({"metadata": {"name": volume}, "spec": spec});
        env.request("POST", "/api/v1/persistentvolumes", &volume).await.unwrap();
        env.send("POST", "api/v1", "persistentvolumeclaims", &claim).await.unwrap();
        eventually("a bound PVC", async || {
            let live = env.object("v1", "PersistentVolumeClaim", &name).await;
            (live["status"]["phase"] == "Bound").then_some(()).ok_or_else(|| live.to_string())
        })
        .await;
    }
}

fn permissions() -> Value {
    json!([
        permission("apps", "StatefulSet", &["watch", "patch", "delete"]),
        permission("", "PersistentVolumeClaim", &["watch", "patch", "delete"])
    ])
}

/// The package `shop` with the StatefulSet `db`, and PVCs for two replicas.
async fn prepare() -> OperatorEnv {
    let env = OperatorEnv::new().await;
    allow(&env, &permissions());
    provision(&env, "db", 2).await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/db.yaml", &stateful_set(&env, "db", "1Gi").to_string()));
    env
}

async fn live_set(env: &OperatorEnv, name: &str) -> Value {
    env.object("apps/v1", "StatefulSet", name).await
}

/// Scales `db` to two replicas, as an autoscaler does.
async fn scale_up(env: &OperatorEnv) {
    env.send("PATCH", "apis/apps/v1", "statefulsets/db/scale", &json!({"spec": {"replicas": 2}})).await.unwrap();
    eventually("two ready Pods", async || {
        let set = live_set(env, "db").await;
        (set["status"]["readyReplicas"] == 2).then_some(()).ok_or_else(|| set.to_string())
    })
    .await;
}

async fn install(env: &OperatorEnv) {
    create(env, json!({})).await;
    env.ready("web").await;
    scale_up(env).await;
}

/// The UIDs of the Pods and PVCs of `db` that are not being deleted.
async fn survivors(env: &OperatorEnv) -> Vec<Value> {
    let objects = [env.list("Pod", "app=db").await, env.list("PersistentVolumeClaim", "app=db").await].concat();
    let lasting = objects.into_iter().filter(|it| it["metadata"]["deletionTimestamp"].is_null());
    lasting.map(|it| it["metadata"]["uid"].clone()).collect()
}

/// The replicas of a StatefulSet, the size in its claim template, and those of its PVCs.
async fn sizes(env: &OperatorEnv, name: &str) -> Value {
    let size = |it: &Value| it["spec"]["resources"]["requests"]["storage"].clone();
    let set = live_set(env, name).await;
    let claims = Vec::from_iter(env.list("PersistentVolumeClaim", &format!("app={name}")).await.iter().map(size));
    json!([set["spec"]["replicas"], size(&set["spec"]["volumeClaimTemplates"][0]), claims])
}

async fn reaches(env: &OperatorEnv, expected: Value) {
    eventually(&expected.to_string(), async || {
        let found = sizes(env, "db").await;
        let is_ready = live_set(env, "db").await["status"]["readyReplicas"] == expected[0];
        (found == expected && is_ready).then_some(()).ok_or_else(|| found.to_string())
    })
    .await;
}

fn resize(set: &str, size: &str) -> Value {
    json!([extension("resize-volumes", json!({"statefulSet": set, "size": size}))])
}

/// A spec with one hook, which has these operations.
fn hook_spec(binding: &str, operations: &str) -> Value {
    let mut hook = inline("act", &format!("hook('act', {{ {binding} }}, (ctx) => {{ {operations} }});"));
    hook["permissions"] = permissions();
    json!({"hooks": [hook]})
}

fn claim_ref(name: &str) -> String {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "name": name}).to_string()
}

/// Waits for a request for exactly these PVCs, and returns its ID.
async fn awaits_approval(env: &OperatorEnv, claims: &[&str]) -> String {
    let objects = Vec::from_iter(claims.iter().map(|it| format!("PersistentVolumeClaim {}/{it}", env.api.namespace())));
    let is_waiting = |it: &Value| it["status"]["pendingDeletion"]["objects"] == json!(objects);
    let web = env.wait_for_application("web", APPROVAL_REQUIRED, is_waiting).await;
    web["status"]["pendingDeletion"]["id"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resize_writes_nothing_while_the_change_fails_a_check() {
    let env = prepare().await;
    let _operator = env.operator(&[]).await;
    install(&env).await;
    let uid = live_set(&env, "db").await["metadata"]["uid"].take();
    let patch = |kind: &str, patch: &str| json!([{"target": {"kind": kind}, "patch": patch}]);
    for (patches, reason) in [
        (patch("Deployment", "metadata: {labels: {a: b}}"), "PatchMatchesNothing"),
        (patch("StatefulSet", "spec: {replicas: 1}"), APPROVAL_REQUIRED),
        (patch("StatefulSet", "spec: {serviceName: other}"), "cannot be changed in place"),
        (patch("StatefulSet", "spec: {template: {metadata: {labels: {app: other}}}}"), "does not match template"),
    ] {
        env.change("web", json!({"extensions": resize("db", "2Gi"), "patches": patches})).await;
        says(&env, reason).await;
        assert_eq!(sizes(&env, "db").await, json!([2, "1Gi", ["1Gi", "1Gi"]]), "{reason}");
        assert_eq!(live_set(&env, "db").await["metadata"]["uid"], uid, "{reason}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_resize_nor_a_hook_touches_another_release() {
    let env = prepare().await;
    let _operator = env.operator(&[]).await;
    install(&env).await;
    let helm = json!({"meta.helm.sh/release-name": "billing", "meta.helm.sh/release-namespace": env.api.namespace()});
    let label = json!({"packages.deckhouse.io/instance": "mail"});
    for (name, field, marks, owner) in
        [("billing", "annotations", helm, "Helm release"), ("mail", "labels", label, "application 'mail'")]
    {
        provision(&env, name, 1).await;
        let mut set = stateful_set(&env, name, "1Gi");
        set["metadata"][field] = marks;
        let uid = env.send("POST", "apis/apps/v1", "statefulsets", &set).await.unwrap()["metadata"]["uid"].take();

        env.change("web", json!({"extensions": resize(name, "50Gi"), "hooks": null})).await;
        says(&env, &format!("the chart renders no StatefulSet {name}")).await;
        env.change("web", json!({"extensions": null})).await;
        let claim = claim_ref(&format!("data-{name}-0"));
        let grow = json!({"spec": {"resources": {"requests": {"storage": "50Gi"}}}});
        let of_set = format!("the PVC belongs to StatefulSet {name} of {owner}");
        for (operation, denial) in [
            (format!("mergePatch({claim}, {grow})"), of_set.clone()),
            (format!("delete({})", DB.replace("db", name)), format!("the object belongs to {owner}")),
            (format!("delete({claim})"), of_set),
        ] {
            env.change("web", hook_spec("beforeHelm: 1", &format!("ctx.patches.{operation};"))).await;
            says(&env, &denial).await;
        }
        assert_eq!(sizes(&env, name).await, json!([1, "1Gi", ["1Gi"]]));
        assert_eq!(live_set(&env, name).await["metadata"]["uid"], uid);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resize_and_its_rollback_keep_the_replicas_pods_and_pvcs() {
    let env = prepare().await;
    let _operator = env.operator(&[]).await;
    install(&env).await;
    let first = revision(&env).await;
    let before = survivors(&env).await;
    env.change("web", json!({"extensions": resize("db", "2Gi")})).await;
    reaches(&env, json!([2, "2Gi", ["2Gi", "2Gi"]])).await;
    env.ready("web").await;
    env.change("web", json!({"settings": {"text": "later"}})).await;
    env.shows("web", "word", json!("later")).await;
    env.ready("web").await;
    assert_eq!(sizes(&env, "db").await, json!([2, "2Gi", ["2Gi", "2Gi"]]));

    annotate(&env, ROLLBACK_TO, Some(&first.to_string())).await;
    reaches(&env, json!([2, "1Gi", ["2Gi", "2Gi"]])).await;
    env.wait_for_application("web", "rolled back", |it| it["metadata"]["annotations"][ROLLBACK_TO].is_null()).await;
    assert_eq!(sizes(&env, "db").await[0], 2);
    assert_eq!(survivors(&env).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn another_operator_finishes_a_resize_that_was_cut_off_after_any_write() {
    let env = prepare().await;
    let mut operator = env.operator(&[]).await;
    install(&env).await;
    let before = survivors(&env).await;
    // Each is the last write that gets through.
    let cuts = [
        ("PATCH", "/persistentvolumeclaims/data-db-0"),
        ("PATCH", "/secrets/barbless.resize."),
        ("DELETE", "/statefulsets/db"),
        ("PATCH", "/statefulsets/db"),
        ("DELETE", "/secrets/barbless.resize."),
    ];
    for (index, (method, path)) in cuts.into_iter().enumerate() {
        let is_cut = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_cut);
        let layer = from_fn(move |request: Request, next: Next| {
            let uri = request.uri().to_string();
            let writes = request.method() != "GET" && !uri.contains("dryRun");
            let is_of_resize =
                ["/statefulsets", "/persistentvolumeclaims", "/barbless.resize."].iter().any(|it| uri.contains(it));
            let is_refused = writes && is_of_resize && flag.load(Ordering::SeqCst);
            let is_last = writes && request.method() == method && uri.contains(path);
            let flag = Arc::clone(&flag);
            async move {
                if is_refused {
                    return StatusCode::FORBIDDEN.into_response();
                }
                let response = next.run(request).await;
                flag.fetch_or(is_last && response.status().is_success(), Ordering::SeqCst);
                response
            }
        });
        operator.stop().await;
        let cut_off = env.operator_on(env.api.seen_by_the_program(env.api.router().layer(layer)), &[]).await;
        let size = format!("{}Gi", index + 2);
        env.change("web", json!({"extensions": resize("db", &size)})).await;
        eventually(path, async || is_cut.load(Ordering::SeqCst).then_some(()).ok_or_else(String::new)).await;
        operator = restart(&env, cut_off).await;
        reaches(&env, json!([2, size, [size, size]])).await;
        assert_eq!(survivors(&env).await, before, "{method} {path}");
        assert!(!json!(env.list("Secret", "").await).to_string().contains("barbless.resize."), "{method} {path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_line_shows_and_runs_a_resize_and_asks_before_a_hook_deletes_data() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    provision(&env, "db", 2).await;
    let write = |path: &str, text: String| std::fs::write(env.path(path), text).unwrap();
    std::fs::create_dir_all(env.path("web/templates")).unwrap();
    write("web/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}".to_owned());
    write("web/templates/db.yaml", stateful_set(&env, "db", "1Gi").to_string());
    run(&env, "install web web --no-operator --yes", 0).await;
    let restart = json!({"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "2026-01-01T00:00:00Z"}}});
    env.send("PATCH", "apis/apps/v1", "statefulsets/db", &json!({"spec": {"template": restart}})).await.unwrap();
    scale_up(&env).await;
    let template = live_set(&env, "db").await["spec"]["template"].take();
    let stranger = json!({"metadata": {"name": "data-db-7"}, "spec": claim_spec(&env, "1Gi")});
    env.send("POST", "api/v1", "persistentvolumeclaims", &stranger).await.unwrap();

    let mut larger = stateful_set(&env, "db", "2Gi");
    write("web/templates/db.yaml", larger.to_string());
    run(&env, "upgrade web web --no-operator --dry-run", 1).await;
    larger["metadata"]["annotations"] = json!({RESIZE: "data"});
    write("web/templates/db.yaml", larger.to_string());
    let plan = run(&env, "plan web --no-operator", 3).await;
    for line in [
        "grow PersistentVolumeClaim/data-db-0, PersistentVolumeClaim/data-db-1\n",
        "delete, keeping its Pods and PVCs: StatefulSet.apps/db",
        "~ change PersistentVolumeClaim/data-db-1",
        "= left alone PersistentVolumeClaim/data-db-7",
        "-/+ recreate StatefulSet.apps/db",
    ] {
        assert!(plan.contains(line), "{line}: {plan}");
    }
    assert_eq!(sizes(&env, "db").await, json!([2, "1Gi", ["1Gi", "1Gi"]]));
    run(&env, "upgrade web web --no-operator --yes", 0).await;
    assert_eq!(sizes(&env, "db").await, json!([2, "2Gi", ["2Gi", "2Gi"]]));
    assert_eq!(live_set(&env, "db").await["spec"]["template"], template);
    assert_eq!(
        env.object("v1", "PersistentVolumeClaim", "data-db-7").await["spec"]["resources"],
        stranger["spec"]["resources"]
    );

    let scale = format!("ctx.patches.mergePatch({DB}, {{ spec: {{ replicas: 1 }} }}, {{ subresource: 'scale' }});");
    write("scale.yaml", hook_spec("beforeHelm: 1", &scale).to_string());
    let plan = run(&env, "plan web --no-operator --attach scale.yaml", 3).await;
    assert!(plan.contains("the hook would delete PersistentVolumeClaim"), "{plan}");
    let refused = run(&env, "upgrade web web --attach scale.yaml --no-operator --yes", 1).await;
    assert!(refused.contains("data-db-1") && refused.contains("--allow-data-loss"), "{refused}");
    assert_eq!(sizes(&env, "db").await[0], 2);
    run(&env, "upgrade web web --attach scale.yaml --no-operator --yes --allow-data-loss", 0).await;
    assert_eq!(sizes(&env, "db").await[0], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_deletes_or_scales_away_a_pvc_only_after_approval() {
    let env = prepare().await;
    let _operator = env.operator(&[]).await;
    install(&env).await;
    let before = survivors(&env).await;
    let mark = format!("ctx.patches.mergePatch({DB}, {{ metadata: {{ labels: {{ marked: 'yes' }} }} }});");
    let both = ["data-db-0", "data-db-1"];
    let mut id = String::new();
    for (operation, claims) in [
        (format!("delete({})", claim_ref("data-db-0")), &both[..1]),
        (format!("delete({DB})"), &both[..]),
        (format!("mergePatch({DB}, {{ spec: {{ replicas: 0 }} }}, {{ subresource: 'scale' }})"), &both[..]),
        (format!("mergePatch({DB}, {{ spec: {{ replicas: 1 }} }})"), &both[1..]),
    ] {
        env.change("web", hook_spec("beforeHelm: 1", &format!("{mark} ctx.patches.{operation};"))).await;
        id = awaits_approval(&env, claims).await;
        assert_eq!(survivors(&env).await, before, "{operation}");
        assert!(live_set(&env, "db").await["metadata"]["labels"]["marked"].is_null(), "{operation}");
    }
    annotate(&env, APPROVE_DELETION, Some(&id)).await;
    reaches(&env, json!([1, "1Gi", ["1Gi"]])).await;
    env.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scheduled_hook_cannot_hide_a_deletion_in_two_operations() {
    let env = prepare().await;
    let _operator = env.operator(&[]).await;
    let policy = |value: &str| json!({"spec": {"persistentVolumeClaimRetentionPolicy": {"whenScaled": value}}});
    install(&env).await;
    // The release yields the field, so that only the hook sets it back.
    let mut patch = policy("Retain");
    patch["metadata"] =
        json!({"annotations": {"packages.deckhouse.io/yield-fields": ".spec.persistentVolumeClaimRetentionPolicy"}});
    let scratch = json!({"metadata": {"name": "scratch"}, "spec": claim_spec(&env, "1Gi")});
    env.send("POST", "api/v1", "persistentvolumeclaims", &scratch).await.unwrap();
    env.change("web", json!({"patches": [{"target": {"kind": "StatefulSet"}, "patch": patch.to_string()}]})).await;
    env.ready("web").await;
    let operations = format!(
        "ctx.patches.delete({}); ctx.patches.mergePatch({DB}, {}); ctx.patches.mergePatch({DB}, {{ spec: {{ replicas: 1 }} }});",
        claim_ref("scratch"),
        policy("Delete")
    );
    env.change("web", hook_spec("schedule: [{ name: 'often', crontab: '* * * * * *' }]", &operations)).await;
    let id = awaits_approval(&env, &["data-db-1"]).await;
    assert_eq!(sizes(&env, "db").await, json!([2, "1Gi", ["1Gi", "1Gi"]]));
    let scratch = env.object("v1", "PersistentVolumeClaim", "scratch").await;
    assert!(scratch.is_null() || scratch["metadata"]["deletionTimestamp"].is_string(), "{scratch}");
    annotate(&env, APPROVE_DELETION, Some(&id)).await;
    reaches(&env, json!([1, "1Gi", ["1Gi"]])).await;
}
