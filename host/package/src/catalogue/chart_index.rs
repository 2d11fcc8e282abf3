//! The `index.yaml` of a Helm chart repository: <https://helm.sh/docs/topics/chart_repository/#the-index-file>.
//!
//! An index can have tens of megabytes. It is read as a stream of YAML events, and only the wanted charts are kept.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use semver::Version;
use serde_saphyr::granit_parser::{Event, Options, Parser};

use crate::failure::Failure;
use crate::package::chart::package_name;
use crate::package::requirement::parse_version;
use crate::reason::Code;

mod aliases;
#[cfg(test)]
mod tests;

/// Bytes between two events. The parser holds a whole scalar in memory.
const SCALAR_BYTES: usize = 4 * 1024 * 1024;
/// The parser remembers the name of every anchor.
const ANCHORS: usize = 100_000;
/// Bytes of all entries that are kept, which is enough for about 50,000 versions.
const KEPT_BYTES: usize = 16 * 1024 * 1024;
/// Bytes of an entry beside its texts.
const ENTRY_BYTES: usize = 256;

/// Some charts of a repository, by their names in the index.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Index(BTreeMap<String, BTreeMap<Version, Entry>>);

/// One version of a chart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The first of its `urls`, as in Helm. It can be relative to the index.
    pub url: String,
    /// `sha256:…` of the archive, if the index has one.
    pub digest: Option<String>,
}

impl Index {
    /// Reads the charts with these package names. As in Helm, an entry without a valid version or a URL is skipped.
    ///
    /// # Errors
    /// `BadChartIndex`. The message quotes nothing: the response may be meant for somebody else.
    pub fn read(chunks: &mut dyn Iterator<Item = Vec<u8>>, packages: &BTreeSet<String>) -> Result<Self, Failure> {
        let unparsed = Cell::new(0);
        let chunks = chunks.take_while(|chunk| unparsed.replace(unparsed.get() + chunk.len()) <= SCALAR_BYTES);
        let mut options = Options::default();
        options.emit_comments = false;
        let events = Parser::new_from_iter_with_options(characters(chunks), options).map(|event| match event {
            _ if unparsed.take() > SCALAR_BYTES => Err(bad(&format!("has a value of more than {SCALAR_BYTES} bytes"))),
            Ok((event, _)) if event.anchor_id() > Some(ANCHORS) => {
                Err(bad(&format!("has more than {ANCHORS} anchors")))
            }
            Ok((event, _)) => Ok(event),
            Err(error) => Err(bad(&format!("is not valid YAML at line {}", error.marker().line()))),
        });
        Reader { events: &mut aliases::Expanded::new(events), kept_bytes: 0 }.index(packages)
    }

    /// The versions of the chart with this name, or else with this package name.
    ///
    /// # Errors
    /// `PackageNotFound`.
    pub fn versions(&self, chart: &str) -> Result<&BTreeMap<Version, Entry>, Failure> {
        let renamed = || self.0.iter().find(|(name, _)| package_name(name) == chart).map(|(_, versions)| versions);
        self.0.get(chart).or_else(renamed).ok_or_else(|| {
            Code::PackageNotFound
                .failure(format!("the index of the repository has no chart '{chart}'"))
                .hint("check the name of the chart and the URL of the repository")
        })
    }
}

/// Decodes UTF-8 whose characters may be split between chunks.
fn characters(chunks: impl Iterator<Item = Vec<u8>>) -> impl Iterator<Item = char> {
    let mut pending = Vec::new();
    chunks.map(Some).chain([None]).flat_map(move |chunk| {
        let is_last = chunk.is_none();
        pending.extend(chunk.unwrap_or_default());
        let last_start = (pending.len().saturating_sub(3)..pending.len()).rfind(|at| pending[*at] >= 0xc0);
        let rest = pending.split_off(last_start.filter(|_| !is_last).unwrap_or(pending.len()));
        Vec::from_iter(String::from_utf8_lossy(&std::mem::replace(&mut pending, rest)).chars())
    })
}

type Node = Event<'static>;

/// Each method that takes the first event of a node consumes the rest of that node.
struct Reader<'a> {
    events: &'a mut dyn Iterator<Item = Result<Node, Failure>>,
    kept_bytes: usize,
}

impl Reader<'_> {
    fn index(&mut self, packages: &BTreeSet<String>) -> Result<Index, Failure> {
        let mut root = self.event()?;
        while matches!(root, Event::StreamStart { .. } | Event::DocumentStart { .. }) {
            root = self.event()?;
        }
        let mut index = None;
        self.map(&root, |reader, key, value| {
            if key != "entries" {
                return reader.skip(value);
            }
            let Index(charts) = index.get_or_insert_with(Index::default);
            reader.map(value, |reader, name, versions| {
                if !packages.contains(&package_name(name)) {
                    return reader.skip(versions);
                }
                reader.list(versions, |reader, entry| {
                    if let Some((version, entry)) = reader.entry(name, entry)? {
                        charts.entry(name.to_owned()).or_default().entry(version).or_insert(entry);
                    }
                    Ok(())
                })
            })
        })?;
        index.ok_or_else(|| bad("has no `entries`"))
    }

    fn entry(&mut self, chart: &str, node: &Node) -> Result<Option<(Version, Entry)>, Failure> {
        let (mut version, mut url, mut digest) = (String::new(), String::new(), String::new());
        let not_expanded = || bad(&format!("has a merge key or too large an alias in the chart '{chart}'"));
        if matches!(node, Event::Alias { .. }) {
            return Err(not_expanded());
        }
        self.map(node, |reader, key, value| {
            match key {
                "<<" => return Err(not_expanded()),
                "version" | "digest" | "urls" if matches!(value, Event::Alias { .. }) => return Err(not_expanded()),
                "version" => text(value).clone_into(&mut version),
                "digest" => digest = format!("{:.64}", text(value).trim_start_matches("sha256:")).to_lowercase(),
                "urls" => {
                    return reader.list(value, |reader, item| {
                        if url.is_empty() {
                            text(item).clone_into(&mut url);
                        }
                        reader.skip(item)
                    });
                }
                _ => {}
            }
            reader.skip(value)
        })?;
        self.kept_bytes += ENTRY_BYTES + chart.len() + version.len() + url.len();
        if self.kept_bytes > KEPT_BYTES {
            let message = format!("has more than {KEPT_BYTES} bytes of versions for these charts");
            return Err(bad(&message).hint("list fewer charts in one PackageRepository"));
        }
        let digest = (!matches!(digest.as_str(), "" | "null" | "~")).then(|| format!("sha256:{digest}"));
        Ok(parse_version(&version).ok().filter(|_| !url.is_empty()).map(|version| (version, Entry { url, digest })))
    }

    /// Any other node counts as an empty map.
    fn map(
        &mut self,
        node: &Node,
        mut visit: impl FnMut(&mut Self, &str, &Node) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        if !matches!(node, Event::MappingStart { .. }) {
            return self.skip(node);
        }
        loop {
            let key = self.event()?;
            if matches!(key, Event::MappingEnd { .. }) {
                return Ok(());
            }
            self.skip(&key)?;
            let value = self.event()?;
            visit(self, text(&key), &value)?;
        }
    }

    /// Any other node counts as an empty list.
    fn list(
        &mut self,
        node: &Node,
        mut visit: impl FnMut(&mut Self, &Node) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        if !matches!(node, Event::SequenceStart { .. }) {
            return self.skip(node);
        }
        loop {
            match self.event()? {
                Event::SequenceEnd { .. } => return Ok(()),
                item => visit(self, &item)?,
            }
        }
    }

    fn skip(&mut self, node: &Node) -> Result<(), Failure> {
        let mut depth = nesting(node);
        while depth > 0 {
            depth += nesting(&self.event()?);
        }
        Ok(())
    }

    fn event(&mut self) -> Result<Node, Failure> {
        self.events.next().unwrap_or_else(|| Err(bad("is incomplete")))
    }
}

fn nesting(event: &Node) -> i32 {
    match event {
        Event::MappingStart { .. } | Event::SequenceStart { .. } => 1,
        Event::MappingEnd { .. } | Event::SequenceEnd { .. } => -1,
        _ => 0,
    }
}

fn text(node: &Node) -> &str {
    node.scalar().map_or("", |(text, _)| text)
}

fn bad(why: &str) -> Failure {
    Code::BadChartIndex.failure(format!("the index {why}")).hint("use the URL that `helm repo add` takes")
}
