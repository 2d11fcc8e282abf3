//! What `install`, `upgrade` and `uninstall` show and ask.

use barbless_domain::grant::Permission;
use barbless_domain::grant::difference::describe;
use barbless_domain::reason::Code;
use barbless_domain::release::ReleaseStatus;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::redaction::sources::SecretSources;
use barbless_engine::report::{Exit, Report, printable};

use super::preview::Preview;
use super::release::Release;
use super::{Request, ask};
use crate::commands::debug::Session;
use crate::commands::plan::{self, Change};
use crate::output::{self, coloured};

/// Prints a heading and its lines, if there are any.
pub(super) fn section(title: &str, lines: impl IntoIterator<Item = String>) -> Result<(), Report> {
    let lines: String = lines.into_iter().map(|line| format!("  {}\n", printable(&line, false))).collect();
    if lines.is_empty() { Ok(()) } else { output::print(&format!("\n{title}\n{lines}")) }
}

/// Prints the plan and the permissions. Only `--dry-run` shows the steps, and the content of new objects.
pub(super) fn show(request: &Request<'_>, release: &Release, preview: &Preview) -> Result<(), Report> {
    let mut plan = preview.plan.clone();
    if !request.args.dry_run {
        plan.stages.clear();
        let new = plan.objects.iter_mut().filter(|it| it.change == Change::Create || !it.events.is_empty());
        new.for_each(|it| (it.difference, it.notes) = Default::default());
    }
    output::print(&plan::text::print(&plan, coloured()))?;
    show_permissions(release, &preview.permissions)?;
    section("attachments", preview.attachments.iter().map(|it| it.summary(&release.id)))?;
    section("DATA IS DELETED", preview.data_loss.iter().flat_map(|it| it.objects.clone()))
}

pub(super) fn show_permissions(release: &Release, permissions: &[Permission]) -> Result<(), Report> {
    section("permissions", permissions.iter().map(|it| describe(&release.id, it)))
}

/// The exit code of `--dry-run`.
pub(super) fn end_dry_run(preview: Option<&Preview>) -> Result<Exit, Report> {
    match preview.and_then(|it| it.plan.problems.first()) {
        Some(problem) => Err(Report::new(&problem.reason, &problem.message).exit(Exit::Failed)),
        None => Ok(Exit::Ok),
    }
}

/// Asks once. `--yes` alone does not confirm a loss of data.
pub(super) fn confirm_apply(request: &Request<'_>, preview: Option<&Preview>) -> Result<(), Report> {
    let (args, loses_data) = (request.args, preview.is_some_and(|it| it.data_loss.is_some()));
    if args.yes && loses_data && !args.allow_data_loss {
        return Err(Report::new(Code::ApprovalRequired.as_str(), "this would delete data; nothing was changed")
            .hint("check the values and the version, or add --allow-data-loss"));
    }
    confirm(if loses_data { "Apply, and delete this data?" } else { "Apply?" }, args.yes)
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
) -> Result<Exit, Report> {
    let history = ask(session, session.cluster.release_history(&release.id)).await.unwrap_or_default();
    let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed);
    let revision = deployed.map(|it| format!(" as revision {}", it.revision)).unwrap_or_default();
    output::print(&format!(
        "\n{release}: {} {} is deployed{revision}\n",
        request.manifest.name, request.manifest.version
    ))?;
    if let Some(record) = deployed.filter(|it| !request.args.hide_notes && !it.notes.trim().is_empty()) {
        let secrets = SecretSources { records: &history, known, ..SecretSources::default() }.secrets();
        let notes = secrets.mask_text(record.notes.trim());
        output::print(&format!("\nNOTES:\n{}\n", printable(&notes, true)))?;
    }
    Ok(Exit::Ok)
}

/// The cluster of a session, and who applies the release.
pub(super) fn cluster_name(session: &Session, reconciler: &str) -> String {
    format!("{}, {reconciler}", session.description)
}
