//! From a bundle to the active package: fetch, compile, link and activate.

use std::sync::Arc;

use barbless_cluster::{Record, RecordSnapshot};
use barbless_lifecycle::event::{Answer, Failure, Loaded};
use barbless_package::identity::ApplicationId;
use barbless_package::package::deckhouse::ignored;
use barbless_package::reason::Code;
use barbless_release::application::Intent;
use barbless_release::release::{ReleaseStatus, rendering, revision};
use serde_json::{Map, Value};
use tokio::time::Instant;

use super::link::link;
use super::requirements::unmet_by;
use super::unrecorded::{self, StoredState};
use super::values::{over_helm_values, restored, tell, with_global};
use super::{LoadedPackage, Packages, attachments, process_options, provisional, transition, written_secrets};
use crate::reconciler::gate::{approvals, policy};
use crate::reconciler::records;

/// Pause after the API server did not answer while a package was loaded, in milliseconds.
const RETRY_MS: u64 = 5_000;
/// Pause before a version whose requirements are not met is looked at again, unless the platform changes before.
const UNMET_RETRY_MS: u64 = 60_000;

/// Fetches the bundle of a version.
pub(crate) async fn deploy(packages: &Packages, version: &str) -> Result<(), Failure> {
    let source = packages.env.instance.bundles.fetch(version).await?;
    packages.data().fetched = Some(source);
    Ok(())
}

/// Reads the bundle that was fetched last; keeps it as the candidate.
pub(crate) async fn load(packages: &Packages, intent: &Intent, version: &str) -> Result<Loaded, Answer> {
    let fetched = packages.data().fetched.take();
    // Another attempt fetches again: the bundle may have been fixed.
    let source = match fetched {
        Some(source) => source,
        None => packages.env.instance.bundles.fetch(version).await?,
    };
    let (compiled, loan) = packages.env.services.library.open(&packages.env.services.sandbox, source).await?;
    let found = compiled.package.manifest.version.to_string();
    if found != version {
        return Err(Code::VersionMismatch
            .failure(format!("package.yaml: version is {found}, not {version}"))
            .hint("the version of package.yaml and spec.packageVersion must be the same")
            .into());
    }
    for warning in ignored::warnings(&compiled.package) {
        tracing::warn!(target: "barbless::application", application = %packages.env.id, "{warning}");
        packages.env.caution(warning);
    }
    let requested = approvals::requested(&packages.env.instance, &compiled.package).await?;
    let grant = packages.env.instance.grant_for(&requested);
    let mut loaded = Box::pin(link(packages, (compiled, loan), (requested, grant), None)).await?;
    // The package is good; that the API server does not answer passes.
    let snapshot = RecordSnapshot::default();
    let read_at = Instant::now();
    let store = records::store(&packages.env, intent, &snapshot);
    let history = records::continued_history(store, &packages.env, intent).await.map_err(transient)?;
    records::edited_secrets::watch(&packages.env, intent, Record::identity_of(&history).as_ref());
    if intent.looks_for_hold()
        && let Some(restored) = Box::pin(super::hold::restored(&packages.env, intent, &history)).await
    {
        return Err(restored);
    }
    let mut suspended = records::suspended_without_records(&packages.env, intent, &history).await.map_err(transient)?;
    let name = &loaded.package.manifest.name;
    let foreign = suspended.take_if(|it| it.is_left_behind && it.package.as_ref().is_some_and(|it| it != name));
    if let Some(other) = foreign.and_then(|it| it.package).filter(|_| !intent.is_uninstalling()) {
        return Err(transient(rendering::values_of_another_package(&packages.env.id, &other)).into());
    }
    let is_new =
        !(packages.env.id.is_module() || intent.input.observed.recorded.has_begun() || intent.is_uninstalling());
    let kept = history.iter().rfind(|it| !it.written_by_helm).map(|it| &it.package.0);
    if let Some(other) = kept.filter(|it| *it != name && is_new && !intent.input.requests.take_over) {
        return Err(transient(rendering::release_of_another_package(&packages.env.id, other)).into());
    }
    check_foreign_hooks(packages, intent, &loaded, &history)?;
    policy::admit(&packages.gate, &loaded.package.manifest.name, &history, suspended.as_ref()).await?;
    // Before the package's own approval: what a bare chart requests follows from its render, which the attachments change.
    loaded.attachments = Arc::new(Box::pin(attachments::load(packages, intent, &loaded.package, &history)).await?);
    // A bare chart without hooks has only what an approval gives it. The gate checks its Helm delete hooks.
    if !(intent.is_uninstalling() && loaded.package.source.is_bare_chart() && loaded.package.components.is_empty()) {
        approvals::check(&packages.env, &loaded.package.manifest, &loaded.requested).await?;
    }
    let has_hooks = !loaded.hooks.is_empty() || loaded.attachments.packages().any(|it| !it.hooks.is_empty());
    let is_first = history.is_empty() && !packages.env.id.is_module() && !intent.is_uninstalling();
    if has_hooks && is_first && !intent.input.requests.take_over {
        // The render would refuse a release of somebody else too, but hooks run before it.
        Box::pin(records::read_on(&snapshot, &packages.env, intent, false)).await.map_err(transient)?;
    }
    let deployed = history.iter().rev().find(|record| record.status == ReleaseStatus::Deployed);
    // A dry run knows no status either, and has no UID. The folders of the operator are not pinned.
    let is_pinned = packages.env.instance.uid.is_some() && intent.input.spec.package_repository_name.is_some();
    if let Some(record) = deployed.filter(|it| intent.is_restore() && is_pinned && it.package.1 == found) {
        revision::check_restored_package(record.identity().and_then(|it| it.revision.change), &loaded.package.digest)?;
    }
    for record in &history {
        packages.env.instance.redactor.add_record(record, Some(&loaded.package));
    }
    // Taking such a version into use would suspend the application, and so uninstall the version that works.
    let upgrades = deployed.is_some_and(|record| record.package.1 != found) && !intent.is_uninstalling();
    if upgrades
        && !packages.env.id.is_module()
        && let unmet @ [_, ..] = unmet_by(&packages.env, &loaded).as_slice()
    {
        let failure = Code::RequirementsUnmet.failure(format!("version {found}: {}", unmet.join("; ")));
        let hint = "the installed version stays until the requirements of the new one are met";
        return Err(Failure { retry_after_ms: Some(UNMET_RETRY_MS), ..failure.hint(hint) }.into());
    }
    let active = packages.current().ok();
    Box::pin(approvals::report_widening(
        &packages.env,
        &loaded.package,
        active.as_ref().map(|it| &*it.package),
        deployed,
    ))
    .await;
    // Settings of another version are of another schema, and those that a rollback brought back are not the user's last.
    let comparable = deployed.filter(|record| record.package.1 == found && record.set_aside.is_none());
    loaded.deployed_settings = comparable.map(|record| record.settings.clone());
    process_options::apply(&mut loaded, active.as_deref(), &history, suspended.as_ref());
    loaded.subchart_defaults = super::subcharts::defaults(&loaded).await?;
    let loaded = Arc::new(loaded);
    let transition = transition::of_history(&packages.env.instance.redactor, &loaded.package, &history);
    let facts = Loaded {
        version: found,
        hooks: loaded.all_hooks().map(|(_, hook)| hook.declaration.clone()).collect(),
        foreign_hooks: ignored::foreign_hooks(&loaded.package).map(str::to_owned).collect(),
        release: !history.is_empty(),
        installed: deployed.map(|record| record.package.1.clone()),
    };
    let has_release = !history.is_empty() || suspended.is_some();
    let (helm_values, mut hook_values) = records::values(&history, suspended);
    if active.is_none() {
        if !history.is_empty() {
            provisional::classify_recorded(packages, &hook_values);
        }
        let stored = StoredState {
            package_name: &loaded.package.manifest.name,
            history: &history,
            has_release,
            uses_hooks: !facts.hooks.is_empty() || !hook_values.is_empty(),
        };
        let newer = Box::pin(unrecorded::read(packages, intent, stored)).await.map_err(transient)?;
        let of_former = Box::pin(records::unrecorded_of_former(&packages.env, &history)).await.map_err(transient)?;
        hook_values = newer.or(of_former).unwrap_or(hook_values);
        packages.data().continues_renamed = !packages.env.release_access().former().is_empty();
    }
    Box::pin(written_secrets::mark_generated(packages, &loaded, &mut hook_values)).await.map_err(transient)?;
    let mut data = packages.data();
    let installed = Record::installed(&history).filter(|it| intent.is_uninstalling() && it.is_authentic());
    data.released_settings = installed
        .or_else(|| history.iter().rfind(|it| it.is_authentic()))
        .map(|record| record.identity().and_then(|it| it.settings.later).unwrap_or_else(|| record.settings.clone()))
        .unwrap_or_default();
    data.helm_values = if intent.input.requests.resets_values { Map::new() } else { helm_values };
    data.recorded = hook_values;
    packages.revisions.restore(transition);
    packages.findings.set_no_records_at((snapshot.has_no_secrets() && facts.hooks.is_empty()).then_some(read_at));
    data.candidate = Some(loaded);
    Ok(facts)
}

/// Refuses a package that is new to the release if one of its hooks cannot run. What has run before goes on, and authors are only
/// warned. Global hooks have no object that could name a hook to skip.
fn check_foreign_hooks(
    packages: &Packages,
    intent: &Intent,
    loaded: &LoadedPackage,
    history: &[Record],
) -> Result<(), Failure> {
    let (env, package) = (&packages.env, &loaded.package);
    if ignored::foreign_hooks(package).next().is_none() {
        return Ok(());
    }
    let version = package.manifest.version.to_string();
    let is_of_package = |record: &Record| {
        let change = record.identity().and_then(|it| it.revision.change);
        !record.written_by_helm && record.package.1 == version && change.is_none_or(|it| it.package == package.digest)
    };
    let has_run = match history {
        [] => intent.input.observed.recorded.version.as_ref() == Some(&version),
        _ => history.iter().any(is_of_package),
    };
    let is_global = env.id.is_module() && env.id.name() == ApplicationId::GLOBAL;
    if has_run || is_global || intent.is_uninstalling() || !env.instance.is_for_deployment() {
        return Ok(());
    }
    ignored::refuse_foreign_hooks(package, &intent.input.requests.skip_hooks)
}

/// A failure of the API server, which says nothing about the package or its settings.
pub(crate) fn transient(failure: Failure) -> Failure {
    Failure { retry_after_ms: Some(RETRY_MS), ..failure }
}

/// The candidate takes the place of the package in force. What hooks have set stays, in this process or in one before it,
/// as far as its schemas allow it. Of a removed hook or a changed attachment, only the generated values stay.
pub(crate) fn adopt(packages: &Packages, intent: &Intent) -> Result<(), Failure> {
    let mut data = packages.data();
    let Some(candidate) = data.candidate.take() else {
        return Err(Code::InternalError.failure("no package was loaded"));
    };
    // A deletion that goes on in another process has no step that checks settings, and its hooks need them all the
    // same. Settings that the schema refuses are as good as none.
    let hooks = candidate.all_hooks().map(|(_, hook)| hook.name().to_owned()).collect();
    packages.env.services.metrics.keep_hooks(&packages.env.id.to_string(), &hooks);
    let recorded = std::mem::take(&mut data.recorded);
    let mut patches = match (data.unrestored.take(), &data.values) {
        // It is the first package of this process.
        _ if data.current.is_none() => recorded,
        (Some(waiting), _) => waiting,
        (None, values) => values.as_ref().map(|values| values.patches().clone()).unwrap_or_default(),
    };
    data.unsaved.abandon_runs(&hooks, &mut patches);
    let patches = patches.for_hooks(&hooks, &candidate.attachments.resolved);
    let wanted = intent.input.settings();
    let refused = packages.env.id.is_module() && wanted.is_null();
    let restore = |settings| {
        let (package, settings) = over_helm_values(&candidate.package, settings, &data.helm_values);
        restored(package, settings, &patches)
    };
    // The settings of the object are meant for the version that it names.
    let is_superseded = intent.input.version() != candidate.package.manifest.version.to_string();
    let settings = if wanted.is_null() || is_superseded { &data.released_settings } else { wanted };
    packages.env.instance.redactor.add_settings(settings, Some(&candidate.package));
    let values = match restore(settings.clone()) {
        Ok((values, unfit)) if !refused => {
            tell(&packages.env, &unfit);
            Some(values)
        }
        _ => {
            let values = restore(Value::Null).ok().map(|(values, _)| values);
            data.unrestored = Some(patches);
            values
        }
    };
    data.values = values.map(|values| with_global(&packages.env, values));
    data.applied = None;
    data.current = Some(candidate);
    Ok(())
}

/// Gives the active package today's approval, if it is a bare chart. One with hooks has to be loaded again for that.
pub(crate) async fn follow_approval(packages: &Packages) -> Result<(), Failure> {
    let (current, instance) = (packages.current()?, &packages.env.instance);
    let requested = approvals::requested(instance, &current.package).await?;
    if requested != current.requested && current.package.components.is_empty() {
        let grant = instance.grant_for(&requested);
        packages.data().current = Some(Arc::new(LoadedPackage { requested, grant, ..LoadedPackage::clone(&current) }));
    }
    Ok(())
}

/// Forgets the package.
pub(crate) fn undeploy(packages: &Packages) {
    let mut data = packages.data();
    data.fetched = None;
    data.candidate = None;
    data.current = None;
}
