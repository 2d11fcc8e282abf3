//! Charts from repositories and registries on the command line, and the habits of hosted registries.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Redirect};
use barbless_catalog::image::{Image, Part, Store as _, digest};
use barbless_catalog::registry::Registry;
use barbless_catalog::{pull, signature};
use barbless_package::catalogue::repository::Access;
use barbless_package::catalogue::selection::Wanted;
use barbless_package::package::PackageSource;
use serde_json::json;

use super::{chart, write};
use crate::support::chart_server::{ChartServer, LOGIN, archive, entry, index};
use crate::support::{async_barbless_command, text};

/// A working folder that is also the configuration folder of Helm and Docker.
struct Home(tempfile::TempDir);

impl Home {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn write(&self, path: &str, content: &str) {
        write(&self.0.path().join(path), content.as_bytes());
    }

    /// Asserts the exit code, and a text in the output or the errors.
    async fn expect(&self, line: &str, code: i32, expected: &str) {
        let (home, mut command) = (self.0.path(), async_barbless_command());
        command.args(line.split(' ')).current_dir(home).env_clear().env("HOME", home).env("DOCKER_CONFIG", home);
        command.env("HELM_CONFIG_HOME", home).env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR"));
        let output = command.output().await.unwrap();
        let said = text(&output.stdout) + &text(&output.stderr);
        assert!(output.status.code() == Some(code) && said.contains(expected), "{line}: {}\n{said}", output.status);
        assert!(!said.contains("secret"), "{line}: {said}");
    }
}

fn client(server: &ChartServer) -> Registry {
    Registry::new(Access { plain_http: true, ..Access::to(&format!("{}/charts", server.host)).unwrap() }).unwrap()
}

#[tokio::test]
async fn commands_take_a_chart_of_a_repository_and_its_password_stays_there() {
    let storage = ChartServer::start(|_, _| None).await;
    let elsewhere = format!("http://{}", storage.host);
    let target = format!("{elsewhere}/web.tgz");
    // As GitHub does for a private repository, it sends no challenge.
    let server = ChartServer::start(move |line, login| match line {
        _ if login != LOGIN => Some(StatusCode::NOT_FOUND.into_response()),
        "GET /Stable/moved.tgz" => Some(Redirect::temporary(&target).into_response()),
        _ => None,
    })
    .await;
    let [first, second, third, fourth] = ["1.0.0", "1.1.0", "1.2.0", "2.0.0-rc.1"].map(|it| archive(it, "hello"));
    server.put("/Stable/files/web.tgz", first.clone());
    storage.put("/web.tgz", second.clone());
    storage.put("/rc.tgz", fourth.clone());
    storage.put("/third.tgz", third.clone());
    let entries = [
        entry("0.9.0", "files/web.tgz", b"other"),
        entry("1.0.0", "files/web.tgz", &first),
        entry("1.1.0", "/Stable/moved.tgz", &second),
        entry("1.2.0", &format!("{elsewhere}/third.tgz"), &third),
        entry("2.0.0-rc.1", &format!("{elsewhere}/rc.tgz"), &fourth),
    ];
    server.put("/Stable/index.yaml", index(&entries));
    let (home, url) = (Home::new(), format!("http://{}/Stable", server.host));
    let web = format!("web --repo {url} --username user --password secret");
    home.write("a.yaml", "word: a\nrole: true");
    home.write("b.yaml", "word: b");
    for (line, code, expected) in [
        (format!("render {web}"), 0, "version: '1.2.0'"),
        (format!("render {web} --devel"), 0, "version: '2.0.0-rc.1'"),
        (format!("render {web} --version ~1.1"), 0, "version: '1.1.0'"),
        (format!("render {web} --version v1.0.0 --set word=set"), 0, "version: '1.0.0', word: 'set'"),
        (format!("render {web} --version 0.9.0"), 1, "error[DigestMismatch]"),
        (format!("render {web} --version 3"), 5, "the newest is 2.0.0-rc.1"),
        (format!("render {web} --version new"), 2, "--version: "),
        (format!("render x{web}"), 5, "has no chart 'xweb'"),
        (format!("render web --repo {url}"), 1, "error[BadChartIndex]"),
        (format!("render web --repo http://user:secret@{}/Stable", server.host), 0, "version: '1.2.0'"),
        (format!("render http://user:secret@{}/Stable/absent.tgz", server.host), 5, "/Stable/absent.tgz"),
        (format!("render {elsewhere}/rc.tgz"), 0, "version: '2.0.0-rc.1'"),
        (format!("plan {web} --settings a.yaml -f b.yaml --set role=null"), 3, "word: b"),
        (format!("permissions {web} -f a.yaml -f b.yaml"), 0, "kinds: [ClusterRole]"),
        (format!("permissions {web} --write"), 2, "--write needs a local folder"),
        (format!("dev {web} --once --version 1.0.0 --set role=true -o json"), 0, r#""objects":2"#),
        ("plan -V".to_owned(), 0, env!("CARGO_PKG_VERSION")),
    ] {
        home.expect(&line, code, expected).await;
    }
    let added = json!({"repositories": [{"name": "team", "url": url, "username": "user", "password": "secret"}]});
    home.write("repositories.yaml", &added.to_string());
    home.expect("render team/web --version 1.1.0", 0, "version: '1.1.0'").await;
    home.expect(&format!("render web --repo {url}/"), 0, "version: '1.2.0'").await;
    let requests = storage.requests();
    assert!(requests.len() > 3 && requests.iter().all(|it| it.ends_with(".tgz")), "{requests:?}");
}

#[tokio::test]
async fn a_query_goes_to_the_index_its_archives_and_a_values_file_and_is_never_printed() {
    let server =
        ChartServer::start(|line, _| (!line.ends_with("?sig=secret")).then(|| StatusCode::FORBIDDEN.into_response()))
            .await;
    let chart = archive("1.0.0", "hello");
    server.put("/index.yaml", index(&[entry("1.0.0", "web.tgz", &chart)]));
    server.put("/web.tgz", chart);
    server.put("/values.yaml", "word: downloaded");
    let home = Home::new();
    let url = format!("http://{}", server.host);
    let web = format!("template shop web --repo {url}/?sig=secret");
    home.expect(&format!("{web} -f {url}/values.yaml?sig=secret"), 0, "word: 'downloaded'").await;
    home.expect(&format!("{web} -f {url}/absent.yaml?sig=secret"), 5, "/absent.yaml").await;
    home.expect(&format!("template shop {url}/web.tgz?sig=secret"), 0, "shop-config").await;
}

#[tokio::test]
async fn commands_take_a_chart_of_a_registry_with_the_login_of_helm() {
    let challenge = || (StatusCode::UNAUTHORIZED, [("www-authenticate", "Basic realm=test")]).into_response();
    let server =
        ChartServer::start(move |line, login| (line.contains("/charts/") && login != LOGIN).then(challenge)).await;
    let pin = server.push_chart("charts/web", "1.0.0", &archive("1.0.0", "hello"));
    server.push_chart("charts/web", "v1.1.0_b", &archive("v1.1.0+b", "hello"));
    server.put("/v2/charts/web/tags/list", r#"{"tags": ["1.0.0", "2.0.0-rc.1", "latest", "v1.1.0_b"]}"#);
    let (home, host) = (Home::new(), &server.host);
    let web = format!("render --plain-http oci://{host}/charts/web");
    home.expect(&web, 1, "error[RegistryUnauthorized]").await;
    let login = json!({"auths": {host: {"username": "user", "password": "secret"}}}).to_string();
    home.write("registry/config.json", &login);
    for (suffix, code, expected) in [
        ("", 0, "version: 'v1.1.0+b'"),
        (":v1.0.0", 0, "version: '1.0.0'"),
        (" --version 1.1.0", 0, "version: 'v1.1.0+b'"),
        (" --version <1.1", 0, "version: '1.0.0'"),
        (&format!("@{pin}"), 0, "version: '1.0.0'"),
        (&format!("@{pin} --version 1.1.0"), 2, "the digest is that of version 1.0.0"),
        (":3.0.0", 5, "error[VersionNotFound]"),
        (":1.0.0 --version 1.1.0", 2, "differs from --version"),
    ] {
        home.expect(&format!("{web}{suffix}"), code, expected).await;
    }
    home.write("config.json", &login);
    home.expect(&format!("package pull {host}/charts/web:1.0.0 --plain-http -o layout"), 0, &pin).await;

    // An index can point to a registry, which is read without credentials.
    let linked = archive("1.5.0", "hello");
    server.push_chart("public/web", "1.5.0", &linked);
    server.put("/index.yaml", index(&[entry("1.5.0", &format!("oci://{host}/public/web:1.5.0"), &linked)]));
    home.expect(&format!("render web --repo http://{host}"), 0, "version: '1.5.0'").await;
}

/// Serves an image as `barbless package push` has stored it.
fn put_bundle(server: &ChartServer, home: &Home, repository: &str, tag: &str) {
    let read = |path: &str| std::fs::read(home.0.path().join("layout").join(path)).unwrap();
    for blob in home.0.path().join("layout/blobs/sha256").read_dir().unwrap() {
        let bytes = std::fs::read(blob.unwrap().path()).unwrap();
        server.put(&format!("/v2/{repository}/blobs/{}", digest(&bytes)), bytes);
    }
    let listed: serde_json::Value = serde_json::from_slice(&read("index.json")).unwrap();
    let manifest = listed["manifests"][0]["digest"].as_str().unwrap().replace(':', "/");
    server.put(&format!("/v2/{repository}/manifests/{tag}"), read(&format!("blobs/{manifest}")));
}

#[tokio::test]
async fn only_a_command_for_authors_runs_the_build_of_a_package_and_never_of_a_download() {
    let (server, home) = (ChartServer::start(|_, _| None).await, Home::new());
    let build = json!({"command": ["/bin/sh", "-c", format!(": > {}/ran", home.0.path().display())]}).to_string();
    let files = PackageSource::new()
        .with("Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}")
        .with("hooks/custom/barbless-build.yaml", &build);
    let id = barbless_package::catalogue::VersionId::new(None, "web", "1.0.0").unwrap();
    let layout = barbless_catalog::layout::Layout(home.0.path().join("layout"));
    layout.add(&id, &Image::of(&files).unwrap(), &[]).unwrap();
    put_bundle(&server, &home, "packages/web", "v1.0.0");
    home.expect(&format!("permissions oci://{}/packages/web:1.0.0 --plain-http", server.host), 0, "permissions:").await;
    assert!(!home.0.path().join("ran").exists());

    chart(home.0.path(), "local", &[("hooks/custom/barbless-build.yaml", &build)]);
    std::fs::write(home.0.path().join("none.yaml"), "patches: []").unwrap();
    for command in [
        "permissions local",
        "lint local",
        "plan local --no-cluster",
        "render local --attach none.yaml",
        &format!("package push local {}/packages --plain-http", server.host),
    ] {
        home.expect(command, 1, "run `barbless build local`").await;
        assert!(!home.0.path().join("ran").exists(), "{command}");
    }
    home.expect("build local", 1, "did not write").await;
    assert!(home.0.path().join("ran").exists());
}

#[tokio::test]
async fn a_push_skips_what_the_registry_has_and_refuses_docker_hub() {
    let accept = |line: &str, _: &str| match line.split_once(' ').unwrap() {
        ("PUT", path) if path.ends_with("/v1.0.0") && !path.contains("/version/") => {
            Some(StatusCode::PRECONDITION_FAILED)
        }
        ("PUT", _) => Some(StatusCode::CREATED),
        ("HEAD", path) if path.contains("/blobs/") => Some(StatusCode::OK),
        _ => None,
    };
    let server = ChartServer::start(move |line, login| accept(line, login).map(|it| it.into_response())).await;
    let home = Home::new();
    chart(home.0.path(), "web", &[]);
    home.expect("package build web -o layout", 0, "web:v1.0.0").await;
    let push = format!("package push layout {}/packages --plain-http --channel stable", server.host);
    home.expect(&push, 1, "412").await;
    put_bundle(&server, &home, "packages/web", "v1.0.0");
    home.expect(&push, 0, "web:v1.0.0").await;
    assert!(server.requests().contains(&"PUT /v2/packages/web/version/manifests/stable".to_owned()));

    let refused = Registry::for_push(Access::to("docker.io/team").unwrap()).err().unwrap();
    assert!(refused.message.contains("Docker Hub has no nested repositories"), "{refused:?}");
}

#[tokio::test]
async fn a_token_that_is_refused_without_a_challenge_is_replaced() {
    for status in [StatusCode::BAD_REQUEST, StatusCode::FORBIDDEN] {
        let valid = Arc::new(AtomicUsize::new(0));
        let (issued, accepted) = (Arc::clone(&valid), Arc::clone(&valid));
        let token = move || json!({"token": issued.load(Ordering::SeqCst).to_string()}).to_string().into_response();
        let tokens = ChartServer::start(move |_, _| Some(token())).await;
        let challenge = [("www-authenticate", format!(r#"Bearer realm="http://{}/token""#, tokens.host))];
        let server = ChartServer::start(move |_, login| match login {
            "" => Some((StatusCode::UNAUTHORIZED, challenge.clone()).into_response()),
            _ if login == format!("Bearer {}", accepted.load(Ordering::SeqCst)) => Some("{}".into_response()),
            _ => Some(status.into_response()),
        })
        .await;
        let registry = client(&server);
        for generation in [0, 0, 1, 1] {
            valid.store(generation, Ordering::SeqCst);
            assert_eq!(registry.read("web", Part::Tag("a")).await.unwrap(), b"{}");
        }
        assert_eq!(tokens.requests().len(), 2);
    }
}

#[tokio::test]
async fn a_token_is_not_sent_after_it_has_expired() {
    let tokens = ChartServer::start(|_, _| Some(r#"{"token": "t", "expires_in": 3600}"#.into_response())).await;
    let challenge = [("www-authenticate", format!(r#"Bearer realm="http://{}/token""#, tokens.host))];
    let server = ChartServer::start(move |_, login| match login {
        "" => Some((StatusCode::UNAUTHORIZED, challenge.clone()).into_response()),
        _ => Some("{}".into_response()),
    })
    .await;
    let registry = client(&server);
    for (minutes, new_tokens) in [(0, 1), (30, 0), (30, 1)] {
        tokio::time::pause();
        tokio::time::advance(std::time::Duration::from_secs(minutes * 60)).await;
        tokio::time::resume();
        registry.read("web", Part::Tag("a")).await.unwrap();
        assert_eq!(tokens.requests().len(), new_tokens, "{minutes}");
    }
}

#[tokio::test]
async fn a_full_page_of_tags_is_continued_and_a_refused_referrers_api_is_absent() {
    let page = json!({"tags": Vec::from_iter((0..1000).map(|patch| format!("1.0.{patch}")))}).to_string();
    for (honours_last, status, newest) in [(true, 406, "2.0.0"), (false, 400, "1.0.999")] {
        let server = ChartServer::start(move |line, _| match line {
            _ if line.contains("/referrers/") => Some(StatusCode::from_u16(status).unwrap().into_response()),
            _ if honours_last && line.ends_with("last=1.0.999") => Some(r#"{"tags": ["2.0.0"]}"#.into_response()),
            _ => None,
        })
        .await;
        server.put("/v2/charts/web/tags/list", page.as_str());
        let (registry, pin) = (client(&server), server.push_chart("charts/web", newest, &archive(newest, "hello")));
        assert_eq!(pull::newest(&registry, "web", &Wanted::new(None, false).unwrap()).await.unwrap().1, pin);
        assert_eq!(signature::find(&registry, "web", &pin).await.problem, None);
    }
}

#[tokio::test]
async fn an_index_that_breaks_off_is_not_taken_for_a_shorter_one() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let access = Access::to_url(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        assert_ne!(stream.read(&mut [0; 4096]).await.unwrap(), 0);
        let response =
            format!("HTTP/1.1 200 OK\r\ncontent-length: 100000\r\n\r\n{}", index(&[entry("1.0.0", "a", b"")]));
        stream.write_all(response.as_bytes()).await.unwrap();
    });
    let failure = Registry::new(access).unwrap().chart_index(["web".to_owned()].into()).await.unwrap_err();
    assert_eq!(failure.reason, "RegistryUnavailable");
}

#[tokio::test]
async fn template_draws_new_passwords_as_helm_does() {
    let home = Home::new();
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {a: '{{ randAlphaNum 24 }}'}}";
    let folder = chart(home.0.path(), "web", &[("templates/db.yaml", secret)]);
    let render = || crate::support::barbless(&["template", folder.to_str().unwrap()]).stdout;
    assert_ne!(render(), render());
}
