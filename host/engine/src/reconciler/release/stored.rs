//! Reads what the next revision of a release starts from.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_domain::application::Intent;
use barbless_domain::event::Failure;
use barbless_domain::release::revision::Lineage;
use barbless_domain::release::{ReleaseIdentity, ReleaseStatus};
use barbless_domain::values::integers;
use barbless_template::ReleaseState;

use super::{Release, adoption, after_render, generated};
use crate::reconciler::package::values::{configure, follow_helm_values};
use crate::reconciler::package::{LoadedPackage, renamed};
use crate::reconciler::records;
use crate::reconciler::templates::default_release_name;

/// The records of a release, and what they pass on.
pub(super) struct StoredRelease {
    /// Oldest first.
    pub(super) history: Vec<Record>,
    /// What the next revision is rendered with.
    pub(super) identity: ReleaseIdentity,
    /// The generated values.
    pub(super) state: ReleaseState,
    pub(super) lineage: Lineage,
    /// Whether a suspension left a saved state.
    pub(super) resumes: bool,
}

/// With `take_over`, the records of Helm's release of the same name count too.
pub(super) async fn read(
    release: &Release,
    intent: &Intent,
    package: &Arc<LoadedPackage>,
    take_over: bool,
) -> Result<StoredRelease, Failure> {
    let env = &release.env;
    let history = records::read(env, intent, take_over).await?;
    if Box::pin(renamed::restore_state(&release.packages, &history)).await? {
        Box::pin(configure(&release.packages, intent, intent.input.settings().clone())).await?;
    }
    let suspended = records::suspended(env, intent, &history).await?;
    let resumes = suspended.is_some();
    let stored = Record::identity_of(&history).or_else(|| Some(suspended.as_ref()?.identity.clone()));
    let lineage = match (&stored, adoption::pending(intent, &history)) {
        (None, _) => Lineage::New,
        (Some(_), Some(_)) => Lineage::Adopted,
        (Some(_), None) => Lineage::Own,
    };
    let mut identity = stored.unwrap_or_else(|| {
        let default = || default_release_name(&package.package, env.id.namespace(), env.id.name());
        ReleaseIdentity::new(intent.input.release().name.unwrap_or_else(default))
    });
    follow_helm_values(&release.packages, intent, &identity.helm_values).await?;
    identity.integer_settings =
        integers::of_revision(&intent.input.spec.integer_settings, intent.input.settings(), &identity);
    let state = generated::load(env, intent, &history, suspended, &mut identity).await?;
    let has_render_hook =
        after_render::steps(package, intent).iter().any(|it| matches!(it, after_render::Step::Hook(..)));
    if has_render_hook && identity.after_render_seed.is_none() {
        identity.after_render_seed = Some(env.instance.seed()?.to_string());
    }
    Ok(StoredRelease { history, identity, state, lineage, resumes })
}

/// The newest revision that is deployed.
pub(super) fn deployed(history: &[Record]) -> Option<&Record> {
    history.iter().rfind(|record| record.status == ReleaseStatus::Deployed)
}
