//! What it takes to run the hooks of an installed release without an operator.

use std::path::PathBuf;

use barbless_cluster::{Cluster, Record, UnownedObjects};
use barbless_engine::bundle::Bundles;
use barbless_engine::reconciler::InstallRole;
use barbless_engine::report::{Exit, Report};
use barbless_package::failure::Failure;
use barbless_package::grant::Permission;
use barbless_package::package::PackageSource;
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use futures::future::BoxFuture;
use serde_json::Value;

use super::preview::{approvals, confirmed_deletion};
use super::release::{self, Release};
use crate::cli::{AttachFlags, ChartSource};
use crate::local_package;
use crate::source::{self, Resolved};

/// The Application of a release that has none.
pub(super) fn application(release: &Release) -> Value {
    let mut application = release::skeleton(release.id.namespace(), &release.name);
    application["metadata"]["generation"] = 1.into();
    application
}

/// The input with the version and the settings of the last revision.
pub(super) fn input(release: &Release) -> Result<ApplicationInput, Report> {
    let mut input = release::parse(&application(release))?.input();
    input.spec.package_version = release.history.last().map(|it| it.package.1.clone()).unwrap_or_default();
    // Null stands for those of the record.
    input.spec.settings = Some(Value::Null);
    Ok(input)
}

/// The permissions that the last revision has requested.
pub(super) fn permissions(release: &Release) -> Vec<Permission> {
    permissions_of(release.history.last())
}

pub(super) fn permissions_of(revision: Option<&Record>) -> Vec<Permission> {
    revision.and_then(Record::identity).and_then(|it| it.authority.requested_permissions).unwrap_or_default()
}

pub(super) fn role(cluster: &Cluster, release: &Release) -> InstallRole {
    role_of(cluster, release, release.history.last())
}

/// The role with the permissions that this revision has requested.
pub(super) fn role_of(cluster: &Cluster, release: &Release, revision: Option<&Record>) -> InstallRole {
    let package = revision.map_or("", |it| it.package.0.as_str());
    InstallRole {
        approvals: approvals(&release.id, package, &permissions_of(revision)),
        deletion: confirmed_deletion(),
        unowned_objects: UnownedObjects::Refuse,
        repositories: AttachFlags::default().repositories(cluster),
        skips_helm_hooks: false,
        auto_grant: None,
    }
}

/// For a command that downloads no package.
pub(super) fn refuse_login(source: &ChartSource) -> Result<(), Report> {
    if source.username.is_none() {
        return Ok(());
    }
    Err(Report::new(
        Code::BadArguments.as_str(),
        "--username is used only to download --package, for a release without an operator",
    )
    .hint("remove it; the operator uses the login in the Secret of its PackageRepository")
    .exit(Exit::Usage))
}

/// The package of `--package`, in the installed version.
pub(super) async fn package(
    reference: Option<&PathBuf>,
    source: &ChartSource,
    last: &Record,
) -> Result<Option<Resolved>, Report> {
    let (Some(reference), (name, version)) = (reference, &last.package) else {
        return refuse_login(source).map(|()| None);
    };
    let mut flags = source.clone();
    flags.version = flags.version.or_else(|| (!reference.exists()).then(|| version.clone()));
    let package = Box::pin(source::resolve(reference, &flags)).await?;
    let manifest = local_package::manifest(&package.path)?;
    if manifest.name != *name || manifest.version.to_string() != *version {
        let message =
            format!("--package is {} {}, and the release is of {name} {version}", manifest.name, manifest.version);
        return Err(Report::new(Code::VersionMismatch.as_str(), message).hint("pass the installed version"));
    }
    local_package::check_hooks(&package.path)?;
    Ok(Some(package))
}

/// The reconciler then works from the release records.
pub(super) struct NoPackage;

impl Bundles for NoPackage {
    fn fetch<'a>(&'a self, _version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>> {
        Box::pin(async { Err(Code::PackageNotFound.failure("--package is not given")) })
    }
}
