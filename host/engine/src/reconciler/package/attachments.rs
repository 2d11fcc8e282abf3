//! Loads the attachments of an application. An inline hook becomes a package, and is loaded like an extension.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::attachment::grant::AttachmentGrant;
use barbless_package::attachment::script::ScriptOptions;
use barbless_package::attachment::{self, Attachment, AttachmentSpec, Content, InlineHook, Resolved, ScriptSource};
use barbless_package::grant::ineffective;
use barbless_package::grant::{Grant, Interface};
use barbless_package::hook::Stage;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::package::{Package, PackageSource};
use barbless_package::reason::Code;
use barbless_package::run::external::http::HostPattern;
use barbless_package::values::effective_settings;
use barbless_package::values::sensitive::marked_paths;
use barbless_release::application::{Intent, ReconcileMode};
use serde_json::Value;

use super::link::link;
use super::load::transient;
use super::requirements::unmet_by;
use super::values::check_settings;
use super::{LoadedPackage, Packages};
use crate::bundle::{Bundles, extensions};
use crate::process::blocking;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate::{self, Gate};
use crate::report::failure_of;

/// The attachments of a loaded package, in the order in which they apply.
#[derive(Clone, Default)]
pub(crate) struct Attachments {
    /// What they were loaded from.
    spec: AttachmentSpec,
    /// Set if they are those of the installed revision, or could not be loaded for a deletion.
    origin: Origin,
    pub(crate) resolved: Arc<[Resolved]>,
    /// For each of `resolved` that is no patch.
    packages: Vec<Option<Arc<LoadedPackage>>>,
    bundles: Vec<Arc<dyn Bundles>>,
}

#[derive(Clone, Default, PartialEq, Eq)]
enum Origin {
    #[default]
    Spec,
    Record,
    Unavailable,
}

/// What the package of an attachment runs with, in place of the application's.
pub(crate) struct AttachedAs {
    pub(crate) name: String,
    pub(crate) digest: String,
    pub(crate) env: Arc<Environment>,
    pub(crate) gate: Arc<Gate>,
    /// What it may reach outside its namespace.
    pub(crate) grant: AttachmentGrant,
    /// Further hosts for its real runs. A plan comes before their review, and sends nothing to them.
    pub(crate) reviewed_hosts: Vec<HostPattern>,
    /// The effective settings of an extension. An inline hook sees those of the application.
    pub(crate) settings: Option<Arc<Value>>,
}

/// An attachment that has been read, and has not run yet.
struct Fetched {
    resolved: Resolved,
    source: Option<PackageSource>,
    bundles: Option<Arc<dyn Bundles>>,
}

impl Attachments {
    pub(crate) fn packages(&self) -> impl Iterator<Item = &Arc<LoadedPackage>> {
        self.packages.iter().flatten()
    }

    pub(super) fn packages_mut(&mut self) -> impl Iterator<Item = &mut Arc<LoadedPackage>> {
        self.packages.iter_mut().flatten()
    }

    /// Each attachment, with its package unless it is a patch.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Attachment, Option<&Arc<LoadedPackage>>)> {
        self.resolved.iter().zip(&self.packages).map(|(it, package)| (&it.attachment, package.as_ref()))
    }

    pub(crate) fn have_delete_hooks(&self) -> bool {
        let mut hooks = self.packages().flat_map(|it| &it.hooks).map(|it| &it.declaration);
        hooks.any(|it| it.order_at(Stage::BeforeDeleteHelm).or(it.order_at(Stage::AfterDeleteHelm)).is_some())
    }

    /// Whether the repository of an extension requires other signatures than when it was fetched.
    pub(crate) fn is_verification_outdated(&self) -> bool {
        self.bundles.iter().any(|it| it.is_verification_outdated())
    }

    /// Fails unless a render with these attachments is what the Application asks for.
    pub(crate) fn require_current(&self, intent: &Intent) -> Result<(), Failure> {
        match self.origin {
            Origin::Spec | Origin::Record if intent.input.observed.is_deleting => Ok(()),
            Origin::Spec if self.spec == intent.input.attachments() => Ok(()),
            _ => Err(transient(Code::NotConfigured.failure("the attachments of the Application are not loaded"))),
        }
    }
}

/// Loads the attachments for a version of the package. A deletion, and the installed version while an update waits, have
/// those of the release: an attachment that was never applied must not block them.
pub(super) async fn load(
    packages: &Packages,
    intent: &Intent,
    package: &Package,
    history: &[Record],
) -> Result<Attachments, Answer> {
    if packages.env.id.is_module() {
        return Ok(Attachments::default());
    }
    let spec = intent.input.attachments();
    let has_no_spec = intent.input.observed.is_for_action && intent.mode == ReconcileMode::Once;
    if !has_no_spec
        && !intent.input.observed.is_deleting
        && intent.input.version() == package.manifest.version.to_string()
    {
        let own = match intent.input.restored() {
            Some(restored) => {
                restored.attachments.iter().map(|it| it.attachment.clone()).filter(|it| !it.is_required()).collect()
            }
            None => spec.parse()?,
        };
        return Ok(Attachments { spec, ..load_all(packages, intent, package, own).await? });
    }
    let applied = history.iter().rfind(|it| it.is_authentic()).and_then(Record::identity).map(|it| it.attachments);
    let is_needed = !intent.input.observed.is_deleting || applied.as_ref().is_some_and(|it| it.have_delete_hooks);
    let own = match applied {
        Some(applied) => Ok(applied.all.into_iter().map(|it| it.attachment).filter(|it| !it.is_required()).collect()),
        None => spec.parse(),
    };
    match async { load_all(packages, intent, package, own?).await }.await {
        Ok(loaded) => Ok(Attachments { origin: Origin::Record, ..loaded }),
        Err(answer) if is_needed => Err(answer),
        Err(_) => Ok(Attachments { origin: Origin::Unavailable, ..Attachments::default() }),
    }
}

async fn load_all(
    packages: &Packages,
    intent: &Intent,
    package: &Package,
    mut all: Vec<Attachment>,
) -> Result<Attachments, Answer> {
    let (env, policy) = (&packages.env, packages.env.instance.grants.attachments());
    policy.check_kinds(&all)?;
    all.extend(policy.required());
    let options = ScriptOptions {
        allows_no_match: intent.input.is_version_rolled_back(),
        unknown_inputs: env.instance.unknown_inputs(),

        requests_permissions: false,
    };
    let mut fetched = Vec::new();
    for attachment in &all {
        fetched.push(Box::pin(fetch(env, attachment.clone(), &options)).await.map_err(|it| attachment.locate(it))?);
    }
    let resolved: Arc<[Resolved]> = fetched.iter().map(|it| it.resolved.clone()).collect();
    attachment::check_size(&Vec::from_iter(resolved.iter().map(|it| &it.attachment.content)))?;
    let checked =
        gate::attachments::check(env, &package.manifest.name, &package.manifest.version.to_string(), &resolved).await;
    packages.findings.set_unapproved(matches!(checked, Err(Answer::NeedsApproval(_))).then(|| Arc::clone(&resolved)));
    checked?;
    for it in resolved.iter() {
        for warning in ineffective::warnings(&env.id, &it.attachment.name, &it.permissions) {
            Box::pin(env.warn_user(warning)).await;
        }
    }
    let mut loaded = Attachments { resolved, ..Attachments::default() };
    for Fetched { resolved, source, bundles } in fetched {
        loaded.bundles.extend(bundles);
        let Some(source) = source else {
            loaded.packages.push(None);
            continue;
        };
        let env = Arc::new(env.for_attachment(&resolved.attachment.name));
        let linked = Box::pin(open(packages, intent, &env, &resolved, source)).await;
        loaded.packages.push(Some(Arc::new(linked.map_err(|it| resolved.attachment.locate(it))?)));
    }
    Ok(loaded)
}

/// Reads the script or the bundle of an attachment.
async fn fetch(env: &Environment, mut attachment: Attachment, options: &ScriptOptions) -> Result<Fetched, Failure> {
    let (source, bundles, permissions, digest) = match &mut attachment.content {
        Content::Patch(_) => (None, None, Vec::new(), None),
        Content::Hook(hook) => {
            if let Some(source) = hook.script_from.clone().filter(|_| hook.script.is_none()) {
                read_script(env, &source, hook).await?;
            }
            (Some(extensions::inline(hook, options)?), None, hook.requested()?, None)
        }
        Content::Extension(extension) => {
            let bundles = gate::attachments::bundles(env, extension)?;
            let source = match &bundles {
                Some(bundles) => bundles.fetch(extension.version()).await?,
                None => extensions::built_in(&extension.package_name, extension.version())?,
            };
            let files = source.clone();
            let read = move || Ok((files.manifest().map_err(|problems| failure_of(&problems))?, files.digest()));
            let (manifest, digest) = blocking(read).await?;
            let digest = bundles.is_some().then_some(digest);
            (Some(source), bundles, extension.permissions.clone().unwrap_or(manifest.permissions), digest)
        }
    };
    Ok(Fetched { resolved: Resolved::new(attachment, permissions, digest.as_deref()), source, bundles })
}

/// The ConfigMap of `scriptFrom`.
pub(crate) fn script_object(namespace: &str, source: &ScriptSource) -> ObjectRef {
    let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "ConfigMap".to_owned() };
    ObjectRef { gvk, namespace: namespace.to_owned(), name: source.name.clone() }
}

/// Puts the script of `scriptFrom` and its imports into `hook`. A failure to read it has `retry_after_ms`, and its absence has not.
pub(crate) async fn read_script(
    env: &Environment,
    source: &ScriptSource,
    hook: &mut InlineHook,
) -> Result<(), Failure> {
    let namespace = env.id.namespace();
    let object = env
        .instance
        .source(&env.cluster, &script_object(namespace, source))
        .await
        .map_err(|it| transient(cluster_failure(it)))?;
    let ScriptSource { name, key } = source;
    let missing = |what: String| Code::ScriptNotFound.failure(what).hint("create it, or correct scriptFrom");
    let object = object.ok_or_else(|| missing(format!("there is no ConfigMap {namespace}/{name}")))?;
    hook.read_source(key, &object["data"]);
    hook.script.as_ref().map(|_| ()).ok_or_else(|| missing(format!("ConfigMap {namespace}/{name} has no key '{key}'")))
}

/// Compiles and links the package of an attachment, and checks its settings.
async fn open(
    packages: &Packages,
    intent: &Intent,
    env: &Arc<Environment>,
    resolved: &Resolved,
    source: PackageSource,
) -> Result<LoadedPackage, Failure> {
    let (compiled, loan) = env.services.library.open(&env.services.sandbox, source).await?;
    let package = &compiled.package;
    if package.has_chart || package.components.is_empty() || package.chart_files().any(|it| it.0.starts_with("crds/")) {
        let failure = Code::BadAttachment.failure(format!("package {} is not an extension", package.manifest.name));
        return Err(failure.hint("an extension has built hooks, and no Chart.yaml, templates or CRDs"));
    }
    let settings = match &resolved.attachment.content {
        Content::Extension(extension) => {
            let (written, redactor) = (Value::from(extension.settings.clone()), &env.instance.redactor);
            redactor.add_settings(&written, None);
            marked_paths(package, &written)
                .iter()
                .filter_map(|it| written.pointer(it))
                .for_each(|it| redactor.add_value(it));
            let effective = effective_settings(package, &written, None).map_err(|mut problems| {
                problems.iter_mut().for_each(|it| "settings".clone_into(&mut it.file));
                failure_of(&problems)
            });
            Some(Arc::new(resolved.attachment.with_implied_settings(effective?, intent.input.is_version_rolled_back())))
        }
        Content::Hook(_) | Content::Patch(_) => None,
    };
    // Each read is checked against the permissions, and each HTTP request against the grant of the attachment.
    let mut grant = Grant {
        operator_namespace: env.instance.operator_namespace.clone(),
        ..Grant::with(resolved.permissions.clone())
    };
    grant.interfaces.extend([Interface::Cluster, Interface::Http]);
    let name = resolved.attachment.name.clone();
    let attached = AttachedAs {
        name,
        digest: resolved.digest.clone(),
        grant: packages.env.instance.attachment_grant(resolved),
        reviewed_hosts: packages.env.instance.reviewed_hosts(resolved),
        env: Arc::clone(env),
        gate: Arc::new(Gate::new(Arc::clone(env))),
        settings: settings.clone(),
    };
    let loaded =
        link(packages, (compiled, loan), (resolved.permissions.clone(), grant), Some(Arc::new(attached))).await?;
    if loaded.hooks.is_empty() && matches!(&resolved.attachment.content, Content::Hook(it) if it.script.is_some()) {
        return Err(Code::NoHooks
            .failure("the script registers no hook")
            .hint("import { hook } from \"barbless\"; hook(\"name\", { beforeHelm: 10 }, (ctx) => { ... });"));
    }
    if let unmet @ [_, ..] = unmet_by(env, &loaded).as_slice() {
        return Err(Code::RequirementsNotMet.failure(unmet.join("; ")));
    }
    if let Some(settings) = &settings {
        check_settings(env, &loaded, settings).await?;
    }
    Ok(loaded)
}
