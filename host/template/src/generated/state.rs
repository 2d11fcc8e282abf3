//! The stored form of generated values.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde::{Deserialize, Serialize};

use super::fields::{Field, ObjectId};
use crate::{funcs::crypto::certificate::inspect, object::Object, value::Value};

/// How much is kept of values whose fields are not rendered at present. Release records are limited in size.
const DORMANT_BYTES_MAX: usize = 64 << 10;
/// A shorter string may occur in a field by chance.
pub(super) const DISTINCTIVE_BYTES: usize = 8;

/// The generated values of a release. The serialized form contains them in clear text.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct GeneratedValues {
    /// The seed of placeholders. It is fixed, so that the same templates always lead to the same fields.
    pub(super) salt: Option<[u8; 32]>,
    pub(super) entries: Vec<Entry>,
    /// How often each `SECRET/KEY` was rotated.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) rotations: BTreeMap<String, u32>,
    /// Rotated values that `lookup` keeps, until their Secrets have them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) replacements: Vec<Replacement>,
}

/// A generated string in a field of an object. It has no `Debug`, because it is secret.
pub struct Password<'a> {
    /// The kind of the object.
    pub kind: &'a str,
    /// The name of the object.
    pub object: &'a str,
    /// The key, or the name of the variable or the field.
    pub key: &'a str,
    /// Whether it is in a Secret or a variable of a container. Elsewhere, only a name tells that it is a password.
    pub is_in_usual_place: bool,
    /// Whether the earlier values did not have it for this key.
    pub is_new: bool,
    /// The word before it in the field.
    pub label: &'a str,
    value: &'a str,
    /// `None` if the key has it in another form, such as a hash.
    text: Option<&'a str>,
}

impl Password<'_> {
    /// Whether both come from one generated value.
    pub fn is_same(&self, other: &Self) -> bool {
        self.value == other.value
    }

    /// Whether the earlier values had it for this key, and `other` is the same password in a key that had it unchanged.
    pub fn is_known_from(&self, other: &Self, content_of_other: impl FnOnce() -> Option<Vec<u8>>) -> bool {
        let same = self.text.filter(|it| !self.is_new && other.text == Some(it));
        same.is_some_and(|text| content_of_other().is_some_and(|it| it == text.as_bytes()))
    }

    /// Whether it takes the place of another password in the old content of its key. It may also be a new line of a file.
    pub fn replaces(&self, old: &[u8]) -> bool {
        let old = String::from_utf8_lossy(old);
        !old.is_empty() && old.contains(self.label) && self.text.map_or(self.is_new, |it| !old.contains(it))
    }
}

/// A new value for a key of a Secret. Both values are in base64.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Replacement {
    pub(super) secret: ObjectId,
    pub(super) key: String,
    pub(super) old: String,
    pub(super) new: String,
}

/// One call of a generating function, and its result.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The function, with the arguments that decide the shape of its result: `randAlphaNum 16`.
    pub(super) function: String,
    /// Digest of the includes and loop items that led to the call. Unique in a render.
    pub(super) path: String,
    /// Digest of the loop items alone.
    pub(super) loops: String,
    /// For each loop item that has no name, the checksums of its string fields.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) traits: Vec<Vec<u32>>,
    /// Digest of all arguments; unknown for an imported value.
    pub(super) arguments: Option<String>,
    pub(super) value: Output,
    /// Where the value landed, if that could be determined.
    pub(super) fields: Option<Vec<Landing>>,
    /// Whether the last render did not use it.
    pub(super) dormant: bool,
}

/// A field that depends on a value.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Landing {
    pub(super) field: Field,
    /// The word before the value, which tells the values of one file apart. It may be empty.
    pub(super) label: String,
    /// Whether the field contains the value unchanged.
    pub(super) verbatim: bool,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum Output {
    Int(i64),
    Text(String),
    Certificate { cert: String, key: String },
}

impl GeneratedValues {
    pub(super) fn new(salt: [u8; 32], mut entries: Vec<Entry>, mut unused: Vec<Entry>) -> Self {
        unused.retain(|entry| entry.field_names().next().is_some());
        unused.sort_by_key(|entry| !entry.field_names().any(Field::is_secret));
        let mut room = DORMANT_BYTES_MAX;
        for entry in unused {
            let entry = Entry { dormant: true, ..entry };
            if let Some(left) = room.checked_sub(serde_json::json!(entry).to_string().len()) {
                room = left;
                entries.push(entry);
            }
        }
        Self { salt: (!entries.is_empty()).then_some(salt), entries, ..Self::default() }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The strings and private keys to redact. Parts of object names are public, and are left out.
    pub fn secrets(&self) -> impl Iterator<Item = &str> {
        let secret = self.entries.iter().filter(|entry| !entry.field_names().any(|it| it.path == "/metadata/name"));
        secret.filter_map(|entry| match &entry.value {
            Output::Text(text) | Output::Certificate { key: text, .. } => Some(text.as_str()),
            Output::Int(_) => None,
        })
    }

    /// The `SECRET/KEY` entries that have one of them.
    pub fn secret_keys(&self) -> BTreeSet<String> {
        let fields = self.entries.iter().filter(|entry| !entry.dormant).flat_map(Entry::field_names);
        fields.filter_map(Field::secret_key).map(|(secret, key)| format!("{secret}/{key}")).collect()
    }

    /// The name and key of each Secret entry that has or had one of them, also one that `lookup` keeps.
    pub fn all_secret_keys(&self) -> impl Iterator<Item = (String, String)> {
        self.entries.iter().flat_map(Entry::field_names).filter_map(Field::secret_key)
    }

    /// The random strings in objects. `earlier` are the values of the deployed revision.
    pub fn passwords<'a>(&'a self, earlier: &Self) -> Vec<Password<'a>> {
        let is_password =
            |it: &&Entry| !it.dormant && (it.function.starts_with("rand") || it.function.starts_with("uuid"));
        let mut passwords = Vec::new();
        for entry in self.entries.iter().filter(is_password).filter(|it| !is_trigger(it)) {
            let Output::Text(text) = &entry.value else { continue };
            for landing in entry.landings() {
                let usual_name = landing.field.password_name();
                let had_it =
                    |it: &Entry| it.value == entry.value && it.field_names().any(|field| *field == landing.field);
                passwords.push(Password {
                    kind: &landing.field.object.kind,
                    object: &landing.field.object.name,
                    key: usual_name.unwrap_or_else(|| landing.field.name()),
                    is_in_usual_place: usual_name.is_some(),
                    value: text,
                    label: &landing.label,
                    text: landing.verbatim.then_some(text),
                    is_new: !earlier.entries.iter().any(had_it),
                });
            }
        }
        passwords
    }

    /// When the next certificate is due for renewal, in milliseconds since 1970.
    pub fn next_renewal_unix_ms(&self) -> Option<i64> {
        let used = self.entries.iter().filter(|it| !it.dormant && it.fields.as_ref().is_none_or(|it| !it.is_empty()));
        used.filter_map(|entry| entry.value.renewal_unix_ms()).min()
    }

    /// Forgets the values of a Secret, or of one of its keys, so that the next render generates new ones. Returns whether
    /// there were any. Values that the templates read with `lookup` do not count.
    pub fn rotate(&mut self, secret: &str, key: Option<&str>) -> bool {
        let is_named = |entry: &mut Entry| {
            let mut keys = entry.field_names().filter_map(Field::secret_key);
            !entry.dormant && keys.any(|found| found.0 == secret && key.is_none_or(|key| found.1 == key))
        };
        let rotated = Vec::from_iter(self.entries.extract_if(.., is_named));
        self.count_rotations(&rotated);
        !rotated.is_empty()
    }

    /// Gives a Secret, or one of its keys, the values of an earlier state again.
    pub fn undo_rotation(&mut self, secret: &str, key: Option<&str>, earlier: &Self) {
        let keys_of = |entry: &Entry| Vec::from_iter(entry.field_names().filter_map(Field::secret_key));
        let is_named =
            |entry: &Entry| keys_of(entry).iter().any(|it| it.0 == secret && key.is_none_or(|key| it.1 == key));
        for (secret, key) in self.entries.extract_if(.., |it| is_named(it)).flat_map(|it| keys_of(&it)) {
            self.replacements.retain(|it| it.secret.name != secret || it.key != key);
            let name = format!("{secret}/{key}");
            match earlier.rotations.get(&name) {
                Some(count) => self.rotations.insert(name, *count),
                None => self.rotations.remove(&name),
            };
        }
        self.entries.extend(earlier.entries.iter().filter(|it| is_named(it)).cloned());
    }

    /// Forgets the values that only annotations of Pods depend on. Charts use them to restart Pods in an upgrade:
    /// <https://helm.sh/docs/howto/charts_tips_and_tricks/#automatically-roll-deployments>.
    pub fn forget_pod_annotations(&mut self) {
        self.entries.retain(|entry| !is_for_pod_annotations(entry));
    }

    /// Also forgets those in labels of Pods and in names of Jobs.
    pub fn forget_triggers(&mut self) {
        self.entries.retain(|entry| !is_trigger(entry));
    }

    /// Replaces those values with the ones of an earlier state.
    pub fn restore_triggers(&mut self, earlier: Self) {
        self.forget_triggers();
        self.entries.extend(earlier.entries.into_iter().filter(is_trigger));
    }

    /// Takes the passwords that somebody has put into Secrets, where no `lookup` can find them.
    pub fn follow_edits_of(&mut self, secrets: &[serde_json::Value], namespace: &str) {
        let live = super::fields::Fields::of(secrets, namespace);
        let mut edited = Vec::new();
        for entry in &mut self.entries {
            let before = entry.clone();
            entry.follow_edit(|field| live.0.get(field).cloned());
            edited.extend((*entry != before).then_some(before));
        }
        self.count_rotations(&edited);
    }

    pub(super) fn count_rotations<'a>(&mut self, entries: impl IntoIterator<Item = &'a Entry>) {
        let keys = entries.into_iter().flat_map(Entry::field_names).filter_map(Field::secret_key);
        for (secret, key) in BTreeSet::from_iter(keys) {
            let count = self.rotations.entry(format!("{secret}/{key}")).or_default();
            *count = count.saturating_add(1);
        }
    }

    /// The `SECRET/KEY` entries that were rotated after an earlier state, by [`Self::rotate`] or by deleting or editing the Secret.
    pub fn rotated_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = &'a str> {
        self.rotations.iter().filter(|(key, count)| earlier.rotations.get(*key) < Some(count)).map(|(key, _)| &**key)
    }
}

impl fmt::Debug for GeneratedValues {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "GeneratedValues({})", self.entries.len())
    }
}

impl Entry {
    pub(super) fn landings(&self) -> &[Landing] {
        self.fields.as_deref().unwrap_or_default()
    }

    pub(super) fn field_names(&self) -> impl Iterator<Item = &Field> {
        self.landings().iter().map(|landing| &landing.field)
    }

    /// Follows an edit in the cluster, so that the old value cannot come back. A Secret key that held just the value gives
    /// the new one. Returns false if the value was replaced in another way, and has to be forgotten.
    pub(super) fn follow_edit(&mut self, live: impl Fn(&Field) -> Option<String>) -> bool {
        let texts = self.landings().iter().filter(|it| it.verbatim).filter_map(|it| Some((it, live(&it.field)?)));
        let edits = Vec::from_iter(texts.filter(|(_, text)| self.value.position_in(text).is_none()));
        let is_whole = |(landing, text): &&(&Landing, String)| {
            landing.field.is_secret() && landing.label.is_empty() && !text.is_empty() && !text.contains('\n')
        };
        let is_string =
            ["randAlpha", "randAscii", "randNumeric", "uuidv4"].iter().any(|it| self.function.starts_with(it));
        match edits.iter().find(is_whole).filter(|_| is_string) {
            Some((_, text)) => self.value = Output::Text(text.clone()),
            None => return edits.is_empty(),
        }
        true
    }
}

impl Output {
    pub(super) fn of(value: &Value) -> Option<Self> {
        match value {
            Value::Int(number) => Some(Self::Int(*number)),
            Value::Str(text) => Some(Self::Text(text.to_string())),
            Value::Object(object) => match &**object {
                Object::Certificate { cert, key } => Some(Self::Certificate { cert: cert.clone(), key: key.clone() }),
                _ => None,
            },
            _ => None,
        }
    }

    pub(super) fn to_value(&self) -> Value {
        match self.clone() {
            Self::Int(number) => Value::Int(number),
            Self::Text(text) => Value::str(text),
            Self::Certificate { cert, key } => Value::object(Object::Certificate { cert, key }),
        }
    }

    pub(super) fn parts(&self) -> [&str; 2] {
        match self {
            Self::Int(_) => ["", ""],
            Self::Text(text) => [text, ""],
            Self::Certificate { cert, key } => [cert, key],
        }
    }

    /// Where a text contains the value. PEM is recognized by its first line of data, which survives indentation.
    pub(super) fn position_in(&self, text: &str) -> Option<usize> {
        self.parts().into_iter().find_map(|part| {
            let needle = if part.starts_with("-----BEGIN") { part.lines().nth(1)? } else { part };
            (DISTINCTIVE_BYTES..=text.len()).contains(&needle.len()).then(|| text.find(needle))?
        })
    }

    pub(super) fn lacks_key(&self) -> bool {
        matches!(self, Self::Certificate { key, .. } if key.is_empty())
    }

    /// A certificate is renewed 30 days before it expires, but not before two thirds of its lifetime.
    pub(super) fn renewal_unix_ms(&self) -> Option<i64> {
        const MARGIN_MS: i64 = 30 * 86_400_000;
        let Self::Certificate { cert, .. } = self else { return None };
        let (start, end) = inspect::validity_unix_ms(cert)?;
        (end > start).then(|| end - MARGIN_MS.min((end - start) / 3))
    }
}

fn is_for_pod_annotations(entry: &Entry) -> bool {
    !entry.landings().is_empty() && entry.field_names().all(Field::is_pod_annotation)
}

/// A value that is also in a selector, a Secret or the name of a PVC has to stay.
fn is_trigger(entry: &Entry) -> bool {
    let may_change = |field: &Field| {
        field.is_trigger()
            || field.object.kind == "Job"
            || ["/metadata/labels/", "/metadata/annotations/"].iter().any(|it| field.path.starts_with(it))
    };
    entry.field_names().any(Field::is_trigger) && entry.field_names().all(may_change)
}
