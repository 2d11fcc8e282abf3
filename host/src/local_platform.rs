//! The platform that `dev`, `plan`, `render` and `permissions` see: that of `--platform`, else that of `dev.yaml`, else an
//! assumed one.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use barbless_engine::bundle::platform::{around, read_package};
use barbless_engine::files;
use barbless_engine::report::{Exit, Report, failure_of};
use barbless_package::configuration::{Configuration, KIND};
use barbless_package::limits::GuestLimits;
use barbless_package::package::Package;
use barbless_package::package::deckhouse::assumptions;
use barbless_package::package::module::folder::GLOBAL_HOOKS;
use barbless_package::package::requirement::Platform;
use barbless_package::reason::Code;
use barbless_package::values::{self, Patches};
use serde_json::{Value, json};

/// A platform, and what was assumed about it.
#[derive(Debug, Default)]
pub(crate) struct LocalPlatform {
    pub(crate) platform: Platform,
    /// For the user, one line each.
    pub(crate) notes: Vec<String>,
}

impl LocalPlatform {
    /// The platform of the package in `folder`. `file` is the value of `--platform`.
    pub(crate) fn of_package(folder: &Path, file: Option<&Path>, kube_version: &str) -> Result<Self, Report> {
        Self::of_packages(folder, &[folder.to_owned()], file, kube_version)
    }

    /// The platform that several packages share. `folder` may hold a `dev.yaml`.
    pub(crate) fn of_packages(
        folder: &Path,
        packages: &[PathBuf],
        file: Option<&Path>,
        kube_version: &str,
    ) -> Result<Self, Report> {
        // A package that does not load is reported by the command when it gets there.
        let loaded: Vec<_> =
            packages.iter().filter_map(|it| Some((it, Package::load(read_package(it).ok()?).ok()?))).collect();
        let packages: Vec<_> = loaded.iter().map(|(folder, package)| (folder.as_path(), package)).collect();
        Ok(Self::complete(described(folder, file)?, is_operator_configuration(file), &packages, kube_version))
    }

    /// Assumes what the user did not describe. With `has_all_values`, no placeholder is added to the described values.
    pub(crate) fn complete(
        described: Option<Platform>,
        has_all_values: bool,
        packages: &[(&Path, &Package)],
        kube_version: &str,
    ) -> Self {
        let mut notes = Vec::new();
        let mut platform = described.unwrap_or_else(|| {
            let mut platform = Platform::default();
            let assumed =
                assumptions::meet_requirements(&mut platform, &Vec::from_iter(packages.iter().map(|it| it.1)));
            if !assumed.is_empty() {
                notes.push(format!(
                    "assuming that the requirements are met: {}; describe a platform in dev.yaml or with --platform",
                    assumed.join(", ")
                ));
            }
            platform
        });
        platform.kubernetes_version = Platform::parse_server_version(kube_version).ok();
        for (folder, package) in packages.iter().filter(|(_, package)| assumptions::needs_platform_values(package)) {
            let given = platform.values.clone();
            if given.is_empty() || !has_all_values {
                assumptions::add_placeholder_values(&mut platform);
            }
            if platform.values != given {
                notes.push(
                    "using placeholder global values where platform.values of dev.yaml or --platform sets none"
                        .to_owned(),
                );
            }
            if assumptions::add_placeholder_images(&mut platform, package, image_folders(folder)) {
                notes.push(format!("using placeholder images: {} has no images_digests.json", package.manifest.name));
            }
        }
        Self { platform, notes }
    }

    /// Logs the notes and returns the platform.
    pub(crate) fn announce(self) -> Platform {
        for note in &self.notes {
            tracing::warn!("{note}");
        }
        self.platform
    }
}

/// The platform that the user described. A module without a `dev.yaml` uses the one beside `modules/`.
pub(crate) fn described(folder: &Path, file: Option<&Path>) -> Result<Option<Platform>, Report> {
    if let Some(file) = file {
        let document = files::read_argument(file)?;
        let is_wrapped = document["kind"] == KIND || document.get("platform").is_some();
        let section = if is_wrapped { &document["platform"] } else { &document };
        return parse(file, section).map(Some).map_err(|report| report.exit(Exit::Usage));
    }
    let folders = [folder.to_owned()].into_iter().chain(around(folder).map(|(platform, _)| platform));
    let Some(file) = folders.map(|it| it.join("dev.yaml")).find(|it| it.is_file()) else { return Ok(None) };
    let document = files::read_document(&file)?;
    document.get("platform").filter(|it| !it.is_null()).map(|section| parse(&file, section)).transpose()
}

/// Whether `--platform` is the configuration of an operator, which would see no other values than those in it.
pub(crate) fn is_operator_configuration(file: Option<&Path>) -> bool {
    file.is_some_and(|file| files::read_argument(file).is_ok_and(|document| document["kind"] == KIND))
}

/// Reads the section by the rules of the operator's configuration.
pub(crate) fn parse(file: &Path, section: &Value) -> Result<Platform, Report> {
    let configuration = json!({"kind": KIND, "platform": section}).to_string();
    Configuration::parse(&file.display().to_string(), &configuration).map(|it| it.platform).map_err(|mut problems| {
        for problem in &mut problems {
            // The positions are those of the JSON text above.
            (problem.line, problem.column) = (None, None);
        }
        Report::new(Code::BadPlatform.as_str(), failure_of(&problems).message)
            .hint(r#"a platform looks like {version: "1.77", modules: {cert-manager: "1.0"}, values: {}}; quote the versions"#)
    })
}

fn image_folders(package: &Path) -> Vec<String> {
    let entries = package.join("images").read_dir().into_iter().flatten().flatten();
    entries.filter(|it| it.path().is_dir()).filter_map(|it| it.file_name().into_string().ok()).collect()
}

/// The defaults of the global hooks beside a module.
pub(crate) fn global_defaults(module: &Path) -> Result<Arc<Value>, Report> {
    let folder = around(module).map(|(dir, _)| dir.join(GLOBAL_HOOKS)).filter(|it| it.is_dir());
    let Some(folder) = folder else { return Ok(Arc::default()) };
    let global = Package::load(read_package(&folder)?)
        .map_err(|problems| Report::from(failure_of(&problems)).at(folder.display().to_string()))?;
    match values::compute(&global, &Value::Null, &Patches::EMPTY, None, GuestLimits::default().values_bytes) {
        Ok(defaults) => Ok(defaults.values),
        Err(problems) => {
            tracing::warn!(why = failure_of(&problems).message, "the global values have no defaults");
            Ok(Arc::default())
        }
    }
}
