//! The one list of secrets that a release's output is redacted with, from its records and its render.
//!
//! A template or hook can copy a secret into an ordinary object or into the notes. Only the process that rendered the
//! revision knows that this text is secret, so it lists such `copied_secrets` in the record.

use barbless_cluster::{NewRevision, Record};
use barbless_package::package::Package;
use barbless_package::run::ValuesChange;
use barbless_package::values::Patches;
use barbless_template::GeneratedValues;
use serde_json::{Map, Value};

use super::Redactor;
use super::revisions::pair_settings;
use super::secrets::Secrets;
use super::secrets::output::RunOutput;

/// Bytes of the copied secrets that one record lists.
const COPIED_BYTES_MAX: usize = 64 * 1024;

/// Everything that a command or a view has read of a release.
#[derive(Default)]
pub struct SecretSources<'a> {
    /// Its release records.
    pub records: &'a [Record],
    /// Rendered objects, live objects, and those that hooks read or write.
    pub objects: Vec<&'a Value>,
    /// Settings and values.
    pub documents: Vec<&'a Value>,
    /// The secrets that were found in the output of hook runs.
    pub of_runs: Vec<&'a String>,
    /// What its reconciler has found to be secret.
    pub known: Option<&'a Secrets>,
}

impl SecretSources<'_> {
    /// What is secret in any of the sources.
    pub fn secrets(self) -> Secrets {
        let Self { records, objects, documents, of_runs, known } = self;
        let mut current = Secrets::of(objects, documents.iter().copied()).with(of_runs);
        if let Some(known) = known {
            current = current.union(known);
        }
        let recorded = Redactor::default();
        for record in records {
            recorded.add_record(record, None);
            recorded.add_texts(replaced_secrets(record, &documents, &current));
        }
        current.union(&recorded.secrets())
    }
}

/// The values of hooks in a record that a secret has replaced since. Records of 0.1.2 and earlier list no copied secrets.
fn replaced_secrets(record: &Record, documents: &[&Value], current: &Secrets) -> Vec<String> {
    let mut pairs = Vec::new();
    for change in record.patches.entries().iter().map(|it| &it.change) {
        let Some(recorded) = &change.value else { continue };
        for value in documents.iter().filter_map(|it| it.pointer(&change.pointer)) {
            pair_settings(recorded, value, &mut pairs);
        }
    }
    pairs.sort_unstable();
    pairs.dedup();
    pairs.into_iter().filter(|(old, new)| old != new && current.mask_text(new) != *new).map(|(old, _)| old).collect()
}

/// The document that a change makes of nothing: what the names of its fields say about secrets is said here too.
pub(crate) fn nested(change: &ValuesChange) -> Value {
    let value = change.value.clone().unwrap_or_default();
    change.pointer.split('/').skip(1).collect::<Vec<_>>().into_iter().rev().fold(value, |inner, segment| {
        Value::Object(Map::from_iter([(segment.replace("~1", "/").replace("~0", "~"), inner)]))
    })
}

impl Redactor {
    /// Registers everything that is secret in a revision.
    pub(crate) fn add_record(&self, record: &Record, package: Option<&Package>) {
        self.add(|known| &mut known.names, [record.application.namespace(), record.application.name()]);
        if let Some(identity) = record.identity() {
            self.add_paths(identity.settings.secrets);
            let generated = identity.generated.values.and_then(|it| serde_json::from_value::<GeneratedValues>(it).ok());
            self.add_texts(generated.iter().flat_map(|it| it.secrets()));
        }
        self.add_settings(&record.settings, package);
        let hooks = record.hooks.iter().map(|it| &it.hook.object);
        self.add_revision(&record.settings, record.objects.iter().map(|it| &it.object).chain(hooks));
        let hook_values = Vec::from_iter(record.patches.entries().iter().map(|it| nested(&it.change)));
        self.add_found(&Secrets::of([], &hook_values));
        self.add_texts(record.patches.unused_secrets());
        self.add(|known| &mut known.contents, record.copied_secrets());
        self.add_hook_paths(&record.patches);
    }

    /// Notes where hooks have set a known secret. A setting that overrides it is then secret before it is rendered.
    pub(crate) fn add_hook_paths(&self, patches: &Patches) {
        for entry in patches.entries() {
            self.add_revision(&nested(&entry.change), []);
        }
    }
}

/// The known secrets that a revision has outside of its Secrets, and that a reader of its record would not recognize.
pub(crate) fn copied_secrets(revision: &NewRevision<'_>, known: &Secrets) -> Vec<String> {
    if known.texts().is_empty() {
        return Vec::new();
    }
    let hooks = revision.plan.all_hooks().into_iter().map(|it| &it.object);
    let objects = Vec::from_iter(revision.plan.objects().map(|it| &it.object).chain(hooks));
    let mut content = RunOutput::default();
    content.add(revision.notes);
    objects.iter().filter(|it| it["kind"] != "Secret").for_each(|object| content.document(object));
    let hook_values = revision.patches.entries().iter().filter_map(|it| it.change.value.as_ref());
    hook_values.for_each(|value| content.document(value));
    let mut copied = content.matches(known);
    if copied.is_empty() {
        return copied;
    }
    let recognized = Secrets::of(objects, [revision.settings]);
    copied.retain(|text| !recognized.texts().contains(text));
    // The shortest are kept: a long text is also listed line by line.
    copied.sort_by_key(String::len);
    let mut bytes = 0;
    copied.retain(|text| {
        bytes += text.len();
        bytes <= COPIED_BYTES_MAX
    });
    copied
}
