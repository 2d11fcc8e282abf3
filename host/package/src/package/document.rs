//! YAML text with the place of everything in it.
//!
//! Files of a package are read strictly: a duplicate key is an error with its line, and every later check can say where
//! the value stands that it does not like. Scalars mean what they mean to Kubernetes (YAML 1.1: `yes` is a boolean,
//! `0755` is octal). All bounds on aliases, nesting and size are those of the parser, `TEXT_BYTES` and a
//! [`DocumentBudget`].

use serde_json::{Map, Value};
use serde_saphyr::budget::BudgetBreach;
use serde_saphyr::granit_parser::ErrorKind;
use serde_saphyr::{DuplicateKeyPolicy, ExternalMessageSource, Options, Spanned};

use self::node::Node;
use self::places::Places;
use crate::json::budget::{ITEM_BYTES, member_bytes};
use crate::json::pointer::push;
use crate::json::{BudgetExceeded, DocumentBudget, merge_owned};
use crate::limits::FILE_MEMORY_BYTES;
use crate::package::Problem;
use crate::reason::Code;

mod node;
mod places;

/// Bytes of one YAML or JSON file of a package. The largest settings schema of the catalogue that we are compatible
/// with is a tenth of this; a larger one could not be published in an object of the cluster.
pub(crate) const TEXT_BYTES: usize = 1024 * 1024;

/// Helm's size limit for one file of a chart.
const HELM_FILE_BYTES: usize = 5 * 1024 * 1024;

/// Nesting of one file. The parser is recursive and takes some 45 KB of stack for a level in a build without optimisation.
const DEPTH: usize = 100;

/// Duplicate keys of one file that are reported.
const DUPLICATES_MAX: usize = 100;

/// Line and column, both from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    /// The line.
    pub line: u64,
    /// The column.
    pub column: u64,
}

/// A parsed file.
#[derive(Debug, Clone)]
pub struct Document {
    /// Name of the file, for problems.
    pub file: String,
    /// What it says; `null` for an empty file.
    pub value: Value,
    places: Places,
}

impl Document {
    /// Parses one YAML document.
    ///
    /// # Errors
    /// Malformed text ends parsing at the first error; otherwise every duplicate key.
    pub fn parse(file: &str, text: &str) -> Result<Self, Vec<Problem>> {
        Self::parse_within(file, text, &mut DocumentBudget::new(FILE_MEMORY_BYTES))
    }

    /// [`Self::parse`] for one of several files that share a budget.
    pub(crate) fn parse_within(file: &str, text: &str, budget: &mut DocumentBudget) -> Result<Self, Vec<Problem>> {
        check_size(file, text, TEXT_BYTES)?;
        let mut builder = Builder::new(file, budget);
        let blank = text.split(['\n', '\r']).all(|line| {
            let line = line.trim();
            line.is_empty() || line.starts_with('#') || line == "---"
        });
        if blank {
            return Ok(builder.finish(Value::Null));
        }
        let node = read(file, text, builder.budget, barbless_yaml::from_str, malformed)?;
        let value = builder.root(node)?;
        if builder.duplicates.is_empty() { Ok(builder.finish(value)) } else { Err(builder.duplicates) }
    }

    /// Parses a file by Helm's rules for `values.yaml`: the last of duplicate keys wins, and documents are merged in order.
    ///
    /// # Errors
    /// The text is malformed, larger than 5 MiB, or takes more than 64 MiB once it is parsed.
    pub(crate) fn parse_lenient(file: &str, text: &str) -> Result<Self, Vec<Problem>> {
        check_size(file, text, HELM_FILE_BYTES)?;
        let budget = &mut DocumentBudget::new(FILE_MEMORY_BYTES);
        let nodes = read(file, text, budget, barbless_yaml::from_multiple, malformed)?;
        let mut builder = Builder::new(file, budget);
        let value = merged(nodes.into_iter().map(|node| builder.root(node)))?;
        Ok(builder.finish(value))
    }

    /// The value of a file by Helm's rules for `values.yaml`, within a budget.
    ///
    /// # Errors
    /// As [`Self::parse_all`].
    pub fn lenient_value(file: &str, text: &str, budget: &mut DocumentBudget) -> Result<Value, Vec<Problem>> {
        merged(Self::parse_all_within(file, text, budget)?.into_iter().map(Ok))
    }

    /// The values of all documents of a text that are not empty.
    ///
    /// # Errors
    /// The text is malformed, larger than 5 MiB, or takes more than 64 MiB once it is parsed. A problem about the size or the
    /// nesting has the reason `FileTooLarge`, and quotes no text.
    pub fn parse_all(file: &str, text: &str) -> Result<Vec<Value>, Vec<Problem>> {
        Self::parse_all_within(file, text, &mut DocumentBudget::new(FILE_MEMORY_BYTES))
    }

    /// [`Self::parse_all`] within a budget.
    ///
    /// # Errors
    /// The same.
    pub fn parse_all_within(file: &str, text: &str, budget: &mut DocumentBudget) -> Result<Vec<Value>, Vec<Problem>> {
        check_size(file, text, HELM_FILE_BYTES)?;
        let explain = |file: &str, text: &str, error: &serde_saphyr::Error| match is_too_deep(error) {
            true => vec![Problem::new(Code::FileTooLarge.as_str(), file, "", too_deep())],
            false => malformed(file, text, error),
        };
        let nodes: Vec<Spanned<Node>> = read(file, text, budget, barbless_yaml::from_multiple, explain)?;
        let values: Result<_, _> = nodes.into_iter().map(|node| node.value.into_value(budget)).collect();
        values.map_err(|exceeded| too_large(file, exceeded))
    }

    /// Place of a JSON pointer, or of the nearest node above it.
    #[must_use]
    pub fn place(&self, pointer: &str) -> Option<Place> {
        self.places.nearest(pointer)
    }

    /// A problem at a JSON pointer.
    #[must_use]
    pub fn problem(&self, reason: &str, pointer: &str, message: impl Into<String>) -> Problem {
        let mut problem = Problem::new(reason, &self.file, pointer, message);
        if let Some(place) = self.place(pointer) {
            problem.line = Some(place.line);
            problem.column = Some(place.column);
        }
        problem
    }
}

/// Makes the values of a file, and notes their places.
struct Builder<'a> {
    file: &'a str,
    budget: &'a mut DocumentBudget,
    places: Places,
    duplicates: Vec<Problem>,
    /// Of the node that is being read.
    pointer: String,
}

impl<'a> Builder<'a> {
    fn new(file: &'a str, budget: &'a mut DocumentBudget) -> Self {
        Self { file, budget, places: Places::default(), duplicates: Vec::new(), pointer: String::new() }
    }

    fn finish(self, value: Value) -> Document {
        Document { file: self.file.to_owned(), value, places: self.places }
    }

    fn root(&mut self, node: Spanned<Node>) -> Result<Value, Vec<Problem>> {
        let id = self.places.root(place(node.referenced));
        self.take(node.value, id).map_err(|exceeded| too_large(self.file, exceeded))
    }

    fn take(&mut self, node: Node, id: places::NodeId) -> Result<Value, BudgetExceeded> {
        let length = self.pointer.len();
        match node {
            Node::Scalar(_) => node.into_value(self.budget),
            Node::List(items) => {
                let mut list = Vec::with_capacity(items.len());
                for (index, item) in items.into_iter().enumerate() {
                    let segment = index.to_string();
                    self.budget.spend(ITEM_BYTES + Places::bytes(&segment))?;
                    push(&mut self.pointer, &segment);
                    let (child, _) = self.places.set(id, segment, place(item.referenced));
                    list.push(self.take(item.value, child)?);
                    self.pointer.truncate(length);
                }
                Ok(Value::Array(list))
            }
            Node::Object(members) => {
                let mut object = Map::new();
                for (key, member) in members {
                    self.budget.spend(member_bytes(object.len(), &key.value) + Places::bytes(&key.value))?;
                    push(&mut self.pointer, &key.value);
                    let here = place(key.referenced);
                    let (child, earlier) = self.places.set(id, key.value.clone(), here);
                    if let Some(first) = earlier.filter(|_| object.contains_key(&key.value)) {
                        self.report_duplicate(&key.value, first, here);
                    }
                    object.insert(key.value, self.take(member.value, child)?);
                    self.pointer.truncate(length);
                }
                Ok(Value::Object(object))
            }
        }
    }

    fn report_duplicate(&mut self, key: &str, first: Place, here: Place) {
        if self.duplicates.len() < DUPLICATES_MAX {
            let message = format!("the key '{key}' is already set on line {}", first.line);
            let problem = Problem::new(Code::DuplicateKey.as_str(), self.file, &self.pointer, message);
            let line = Some(here.line);
            let column = Some(here.column);
            self.duplicates.push(Problem { line, column, ..problem.hint("remove one of the two") });
        }
    }
}

/// Merges documents in order.
fn merged(documents: impl Iterator<Item = Result<Value, Vec<Problem>>>) -> Result<Value, Vec<Problem>> {
    let mut all = Value::Null;
    for value in documents {
        let value = value?;
        if !value.is_object() {
            // The caller reports the wrong type; a later document must not hide it.
            return Ok(value);
        }
        merge_owned(&mut all, value);
    }
    Ok(all)
}

/// Runs the parser, which may expand no more text than the budget has left.
fn read<T>(
    file: &str,
    text: &str,
    budget: &mut DocumentBudget,
    parser: fn(&str, Options) -> Result<T, serde_saphyr::Error>,
    explain: fn(&str, &str, &serde_saphyr::Error) -> Vec<Problem>,
) -> Result<T, Vec<Problem>> {
    let mut options = options();
    budget.restrict(&mut options);
    on_deep_stack(|| parser(text, options)).map_err(|error| match budget.check_yaml_error(&error) {
        Ok(()) => explain(file, text, &error),
        Err(exceeded) => too_large(file, exceeded),
    })
}

fn too_large(file: &str, exceeded: BudgetExceeded) -> Vec<Problem> {
    let problem =
        Problem::new(Code::FileTooLarge.as_str(), file, "", format!("is too large once it is parsed: {exceeded}"));
    vec![problem.hint("use fewer nodes; an alias counts each time that it is used")]
}

fn check_size(file: &str, text: &str, limit: usize) -> Result<(), Vec<Problem>> {
    if text.len() <= limit {
        return Ok(());
    }
    Err(vec![
        Problem::new(Code::FileTooLarge.as_str(), file, "", format!("is larger than {limit} bytes"))
            .hint("move data that is not a schema or manifest into another file"),
    ])
}

fn options() -> Options {
    let mut options = Options::default();
    options.duplicate_keys = DuplicateKeyPolicy::PassThrough;
    options.legacy_octal_numbers = true;
    options.with_snippet = false;
    if let Some(budget) = options.budget.as_mut() {
        budget.max_depth = DEPTH;
    }
    options
}

fn is_too_deep(error: &serde_saphyr::Error) -> bool {
    match error.without_snippet() {
        serde_saphyr::Error::Budget { breach, .. } => matches!(breach, BudgetBreach::Depth { .. }),
        // The scanner reads ahead, and has a higher limit of its own.
        serde_saphyr::Error::ExternalMessage { source, .. } => {
            matches!(&**source, ExternalMessageSource::Parser(it) if matches!(it.kind(), ErrorKind::RecursionLimitExceeded))
        }
        _ => false,
    }
}

fn too_deep() -> String {
    format!("is nested more than {DEPTH} levels deep")
}

fn malformed(file: &str, text: &str, error: &serde_saphyr::Error) -> Vec<Problem> {
    let message = match error.without_snippet() {
        serde_saphyr::Error::MultipleDocuments { .. } => "has more than one YAML document; remove the `---`".to_owned(),
        _ if is_too_deep(error) => too_deep(),
        error => plain(&error.to_string()),
    };
    let mut problem = Problem::new(Code::MalformedYaml.as_str(), file, "", message);
    problem.line = error.location().map(|place| place.line());
    problem.column = error.location().map(|place| place.column());
    problem.hint = unicode_space(text);
    vec![problem]
}

/// A remedy for text that has a no-break or another Unicode space where YAML needs an ASCII one.
#[must_use]
pub fn unicode_space(text: &str) -> Option<String> {
    text.lines().zip(1..).find_map(|(line, number)| {
        let (at, space) = line.char_indices().find(|(_, it)| it.is_whitespace() && !it.is_ascii())?;
        let before = line.get(..at)?.trim();
        let is_syntax = matches!(before, "" | "-") || (before.ends_with(':') && !before.contains('#'));
        is_syntax.then(|| {
            let name = if space == '\u{a0}' { "a no-break space" } else { "a Unicode space" };
            format!("line {number} has {name} (U+{:04X}); replace it with an ordinary space", u32::from(space))
        })
    })
}

/// Bytes of stack for recursive parsers and evaluators. The hungriest is that of CEL, with some 200 KB for an open bracket
/// and 40 KB for a link of a chain in a build without optimisation: with the bounds that rules have, 13 MB. Only what is
/// touched is ever used.
const STACK: usize = 64 * 1024 * 1024;

/// Runs something on a stack that it cannot exhaust, whatever is left of the one of the thread.
pub(crate) fn on_deep_stack<R>(run: impl FnOnce() -> R) -> R {
    stacker::grow(STACK, run)
}

fn place(location: serde_saphyr::Location) -> Place {
    Place { line: location.line(), column: location.column() }
}

/// The first line of a parser's message: it may continue with a picture, and with the place, which a problem has anyway.
fn plain(message: &str) -> String {
    let line = message.lines().next().unwrap_or_default();
    line.trim_start_matches("error: ").trim_end_matches('.').to_owned()
}

/// A JSON pointer with one more segment.
#[must_use]
pub fn join(pointer: &str, segment: &str) -> String {
    let mut joined = pointer.to_owned();
    push(&mut joined, segment);
    joined
}

/// Splits a JSON pointer into unescaped segments; nothing if it is malformed.
#[must_use]
pub fn segments(pointer: &str) -> Option<Vec<String>> {
    if pointer.is_empty() {
        return Some(Vec::new());
    }
    pointer.strip_prefix('/')?.split('/').map(unescape).collect()
}

fn unescape(segment: &str) -> Option<String> {
    let mut plain = String::with_capacity(segment.len());
    let mut characters = segment.chars();
    while let Some(character) = characters.next() {
        if character == '~' {
            match characters.next()? {
                '0' => plain.push('~'),
                '1' => plain.push('/'),
                _ => return None,
            }
        } else {
            plain.push(character);
        }
    }
    Some(plain)
}

#[cfg(test)]
mod tests;
