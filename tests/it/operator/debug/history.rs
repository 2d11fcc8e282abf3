//! `history`, `rollback`, `logs --follow` and `replay`.

use std::process::Stdio;

use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::*;
use crate::operator::PATIENCE;

#[tokio::test(flavor = "multi_thread")]
async fn rollback_restores_a_revision_of_the_history() {
    let desk = Desk::new().await;
    let stage = &desk.stage;
    stage.publish(&plain("shop", "1.0.0", ""));
    stage.publish(&plain("shop", "2.0.0", ""));
    let _operator = desk.operator().await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    assert!(desk.run("rollback web").await.1.contains("no earlier successful revision"));
    stage.change("web", json!({"packageVersion": "2.0.0"})).await;
    stage.shows("web", "version", json!("2.0.0")).await;
    stage.ready("web").await;
    desk.shows("history web", &["REVISION", "superseded", "1.0.0", "deployed", "2.0.0"]).await;
    desk.shows("history web --revision 2", &["ConfigMap/web-config", "-  version: \"1.0.0", "+  version: \"2.0.0"])
        .await;
    assert_eq!(desk.run("history web --revision 9").await.0, 5);
    let (exit, text) = desk.run("rollback web 9").await;
    assert!(exit != 0 && text.contains("NoSuchRevision"), "{text}");
    let planned =
        ["from revision 2 to revision 1", "ConfigMap/web-config", "-  version: \"2.0.0", "+  version: \"1.0.0"];
    desk.shows("rollback web --dry-run", &planned).await;
    assert_eq!(desk.json("history web", &[]).await["items"].as_array().unwrap().len(), 2);
    let (exit, text) = desk.run("rollback web --wait").await;
    assert!(exit == 0 && text.contains("rolled back to revision 1"), "{text}");
    assert_eq!(stage.config_map("web-config").await["data"]["version"], "1.0.0");
    let last = &desk.json("history web", &[]).await["items"][2];
    assert_eq!([&last["revision"], &last["rollbackOf"], &last["status"]], [&json!(3), &json!(1), &json!("deployed")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_a_rollback_names_the_data_that_it_deletes_and_why_it_is_refused() {
    let desk = Desk::new().await;
    let stage = &desk.stage;
    // The real control plane has no provisioner, so the claim stays pending.
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: \
                 {werf.io/track-termination-mode: NonBlocking, argocd.argoproj.io/ignore-healthcheck: 'true'}}, \
                 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let secret =
        |text: &str| format!("{{apiVersion: v1, kind: Secret, metadata: {{name: key}}, stringData: {{a: {text}}}}}");
    stage.publish(&plain("shop", "1.0.0", "").with("templates/key.yaml", &secret("made-up-old")));
    let second = plain("shop", "2.0.0", "").with("templates/key.yaml", &secret("made-up-new"));
    stage.publish(&second.with("templates/claim.yaml", claim));
    let _operator = desk.operator().await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    stage.change("web", json!({"packageVersion": "2.0.0"})).await;
    stage.shows("web", "version", json!("2.0.0")).await;
    stage.ready("web").await;

    let plan = desk.json("rollback web 1 --dry-run", &[]).await;
    let removed = plan["changes"].as_array().unwrap().iter().filter(|it| it["after"].is_null());
    assert_eq!(Vec::from_iter(removed.map(|it| &it["object"])), ["PersistentVolumeClaim/data"]);
    assert!(plan["needsApproval"][0].as_str().unwrap().contains("data"), "{plan}");
    assert!(plan.to_string().contains("(redacted: after)") && !plan.to_string().contains("made-up"), "{plan}");

    stage.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    stage.until("web", "in maintenance", |it| it["status"]["observedGeneration"] == 3).await;
    let (exit, text) = desk.run("rollback web 1 --dry-run").await;
    assert!(exit != 0 && text.contains("InMaintenance"), "{text}");
    assert!(stage.object("v1", "PersistentVolumeClaim", "data").await["metadata"]["deletionTimestamp"].is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_diff_shows_no_secret_that_was_rotated_before_a_restart() {
    let desk = Desk::new().await;
    let stage = &desk.stage;
    let copy = r#"{{ $key := (lookup "v1" "Secret" .Release.Namespace "outside").data.key }}
{apiVersion: v1, kind: ConfigMap, metadata: {name: copy}, data: {
  plain: "db://app:{{ $key | b64dec }}@db", encoded: "{{ $key }}", greeting: "Hello, {{ .Values.word }}!" }}"#;
    let reads = "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]";
    stage.publish(&plain("shop", "1.0.0", reads).with("templates/copy.yaml", copy));
    let note = |text: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "note"}, "data": {"text": text}});
    for (version, text) in [("1.0.0", "the first edition"), ("2.0.0", "the second edition")] {
        stage.publish(&plain("notes", version, "").with("templates/note.yaml", &note(text).to_string()));
    }
    let secret = |value: &str| json!({"metadata": {"name": "outside"}, "stringData": {"key": value}});
    stage.send("POST", "api/v1", "secrets", &secret("made-up-old")).await.unwrap();
    let operator = desk.operator().await;
    stage.install("web", "shop", json!({"word": "moon"})).await;
    stage.install("notes", "notes", json!({})).await;
    stage.ready("web").await;
    stage.ready("notes").await;
    operator.stop().await;

    stage.send("PATCH", "api/v1", "secrets/outside", &secret("made-up-new")).await.unwrap();
    stage.change("web", json!({"settings": {"word": "world"}})).await;
    stage.change("notes", json!({"packageVersion": "2.0.0"})).await;
    let _operator = desk.operator().await;
    stage.shows("web", "word", json!("world")).await;
    for (revision, parts) in
        [(1, &["Hello, moon!"][..]), (2, &["Hello, moon!", "Hello, world!", "db://app:(redacted)"])]
    {
        let diff = desk.shows(&format!("history web --revision {revision} -o json"), parts).await;
        assert!(!diff.contains("made-up") && !diff.contains("bWFkZS11cC"), "{diff}");
        assert!(!diff.contains("heritage\": \"(redacted") && !diff.contains("application\": \"(redacted"), "{diff}");
    }
    desk.shows("history web --revision 2 --show-secrets", &["made-up-old", "made-up-new"]).await;
    // A package that can read no Secret has nothing to hide.
    desk.shows("history notes --revision 2", &["the first edition", "the second edition"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_are_followed_and_a_run_of_the_operator_is_replayed() {
    let desk = Desk::new().await;
    let stage = &desk.stage;
    stage.publish(&witnessed("shop", "1.0.0", ""));
    std::fs::create_dir(stage.path("data")).unwrap();
    let data = format!("--data-dir={}", stage.path("data").display());
    let _operator = stage.operator_on(stage.api.router(), &[SECURE, &data, "--retry-first=1h", "--retry-max=1h"]).await;
    stage.install("web", "shop", json!({"failIn": "beforeHelm"})).await;
    desk.shows("logs web", &["beforeHelm fails"]).await;
    let mut follower = desk.program().args(["logs", "web", "-f", "--tail=1"]).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(follower.stdout.take().unwrap()).lines();
    let mut next_failure = async || loop {
        let line = tokio::time::timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap().unwrap();
        if line.contains("beforeHelm fails") {
            return line.split_whitespace().next().unwrap().parse::<u64>().unwrap();
        }
    };
    let first = next_failure().await;
    desk.shows("retry web", &[]).await;
    assert!(next_failure().await > first);

    assert_eq!(desk.json(&format!("replay {first}"), &["before"]).await["identical"], true);
    assert_eq!(desk.run("replay 99999").await.0, 5);
}
