//! What a module reaches outside the namespace that modules share, and what it does not.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::http::StatusCode;
use axum::response::IntoResponse as _;
use barbless_package::hook::Trigger;
use barbless_package::run::SnapshotState;

use super::*;

fn object(api_version: &str, kind: &str, namespace: &str, name: &str) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "metadata": {"namespace": namespace, "name": name}})
}

impl TestPlatform {
    /// The name of one more namespace of this test.
    fn beside(&self, name: &str) -> String {
        format!("{}-{name}", self.env.api.namespace())
    }

    /// Makes or changes that namespace, with a Secret in it.
    async fn tenant(&self, name: &str, is_chosen: bool) {
        let labels = json!({self.beside("chosen"): is_chosen.to_string()});
        self.apply(
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.beside(name), "labels": labels}}),
        )
        .await;
        self.apply(object("v1", "Secret", &self.beside(name), &self.beside("key"))).await;
    }

    async fn finds(&self, object: &Value, holds: impl Fn(&Value) -> bool) -> Value {
        let ObjectRef { gvk, namespace, name } = ObjectRef::of(object).unwrap();
        self.wait_for_object(gvk, &namespace, &name, holds).await
    }

    /// Writes the module `spy`, with a binding of those Secrets for each namespace selector.
    fn spy(&self, selectors: &[(&str, Value)]) {
        let names = json!({"matchNames": [self.beside("key"), "sh.helm.release.v1.theirs.v1"]});
        let binding = |(name, selector): &(&str, Value)| json!({"name": name, "kind": "Secret", "nameSelector": names, "namespace": selector});
        let bindings = format!("kubernetes: {}", selectors.iter().map(binding).collect::<Value>());
        let source = module("spy", "permissions: [{apiGroups: [''], kinds: ['*'], verbs: [watch], namespaces: ['*']}]");
        self.put("modules/spy", &with_guest(source, "scripted", &[("quiet", &bindings)]));
    }

    /// The namespaces of the objects that the first run of `spy` had in a snapshot.
    fn first_sight(&self, operator: &TestOperator, binding: &str) -> Vec<String> {
        let runs = &operator.shared.services.runs;
        let input = runs.input(&runs.of("spy")[0]).unwrap();
        assert_eq!(input.values["global"]["enabledModules"], json!(["spy"]));
        let SnapshotState::Ready(snapshot) = &input.snapshots[binding] else { panic!("it is not synchronised") };
        snapshot.items.iter().map(|item| item.namespace.replace(&self.beside(""), "")).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn names_and_labels_of_namespaces_intersect() {
    let platform = TestPlatform::new().await;
    for (name, is_chosen) in [("a", false), ("b", true), ("c", true)] {
        platform.tenant(name, is_chosen).await;
    }
    // No wildcard shows these.
    platform.apply(object("v1", "Secret", platform.env.api.namespace(), &platform.beside("key"))).await;
    platform.apply(object("v1", "Secret", &platform.beside("b"), "sh.helm.release.v1.theirs.v1")).await;
    let names = json!({"matchNames": [platform.beside("a"), platform.beside("b")]});
    let labels = json!({"matchLabels": {platform.beside("chosen"): "true"}});
    platform.spy(&[
        ("all", Value::Null),
        ("one", json!({"nameSelector": {"matchNames": [platform.beside("c")]}})),
        ("names", json!({"nameSelector": names})),
        ("labels", json!({"labelSelector": labels})),
        ("both", json!({"nameSelector": names, "labelSelector": labels})),
    ]);
    let operator = platform.operator(&[]).await;
    platform.ready("spy").await;
    let seen =
        ["all", "one", "names", "labels", "both"].map(|binding| platform.first_sight(&operator, binding).join(" "));
    assert_eq!(seen, ["a b c", "c", "a b", "b c", "b"]);
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_namespace_that_begins_or_ceases_to_match_gives_events() {
    let platform = TestPlatform::new().await;
    platform.tenant("a", true).await;
    platform.tenant("b", false).await;
    platform.spy(&[("keys", json!({"labelSelector": {"matchLabels": {platform.beside("chosen"): "true"}}}))]);
    // The first list of namespaces fails: until there is one, there is no snapshot either.
    let lists = Arc::new(AtomicUsize::new(0));
    let late = axum::middleware::from_fn(move |request: axum::extract::Request, next: axum::middleware::Next| {
        let is_list = request.method() == "GET" && request.uri().path() == "/api/v1/namespaces";
        let fails = is_list && lists.fetch_add(1, Ordering::Relaxed) == 0;
        async move { if fails { StatusCode::FORBIDDEN.into_response() } else { next.run(request).await } }
    });
    let router = platform.env.api.seen_by_the_program(platform.env.api.router().layer(late));
    let modules = format!("--modules={}", platform.env.path("platform").display());
    let operator = platform.env.operator_on(router, &[&modules]).await;
    platform.ready("spy").await;
    assert_eq!(platform.first_sight(&operator, "keys"), ["a"]);
    let mut expected = Vec::new();
    for (name, is_chosen, event) in [("b", true, "Added"), ("a", false, "Deleted"), ("new", true, "Added")] {
        platform.tenant(name, is_chosen).await;
        expected.push(format!("{event} {}", platform.beside(name)));
        eventually("the event", async || {
            let mut told = Vec::new();
            for run in operator.shared.services.runs.of("spy") {
                if let Trigger::Events(changes) = &run.trigger {
                    told.extend(changes.iter().map(|it| format!("{:?} {}", it.event, it.namespace)));
                }
            }
            if told == expected { Ok(()) } else { Err(format!("{told:?}")) }
        })
        .await;
    }
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_module_is_installed_restored_pruned_and_purged_in_a_namespace_of_its_own() {
    let platform = TestPlatform::new().await;
    platform.tenant("a", false).await;
    let (home, plural) = (platform.beside("home"), platform.beside("zones"));
    let mut namespace = object("v1", "Namespace", "", &home);
    // What goes must go by the uninstall, not with the namespace.
    namespace["metadata"]["annotations"] = json!({"helm.sh/resource-policy": "keep"});
    let mut definition =
        object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", &format!("{plural}.deckhouse.io"));
    let kind = format!("Z{}", home.replace('-', ""));
    definition["spec"] = json!({
        "group": "deckhouse.io", "scope": "Cluster", "names": {"kind": kind, "plural": plural},
        "conversion": {"strategy": "None"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}}}],
    });
    let mut facts = object("v1", "ConfigMap", &home, "{{ .Values.myDns.word }}");
    facts["data"] = json!({
        "says": "{{ .Release.Name }} {{ .Module.Name }} {{ .Module.Settings.word }} {{ .Values.port }}",
        "secrets": "{{ range (lookup `v1` `Secret` `` ``).items }}{{ .metadata.name }} {{ end }}",
    });
    let mut server = object("apps/v1", "Deployment", &home, "server");
    server["spec"] = json!({"selector": {"matchLabels": {"app": "dns"}}, "template": {
        "metadata": {"labels": {"app": "dns"}}, "spec": {"containers": [{"name": "main", "image": "dns"}]},
    }});
    let mut farewell = object("v1", "ConfigMap", &home, "farewell");
    farewell["metadata"]["annotations"] = json!({"helm.sh/hook": "pre-delete"});
    let (zone, note) =
        (object("deckhouse.io/v1", &kind, "", "main"), object("v1", "ConfigMap", &platform.beside("a"), "note"));
    let permissions = json!([
        {"apiGroups": ["*"], "kinds": ["*"], "verbs": ["apply", "watch"], "namespaces": [platform.beside("*")], "cluster": true},
        {"apiGroups": [""], "kinds": ["Secret"], "verbs": ["watch"], "namespaces": ["*"]},
    ]);
    let operations = json!([{"verb": "apply", "object": zone}, {"verb": "apply", "object": note}]);
    let source = performing(module("my-dns", &format!("permissions: {permissions}")), &operations)
        .with("values.yaml", "myDns: {port: 53}")
        .with("crds/zones.yaml", &definition.to_string())
        .with("crds/doc-ru-zones.yaml", "spec: {versions: []}")
        .with("templates/all.yaml", &format!("{facts}\n---\n{server}\n---\n{farewell}\n---\n{namespace}"));
    let zones = format!("kubernetes: [{{apiVersion: deckhouse.io/v1, kind: {kind}}}]");
    platform.put("modules/my-dns", &with_guest(source, "scripted", &[("quiet", &zones)]));
    platform.put("modules/other", &module("other", ""));
    let operator = platform.operator(&["--restoration-interval=1s"]).await;
    platform
        .wait_for_object(crd::gvk("Module"), "", "my-dns", |it| it["status"]["health"]["status"] == "Healthy")
        .await;
    let [hello, bye] = ["hello", "bye"].map(|name| object("v1", "ConfigMap", &home, name));
    let first = platform.finds(&hello, Value::is_object).await;
    assert_eq!(first["data"]["says"], "my-dns my-dns hello 53");
    let labels = &first["metadata"]["labels"];
    assert_eq!([&labels["module"], &labels["packages.deckhouse.io/instance"]], ["my-dns", "module.my-dns"]);
    platform.finds(&note, Value::is_object).await;

    platform.env.request("DELETE", &format!("/api/v1/namespaces/{home}/configmaps/hello"), &json!({})).await.unwrap();
    platform.finds(&hello, Value::is_object).await;
    let path = format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{plural}.deckhouse.io");
    // The development cluster has no conversion webhooks.
    let strategy = if platform.env.api.is_real() { "Webhook" } else { "None" };
    if platform.env.api.is_real() {
        let webhook = json!({"conversionReviewVersions": ["v1"], "clientConfig": {"url": "https://example.org/"}});
        platform
            .env
            .request("PATCH", &path, &json!({"spec": {"conversion": {"strategy": strategy, "webhook": webhook}}}))
            .await
            .unwrap();
    }
    platform.configure("my-dns", json!({"version": 1, "settings": {"word": "bye"}})).await;
    platform.finds(&hello, Value::is_null).await;
    let secrets = platform.finds(&bye, Value::is_object).await["data"]["secrets"].to_string();
    assert!(secrets.contains(&platform.beside("key")) && !secrets.contains("sh.helm"), "{secrets}");

    platform.configure("my-dns", json!({"enabled": false})).await;
    platform.finds(&farewell, Value::is_object).await;
    platform.finds(&bye, Value::is_null).await;
    platform.configure("my-dns", json!({"enabled": true})).await;
    platform.finds(&hello, Value::is_object).await;
    converged(&operator).await;
    operator.stop().await;

    std::fs::remove_dir_all(platform.env.path("platform/modules/my-dns")).unwrap();
    platform.configure("my-dns", json!({"enabled": false})).await;
    let operator = platform.operator(&[]).await;
    platform.finds(&server, Value::is_null).await;
    platform.finds(&hello, Value::is_null).await;
    converged(&operator).await;
    assert_eq!(platform.env.cluster.module_releases(&platform.namespace()).await.unwrap(), ["global", "other"]);
    platform.finds(&zone, Value::is_object).await;
    platform.finds(&definition, |it| it["spec"]["conversion"]["strategy"] == strategy).await;
    operator.stop().await;
}

/// A module whose hook asks for these operations at its start.
fn performing(source: PackageSource, operations: &Value) -> PackageSource {
    let settings = json!({"type": "object", "properties": {
        "word": {"type": "string", "default": "hello"},
        "operations": {"type": "string", "default": operations.to_string()},
    }});
    with_guest(
        source.with("openapi/settings.yaml", &settings.to_string()),
        "operations",
        &[("perform", "onStartup: 1"), ("filtered", "schedule: [{crontab: '0 0 29 2 *'}]")],
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn wildcards_give_a_module_nothing_of_the_operator() {
    let platform = TestPlatform::new().await;
    let all = "permissions: [{apiGroups: ['*'], kinds: ['*'], verbs: [apply, watch, delete], namespaces: ['*'], cluster: true}]";
    let own = platform.env.api.namespace();
    let planted = object("v1", "ConfigMap", own, "planted");
    let hosts = object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "moduleconfigs.deckhouse.io");
    let wipe =
        json!([{"verb": "delete", "target": {"apiVersion": "v1", "kind": "Namespace", "name": platform.namespace()}}]);
    let attempts = [
        ("plants", module("plants", all).with("templates/x.yaml", &planted.to_string()), "is not granted"),
        (
            "reads",
            module("reads", all).with("templates/x.yaml", &format!("{{{{ lookup `v1` `Secret` `{own}` `` }}}}")),
            "is not granted",
        ),
        ("defines", module("defines", all).with("crds/x.yaml", &hosts.to_string()), "belongs to the host"),
        ("wipes", performing(module("wipes", all), &wipe), "'delete' on Namespace"),
    ];
    for (name, source, _) in &attempts {
        platform.put(&format!("modules/{name}"), source);
    }
    let operator = platform.operator(&[]).await;
    for (name, _, why) in attempts {
        platform.wait_for_object(crd::gvk("Module"), "", name, |it| it["status"].to_string().contains(why)).await;
    }
    assert!(platform.env.config_map("planted").await.is_null());
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_hides_no_kind_from_the_grant() {
    let platform = TestPlatform::new().await;
    let mut fake = object("example.org/v1", "CustomResourceDefinition", "", "fake");
    fake["metadata"]["annotations"] = json!({"helm.sh/hook": "nope"});
    let mut itself = fake.clone();
    itself["metadata"]["name"] = json!("itself");
    itself["spec"] = json!({"group": "example.org", "scope": "Namespaced", "names": {"kind": fake["kind"]}});
    fake["spec"] = json!({"group": "", "scope": "Namespaced", "names": {"kind": "Namespace"}});
    // The renderer itself flattens a plain `List`.
    let list = |items: Value| json!({"apiVersion": "v1", "kind": "SecretList", "items": items}).to_string();
    let smuggled = list(json!([object("v1", "Namespace", "", &platform.beside("smuggled")), fake, itself]));
    platform.put("modules/sly", &module("sly", "").with("templates/x.yaml", &smuggled));
    let listed = list(json!([object("v1", "Secret", "", "listed")]));
    platform.put("modules/honest", &module("honest", "").with("templates/x.yaml", &listed));
    let operator = platform.operator(&[]).await;
    platform
        .wait_for_object(crd::gvk("Module"), "", "sly", |it| it["status"].to_string().contains("is cluster-scoped"))
        .await;
    platform.ready("honest").await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_module_acts_as_an_account_of_the_operators_namespace_and_its_own_namespace_goes_with_it() {
    let api =
        crate::support::TestCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await;
    let platform = TestPlatform::on(api).await;
    platform.grant(&json!([{"modules": ["dns"], "asRequested": true, "serviceAccount": "deployer"}]));
    let namespace = object("v1", "Namespace", "", &platform.beside("home"));
    let mut hook = object("v1", "ConfigMap", &platform.beside("home"), "hook");
    hook["metadata"]["annotations"] = json!({"helm.sh/hook": "pre-install,post-delete"});
    let all = "permissions: [{apiGroups: [''], kinds: ['*'], verbs: [apply], namespaces: ['*'], cluster: true}]";
    platform.put("modules/dns", &module("dns", all).with("templates/x.yaml", &format!("{hook}\n---\n{namespace}")));
    let operator = platform.operator(&[]).await;
    let (own, name) = (platform.env.api.namespace(), platform.beside("deployer"));
    platform
        .wait_for_object(crd::gvk("Module"), "", "dns", |it| {
            it["status"].to_string().contains(&format!(":{own}:deployer"))
        })
        .await;

    let [mut role, mut binding] =
        ["ClusterRole", "ClusterRoleBinding"].map(|kind| object("rbac.authorization.k8s.io/v1", kind, "", &name));
    role["rules"] = json!([{"apiGroups": [""], "resources": ["configmaps", "secrets", "namespaces"], "verbs": ["*"]}]);
    binding["roleRef"] = json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name});
    binding["subjects"] = json!([{"kind": "ServiceAccount", "name": "deployer", "namespace": own}]);
    platform.apply(role).await;
    platform.apply(binding).await;
    platform.ready("dns").await;
    platform.finds(&hook, Value::is_object).await;
    platform.configure("dns", json!({"enabled": false})).await;
    platform.finds(&namespace, Value::is_null).await;
    converged(&operator).await;
    assert_eq!(platform.env.cluster.module_releases(&platform.namespace()).await.unwrap(), ["global"]);
    operator.stop().await;
}
