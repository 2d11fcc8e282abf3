//! Reads the files of `--attach`.

use std::path::Path;
use std::sync::Arc;

use barbless_catalog::Catalogue;
use barbless_cluster::Cluster;
use barbless_domain::attachment::{AttachmentSpec, FIELDS};
use barbless_domain::reason::Code;
use barbless_engine::bundle::extensions::Repositories;
use barbless_engine::files;
use barbless_engine::report::{Exit, Report};
use serde_json::{Map, Value, json};

use crate::cli::AttachFlags;

const SCRIPT_EXTENSIONS: [&str; 4] = ["js", "mjs", "ts", "mts"];

impl AttachFlags {
    /// The attachments of all files, in their order. `None` without the flag.
    pub(crate) fn read(&self) -> Result<Option<AttachmentSpec>, Report> {
        if self.attach.is_empty() {
            return Ok(None);
        }
        let mut all = Map::new();
        for path in &self.attach {
            let fields = read_file(path)?;
            checked(&fields).map_err(|report| report.at(path.display().to_string()))?;
            for (field, entries) in fields {
                if let (Value::Array(list), Value::Array(entries)) = (all.entry(field).or_insert(json!([])), entries) {
                    list.extend(entries);
                }
            }
        }
        checked(&all).map(Some)
    }

    /// The cluster's PackageRepositories, and as `local` the folders that hold the files.
    pub(crate) fn repositories(&self, cluster: &Cluster) -> Arc<dyn Repositories> {
        let folders = self.attach.iter().filter_map(|path| Some(Path::new(".").join(path.parent()?)));
        Arc::new(Catalogue::new(cluster.clone(), folders.collect(), None))
    }

    /// For a command that runs modules.
    pub(crate) fn refuse_for_modules(&self) -> Result<(), Report> {
        match self.attach.is_empty() {
            true => Ok(()),
            false => Err(Report::new(Code::BadArguments.as_str(), "--attach is for an application, not for a module")),
        }
    }
}

fn checked(fields: &Map<String, Value>) -> Result<AttachmentSpec, Report> {
    let spec = AttachmentSpec::of(&fields.clone().into());
    spec.parse().map_err(|failure| Report::from(failure).exit(Exit::Usage))?;
    Ok(spec)
}

/// An empty file is an error: it would remove the attachments of a release.
fn read_file(path: &Path) -> Result<Map<String, Value>, Report> {
    if is_script(path) {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
        let name = stem.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        let hook = json!({"name": name.trim_matches('-'), "script": files::read_text(path)?});
        return Ok(Map::from_iter([("hooks".to_owned(), json!([hook]))]));
    }
    let invalid = |why: String| {
        Report::new(Code::BadAttachment.as_str(), why)
            .at(path.display().to_string())
            .hint("the file has the lists `patches`, `hooks` and `extensions`; `patches: []` alone removes all attachments")
            .exit(Exit::Usage)
    };
    let Value::Object(fields) = files::read_argument(path)? else { return Err(invalid("it is not a map".to_owned())) };
    match fields.iter().find(|(key, value)| !FIELDS.contains(&key.as_str()) || !value.is_array()) {
        Some((key, _)) if FIELDS.contains(&key.as_str()) => Err(invalid(format!("`{key}` is not a list"))),
        Some((key, _)) => Err(invalid(format!("unknown key `{key}`"))),
        None if fields.is_empty() => Err(invalid("it is empty".to_owned())),
        None => with_script_files(fields, path),
    }
}

fn is_script(path: &Path) -> bool {
    path.extension().is_some_and(|it| SCRIPT_EXTENSIONS.iter().any(|known| it == *known))
}

/// Replaces the `scriptFile` of each hook, which an Application does not have, with `script`.
fn with_script_files(mut fields: Map<String, Value>, path: &Path) -> Result<Map<String, Value>, Report> {
    let hooks = fields.get_mut("hooks").and_then(Value::as_array_mut).into_iter().flatten();
    for (index, hook) in hooks.enumerate() {
        let Some(file) = hook.as_object_mut().and_then(|it| it.remove("scriptFile")) else { continue };
        let invalid = |why: &str| {
            let report = Report::new(Code::BadAttachment.as_str(), format!("hooks[{index}].scriptFile {why}"));
            report.at(path.display().to_string()).exit(Exit::Usage)
        };
        let file = file.as_str().map(Path::new).filter(|it| is_script(it));
        let file = file.ok_or_else(|| invalid("is not the path of a .js, .mjs, .ts or .mts file"))?;
        if hook.get("script").or(hook.get("scriptFrom")).is_some() {
            return Err(invalid("cannot be combined with `script` or `scriptFrom`"));
        }
        hook["script"] = files::read_text(&path.with_file_name("").join(file))?.into();
    }
    Ok(fields)
}
