//! `render --attach`. Attachments are hooks, so this is a dry run of an installation on an empty development cluster.

use std::sync::Arc;

use barbless_cluster::{Cluster, harmless};
use barbless_domain::attachment::AttachmentSpec;
use barbless_domain::queue::Time;
use barbless_domain::reason::Code;
use barbless_domain::release::Rendered;
use barbless_engine::bundle::Folder;
use barbless_engine::reconciler::{AutoGrant, Grants, Instance, Purpose, Seed, Services, dry_run, now};
use barbless_engine::report::Report;
use barbless_engine::setup;
use tokio::sync::watch;

use super::{Kind, RELEASE, clock};
use crate::cli::Render;
use crate::commands::install::release::{parse, skeleton};
use crate::local_package::{self, KUBERNETES_VERSION};
use crate::local_platform::LocalPlatform;
use crate::ui::Ui;
use crate::{local_cluster, output};

/// The objects as a YAML stream.
pub(super) async fn render(args: &Render, kind: &Kind, attachments: &AttachmentSpec) -> Result<String, Report> {
    if args.kube_version.is_some() || !args.api_versions.is_empty() || args.is_upgrade || !args.show_only.is_empty() {
        let message = "--attach cannot be combined with --kube-version, --api-versions, --is-upgrade or --show-only";
        return Err(
            Report::new(Code::BadArguments.as_str(), message).hint("to render against a cluster, use barbless plan")
        );
    }
    let devcluster = local_cluster::start(None, false).await?;
    let rendered = Box::pin(objects(args, kind, attachments, local_cluster::client_of(&devcluster))).await;
    devcluster.stop().await;
    let [objects, definitions] = rendered?;
    let is_shown = |it: &Rendered| match it.object["metadata"]["annotations"]["helm.sh/hook"].as_str() {
        Some(events) => {
            !(args.no_hooks || (args.skip_tests && events.split(',').any(|it| it.trim().starts_with("test"))))
        }
        None => true,
    };
    let all = definitions.into_iter().filter(|_| args.include_crds).chain(objects.into_iter().filter(is_shown));
    all.map(|it| Ok(format!("---\n# Source: {}\n{}", it.source, output::yaml(&it.object)?))).collect()
}

async fn objects(
    args: &Render,
    kind: &Kind,
    attachments: &AttachmentSpec,
    client: kube::Client,
) -> Result<[Vec<Rendered>; 2], Report> {
    let manifest = local_package::manifest(&args.package)?;
    local_package::refuse_module(&manifest, "it cannot have attachments")?;
    local_package::build_hooks(&args.package, &Ui::new(true))?;
    let name = args.name.clone().unwrap_or_else(|| match kind {
        Kind::Chart => RELEASE.to_owned(),
        Kind::Package => local_package::default_name(&manifest.name),
    });
    let mut application = skeleton(&args.namespace, &name);
    application["metadata"]["generation"] = 1.into();
    let spec = &mut application["spec"];
    (spec["packageName"], spec["packageVersion"]) = (manifest.name.into(), manifest.version.to_string().into());
    spec["settings"] = args.value_flags().read_for(&args.package)?;
    spec["release"]["skipSchemaValidation"] = args.skip_schema_validation.into();
    spec.as_object_mut().into_iter().for_each(|spec| spec.extend(attachments.fields.clone()));
    let seen = parse(&application)?;
    Cluster::new(client.clone()).ensure_namespace(&args.namespace).await?;
    let cluster = Cluster::new(harmless(client)).with_local_application(&seen);
    let mut instance = Instance::new(seen.id.clone(), Arc::new(Folder::new(&args.package)), Grants::AsAsked);
    instance.auto_grant = Some(AutoGrant::new(Purpose::SurveyInstall));
    instance.repositories = Some(args.attachments.repositories(&cluster));
    instance.keeps_rendered_objects = true;
    instance.known_seed = (!args.random).then(|| Seed(super::seed(&args.namespace, &name)));
    instance.moment = Some(if args.random { now() } else { Time(clock()?.try_into().unwrap_or_default()) });
    let (redactor, platform) = (Arc::clone(&instance.redactor), args.platform.as_deref());
    let (_platform, facts) =
        watch::channel(LocalPlatform::of_package(&args.package, platform, KUBERNETES_VERSION)?.platform);
    let services = Services::temporary(cluster, setup::sandbox(setup::default_cache())?, "render", facts);
    let input = seen.input();
    let run = Box::pin(dry_run(services, instance, input)).await;
    for mut note in run.waiting() {
        redactor.redact(&mut note);
        tracing::warn!("{note}");
    }
    let rendered = run.planned.and_then(|it| it.rendered).ok_or_else(|| {
        let mut failure = run.failure.unwrap_or_else(|| Code::InternalError.failure("nothing was rendered"));
        redactor.redact_failure(&mut failure);
        Report::from(failure)
    })?;
    if !args.random && rendered[0].iter().any(|it| it.object["kind"] == "Secret") {
        tracing::warn!(
            "generated passwords and keys in the output are predictable; use --random for output that you apply"
        );
    }
    Ok(rendered)
}
