//! Reads the files that an attached script imports.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use barbless_engine::files;
use barbless_engine::report::{Exit, Report};
use barbless_package::attachment::{check_size, script};
use barbless_package::reason::Code;

/// The texts by their path relative to the script. `tried` receives each path that was looked at. An import that is not found
/// is left to the interpreter, since it may be in a comment.
pub(super) fn read(path: &Path, text: &str, tried: &mut Vec<PathBuf>) -> Result<BTreeMap<String, String>, Report> {
    let folder = Path::new(".").join(path.with_file_name(""));
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let mut pending = Vec::from_iter(script::relative_imports(&name, text));
    let mut imports = BTreeMap::new();
    while let Some(candidates) = pending.pop() {
        tried.extend(candidates.iter().map(|it| folder.join(it)));
        let found = candidates.into_iter().find(|it| folder.join(it).is_file());
        let Some(import) = found.filter(|it| *it != name && !imports.contains_key(it)) else { continue };
        let file = folder.join(&import);
        if !is_importable(&folder, &file) {
            return Err(Report::new(Code::BadAttachment.as_str(), format!("it may not import {import}"))
                .at(path.display().to_string())
                .hint("a JSON file must be in or below the script's folder, and must not be hidden")
                .exit(Exit::Usage));
        }
        let text = files::read_text(&file)?;
        if script::is_script(&import) {
            pending.extend(script::relative_imports(&import, &text));
        }
        imports.insert(import, text);
        check_size(&imports).map_err(|it| Report::from(it).at(file.display().to_string()).exit(Exit::Usage))?;
    }
    Ok(imports)
}

/// A script is not trusted, and many tools keep their credentials in JSON files. Links are followed first.
fn is_importable(folder: &Path, file: &Path) -> bool {
    let (Ok(folder), Ok(file)) = (folder.canonicalize(), file.canonicalize()) else { return false };
    let is_visible = |below: &Path| !below.iter().any(|it| it.to_string_lossy().starts_with('.'));
    super::is_script(&file)
        || (file.extension().is_some_and(|it| it == "json") && file.strip_prefix(folder).is_ok_and(is_visible))
}
