//! The server of the web UI. The page is tested in `tests/web`.

use barbless_devcluster::{Fault, Scope};
use reqwest::{Method, RequestBuilder};

use super::*;
use crate::support::async_barbless_command;

/// A running `barbless ui` or `barbless dev`.
pub(crate) struct WebUi {
    origin: String,
    token: String,
    _process: tokio::process::Child,
}

impl WebUi {
    pub(crate) async fn start(cli: &TestCli) -> Self {
        Self::of(cli.program().arg("ui")).await
    }

    /// Starts a command that prints the URL.
    pub(crate) async fn of(command: &mut tokio::process::Command) -> Self {
        barbless_engine::tls::install_provider();
        let log = tempfile::NamedTempFile::new().unwrap();
        let file = log.reopen().unwrap();
        let process = command.stdout(file.try_clone().unwrap()).stderr(file).kill_on_drop(true).spawn().unwrap();
        let (origin, token) = eventually("the URL", async || {
            let text = std::fs::read_to_string(&log).unwrap();
            let url = text.split_whitespace().find_map(|it| it.split_once("/#token=")).filter(|it| it.1.len() == 48);
            url.map(|(origin, token)| (origin.to_owned(), token.to_owned())).ok_or(text.clone())
        })
        .await;
        Self { origin, token, _process: process }
    }

    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        reqwest::Client::builder().no_proxy().build().unwrap().request(method, format!("{}{path}", self.origin))
    }

    /// Waits for a response that has this text.
    pub(crate) async fn get(&self, path: &str, part: &str) -> Value {
        eventually(&format!("{path} to show {part}"), async || {
            match send(self.request(Method::GET, path).bearer_auth(&self.token)).await {
                (200, document) if document.to_string().contains(part) => Ok(document),
                other => Err(format!("{other:?}")),
            }
        })
        .await
    }

    pub(crate) async fn act(&self, action: &Value) -> (u16, Value) {
        send(self.request(Method::POST, "/api/ui/actions").bearer_auth(&self.token).body(action.to_string())).await
    }
}

async fn send(request: RequestBuilder) -> (u16, Value) {
    let response = request.send().await.unwrap();
    (response.status().as_u16(), serde_json::from_str(&response.text().await.unwrap()).unwrap_or_default())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_page_with_the_token_of_this_start_is_served() {
    let cli = TestCli::new().await;
    let (ui, other) = (WebUi::start(&cli).await, WebUi::start(&cli).await);
    let session = || ui.request(Method::GET, "/api/ui/session");
    let trusted = || session().bearer_auth(&ui.token);
    let secrets = |path: &str| ui.request(Method::GET, path).bearer_auth(&ui.token);
    for (request, status, reason) in [
        (trusted().header("origin", &ui.origin), 200, None),
        (trusted().header("host", "localhost:1").header("origin", "http://localhost:1"), 200, None),
        (session(), 401, Some("BadToken")),
        (session().bearer_auth(&other.token), 401, Some("BadToken")),
        (ui.request(Method::POST, "/api/ui/actions"), 401, Some("BadToken")),
        (trusted().header("origin", &other.origin), 403, Some("ForeignOrigin")),
        (trusted().header("origin", "null"), 403, Some("ForeignOrigin")),
        (trusted().header("host", "127.0.0.1.example.org"), 403, Some("ForeignOrigin")),
        (ui.request(Method::GET, "/").header("host", "example.org"), 403, Some("ForeignOrigin")),
        (secrets("/api/v1/dump?showSecrets=true"), 403, Some("Forbidden")),
        (secrets("/api/v1/recording?run=1"), 403, Some("Forbidden")),
    ] {
        let (actual, document) = send(request).await;
        assert_eq!((actual, document["reason"].as_str()), (status, reason), "{document}");
    }
    let page = ui.request(Method::GET, "/").send().await.unwrap();
    assert!(page.headers()["content-security-policy"].to_str().unwrap().starts_with("default-src 'none'"));
    assert!(page.text().await.unwrap().contains("app.js"));
    let (exit, text) = cli.run("ui --listen 0.0.0.0:0").await;
    assert!(exit == 2 && text.contains("not a loopback address"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_run_shows_its_limits_and_values_and_the_dump_who_set_them() {
    let cli = TestCli::new().await;
    let (env, namespace) = (&cli.env, cli.env.api.namespace());
    let schema = "{type: object, properties: {word: {type: string}}}";
    let manifest = "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [watch]}]";
    let mut source =
        plain("shop", "1.0.0", manifest).with("values.yaml", "internal: {}").with("openapi/settings.yaml", schema);
    source.insert("hooks/typical.wasm", component("tests/guests/typical.wasm")).unwrap();
    env.publish(&source);
    let peer = json!({"metadata": {"name": "friend", "labels": {"peer": "true"}}, "data": {"a": "b"}});
    env.send("POST", "api/v1", "configmaps", &peer).await.unwrap();
    let data = format!("--data-dir={}", env.path("data").display());
    let _operator = env.operator_on(env.api.router(), &[SECURE, &data]).await;
    env.install("web", "shop", json!({"word": "first"})).await;
    env.ready("web").await;
    env.change("web", json!({"settings": {"word": "second"}})).await;
    let (ui, root) = (WebUi::start(&cli).await, format!("/api/v1/namespaces/{namespace}/applications/web"));

    let dump = ui.get(&format!("{root}/dump"), r#""word":"second"}"#).await["items"][0].take();
    assert!(dump["steps"].as_array().unwrap().iter().any(|it| it["what"] == "render templates"), "{}", dump["steps"]);
    let origins = dump["valueOrigins"].as_array().unwrap();
    let hook = origins.iter().find(|it| it["pointer"] == "/internal/word").unwrap()["hook"].as_str().unwrap();
    let last_run = async |hook: &str, part: &str| {
        eventually("the run", async || {
            let id = ui.get(&format!("{root}/runs?hook={hook}&tail=1"), "run").await["items"][0]["run"].take();
            let run = ui.get(&format!("{root}/runs?run={id}"), "run").await;
            if run.to_string().contains(part) { Ok(run) } else { Err(run.to_string()) }
        })
        .await
    };
    let run = last_run(hook, r#""after":"second""#).await;
    let change = json!({"pointer": "/internal/word", "before": "first", "after": "second"});
    assert!(run["valuesDiff"].as_array().unwrap().contains(&change), "{run}");
    assert_eq!(run["limits"]["memoryBytes"], barbless_package::limits::GuestLimits::default().memory_bytes);
    let run = last_run("peers", "snapshotObjects").await;
    assert_eq!(run["snapshotObjects"]["peers"][0]["name"], "friend");
    assert!(!run["snapshotObjects"].to_string().contains("redacted"), "{run}");

    let application = format!("{namespace}/web");
    let (status, refusal) = ui.act(&json!({"action": "approve", "application": application})).await;
    assert_eq!((status, &refusal["reason"]), (400, &json!("BadQuery")), "an approval names its request");
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_reach_dev_through_its_kubeconfig() {
    let folder = tempfile::tempdir().unwrap();
    let (package, kubeconfig) = (folder.path().join("shop"), folder.path().join("kubeconfig"));
    for (path, bytes) in plain("shop", "1.0.0", "").with("templates/config.yaml", "").iter() {
        std::fs::create_dir_all(package.join(path).parent().unwrap()).unwrap();
        std::fs::write(package.join(path), bytes).unwrap();
    }
    let program = || {
        let mut program = async_barbless_command();
        program.env("KUBECONFIG", &kubeconfig).env("TMPDIR", folder.path());
        program
    };
    let ui = WebUi::of(program().arg("dev").arg(&package).arg("--kubeconfig").arg(&kubeconfig)).await;
    ui.get("/api/v1/applications", r#""ready":true"#).await;
    for (line, part) in [
        ("debug dump shop --show-secrets", "render templates"),
        ("history shop --revision 1", "deployed"),
        ("status shop", "barbless dev"),
        ("why shop -o json", r#""notes": []"#),
    ] {
        let (exit, text) = outcome(&mut program(), line).await;
        assert!(exit == 0 && text.contains(part), "{line}: {text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_read_never_shows_an_object_with_less_redacted() {
    let cli = TestCli::new().await;
    let (env, namespace) = (&cli.env, cli.env.api.namespace());
    env.install("web", "shop", json!({})).await;
    let secret = json!({"metadata": {"name": "db"}, "stringData": {"key": "made-up-password"}});
    env.send("POST", "api/v1", "secrets", &secret).await.unwrap();
    let config = json!({"metadata": {"name": "config"}, "data": {"url": "db://app:made-up-password@db"}});
    env.send("POST", "api/v1", "configmaps", &config).await.unwrap();
    let ui = WebUi::start(&cli).await;
    let path = format!(
        "/api/ui/object?application={namespace}/web&version=v1&kind=ConfigMap&namespace={namespace}&name=config"
    );
    ui.get(&path, "db://app:(redacted)@db").await;

    // The Application, the records, the Secrets and the object. The client does not retry this status.
    for passed in 0..4 {
        env.api.inject(Fault { passed, ..Fault::refuse(Scope::All, 400, 1) });
        let (status, document) = send(ui.request(Method::GET, &path).bearer_auth(&ui.token)).await;
        assert!(status != 200 && !document.to_string().contains("made-up"), "request {passed}: {document}");
    }
}
