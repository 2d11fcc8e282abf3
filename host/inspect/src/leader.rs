//! The views that only the replica that reconciles an application or module has.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_engine::documents::{Queue, Redacted, Scheduling};
use barbless_engine::reconciler::{self, ADDON_OPERATOR, Handle, Inspection};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::{Exit, Report};
use barbless_lifecycle::converge::ModuleView;
use barbless_package::identity::ApplicationId;
use barbless_package::package::requirement::Platform;
use barbless_package::reason::Code;
use barbless_package::run::{RunRecord, Sum};
use serde::Serialize;
use serde_json::json;

use super::errors::not_found;
use super::query::{ANSWER_BYTES, Query, Scope, View};
use super::replica::Replica;
use super::runs;

pub const NO_SUCH_HOOK: &str = Code::NoSuchHook.as_str();

/// A document of a response, with the run that it is about, if any.
type Item = (Option<u64>, Redacted);

pub async fn document(replica: &dyn Replica, query: &Query) -> Result<Redacted, Report> {
    let mut ids = ids(replica, &query.scope)?;
    if let Some(index) = query.options.shard.filter(|_| query.scope == Scope::All) {
        let shard = replica.held_shards().into_iter().find(|it| it.index == index);
        ids.retain(|id| shard.is_some_and(|it| it.contains(id.namespace())));
    }
    if let Some(hook) = &query.options.hook {
        confirm_hook(replica, &ids, hook)?;
    }
    let of_runs = matches!(query.view, View::Runs | View::Logs);
    let run = query.options.run.filter(|_| of_runs || query.view == View::Recording);
    let has_run =
        |run, id: &ApplicationId| !replica.services().runs.summaries(&id.to_string(), 1, |it| it.id == run).is_empty();
    if let Some(run) = run.filter(|run| !ids.iter().any(|id| has_run(*run, id))) {
        return Err(Report::new(Code::RunNotFound.as_str(), format!("there is no record of run {run}")).hint(
            "does it belong to another namespace, or to a module? A replica keeps only its own recent runs; \
                 barbless runs lists them",
        ));
    }
    if query.view == View::Recording {
        return super::recording::document(replica, &ids, run);
    }
    let (mut items, mut bytes) = (Vec::new(), 0);
    if query.view == View::Queues && query.scope == Scope::Modules {
        items = common_queues(replica, &ids, query.options.show_secrets);
    }
    let standings = standings(replica, query);
    for id in &ids {
        let more = items_of(replica, id, query, &standings).await?;
        bytes += Sum::of(&more).bytes;
        if bytes > ANSWER_BYTES {
            return Err(Report::new(
                Code::AnswerTooLarge.as_str(),
                format!("the response exceeds {} MiB", ANSWER_BYTES >> 20),
            )
            .hint("select one application or one hook"));
        }
        items.extend(more);
    }
    if of_runs {
        items.sort_by_key(|(run, _)| *run);
        runs::keep_tail(&mut items, query.options.tail);
    }
    let mut documents = items.into_iter().map(|(_, document)| document);
    let single = if run.is_some() && query.view == View::Runs { documents.next_back() } else { None };
    Ok(single.unwrap_or_else(|| Redacted::list(documents)))
}

/// What one application adds to an answer, masked.
async fn items_of(
    replica: &dyn Replica,
    id: &ApplicationId,
    query: &Query,
    standings: &[ModuleView],
) -> Result<Vec<Item>, Report> {
    let Query { scope, view, options } = query;
    if let Some(handle) = handle(replica, id).filter(|_| *view == View::Uninstall) {
        let deletes_data = options.allow_data_loss == Some(true);
        let mut review = Box::pin(handle.plan_uninstall(options.skip_hooks == Some(true), deletes_data)).await?;
        if options.hide_differences {
            review.hide_differences();
        }
        return Ok(vec![(None, Redacted::review(&review))]);
    }
    let plan = match handle(replica, id).filter(|_| *view == View::Approval) {
        Some(handle) => Some(Box::pin(handle.plan_pending_approval()).await?),
        None => None,
    };
    let mut inspection = handle(replica, id).and_then(|handle| handle.inspect());
    let rendered = match &mut inspection {
        Some(inspection) if *view == View::Render => inspection.render().await,
        _ => Ok(()),
    };
    let secrets = if options.show_secrets {
        Secrets::shown()
    } else {
        inspection.as_ref().map(Inspection::secrets).unwrap_or_default()
    };
    // A template can put any value into its error.
    rendered.map_err(|failure| Report {
        message: secrets.mask_text(&failure.message),
        exit: Exit::Failed,
        ..failure.into()
    })?;
    let records = replica.services().runs.of(&id.to_string());
    // Runs outlive their application for a while.
    let is_known = inspection.is_some() || !records.is_empty();
    let records = records.iter().filter(|record| runs::is_selected(record, options));
    Ok(match (view, &inspection) {
        (View::Runs, _) if options.run.is_some() && is_known => {
            let details = |record: &Arc<RunRecord>| {
                let recording = super::recording::read(replica, record).ok();
                let mut document = runs::details(record, Some(recording.is_some()), options.show_secrets);
                if let Some(recording) = recording {
                    super::run_input::add(&mut document, &recording, inspection.as_ref(), &secrets, options);
                }
                (Some(record.id), Redacted::new(&document, &secrets))
            };
            records.map(details).collect()
        }
        (View::Runs, _) if is_known => {
            let summaries = records.map(|record| runs::summary(record, None, options.show_secrets));
            summaries.map(|it| (Some(it.header.run), Redacted::new(&it, &secrets))).collect()
        }
        (View::Logs, _) if is_known => {
            let entries = records.flat_map(|record| runs::log_entries(record, options.show_secrets));
            entries.map(|it| (Some(it.run), Redacted::new(&it, &secrets))).collect()
        }
        (View::Queues, Some(it)) => redact(it.queues(), &secrets),
        (View::Snapshots, Some(it)) => redact(it.snapshots(options.hook.as_deref(), &secrets), &secrets),
        (View::Scheduler, Some(it)) => {
            let mut item = it.scheduler();
            if let Some(standing) = standings.iter().find(|it| it.module.name == id.name()) {
                add_standing(&mut item, standing);
            }
            redact([item], &secrets)
        }
        (View::Render, Some(it)) => redact(it.manifests(&secrets), &secrets),
        (View::History, Some(it)) => {
            // The id of a query lacks the release name.
            let id = handle(replica, id).map_or_else(|| id.clone(), |it| it.state().id().clone());
            let revision = super::history::revision(&id, options, it, &secrets);
            vec![(None, Box::pin(revision).await?)]
        }
        (View::Approval, Some(_)) => plan.iter().map(|it| (None, Redacted::approval(it, &secrets))).collect(),
        (View::Dump, Some(it)) => {
            let mut item = it.dump(&secrets);
            if id.is_global() && options.show_secrets {
                let Platform { deckhouse_version, modules, values, .. } = replica.platform();
                item.platform = Some(json!({"version": deckhouse_version, "modules": modules, "values": values}));
            }
            redact([item], &secrets)
        }
        _ if scope.name().is_some() => {
            return Err(Report { message: "the operator does not manage it".to_owned(), ..not_found(scope) });
        }
        _ => Vec::new(),
    })
}

fn redact(documents: impl IntoIterator<Item: Serialize>, secrets: &Secrets) -> Vec<Item> {
    documents.into_iter().map(|it| (None, Redacted::new(&it, secrets))).collect()
}

pub fn ids(replica: &dyn Replica, scope: &Scope) -> Result<Vec<ApplicationId>, Report> {
    let mut modules = replica.module_ids().into_iter();
    Ok(match scope {
        Scope::One(id) => vec![id.clone()],
        Scope::All | Scope::Namespace(_) => {
            let all = replica.applications().into_iter();
            all.filter(|id| scope.namespace().is_none_or(|namespace| namespace == id.namespace())).collect()
        }
        Scope::Module(name) => vec![modules.find(|id| id.name() == name).ok_or_else(|| not_found(scope))?],
        Scope::Modules => modules.collect(),
    })
}

fn handle(replica: &dyn Replica, id: &ApplicationId) -> Option<Handle> {
    if id.is_module() { replica.module(id.name()) } else { replica.application(id) }
}

/// Refuses a hook that none of them has, or has a run of. Nothing can be said while no package is loaded.
fn confirm_hook(replica: &dyn Replica, ids: &[ApplicationId], hook: &str) -> Result<(), Report> {
    let apps: Vec<_> = ids.iter().filter_map(|id| Some(handle(replica, id)?.state())).collect();
    let loaded = || apps.iter().filter_map(|app| app.loaded());
    let known: BTreeSet<&str> = loaded().flat_map(|it| it.hook_names()).collect();
    let has_run =
        |id: &ApplicationId| !replica.services().runs.summaries(&id.to_string(), 1, |it| it.hook == hook).is_empty();
    // A version that is refused for a hook which cannot run is not the loaded one.
    let is_path = hook.starts_with("hooks/");
    if loaded().next().is_none() || is_path || known.contains(hook) || ids.iter().any(has_run) {
        return Ok(());
    }
    Err(Report::new(NO_SUCH_HOOK, format!("there is no hook '{hook}'"))
        .hint(format!("the hooks are: {}", runs::some_of(known))))
}

/// `main` and the parallel queues. Their errors can quote the secrets of any module.
fn common_queues(replica: &dyn Replica, ids: &[ApplicationId], show_secrets: bool) -> Vec<Item> {
    let mut queues = Vec::new();
    replica.read_scheduler(&mut |scheduler| queues = scheduler.queue_views(reconciler::now()));
    let mut errors: Vec<_> =
        queues.iter_mut().flat_map(|it| &mut it.tasks).filter_map(|it| it.error.as_mut()).collect();
    if !show_secrets && !errors.is_empty() {
        for secrets in ids.iter().filter_map(|id| Some(handle(replica, id)?.inspect()?.secrets())) {
            for text in errors.iter_mut().flat_map(|error| error.hint.iter_mut().chain([&mut error.message])) {
                *text = secrets.mask_text(text);
            }
        }
    }
    let secrets = if show_secrets { Secrets::shown() } else { Secrets::default() };
    redact(queues.into_iter().map(|it| Queue::new(ADDON_OPERATOR, it)), &secrets)
}

/// Where each module stands in the converge.
fn standings(replica: &dyn Replica, query: &Query) -> Vec<ModuleView> {
    let mut standings = Vec::new();
    if query.view == View::Scheduler && query.scope.has_modules() {
        replica.read_scheduler(&mut |scheduler| standings = scheduler.module_views());
    }
    standings
}

/// The scheduler also knows the modules whose package is not loaded.
fn add_standing(item: &mut Scheduling, standing: &ModuleView) {
    let module = &standing.module;
    item.version = Some(module.version.to_string());
    item.requirements = json!(module.requirements);
    standing.state.clone_into(&mut item.state);
    item.weight = Some(module.weight);
    item.critical = Some(module.critical);
    item.available = Some(module.available);
    item.in_bundle = Some(module.in_bundle);
    item.has_crds = Some(module.has_crds);
    item.reasons = Some(standing.reasons.clone());
    item.waits_for = Some(standing.waits_for.clone());
}
