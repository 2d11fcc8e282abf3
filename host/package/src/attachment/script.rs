//! What the host has to know of a script before it may run: the files that it imports, and the permissions that it requests.
//!
//! Both are found in its text, without a JavaScript parser. The interpreter fails on an import or a request that was missed.

use std::sync::LazyLock;

use regex::Regex;
use serde::Serialize;

pub mod permissions;
#[cfg(test)]
mod tests;

const EXTENSIONS: [&str; 4] = ["js", "mjs", "ts", "mts"];
/// In the order in which `host/languages/quickjs/runtime/modules.ts` tries them.
const SUFFIXES: [&str; 5] = ["", ".ts", ".js", "/index.ts", "/index.js"];

static IMPORT: LazyLock<Regex> = LazyLock::new(|| {
    // The first alternative skips comment lines.
    Regex::new(r#"(?m)^[ \t]*//.*|(?:from|import)[ \t\r\n(]*["'`](\.\.?/[^"'`\n]*)["'`]"#)
        .expect("the pattern is valid")
});

/// What the interpreter is told about an attached script. `host/languages/quickjs/runtime/modules.ts` reads it.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ScriptOptions {
    /// Whether the host has found a call of `requestPermissions`.
    pub requests_permissions: bool,
    /// Whether an edit that matches nothing is a warning instead of an error.
    pub allows_no_match: bool,
    /// The inputs that the script fails on when it reads them.
    pub unknown_inputs: Vec<UnknownInput>,
}

/// An input of a hook that a post-renderer does not get from its caller.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum UnknownInput {
    /// The chart's name, version, values and settings.
    Chart,
    /// The name of the release.
    Name,
    /// The namespace of the release.
    Namespace,
}

/// Whether a path is that of a JavaScript or TypeScript module.
#[must_use]
pub fn is_script(path: &str) -> bool {
    path.rsplit_once('.').is_some_and(|(_, extension)| EXTENSIONS.iter().any(|it| it.eq_ignore_ascii_case(extension)))
}

/// For each relative import of the script at `path`, the paths that it can mean. The first that exists is imported.
pub fn relative_imports(path: &str, text: &str) -> impl Iterator<Item = Vec<String>> {
    IMPORT.captures_iter(text).filter_map(move |found| {
        let target = resolve(path, found.get(1)?.as_str());
        let typed = target.strip_suffix("js").map(|stem| format!("{stem}ts"));
        let all = SUFFIXES.iter().map(|suffix| format!("{target}{suffix}")).chain(typed);
        Some(all.filter(|it| is_script(it) || it.ends_with(".json")).collect())
    })
}

fn resolve(base: &str, specifier: &str) -> String {
    let mut segments = Vec::from_iter(base.split('/'));
    segments.pop();
    for segment in specifier.split('/').filter(|it| !matches!(*it, "" | ".")) {
        if segment != ".." || segments.pop_if(|last| *last != "..").is_none() {
            segments.push(segment);
        }
    }
    segments.join("/")
}
