//! Ordinary mistakes neither destroy data nor reveal secrets.

mod approval;
mod attachments;
mod canaries;
mod crds;
mod discovery;
mod failing_rollback;
mod foreign_objects;
mod full_disk;
mod generated;
mod histories;
mod lifecycle;
mod local_failures;
mod local_files;
mod missing_package;
mod mistakes;
mod namespaces;
mod neighbours;
mod other_releases;
pub(crate) mod permission_approval;
mod pod_security;
mod policy;
mod predicted_writes;
mod records;
mod removal_ownership;
mod renaming;
mod retention;
mod settings_from;
