//! Where the secrets of a release go, and where they do not.

use serde_json::{Value, json};

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture};
use super::write;

const LOGIN: (&str, &str) = (
    "templates/login.yaml",
    "{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: {{ quote .Values.password }} }}",
);

#[tokio::test(flavor = "multi_thread")]
async fn redacted_output_has_no_escaped_password_and_cannot_be_applied() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[LOGIN]).await;
    let env = &fixture.env;
    let plan = fixture.upgrade("--set password=salted&peppered", 0).await;
    let printed = run(env, "get manifest web -o json", 0).await;
    assert!(!plan.contains("peppered") && !printed.contains("peppered"), "{plan} {printed}");

    let list: Value = serde_json::Deserializer::from_str(&printed).into_iter().next().unwrap().unwrap();
    for name in ["login", "web-config"] {
        let object = list["items"].as_array().unwrap().iter().find(|it| it["metadata"]["name"] == name).unwrap();
        let refusal = env.cluster.apply_object("kubectl", env.api.namespace(), object).await.unwrap_err().chain();
        assert!(refusal.contains("--show-secrets"), "{refusal}");
    }
    assert_eq!(fixture.values().await, json!({"password": "salted&peppered"}));

    let patches = json!({"patches": [{"target": {"kind": "Secret"}, "patch": "stringData: {password: (redacted)}"}]});
    write(&env.path("patch.yaml"), patches.to_string().as_bytes());
    assert!(fixture.upgrade("--attach patch.yaml", 2).await.contains("--show-secrets"));
}
