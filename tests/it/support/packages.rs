//! Packages and modules for tests.

use std::path::{Path, PathBuf};

use barbless_package::package::PackageSource;
use serde_json::{Value, json};

use super::component;

/// The folder of the repository.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// A small package with one ConfigMap, and whatever else is added to it.
pub(crate) fn package(name: &str) -> PackageSource {
    let manifest = format!(
        "apiVersion: v1\ntype: Application\nname: {name}\nversion: 1.0.0\nstage: Experimental\n\
         descriptions:\n  en: A package of the tests.\n"
    );
    PackageSource::new().with("package.yaml", &manifest).with(
        "templates/config.yaml",
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Application.Instance.Name }}-config\ndata:\n  \
         replicas: {{ .Values.replicas | default 1 | quote }}\n",
    )
}

/// A package with the ConfigMap `<application>-config` and no hooks; `more` is added to its manifest.
pub(crate) fn plain(name: &str, version: &str, more: &str) -> PackageSource {
    let manifest = format!(
        "apiVersion: v1\ntype: Application\nname: {name}\nversion: {version}\nstage: Experimental\ndescriptions: {{en: A test.}}\n{more}\n"
    );
    let settings = json!({"type": "object", "properties": {
        "word": {"type": "string", "default": "hello"},
        "zone": {"type": "string", "x-deckhouse-immutable": true},
        "failIn": {"type": "string"},
    }});
    let config = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "{{ .Application.Instance.Name }}-config"},
        "data": {"word": "{{ .Values.word }}", "version": version, "domain": "{{ .Platform.domain }}"},
    });
    PackageSource::new()
        .with("package.yaml", &manifest)
        .with("openapi/settings.yaml", &settings.to_string())
        .with("templates/config.yaml", &config.to_string())
}

/// Adds a script, and the component that reading the package from a folder would make of it.
pub(crate) fn with_script(source: &PackageSource, path: &str, text: &str) -> PackageSource {
    let mut files =
        source.clone().with(path, text).iter().map(|(path, bytes)| (path.to_owned(), bytes.to_vec())).collect();
    barbless_engine::bundle::scripts::add_to_files(&mut files);
    let mut source = PackageSource::new();
    for (path, bytes) in files {
        source.insert(&path, bytes).unwrap();
    }
    source
}

/// A [`plain`] package with the hooks of `tests/guests/witness`; the setting `failIn` names a stage whose hook fails.
pub(crate) fn witnessed(name: &str, version: &str, more: &str) -> PackageSource {
    let more = format!("permissions: [{{apiGroups: [''], kinds: [ConfigMap], verbs: [create]}}]\n{more}");
    let mut source =
        plain(name, version, &more).with("values.yaml", "orphanResources: [{kind: ConfigMap, version: v1}]");
    source.insert("hooks/witness.wasm", component("tests/guests/witness.wasm")).unwrap();
    source
}

/// For a manifest: the package needs the module `db`.
pub(crate) const NEEDS_DB: &str = "requirements: {modules: {mandatory: [{name: db, constraint: '>= 1'}]}}";

/// A module of the default bundle with the ConfigMap `<name>` and no hooks; `more` is added to its `module.yaml`.
pub(crate) fn module(name: &str, more: &str) -> PackageSource {
    let bundle = "accessibility: {editions: {_default: {available: true, enabledInBundles: [Default]}}}";
    let config = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name},
        "data": {"word": "{{ .Values.word }}", "domain": "{{ .Values.global.domain }}", "runs": "{{ .Platform.runs }}"},
    });
    with_settings(PackageSource::new())
        .with("module.yaml", &format!("name: {name}\nversion: 1.0.0\n{bundle}\n{more}\n"))
        .with("templates/config.yaml", &config.to_string())
}

/// Adds the settings `word`, `fails` and `most` to a module.
pub(crate) fn with_settings(source: PackageSource) -> PackageSource {
    let settings = json!({"type": "object", "properties": {
        "word": {"type": "string", "default": "hello"}, "fails": {"type": "boolean"}, "most": {"type": "integer"},
    }});
    source.with("openapi/config-values.yaml", &settings.to_string())
}

/// Adds a component of `tests/guests`; `bindings` are hooks of it, each with a configuration of shell-operator.
pub(crate) fn with_guest(mut source: PackageSource, guest: &str, bindings: &[(&str, &str)]) -> PackageSource {
    source.insert(&format!("hooks/{guest}.wasm"), component(&format!("tests/guests/{guest}.wasm"))).unwrap();
    bindings.iter().fold(source, |source, (hook, keys)| {
        source.with(&format!("hooks/bindings/{hook}.yaml"), &format!("{{configVersion: v1, {keys}}}"))
    })
}

/// No settings.
pub(crate) fn nothing() -> Value {
    json!({})
}
