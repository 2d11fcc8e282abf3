//! What a hook hands over. `dev` checks, stores and applies it as the operator does, and its cluster is in the same process.

use std::sync::LazyLock;

use serde_json::json;

use super::maps;
use crate::harness::{Folder, MANIFEST, Outcome, RUN_BOUND};

const REFUSED: [&str; 2] = ["HookMemoryExceeded", "limits.outputMemory"];
const HELPERS: &str = r#"import { hook } from "barbless";
const maps = (count) => Array(count).fill({ "": 0 });
const target = (name) => ({ apiVersion: "v1", kind: "ConfigMap", name });
const object = (name, a) => ({ apiVersion: "v1", kind: "ConfigMap", metadata: { name }, a });"#;

fn package(stage: &str, body: &str) -> Folder {
    let permissions = "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [create, patch]}]";
    let package = Folder::empty().file("package.yaml", format!("{MANIFEST}{permissions}")).memory_cap(2 << 30);
    package.write("templates/a.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: rendered}}");
    package.write("hooks/a.js", format!("{HELPERS}\nhook('h', {{ {stage}: 1 }}, (ctx) => {{ {body} }});"));
    package
}

fn unchecked(stage: &str, body: &str) -> Outcome {
    package(stage, body).run(&["dev", ".", "--once", "--limit", "cpuTime=1m"])
}

#[track_caller]
fn run(stage: &str, body: &str) -> Outcome {
    static IDLE: LazyLock<Outcome> = LazyLock::new(|| unchecked("beforeHelm", ""));
    unchecked(stage, body).within(RUN_BOUND, &IDLE)
}

#[test]
fn operations() {
    // With a changed value, the run is also stored before its operations are applied.
    let patches = |operations: usize, maps: usize| {
        let patch =
            format!("ctx.patches.mergePatch(target('a'), {{ a: maps({maps}) }}, {{ ignoreMissingObject: true }})");
        run("beforeHelm", &format!("ctx.values.set('/a', 1); for (let i = 0; i < {operations}; i++) {patch};"))
    };
    patches(1, 48_700).assert_success();
    patches(2, 24_400).assert_failure(&REFUSED);
    patches(8, 140_000).assert_failure(&REFUSED);
}

#[test]
fn operations_with_yaml_aliases() {
    let create = |anchor: &str| {
        let yaml = format!("a: &a {anchor}\nb: &b [{}]\nc: [{}]", "*a,".repeat(30), "*b,".repeat(20));
        let yaml = json!(format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\n{yaml}"));
        run("beforeHelm", &format!("for (let i = 0; i < 1000; i++) ctx.patches.create({yaml});"))
    };
    create(&"x".repeat(1_000)).assert_failure(&REFUSED);
    create(&"x".repeat(100_000)).assert_failure(&REFUSED);
    create(&"x".repeat(10_000)).assert_failure(&["HookBadOutput", "limits.operationSize"]);
    create(&maps(20)).assert_failure(&REFUSED);
}

#[test]
fn values() {
    let set = |count: usize| run("beforeHelm", &format!("ctx.values.set('/a', maps({count}))"));
    set(16_200).assert_success();
    set(16_300).assert_failure(&REFUSED);
    set(48_700).assert_failure(&REFUSED);
    set(140_000).assert_failure(&REFUSED);
    run("beforeHelm", "for (let i = 0; i < 10000; i++) ctx.values.set(`/${i}` + '/a'.repeat(120), 1)")
        .assert_failure(&REFUSED);
}

#[test]
fn copies_in_a_json_patch() {
    let patch =
        "[{ op: 'add', path: '/a', value: maps(1) }, ...Array(19).fill({ op: 'copy', from: '/a', path: '/a/-' })]";
    let body = format!("ctx.patches.jsonPatch(target('rendered'), {patch})");
    run("afterRender", &body).assert_failure(&["EditFailed", "32 MiB of memory"]);
    run("afterHelm", &body).assert_failure(&["PatchTooLarge", "32 MiB of memory"]);
}

#[test]
fn small_patches_of_a_large_object_in_a_plan() {
    // An eighth of the default, because each patch copies the object several times.
    let plan = |patches: usize| {
        let body = format!(
            "ctx.patches.create({{ ...object('a'), data: {{ a: 'x'.repeat(900000) }} }});
            for (let i = 0; i < {patches}; i++) ctx.patches.mergePatch(target('a'), {{ data: {{ b: `${{i}}` }} }});"
        );
        package("beforeHelm", &body).run(&["plan", ".", "--no-cluster", "--limit", "outputMemory=4Mi"])
    };
    let idle = plan(0);
    plan(17).within(RUN_BOUND / 2, &idle).assert_changes();
    plan(999).within(RUN_BOUND / 2, &idle).assert_failure(&REFUSED);
}

#[test]
fn an_invalid_jq_program_for_a_missing_object_fails_a_run_and_its_plan() {
    let body = "ctx.patches.jqPatch(target('a'), '.a |||', { ignoreMissingObject: true })";
    run("beforeHelm", body).assert_failure(&["JqBadProgram"]);
    package("beforeHelm", body).run(&["plan", ".", "--no-cluster"]).assert_failure(&["JqBadProgram"]);
}

#[test]
fn a_render_takes_the_limit_that_its_error_advises() {
    let script = format!(
        "{HELPERS}\nhook('h', {{ afterRender: 1 }}, (ctx) => ctx.patches.mergePatch(target('a'), {{ a: maps(2000) }}));"
    );
    let chart = Folder::chart()
        .file("templates/a.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}")
        .file("a.js", script);
    let render = |limit: &str| chart.run(&["render", ".", "--attach", "a.js", "--limit", limit]);
    render("outputMemory=1Mi").assert_failure(&["HookMemoryExceeded", "--limit outputMemory="]);
    render("outputMemory=2Mi").assert_success();
}
