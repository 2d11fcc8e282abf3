//! Removes fields that `apiextensions.k8s.io/v1` does not define from a CRD.
//!
//! Deckhouse installs CRDs with create and update, which drop unknown fields, and its modules rely on that for
//! documentation keys. Server-side apply rejects them.
//! See <https://kubernetes.io/docs/reference/kubernetes-api/extend-resources/custom-resource-definition-v1/>.

use std::collections::BTreeSet;

use serde_json::Value;

const SPEC: &str = "conversion group names preserveUnknownFields scope versions";
const NAMES: &str = "categories kind listKind plural shortNames singular";
const VERSION: &str =
    "additionalPrinterColumns deprecated deprecationWarning name schema selectableFields served storage subresources";
const COLUMN: &str = "description format jsonPath name priority type";
const RULE: &str = "fieldPath message messageExpression optionalOldSelf reason rule";
const SCHEMA: &str = "type description properties items required default enum format $ref $schema additionalItems \
    additionalProperties allOf anyOf definitions dependencies example exclusiveMaximum exclusiveMinimum externalDocs id \
    maxItems maxLength maxProperties maximum minItems minLength minProperties minimum multipleOf not nullable oneOf \
    pattern patternProperties title uniqueItems x-kubernetes-embedded-resource x-kubernetes-int-or-string \
    x-kubernetes-list-map-keys x-kubernetes-list-type x-kubernetes-map-type x-kubernetes-preserve-unknown-fields \
    x-kubernetes-validations";

/// Prunes a CRD and leaves any other object alone. Returns the removed keys that are not documentation and so deserve a
/// warning.
pub fn prune_unknown_fields(object: &mut Value) -> BTreeSet<String> {
    let mut removed = BTreeSet::new();
    let is_crd = object["apiVersion"] == "apiextensions.k8s.io/v1" && object["kind"] == "CustomResourceDefinition";
    let Some(spec) = object.get_mut("spec").filter(|_| is_crd) else { return removed };
    let mut prune = |node: &mut Value, known: &str| {
        let Some(fields) = node.as_object_mut() else { return };
        fields.retain(|key, _| {
            let is_known = known.split(' ').any(|it| it == key);
            if !is_known && !["x-doc", "x-example", "x-description"].iter().any(|it| key.starts_with(it)) {
                removed.insert(key.clone());
            }
            is_known
        });
    };
    prune(spec, SPEC);
    children(spec, "names").for_each(|names| prune(names, NAMES));
    let mut schemas = Vec::new();
    for version in children(spec, "versions") {
        prune(version, VERSION);
        children(version, "additionalPrinterColumns").for_each(|column| prune(column, COLUMN));
        children(version, "subresources").for_each(|it| prune(it, "scale status"));
        children(version, "schema").for_each(|it| prune(it, "openAPIV3Schema"));
        schemas.extend(version.pointer_mut("/schema/openAPIV3Schema"));
    }
    while let Some(schema) = schemas.pop() {
        prune(schema, SCHEMA);
        children(schema, "x-kubernetes-validations").for_each(|rule| prune(rule, RULE));
        for (keyword, value) in schema.as_object_mut().into_iter().flatten() {
            match (keyword.as_str(), value) {
                ("properties", Value::Object(named)) => schemas.extend(named.values_mut()),
                ("allOf" | "anyOf" | "oneOf", Value::Array(list)) => schemas.extend(list),
                ("items" | "additionalProperties" | "not", schema) => schemas.push(schema),
                _ => {}
            }
        }
    }
    removed
}

/// The value of a field, or its items if it is a list.
fn children<'a>(node: &'a mut Value, key: &str) -> std::slice::IterMut<'a, Value> {
    match node.get_mut(key) {
        Some(Value::Array(items)) => items.iter_mut(),
        Some(value) => std::slice::from_mut(value).iter_mut(),
        None => [].iter_mut(),
    }
}
