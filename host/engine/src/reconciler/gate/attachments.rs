//! Checks attachments against today's grant, approvals and signing keys.

use std::sync::Arc;

use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::attachment::policy::{AttachmentRequest, references};
use barbless_package::attachment::{Content, Extension, Resolved};
use barbless_package::reason::Code;
use barbless_release::approval::{PendingDecision, PendingPermissions, PendingSubject};
use barbless_release::release::{Plan, ReleaseAction};

use super::approvals;
use crate::bundle::Bundles;
use crate::reconciler::environment::{Environment, into_failure};

/// The bundles of an extension. `None` for one that ships with Barbless.
pub(crate) fn bundles(env: &Environment, extension: &Extension) -> Result<Option<Arc<dyn Bundles>>, Failure> {
    let Some(repository) = &extension.package_repository_name else { return Ok(None) };
    let found = env.instance.repositories.as_ref().and_then(|repositories| match &extension.digest {
        Some(digest) => repositories.pinned(repository, &extension.package_name, digest),
        None => Some(repositories.bundles(repository, &extension.package_name)),
    });
    let missing =
        || Code::RepositoryNotFound.failure(format!("this command cannot read the repository '{repository}'"));
    found.map(Some).ok_or_else(missing)
}

/// Whether the attachments may run only with an approval.
pub(crate) fn need_approval(env: &Environment, all: &[Resolved]) -> Result<bool, Failure> {
    env.instance.grants.attachments().check(&env.id, all, env.instance.bundles.verification().is_some())
}

/// Fails unless the attachments are allowed, or approved.
pub(crate) async fn check(env: &Environment, package: &str, version: &str, all: &[Resolved]) -> Result<(), Answer> {
    if !need_approval(env, all)? {
        return Ok(());
    }
    let (repository, approvals) = approvals::all(&env.instance).await?;
    let request = AttachmentRequest { application: &env.id, repository, package, references: references(all) };
    request.check(&approvals).map_err(|mut failure| {
        let (id, version, attachments) = (request.id(), version.to_owned(), request.references.clone());
        // An edit keeps the names. Without the ID the status would not change, and would keep the previous request.
        failure.message += &format!(" (request {id})");
        let pending = PendingPermissions { id, version, permissions: Vec::new(), attachments };
        PendingDecision { failure, subject: PendingSubject::Permissions(pending) }.into()
    })
}

/// Whether a plan that was made with these attachments may be executed.
pub(super) async fn verdict(env: &Environment, plan: &Plan, version: &str, all: &[Resolved]) -> Result<(), Failure> {
    check(env, &plan.package, version, all).await.map_err(|answer| into_failure(&answer))?;
    if plan.action != ReleaseAction::Uninstall {
        env.instance.grants.attachments().check_required(all)?;
    }
    for attachment in all.iter().map(|it| &it.attachment) {
        let Content::Extension(extension) = &attachment.content else { continue };
        if let Some(bundles) = bundles(env, extension).map_err(|it| attachment.locate(it))? {
            bundles.verify(&extension.package_name, extension.version()).await.map_err(|it| attachment.locate(it))?;
        }
    }
    Ok(())
}
