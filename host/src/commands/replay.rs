//! `barbless replay`: a recorded run again, in the sandbox, with the same component or another.
//!
//! Everything that goes into a run is in its record, so the same component does the same to the bit. What comes of the
//! replay is compared with what came of the run before the host judged it: grants and schemas are not asked again, and
//! nothing is carried out.

use std::path::Path;
use std::sync::Arc;

use barbless_engine::redaction::secrets::output::{RunOutput, told, told_of_responses};
use barbless_engine::report::{Exit, Report};
use barbless_engine::run_store::{Recording, component_digest};
use barbless_engine::{bundle, setup};
use barbless_package::attachment::declared_name;
use barbless_package::grant::{Grant, Interface};
use barbless_package::hook::{HookDeclaration, KubernetesBinding};
use barbless_package::identity::ApplicationId;
use barbless_package::limits::LimitOverrides;
use barbless_package::reason::Code;
use barbless_package::run::external::Exchange;
use barbless_package::run::{RunEnd, RunInput, RunOutcome, RunRecord};
use barbless_sandbox::{Component, Recorded, Sandbox};
use serde_json::{Value, json};

use crate::cli::Replay;
use crate::commands::{runs, test};
use crate::output;
use compared::{Comparison, Trace};

mod compared;
mod text;

/// Bytes of a component that is read from a file; the sandbox has its own bound.
const COMPONENT_BYTES: u64 = barbless_package::limits::COMPONENT_BYTES;

/// Runs the command.
///
/// # Errors
/// A report for the user.
pub(crate) async fn command(args: &Replay) -> Result<Exit, Report> {
    let (recording, cache) = if args.data_dir.as_os_str().is_empty() || args.connection.is_given() {
        (Box::pin(super::debug::recording(args)).await?, setup::default_cache())
    } else {
        let archive = runs::open(&args.data_dir)?;
        let read = Recording::read(&archive, runs::find(&archive, args.run)?).map_err(|error| runs::report(&error))?;
        // The data folder of an operator has its own cache.
        let cache = Some(args.data_dir.join("components")).filter(|it| it.is_dir()).or_else(setup::default_cache);
        (read.ok_or_else(|| Recording::not_kept(args.run))?, cache)
    };
    let input = Arc::new(recording.input().ok_or_else(|| Recording::not_kept(args.run))?);
    let kept = recording.component();
    let Recording { record, limits, exchanges, process_options, .. } = recording;
    let (bytes, words) = component(args, kept.clone(), &record)?;
    let sandbox = setup::sandbox(cache)?.with_overrides(LimitOverrides::merged([&limits, &args.limits.overrides()]));
    let (outcome, told) = run(&sandbox, bytes.clone(), &words, &input, &exchanges, process_options).await?;
    let mut notes = Vec::new();
    if args.component.is_some() {
        notes = changed_bindings(&sandbox, kept, &record, bytes.clone()).await;
    }
    if let Some(path) = &args.save_fixture {
        test::save(path, &record, &input, &exchanges, &outcome)?;
        notes.push(format!("the case is in {}", path.display()));
    }
    let recorded = Trace::of_record(&record);
    let replayed = Trace::of_outcome(&outcome, &record);
    let told: Vec<String> = record.told.iter().cloned().chain(told).collect();
    let comparison = Comparison::new(&recorded, &replayed, &input, &told, args.show_secrets);
    for note in &notes {
        tell(note);
    }
    match require_result(&record) {
        Err(_) if args.save_fixture.is_some() => return Ok(Exit::Ok),
        result => result?,
    }
    let component = component_digest(&bytes);
    let document = document(&record, &component, &comparison);
    output::document(args.output, &document, || text::print(&record, &component, &comparison, args.diff))?;
    Ok(if comparison.is_identical() { Exit::Ok } else { Exit::Difference })
}

/// A run that was repeated with its own component.
pub(crate) struct Repeated {
    recording: Recording,
    input: Arc<RunInput>,
    outcome: RunOutcome,
    told: Vec<String>,
}

impl Repeated {
    pub(crate) async fn run(recording: Recording) -> Result<Self, Report> {
        let id = recording.record.id;
        let input = Arc::new(recording.input().ok_or_else(|| Recording::not_kept(id))?);
        let bytes = recording.component().ok_or_else(|| {
            Report::new(
                Code::ComponentNotKept.as_str(),
                format!("the component {} is not kept", recording.record.component),
            )
            .hint("run barbless replay with --package")
        })?;
        let sandbox = setup::sandbox(setup::default_cache())?.with_overrides(recording.limits.clone());
        let words = format!("the component of run {id}");
        let (outcome, mut told) =
            run(&sandbox, bytes, &words, &input, &recording.exchanges, recording.process_options).await?;
        told.extend_from_slice(&recording.record.told);
        Ok(Self { recording, input, outcome, told })
    }

    /// The document of `barbless replay`, redacted.
    pub(crate) fn comparison(&self) -> Result<Value, Report> {
        let record = &self.recording.record;
        require_result(record)?;
        let (recorded, replayed) = (Trace::of_record(record), Trace::of_outcome(&self.outcome, record));
        Ok(document(record, &record.component, &Comparison::new(&recorded, &replayed, &self.input, &self.told, false)))
    }

    /// A file for `barbless test`. It is not redacted.
    pub(crate) fn test_case(&self) -> Result<String, Report> {
        let Recording { record, exchanges, .. } = &self.recording;
        test::with_case("case.yaml", "", record, &self.input, exchanges, &self.outcome)
    }
}

fn document(record: &RunRecord, component: &str, comparison: &Comparison) -> Value {
    json!({
        "run": record.id,
        "application": record.application,
        "hook": record.hook,
        "component": record.component,
        "replayedComponent": component,
        "identical": comparison.is_identical(),
        "parts": comparison.parts,
    })
}

/// One line for people, on standard error.
fn tell(text: &str) {
    let text = barbless_engine::report::printable(text, false);
    // Standard error may be closed; nothing depends on it.
    let _ = std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("{text}\n"));
}

/// Refuses a run that has nothing that a replay could be compared with.
fn require_result(record: &RunRecord) -> Result<(), Report> {
    let why = match record.end {
        RunEnd::Cancelled { .. } => "was stopped before it finished",
        RunEnd::HostFault { .. } => "never started",
        _ => return Ok(()),
    };
    Err(Report::new(Code::NothingToCompare.as_str(), format!("run {} {why}, so it has no result", record.id))
        .hint("replay another run of the hook, or save it as a test case: --save-fixture FILE"))
}

/// The bytes of the component that is to run, and where they come from.
fn component(args: &Replay, kept: Option<Vec<u8>>, record: &RunRecord) -> Result<(Vec<u8>, String), Report> {
    if let Some(path) = &args.component {
        let place = path.display().to_string();
        let bytes = bundle::read_bounded(path, COMPONENT_BYTES).map_err(|report| report.at(place.clone()))?;
        return Ok((bytes, place));
    }
    let words = format!("the component of run {}", record.id);
    if let Some(bytes) = kept {
        return Ok((bytes, words));
    }
    if let Some(package) = &args.package
        && let Some(bytes) = component_in(package, &record.component)?
    {
        return Ok((bytes, words));
    }
    let hint = match &args.package {
        Some(_) => "the components of the package have changed since; compare with one of them: --component NEW.wasm",
        None => "pass the package folder with --package, or another component with --component",
    };
    Err(Report::new(Code::ComponentNotKept.as_str(), format!("the component {} is not kept", record.component))
        .hint(hint))
}

fn component_in(package: &Path, digest: &str) -> Result<Option<Vec<u8>>, Report> {
    let source = bundle::read_application(package)?;
    let found = source
        .iter()
        .filter(|(path, _)| path.starts_with("hooks/"))
        .find(|(_, bytes)| component_digest(bytes) == digest)
        .map(|(_, bytes)| bytes.to_vec());
    Ok(found)
}

async fn load(sandbox: &Sandbox, bytes: Vec<u8>, words: &str) -> Result<Component, Report> {
    sandbox.load(bytes).await.map_err(|error| Report::of(error.reason(), &error).at(words).hint(error.hint()))
}

/// Runs the hook again; the secrets of the input that turn up in what came of it go with the outcome.
async fn run(
    sandbox: &Sandbox,
    bytes: Vec<u8>,
    words: &str,
    input: &Arc<RunInput>,
    exchanges: &[Exchange],
    options: barbless_sandbox::ProcessOptions,
) -> Result<(RunOutcome, Vec<String>), Report> {
    let component = load(sandbox, bytes, words).await?;
    let Some(declaration) = component.hooks().iter().find(|hook| hook.name == declared_name(&input.hook)) else {
        let names: Vec<&str> = component.hooks().iter().map(|hook| hook.name.as_str()).collect();
        return Err(Report::new(Code::HookNotFound.as_str(), format!("there is no hook '{}'", input.hook))
            .at(words)
            .hint(format!("its hooks are: {}", names.join(", "))));
    };
    let instance = &input.instance;
    let identify = if instance.is_module { ApplicationId::module } else { ApplicationId::new };
    let id = identify(&instance.namespace, &instance.name)
        .map_err(|error| Report::new(Code::BadName.as_str(), error.to_string()).exit(Exit::Failed))?;
    // A component that lacks an interface does not run at all, so a recorded run had what it imports. Nothing is carried
    // out, so nothing is to be allowed.
    let prepared = sandbox
        .prepare(&component, &id, &Grant { interfaces: Interface::ALL.into(), ..Grant::none() })
        .map_err(|error| Report::of(error.reason(), &error).at(words).hint(error.hint()))?
        .with_process_options(options);
    let input = &Arc::new(RunInput { trigger: input.trigger.clone().for_hook(declaration), ..RunInput::clone(input) });
    let (outcome, _) = prepared.run_with(input, &Recorded::from(exchanges.to_vec())).await;
    let said = RunOutput::of(&outcome);
    Ok((outcome, [told(input, Some(declaration), &said), told_of_responses(exchanges, &said)].concat()))
}

/// What a changed component watches otherwise than the recorded one: its snapshots would have been others.
async fn changed_bindings(sandbox: &Sandbox, kept: Option<Vec<u8>>, record: &RunRecord, bytes: Vec<u8>) -> Vec<String> {
    // Only a remark depends on it.
    let Some(recorded) = kept else { return Vec::new() };
    let (Ok(old), Ok(new)) = (load(sandbox, recorded, "").await, load(sandbox, bytes, "").await) else {
        return Vec::new();
    };
    let bindings = |component: &Component| -> Vec<KubernetesBinding> {
        let hook = component.hooks().iter().find(|hook| hook.name == record.hook);
        hook.into_iter().flat_map(HookDeclaration::kubernetes).cloned().collect()
    };
    let old = bindings(&old);
    let said = bindings(&new).into_iter().filter_map(|new| {
        let name = &new.name;
        match old.iter().find(|old| old.name == *name) {
            None => Some(format!("binding '{name}' is new: there was no snapshot of it, and the replay has none")),
            Some(old) if old.filter != new.filter => {
                Some(format!("binding '{name}' has a different filter: the replay uses the recorded snapshot"))
            }
            Some(old) if *old != new => {
                Some(format!("binding '{name}' has changed: the replay uses the recorded snapshot"))
            }
            Some(_) => None,
        }
    });
    said.collect()
}
