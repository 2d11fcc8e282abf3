//! Finds hooks that their author would not expect: sources that no rule selects, and components whose sources are gone.

use std::collections::BTreeMap;
use std::path::Path;

use barbless_engine::bundle::scripts::imports_sdk;

use super::program::{self, programs};
use super::{component, crates_in, manifest, read_bounded, sources};

const SCRIPT_EXTENSIONS: [&str; 4] = ["js", "mjs", "ts", "mts"];
const UNSUPPORTED_EXTENSIONS: [&str; 4] = ["cjs", "cts", "jsx", "tsx"];

/// A warning for each, with its remedy.
pub(crate) fn warnings(package: &Path) -> Vec<String> {
    let mut texts = BTreeMap::new();
    for folder in program::folders_below(&package.join("hooks")) {
        for path in program::children(&folder).iter().map(|name| folder.join(name)) {
            let inner = path.strip_prefix(package).unwrap_or(&path).to_string_lossy().into_owned();
            if is_hook_source(&inner) {
                texts.insert(inner, std::fs::read_to_string(&path).unwrap_or_default());
            }
        }
    }
    let python = program::python::scripts(package);
    let ignored = texts.iter().filter_map(|(path, text)| {
        let why = match extension(path) {
            "py" if python.contains(path) || !text.lines().any(|it| it.starts_with("hook.run(")) => return None,
            "py" => "call hook.run below `if __name__ == \"__main__\":`".to_owned(),
            _ => why_script_is_ignored(package, path, &texts)?,
        };
        Some(format!("{path} looks like a hook, but does not run: {why}"))
    });
    ignored.chain(left_over(package)).collect()
}

fn extension(path: &str) -> &str {
    path.rsplit_once('.').map_or("", |(_, it)| it)
}

fn is_hook_source(path: &str) -> bool {
    let is_support = [".test.", ".spec.", ".d.", "/test_", "_test.", "/testdata/", "/__tests__/"];
    let mut known = SCRIPT_EXTENSIONS.iter().chain(&UNSUPPORTED_EXTENSIONS).chain(&["py"]);
    known.any(|it| *it == extension(path)) && !is_support.iter().any(|it| path.contains(it))
}

fn why_script_is_ignored(package: &Path, path: &str, texts: &BTreeMap<String, String>) -> Option<String> {
    let text = texts.get(path)?;
    if !text.lines().any(|line| line.starts_with("hook(") || line.starts_with("hook<")) {
        return None;
    }
    let mut folders = path.match_indices('/').skip(1).map(|(end, _)| &path[..end]);
    let Some(project) = folders.find(|it| package.join(it).join("package.json").is_file()) else {
        return match SCRIPT_EXTENSIONS.contains(&extension(path)) {
            true => (!imports_sdk(text)).then(|| "add `import { hook } from \"barbless\";`".to_owned()),
            false => Some(format!("give it one of the extensions {}", SCRIPT_EXTENSIONS.join(", "))),
        };
    };
    let folder = package.join(project);
    if !program::typescript::is_project(&folder) {
        let is_built_otherwise = folder.join(program::BUILD_FILE).exists() || folder.with_extension("wasm").exists();
        let remedy = format!(r#"add `"barbless": {{"engine": "quickjs"}}` to {project}/package.json"#);
        return (!is_built_otherwise).then_some(remedy);
    }
    let stem = Path::new(path).file_stem()?.to_str()?;
    let manifest = std::fs::read_to_string(folder.join("package.json")).unwrap_or_default();
    let others = texts.iter().filter(|(other, _)| other.starts_with(project) && *other != path);
    let is_named = |text: &String| ["\"", "'", "."].iter().any(|end| text.contains(&format!("/{stem}{end}")));
    let is_used = stem == "index" || manifest.contains(&format!("{stem}.")) || others.map(|it| it.1).any(is_named);
    (!is_used).then(|| "import it from the entry point of the project".to_owned())
}

/// A package without a `.gitignore` may have been pulled, and then it never had sources.
fn left_over(package: &Path) -> Vec<String> {
    let hooks = package.join("hooks");
    if !package.join(".gitignore").exists() {
        return Vec::new();
    }
    let crates = crates_in(&hooks).unwrap_or_default().into_iter();
    let crates = crates.filter_map(|it| Some(hooks.join(manifest::read(&it.join("Cargo.toml")).ok()?.0 + ".wasm")));
    let expected = Vec::from_iter(crates.chain(programs(package).into_iter().map(|it| it.component)));
    let mut found = Vec::from_iter(hooks.read_dir().into_iter().flatten().flatten().map(|it| it.path()));
    found.retain(|path| path.extension().is_some_and(|it| it == "wasm") && !expected.contains(path));
    found.retain(|path| {
        read_bounded(path)
            .is_ok_and(|it| program::has_stamp(&it) || component::section(&it, sources::SECTION).is_some())
    });
    found.sort();
    let names = found.iter().filter_map(|it| it.file_name()?.to_str());
    names.map(|name| format!("hooks/{name} still runs, but its sources are gone: delete it, or restore them")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    type File<'a> = (&'a str, &'a [u8]);

    fn warned(files: &[File<'_>]) -> String {
        let package = tempfile::tempdir().unwrap();
        for (path, bytes) in files {
            std::fs::create_dir_all(package.path().join(path).parent().unwrap()).unwrap();
            std::fs::write(package.path().join(path), bytes).unwrap();
        }
        warnings(package.path()).join("\n")
    }

    #[test]
    fn a_source_that_does_not_run_gets_its_remedy() {
        let script = b"import { hook } from 'barbless';\nhook('a', {}, () => {});".as_slice();
        let project = ("hooks/p/package.json", br#"{"barbless": {}}"#.as_slice());
        let cases: [(&[File<'_>], &str); 9] = [
            (&[("hooks/a.ts", script), ("hooks/a.test.ts", b"hook(")], ""),
            (&[("hooks/job.js", b"run()"), ("hooks/job.py", b"run()")], ""),
            (&[project, ("hooks/p/index.ts", b"import './two.ts';"), ("hooks/p/two.ts", script)], ""),
            (&[project, ("hooks/p/index.ts", script), ("hooks/p/two.ts", script)], "two.ts looks like a hook"),
            (&[("hooks/p/package.json", b"{}"), ("hooks/p/index.ts", script)], "to hooks/p/package.json"),
            (&[("hooks/a.js", b"const { hook } = require('barbless');\nhook('a')")], "add `import"),
            (&[("hooks/a.tsx", script)], "one of the extensions"),
            (&[("hooks/a.py", b"from deckhouse import hook\nhook.run(main)")], "__main__"),
            (&[("hooks/a.py", b"#!/usr/bin/python\nfrom deckhouse import hook\nhook.run(main)")], ""),
        ];
        for (files, expected) in cases {
            let warned = warned(files);
            assert!(warned.contains(expected) && warned.is_empty() == expected.is_empty(), "{expected}: {warned}");
        }
    }

    #[test]
    fn only_a_component_that_was_built_in_a_checkout_is_left_over() {
        let foreign = b"\0asm\x0d\0\x01\0".to_vec();
        let mut built = foreign.clone();
        component::add_section(&mut built, sources::SECTION, b"{}");
        let checkout = (".gitignore", b"".as_slice());
        assert!(warned(&[checkout, ("hooks/a.wasm", &built)]).starts_with("hooks/a.wasm still runs"));
        assert_eq!(warned(&[checkout, ("hooks/a.wasm", &foreign)]), "");
        assert_eq!(warned(&[("hooks/a.wasm", &built)]), "");
    }
}
