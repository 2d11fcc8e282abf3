//! Asks the API server and the operator what the manifests would do.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{Error, SeenApplication, crd};
use barbless_engine::documents::ScopedReview;
use barbless_engine::format::{list, text_of};
use barbless_engine::report::{Exit, Report, printable};
use barbless_engine::review::{DraftPlan, DraftRequest, DraftResponse, Review};
use barbless_inspect::errors::refusal;
use barbless_inspect::query::{Options, Query, Scope, View};
use barbless_lifecycle::install::label_tracking::check_label_tracking;
use barbless_package::catalogue::LOCAL;
use barbless_package::catalogue::usage::Kind;
use barbless_package::grant::approval::Approval;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::manifest::gitops::{GitOwner, INSTANCE_LABEL};
use barbless_package::reason::Code;
use barbless_release::release::adoption::{inherited_values, value_pointers};
use serde::Deserialize as _;
use serde_json::Value;

use super::approximation::mark_as_upgrade;
use super::commit::Commit;
use super::files::{Document, invalid};
use super::local::{LocalPlanner, Target};
use super::outcome::{Outcome, PRUNED};
use crate::cli::{Connection, Plan};
use crate::commands::debug::Session;
use crate::commands::install::manifests::live_objects;
use crate::commands::install::{ask, ask_if_allowed, fall_back, report_of};
use crate::commands::names;
use crate::output;

fn is_refused_by_rbac(report: &Report) -> bool {
    matches!(Code::parse(&report.code), Some(Code::Forbidden | Code::RbacMissing | Code::OperatorRbacMissing))
}

pub(super) struct LiveCluster<'a> {
    session: Session,
    args: &'a Plan,
    applications: Vec<Value>,
    approvals: Vec<Value>,
}

impl<'a> LiveCluster<'a> {
    pub(super) async fn open(connection: &Connection, args: &'a Plan) -> Result<Self, Report> {
        let session = Session::open(connection).await?;
        let list = async |kind| ask(&session, session.cluster.list(&crd::gvk(kind), None, "")).await;
        let applications = match list("Application").await {
            Err(report) if report.code == Code::Forbidden && args.prune.is_none() => Vec::new(),
            listed => listed?,
        };
        let approvals = match list("ApplicationApproval").await {
            Err(report) if report.code == Code::Forbidden => {
                output::tell("warning: you may not list ApplicationApprovals, so only those of the manifests count");
                Vec::new()
            }
            listed => listed?,
        };
        Ok(Self { session, args, applications, approvals })
    }

    pub(super) fn default_namespace(&self) -> &str {
        &self.session.config.default_namespace
    }

    fn is_pruned(&self, live: &Value) -> bool {
        self.args
            .prune
            .as_ref()
            .is_some_and(|owner| barbless_package::manifest::gitops::is_prunable_by(owner, &live["metadata"]))
    }

    /// The approvals of the cluster that the manifests neither replace nor prune.
    pub(super) fn remaining_approvals(&self, commit: &Commit) -> Vec<Approval> {
        let remaining = self.approvals.iter().filter(|it| !commit.has(it) && !self.is_pruned(it));
        remaining.filter_map(|it| Approval::deserialize(&it["spec"]).ok()).collect()
    }

    pub(super) async fn plan(
        &self,
        planner: &LocalPlanner,
        commit: &Commit,
        document: &Document,
    ) -> Result<DraftPlan, Report> {
        let plan = Box::pin(self.plan_application(planner, commit, document)).await;
        let live = self.applications.iter().find(|it| ObjectRef::of(it).ok() == ObjectRef::of(&document.object).ok());
        // A tool that has the Application, and has not labelled it, does not track by label.
        let may_track_by_label = |owner: &&String| {
            !owner.contains('/')
                && live.is_none_or(|it| !self.is_pruned(it) || it["metadata"]["labels"][INSTANCE_LABEL] == **owner)
        };
        // Argo CD also syncs an Application that cannot be planned.
        if let Some(owner) = self.args.prune.as_ref().filter(may_track_by_label)
            && let Ok(application) =
                Box::pin(planner.defaulted(&document.object)).await.and_then(|it| names::parse(&it))
        {
            let review = plan.as_ref().ok().map(|it| &it.review);
            let mut objects = Box::pin(live_objects(&self.session, &application.id, review)).await?;
            objects.retain(|it| !commit.has(it));
            check_label_tracking(owner, &objects)?;
        }
        plan
    }

    /// Fails if the sync deletes an object that an Application of the manifests needs.
    fn require_kept(&self, commit: &Commit, live: &Value, code: Code) -> Result<(), Report> {
        if commit.has(live) || !self.is_pruned(live) {
            return Ok(());
        }
        let message = format!(
            "it needs {} {}, which would be pruned",
            text_of(&live["kind"]),
            text_of(&live["metadata"]["name"])
        );
        Err(Report::new(code.as_str(), message).hint("keep that object in the manifests"))
    }

    async fn require_sources(&self, commit: &Commit, application: &SeenApplication) -> Result<(), Report> {
        let input = application.input();
        let of_settings = input.spec.settings_sources().into_iter().filter(|it| !it.optional);
        let of_settings = of_settings.map(|it| (it.object(application.id.namespace()), Code::SettingsSourceNotFound));
        let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "ConfigMap".to_owned() };
        let of_scripts = input.attachments().script_sources().into_iter().map(|it| {
            (
                ObjectRef { gvk: gvk.clone(), namespace: application.id.namespace().to_owned(), name: it.name },
                Code::ScriptNotFound,
            )
        });
        for (target, code) in Vec::from_iter(of_settings.chain(of_scripts)) {
            if let Some(live) = ask_if_allowed(&self.session, self.session.cluster.get(&target)).await?.flatten() {
                self.require_kept(commit, &live, code)?;
            }
        }
        Ok(())
    }

    async fn plan_application(
        &self,
        planner: &LocalPlanner,
        commit: &Commit,
        document: &Document,
    ) -> Result<DraftPlan, Report> {
        let session = &self.session;
        let object = Box::pin(self.admitted(planner, &document.object)).await?;
        let application = names::parse(&object)?;
        let mut sources = commit.sources(&application)?;
        if let Some(note) = surviving_fields(&object, &Box::pin(planner.defaulted(&document.object)).await?) {
            // They can be the reason why there is no plan.
            output::tell(&printable(&format!("warning: {}: {note}", document.name()), false));
            sources.notes.push(note);
        }
        if self.args.prune.is_some() {
            Box::pin(self.require_sources(commit, &application)).await?;
        }
        let mut changed = Box::pin(self.changed_repositories(planner, commit, &object["spec"])).await?;
        let request = DraftRequest {
            spec: object["spec"].clone(),
            annotations: object["metadata"]["annotations"].as_object().cloned().unwrap_or_default(),
            repository_spec: changed.remove(text_of(&object["spec"]["packageRepositoryName"])),
            sources: sources.objects.clone(),
            assume_approval: true,
            warn_of_data_loss: true,
            show_secrets: self.args.show_secrets,
            ..DraftRequest::default()
        };
        let why = match Box::pin(self.ask_operator(&application, &request, !changed.is_empty())).await {
            Ok(DraftResponse::Planned(mut plan)) => {
                plan.review.document.cluster = session.operator_cluster();
                plan.review.document.notes.extend(sources.notes);
                return Ok(*plan);
            }
            Ok(DraftResponse::Failed(problem)) => return Err(report_of(&problem)),
            // The package is not where the operator looks for it.
            Err(why)
                if matches!(
                    Code::parse(&why.code),
                    Some(Code::VersionNotFound | Code::PackageNotFound | Code::RepositoryNotFound)
                ) =>
            {
                return Err(why);
            }
            Err(why) => why,
        };
        let awaits_approval = why.code == Code::AwaitingApproval;
        let needs_administrator = awaits_approval || request.repository_spec.is_some() || !changed.is_empty();
        let source = fall_back(document.locate(why));
        let version = ask(session, session.cluster.version()).await?;
        let target = Target { cluster: &session.cluster, description: session.operator_cluster(), version };
        let mut plan = match Box::pin(planner.plan(&application, sources, target)).await {
            // Whoever may only plan still learns what is installed, and what there is to approve.
            Err(report) if needs_administrator && is_refused_by_rbac(&report) => {
                let mut plan = Box::pin(planner.plan_offline(commit, document)).await?;
                if object["status"].is_object() {
                    let options = Options { skip_hooks: Some(true), allow_data_loss: Some(true), ..Options::default() };
                    let uninstall = Box::pin(self.plan_uninstall(&application.id, options)).await;
                    mark_as_upgrade(&mut plan.review, uninstall.ok().as_ref());
                }
                plan
            }
            Err(report) if awaits_approval && report.code == Code::PackageNotFound => {
                let message =
                    "it needs an approval, so the operator does not plan it, and only the operator has its package";
                return Err(Report::new(Code::AwaitingApproval.as_str(), message)
                    .hint("pass a folder with the operator's packages, as in `barbless plan FOLDER --manifests FILE`")
                    .exit(Exit::Denied));
            }
            plan => plan?,
        };
        plan.review.source = Some(source);
        Ok(plan)
    }

    async fn ask_operator(
        &self,
        application: &SeenApplication,
        request: &DraftRequest,
        has_new_extensions: bool,
    ) -> Result<DraftResponse, Report> {
        if self.args.platform.is_some() || !self.args.limits.overrides().is_empty() {
            return Err(Report::new(Code::BadArguments.as_str(), "--platform and --limit apply only to a local plan"));
        }
        if has_new_extensions {
            return Err(Report::new(
                Code::BadArguments.as_str(),
                "the manifests change the repository of an extension",
            ));
        }
        self.session.plan(&application.id, request).await
    }

    /// The Application after the sync, with the fields that other managers keep. The dry run also asks the webhook.
    async fn admitted(&self, planner: &LocalPlanner, manifest: &Value) -> Result<Value, Report> {
        let session = &self.session;
        let live = ask(session, session.cluster.get(&ObjectRef::of(manifest).map_err(invalid)?)).await?;
        if live.as_ref().is_some_and(|it| it["metadata"]["deletionTimestamp"].is_string()) {
            return Err(
                Report::new(Code::Deleting.as_str(), "the Application is being deleted").hint("wait until it is gone")
            );
        }
        let cluster = session.cluster.for_dry_runs();
        let dry_run = async {
            let Some(live) = &live else { return cluster.create_for_user(manifest).await };
            if let Some(owner) = GitOwner::of(&live["metadata"]).filter(|it| it.applies_server_side(&live["metadata"]))
            {
                return cluster.apply_object(owner.manager, "", manifest).await;
            }
            let annotations = BTreeMap::deserialize(&manifest["metadata"]["annotations"]).unwrap_or_default();
            let mut object = cluster.replace_spec(live, &manifest["spec"], &annotations).await?;
            if let Some(label) = manifest["metadata"]["labels"].get(INSTANCE_LABEL) {
                object["metadata"]["labels"][INSTANCE_LABEL] = label.clone();
            }
            Ok(object)
        };
        // The namespace may be new, and the user may be allowed only to read.
        let is_untried = |error: &Error| matches!(error.code(), Some(403 | 404));
        match session.within(async { Ok(dry_run.await) }).await? {
            Err(error) if is_untried(&error) => {
                if let Some(live) = &live {
                    Box::pin(planner.validate_update(live, manifest)).await?;
                }
                let mut object = planner.defaulted(manifest).await?;
                object["status"] = live.unwrap_or_default()["status"].take();
                Ok(object)
            }
            stored => stored.map_err(refusal),
        }
    }

    /// The specs of the repositories in use that the manifests add or change. The planner gets the others from the cluster.
    async fn changed_repositories(
        &self,
        planner: &LocalPlanner,
        commit: &Commit,
        spec: &Value,
    ) -> Result<BTreeMap<String, Value>, Report> {
        let users = list(&spec["extensions"]).iter().chain([spec]);
        let mut changed = BTreeMap::new();
        for name in users.filter_map(|it| it["packageRepositoryName"].as_str()).filter(|it| *it != LOCAL) {
            let live = ask_if_allowed(&self.session, self.session.cluster.catalogue_object(Kind::Repository, name))
                .await?
                .flatten();
            match (commit.get("PackageRepository", "", name)?, live) {
                (Some(_), Some(live)) if live["metadata"]["deletionTimestamp"].is_string() => {
                    let patch = r#"{"metadata":{"finalizers":null}}"#;
                    let command = format!("kubectl patch packagerepository {name} --type merge -p '{patch}'");
                    let report =
                        Report::new(Code::Deleting.as_str(), format!("PackageRepository {name} is being deleted"));
                    return Err(report.hint(format!("to let the sync create it again, run `{command}`")));
                }
                (Some(manifest), live) => {
                    let spec = planner.defaulted(manifest).await?["spec"].take();
                    changed.extend(live.is_none_or(|it| it["spec"] != spec).then(|| (name.to_owned(), spec)));
                }
                (None, Some(live)) => {
                    self.require_kept(commit, &live, Code::RepositoryNotFound)?;
                    planner.add_repository(live).await?;
                }
                (None, None) => {}
            }
        }
        Ok(changed)
    }

    /// The plans of the Applications that `--prune` removes. Without it, those that might be are only named.
    pub(super) async fn removals(&self, commit: &Commit) -> Vec<Outcome> {
        // A document that cannot be read may be one of them.
        if !commit.errors.is_empty() {
            return Vec::new();
        }
        let owner_of = |live: &Value| GitOwner::of(&live["metadata"]).map(|it| it.name);
        let (present, absent): (Vec<_>, Vec<_>) = self.applications.iter().partition(|it| commit.has(it));
        let owners = BTreeSet::from_iter(present.into_iter().filter_map(owner_of));
        if let Some(owner) = self
            .args
            .prune
            .as_ref()
            .filter(|_| !self.applications.is_empty() && !self.applications.iter().any(|it| self.is_pruned(it)))
        {
            output::tell(&format!("warning: --prune: the cluster has no Application that {owner} would prune"));
        }
        let mut outcomes = Vec::new();
        for live in absent.into_iter().filter(|it| it["metadata"]["deletionTimestamp"].is_null()) {
            let document = Document { place: PRUNED.to_owned(), object: live.clone() };
            if self.is_pruned(live) {
                outcomes.push(Outcome::of_review(&document, Box::pin(self.uninstall(live)).await));
            } else if let Some(owner) = owner_of(live).filter(|it| owners.contains(it) && self.args.prune.is_none()) {
                let note =
                    format!("warning: the manifests lack {}; if it is removed, add --prune {owner}", document.name());
                output::tell(&printable(&note, false));
            }
        }
        outcomes
    }

    /// `None` if the release stays.
    async fn uninstall(&self, live: &Value) -> Result<Option<Review>, Report> {
        if live["spec"]["deletionPolicy"] == "Orphan" {
            return Ok(None);
        }
        self.plan_uninstall(&names::parse(live)?.id, Options::default()).await.map(Some)
    }

    async fn plan_uninstall(&self, id: &ApplicationId, options: Options) -> Result<Review, Report> {
        let query = Query { scope: Scope::One(id.clone()), view: View::Uninstall, options };
        let mut plans: Vec<ScopedReview> = self.session.items(&query).await?;
        let plan =
            plans.pop().ok_or_else(|| Report::new(Code::BadAnswer.as_str(), "the operator's response has no plan"))?;
        let mut review = plan.to_review();
        review.document.cluster = self.session.operator_cluster();
        Ok(review)
    }
}

/// Names the fields of the spec that a sync leaves although the manifest lacks them.
fn surviving_fields(synced: &Value, manifest: &Value) -> Option<String> {
    let fields = value_pointers(&inherited_values(synced["spec"].as_object()?, &manifest["spec"])).join(", ");
    (!fields.is_empty()).then(|| {
        let remedy = "add that to Git, or remove it with `kubectl edit bapp`";
        format!("the spec keeps {fields} of another field manager, which the manifest lacks; {remedy}")
    })
}
