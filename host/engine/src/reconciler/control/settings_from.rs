//! Reads and watches the sources of `spec.settingsFrom` and `scriptFrom`, and gives the loop the merged settings.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use barbless_cluster::{Cluster, SeenApplication, WatchSpec};
use barbless_lifecycle::event::{Event, Failure, RefusedRequest};
use barbless_package::attachment::{AttachmentSpec, InlineHook};
use barbless_package::reason::Code;
use barbless_package::values::settings_from::{SettingsSource, merge_sources};
use barbless_package::values::{SETTINGS, digest};
use barbless_release::application::{ApplicationInput, Retention};
use barbless_release::approval::DELETION_CHECK_FAILED;
use barbless_release::depends_on::DependencyStatus;
use futures::StreamExt as _;
use futures::stream::{BoxStream, SelectAll};
use serde_json::Value;
use tokio::time::Instant;

use super::handle::Handle;
use crate::reconciler::environment::Environment;
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::package::attachments::{read_script, script_object};

const READ_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY: Duration = Duration::from_secs(5);
const UNREADABLE: &str = Code::SettingsSourceUnreadable.as_str();

/// Merges the sources with the inline settings, and registers what came from Secrets for redaction.
pub async fn resolve_settings(
    cluster: &Cluster,
    instance: &Instance,
    sources: &[SettingsSource],
    inline: &Value,
) -> Result<Value, Failure> {
    Ok(resolve_with_uids(cluster, instance, sources, inline).await?.0)
}

/// The settings, and the UIDs of the objects that they come from.
async fn resolve_with_uids(
    cluster: &Cluster,
    instance: &Instance,
    sources: &[SettingsSource],
    inline: &Value,
) -> Result<(Value, Vec<String>), Failure> {
    if sources.is_empty() {
        return Ok((inline.clone(), Vec::new()));
    }
    // One read for each object, so that a user name and its password are of the same version.
    let (mut objects, mut pairs) = (BTreeMap::new(), Vec::new());
    for source in sources {
        source.check()?;
        let key = (&source.kind, &source.name);
        let object = match objects.remove(&key) {
            Some(object) => object,
            None => read(cluster, instance, source).await?,
        };
        if let Some(live) = &object {
            instance.source_access.check(&instance.id, source, live)?;
        }
        objects.insert(key, object.clone());
        pairs.push((source, object));
    }
    let merged = merge_sources(&pairs, inline)?;
    instance.redactor.add_paths(&merged.secret_paths);
    instance.redactor.add_settings(&merged.settings, None);
    Ok((merged.settings, objects.values().flatten().map(|it| it["metadata"]["uid"].to_string()).collect()))
}

async fn read(cluster: &Cluster, instance: &Instance, source: &SettingsSource) -> Result<Option<Value>, Failure> {
    let transient =
        |why: &str| Failure { retry_after_ms: Some(RETRY.as_secs() * 1000), ..source.failure(UNREADABLE, why) };
    let answer =
        tokio::time::timeout(READ_TIMEOUT, instance.source(cluster, &source.object(instance.id.namespace()))).await;
    answer.map_err(|_| transient("the API server did not respond"))?.map_err(|error| match error.code() {
        Some(403) => source.failure(UNREADABLE, &error.chain()).hint("allow that user to get, list and watch it"),
        _ => transient(&error.chain()),
    })
}

/// Changes with the scripts of `scriptFrom`. `None` if they cannot be read at the moment.
async fn scripts_digest(env: &Environment, attachments: &AttachmentSpec) -> Option<String> {
    let mut scripts = Vec::new();
    for source in attachments.script_sources() {
        let mut hook = InlineHook::default();
        let read = tokio::time::timeout(READ_TIMEOUT, read_script(env, &source, &mut hook)).await.ok()?;
        if read.is_err_and(|it| it.retry_after_ms.is_some()) {
            return None;
        }
        scripts.push(Value::from(hook.script));
        scripts.extend(hook.imports.into_values().map(Value::from));
    }
    Some(if scripts.is_empty() { String::new() } else { digest(&scripts.into()) })
}

/// Sends an Application's desired state to its loop, and again when a source changes.
pub struct SpecObserver {
    handle: Handle,
    /// With the settings of `spec.settings` alone.
    input: ApplicationInput,
    /// Set while it is unknown whether the deletion of this object keeps its release.
    undecided: Option<SeenApplication>,
    /// The last warning about that.
    reported: Option<String>,
    sources: Vec<SettingsSource>,
    /// The last merge of the current spec, if it succeeded. It outlasts an outage of the API server.
    merged: Option<Value>,
    changes: SelectAll<BoxStream<'static, ()>>,
    retry_at: Option<Instant>,
}

impl SpecObserver {
    pub fn new(handle: Handle) -> Self {
        Self {
            handle,
            input: ApplicationInput::default(),
            undecided: None,
            reported: None,
            sources: Vec::new(),
            merged: None,
            changes: SelectAll::new(),
            retry_at: None,
        }
    }

    /// Sends `input`, which is that of `seen` with the version that was selected for it.
    pub async fn observe(&mut self, seen: &SeenApplication, mut input: ApplicationInput) {
        let previous = &mut self.input;
        let mut sources = input.spec.settings_sources();
        // The sources may be gone, and admission no longer checks who names them. The release record has the settings.
        if input.observed.is_deleting && !std::mem::take(&mut sources).is_empty() {
            input.spec.settings = Some(Value::Null);
        }
        if input.observed.generation != previous.observed.generation {
            self.merged = None;
        }
        let is_undecided = !previous.observed.is_deleting || self.undecided.is_some();
        if input.observed.is_deleting && (is_undecided || Retention::requested(&input.spec, &[]).is_some()) {
            self.undecided = Some(seen.clone());
        }
        input.observed.dependencies = std::mem::take(&mut previous.observed.dependencies);
        input.observed.source_uids = std::mem::take(&mut previous.observed.source_uids);
        let scripts = input.attachments().script_sources();
        let has_other_scripts = scripts != previous.attachments().script_sources();
        if !has_other_scripts {
            input.observed.scripts_digest = std::mem::take(&mut previous.observed.scripts_digest);
        }
        if (sources != self.sources || has_other_scripts)
            && let Some(parts) = self.handle.parts.upgrade()
        {
            let mut objects: BTreeSet<_> = sources.iter().map(|source| source.object(seen.id.namespace())).collect();
            objects.extend(scripts.iter().map(|source| script_object(seen.id.namespace(), source)));
            let specs = objects
                .into_iter()
                .map(|it| WatchSpec { names: vec![it.name], ..WatchSpec::all(it.gvk, Some(it.namespace)) });
            self.changes = specs.map(|spec| parts.env.cluster.watch(spec).map(drop).boxed()).collect();
        }
        self.input = input;
        self.sources = sources;
        self.refresh().await;
    }

    /// Sets the state of `spec.dependsOn` for the next input. Returns whether it has changed.
    pub fn set_dependencies(&mut self, dependencies: Vec<DependencyStatus>) -> bool {
        std::mem::replace(&mut self.input.observed.dependencies, dependencies) != self.input.observed.dependencies
    }

    /// Waits until [`Self::refresh`] is due. Cancel safe.
    pub async fn changed(&mut self) {
        tokio::select! {
            Some(()) = self.changes.next() => {}
            () = tokio::time::sleep_until(self.retry_at.unwrap_or_else(Instant::now)), if self.retry_at.is_some() => {}
            else => std::future::pending().await,
        }
    }

    pub async fn refresh(&mut self) {
        self.retry_at = None;
        let Some(parts) = self.handle.parts.upgrade() else { return };
        if let Some(seen) = &self.undecided {
            match Box::pin(parts.env.cluster.retention(seen)).await {
                Ok(retention) => {
                    self.input.observed.retention = retention;
                    self.undecided = None;
                }
                Err(error) => {
                    let message = format!(
                        "the deletion waits because it is unknown whether it keeps the release: {}; if that lasts, set \
                         spec.deletionPolicy to Delete or Orphan",
                        error.chain()
                    );
                    if self.reported.replace(message.clone()).as_ref() != Some(&message) {
                        parts.env.warn(Failure::new(DELETION_CHECK_FAILED, message)).await;
                    }
                    self.retry_at = Some(Instant::now() + RETRY);
                    return;
                }
            }
        }
        let mut refused = None;
        match Box::pin(resolve_with_uids(&parts.env.cluster, &parts.env.instance, &self.sources, self.input.settings()))
            .await
        {
            Ok((settings, uids)) => {
                self.merged = Some(settings);
                self.input.observed.source_uids = uids;
            }
            Err(failure) => {
                self.retry_at = (failure.reason == UNREADABLE).then(|| Instant::now() + RETRY);
                if failure.retry_after_ms.is_none() || self.merged.is_none() {
                    self.merged = None;
                    refused = Some(RefusedRequest { place: SETTINGS.to_owned(), failure });
                }
            }
        }
        match Box::pin(scripts_digest(&parts.env, &self.input.attachments())).await {
            Some(digest) => self.input.observed.scripts_digest = digest,
            None => self.retry_at = Some(Instant::now() + RETRY),
        }
        let mut input = self.input.clone();
        input.spec.settings = Some(self.merged.clone().unwrap_or_default());
        input.refused.extend(refused);
        self.handle.send(Event::Input(Box::new(input))).await;
    }
}
