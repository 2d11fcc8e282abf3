//! The plans that `upgrade` has no counterpart for: of a module, and of a package in a development cluster.

use std::sync::Arc;

use barbless_cluster::crd::ApplicationSpec;
use barbless_cluster::{Cluster, harmless};
use barbless_engine::bundle::Folder;
use barbless_engine::reconciler::{self, DevRole, Instance, Role};
use barbless_engine::report::Report;
use barbless_engine::review::Review;
use barbless_package::identity::ApplicationId;
use barbless_package::package::{Manifest, PackageType};
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;

use super::target::PlanTarget;
use super::{PlanSettings, module, predict};
use crate::cli::Plan;
use crate::commands::names;
use crate::connection::namespace_from_environment;
use crate::local_package::{self, Script};
use crate::local_platform::LocalPlatform;

pub(super) async fn review(args: &Plan, manifest: &Manifest, name: &str, target: PlanTarget) -> Result<Review, Report> {
    // What costs nothing is checked before hooks are built.
    check_flags(args)?;
    let script = local_package::script(&args.package, &args.values.after(args.settings.as_ref()))?;
    let grants = local_package::grants(args.grants.as_deref())?;
    let attachments = args.attachments.read()?;
    let id = match manifest.package_type {
        PackageType::Module => module::identity(args, manifest)?,
        PackageType::Application => identity(args, name)?,
    };
    local_package::check_hooks(&args.package)?;
    let target = target.open().await?;
    let review = async {
        let writable = Cluster::new(target.client.clone());
        if target.is_temporary() {
            local_package::prepare_cluster(&writable, &id, &script).await?;
        }
        let sandbox = super::sandbox(&grants, args.limits.overrides())?;
        let kube_version = writable.version().await?;
        let (id, mut input, platform) = if id.is_module() {
            Box::pin(module::prepare(args, id, &target, script, &sandbox, &kube_version)).await?
        } else {
            let input = Box::pin(application(&writable, &id, manifest, script)).await?;
            (id, input, LocalPlatform::of_package(&args.package, args.platform.as_deref(), &kube_version)?)
        };
        input.spec.package_name.clone_from(&manifest.name);
        input.spec.package_version = manifest.version.to_string();
        input.requests.take_over |= args.take_ownership;
        attachments.inspect(|it| it.write(&mut input.spec));
        if args.skip_schema_validation {
            input.spec.release.get_or_insert_default().skip_schema_validation = Some(true);
        }
        match args.history.history_max {
            // Not an error, because HELM_MAX_HISTORY sets it too.
            Some(_) if id.is_module() => crate::output::tell("warning: --history-max does not apply to a module"),
            Some(limit) => input.spec.release.get_or_insert_default().history_limit = Some(limit),
            None => {}
        }
        let cluster = Cluster::new(harmless(target.client.clone()));
        let role = Role::Dev(DevRole {
            http_grant: None,
            repositories: Some(args.attachments.repositories(&cluster)),
            skips_helm_hooks: args.no_hooks,
            auto_grant: local_package::auto_grant(&args.package, &grants).filter(|_| target.is_temporary()),
        });
        let instance = Instance::launch(role, id, Arc::new(Folder::new(&args.package)), grants.clone());
        let settings = PlanSettings {
            show_secrets: args.show_secrets,
            now: args.now.unwrap_or_else(reconciler::now),
            ..PlanSettings::new(target.words.clone())
        };
        Ok(Box::pin(predict(&cluster, sandbox, instance, input, platform, &settings)).await?.review)
    };
    let review = Box::pin(review).await;
    target.close().await;
    review
}

/// A flag that would have no effect is an error.
fn check_flags(args: &Plan) -> Result<(), Report> {
    let flags = [
        ("--reuse-values", args.reuse_values),
        ("--no-operator", args.no_operator),
        ("--pod-security", args.pod_security.is_some()),
        ("--crds", args.crds.is_some()),
        ("--annotation", !args.annotation.is_empty()),
        ("--out", args.out.is_some()),
    ];
    match flags.into_iter().find(|(_, is_given)| *is_given) {
        Some((flag, _)) => {
            Err(Report::new(Code::BadArguments.as_str(), format!("{flag} is only for an application in a cluster"))
                .hint("remove it, or select a cluster with --kubeconfig"))
        }
        None => Ok(()),
    }
}

fn identity(args: &Plan, name: &str) -> Result<ApplicationId, Report> {
    let of_environment = namespace_from_environment()?;
    let namespace =
        args.namespace.as_deref().filter(|it| !it.is_empty()).or(of_environment.as_deref()).unwrap_or("default");
    names::identity(namespace, name).map_err(|report| report.hint("use another --name or --namespace"))
}

/// The cluster is a copy, so the Application is written: what users have set by other means stays, as in `barbless dev`.
async fn application(
    cluster: &Cluster,
    id: &ApplicationId,
    manifest: &Manifest,
    script: Script,
) -> Result<ApplicationInput, Report> {
    let mut spec = ApplicationSpec {
        package_name: manifest.name.clone(),
        package_version: manifest.version.to_string(),
        settings: Some(script.settings.into()),
        integer_settings: script.integers,
        ..ApplicationSpec::default()
    };
    if id.release_name() != id.name() {
        spec.release.get_or_insert_default().name = Some(id.release_name().to_owned());
    }
    Ok(cluster.put_application(id, &spec).await?.input())
}
