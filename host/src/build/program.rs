//! Finds and builds hooks that are not Rust crates. Each program becomes one component.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use barbless_package::package::deckhouse::ignored::{GO_COMPONENT, PYTHON_COMPONENT};
use include_dir::Dir;
use serde::Deserialize;

use super::cargo::{Excerpt, wait};
use super::{BuildError, Built, Options, ProgramProblem, TIMEOUT, component, finished, read_bounded, search_path};
use stamp::Stamp;
pub(super) use stamp::has_stamp;

mod custom;
mod go;
pub(super) mod python;
mod stamp;
pub(crate) mod typescript;

/// A folder of `hooks/` with this file is built by the command in it.
pub(super) const BUILD_FILE: &str = "barbless-build.yaml";

#[derive(Debug, Clone, PartialEq, Eq)]
enum Language {
    Go,
    /// The scripts, relative to the package.
    Python(Vec<String>),
    TypeScript,
    Custom,
}

/// The sources of one component.
#[derive(Debug, Clone)]
pub(crate) struct Program {
    package: PathBuf,
    /// Relative to the package.
    folder: String,
    language: Language,
    pub(super) component: PathBuf,
}

/// What a build tool writes to standard output.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Report {
    error: Option<String>,
    notes: Vec<String>,
    folders: Option<BTreeSet<PathBuf>>,
    files: Option<BTreeSet<PathBuf>>,
    settings_check: bool,
    /// Set if the tool itself changed files before it read the sources, as npm does with its lock file.
    sources_read_at_ms: Option<u64>,
}

/// One build, with its temporary folder.
struct Job<'a> {
    program: &'a Program,
    options: &'a Options,
    /// The package, as an absolute path.
    root: PathBuf,
    work: &'a Path,
}

/// The programs of a package. What cannot be read has none.
pub(crate) fn programs(package: &Path) -> Vec<Program> {
    let program = |folder: &str, language, component: &str| Program {
        package: package.to_owned(),
        folder: folder.to_owned(),
        language,
        component: package.join(component),
    };
    let mut found = Vec::new();
    let whole = ["hooks", "images/hooks"].into_iter().find(|it| go::is_program(&package.join(it)));
    found.extend(whole.map(|folder| program(folder, Language::Go, GO_COMPONENT)));
    for folder in children(&package.join("hooks")).into_iter().map(|name| format!("hooks/{name}")) {
        if package.join(&folder).join(BUILD_FILE).is_file() {
            found.push(program(&folder, Language::Custom, &format!("{folder}.wasm")));
        } else if go::is_program(&package.join(&folder)) {
            found.push(program(&folder, Language::Go, &format!("{folder}.wasm")));
        } else if typescript::is_project(&package.join(&folder)) {
            found.push(program(&folder, Language::TypeScript, &format!("{folder}.wasm")));
        }
    }
    let scripts = python::scripts(package);
    if !scripts.is_empty() {
        found.push(program("hooks", Language::Python(scripts), PYTHON_COMPONENT));
    }
    found
}

/// The sorted names in a folder, without hidden ones and without what tools leave there.
pub(super) fn children(folder: &Path) -> Vec<String> {
    let names = fs::read_dir(folder).into_iter().flatten().flatten().filter_map(|it| it.file_name().into_string().ok());
    let is_output =
        |name: &str| name.contains(".wasm") || ["__pycache__", "node_modules", "target", "venv"].contains(&name);
    Vec::from_iter(BTreeSet::from_iter(names.filter(|name| !name.starts_with('.') && !is_output(name))))
}

/// A folder and the folders below it, without following links.
pub(super) fn folders_below(folder: &Path) -> BTreeSet<PathBuf> {
    let inner = children(folder).into_iter().map(|name| folder.join(name)).filter(|it| it.is_dir() && !it.is_symlink());
    inner.flat_map(|it| folders_below(&it)).chain([folder.to_owned()]).collect()
}

impl Program {
    fn is_for_deckhouse(&self) -> bool {
        matches!(self.language, Language::Go | Language::Python(_))
    }

    /// Whether its package may be meant to work without it.
    pub(crate) fn is_optional(&self) -> bool {
        self.is_for_deckhouse() && !self.component.exists()
    }

    fn tools(&self) -> Option<&'static Dir<'static>> {
        match self.language {
            Language::Go => Some(&go::TOOLS),
            Language::Python(_) => Some(&python::TOOLS),
            Language::TypeScript => Some(&typescript::TOOLS),
            Language::Custom => None,
        }
    }

    /// Its component, if that is up to date.
    pub(super) fn current(&self) -> Option<Vec<u8>> {
        let bytes = read_bounded(&self.component).ok()?;
        if self.language == Language::TypeScript && typescript::has_other_interpreter(&bytes) {
            return None;
        }
        let root = super::sources::canonical(&self.package);
        // Another tool's component of that name is replaced only by `--force`, or if the folder has opted in.
        Stamp::is_current(&bytes, &root, self.tools()).unwrap_or_else(|| self.is_for_deckhouse()).then_some(bytes)
    }

    pub(crate) fn build(&self, options: &Options) -> Result<Built, BuildError> {
        let name = self.component.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        let root = super::sources::canonical(&self.package);
        let tools = self.tools();
        if !options.force
            && let Some(bytes) = self.current()
        {
            return Ok(finished(name, &self.component, &bytes, Duration::ZERO, true));
        }
        let (begun, started) = (Instant::now(), std::time::SystemTime::now());
        let work = tempfile::tempdir().map_err(|source| BuildError::Write { path: std::env::temp_dir(), source })?;
        let job = Job { program: self, options, root, work: work.path() };
        job.unpack(tools)?;
        let (wasm, report) = match &self.language {
            Language::Go => go::build(&job)?,
            Language::Python(scripts) => python::build(&job, scripts)?,
            Language::TypeScript => typescript::build(&job)?,
            Language::Custom => custom::build(&job)?,
        };
        let mut bytes = component::encode(&name, &wasm)?;
        if bytes.len() as u64 > component::BYTES_MAX {
            return Err(BuildError::TooLarge { path: self.component.clone(), bytes_max: component::BYTES_MAX });
        }
        Stamp::new(&job.root, report, tools, started).add_to(&mut bytes);
        let hooks = self.package.join("hooks");
        fs::create_dir_all(&hooks).map_err(|source| BuildError::Write { path: hooks, source })?;
        if self.language == Language::Go {
            go::record_build(&self.component, &bytes);
        }
        component::put(&self.component, &bytes)?;
        Ok(finished(name, &self.component, &bytes, begun.elapsed(), false))
    }
}

impl Job<'_> {
    fn folder(&self) -> PathBuf {
        self.root.join(&self.program.folder)
    }

    /// The folder in which tools stay installed.
    fn cache(&self) -> PathBuf {
        barbless_engine::setup::default_cache().map_or_else(|| self.work.join("cache"), |it| it.with_file_name("tools"))
    }

    fn error(&self, problem: ProgramProblem, output: impl Into<String>) -> BuildError {
        let name = self.program.package.join(&self.program.folder).display().to_string();
        BuildError::Program { name, problem, output: output.into() }
    }

    /// Writes `tools/` and `wit/` to the temporary folder.
    fn unpack(&self, tools: Option<&Dir<'_>>) -> Result<(), BuildError> {
        let write = || {
            for folder in ["tools", "wit"] {
                fs::create_dir(self.work.join(folder))?;
            }
            for (name, text) in barbless_sandbox::WIT_FILES {
                fs::write(self.work.join("wit").join(name), text)?;
            }
            tools.map_or(Ok(()), |tools| tools.extract(self.work.join("tools")))
        };
        write().map_err(|source| BuildError::Write { path: self.work.to_owned(), source })
    }

    /// Runs a tool, and returns its standard output. `install` is the hint if it is missing.
    fn run(&self, command: &mut Command, install: &'static str) -> Result<String, BuildError> {
        let program = PathBuf::from(command.get_program());
        // Files, because a process that the tool leaves behind would keep a pipe open.
        let [stdout, stderr] = ["stdout", "stderr"].map(|name| self.work.join(name));
        let create =
            |path: &Path| fs::File::create(path).map_err(|source| BuildError::Write { path: path.to_owned(), source });
        command
            .env("PATH", search_path(self.options))
            .stdin(Stdio::null())
            .stdout(create(&stdout)?)
            .stderr(create(&stderr)?);
        let status = command.spawn().and_then(|mut child| wait(&mut child, self.options.timeout.unwrap_or(TIMEOUT)));
        let excerpt = |path: &Path| fs::File::open(path).map(Excerpt::read).unwrap_or_default();
        match status {
            Ok(Some(status)) if status.success() => Ok(fs::read_to_string(&stdout).unwrap_or_default()),
            Ok(Some(_)) => Err(self.error(ProgramProblem::Failed, excerpt(&stdout) + &excerpt(&stderr))),
            Ok(None) => Err(self.error(ProgramProblem::TimedOut, excerpt(&stderr))),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                Err(self.error(ProgramProblem::ToolMissing(install), format!("{} is not in PATH", program.display())))
            }
            Err(source) => Err(BuildError::Spawn { program, source }),
        }
    }

    /// Runs one of the embedded tools.
    fn report(&self, command: &mut Command, install: &'static str) -> Result<Report, BuildError> {
        let report: Report = serde_json::from_str(&self.run(command, install)?).map_err(|error| {
            self.error(ProgramProblem::Failed, format!("the report of the build is not valid: {error}"))
        })?;
        match report.error {
            Some(problems) => Err(self.error(ProgramProblem::Unsupported, problems)),
            None => Ok(report),
        }
    }

    fn output(&self, name: &str) -> Result<Vec<u8>, BuildError> {
        let path = self.work.join(name);
        fs::read(&path).map_err(|source| BuildError::Read { path, source })
    }
}
