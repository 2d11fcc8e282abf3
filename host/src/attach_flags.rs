//! Reads the files of `--attach`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use barbless_catalog::Catalogue;
use barbless_cluster::Cluster;
use barbless_engine::bundle::extensions::Repositories;
use barbless_engine::bundle::inline_component;
use barbless_engine::files;
use barbless_engine::report::{Exit, Report};
use barbless_package::attachment::{AttachmentSpec, BYTES_MAX, FIELDS, script};
use barbless_package::reason::Code;
use barbless_package::values::sensitive::{REDACTED, has_placeholder};
use serde_json::{Map, Value, json};

use crate::cli::AttachFlags;

mod imports;
pub(crate) mod permissions;

/// The files that attachments were read from.
#[derive(Debug, Default)]
pub(crate) struct AttachedFiles {
    /// The script of each inline hook that has a file, by the name of the hook.
    pub(crate) scripts: BTreeMap<String, PathBuf>,
    /// Those that are imported, and those that would be if they existed.
    pub(crate) imports: Vec<PathBuf>,
}

impl AttachFlags {
    /// The attachments of all files, in their order. `None` without the flag.
    pub(crate) fn read(&self) -> Result<Option<AttachmentSpec>, Report> {
        if self.attach.is_empty() {
            return Ok(None);
        }
        let mut all = Map::new();
        for path in &self.attach {
            let fields = read_file(path, &mut AttachedFiles::default())?;
            refuse_redacted(path, &fields)?;
            checked(&fields).map_err(|report| report.at(path.display().to_string()))?;
            for (field, entries) in fields {
                if let (Value::Array(list), Value::Array(entries)) = (all.entry(field).or_insert(json!([])), entries) {
                    list.extend(entries);
                }
            }
        }
        checked(&all).map(Some)
    }

    /// The files that the attached ones name, as far as those can be read.
    pub(crate) fn files(&self) -> AttachedFiles {
        let mut found = AttachedFiles::default();
        for path in &self.attach {
            // `read` reports the error.
            let _ = read_file(path, &mut found);
        }
        found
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
            false => Err(Report::new(Code::BadArguments.as_str(), "--attach is not for modules")),
        }
    }
}

/// The output of `barbless get attachments` must not replace a password. A script file is no such output, and may test for the
/// placeholder.
fn refuse_redacted(path: &Path, fields: &Map<String, Value>) -> Result<(), Report> {
    let is_in_file = || std::fs::read_to_string(path).is_ok_and(|text| text.contains(REDACTED));
    if is_script(path) || !fields.values().any(has_placeholder) || !is_in_file() {
        return Ok(());
    }
    Err(Report::new(Code::BadAttachment.as_str(), format!("it contains {REDACTED} in place of a secret"))
        .at(path.display().to_string())
        .hint("print the attachments with --show-secrets")
        .exit(Exit::Usage))
}

fn checked(fields: &Map<String, Value>) -> Result<AttachmentSpec, Report> {
    let spec = AttachmentSpec::of(&fields.clone().into());
    spec.parse().map_err(|failure| Report::from(failure).exit(Exit::Usage))?;
    Ok(spec)
}

/// An empty file is an error: it would remove the attachments of a release.
fn read_file(path: &Path, found: &mut AttachedFiles) -> Result<Map<String, Value>, Report> {
    if is_script(path) || is_component(path) {
        let stem = path.file_stem().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
        let name = stem.replace(|c: char| !c.is_ascii_alphanumeric(), "-");
        let mut hook = json!({"name": Some(name.trim_matches('-')).filter(|it| !it.is_empty()).unwrap_or("script")});
        add_script(&mut hook, path, found)?;
        return Ok(Map::from_iter([("hooks".to_owned(), json!([hook]))]));
    }
    let invalid = |why: String| {
        Report::new(Code::BadAttachment.as_str(), why)
            .at(path.display().to_string())
            .hint("the file has the lists `patches`, `hooks` and `extensions`; `patches: []` alone removes all attachments")
            .exit(Exit::Usage)
    };
    let extension = path.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase();
    if ["cjs", "cts", "jsx", "tsx", "py", "go", "rs", "sh"].contains(&extension.as_str()) {
        return Err(invalid(format!("a .{extension} file cannot be attached")).hint(
            "attach a .js, .mjs, .ts or .mts file, or the .wasm file that `barbless build` makes of another language",
        ));
    }
    let Value::Object(fields) = files::read_argument(path)? else { return Err(invalid("it is not a map".to_owned())) };
    match fields.iter().find(|(key, value)| !FIELDS.contains(&key.as_str()) || !value.is_array()) {
        Some((key, _)) if FIELDS.contains(&key.as_str()) => Err(invalid(format!("`{key}` is not a list"))),
        Some((key, _)) => Err(invalid(format!("unknown key `{key}`"))),
        None if fields.is_empty() => Err(invalid("it is empty".to_owned())),
        None => with_script_files(fields, path, found),
    }
}

pub(crate) fn is_script(path: &Path) -> bool {
    script::is_script(&path.to_string_lossy())
}

fn is_component(path: &Path) -> bool {
    path.extension().is_some_and(|it| it.eq_ignore_ascii_case("wasm"))
}

/// The field `component` for a file. It has no debug information if that would not fit.
fn read_component(path: &Path) -> Result<String, Report> {
    let invalid =
        |why: String| Report::new(Code::BadAttachment.as_str(), why).at(path.display().to_string()).exit(Exit::Usage);
    let wasm = std::fs::read(path).map_err(|error| invalid(format!("it cannot be read: {error}")))?;
    let stripped = crate::build::lines::strip(&wasm).filter(|_| wasmparser::Parser::is_component(&wasm));
    let stripped = stripped.ok_or_else(|| {
        invalid("it is not a WebAssembly component".to_owned())
            .hint("`barbless build` makes one, and so does `cargo build --target wasm32-wasip2`")
    })?;
    let encode = |wasm: &[u8]| inline_component::encode(wasm).map_err(|error| invalid(error.to_string()));
    match encode(&wasm)? {
        text if text.len() < BYTES_MAX => Ok(text),
        _ => encode(&stripped),
    }
}

/// Puts a component into an entry of `hooks`, or a script with the files that it imports.
fn add_script(hook: &mut Value, path: &Path, found: &mut AttachedFiles) -> Result<(), Report> {
    if is_component(path) {
        found.imports.push(path.to_owned());
        hook["component"] = read_component(path)?.into();
        return Ok(());
    }
    let name = hook["name"].as_str().unwrap_or_default().to_owned();
    found.scripts.insert(name.clone(), path.to_owned());
    let text = files::read_text(path)?;
    let imports = imports::read(path, &text, &mut found.imports)?;
    let file_name = path.file_name().unwrap_or_default().to_string_lossy();
    hook["script"] = text.into();
    if file_name != format!("{name}.ts") {
        hook["fileName"] = file_name.into();
    }
    if !imports.is_empty() {
        hook["imports"] = json!(imports);
    }
    Ok(())
}

/// Replaces the `scriptFile` of each hook, which an Application does not have, with `script`.
fn with_script_files(
    mut fields: Map<String, Value>,
    path: &Path,
    found: &mut AttachedFiles,
) -> Result<Map<String, Value>, Report> {
    let hooks = fields.get_mut("hooks").and_then(Value::as_array_mut).into_iter().flatten();
    for (index, hook) in hooks.enumerate() {
        let invalid = |why: &str| {
            let report = Report::new(Code::BadAttachment.as_str(), format!("hooks[{index}].{why}"));
            report.at(path.display().to_string()).exit(Exit::Usage)
        };
        let Some(file) = hook.as_object_mut().and_then(|it| it.remove("scriptFile")) else {
            match meant_as_file(hook) {
                Some(key) => return Err(invalid(&format!("{key} has the name of a file")).hint("write `scriptFile`")),
                None => continue,
            }
        };
        let file = file.as_str().map(Path::new).filter(|it| is_script(it) || is_component(it));
        let file = file.ok_or_else(|| invalid("scriptFile is not the path of a .js, .mjs, .ts, .mts or .wasm file"))?;
        if ["script", "scriptFrom", "component", "fileName", "imports"].iter().any(|key| hook.get(key).is_some()) {
            return Err(invalid("scriptFile cannot be combined with `script`, `scriptFrom`, `fileName` or `imports`"));
        }
        add_script(hook, &path.with_file_name("").join(file), found)?;
    }
    Ok(fields)
}

/// A key that is used in place of `scriptFile`.
fn meant_as_file(hook: &Value) -> Option<&String> {
    let is_path =
        |text: &str| (script::is_script(text) || is_component(Path::new(text))) && !text.contains(char::is_whitespace);
    let mut others = hook.as_object()?.iter().filter(|(key, _)| !["name", "fileName"].contains(&key.as_str()));
    others.find(|(_, value)| value.as_str().is_some_and(is_path)).map(|(key, _)| key)
}
