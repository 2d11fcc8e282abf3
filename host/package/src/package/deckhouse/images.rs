//! Registry and image digests, in the places where Deckhouse's lib-helm looks for them.
//!
//! A package that is read from a folder has no registry of its own, and one that was not built has no digests. The
//! platform value `modulesImages` supplies both.

use serde_json::{Map, Value, json};

use crate::catalogue::repository::{camel_case, package_root};
use crate::json::merge;
use crate::package::Package;
use crate::package::module::values_key;
use crate::values::GLOBAL;

/// `.Application.Package` or `.Module.Package`. `registry` is that of the package's repository.
#[must_use]
pub fn package_context(package: &Package, registry: Option<Value>, global: &Value) -> Value {
    let is_local = registry.is_none();
    let mut context = package_root(package, registry);
    if is_local {
        set_registry(&mut context, &global["modulesImages"]["registry"]);
    }
    let name = &package.manifest.name;
    let repository = context["Registry"]["repository"].as_str().filter(|it| !it.is_empty());
    let prefix = repository.map(|it| format!("{it}/{name}@")).unwrap_or_default();
    let mut digests = platform_digests(package, global).cloned().unwrap_or_default();
    for (image, digest) in &digests {
        if let (Value::Null, Some(digest)) = (&context["Images"][image], digest.as_str()) {
            context["Images"][image] = format!("{prefix}{digest}").into();
        }
    }
    digests.extend(package.images.iter().map(|(image, digest)| (camel_case(image), json!(digest))));
    digests.extend(package.images.iter().map(|(image, digest)| (image.clone(), json!(digest))));
    context["Digests"] = digests.into();
    context
}

/// `.Module.Package`. Also adds `<module>.registry` and the module's digests to `values`, the `.Values` of its templates.
pub fn module_context(package: &Package, registry: Option<Value>, values: &mut Value) -> Value {
    let key = values_key(&package.manifest.name);
    let mut global = json!({"modulesImages": values[GLOBAL]["modulesImages"]});
    let is_setting = package.settings_schema.as_ref().is_some_and(|it| it.properties().contains("registry"));
    let own = values[&key]["registry"].clone();
    if !is_setting && own.is_object() {
        merge(&mut global, &json!({"modulesImages": {"registry": own}}));
    }
    let context = package_context(package, registry, &global);
    let registry = &context["Registry"];
    if !is_setting && values[&key].is_object() && registry["repository"] != "" {
        let mut injected =
            json!({"dockercfg": registry["dockercfg"], "scheme": registry["scheme"], "ca": registry["ca"]});
        // With `base`, lib-helm adds the module's name to the repository. The platform's own images are not stored that way.
        let has_platform_images = package.images.is_empty() && platform_digests(package, &global).is_some();
        if !has_platform_images || super::templates(package).any(|it| it.contains(&format!("{key}.registry"))) {
            injected["base"] = registry["repository"].clone();
        }
        if !own.is_null() {
            merge(&mut injected, &own);
        }
        values[&key]["registry"] = injected;
    }
    if !package.images.is_empty() {
        merge(values, &json!({GLOBAL: {"modulesImages": {"digests": {key: context["Digests"]}}}}));
    }
    context
}

pub(super) fn platform_digests<'a>(package: &Package, global: &'a Value) -> Option<&'a Map<String, Value>> {
    global["modulesImages"]["digests"][values_key(&package.manifest.name)].as_object()
}

fn set_registry(context: &mut Value, values: &Value) {
    let Some(base) = values["base"].as_str() else { return };
    merge(&mut context["Registry"], &json!({"repository": base.trim_matches('/'), "scheme": "HTTPS"}));
    for key in ["dockercfg", "scheme", "CA", "ca"].into_iter().filter(|key| values[key].is_string()) {
        context["Registry"][key.to_lowercase()] = values[key].clone();
    }
}
