//! The CRDs of `crds/` are planned and upgraded by default.

use serde_json::json;

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture, in_both_modes};
use super::write;

const MANIFEST: &str = "permissions: [{apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [apply], cluster: true}]";
const PATH: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com";

in_both_modes!(
    an_upgrade_adds_a_field_to_the_crd_of_a_chart,
    a_package_without_templates_has_its_crd_planned_and_upgraded
);

fn write_crd(fixture: &ReleaseFixture, fields: &[&str]) {
    let properties = serde_json::Map::from_iter(fields.iter().map(|it| ((*it).to_owned(), json!({"type": "string"}))));
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": properties}});
    let crd = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "widgets.example.com"},
        "spec": {"group": "example.com", "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": schema}]},
    });
    write(&fixture.env.path("packages/web/crds/widgets.yaml"), crd.to_string().as_bytes());
}

async fn live_fields(fixture: &ReleaseFixture) -> Vec<String> {
    let crd = fixture.env.request("GET", PATH, &json!({})).await.unwrap();
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"].as_object().unwrap().keys().cloned().collect()
}

async fn an_upgrade_adds_a_field_to_the_crd_of_a_chart(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[("package.yaml", MANIFEST)]).await;
    fixture.env.api.alone().await;
    write_crd(&fixture, &["size"]);
    fixture.upgrade("", 0).await;

    write(&fixture.env.path("packages/web/Chart.yaml"), b"{apiVersion: v2, name: web, version: 2.0.0}");
    write_crd(&fixture, &["colour", "size"]);
    fixture.upgrade("", 0).await;
    assert_eq!(live_fields(&fixture).await, ["colour", "size"]);
}

async fn a_package_without_templates_has_its_crd_planned_and_upgraded(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[]).await;
    let env = &fixture.env;
    env.api.alone().await;
    std::fs::remove_dir_all(env.path("packages/web")).unwrap();
    let publish = |version: &str, permissions: &str, fields: &[&str]| {
        let manifest = format!("type: Application\nname: web\nversion: {version}\n{permissions}");
        write(&env.path("packages/web/package.yaml"), manifest.as_bytes());
        write_crd(&fixture, fields);
    };
    publish("1.0.0", "", &["size"]);
    assert!(run(env, "lint packages/web", 1).await.contains("CustomResourceDefinition"));

    for (version, fields, change) in
        [("1.0.0", &["size"][..], "1 to create"), ("2.0.0", &["colour", "size"], "1 to change")]
    {
        publish(version, MANIFEST, fields);
        let shown = fixture.upgrade("", 0).await;
        assert!(shown.contains(change), "{shown}");
        assert_eq!(live_fields(&fixture).await, fields);
    }
}
