//! Reads what the next revision of a release starts from.

use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{Record, RecordSnapshot};
use barbless_package::failure::Failure;
use barbless_release::application::Intent;
use barbless_release::release::claim_uids::ClaimUids;
use barbless_release::release::claim_use::ClaimUse;
use barbless_release::release::revision::{self, Lineage};
use barbless_release::release::{ReleaseIdentity, ReleaseStatus, integers, revisions};
use barbless_template::ReleaseState;

use super::{Release, adoption, after_render, generated};
use crate::reconciler::package::values::{configure, follow_helm_values};
use crate::reconciler::package::{LoadedPackage, renamed};
use crate::reconciler::records;
use crate::reconciler::templates::default_release_name;

/// How long after a load the first plan does without a list of its own.
const LOAD_REUSED_FOR: Duration = Duration::from_secs(10);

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
    /// See [`revision::is_upgrade_requested`].
    pub(super) is_upgrade_requested: bool,
}

/// With `take_over`, the records of Helm's release of the same name count too.
pub(super) async fn read(
    release: &Release,
    intent: &Intent,
    package: &Arc<LoadedPackage>,
    take_over: bool,
) -> Result<StoredRelease, Failure> {
    let env = &release.env;
    let snapshot = initial_snapshot(release, take_over);
    let history = records::read_on(&snapshot, env, intent, take_over).await?;
    if Box::pin(renamed::restore_state(&release.packages, &history)).await? {
        Box::pin(configure(&release.packages, intent, intent.input.settings().clone())).await?;
    }
    let store = records::store(env, intent, &snapshot);
    let suspended = records::suspended_on(store, env, intent, &history).await?;
    release.cache().expects_first_revision = snapshot.has_no_records() && !take_over;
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
    if intent.input.requests.resets_values {
        identity.from_helm.values.clear();
    }
    follow_helm_values(&release.packages, intent, &identity.from_helm.values).await?;
    identity.settings.integers =
        integers::of_revision(&intent.input.spec.integer_settings, intent.input.settings(), &identity);
    let mut state = generated::load(env, intent, &history, suspended, &mut identity).await?;
    let is_upgrade_requested = revision::is_upgrade_requested(intent, || deployed(&history)?.identity());
    if is_upgrade_requested && lineage == Lineage::Own && !resumes {
        state.frozen = false;
        // Only the first attempt draws them, so that retries do not keep restarting Pods.
        if identity.revision.upgrade_request != intent.input.requests.upgrade {
            match package.package.source.is_bare_chart() {
                true => state.values.forget_triggers(),
                false => state.values.forget_pod_annotations(),
            }
        }
    }
    let has_render_hook =
        after_render::steps(package, intent).iter().any(|it| matches!(it, after_render::Step::Hook(..)));
    if has_render_hook && identity.generated.after_render_seed.is_none() {
        identity.generated.after_render_seed = Some(env.instance.seed()?.to_string());
    }
    Ok(StoredRelease { history, identity, state, lineage, resumes, is_upgrade_requested })
}

/// Only the absence of records is taken over from the load. The plan is then an installation, which begins only if there are
/// still none: see [`barbless_cluster::ExpectedHistory::Empty`].
fn initial_snapshot(release: &Release, take_over: bool) -> RecordSnapshot {
    let found_at = release.packages.findings.take_no_records_at();
    if !take_over && found_at.is_some_and(|at| at.elapsed() < LOAD_REUSED_FOR) {
        RecordSnapshot::without_secrets()
    } else {
        RecordSnapshot::default()
    }
}

/// The newest revision that is deployed.
pub(super) fn deployed(history: &[Record]) -> Option<&Record> {
    history.iter().rfind(|record| record.status == ReleaseStatus::Deployed)
}

/// See [`revisions::last_applied`].
pub(super) fn last_applied(history: &[Record]) -> Option<&Record> {
    let stored = Vec::from_iter(history.iter().map(Record::stored));
    history.get(revisions::last_applied(&stored, |index| history[index].hook_journal().objects)?)
}

/// The PVCs of the deployed revision.
pub(super) fn deployed_claims(release: &Release, history: &[Record]) -> ClaimUse {
    let mut claims = deployed(history).map(|it| ClaimUse::of(&it.objects)).unwrap_or_default();
    claims.uids = history.last().map(|it| claim_uids(release, it)).unwrap_or_default();
    claims
}

/// The PVCs of StatefulSets that the newest record knows. A hook deletes one only after an approval of its own.
pub(super) fn claim_uids(release: &Release, last: &Record) -> ClaimUids {
    let mut uids = last.claim_uids();
    uids.retain(|it| !release.packages.revisions.is_deleted_by_hook(it));
    uids
}
