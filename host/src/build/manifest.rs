//! Reads the name and path dependencies from a `Cargo.toml`, so that an up-to-date component needs no cargo.

use std::path::Path;
use std::{fs, io};

use toml::{Table, Value};

use super::BuildError;
use super::target::Target;

/// The name of the package, and the target if `[package.metadata.barbless]` chooses one.
pub(super) fn read(manifest: &Path) -> Result<(String, Option<Target>), BuildError> {
    let unreadable = |source| BuildError::Read { path: manifest.to_owned(), source };
    let text = fs::read_to_string(manifest).map_err(unreadable)?;
    let table = text.parse().map_err(|error: toml::de::Error| unreadable(io::Error::other(error)))?;
    let name = name(&table).ok_or_else(|| BuildError::NoPackageName { manifest: manifest.to_owned() })?;
    let chosen = table.get("package").and_then(|it| it.get("metadata")?.get("barbless")?.get("target"));
    let target = chosen.map(|it| {
        let why = "package.metadata.barbless.target must be \"wasm32-unknown-unknown\" or \"wasm32-wasip2\"";
        it.as_str().and_then(Target::parse).ok_or_else(|| unreadable(io::Error::other(why)))
    });
    Ok((name.to_owned(), target.transpose()?))
}

/// The name of the package. It becomes part of paths, so only what cargo allows is accepted.
pub(super) fn name(manifest: &Table) -> Option<&str> {
    manifest.get("package")?.get("name")?.as_str().filter(|name| is_plain(name))
}

/// The `path` of every dependency, including those of targets, patches and the workspace.
pub(super) fn paths(table: &Table) -> Vec<&str> {
    let own = table.get("path").and_then(Value::as_str);
    own.into_iter().chain(table.values().filter_map(Value::as_table).flat_map(paths)).collect()
}

fn is_plain(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '_'))
}
