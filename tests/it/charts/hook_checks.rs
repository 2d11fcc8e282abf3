//! The operator, `plan` and `test` refuse the same output of a hook, because one function checks it for all of them.

use serde_json::{Value, json};

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture};

const VALUES: (&str, &str) = ("values.yaml", "password: correct-horse");

/// The body of a hook, the exit code of its plan, and a part of the refusal. No other check would notice any of them.
const REFUSED: [(&str, i32, &str); 4] = [
    ("patches.delete(absent)", 6, "delete ConfigMap"),
    ("patches.jqPatch(absent, '.[', { ignoreMissingObject: true })", 1, "the jq program is invalid"),
    ("values.set('/copy', '(redacted)')", 6, "/copy would get the placeholder"),
    ("values.set('/size', values.get('/password').length)", 6, "/size would get the placeholder"),
];

fn permissions() -> Value {
    json!([{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["patch"]}])
}

fn script(request: &str, body: &str) -> String {
    format!(
        "import {{ hook, requestPermissions }} from 'barbless';\n{request}\n\
         const absent = {{ apiVersion: 'v1', kind: 'ConfigMap', name: 'absent' }};\n\
         hook('h', {{ beforeHelm: 1 }}, ({{ patches, values }}) => {{ {body}; }});\n"
    )
}

fn write_script(fixture: &ReleaseFixture, body: &str) {
    let request = format!("requestPermissions({});", permissions());
    std::fs::write(fixture.env.path("script.js"), script(&request, body)).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_checks_the_output() {
    let grant = json!({
        "packages": ["*"], "asRequested": true, "attachments": "Allowed", "attachmentPermissions": permissions(),
    });
    let fixture = Box::pin(ReleaseFixture::with_grant(Mode::Operator, &[VALUES], &[], grant)).await;
    fixture.upgrade("", 0).await;
    for (body, _, text) in REFUSED {
        let hook = json!({"name": "script", "script": script("", body), "permissions": permissions()});
        fixture.env.change("web", json!({"hooks": [hook]})).await;
        fixture.env.wait_for_application("web", text, |it| it["status"].to_string().contains(text)).await;
    }
    assert_eq!(fixture.values().await, json!({"password": "correct-horse"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_checks_the_output() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[VALUES]).await;
    for (body, code, text) in REFUSED {
        write_script(&fixture, body);
        let said = fixture.upgrade("--attach script.js --dry-run", code).await;
        assert!(said.contains(text), "{body}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_test_case_checks_the_output() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[VALUES]).await;
    // As a saved run has it.
    let case = "cases: [{name: a, hook: h, settings: {password: '(redacted)'}, expect: {}}]";
    std::fs::write(fixture.env.path("script.test.yaml"), case).unwrap();
    for (body, _, text) in REFUSED {
        write_script(&fixture, body);
        let said = run(&fixture.env, "test packages/web --attach script.js", 7).await;
        assert!(said.contains(text), "{body}: {said}");
    }
}
