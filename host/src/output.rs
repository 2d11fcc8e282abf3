//! Writes data to standard output and messages to standard error.

use std::io::IsTerminal as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use barbless_engine::report::Report;
use barbless_package::reason::Code;

use crate::cli::Output;

pub(crate) const RED: &str = "\u{1b}[31m";
pub(crate) const GREEN: &str = "\u{1b}[32m";
pub(crate) const YELLOW: &str = "\u{1b}[33m";
pub(crate) const CYAN: &str = "\u{1b}[36m";
pub(crate) const BOLD: &str = "\u{1b}[1m";
pub(crate) const RESET: &str = "\u{1b}[0m";

/// A document as YAML.
///
/// # Errors
/// If it cannot be written as YAML.
pub(crate) fn yaml(document: &impl serde::Serialize) -> Result<String, Report> {
    serde_saphyr::to_string(document)
        .map_err(|error| Report::new(Code::InternalError.as_str(), format!("writing YAML: {error}")))
}

/// Writes data to standard output.
///
/// # Errors
/// If standard output is closed.
pub(crate) fn print(text: &str) -> Result<(), Report> {
    use std::io::Write as _;
    let mut out = std::io::stdout().lock();
    out.write_all(text.as_bytes()).and_then(|()| out.flush()).map_err(|error| {
        // A reader such as `head` has had enough. Without a message, nothing is printed.
        let is_closed = error.kind() == std::io::ErrorKind::BrokenPipe;
        Report::new(
            Code::OutputClosed.as_str(),
            if is_closed { String::new() } else { format!("writing to standard output: {error}") },
        )
    })
}

/// Writes a file. Others may not read a new one.
pub(crate) fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = std::fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    std::io::Write::write_all(&mut file, text.as_bytes())
}

/// One line for people, on standard error.
pub(crate) fn tell(text: &str) {
    // Standard error may be closed; nothing depends on it.
    let _ = std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("{text}\n"));
}

/// Asks a question on the terminal. Without one, the answer is no.
pub(crate) fn confirm(question: &str) -> bool {
    let (stdin, mut answer) = (std::io::stdin(), String::new());
    if stdin.is_terminal() {
        // Standard output may be a pipe.
        let _ = std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("\n{question} [y/N] "));
        return stdin.read_line(&mut answer).is_ok() && matches!(answer.trim(), "y" | "Y" | "yes");
    }
    false
}

pub(crate) fn plain_table() -> comfy_table::Table {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING);
    table
}

/// Colours are for a terminal whose user did not refuse them.
pub(crate) fn coloured() -> bool {
    std::io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

/// Prints a document as JSON or YAML, or the text that `table` makes.
pub(crate) fn document(
    output: Output,
    document: &impl serde::Serialize,
    table: impl FnOnce() -> String,
) -> Result<(), Report> {
    print(&match output {
        Output::Table => table(),
        Output::Yaml => yaml(document)?,
        Output::Json => {
            serde_json::to_string_pretty(document).map_err(|error| Report::of(Code::InternalError.as_str(), &error))?
                + "\n"
        }
    })
}
