//! Helm's variables select the cluster, the user and the namespace of a command.

use barbless_devcluster::DevCluster;
use serde_json::json;

use super::{assert_heard, record, recorder, run, secure_cluster, write_kubeconfig};

#[tokio::test(flavor = "multi_thread")]
async fn flags_win_over_variables_and_variables_over_the_kubeconfig() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = DevCluster::start(barbless_devcluster::Config::default()).await.unwrap();
    let (production, at_production) = record(cluster.router()).await;
    let (staging, at_staging) = record(cluster.router()).await;
    let (production, staging) = (secure_cluster(&production).await, secure_cluster(&staging).await);
    let config = json!({
        "current-context": "production",
        "contexts": [
            {"name": "production", "context": {"cluster": "production", "user": "u", "namespace": "live"}},
            {"name": "staging", "context": {"cluster": "staging", "user": "u", "namespace": "trial"}},
        ],
        "clusters": [
            {"name": "production", "cluster": production},
            {"name": "staging", "cluster": staging},
        ],
        "users": [{"name": "u", "user": {"token": "own"}}],
    });
    std::fs::write(folder.path().join("config"), config.to_string()).unwrap();
    let staging_url = staging["server"].as_str().unwrap();
    let as_bob = vec![("HELM_KUBEASUSER", "bob"), ("HELM_KUBEASGROUPS", "a,b")];

    for (flags, mut variables, is_staging, expected) in [
        ("", vec![("HELM_KUBECONTEXT", ""), ("HELM_NAMESPACE", "")], false, "/namespaces/live/"),
        ("", vec![("HELM_KUBECONTEXT", "staging")], true, "/namespaces/trial/"),
        (" --kube-context production", vec![("HELM_KUBECONTEXT", "staging")], false, "/namespaces/live/"),
        ("", vec![("HELM_NAMESPACE", "shop")], false, "/namespaces/shop/"),
        ("", vec![("BARBLESS_NAMESPACE", "shop")], false, "/namespaces/shop/"),
        (" -n flag", vec![("HELM_NAMESPACE", "shop")], false, "/namespaces/flag/"),
        ("", vec![("HELM_KUBEAPISERVER", staging_url), ("HELM_KUBETOKEN", "other")], true, "Bearer other"),
        ("", as_bob.clone(), false, "Bearer own bob a b barbless/"),
        (" --as eve --as-group c", as_bob, false, "Bearer own eve c barbless/"),
    ] {
        variables.push(("KUBECONFIG", "config"));
        let (selected, other) = if is_staging { (&at_staging, &at_production) } else { (&at_production, &at_staging) };
        for command in ["status web", "uninstall web --yes"] {
            let stderr = run(folder.path(), &format!("{command}{flags}"), &variables).await;
            let heard = std::mem::take(&mut *selected.lock().unwrap());
            let case = format!("{command}{flags} with {variables:?}: {heard:?} {stderr}");
            assert!(heard.iter().any(|it| it.contains(expected)), "{case}");
            assert!(other.lock().unwrap().is_empty(), "{case}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_and_a_token_need_no_kubeconfig() {
    let folder = tempfile::tempdir().unwrap();
    let (server, heard) = recorder().await;
    let cluster = secure_cluster(&server).await;
    let variables = [
        ("HELM_KUBEAPISERVER", cluster["server"].as_str().unwrap()),
        ("HELM_KUBEINSECURE_SKIP_TLS_VERIFY", "true"),
        ("HELM_KUBETOKEN", "expired"),
    ];
    let stderr = run(folder.path(), "get", &variables).await;
    assert_heard(&heard, "Bearer expired", &stderr);
    assert!(stderr.contains("log in again"), "{stderr}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_variable_that_cannot_be_followed_stops_the_command() {
    let folder = tempfile::tempdir().unwrap();
    let (server, heard) = recorder().await;
    write_kubeconfig(folder.path(), &json!({"server": format!("http://{server}")}), &json!({}));
    for (name, value) in [
        ("HELM_DRIVER", "configmap"),
        ("HELM_KUBECONTEXT", "absent"),
        ("HELM_KUBETOKEN", "canary\n"),
        ("HELM_KUBEASGROUPS", "admins"),
        ("HELM_KUBECAFILE", "absent.crt"),
    ] {
        let stderr = run(folder.path(), "uninstall web --yes", &[("KUBECONFIG", "config"), (name, value)]).await;
        assert!(stderr.starts_with("error[") && stderr.contains(name) && !stderr.contains("canary"), "{stderr}");
        assert!(heard.lock().unwrap().is_empty(), "{name}");
    }
}
