//! Asks the operator for the plan of a draft. Only it knows its required extensions, grants, platform and pinned archives.

use barbless_engine::report::{Report, printable};
use barbless_engine::review::{DraftRequest, DraftResponse, PlanSource, ProblemPart};
use barbless_inspect::status::Operator;
use barbless_package::reason::Code;

use super::application::Draft;
use super::preview::{self, Preview};
use super::repository::Repository;
use super::{Request, RequestPurpose, release, terminal};
use crate::commands::debug::Session;
use crate::output;

/// What a command asks.
pub(super) struct PlanQuery<'a> {
    pub(super) session: &'a Session,
    pub(super) request: &'a Request<'a>,
    pub(super) draft: &'a Draft,
    /// `None` if the chart is in no known repository. The operator then has to have exactly its files.
    pub(super) repository: Option<&'a Repository>,
    pub(super) show_secrets: bool,
}

/// What the operator answers.
pub(super) enum OperatorPlan {
    /// The plan, or why the operator would fail.
    Made(Result<Box<Preview>, Report>),
    /// Why the operator cannot be asked, or cannot tell.
    Unavailable(Report),
}

impl PlanQuery<'_> {
    pub(super) async fn send(&self) -> OperatorPlan {
        match Box::pin(self.response()).await {
            Ok(DraftResponse::Planned(plan)) => OperatorPlan::Made(Ok(Box::new(self.annotated(Preview::from(*plan))))),
            // The operator gets the new login after the confirmation.
            Ok(DraftResponse::Failed(problem))
                if self.repository.is_some_and(Repository::stores_login)
                    && matches!(
                        Code::parse(&problem.reason),
                        Some(Code::RegistryUnauthorized | Code::BadCredentials)
                    ) =>
            {
                OperatorPlan::Unavailable(preview::report_of(&problem))
            }
            Ok(DraftResponse::Failed(problem)) => OperatorPlan::Made(Err(preview::report_of(&problem))),
            Err(report) => OperatorPlan::Unavailable(report),
        }
    }

    async fn response(&self) -> Result<DraftResponse, Report> {
        let Self { session, request, draft, repository, show_secrets } = *self;
        let id = draft.seen()?.id;
        if let Operator::Down(why) = session.operator_of(id.namespace()).await {
            return Err(Report::new(Code::OperatorNotFound.as_str(), format!("the operator does not run: {why}")));
        }
        let body = DraftRequest {
            spec: draft.object["spec"].clone(),
            annotations: draft.object["metadata"]["annotations"].as_object().cloned().unwrap_or_default(),
            repository_spec: repository.map(Repository::draft_spec).transpose()?.flatten().cloned(),
            package_digest: repository.is_none().then(|| request.package_digest.clone()),
            sources: Vec::from_iter(draft.new_secret().cloned()),
            assume_approval: true,
            // Nobody is asked in `plan`.
            warn_of_data_loss: request.purpose == RequestPurpose::Plan,
            show_secrets,
            digest_key: release::namespace_uid(session, id.namespace()).await?,
        };
        Box::pin(session.plan(&id, &body)).await
    }

    /// Adds what only the command knows.
    fn annotated(&self, mut preview: Preview) -> Preview {
        let document = &mut preview.review.document;
        document.cluster = terminal::cluster_name(self.session, "through the operator");
        let planned = &preview.scope.inputs.package;
        if document.version != self.request.manifest.version.to_string() {
            let note =
                format!("an automatic update or rollback has selected version {}, which stays", document.version);
            document.notes.push(note);
        } else if !planned.is_empty() && *planned != self.request.package_digest {
            document.problems.push(ProblemPart {
                reason: Code::TagMoved.as_str().to_owned(),
                message: format!("the operator has other files for version {} than the given chart", document.version),
                hint: Some("publish the change as a new version, or give the chart that the operator has".to_owned()),
                denied: false,
            });
            preview.failure.get_or_insert_with(|| Code::TagMoved.as_str().to_owned());
        }
        preview
    }
}

/// Warns that the plan is made locally, and returns what that plan has to say about it.
pub(in crate::commands) fn fall_back(why: Report) -> PlanSource {
    let place = why.place.map(|it| format!("{it}: ")).unwrap_or_default();
    let message = format!("{place}{}", why.message);
    let help = why.hint.map(|it| format!("\n  help: {it}")).unwrap_or_default();
    output::tell(&printable(&format!("warning: the plan is not the operator's: [{}] {message}{help}", why.code), true));
    PlanSource::LocalFallback { reason: why.code, message }
}
