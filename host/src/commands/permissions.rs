//! `barbless permissions`: what a package needs, as a block to paste.

pub(super) mod manifest;
mod module;

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::Cluster;
use barbless_devcluster::{Config, DevCluster};
use barbless_engine::reconciler::{AutoGrant, DevRole, Findings, Grants, Instance, Purpose, Role, Services, survey};
use barbless_engine::report::{Exit, Report};
use barbless_engine::{bundle, setup};
use barbless_package::attachment::{Attachment, Content};
use barbless_package::grant::Interface;
use barbless_package::grant::needs;
use barbless_package::limits::GuestLimits;
use barbless_package::package::document::Document;
use barbless_package::package::{Manifest, PackageType};
use barbless_package::reason::Code;
use barbless_package::run::external::http::requested_hosts;
use barbless_release::application::ApplicationInput;

use self::module::PlatformObjects;
use crate::attach_flags::permissions::{PermissionCollector, PermissionsByAttachment};
use crate::cli::{AttachFlags, Permissions};
use crate::local_platform::LocalPlatform;
use crate::{local_cluster, local_package, output};

/// Not `default`: an object that a chart puts there by name must show as one in another namespace.
const NAMESPACE: &str = "release-namespace";

/// Runs the command.
pub(crate) async fn command(args: &Permissions) -> Result<Exit, Report> {
    let chart = crate::source::resolve(&args.package, &args.source).await?;
    if args.write && chart.is_downloaded() && args.attachments.attach.is_empty() {
        return Err(Report::new(Code::BadArguments.as_str(), "--write needs a local folder")
            .hint("download the chart first, or put the printed permissions into a grant"));
    }
    let args = &Permissions { package: chart.path.clone(), ..args.clone() };
    let manifest = local_package::manifest(&args.package)?;
    local_package::check_hooks(&args.package)?;
    let (findings, of_attachments) = needs_beyond(args, &manifest, &Grants::AsAsked).await?;
    let Findings { granted: missing, warnings, invalid_objects, gaps } = findings;
    for warning in warnings.into_iter().chain(invalid_objects).chain(gaps) {
        tracing::warn!("{warning}");
    }
    let all = [manifest.permissions.as_slice(), &missing].concat();
    output::print(&manifest::block(&all))?;
    output::print(&attachment_block(&args.attachments, &of_attachments)?)?;
    if needs::as_requested(&all, manifest.package_type == PackageType::Module) != all {
        tracing::warn!(
            "asRequested does not cover reading CRDs, or other namespaces of an application: put those lines into the operator's grant"
        );
    }
    for line in explicit_grants(args)? {
        tracing::warn!("the hooks also need `{line}` in the grant; asRequested does not cover it");
    }
    for (name, missing) in of_attachments.iter().filter(|_| args.write) {
        args.attachments.add_permissions(name, missing)?;
    }
    if args.write && !missing.is_empty() && local_package::is_authored(&args.package, &args.attachments) {
        manifest::add(&args.package, &manifest.permissions, &missing)?;
    }
    Ok(Exit::Ok)
}

/// The entry `attachmentPermissions` of a grant: what each attachment requests, and what else it needs.
fn attachment_block(flags: &AttachFlags, missing: &PermissionsByAttachment) -> Result<String, Report> {
    let Some(spec) = flags.read()? else { return Ok(String::new()) };
    let mut lines = String::new();
    for Attachment { name, content } in spec.parse()? {
        let requested = match content {
            Content::Hook(hook) => hook.requested()?,
            Content::Extension(extension) => bundle::extensions::known_permissions(&extension).unwrap_or_else(|| {
                tracing::warn!("extension '{name}' also requests the permissions in its manifest");
                Vec::new()
            }),
            Content::Patch(_) => Vec::new(),
        };
        let lacking = missing.get(&name).cloned().unwrap_or_default();
        for (verb, permissions) in [("requests", requested), ("needs, and does not request", lacking)] {
            if !permissions.is_empty() {
                lines += &format!("  # {name} {verb}:\n{}", needs::permission_list(&permissions, "  "));
            }
        }
    }
    Ok(format!("attachmentPermissions:{}\n{lines}", if lines.is_empty() { " []" } else { "" }))
}

/// The fields of a grant for what hooks reach outside their run.
fn explicit_grants(args: &Permissions) -> Result<Vec<String>, Report> {
    let source = bundle::platform::read_package(&args.package)?;
    let limits = args.limits.overrides().apply(GuestLimits::default());
    let components =
        Vec::from_iter(source.iter().filter(|(path, _)| path.starts_with("hooks/") && path.ends_with(".wasm")));
    // The survey has already reported a component that cannot be read.
    let facts = components.iter().filter_map(|(_, wasm)| barbless_sandbox::facts(wasm, &limits).ok());
    // An interpreter does not tell whether its script sends requests.
    let http = (!requested_hosts(&source).is_empty()).then_some(Interface::Http);
    let reads = components.iter().any(|(_, wasm)| script_reads_cluster(wasm)).then_some(Interface::Cluster);
    let imported = facts.flat_map(|it| it.interfaces).chain(http).chain(reads);
    let imported = BTreeSet::from_iter(imported.filter(|it| !it.is_default()));
    let imported = Vec::from_iter(imported.iter().map(|it| it.as_str()));
    let interfaces = (!imported.is_empty()).then(|| format!("extraInterfaces: [{}]", imported.join(", ")));
    let manifest =
        source.manifest_file().and_then(|file| Document::parse(file, str::from_utf8(source.get(file)?).ok()?).ok());
    let hosts = manifest.and_then(|it| Some(format!("httpHosts: {}", it.value.get("httpHosts")?)));
    Ok(interfaces.into_iter().chain(hosts).collect())
}

/// Whether the JavaScript or Python source in a component names a client of the cluster.
fn script_reads_cluster(component: &[u8]) -> bool {
    const CLIENTS: [&str; 6] = [
        "barbless/cluster",
        "barbless.cluster",
        "cluster.get(",
        "cluster.list(",
        "import kubernetes",
        "from kubernetes",
    ];
    let source = barbless_sandbox::script::split(component).map(|(_, source)| String::from_utf8_lossy(source));
    source.is_some_and(|source| CLIENTS.iter().any(|it| source.contains(it)))
}

/// What the package needs beyond a grant, with the warnings of loading and rendering it, and what its attachments lack.
pub(super) async fn needs_beyond(
    args: &Permissions,
    manifest: &Manifest,
    grants: &Grants,
) -> Result<(Findings, PermissionsByAttachment), Report> {
    let config = Config { controllers: false, ..Config::default() };
    let devcluster =
        DevCluster::start(config).await.map_err(|error| Report::of(Code::DevClusterFailed.as_str(), &error))?;
    let needs = Box::pin(missing(args, manifest, grants, Cluster::new(local_cluster::client_of(&devcluster)))).await;
    devcluster.stop().await;
    needs
}

async fn missing(
    args: &Permissions,
    manifest: &Manifest,
    grants: &Grants,
    cluster: Cluster,
) -> Result<(Findings, PermissionsByAttachment), Report> {
    let script = local_package::script(&args.package, &args.values.after(args.settings.as_ref()))?;
    let default_namespace = (manifest.package_type == PackageType::Application).then_some(NAMESPACE);
    let id =
        local_package::identity_of(manifest, args.namespace.as_deref().or(default_namespace), args.name.as_deref())?;
    if id.is_module() {
        args.attachments.refuse_for_modules()?;
    }
    let attachments = args.attachments.read()?.unwrap_or_default();
    let collector = Arc::new(PermissionCollector::default());
    local_package::prepare_cluster(&cluster, &id, &script).await?;
    let local = LocalPlatform::of_package(&args.package, args.platform.as_deref(), local_package::KUBERNETES_VERSION)?;
    let (mut platform, mut objects) = (local.announce(), PlatformObjects::around(&args.package)?);
    if id.is_module() && !id.is_global() {
        platform = objects.with_global_values(&args.package, &platform)?;
    }
    let (_platform, facts) = tokio::sync::watch::channel(platform);
    let sandbox = setup::development_sandbox(setup::default_cache())?.with_overrides(args.limits.overrides());
    let mut all_settings = Box::pin(objects.settings(&args.package, &manifest.name, &sandbox)).await?;
    if all_settings.is_empty() || !args.values.after(args.settings.as_ref()).is_empty() {
        all_settings = script.all_settings();
    }
    let services = Services::temporary(cluster, sandbox, "permissions", facts);
    let mut all = Findings::default();
    for settings in all_settings {
        for purpose in [Purpose::SurveyInstall, Purpose::SurveyUpgrade] {
            // The first survey installs the module's CRDs.
            objects.apply(&services.cluster).await;
            let role = Role::Dev(DevRole {
                auto_grant: Some(AutoGrant::new(purpose).with_attachments(collector.clone())),
                repositories: Some(args.attachments.repositories(&services.cluster)),
                ..DevRole::default()
            });
            let instance =
                Instance::launch(role, id.clone(), Arc::new(bundle::Folder::new(&args.package)), grants.clone());
            let mut input = ApplicationInput::of_version(&manifest.version.to_string(), settings.clone());
            input.spec.integer_settings.clone_from(&script.integers);
            attachments.write(&mut input.spec);
            let (found, result) = survey(Arc::clone(&services), instance, input).await;
            all.granted.extend(found.granted);
            all.warnings.extend(found.warnings);
            all.invalid_objects.extend(found.invalid_objects);
            all.gaps.extend(found.gaps.iter().map(|why| format!("permissions may be incomplete: {why}")));
            match result {
                // Many charts refuse an upgrade when `lookup` finds no Secret of an earlier install.
                Err(failure) if purpose == Purpose::SurveyUpgrade => {
                    let reason = failure.reason;
                    all.warnings.insert(format!("objects that only an upgrade creates are not included: on an empty cluster an upgrade fails with {reason}"));
                }
                result => result?,
            }
        }
    }
    all.gaps.extend(objects.unapplied().map(|object| {
        format!("permissions may be incomplete: {object} of dev.yaml cannot be created in a preview; use `barbless dev --write-permissions`")
    }));
    Ok((Findings { granted: needs::consolidate(&all.granted), ..all }, collector.collected()))
}
