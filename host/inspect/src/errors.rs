//! Errors that the inspect API and its clients report alike.

use barbless_engine::format::spelled;
use barbless_engine::report::{Exit, LOG_IN_HINT, Report};
use barbless_package::reason::Code;

use super::query::Scope;

pub fn not_found(scope: &Scope) -> Report {
    let report = match scope.has_modules() {
        true => Report::new(Code::ModuleNotFound.as_str(), "there is no such Module")
            .hint("barbless get module/ lists them"),
        false => Report::new(Code::ApplicationNotFound.as_str(), "there is no such release")
            .hint("check the name and --namespace; barbless list -A lists all releases, and helm status shows one that Helm manages"),
    };
    report.at(spelled(scope.namespace(), scope.name().unwrap_or_default()))
}

/// An error of the API server, for the user.
#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
pub fn refusal(error: barbless_cluster::Error) -> Report {
    let report = Report::new(error.reason(), error.chain());
    match (&error, error.code()) {
        (barbless_cluster::Error::KindNotServed { .. }, _) => {
            report.hint("is Barbless installed in the cluster of this context?").exit(Exit::NotFound)
        }
        (_, Some(400)) => report.exit(Exit::Usage),
        (_, Some(401)) => report.hint(LOG_IN_HINT).exit(Exit::Denied),
        (_, Some(403)) => report
            .hint("ask an administrator for that permission; `kubectl auth can-i --list -n NAMESPACE` lists yours")
            .exit(Exit::Denied),
        (_, Some(_)) => report,
        (_, None) => report.hint("check the cluster with kubectl cluster-info"),
    }
}
