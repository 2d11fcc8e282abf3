//! Parts of a package that Deckhouse acts on and Barbless does not: native hooks, scripts and some manifest fields.

use std::collections::BTreeSet;

use crate::failure::Failure;
use crate::identity::ApplicationId;
use crate::package::document::Document;
use crate::package::{Package, PackageSource, PackageType, dotted};
use crate::progress::StatusCondition;
use crate::reason::Code;
use crate::request::SKIP_HOOKS;
use crate::schema::Schema;

/// Lists the hooks left out of a bundle, one per line, so that their names survive `package build` and `package pull`.
pub const IGNORED_HOOKS: &str = "hooks/IGNORED";
/// The component of `hooks/go.mod` or `images/hooks/go.mod`.
pub const GO_COMPONENT: &str = "hooks/go.wasm";
/// The component of all Python hooks.
pub const PYTHON_COMPONENT: &str = "hooks/python.wasm";
/// Leading bytes of a file that [`HookScan::add`] needs.
pub const MAGIC_BYTES: u64 = 4;
/// The script with which addon-operator decides whether a module runs.
pub(crate) const ENABLED_SCRIPT: &str = "enabled";
/// Names in one message.
const NAMES_MAX: usize = 30;
/// Characters of one name.
const NAME_CHARACTERS: usize = 160;

/// Refuses to render a package without the values that Deckhouse would decrypt. Helm ignores the file in a bare chart.
///
/// # Errors
/// If the package has `secret-values.yaml`.
pub fn refuse_secret_values(source: &PackageSource) -> Result<(), Failure> {
    if source.is_bare_chart() || source.get("secret-values.yaml").is_none() {
        return Ok(());
    }
    Err(Code::SecretValuesNotSupported
        .failure("the package has secret-values.yaml, which Barbless cannot decrypt")
        .hint("remove the file, and pass its values in a Secret with spec.settingsFrom"))
}

/// Finds hooks among the files that are left out of a bundle.
#[derive(Debug, Default)]
pub struct HookScan {
    hooks: BTreeSet<String>,
    crates: BTreeSet<String>,
    /// `hooks/` itself has a go.mod.
    is_go_module: bool,
}

impl HookScan {
    /// Looks at one file, given its path in the package and at least its first [`MAGIC_BYTES`].
    pub fn add(&mut self, path: &str, head: &[u8]) {
        self.is_go_module |= path == "hooks/go.mod";
        // Some modules build their hooks like an image.
        if path == "images/hooks/go.mod" {
            self.hooks.insert("images/hooks/".to_owned());
        }
        let Some(inner) = path.strip_prefix("hooks/").filter(|it| !it.ends_with(".wasm")) else { return };
        match inner.split_once('/') {
            Some((folder, "Cargo.toml")) => self.crates.insert(folder.to_owned()),
            // The Go sources in a folder make one program.
            Some((folder, _)) if is_hook(inner, head) && inner.ends_with(".go") => {
                self.hooks.insert(format!("hooks/{folder}/"))
            }
            _ => is_hook(inner, head) && self.hooks.insert(path.replace(char::is_control, "?")),
        };
    }

    /// Adds the hooks to [`IGNORED_HOOKS`]. A Rust crate, or a folder named after a component, holds that component's sources.
    #[must_use]
    pub fn record(mut self, source: PackageSource) -> PackageSource {
        let has = |component: &str| source.get(component).is_some();
        self.hooks.retain(|path| match path.as_str() {
            "images/hooks/" => !has(GO_COMPONENT),
            _ if path.ends_with(".py") => !has(PYTHON_COMPONENT),
            _ if path.ends_with(".go") || path.ends_with('/') => !(self.is_go_module && has(GO_COMPONENT)),
            _ => true,
        });
        self.hooks.retain(|path| {
            let folder = path.strip_prefix("hooks/").and_then(|inner| inner.split_once('/'));
            folder.is_none_or(|(it, _)| !self.crates.contains(it) && source.get(&format!("hooks/{it}.wasm")).is_none())
        });
        if self.hooks.is_empty() {
            return source;
        }
        self.hooks.extend(recorded(&source).map(str::to_owned));
        source.with(IGNORED_HOOKS, &(Vec::from_iter(self.hooks).join("\n") + "\n"))
    }
}

/// Whether a file is a program, a script or Go source. As in addon-operator, `lib` folders hold no hooks.
fn is_hook(path: &str, head: &[u8]) -> bool {
    const MAGIC: [&[u8]; 4] = [b"#!", b"\x7fELF", b"\xcf\xfa\xed\xfe", b"MZ\x90\0"];
    let is_support = path.split('/').any(|it| matches!(it, "lib" | "testdata" | "vendor" | "__init__.py"))
        || path.ends_with("_test.go")
        || path.ends_with("_test.py");
    let has_extension = [".go", ".sh", ".bash", ".py", ".rb", ".pl"].iter().any(|it| path.ends_with(it));
    !is_support && (has_extension || MAGIC.iter().any(|it| head.starts_with(it)))
}

fn recorded(source: &PackageSource) -> impl Iterator<Item = &str> {
    let text = source.get(IGNORED_HOOKS).and_then(|bytes| str::from_utf8(bytes).ok());
    text.unwrap_or_default().lines().filter(|line| !line.is_empty())
}

/// Paths of the hooks that will not run.
pub fn hooks(package: &Package) -> impl Iterator<Item = &str> {
    let is_module = package.manifest.package_type == PackageType::Module;
    // addon-operator looks for global hooks in all of `global-hooks/`. A chart keeps its `hooks/` for `.Files`.
    let is_global = is_module && package.manifest.name == ApplicationId::GLOBAL;
    let files = package.source.iter().filter(move |(path, bytes)| {
        (is_module && *path == ENABLED_SCRIPT) || ((is_global || path.starts_with("hooks/")) && is_hook(path, bytes))
    });
    files.map(|(path, _)| path).chain(recorded(&package.source))
}

/// Those of the [`hooks`] without which the package does not work as its author meant. The `hooks/` of a bare chart has only files
/// for its templates, and the scheduler decides about an `enabled` script.
pub fn foreign_hooks(package: &Package) -> impl Iterator<Item = &str> {
    let is_bare = package.source.is_bare_chart();
    hooks(package).filter(move |path| !is_bare && *path != ENABLED_SCRIPT)
}

/// Refuses to deploy a package without one of its [`foreign_hooks`], unless that is `skipped`.
///
/// # Errors
/// `NotWebAssembly`.
pub fn refuse_foreign_hooks(package: &Package, skipped: &[String]) -> Result<(), Failure> {
    let unskipped = foreign_hooks(package).filter(|path| !skipped.iter().any(|it| it == path));
    let Some(names) = listed(unskipped) else { return Ok(()) };
    let failure = Code::NotWebAssembly
        .failure(format!("these hooks cannot run because they are not WebAssembly components: {names}"));
    Err(failure.hint(format!(
        "{}; to go on without them, list their paths in the annotation {SKIP_HOOKS}, with `barbless skip` or --annotation",
        remedy(package)
    )))
}

fn remedy(package: &Package) -> &'static str {
    let is_buildable = |path: &str| [".go", ".py", "/"].iter().any(|it| path.ends_with(it));
    match hooks(package).any(is_buildable) {
        true => "`barbless build` compiles Go and Python hooks",
        false => "port them to JavaScript, Go, Python or Rust; `barbless new NAME --lang typescript` writes an example",
    }
}

/// What the author of a package should know of its hooks and fields.
#[must_use]
pub fn warnings(package: &Package) -> Vec<String> {
    let of_hooks = listed(hooks(package)).map(|names| {
        format!("these hooks do not run because they are not WebAssembly components: {names} ({})", remedy(package))
    });
    of_hooks.into_iter().chain(condition(package).map(|it| it.message)).collect()
}

/// The condition `FieldsIgnored`, if it applies.
#[must_use]
pub fn condition(package: &Package) -> Option<StatusCondition> {
    listed(fields(package).iter().map(String::as_str)).map(|names| StatusCondition {
        kind: "FieldsIgnored".to_owned(),
        status: "True".to_owned(),
        reason: Code::FieldHasNoEffect.as_str().to_owned(),
        message: format!("these fields have no effect: {names}"),
    })
}

/// Manifest fields and schema keywords without effect, each with its file.
fn fields(package: &Package) -> Vec<String> {
    let mut fields = Vec::new();
    for document in manifest_document(&package.source).into_iter().chain(package.source.module_supplement()) {
        let set = ["/requirements/bootstrapped", "/update", "/subscribe"]
            .into_iter()
            .filter(|it| document.value.pointer(it).is_some());
        fields.extend(set.map(|pointer| format!("{}: {}", document.file, dotted(pointer))));
    }
    fields.extend(package.settings_schema.iter().chain(&package.values_schema).flat_map(Schema::unknown_keywords));
    let misnamed = package.source.iter().filter_map(|(path, _)| path.strip_suffix(".yml").filter(|it| is_read(it)));
    fields.extend(misnamed.map(|stem| format!("all of {stem}.yml (only {stem}.yaml is read)")));
    fields
}

/// Whether the file with this path and the extension `.yaml` is read.
fn is_read(stem: &str) -> bool {
    let is_conversion = stem.strip_prefix("openapi/conversions/v").is_some_and(|it| it.parse::<u32>().is_ok());
    is_conversion
        || matches!(stem, "package" | "module" | "values" | "changelog" | "Chart")
        || matches!(stem, "openapi/settings" | "openapi/config-values" | "openapi/values")
}

/// A list of bounded length, or `None` if it is empty.
fn listed<'a>(mut names: impl Iterator<Item = &'a str>) -> Option<String> {
    let shown: Vec<String> =
        names.by_ref().take(NAMES_MAX).map(|it| it.chars().take(NAME_CHARACTERS).collect()).collect();
    (!shown.is_empty()).then(|| shown.join(", ") + if names.next().is_some() { " and others" } else { "" })
}

/// The manifest as written, for the fields that [`crate::package::Manifest`] does not keep.
pub(crate) fn manifest_document(source: &PackageSource) -> Option<Document> {
    let file = source.manifest_file()?;
    Document::parse(file, &source.text(file)?.ok()?).ok()
}
