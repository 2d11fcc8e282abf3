//! What `install`, `upgrade` and `uninstall` show and ask.

use barbless_engine::difference::Difference;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::redaction::sources::SecretSources;
use barbless_engine::report::{Report, printable};
use barbless_engine::review::{Change, Document, ObjectPart};
use barbless_package::grant::Permission;
use barbless_package::grant::difference::describe;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_release::release::ReleaseStatus;

use super::preview::Preview;
use super::release::Release;
use super::{Request, ask};
use crate::commands::debug::Session;
use crate::commands::plan;
use crate::output;

/// Prints a heading and its lines, if there are any.
pub(super) fn section(title: &str, lines: impl IntoIterator<Item = String>) -> Result<(), Report> {
    let lines: String = lines.into_iter().map(|line| format!("  {}\n", printable(&line, false))).collect();
    if lines.is_empty() { Ok(()) } else { output::print(&format!("\n{title}\n{lines}")) }
}

/// Prints the plan.
pub(super) fn show(request: &Request<'_>, preview: &Preview) -> Result<(), Report> {
    let mut review = preview.review.clone();
    if let Some(name) = &request.new_namespace {
        add_namespace(&mut review.document, name);
    }
    output::print(&plan::text::print_for(&review, request.args.dry_run))
}

fn add_namespace(document: &mut Document, name: &str) {
    let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Namespace".to_owned() };
    let target = ObjectRef { gvk, namespace: String::new(), name: name.to_owned() };
    if document.objects.iter().any(|it| it.target == target) {
        return;
    }
    let namespace = ObjectPart {
        target,
        change: Change::Create,
        source: "--create-namespace".to_owned(),
        events: Vec::new(),
        reason: None,
        notes: Vec::new(),
        fields: Vec::new(),
        difference: Difference::default(),
    };
    document.objects.insert(0, namespace);
    document.summary.create += 1;
}

pub(super) fn show_permissions(release: &Release, permissions: &[Permission]) -> Result<(), Report> {
    section("permissions", permissions.iter().map(|it| describe(&release.id, it)))
}

/// Fails `--dry-run` with any problem of its plan.
pub(super) fn end_dry_run(preview: Option<&Preview>) -> Result<(), Report> {
    match preview.and_then(|it| it.review.document.problems.first()) {
        Some(problem) => Err(super::preview::report_of(problem)),
        None => Ok(()),
    }
}

pub(super) fn confirm(question: &str, is_confirmed: bool) -> Result<(), Report> {
    if is_confirmed || output::confirm(question) {
        return Ok(());
    }
    Err(Report::new(Code::ConfirmationRequired.as_str(), "nothing was changed")
        .hint("to go on without a prompt, add --yes"))
}

/// Prints the result, and the chart's notes without the secrets in them. `known` are those of the preview.
pub(super) async fn succeeded(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    known: Option<&Secrets>,
) -> Result<(), Report> {
    let history = ask(session, session.cluster.release_history(&release.id)).await.unwrap_or_default();
    let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed);
    let revision = deployed.map(|it| format!(" as revision {}", it.revision)).unwrap_or_default();
    // An automatic update may have selected another version than the command was given.
    let version = deployed.map_or_else(|| request.manifest.version.to_string(), |it| it.package.1.clone());
    output::print(&format!("\n{release}: {} {version} is deployed{revision}\n", request.manifest.name))?;
    if let Some(record) = deployed.filter(|it| !request.args.hide_notes && !it.notes.trim().is_empty()) {
        let secrets = SecretSources { records: &history, known, ..SecretSources::default() }.secrets();
        let notes = secrets.mask_text(record.notes.trim());
        output::print(&format!("\nNOTES:\n{}\n", printable(&notes, true)))?;
        if notes != record.notes.trim() {
            output::tell(&format!("\n`barbless get notes {release} --show-secrets` prints the redacted parts too"));
        }
    }
    Ok(())
}

/// The cluster of a session, and who applies the release.
pub(super) fn cluster_name(session: &Session, reconciler: &str) -> String {
    format!("{}, {reconciler}", session.description)
}
