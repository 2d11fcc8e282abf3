//! Reads names and path dependencies from a `Cargo.toml`, so that an up-to-date component needs no cargo.

use std::path::Path;
use std::{fs, io};

use toml::{Table, Value};

use super::BuildError;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Names {
    /// Name of the package, and of the component.
    pub(super) package: String,
    /// Name of the library, and of the files of the compiler.
    pub(super) library: String,
}

pub(super) fn read(manifest: &Path) -> Result<Names, BuildError> {
    let unreadable = |source| BuildError::Read { path: manifest.to_owned(), source };
    let text = fs::read_to_string(manifest).map_err(unreadable)?;
    let table = text.parse().map_err(|error: toml::de::Error| unreadable(io::Error::other(error)))?;
    names(&table).ok_or_else(|| BuildError::NoPackageName { manifest: manifest.to_owned() })
}

/// The names in a manifest. They become parts of paths, so only what cargo allows is accepted.
pub(super) fn names(manifest: &Table) -> Option<Names> {
    let name = |section| manifest.get(section)?.get("name")?.as_str().filter(|name| is_plain(name));
    let package = name("package")?;
    let library = name("lib").map_or_else(|| package.replace('-', "_"), str::to_owned);
    Some(Names { package: package.to_owned(), library })
}

/// The `path` of every dependency, including those of targets, patches and the workspace.
pub(super) fn paths(table: &Table) -> Vec<&str> {
    let own = table.get("path").and_then(Value::as_str);
    own.into_iter().chain(table.values().filter_map(Value::as_table).flat_map(paths)).collect()
}

fn is_plain(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '_'))
}
