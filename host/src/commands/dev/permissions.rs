//! `--write-permissions`: adds the permissions that are granted on demand to the manifests and the attached scripts.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use barbless_engine::reconciler::PermissionSink;
use barbless_engine::report::Report;
use barbless_package::grant::Permission;
use barbless_package::grant::needs::permission_list;
use barbless_package::identity::ApplicationId;
use barbless_package::package::{Manifest, PackageType};

use crate::cli::AttachFlags;
use crate::commands::permissions::manifest;
use crate::{local_package, output};

/// Edits a manifest as soon as a permission is granted, so that an interrupted session loses none.
#[derive(Debug)]
pub(super) struct ManifestWriter {
    packages: Vec<(PathBuf, Manifest)>,
    /// The first failed edit. The lock is held during each edit.
    failure: Mutex<Option<Report>>,
}

impl ManifestWriter {
    pub(super) fn new(packages: Vec<(PathBuf, Manifest)>) -> Arc<Self> {
        Arc::new(Self { packages, failure: Mutex::default() })
    }

    pub(super) fn sink(self: &Arc<Self>) -> Arc<dyn PermissionSink> {
        Arc::<Self>::clone(self)
    }

    pub(super) fn script_sink(self: &Arc<Self>, flags: &AttachFlags) -> Arc<dyn PermissionSink> {
        Arc::new(ScriptWriter { flags: flags.clone(), manifests: Arc::clone(self) })
    }

    /// Fails if a manifest or a script could not be edited.
    pub(super) fn result(&self) -> Result<(), Report> {
        self.failure.lock().unwrap_or_else(PoisonError::into_inner).take().map_or(Ok(()), Err)
    }
}

impl PermissionSink for ManifestWriter {
    fn add(&self, id: &ApplicationId, package: &str, permissions: &[Permission]) {
        let mut failure = self.failure.lock().unwrap_or_else(PoisonError::into_inner);
        for (folder, manifest) in &self.packages {
            if manifest.name == package
                && (manifest.package_type == PackageType::Module) == id.is_module()
                && let Err(report) = write(folder, permissions)
            {
                let lines = permission_list(permissions, "  ");
                output::tell(&format!("cannot add to the permissions of {package}:\n{}", lines.trim_end()));
                failure.get_or_insert(report);
            }
        }
    }
}

/// Edits attached scripts.
#[derive(Debug)]
struct ScriptWriter {
    flags: AttachFlags,
    /// Has the lock, and keeps the first failure.
    manifests: Arc<ManifestWriter>,
}

impl PermissionSink for ScriptWriter {
    fn add(&self, _: &ApplicationId, attachment: &str, permissions: &[Permission]) {
        let mut failure = self.manifests.failure.lock().unwrap_or_else(PoisonError::into_inner);
        if let Err(report) = self.flags.add_permissions(attachment, permissions) {
            output::tell(&report.to_string());
            failure.get_or_insert(report);
        }
    }
}

fn write(folder: &Path, permissions: &[Permission]) -> Result<(), Report> {
    // Read again: the author, or another application of the same package, may have changed it.
    let declared = local_package::manifest(folder)?.permissions;
    let missing = Vec::from_iter(permissions.iter().filter(|line| !declared.contains(line)).cloned());
    if !missing.is_empty() {
        manifest::add(folder, &declared, &missing)?;
        let lines = permission_list(&missing, "  ");
        output::tell(&format!("added to the permissions of {}:\n{}", folder.display(), lines.trim_end()));
    }
    Ok(())
}
