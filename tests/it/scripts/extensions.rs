//! What the built-in extensions do to rendered objects.

use serde_json::json;

use super::*;

fn render(more: &Value, name: &str, settings: &Value, code: i32) -> Printed {
    let workspace = Workspace::new(&format!("{OBJECTS}---\n{more:#}"));
    let permissions = json!([
        {"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch"]},
        {"apiGroups": ["apiregistration.k8s.io"], "kinds": ["APIService"], "verbs": ["apply"], "cluster": true},
    ]);
    let entry =
        json!({"packageName": name, "packageVersion": "1.0.0", "settings": settings, "permissions": permissions});
    workspace.write("a.yaml", &json!({"extensions": [entry]}).to_string());
    workspace.run("barbless render chart --attach a.yaml", code)
}

#[test]
fn an_extension_that_matches_nothing_fails_unless_it_is_optional() {
    for (name, mut settings, part) in [
        ("image-mirror", json!({"mirrors": {"dokcer.io": "m.test"}}), "registries in use: docker.io"),
        ("restart-on-change", json!({"objects": [{"kind": "ConfigMap", "name": "wbe"}]}), "uses ConfigMap wbe"),
        ("webhook-certificate", json!({"service": "wbe", "secretName": "tls"}), "its Services: web"),
    ] {
        render(&Value::Null, name, &settings, 1).has(part);
        settings["optional"] = true.into();
        render(&Value::Null, name, &settings, 0);
    }
}

#[test]
fn each_image_is_mirrored_or_reported() {
    let spec = |quay: &str, hub: &str| {
        json!({
            "image": format!("{quay}/db:1"), "machine": {"image": "ubuntu"}, "sidecarImage": format!("{hub}envoy:1"),
            "volumes": [{"image": {"reference": format!("{quay}/data")}}],
            "containers": [{"args": [format!("--reloader={quay}/reload:v1"), "--base=quay.io/base", "db:5432"]}],
        })
    };
    let database = json!({"apiVersion": "example.com/v1", "kind": "Base", "metadata": {"name": "db"}, "spec": spec("quay.io", "")});
    let mirrors = json!({"mirrors": {"https://quay.io/": "m.test/quay/", "index.docker.io": "m.test/hub"}});
    let printed = render(&database, "image-mirror", &mirrors, 0);
    assert_eq!(printed.objects()[0]["spec"], spec("m.test/quay", "m.test/hub/library/"));
    printed.has("Base db still names quay.io in spec.containers.args");
    render(&database, "image-mirror", &json!({"mirrors": {"bitnami": "m.test"}}), 1).has("must start with a registry");
}

#[test]
fn a_certificate_fits_an_api_service_and_the_keys_of_a_chart() {
    let spec = json!({"service": {"name": "web", "namespace": "default"}, "insecureSkipTLSVerify": true});
    let api = json!({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": "v1.a.test"}, "spec": spec});
    let settings = json!({"service": "web", "secretName": "tls", "certName": "cert", "keyName": "key", "caName": "ca"});
    let objects = render(&api, "webhook-certificate", &settings, 0).objects();
    let secret = objects.iter().find(|it| it["kind"] == "Secret").unwrap();
    assert_eq!(secret["type"], "Opaque");
    assert!(secret["data"].as_object().unwrap().keys().eq(["ca", "cert", "key"]));
    assert_eq!(objects[0]["spec"], json!({"service": spec["service"], "caBundle": secret["data"]["ca"]}));
}

#[test]
fn a_condition_is_compared_as_in_kubectl_wait() {
    let workspace = Workspace::new("");
    let awaited = |condition: &str| json!({"objects": [{"kind": "Pod", "name": "a", "condition": condition}]});
    let permissions = json!([{"apiGroups": [""], "kinds": ["Pod"], "verbs": ["watch"]}]);
    let entry = json!({"packageName": "wait-for-object", "packageVersion": "1.0.0", "settings": awaited(""), "permissions": permissions});
    workspace.write("wait.yaml", &json!({"extensions": [entry]}).to_string());
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}});
    let waits = |message: &str| json!({"error": {"message": message}});
    let cases = [("ready", json!({})), ("Ready=false", waits("is not Ready=false")), ("Redy", waits("its conditions are Ready"))]
        .map(|(name, expect)| json!({"name": name, "hook": "wait", "settings": awaited(name), "cluster": [pod], "expect": expect}));
    workspace.write("wait.test.yaml", &json!({"cases": cases}).to_string());
    workspace.run("barbless test --attach wait.yaml", 0).has("3 passed");
}

fn pod(spec: Value) -> Value {
    let mut job = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "job", "annotations": {"helm.sh/hook": "pre-install"}}});
    job["spec"]["jobTemplate"]["spec"]["template"]["spec"] = spec;
    job
}

fn with_pod_defaults(spec: Value, settings: &Value) -> Value {
    let objects = render(&pod(spec), "pod-defaults", settings, 0).objects();
    objects.iter().find(|it| it["kind"] == "CronJob").unwrap()["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        .clone()
}

#[test]
fn pod_defaults_keep_what_the_chart_has_set_unless_they_overwrite() {
    let container = |name: &str, resources: Value| json!({"name": name, "resources": resources});
    let own = json!({
        "nodeSelector": {"pool": "chart"}, "tolerations": null, "imagePullSecrets": [{"name": "own"}],
        "initContainers": [container("none", Value::Null)],
        "containers": [container("large", json!({"requests": {"memory": "1Gi"}})), container("small", json!({"limits": {"memory": "32Mi"}}))],
    });
    let defaults = json!({"requests": {"memory": "64Mi"}, "limits": {"memory": "512Mi"}});
    let mut settings = json!({
        "nodeSelector": {"pool": "ours", "os": "linux"}, "tolerations": [{"key": "a"}], "imagePullSecrets": ["added"], "resources": defaults,
    });
    let mut expected = own.clone();
    expected["nodeSelector"]["os"] = "linux".into();
    expected["tolerations"] = settings["tolerations"].clone();
    expected["imagePullSecrets"] = json!([{"name": "own"}, {"name": "added"}]);
    expected["initContainers"][0]["resources"] = defaults.clone();
    assert_eq!(with_pod_defaults(own.clone(), &settings), expected);

    settings["overwrite"] = true.into();
    expected["nodeSelector"]["pool"] = "ours".into();
    expected["containers"] = json!([container("large", defaults.clone()), container("small", defaults)]);
    assert_eq!(with_pod_defaults(own, &settings), expected);
}

#[test]
fn a_pod_that_cannot_be_restricted_is_named_with_the_reason() {
    let root =
        json!({"containers": [{"name": "a", "securityContext": {"runAsUser": 0, "capabilities": {"add": ["CHOWN"]}}}]});
    render(&pod(root.clone()), "pod-defaults", &json!({"restricted": true}), 1)
        .has("CronJob job sets runAsUser: 0 in container a, sets capabilities");
    assert_eq!(with_pod_defaults(root.clone(), &json!({"restricted": true, "exempt": ["job"]})), root);
    let settings = json!({"restricted": true, "overwrite": true, "runAsUser": 1000});
    let context = json!({"allowPrivilegeEscalation": false, "capabilities": {"add": [], "drop": ["ALL"]}});
    let expected = json!({
        "securityContext": {"runAsNonRoot": true, "runAsUser": 1000, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [{"name": "a", "securityContext": context}],
    });
    assert_eq!(with_pod_defaults(root, &settings), expected);
    let on_node = json!({"hostNetwork": true, "containers": [], "volumes": [{"name": "a", "hostPath": {"path": "/"}}]});
    render(&pod(on_node), "pod-defaults", &settings, 1).has("uses hostNetwork, uses a hostPath volume");
}

#[test]
fn no_setting_of_pod_defaults_is_without_effect() {
    let mut job = pod(json!({"containers": []}));
    job["spec"]["jobTemplate"]["spec"]["template"]["metadata"] = json!({"labels": {"app": "job"}});
    let settings = json!({"runAsUser": 1000, "topologySpreadConstraints": [{"topologyKey": "zone"}]});
    let objects = render(&job, "pod-defaults", &settings, 0).objects();
    let spec_of = |kind: &str| objects.iter().find(|it| it["kind"] == kind).unwrap()["spec"].clone();
    let spread = json!([{"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "job"}}}]);
    assert_eq!(
        spec_of("CronJob")["jobTemplate"]["spec"]["template"]["spec"],
        json!({"containers": [], "securityContext": {"runAsUser": 1000}, "topologySpreadConstraints": spread})
    );

    render(&job, "pod-defaults", &json!({"restricted": true, "exempt": ["jbo"]}), 1).has("there is no workload jbo");
    let resources = json!({"requests": {"memory": "1Gi"}, "limits": {"memory": "512Mi"}});
    render(&job, "pod-defaults", &json!({"resources": resources}), 1).has("above its limit 512Mi");
    render(&job, "pod-defaults", &json!({"resources": {"limits": {"memory": "512MB"}}}), 1)
        .has("resources.limits.memory: ");
    render(&job, "pod-defaults", &json!({"resources": {"requests": {"cpu": -1}}}), 1).has("resources.requests.cpu: ");
    render(&job, "pod-defaults", &json!({"resources": {"limits": {"cpu": 0.5}}}), 0).has("cpu: 0.5");
    render(&job, "pod-defaults", &json!({"tolerations": [{"kye": "a"}]}), 1).has("kye");
}

fn ingress(annotations: Value, path: &str) -> Value {
    let backend = json!({"service": {"name": "web", "port": {"name": "secure"}}});
    let http = json!({"paths": [{"path": path, "pathType": "ImplementationSpecific", "backend": backend}]});
    let spec = json!({"tls": [{"hosts": ["a.test"]}], "rules": [{"host": "a.test", "http": http}, {"host": "b.test", "http": http}]});
    let mut ingress =
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "web"}, "spec": spec});
    ingress["metadata"]["annotations"] = annotations;
    ingress
}

#[test]
fn each_host_of_an_ingress_gets_a_route_and_one_with_tls_a_redirect() {
    let printed =
        render(&ingress(Value::Null, "/shop"), "ingress-to-httproute", &json!({"gateway": {"name": "edge"}}), 0);
    let objects = printed.has("needs an HTTPS listener for a.test").objects();
    let routes = objects.iter().filter(|it| it["kind"] == "HTTPRoute" || it["kind"] == "Ingress");
    let matches = json!([{"path": {"type": "PathPrefix", "value": "/shop"}}]);
    let serves = json!([{"matches": matches, "backendRefs": [{"name": "web", "port": 443}]}]);
    let redirect = json!({"type": "RequestRedirect", "requestRedirect": {"scheme": "https", "statusCode": 308}});
    let redirects = json!([{"matches": matches, "filters": [redirect]}]);
    assert_eq!(
        json!(Vec::from_iter(routes.map(|it| json!([it["metadata"]["name"], it["spec"]])))),
        json!([
            ["web-a-test", {"parentRefs": [{"name": "edge", "port": 443}], "hostnames": ["a.test"], "rules": serves}],
            ["web-a-test-http", {"parentRefs": [{"name": "edge", "port": 80}], "hostnames": ["a.test"], "rules": redirects}],
            ["web-b-test", {"parentRefs": [{"name": "edge"}], "hostnames": ["b.test"], "rules": serves}],
        ])
    );
}

#[test]
fn what_no_route_can_express_is_refused_by_name() {
    let mut settings = json!({"gateway": {"name": "edge"}});
    let annotated = ingress(json!({"nginx.ingress.kubernetes.io/auth-url": "https://login.test"}), "/");
    render(&annotated, "ingress-to-httproute", &settings, 1).has("nginx.ingress.kubernetes.io/auth-url");
    render(&ingress(Value::Null, "/api(/.*)"), "ingress-to-httproute", &settings, 1).has("/api(/.*) is a pattern");
    render(&Value::Null, "ingress-to-httproute", &settings, 1).has("renders no Ingress");
    settings["ignoreAnnotations"] = json!(["nginx.*"]);
    assert!(!render(&annotated, "ingress-to-httproute", &settings, 0).stdout.contains("auth-url"));
}

#[test]
fn a_gateway_replaces_the_ingresses_of_one_class() {
    let mut internal = ingress(json!({"kubernetes.io/ingress.class": "internal"}), "/");
    internal["metadata"]["name"] = "admin".into();
    let mut public = ingress(Value::Null, "/");
    public["spec"]["ingressClassName"] = "public".into();
    public["spec"]["rules"][0]["host"] = "a-b.test".into();
    public["spec"]["rules"][1]["host"] = "a.b.test".into();
    let workspace = Workspace::new(&format!("{OBJECTS}---\n{internal}\n---\n{public}"));
    let render = |settings: Value, code| {
        let extension = json!({"packageName": "ingress-to-httproute", "packageVersion": "1.0.0", "settings": settings});
        workspace.write("a.yaml", &json!({"extensions": [extension]}).to_string());
        workspace.run("barbless render chart --attach a.yaml", code)
    };

    render(json!({"gateway": {"name": "edge"}}), 1).has("set `ingressClassName`");
    render(json!({"gateway": {"name": "infra/edge"}, "ingressClassName": "public"}), 1).has("gateway.name");
    render(json!({"gateway": {"name": "edge"}, "httpPort": 443}), 1).has("must differ");
    let objects = render(json!({"gateway": {"name": "edge"}, "ingressClassName": "public"}), 0).objects();
    let names =
        |kind: &str| Vec::from_iter(objects.iter().filter(|it| it["kind"] == kind).map(|it| &it["metadata"]["name"]));
    assert_eq!(names("Ingress"), ["admin"]);
    assert_eq!(names("HTTPRoute"), ["web-a-b-test", "web-a-b-test-2"]);
}

#[test]
fn both_extensions_work_as_a_post_renderer() {
    let workspace = Workspace::new(&format!("{OBJECTS}---\n{}", ingress(Value::Null, "/")));
    let entry =
        |name: &str, settings: Value| json!({"packageName": name, "packageVersion": "1.0.0", "settings": settings});
    let extensions = [
        entry("pod-defaults", json!({"restricted": true})),
        entry("ingress-to-httproute", json!({"gateway": {"name": "edge"}})),
    ];
    workspace.write("a.yaml", &json!({"extensions": extensions}).to_string());
    let printed = workspace.run("barbless post-render --attach a.yaml", 0);
    printed.has("kind: HTTPRoute").has("runAsNonRoot: true");
    assert!(printed.objects().iter().all(|it| it["kind"] != "Ingress"));
}

#[test]
fn the_extension_of_the_guide_labels_a_chart() {
    let workspace = Workspace::new(OBJECTS);
    for (name, content) in crate::support::files_of_page(include_str!("../../../docs/guides/publish-an-extension.md")) {
        workspace.write(name, content);
    }
    workspace.run("barbless render chart --attach team.yaml", 0).has("team: shop");
    workspace.run("barbless lint team-label", 0);
}
