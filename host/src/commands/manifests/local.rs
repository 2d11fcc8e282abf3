//! Plans and renders an Application in this process. A development cluster validates the objects, and has the repositories.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use barbless_catalog::Catalogue;
use barbless_cluster::{Cluster, SeenApplication, UnownedObjects};
use barbless_devcluster::DevCluster;
use barbless_engine::bundle::Bundles;
use barbless_engine::format::text_of;
use barbless_engine::reconciler::{
    self, ApprovalSource, AutoGrant, DeletionApproval, DraftSubject, Grants, InstallRole, Instance, Purpose,
    RenderRole, Role,
};
use barbless_engine::report::{Report, failure_of, printable};
use barbless_engine::review::DraftPlan;
use barbless_lifecycle::install::approvals::ApprovalNeeds;
use barbless_package::catalogue::LOCAL;
use barbless_package::catalogue::repository::Repository;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_package::limits::LimitOverrides;
use barbless_package::package::Package;
use barbless_package::package::requirement::Platform;
use barbless_release::application::ApplicationInput;
use barbless_release::release::scope::ReleaseOwner;
use barbless_sandbox::Sandbox;
use serde_json::{Value, json};

use super::commit::{Commit, Sources};
use super::files::{Document, invalid};
use crate::cli::Render;
use crate::commands::plan::{self, PlanSettings};
use crate::commands::{names, render};
use crate::local_package::KUBERNETES_VERSION;
use crate::local_platform::{self, LocalPlatform};
use crate::{helm_config, local_cluster, output, source};

const MANAGER: &str = "manifests";

pub(super) struct LocalPlanner {
    _devcluster: DevCluster,
    cluster: Cluster,
    catalogue: Catalogue,
    sandbox: Sandbox,
    packages: PathBuf,
    platform: Option<Platform>,
    pub(super) shows_secrets: bool,
}

/// The cluster of a local plan.
pub(super) struct Target<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) description: String,
    pub(super) version: String,
}

impl LocalPlanner {
    pub(super) async fn start(
        packages: &Path,
        platform: Option<&Path>,
        limits: LimitOverrides,
    ) -> Result<Self, Report> {
        let devcluster = local_cluster::start(None, false).await?;
        let cluster = Cluster::new(local_cluster::client_of(&devcluster));
        cluster.establish_crds().await?;
        Ok(Self {
            _devcluster: devcluster,
            catalogue: Catalogue::new(cluster.clone(), vec![packages.to_owned()], None),
            cluster,
            sandbox: plan::sandbox(&Grants::AsAsked, limits)?,
            packages: packages.to_owned(),
            platform: local_platform::described(packages, platform)?,
            shows_secrets: false,
        })
    }

    /// Checks an object against its CRD, and keeps it if it is a repository.
    pub(super) async fn validate(&self, object: &Value) -> Result<(), Report> {
        self.defaulted(object).await?;
        if object["kind"] == "PackageRepository" {
            self.add_repository(object.clone()).await?;
        }
        Ok(())
    }

    /// The object as an API server would store it.
    pub(super) async fn defaulted(&self, object: &Value) -> Result<Value, Report> {
        let namespace = text_of(&object["metadata"]["namespace"]);
        if !namespace.is_empty() {
            self.cluster.ensure_namespace(namespace).await?;
        }
        self.cluster.for_dry_runs().apply_object(MANAGER, namespace, object).await.map_err(|it| invalid(it.chain()))
    }

    /// Applies the rules of the CRD that compare a spec with the stored one, such as those for immutable fields.
    pub(super) async fn validate_update(&self, live: &Value, manifest: &Value) -> Result<(), Report> {
        // The copy stays, so it has a namespace that no plan uses.
        let namespace = format!("live-{}", text_of(&live["metadata"]["uid"]));
        let copy = |of: &Value| {
            let metadata = json!({"name": of["metadata"]["name"], "namespace": namespace});
            json!({"apiVersion": of["apiVersion"], "kind": of["kind"], "metadata": metadata, "spec": of["spec"]})
        };
        self.cluster.ensure_namespace(&namespace).await?;
        // A field that the manifest lacks may stay, so the copy has another manager. It fails for the fields of a newer operator.
        if self.cluster.apply_object("live", &namespace, &copy(live)).await.is_ok() {
            self.defaulted(&copy(manifest)).await?;
        }
        Ok(())
    }

    /// The user's own login takes the place of the operator's Secret.
    pub(super) async fn add_repository(&self, mut object: Value) -> Result<(), Report> {
        let repository = Repository::of(&object);
        let access = repository.access.clone()?;
        let registry = &mut object["spec"]["registry"];
        if registry.as_object_mut().and_then(|it| it.remove("secretRef")).is_some() {
            let login = match repository.has_index() {
                true => helm_config::repository_at(&access.url()).credentials,
                false => source::credentials::stored(&access)?,
            };
            if let Some(login) = login {
                registry["login"] = login.user.into();
                registry["password"] = login.password.into();
            }
        }
        object["metadata"] = json!({"name": repository.meta.name});
        self.cluster.apply_object(MANAGER, "", &object).await?;
        Ok(())
    }

    /// Without a cluster, a source that the manifests lack is left out.
    async fn offline(&self, commit: &Commit, document: &Document) -> Result<(SeenApplication, Sources), Report> {
        let mut object = self.defaulted(&document.object).await?;
        let mut sources = commit.sources(&names::parse(&object)?)?;
        if let Some(entries) = object["spec"].get_mut("settingsFrom").and_then(Value::as_array_mut) {
            entries.retain(|entry| {
                let [kind, name] = ["kind", "name"].map(|key| text_of(&entry[key]));
                let is_known = kind == "ConfigMap"
                    || sources.objects.iter().any(|it| it["kind"] == kind && it["metadata"]["name"] == name);
                if !is_known {
                    sources
                        .notes
                        .push(format!("the settings of {kind} {name} are left out, because only a cluster has them"));
                }
                is_known
            });
        }
        Ok((names::parse(&object)?, sources))
    }

    async fn package(&self, input: &ApplicationInput) -> Result<(Arc<dyn Bundles>, Package), Report> {
        let bundles = self.catalogue.bundles(input.spec.package_repository_name.as_deref(), &input.spec.package_name);
        let package = Package::load(bundles.fetch(input.version()).await?).map_err(|it| failure_of(&it))?;
        Ok((bundles, package))
    }

    fn platform(&self, package: &Package, version: &str) -> LocalPlatform {
        LocalPlatform::complete(self.platform.clone(), false, &[(&self.packages, package)], version)
    }

    pub(super) async fn plan_offline(&self, commit: &Commit, document: &Document) -> Result<DraftPlan, Report> {
        let (application, sources) = self.offline(commit, document).await?;
        let target = Target {
            cluster: &self.cluster,
            description: "none; this is an installation in an empty one".to_owned(),
            version: KUBERNETES_VERSION.to_owned(),
        };
        Box::pin(self.plan(&application, sources, target)).await
    }

    /// It cannot know the grant, so it assumes that everything is granted once it is approved.
    pub(super) async fn plan(
        &self,
        application: &SeenApplication,
        sources: Sources,
        target: Target<'_>,
    ) -> Result<DraftPlan, Report> {
        let input = application.selected_input();
        let (bundles, package) = self.package(&input).await?;
        let is_bare = package.source.is_bare_chart();
        let manifest = &package.manifest;
        let id = &application.id;
        let request = ApprovalRequest {
            application: id,
            repository: LOCAL,
            package: &manifest.name,
            permissions: &manifest.permissions,
        };
        let role = Role::OperatorPreview(InstallRole {
            approvals: ApprovalSource::only(&request),
            deletion: DeletionApproval::Warn,
            unowned_objects: UnownedObjects::Refuse,
            repositories: Arc::new(self.catalogue.clone()),
            skips_helm_hooks: false,
            auto_grant: is_bare.then(|| AutoGrant::new(Purpose::Preview)),
        });
        let instance = Instance::launch(role, id.clone(), bundles, Grants::AsAsked).with_draft_sources(sources.objects);
        let cluster = target.cluster.for_dry_runs().for_local_application(application);
        let mut platform = self.platform(&package, &target.version);
        platform.notes.extend(sources.notes);
        let settings = PlanSettings { show_secrets: self.shows_secrets, ..PlanSettings::new(target.description) };
        let prediction =
            Box::pin(plan::predict(&cluster, self.sandbox.clone(), instance, input, platform, &settings)).await?;

        let permissions = if is_bare { &prediction.run.granted } else { &manifest.permissions }.clone();
        let mut plan = DraftSubject { application, applied_by: ReleaseOwner::Operator, permissions, digest_key: None }
            .plan(&prediction);
        plan.approval_needs =
            Some(ApprovalNeeds { permissions: true, attachments: !plan.attachments.is_empty(), takes_widest: is_bare });
        Ok(plan)
    }

    pub(super) async fn render(&self, commit: &Commit, document: &Document, args: &Render) -> Result<String, Report> {
        let (application, sources) = self.offline(commit, document).await?;
        for note in &sources.notes {
            output::tell(&printable(&format!("warning: {}: {note}", document.place), false));
        }
        let mut input = application.input().for_preview();
        let (bundles, package) = self.package(&input).await?;
        let id = application.id;
        let name = input
            .release()
            .name
            .unwrap_or_else(|| reconciler::default_release_name(&package, id.namespace(), id.name()));
        let release = render::release_of_manifest(args, id.namespace(), name)?;
        let platform = self.platform(&package, &release.kube_version).announce();
        let role = Role::Render(RenderRole { release, repositories: Arc::new(self.catalogue.clone()) });
        let instance = Instance::launch(role, id, bundles, Grants::AsAsked).with_draft_sources(sources.objects);
        let cluster = self.cluster.for_dry_runs().without_application();
        let settings =
            reconciler::resolve_settings(&cluster, &instance, &input.spec.settings_sources(), input.settings()).await?;
        input.spec.settings = Some(settings);
        Box::pin(render::with_hooks(args, cluster, self.sandbox.clone(), instance, input, platform)).await
    }
}
