//! The redaction point: what one application knows to be secret, and its removal from all output.
//!
//! Each application has its own [`Redactor`]. With a shared one, a tenant could garble the status of another, or confirm a
//! guess at their password. Events are redacted before the pipeline sees them, so nothing derived from its state has a secret.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_lifecycle::event::{Answer, Event, Failure};
use barbless_package::identity::ApplicationId;
use barbless_package::package::Package;
use barbless_package::values::sensitive::marked_paths;
use serde_json::Value;

use crate::progress::Notice;
use secrets::Secrets;

pub(crate) use barbless_package::values::sensitive::REDACTED;

mod escapes;
pub(crate) mod hook_values;
pub mod logs;
pub(crate) mod patterns;
pub mod revisions;
pub mod secrets;
pub mod sources;
#[cfg(test)]
mod tests;

/// Entries in each of an application's sets.
const TEXTS_MAX: usize = 20_000;
/// Bytes in each of them.
const BYTES_MAX: usize = 8 * 1024 * 1024;
/// Lengths of passwords that are too short to search for, except as whole words.
const WORD_BYTES: std::ops::Range<usize> = 4..8;

/// A bounded set that drops what was added least recently. Old secrets stay: errors quote them after a rotation.
#[derive(Default)]
struct RecentSet {
    added_at: BTreeMap<String, u64>,
    clock: u64,
    bytes: usize,
}

impl RecentSet {
    /// Returns whether the text is new.
    fn add(&mut self, text: &str) -> bool {
        self.clock += 1;
        if let Some(time) = self.added_at.get_mut(text) {
            *time = self.clock;
            return false;
        }
        while !self.added_at.is_empty() && (self.added_at.len() >= TEXTS_MAX || self.bytes + text.len() > BYTES_MAX) {
            let mut times: Vec<u64> = self.added_at.values().copied().collect();
            let cutoff = *times.select_nth_unstable(self.added_at.len() / 4).1;
            self.added_at.retain(|_, time| *time > cutoff);
            self.bytes = self.iter().map(String::len).sum();
        }
        self.bytes += text.len();
        self.added_at.insert(text.to_owned(), self.clock);
        true
    }

    fn iter(&self) -> impl Iterator<Item = &String> {
        self.added_at.keys()
    }
}

#[derive(Default)]
struct Known {
    /// Settings and generated values. They are kept apart so that a large Secret cannot displace them.
    values: RecentSet,
    contents: RecentSet,
    /// Names of objects, which are public even if a Secret repeats them.
    names: RecentSet,
    /// JSON pointers of secret settings.
    paths: RecentSet,
    /// JSON pointers of settings that a revision has put into a Secret. Unlike `paths`, they are not stored.
    rendered_paths: RecentSet,
    hook_values: hook_values::HookValueState,
    cached: Option<Arc<Secrets>>,
    rendered: Arc<revisions::RenderedLines>,
}

impl Known {
    /// Lists are not entered, since their items move.
    fn add_rendered_paths(&mut self, value: &Value, path: &mut String) {
        match value {
            Value::Object(map) => {
                let length = path.len();
                for (key, value) in map {
                    path.extend(["/", &key.replace('~', "~0").replace('/', "~1")]);
                    self.add_rendered_paths(value, path);
                    path.truncate(length);
                }
            }
            Value::String(text) if self.contents.added_at.contains_key(text) => {
                self.rendered_paths.add(path);
            }
            _ => {}
        }
    }
}

/// The secrets of one application.
#[derive(Default)]
pub struct Redactor {
    known: Mutex<Known>,
}

impl Redactor {
    /// A redactor that also applies to the log.
    pub(crate) fn of(id: &ApplicationId) -> Arc<Self> {
        let redactor = Arc::new(Self::default());
        redactor.add(|known| &mut known.names, [id.namespace(), id.name()]);
        logs::register(id.to_string(), &redactor);
        redactor
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn add(&self, set: fn(&mut Known) -> &mut RecentSet, texts: impl IntoIterator<Item: AsRef<str>>) {
        let mut known = self.known();
        for text in texts {
            if set(&mut known).add(text.as_ref()) {
                known.cached = None;
            }
        }
    }

    /// Registers secret texts, such as generated values.
    pub(crate) fn add_texts(&self, texts: impl IntoIterator<Item: AsRef<str>>) {
        for text in texts {
            secrets::forms(text.as_ref(), &mut |form| self.add(|known| &mut known.values, [form]));
        }
    }

    /// Registers every string and number in a value, short ones too.
    pub(crate) fn add_value(&self, value: &Value) {
        secrets::texts(value, &mut |text| self.add_password(text));
    }

    fn add_password(&self, text: &str) {
        self.add_texts([text]);
        if !text.trim().contains('\n') {
            self.add_texts(patterns::fragments(text));
        }
        let word = text.trim();
        if WORD_BYTES.contains(&word.len()) && !["true", "false", "null"].contains(&word.to_lowercase().as_str()) {
            self.add(|known| &mut known.values, [word]);
        }
    }

    /// Registers what was found in a hook run or in values.
    pub(crate) fn add_found(&self, found: &Secrets) {
        self.add(|known| &mut known.contents, found.texts());
    }

    /// Registers the contents of Secrets and of objects that are annotated as sensitive.
    pub(crate) fn add_objects<'a>(&self, objects: impl IntoIterator<Item = &'a Value>) {
        // An invalid name never becomes public, but the error quotes it.
        let is_valid = |name: &&str| name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'));
        for object in objects {
            self.add(|known| &mut known.names, object["metadata"]["name"].as_str().filter(is_valid));
            self.add_found(&Secrets::of([object], []));
            if object["kind"] == "Secret" {
                let entries =
                    ["data", "stringData"].into_iter().filter_map(|field| object[field].as_object()).flatten();
                // The API server quotes a value of the wrong type.
                entries.filter(|(_, value)| !value.is_string()).for_each(|(_, value)| self.add_value(value));
            }
        }
    }

    /// Registers the output of templates. The secrets that the render has read must be registered already.
    pub(crate) fn add_rendered<'a>(&self, objects: impl IntoIterator<Item = &'a Value>) {
        for object in objects {
            self.add_objects([object]);
            Arc::make_mut(&mut self.known().rendered).add(object);
        }
    }

    /// Registers the settings that are sensitive by their name, by the schema, or by `add_paths`.
    pub fn add_settings(&self, settings: &Value, package: Option<&Package>) {
        secrets::named_texts(settings, &mut |text| self.add_password(text));
        self.add_paths(package.iter().flat_map(|package| marked_paths(package, settings)));
        self.paths().iter().filter_map(|path| settings.pointer(path)).for_each(|value| self.add_value(value));
        let rendered = Vec::from_iter(self.known().rendered_paths.iter().cloned());
        for text in rendered.iter().filter_map(|path| settings.pointer(path)?.as_str()) {
            secrets::forms(text, &mut |form| self.add(|known| &mut known.contents, [form]));
        }
    }

    /// Registers the objects of a revision, and notes which of its settings are in a Secret. Their next values are then
    /// secret before they are rendered.
    pub(crate) fn add_revision<'a>(&self, settings: &Value, objects: impl IntoIterator<Item = &'a Value>) {
        self.add_objects(objects);
        self.known().add_rendered_paths(settings, &mut String::new());
    }

    /// Marks the settings at these JSON pointers as secret.
    pub(crate) fn add_paths(&self, paths: impl IntoIterator<Item: AsRef<str>>) {
        self.add(|known| &mut known.paths, paths);
    }

    pub(crate) fn paths(&self) -> BTreeSet<String> {
        self.known().paths.iter().cloned().collect()
    }

    /// Everything that is registered, for masking documents.
    pub fn secrets(&self) -> Arc<Secrets> {
        let Known { values, contents, names, paths, cached, .. } = &mut *self.known();
        Arc::clone(cached.get_or_insert_with(|| {
            let names = Vec::from_iter(names.iter().map(String::as_str)).join("\0");
            let texts = values.iter().chain(contents.iter()).filter(|text| !names.contains(text.as_str()));
            Arc::new(Secrets::registered(texts.cloned().collect(), paths.iter().cloned().collect()))
        }))
    }

    pub fn redact(&self, text: &mut String) {
        if !text.is_empty() {
            *text = self.secrets().mask_text(text);
        }
    }

    pub fn redact_failure(&self, failure: &mut Failure) {
        failure.hint.iter_mut().chain([&mut failure.message]).for_each(|text| self.redact(text));
    }

    /// Redacts all free text on its way to the status, Events and queue views.
    pub(crate) fn redact_event(&self, event: &mut Event) {
        match event {
            Event::Answered(
                _,
                Answer::Failed(failure)
                | Answer::Refused(failure)
                | Answer::FailedWithoutBlocking(failure)
                | Answer::OperationRefused { failure, .. },
            ) => self.redact_failure(failure),
            Event::Answered(_, Answer::NeedsApproval(pending)) => self.redact_failure(&mut pending.failure),
            Event::Answered(_, Answer::Requirements(lines)) => lines.iter_mut().for_each(|line| self.redact(line)),
            Event::BindingState { problem: Some(text), .. } => self.redact(text),
            Event::Health(health) => {
                let health = Arc::make_mut(health);
                self.redact(&mut health.message);
                health.resources.iter_mut().for_each(|resource| self.redact(&mut resource.message));
            }
            Event::Input(input) => {
                self.add_settings(input.settings(), None);
                input.refused.iter_mut().for_each(|refused| self.redact_failure(&mut refused.failure));
            }
            _ => {}
        }
    }

    /// Redacts what the applied release shows in a status. It happens at each write, with the secrets known by then.
    pub(crate) fn redact_status(&self, status: &mut barbless_cluster::ApplicationStatus) {
        let Some(settings) = status.last_applied_configuration.take() else { return };
        let secrets = self.secrets();
        status.last_applied_configuration = secrets.mask_settings(None, Some(&settings)).1;
        let outputs = status.outputs.iter().map(|(name, text)| (secrets.mask_text(name), secrets.mask_text(text)));
        status.outputs = outputs.collect();
        // Only by secret settings: many charts also put their public URL into a Secret.
        let of_settings = Self::default();
        of_settings.add_paths(self.paths());
        of_settings.add_settings(&settings, None);
        let secrets = of_settings.secrets();
        for url in &mut status.urls {
            url.url = secrets.mask_text(&url.url);
            url.description = secrets.mask_text(&url.description);
        }
    }

    pub(crate) fn redact_notice(&self, notice: &mut Notice) {
        match notice {
            Notice::Failed { failure, .. } => self.redact_failure(failure),
            Notice::Ended { outcome: text, .. } | Notice::Progress { text } => self.redact(text),
            // A run record lists its own secrets, and a status is made of redacted events.
            Notice::Began { .. } | Notice::Ran(_) | Notice::Status(_) => {}
        }
    }
}

/// The error of a binding's filter, without the contents of the object that it failed on.
pub(crate) fn filter_error(object: &Value, message: &str) -> String {
    // jq truncates the strings that it quotes, so they cannot be recognized.
    let message = match message.split_once('"').filter(|_| object["kind"] == "Secret") {
        Some((before, _)) => &format!("{before}{REDACTED}"),
        None => message,
    };
    Secrets::of([object], []).mask_text(message)
}
