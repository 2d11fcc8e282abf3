//! Adds modules from repositories to a platform.

use std::sync::Arc;

use semver::Version;

use super::{Files, Folder, exclude_within_groups, with_key, with_manifest};
use crate::package::deckhouse::ignored::manifest_document;
use crate::package::module::{Module, values_key};
use crate::package::{MODULE_MANIFEST, Package, PackageSource, Problem};
use crate::reason::Code;

impl Folder {
    /// Checks the files that were downloaded as this module and version. `switches` are those of the directory.
    ///
    /// # Errors
    /// Its problems; `BundleMismatch` if it says that it is another one.
    pub fn load_module(
        name: &str,
        version: &Version,
        source: PackageSource,
        switches: &PackageSource,
        bundle: &str,
        edition: Option<&str>,
    ) -> Result<(Module, Arc<Package>), Vec<Problem>> {
        let mut source = with_manifest(name, source);
        // Deckhouse has the version only in the tag.
        let manifest = manifest_document(&source).filter(|it| it.file == MODULE_MANIFEST && it.value.is_object());
        if let Some(manifest) = manifest.filter(|it| it.value.get("version").is_none()) {
            source = with_key(source, manifest, "version", &version.to_string());
        }
        let files =
            Files { modules: [(name.to_owned(), source)].into(), switches: switches.clone(), ..Files::default() };
        let loaded = Self::load(files, bundle, edition)?.modules.pop();
        loaded.filter(|(it, _)| it.name == name && it.version == *version).ok_or_else(|| {
            let problem =
                Problem::new(Code::BundleMismatch.as_str(), "", "", "its manifest has another name or version");
            vec![problem.hint("publish the module under its own name and version")]
        })
    }

    /// The platform without the module of this name.
    #[must_use]
    pub fn without_module(&self, name: &str) -> Self {
        let modules = self.modules.iter().filter(|(it, _)| it.name != name).cloned().collect();
        Self { global: Arc::clone(&self.global), modules }
    }

    /// The platform with this module, in place of one of the same name.
    ///
    /// # Errors
    /// `DuplicateModule` if another name is the same in values.
    pub fn with_module(&self, added: (Module, Arc<Package>)) -> Result<Self, Vec<Problem>> {
        let (mut folder, key) = (self.without_module(&added.0.name), values_key(&added.0.name));
        if let Some((other, _)) = folder.modules.iter().find(|(it, _)| values_key(&it.name) == key) {
            let message = format!("the name '{key}' in values is taken by the module {}", other.name);
            return Err(vec![
                Problem::new(Code::DuplicateModule.as_str(), "", "", message).hint("rename or remove one of them"),
            ]);
        }
        folder.modules.push(added);
        for (module, package) in &mut folder.modules {
            module.requirements.clone_from(&package.manifest.requirements);
        }
        exclude_within_groups(&mut folder.modules);
        folder.modules.sort_by_key(|(module, _)| (module.weight, module.name.clone()));
        Ok(folder)
    }
}
