//! What a script does takes effect exactly, or is reported.

use serde_json::json;

use super::*;

const RENDER: &str = "barbless render chart --attach team.js";
const POST_RENDER: &str = "barbless post-render --attach team.js";

#[test]
fn edits_build_on_each_other_and_on_operations() {
    let workspace = Workspace::new(OBJECTS);
    let more = r#"
        ctx.edit({ labelSelector: "team=shop" }, (it) => it.spec.replicas = 2);
        ctx.edit("ConfigMap", (it) => ({ ...it, metadata: { name: "renamed" } }));
        ctx.edit("Service", (it) => ctx.patches.delete(it));
        ctx.edit("Service", () => { throw new Error("it is gone"); }, { optional: true });
        ctx.patches.create({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "added" }, data: {} });
        ctx.edit("ConfigMap", (it) => { it.data.team = ctx.rendered().find((it) => it.spec?.replicas).metadata.labels.team; });"#;
    workspace.script("afterRender", &[LABEL, more].concat());
    let printed = workspace.run(RENDER, 0);
    let summary =
        printed.objects().into_iter().map(|it| json!([it["metadata"]["name"], it["data"], it["spec"]["replicas"]]));
    let expected = json!([["added", {"team": "shop"}, null], ["renamed", {"team": "shop", "word": "yes"}, null], ["web", null, 2]]);
    assert_eq!((Value::from_iter(summary), printed.stderr.as_str()), (expected, ""));
}

#[test]
fn an_edit_selects_what_a_patch_selects() {
    let kinds: Value = serde_json::from_str(include_str!("../../../host/package/data/built-in-kinds.json")).unwrap();
    let of_each_kind = kinds.as_object().unwrap().keys().map(|it| {
        let (group, kind) = it.split_once('/').unwrap();
        let api_version = if group.is_empty() { "v1".to_owned() } else { format!("{group}/v1") };
        format!("---\n{}\n", json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "web-2"}}))
    });
    let workspace = Workspace::new(&(OBJECTS.to_owned() + &String::from_iter(of_each_kind)));
    for target in [
        json!({}),
        json!({"namespace": "default"}),
        json!({"name": "web", "kind": "Service|Deploy.*"}),
        json!({"group": "apps", "version": "v1"}),
        json!({"labelSelector": "tier in (front, back),!other"}),
        json!({"labelSelector": "tier!=front", "annotationSelector": "note"}),
    ] {
        workspace.script("afterRender", &format!("ctx.edit({target}, (it) => it.marked = true);"));
        workspace.write("a.yaml", &json!({"patches": [{"target": target, "patch": "marked: true"}]}).to_string());
        assert_eq!(
            workspace.run(POST_RENDER, 0).stdout,
            workspace.run("barbless post-render --attach a.yaml", 0).stdout
        );
    }
}

#[test]
fn helm_hooks_of_one_name_are_edited_separately() {
    let hook = |event: &str| {
        format!(
            "---\n{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a, annotations: {{helm.sh/hook: {event}}}}}, data: {{a: {event}}}}}\n"
        )
    };
    let workspace = Workspace::new(&(hook("pre-install") + &hook("pre-upgrade")));
    workspace.script("afterRender", "ctx.edit({}, (it) => it.data.a += '-edited');");
    workspace.run(POST_RENDER, 0).has("pre-install-edited").has("pre-upgrade-edited");
}

#[test]
fn untouched_fields_keep_their_exact_value() {
    let spec = json!({
        "max": i64::MAX, "min": i64::MIN, "ids": [1_180_591_620_717_411_303_i64, 1_180_591_620_717_411_304_i64],
        "ratio": 0.300_000_000_000_000_04, "text": ":1180591620717411303", "__proto__": 1,
        "strings": ["on", "0755", "1e3", "1_000", "2026-01-01", "~", "", "1:30", " a\nb \n\n", "\t\u{85}\r\n", "=", "<<"],
    });
    let workspace = Workspace::new(
        &json!({"apiVersion": "a.example.com/v1", "kind": "Kite", "metadata": {"name": "a"}, "spec": spec})
            .to_string()
            .replace('\u{85}', "\\u0085"),
    );
    for body in [
        "ctx.edit('Kite', (it) => it.copy = [it.spec.max, 2n ** 62n + 1n]);",
        "for (const it of ctx.rendered()) ctx.patches.createOrUpdate({ ...it, spec: { ...it.spec }, copy: [it.spec.max, 2n ** 62n + 1n] });",
    ] {
        workspace.script("afterRender", body);
        for line in [RENDER, POST_RENDER] {
            let kite = workspace.run(line, 0).objects().remove(0);
            assert_eq!((&kite["spec"], &kite["copy"]), (&spec, &json!([i64::MAX, (1_i64 << 62) + 1])), "{line}");
        }
    }
    workspace.script("afterRender", "ctx.edit('Kite', (it) => it.spec.ids.shift());");
    workspace.run(RENDER, 1).has("several 64-bit integers");
}

#[test]
fn a_likely_mistake_fails_or_warns() {
    let workspace = Workspace::new(OBJECTS);
    workspace.write("chart/values.yaml", "image: {tag: a}");
    let after_render = [
        (
            "for (const it of ctx.rendered()) if (it.data) it.data.a = 'b';",
            0,
            "the change of ConfigMap web has no effect",
        ),
        ("const [it] = ctx.rendered(); ctx.patches.createOrUpdate(it); it.late = 1;", 0, "has no effect"),
        ("return ctx.rendered().map((it) => ({ ...it, a: 1 }));", 0, "has no effect"),
        ("ctx.edit('Service', () => null);", 0, "returning null keeps Service web"),
        (
            "ctx.patches.delete({ apiVersion: 'v1', kind: 'Service', name: 'wbe' });",
            0,
            "deletion of Service wbe has no effect",
        ),
        ("ctx.edit('deployment', () => {});", 1, "no rendered object matches"),
        ("ctx.edit({ kind: 'Service', name: ctx.settings.name }, () => {});", 1, "name must be a string"),
        ("ctx.edit({ kinds: 'Service' }, () => {});", 1, "'kinds' is not known"),
        ("ctx.edit('Service', async () => {});", 1, "must not be async"),
        ("ctx.edit('Service', (it) => it.spec.a = Number('x'));", 1, "Service web: 'a' is NaN"),
        ("ctx.patches.mergePatch(ctx.rendered()[0], { a: 1 }); ctx.edit({}, (it) => it.b = 1);", 1, "would undo"),
        ("const it = {}; ctx.patches.update(it);", 1, "team.js:3: TypeError: ctx.patches.update is not a function"),
    ];
    let before_helm = [
        ("ctx.values.replicas = 3;", 1, "ctx.values.set(\"/replicas\", value)"),
        ("ctx.settings.replicas = 3;", 0, "the change of ctx.settings has no effect"),
        ("ctx.values = {};", 1, "cannot be assigned"),
        ("if (ctx.values.enabled) return;", 0, "ctx.values.get(\"/enabled\")"),
        ("ctx.values.get('/image').tag = 'b';", 0, "the change of the value '/image' has no effect"),
        ("ctx.values.set('/a', { sum: Promise.resolve() });", 1, "'sum' has the type Promise"),
        ("ctx.values.set('/a', [new Set()]);", 1, "[...set]"),
        ("ctx.values.set('/a', new Date('x'));", 1, "invalid Date"),
        ("ctx.edit({}, () => {});", 1, "needs the binding afterRender"),
        (
            "(await import('barbless/cluster')).list({ apiVersion: 'v1', kind: 'Pod', labels: 'a' });",
            1,
            "an option is not known",
        ),
        ("Buffer.from('');", 1, "barbless/base64"),
        ("await import('yaml');", 1, "barbless/yaml"),
        (
            "console.log({ error: new Error('full') }, new Map([['zone', 'west']]));",
            0,
            r#"(team.js:3)"} {"Map":[["zone","west"]]}"#,
        ),
    ];
    for (stage, cases) in [("afterRender", &after_render[..]), ("beforeHelm", &before_helm)] {
        for (body, code, part) in cases {
            workspace.script(stage, body);
            workspace.run(RENDER, *code).has(part);
        }
    }
    workspace.script("afterRender", after_render[0].0);
    for (line, code) in [("lint chart --strict", 1), ("plan chart --no-cluster", 3), ("dev chart --once", 0)] {
        workspace.run(&format!("barbless {line} --attach team.js"), code).has("has no effect");
    }
}

#[test]
fn a_stack_has_the_callers_of_an_async_function() {
    let workspace = Workspace::new(OBJECTS);
    let body = "async function inner() { await null; throw new Error('late'); }\nasync function outer() { await null; await inner(); }\nawait outer();";
    workspace.script("beforeHelm", body);
    workspace.run(RENDER, 1).has("at inner (team.js:3)").has("at async outer (team.js:4)").has("(team.js:5)");
}

#[test]
fn a_js_file_is_javascript_and_may_still_have_types() {
    let workspace = Workspace::new(OBJECTS);
    workspace.script("beforeHelm", "const [a, b, c] = [1, 2, 0]; console.log('it is', a < b > (c));");
    workspace.run(RENDER, 0).has("it is true");
    workspace.script("beforeHelm", "const a: number = 1; console.log('it is', a);");
    workspace.run(RENDER, 0).has("it is 1");
}

#[tokio::test]
async fn the_first_script_needs_no_compiler() {
    let sandbox = barbless_engine::setup::sandbox_with("/nonexistent".into(), None).unwrap();
    let script = ("a.js", "import { hook } from 'barbless'; hook('a', { beforeHelm: 1 }, () => {});");
    let component = sandbox.load(barbless_sandbox::javascript::component(&[script], &[])).await.unwrap();
    assert_eq!(component.hooks()[0].name, "a");
}
