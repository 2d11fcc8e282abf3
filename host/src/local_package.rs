//! A package in a local folder, as `dev`, `plan`, `render`, `test` and `permissions` load it.

use std::path::Path;

use barbless_cluster::Cluster;
use barbless_engine::reconciler::{AutoGrant, Grants, Purpose};
use barbless_engine::report::{self, Report};
use barbless_engine::{bundle, files};
use barbless_package::configuration::Trust;
use barbless_package::identity::ApplicationId;
use barbless_package::package::document::Document;
use barbless_package::package::{Manifest, PackageType};
use barbless_package::reason::Code;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::build;
use crate::cli::{AttachFlags, ValueFlags};
use crate::ui::Ui;

/// Version of Kubernetes that the API in this process is like.
pub(crate) const KUBERNETES_VERSION: &str = "v1.37.0";

/// The start of the name of a temporary folder with a downloaded package in it.
pub(crate) const DOWNLOAD_PREFIX: &str = "barbless-download-";

/// `dev.yaml` beside `package.yaml`: what a user of the package would do. Not part of the bundle.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Script {
    /// Settings of the application.
    pub(crate) settings: Map<String, Value>,
    /// `spec.integerSettings`, if value flags gave the settings.
    #[serde(skip)]
    pub(crate) integers: Vec<String>,
    /// Objects that are there before it.
    pub(crate) objects: Vec<Value>,
    /// What `--once` does once it is installed.
    pub(crate) change: Change,
    /// The HTTP requests that `dev` allows.
    pub(crate) grant: Map<String, Value>,
    /// Read by [`crate::local_platform::LocalPlatform`].
    #[serde(rename = "platform")]
    _platform: serde::de::IgnoredAny,
}

impl Script {
    /// The settings before the change, and after it if they differ.
    pub(crate) fn all_settings(&self) -> Vec<Value> {
        let mut changed = self.settings.clone();
        barbless_template::merge(&mut changed, self.change.settings.clone());
        let mut all = vec![Value::Object(self.settings.clone()), Value::Object(changed)];
        all.dedup();
        all
    }
}

/// The change of `--once`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Change {
    /// Merged into the settings.
    pub(crate) settings: Map<String, Value>,
    /// Objects that are made then.
    pub(crate) objects: Vec<Value>,
}

/// Checks the components of a package without running its build, which has no sandbox.
pub(crate) fn check_hooks(package: &Path) -> Result<(), Report> {
    warn_of_overlooked_hooks(package);
    check_components(package)
}

/// The same without warnings about overlooked hooks.
pub(crate) fn check_components(package: &Path) -> Result<(), Report> {
    // What a publisher has left beside the components cannot be built here.
    if is_download(package) {
        return Ok(());
    }
    build::check_components(package).map_err(|error| build_report(&error))
}

fn warn_of_overlooked_hooks(package: &Path) {
    if !is_download(package) {
        build::overlooked::warnings(package).iter().for_each(|it| tracing::warn!("{it}"));
    }
}

/// Brings the components up to date. Go and Python hooks that `barbless build` has never built stay as they are: ignored,
/// with a warning. Many modules can be rendered without them. A package with test cases was written for its hooks.
pub(crate) fn build_hooks(package: &Path, ui: &Ui) -> Result<(), Report> {
    let is_cases = |path: &Path| {
        let is_yaml = path.extension().is_some_and(|it| it == "yaml" || it == "yml");
        is_yaml && files::read_document(path).is_ok_and(|it| it.get("cases").is_some())
    };
    let has_cases = package.join("tests").read_dir().into_iter().flatten().flatten().any(|it| is_cases(&it.path()));
    build_with(package, ui, if has_cases { Unbuilt::Try } else { Unbuilt::Skip })
}

/// The same for commands that test or publish hooks: they also try those that were never built.
pub(crate) fn build_all_hooks(package: &Path, ui: &Ui) -> Result<(), Report> {
    build_with(package, ui, Unbuilt::Try)
}

/// What a command does with Go and Python hooks that were never built.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unbuilt {
    Skip,
    /// Builds them, and warns if that fails.
    Try,
    Require,
}

pub(crate) fn build_with(package: &Path, ui: &Ui, unbuilt: Unbuilt) -> Result<(), Report> {
    warn_of_overlooked_hooks(package);
    // A build runs outside the sandbox, and a downloaded chart can contain sources and a build command.
    if is_download(package) || !build::has_sources(package) {
        return Ok(());
    }
    ui.heading("building hooks");
    let (options, failed) = (build_options(), |error| build_report(&error));
    let mut all = build::build_rust(package, &options).map_err(failed)?;
    for program in build::programs(package) {
        if !program.is_optional() || unbuilt == Unbuilt::Require {
            all.push(program.build(&options).map_err(failed)?);
        } else if unbuilt == Unbuilt::Try {
            let warn = |error: &build::BuildError| tracing::warn!("{error}; run `barbless build` for details");
            all.extend(program.build(&options).inspect_err(warn).ok());
        }
    }
    for built in all {
        let how = if built.skipped { "up to date".to_owned() } else { format!("{:.1} s", built.seconds) };
        ui.heading(&format!("├─ {} ({} bytes, {how})", built.component.display(), built.bytes));
    }
    Ok(())
}

/// Whether a package came from a registry, a repository or a URL.
pub(crate) fn is_download(package: &Path) -> bool {
    let folder = package.parent().and_then(Path::file_name).unwrap_or_default();
    folder.to_string_lossy().starts_with(DOWNLOAD_PREFIX)
}

pub(crate) fn build_report(error: &build::BuildError) -> Report {
    let mut report = Report::of(error.reason(), error);
    if let Some(detail) = error.detail() {
        report.message.push('\n');
        report.message.push_str(detail.trim_end());
    }
    report.hint = error.hint();
    report
}

/// Any value flag replaces the settings of `dev.yaml`.
pub(crate) fn script(package: &Path, values: &ValueFlags) -> Result<Script, Report> {
    let path = package.join("dev.yaml");
    let mut script = if path.is_file() {
        let document = files::read_document(&path)?;
        // An empty file says nothing, as one that is not there.
        let document = if document.is_null() || is_values_file(package, &document) { json!({}) } else { document };
        serde_json::from_value(document).map_err(|error| {
            Report::new(Code::BadDevFile.as_str(), error.to_string())
                .at(path.display().to_string())
                .hint("dev.yaml has platform, grant, settings, objects, and change with settings and objects")
        })?
    } else {
        refuse_dev_yml(package)?;
        Script::default()
    };
    if !values.is_empty() {
        let given = values.read_for(package)?;
        script.settings = given.settings;
        script.integers = given.integers.into_iter().collect();
    }
    Ok(script)
}

/// A chart may have a values file called `dev.yml`.
fn refuse_dev_yml(package: &Path) -> Result<(), Report> {
    let path = package.join("dev.yml");
    let is_values = || bundle::chart::is_chart(package) && !files::read_document(&path).is_ok_and(|it| is_script(&it));
    if !path.is_file() || is_values() {
        return Ok(());
    }
    let report = Report::new(Code::BadDevFile.as_str(), "a file with the extension .yml is not read");
    Err(report.at(path.display().to_string()).hint("rename it to dev.yaml"))
}

fn is_script(document: &Value) -> bool {
    ["settings", "objects", "change", "platform"].iter().any(|key| document.get(key).is_some())
        || document["grant"].get("httpHosts").is_some()
}

/// Charts often have a values file for each environment, and one may be called `dev.yaml`.
fn is_values_file(package: &Path, document: &Value) -> bool {
    let is_values = !is_script(document) && bundle::chart::is_chart(package);
    if is_values {
        tracing::warn!(
            "dev.yaml has no settings, objects, change or platform and is ignored; to use it as values, pass it with --values"
        );
    }
    is_values
}

pub(crate) fn manifest(package: &Path) -> Result<Manifest, Report> {
    let missing = || {
        let hint = match ["package.yml", "module.yml", "Chart.yml"].into_iter().find(|it| package.join(it).exists()) {
            Some(file) => format!("rename {file} to {}", file.replace(".yml", ".yaml")),
            None => "pass the folder of a package or of a Helm chart, or a chart archive (.tgz)".to_owned(),
        };
        Report::new(Code::ManifestMissing.as_str(), "there is no package.yaml and no Chart.yaml")
            .at(package.display().to_string())
            .hint(hint)
    };
    // The default is the current folder, which may be a large one that has nothing to do with a package.
    let is_absent =
        |file| package.join(file).symlink_metadata().is_err_and(|it| it.kind() == std::io::ErrorKind::NotFound);
    if package.is_dir()
        && ["package.yaml", "module.yaml", "Chart.yaml"].into_iter().all(is_absent)
        && !bundle::platform::is_platform(package)
        && bundle::platform::around(package).is_none()
    {
        return Err(missing());
    }
    let source = bundle::platform::read_package(package)?;
    if source.manifest_file().is_none() && !source.is_chart() {
        return Err(missing());
    }
    source.manifest().map_err(|problems| Report::from(report::failure_of(&problems)))
}

/// On a development cluster a bare chart gets what it needs, unless the user gave a grant.
pub(crate) fn auto_grant(package: &Path, grants: &Grants) -> Option<AutoGrant> {
    (*grants == Grants::AsAsked && is_bare_chart(package)).then(|| AutoGrant::new(Purpose::BareChart))
}

fn is_bare_chart(package: &Path) -> bool {
    bundle::platform::read_package(package).is_ok_and(|it| it.is_bare_chart())
}

/// Whether the user works on the package itself, and not only on what they attach to it.
pub(crate) fn is_authored(package: &Path, attachments: &AttachFlags) -> bool {
    attachments.attach.is_empty() || (package.is_dir() && !is_download(package) && !is_bare_chart(package))
}

/// For a command that cannot take a module by itself.
pub(crate) fn refuse_module(manifest: &Manifest, why: &str) -> Result<(), Report> {
    if manifest.package_type == PackageType::Application {
        return Ok(());
    }
    Err(Report::new(Code::WrongPackageType.as_str(), format!("{} is a module: {why}", manifest.name))
        .hint("run barbless dev on the folder that holds modules/; render and test take a single module"))
}

/// The identity of a package that is tried out; a module always has its own name.
pub(crate) fn identity_of(
    manifest: &Manifest,
    namespace: Option<&str>,
    name: Option<&str>,
) -> Result<ApplicationId, Report> {
    let id = match manifest.package_type {
        PackageType::Application => {
            ApplicationId::new(namespace.unwrap_or("default"), name.unwrap_or(&default_name(&manifest.name)))
        }
        PackageType::Module => ApplicationId::module(namespace.unwrap_or(MODULES_NAMESPACE), &manifest.name),
    };
    id.map_err(|error| Report::new(Code::BadName.as_str(), error.to_string()))
}

/// The name of a package as the name of an application: it may be too long for one.
pub(crate) fn default_name(package: &str) -> String {
    package.chars().take(ApplicationId::NAME_MAX).collect::<String>().trim_end_matches('-').to_owned()
}

/// The same for `dev` and `plan`. A chart appends its whole name to a release name that lacks it, so a long name is cut
/// further, to the length of Helm's `release-name`.
pub(crate) fn default_name_at(path: &Path, package: &str) -> String {
    let is_cut = package.len() > ApplicationId::NAME_MAX && bundle::chart::is_chart(path);
    default_name(package.get(..12).filter(|_| is_cut).unwrap_or(package))
}

/// The identity that a user gives with `--name` and `--namespace`.
///
/// # Errors
/// `BadName`, which is wrong usage.
pub(crate) fn identity(namespace: &str, name: &str) -> Result<ApplicationId, Report> {
    ApplicationId::new(namespace, name).map_err(|error| {
        Report::new(Code::BadName.as_str(), error.to_string()).hint("use another --name or --namespace")
    })
}

pub(crate) async fn prepare_cluster(cluster: &Cluster, id: &ApplicationId, script: &Script) -> Result<(), Report> {
    cluster.establish_crds().await?;
    cluster.ensure_namespace(id.namespace()).await?;
    make_objects(cluster, id, &script.objects).await.map_err(|report| {
        match report.code == Code::KindNotServed.as_str() {
            true => {
                report.hint("list its CRD before it; if the package has that CRD, move the object to `change.objects`")
            }
            false => report,
        }
    })
}

pub(crate) async fn make_objects(cluster: &Cluster, id: &ApplicationId, objects: &[Value]) -> Result<(), Report> {
    for object in objects {
        cluster
            .apply_object("barbless-dev", id.namespace(), object)
            .await
            .map_err(|error| Report::from(error).at("dev.yaml"))?;
    }
    Ok(())
}

pub(crate) fn grants(path: Option<&Path>) -> Result<Grants, Report> {
    let Some(path) = path else { return Ok(Grants::AsAsked) };
    // It reports a missing or malformed file as wrong usage.
    files::read_argument(path)?;
    let trust = Document::parse(&path.display().to_string(), &files::read_text(path)?).and_then(|it| Trust::parse(&it));
    trust.map(Grants::Configured).map_err(|problems| {
        let Report { message, hint, .. } = report::failure_of(&problems).into();
        Report { hint, ..Report::new(Code::BadGrants.as_str(), message) }
    })
}

/// Of the modules, as that operator names it.
pub(super) const MODULES_NAMESPACE: &str = "barbless-system-modules";

/// How commands other than `build` build hooks.
fn build_options() -> build::Options {
    build::Options { target_dir: std::env::var_os("BARBLESS_GUEST_TARGET_DIR").map(Into::into), ..Default::default() }
}
