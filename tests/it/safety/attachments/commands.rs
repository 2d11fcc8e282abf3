//! `--attach` in the commands that need no operator.

use super::*;
use crate::charts::standalone::run;

const CONFIG: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: web-config}, data: {word: {{ .Values.word | default \"none\" }} }}";
const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
                     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

fn write_files(env: &OperatorEnv) {
    let files = [
        ("web/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}".to_owned()),
        ("web/templates/config.yaml", CONFIG.to_owned()),
        ("web/templates/claim.yaml", CLAIM.to_owned()),
        ("word.ts", script(WORD)),
        ("team.yaml", json!({"patches": [team("a")]}).to_string()),
        ("none.yaml", "patches: []".to_owned()),
        ("empty.yaml", String::new()),
        ("typo.yaml", json!({"patchs": [team("a")]}).to_string()),
        ("drop.yaml", json!({"patches": [{"target": {"name": "data"}, "patch": "{$patch: delete}"}]}).to_string()),
    ];
    std::fs::create_dir_all(env.path("web/templates")).unwrap();
    files.iter().for_each(|(path, text)| std::fs::write(env.path(path), text).unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn render_plan_and_dev_show_what_attachments_do() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_files(&env);
    let attach = "--attach word.ts --attach team.yaml";
    let rendered = run(&env, &format!("render web {attach}"), 0).await;
    assert!(rendered.contains("word: attached") && rendered.contains("team: a"), "{rendered}");
    let plan = run(&env, &format!("plan web {attach}"), 3).await;
    assert!(plan.contains("word: attached") && plan.contains("patches[0] changes data.team"), "{plan}");
    assert!(run(&env, &format!("dev web --once {attach}"), 0).await.contains("word:word"));
    let script = r#"import { hook } from "barbless"; hook("look", { afterRender: 1 }, () => {});"#;
    std::fs::write(env.path("look.js"), script).unwrap();
    assert!(run(&env, &format!("plan web {attach} --attach look.js"), 3).await.contains("; 2 hooks"));
    assert!(run(&env, "render web --attach typo.yaml", 2).await.contains("unknown key `patchs`"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_does_not_begin_if_its_last_hook_would_be_denied() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_files(&env);
    let body = "hook('a', { afterDeleteHelm: 1 }, (ctx) => ctx.patches.delete({ apiVersion: 'v1', kind: 'Secret', name: 'a' }));";
    std::fs::write(env.path("clean.js"), script(body)).unwrap();
    run(&env, "install web web --attach clean.js --no-operator --yes", 0).await;
    let uninstall = "uninstall web --no-operator --yes";
    let shown = run(&env, &format!("{uninstall} --package web"), 6).await;
    assert!(shown.contains("nothing was deleted") && shown.contains("requestPermissions([\n"), "{shown}");
    run(&env, &format!("{uninstall} --no-hooks"), 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_does_not_print_a_value_that_the_chart_puts_into_a_secret() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_files(&env);
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: licence}, stringData: {a: {{ .Values.licence }} }}";
    std::fs::write(env.path("web/templates/secret.yaml"), secret).unwrap();
    for (file, act) in [("log.js", "console.log"), ("throw.js", "throw new Error")] {
        let body =
            format!("hook('a', {{ beforeHelm: 1 }}, (ctx) => {{ {act}('it is ' + ctx.values.get('/licence')); }});");
        std::fs::write(env.path(file), script(&body)).unwrap();
    }
    for (line, code) in [
        ("install web web --attach log.js --set licence=made-up-first", 0),
        ("upgrade web web --set licence=made-up-second", 0),
        ("upgrade web web --attach throw.js --set licence=made-up-third", 1),
    ] {
        let shown = run(&env, &format!("{line} --no-operator --yes"), code).await;
        assert!(shown.contains("it is (redacted)") && !shown.contains("made-up"), "{line}: {shown}");
    }
    assert_eq!(env.object("v1", "Secret", "licence").await["data"]["a"], "bWFkZS11cC1zZWNvbmQ=");
    run(&env, "upgrade web web --set licence=none --no-operator --yes", 0).await;
    let shown = run(&env, "upgrade web web --attach throw.js --set licence=made-up-first --no-operator --yes", 1).await;
    assert!(shown.contains("it is (redacted)"), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_file_gets_permissions_from_a_yaml_file() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_files(&env);
    let role = "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: reader}}";
    let script = r#"import { hook } from "barbless";
        hook("label", { afterRender: 1 }, (ctx) => {
          for (const it of ctx.rendered()) ctx.patches.createOrUpdate({ ...it, metadata: { ...it.metadata, labels: { a: "b" } } });
        });"#;
    let permissions = json!([{"apiGroups": ["rbac.authorization.k8s.io"], "kinds": ["Role"], "verbs": ["apply"]}]);
    std::fs::write(env.path("web/templates/role.yaml"), role).unwrap();
    std::fs::create_dir(env.path("own")).unwrap();
    std::fs::write(env.path("own/label.js"), script).unwrap();
    assert!(run(&env, "render web --attach own/label.js", 6).await.contains("requestPermissions(["));
    for (hook, code, text) in [
        (json!({"name": "a", "scriptFile": "label.js", "permissions": permissions}), 0, "a: b"),
        (json!({"name": "a", "scriptFile": "../kubeconfig"}), 2, "hooks[0].scriptFile is not the path"),
        (json!({"name": "a", "scriptFile": "label.js", "script": ""}), 2, "cannot be combined"),
    ] {
        std::fs::write(env.path("own/label.yaml"), json!({"hooks": [hook]}).to_string()).unwrap();
        let shown = run(&env, "render web --attach own/label.yaml", code).await;
        assert!(shown.contains(text), "{shown}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_keeps_the_attachments_and_a_patch_deletes_no_data() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_files(&env);
    run(&env, "install web web --attach word.ts --attach team.yaml --no-operator --yes", 0).await;
    let attached = json!({"word": "attached", "team": "a"});
    assert_eq!(data(&env).await, attached);
    run(&env, "upgrade web web --set other=1 --no-operator --yes", 0).await;
    run(&env, "upgrade web web --attach empty.yaml --no-operator --yes", 2).await;
    let refused = run(&env, "upgrade web web --attach drop.yaml --no-operator --yes", 1).await;
    assert!(refused.contains("PersistentVolumeClaim"), "{refused}");
    assert_eq!(data(&env).await, attached);
    assert!(env.object("v1", "PersistentVolumeClaim", "data").await.is_object());
    run(&env, "upgrade web web --attach none.yaml --no-operator --yes", 0).await;
    assert_eq!(data(&env).await, json!({"word": "none"}));
    run(&env, "upgrade web web --attach team.yaml --no-operator --yes", 0).await;
    let ejected = run(&env, "eject web --yes", 0).await;
    assert!(ejected.contains("including PVCs") && ejected.contains("  patches[0]"), "{ejected}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_in_an_attachment_is_reported_with_its_place_and_remedy() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_files(&env);
    let patch = |patch: Value| json!({"patches": [{"target": {"kind": "ConfigMap"}, "patch": patch}]}).to_string();
    let cases = [
        ("a.ts", script("let = ;"), 1, "attachment 'a': loading the hooks failed: SyntaxError: a.ts:2"),
        ("a.ts", script("hook('a', { afterrender: 1 }, () => {});"), 1, "did you mean 'afterRender'?"),
        (
            "a.ts",
            script("hook('a', { beforeHelm: 1 }, (ctx) => ctx.notYet('no database', 1));"),
            0,
            "not yet: no database",
        ),
        ("a.yaml", patch(json!({"data": {}})), 2, "write `patch: |`"),
        (
            "a.yaml",
            patch("metadata: {labels: {a: 1}}".into()),
            1,
            "ConfigMap web-config: patches[0] changes metadata.labels",
        ),
    ];
    for (file, text, code, expected) in cases {
        std::fs::write(env.path(file), text).unwrap();
        let printed = run(&env, &format!("render web --attach {file}"), code).await;
        assert!(printed.contains(expected), "{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_edits_and_then_fails_replays_identically() {
    let env = OperatorEnv::new().await;
    write_files(&env);
    let body = "hook('a', { afterRender: 1 }, (ctx) => { ctx.patches.createOrUpdate(ctx.rendered()[0]); throw new Error('late'); });";
    std::fs::write(env.path("late.ts"), script(body)).unwrap();
    assert!(run(&env, "dev web --once --attach late.ts --data-dir data", 1).await.contains("late"));
    assert!(run(&env, "replay 1 --data-dir data", 0).await.contains("identical"));
}
