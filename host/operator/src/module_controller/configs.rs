//! From ModuleConfigs, and the requests on Modules, to what is wanted of each module.
//!
//! Settings are converted and checked here, before they reach a queue: a typing error must not block `main`. An installed
//! module goes on with the settings that it has. `enabled` and `maintenance` count in any case.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use barbless_cluster::crd::{IGNORED_MODULE_CONFIG_FIELDS, Maintenance, ModuleConfigSpec};
use barbless_cluster::{MODULE, MODULE_CONFIG, SeenModule};
use barbless_engine::reconciler::latest_settings;
use barbless_engine::report::failure_of;
use barbless_lifecycle::converge::{Input, ModuleId, ModuleInput};
use barbless_lifecycle::event::{Failure, RefusedRequest};
use barbless_package::package::nearest;
use barbless_package::reason::Code;
use barbless_package::values::{SETTINGS, effective_settings};
use barbless_release::application::AnnotationRequests;
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::objects::Objects;
use crate::modules::{ModuleSet, Modules};
use crate::shared::Shared;

/// Pause before a ModuleConfig is looked at again that could not be judged, or whose status could not be written.
const PAUSE: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, PartialEq)]
struct Config {
    uid: Value,
    generation: i64,
    /// Nothing if the definition in the cluster has let something through that cannot be read.
    spec: Option<ModuleConfigSpec>,
    /// Fields of `spec` that are set and have no effect.
    ignored: Vec<&'static str>,
}

impl Config {
    fn disables(&self) -> bool {
        self.spec.as_ref().is_some_and(|spec| spec.enabled == Some(false))
    }

    fn of(object: &Value) -> Self {
        Self {
            uid: object["metadata"]["uid"].clone(),
            generation: object["metadata"]["generation"].as_i64().unwrap_or_default(),
            spec: ModuleConfigSpec::deserialize(&object["spec"]).ok(),
            ignored: IGNORED_MODULE_CONFIG_FIELDS.into_iter().filter(|it| !object["spec"][it].is_null()).collect(),
        }
    }
}

/// A ModuleConfig, with its settings in the latest version of their schema or why they are refused.
struct Judged {
    config: Config,
    verdict: Result<(u32, Value), Failure>,
}

/// Sends what is wanted of all modules, and then each change. `started` are the Modules that the loops were started with;
/// it returns when one of them is deleted.
pub(super) async fn follow(
    shared: &Shared,
    (all, modules): (&Modules, &ModuleSet),
    started: &BTreeMap<ModuleId, SeenModule>,
    changes: mpsc::Sender<Vec<(ModuleId, ModuleInput)>>,
    scheduler: mpsc::UnboundedSender<Input>,
) {
    let mut configs = Objects::watch(&shared.cluster, MODULE_CONFIG, Config::of);
    let mut objects = Objects::watch(&shared.cluster, MODULE, SeenModule::of);
    let mut dirty: BTreeSet<String> = modules.ids().map(ToString::to_string).collect();
    dirty.extend(configs.changed().await);
    objects.changed().await;
    let mut judged: BTreeMap<String, Judged> = BTreeMap::new();
    let (mut wishes, mut again) = (BTreeMap::new(), BTreeSet::new());
    let (mut purge_requests, mut missing_disabled) = (Vec::new(), None);
    let (mut retries, mut problems) = (tokio::time::interval(PAUSE), all.problems.subscribe());
    loop {
        let (mut changed, mut unreported) = (Vec::new(), Vec::new());
        for name in std::mem::take(&mut dirty) {
            let watched = objects.by_name.get(&name);
            match configs.by_name.get(&name).cloned() {
                None => drop(judged.remove(&name)),
                Some(config) if judged.get(&name).is_some_and(|it| it.config == config) => {}
                Some(config) => {
                    let verdict = Box::pin(judge(shared, modules, &name, &config, watched)).await;
                    judged.insert(name.clone(), Judged { config, verdict });
                    unreported.push(name.clone());
                }
            }
            let Some((id, first)) = modules.graph.id(&name).and_then(|id| started.get_key_value(&id)) else { continue };
            let Some(watched) = watched.filter(|it| it.uid == first.uid) else { return };
            let mut wish = wish(first, watched, judged.get(&name), wishes.get(id));
            let problem = problems.borrow().get(&name).cloned();
            let place = "spec.version".to_owned();
            wish.input.refused.extend(problem.map(|failure| RefusedRequest { place, failure }));
            if wishes.insert(*id, wish.clone()).as_ref() != Some(&wish) {
                changed.push((*id, wish));
            }
        }
        // A module that is being purged has no wish, but any input makes the scheduler retry the purge.
        let unknown = objects.by_name.values().filter(|it| modules.graph.id(&it.name).is_none());
        let requests = unknown.map(|it| it.input.requests.clone());
        let requests = Vec::from_iter(requests.filter(|it| *it != AnnotationRequests::default()));
        let retries_purge = std::mem::replace(&mut purge_requests, requests) != purge_requests;
        if (retries_purge || !changed.is_empty()) && changes.send(changed).await.is_err() {
            return;
        }
        let disabled = configs.by_name.iter().filter(|(name, it)| it.disables() && modules.graph.id(name).is_none());
        let disabled = BTreeSet::from_iter(disabled.map(|(name, _)| name.clone()));
        if missing_disabled.replace(disabled.clone()).as_ref() != Some(&disabled)
            && scheduler.send(Input::MissingDisabled(disabled)).is_err()
        {
            return;
        }
        for name in unreported {
            if !Box::pin(report(shared, &name, &judged[&name])).await {
                again.insert(name);
            }
        }
        tokio::select! {
            names = configs.changed() => dirty.extend(names),
            names = objects.changed() => dirty.extend(names),
            Ok(()) = problems.changed() => dirty.extend(modules.ids().map(ToString::to_string)),
            _ = retries.tick() => {
                judged.retain(|name, _| !again.contains(name));
                dirty.append(&mut again);
            }
        }
    }
}

/// Checks a ModuleConfig, except for the rules that compare with the applied settings.
pub(crate) async fn check_config(
    shared: &Shared,
    modules: &ModuleSet,
    name: &str,
    object: &Value,
) -> Result<(), Failure> {
    judge(shared, modules, name, &Config::of(object), None).await.map(drop)
}

async fn judge(
    shared: &Shared,
    modules: &ModuleSet,
    name: &str,
    config: &Config,
    seen: Option<&SeenModule>,
) -> Result<(u32, Value), Failure> {
    let Some(package) = modules.package(name) else {
        if modules.unavailable.contains(name) {
            let failure = Code::ModuleNotLoaded.failure("the module cannot be loaded, so this has no effect yet");
            return Err(failure.hint(format!("see barbless why module/{name}")));
        }
        if config.disables() && seen.is_some() {
            // It uninstalls a module that has left the platform, whose schema is unknown.
            return Ok((1, json!({})));
        }
        let names: Vec<&str> = modules.ids().map(|id| id.name()).collect();
        let hint =
            nearest(name, &names).map_or("see kubectl get modules".to_owned(), |it| format!("did you mean '{it}'?"));
        return Err(Code::NoSuchModule.failure(format!("the platform has no module '{name}'")).hint(hint));
    };
    let Some(spec) = &config.spec else {
        return Err(Code::BadModuleConfig
            .failure("spec cannot be read")
            .hint("apply the CRDs printed by `barbless crds`"));
    };
    let written = spec.settings.clone().unwrap_or_else(|| json!({}));
    let (version, settings) = latest_settings(&shared.services.sandbox, package, spec.version, written).await?;
    // Rules that compare say nothing about the settings of another version.
    let comparable = seen.filter(|it| it.recorded().version.as_deref() == Some(it.version()));
    effective_settings(package, &settings, comparable.and_then(|it| it.applied.as_ref()).filter(|it| !it.is_null()))
        .map_err(|problems| failure_of(&problems))?;
    Ok((version, settings))
}

/// Says whether that is the last word on this generation.
async fn report(shared: &Shared, name: &str, Judged { config, verdict }: &Judged) -> bool {
    let verdict = verdict.as_ref().map(|(version, _)| *version);
    if let Err(failure) = verdict {
        tracing::warn!(name, error.code = failure.reason, "a ModuleConfig is refused");
    }
    let notes: Vec<_> = config.ignored.iter().map(|field| format!("spec.{field} has no effect")).collect();
    let written =
        shared.services.cluster.report_module_config(name, config.generation, verdict, &notes.join("; ")).await;
    if let Err(error) = &written {
        tracing::warn!(name, error = error.chain(), "the status of a ModuleConfig is not written yet");
    }
    written.is_ok() && !verdict.is_err_and(|failure| failure.retry_after_ms.is_some())
}

/// `first` is the Module as the loop found it, `before` what was wanted until now.
fn wish(
    first: &SeenModule,
    watched: &SeenModule,
    judged: Option<&Judged>,
    before: Option<&ModuleInput>,
) -> ModuleInput {
    let applied = watched.applied.as_ref();
    let mut input = watched.input.clone();
    first.version().clone_into(&mut input.spec.package_version);
    input.observed.recorded = first.recorded().clone();
    input.spec.settings = None;
    let Some(Judged { config, verdict }) = judged else { return ModuleInput { enabled: None, input } };
    input.spec.settings = Some(match verdict {
        Ok((_, settings)) => settings.clone(),
        Err(failure) => {
            input.refused.push(RefusedRequest { place: SETTINGS.to_owned(), failure: failure.clone() });
            let accepted = before.map(|it| it.input.settings()).filter(|it| !it.is_null());
            applied.map(|applied| accepted.unwrap_or(applied).clone()).unwrap_or_default()
        }
    });
    // What cannot be read switches nothing, and changes no object.
    input.spec.maintenance =
        config.spec.as_ref().map_or(Some(Maintenance::NoResourceReconciliation), |it| it.maintenance);
    let enabled = config.spec.as_ref().map_or(Some(applied.is_some()), |spec| spec.enabled);
    ModuleInput { enabled, input }
}
