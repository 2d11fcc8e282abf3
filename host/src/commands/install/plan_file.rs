//! The file of `plan --out` and `upgrade --plan`: a plan for people and tools to review, and what applying it may do.

use std::path::Path;

use barbless_engine::report::{Exit, Report};
use barbless_package::grant::difference::describe;
use barbless_package::reason::Code;
use barbless_release::release::scope::with_changes;
use barbless_release::release::scope::{InputDigests, PlanScope, outdated};
use serde_json::{Value, json};

use super::plan_key::KeySource;
use super::preview::Preview;
use super::release::Release;
use crate::commands::debug::Session;

const KIND: &str = "Plan";
const FORMAT_VERSION: u64 = 3;

enum Format {
    /// Format 1.
    WithoutChanges,
    /// Format 2.
    WithoutKey,
    Current(KeySource),
}

/// The parts of the file that are compared.
pub(super) struct SavedPlan {
    scope: PlanScope,
    application: Value,
    format: Format,
    /// If not, applying it is no request for an upgrade.
    pub(super) makes_revision: bool,
}

impl SavedPlan {
    pub(super) fn has_options_of(&self, inputs: &InputDigests) -> bool {
        self.scope.inputs.options == inputs.options
    }

    /// Fails unless it covers the plan that would be applied now.
    pub(super) async fn check(&self, session: &Session, release: &Release, preview: &Preview) -> Result<(), Report> {
        let mut current = preview.scope.clone();
        match &self.format {
            Format::WithoutChanges => {
                // It has wildcards for the objects that the same package and values now name.
                for permission in preview.permissions.iter().filter(|it| it.names.is_some()) {
                    current.permissions.remove(&describe(&release.id, permission));
                }
                // Less was redacted in it. The digest of the whole values decides.
                if self.scope.inputs.secrets.is_some() && self.scope.inputs.secrets == current.inputs.secrets {
                    current.inputs.values.clone_from(&self.scope.inputs.values);
                }
            }
            Format::WithoutKey => {}
            Format::Current(source) => current.inputs = current.inputs.keyed(&source.key(session).await?),
        }
        self.scope.covers(&current)?;
        // A change of the spec has no revision while it waits or fails to render, or if it changes no object.
        if self.application != spec_version(release) {
            return Err(outdated(&["the Application has changed".to_owned()]).into());
        }
        Ok(())
    }
}

/// Identifies the spec of the release's Application. Null if there is none.
fn spec_version(release: &Release) -> Value {
    let metadata = release.application.as_ref().map(|it| &it["metadata"]);
    metadata.map_or(Value::Null, |it| json!({"uid": it["uid"], "generation": it["generation"]}))
}

/// Deletes an earlier plan, which a pipeline would otherwise take for the result of a command that fails. It refuses other files.
pub(super) fn clear(path: &Path) -> Result<(), Report> {
    let existing =
        if path.is_file() { std::fs::read(path).map_err(|error| not_writable(path, &error))? } else { Vec::new() };
    if !existing.is_empty() && !serde_json::from_slice::<Value>(&existing).is_ok_and(|it| it["kind"] == KIND) {
        return Err(Report::new(Code::BadArguments.as_str(), "the file exists, and is not a saved plan")
            .at(path.display().to_string())
            .hint("pass another path with --out, or delete the file"));
    }
    if existing.is_empty() { Ok(()) } else { std::fs::remove_file(path).map_err(|error| not_writable(path, &error)) }
}

pub(super) async fn write(path: &Path, session: &Session, release: &Release, preview: &Preview) -> Result<(), Report> {
    let plan = json!(preview.review);
    let (source, key) = KeySource::find(session, release.id.namespace(), &plan.to_string()).await?;
    let scope = PlanScope { inputs: preview.scope.inputs.keyed(&key), ..preview.scope.clone() };
    let file = json!({
        "kind": KIND,
        "formatVersion": FORMAT_VERSION,
        "application": spec_version(release),
        "digestKey": source,
        "scope": scope,
        "objectChanges": preview.scope.changes,
        "plan": plan,
    });
    std::fs::write(path, format!("{file:#}\n")).map_err(|error| not_writable(path, &error))
}

fn not_writable(path: &Path, error: &std::io::Error) -> Report {
    Report::of(Code::BadArguments.as_str(), error).at(path.display().to_string()).hint("check the path of --out")
}

pub(super) fn read(path: &Path) -> Result<SavedPlan, Report> {
    let refuse = |message: String| {
        Report::new(Code::BadArguments.as_str(), message)
            .at(path.display().to_string())
            .hint("pass a file that `barbless plan --out FILE` of this version has saved")
            .exit(Exit::Usage)
    };
    let bytes = std::fs::read(path).map_err(|error| refuse(format!("the plan cannot be read: {error}")))?;
    let file: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    if file["kind"] != KIND {
        return Err(refuse("this is not a saved plan".to_owned()));
    }
    let version = &file["formatVersion"];
    let format = match version.as_u64() {
        Some(1) => Format::WithoutChanges,
        Some(2) => Format::WithoutKey,
        Some(FORMAT_VERSION) => Format::Current(
            serde_json::from_value(file["digestKey"].clone())
                .map_err(|error| refuse(format!("the plan is damaged: digestKey: {error}")))?,
        ),
        _ => return Err(refuse(format!("the plan has the format version {version}, not {FORMAT_VERSION}"))),
    };
    let scope =
        with_changes::deserialize(&file).map_err(|error| refuse(format!("the plan is damaged: scope: {error}")))?;
    if !matches!(format, Format::WithoutChanges) && file.get("objectChanges").is_none() {
        return Err(refuse("the plan is damaged: objectChanges is missing".to_owned()));
    }
    Ok(SavedPlan {
        scope,
        format,
        application: file["application"].clone(),
        makes_revision: file["plan"]["action"] != "none",
    })
}
