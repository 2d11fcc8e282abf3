//! Plans as a comment for a pull request. Charts, hooks and manifests have a say in every text, so each one is code.

use barbless_engine::report::{Exit, Report, printable};
use barbless_engine::review::{PlanSource, Review};
use barbless_package::reason::Code;

use crate::cli::Plan;

/// GitHub accepts 65,536 characters.
const BYTES_MAX: usize = 60_000;
const CUT: &str = "… cut; run the command without -o markdown for the rest\n";

/// What is said about one Application or file.
#[derive(Default)]
pub(crate) struct Section {
    pub(crate) title: String,
    pub(crate) summary: String,
    /// What a reviewer must not miss.
    pub(crate) alerts: Vec<&'static str>,
    /// The approvals to add, as YAML.
    pub(crate) approvals: String,
    /// The problems and a diff, which are shown at once.
    pub(crate) changes: String,
    /// The rest, which is folded.
    pub(crate) details: String,
}

impl Section {
    pub(crate) fn of(review: &Review) -> Self {
        let mut review = review.clone();
        // The address of the API server is not for the public.
        if review.source.is_some() || review.document.cluster.contains("://") {
            "that of the kubeconfig".clone_into(&mut review.document.cluster);
        }
        let document = &review.document;
        let alerts = [
            (!review.deleted_data.is_empty(), "deletes data"),
            (!review.changed_secret_keys.is_empty(), "changes a Secret"),
            (!review.new_permissions.is_empty(), "has new permissions"),
            (review.attachment_changes.iter().any(|it| it.starts_with('-')), "removes an attachment"),
            (matches!(review.source, Some(PlanSource::LocalFallback { .. })), "is not the operator's plan"),
            (!document.problems.is_empty(), "fails"),
        ];
        let title = document.application.replacen('.', "/", 1);
        let counts = review.summary().replacen("plan: ", "", 1);
        let alerts = alerts.into_iter().filter_map(|(holds, text)| holds.then_some(text)).collect();
        if review.exit() == Exit::Ok && document.notes.is_empty() {
            return Self { title, summary: "no change".to_owned(), alerts, ..Self::default() };
        }
        let action = if document.action == "none" { "keep" } else { &document.action };
        let previous = review.previous_version.as_ref().map(|it| format!("{it} → ")).unwrap_or_default();
        let summary = format!("{action} {} {previous}{}: {counts}", document.package, document.version);
        let [changes, details] = super::text::print_in_parts(&review);
        Self { title, summary, alerts, changes, details, approvals: String::new() }
    }

    fn needs_review(&self) -> bool {
        [&self.approvals, &self.changes, &self.details].iter().any(|it| !it.is_empty())
    }

    fn heading(&self) -> String {
        let alerts = String::from_iter(self.alerts.iter().map(|it| format!(" **{it}**")));
        format!("\n{} {}{alerts}\n", code(&self.title), code(&self.summary))
    }
}

pub(crate) fn check_flags(args: &Plan) -> Result<(), Report> {
    if args.output == crate::cli::PlanOutput::Markdown && args.show_secrets {
        return Err(
            Report::new(Code::BadArguments.as_str(), "-o markdown never shows secrets").hint("remove --show-secrets")
        );
    }
    Ok(())
}

/// Alerts come first, and the longest details are cut first.
pub(crate) fn print(sections: &[Section]) -> String {
    let mut changed = Vec::from_iter(sections.iter().filter(|it| it.needs_review()));
    changed.sort_by_key(|it| it.alerts.is_empty());
    let unchanged = sections.len() - changed.len();
    let mut share = BYTES_MAX;
    loop {
        let mut text = format!("### Barbless plan\n\n{} to review, {unchanged} unchanged\n", changed.len());
        for section in &changed {
            text += &section.heading();
            text.extend(block("yaml", &section.approvals, share));
            text.extend(block("diff", &section.changes, share));
            let details = block("text", &section.details, share);
            text.extend(details.map(|it| format!("\n<details><summary>Details</summary>\n{it}\n</details>\n")));
        }
        if text.len() <= BYTES_MAX {
            return text;
        }
        if share == 0 {
            return format!("{}\n{CUT}", whole_lines(&text, BYTES_MAX));
        }
        share = share * 3 / 4;
    }
}

fn whole_lines(text: &str, bytes: usize) -> &str {
    if text.len() <= bytes {
        return text;
    }
    text[..text.floor_char_boundary(bytes)].trim_end_matches(|it| it != '\n')
}

fn block(language: &str, text: &str, bytes: usize) -> Option<String> {
    if bytes == 0 || text.is_empty() {
        return None;
    }
    let shown = printable(whole_lines(text, bytes), true);
    let cut = if text.len() > bytes { CUT } else { "" };
    let fence = delimiter(&shown, 3);
    Some(format!("\n{fence}{language}\n{}\n{cut}{fence}\n", shown.trim_end()))
}

fn code(text: &str) -> String {
    let ticks = delimiter(text, 1);
    format!("{ticks} {} {ticks}", printable(text, false))
}

/// More backticks than the text has in a row.
fn delimiter(text: &str, least: usize) -> String {
    "`".repeat(text.split(|it| it != '`').map(|run| run.len() + 1).fold(least, usize::max))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn section(title: &str, details: &str) -> Section {
        Section {
            title: title.to_owned(),
            summary: "upgrade".to_owned(),
            changes: details.to_owned(),
            details: details.to_owned(),
            ..Section::default()
        }
    }

    #[test]
    fn no_text_leaves_its_code() {
        let text = print(&[section("a`\n# b", "````\n</details>\r@all\n")]);
        assert!(text.contains("`` a`\\n# b ``"), "{text}");
        for language in ["diff", "text"] {
            assert!(text.contains(&format!("\n`````{language}\n````\n</details>\\r@all\n`````\n")), "{text}");
        }
    }

    #[test]
    fn a_long_plan_hides_no_other() {
        let last = Section { alerts: vec!["deletes data"], ..section("db", "delete PVC\n") };
        let text = print(&[section("large", &"+ é\n".repeat(50_000)), last]);
        assert!(text.len() <= BYTES_MAX && text.contains(CUT));
        assert!(text[..200].contains("**deletes data**") && text.contains("delete PVC"));
    }
}
