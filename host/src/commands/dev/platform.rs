//! `barbless dev` of a platform: a whole operator and a Kubernetes API in this process.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use barbless_cluster::Cluster;
use barbless_engine::bundle::platform;
use barbless_engine::process::interrupted;
use barbless_engine::report::{Exit, Report};
use barbless_engine::setup;
use barbless_operator::config::{self, Config};
use barbless_operator::controller::Operator;
use barbless_operator::shared::{LEASE, Shared};
use barbless_package::configuration::KIND;
use barbless_package::grant::needs::as_requested;
use barbless_package::package::requirement::Platform;
use barbless_package::package::{Manifest, PackageType};
use barbless_package::reason::Code;
use clap::{Args as _, FromArgMatches as _};
use serde_json::{Map, Value, json};
use tokio_util::sync::CancellationToken;

use super::permissions::ManifestWriter;
use crate::cli::{Connection, Dev, Output};
use crate::commands::{debug, web};
use crate::local_cluster;
use crate::local_package::{MODULES_NAMESPACE, Script};
use crate::local_platform::LocalPlatform;
use crate::ui::Ui;
use session::Session;

mod session;
mod summary;

/// Of the operator: where the other commands look for it.
const NAMESPACE: &str = Connection::OPERATOR_NAMESPACE;
/// The folder beside `modules/` with packages for Applications.
const PACKAGES: &str = "packages";
const MANAGER: &str = "barbless-dev";

/// Runs the command.
pub(crate) async fn run(args: &Dev) -> Result<Exit, Report> {
    if args.accidents {
        return Err(Report::new(Code::BadArguments.as_str(), "--accidents is for a package, and not for a platform"));
    }
    let begun = Instant::now();
    let ui = Ui::new(args.output != Output::Table);
    let script = script(args)?;
    let http_grant = super::grant::read(&args.package, &script)?.fields;
    let (listener, scratch) = (super::web::listen(args).await?, super::web::scratch()?);
    let applications = args.package.join(PACKAGES).read_dir().into_iter().flatten().flatten().map(|it| it.path());
    let folders: Vec<_> = platform::packages(&args.package)?.into_iter().chain(applications).collect();
    let local = LocalPlatform::of_packages(
        &args.package,
        &folders,
        args.platform.as_deref(),
        crate::local_package::KUBERNETES_VERSION,
    )?
    .announce();
    // What costs nothing is checked before hooks are built.
    // A manifest that cannot be read is reported when its package is loaded.
    let manifests = folders.iter().filter_map(|it| Some((it.clone(), crate::local_package::manifest(it).ok()?)));
    let manifests = Vec::from_iter(manifests);
    config(args, &local, &http_grant, &manifests, scratch.path())?;
    for folder in folders {
        super::hooks::build(args, &folder, &ui)?;
    }

    let kubeconfig = args.kubeconfig.clone().unwrap_or_else(|| scratch.path().join("kubeconfig"));
    let (devcluster, server) = super::serve(args, Some(&kubeconfig), None).await?;
    let client = local_cluster::client_of(&devcluster);
    Box::pin(prepare(&Cluster::new(client.clone()), &args.namespace)).await?;
    let sandbox = setup::development_sandbox(super::cache(args))?.with_overrides(args.limits.overrides());
    let operator =
        Box::pin(Operator::start(client, sandbox, config(args, &local, &http_grant, &manifests, scratch.path())?))
            .await?;
    let writer = ManifestWriter::new(manifests);
    if args.write_permissions {
        operator.shared().grant_on_demand(writer.sink());
    }
    ui.heading(&format!("platform {}", args.package.display()));
    ui.heading(&format!(
        "│  export KUBECONFIG={}; kubectl get modules; barbless debug queue list",
        kubeconfig.display()
    ));
    let mut web = None;
    if let Some(listener) = listener {
        let mut config =
            kube::Config::new(server.url().parse().map_err(|it| Report::of(Code::InternalError.as_str(), &it))?);
        config.default_namespace.clone_from(&args.namespace);
        let session = debug::Session::local(Arc::<Shared>::clone(operator.shared()), config, kubeconfig)?;
        ui.heading(&format!("│  web UI: {}", web.insert(web::Server::start(listener, session, true)).url));
    }
    let mut session = Box::pin(Session::open(args, Arc::clone(operator.shared()), ui, &script)).await?;

    let stop = CancellationToken::new();
    let operating = async {
        let _ended = stop.drop_guard_ref();
        Box::pin(operator.run(stop.cancelled())).await
    };
    let living = async {
        let _ended = stop.drop_guard_ref();
        tokio::select! {
            result = stop.run_until_cancelled(Box::pin(session.live(&script))) => result,
            () = interrupted() => None,
        }
    };
    let (operated, lived) = tokio::join!(operating, living);
    let cut_short = || match args.once {
        true => Err(Report::new(Code::Interrupted.as_str(), "stopped by the user")),
        false => Ok(barbless_release::leftovers::Leftovers::default()),
    };
    let result = operated.and(Box::pin(session.close()).await).and(lived.unwrap_or_else(cut_short));
    let result = result.and_then(|leftovers| writer.result().map(|()| leftovers));
    let exit = if args.once { summary::conclude(&session, &result, begun) } else { result.map(|_| Exit::Ok) };
    drop((web, session));
    server.shutdown().await;
    devcluster.stop().await;
    exit
}

fn script(args: &Dev) -> Result<Script, Report> {
    args.attachments.refuse_for_modules()?;
    let script = crate::local_package::script(&args.package, &args.values.after(args.settings.as_ref()))?;
    if args.name.is_some() || args.grants.is_some() || !script.settings.is_empty() || !script.change.settings.is_empty()
    {
        return Err(Report::new(
            Code::BadArguments.as_str(),
            "settings, --name and --grants are for one package, and this is a platform",
        )
        .hint("list ModuleConfigs among the objects of dev.yaml; try grants with barbless operator --config"));
    }
    Ok(script)
}

/// An operator with its defaults, whatever the environment says to others, that grants what is requested and only
/// reports violations of the policy.
fn config(
    args: &Dev,
    platform: &Platform,
    http_grant: &Map<String, Value>,
    manifests: &[(PathBuf, Manifest)],
    scratch: &Path,
) -> Result<Config, Report> {
    let file = scratch.join("configuration.yaml");
    let grant =
        |key: &str, name: &str| json!({key: [name], "asRequested": true, "extraInterfaces": ["cluster", "http"]});
    // asRequested does not cover every permission.
    let explicit = manifests.iter().filter_map(|(_, Manifest { package_type, name, permissions, .. })| {
        let is_module = *package_type == PackageType::Module;
        let mut explicit = grant(if is_module { "modules" } else { "packages" }, name);
        explicit["permissions"] = json!(permissions);
        (as_requested(permissions, is_module) != *permissions).then_some(explicit)
    });
    let mut grants = Vec::from_iter(explicit.chain([grant("modules", "*"), grant("packages", "*")]));
    grants.iter_mut().filter_map(Value::as_object_mut).for_each(|it| it.extend(http_grant.clone()));
    let version = platform.deckhouse_version.as_ref().map_or_else(|| "dev".to_owned(), ToString::to_string);
    let platform = json!({"version": version, "modules": platform.modules, "values": platform.values});
    let configuration = json!({
        "kind": KIND, "platform": platform, "grants": grants, "unattendedDeletion": true, "enforcement": "audit",
    });
    std::fs::write(&file, configuration.to_string())
        .map_err(|error| Report::of(Code::FileUnwritable.as_str(), &error))?;
    // The Lease outlasts the sleep of a laptop.
    let words = ["operator", "--secure-listen=127.0.0.1:0", "--lease-duration=24h"];
    let command = config::Operator::augment_args(clap::Command::new("operator")).mut_args(|flag| flag.env(None));
    let defaults = command.try_get_matches_from(words).and_then(|matches| config::Operator::from_arg_matches(&matches));
    let defaults = defaults.map_err(|error| Report::of(Code::InternalError.as_str(), &error))?;
    let operator = config::Operator {
        modules: Some(args.package.clone()),
        bundle: args.bundle.clone().unwrap_or(defaults.bundle),
        edition: args.edition.clone(),
        packages: Vec::from_iter(Some(args.package.join(PACKAGES)).filter(|it| it.is_dir())),
        config: Some(file),
        // The web UI needs stored runs to replay them.
        data_dir: args.data_dir.clone().or_else(|| (!args.once).then(|| scratch.join("data"))),
        listen: args.metrics_listen,
        health: args.health.clone(),
        ..defaults
    };
    Ok(Config { is_development: true, ..Config::new(&operator, NAMESPACE)? })
}

async fn prepare(cluster: &Cluster, namespace: &str) -> Result<(), Report> {
    cluster.establish_crds().await?;
    for namespace in [NAMESPACE, MODULES_NAMESPACE, namespace] {
        cluster.ensure_namespace(namespace).await?;
    }
    // A folder of data is open in one process at a time, so whoever holds the Lease there was killed.
    let free = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": LEASE}, "spec": {"holderIdentity": ""},
    });
    cluster.apply_object(MANAGER, NAMESPACE, &free).await?;
    Ok(())
}
