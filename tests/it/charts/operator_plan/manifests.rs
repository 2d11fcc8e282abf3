//! `plan`, `render` and `lint` with `--manifests`. See `docs/guides/gitops.md`.

use super::*;

const SCRIPT: &str = r#"import { hook } from "barbless";
import { team } from "./lib/names.js";
hook("label", { afterRender: 1 }, (ctx) => ctx.edit("ConfigMap", (it) => { it.data.team = team; }));"#;

fn application(name: &str, mut spec: Value) -> Value {
    spec["packageName"] = "web".into();
    spec["packageVersion"] = "1.0.0".into();
    json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": name}, "spec": spec})
}

/// An Application with its values, its password and its script in other objects.
fn commit(colour: &str, team: &str) -> Vec<Value> {
    let data = json!({"values.yaml": format!("colour: {colour}"), "main.js": SCRIPT, "names.js": format!("export const team = '{team}';")});
    let spec = json!({
    "settingsFrom": [{"kind": "ConfigMap", "name": "files"}, {"kind": "Secret", "name": "given", "valuesKey": "it", "targetPath": "other"}],
    "hooks": [{"name": "team", "scriptFrom": {"name": "files", "key": "main.js"}}],
    });
    vec![
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "files"}, "data": data}),
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "given", "annotations": {"packages.deckhouse.io/usable-by": "web"}}, "stringData": {"it": PASSWORD}}),
        application("web", spec),
    ]
}

fn stream(objects: &[Value]) -> String {
    objects.iter().map(|it| format!("---\n{it}\n")).collect()
}

async fn sync(env: &OperatorEnv, objects: &[Value]) {
    for mut object in objects.iter().cloned() {
        object["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": env.api.namespace(), "kustomize.toolkit.fluxcd.io/namespace": "flux"});
        env.cluster.apply_object("kustomize-controller", env.api.namespace(), &object).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_commit_does_what_its_plan_says() {
    let grant = json!({"packages": ["*"], "asApproved": true, "attachments": "Approved"});
    let fixture = PlanFixture::start(json!({"grants": [grant]}), &[SECURE]).await;
    let env = &fixture.env;
    chart(&env.path("packages"), "web", &[ROLE]);
    let plan = async |objects: &[Value], flags: &str, code| {
        write(&env.path("git/all.yaml"), stream(objects).as_bytes());
        fixture.run(&format!("plan --manifests git {flags}"), code).await.stdout
    };

    let mut objects = Vec::new();
    for (colour, team, missing) in [("red", "north", 2), ("blue", "south", 1)] {
        objects = commit(colour, team);
        let planned: Value = serde_json::from_str(&plan(&objects, "-o json", 6).await).unwrap();
        let approvals = planned["items"][0]["missingApprovals"].as_array().unwrap();
        assert_eq!(approvals.len(), missing, "{planned}");
        objects.extend_from_slice(approvals);
        let comment = plan(&objects, "-o markdown", 3).await;
        assert_eq!(comment.contains("**has new permissions**"), colour == "red", "{comment}");
        assert!(comment.contains(&format!("team: {team}")) && comment.contains(colour), "{comment}");
        assert!(!comment.contains(PASSWORD) && !comment.contains("127.0.0.1"), "{comment}");
        assert_ne!(env.config_map("web-config").await["data"]["team"], team);

        sync(env, &objects).await;
        env.shows("web", "team", json!(team)).await;
        env.shows("web", "values", json!({"colour": colour, "other": PASSWORD}).to_string().into()).await;
        env.ready("web").await;
    }
    assert!(plan(&objects, "", 0).await.contains("nothing to apply"));
    let pruned = plan(&objects[1..], &format!("--prune flux/{} -o json", env.api.namespace()), 1).await;
    assert!(pruned.contains("ConfigMap files, which would be pruned"), "{pruned}");
    let removal = plan(&[], &format!("--prune flux/{}", env.api.namespace()), 3).await;
    assert!(removal.contains("delete ConfigMap/web-config"), "{removal}");

    for command in [
        "upgrade web packages/web --repository local --dry-run",
        "uninstall web --dry-run",
        "rollback web 1 --dry-run",
        "eject web --dry-run",
    ] {
        let shown = fixture.planned(command, 0).await;
        assert!(shown.contains("the Flux Kustomization flux/"), "{command}: {shown}");
    }

    env.change("web", json!({"settings": {"size": 2}})).await;
    env.ready("web").await;
    assert!(plan(&objects, "", 0).await.contains("the spec keeps /settings/size of another field manager"));
}

#[test]
fn a_bad_document_is_located_and_hides_no_other() {
    let folder = tempfile::tempdir().unwrap();
    chart(&folder.path().join("packages"), "web", &[]);
    let of_argo = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": {"name": "web"}});
    let mut misspelled = application("b", json!({}));
    misspelled["kind"] = "Aplication".into();
    let bad = stream(&[application("a", json!({"setings": {}})), misspelled, of_argo]) + "---\na: b: c\n";
    write(&folder.path().join("git/all.yaml"), (bad + &stream(&commit("red", "north"))).as_bytes());

    for (command, shown) in
        [("plan --no-cluster", "team: north"), ("render", "team: north"), ("lint", "errors: 3, warnings: 1")]
    {
        let mut program = crate::support::barbless_command();
        program.args(command.split(' ')).args(["packages", "--manifests", "git"]).current_dir(folder.path());
        let output = program.output().unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{command}: {printed}");
        for part in [shown, "all.yaml:2: ", "setings", "all.yaml:4: ", "all.yaml:8: "] {
            assert!(printed.contains(part), "{command} lacks {part}: {printed}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_must_be_protected_before_label_tracking_takes_it_over() {
    let fixture = PlanFixture::start(json!({"grants": [{"packages": ["*"], "asRequested": true}]}), &[SECURE]).await;
    let env = &fixture.env;
    let data = "{apiVersion: v1, kind: ConfigMap, metadata: {name: data, labels: {app.kubernetes.io/instance: web}}}";
    chart(&env.path("packages"), "web", &[("templates/data.yaml", data)]);
    write(&env.path("git/all.yaml"), stream(&[application("web", json!({}))]).as_bytes());
    fixture.run("plan --manifests git --prune web", 3).await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;

    fixture.run("plan --manifests git --prune web", 0).await;

    // As on an object that only Helm has written.
    let removal = json!({"metadata": {"annotations": {"argocd.argoproj.io/sync-options": null}}});
    env.send("PATCH", "api/v1", "configmaps/data", &removal).await.unwrap();
    fixture.run("plan --manifests git --prune other", 0).await;
    let refusal = fixture.run("plan --manifests git --prune web -o json", 1).await.stdout;
    assert!(refusal.contains(&format!("kubectl annotate configmap -n {}", env.api.namespace())), "{refusal}");
    let annotate = async |options: &str| {
        let metadata = json!({"name": "data", "annotations": {"argocd.argoproj.io/sync-options": options}});
        let mark = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        env.cluster.apply_object("kubectl", env.api.namespace(), &mark).await.unwrap();
    };
    // As after a sync without pruning. The operator would protect an object without an option of its own.
    annotate("Prune=true").await;
    let labels = json!({"app.kubernetes.io/instance": "web"});
    let tracked = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "web", "labels": labels}});
    env.cluster.apply_object("argocd-controller", env.api.namespace(), &tracked).await.unwrap();
    assert!(fixture.run("plan --manifests git --prune web -o json", 1).await.stdout.contains("ObjectsPrunable"));

    annotate("Prune=false,Delete=false").await;
    fixture.run("plan --manifests git --prune web", 0).await;

    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let of_former_set = json!({"metadata": {"name": "data-db-0", "labels": labels}, "spec": spec});
    env.send("POST", "api/v1", "persistentvolumeclaims", &of_former_set).await.unwrap();
    let mut unplannable = application("web", json!({}));
    unplannable["spec"]["packageVersion"] = "9.9.9".into();
    write(&env.path("git/all.yaml"), stream(&[unplannable]).as_bytes());
    let refusal = fixture.run("plan --manifests git --prune web -o json", 1).await.stdout;
    assert!(refusal.contains("kubectl annotate persistentvolumeclaim"), "{refusal}");
}

#[test]
fn a_flag_without_an_effect_is_refused() {
    for flag in ["--history-max=3", "--force-conflicts"] {
        let output = crate::support::barbless_command().args(["plan", "--manifests", "git", flag]).output().unwrap();
        assert!(text(&output.stderr).contains("cannot be used with"), "{}", text(&output.stderr));
    }
}

/// The token of the new ServiceAccount `ci`, which has the chart's role `plan` and can find the operator.
async fn planning_account(fixture: &PlanFixture) -> String {
    let roles = crate::operator::chart::rendered(json!({})).unwrap();
    let role = roles.iter().find(|it| it["metadata"]["name"].as_str().unwrap().ends_with(":plan")).unwrap();
    let reads = [rule("", &["configmaps", "pods/proxy"], &["get"]), rule("coordination.k8s.io", &["leases"], &["get"])];
    fixture.user("ci", "ClusterRole", &[role["rules"].as_array().unwrap(), &reads[..]].concat()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_that_cannot_write_sees_what_is_deleted_by_an_unapproved_change_and_by_pruning() {
    let grant = json!({"packages": ["*"], "asRequested": true, "attachments": "Approved"});
    let fixture = PlanFixture::start(json!({"grants": [grant]}), &[SECURE]).await;
    let env = &fixture.env;
    // A real control plane binds no volume to it.
    let claim = "{{ if not .Values.small }}{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: \
                 {argocd.argoproj.io/ignore-healthcheck: 'true', werf.io/track-termination-mode: NonBlocking} }, \
                 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi} } } }{{ end }}";
    chart(&env.path("packages"), "web", &[("templates/claim.yaml", claim), LOGIN]);
    sync(env, &[application("web", json!({"settings": {"password": PASSWORD}}))]).await;
    env.ready("web").await;
    planning_account(&fixture).await;
    let namespace = env.api.namespace();
    let mut kubeconfig: Value = serde_json::from_slice(&std::fs::read(env.path("kubeconfig")).unwrap()).unwrap();
    kubeconfig["users"] = json!([{"name": "ci", "user": {"as": format!("system:serviceaccount:{namespace}:ci")}}]);
    kubeconfig["contexts"][0]["context"]["user"] = "ci".into();
    write(&env.path("ci.kubeconfig"), kubeconfig.to_string().as_bytes());
    let flags = "--manifests git -o markdown --kubeconfig ci.kubeconfig";
    let visible = |comment: &str| comment.split("<details>").next().unwrap().to_owned();

    let hooks =
        json!([{"name": "new", "script": "import { hook } from 'barbless'; hook('a', { afterHelm: 1 }, () => {});"}]);
    let unapproved = application("web", json!({"settings": {"small": true}, "hooks": hooks}));
    write(&env.path("git/all.yaml"), stream(std::slice::from_ref(&unapproved)).as_bytes());
    let comment = visible(&fixture.run(&format!("plan packages {flags}"), 6).await.stdout);
    for expected in [
        "**deletes data**",
        "` upgrade web",
        "```yaml\n# missing approval:\n---\n",
        "probably delete: PersistentVolumeClaim/data\n",
    ] {
        assert!(comment.contains(expected), "{comment}");
    }
    let comment = fixture.run(&format!("plan git {flags}"), 6).await.stdout;
    assert!(comment.contains("pass a folder with the operator's packages"), "{comment}");
    let json = fixture.run(&format!("plan packages {}", flags.replace("markdown", "json")), 6).await.stdout;
    let approvals = serde_json::from_str::<Value>(&json).unwrap()["items"][0]["missingApprovals"].take();
    write(&env.path("git/all.yaml"), (stream(&[unapproved]) + &stream(approvals.as_array().unwrap())).as_bytes());
    let comment = visible(&fixture.run(&format!("plan packages {flags}"), 3).await.stdout);
    assert!(comment.contains("**deletes data**") && !comment.contains("**fails**"), "{comment}");

    let server = ChartServer::start(|_, _| None).await;
    let packed = archive("1.0.0", "word");
    server.put("/index.yaml", index(&[entry("1.0.0", "web.tgz", &packed)]));
    server.put("/web.tgz", packed);
    let repository = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "PackageRepository", "metadata": {"name": namespace},
        "spec": {"registry": {"repo": format!("http://{}", server.host)}, "charts": [{"name": "web"}]}});
    let new = application("new", json!({"packageRepositoryName": namespace}));
    write(&env.path("git/all.yaml"), stream(&[repository.clone(), new]).as_bytes());
    let comment = visible(&fixture.run(&format!("plan {flags}"), 3).await.stdout);
    assert!(comment.contains("install web 1.0.0") && !comment.contains("this upgrade"), "{comment}");
    let moved = application("web", json!({"packageRepositoryName": namespace}));
    write(&env.path("git/all.yaml"), stream(&[repository, moved]).as_bytes());
    let comment = visible(&fixture.run(&format!("plan {flags}"), 1).await.stdout);
    assert!(comment.contains("immutable"), "{comment}");

    let other = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "other"}});
    write(&env.path("git/all.yaml"), stream(&[other]).as_bytes());
    let comment = fixture.planned(&format!("plan {flags} --prune flux/{namespace}"), 3).await;
    assert!(visible(&comment).contains("uninstall web") && !comment.contains("**deletes data**"), "{comment}");
    env.change("web", json!({"deletionPolicy": "Delete"})).await;
    env.ready("web").await;
    let comment = fixture.planned(&format!("plan {flags} --prune flux/{namespace}"), 3).await;
    assert!(comment.contains("**deletes data**"), "{comment}");
    assert!(!comment.contains(PASSWORD), "{comment}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_role_that_cannot_write_sees_a_removed_script_and_a_coloured_diff() {
    let grant = json!({"packages": ["*"], "asRequested": true, "attachments": "Allowed"});
    let fixture = PlanFixture::start(json!({"grants": [grant]}), &[SECURE]).await;
    let env = &fixture.env;
    chart(&env.path("packages"), "web", &[]);
    let backup = json!([{"name": "backup", "script": "import { hook } from 'barbless'; hook('a', { afterHelm: 1 }, () => {});"}]);
    sync(env, &[application("web", json!({"hooks": backup}))]).await;
    env.ready("web").await;
    write(&env.path("token"), planning_account(&fixture).await.as_bytes());
    let plan = async |spec: Value, code| {
        write(&env.path("git/all.yaml"), stream(&[application("web", spec)]).as_bytes());
        fixture.planned("plan --manifests git -o markdown", code).await
    };

    assert!(plan(json!({"hooks": backup}), 0).await.contains("0 to review"));
    let comment = plan(json!({}), 3).await;
    assert!(comment.contains("**removes an attachment**") && comment.contains("\n- backup (script)"), "{comment}");
    let comment = plan(json!({"hooks": backup, "settings": {"colour": "red"}}), 3).await;
    assert!(comment.contains("```diff\nobjects\n") && comment.contains("\n+  values: "), "{comment}");

    sync(env, &[application("web", json!({}))]).await;
    env.wait_for_application("web", "the second generation", |it| it["status"]["observedGeneration"] == 2).await;
    env.ready("web").await;
    assert!(plan(json!({}), 0).await.contains("0 to review"));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operation_in_a_namespace_that_is_yet_to_come_is_untried() {
    let grant = json!({"packages": ["*"], "asRequested": true});
    let fixture = PlanFixture::start(json!({"grants": [grant]}), &[SECURE]).await;
    let script = "import { hook } from 'barbless'; hook('a', { beforeHelm: 1 }, (ctx) => {
        const note = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'note' } };
        ctx.patches.create(note);
        ctx.patches.mergePatch(note, { data: { a: 'b' } });
    });";
    let permissions = "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [create, patch]}]";
    fixture.env.publish(&crate::support::with_script(&plain("web", "1.0.0", permissions), "hooks/main.js", script));
    let mut object = application("web", json!({}));
    object["metadata"]["namespace"] = format!("{}-new", fixture.env.api.namespace()).into();
    write(&fixture.env.path("git/all.yaml"), stream(&[object]).as_bytes());
    // The operator of this test manages one namespace, so the plan is a local one.
    let plan = fixture.run("plan packages --manifests git", 3).await.stdout;
    let limited = fixture.run("plan packages --manifests git --limit memory=1Mi", 1).await;
    assert!(limited.stderr.contains("memory"), "{}", limited.stderr);
    assert!(plan.contains("? create ConfigMap") && plan.contains("? merge-patch ConfigMap"), "{plan}");
}
