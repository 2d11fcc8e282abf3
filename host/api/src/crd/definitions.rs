//! Generates the CRDs from the Rust types.

use std::sync::LazyLock;

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt as _;
use serde_json::{Value, json};

use super::{
    Application, ApplicationApproval, ApplicationPackage, ApplicationPackageVersion, IGNORED_MODULE_CONFIG_FIELDS,
    Module, ModuleConfig, PackageRepository,
};
use crate::identity::ApplicationId;

/// The CRDs, as JSON.
#[must_use]
pub fn crds() -> Vec<Value> {
    // Generating the schemas is slow, and as text they take little memory.
    static TEXT: LazyLock<String> = LazyLock::new(|| Value::Array(generate()).to_string());
    serde_json::from_str(&TEXT).expect("the text was written from a list")
}

fn generate() -> Vec<Value> {
    let mut application = definition(&Application::crd());
    if let Some(Value::Object(schema)) = application.pointer_mut("/spec/versions/0/schema/openAPIV3Schema") {
        // kstatus, and so Flux, takes an object without a status for ready. Generations start at 1.
        schema["properties"]["status"]["default"] = json!({"observedGeneration": 0});
        // Names of objects are made of it, and it is a part of an id with dots.
        let most = ApplicationId::NAME_MAX;
        let release = |it: &str| {
            format!(
                "(has({it}.spec.release) && has({it}.spec.release.name) ? {it}.spec.release.name : {it}.metadata.name)"
            )
        };
        schema.insert(
            "x-kubernetes-validations".to_owned(),
            json!([
                {"rule": format!("self.metadata.name.size() <= {most}"),
                 "message": format!("the name of an Application must be at most {most} characters")},
                {"rule": "!self.metadata.name.contains('.')",
                 "message": "the name of an Application must not contain dots"},
                {"rule": format!("{} == {}", release("self"), release("oldSelf")),
                 "message": "spec.release.name is immutable: create another Application"},
            ]),
        );
    }
    let mut repository = definition(&PackageRepository::crd());
    repository["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["x-kubernetes-validations"] = json!([
        {"rule": "self.metadata.name != 'local'", "message": "the name 'local' is reserved for the operator's folders"},
        {"rule": "self.metadata.name.size() <= 63", "message": "the name is a label value: at most 63 characters"},
    ]);
    let mut config = definition(&ModuleConfig::crd());
    config["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["x-kubernetes-validations"] = json!([
        {"rule": "self.metadata.name != 'global' || !(has(self.spec.enabled) || has(self.spec.maintenance))",
         "message": "global hooks always run: the ModuleConfig 'global' has only settings and their version"},
    ]);
    // Deckhouse's CRDs accept these too.
    let without_effect =
        |kind| json!({"type": kind, "description": "Accepted for compatibility with Deckhouse. Has no effect."});
    spec_properties(&mut application)["settingsVersion"] = without_effect("number");
    for field in IGNORED_MODULE_CONFIG_FIELDS {
        spec_properties(&mut config)[field] = without_effect("string");
    }
    if let Value::Array(schemes) = &mut spec_properties(&mut repository)["registry"]["properties"]["scheme"]["enum"] {
        schemes.extend(["http", "https"].map(Value::from));
    }
    vec![
        application,
        definition(&ApplicationApproval::crd()),
        definition(&ApplicationPackage::crd()),
        definition(&ApplicationPackageVersion::crd()),
        repository,
        definition(&Module::crd()),
        config,
    ]
}

fn spec_properties(crd: &mut Value) -> &mut Value {
    &mut crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]
}

fn definition(crd: &CustomResourceDefinition) -> Value {
    let mut value = serde_json::to_value(crd).expect("a definition has text keys and finite numbers only");
    if let Some(metadata) = value.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.insert(
            "labels".to_owned(),
            serde_json::json!({"heritage": "deckhouse", "app.kubernetes.io/name": "barbless"}),
        );
        // Deleting a CRD deletes all its objects.
        let against_pruning = json!({
            "helm.sh/resource-policy": "keep",
            "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
            "kustomize.toolkit.fluxcd.io/prune": "disabled",
        });
        metadata.insert("annotations".to_owned(), against_pruning);
    }
    value
}
