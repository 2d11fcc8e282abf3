//! The one input of a local render, whatever is rendered and whatever is attached.

use barbless_cluster::crd::{ApplicationSpec, ReleaseSettings};
use barbless_engine::bundle::{chart_files, platform};
use barbless_engine::reconciler::{self, OfflineRelease, OfflineRender, Seed, TemplateSource};
use barbless_engine::report::{Report, failure_of};
use barbless_package::identity::ApplicationId;
use barbless_package::limits::GuestLimits;
use barbless_package::package::deckhouse::{ignored, overrides};
use barbless_package::package::requirement::Platform;
use barbless_package::package::{Package, PackageType};
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_package::values::{self, GLOBAL, Patches};
use barbless_release::application::ApplicationInput;
use barbless_template as template;
use serde_json::Value;

use super::{Kind, global, kind};
use crate::cli::Render;
use crate::commands::names;
use crate::connection::namespace_from_environment;
use crate::local_package::{self, KUBERNETES_VERSION};
use crate::value_flags::GivenValues;

/// The name of a release that has none, as in Helm.
const RELEASE: &str = "release-name";

/// What the flags describe.
pub(super) struct Request {
    source: Source,
    pub(super) id: ApplicationId,
    pub(super) input: ApplicationInput,
    pub(super) release: OfflineRelease,
    pub(super) platform: Platform,
    /// `global.discovery.kubernetesVersion` of a module, as it was given.
    given_kube_version: Option<String>,
}

enum Source {
    /// It is read as Helm reads it, since nothing needs a package.
    Chart(template::Files),
    Package(Box<Package>),
}

impl Request {
    pub(super) fn new(args: &Render) -> Result<Self, Report> {
        let kind = kind(&args.package)?;
        // Only a package sees a platform, and has attachments.
        let source = if kind == Kind::Chart && args.platform.is_none() && args.attachments.attach.is_empty() {
            Source::Chart(chart_files::read(&args.package, chart_files::Selection::Helm)?)
        } else {
            let package = Package::load(platform::read_package(&args.package)?).map_err(|it| failure_of(&it))?;
            ignored::warnings(&package).iter().for_each(|warning| tracing::warn!("{warning}"));
            Source::Package(Box::new(package))
        };
        let of_environment = namespace_from_environment()?;
        let namespace =
            args.namespace.as_deref().filter(|it| !it.is_empty()).or(of_environment.as_deref()).unwrap_or("default");
        let (id, release_name) = match &source {
            Source::Package(package) if kind == Kind::Package => package_identity(args, package, namespace)?,
            _ => chart_identity(args, namespace)?,
        };
        let GivenValues { mut settings, integers } = args.values.read_for(&args.package)?;
        let global = if id.is_module() { settings.remove(GLOBAL).unwrap_or_default() } else { Value::Null };
        let given_kube_version = global["discovery"]["kubernetesVersion"].as_str().map(str::to_owned);

        let helm = template::Capabilities::default();
        let discovered = || template::kube_version(given_kube_version.as_deref()?).ok();
        let kube_version = args.kube_version.clone().or_else(discovered).unwrap_or_else(|| match kind {
            Kind::Chart => helm.kube_version,
            Kind::Package => KUBERNETES_VERSION.to_owned(),
        });
        let mut spec = ApplicationSpec {
            settings: Some(settings.into()),
            integer_settings: integers.into_iter().collect(),
            release: Some(ReleaseSettings {
                name: (id.release_name() != id.name() && !id.is_module()).then(|| id.release_name().to_owned()),
                skip_schema_validation: Some(args.skip_schema_validation),
                ..ReleaseSettings::default()
            }),
            ..ApplicationSpec::default()
        };
        let mut platform = Platform::default();
        if let Source::Package(package) = &source {
            spec.package_name.clone_from(&package.manifest.name);
            spec.package_version = package.manifest.version.to_string();
            platform = global::platform(args, package, global, &kube_version)?;
        }
        let seeded_by = if kind == Kind::Chart { release_name.clone() } else { id.name().to_owned() };
        let release = OfflineRelease {
            name: release_name,
            namespace: namespace.to_owned(),
            // `helm template --is-upgrade` renders revision 1.
            revision: if args.is_upgrade && kind == Kind::Package { 2 } else { 1 },
            is_install: !args.is_upgrade,
            kube_version,
            api_versions: helm.api_versions.into_iter().chain(args.api_versions.iter().cloned()).collect(),
            now: clock(args)?,
            seed: seed(args, namespace, &seeded_by)?,
            is_seed_secret: !args.repeatable,
        };
        Ok(Self { source, id, input: ApplicationInput::new(spec), release, platform, given_kube_version })
    }

    /// Renders the templates. No hook runs.
    pub(super) fn render(self) -> Result<template::Rendered, Report> {
        let given = self.input.settings();
        let (source, values, settings) = match &self.source {
            Source::Chart(files) => (TemplateSource::Chart(files), given.clone(), Value::Null),
            Source::Package(package) => {
                let computed = match package.manifest.package_type {
                    PackageType::Module => overrides::compute(package, given.as_object().cloned().unwrap_or_default()),
                    PackageType::Application => {
                        values::compute(package, given, &Patches::EMPTY, None, GuestLimits::default().values_bytes)
                    }
                };
                let computed = computed.map_err(|problems| failure_of(&problems))?;
                let mut values = Value::clone(&computed.values);
                if let Some(version) = &self.given_kube_version {
                    values[GLOBAL] = self.platform.global();
                    values[GLOBAL]["discovery"]["kubernetesVersion"] = version.as_str().into();
                }
                (TemplateSource::Package(package), values, Value::clone(&computed.settings))
            }
        };
        let render = OfflineRender {
            source,
            id: &self.id,
            input: &self.input,
            release: &self.release,
            platform: self.platform,
            values,
            settings,
        };
        Ok(render.render()?)
    }
}

/// The first revision of an Application of `--manifests`.
pub(in crate::commands) fn release_of_manifest(
    args: &Render,
    namespace: &str,
    name: String,
) -> Result<OfflineRelease, Report> {
    let helm = template::Capabilities::default();
    Ok(OfflineRelease {
        seed: seed(args, namespace, &name)?,
        name,
        namespace: namespace.to_owned(),
        revision: 1,
        is_install: true,
        kube_version: args.kube_version.clone().unwrap_or(helm.kube_version),
        api_versions: helm.api_versions.into_iter().chain(args.api_versions.iter().cloned()).collect(),
        now: clock(args)?,
        is_seed_secret: !args.repeatable,
    })
}

/// The identity of a chart's release, and its name. Helm does not check the namespace, so it stays out of the identity if it
/// is no valid one.
fn chart_identity(args: &Render, namespace: &str) -> Result<(ApplicationId, String), Report> {
    let name = args.name.as_deref().unwrap_or(RELEASE);
    if !template::is_release_name(name) {
        return Err(Report::new(Code::BadName.as_str(), format!("'{name}' is not a valid release name"))
            .hint("lower-case letters, digits, '-' and '.', at most 53, with a letter or digit first and last"));
    }
    let id = names::identity(namespace, name).or_else(|_| names::identity("default", name))?;
    Ok((id, name.to_owned()))
}

/// The identity of a package's application, and the name of its release.
fn package_identity(args: &Render, package: &Package, namespace: &str) -> Result<(ApplicationId, String), Report> {
    let id = local_package::identity_of(&package.manifest, Some(namespace), args.name.as_deref())
        .map_err(|report| report.hint("use another --name or --namespace"))?;
    let name = reconciler::default_release_name(package, namespace, id.name());
    Ok((id, name))
}

/// With `--repeatable`, it is the same for the same release, and for no other.
fn seed(args: &Render, namespace: &str, name: &str) -> Result<Seed, Report> {
    use sha2::Digest as _;
    if args.repeatable {
        return Ok(Seed(sha2::Sha256::digest(format!("{namespace}/{name}")).into()));
    }
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(|error| {
        Report::new(Code::NoRandomness.as_str(), format!("the system's random number generator failed: {error}"))
    })?;
    Ok(Seed(seed))
}

/// The time that `now` returns. Build systems set `SOURCE_DATE_EPOCH` unasked, so it does not make passwords predictable.
fn clock(args: &Render) -> Result<Time, Report> {
    const VARIABLE: &str = "SOURCE_DATE_EPOCH";
    let Some(text) = std::env::var_os(VARIABLE) else {
        return Ok(if args.repeatable { Time(0) } else { reconciler::now() });
    };
    let seconds = text.to_str().and_then(|text| text.trim().parse::<u64>().ok());
    let time = seconds.and_then(|seconds| seconds.checked_mul(1_000)).map(Time);
    time.ok_or_else(|| Report::new(Code::BadTime.as_str(), format!("{VARIABLE} is not a number of seconds since 1970")))
}
