//! `barbless new`, `barbless lint`, and the errors of `barbless build`.

use std::fs;

use super::{copy, fails, has_tools, root, succeeds, without_sources, workspace, write};
use crate::support::{async_barbless_command, built};

fn a_new_package_works(language: &str) {
    if !has_tools(language) {
        return;
    }
    let (scratch, package) = (tempfile::tempdir().unwrap(), workspace(&format!("new-{language}")));
    succeeds("new", &scratch.path().join("my-shop"), &["--lang", language]);
    fails("new", &scratch.path().join("my-shop"), &[], &["already exists"]);
    copy(&scratch.path().join("my-shop"), &package);
    succeeds("build", &package, &[]);
    succeeds("test", &package, &[]);
    succeeds("lint", &package, &["--strict"]);
    assert!(super::run("plan", &package, &["--timeout", "900"]).1.contains("Hello, world!"));
    succeeds("dev", &package, &["--once"]);
}

#[test]
fn a_new_rust_package_works() {
    a_new_package_works("rust");
}

#[test]
#[ignore = "go: needs Go"]
fn a_new_go_package_works() {
    a_new_package_works("go");
    super::go::unit_tests_of_the_scaffold_pass();
}

#[test]
#[ignore = "python: needs Python"]
fn a_new_python_package_works() {
    a_new_package_works("python");
}

#[test]
#[ignore = "typescript: needs Node.js and npm"]
fn a_new_typescript_package_works() {
    a_new_package_works("typescript");
}

#[test]
fn a_new_module_and_a_package_from_a_chart_render() {
    let (scratch, chart) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    write(&chart.path().join("Chart.yaml"), "apiVersion: v2\nname: shop\nversion: 1.2.3");
    write(&chart.path().join("values.yaml"), "colour: red");
    write(
        &chart.path().join("templates/a.yaml"),
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: {{ .Values.colour }}}",
    );
    let package = workspace("new-variants");
    for (name, flags) in
        [("my-module", &["--module"][..]), ("my-chart", &["--from-chart", chart.path().to_str().unwrap()])]
    {
        succeeds("new", &scratch.path().join(name), flags);
        copy(&scratch.path().join(name), &package.join(name));
        succeeds("test", &package.join(name), &[]);
        succeeds("lint", &package.join(name), &["--strict"]);
    }
    succeeds("dev", &package.join("my-chart"), &["--once"]);
    assert!(succeeds("render", &package.join("my-chart"), &["--set", "colour=blue"]).contains("blue"));
}

#[test]
fn a_new_package_has_deckhouse_names_only_on_request() {
    let scratch = tempfile::tempdir().unwrap();
    let (plain, prefixed) = (scratch.path().join("shop"), scratch.path().join("store"));
    succeeds("new", &plain, &["--lang", "typescript"]);
    write(&plain.join("values.yaml"), "image: nginx");
    let service = "apiVersion: v1\nkind: Service\nmetadata: {name: {{ .Release.Name }}, labels: {image: {{ .Values.image }}}}\n\
                   spec: {ports: [{port: 80}]}";
    write(&plain.join("templates/service.yaml"), service);
    let rendered = succeeds("render", &plain, &[]);
    assert!(rendered.contains("name: shop-greeting") && rendered.contains("image: nginx"), "{rendered}");
    succeeds("dev", &plain, &["--once"]);
    fails("render", &plain, &["--set", "greetingNam=Ada"], &["greetingNam"]);

    succeeds("new", &prefixed, &["--lang", "typescript", "--deckhouse"]);
    assert!(succeeds("render", &prefixed, &[]).contains("name: d8a-store-greeting"));
}

#[test]
fn a_folder_that_is_no_package_is_refused_before_its_files_are_read() {
    let folder = tempfile::tempdir().unwrap();
    fs::File::create(folder.path().join("film.mkv")).unwrap().set_len(1 << 30).unwrap();
    for command in ["lint", "dev", "test", "permissions"] {
        fails(command, folder.path(), &[], &["ManifestMissing"]);
    }
}

#[test]
#[ignore = "go: needs Go"]
fn go_that_cannot_work_fails_with_its_line_and_is_optional_until_it_is_built() {
    if !has_tools("go") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    copy(&root().join("tests/languages/common"), folder.path());
    copy(&root().join("tests/languages/go/hooks"), &folder.path().join("hooks"));
    let source = "package main\n\nimport (\n\"os\"\nrun \"os/exec\"\n)\n\nvar _ = run.Command\nvar _ = os.Open //barbless:allow\n";
    write(&folder.path().join("hooks/go/shell.go"), source);
    let printed =
        fails("build", folder.path(), &[], &["HookUnsupported", "hooks/go/shell.go:8: run.Command", "render a Job"]);
    assert!(!printed.contains("os.Open"), "{printed}");
    assert!(succeeds("render", folder.path(), &[]).contains("`barbless build` compiles"));
}

#[test]
fn a_custom_command_runs_when_its_folder_changes() {
    let folder = tempfile::tempdir().unwrap();
    let sources = folder.path().join("hooks/own");
    let component = built("tests/guests/allocating.wasm");
    let script = format!("grep -q hooks@0.2.2 $BARBLESS_WIT/world.wit && cp {} $BARBLESS_OUTPUT", component.display());
    write(&sources.join("barbless-build.yaml"), "command: [sh, src/make.sh]");
    write(&sources.join("src/make.sh"), script);
    let is_skipped = || succeeds("build", folder.path(), &[]).contains("up to date");
    assert_eq!([is_skipped(), is_skipped()], [false, true]);
    write(&sources.join("src/new.c"), "");
    write(&folder.path().join("Chart.yaml"), "{apiVersion: v2, name: web, version: 1.0.0}");
    fails("lint", folder.path(), &[], &["ComponentNotBuilt", "own.wasm is stale"]);
    assert_eq!([is_skipped(), is_skipped()], [false, true]);

    let built = fs::read(folder.path().join("hooks/own.wasm")).unwrap();
    write(&sources.join("src/make.sh"), "echo broken >&2; exit 1");
    fails("build", folder.path(), &[], &["HookDoesNotCompile", "broken"]);
    write(&sources.join("src/make.sh"), "grep ^package $BARBLESS_WIT/world.wit >&2; exit 1");
    write(&sources.join("barbless-build.yaml"), "{command: [sh, src/make.sh], contract: 0.2.0}");
    fails("build", folder.path(), &[], &["barbless:hooks@0.2.0"]);
    write(&sources.join("barbless-build.yaml"), "{command: [sh, src/make.sh], contract: 0.1.2}");
    fails("build", folder.path(), &[], &["the contract 0.1.2 is not supported"]);
    write(&sources.join("barbless-build.yaml"), "command: [no-such-compiler]");
    fails("build", folder.path(), &[], &["GuestToolchainMissing", "no-such-compiler"]);
    assert_eq!(fs::read(folder.path().join("hooks/own.wasm")).unwrap(), built);
}

#[test]
fn lint_finds_missing_and_unused_permissions_and_broken_templates() {
    let package = without_sources(&super::conformance_package("rust", "rust-lint"));
    let (package, manifest) = (package.path(), "type: Application\nname: conformance\nversion: 0.1.0\npermissions:\n");
    let [used, unused] =
        ["ConfigMap", "Service"].map(|kind| format!("  - {{apiGroups: [''], kinds: [{kind}], verbs: [watch]}}\n"));
    write(&package.join("package.yaml"), format!("{manifest}{unused}"));
    fails("lint", package, &[], &["NotGranted", "kinds: [ConfigMap]", "kinds: [Service]", "errors: 1, warnings: 1"]);
    write(&package.join("package.yaml"), format!("{manifest}{used}{unused}"));
    assert!(!succeeds("lint", package, &[]).contains("ConfigMap"));
    fails("lint", package, &["--strict"], &["errors: 0, warnings: 1"]);
    write(&package.join("dev.yaml"), "settings: {action: http, url: 'https://api.example.com'}");
    assert!(succeeds("lint", package, &["--strict"]).contains("note: permissions may be incomplete"));
    write(&package.join("templates/broken.yaml"), "\n{{ nope }}");
    fails("lint", package, &[], &["templates/broken.yaml:2", "errors: 1"]);
}

#[tokio::test]
async fn a_running_dev_reloads_the_package_and_survives_errors() {
    use tokio::io::AsyncBufReadExt as _;
    let (folder, scratch) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (package, kubeconfig) = (folder.path(), scratch.path().join("kubeconfig"));
    let template =
        |word: &str| format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: page}}\ndata:\n  word: {word}");
    write(&package.join("Chart.yaml"), "apiVersion: v2\nname: shop\nversion: 1.0.0");
    write(&package.join("templates/page.yaml"), template("one"));
    let mut dev = async_barbless_command();
    dev.arg("dev").arg(package).args(["--listen", "127.0.0.1:0", "--kubeconfig"]).arg(&kubeconfig);
    let mut dev = dev
        .arg("--data-dir")
        .arg(package.join("data"))
        .stderr(std::process::Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut lines = tokio::io::BufReader::new(dev.stderr.take().unwrap()).lines();
    let mut says = async |part: &str| {
        let found = async { while !lines.next_line().await.unwrap().unwrap().contains(part) {} };
        tokio::time::timeout(std::time::Duration::from_secs(60), found).await.expect(part);
    };
    let shows = async |word: &str| {
        let read = async || {
            let (client, _) =
                barbless_engine::setup::connect(Some(&kubeconfig), None).await.map_err(|it| it.message)?;
            let request =
                axum::http::Request::get("/api/v1/namespaces/default/configmaps/page").body(Vec::new()).unwrap();
            let page: serde_json::Value = client.request(request).await.map_err(|it| it.to_string())?;
            if page["data"]["word"] == word { Ok(page["metadata"]["uid"].clone()) } else { Err(page.to_string()) }
        };
        crate::support::eventually(word, read).await
    };
    let uid = shows("one").await;
    write(&package.join("templates/page.yaml"), template("{{ nope }}"));
    says("page.yaml:5").await;
    write(&package.join("values.yaml"), "a: [");
    says("the previous version keeps running").await;
    assert_eq!(shows("one").await, uid);
    write(&package.join("values.yaml"), "word: two");
    write(&package.join("Chart.yaml"), "apiVersion: v2\nname: shop\nversion: 1.0.1");
    write(&package.join("templates/page.yaml"), template("{{ .Values.word }}"));
    assert_eq!(shows("two").await, uid);
}
