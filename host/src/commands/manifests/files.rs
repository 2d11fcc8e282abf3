//! Reads the objects of files, folders and standard input.

use std::io::{IsTerminal as _, Read};
use std::path::{Path, PathBuf};

use barbless_engine::format::text_of;
use barbless_engine::report::Report;
use barbless_package::reason::Code;
use barbless_template::stream;
use serde_json::Value;

const BYTES_MAX: u64 = 128 << 20;
const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// One object of the manifests.
pub(super) struct Document {
    /// `FILE:LINE`
    pub(super) place: String,
    pub(super) object: Value,
}

impl Document {
    /// `NAMESPACE/NAME`
    pub(super) fn name(&self) -> String {
        ["namespace", "name"].map(|key| text_of(&self.object["metadata"][key])).join("/")
    }

    pub(super) fn locate(&self, mut report: Report) -> Report {
        if let Some(inner) = report.place.take() {
            report.message = format!("{inner}: {}", report.message);
        }
        report.at(&self.place)
    }
}

pub(super) fn invalid(why: impl std::fmt::Display) -> Report {
    Report::new(Code::BadManifest.as_str(), why.to_string())
}

type Documents = Vec<Result<Document, Report>>;

pub(super) fn read(paths: &[PathBuf]) -> Documents {
    paths.iter().flat_map(|it| read_path(it, &[])).collect()
}

/// `parents` are the folders that are being read, to which a link may lead back.
fn read_path(path: &Path, parents: &[PathBuf]) -> Documents {
    let is_stdin = path == Path::new("-");
    let name = if is_stdin { "standard input".to_owned() } else { path.display().to_string() };
    let read = match is_stdin {
        true if std::io::stdin().is_terminal() => {
            Err(invalid("it is a terminal").hint("pipe manifests into this command"))
        }
        true => read_stream(&name, std::io::stdin()),
        false if path.is_dir() => read_folder(path, parents).map_err(invalid),
        false => std::fs::File::open(path).map_err(invalid).and_then(|file| read_stream(&name, file)),
    };
    read.unwrap_or_else(|report| vec![Err(report.at(name))])
}

fn read_folder(folder: &Path, parents: &[PathBuf]) -> std::io::Result<Documents> {
    let real = folder.canonicalize()?;
    // The templates of a package are no manifests.
    if parents.contains(&real)
        || (folder.join("templates").is_dir()
            && ["Chart.yaml", "package.yaml"].iter().any(|it| folder.join(it).exists()))
    {
        return Ok(Vec::new());
    }
    let mut paths = folder.read_dir()?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    paths.retain(|path| {
        let is_manifest =
            path.extension().is_some_and(|it| EXTENSIONS.iter().any(|known| it.eq_ignore_ascii_case(known)));
        let is_hidden = path.file_name().is_some_and(|it| it.as_encoded_bytes().starts_with(b"."));
        !is_hidden && (is_manifest || path.is_dir())
    });
    paths.sort();
    if let Some(file) = paths.iter().find(|it| it.file_stem().is_some_and(|it| it == "kustomization")) {
        let report = invalid("Kustomize selects and changes the files of this folder").at(file.display().to_string());
        return Ok(vec![Err(report.hint("pipe `kubectl kustomize FOLDER` into --manifests -"))]);
    }
    let parents = [parents, &[real]].concat();
    Ok(paths.iter().flat_map(|it| read_path(it, &parents)).collect())
}

fn read_stream(name: &str, reader: impl Read) -> Result<Documents, Report> {
    let mut bytes = Vec::new();
    reader.take(BYTES_MAX + 1).read_to_end(&mut bytes).map_err(invalid)?;
    if bytes.len() as u64 > BYTES_MAX {
        return Err(invalid(format!("it has more than {} MiB", BYTES_MAX >> 20)));
    }
    let text = barbless_yaml::decode(&bytes).map_err(invalid)?.replace("\r\n", "\n").replace('\r', "\n");
    let lines = Vec::from_iter(text.lines());
    let is_filler = |line: &&&str| matches!(line.trim_start_matches("---").trim().chars().next(), None | Some('#'));
    let mut documents = Vec::new();
    // YAML lacks the surrogate pairs of JSON.
    if let Ok(object @ Value::Object(_)) = serde_json::from_str(&text) {
        add(&mut documents, format!("{name}:1"), object);
        return Ok(documents);
    }
    for manifest in stream::read_each(name, &text) {
        match manifest {
            Ok(it) => {
                let line = it.line + lines.iter().skip(it.line - 1).take_while(is_filler).count();
                add(&mut documents, format!("{name}:{line}"), it.object);
            }
            // The whole error would quote a line, which may be of a Secret.
            Err(error) => {
                // The parser counts from the start of the document.
                let cause = error.message.strip_prefix("yaml: line ").and_then(|it| it.split_once(": "));
                let report = invalid(cause.map_or(error.message.as_str(), |(_, cause)| cause));
                documents.push(Err(report.at(format!("{name}:{}", error.line))));
            }
        }
    }
    Ok(documents)
}

fn add(documents: &mut Documents, place: String, object: Value) {
    match object["items"].as_array().filter(|_| text_of(&object["kind"]).ends_with("List")) {
        Some(items) => {
            for (index, item) in items.iter().enumerate() {
                add(documents, format!("{place}: items[{index}]"), item.clone());
            }
        }
        None => documents.push(Ok(Document { place, object })),
    }
}
