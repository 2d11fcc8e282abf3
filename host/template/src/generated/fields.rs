//! Objects as a flat map from fields to text.

use std::collections::BTreeMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::state::Output;

/// `-----BEGIN` in base64, as in a `caBundle`.
const ENCODED_PEM: &str = "LS0tLS1CRUdJT";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct ObjectId {
    pub(super) kind: String,
    /// Empty for the namespace of the release, which manifests may omit.
    pub(super) namespace: String,
    pub(super) name: String,
}

/// Stable names for objects whose names are generated.
pub(super) type Aliases = BTreeMap<ObjectId, ObjectId>;

impl ObjectId {
    pub(super) fn of(object: &Json, release_namespace: &str) -> Self {
        // No valid name is longer, and each field has a copy.
        let text = |value: &Json| value.as_str().unwrap_or_default().chars().take(253).collect::<String>();
        let namespace = Some(text(&object["metadata"]["namespace"])).filter(|it| it != release_namespace);
        Self {
            kind: text(&object["kind"]),
            namespace: namespace.unwrap_or_default(),
            name: text(&object["metadata"]["name"]),
        }
    }

    pub(super) fn holds_data(&self) -> bool {
        self.kind == "Secret" || self.kind == "ConfigMap"
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Field {
    pub(super) object: ObjectId,
    /// List items are addressed by `name`. Those without one share a path, since their positions shift.
    pub(super) path: String,
}

impl Field {
    /// The key, if this is an entry of a Secret or ConfigMap.
    pub(super) fn data_key(&self) -> Option<&str> {
        self.path.strip_prefix("/data/").filter(|_| self.object.holds_data())
    }

    pub(super) fn is_secret(&self) -> bool {
        self.object.kind == "Secret" && self.data_key().is_some()
    }

    /// The key of a Secret, or the name of a container's variable.
    pub(super) fn password_name(&self) -> Option<&str> {
        if self.is_secret() {
            return self.data_key();
        }
        Some(self.path.strip_suffix("]/value")?.rsplit_once("/env[")?.1)
    }

    /// The last key of its path.
    pub(super) fn name(&self) -> &str {
        let last = self.path.rsplit('/').next().unwrap_or_default();
        last.split('[').next().unwrap_or_default()
    }

    /// Whether it is an annotation of a Pod template, also in a custom resource.
    pub(super) fn is_pod_annotation(&self) -> bool {
        const PARENTS: [&str; 4] = [
            "/template/metadata/annotations/",
            "/podTemplate/metadata/annotations/",
            "/podMetadata/annotations/",
            "/podAnnotations/",
        ];
        self.path.starts_with("/spec/") && PARENTS.iter().any(|parent| self.path.contains(parent))
    }

    /// Whether a new value restarts Pods or runs a Job again.
    pub(super) fn is_trigger(&self) -> bool {
        const LABELS: [&str; 4] =
            ["/template/metadata/labels/", "/podTemplate/metadata/labels/", "/podMetadata/labels/", "/podLabels/"];
        self.is_pod_annotation()
            || (self.object.kind == "Job" && self.path == "/metadata/name")
            || (self.path.starts_with("/spec/") && LABELS.iter().any(|parent| self.path.contains(parent)))
    }

    pub(super) fn secret_key(&self) -> Option<(String, String)> {
        Some((self.object.name.clone(), self.data_key().filter(|_| self.is_secret())?.to_owned()))
    }
}

/// The items of a list, or the object itself.
pub(super) fn items(object: &Json) -> &[Json] {
    let is_list = object["kind"].as_str().is_none_or(|kind| kind.ends_with("List"));
    object["items"].as_array().filter(|_| is_list).map_or(std::slice::from_ref(object), Vec::as_slice)
}

/// Secret data is decoded, and `stringData` counts as `data`.
#[derive(Default)]
pub(super) struct Fields(pub(super) BTreeMap<Field, String>);

impl Fields {
    pub(super) fn of<'a>(objects: impl IntoIterator<Item = &'a Json>, namespace: &str) -> Self {
        Self::aliased(objects, namespace, &Aliases::new())
    }

    pub(super) fn aliased<'a>(objects: impl IntoIterator<Item = &'a Json>, namespace: &str, aliases: &Aliases) -> Self {
        let mut fields = Self::default();
        for object in objects.into_iter().flat_map(items) {
            let id = ObjectId::of(object, namespace);
            fields.add(aliases.get(&id).unwrap_or(&id), "", object);
        }
        fields
    }

    fn add(&mut self, object: &ObjectId, path: &str, value: &Json) {
        /// Each field has a copy of its path, so a long key with many children must not be kept whole.
        const PATH_BYTES_MAX: usize = 512;
        let path = &path[..path.floor_char_boundary(PATH_BYTES_MAX)];
        let mut text = match value {
            Json::Object(map) => {
                // CRD schemas are most of the output of some charts.
                let entries = map.iter().filter(|(key, _)| *key != "openAPIV3Schema");
                return entries.for_each(|(key, value)| self.add(object, &format!("{path}/{key}"), value));
            }
            Json::Array(items) => {
                let name = |item: &Json| format!("{path}[{}]", item["name"].as_str().unwrap_or_default());
                return items.iter().for_each(|item| self.add(object, &name(item), item));
            }
            Json::Null => return,
            Json::String(text) => text.clone(),
            scalar => scalar.to_string(),
        };
        let mut field = Field { object: object.clone(), path: path.to_owned() };
        // Binary data stays encoded, as `randBytes` returns it.
        if (field.is_secret() || text.starts_with(ENCODED_PEM))
            && let Ok(Ok(decoded)) = STANDARD.decode(text.replace(['\r', '\n'], "")).map(String::from_utf8)
        {
            text = decoded;
        }
        if let Some(key) = path.strip_prefix("/stringData/") {
            field.path = format!("/data/{key}");
        }
        self.0.entry(field).and_modify(|earlier| earlier.extend(["\n", &text])).or_insert(text);
    }

    pub(super) fn get(&self, field: &Field) -> Option<&str> {
        self.0.get(field).map(String::as_str)
    }

    pub(super) fn has(&self, field: &Field) -> bool {
        self.0.contains_key(field)
    }

    /// The fields that differ, or that only one side has.
    pub(super) fn changed<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a Field> {
        let differing = self.0.iter().filter(|(field, text)| other.0.get(field) != Some(text)).map(|(field, _)| field);
        differing.chain(other.0.keys().filter(|field| !self.has(field)))
    }

    /// The fields that contain a value, each with the text before it.
    pub(super) fn containing<'a>(&'a self, value: &'a Output) -> impl Iterator<Item = (&'a Field, &'a str)> {
        self.0.iter().filter_map(|(field, text)| Some((field, &text[..value.position_in(text)?])))
    }
}
