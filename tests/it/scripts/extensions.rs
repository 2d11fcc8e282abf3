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
