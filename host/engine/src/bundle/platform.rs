//! Reads the folder of a platform: `global-hooks/` and `modules/`.

use std::path::{Path, PathBuf};

use barbless_package::identity::ApplicationId;
use barbless_package::limits::{MODULES_PER_PLATFORM, PLATFORM_BYTES};
use barbless_package::package::module::folder::{Files, GLOBAL_HOOKS, MODULES, bundle_of, switch_files, with_manifest};
use barbless_package::package::{MANIFEST, MODULE_MANIFEST, PackageSource, Problem};
use barbless_package::reason::Code;

use crate::report::{Exit, Report, failure_of};

pub use barbless_package::package::module::folder::Folder;

/// Reads and checks a platform.
///
/// # Errors
/// All problems of all modules. A platform is never read in part: a module that is left out would be uninstalled.
pub fn read(dir: &Path, bundle: &str, edition: Option<&str>) -> Result<Folder, Report> {
    let mut files = Files::default();
    let mut problems = Vec::new();
    let mut bytes = 0;
    for path in packages(dir)? {
        let Ok(source) = super::read(&path).map_err(|report| problems.push(problem(report))) else { continue };
        bytes += source.iter().map(|(_, file)| file.len()).sum::<usize>();
        if bytes > PLATFORM_BYTES {
            let message = format!("its modules have more than {PLATFORM_BYTES} bytes");
            return Err(Report::new(Code::PlatformTooLarge.as_str(), message).at(dir.display().to_string()));
        }
        if path == dir.join(GLOBAL_HOOKS) {
            files.global = source;
        } else {
            files.modules.insert(path.file_name().unwrap_or_default().to_string_lossy().into_owned(), source);
        }
    }
    let switches = read_switches(dir).map_err(|report| problems.push(problem(report))).unwrap_or_default();
    files.switches = switches.clone();
    let checked = |folder: Folder| folder.check_bundle(bundle, &switches).map(|()| folder).map_err(|it| vec![it]);
    match Folder::load(files, bundle, edition).and_then(checked) {
        Ok(folder) if problems.is_empty() => {
            for warning in folder.unmatched_switches(bundle, &switches) {
                tracing::warn!("{warning}");
            }
            Ok(folder)
        }
        loaded => {
            let on_disk = |problem: Problem| Problem { file: dir.join(&problem.file).display().to_string(), ..problem };
            problems.extend(loaded.err().into_iter().flatten().map(on_disk));
            Err(failure_of(&problems).into())
        }
    }
}

/// Reads `modules/values.yaml` and the values files of all bundles.
pub fn read_switches(dir: &Path) -> Result<PackageSource, Report> {
    let modules = dir.join(MODULES);
    let unreadable =
        |error: std::io::Error| Report::of(Code::NoModules.as_str(), &error).at(modules.display().to_string());
    let ([common, _], mut files) = (switch_files(""), PackageSource::new());
    for entry in modules.read_dir().map_err(unreadable)? {
        let file = format!("{MODULES}/{}", entry.map_err(unreadable)?.file_name().to_string_lossy());
        if file == common || bundle_of(&file).is_some() {
            let path = dir.join(&file);
            let bytes =
                super::read_bounded(&path, super::FILE_BYTES).map_err(|it| it.at(path.display().to_string()))?;
            files.insert(&file, bytes).map_err(|problem| failure_of(&[problem]))?;
        }
    }
    Ok(files)
}

/// The folders of the global hooks, if there are any, and of the modules.
pub fn packages(dir: &Path) -> Result<Vec<PathBuf>, Report> {
    let modules = dir.join(MODULES);
    let place = modules.display().to_string();
    let none = |why: String| {
        let hint = "pass the folder that holds modules/NAME/; if it is a mount, check the volume";
        Report::new(Code::NoModules.as_str(), why).at(&place).hint(hint)
    };
    let mut found = Vec::new();
    for entry in modules.read_dir().map_err(|error| none(error.to_string()))? {
        let entry = entry.map_err(|error| none(error.to_string()))?;
        // A link that leads nowhere counts, and fails when it is read.
        if !super::is_hidden(&entry.file_name().to_string_lossy()) && !entry.path().is_file() {
            found.push(entry.path());
        }
        if found.len() > MODULES_PER_PLATFORM {
            return Err(Report::new(
                Code::TooManyModules.as_str(),
                format!("more than {MODULES_PER_PLATFORM} modules"),
            )
            .at(&place));
        }
    }
    if found.is_empty() {
        return Err(none("there is no module".to_owned()));
    }
    found.extend(Some(dir.join(GLOBAL_HOOKS)).filter(|path| is_there(path)));
    found.sort();
    Ok(found)
}

/// Whether a folder is meant as a platform, and not as a package or a chart.
pub fn is_platform(dir: &Path) -> bool {
    let has = |name: &str| dir.join(name).exists();
    [MODULES, GLOBAL_HOOKS].into_iter().any(has) && ![MANIFEST, MODULE_MANIFEST, "Chart.yaml"].into_iter().any(has)
}

/// The platform that a folder is a part of, and what the part is called if it has no manifest.
pub fn around(folder: &Path) -> Option<(PathBuf, String)> {
    let folder = folder.canonicalize().ok()?;
    let (parent, name) = (folder.parent()?, folder.file_name()?.to_str()?);
    if name == GLOBAL_HOOKS {
        return Some((parent.to_owned(), ApplicationId::GLOBAL.to_owned()));
    }
    Some((parent.parent().filter(|_| parent.ends_with(MODULES))?.to_owned(), name.to_owned()))
}

/// Reads a package that a command was pointed at. A part of a platform needs no manifest.
pub fn read_package(folder: &Path) -> Result<PackageSource, Report> {
    if is_platform(folder) {
        return Err(Report::new(Code::NoPackage.as_str(), "this is a platform, and the command takes one package")
            .at(folder.display().to_string())
            .hint("pass its global-hooks/ or a folder of its modules/; barbless dev runs all of it")
            .exit(Exit::Usage));
    }
    match around(folder) {
        Some((_, name)) => Ok(with_manifest(&name, super::read(folder)?)),
        None if folder.join(MODULE_MANIFEST).is_file() => {
            let absolute = folder.canonicalize().unwrap_or_default();
            Ok(with_manifest(&absolute.file_name().unwrap_or_default().to_string_lossy(), super::read(folder)?))
        }
        None => super::read_application(folder),
    }
}

/// What cannot be looked at is not taken for absent.
fn is_there(path: &Path) -> bool {
    !path.symlink_metadata().is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound)
}

fn problem(report: Report) -> Problem {
    let Report { code: reason, message, place, hint, exit: _ } = report;
    Problem { reason, file: place.unwrap_or_default(), line: None, column: None, path: String::new(), message, hint }
}
