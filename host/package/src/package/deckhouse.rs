//! Compatibility with packages written for Deckhouse. See `docs/reference/differences-from-deckhouse.md`.

pub mod assumptions;
pub mod crd;
pub mod ignored;
pub mod images;
pub mod overrides;
#[cfg(test)]
mod tests;

use crate::package::Package;

/// The text of the package's own templates, without subcharts.
fn templates(package: &Package) -> impl Iterator<Item = &str> {
    package.source.below("templates/").filter_map(|path| str::from_utf8(package.source.get(path)?).ok())
}
