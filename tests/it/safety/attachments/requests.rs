//! `attachmentGrants`: HTTP requests, and reads in another namespace.

use super::*;

/// Attaches a hook that puts the result of an expression into the ConfigMap.
async fn refused_until_granted(env: &OperatorEnv, expression: &str, refused: &[(Value, &str)], granted: Value) {
    let grant = |entry: &Value| {
        let mut grant =
            json!({"packages": ["*"], "asRequested": true, "attachments": "Allowed", "attachmentGrants": [entry]});
        grant["extraInterfaces"] = json!(["cluster", "http"]);
        grant["httpNetworks"] = json!(["127.0.0.1/32"]);
        configure(env, json!({"grants": [grant]}));
    };
    let body = format!(
        "import {{ get }} from 'barbless/cluster'; import {{ send }} from 'barbless/http';
         hook('h', {{ beforeHelm: 0 }}, (ctx) => ctx.values.set('/word', {expression}));"
    );
    env.publish(&plain("shop", "1.0.0", ""));
    create(env, json!({"hooks": [inline("a", &body)]})).await;
    for (entry, shown) in refused {
        grant(entry);
        let operator = env.operator(&[]).await;
        eventually(shown, async || {
            let message = operator.shared.fleet.get(&env.id("web")).ok_or("no loop")?.state().status().summary.message;
            if message.contains(shown) { Ok(()) } else { Err(message) }
        })
        .await;
        operator.stop().await;
    }
    let _operator = env.operator(&[]).await;
    assert_eq!(data(env).await, Value::Null);
    grant(&granted);
    env.shows("web", "word", json!("fetched")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn http_needs_a_grant_for_this_attachment() {
    let env = OperatorEnv::new().await;
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = format!("localhost:{}", listener.local_addr().unwrap().port());
    tokio::spawn(async { axum::serve(listener, axum::Router::new().fallback(async || "fetched")).await });
    let refused = [
        (json!({"name": "other", "httpHosts": [host]}), "cannot send HTTP requests"),
        (json!({"name": "a", "digest": "0".repeat(64), "httpHosts": [host]}), "cannot send HTTP requests"),
        (json!({"name": "a", "httpHosts": [host]}), "is not a public address"),
    ];
    let granted = json!({"name": "a", "httpHosts": [host], "httpNetworks": ["127.0.0.1/32"]});
    refused_until_granted(&env, &format!("send('http://{host}/').text()"), &refused, granted).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_in_another_namespace_needs_a_grant_for_this_object() {
    let env = OperatorEnv::new().await;
    let namespace = format!("{}-shared", env.api.namespace());
    env.cluster.ensure_namespace(&namespace).await.unwrap();
    let object =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "ca"}, "data": {"text": "fetched"}});
    env.cluster.apply_object("test", &namespace, &object).await.unwrap();
    let reads =
        |name: &str| json!({"name": "a", "reads": [{"kind": "ConfigMap", "namespace": namespace, "name": name}]});
    let expression =
        format!("get({{ apiVersion: 'v1', kind: 'ConfigMap', namespace: '{namespace}', name: 'ca' }}).data.text");
    refused_until_granted(&env, &expression, &[(reads("other"), "this attachment cannot read")], reads("ca")).await;
}
