//! A registry token that expires.

use std::sync::Mutex;

use axum::http::StatusCode;
use axum::response::IntoResponse as _;
use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::scanner;
use crate::charts::standalone::run;
use crate::support::OperatorEnv;
use crate::support::chart_server::{ChartServer, archive, entry, index};

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_login_stops_no_repair_and_the_same_command_renews_it() {
    static TOKEN: Mutex<&str> = Mutex::new("first");
    let server = ChartServer::start(|_, login| {
        let valid = BASE64_STANDARD.encode(format!("ci:{}", TOKEN.lock().unwrap()));
        (!login.ends_with(&valid))
            .then(|| (StatusCode::UNAUTHORIZED, [("www-authenticate", "Basic realm=x")]).into_response())
    })
    .await;
    let entries = ["1.0.0", "2.0.0"].map(|version| {
        let archive = archive(version, "default");
        server.put(&format!("/{version}.tgz"), archive.clone());
        entry(version, &format!("{version}.tgz"), &archive)
    });
    server.put("/index.yaml", index(&entries));
    let env = OperatorEnv::new().await;
    env.configure(&serde_json::json!({}), &serde_json::json!([{"packages": ["*"], "asApproved": true}]));
    let _tasks = [env.serve(env.api.router()).await, scanner(&env).await];
    let deploy = async |name: &str, version: &str| {
        let source = format!("--repo http://{} --username ci --password {}", server.host, TOKEN.lock().unwrap());
        let namespace = env.api.namespace();
        run(
            &env,
            &format!(
                "upgrade --install {name} web {source} --version {version} --yes --operator-namespace {namespace}"
            ),
            0,
        )
        .await
    };
    let flags = ["--restoration-interval=1s", "--secure-listen=127.0.0.1:0"];
    let operator = env.operator(&flags).await;
    operator.leads().await;
    deploy("a", "1.0.0").await;
    operator.stop().await;

    *TOKEN.lock().unwrap() = "second";
    let operator = env.operator(&flags).await;
    env.wait_for_application("a", "naming the Secret", |it| {
        it["status"]
            .to_string()
            .contains(&format!("Secret '{}'", it["spec"]["packageRepositoryName"].as_str().unwrap()))
    })
    .await;
    for _ in 0..2 {
        env.cluster.delete_for_user(&env.config_map("a-config").await).await.unwrap();
        env.shows("a", "version", "1.0.0".into()).await;
    }

    for (token, name) in [("second", "a"), ("third", "b")] {
        *TOKEN.lock().unwrap() = token;
        assert!(deploy(name, "2.0.0").await.contains("store the login of ci"));
        assert_eq!(env.config_map(&format!("{name}-config")).await["data"]["version"], "2.0.0");
    }
    assert!(deploy("a", "2.0.0").await.contains("keep the login"));
    operator.stop().await;
}
