//! Keeps an author's credentials out of a published chart. Unlike other packages, a chart includes hidden files.

use barbless_package::package::PackageSource;
use barbless_package::reason::Code;

use crate::redaction::patterns::find_private_key;
use crate::report::Report;

/// Files and folders in which tools keep credentials.
const NAMES: [&str; 14] = [
    ".aws",
    ".docker",
    ".env",
    ".envrc",
    ".git-credentials",
    ".gnupg",
    ".kube",
    ".netrc",
    ".npmrc",
    ".pgpass",
    ".pypirc",
    ".ssh",
    ".vault-token",
    "kubeconfig",
];
const EXAMPLE_SUFFIXES: [&str; 5] = [".dist", ".example", ".sample", ".template", ".tpl"];

/// Fails instead of leaving the files out, because a template may read them.
pub fn check(chart: &PackageSource) -> Result<(), Report> {
    let found: Vec<_> = chart.iter().filter(|(path, bytes)| is_sensitive(path, bytes)).map(|(path, _)| path).collect();
    if found.is_empty() {
        return Ok(());
    }
    Err(Report::new(
        Code::SensitiveFiles.as_str(),
        format!("these files usually hold credentials: {}", found.join(", ")),
    )
    .hint("list them in .helmignore, or publish them with --include-sensitive-files"))
}

fn is_sensitive(path: &str, bytes: &[u8]) -> bool {
    let path = path.to_lowercase();
    if bytes.is_empty() || EXAMPLE_SUFFIXES.iter().any(|suffix| path.ends_with(suffix)) {
        return false;
    }
    let (is_template, text) = (path.split('/').any(|name| name == "templates"), String::from_utf8_lossy(bytes));
    let by_name = |name: &str| NAMES.contains(&name) || name.starts_with(".env.") || name.contains(".tfstate");
    // Only PEM files: values and READMEs often show the first line of a key as an example.
    (!is_template && path.split('/').any(by_name))
        || (text.trim_start().starts_with("-----BEGIN ") && find_private_key(&text).is_some())
}
