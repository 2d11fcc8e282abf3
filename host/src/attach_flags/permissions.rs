//! Collects the permissions that attachments lack, and adds them to their scripts.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use barbless_engine::reconciler::PermissionSink;
use barbless_engine::report::Report;
use barbless_package::attachment::script;
use barbless_package::grant::Permission;
use barbless_package::grant::needs::{consolidate, permission_list};
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;

use crate::cli::AttachFlags;
use crate::output;

/// Permissions by the name of their attachment.
pub(crate) type PermissionsByAttachment = BTreeMap<String, Vec<Permission>>;

/// What attachments were granted on demand.
#[derive(Debug, Default)]
pub(crate) struct PermissionCollector(Mutex<PermissionsByAttachment>);

impl PermissionCollector {
    pub(crate) fn collected(&self) -> PermissionsByAttachment {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().map(|(name, permissions)| (name.clone(), consolidate(permissions))).collect()
    }
}

impl PermissionSink for PermissionCollector {
    fn add(&self, _: &ApplicationId, attachment: &str, permissions: &[Permission]) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.entry(attachment.to_owned()).or_default().extend_from_slice(permissions);
    }
}

impl AttachFlags {
    /// Adds permissions to the script of an attachment, unless it requests them already.
    pub(crate) fn add_permissions(&self, attachment: &str, permissions: &[Permission]) -> Result<(), Report> {
        let failed = |why: &str| {
            Report::new(Code::ManifestUnwritable.as_str(), format!("attachment '{attachment}': {why}"))
                .hint(format!("add to its `permissions`:\n{}", permission_list(permissions, "  ").trim_end()))
        };
        let path = self
            .files()
            .scripts
            .remove(attachment)
            .ok_or_else(|| failed("only a script in its own file can be edited"))?;
        let file = path.display().to_string();
        let text = std::fs::read_to_string(&path).map_err(|error| failed(&format!("{file}: {error}")))?;
        let requested = script::permissions::read(&file, &text)?;
        let missing = Vec::from_iter(permissions.iter().filter(|it| !requested.contains(it)).cloned());
        if !missing.is_empty() {
            let edited =
                script::permissions::add(&text, &missing).ok_or_else(|| failed(&format!("{file} cannot be edited")))?;
            replace(&path, &edited).map_err(|error| failed(&format!("{file}: {error}")))?;
            output::tell(&format!(
                "added to the permissions of {file}:\n{}",
                permission_list(&missing, "  ").trim_end()
            ));
        }
        Ok(())
    }
}

/// A write that fails halfway must not truncate the script.
fn replace(path: &Path, text: &str) -> std::io::Result<()> {
    let path = path.canonicalize()?;
    let mut file = tempfile::NamedTempFile::new_in(path.with_file_name(""))?;
    file.write_all(text.as_bytes())?;
    file.as_file().set_permissions(path.metadata()?.permissions())?;
    file.persist(path)?;
    Ok(())
}
