//! Renders the manifests of a release: as its deployed revision again if that gives the same objects, otherwise as the next one.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::Record;
use barbless_package::attachment::draft::Change;
use barbless_package::failure::Failure;
use barbless_package::grant::needs::MissingPermission;
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_package::values::{Computed, digest};
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::rendering::RenderContext;
use barbless_release::release::spec::{CrdPolicy, PlanOptions};
use barbless_release::release::{self, PlanInput, ReleaseAction, ReleaseIdentity, ReleaseStatus};
use barbless_release::resources;
use barbless_template as template;
use barbless_template::{GeneratedValues, LookupMask, ReleaseState};
use serde_json::{Value, json};

use super::generated::SecretKeys;
use super::resumption;
use super::{Release, after_render, crds};
use crate::reconciler::environment::auto_grant::Purpose;
use crate::reconciler::environment::offline::OfflineRelease;
use crate::reconciler::environment::seed::Seed;
use crate::reconciler::gate::permissions;
use crate::reconciler::hooks::after_render::{EditError, RenderInput};
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::package::provisional::RenderedValues;
use crate::reconciler::package::values::{mark_generated, recorded_values};
use crate::reconciler::patch_collector::render::Editable;
use crate::reconciler::templates::lookup::ClusterLookup;
use crate::reconciler::templates::offline::OfflineRender;
use crate::reconciler::templates::{RENDER_DEADLINE, TemplateSource, View, capabilities, render_with_own_crds};
use crate::redaction::secrets::Secrets;

/// The output of the templates.
#[derive(Default)]
pub(super) struct Manifests {
    pub(super) objects: Vec<release::Rendered>,
    pub(super) definitions: Vec<release::Rendered>,
    pub(super) notes: String,
    pub(super) warnings: Vec<String>,
    /// What `lookup` lacked.
    pub(super) missing: Vec<MissingPermission>,
    /// The kinds that `lookup` has listed.
    pub(super) listed_kinds: BTreeSet<String>,
    pub(super) generated: GeneratedValues,
    pub(super) new_secret_keys: SecretKeys,
    pub(super) context: Option<RenderContext>,
    /// What patches and `afterRender` hooks did to the objects.
    pub(super) changes: Vec<Change>,
    /// The earlier values that it was rendered with, if they give other objects than the current ones.
    pub(super) earlier_values: Option<Computed>,
}

impl Manifests {
    fn digest(&self) -> Option<&String> {
        self.context.as_ref()?.output.as_ref()
    }

    fn update_digest(&mut self) {
        if let Some(context) = &mut self.context {
            context.output = Some(release::digest(self.objects.iter().chain(&self.definitions).map(|it| &it.object)));
        }
    }
}

/// The values and the effective settings.
type Documents = (Arc<Value>, Arc<Value>);

pub(super) struct ReleaseRenderer<'a> {
    pub(super) release: &'a Release,
    pub(super) intent: &'a Intent,
    pub(super) package: &'a Arc<LoadedPackage>,
    pub(super) history: &'a [Record],
    pub(super) identity: &'a ReleaseIdentity,
    pub(super) action: ReleaseAction,
    /// If it is, the deployed revision is not repeated.
    pub(super) is_upgrade_requested: bool,
    /// See [`resumption::context`].
    pub(super) continued: Option<&'a RenderContext>,
}

impl ReleaseRenderer<'_> {
    pub(super) async fn manifests(&self, state: &ReleaseState) -> Result<Manifests, Failure> {
        let hook_values = RenderedValues::before_render(&self.release.packages);
        let manifests = Box::pin(self.deployed_or_next(state)).await?;
        hook_values.classify(&self.release.packages);
        Ok(Box::pin(self.interrupted(&manifests, state)).await?.unwrap_or(manifests))
    }

    /// The objects of an interrupted attempt, if only values of hooks have changed since. Those wait for the end of the change, as
    /// they do without an interruption.
    async fn interrupted(&self, current: &Manifests, state: &ReleaseState) -> Result<Option<Manifests>, Failure> {
        let Some(context) = self.continued.filter(|it| it.output.as_ref() != current.digest()) else { return Ok(None) };
        let Some(record) = resumption::first_interrupted(self.intent, self.history) else { return Ok(None) };
        let earlier = recorded_values(&self.release.packages, record);
        let Some(earlier) = earlier.filter(|it| it.values != self.documents().0) else { return Ok(None) };
        let documents = (Arc::clone(&earlier.values), Arc::clone(&earlier.settings));
        let repeated = self.repeat(record, &documents, context.clone(), state).await?;
        Ok(repeated.map(|it| Manifests { earlier_values: Some(earlier), ..it }))
    }

    async fn deployed_or_next(&self, state: &ReleaseState) -> Result<Manifests, Failure> {
        if !self.package.package.has_chart {
            // No request can match.
            resources::overlay(&self.intent.input.resource_requests(), &mut [])?;
        }
        let has_objects = self.package.package.has_chart || self.has_only_crds();
        if !has_objects && after_render::steps(self.package, self.intent).is_empty() {
            return Ok(Manifests { generated: state.values.clone(), ..Manifests::default() });
        }
        let documents = self.documents();
        let next = self.next_context(&documents.1);
        let Some((record, deployed)) = self.deployed_context(state).filter(|_| !self.is_upgrade_requested) else {
            return self.render(&documents, &next, state).await?;
        };
        let applied = self.release.packages.applied().map(|it| (it.values, it.settings));
        let replaced = applied.filter(|applied| *applied != documents);
        // A rollback can hold against a render that has failed, and whose values were therefore never applied.
        if (replaced.is_none() || record.set_aside.is_some()) && deployed.inputs == next.inputs {
            return match self.repeat(record, &documents, deployed, state).await? {
                Some(repeated) => Ok(repeated),
                None => self.render(&documents, &next, state).await?,
            };
        }
        let upgrade = self.render(&documents, &next, state).await??;
        if upgrade.digest() == deployed.output.as_ref() {
            return Ok(Manifests { context: Some(deployed), ..upgrade });
        }
        let is_from_record = replaced.is_none();
        let Some(replaced) = replaced.or_else(|| self.recorded_documents(record)) else { return Ok(upgrade) };
        // The output may differ only because it is an upgrade. Then the values before the change give that output too.
        let unchanged = async {
            let mut deployed = deployed;
            deployed.inputs.clone_from(&next.inputs);
            let Some(repeated) = self.repeat(record, &documents, deployed, state).await? else { return Ok(None) };
            let mut same_values = state.clone();
            same_values.values = upgrade.generated.clone();
            let before = self.render(&replaced, &next, &same_values).await?;
            Ok::<_, Failure>(before.is_ok_and(|it| it.digest() == upgrade.digest()).then_some(repeated))
        };
        match unchanged.await {
            // The recorded settings may need a lookup that no longer works, and the new ones are the remedy.
            Err(_) if is_from_record => Ok(upgrade),
            unchanged => Ok(unchanged?.unwrap_or(upgrade)),
        }
    }

    /// Whether the objects of the release are those of `crds/` alone. A module applies its CRDs before its first hook.
    fn has_only_crds(&self) -> bool {
        let package = &self.package.package;
        !package.has_chart
            && package.source.iter().any(|(path, _)| path.starts_with("crds/"))
            && !self.release.env.id.is_module()
            && self.intent.input.release().crds != Some(CrdPolicy::Skip)
    }

    /// The documents of the last render that was deployed. With them, a plan or a new operator decides as the operator that
    /// applied it. Without an operator, other settings always make a revision. A module's record does not tell its settings
    /// from their defaults.
    fn recorded_documents(&self, deployed: &Record) -> Option<Documents> {
        let record = match &deployed.set_aside {
            Some(digest) => self.history.iter().rfind(|it| it.digest == *digest)?,
            None => deployed,
        };
        let is_comparable = self.intent.mode == ReconcileMode::Continuous
            && !self.release.env.id.is_module()
            && record.package.1 == self.package.package.manifest.version.to_string()
            && record.rollback_of.is_none();
        let computed = is_comparable.then(|| recorded_values(&self.release.packages, record))??;
        Some((computed.values, computed.settings))
    }

    /// The next revision with other generated values.
    pub(super) async fn reseeded(&self) -> Result<Manifests, Failure> {
        let documents = self.documents();
        let seed = Seed(self.release.env.instance.seed()?.0.map(|byte| !byte));
        self.render_seeded(&documents, &self.next_context(&documents.1), &ReleaseState::default(), seed).await?
    }

    /// The objects of the next revision before attachments and hooks edit them, unless the templates reject the inputs.
    /// With the same seed and time, two results differ only by their inputs.
    pub(super) async fn template_objects(
        &self,
        state: &ReleaseState,
        seed: Seed,
        now: Time,
    ) -> Result<Option<Vec<release::Rendered>>, Failure> {
        let documents = self.documents();
        let mut next = self.next_context(&documents.1);
        next.now_unix_ms = now.0;
        Ok(Box::pin(self.render_templates(&documents, &next, state, seed)).await?.ok().map(|it| it.objects))
    }

    pub(super) fn plan_options(&self) -> PlanOptions {
        PlanOptions {
            drops_empty_values: !self.identity.conventions.keeps_empty_values,
            keeps_heritage: self.identity.conventions.keeps_heritage,
            ..PlanOptions::of(&self.intent.input.release())
        }
    }

    fn documents(&self) -> Documents {
        let computed = self.release.packages.documents();
        (computed.values, computed.settings)
    }

    fn next_context(&self, settings: &Value) -> RenderContext {
        let is_install =
            self.action == ReleaseAction::Install && self.release.env.purpose() != Some(Purpose::SurveyUpgrade);
        let revision = self.history.last().map_or(1, |record| record.revision.saturating_add(1));
        let version = self.package.package.manifest.version.to_string();
        let next = RenderContext::new(revision, is_install, self.release.env.instance.now().0, &version, settings);
        match self.continued.filter(|it| it.inputs == next.inputs && it.is_install == is_install) {
            Some(earlier) => RenderContext::new(earlier.revision, is_install, earlier.now_unix_ms, &version, settings),
            None => next,
        }
    }

    fn deployed_context(&self, state: &ReleaseState) -> Option<(&Record, RenderContext)> {
        let record = self.history.iter().rfind(|record| record.status == ReleaseStatus::Deployed)?;
        if let Some(stored) = record.identity().and_then(|identity| identity.render) {
            return Some((record, stored));
        }
        // Records of 0.1.0 have no context, but most of it follows from the history.
        let time = record.last_deployed.filter(|_| !record.written_by_helm)?.as_millisecond().unsigned_abs();
        let failed =
            self.history.iter().filter(|it| it.revision < record.revision && it.status == ReleaseStatus::Failed);
        let is_install = failed.count() + 1 == record.revision as usize;
        let mut context = RenderContext::new(record.revision, is_install, time, &record.package.1, &record.settings);
        if is_install {
            context.lookup_mask = json!(LookupMask::of_install(&state.import_from, self.release.env.id.namespace()));
        }
        Some((record, context))
    }

    /// The deployed revision rendered again, if that gives the same objects.
    async fn repeat(
        &self,
        record: &Record,
        documents: &Documents,
        deployed: RenderContext,
        state: &ReleaseState,
    ) -> Result<Option<Manifests>, Failure> {
        let mut state = state.clone();
        state.lookup_mask = serde_json::from_value(deployed.lookup_mask.clone()).unwrap_or_default();
        let Ok(mut repeated) = self.render(documents, &deployed, &state).await? else { return Ok(None) };
        if self.is_repetition(&repeated, record, &deployed).await? {
            return Ok(Some(repeated));
        }
        if !self.has_only_crds() || !self.is_of_this_package(record) {
            return Ok(None);
        }
        // Up to 0.1.5, the revisions of such a package had no CRDs. They wait for the next upgrade.
        repeated.definitions.clear();
        repeated.update_digest();
        Ok(self.is_repetition(&repeated, record, &deployed).await?.then_some(repeated))
    }

    async fn is_repetition(
        &self,
        made: &Manifests,
        record: &Record,
        deployed: &RenderContext,
    ) -> Result<bool, Failure> {
        Ok(match &deployed.output {
            Some(digest) => made.digest() == Some(digest),
            None => self.plan_digest(made, record).await? == record.digest,
        })
    }

    fn is_of_this_package(&self, record: &Record) -> bool {
        let package = &self.package.package;
        let change = record.identity().and_then(|it| it.revision.change);
        record.package.1 == package.manifest.version.to_string() && change.is_none_or(|it| it.package == package.digest)
    }

    async fn plan_digest(&self, manifests: &Manifests, record: &Record) -> Result<String, Failure> {
        let mut rendered = manifests.objects.clone();
        release::revision::mark_objects(&self.release.env.id, self.identity, &mut rendered);
        let input = PlanInput {
            application: &self.release.env.id,
            package: &self.package.package.manifest.name,
            action: self.action,
            rendered,
            // A rollback does not apply `crds/`.
            definitions: if record.rollback_of.is_some() { Vec::new() } else { manifests.definitions.clone() },
            previous: &[],
            maintenance: record.maintenance,
            skip_hooks: false,
        };
        Ok(permissions::checked_plan(
            &self.release.env,
            &self.package.origin(),
            input,
            self.plan_options(),
            manifests.missing.clone(),
        )
        .await?
        .digest)
    }

    /// The inner error means that the templates reject these inputs. The outer one says nothing about them, so it must never
    /// be the reason for an upgrade.
    async fn render(
        &self,
        documents: &Documents,
        at: &RenderContext,
        state: &ReleaseState,
    ) -> Result<Result<Manifests, Failure>, Failure> {
        self.render_seeded(documents, at, state, self.release.env.instance.seed()?).await
    }

    /// Renders the templates, and lets patches and `afterRender` hooks edit their output.
    async fn render_seeded(
        &self,
        documents: &Documents,
        at: &RenderContext,
        state: &ReleaseState,
        seed: Seed,
    ) -> Result<Result<Manifests, Failure>, Failure> {
        let rendered = match self.package.package.has_chart {
            true => Box::pin(self.render_templates(documents, at, state, seed)).await?,
            false => Ok(Manifests {
                definitions: match self.has_only_crds() {
                    true => crds::read(self.release, self.package).await?,
                    false => Vec::new(),
                },
                generated: state.values.clone(),
                context: Some(at.clone()),
                ..Manifests::default()
            }),
        };
        let Ok(mut made) = rendered else { return Ok(rendered) };
        let steps = after_render::steps(self.package, self.intent);
        if !steps.is_empty() {
            let (values, settings) = documents.clone();
            let input = RenderInput {
                computed: Computed { digest: digest(&values), settings_digest: digest(&settings), values, settings },
                now_unix_ms: at.now_unix_ms,
                seed: self.identity.generated.after_render_seed.as_deref().unwrap_or_default(),
            };
            // A module has applied its CRDs before its first hook.
            let crds = if self.release.env.id.is_module() { Vec::new() } else { std::mem::take(&mut made.definitions) };
            match Box::pin(after_render::apply(self.release, &steps, &input, Editable::new(crds, made.objects))).await {
                Ok((edited, changes)) => {
                    let (crds, objects) = edited.split();
                    made.definitions.extend(crds);
                    made.objects = objects;
                    made.changes = changes;
                }
                Err(EditError::Rejected(failure)) => return Ok(Err(failure)),
                Err(EditError::Unavailable(failure)) => return Err(failure),
            }
        }
        mark_generated(&self.release.packages, &made.objects);
        made.update_digest();
        Ok(Ok(made))
    }

    /// The objects that `barbless render` prints without attachments.
    fn render_offline(
        &self,
        offline: &OfflineRelease,
        values: &Value,
        settings: &Value,
        at: &RenderContext,
    ) -> Result<Manifests, Failure> {
        let env = &self.release.env;
        env.instance.redactor.add_found(&Secrets::of([], [values]));
        let render = OfflineRender {
            source: TemplateSource::Package(&self.package.package),
            id: &env.id,
            input: &self.intent.input,
            release: offline,
            platform: env.services.platform.borrow().clone(),
            values: values.clone(),
            settings: settings.clone(),
        };
        let rendered = render.render()?;
        let objects = objects_of(rendered.manifests);
        env.instance.redactor.add_rendered(objects.iter().map(|it| &it.object));
        Ok(Manifests {
            objects,
            definitions: objects_of(rendered.crds),
            warnings: rendered.warnings,
            context: Some(at.clone()),
            ..Manifests::default()
        })
    }

    async fn render_templates(
        &self,
        (values, settings): &Documents,
        at: &RenderContext,
        state: &ReleaseState,
        seed: Seed,
    ) -> Result<Result<Manifests, Failure>, Failure> {
        let Self { release, package, identity, .. } = *self;
        if let Some(offline) = release.env.instance.offline_release() {
            return Ok(self.render_offline(offline, values, settings, at));
        }
        let cluster = &release.env.cluster;
        let id = &release.env.id;
        let capabilities = capabilities::discover(cluster, &package.package).await?;
        let kube_version = release.env.server_version().await?;
        release.env.instance.redactor.add_found(&Secrets::of([], [&**values]));
        let view = View {
            registry: release.env.instance.bundles.registry(id.namespace()),
            values: Value::clone(values),
            settings: Value::clone(settings),
            namespace: id.namespace().to_owned(),
            name: id.name().to_owned(),
            revision: at.revision.into(),
            is_install: at.is_install,
            kube_version,
            platform: release.env.services.platform.borrow().clone(),
            api_versions: capabilities.api_versions(),
            now: Time(at.now_unix_ms),
            seed,
            integers: identity.settings.integers.clone(),
            release_name: identity.name.clone(),
            only_library_subcharts: identity.conventions.uses_only_library_subcharts(),
            certificate_keys: match identity.conventions.ecdsa_certificates {
                true => template::CertificateKeys::Ecdsa,
                false => template::CertificateKeys::Rsa,
            },
        };
        release.env.instance.redactor.add_texts(view.registry.iter().filter_map(|it| it["dockercfg"].as_str()));
        let (owner, package, state) = (Arc::clone(&release.env), Arc::clone(package), state.clone());
        let spec = self.intent.input.release();
        let rendering = release.env.services.sandbox.share().spawn_blocking(move || {
            let lookup = ClusterLookup::new(&owner, package.grant.clone(), RENDER_DEADLINE, capabilities);
            drop(owner);
            (
                render_with_own_crds(&package.package, view, &spec, &lookup, &state),
                lookup.has_failed(),
                lookup.listed_kinds(),
                lookup.into_missing(),
            )
        });
        let (result, lookup_failed, listed_kinds, missing) =
            rendering.await.map_err(|error| Code::InternalError.failure(format!("rendering: {error}")))?;
        let output = match result {
            Ok(output) => output,
            Err(failure) => {
                let is_transient = lookup_failed || failure.reason == template::Limit::Deadline.code();
                // A template may have failed only because a denied `lookup` found nothing.
                let failure =
                    permissions::require(&release.env, &self.package.requested, &missing).err().unwrap_or(failure);
                return if is_transient { Err(failure) } else { Ok(Err(failure)) };
            }
        };
        release.env.instance.redactor.add_texts(output.values.secrets());
        let rendered = output.rendered;
        let mut objects = objects_of(rendered.manifests);
        let definitions = objects_of(rendered.crds);
        release.env.instance.redactor.add_rendered(objects.iter().map(|it| &it.object));
        let requests = self.intent.input.resource_requests();
        if let Err(failure) =
            resources::check_scaling(&requests, &objects).and_then(|()| resources::overlay(&requests, &mut objects))
        {
            return Ok(Err(failure));
        }
        let mut at = at.clone();
        at.lookup_mask = json!(output.lookup_mask);
        Ok(Ok(Manifests {
            objects,
            definitions,
            notes: rendered.notes.unwrap_or_default(),
            warnings: rendered.warnings,
            missing,
            listed_kinds,
            generated: output.values,
            new_secret_keys: output.new_secret_keys,
            context: Some(at),
            changes: Vec::new(),
            earlier_values: None,
        }))
    }
}

fn objects_of(manifests: Vec<template::Manifest>) -> Vec<release::Rendered> {
    manifests.into_iter().map(|it| release::Rendered { object: it.object, source: it.source }).collect()
}
