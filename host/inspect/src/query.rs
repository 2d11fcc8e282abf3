//! What is asked, and how questions and errors look on the wire.

use barbless_engine::report::{Exit, Report};
use barbless_package::identity::{ApplicationId, BadName, dns_label};
use barbless_package::reason::Code;
use http::{StatusCode, Uri};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Every path of the inspect API begins with it.
pub const ROOT: &str = "/api/v1";
/// Bytes of one answer: twice the largest ring of run records.
pub const ANSWER_BYTES: usize = 64 * 1024 * 1024;

const STATUSES: [(Exit, StatusCode); 5] = [
    (Exit::Usage, StatusCode::BAD_REQUEST),
    (Exit::Denied, StatusCode::FORBIDDEN),
    (Exit::Denied, StatusCode::UNAUTHORIZED),
    (Exit::NotFound, StatusCode::NOT_FOUND),
    (Exit::TimedOut, StatusCode::GATEWAY_TIMEOUT),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Query {
    pub scope: Scope,
    pub view: View,
    pub options: Options,
}

/// Which applications or modules. It is what access is checked for, and nothing else selects any. No scope has both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    All,
    Namespace(String),
    One(ApplicationId),
    Modules,
    Module(String),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum View {
    Applications,
    Status,
    Why,
    Tree,
    Runs,
    Logs,
    Queues,
    Snapshots,
    Scheduler,
    Render,
    Dump,
    /// The plan of a version that waits for approval.
    Approval,
    /// The plan of deleting the Application.
    Uninstall,
    /// The revisions of the release.
    History,
    /// What a replay of one run needs.
    Recording,
}

/// The parameters of a query.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Options {
    pub show_secrets: bool,
    pub label_selector: Option<String>,
    pub hook: Option<String>,
    pub run: Option<u64>,
    pub failed: bool,
    pub tail: Option<usize>,
    /// Which part of all namespaces, if the operator is sharded.
    pub shard: Option<u32>,
    /// One revision of the history, with its changes.
    pub revision: Option<u32>,
    /// With `revision`: what a rollback to it would do. Absent unless it is wanted, because older operators reject it.
    pub plan_rollback: Option<bool>,
    /// For the plan of a rollback: with `--force-conflicts`. Absent unless it is wanted.
    pub force_conflicts: Option<bool>,
    /// For the plan of an uninstall: without delete hooks. Absent unless it is wanted.
    pub skip_hooks: Option<bool>,
    /// For the plan of an uninstall: with `deletionPolicy: Delete`. Absent unless it is wanted.
    pub allow_data_loss: Option<bool>,
    /// For the plan of an uninstall: without what its hooks would write. The operator sets it for a user who may only plan.
    #[serde(skip)]
    pub hide_differences: bool,
}

impl View {
    const ALL: [Self; 15] = [
        Self::Applications,
        Self::Status,
        Self::Why,
        Self::Tree,
        Self::Runs,
        Self::Logs,
        Self::Queues,
        Self::Snapshots,
        Self::Scheduler,
        Self::Render,
        Self::Dump,
        Self::Approval,
        Self::Uninstall,
        Self::History,
        Self::Recording,
    ];

    fn as_str(self) -> &'static str {
        match self {
            Self::Applications => "applications",
            Self::Status => "status",
            Self::Why => "why",
            Self::Tree => "tree",
            Self::Runs => "runs",
            Self::Logs => "logs",
            Self::Queues => "queues",
            Self::Snapshots => "snapshots",
            Self::Scheduler => "scheduler",
            Self::Render => "render",
            Self::Dump => "dump",
            Self::Approval => "approval",
            Self::Uninstall => "uninstall",
            Self::History => "history",
            Self::Recording => "recording",
        }
    }

    fn needs_name(self) -> bool {
        matches!(
            self,
            Self::Status
                | Self::Why
                | Self::Tree
                | Self::Snapshots
                | Self::Render
                | Self::Approval
                | Self::Uninstall
                | Self::History
        )
    }

    fn path_of_one(self, namespace: &str, name: &str) -> String {
        let application = format!("{ROOT}/namespaces/{namespace}/applications/{name}");
        if self == Self::Applications { application } else { format!("{application}/{}", self.as_str()) }
    }
}

impl Scope {
    pub fn of_namespace(namespace: &str) -> Result<Self, Report> {
        dns_label("namespace", namespace).map_err(|bad| bad_name(&bad))?;
        Ok(Self::Namespace(namespace.to_owned()))
    }

    pub fn of_module(name: &str) -> Result<Self, Report> {
        dns_label("module name", name).map_err(|bad| bad_name(&bad))?;
        Ok(Self::Module(name.to_owned()))
    }

    pub fn has_modules(&self) -> bool {
        matches!(self, Self::Modules | Self::Module(_))
    }

    /// The name, if it is about one.
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::All | Self::Namespace(_) | Self::Modules => None,
            Self::One(id) => Some(id.name()),
            Self::Module(name) => Some(name),
        }
    }

    pub fn namespace(&self) -> Option<&str> {
        match self {
            Self::All | Self::Modules | Self::Module(_) => None,
            Self::Namespace(namespace) => Some(namespace),
            Self::One(id) => Some(id.namespace()),
        }
    }
}

pub fn bad_name(bad: &BadName) -> Report {
    Report::of(Code::BadName.as_str(), bad)
        .hint("an application is named as NAME or NAMESPACE/NAME, a module as module/NAME")
}

impl Query {
    /// Whether the response is not redacted.
    pub fn reveals(&self) -> bool {
        self.options.show_secrets || self.view == View::Recording
    }

    pub fn uri(&self) -> String {
        let path = match &self.scope {
            Scope::All => format!("{ROOT}/{}", self.view.as_str()),
            Scope::Namespace(namespace) => format!("{ROOT}/namespaces/{namespace}/{}", self.view.as_str()),
            Scope::One(id) => self.view.path_of_one(id.namespace(), id.name()),
            Scope::Modules => format!("{ROOT}/modules/{}", self.view.as_str()),
            Scope::Module(name) => format!("{ROOT}/modules/{name}/{}", self.view.as_str()),
        };
        format!("{path}?{}", serde_urlencoded::to_string(&self.options).expect("all options are scalars"))
    }

    pub fn parse(uri: &Uri) -> Result<Self, Report> {
        let no_route =
            || Report::new(Code::NoSuchRoute.as_str(), "there is no such path").hint(format!("GET {ROOT} lists them"));
        let one = |namespace, name| ApplicationId::new(namespace, name).map(Scope::One).map_err(|bad| bad_name(&bad));
        let segments: Vec<&str> = uri.path().strip_prefix(ROOT).ok_or_else(no_route)?.split('/').collect();
        let (scope, view) = match segments[..] {
            ["", view] => (Scope::All, view),
            ["", "modules", .., "applications" | "approval" | "uninstall"] => return Err(no_route()),
            ["", "modules", view] => (Scope::Modules, view),
            ["", "modules", name, view] => (Scope::of_module(name)?, view),
            ["", "namespaces", namespace, view] => (Scope::of_namespace(namespace)?, view),
            ["", "namespaces", namespace, view @ "applications", name]
            | ["", "namespaces", namespace, "applications", name, view] => (one(namespace, name)?, view),
            _ => return Err(no_route()),
        };
        let fits = |it: &View| it.as_str() == view && (scope.name().is_some() || !it.needs_name());
        let view = View::ALL.into_iter().find(fits).ok_or_else(no_route)?;
        let options = serde_urlencoded::from_str(uri.query().unwrap_or_default());
        Ok(Self { scope, view, options: options.map_err(|error| Report::of(Code::BadQuery.as_str(), &error))? })
    }
}

/// Where the draft of an Application is posted to get its plan.
pub fn plan_path(id: &ApplicationId) -> String {
    format!("{ROOT}/namespaces/{}/applications/{}/plan", id.namespace(), id.name())
}

/// The application of a [`plan_path`].
pub fn parse_plan_path(uri: &Uri) -> Result<ApplicationId, Report> {
    if uri.query().is_some_and(|it| !it.is_empty()) {
        return Err(Report::new(Code::BadQuery.as_str(), "a plan has no query parameters").hint("put them in the body"));
    }
    let segments: Vec<&str> = uri.path().strip_prefix(ROOT).unwrap_or_default().split('/').collect();
    match segments[..] {
        ["", "namespaces", namespace, "applications", name, "plan"] => {
            ApplicationId::new(namespace, name).map_err(|bad| bad_name(&bad))
        }
        _ => Err(Report::new(Code::NoSuchRoute.as_str(), "there is no such path for POST")
            .hint(format!("only {ROOT}/namespaces/NAMESPACE/applications/NAME/plan and …/actions take it"))),
    }
}

/// All paths for GET.
pub fn paths() -> Vec<String> {
    let mut paths = Vec::new();
    for view in View::ALL {
        if !view.needs_name() {
            paths.extend(["", "/namespaces/{namespace}"].map(|scope| format!("{ROOT}{scope}/{}", view.as_str())));
        }
        paths.push(view.path_of_one("{namespace}", "{name}"));
        if !matches!(view, View::Applications | View::Approval | View::Uninstall) {
            paths.extend((!view.needs_name()).then(|| format!("{ROOT}/modules/{}", view.as_str())));
            paths.push(format!("{ROOT}/modules/{{name}}/{}", view.as_str()));
        }
    }
    paths
}

pub fn encode_error(report: Report) -> (StatusCode, Value) {
    let Report { code, message, place, hint, exit } = report;
    let status = match Code::parse(&code) {
        Some(Code::Unauthorized) => StatusCode::UNAUTHORIZED,
        Some(Code::NotLeader | Code::ShardNotHeld | Code::ReviewFailed) => StatusCode::SERVICE_UNAVAILABLE,
        _ => STATUSES.iter().find(|it| it.0 == exit).map_or(StatusCode::INTERNAL_SERVER_ERROR, |it| it.1),
    };
    (status, json!({"reason": code, "message": message, "place": place, "hint": hint}))
}

/// Reads a `Status` of the API server as well.
pub fn decode_error(status: StatusCode, body: &[u8]) -> Report {
    let document: Value = serde_json::from_slice(body).unwrap_or_default();
    let field = |name: &str| document[name].as_str().map(str::to_owned);
    Report {
        code: field("reason").unwrap_or_else(|| Code::OperatorUnreachable.as_str().to_owned()),
        message: field("message").unwrap_or_else(|| match status {
            StatusCode::METHOD_NOT_ALLOWED => "the operator is older than this command".to_owned(),
            _ => format!("the response status is {status}"),
        }),
        place: field("place"),
        hint: field("hint"),
        exit: STATUSES.iter().find(|it| it.1 == status).map_or(Exit::Failed, |it| it.0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(uri: &str) -> Result<Query, Report> {
        Query::parse(&uri.parse().unwrap())
    }

    #[test]
    fn every_listed_path_is_read_as_it_is_written() {
        for path in paths() {
            let path = path.replace("{namespace}", "shop").replace("{name}", "runs");
            let mut query = parse(&path).unwrap();
            query.options.hook = Some("a&showSecrets=true".to_owned());
            assert!(query.uri().starts_with(&format!("{path}?")));
            assert_eq!(parse(&query.uri()), Ok(query));
        }
    }

    #[test]
    fn no_path_means_another_scope_than_it_names() {
        for (path, code) in [
            ("/namespaces//dump", "BadName"),
            ("/namespaces/../dump", "BadName"),
            ("/namespaces/a%2Fb/dump", "BadName"),
            ("/namespaces/a/applications/b.c/dump", "BadName"),
            ("/modules/a.b/runs", "BadName"),
            ("/modules//runs", "BadName"),
            ("/namespaces/a/render", "NoSuchRoute"),
            ("/namespaces/a/dump?namespace=b", "BadQuery"),
            ("/dump?showSecrets=false&showSecrets=true", "BadQuery"),
        ] {
            let report = parse(&format!("{ROOT}{path}")).unwrap_err();
            assert_eq!(report.code, code, "{path}");
            let (status, body) = encode_error(report.clone());
            assert_eq!(decode_error(status, body.to_string().as_bytes()), report);
        }
    }
}
