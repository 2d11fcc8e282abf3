//! A script with its permissions, imports, test cases and types.

use std::process::Stdio;

use tokio::io::AsyncBufReadExt as _;

use super::*;
use crate::support::PATIENCE;

const CREATE: &str = "ctx.patches.createOrUpdate({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'mark' } });";

#[test]
fn missing_permissions_are_reported_and_written_into_the_script() {
    for write in ["permissions chart --write", "dev chart --once --write-permissions"] {
        let workspace = Workspace::new(OBJECTS);
        workspace.script(
            "beforeHelm",
            &[CREATE, "ctx.patches.delete({ apiVersion: 'v1', kind: 'ConfigMap', name: 'mark' });"].concat(),
        );
        workspace.write("team.test.yaml", "cases: [{name: a, hook: a, expect: {}}]");
        workspace.run("barbless lint chart --attach team.js", 1).has("attachment 'team' lacks");
        workspace.run("barbless test --attach team.js", 7).has("NotGranted");
        workspace.run(&format!("barbless {write} --attach team.js"), 0).has("added to the permissions of team.js");
        assert!(!workspace.path("chart/package.yaml").exists());
        workspace
            .run("barbless permissions chart --attach team.js", 0)
            .has("attachmentPermissions:\n  # team requests:");
        for line in ["lint chart --strict", "test", "dev chart --once"] {
            workspace.run(&format!("barbless {line} --attach team.js"), 0);
        }
        workspace.write("grant.yaml", "{asRequested: true, attachments: Allowed}");
        workspace.run("barbless dev chart --once --attach team.js --grants grant.yaml", 6).has("AttachmentsDenied");
    }
}

#[test]
fn a_request_that_the_host_reads_differently_fails() {
    let workspace = Workspace::new(OBJECTS);
    for call in ["void requestPermissions([]);", "/*\nrequestPermissions([]);\n*/"] {
        let hook = "hook('a', { beforeHelm: 1 }, () => {});";
        workspace.write("team.js", &format!("import {{ hook, requestPermissions }} from 'barbless';\n{call}\n{hook}"));
        workspace.run("barbless render chart --attach team.js", 1).has("call requestPermissions once");
    }
}

#[test]
fn imports_come_along_except_for_data_from_elsewhere() {
    let workspace = Workspace::new(OBJECTS);
    workspace.write("lib/index.ts", "export { default as word } from '../own/word.json';");
    for file in ["own/word.json", "own/.login.json", "login.json"] {
        workspace.write(file, "\"imported\"");
    }
    std::os::unix::fs::symlink(workspace.path("login.json"), workspace.path("own/link.js")).unwrap();
    for (path, code, part) in [
        ("../lib", 0, "it is imported"),
        ("./absent.js", 1, "absent.js was not attached"),
        ("../login.json", 2, "may not import"),
        ("./.login.json", 2, "may not import"),
        ("./link.js", 2, "may not import"),
    ] {
        let hook = "hook('a', { beforeHelm: 1 }, () => console.log('it is', word));";
        workspace.write(
            "own/МОЙ.JS",
            &format!("import {{ hook }} from 'barbless'; import {{ word }} from '{path}'; {hook}"),
        );
        workspace.run("barbless render chart --attach own/МОЙ.JS", code).has(part);
    }
}

#[test]
fn a_saved_run_is_a_test_case() {
    for (stage, body) in [("afterRender", LABEL), ("beforeHelm", "ctx.values.set('/team', 'shop');")] {
        let workspace = Workspace::new(OBJECTS);
        workspace.write("chart/tests/unit_test.yaml", "{suite: helm-unittest, tests: []}");
        workspace.script(stage, body);
        workspace.run("barbless dev chart --once --attach team.js --data-dir data --set password=hunter2-hunter2", 0);
        workspace.run("barbless replay 1 --data-dir data --save-fixture team.test.yaml", 0);
        workspace.run("barbless test chart --attach team.js", 0).has("1 passed");
        workspace.run("barbless test --attach team.js", 0).has("1 passed");
        workspace.script(stage, &body.replace("shop", "other"));
        workspace.run("barbless test --attach team.js", 7).has("1 failed");
    }
}

#[test]
fn a_test_case_hides_secrets_as_a_real_run_does() {
    let workspace = Workspace::new("");
    workspace.script("afterRender", "ctx.edit('Secret', (it) => { it.metadata.annotations = { copy: it.data.a }; });");
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: a}, data: {a: aHVudGVyMi1odW50ZXIy}}";
    workspace.write("team.test.yaml", &format!("cases: [{{name: a, hook: a, rendered: [{secret}], expect: {{}}}}]"));
    workspace.run("barbless test --attach team.js", 7).has("HiddenValueWritten");
}

#[test]
fn a_test_case_answers_the_requests_of_an_attachment() {
    let workspace = Workspace::new("");
    workspace.script("beforeHelm", "await fetch('http://127.0.0.1:9/', { signal: AbortSignal.timeout(500) });");
    let case = |ms: u32, expect: &str| {
        format!(
            "- {{name: in {ms}, hook: a, http: [{{url: 'http://127.0.0.1:9/', durationMs: {ms}}}], expect: {expect}}}\n"
        )
    };
    workspace.write(
        "team.test.yaml",
        &format!("cases:\n{}{}", case(499, "{}"), case(501, "{error: {message: TimeoutError}}")),
    );
    workspace.run("barbless test --attach team.js", 0).has("2 passed");
}

#[test]
fn types_replace_no_file_of_the_user() {
    let workspace = Workspace::new("");
    workspace.run("barbless types", 0).has("barbless.d.ts").has("tsconfig.json");
    workspace.write("tsconfig.json", "{}");
    workspace.run("barbless types", 0);
    assert_eq!(fs::read_to_string(workspace.path("tsconfig.json")).unwrap(), "{}");
    workspace.write("barbless.d.ts", "// mine");
    workspace.run("barbless types", 1).has("would be lost");
}

#[tokio::test]
async fn dev_reloads_a_script_file_and_its_imports() {
    let workspace = Workspace::new(OBJECTS);
    workspace.write("a.yaml", "hooks: [{name: a, scriptFile: team.js}]");
    workspace.script("beforeHelm", "");
    let mut dev = tokio::process::Command::from(workspace.command("barbless dev chart --attach a.yaml"));
    let mut dev = dev.stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut lines = tokio::io::BufReader::new(dev.stderr.take().unwrap()).lines();
    let mut says = async |part: &str| {
        let found = async { while !lines.next_line().await.unwrap().unwrap().contains(part) {} };
        tokio::time::timeout(PATIENCE, found).await.expect(part);
    };
    says("ready.").await;
    workspace.script("beforeHelm", "await import('./new.js');");
    says("was not attached").await;
    for words in ["first words", "the second words"] {
        workspace.write("new.js", &format!("console.log('{words}');"));
        says(words).await;
    }
}
