//! The operator's chart, rendered and installed by our own engine. `tests/helm-records` does the same with Helm.

use std::collections::BTreeSet;
use std::sync::Mutex;

use axum::extract::Request;
use barbless_package::configuration::Configuration;
use barbless_package::grant::policy::Enforcement;
use barbless_template::NoLookup;
use clap::Parser as _;

use super::*;
use crate::support::chart::Chart;
use crate::support::{TestRelease, root};

mod inspect;

/// The chart without `crds/`: on a real control plane all tests share the definitions.
pub(crate) fn chart(mut values: Value) -> Chart {
    values["image"]["repository"] = json!("registry.example.com/barbless");
    let (top, mut chart) = (root().join("deploy/chart"), crate::support::chart::chart());
    let entries = ["", "templates", "files"].into_iter().flat_map(|it| std::fs::read_dir(top.join(it)).unwrap());
    for path in entries.map(|entry| entry.unwrap().path()).filter(|path| path.is_file()) {
        chart =
            chart.file(path.strip_prefix(&top).unwrap().to_str().unwrap(), &std::fs::read_to_string(&path).unwrap());
    }
    chart.values(values)
}

pub(crate) fn rendered(values: Value) -> Result<Vec<Value>, String> {
    Ok(chart(values).render("barbless-system", 1, &NoLookup)?.manifests.into_iter().map(|it| it.object).collect())
}

fn own<'a>(objects: &'a [Value], kind: &str) -> &'a Value {
    objects.iter().find(|it| it["kind"] == kind && it["metadata"]["name"] == "barbless").expect(kind)
}

fn arguments(deployment: &Value) -> barbless::cli::Operator {
    let given = deployment["spec"]["template"]["spec"]["containers"][0]["args"].as_array().unwrap();
    let cli = Cli::try_parse_from(["barbless"].into_iter().chain(given.iter().map(|it| it.as_str().unwrap())));
    let Command::Operator(args) = cli.unwrap().command else { panic!("{given:?}") };
    barbless::cli::Operator::clone(&args)
}

#[test]
fn the_program_understands_what_the_chart_gives_it() {
    let all: Value = serde_saphyr::from_str(include_str!("../../deploy/all-values.yaml")).unwrap();
    let [least, most] = [json!({}), all].map(|values| rendered(values).unwrap());
    for objects in [&least, &most] {
        let deployment = own(objects, "Deployment");
        assert_eq!(deployment["metadata"]["labels"]["app.kubernetes.io/version"], env!("CARGO_PKG_VERSION"));
        let (args, container) = (arguments(deployment), &deployment["spec"]["template"]["spec"]["containers"][0]);
        assert_eq!(container["ports"][0]["containerPort"], args.listen.unwrap().port());
        assert_eq!(container["ports"][1]["containerPort"], args.https.secure_listen.unwrap().port());
        assert_eq!(own(objects, "Service")["metadata"]["name"], args.https.service_name);
        let mounted = container["volumeMounts"].as_array().unwrap().iter().find(|it| it["name"] == "modules");
        assert_eq!(json!(args.modules), json!(mounted.map(|it| &it["mountPath"])));
        let path = args.config.unwrap();
        let key = path.strip_prefix(container["volumeMounts"][0]["mountPath"].as_str().unwrap()).unwrap();
        let text = own(objects, "ConfigMap")["data"][key.to_str().unwrap()].as_str().unwrap();
        Configuration::parse("config.yaml", text).unwrap();
        let rules: String = objects.iter().map(|it| it["rules"].to_string()).collect();
        let lists_bindings = json!({
            "apiGroups": ["rbac.authorization.k8s.io"], "resources": ["clusterrolebindings", "rolebindings"], "verbs": ["list"],
        });
        let all_rules = objects.iter().filter_map(|it| it["rules"].as_array()).flatten();
        let (listing, others): (Vec<&Value>, Vec<&Value>) = all_rules.partition(|it| **it == lists_bindings);
        assert_eq!(listing.len(), 1, "{rules}");
        let others = json!(others).to_string();
        assert!(!["*", "escalate", "bind"].iter().any(|word| others.contains(word)), "{others}");
        assert_eq!(rules.contains(r#""resourceNames":["installer"]"#), objects == &most);
        assert_eq!(rules.contains("mutatingwebhookconfigurations"), objects == &most);
    }
    let alerts: Value = serde_saphyr::from_str(include_str!("../../../deploy/chart/files/alerts.yaml")).unwrap();
    assert_eq!(own(&most, "PrometheusRule")["spec"], alerts);
}

#[test]
fn grant_approved_adds_a_last_rule() {
    let own_rule = json!({"packages": ["agent"], "podSecurity": "privileged"});
    let objects = rendered(json!({"grantApproved": true, "config": {"grants": [own_rule]}})).unwrap();
    let text = own(&objects, "ConfigMap")["data"]["config.yaml"].as_str().unwrap();
    let added = json!({"packages": ["*"], "asApproved": true, "attachments": "Approved"});
    assert_eq!(serde_saphyr::from_str::<Value>(text).unwrap()["grants"], json!([own_rule, added]));
    Configuration::parse("config.yaml", text).unwrap();
}

#[test]
fn shards_and_persistence_reach_the_program() {
    let objects = rendered(json!({"shards": 3, "persistence": {"enabled": true, "storageClassName": "fast"}})).unwrap();
    let set = own(&objects, "StatefulSet");
    let (claim, pod) = (&set["spec"]["volumeClaimTemplates"][0], &set["spec"]["template"]["spec"]);
    assert_eq!(arguments(set).shards, 3);
    assert_eq!([&claim["metadata"]["name"], &claim["spec"]["storageClassName"]], ["data", "fast"]);
    assert!(pod["volumes"].as_array().unwrap().iter().all(|it| it["name"] != "data"));
    assert_eq!(pod["securityContext"]["fsGroup"], pod["securityContext"]["runAsGroup"]);
}

#[test]
fn the_pod_requests_its_storage_and_leaves_its_user_to_openshift() {
    let pod = |flags: &str| -> Value {
        let line = format!("template r deploy/chart -s templates/deployment.yaml --set image.repository=r {flags}");
        let output = crate::support::barbless(&Vec::from_iter(line.split_whitespace()));
        assert!(output.status.success(), "{}", crate::support::text(&output.stderr));
        serde_saphyr::from_slice::<Value>(&output.stdout).unwrap()["spec"]["template"]["spec"].take()
    };
    let storage = |flags| pod(flags)["containers"][0]["resources"]["requests"]["ephemeral-storage"].take();
    assert_eq!(storage(""), "1Gi");
    assert_eq!(storage("--api-versions auto.gke.io/v1"), "8Gi");
    assert_eq!(storage("--api-versions auto.gke.io/v1 --set persistence.enabled=true"), "1Gi");
    assert_eq!(storage("--set resources.requests.ephemeral-storage=2Gi"), "2Gi");
    assert_eq!(storage("--set resources.limits.ephemeral-storage=2Gi"), Value::Null);

    let openshift = "--api-versions security.openshift.io/v1 --set persistence.enabled=true";
    let expected = json!({"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}, "fsGroupChangePolicy": "OnRootMismatch"});
    assert_eq!(pod(openshift)["securityContext"], expected);
    assert_eq!(pod(&format!("{openshift} --set podSecurityContext.runAsUser=7"))["securityContext"]["runAsUser"], 7);
    assert_eq!(pod("")["securityContext"]["runAsUser"], 65532);
}

#[test]
fn the_ports_and_the_host_network_reach_the_pods_and_the_network_policy() {
    let custom = json!({"hostNetwork": true, "webhook": {"port": 10260}, "metricsPort": 10261});
    for (values, ports) in [(json!({}), [10250, 8080]), (custom, [10260, 10261])] {
        let objects = rendered(values.clone()).unwrap();
        let (deployment, ingress) = (own(&objects, "Deployment"), &own(&objects, "NetworkPolicy")["spec"]["ingress"]);
        let args = arguments(deployment);
        assert_eq!([args.https.secure_listen.unwrap().port(), args.listen.unwrap().port()], ports);
        assert_eq!(json!([ingress[0]["ports"][0]["port"], ingress[1]["ports"][0]["port"]]), json!(ports));
        assert_eq!(deployment["spec"]["template"]["spec"]["hostNetwork"], values["hostNetwork"]);
    }
}

#[test]
fn the_policy_is_enforced_unless_the_values_say_audit() {
    for (config, expected) in [(json!({}), Enforcement::Enforce), (json!({"enforcement": "audit"}), Enforcement::Audit)]
    {
        let objects = rendered(json!({"config": config})).unwrap();
        let text = own(&objects, "ConfigMap")["data"]["config.yaml"].as_str().unwrap();
        assert_eq!(Configuration::parse("config.yaml", text).unwrap().enforcement(), expected);
    }
}

#[test]
fn the_schema_accepts_a_grant_for_requests() {
    let grant = json!({
        "packages": ["*"], "extraInterfaces": ["http"], "httpHosts": ["api.example.com"], "httpNetworks": ["10.0.0.0/8"],
        "takeOver": true,
    });
    let objects = rendered(json!({"config": {"grants": [grant]}})).unwrap();
    let text = own(&objects, "ConfigMap")["data"]["config.yaml"].as_str().unwrap();
    let trust = Configuration::parse("config.yaml", text).unwrap().trust("local", "a", "b");
    assert_eq!((trust.http().hosts.len(), trust.allows_take_over()), (1, true));
}

#[test]
fn the_schema_names_what_is_wrong() {
    for (values, place) in [
        (json!({"replicas": 1}), "replicas"),
        (json!({"modules": {"enabled": true, "namespace": "barbless-system"}}), "modules.namespace"),
        (json!({"watchNamespace": "Shop"}), "watchNamespace"),
        (json!({"hostNetwork": true}), "webhook.port"),
        (json!({"watchNamespace": "shop", "shards": 2}), "shards"),
        (json!({"config": {"grants": [{"asRequested": true}]}}), "packages"),
    ] {
        let error = rendered(values).unwrap_err();
        assert!(error.contains(place), "{error}");
    }
}

/// Requests that were answered with 403.
type Forbidden = Arc<Mutex<BTreeSet<String>>>;

/// The API as a ServiceAccount of the test's namespace.
fn as_account(env: &OperatorEnv, name: &str) -> (kube::Client, Forbidden) {
    let (router, forbidden) = router_as(env, name);
    (barbless_engine::setup::client_by(router, env.api.namespace()), forbidden)
}

pub(crate) fn router_as(env: &OperatorEnv, name: &str) -> (axum::Router, Forbidden) {
    let (user, forbidden) = (format!("system:serviceaccount:{}:{name}", env.api.namespace()), Forbidden::default());
    let kept = Arc::clone(&forbidden);
    let layer = axum::middleware::from_fn(move |mut request: Request, next: axum::middleware::Next| {
        request.headers_mut().insert("impersonate-user", user.parse().unwrap());
        let (asked, kept) = (format!("{} {}", request.method(), request.uri()), Arc::clone(&kept));
        async move {
            let answer = next.run(request).await;
            kept.lock().unwrap().extend((answer.status() == 403).then_some(asked));
            answer
        }
    });
    (env.api.router().layer(layer), forbidden)
}

async fn ask(client: &kube::Client, method: &str, path: &str, body: Value) -> Result<Value, String> {
    let kind = match method {
        "PATCH" if body.is_array() => "application/json-patch+json",
        "PATCH" => "application/merge-patch+json",
        _ => "application/json",
    };
    let request = axum::http::Request::builder().method(method).uri(path).header("content-type", kind);
    let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
    client.request(request.body(body).unwrap()).await.map_err(|error| error.to_string())
}

/// Asks until it is refused with this text: a real server takes a moment to enforce a new rule.
async fn refused(client: &kube::Client, method: &str, path: &str, body: Value, text: &str) {
    eventually(text, async || match ask(client, method, path, body.clone()).await {
        Err(error) if error.contains(text) => Ok(()),
        other => Err(format!("{other:?}")),
    })
    .await;
}

/// Plays the kubelet: the operator of the installed Deployment, with paths and ports of this machine.
async fn start(env: &OperatorEnv, client: kube::Client) -> TestOperator {
    let mut args = arguments(&env.object("apps/v1", "Deployment", "barbless").await);
    std::fs::write(env.path("config.yaml"), env.config_map("barbless").await["data"]["config.yaml"].as_str().unwrap())
        .unwrap();
    // In the program the sandbox makes it, with its cache.
    std::fs::create_dir(env.path("data")).unwrap();
    (args.config, args.data_dir) = (Some(env.path("config.yaml")), Some(env.path("data")));
    (args.listen, args.https.secure_listen) = (None, Some(([127, 0, 0, 1], 0).into()));
    let config = Config::new(&args, env.api.namespace()).unwrap();
    let operator = Box::pin(Operator::start(client, sandbox(), config)).await.unwrap();
    TestOperator::spawn(operator)
}

/// Plays the Service: the webhook's path, at the port of the operator.
async fn route_webhook(admin: &kube::Client, operator: &TestOperator) {
    let https = &operator.shared.config.https;
    let name = https.webhook_configuration.as_ref().unwrap();
    let path = format!("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/{name}");
    let live = ask(admin, "GET", &path, Value::Null).await.unwrap();
    let called = live["webhooks"][0]["clientConfig"]["service"]["path"].as_str().unwrap();
    let url = format!("https://{}{called}", https.secure_listen.unwrap());
    let patch = json!([{"op": "remove", "path": "/webhooks/0/clientConfig/service"},
        {"op": "add", "path": "/webhooks/0/clientConfig/url", "value": url}]);
    ask(admin, "PATCH", &path, patch).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_add_on_needs_the_value_that_its_tip_names() {
    let env =
        OperatorEnv::on(TestCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await)
            .await;
    env.api.alone().await;
    let (namespace, rbac) = (env.api.namespace(), "rbac.authorization.k8s.io");
    let (name, group) = (format!("{namespace}-add-on"), format!("{namespace}.example.com"));
    let role = json!({"apiVersion": format!("{rbac}/v1"), "kind": "ClusterRole", "metadata": {"name": name},
        "rules": [{"nonResourceURLs": ["/metrics"], "verbs": ["get"]}]});
    let binding = json!({"apiVersion": format!("{rbac}/v1"), "kind": "ClusterRoleBinding", "metadata": {"name": name},
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": name},
        "subjects": [{"kind": "ServiceAccount", "name": "add-on", "namespace": namespace}]});
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("widgets.{group}")},
        "spec": {"group": group, "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}]}});
    let widget = json!({"apiVersion": format!("{group}/v1"), "kind": "Widget", "metadata": {"name": "first"}});
    let objects = [role, binding, definition, widget].map(|it| it.to_string()).join("\n---\n");
    env.publish(&plain("shop", "1.0.0", "").with("templates/add-on.yaml", &objects));
    let permissions = json!([
        {"apiGroups": [rbac], "kinds": ["ClusterRole", "ClusterRoleBinding"], "verbs": ["apply"], "cluster": true},
        {"apiGroups": ["apiextensions.k8s.io", group], "kinds": ["CustomResourceDefinition", "Widget"], "verbs": ["apply"], "cluster": true},
    ]);
    let mut values = json!({
        "watchNamespace": namespace, "webhook": {"enabled": false},
        "config": {"grants": [{"packages": ["shop"], "permissions": permissions}]},
        "extraArgs": [format!("--packages={}", env.path("packages").display()), "--lease-duration=10m", "--retry-first=1s", "--retry-max=2s"],
    });
    let release = TestRelease::on(env.api.clone(), "installer").with(|options| options.deadline = PATIENCE);
    release.install(&chart(values.clone())).await.unwrap();
    let _operator = start(&env, as_account(&env, "barbless").0).await;
    env.install("a", "shop", json!({})).await;
    env.fails_with("a", "OperatorRbacMissing").await;
    let application = env.object("deckhouse.io/v1alpha1", "Application", "a").await;
    let tip = application["status"]["summary"]["tip"].as_str().unwrap();
    for part in [
        "rbac.clusterAddons=true",
        "[customresourcedefinitions]",
        "[widgets]",
        "[clusterrolebindings]",
        "bind, escalate]",
    ] {
        assert!(tip.contains(part), "{tip}");
    }
    assert_eq!(env.config_map("a-config").await, Value::Null);
    values["rbac"] = json!({"clusterAddons": true});
    release.upgrade(&chart(values)).await.unwrap();
    env.ready("a").await;
    env.delete("a").await;
}

/// On a development cluster the operator has all namespaces; on the shared control plane it has one.
#[tokio::test(flavor = "multi_thread")]
async fn the_rights_of_the_chart_suffice_for_the_life_of_an_application() {
    let env =
        OperatorEnv::on(TestCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await)
            .await;
    let (admin, namespace) = (env.api.client(), env.api.namespace());
    let here = format!("/api/v1/namespaces/{namespace}");
    let web = crate::support::chart::deployment("web").0.to_string();
    // The policy looks for the bindings of a new ServiceAccount, and goes on if it may not.
    let account = "{apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}";
    env.publish(
        &witnessed("shop", "1.0.0", "").with("templates/web.yaml", &web).with("templates/account.yaml", account),
    );
    env.publish(&witnessed("shop", "2.0.0", ""));
    let values = json!({
        "watchNamespace": if env.api.is_real() { namespace } else { "" },
        // With `enforce`, a cluster-wide operator would refuse an application in its own namespace.
        "config": {
            "enforcement": if env.api.is_real() { "enforce" } else { "audit" },
            "grants": [{"packages": ["shop"], "asRequested": true}],
        },
        "webhook": {"timeoutSeconds": 30},
        // The controllers of the tests' control plane are administrators.
        "protection": {"enabled": true, "exemptGroups": ["system:masters", "system:serviceaccounts:kube-system"]},
        "extraArgs": [format!("--packages={}", env.path("packages").display()), "--lease-duration=10m", "--retry-first=1s"],
    });
    // A real server admits the Pods that the installation waits for only if they are restricted.
    let enforce = |level: &str| json!({"metadata": {"labels": {"pod-security.kubernetes.io/enforce": level}}});
    ask(&admin, "PATCH", &here, enforce("restricted")).await.unwrap();
    let release = TestRelease::on(env.api.clone(), "installer").with(|options| options.deadline = PATIENCE);
    release.install(&chart(values)).await.unwrap();
    ask(&admin, "PATCH", &here, enforce("privileged")).await.unwrap();
    for role in ["edit", "workloads"] {
        let binding = json!({"metadata": {"name": role}, "subjects": [{"kind": "ServiceAccount", "name": "user", "namespace": namespace}],
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": format!("barbless.{namespace}:{role}")}});
        env.send("POST", "apis/rbac.authorization.k8s.io/v1", "rolebindings", &binding).await.unwrap();
    }
    let ((client, forbidden), (user, _)) = (as_account(&env, "barbless"), as_account(&env, "user"));
    let operator = start(&env, client.clone()).await;
    route_webhook(&admin, &operator).await;

    let applications = format!("/apis/deckhouse.io/v1alpha1/namespaces/{namespace}/applications");
    let application = |settings: Value| {
        json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "a"},
            "spec": {"packageName": "shop", "packageVersion": "1.0.0", "settings": settings}})
    };
    refused(
        &user,
        "POST",
        &format!("{applications}?dryRun=All"),
        application(json!({"word": 7})),
        "denied the request",
    )
    .await;
    eventually("admission", async || ask(&user, "POST", &applications, application(json!({}))).await).await;
    env.ready("a").await;

    let (config, protected) = (format!("{here}/configmaps/a-config?dryRun=All"), "an Application manages this object");
    let edit = json!({"data": {"word": "mine"}});
    let relabel = |key: &str, value: Value| json!({"metadata": {"labels": {key: value}}});
    let maintenance = "maintenance.deckhouse.io/no-resource-reconciliation";
    for patch in [edit.clone(), relabel("heritage", Value::Null), relabel(maintenance, json!(""))] {
        refused(&user, "PATCH", &config, patch, protected).await;
    }
    refused(&user, "DELETE", &config, Value::Null, protected).await;
    env.change("a", json!({"maintenance": "NoResourceReconciliation"})).await;
    eventually("the end of the protection", async || ask(&user, "PATCH", &config, edit.clone()).await).await;

    let upgrade = json!({"spec": {"maintenance": null, "packageVersion": "2.0.0"}});
    eventually("admission", async || ask(&user, "PATCH", &format!("{applications}/a"), upgrade.clone()).await).await;
    env.shows("a", "version", json!("2.0.0")).await;
    env.ready("a").await;
    if !env.api.is_real() {
        a_repository_is_scanned(&admin).await;
    }
    // An Application that is being deleted bypasses the webhook, except with a new take-over.
    let (path, hold) = (format!("{applications}/a"), "example.com/hold");
    ask(&admin, "PATCH", &path, json!({"metadata": {"finalizers": [barbless_cluster::FINALIZER, hold]}}))
        .await
        .unwrap();
    env.cluster.delete_application(&env.id("a")).await.unwrap();
    eventually("the uninstall", async || {
        let live = ask(&admin, "GET", &path, Value::Null).await?;
        if live["metadata"]["finalizers"] == json!([hold]) { Ok(()) } else { Err(live.to_string()) }
    })
    .await;
    let binding = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}/rolebindings/workloads");
    ask(&admin, "DELETE", &binding, Value::Null).await.unwrap();
    let take_over = json!({"metadata": {"annotations": {barbless_package::request::TAKE_OVER: "true"}}});
    refused(&user, "PATCH", &format!("{path}?dryRun=All"), take_over, "TakeOverForbidden").await;
    ask(&user, "PATCH", &path, json!({"metadata": {"finalizers": null}})).await.unwrap();
    assert_eq!(env.config_map("d8a-a-orphan").await, Value::Null);
    operator.stop().await;
    assert_eq!(*forbidden.lock().unwrap(), BTreeSet::new());
    refused(&client, "GET", "/api/v1/nodes", Value::Null, "forbidden").await;
    release.uninstall().await.unwrap();
}

/// Nothing listens there, but the operator has to say so.
async fn a_repository_is_scanned(admin: &kube::Client) {
    let path = "/apis/deckhouse.io/v1alpha1/packagerepositories";
    let repository = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "PackageRepository", "metadata": {"name": "none"},
        "spec": {"registry": {"repo": "127.0.0.1:1/packages"}}});
    ask(admin, "POST", path, repository).await.unwrap();
    eventually("the scan", async || {
        let live = ask(admin, "GET", &format!("{path}/none"), Value::Null).await?;
        if live["status"]["conditions"].is_array() { Ok(()) } else { Err(live.to_string()) }
    })
    .await;
}
