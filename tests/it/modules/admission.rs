//! ModuleConfigs at the admission webhook.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn module_configs_are_checked_at_admission() {
    let platform = TestPlatform::new().await;
    platform.put("modules/db", &module("db", ""));
    let operator = platform.operator(&[]).await;
    platform.ready("db").await;
    let webhook =
        barbless_engine::setup::client_by(barbless_operator::admission::router(operator.shared.clone()), "default");
    let review = async |name: &str, old: Option<Value>, spec: Value| {
        let object = |spec: Value| json!({"metadata": {"name": name}, "spec": spec});
        let operation = if old.is_some() { "UPDATE" } else { "CREATE" };
        let review = json!({"request": {"uid": "1", "operation": operation, "object": object(spec), "oldObject": old.map(object)}});
        let request = axum::http::Request::post("/validate/v1alpha1/moduleconfigs?timeout=30s")
            .header("content-type", "application/json");
        let answer: Value = webhook.request(request.body(review.to_string().into_bytes()).unwrap()).await.unwrap();
        (answer["response"]["allowed"] == true, answer["response"].to_string())
    };
    let spec = |most: Value, enabled: bool| json!({"version": 1, "settings": {"most": most}, "enabled": enabled});
    for (name, old, new, allowed, text) in [
        ("db", None, spec(json!(1), true), true, ""),
        ("db", None, spec(json!("many"), true), false, "most"),
        ("db", Some(spec(json!("many"), true)), spec(json!("many"), false), true, "most"),
        ("later", None, spec(json!(1), true), true, "warnings"),
    ] {
        let (is_allowed, answer) = review(name, old, new).await;
        assert!(is_allowed == allowed && answer.contains(text), "{name}: {answer}");
    }
    operator.stop().await;
}
