//! `barbless test`: what goes into a hook, and what should come of it, as files beside the package.
//!
//! The package is built and loaded as for an application; each case is one run in the sandbox. What the hook gives back
//! passes the checks of a real run, grants and schemas included, and nothing is carried out.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use barbless_cluster::Cluster;
use barbless_devcluster::{Config, DevCluster};
use barbless_engine::bundle::extensions::EmptyChart;
use barbless_engine::bundle::{self, Bundles, Folder, TESTS_FOLDER};
use barbless_engine::reconciler::{DevRole, Grants, HookTestResult, HookTestRunner, Instance, Role, Services};
use barbless_engine::report::{self, Exit, Report, printable};
use barbless_engine::run_store::shown;
use barbless_engine::setup;
use barbless_package::identity::ApplicationId;
use barbless_package::package::document::Document;
use barbless_package::package::requirement::Platform;
use barbless_package::package::{Manifest, Problem};
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::cli::{AttachFlags, Output, Test};
use crate::output::{self, coloured};
use crate::ui::Ui;
use crate::{attach_flags, local_cluster, local_package};
use case::Case;
use expect::{Actual, Mismatch};
use inputs::Prepared;

mod case;
mod expect;
mod external;
mod facts;
mod inputs;
mod junit;
mod rewrite;
mod save;

pub(crate) use save::{save, with_case};

/// Bytes of one file of cases, as of other files of a package.
const FILE_BYTES: u64 = 1024 * 1024;
/// Problems that are told at once.
const PROBLEMS_MAX: usize = 100;

/// A file of cases.
struct File {
    path: PathBuf,
    text: String,
    document: Document,
    cases: Vec<Case>,
}

/// A case that has run.
#[derive(Debug)]
struct Ran {
    file: String,
    line: u64,
    name: String,
    hook: String,
    seconds: f64,
    mismatches: Vec<Mismatch>,
    log: Vec<String>,
    actual: Actual,
}

/// Runs the command.
///
/// # Errors
/// A report for the user, if cases cannot be run. A case that fails is no error.
pub(crate) async fn command(args: &Test) -> Result<Exit, Report> {
    // What costs nothing is checked before hooks are built.
    if attach_flags::is_script(&args.package) && args.package.is_file() {
        let hint = format!("run barbless test --attach {}", args.package.display());
        return Err(Report::new(Code::BadArguments.as_str(), "a script is not a package").hint(hint));
    }
    args.attachments.read()?;
    let files = files(args)?;
    let wanted = |case: &Case| args.names.is_empty() || args.names.iter().any(|name| case.name.contains(name));
    let count = files.iter().flat_map(|file| &file.cases).filter(|case| wanted(case)).count();
    if count == 0 {
        let place = attached_case_files(args).pop_first().unwrap_or_else(|| args.package.join(TESTS_FOLDER));
        let (message, hint) = match files.iter().any(|file| !file.cases.is_empty()) {
            true => ("no case matches that name", "a name matches any case whose name contains it"),
            false => (
                "there are no test cases",
                "write some, or create one from a run: barbless replay RUN --save-fixture FILE",
            ),
        };
        return Err(Report::new(Code::NoTests.as_str(), message).at(place.display().to_string()).hint(hint));
    }
    let mut bench = Bench::open(args).await?;
    let result = run_all(&mut bench, &files, wanted).await;
    bench.devcluster.stop().await;
    let mut ran = result?;
    if args.update {
        update(&files, &mut ran)?;
    }
    if let Some(path) = &args.junit {
        std::fs::write(path, junit::report(&bench.manifest.name, &ran)).map_err(|error| {
            Report::new(Code::FileUnwritable.as_str(), error.to_string()).at(path.display().to_string())
        })?;
    }
    output::print(&printed(&ran, args.output)?)?;
    Ok(if ran.iter().all(|one| one.mismatches.is_empty()) { Exit::Ok } else { Exit::ChecksFailed })
}

fn read_text(path: &Path) -> Result<String, Report> {
    let place = path.display().to_string();
    let bytes = bundle::read_bounded(path, FILE_BYTES).map_err(|report| report.at(place.clone()).exit(Exit::Usage))?;
    let text = barbless_yaml::decode(&bytes).map(String::from);
    text.map_err(|error| Report::new(Code::NotUtf8.as_str(), error.to_string()).at(place).exit(Exit::Usage))
}

/// `NAME.test.yaml` for each attached file and script, whether it exists or not.
fn attached_case_files(args: &Test) -> BTreeSet<PathBuf> {
    let all = args.attachments.attach.iter().cloned().chain(args.attachments.files().scripts.into_values());
    all.map(|it| it.with_extension("test.yaml")).collect()
}

/// The YAML files in `tests/`, in the order of their names.
fn package_case_files(args: &Test) -> Result<Vec<PathBuf>, Report> {
    let folder = args.package.join(TESTS_FOLDER);
    if !folder.is_dir() {
        // Whether it is the package that is missing is said where packages are read.
        manifest(args)?;
        return Ok(Vec::new());
    }
    let failed = |error: std::io::Error| {
        Report::new(Code::FileUnreadable.as_str(), error.to_string()).at(folder.display().to_string())
    };
    let mut paths = Vec::new();
    for entry in std::fs::read_dir(&folder).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        if path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml") && path.is_file() {
            paths.push(path);
        }
    }
    paths.sort();
    // The chart that something is attached to can have the suites of helm-unittest there.
    let is_suite = |path: &Path| barbless_engine::files::read_document(path).is_ok_and(|it| it.get("tests").is_some());
    paths.retain(|path| args.attachments.attach.is_empty() || !is_suite(path));
    Ok(paths)
}

/// `None` if attachments are tested without a package.
fn manifest(args: &Test) -> Result<Option<Manifest>, Report> {
    let may_lack_package = !args.attachments.attach.is_empty() && args.package == Path::new(".");
    match local_package::manifest(&args.package) {
        Err(report) if may_lack_package && report.code == Code::ManifestMissing => Ok(None),
        result => result.map(Some),
    }
}

/// Reads all files of cases.
fn files(args: &Test) -> Result<Vec<File>, Report> {
    let mut paths = package_case_files(args)?;
    paths.extend(attached_case_files(args).into_iter().filter(|it| it.exists()));
    let (mut files, mut problems) = (Vec::new(), Vec::new());
    for path in paths {
        let text = read_text(&path)?;
        let parsed = Document::parse(&path.display().to_string(), &text)
            .and_then(|document| case::parse(&document).map(|cases| (document, cases)));
        match parsed {
            Ok((document, cases)) => files.push(File { path, text, document, cases }),
            Err(found) => problems.extend(found),
        }
    }
    if problems.is_empty() { Ok(files) } else { Err(bad(problems)) }
}

/// Bad cases, as one report.
fn bad(mut problems: Vec<Problem>) -> Report {
    let more = problems.len().saturating_sub(PROBLEMS_MAX);
    problems.truncate(PROBLEMS_MAX);
    let mut report = Report::from(report::failure_of(&problems)).exit(Exit::Usage);
    if more > 0 {
        report.message.push_str(&format!("\nand {more} more problems"));
    }
    report
}

/// Where cases run.
struct Bench {
    /// `None` for attachments without a package.
    package: Option<PathBuf>,
    attachments: AttachFlags,
    manifest: Manifest,
    grants: Grants,
    services: Arc<Services>,
    devcluster: DevCluster,
    trials: BTreeMap<ApplicationId, Arc<HookTestRunner>>,
    _platform: watch::Sender<Platform>,
}

impl Bench {
    async fn open(args: &Test) -> Result<Self, Report> {
        let manifest = manifest(args)?;
        let grants = local_package::grants(args.grants.as_deref())?;
        let package = manifest.is_some().then(|| args.package.clone());
        let manifest = manifest.map_or_else(|| EmptyChart::source().manifest(), Ok).map_err(bad)?;
        if let Some(package) = &package {
            local_package::build_all_hooks(package, &Ui::new(true))?;
        }
        // Only kinds and their scopes are asked of it.
        let config = Config { controllers: false, ..Config::default() };
        let devcluster =
            DevCluster::start(config).await.map_err(|error| Report::of(Code::DevClusterFailed.as_str(), &error))?;
        let cluster = Cluster::new(local_cluster::client_of(&devcluster));
        let (platform, facts) = watch::channel(Platform::default());
        let sandbox =
            setup::development_sandbox(setup::default_cache())?.with_overrides(grants.limits(args.limits.overrides()));
        let services = Services::temporary(cluster, sandbox, "test", facts);
        let trials = BTreeMap::new();
        Ok(Self {
            package,
            attachments: args.attachments.clone(),
            manifest,
            grants,
            services,
            devcluster,
            trials,
            _platform: platform,
        })
    }

    async fn trial(&mut self, case: &Case) -> Result<Arc<HookTestRunner>, Report> {
        let (namespace, name) = &case.application;
        let id = local_package::identity_of(&self.manifest, namespace.as_deref(), name.as_deref())?;
        if let Some(trial) = self.trials.get(&id) {
            return Ok(Arc::clone(trial));
        }
        if id.is_module() {
            self.attachments.refuse_for_modules()?;
        }
        let role = Role::Dev(DevRole {
            auto_grant: self.package.as_ref().and_then(|it| local_package::auto_grant(it, &self.grants)),
            repositories: Some(self.attachments.repositories(&self.services.cluster)),
            ..DevRole::default()
        });
        let bundles: Arc<dyn Bundles> = match &self.package {
            Some(package) => Arc::new(Folder::new(package)),
            None => Arc::new(EmptyChart),
        };
        let instance = Instance::launch(role, id.clone(), bundles, self.grants.clone());
        let mut input = ApplicationInput::of_version(&self.manifest.version.to_string(), Value::Null);
        self.attachments.read()?.unwrap_or_default().write(&mut input.spec);
        let trial = Arc::new(Box::pin(HookTestRunner::load(Arc::clone(&self.services), instance, input)).await?);
        self.trials.insert(id, Arc::clone(&trial));
        Ok(trial)
    }
}

/// A case that can run.
struct Ready<'a> {
    file: &'a File,
    case: &'a Case,
    trial: Arc<HookTestRunner>,
    prepared: Prepared,
}

async fn run_all(bench: &mut Bench, files: &[File], wanted: impl Fn(&Case) -> bool) -> Result<Vec<Ran>, Report> {
    let (mut ready, mut problems) = (Vec::new(), Vec::new());
    for file in files {
        for case in file.cases.iter().filter(|case| wanted(case)) {
            let place = file.document.place(&case.pointer).map_or(0, |place| place.line);
            let trial = bench.trial(case).await.map_err(|report| match (report.exit, &report.place) {
                (Exit::Usage, None) => report.at(format!("{}:{place}", file.document.file)),
                _ => report,
            })?;
            match inputs::prepare(case, &file.document, &trial).await {
                Ok(prepared) => ready.push(Ready { file, case, trial, prepared }),
                Err(found) => problems.extend(found),
            }
        }
    }
    if !problems.is_empty() {
        return Err(bad(problems));
    }
    let mut ran = Vec::new();
    for Ready { file, case, trial, prepared } in ready {
        let begun = Instant::now();
        let base = trial.with_subcharts(prepared.values.without_hooks());
        let responder = external::CaseResponder::new(case, &prepared.input, &base, &bench.services.cluster);
        let tried = Box::pin(trial.run(&prepared.input, &prepared.values, &responder)).await?;
        let seconds = begun.elapsed().as_secs_f64();
        let actual = actual_of(tried);
        ran.push(Ran {
            file: file.document.file.clone(),
            line: file.document.place(&case.pointer).map_or(0, |place| place.line),
            name: case.name.clone(),
            hook: case.hook.clone(),
            seconds,
            mismatches: expect::compare(&case.expect, &actual),
            log: actual.logs.clone(),
            actual,
        });
    }
    Ok(ran)
}

/// What came of a run as the host sees it.
fn actual_of(tried: HookTestResult) -> Actual {
    let HookTestResult { outcome, operations, refused, values } = tried;
    let refused = refused.map(|failure| {
        let mut error = json!({"code": failure.reason, "message": failure.message});
        if let Some(hint) = failure.hint {
            error["hint"] = json!(hint);
        }
        error
    });
    let error = refused.or_else(|| shown::error(&outcome.end));
    let changes = if error.is_none() { outcome.stored_changes() } else { Default::default() };
    Actual {
        answer: outcome.reply.as_ref().map(|reply| reply.document()).unwrap_or_default(),
        changed: save::excerpt(&values, &changes),
        metrics: if error.is_none() { shown::measurements(&outcome.metrics) } else { Vec::new() },
        error,
        operations: operations.iter().map(shown::operation).collect(),
        values: (*values).clone(),
        logs: outcome.log.iter().map(ToString::to_string).collect(),
    }
}

/// Rewrites the expectations of cases that fail, and compares again.
fn update(files: &[File], ran: &mut [Ran]) -> Result<(), Report> {
    for file in files {
        let mut changes = Vec::new();
        for one in ran.iter().filter(|one| one.file == file.document.file) {
            let Some(case) = file.cases.iter().find(|case| case.name == one.name) else { continue };
            let written = file.document.value.pointer(&case.pointer).and_then(|case| case.get("expect")).is_some();
            if !one.mismatches.is_empty() || !written {
                changes.push((case, expect::updated(&case.expect, written, &one.actual)));
            }
        }
        if changes.is_empty() {
            continue;
        }
        let text = rewrite::expectations(&file.document, &file.text, &changes)?;
        rewrite::write(&file.path, &text)?;
        let document = Document::parse(&file.document.file, &text).map_err(bad)?;
        let cases = case::parse(&document).map_err(bad)?;
        for one in ran.iter_mut().filter(|one| one.file == file.document.file) {
            if let Some(case) = cases.iter().find(|case| case.name == one.name) {
                one.mismatches = expect::compare(&case.expect, &one.actual);
            }
        }
        let count = changes.len();
        let cases = if count == 1 { "case" } else { "cases" };
        // Standard error may be closed; nothing depends on it.
        let _ = std::io::Write::write_fmt(
            &mut std::io::stderr(),
            format_args!("{}: {count} {cases} rewritten\n", printable(&file.document.file, false)),
        );
    }
    Ok(())
}

fn printed(ran: &[Ran], output: Output) -> Result<String, Report> {
    let failed = ran.iter().filter(|one| !one.mismatches.is_empty()).count();
    if output == Output::Table {
        return Ok(text(ran, failed));
    }
    let cases: Vec<Value> = ran
        .iter()
        .map(|one| {
            let mismatches = one
                .mismatches
                .iter()
                .map(|it| json!({"part": it.part, "message": it.message, "difference": it.difference}));
            json!({
                "file": one.file, "line": one.line, "name": one.name, "hook": one.hook,
                "ok": one.mismatches.is_empty(), "seconds": one.seconds,
                "mismatches": mismatches.collect::<Vec<_>>(), "log": one.log,
            })
        })
        .collect();
    let document = json!({"passed": ran.len() - failed, "failed": failed, "cases": cases});
    match output {
        Output::Yaml => output::yaml(&document),
        _ => Ok(format!("{document:#}\n")),
    }
}

fn text(ran: &[Ran], failed: usize) -> String {
    let mut text = String::new();
    for one in ran {
        let mark = if one.mismatches.is_empty() { "ok  " } else { "FAIL" };
        let line = format!("{mark} {}: {} ({:.1} ms)", one.hook, one.name, one.seconds * 1000.0);
        text.push_str(&printable(&line, false));
        text.push('\n');
        if one.mismatches.is_empty() {
            continue;
        }
        // Writing to a String cannot fail.
        let _ = writeln!(text, "     {}:{}", printable(&one.file, false), one.line);
        for mismatch in &one.mismatches {
            let _ = writeln!(text, "     {}: {}", mismatch.part, printable(&mismatch.message, false));
            if !mismatch.difference.is_empty() {
                text.push_str("     --- expected\n     +++ found\n");
                let mut lines = String::new();
                crate::difference::difference(&mut lines, &mismatch.difference, coloured());
                lines.lines().for_each(|line| text.push_str(&format!("   {line}\n")));
            }
        }
        for line in &one.log {
            let _ = writeln!(text, "     log: {}", printable(line, false));
        }
    }
    let _ = writeln!(text, "{} passed, {failed} failed", ran.len() - failed);
    text
}
