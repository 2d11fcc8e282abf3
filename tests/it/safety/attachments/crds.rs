//! Patches and hooks on the objects of `crds/`.

use super::*;
use crate::charts::standalone::run;

#[tokio::test(flavor = "multi_thread")]
async fn a_crd_is_edited_behind_the_data_check_and_dropping_it_deletes_nothing() {
    let env = OperatorEnv::new().await;
    env.api.alone().await;
    let _server = env.serve(env.api.router()).await;
    let group = format!("{}.example.com", env.api.namespace());
    let write = |path: &str, text: String| std::fs::write(env.path(path), text).unwrap();
    std::fs::create_dir_all(env.path("web/crds")).unwrap();
    std::fs::create_dir_all(env.path("web/templates")).unwrap();
    write("web/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}".to_owned());
    write("web/templates/a.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}".to_owned());
    for (kind, plural) in [("Kite", "kites"), ("Boat", "boats")] {
        let schema =
            json!({"type": "object", "properties": {"colour": {"type": "string"}, "size": {"type": "string"}}});
        let versions = json!([{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}]);
        let spec = json!({"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": versions});
        let metadata = json!({"name": format!("{plural}.{group}")});
        let crd = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": metadata, "spec": spec});
        write(&format!("web/crds/{plural}.yaml"), crd.to_string());
    }
    let patch = |name: &str, patch: &str| {
        json!({"patches": [{"target": {"kind": "CustomResourceDefinition", "name": name}, "patch": patch}]}).to_string()
    };
    write("no-boats.yaml", patch("boats.*", "$patch: delete"));
    write(
        "narrow.yaml",
        patch("kites.*", "[{op: remove, path: /spec/versions/0/schema/openAPIV3Schema/properties/colour}]"),
    );
    write("all.yaml", json!({"patches": [{"target": {}, "patch": "metadata: {labels: {all: a}}"}]}).to_string());
    let edit = |change: &str| {
        script(&format!(
            "hook('a', {{ afterRender: 1 }}, (ctx) => ctx.edit('CustomResourceDefinition', (it) => {{ {change} }}));"
        ))
    };
    write("label.js", edit("it.metadata.labels = { ...it.metadata.labels, team: 'shop' };"));
    write("drop.js", edit("ctx.patches.delete(it);"));
    let crd = async |plural: &str| {
        let path = format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{plural}.{group}");
        env.request("GET", &path, &json!({})).await.unwrap_or_default()
    };

    let install = "install web web --no-operator --yes --attach no-boats.yaml --attach all.yaml --attach label.js";
    assert!(run(&env, install, 6).await.contains("CustomResourceDefinition"));
    run(&env, "permissions web --write --attach label.js --attach drop.js", 0).await;
    run(&env, install, 0).await;
    let labels = crd("kites").await["metadata"]["labels"].take();
    assert_eq!(json!([labels["team"], labels["all"], crd("boats").await]), json!(["shop", null, null]));
    let api = format!("apis/{group}/v1");
    let kite = json!({"apiVersion": format!("{group}/v1"), "kind": "Kite", "metadata": {"name": "a"}, "colour": "red"});
    env.send("POST", &api, "kites", &kite).await.unwrap();

    let upgrade = "upgrade web web --no-operator --yes";
    let shown = run(&env, &format!("{upgrade} --attach narrow.yaml"), 1).await;
    assert!(shown.contains("DATA IS DELETED"), "{shown}");
    assert!(
        run(&env, &format!("{upgrade} --attach narrow.yaml --crds create"), 0).await.contains("the CRD policy Create")
    );
    run(&env, &format!("{upgrade} --attach drop.js --crds replace"), 0).await;
    assert_eq!(env.send("GET", &api, "kites/a", &json!({})).await.unwrap()["colour"], "red");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_merge_keys_are_those_of_the_api_server() {
    let env = OperatorEnv::new().await;
    let kinds: Value = serde_json::from_str(include_str!("../../../../host/package/data/built-in-kinds.json")).unwrap();
    let mut compared = 0;
    for api in
        ["api/v1", "apis/apps/v1", "apis/batch/v1", "apis/admissionregistration.k8s.io/v1", "apis/storage.k8s.io/v1"]
    {
        let types =
            env.request("GET", &format!("/openapi/v3/{api}"), &json!({})).await.unwrap()["components"]["schemas"]
                .take();
        for schema in types.as_object().unwrap().values() {
            let [group, kind] = ["group", "kind"]
                .map(|it| schema["x-kubernetes-group-version-kind"][0][it].as_str().unwrap_or_default());
            let Some(ours) = kinds.get(format!("{group}/{kind}")) else { continue };
            for (path, key) in merged_lists(schema, &types, "") {
                assert_eq!(ours["lists"].get(&path).map(|keys| &keys[0][0]), Some(&key), "{kind} {path}");
                compared += 1;
            }
        }
    }
    assert!(compared > 200, "{compared}");
}

/// The path and the first key of each list that a patch merges.
fn merged_lists(schema: &Value, types: &Value, path: &str) -> Vec<(String, Value)> {
    if let Some(reference) = schema["$ref"].as_str().or(schema["allOf"][0]["$ref"].as_str()) {
        return merged_lists(&types[reference.rsplit('/').next().unwrap()], types, path);
    }
    if schema["type"] == "array"
        && schema["x-kubernetes-patch-strategy"].as_str().is_some_and(|it| it.contains("merge"))
    {
        let own = (path.to_owned(), schema["x-kubernetes-patch-merge-key"].clone());
        return [own].into_iter().chain(merged_lists(&schema["items"], types, path)).collect();
    }
    let fields = schema["properties"].as_object().into_iter().flatten();
    fields.flat_map(|(name, field)| merged_lists(field, types, &format!("{path}/{name}"))).collect()
}
