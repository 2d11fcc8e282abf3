//! Performs a render: compares its plan with the release, and updates the last record if no revision follows.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::event::{Event, Failure, Rendered};
use barbless_package::reason::Code;
use barbless_package::values::Computed;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::revision::{self, Standing};
use barbless_release::release::{ReleaseIdentity, ReleaseStatus};
use jiff::Timestamp;

use super::planning::{Planned, planned};
use super::{Release, lasting, rollback, surviving_hooks};
use crate::reconciler::health;
use crate::reconciler::package::unrecorded;

/// Renders with the current values, and returns the plan with what the lifecycle has to know of it.
pub(crate) async fn render(
    release: &Release,
    intent: &Intent,
    maintenance: bool,
    take_over: bool,
) -> Result<(Rendered, Arc<Planned>), Failure> {
    let mut planned = planned(release, intent, maintenance, take_over).await?;
    // The plan is kept, and the record is as large as it.
    // The records of a former Application are written only by the admitted plan.
    let mut last = planned.last.take().filter(|_| planned.proposal.findings.rename.is_none());
    if let Some(last) = last.as_ref().filter(|it| planned.several_deployed && it.status == ReleaseStatus::Deployed) {
        let superseded = release.env.cluster.supersede(last, Timestamp::now()).await;
        superseded.map_err(|error| Failure::new(error.reason(), error.chain()))?;
    }
    for warning in &planned.identity.authority.permission_warnings {
        if last.as_ref().and_then(Record::identity).is_none_or(|it| !it.authority.permission_warnings.contains(warning))
        {
            release.env.warn(Code::PermissionTooWide.failure(warning)).await;
        }
    }
    if let Some(last) = last.as_ref().filter(|_| intent.mode == ReconcileMode::Continuous)
        && !release.env.instance.is_preview()
    {
        Box::pin(surviving_hooks::follow(release, surviving_hooks::unfinished(last))).await;
    }
    let rendered = planned.facts();
    let standing = Standing::of(&rendered);
    if standing == Standing::Unchanged {
        // Another process may have applied it.
        health::watch(&release.health, intent, &planned.plan.digest, &planned.plan.objects);
    }
    if (standing != Standing::Changed || maintenance)
        && let Some(last) = last.as_mut()
    {
        if standing != Standing::Unchanged && last.status == ReleaseStatus::Deployed {
            // What is in the cluster is the last release, not what was just rendered.
            health::watch(&release.health, intent, &last.digest, &last.objects);
        }
        let mut identity =
            revision::kept_identity(standing, planned.whole_identity(), last.chart_values(), last.identity(), intent);
        if let Some(identity) = identity.as_mut().filter(|_| standing == Standing::Unchanged) {
            let settings = release.packages.documents().settings;
            let has_hooks = release.packages.current()?.all_hooks().next().is_some();
            identity.settings.later = (has_hooks && *settings != last.settings).then(|| (*settings).clone());
            // Without hooks of either kind, nothing but the name of a cause depends on it. That is not worth a write.
            if !has_hooks && planned.plan.hooks.values().all(Vec::is_empty) {
                identity.revision.basis = last.identity().and_then(|it| it.revision.basis);
            }
        }
        keep_state(release, last, identity.as_ref()).await;
    }
    if standing == Standing::Unchanged {
        count_as_applied(release, intent, &planned, release.packages.computed()).await;
    } else if standing == Standing::HeldBack && intent.is_restore() {
        Box::pin(rollback::publish_frozen(release, intent)).await?;
    }
    let is_held = rendered.released.as_ref().is_some_and(|last| last.holds_against(&rendered.digest));
    if is_held
        && last
            .as_ref()
            .and_then(Record::identity)
            .is_some_and(|it| !intent.input.requests.rotations.is_subset(&it.generated.rotations))
    {
        release
            .env
            .warn(
                Code::RolledBack
                    .failure("the objects of this rollback are frozen, so rotate-secrets waits until it ends"),
            )
            .await;
    }
    if let Ok(Some(earlier)) = &planned.retries.earlier {
        let _ = release.env.events.send(Event::EarlierFailures(Box::new(earlier.clone()))).await;
    }
    let mut cache = release.cache();
    cache.lasting = last.map(|last| lasting(last.inventory()));
    cache.next_renewal = planned.next_renewal.filter(|_| !is_held && !maintenance);
    cache.has_unrendered_edit = false;
    let planned = Arc::new(planned);
    cache.planned = Some(Arc::clone(&planned));
    Ok((rendered, planned))
}

/// These settings and values give exactly the objects that are in the cluster.
pub(super) async fn count_as_applied(
    release: &Release,
    intent: &Intent,
    planned: &Planned,
    computed: Option<Computed>,
) {
    let Some(computed) = computed else { return };
    let settings = release.packages.public_settings(intent, &computed.settings, Some(&planned.identity));
    release.packages.set_applied(Some(computed));
    let outputs = release.packages.patches().outputs();
    release.publish(&planned.plan.objects, settings, outputs).await;
}

/// Brings what the last release record says about the values up to date. Where nothing is applied there will be no newer
/// record, and what hooks have set since would be lost with this process.
async fn keep_state(release: &Release, last: &mut Record, identity: Option<&ReleaseIdentity>) {
    let patches = release.packages.patches();
    let cluster = &release.env.cluster;
    let now = Timestamp::now();
    let result = match identity {
        Some(identity) => cluster.update_release_state(last, identity, &patches, now).await,
        None => cluster.keep_patches(last, &patches, now).await,
    };
    if let Err(error) = result {
        // It is tried again with the next rendering.
        let error = error.chain();
        tracing::warn!(application = %release.env.id, error, "values set by hooks are not written to the release record");
    } else {
        Box::pin(unrecorded::note_recorded(&release.packages, &last.patches)).await;
    }
}
