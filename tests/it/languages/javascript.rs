//! JavaScript and TypeScript: files in `hooks/`, projects with npm dependencies, and the engine of earlier releases.

use std::fs;
use std::path::Path;
use std::process::Command;

use barbless_sandbox::{javascript, script};
use serde_json::json;

use super::{copy, fails, has_tools, root, succeeds, text, workspace, write};
use crate::support::{OperatorEnv, barbless_command, plain};

/// The manifest and the schemas of the conformance package, with the hooks and the cases of another folder.
fn package(folder: &Path, part: &str) {
    let suite = root().join("tests/languages");
    copy(&suite.join("common"), folder);
    fs::remove_dir_all(folder.join("tests")).unwrap();
    copy(&suite.join(part), folder);
}

fn succeeds_without_tools(arguments: &[&str]) -> String {
    let mut command = barbless_command();
    let output = command.args(arguments).env("PATH", "").env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR")).output();
    let output = output.unwrap();
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert!(output.status.success(), "{arguments:?}: {printed}");
    printed
}

fn is_on_quickjs(component: &Path) -> bool {
    script::split(&fs::read(component).unwrap()).is_some_and(|(interpreter, _)| interpreter == javascript::INTERPRETER)
}

#[test]
fn scripts_run_without_a_toolchain() {
    let folder = tempfile::tempdir().unwrap();
    package(folder.path(), "javascript");
    let path = folder.path().to_str().unwrap();
    succeeds_without_tools(&["test", path]);
    succeeds_without_tools(&["lint", path]);
    assert!(succeeds_without_tools(&["dev", path, "--once"]).contains("typed"));
    succeeds_without_tools(&["test", root().join("tests/languages/javascript-webhooks").to_str().unwrap()]);

    let new = folder.path().join("shop");
    succeeds_without_tools(&["new", new.to_str().unwrap(), "--lang", "typescript"]);
    succeeds_without_tools(&["test", new.to_str().unwrap()]);
}

#[test]
fn a_script_that_cannot_load_is_reported_with_its_line() {
    let folder = tempfile::tempdir().unwrap();
    package(folder.path(), "javascript");
    for (file, code, parts) in [
        ("bad.ts", "const a: = 1;", ["hooks/bad.ts:2:10", "SyntaxError"]),
        ("bad.js", "const = 1;", ["hooks/bad.js:2", "SyntaxError"]),
        ("bad.js", "null.a;", ["hooks/bad.js:2", "TypeError"]),
        ("bad.js", "import 'zod';", ["hooks/bad.js: cannot import 'zod'", "package.json"]),
        ("bad.js", "import '../package.yaml';", ["hooks/bad.js: cannot import", "is not a script"]),
        ("bad.js", "import { hok } from 'barbless';", ["hok", "SyntaxError"]),
    ] {
        let file = folder.path().join("hooks").join(file);
        write(&file, format!("import {{ hook }} from 'barbless';\n{code}"));
        fails("test", folder.path(), &[], &parts);
        fs::remove_file(file).unwrap();
    }
}

#[test]
fn json_that_cannot_be_parsed_is_not_quoted_and_a_read_of_the_cluster_needs_its_interface() {
    let folder = tempfile::tempdir().unwrap();
    write(&folder.path().join("package.yaml"), "{type: Application, name: shop, version: 1.0.0}");
    let code = "import { hook } from 'barbless';\nimport 'barbless/cluster';\n\
        hook('a', { beforeHelm: 1 }, () => JSON.parse('Zx81kQp0' + '-9'));";
    write(&folder.path().join("hooks/a.ts"), code);
    let printed = fails("dev", folder.path(), &["--once"], &["hooks/a.ts:3: SyntaxError: JSON.parse"]);
    assert!(!printed.contains("Zx81"), "{printed}");
    assert!(succeeds("permissions", folder.path(), &[]).contains("extraInterfaces: [cluster]"));
    write(&folder.path().join("hooks/b.cjs"), "hook('b')");
    fails("lint", folder.path(), &["--strict"], &["warning: hooks/b.cjs looks like a hook"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_runs_scripts_from_a_folder() {
    let env = OperatorEnv::new().await;
    let code = "import { hook } from 'barbless';\n\
        hook('region', { beforeHelm: 10 }, (ctx): void => ctx.values.set('/region', 'north'));";
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: region}\ndata: {name: {{ .Values.region }}}";
    let schema = "x-extend: {schema: settings.yaml}\ntype: object\nproperties: {region: {type: string}}";
    let source = plain("shop", "1.0.0", "").with("hooks/region.ts", code).with("openapi/values.yaml", schema);
    env.publish(&source.with("templates/region.yaml", template));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    assert_eq!(env.config_map("region").await["data"]["name"], "north");
}

#[test]
#[ignore = "typescript: needs Node.js and npm"]
fn npm_libraries_run_and_are_built_once() {
    if !has_tools("typescript") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    package(folder.path(), "typescript-libraries");
    succeeds("build", folder.path(), &[]);
    assert!(succeeds("build", folder.path(), &[]).contains("up to date"));
    assert!(is_on_quickjs(&folder.path().join("hooks/libraries.wasm")));
    succeeds("test", folder.path(), &[]);
}

#[test]
#[ignore = "typescript: needs Node.js and npm"]
fn a_project_that_names_no_engine_keeps_spidermonkey_if_it_needs_it() {
    if !has_tools("typescript") {
        return;
    }
    let (folder, suite) = (workspace("spidermonkey"), root().join("tests/languages"));
    ["common", "requests", "typescript"].iter().for_each(|part| copy(&suite.join(part), &folder));
    let source = folder.join("hooks/typescript/index.ts");
    write(&source, fs::read_to_string(&source).unwrap() + "new Blob([]).text();\n");
    succeeds("test", &folder, &[]);
    assert!(!is_on_quickjs(&folder.join("hooks/typescript.wasm")));
}

#[test]
#[ignore = "typescript: needs Node.js and npm"]
fn the_unit_test_of_a_new_package_passes_in_vitest() {
    if !has_tools("typescript") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    succeeds("new", &folder.path().join("shop"), &["--lang", "typescript"]);
    let project = folder.path().join("shop/hooks/typescript");
    copy(&root().join("tests/languages/vitest"), &project);
    for arguments in [&["install", "--ignore-scripts", "--no-audit", "--no-fund"][..], &["test"]] {
        let output = Command::new("npm").args(arguments).current_dir(&project).output().unwrap();
        assert!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
    }
}
