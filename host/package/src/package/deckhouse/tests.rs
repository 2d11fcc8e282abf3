use serde_json::{Value, json};

use super::*;
use crate::package::PackageSource;
use crate::package::requirement::Platform;

fn load(files: &[(&str, &str)]) -> Package {
    let source = PackageSource::new().with("module.yaml", "name: web-shop");
    Package::load(files.iter().fold(source, |source, (path, text)| source.with(path, text))).unwrap()
}

#[test]
fn only_keywords_are_pruned_from_a_crd() {
    let crd = |version: Value| json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": {"versions": [version]}});
    let mut written = crd(json!({"subresources": {"status": {}, "download": {}}, "schema": {"openAPIV3Schema": {
        "x-doc-skip": true,
        "properties": {"x-doc-name": {"default": {"x-doc-a": 1}, "items": {"oneOf": [{"x-examples": [], "tpye": 1}]}}},
        "additionalProperties": {"x-kubernetes-int-or-string": true, "x-doc-default": 1},
    }}}));
    assert_eq!(Vec::from_iter(crd::prune_unknown_fields(&mut written)), ["download", "tpye"]);
    let expected = crd(json!({"subresources": {"status": {}}, "schema": {"openAPIV3Schema": {
        "properties": {"x-doc-name": {"default": {"x-doc-a": 1}, "items": {"oneOf": [{}]}}},
        "additionalProperties": {"x-kubernetes-int-or-string": true},
    }}}));
    assert_eq!(written, expected);
}

#[test]
fn hooks_are_listed_but_not_libraries_or_component_sources() {
    let mut scan = ignored::HookScan::default();
    scan.add("hooks/batch", b"\x7fELF");
    scan.add("hooks/sub/run", b"#!/b");
    for path in "a.py go/a/b.go go/main.go lib/a.py a_test.go README.md rust/a.sh rust/Cargo.toml tiny/a.go".split(' ')
    {
        scan.add(&format!("hooks/{path}"), b"text");
    }
    let source = PackageSource::new().with("hooks/tiny.wasm", "").with(ignored::IGNORED_HOOKS, "hooks/old\n");
    let package = Package::load(scan.record(source.with("module.yaml", "name: a"))).unwrap();
    let expected = ["hooks/a.py", "hooks/batch", "hooks/go/", "hooks/old", "hooks/sub/run"];
    assert_eq!(Vec::from_iter(ignored::hooks(&package)), expected);
    let global = load(&[("module.yaml", "name: global"), ("start.sh", "")]);
    assert_eq!(Vec::from_iter(ignored::hooks(&global)), ["start.sh"]);
    assert_eq!(ignored::warnings(&load(&[("start.sh", "")])), [""; 0]);
}

#[test]
fn a_hook_that_cannot_run_is_refused_until_it_is_skipped() {
    let (module, chart) = (("module.yaml", "name: a"), ("Chart.yaml", "{apiVersion: v2, name: a, version: 1.0.0}"));
    for (manifest, path, skipped, is_refused) in [
        (module, "hooks/backup.sh", "", true),
        (module, "hooks/backup.sh", "hooks/other.sh", true),
        (module, "hooks/backup.sh", "hooks/backup.sh", false),
        (module, "enabled", "", false),
        (chart, "hooks/backup.sh", "", false),
    ] {
        let package = Package::load(PackageSource::new().with(manifest.0, manifest.1).with(path, "#!/bin/sh")).unwrap();
        let result = ignored::refuse_foreign_hooks(&package, &[skipped.to_owned()]);
        assert_eq!(result.is_err(), is_refused, "{manifest:?} {path} {skipped}");
    }
}

#[test]
fn fields_without_effect_are_named() {
    let package = load(&[
        ("module.yaml", "name: a\nrequirements: {bootstrapped: 'true'}\nupdate: {versions: []}"),
        ("openapi/config-values.yaml", "properties: {size: {tpye: string}}"),
    ]);
    let expected = "these fields have no effect: module.yaml: requirements.bootstrapped, module.yaml: update, \
                    openapi/config-values.yaml: properties.size.tpye";
    assert_eq!(ignored::condition(&package).unwrap().message, expected);
}

#[test]
fn a_package_yaml_without_a_type_adds_requirements_to_a_module() {
    let package = load(&[
        ("module.yaml", "name: a\nrequirements: {deckhouse: '>= 1'}"),
        ("package.yaml", "apiVersion: v2\nsubscribe: {}\nrequirements: {modules: {anyOf: [{modules: [{name: b}]}]}}"),
    ]);
    let unmet = package.manifest.requirements.unmet(&Platform::default());
    assert_eq!(Vec::from_iter(unmet.iter().map(|it| it.required.as_str())), [">= 1", "one of b"]);
    assert_eq!(ignored::condition(&package).unwrap().message, "these fields have no effect: package.yaml: subscribe");
}

#[test]
fn a_module_gets_its_registry_and_digests_in_both_layouts() {
    let digest = format!("sha256:{:064}", 1);
    let package = load(&[("images_digests.json", &json!({"web-app": digest}).to_string())]);
    let images =
        json!({"registry": {"base": "r.example/m/", "dockercfg": "e30="}, "digests": {"webShop": {"webApp": "old"}}});
    let given = json!({"global": {"modulesImages": images}, "webShop": {}});

    let mut values = given.clone();
    let context = images::module_context(&package, None, &mut values);
    assert_eq!(context["Registry"]["repository"], "r.example/m");
    assert_eq!(context["Digests"], json!({"web-app": digest, "webApp": digest}));
    assert_eq!(values["global"]["modulesImages"]["digests"]["webShop"], context["Digests"]);
    assert_eq!(
        values["webShop"]["registry"],
        json!({"base": "r.example/m", "dockercfg": "e30=", "scheme": "HTTPS", "ca": ""})
    );

    let mut values = given.clone();
    values["webShop"]["registry"] = json!({"base": "own.example"});
    assert_eq!(images::module_context(&package, None, &mut values)["Registry"]["repository"], "own.example");

    let mut values = given;
    assert_eq!(images::module_context(&load(&[]), None, &mut values)["Digests"], json!({"webApp": "old"}));
    assert_eq!(values["webShop"]["registry"].get("base"), None, "images of the platform keep their names");
}

#[test]
fn the_assumed_platform_meets_the_requirements() {
    for constraint in [">= 1.70", "~1.68", "> 1.2, < 1.4", "> 3", "< 1", "1.2.3", "!= 2.0.0", "> 1.2.3, < 1.3"] {
        let module = |name| json!({"name": name, "constraint": constraint});
        let modules = json!({
            "mandatory": [module("a")], "anyOf": [{"name": "g", "modules": [module("b"), module("c")]}],
            "conditional": [module("d")], "noneOf": [{"name": "h", "modules": [module("e")]}],
        });
        let manifest = json!({"name": "m", "requirements": {"deckhouse": constraint, "modules": modules}});
        let (package, mut platform) = (load(&[("module.yaml", &manifest.to_string())]), Platform::default());
        assert_eq!(assumptions::meet_requirements(&mut platform, &[&package]).len(), 3);
        assert_eq!(package.manifest.requirements.unmet(&platform), [], "{constraint}");
    }
}

#[test]
fn given_values_are_split_into_settings_and_hook_values() {
    let internal = "properties: {internal: {properties: {key: {x-examples: [a]}, crt: {x-examples: [b]}}}}";
    let package = load(&[
        ("openapi/config-values.yaml", "properties: {size: {}}"),
        ("openapi/values.yaml", internal),
        ("hooks/cert.py", ""),
    ]);
    let compute = |given: Value| overrides::compute(&package, given.as_object().unwrap().clone());
    let mut own = json!({"size": 2, "internal": {"key": "k"}, "registry": {"base": "r"}});
    let computed = compute(json!({"webShop": own})).unwrap();
    assert_eq!((&*computed.values, &*computed.settings), (&own, &json!({"size": 2})));
    assert_eq!(compute(json!({"szie": 2})).unwrap_err()[0].reason, "UnknownKey");
    let mut platform = Platform::default();
    assert!(overrides::fill_examples(&package, &platform, &mut own).is_empty());
    assumptions::add_placeholder_values(&mut platform);
    assert_eq!(overrides::fill_examples(&package, &platform, &mut own), ["internal.crt"]);
    assert_eq!(own["internal"], json!({"key": "k", "crt": "b"}));
}

#[test]
fn defaults_of_settings_reach_objects_of_static_values() {
    let schema = "properties: {web: {properties: {host: {}, port: {default: 80}}}}";
    let package = load(&[("openapi/config-values.yaml", schema), ("values.yaml", "webShop: {web: {host: a}}")]);
    let computed = overrides::compute(&package, serde_json::Map::new()).unwrap();
    assert_eq!(*computed.values, json!({"web": {"host": "a", "port": 80}}));
}
