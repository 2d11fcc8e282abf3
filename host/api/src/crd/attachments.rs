//! The schemas of `spec.patches`, `spec.hooks` and `spec.extensions`. `barbless_package::attachment` reads the entries.

use schemars::{Schema, SchemaGenerator, json_schema};
use serde_json::{Value, json};

use crate::limits::{HOOKS_MAX, PATCHES_MAX};

fn text(description: &str) -> Value {
    json!({"type": "string", "description": description})
}

fn name(description: &str) -> Value {
    json!({"type": "string", "maxLength": 63, "pattern": "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$", "description": description})
}

fn permissions(generator: &mut SchemaGenerator, description: &str) -> Schema {
    let mut schema = super::approval::permissions(generator);
    schema.insert("description".to_owned(), description.into());
    schema
}

pub(super) fn patches(_: &mut SchemaGenerator) -> Schema {
    let pattern = |field: &str| text(&format!("Regular expression for the {field}."));
    json_schema!({"type": "array", "maxItems": PATCHES_MAX, "items": {"type": "object", "required": ["patch"], "properties": {
        "patch": text("A strategic merge patch or a JSON patch, as YAML or JSON."),
        "optional": {"type": "boolean", "description": "Whether the patch may match no object."},
        "target": {"type": "object", "description": "The objects to patch. Without it, the patch names its object.", "properties": {
            "group": pattern("API group"),
            "version": pattern("API version"),
            "kind": pattern("kind"),
            "name": pattern("name"),
            "namespace": pattern("namespace"),
            "labelSelector": text("Selector for the labels, as in kubectl."),
            "annotationSelector": text("Selector for the annotations, in the same syntax."),
        }},
    }}})
}

pub(super) fn hooks(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "array", "maxItems": HOOKS_MAX, "items": {"type": "object", "required": ["name"], "properties": {
        "name": name("Unique among the hooks and extensions."),
        "script": text("JavaScript or TypeScript that registers hooks with the SDK."),
        "scriptFrom": {
            "type": "object", "required": ["name", "key"],
            "description": "A ConfigMap in the same namespace that holds the script, in place of `script`.",
            "properties": {"name": text("Name of the ConfigMap."), "key": text("Key in its data.")},
        },
        "component": text("A WebAssembly component in place of `script`, compressed with gzip and in base64."),
        "fileName": text("The name of the script in stack traces. Its extension selects the language. Defaults to NAME.ts."),
        "imports": {
            "type": "object", "additionalProperties": {"type": "string"},
            "description": "The scripts and JSON files that the script imports, by their path relative to it.",
        },
        "permissions": permissions(generator, "What the script may do in the cluster, besides what it requests itself."),
    }}})
}

pub(super) fn extensions(generator: &mut SchemaGenerator) -> Schema {
    let required = ["packageName", "packageVersion"];
    json_schema!({"type": "array", "maxItems": HOOKS_MAX, "items": {"type": "object", "required": required, "properties": {
        "name": name("Unique among the hooks and extensions. Defaults to the name of the package."),
        "packageName": text("A package with only hooks."),
        "packageVersion": text("Its version."),
        "packageRepositoryName": text("Its PackageRepository, or `local`. Absent for an extension that ships with Barbless."),
        "digest": {
            "type": "string", "pattern": "^sha256:[a-f0-9]{64}$",
            "description": "The digest of its manifest in the repository. It may be that of a component in the Wasm OCI layout.",
        },
        "settings": {"type": "object", "x-kubernetes-preserve-unknown-fields": true, "description": "Its settings."},
        "permissions": permissions(generator, "What it may do in the cluster. Defaults to what its manifest requests."),
    }}})
}
