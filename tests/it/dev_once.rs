//! `dev --once` stops at the failures that block the reconciler, and at no others.

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::modules::commands::folder;
use crate::support::{barbless, text};

/// A hook that deletes a ConfigMap without the permission, on a schedule that only `--once` makes due.
fn denied_hook(allow_failure: bool) -> String {
    let bindings = json!({"schedule": [{"name": "rare", "crontab": "0 0 29 2 *", "allowFailure": allow_failure}]});
    let target = json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": "default", "name": "data"});
    format!(
        "import {{ hook }} from 'barbless';\nhook('cleanup', {bindings}, (ctx) => {{ ctx.patches.delete({target}); }});"
    )
}

/// A package and a platform, each with that hook.
fn package_and_platform(allow_failure: bool) -> [TempDir; 2] {
    let hook = denied_hook(allow_failure);
    let package = folder(&[("package.yaml", "type: Application\nname: shop\nversion: 1.0.0"), ("hooks/a.js", &hook)]);
    let platform = folder(&[
        ("modules/values.yaml", "shopEnabled: true"),
        ("modules/shop/module.yaml", "name: shop"),
        ("modules/shop/hooks/a.js", &hook),
    ]);
    [package, platform]
}

/// Checks the exit code, and returns the summary and the progress output.
#[track_caller]
fn run_once(folder: &TempDir, code: i32) -> (Value, String) {
    let output = barbless(&["dev", folder.path().to_str().unwrap(), "--once", "--timeout", "900", "-o", "json"]);
    let progress = text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{progress}");
    (serde_json::from_slice(&output.stdout).unwrap(), progress)
}

#[test]
fn an_allowed_failure_is_one_warning_and_is_counted() {
    for folder in package_and_platform(true) {
        let (summary, progress) = run_once(&folder, 0);
        assert_eq!(summary["ok"], true, "{summary}");
        assert_eq!(summary["failedRuns"], 1, "{summary}");
        assert_eq!(summary["allowedFailures"], 1, "{summary}");
        let denials = Vec::from_iter(progress.lines().filter(|line| line.contains("is not granted")));
        assert_eq!(denials.len(), 1, "{progress}");
        assert!(denials[0].contains("warning: hook 'cleanup' (schedule) failed"), "{progress}");
        assert!(!progress.contains('✗'), "{progress}");
    }
}

#[test]
fn the_same_failure_ends_the_run_if_it_is_not_allowed() {
    for folder in package_and_platform(false) {
        let (summary, progress) = run_once(&folder, 6);
        assert_eq!(summary["error"]["code"], "NotGranted", "{summary}");
        assert_eq!(summary["allowedFailures"], 0, "{summary}");
        assert!(progress.contains("✗ hook 'cleanup' (schedule): [NotGranted]"), "{progress}");
    }
}

#[test]
fn a_crd_that_cannot_be_applied_ends_the_run_of_a_platform() {
    let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: a.example.com}, spec: {}}";
    let platform = folder(&[
        ("modules/values.yaml", "shopEnabled: true"),
        ("modules/shop/module.yaml", "name: shop"),
        ("modules/shop/crds/a.yaml", crd),
    ]);
    let (summary, _) = run_once(&platform, 6);
    assert_eq!(summary["error"]["code"], "ClusterScopeNotGranted", "{summary}");
    assert_eq!(summary["error"]["place"], "shop", "{summary}");
}

#[test]
fn a_switch_for_no_module_is_a_warning() {
    let platform = folder(&[("modules/values.yaml", "kioskEnabled: true"), ("modules/d8-kiosk/values.yaml", "")]);
    let (_, stderr) = run_once(&platform, 0);
    assert!(stderr.contains("kioskEnabled in") && stderr.contains("did you mean d8KioskEnabled?"), "{stderr}");
}

/// The summary of `--accidents` for a `beforeHelm` hook with this body.
#[track_caller]
fn run_accidents(body: &str, code: i32) -> Value {
    let manifest = "type: Application\nname: shop\nversion: 1.0.0\npermissions:\n\
                    - {apiGroups: [''], kinds: [Secret], verbs: [create, apply, delete]}";
    let script = format!(
        "import {{ hook }} from 'barbless';\n\
         const secret = (name, password) => ({{ apiVersion: 'v1', kind: 'Secret', metadata: {{ name }}, stringData: {{ password }} }});\n\
         hook('login', {{ beforeHelm: 1 }}, (ctx) => {{ const drawn = crypto.randomUUID(); {body} }});\n\
         hook('cleanup', {{ afterDeleteHelm: 1 }}, (ctx) => {{\n\
           for (const name of ['a', 'b']) ctx.patches.delete({{ apiVersion: 'v1', kind: 'Secret', name }});\n\
         }});"
    );
    let package = folder(&[("package.yaml", manifest), ("hooks/a.js", &script)]);
    let path = package.path().to_str().unwrap();
    let output = barbless(&["dev", path, "--once", "--accidents", "--timeout", "900", "-o", "json"]);
    assert_eq!(output.status.code(), Some(code), "{}{}", text(&output.stdout), text(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[test]
fn accidents_find_a_hook_that_draws_a_new_password_in_each_run() {
    let summary = run_accidents("ctx.patches.apply(secret('a', drawn));", 1);
    assert_eq!(summary["error"]["code"], "DiffersAfterAccident");
    let expected = json!({
        "accident": "Restart",
        "hook": "login",
        "write": "the apply of secrets/a",
        "differences": ["the key password of Secret/a had 2 values instead of 1"],
    });
    assert_eq!(summary["accidents"]["findings"][0], expected);
}

#[test]
fn accidents_find_two_secrets_that_get_different_passwords() {
    let summary =
        run_accidents("for (const name of ['a', 'b']) ctx.patches.createIfNotExists(secret(name, drawn));", 1);
    let finding = &summary["accidents"]["findings"][0];
    assert_eq!(finding["write"], "the creation of secrets/a");
    assert!(finding["differences"][0].as_str().unwrap().contains("Secret/b lacks the value"), "{finding}");
}

#[test]
fn a_password_that_is_kept_in_a_value_survives_all_accidents() {
    let body = "const password = ctx.values.get('/internal/password') ?? drawn; ctx.values.set('/internal/password', password);\
                ctx.patches.apply(secret('a', password));";
    assert_eq!(run_accidents(body, 0)["accidents"], json!({"writes": 2, "played": 4, "findings": []}));
}

#[test]
#[ignore = "sweeps: each lifecycle outlasts the period of a schedule"]
fn accidents_fire_a_schedule_once_however_long_a_lifecycle_takes() {
    let manifest = "type: Application\nname: shop\nversion: 1.0.0\npermissions:\n\
                    - {apiGroups: [''], kinds: [ConfigMap], verbs: [apply, delete]}";
    let script = "import { hook } from 'barbless';
        const target = { apiVersion: 'v1', kind: 'ConfigMap' };
        hook('tick', { schedule: [{ name: 'often', crontab: '@every 1s', queue: 'ticks' }] }, (ctx) => {
          ctx.patches.apply({ ...target, metadata: { name: 'tick', labels: { 'packages.deckhouse.io/instance': 'shop' } } });
        });
        hook('slow', { afterHelm: 1 }, () => new Promise((resolve) => setTimeout(resolve, 2500)));
        hook('cleanup', { afterDeleteHelm: 1 }, (ctx) => ctx.patches.delete({ ...target, name: 'tick' }));";
    // In the first lifecycle the clock fires the schedule, which can happen after the cleanup.
    let values = "{type: object, properties: {orphanResources: {type: array, default: [{kind: ConfigMap, version: v1}], \
                  items: {type: object, additionalProperties: {type: string}}}}}";
    let package = folder(&[("package.yaml", manifest), ("openapi/values.yaml", values), ("hooks/a.js", script)]);
    let output = barbless(&["dev", package.path().to_str().unwrap(), "--once", "--accidents", "-o", "json"]);
    assert_eq!(output.status.code(), Some(0), "{}{}", text(&output.stdout), text(&output.stderr));
    let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(summary["accidents"], json!({"writes": 2, "played": 4, "findings": []}));
}

#[test]
#[ignore = "sweeps: plays a lifecycle for each write"]
fn the_examples_survive_all_accidents() {
    for example in ["examples/backup", "examples/minimal", "examples/miniflux"] {
        let output = barbless(&["dev", example, "--once", "--accidents", "-o", "json"]);
        assert_eq!(output.status.code(), Some(0), "{example}: {}", text(&output.stdout));
    }
}
