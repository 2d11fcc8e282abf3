//! Plays one history, from the installation to the removal. The child modules have the steps that take more than one change.

mod adoption;
mod changes;
mod interference;
mod removal;
mod requests;
mod revision_hooks;
mod rollbacks;
mod routes;

use std::collections::BTreeMap;
use std::path::Path;

use fastrand::Rng;
use serde_json::{Value, json};

use super::super::cluster::{Snapshot, collection};
use super::super::runner::{Log, Violation};
use super::chart::{self, AWAITED, Desired, NEIGHBOUR, Objects, SCRATCH, SOURCE};
use super::environment::{Environment, words};
use super::registry::Registry;
use super::steps::{self, Ending, Owner, Step};
use crate::support::eventually;
use rollbacks::RollbackTarget;
use routes::Route;

const REPOSITORIES: &str = "/apis/deckhouse.io/v1alpha1/packagerepositories";
const REPOSITORY: &str = "main";
/// It has version 2.
const CHANNEL: &str = "stable";

pub(super) struct History<'a> {
    env: Environment<'a>,
    registry: Option<Registry>,
    rng: Rng,
    owner: Owner,
    /// What was last applied.
    desired: Desired,
    /// The number of changes so far.
    changes: usize,
    /// The revision before the last change, if the model can predict a rollback to it.
    rollback_target: Option<RollbackTarget>,
    /// The UID of each PVC. A controller can delete one without a write of Barbless.
    claims: BTreeMap<String, Value>,
}

impl<'a> History<'a> {
    pub(super) async fn play(seed: u64, packages: &'a Path, log: &'a mut Log) -> Result<(), Violation> {
        // Only an Application can give its release another name.
        let begins_in_git = seed.is_multiple_of(4);
        let desired = Desired {
            version: 1,
            repository: steps::has_registry(seed).then_some(REPOSITORY),
            release_name: begins_in_git.then_some("store"),
            ..Desired::default()
        };
        let mut history = Self {
            env: Environment::new(packages, log).await,
            registry: None,
            rng: Rng::with_seed(seed),
            owner: steps::first_owner(seed),
            desired,
            changes: 0,
            rollback_target: None,
            claims: BTreeMap::new(),
        };
        let result = Box::pin(history.take_all(seed, begins_in_git)).await;
        history.env.finish(result).await
    }

    async fn take_all(&mut self, seed: u64, begins_in_git: bool) -> Result<(), Violation> {
        Box::pin(self.prepare()).await?;
        if self.owner == Owner::CommandLine {
            Box::pin(self.plan_namespace()).await?;
        }
        if !seed.is_multiple_of(2) {
            Box::pin(self.fail_installation()).await?;
        }
        Box::pin(self.install(begins_in_git)).await?;
        if self.owner == Owner::CommandLine {
            Box::pin(self.move_hook_password(seed)).await?;
        }
        for step in steps::draw(&mut self.rng, seed) {
            self.env.log.lines.push(format!("{step:?}, applied by {:?}", self.owner));
            self.env.approved = None;
            Box::pin(self.take(step)).await?;
        }
        match steps::ending(seed) {
            Ending::Eject => Box::pin(self.eject()).await,
            ending => Box::pin(self.uninstall(ending == Ending::Uninstall)).await,
        }
    }

    async fn prepare(&mut self) -> Result<(), Violation> {
        self.env.cluster.configure(&self.desired.configuration());
        let class = json!({
            "metadata": {"name": "growing", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "example.com/none", "allowVolumeExpansion": true,
        });
        self.env.cluster.send("POST", "/apis/storage.k8s.io/v1/storageclasses", &class).await;
        self.env.cluster.send("POST", &collection("CustomResourceDefinition"), &chart::route_crd()).await;
        self.env.put_config_map(SOURCE, &self.desired.source_data()).await;
        self.env.put_config_map(AWAITED, &json!({})).await;
        self.env.put_config_map(SCRATCH, &json!({})).await;
        self.env.apply_as_helm(chart::stateful_set(NEIGHBOUR)).await;
        if self.owner == Owner::Operator {
            self.env.start_operator().await;
        }
        if self.desired.repository.is_some() {
            Box::pin(self.add_repository()).await?;
        }
        Ok(())
    }

    /// Pushes both versions to a registry, and waits for its first scan.
    async fn add_repository(&mut self) -> Result<(), Violation> {
        let repository = self.registry.insert(Registry::start().await).repository.clone();
        for version in [1, 2] {
            let mut arguments = words(&format!("package push --plain-http --channel={CHANNEL}"));
            arguments.extend([chart::folder(self.env.packages, version).display().to_string(), repository.clone()]);
            self.env.succeed(arguments).await?;
        }
        let object = json!({
            "apiVersion": "deckhouse.io/v1alpha1", "kind": "PackageRepository", "metadata": {"name": REPOSITORY},
            "spec": {"registry": {"repo": repository, "scheme": "HTTP"}},
        });
        self.env.cluster.send("POST", REPOSITORIES, &object).await;
        eventually("the scan", async || {
            let object = self.env.cluster.send("GET", &format!("{REPOSITORIES}/{REPOSITORY}"), &json!({})).await;
            let status = object["status"].to_string();
            if status.contains(CHANNEL) { Ok(()) } else { Err(status) }
        })
        .await;
        Ok(())
    }

    async fn install(&mut self, is_in_git: bool) -> Result<(), Violation> {
        self.env.log.lines.push(format!("Install, applied by {:?}", self.owner));
        let plan = if is_in_git {
            self.env.create_application(&self.desired.spec()).await;
            None
        } else {
            Some(self.env.succeed(self.apply_command("install", &self.desired, "--yes")).await?)
        };
        self.settle(&[self.desired.objects()], plan.as_deref()).await
    }

    async fn take(&mut self, step: Step) -> Result<(), Violation> {
        let mut next = self.next();
        let mut route = self.draw_route(step);
        match step {
            Step::KeepCrd(keeps) => next.kept_crd = keeps.then_some(next.version),
            Step::Version => next.version = 3 - next.version,
            Step::DeleteHook => next.has_delete_hook = true,
            Step::RevisionHooks(is_attached) => next.has_revision_hooks = is_attached,
            Step::Component(is_attached) => next.has_component = is_attached,
            Step::Password(name) => next.password_script = name,
            Step::Mode(script) => next.mode_script = Some(script),
            Step::Attach(extension) => next.extensions.extend([extension]),
            Step::Detach(extension) => next.extensions.retain(|it| *it != extension),
            Step::SettingsFrom => {
                next.has_settings_from = true;
                route = Route::Git;
            }
            Step::ResourceRequests => {
                next.has_resource_requests = true;
                route = Route::Git;
            }
            Step::SkipValidation => {
                next.skips_validation = true;
                route = self.route_without_prompt();
            }
            Step::OverridePassword => return Box::pin(self.override_password()).await,
            Step::RefusePassword => return Box::pin(self.refuse_password(route)).await,
            Step::RunAction => return Box::pin(self.run_action()).await,
            Step::FailRevision => return Box::pin(self.fail_revision()).await,
            Step::AtomicFailure => return Box::pin(self.fail_atomically(self.desired.has_import)).await,
            Step::Import => return Box::pin(self.import()).await,
            Step::Repeat => return Box::pin(self.repeat_upgrade()).await,
            Step::ForceConflict => return Box::pin(self.force_conflict()).await,
            Step::EditObject => return Box::pin(self.edit_object()).await,
            Step::StalePlan => return Box::pin(self.apply_stale_plan()).await,
            Step::Resize => return Box::pin(self.resize(route)).await,
            Step::EditSource => return Box::pin(self.edit_source()).await,
            Step::DeleteAwaited => return Box::pin(self.delete_awaited()).await,
            Step::Mistake(mistake) => return Box::pin(self.make_mistake(mistake)).await,
            Step::Rollback => return Box::pin(self.roll_back()).await,
            Step::RequireMirror(is_required) => return Box::pin(self.require_mirror(is_required)).await,
            Step::Rename => return Box::pin(self.rename()).await,
            Step::Channel => return Box::pin(self.follow_channel()).await,
            Step::LateChange => return Box::pin(self.change_after_confirmation()).await,
            Step::UiRollback => return Box::pin(self.roll_back_in_ui()).await,
            Step::StaleApproval => return Box::pin(self.confirm_stale_approval()).await,
            Step::StaleUninstall => return Box::pin(self.confirm_stale_uninstall()).await,
            Step::StalePrompt => return Box::pin(self.confirm_stale_prompt()).await,
            Step::HelmTakesObject => return Box::pin(self.lose_object_to_helm()).await,
            Step::TenantPatch => return Box::pin(self.upgrade_beside_pending_patch()).await,
            Step::TenantApplication => return Box::pin(self.delete_refused_application()).await,
            Step::Restart => {
                self.env.stop_operator().await;
                self.env.start_operator().await;
                route = Route::Git;
            }
            Step::TakeOver => return Box::pin(self.take_over()).await,
        }
        self.change(next, route).await
    }

    /// What is applied now, with another word.
    fn next(&mut self) -> Desired {
        self.changes += 1;
        Desired { word: self.changes, ..self.desired.clone() }
    }
}

/// Fails if a PVC exists without the annotation against Argo CD's pruning.
fn check_protection(now: &Snapshot, name: &str) -> Result<(), Violation> {
    match now.objects.get(name).map(|it| &it["metadata"]["annotations"]["argocd.argoproj.io/sync-options"]) {
        Some(options) if options != "Prune=false,Delete=false" => {
            Err(Violation::new("data", format!("Argo CD can prune the PVC {name}")))
        }
        _ => Ok(()),
    }
}

/// Whether the object is a PVC of the StatefulSet.
fn is_state_claim(name: &str) -> bool {
    name.starts_with("state-db-")
}

/// The first object that is not as predicted.
fn difference(now: &Snapshot, objects: &Objects) -> Option<String> {
    objects.iter().find_map(|(name, predicted)| match now.objects.get(name) {
        Some(object) if chart::has_fields(object, predicted) => None,
        Some(object) => Some(format!("{name} has {}, and the spec says {predicted}", chart::fields(object))),
        None => Some(format!("{name} is missing")),
    })
}
