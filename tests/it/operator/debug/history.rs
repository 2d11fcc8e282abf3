//! `history`, `rollback`, `logs --follow` and `replay`.

use std::process::Stdio;

use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::*;
use crate::support::with_timeout;

#[tokio::test(flavor = "multi_thread")]
async fn rollback_restores_a_revision_of_the_history() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    env.publish(&plain("shop", "1.0.0", ""));
    env.publish(&plain("shop", "2.0.0", ""));
    let _operator = cli.operator().await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    assert!(cli.run("rollback web").await.1.contains("no earlier successful revision"));
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;
    cli.shows("history web", &["REVISION", "superseded", "1.0.0", "deployed", "2.0.0"]).await;
    cli.shows("history web --revision 2", &["ConfigMap/web-config", "-  version: \"1.0.0", "+  version: \"2.0.0"])
        .await;
    assert_eq!(cli.run("history web --revision 9").await.0, 5);
    let (exit, text) = cli.run("rollback web 9").await;
    assert!(exit != 0 && text.contains("NoSuchRevision"), "{text}");
    let planned =
        ["revision 2 → 3: restores revision 1", "ConfigMap/web-config", "-  version: \"2.0.0", "+  version: \"1.0.0"];
    cli.shows("rollback web --dry-run", &planned).await;
    assert_eq!(cli.json("history web", &[]).await["items"].as_array().unwrap().len(), 2);
    let (exit, text) = cli.run("rollback web --wait").await;
    assert!(exit == 0 && text.contains("rolled back to revision 1"), "{text}");
    assert_eq!(env.config_map("web-config").await["data"]["version"], "1.0.0");
    let last = &cli.json("history web", &[]).await["items"][2];
    assert_eq!([&last["revision"], &last["rollbackOf"], &last["status"]], [&json!(3), &json!(1), &json!("deployed")]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_a_rollback_names_the_data_that_it_deletes_and_why_it_is_refused() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    // The real control plane has no provisioner, so the claim stays pending.
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: \
                 {werf.io/track-termination-mode: NonBlocking, argocd.argoproj.io/ignore-healthcheck: 'true'}}, \
                 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let secret =
        |text: &str| format!("{{apiVersion: v1, kind: Secret, metadata: {{name: key}}, stringData: {{a: {text}}}}}");
    env.publish(&plain("shop", "1.0.0", "").with("templates/key.yaml", &secret("made-up-old")));
    let second = plain("shop", "2.0.0", "").with("templates/key.yaml", &secret("made-up-new"));
    env.publish(&second.with("templates/claim.yaml", claim));
    env.publish(&plain("shop", "3.0.0", "").with("templates/claim.yaml", claim));
    let _operator = cli.operator().await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;

    let plan = cli.json("rollback web 1 --dry-run", &[]).await;
    let removed = plan["changes"].as_array().unwrap().iter().filter(|it| it["after"].is_null());
    assert_eq!(Vec::from_iter(removed.map(|it| &it["object"])), ["PersistentVolumeClaim/data"]);
    assert!(plan["needsApproval"][0].as_str().unwrap().contains("data"), "{plan}");
    assert!(plan.to_string().contains("(redacted: after)") && !plan.to_string().contains("made-up"), "{plan}");

    assert_eq!(plan["prunedRevisions"], Value::Null);
    env.change("web", json!({"packageVersion": "3.0.0", "release": {"historyLimit": 3}})).await;
    env.shows("web", "version", json!("3.0.0")).await;
    env.ready("web").await;
    assert_eq!(cli.json("rollback web 1 --dry-run", &[]).await["prunedRevisions"], json!([2]));

    env.change("web", json!({"maintenance": "NoResourceReconciliation", "release": null})).await;
    env.wait_for_application("web", "in maintenance", |it| it["status"]["observedGeneration"] == 4).await;
    let (exit, text) = cli.run("rollback web 1 --dry-run").await;
    assert!(exit != 0 && text.contains("InMaintenance"), "{text}");
    assert!(env.object("v1", "PersistentVolumeClaim", "data").await["metadata"]["deletionTimestamp"].is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_diff_shows_no_secret_that_was_rotated_before_a_restart() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    let copy = r#"{{ $key := (lookup "v1" "Secret" .Release.Namespace "outside").data.key }}
{apiVersion: v1, kind: ConfigMap, metadata: {name: copy}, data: {
  plain: "db://app:{{ $key | b64dec }}@db", encoded: "{{ $key }}", greeting: "Hello, {{ .Values.word }}!" }}"#;
    let reads = "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]";
    env.publish(&plain("shop", "1.0.0", reads).with("templates/copy.yaml", copy));
    let note = |text: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "note"}, "data": {"text": text}});
    for (version, text) in [("1.0.0", "the first edition"), ("2.0.0", "the second edition")] {
        env.publish(&plain("notes", version, "").with("templates/note.yaml", &note(text).to_string()));
    }
    let secret = |value: &str| json!({"metadata": {"name": "outside"}, "stringData": {"key": value}});
    env.send("POST", "api/v1", "secrets", &secret("made-up-old")).await.unwrap();
    let operator = cli.operator().await;
    env.install("web", "shop", json!({"word": "moon"})).await;
    env.install("notes", "notes", json!({})).await;
    env.ready("web").await;
    env.ready("notes").await;
    operator.stop().await;

    env.send("PATCH", "api/v1", "secrets/outside", &secret("made-up-new")).await.unwrap();
    env.change("web", json!({"settings": {"word": "world"}})).await;
    env.change("notes", json!({"packageVersion": "2.0.0"})).await;
    let _operator = cli.operator().await;
    env.shows("web", "word", json!("world")).await;
    for (revision, parts) in
        [(1, &["Hello, moon!"][..]), (2, &["Hello, moon!", "Hello, world!", "db://app:(redacted)"])]
    {
        let diff = cli.shows(&format!("history web --revision {revision} -o json"), parts).await;
        assert!(!diff.contains("made-up") && !diff.contains("bWFkZS11cC"), "{diff}");
        assert!(!diff.contains("heritage\": \"(redacted") && !diff.contains("application\": \"(redacted"), "{diff}");
    }
    let plan = cli.shows("rollback web 1 --dry-run -o json", &["Hello, moon!", "restores revision 1"]).await;
    assert!(!plan.contains("made-up") && !plan.contains("bWFkZS11cC"), "{plan}");
    cli.shows("history web --revision 2 --show-secrets", &["made-up-old", "made-up-new"]).await;
    // A package that can read no Secret has nothing to hide.
    cli.shows("history notes --revision 2", &["the first edition", "the second edition"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_are_followed_and_a_run_of_the_operator_is_replayed() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    env.publish(&witnessed("shop", "1.0.0", ""));
    std::fs::create_dir(env.path("data")).unwrap();
    let data = format!("--data-dir={}", env.path("data").display());
    let _operator = env.operator_on(env.api.router(), &[SECURE, &data, "--retry-first=1h", "--retry-max=1h"]).await;
    env.install("web", "shop", json!({"failIn": "beforeHelm"})).await;
    cli.shows("logs web", &["beforeHelm fails"]).await;
    let mut follower = cli.program().args(["logs", "web", "-f", "--tail=1"]).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(follower.stdout.take().unwrap()).lines();
    let mut next_failure = async || loop {
        let line = with_timeout("a line of the log", lines.next_line()).await.unwrap().unwrap();
        if line.contains("beforeHelm fails") {
            return line.split_whitespace().next().unwrap().parse::<u64>().unwrap();
        }
    };
    let first = next_failure().await;
    cli.shows("retry web", &[]).await;
    assert!(next_failure().await > first);

    assert_eq!(cli.json(&format!("replay {first}"), &["before"]).await["identical"], true);
    assert_eq!(cli.run("replay 99999").await.0, 5);
}
