//! `post-render`, alone and under the real Helm 4, Helm 3 and Kustomize.

use super::*;
use crate::support::root;

/// Runs a program that passes [`OBJECTS`] through `team.js`.
fn labels_or_fails(workspace: &Workspace, line: &str) {
    let mut expected = objects(OBJECTS);
    expected[1]["metadata"]["labels"]["team"] = "shop".into();
    workspace.script("afterRender", LABEL);
    assert_eq!(workspace.run(line, 0).objects(), expected);
    workspace.script("afterRender", "throw new Error('broken');");
    assert_eq!(workspace.run(line, 1).has("team.js:3: Error: broken").stdout.trim(), "");
}

#[test]
#[ignore = "programs: needs Helm"]
fn it_is_a_plugin_of_helm_4() {
    if !skip_without("helm") {
        let workspace = Workspace::new(OBJECTS);
        std::os::unix::fs::symlink(root().join("deploy/helm-plugin"), workspace.path("plugin")).unwrap();
        workspace.run("helm plugin install ./plugin", 0);
        labels_or_fails(
            &workspace,
            "helm template web chart --post-renderer barbless --post-renderer-args=--attach=team.js",
        );
    }
}

#[test]
#[ignore = "programs: needs Helm 3"]
fn it_is_a_post_renderer_of_helm_3() {
    if !skip_without("helm3") {
        let flags = "--post-renderer barbless --post-renderer-args=post-render --post-renderer-args=--attach=team.js";
        labels_or_fails(&Workspace::new(OBJECTS), &format!("helm3 template web chart {flags}"));
    }
}

#[test]
#[ignore = "programs: needs Kustomize"]
fn it_is_a_krm_function() {
    if !skip_without("kustomize") {
        let workspace = Workspace::new(OBJECTS);
        let guide = fs::read_to_string(root().join("docs/guides/post-render.md")).unwrap();
        workspace.write("barbless.yaml", guide.split_once("# barbless.yaml\n").unwrap().1.split("```").next().unwrap());
        workspace.write("kustomization.yaml", "{resources: [chart/templates/all.yaml], transformers: [barbless.yaml]}");
        labels_or_fails(&workspace, "kustomize build --enable-alpha-plugins --enable-exec");
    }
}

#[test]
fn it_refuses_other_bindings_and_bad_input() {
    let line = "barbless post-render --attach team.js";
    let workspace = Workspace::new(OBJECTS);
    labels_or_fails(&workspace, line);
    workspace.script("beforeHelm", "");
    assert_eq!(workspace.run(line, 1).has("'team:a' has a binding other than afterRender").stdout, "");
    workspace.script("afterRender", "await fetch('http://127.0.0.1:9/');");
    workspace.run(line, 1).has("cannot read the cluster or send HTTP requests");
    workspace.write("chart/templates/all.yaml", "kind: Secret\n---\nkind: Secret\nstringData: {a: 'hunter2}");
    assert!(!workspace.run(line, 2).has("standard input").stderr.contains("hunter2"));
}

#[test]
fn no_object_of_the_input_is_dropped() {
    let line = "barbless post-render --attach none.yaml";
    for (input, is_valid) in [
        ("kind: A\n...\n---\nkind: B\n# end\n", true),
        ("{kind: A}\r\n--- {kind: B}", true),
        ("{\"kind\": \"A\"}\n{\"kind\": \"B\"}\n", false),
        ("kind: A\n...\nkind: B\n", false),
        ("kind: A\r---\rkind: B\r", false),
        ("  kind: A\nkind: B\n", false),
        ("kind: A\nkind: B\n", false),
    ] {
        let workspace = Workspace::new(input);
        workspace.write("none.yaml", "patches: []");
        if is_valid {
            assert_eq!(workspace.run(line, 0).objects().len(), 2, "{input}");
        } else {
            assert_eq!(workspace.run(line, 2).has("put a line `---`").stdout, "", "{input}");
        }
    }
}

#[test]
fn secrets_and_comments_pass_through_unseen() {
    let secret = "# Source: a.yaml\napiVersion: v1\nkind: Secret\nmetadata: {name: a, namespace: shop}\nstringData:\n  a: |+\n    hunter2-hunter2\n\n---\n";
    let workspace = Workspace::new(secret);
    workspace.script("afterRender", "ctx.edit('Secret', (it) => { it.type = ctx.instance.namespace; console.log(it, btoa(it.stringData.a.slice(1))); });");
    let printed = workspace.run("barbless post-render --attach team.js -n shop", 0);
    assert_eq!(
        printed.has("# Source: a.yaml").has("type: shop").objects()[0]["stringData"]["a"],
        "hunter2-hunter2\n\n"
    );
    assert!(printed.stderr.contains("cmVkYWN0ZWQ") && !printed.stderr.contains("hunter2"), "{}", printed.stderr);
}

#[test]
fn a_script_fails_on_what_a_post_renderer_does_not_know() {
    let (workspace, line) = (Workspace::new(OBJECTS), "barbless post-render --attach team.js");
    for (input, part) in [
        ("values.get('/replicas')", "ctx.values is not known"),
        ("settings.team", "ctx.settings is not known"),
        ("package.version", "ctx.package is not known"),
        ("instance.name", "pass --name"),
        ("instance.namespace", "pass --namespace"),
    ] {
        workspace.script("afterRender", &format!("console.log(ctx.{input});"));
        assert_eq!(workspace.run(line, 1).has(part).stdout, "");
    }
    workspace.script("afterRender", "console.log(`${ctx.instance.namespace}/${ctx.instance.name}`);");
    workspace.run(&format!("{line} -n shop --name web"), 0).has("shop/web");
}
