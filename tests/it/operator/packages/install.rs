//! `install`, `upgrade` and `uninstall` through the operator. See `docs/guides/install-a-chart.md`.

use axum::response::IntoResponse as _;

use super::*;
use crate::charts::standalone::run;
use crate::support::chart_server::{ChartServer, LOGIN, archive, entry, index};

#[tokio::test(flavor = "multi_thread")]
async fn one_command_writes_the_repository_the_approval_and_the_application() {
    let denied = || axum::http::StatusCode::UNAUTHORIZED.into_response();
    let server = ChartServer::start(move |_, login| (login != LOGIN).then(denied)).await;
    let entries = [("1.0.0", "hello"), ("2.0.0", "newer")].map(|(version, word)| {
        let (file, archive) = (format!("web-{version}.tgz"), archive(version, word));
        server.put(&format!("/{file}"), archive.clone());
        entry(version, &file, &archive)
    });
    server.put("/index.yaml", index(&entries));
    let env = OperatorEnv::new().await;
    let namespace = env.api.namespace();
    env.configure(&json!({}), &json!([{"packages": ["*"], "asApproved": true}]));
    let (_server, _scanner) = (env.serve(env.api.router()).await, scanner(&env).await);
    let operator = env.operator(&[]).await;
    operator.leads().await;
    let chart = format!(
        "a web --repo http://{} --username user --password secret --operator-namespace {namespace}",
        server.host
    );

    let printed = run(&env, &format!("install {chart} --version 1.0.0 --set role=true -o yaml"), 0).await;
    let kinds = Vec::from_iter(printed.lines().filter_map(|it| it.strip_prefix("kind: ")));
    assert_eq!(kinds, ["PackageRepository", "ApplicationApproval", "Application"], "{printed}");
    assert!(printed.contains("ClusterRole") && !printed.contains(": secret"), "{printed}");
    assert!(printed.contains("packages.deckhouse.io/await-package"), "{printed}");
    run(&env, &format!("install {chart} --version 1.0.0"), 2).await;
    assert_eq!(env.object(API, "Application", "a").await, Value::Null);

    run(&env, &format!("install {chart} --version 1.0.0 --yes"), 0).await;
    assert_eq!(env.config_map("a-config").await["data"], json!({"version": "1.0.0", "word": "hello"}));
    let upgraded = run(&env, &format!("upgrade {chart} --set role=true --yes"), 0).await;
    assert!(upgraded.contains("ClusterRoles") && upgraded.contains("deployed as revision 2"), "{upgraded}");
    assert_eq!(env.config_map("a-config").await["data"], json!({"version": "2.0.0", "word": "newer"}));
    let application = env.object(API, "Application", "a").await;
    let name = application["spec"]["packageRepositoryName"].as_str().unwrap();
    let repository = env.cluster.catalogue_object(Kind::Repository, name).await.unwrap().unwrap();
    assert_eq!(repository["spec"]["charts"], json!([{"name": "web", "versions": "1.0.0 || 2.0.0"}]));
    assert_eq!(repository["spec"]["registry"]["password"], Value::Null);
    let printed = run(&env, &format!("upgrade {chart} -o yaml"), 0).await;
    assert!(printed.contains("1.0.0 || 2.0.0"), "{printed}");

    // The operator keeps the content that it has pinned.
    let hotfix = archive("2.0.0", "hotfix");
    server.put("/hotfix.tgz", hotfix.clone());
    server.put("/index.yaml", index(&[entry("2.0.0", "hotfix.tgz", &hotfix)]));
    let refused = run(&env, &format!("upgrade {chart} --yes"), 1).await;
    assert!(refused.contains("TagMoved"), "{refused}");
    server.put("/index.yaml", index(&entries));

    // `kubectl delete -f` on the printed objects deletes the approval first.
    let approvals = env.request("GET", &format!("/apis/{API}/applicationapprovals"), &json!({})).await.unwrap();
    let ours = approvals["items"].as_array().unwrap().iter().filter(|it| it["spec"]["packageRepositoryName"] == name);
    for approval in ours.map(|it| it["metadata"]["name"].as_str().unwrap()) {
        env.request("DELETE", &format!("/apis/{API}/applicationapprovals/{approval}"), &json!({})).await.unwrap();
    }
    operator.stop().await;
    env.request("DELETE", &format!("/apis/{API}/namespaces/{namespace}/applications/a"), &json!({})).await.unwrap();
    let operator = env.operator(&[]).await;
    env.wait_for_application("a", "gone", Value::is_null).await;
    assert_eq!(env.config_map("a-config").await, Value::Null);

    run(&env, &format!("install {chart} --version 2.0.0 --yes"), 0).await;
    run(&env, &format!("uninstall a --yes --operator-namespace {namespace}"), 0).await;
    assert_eq!(
        (env.object(API, "Application", "a").await, env.config_map("a-config").await),
        (Value::Null, Value::Null)
    );
    env.request("DELETE", &format!("/apis/{API}/packagerepositories/{name}"), &json!({})).await.unwrap();
    wait_for_catalog_object(&env, Kind::Repository, name, Value::is_null).await;
    operator.stop().await;
}
