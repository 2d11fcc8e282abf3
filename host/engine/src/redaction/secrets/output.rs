//! What a run told of the secrets that went into it.
//!
//! A hook that watches Secrets has their contents in its snapshots, and nothing in what comes out of the run says that
//! these texts are secret. So they are looked for while the input is at hand, and those that turn up are kept with the
//! record: whoever shows it masks them, even when the input made room for others.
//!
//! Nothing is looked at unless the run said something, and a text is searched for only if its first bytes occur there.

use std::collections::BTreeSet;

use barbless_package::hook::{HookDeclaration, Trigger};
use barbless_package::patch_collector::Action;
use barbless_package::run::external::{Exchange, Request, Response};
use barbless_package::run::{LogLine, RunEnd, RunInput, RunOutcome, SnapshotItem, SnapshotState};
use serde_json::Value;

use super::{CUT, LEARNT_BYTES_MIN, LEARNT_MAX, Place, Secrets, Unescaped, forms, patterns, places};

/// Texts that are searched for in one run. A hook that wants to hide a secret from us can, in any number of ways; what
/// it may not do is make the host search for ever.
const SEARCHES_MAX: usize = 20_000;
/// Bytes that all searches in one output read. Beyond that, a text counts as found if its first bytes occur.
const SEARCHED_BYTES: usize = 1 << 30;

/// Every text that came out of a run.
#[derive(Debug, Default)]
pub struct RunOutput {
    texts: String,
    /// The lines of private keys that the log has one by one, without the header by which a key is recognized.
    key_lines: BTreeSet<String>,
}

impl RunOutput {
    /// Of the log and the error of a run.
    pub(crate) fn of_messages(log: &[LogLine], end: &RunEnd) -> Self {
        let key_lines = patterns::private_key_lines(log.iter().map(|line| line.message.as_str()));
        let mut said = Self { texts: String::new(), key_lines: key_lines.map(str::to_owned).collect() };
        for line in log {
            said.add(&line.message);
            for (name, value) in &line.fields {
                said.add(name);
                said.add(value);
            }
        }
        said.end(end);
        said
    }

    /// Of what came out of the sandbox.
    #[must_use]
    pub fn of(outcome: &RunOutcome) -> Self {
        let mut said = Self::of_messages(&outcome.log, &outcome.end);
        for operation in &outcome.operations {
            match &operation.action {
                Action::Create { object }
                | Action::CreateIfNotExists { object }
                | Action::CreateOrUpdate { object }
                | Action::Update { object }
                | Action::ApplyWith { object, .. }
                | Action::Apply { object } => said.document(object),
                Action::MergePatch { patch } | Action::JsonPatch { patch } => said.document(patch),
                Action::JqPatch { program } => said.add(program),
                Action::Delete { .. } => {}
            }
        }
        for change in outcome.stored_changes().iter() {
            change.value.iter().for_each(|value| said.document(value));
        }
        for metric in &outcome.metrics {
            metric.labels.iter().for_each(|(_, value)| said.add(value));
        }
        said
    }

    /// A further text: what the host or the API server made of it.
    pub(crate) fn add(&mut self, text: &str) {
        if !text.is_empty() {
            let decoded = patterns::decoded_texts(text);
            for text in std::iter::once(text).chain(decoded.iter().map(String::as_str)) {
                self.texts.extend([text, "\0"]);
                self.texts.extend(Unescaped::of(text).texts().into_iter().flat_map(|it| [it, "\0"]));
            }
        }
    }

    /// Those of the secrets that occur in it.
    pub(crate) fn matches(&self, secrets: &Secrets) -> Vec<String> {
        let heads = std::cell::LazyCell::new(|| Heads::of(&self.texts));
        let candidates = secrets.texts().iter().filter(|text| text.len() < LEARNT_BYTES_MIN || heads.may_have(text));
        let found = candidates.enumerate().filter(|(searches, text)| is_found(&self.texts, text, *searches));
        found.map(|(_, text)| text.clone()).collect()
    }

    /// How it ended.
    pub(crate) fn end(&mut self, end: &RunEnd) {
        if end.is_ok() {
            return;
        }
        self.add(&end.to_string());
        if let RunEnd::HookError(error) = end {
            error.hint.iter().for_each(|hint| self.add(hint));
        }
    }

    pub(crate) fn document(&mut self, value: &Value) {
        match value {
            Value::Object(map) => map.iter().for_each(|(key, value)| {
                self.add(key);
                self.document(value);
            }),
            Value::Array(items) => items.iter().for_each(|item| self.document(item)),
            Value::String(text) => self.add(text),
            _ => {}
        }
    }
}

/// The secret texts of an input that turn up in what the run said, and the private keys in its log.
#[must_use]
pub fn told(input: &RunInput, hook: Option<&HookDeclaration>, said: &RunOutput) -> Vec<String> {
    if said.texts.len() < LEARNT_BYTES_MIN {
        return Vec::new();
    }
    let mut search =
        Search { said: &said.texts, heads: Heads::of(&said.texts), found: BTreeSet::new(), left: SEARCHES_MAX };
    for document in [&*input.values, &*input.settings] {
        Place::SecretNames.read(document, &mut |text| search.offer(text));
    }
    let snapshots = input.stored_snapshots();
    let mut names = vec![input.instance.name.as_str()];
    let on_secrets = |binding: &str| {
        hook.into_iter().flat_map(HookDeclaration::kubernetes).any(|it| it.name == binding && it.kind == "Secret")
    };
    for (binding, state) in &snapshots {
        let SnapshotState::Ready(snapshot) = state else { continue };
        let secret = on_secrets(binding);
        for item in if secret { &snapshot.items } else { snapshot.sensitive_items() } {
            search.item(item, secret);
            names.extend(secret.then_some(item.name.as_str()));
        }
    }
    let changes = input.trigger.changes();
    for change in changes.iter() {
        let secret = on_secrets(&change.binding);
        change.last.iter().for_each(|item| search.item(item, secret));
        names.extend(secret.then_some(change.name.as_str()));
    }
    if let Trigger::Review(review) = &input.trigger {
        for object in review.objects() {
            places(object).iter().for_each(|place| place.read(object, &mut |text| search.offer(text)));
        }
    }
    // As in a plan: a user is often called as its Secret is.
    search.found.retain(|text| !names.iter().any(|name| name.contains(text.as_str())));
    search.found.extend(said.key_lines.iter().cloned());
    search.found.into_iter().take(LEARNT_MAX).collect()
}

/// The secret texts that turn up in what the run said, of the objects that it read and the credentials that it sent.
#[must_use]
pub fn told_of_responses(exchanges: &[Exchange], said: &RunOutput) -> Vec<String> {
    if exchanges.is_empty() {
        return Vec::new();
    }
    let mut search =
        Search { said: &said.texts, heads: Heads::of(&said.texts), found: BTreeSet::new(), left: SEARCHES_MAX };
    for exchange in exchanges {
        for object in exchange.objects() {
            places(object).iter().for_each(|place| place.read(object, &mut |text| search.offer(text)));
        }
        if let Request::Http(request) = &exchange.request {
            let credentials = request.headers.iter().filter(|(name, _)| name.eq_ignore_ascii_case("authorization"));
            credentials.filter_map(|(_, value)| value.rsplit(' ').next()).for_each(|token| search.offer(token));
        }
        if let Response::Http(response) = &exchange.response {
            super::body::read(&response.body, &mut |text| search.offer(text));
        }
    }
    search.found.into_iter().take(LEARNT_MAX).collect()
}

struct Search<'a> {
    said: &'a str,
    heads: Heads,
    found: BTreeSet<String>,
    left: usize,
}

impl Search<'_> {
    fn offer(&mut self, text: &str) {
        let Self { said, heads, found, left } = self;
        forms(text, &mut |form| {
            if *left == 0 || !heads.may_have(form) || found.contains(form) {
                return;
            }
            *left -= 1;
            if is_found(said, form, SEARCHES_MAX - *left) {
                found.insert(form.to_owned());
            }
        });
    }

    fn item(&mut self, item: &SnapshotItem, of_secret: bool) {
        let (whole, places) = secret_places(item, of_secret);
        if let Some(whole) = whole {
            places.iter().for_each(|place| place.read(whole, &mut |text| self.offer(text)));
        }
        // Who filters a Secret may give its contents any shape, so everything in it counts. Whole objects say themselves
        // what in them is secret.
        let filtered = !whole.is_some_and(|whole| std::ptr::eq(whole, &item.projection));
        if of_secret && filtered && (whole.is_none() || !places.is_empty()) {
            self.leaves(&item.projection);
        }
    }

    fn leaves(&mut self, value: &Value) {
        match value {
            Value::Object(map) => {
                let contents =
                    map.iter().filter(|(key, _)| !matches!(key.as_str(), "apiVersion" | "kind" | "type" | "/type"));
                contents.for_each(|(_, value)| self.leaves(value));
            }
            Value::Array(items) => items.iter().for_each(|item| self.leaves(item)),
            Value::String(text) => self.offer(text),
            _ => {}
        }
    }
}

/// The whole object of an item, if it has that, and the secret places in it.
fn secret_places(item: &SnapshotItem, of_secret: bool) -> (Option<&Value>, Vec<Place>) {
    let is_object = |value: &Value| value.get("kind").is_some() && value.get("metadata").is_some();
    let whole = item.object.as_ref().or_else(|| Some(&item.projection).filter(|it| is_object(it)));
    // Annotations can make any object secret. Most have none, and there may be many objects.
    let says = |whole: &&Value| of_secret || whole.pointer("/metadata/annotations").is_some();
    (whole, whole.filter(says).map(places).unwrap_or_default())
}

/// Whether [`told`] has to search an object of a binding that is not on Secrets.
pub(crate) fn is_sensitive(item: &SnapshotItem) -> bool {
    !secret_places(item, false).1.is_empty()
}

/// [`occurs`], after this many other searches.
fn is_found(said: &str, text: &str, searches: usize) -> bool {
    searches.saturating_mul(said.len()) > SEARCHED_BYTES || occurs(said, text)
}

/// Whether a text stands in another, or its beginning does where that was cut.
fn occurs(said: &str, text: &str) -> bool {
    said.contains(text)
        || said.match_indices(CUT).any(|(at, _)| beginning(said.get(..at).unwrap_or(""), text).is_some())
}

/// Where the beginning of a secret stands at the end of a text.
pub(super) fn beginning(text: &str, secret: &str) -> Option<usize> {
    let head = secret.as_bytes().get(..LEARNT_BYTES_MIN)?;
    let from = text.len().saturating_sub(secret.len());
    let tail = text.as_bytes().get(from..)?;
    let at = tail.windows(LEARNT_BYTES_MIN).enumerate().find(|(at, window)| {
        *window == head && tail.get(*at..).is_some_and(|rest| secret.as_bytes().starts_with(rest))
    });
    at.map(|(at, _)| from + at)
}

/// Which beginnings of texts there are: never says no wrongly, and seldom yes.
struct Heads {
    bits: Vec<u64>,
    shift: u32,
}

impl Heads {
    fn of(text: &str) -> Self {
        // Eight bits for each window keep one in eight set.
        let size = text.len().saturating_mul(8).next_power_of_two().max(64);
        let mut heads = Self { bits: vec![0; size / 64], shift: 64 - size.trailing_zeros() };
        for window in text.as_bytes().windows(LEARNT_BYTES_MIN) {
            let (word, bit) = heads.place(window);
            if let Some(word) = heads.bits.get_mut(word) {
                *word |= 1 << bit;
            }
        }
        heads
    }

    fn may_have(&self, text: &str) -> bool {
        let Some(head) = text.as_bytes().get(..LEARNT_BYTES_MIN) else { return false };
        let (word, bit) = self.place(head);
        self.bits.get(word).is_some_and(|word| word & (1 << bit) != 0)
    }

    fn place(&self, head: &[u8]) -> (usize, u32) {
        let number = head.iter().fold(0_u64, |number, byte| number << 8 | u64::from(*byte));
        let hash = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> self.shift;
        (usize::try_from(hash / 64).unwrap_or(0), u32::try_from(hash % 64).unwrap_or(0))
    }
}

#[cfg(test)]
mod tests;
