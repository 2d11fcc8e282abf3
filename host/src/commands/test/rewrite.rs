//! Changes in files of cases that leave the rest of the file as it is: comments, order and layout.
//!
//! Only block style can be changed so. After each change the file is read again; if it would say anything else than was
//! meant, nothing is written.

use std::path::Path;

use barbless_engine::report::Report;
use barbless_package::package::document::{Document, join};
use barbless_package::reason::Code;
use serde_json::Value;

use super::case::Case;
use crate::output;

#[cfg(test)]
mod tests;

/// The text with the expectations of some cases replaced.
///
/// # Errors
/// If a case is not written in block style.
pub(super) fn expectations(document: &Document, text: &str, changes: &[(&Case, Value)]) -> Result<String, Report> {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    // From the end, so that the places of those before stay right.
    let mut placed = Vec::new();
    for (case, expect) in changes {
        placed.push((replaced_lines(document, &lines, case)?, expect));
    }
    placed.sort_by_key(|(block, _)| std::cmp::Reverse(block.from));
    for (Block { from, to, prefix, indent }, expect) in placed {
        let mut block = vec![format!("{prefix}expect:")];
        let written = output::yaml(expect)?;
        match expect.as_object().is_some_and(serde_json::Map::is_empty) {
            true => block = vec![format!("{prefix}expect: {{}}")],
            false => block.extend(written.lines().map(|line| match line.is_empty() {
                true => String::new(),
                false => format!("{}{line}", " ".repeat(indent + 2)),
            })),
        }
        lines.splice(from..to, block);
    }
    let mut changed = lines.join("\n");
    changed.push('\n');
    // Nothing else may have changed.
    let mut wanted = document.value.clone();
    for (case, expect) in changes {
        if let Some(Value::Object(node)) = wanted.pointer_mut(&case.pointer) {
            node.insert("expect".to_owned(), (*expect).clone());
        }
    }
    let reread = Document::parse(&document.file, &changed).map(|document| document.value);
    if reread.as_ref() == Ok(&wanted) { Ok(changed) } else { Err(cannot(&document.file)) }
}

fn cannot(file: &str) -> Report {
    Report::new(Code::CannotRewrite.as_str(), "the file cannot be updated without unintended changes")
        .at(file)
        .hint("write the cases in block style, each key on a line of its own, and without aliases")
}

/// Lines of a file, the second bound excluded, and how what takes their place is written.
struct Block {
    from: usize,
    to: usize,
    /// What stands before the key on its line.
    prefix: String,
    /// Column of the key, from 0.
    indent: usize,
}

fn replaced_lines(document: &Document, lines: &[String], case: &Case) -> Result<Block, Report> {
    let index = |number: u64| usize::try_from(number).unwrap_or(usize::MAX).saturating_sub(1);
    let place = |key: &str| {
        // The place of a key that is not there is that of its parent.
        let there = document.value.pointer(&join(&case.pointer, key)).is_some();
        there.then(|| document.place(&join(&case.pointer, key))).flatten()
    };
    if let Some(place) = place("expect") {
        let (from, indent) = (index(place.line), index(place.column));
        let line = lines.get(from).ok_or_else(|| cannot(&document.file))?;
        let prefix: String = line.chars().take(indent).collect();
        if !prefix.chars().all(|c| matches!(c, ' ' | '-')) {
            return Err(cannot(&document.file));
        }
        let to = end_of(lines, from, indent);
        return Ok(Block { from, to, prefix, indent });
    }
    // After the last line of the case.
    let place = place("name").ok_or_else(|| cannot(&document.file))?;
    let (from, indent) = (index(place.line), index(place.column));
    let at = end_of(lines, from, indent.saturating_sub(1));
    Ok(Block { from: at, to: at, prefix: " ".repeat(indent), indent })
}

/// The line after the last that is indented deeper than this, empty lines and comments at the end left out.
fn end_of(lines: &[String], from: usize, indent: usize) -> usize {
    let mut end = from + 1;
    for (index, line) in lines.iter().enumerate().skip(from + 1) {
        let content = line.trim_start_matches(' ');
        if content.is_empty() || content.starts_with('#') {
            continue;
        }
        if line.len() - content.len() <= indent {
            break;
        }
        end = index + 1;
    }
    end
}

/// The text with one more case at its end.
///
/// # Errors
/// If the cases that are there are not written in block style.
pub(super) fn appended(document: &Document, text: &str, case: &Value) -> Result<String, Report> {
    let written = output::yaml(&Value::Array(vec![case.clone()]))?;
    let cases = document.value.get("cases").and_then(Value::as_array).filter(|cases| !cases.is_empty());
    let (mut changed, indent) = match cases {
        None => ("cases:\n".to_owned(), 2),
        Some(_) => {
            let line = document.place("/cases/0").map(|place| place.line).unwrap_or_default();
            let line =
                text.lines().nth(usize::try_from(line).unwrap_or(usize::MAX).saturating_sub(1)).unwrap_or_default();
            let indent = line.len() - line.trim_start_matches(' ').len();
            let mut text = text.trim_end().to_owned();
            text.push('\n');
            (text, indent)
        }
    };
    for line in written.lines() {
        if !line.is_empty() {
            changed.push_str(&" ".repeat(indent));
            changed.push_str(line);
        }
        changed.push('\n');
    }
    let mut wanted = cases.cloned().unwrap_or_default();
    wanted.push(case.clone());
    let reread = Document::parse(&document.file, &changed).map_err(|problems| {
        let report = Report::from(barbless_engine::report::failure_of(&problems));
        Report { hint: report.hint.or_else(|| Some("a smaller case is easier to read, too".to_owned())), ..report }
    })?;
    match reread.value.get("cases") == Some(&Value::Array(wanted)) {
        true => Ok(changed),
        false => Err(cannot(&document.file)),
    }
}

/// Writes a file so that nobody ever reads half of it.
///
/// # Errors
/// If it cannot be written.
pub(super) fn write(path: &Path, text: &str) -> Result<(), Report> {
    let failed = |error: &std::io::Error| {
        Report::new(Code::FileUnwritable.as_str(), error.to_string()).at(path.display().to_string())
    };
    let folder = match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    };
    std::fs::create_dir_all(folder).map_err(|error| failed(&error))?;
    let mut file = tempfile::NamedTempFile::new_in(folder).map_err(|error| failed(&error))?;
    std::io::Write::write_all(&mut file, text.as_bytes()).map_err(|error| failed(&error))?;
    let kept = std::fs::metadata(path).map(|it| it.permissions()).ok();
    if let Some(permissions) = kept {
        file.as_file().set_permissions(permissions).map_err(|error| failed(&error))?;
    }
    file.persist(path).map_err(|error| failed(&error.error))?;
    Ok(())
}
