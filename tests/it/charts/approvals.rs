//! Which approvals `install` and `upgrade` create for the operator, and that a refused Application leaves none.

use barbless_package::grant::Permission;
use barbless_package::grant::approval::Approval;
use barbless_package::grant::approval::ApprovalRequest;
use serde_json::json;

use super::parity::{operator_flags, with_operator};
use super::standalone::run;
use super::{chart, write};
use crate::support::OperatorEnv;
use crate::support::eventually;

async fn approvals(env: &OperatorEnv) -> Vec<Approval> {
    let mut all = env.cluster.approvals().await.unwrap();
    all.retain(|it| it.is_about("local", "web", env.api.namespace()));
    all
}

async fn revoke(env: &OperatorEnv) {
    let gvk = barbless_cluster::crd::gvk("ApplicationApproval");
    for approval in env.cluster.list(&gvk, None, "").await.unwrap() {
        if approval["spec"]["namespaces"] == json!([env.api.namespace()]) {
            env.cluster.delete_for_user(&approval).await.unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_approves_neither_a_pending_attachment_nor_what_was_revoked() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path("packages"), "web", &[]);
    let patches = |text: &str| json!({"patches": [{"target": {"kind": "ConfigMap"}, "patch": format!("data: {{note: {text}}}")}]});
    write(&env.path("own.yaml"), patches("reviewed").to_string().as_bytes());
    env.configure(&json!({}), &json!([{"packages": ["*"], "asApproved": true, "attachments": "Approved"}]));
    let operator = env.operator(&[]).await;
    operator.leads().await;
    let upgrade = |flags: &str| format!("upgrade web packages/web --install --yes {flags} {}", operator_flags(&env));

    // The schema of the Application refuses this dependency.
    run(&env, &upgrade(&format!("--attach own.yaml --depends-on {}/db", "x".repeat(300))), 1).await;
    assert_eq!(approvals(&env).await, []);

    run(&env, &upgrade("--attach own.yaml"), 0).await;
    let given = approvals(&env).await;
    assert_eq!(given.len(), 2);

    env.change("web", patches("unreviewed")).await;
    let pending = run(&env, &upgrade("--set a=1"), 6).await;
    assert!(pending.contains("was not given their text"), "{pending}");
    assert_eq!(approvals(&env).await, given);
    assert_eq!(env.config_map("web-config").await["data"]["note"], "reviewed");
    let for_git = run(&env, &format!("upgrade web packages/web -o yaml {}", operator_flags(&env)), 0).await;
    assert_eq!(for_git.matches("kind: ApplicationApproval").count(), 1, "{for_git}");

    write(&env.path("none.yaml"), b"patches: []");
    let replaced = run(&env, &upgrade("--attach none.yaml --dry-run"), 0).await;
    assert!(replaced.contains("so this removes a patch"), "{replaced}");

    revoke(&env).await;
    let revoked = run(&env, &upgrade("--attach own.yaml --set a=2"), 6).await;
    assert_eq!(revoked.matches("the installed ones have no approval").count(), 2, "{revoked}");
    assert_eq!(approvals(&env).await, []);

    // One approval would cover both releases.
    let second =
        run(&env, &format!("install second packages/web --attach own.yaml --yes {}", operator_flags(&env)), 6).await;
    assert_eq!(second.matches("the installed ones have no approval").count(), 2, "{second}");
    assert_eq!(approvals(&env).await, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_field_that_an_older_crd_lacks_stops_the_command_if_it_matters() {
    let tag = "{apiVersion: v1, kind: ConfigMap, metadata: {name: web-config}, data: {tag: '{{ .Values.tag }}'}}";
    let (env, _running) = with_operator(&[("templates/config.yaml", tag)]).await;
    let mut crd = barbless_cluster::crds().swap_remove(0);
    let spec = &mut crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"];
    spec.as_object_mut().unwrap().remove("integerSettings").unwrap();
    spec["release"]["properties"].as_object_mut().unwrap().remove("historyLimit").unwrap();
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/applications.deckhouse.io";
    env.request("PATCH", path, &json!({"spec": {"versions": crd["spec"]["versions"]}})).await.unwrap();

    let install = |flags: &str| format!("install web packages/web --yes {flags} {}", operator_flags(&env));
    for (flags, field) in
        [("--set tag=20261229", "spec.integerSettings"), ("--history-max 2", "spec.release.historyLimit")]
    {
        let refused = run(&env, &install(flags), 2).await;
        assert!(refused.contains(&format!("older than this command, and lack {field}")), "{refused}");
        assert_eq!(approvals(&env).await, []);
    }
    run(&env, &install("--set tag=3"), 0).await;
    assert_eq!(env.config_map("web-config").await["data"]["tag"], "3");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wildcard_that_a_chart_does_not_need_is_pointed_out() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    chart(
        &env.path("packages"),
        "web",
        &[("templates/list.yaml", "{{ $_ := lookup `v1` `Service` .Release.Namespace `` }}")],
    );
    env.configure(&json!({}), &json!([{"packages": ["*"], "asApproved": true}]));
    let permissions = json!([
        {"apiGroups": [""], "kinds": ["Secret"], "verbs": ["use"], "names": ["*"]},
        {"apiGroups": [""], "kinds": ["Service"], "verbs": ["watch"]},
    ]);
    let permissions: Vec<Permission> = serde_json::from_value(permissions).unwrap();
    let request =
        ApprovalRequest { application: &env.id("web"), repository: "local", package: "web", permissions: &permissions };
    env.cluster.approve(&request).await.unwrap();
    let _operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;

    let why = run(&env, &format!("why web --operator-namespace {}", env.api.namespace()), 0).await;
    assert!(why.contains("more than it needs: use Secrets named *") && !why.contains("Services"), "{why}");
    eventually("the Event", async || {
        let events = json!(env.list("Event", "").await).to_string();
        // An Event that meets a fault is not written again.
        if events.contains("PermissionTooWide") || env.api.has_faults() { Ok(()) } else { Err(events) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_review_shows_what_has_changed_in_an_attachment() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path("packages"), "web", &[]);
    let patches = |text: &str| json!({"patches": [{"target": {"kind": "ConfigMap"}, "patch": format!("data: {{note: {text}}}")}]});
    write(&env.path("own.yaml"), patches("reviewed").to_string().as_bytes());
    env.configure(&json!({}), &json!([{"packages": ["*"], "asApproved": true, "attachments": "Approved"}]));
    let operator = env.operator(&["--secure-listen=127.0.0.1:0"]).await;
    operator.leads().await;
    run(&env, &format!("install web packages/web --yes --attach own.yaml {}", operator_flags(&env)), 0).await;
    env.change("web", patches("unreviewed")).await;
    env.wait_for_application("web", "waiting", |it| it["status"]["pendingApproval"].is_object()).await;

    let review = run(&env, &format!("approve web --dry-run --operator-namespace {}", env.api.namespace()), 0).await;
    for line in ["  changed: ", "-data: {note: reviewed}", "+data: {note: unreviewed}", "+  note: unreviewed"] {
        assert!(review.contains(line), "{line}: {review}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_review_counts_what_attachments_request_and_names_the_removed_ones_without_a_plan() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path("packages"), "web", &[]);
    let script = |name: &str, kinds: &[&str], body: &str| {
        let script = format!("import {{ hook }} from 'barbless';\nhook('a', {{ beforeHelm: 1 }}, () => {{ {body} }});");
        let permissions =
            Vec::from_iter(kinds.iter().map(|it| json!({"apiGroups": [""], "kinds": [it], "verbs": ["watch"]})));
        json!({"name": name, "script": script, "permissions": permissions})
    };
    let hooks = json!({"hooks": [script("kept", &["ConfigMap"], ""), script("dropped", &[], "")]});
    write(&env.path("own.yaml"), hooks.to_string().as_bytes());
    env.configure(&json!({}), &json!([{"packages": ["*"], "asApproved": true, "attachments": "Approved"}]));
    let operator = env.operator(&["--secure-listen=127.0.0.1:0"]).await;
    operator.leads().await;
    run(&env, &format!("install web packages/web --yes --attach own.yaml {}", operator_flags(&env)), 0).await;
    env.change("web", json!({"hooks": [script("kept", &["ConfigMap", "Secret"], "throw new Error('no plan');")]}))
        .await;
    env.wait_for_application("web", "waiting", |it| it["status"]["pendingApproval"].is_object()).await;

    let review = run(&env, &format!("approve web --dry-run --operator-namespace {}", env.api.namespace()), 0).await;
    let added = Vec::from_iter(review.lines().filter(|it| it.starts_with("  + attachment")));
    assert!(matches!(added[..], [line] if line.starts_with("  + attachment 'kept': read Secrets")), "{review}");
    let removed = review.split_once("Attachments that are removed:\n").expect(&review).1;
    assert!(removed.lines().next().unwrap().contains("dropped") && review.contains("no plan"), "{review}");
}
