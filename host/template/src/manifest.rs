//! Rendered text to objects: documents, their order, and what `helm template` would print.

use std::{collections::HashMap, sync::LazyLock};

use barbless_goformats::kind_order::{INSTALL_ORDER, UNINSTALL_ORDER, rank};
pub use barbless_goformats::kind_order::{install_rank, uninstall_rank};
use barbless_yaml::budget::{DocumentBudget, memory_of};
use regex::Regex;
use serde_json::Value as Json;

use crate::{
    error::{Error, Kind},
    yaml,
};

/// One object out of rendered text.
#[derive(Clone, Debug, PartialEq)]
pub struct Manifest {
    /// The template, with the chart's name in front.
    pub source: String,
    /// Where the document begins in the rendered text of its template, from 1.
    pub line: usize,
    /// The object; always a map.
    pub object: Json,
    /// The text of the document, trimmed.
    pub text: String,
}

impl Manifest {
    /// The kind, or an empty text.
    pub fn kind(&self) -> &str {
        self.object.get("kind").and_then(Json::as_str).unwrap_or_default()
    }

    fn hook_annotation(&self) -> Option<&str> {
        self.object.pointer("/metadata/annotations")?.get("helm.sh/hook")?.as_str()
    }

    /// Whether it is a Helm hook and so no part of the release itself.
    pub fn is_hook(&self) -> bool {
        self.hook_annotation().is_some()
    }
}

/// The kinds that Helm's order of installation knows, first to last.
pub fn install_order() -> &'static [&'static str] {
    INSTALL_ORDER
}

/// The kinds that Helm's order of removal knows, first to last.
pub fn uninstall_order() -> &'static [&'static str] {
    UNINSTALL_ORDER
}

fn kind_of(object: &Json) -> &str {
    object.get("kind").and_then(Json::as_str).unwrap_or_default()
}

/// Sorts objects as Helm installs them: by kind, unknown kinds last and by name of kind; stable inside a kind.
pub fn sort_for_install(objects: &mut [Json]) {
    objects.sort_by(|a, b| by_kind(INSTALL_ORDER, kind_of(a), kind_of(b)));
}

/// Sorts objects for removal: custom resources first, while their definitions and the controllers that finalise them
/// still exist (Helm puts them last), then Helm's order.
pub fn sort_for_uninstall(objects: &mut [Json]) {
    objects.sort_by(|a, b| {
        let (a, b) = (kind_of(a), kind_of(b));
        let known = |kind| rank(UNINSTALL_ORDER, kind) < UNINSTALL_ORDER.len();
        known(a).cmp(&known(b)).then_with(|| by_kind(UNINSTALL_ORDER, a, b))
    });
}

fn by_kind(order: &[&str], a: &str, b: &str) -> std::cmp::Ordering {
    let (ra, rb) = (rank(order, a), rank(order, b));
    if ra == order.len() && rb == order.len() {
        return a.cmp(b);
    }
    ra.cmp(&rb)
}

/// Memory of even an empty document, beside the copies of its path.
const DOCUMENT_BYTES: usize = 512;

/// A document with its place.
pub(crate) struct Document<'t> {
    pub(crate) line: usize,
    pub(crate) text: &'t str,
}

/// Helm's separator: it takes the white space around it, so that of two in a row the second belongs to the document.
static SEPARATOR: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(?:\A|[\t\n\x0c\r ]*\n)---[\t\n\x0c\r ]*").ok());

/// Splits rendered text into documents as Helm does; documents without text are left out.
pub(crate) fn documents(text: &str) -> Vec<Document<'_>> {
    let body = text.trim_start();
    let skipped = text.len() - body.len();
    let mut found = Vec::new();
    let (mut line, mut counted) = (1, 0);
    let mut push = |from: usize, to: usize| {
        let piece = &body[from..to];
        if !piece.trim().is_empty() {
            let start = skipped + from;
            line += text.as_bytes()[counted..start].iter().filter(|b| **b == b'\n').count();
            counted = start;
            found.push(Document { line, text: piece });
        }
    };
    let mut start = 0;
    for separator in SEPARATOR.iter().flat_map(|separator| separator.find_iter(body)) {
        push(start, separator.start());
        start = separator.end();
    }
    push(start, body.len());
    found
}

/// The documents of one evaluation by their text. Most of them are the same in the next.
#[derive(Default)]
pub(crate) struct ParsedDocuments {
    objects: HashMap<String, Json>,
    is_recording: bool,
}

impl ParsedDocuments {
    /// Begins an evaluation. Only the first that `may_repeat` is kept, which bounds the memory.
    pub(crate) fn begin(&mut self, may_repeat: bool) {
        self.is_recording = may_repeat && self.objects.is_empty();
    }

    fn read(&mut self, text: String, nodes: usize, budget: &mut DocumentBudget) -> Result<Json, yaml::ReadError> {
        if let Some(object) = self.objects.get(&text).filter(|it| budget.spend(memory_of(it)).is_ok()) {
            return Ok(object.clone());
        }
        let object = yaml::read(&text, nodes, budget)?;
        if self.is_recording {
            self.objects.insert(text, object.clone());
        }
        Ok(object)
    }
}

/// The objects of one rendered file, in the order of the text. `None` stands for a document that holds only comments.
pub(crate) fn parse(
    source: &str,
    text: &str,
    nodes: usize,
    budget: &mut DocumentBudget,
    known: &mut ParsedDocuments,
) -> Result<Vec<(String, Option<Manifest>)>, Error> {
    let mut parsed = Vec::new();
    for Document { line: start, text: piece } in documents(text) {
        budget.spend(DOCUMENT_BYTES + 3 * source.len()).map_err(|_| Error::limit(source, crate::Limit::Memory))?;
        // The second of two separators in a row stays in Helm's output, but is no part of the object's text.
        let body = piece.strip_prefix("---").unwrap_or(piece).trim();
        let skipped = piece.trim_end().len() - body.len();
        let body_line = start + piece[..skipped].matches('\n').count();
        let fail = |line: usize, column: usize, message: String| {
            let line = start + line.max(1) - 1;
            let snippet = text.lines().nth(line - 1).map(str::to_string);
            let mut error = Error::chart(source, message);
            error.detail.helm = format!("YAML parse error on {source}: {}", error.message);
            Error { kind: Kind::Manifest, line, column, snippet, ..error }
        };
        // Separated documents have lost the line break that ends them, and with it that of a last block scalar.
        let object = known.read(format!("{piece}\n"), nodes, budget).map_err(|error| {
            if let Some(limit) = error.limit {
                return Error::limit(source, limit);
            }
            let reason = error.message.strip_prefix("yaml: ").unwrap_or(&error.message);
            let reason = match reason.strip_prefix("line ").and_then(|rest| rest.split_once(": ")) {
                Some((number, rest)) if number.bytes().all(|b| b.is_ascii_digit()) => rest,
                _ => reason,
            };
            let mut failed = fail(error.line, error.column + 1, format!("the rendered text is not YAML: {reason}"));
            failed.detail.helm =
                format!("YAML parse error on {source}: error converting YAML to JSON: {}", error.message);
            failed.with_hint("the line number refers to the rendered output, not to the template")
        })?;
        let manifest = match object {
            Json::Null => None,
            object @ Json::Object(_) => {
                Some(Manifest { source: source.to_string(), line: body_line, object, text: body.to_string() })
            }
            other => {
                let kind = crate::json::kind(&other);
                let mut failed = fail(1, 1, format!("a manifest must be a map, but this document is of type {kind}"));
                failed.detail.helm = format!(
                    "YAML parse error on {source}: error unmarshaling JSON: while decoding JSON: json: cannot unmarshal \
                     {kind} into Go value of type util.SimpleHead"
                );
                return Err(failed);
            }
        };
        parsed.push((piece.to_string(), manifest));
    }
    Ok(parsed)
}

/// What precedes the first byte that is not UTF-8, and go-yaml's message about it.
pub(crate) fn invalid_utf8(text: &[u8]) -> Option<(&[u8], &'static str)> {
    let invalid = str::from_utf8(text).err()?;
    let (before, rest) = text.split_at(invalid.valid_up_to());
    let reason = match rest[0].leading_ones() as usize {
        width @ 2..=4 if width > rest.len() => "incomplete UTF-8 octet sequence",
        2..=4 => "invalid trailing UTF-8 octet",
        _ => "invalid leading UTF-8 octet",
    };
    Some((before, reason))
}

/// Refuses the output of a template if bytes that are not UTF-8 would reach an object. In a comment they are harmless.
pub(crate) fn check_utf8(source: &str, output: &[u8], manifests: &[Manifest]) -> Result<(), Error> {
    let Some((before, reason)) = invalid_utf8(output) else { return Ok(()) };
    let mut own = manifests.iter().filter(|manifest| manifest.source == source);
    if !own.any(|manifest| manifest.object.to_string().contains(char::REPLACEMENT_CHARACTER)) {
        return Ok(());
    }
    let mut error = Error::chart(source, format!("the rendered text is not YAML: {reason}"))
        .with_hint("encode binary data with b64enc; trunc and substr count bytes and can split a character");
    error.detail.helm = format!("YAML parse error on {source}: error converting YAML to JSON: yaml: {reason}");
    let (line, column) = crate::parse::ast::position(&String::from_utf8_lossy(before), before.len());
    Err(Error { kind: Kind::Manifest, line, column: column + 1, ..error })
}

/// Parsed documents of all files, in Helm's order: `release` is what an installation applies, hooks are apart.
pub(crate) struct Sorted {
    pub(crate) manifests: Vec<Manifest>,
    /// The text that `helm template` prints.
    pub(crate) output: String,
    /// Where hooks begin in `output`.
    pub(crate) hooks_at: usize,
    /// Where the text of each hook ends in `output`, and whether it is a test.
    pub(crate) hooks: Vec<(usize, bool)>,
    /// Objects that are left out, and why.
    pub(crate) left_out: Vec<String>,
}

struct Entry {
    source: String,
    text: String,
    manifest: Option<Manifest>,
}

impl Entry {
    fn kind(&self) -> &str {
        self.manifest.as_ref().map_or("", Manifest::kind)
    }
}

/// Parses the files, given in the order of their paths, and sorts what they hold.
pub(crate) fn collect<'f>(
    files: impl Iterator<Item = (&'f str, &'f str)>,
    nodes: usize,
    budget: &mut DocumentBudget,
    known: &mut ParsedDocuments,
) -> Result<Sorted, Error> {
    let (mut release, mut hooks): (Vec<Entry>, Vec<Entry>) = (Vec::new(), Vec::new());
    let mut left_out = Vec::new();
    for (source, text) in files {
        for (text, manifest) in parse(source, text, nodes, budget, known)? {
            let annotation = manifest.as_ref().and_then(Manifest::hook_annotation);
            let is_hook = annotation.is_some();
            // Helm ignores an object that names no event it knows.
            if let Some(events) = annotation.filter(|events| !events.split(',').any(is_event)) {
                let kind = manifest.as_ref().map_or("", Manifest::kind);
                left_out.push(format!("{source}: a {kind} is skipped, because helm.sh/hook {events:?} names no event"));
                continue;
            }
            let entry = Entry { source: source.to_string(), text, manifest };
            if is_hook { hooks.push(entry) } else { release.push(entry) }
        }
    }
    let order = |a: &Entry, b: &Entry| by_kind(INSTALL_ORDER, a.kind(), b.kind());
    release.sort_by(order);
    hooks.sort_by(order);
    let print = |entry: &Entry| format!("---\n# Source: {}\n{}\n", entry.source, entry.text);
    let mut output: String = release.iter().map(print).collect();
    let hooks_at = output.len();
    let mut ends = Vec::new();
    for hook in &hooks {
        output.push_str(&print(hook));
        let events = hook.manifest.as_ref().and_then(Manifest::hook_annotation).unwrap_or_default();
        ends.push((output.len(), events.split(',').any(is_test)));
    }
    let mut manifests = Vec::new();
    for manifest in release.into_iter().chain(hooks).filter_map(|entry| entry.manifest) {
        flatten(manifest, &mut manifests);
    }
    Ok(Sorted { manifests, output, hooks_at, hooks: ends, left_out })
}

fn is_event(word: &str) -> bool {
    matches!(
        word.trim().to_lowercase().as_str(),
        "pre-install"
            | "post-install"
            | "pre-upgrade"
            | "post-upgrade"
            | "pre-rollback"
            | "post-rollback"
            | "pre-delete"
            | "post-delete"
            | "test"
            | "test-success"
    )
}

fn is_test(word: &str) -> bool {
    matches!(word.trim().to_lowercase().as_str(), "test" | "test-success")
}

/// A `List` is its items.
fn flatten(manifest: Manifest, into: &mut Vec<Manifest>) {
    match (manifest.kind(), manifest.object.get("items")) {
        ("List", Some(Json::Array(items))) => {
            for item in items.iter().filter(|item| item.is_object()) {
                into.push(Manifest { object: item.clone(), ..manifest.clone() });
            }
        }
        _ => into.push(manifest),
    }
}
