//! Answers the requests for the task and the state of a run, and for its base values.

use std::sync::{Arc, OnceLock};

use barbless_package::run::external::{Request, Response};
use barbless_package::run::facts::{RunState, RunTask};
use barbless_sandbox::{PendingResponse, Responder};
use serde_json::Value;

use crate::reconciler::package::values::visible_to;
use crate::reconciler::package::{LoadedPackage, Packages, subcharts};

/// Passes all other requests on.
pub(super) struct RunInputs<'a> {
    packages: &'a Packages,
    package: &'a LoadedPackage,
    task: Option<RunTask>,
    state: Option<RunState>,
    /// Answers in place of the above.
    test_case: Option<&'a dyn Responder>,
    others: &'a dyn Responder,
    base: OnceLock<Option<Arc<Value>>>,
}

impl<'a> RunInputs<'a> {
    pub(super) fn new(
        packages: &'a Packages,
        package: &'a LoadedPackage,
        task: Option<RunTask>,
        others: &'a dyn Responder,
    ) -> Self {
        Self { packages, package, task, state: None, test_case: None, others, base: OnceLock::new() }
    }

    pub(super) fn with_state(self, state: RunState) -> Self {
        Self { state: Some(state), ..self }
    }

    pub(super) fn or_of_case(self, test_case: Option<&'a dyn Responder>) -> Self {
        Self { test_case, ..self }
    }

    /// The base values, as the hook may see them.
    fn base(&self) -> Option<&Value> {
        let compute = || {
            let base = self.packages.read_values(barbless_package::values::Values::without_hooks)?;
            Some(visible_to(self.packages, self.package, subcharts::with_defaults(self.packages, base)).values)
        };
        self.base.get_or_init(compute).as_deref()
    }
}

impl Responder for RunInputs<'_> {
    fn respond<'a>(&'a self, request: &'a Request) -> PendingResponse<'a> {
        Box::pin(std::future::ready(match (request, &self.state) {
            (Request::Task | Request::RunState | Request::BaseValue(_), _) if let Some(case) = self.test_case => {
                return case.respond(request);
            }
            (Request::Task, _) => Response::Task(self.task.clone()),
            (Request::RunState, Some(state)) => Response::RunState(state.clone()),
            (Request::BaseValue(pointer), _) => {
                Response::Values(Vec::from_iter(self.base().and_then(|it| it.pointer(pointer)).cloned()))
            }
            _ => return self.others.respond(request),
        }))
    }

    fn missing_grant(&self, request: &Request) -> Option<String> {
        self.others.missing_grant(request)
    }

    fn is_live(&self) -> bool {
        self.others.is_live()
    }
}
