use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::*;

const CA: &str = include_str!("tls/data/p521-ca.crt");
/// A loopback address, so that the proxy variables of a developer do not apply. Nothing connects to it.
const SERVER: &str = "https://localhost:6443";

/// Merges these files, which are named `0`, `1` and so on.
fn load(files: &[&str], overrides: &ConfigOverrides) -> Result<LoadedConfig, Report> {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("ca.crt"), CA).unwrap();
    std::fs::write(folder.path().join("token"), "from-file\n").unwrap();
    let paths = Vec::from_iter((0..files.len()).map(|index| folder.path().join(index.to_string())));
    for (path, text) in paths.iter().zip(files) {
        std::fs::write(path, text).unwrap();
    }
    let kubeconfig = Kubeconfig::read(&paths)?;
    Selection::of_kubeconfig(&kubeconfig, overrides)?
        .ok_or_else(|| kubeconfig.no_context(&paths))?
        .into_config(overrides)
}

/// The cluster has `SERVER` unless it names a server.
fn kubeconfig(cluster: &Value, user: &Value) -> String {
    let mut cluster = cluster.clone();
    cluster.as_object_mut().unwrap().entry("server").or_insert(json!(SERVER));
    let config = json!({
        "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u", "namespace": "shop"}}],
        "clusters": [{"name": "c", "cluster": cluster}], "users": [{"name": "u", "user": user}],
    });
    config.to_string()
}

fn configure(cluster: &Value, user: &Value, overrides: &ConfigOverrides) -> kube::Config {
    load(&[&kubeconfig(cluster, user)], overrides).unwrap().config
}

fn variable(value: &str) -> Option<Override> {
    Some(Override::new(value, "VARIABLE"))
}

#[test]
fn the_first_file_that_has_a_value_wins() {
    let second = kubeconfig(&json!({}), &json!({}));
    for (first, description, namespace) in [
        ("", r#""c" at https://localhost:6443/"#, "shop"),
        ("current-context: ''\nclusters: null\nkind: ''", r#""c" at https://localhost:6443/"#, "shop"),
        ("contexts: [{name: c, context: {cluster: c, namespace: ''}}]", r#""c" at https://localhost:6443/"#, "default"),
        ("clusters: [{name: c, cluster: {server: 'localhost:8001'}}]", r#""c" at http://localhost:8001/"#, "shop"),
        (
            "current-context: d\ncontexts: [{name: d, context: {cluster: c, user: absent, namespace: 2024}}]",
            r#""d" at https://localhost:6443/"#,
            "2024",
        ),
        (
            "contexts: [{name: x, context: {}}, {name: z}]\nusers: [{name: x, user: {exec: {interactiveMode: Maybe}}}]",
            r#""c" at https://localhost:6443/"#,
            "shop",
        ),
    ] {
        let loaded = load(&[first, &second], &ConfigOverrides::default()).unwrap();
        assert_eq!(loaded.description, description, "{first}");
        assert_eq!(loaded.config.default_namespace, namespace, "{first}");
    }
}

#[test]
fn empty_fields_are_absent_and_base64_may_be_wrapped() {
    let data = STANDARD.encode(CA);
    let wrapped = format!("{}\r\n{}\n", &data[..64], &data[64..]);
    for cluster in [
        json!({"certificate-authority-data": wrapped, "tls-server-name": "", "proxy-url": ""}),
        json!({"certificate-authority-data": "", "certificate-authority": "ca.crt", "extensions": [{"name": "x"}]}),
    ] {
        let exec =
            json!({"command": "login", "args": [""], "env": null, "interactiveMode": "", "provideClusterInfo": null});
        let user = json!({"client-certificate-data": "", "client-key": "", "token": "", "as": "", "exec": exec});
        let config = configure(&cluster, &user, &ConfigOverrides::default());
        assert_eq!(config.root_cert.map(|it| it.len()), Some(1));
        assert_eq!(config.tls_server_name, None);
        assert_eq!(
            json!(config.auth_info),
            json!({"exec": {"command": "login", "args": [""], "provideClusterInfo": false}})
        );
    }
}

#[test]
fn an_error_names_the_entry_and_quotes_no_value() {
    for (cluster, user, entry, message) in [
        (json!({"server": ""}), json!({}), "cluster", "has no server"),
        (json!({"server": "localhost:6443"}), json!({"token": "canary"}), "cluster", "has no scheme"),
        (json!({"server": "ftp://u:canary@localhost"}), json!({}), "cluster", "not an http or https URL"),
        (json!({"server": "/api"}), json!({}), "cluster", "not an http or https URL"),
        (json!({"tls-server-name": "a b"}), json!({}), "cluster", "not a host name"),
        (json!({"certificate-authority-data": "canary!"}), json!({}), "cluster", "is not base64"),
        (json!({"certificate-authority": "token"}), json!({}), "cluster", "no certificate in PEM format"),
        (
            json!({"insecure-skip-tls-verify": "canary"}),
            json!({}),
            "cluster",
            "insecure-skip-tls-verify has an invalid",
        ),
        (json!({}), json!({"token": "canary\n"}), "user", "contains a line break"),
        (
            json!({}),
            json!({"auth-provider": {"name": "oidc", "config": {"id-token": "canary\n"}}}),
            "user",
            "line break",
        ),
        (json!({}), json!({"exec": {"command": "login", "args": "canary"}}), "user", "exec.args has an invalid value"),
        (json!({}), json!({"as-groups": ["admins"]}), "user", "without a user"),
    ] {
        let report = load(&[&kubeconfig(&cluster, &user)], &ConfigOverrides::default()).err().unwrap();
        assert!(report.message.contains(message), "{report:?}");
        assert!(report.place.as_ref().unwrap().contains(&format!("/0, {entry} ")), "{report:?}");
        assert!(!format!("{report:?}").contains("canary"), "{report:?}");
    }
    let report = load(&["users: [{token: canary"], &ConfigOverrides::default()).err().unwrap();
    assert!(report.message.contains("malformed") && !format!("{report:?}").contains("canary"), "{report:?}");
}

#[test]
fn a_wrong_context_lists_those_that_exist() {
    let file = "contexts: [{name: staging}, {name: production}]";
    for (context, message) in [
        (variable("stage"), r#"the kubeconfig has no context "stage""#),
        (None, "the kubeconfig has no current context"),
    ] {
        let report = load(&[file], &ConfigOverrides { context, ..ConfigOverrides::default() }).err().unwrap();
        assert_eq!(report.message, message);
        assert_eq!(report.hint.as_deref(), Some("pass --context with one of: production, staging"));
    }
}

#[test]
fn credentials_have_the_precedence_of_kubectl() {
    let exec = json!({"command": "login"});
    for (user, token, expected) in [
        (json!({"token": "inline", "tokenFile": "token"}), None, json!({"token": "from-file"})),
        (json!({"token": "inline", "exec": exec}), None, json!({"token": "inline"})),
        (json!({"client-certificate-data": "QQ==", "exec": exec}), None, json!({"client-certificate-data": "QQ=="})),
        (json!({"tokenFile": "token", "username": "u", "exec": exec}), variable("t"), json!({"token": "t"})),
        (
            json!({"client-certificate-data": "QQ=="}),
            variable("t"),
            json!({"client-certificate-data": "QQ==", "token": "t"}),
        ),
    ] {
        let config = configure(&json!({}), &user, &ConfigOverrides { token, ..ConfigOverrides::default() });
        assert_eq!(json!(config.auth_info), expected, "{user}");
    }
}

#[test]
fn another_server_gets_the_credentials_of_the_kubeconfig_only_over_tls() {
    let cluster = json!({"tls-server-name": "api.test", "certificate-authority": "ca.crt"});
    for (server, user) in [("https://localhost:1", json!({"token": "t"})), ("http://localhost:1", json!({}))] {
        let overrides = ConfigOverrides { server: variable(server), ..ConfigOverrides::default() };
        let config = configure(&cluster, &json!({"token": "t"}), &overrides);
        assert_eq!(config.cluster_url.to_string(), format!("{server}/"));
        assert_eq!(config.tls_server_name, None);
        assert_eq!(json!(config.auth_info), user);
    }
}

#[test]
fn no_credentials_are_used_without_tls() {
    let cluster = json!({"server": "http://localhost:1"});
    for (mut user, token) in [
        (json!({"token": "t"}), None),
        (json!({"tokenFile": "token"}), None),
        (json!({"username": "u", "password": "p"}), None),
        (json!({"exec": {"command": "login"}}), None),
        (json!({"auth-provider": {"name": "oidc", "config": {"id-token": "t"}}}), None),
        (json!({}), variable("t")),
    ] {
        user["as"] = "ada".into();
        let config = configure(&cluster, &user, &ConfigOverrides { token, ..ConfigOverrides::default() });
        assert_eq!(json!(config.auth_info), json!({"as": "ada"}), "{user}");
    }
}

#[test]
fn an_override_of_the_verification_replaces_all_of_it() {
    let overrides = ConfigOverrides { insecure_skip_tls_verify: true, ..ConfigOverrides::default() };
    let config = configure(&json!({"certificate-authority": "absent"}), &json!({}), &overrides);
    assert!(config.accept_invalid_certs && config.root_cert.is_none());

    let ca = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(ca.path(), CA).unwrap();
    let overrides = ConfigOverrides {
        ca_file: variable(ca.path().to_str().unwrap()),
        tls_server_name: variable("api.test"),
        ..ConfigOverrides::default()
    };
    let cluster = json!({"insecure-skip-tls-verify": true, "certificate-authority-data": "QQ=="});
    let config = configure(&cluster, &json!({}), &overrides);
    assert!(!config.accept_invalid_certs && config.root_cert.is_some());
    assert_eq!(config.tls_server_name.as_deref(), Some("api.test"));
}

#[test]
fn an_error_in_an_override_names_its_source() {
    let none = ConfigOverrides::default;
    for overrides in [
        ConfigOverrides { context: variable("absent"), ..none() },
        ConfigOverrides { server: variable("localhost:6443"), ..none() },
        ConfigOverrides { token: variable("canary\n"), ..none() },
        ConfigOverrides { ca_file: variable("/absent"), ..none() },
        ConfigOverrides { tls_server_name: variable("https://api.test"), ..none() },
        ConfigOverrides { impersonate: variable("a\nb"), ..none() },
        ConfigOverrides { impersonate_groups: Vec::from_iter(variable("admins")), ..none() },
    ] {
        let report = load(&[&kubeconfig(&json!({}), &json!({"token": "canary"}))], &overrides).err().unwrap();
        assert_eq!(report.place.as_deref(), Some("VARIABLE"), "{report:?}");
        assert!(!format!("{report:?}").contains("canary"), "{report:?}");
    }
}
