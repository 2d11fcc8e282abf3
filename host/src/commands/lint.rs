//! `barbless lint`: loads a package, previews its install and upgrade, and compares what they need with its permissions.

use std::path::Path;

use barbless_engine::reconciler::Grants;
use barbless_engine::report::{Exit, Report};
use barbless_package::grant::needs::{self, permission_list};
use barbless_package::grant::{Grant, Interface};
use barbless_package::reason::Code;

use super::permissions::needs_beyond;
use crate::cli::Permissions;
use crate::cli::authoring::Lint;
use crate::{build, local_package, output};

#[derive(Default)]
struct Findings {
    errors: Vec<String>,
    warnings: Vec<String>,
    /// What the preview could not check, such as a hook that needs HTTP.
    notes: Vec<String>,
}

pub(super) async fn command(
    Lint { package, strict, settings, platform, limits, attachments, source, values, manifests: _ }: Lint,
) -> Result<Exit, Report> {
    let chart = crate::source::resolve(&package, &source).await?;
    let package = chart.path.clone();
    local_package::manifest(&package)?;
    local_package::check_components(&package)?;
    let mut findings =
        findings(&Permissions { settings, platform, limits, attachments, values, ..arguments(&package) }).await;
    findings.warnings.extend(build::overlooked::warnings(&package).iter().map(|it| format!("warning: {it}")));
    let (errors, warnings) = (findings.errors.len(), findings.warnings.len());
    output::print(&format!("{}errors: {errors}, warnings: {warnings}\n", findings.text()))?;
    Ok(if errors > 0 || strict && warnings > 0 { Exit::Failed } else { Exit::Ok })
}

/// Prints the findings of a package whose hooks are built. They fail nothing: it may need settings that dev.yaml lacks.
pub(super) async fn tell_findings(package: &Path) {
    for line in findings(&arguments(package)).await.text().lines() {
        output::tell(&format!("lint: {line}"));
    }
}

fn arguments(package: &Path) -> Permissions {
    Permissions { package: package.to_owned(), ..Permissions::default() }
}

async fn findings(args: &Permissions) -> Findings {
    let mut findings = Findings::default();
    if let Err(report) = Box::pin(findings.collect(args)).await {
        findings.errors.push(report.to_string());
    }
    findings
}

impl Findings {
    async fn collect(&mut self, args: &Permissions) -> Result<(), Report> {
        let manifest = local_package::manifest(&args.package)?;
        let (found, of_attachments) = needs_beyond(args, &manifest, &Grants::AsAsked).await?;
        let missing = found.granted;
        self.notes.extend(found.gaps.iter().map(|it| format!("note: {it}")));
        self.warnings.extend(found.warnings.iter().map(|it| format!("warning: {it}")));
        self.errors
            .extend(found.invalid_objects.iter().map(|it| format!("error[{}]: {it}", Code::BadManifest.as_str())));
        for (name, missing) in of_attachments {
            self.errors.push(format!(
                "error[NotGranted]: attachment '{name}' lacks these permissions; `barbless permissions --write` adds \
                 them to a script:\n{}",
                permission_list(&missing, "  ").trim_end()
            ));
        }
        if !local_package::is_authored(&args.package, &args.attachments) {
            return Ok(());
        }
        if !missing.is_empty() {
            self.errors.push(format!(
                "error[NotGranted]: the manifest lacks these permissions; `barbless permissions --write` adds them:\n{}",
                permission_list(&missing, "  ").trim_end()
            ));
        }
        if manifest.permissions.is_empty() || !self.notes.is_empty() {
            return Ok(());
        }
        let nothing = Grants::Fixed(Grant { interfaces: Interface::ALL.into(), ..Grant::none() });
        let unused = needs::unused(&manifest.permissions, &needs_beyond(args, &manifest, &nothing).await?.0.granted);
        if !unused.is_empty() {
            self.warnings.push(format!(
                "warning: a preview on an empty cluster did not use these permissions; remove them unless events, a \
                 schedule, existing objects or other settings need them:\n{}",
                permission_list(&unused, "  ").trim_end()
            ));
        }
        Ok(())
    }

    fn text(&self) -> String {
        self.errors.iter().chain(&self.warnings).chain(&self.notes).flat_map(|it| [it.as_str(), "\n"]).collect()
    }
}
