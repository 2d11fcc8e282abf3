//! `barbless render`: what a package or a chart becomes, without a cluster and without hooks.

mod attached;
mod global;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use barbless_domain::deckhouse::{ignored, overrides};
use barbless_domain::identity::ApplicationId;
use barbless_domain::limits::GuestLimits;
use barbless_domain::package::{MANIFEST, MODULE_MANIFEST, Package};
use barbless_domain::queue::Time;
use barbless_domain::reason::Code;
use barbless_domain::values::{self, GLOBAL, Patches};
use barbless_engine::bundle::{chart, chart_files, platform};
use barbless_engine::process;
use barbless_engine::reconciler::{self, Seed, View};
use barbless_engine::report::{self, Exit, Report};
use barbless_template as template;
use serde_json::{Map, Value};

use crate::cli::Render;
use crate::{local_package, output};

/// Rendering that takes longer than this is stopped.
const DEADLINE: Duration = Duration::from_secs(30);
/// The name of a release that has none, as in Helm.
const RELEASE: &str = "release-name";
/// What templates of a package see unless it is said.
const KUBE_VERSION: &str = "v1.37.0";

/// Runs the command.
///
/// # Errors
/// A report for the user.
pub(crate) fn command(args: &Render) -> Result<Exit, Report> {
    if let Some(name) = application(args)? {
        return process::runtime()?.block_on(crate::commands::debug::render(args, name));
    }
    let chart_source = process::runtime()?.block_on(crate::source::resolve(&args.package, &args.source))?;
    let args = &Render { package: chart_source.path.clone(), ..args.clone() };
    let kind = kind(&args.package)?;
    if let Some(attachments) = args.attachments.read()? {
        output::print(&process::runtime()?.block_on(attached::render(args, &kind, &attachments))?)?;
        return Ok(Exit::Ok);
    }
    let rendered = match kind {
        Kind::Package => package(args)?,
        // Only a package sees a platform.
        Kind::Chart if args.platform.is_some() => package(args)?,
        Kind::Chart => chart(args)?,
    };
    for warning in &rendered.warnings {
        tracing::warn!(warning, "rendering");
    }
    let shown = template::Shown {
        hooks: !args.no_hooks,
        tests: !args.skip_tests,
        crds: args.include_crds,
        only: &args.show_only,
    };
    let text = rendered.helm_template(&shown).map_err(|message| {
        Report::new(Code::TemplateNotFound.as_str(), message).hint(
            "use the path relative to the chart, such as templates/web.yaml; templates with no output cannot be \
                 selected",
        )
    })?;
    output::print(&text)?;
    Ok(Exit::Ok)
}

/// The application that is meant. `a/b` can be a path too; one that exists wins unless a flag of a cluster is given.
fn application(args: &Render) -> Result<Option<&str>, Report> {
    let parts = args.package.to_str().and_then(|text| text.split_once('/')).filter(|_| !args.has_local_flags());
    let is_name =
        |(namespace, name)| namespace == barbless_engine::format::MODULE || ApplicationId::new(namespace, name).is_ok();
    let id = args.package.to_str().filter(|_| parts.is_some_and(is_name));
    if !args.connection.is_given() && args.output.is_none() && !args.show_secrets {
        return Ok(id.filter(|_| !args.package.exists()));
    }
    id.map(Some).ok_or_else(|| {
        Report::new(
            Code::BadArguments.as_str(),
            "cluster flags require NAMESPACE/NAME and cannot be combined with local rendering flags",
        )
        .hint("to see what other settings would do in a cluster, use barbless plan")
    })
}

enum Kind {
    Package,
    Chart,
}

fn kind(path: &Path) -> Result<Kind, Report> {
    if chart::is_archive(path) || (path.join(MANIFEST).is_file() && chart::is_chart(path)) {
        return Ok(Kind::Chart);
    }
    if path.join(MANIFEST).is_file() || path.join(MODULE_MANIFEST).is_file() {
        return Ok(Kind::Package);
    }
    if path.join("Chart.yaml").is_file() {
        return Ok(Kind::Chart);
    }
    if platform::is_platform(path) || platform::around(path).is_some() {
        return Ok(Kind::Package);
    }
    if !path.exists() {
        return Err(
            Report::new(Code::NoPackage.as_str(), "there is no such file or folder").at(path.display().to_string())
        );
    }
    Err(Report::new(Code::NoPackage.as_str(), "there is neither package.yaml nor Chart.yaml")
        .at(path.display().to_string())
        .hint("pass the folder of a package or of a Helm chart, or a packed chart (.tgz)"))
}

fn package(args: &Render) -> Result<template::Rendered, Report> {
    let source = platform::read_package(&args.package)?;
    let package = Package::load(source).map_err(|problems| Report::from(report::failure_of(&problems)))?;
    let mut given = args.value_flags().package_settings()?;
    let id = local_package::identity_of(&package.manifest, Some(&args.namespace), args.name.as_deref())
        .map_err(|report| report.hint("use another --name or --namespace"))?;
    let name = id.name().to_owned();
    for ignored in ignored::conditions(&package) {
        tracing::warn!("{}", ignored.message);
    }
    let global = if id.is_module() { given.remove(GLOBAL).unwrap_or_default() } else { Value::Null };
    let given_version = global["discovery"]["kubernetesVersion"].clone();
    let discovered = || template::kube_version(given_version.as_str()?).ok();
    let kube_version = args.kube_version.clone().or_else(discovered).unwrap_or_else(|| KUBE_VERSION.to_owned());
    let platform = global::platform(args, &package, global, &kube_version)?;
    let computed = match id.is_module() {
        true => overrides::compute(&package, given),
        false => values::compute(&package, &given.into(), &Patches::EMPTY, None, GuestLimits::default().values_bytes),
    };
    let computed = computed.map_err(|problems| Report::from(report::failure_of(&problems)))?;
    let mut values = Value::clone(&computed.values);
    if given_version.is_string() {
        // As given, and not as `kube_version` has normalized it.
        values[GLOBAL] = platform.global();
        values[GLOBAL]["discovery"]["kubernetesVersion"] = given_version;
    }
    let mut api_versions: BTreeSet<String> = args.api_versions.iter().cloned().collect();
    if !api_versions.is_empty() {
        api_versions.extend(template::Capabilities::default().api_versions);
    }
    let (seed, now_unix_ms) = if args.random { fresh()? } else { (seed(&args.namespace, &name), clock()?) };
    let view = View {
        registry: None,
        platform,
        values,
        settings: Value::clone(&computed.settings),
        namespace: args.namespace.clone(),
        name,
        revision: if args.is_upgrade { 2 } else { 1 },
        is_install: !args.is_upgrade,
        now: Time(u64::try_from(now_unix_ms).unwrap_or_default()),
        seed: Seed(seed),
        release_name: None,
        certificate_keys: template::CertificateKeys::Rsa,
        kube_version,
        api_versions,
    };
    Ok(reconciler::render_package(&package, view, args.random)?)
}

fn chart(args: &Render) -> Result<template::Rendered, Report> {
    let name = args.name.clone().unwrap_or_else(|| RELEASE.to_owned());
    if !template::is_release_name(&name) {
        return Err(Report::new(Code::BadName.as_str(), format!("'{name}' is not a valid release name"))
            .hint("lower-case letters, digits, '-' and '.', at most 53, with a letter or digit first and last"));
    }
    let files = chart_files::read(&args.package, chart_files::Selection::Helm)?;
    let values = args.value_flags().chart_values()?;
    let (seed, now_unix_ms) = if args.random { fresh()? } else { (seed(&args.namespace, &name), clock()?) };
    let mut capabilities = template::Capabilities::default();
    if let Some(version) = &args.kube_version {
        capabilities.kube_version.clone_from(version);
    }
    capabilities.api_versions.extend(args.api_versions.iter().cloned());
    let begun = Instant::now();
    let late = || begun.elapsed() >= DEADLINE;
    let input = template::Input {
        files: &files,
        values: Value::Object(values),
        roots: Map::new(),
        release: template::Release {
            name,
            namespace: args.namespace.clone(),
            revision: 1,
            is_install: !args.is_upgrade,
            is_upgrade: args.is_upgrade,
            service: "Helm".to_owned(),
        },
        capabilities,
        now_unix_ms,
        seed,
        whole_numbers_are_int64: true,
        skip_schema_validation: args.skip_schema_validation,
        limits: template::Limits::default(),
        lookup: &template::NoLookup,
        deadline: &late,
    };
    let mut options = template::Options::default();
    options.skip_crd_parsing = true;
    reconciler::render_offline(&input, &options, args.random).map_err(|error| report(&error))
}

/// A failure of a template for the user.
fn report(error: &template::Error) -> Report {
    let mut report = Report::new(error.code(), error.to_string());
    report.hint = error.hint().map(str::to_owned);
    report
}

/// The same for the same release, and for no other.
fn seed(namespace: &str, name: &str) -> [u8; 32] {
    use sha2::Digest as _;
    sha2::Sha256::digest(format!("{namespace}/{name}")).into()
}

/// The time that `now` tells: that of `SOURCE_DATE_EPOCH`, in seconds, or the first there is.
fn clock() -> Result<i64, Report> {
    const VARIABLE: &str = "SOURCE_DATE_EPOCH";
    let Some(text) = std::env::var_os(VARIABLE) else { return Ok(0) };
    let seconds = text.to_str().and_then(|text| text.trim().parse::<i64>().ok());
    seconds
        .and_then(|seconds| seconds.checked_mul(1_000))
        .ok_or_else(|| Report::new(Code::BadTime.as_str(), format!("{VARIABLE} is not a number of seconds since 1970")))
}

fn fresh() -> Result<([u8; 32], i64), Report> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(|error| {
        Report::new(Code::NoRandomness.as_str(), format!("the system's random number generator failed: {error}"))
    })?;
    Ok((seed, i64::try_from(reconciler::now().0).unwrap_or(i64::MAX)))
}
