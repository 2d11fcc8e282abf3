//! Adds permissions to a manifest, keeping its comments and layout.

use std::io::ErrorKind;
use std::path::Path;

use barbless_engine::bundle;
use barbless_engine::report::Report;
use barbless_package::grant::Permission;
use barbless_package::grant::needs::permission_list;
use barbless_package::package::MANIFEST;
use barbless_package::package::document::Document;
use barbless_package::reason::Code;
use serde_json::{Value, json};

const NEW_MANIFEST: &str = "# Name, version and values are those of the Helm chart.\n";

/// The `permissions` entry of a manifest or a grant.
pub(super) fn block(permissions: &[Permission]) -> String {
    match permissions {
        [] => "permissions: []\n".to_owned(),
        _ => format!("permissions:\n{}", permission_list(permissions, "  ")),
    }
}

/// Adds the missing permissions to the manifest in a folder.
pub(crate) fn add(folder: &Path, declared: &[Permission], missing: &[Permission]) -> Result<(), Report> {
    let failed = |path: &Path, why: &str| {
        Report::new(Code::ManifestUnwritable.as_str(), why)
            .at(path.display().to_string())
            .hint("paste the printed block into the manifest, or into the operator's grant")
    };
    if !folder.is_dir() {
        return Err(failed(folder, "--write needs a folder, not an archive"));
    }
    let source = bundle::platform::read_package(folder)?;
    let file = source.manifest_file().unwrap_or(MANIFEST);
    let path = folder.join(file);
    let text = match std::fs::read(&path) {
        Ok(bytes) => String::from_utf8(bytes).ok(),
        Err(error) if error.kind() == ErrorKind::NotFound => Some(new_manifest(source.get(file))),
        Err(error) => return Err(failed(&path, &error.to_string())),
    };
    let edited = text.and_then(|text| edited(&text, declared, missing));
    let edited = edited.ok_or_else(|| failed(&path, "only UTF-8 YAML in block style can be edited"))?;
    // A write that fails halfway must not truncate the manifest.
    let temporary = folder.join(format!(".{file}.new"));
    std::fs::write(&temporary, edited)
        .and_then(|()| std::fs::rename(&temporary, &path))
        .map_err(|error| failed(&path, &error.to_string()))
}

/// `implied` is the JSON that stands in for the manifest of a module.
fn new_manifest(implied: Option<&[u8]>) -> String {
    let implied = implied.and_then(|it| serde_json::from_slice::<Value>(it).ok());
    implied.map_or_else(|| NEW_MANIFEST.to_owned(), |it| format!("name: {}\n", it["name"]))
}

/// The text with the permissions added, or nothing if the edit would change anything else.
fn edited(text: &str, declared: &[Permission], missing: &[Permission]) -> Option<String> {
    let all = [declared, missing].concat();
    let mut lines: Vec<&str> = text.lines().collect();
    let is_content = |line: &str| !line.trim().is_empty() && !line.trim_start().starts_with('#');
    let start = lines.iter().position(|line| line.trim_start_matches('\u{feff}').starts_with("permissions:"));
    let (range, new) = match start {
        None => (lines.len()..lines.len(), block(&all)),
        Some(start) => {
            let content = (start + 1..lines.len()).filter(|at| is_content(lines[*at]));
            let body: Vec<usize> =
                content.take_while(|at| lines[*at].starts_with([' ', '-', ']']) && lines[*at] != "---").collect();
            let end = body.last().unwrap_or(&start) + 1;
            match body.first().and_then(|at| lines[*at].split_once('-')) {
                Some((indent, _)) if indent.trim().is_empty() => (end..end, permission_list(missing, indent)),
                _ => (start..end, block(&all)),
            }
        }
    };
    lines.splice(range, new.lines());
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let edited = lines.join(newline) + newline;
    let (mut before, mut after) = (Document::parse("", text).ok()?.value, Document::parse("", &edited).ok()?.value);
    let written: Vec<Permission> = serde_json::from_value(after.get_mut("permissions")?.take()).ok()?;
    before["permissions"] = json!(null);
    (before == after && written == all).then_some(edited)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_part_of_a_platform_without_a_manifest_gets_one_with_its_name() {
        let platform = tempfile::tempdir().unwrap();
        let permission = json!({"apiGroups": [""], "kinds": ["Secret"], "verbs": ["watch"]});
        let missing = [serde_json::from_value(permission.clone()).unwrap()];
        for (folder, name) in [("modules/010-kiosk", "kiosk"), ("global-hooks", "global")] {
            let folder = platform.path().join(folder);
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(folder.join("values.yaml"), "{}").unwrap();
            add(&folder, &[], &missing).unwrap();
            let text = std::fs::read_to_string(folder.join("module.yaml")).unwrap();
            assert_eq!(Document::parse("", &text).unwrap().value, json!({"name": name, "permissions": [permission]}));
        }
    }

    #[test]
    fn permissions_are_added_and_the_rest_of_the_file_stays() {
        const OLD: &str = "{apiGroups: [apps], kinds: [Deployment], verbs: [watch]}";
        const NEW: &str = "{apiGroups: [\"\"], kinds: [Secret], verbs: [watch]}";
        let parsed = |line| serde_json::from_value::<Permission>(Document::parse("", line).unwrap().value).unwrap();
        for (before, after) in [
            ("name: a # why", Some("name: a # why\npermissions:\n  - NEW\n")),
            ("permissions: []\r\nname: a\r\n", Some("permissions:\r\n  - NEW\r\nname: a\r\n")),
            ("permissions: [OLD]\n", Some("permissions:\n  - OLD\n  - NEW\n")),
            ("permissions:\n# a\n- OLD\n\n# b\nname: a\n", Some("permissions:\n# a\n- OLD\n- NEW\n\n# b\nname: a\n")),
            ("{\"name\": \"a\"}", None),
        ] {
            let filled = |text: &str| text.replace("OLD", OLD).replace("NEW", NEW);
            let declared = Vec::from_iter(before.contains("OLD").then(|| parsed(OLD)));
            assert_eq!(edited(&filled(before), &declared, &[parsed(NEW)]), after.map(filled));
        }
    }
}
