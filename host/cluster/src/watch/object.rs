//! A watched object, parsed once. `DynamicObject` would buffer, parse and serialize it again on the way to a `Value`.

use std::borrow::Cow;
use std::fmt;

use barbless_package::json::DocumentBudget;
use kube::api::{ApiResource, ObjectMeta};
use kube::core::DynamicResourceScope;
use serde::de::{Deserialize, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};

/// An object without `metadata.managedFields`.
#[derive(Debug, Clone)]
pub(super) struct WatchedObject {
    /// Only the resource version, from which the watcher resumes.
    meta: ObjectMeta,
    pub(super) fields: Map<String, Value>,
}

impl kube::Resource for WatchedObject {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(resource: &ApiResource) -> Cow<'_, str> {
        resource.kind.as_str().into()
    }

    fn group(resource: &ApiResource) -> Cow<'_, str> {
        resource.group.as_str().into()
    }

    fn version(resource: &ApiResource) -> Cow<'_, str> {
        resource.version.as_str().into()
    }

    fn plural(resource: &ApiResource) -> Cow<'_, str> {
        resource.plural.as_str().into()
    }

    fn meta(&self) -> &ObjectMeta {
        &self.meta
    }

    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.meta
    }
}

impl<'de> Deserialize<'de> for WatchedObject {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = deserializer.deserialize_map(Fields::OfObject)?;
        let version = fields.get("metadata").and_then(|it| it["resourceVersion"].as_str());
        Ok(Self { meta: ObjectMeta { resource_version: version.map(str::to_owned), ..ObjectMeta::default() }, fields })
    }
}

struct Metadata(Map<String, Value>);

impl<'de> Deserialize<'de> for Metadata {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Fields::OfMetadata).map(Self)
    }
}

enum Fields {
    OfObject,
    OfMetadata,
}

impl<'de> Visitor<'de> for Fields {
    type Value = Map<String, Value>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self::Value, A::Error> {
        let mut fields = Map::new();
        while let Some(key) = entries.next_key::<String>()? {
            let value = match (&self, key.as_str()) {
                (Self::OfObject, "metadata") => Value::Object(entries.next_value::<Metadata>()?.0),
                (Self::OfMetadata, "managedFields") => {
                    entries.next_value::<IgnoredAny>()?;
                    continue;
                }
                // The response has been measured already.
                _ => entries.next_value_seed(DocumentBudget::new(usize::MAX).stored_field())?,
            };
            fields.insert(key, value);
        }
        Ok(fields)
    }
}

#[cfg(test)]
mod tests {
    use barbless_package::json::budget::has_unreadable_part;
    use kube::ResourceExt as _;
    use serde_json::json;

    use super::*;

    #[test]
    fn an_object_that_cannot_be_read_whole_does_not_fail_its_list() {
        let nested = |levels: usize| format!("{}{}", "[".repeat(levels), "]".repeat(levels));
        let reserved = r#"{"$serde_json::private::RawValue": "{", "a": 1}"#.to_owned();
        let items =
            [nested(123), nested(124), nested(9_000), reserved].map(|it| format!(r#"{{"spec": {it}, "z": 1}}"#));
        let list = format!(r#"{{"metadata": {{}}, "items": [{}]}}"#, items.join(","));
        let list: kube::api::ObjectList<WatchedObject> = serde_json::from_str(&list).unwrap();
        let watched = Vec::from_iter(list.items.into_iter().map(|it| Value::from(it.fields)));
        assert_eq!(Vec::from_iter(watched.iter().map(has_unreadable_part)), [false, true, true, true]);
        assert!(watched.iter().all(|it| it["z"] == 1));
        assert_eq!(watched, items.map(|it| DocumentBudget::new(usize::MAX).parse_stored_object(&it).unwrap()));
    }

    #[test]
    fn only_the_managed_fields_of_the_object_itself_are_left_out() {
        let spec = json!({"metadata": {"managedFields": [1]}, "managedFields": null});
        let sent = json!({"metadata": {"name": "a", "resourceVersion": "7", "managedFields": [{}]}, "spec": spec});
        let object: WatchedObject = serde_json::from_str(&sent.to_string()).unwrap();
        assert_eq!(object.resource_version().as_deref(), Some("7"));
        assert_eq!(
            Value::from(object.fields),
            json!({"metadata": {"name": "a", "resourceVersion": "7"}, "spec": spec})
        );
    }
}
