//! `barbless eject`: hands a release over to Helm.
//!
//! The Application goes first, with `deletionPolicy: Orphan`, so that nothing writes the release any more. What is left is a
//! kept release, like one that was installed without an operator. A repeated command continues from there.

use std::time::{Duration, Instant};

use barbless_cluster::crd::DeletionPolicy;
use barbless_cluster::{Cluster, Error, Record, SeenApplication};
use barbless_engine::format::MODULE;
use barbless_engine::report::{Exit, Report, printable};
use barbless_inspect::errors::refusal;
use barbless_inspect::query::bad_name;
use barbless_lifecycle::install::{ApplicationWrite, git_warning, settings_secret};
use barbless_lifecycle::pipeline::DeletionStep;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_release::release::history;
use barbless_template::GeneratedValues;
use serde_json::json;

use super::debug::Session;
use super::install::secret_settings;
use crate::cli::Eject;
use crate::output;

/// Time between two checks whether the Application is gone.
const POLL: Duration = Duration::from_millis(200);

pub(crate) async fn command(args: &Eject) -> Result<Exit, Report> {
    let session = Session::open(&args.connection).await?;
    let cluster = &session.cluster;
    let (id, application) = session.within(find(&session, args)).await?;
    let place = args.name.clone();
    let history = session.within(async { cluster.release_history(&id).await.map_err(refusal) }).await?;
    if history.is_empty() {
        return session.within(nothing_to_eject(cluster, &id, application.is_some())).await.map_err(|it| it.at(place));
    }
    match &application {
        Some(application) => Box::pin(check_not_uninstalling(cluster, application)).await,
        None => check_idle(&history),
    }
    .map_err(|it| it.at(&place))?;

    // Missing permissions must show while the Application still exists.
    let dry_run = cluster.for_dry_runs();
    if let Some(application) = &application {
        Box::pin(delete_keeping_release(&dry_run, application, args)).await?;
    }
    Box::pin(dry_run.eject_release(&id)).await.map_err(refusal)?;
    output::print(&consequences(&id, application.as_ref(), &history))?;
    if args.dry_run {
        return Ok(Exit::Ok);
    }
    if !args.yes && !output::confirm("Eject?") {
        return Err(Report::new(Code::ConfirmationRequired.as_str(), "nothing was changed").hint("pass --yes"));
    }

    if let Some(application) = &application {
        let kept_by = Box::pin(delete_keeping_release(cluster, application, args)).await?;
        if kept_by == KeptBy::Cascade {
            // The webhook is not called for an Application that is being deleted. Unlike the cascade, the policy lasts.
            Box::pin(delete_keeping_release(cluster, application, args)).await?;
        }
        Box::pin(wait_until_gone(cluster, application, args)).await.map_err(|it| it.at(&place))?;
        if kept_by == KeptBy::Cascade
            && let Err(error) = Box::pin(cluster.delete_marker(&id, &application.uid)).await
        {
            tracing::warn!(error = error.chain(), "cannot delete the ControllerRevision of the Application");
        }
        check_idle(&cluster.release_history(&id).await.map_err(refusal)?).map_err(|it| it.at(&place))?;
    }
    Box::pin(cluster.eject_release(&id)).await.map_err(refusal)?;
    Box::pin(secret_settings::delete_all(&session, &id)).await;
    let (name, namespace) = (id.release_name(), id.namespace());
    output::print(&format!(
        "\nRelease {name} now belongs to Helm. To upgrade it:\n  helm upgrade {name} CHART -n {namespace} --reuse-values\n"
    ))?;
    Ok(Exit::Ok)
}

/// The release that the arguments name, directly or by its Application, and that Application.
async fn find(session: &Session, args: &Eject) -> Result<(ApplicationId, Option<SeenApplication>), Report> {
    let flag = args.namespace.as_deref();
    let (namespace, name) =
        args.name.split_once('/').unwrap_or((flag.unwrap_or(&session.config.default_namespace), &args.name));
    if args.name.split_once('/').is_some_and(|(first, _)| first == MODULE) {
        return Err(Report::new(Code::BadArguments.as_str(), "a module cannot be ejected"));
    }
    if let Some(flag) = flag.filter(|flag| *flag != namespace) {
        let message = format!("'{}' is not in the namespace '{flag}'", args.name);
        return Err(Report::new(Code::BadName.as_str(), message).hint("omit --namespace"));
    }
    let unclaimed = ApplicationId::new(namespace, "unnamed").and_then(|it| it.with_release(Some(name)));
    let unclaimed = unclaimed.map_err(|bad| bad_name(&bad))?;
    if let Ok(id) = ApplicationId::new(namespace, name)
        && let Some(found) = application(&session.cluster, &id).await?
    {
        return Ok((found.id.clone(), Some(found)));
    }
    let Some(id) = session.cluster.find_release(namespace, name).await.map_err(refusal)? else {
        return Ok((unclaimed, None));
    };
    // A kept release may share the name of an Application that has another release.
    let found = application(&session.cluster, &id).await?.filter(|it| it.id.release_name() == id.release_name());
    Ok((id, found))
}

/// A cluster without the CRDs has no Application.
async fn application(cluster: &Cluster, id: &ApplicationId) -> Result<Option<SeenApplication>, Report> {
    match cluster.application(id).await {
        Err(Error::KindNotServed { .. }) => Ok(None),
        found => found.map_err(refusal),
    }
}

async fn nothing_to_eject(cluster: &Cluster, id: &ApplicationId, has_application: bool) -> Result<Exit, Report> {
    if !has_application && cluster.records().helm_release(id).await.map_err(refusal)?.is_some() {
        output::print(&format!("Release {} already belongs to Helm.\n", id.release_name()))?;
        return Ok(Exit::Ok);
    }
    Err(Report::new(Code::NoRelease.as_str(), "Barbless has no release of this name").hint(match has_application {
        true => "the Application is suspended, or has not installed or adopted anything; see barbless why",
        false => "check the name and the namespace with helm list -A",
    }))
}

/// An uninstall that has begun is always finished.
async fn check_not_uninstalling(cluster: &Cluster, seen: &SeenApplication) -> Result<(), Report> {
    let is_kept = seen.is_deleting()
        && matches!(seen.deletion_step(), None | Some(DeletionStep::Finalize))
        && cluster.retention(seen).await.is_ok_and(|it| it.is_some());
    if (seen.is_deleting() && !is_kept) || seen.recorded().suspension_step.is_some() {
        return Err(Report::new(Code::ReleaseInProgress.as_str(), "the Application is being deleted or suspended")
            .hint("wait for that to finish; if the release is kept, run this command again"));
    }
    Ok(())
}

fn check_idle(records: &[Record]) -> Result<(), Report> {
    let last = Vec::from_iter(records.last().map(Record::revision));
    history::may_remove(&last, "", jiff::Timestamp::now()).map_err(|busy| {
        Report::new(busy.reason(), busy.to_string())
            .hint("run this command again when it has finished, or a minute after its process has ended")
    })
}

/// What keeps the release of a deleted Application.
#[derive(PartialEq, Eq)]
enum KeptBy {
    /// `spec.deletionPolicy: Orphan`.
    Policy,
    /// The propagation policy of the delete request.
    Cascade,
}

async fn delete_keeping_release(cluster: &Cluster, seen: &SeenApplication, args: &Eject) -> Result<KeptBy, Report> {
    let id = &seen.id;
    let policy = json!({"deletionPolicy": DeletionPolicy::Orphan});
    let patched = match cluster.patch_application(id, &policy).await {
        // The operator has just finished what an earlier command began.
        Err(error) if error.code() == Some(404) => return Ok(KeptBy::Policy),
        // The API server answers so if it cannot call the operator's webhook, which does not check deletions.
        Err(error) if error.code() == Some(500) => {
            if !args.remove_finalizer {
                return Err(refusal(error).hint("if no operator is running, add --remove-finalizer"));
            }
            cluster.orphan_application(id, &seen.uid).await.map_err(refusal)?;
            return Ok(KeptBy::Cascade);
        }
        patched => patched.map_err(refusal)?,
    };
    // An older CRD drops the field, and the deletion would uninstall the release.
    if patched.application.spec.deletion_policy != Some(DeletionPolicy::Orphan) {
        return Err(Report::new(Code::FieldHasNoEffect.as_str(), "the cluster did not store spec.deletionPolicy")
            .hint("upgrade the operator and its CRDs first"));
    }
    cluster.delete_application(id).await.map_err(refusal)?;
    Ok(KeptBy::Policy)
}

async fn wait_until_gone(cluster: &Cluster, deleted: &SeenApplication, args: &Eject) -> Result<(), Report> {
    if args.remove_finalizer {
        cluster.for_application(&deleted.uid).remove_finalizer(&deleted.id).await.map_err(refusal)?;
    }
    let begun = Instant::now();
    while let Some(live) = application(cluster, &deleted.id).await? {
        if live.uid != deleted.uid {
            return Err(Report::new(Code::ReleaseInProgress.as_str(), "the Application was created again")
                .hint("stop the tool that applies it, and run this command again"));
        }
        if begun.elapsed() >= args.timeout {
            return Err(Report::new(Code::TimedOut.as_str(), "the Application is deleted, but still has a finalizer")
                .hint("run this command again; if no operator is running, add --remove-finalizer"));
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(())
}

/// What stops, and what the user must know before the next `helm upgrade`.
fn consequences(id: &ApplicationId, application: Option<&SeenApplication>, history: &[Record]) -> String {
    let mut lines = vec![format!(
        "Helm takes over release {} in namespace {}. Its objects stay, and no Pod restarts.",
        id.release_name(),
        id.namespace()
    )];
    if let Some(SeenApplication { application, .. }) = application {
        lines.push(format!(
            "Application {} is deleted. Health checks, drift detection and automatic updates stop.",
            id.name()
        ));
        if let Some(name) = settings_secret::name_in(&json!(application.spec)) {
            lines
                .push(format!("Secret {name} is deleted. Helm has the values of each revision in its release record."));
        }
        let of_git = git_warning(&serde_json::json!(application.metadata), ApplicationWrite::Delete);
        lines.extend(of_git.map(|it| format!("warning: {}", barbless_engine::report::printable(&it, false))));
        if !application.spec.resource_requests.is_empty() {
            lines.push(
                "warning: the next helm upgrade undoes spec.resourceRequests; put them into the values".to_owned(),
            );
        }
    }
    let identity = Record::identity_of(history);
    match identity.as_ref().and_then(|it| it.hooks.names.as_deref()) {
        Some([]) => lines.push("The package has no hooks of its own. Helm hooks keep running with Helm.".to_owned()),
        Some(hooks) => {
            lines.push("These hooks stop, and the package's delete hooks never run:".to_owned());
            lines.extend(hooks.iter().map(|name| format!("  {name}")));
        }
        None => lines.push(
            "All hooks of the package stop. Its records may lack the chart's defaults: use --reset-then-reuse-values \
             for the first helm upgrade."
                .to_owned(),
        ),
    }
    if let Some(identity) = identity {
        let attachments = &identity.attachments;
        if !attachments.all.is_empty() || !attachments.changes.is_empty() {
            lines.push(
                "warning: the next helm upgrade undoes what attachments and afterRender hooks did. It deletes the objects \
                 that they added or renamed, including PVCs; use a post-renderer, or put the changes into the chart:"
                    .to_owned(),
            );
            let names = attachments.all.iter().map(|it| it.attachment.name.as_str());
            let editors = attachments.changes.iter().map(|it| it.by.as_str()).filter(|_| attachments.all.is_empty());
            lines
                .extend(std::collections::BTreeSet::from_iter(names.chain(editors)).iter().map(|it| format!("  {it}")));
        }
        if identity.name != id.release_name() {
            lines.push(format!(
                "warning: the templates saw .Release.Name {}, and Helm passes {}; an upgrade replaces every object that is \
                 named after it, including PVCs",
                identity.name,
                id.release_name()
            ));
        }
        let generated = identity.generated.values.and_then(|it| serde_json::from_value::<GeneratedValues>(it).ok());
        let keys = Vec::from_iter(generated.unwrap_or_default().secret_keys());
        if !keys.is_empty() {
            lines.push(format!(
                "warning: the templates generate these Secret keys: {}. Unless the chart reads them back with lookup, Helm \
                 replaces them at every upgrade; pass their current values to the first one",
                keys.join(", ")
            ));
        }
    }
    lines.iter().map(|line| printable(line, false) + "\n").collect()
}
