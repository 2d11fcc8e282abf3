//! Plans an Application that is not written yet: in the operator, or in a command that stands in for it.

use std::sync::Arc;

use barbless_cluster::{Record, SeenApplication};
use barbless_lifecycle::install::approvals::ApprovalNeeds;
use barbless_package::attachment::policy::{AttachmentRequest, references};
use barbless_package::catalogue::signature::is_unverified;
use barbless_package::configuration::Configuration;
use barbless_package::failure::Failure;
use barbless_package::grant::Permission;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_package::package::{Manifest, PackageSource};
use barbless_package::reason::{Code, ExitClass};
use barbless_package::run::external::http::requested_hosts;
use barbless_release::application::ApplicationInput;
use barbless_release::release::digest;
use barbless_release::release::scope::{InputDigests, PlanScope, ReleaseOwner, options_digest};
use serde_json::json;
use tokio::sync::watch;

use super::dry_run::{DryRunLoop, Goal};
use super::prediction::{PlanSubject, Prediction};
use super::settings_from::resolve_settings;
use crate::reconciler::environment::auto_grant::Purpose;
use crate::reconciler::environment::clock::now;
use crate::reconciler::environment::instance::{ApprovalSource, DeletionApproval, Grants, Instance};
use crate::reconciler::environment::services::Services;
use crate::report::{Report, failure_of};
use crate::review::{DraftPlan, DraftRequest, DraftResponse, PlanSource, ProblemPart};

const NO_HTTP: &str = "hooks send no HTTP request in the operator's plan";

/// What a [`DraftPlan`] needs beside the dry run.
pub struct DraftSubject<'a> {
    pub application: &'a SeenApplication,
    pub applied_by: ReleaseOwner,
    /// What the package declares, or what a bare chart gets.
    pub permissions: Vec<Permission>,
    /// The key for the digest of secret values.
    pub digest_key: Option<&'a str>,
}

impl DraftSubject<'_> {
    /// Adds the permissions and the attachments to a plan, and works out what its confirmation covers.
    #[must_use]
    pub fn plan(self, prediction: &Prediction) -> DraftPlan {
        let id = &self.application.id;
        let run = &prediction.run;
        let mut review = prediction.review.clone();
        review.set_permissions(id, &self.permissions, run.planned.as_ref().and_then(|it| it.last.as_ref()));
        review.attachments = run.attachments.iter().map(|it| it.summary(id)).collect();
        if !run.applies && run.planned.as_ref().is_some_and(|it| it.is_held_back()) {
            review.document.problems.push(rollback_holds());
        }
        let attachments = references(&run.attachments);
        let scope = PlanScope {
            release: format!("{}/{}", id.namespace(), id.release_name()),
            applied_by: self.applied_by,
            base: run.planned.as_ref().and_then(|it| it.last.as_ref().map(Record::as_base)),
            inputs: InputDigests {
                options: options_digest(&self.application.input()),
                secrets: self.digest_key.map(|key| digest([&json!([key, *run.settings, attachments])])),
                ..prediction.inputs.clone()
            },
            permissions: review.permissions.iter().chain(&review.attachments).cloned().collect(),
            writes: review.writes.clone(),
            changes: review.changes.clone(),
        };
        DraftPlan {
            review,
            scope,
            failure: run.failure.as_ref().map(|it| it.reason.clone()),
            permissions: self.permissions,
            attachments,
            approval_needs: None,
            data_loss: run.pending_deletion.clone(),
            possible_secret_changes: prediction.possible_secret_changes.clone(),
        }
    }
}

fn rollback_holds() -> ProblemPart {
    ProblemPart {
        reason: Code::RolledBack.as_str().to_owned(),
        message: "a rollback replaced the objects of this version and these values".to_owned(),
        hint: Some(
            "the rollback holds until the templates render something else; change the version or the values".to_owned(),
        ),
        denied: false,
    }
}

/// A draft in the operator. The caller's access has been checked.
pub struct OperatorDraft<'a> {
    /// Those of the application. Their cluster must not be writable.
    pub services: Arc<Services>,
    /// What the operator would start for the draft.
    pub instance: Instance,
    pub application: &'a SeenApplication,
    /// With the version that the operator would select.
    pub input: ApplicationInput,
    /// Its `assume_approval` is false unless the caller may approve.
    pub request: &'a DraftRequest,
}

impl OperatorDraft<'_> {
    /// Makes the dry run. It writes nothing and sends no HTTP request for a hook.
    ///
    /// # Errors
    /// If the dry run cannot tell what the operator would do.
    pub async fn plan(&self) -> Result<DraftResponse, Report> {
        let source = match self.instance.bundles.fetch(self.input.version()).await {
            Ok(source) => source,
            Err(failure) if is_unverified(&failure) => return Ok(failed(failure)),
            Err(failure) => return Err(failure.into()),
        };
        if self.request.package_digest.as_ref().is_some_and(|it| *it != source.digest()) {
            return Err(Code::TagMoved.failure("the operator has other files for this version").into());
        }
        let manifest = match source.manifest() {
            Ok(manifest) => manifest,
            Err(problems) => return Ok(failed(failure_of(&problems))),
        };
        let has_http = (!self.instance.http().0.hosts.is_empty() && !requested_hosts(&source).is_empty())
            || self.instance.grants.attachments().grants_http();
        let mut outcome = Box::pin(self.predict(&source, &manifest, has_http)).await;
        let failure = match &mut outcome {
            Ok(prediction) => prediction.run.failure.as_ref(),
            Err(failure) => {
                self.instance.redactor.redact_failure(failure);
                Some(&*failure)
            }
        };
        if let Some(report) = failure.and_then(|it| self.inconclusive(it, &source, has_http)) {
            return Err(report);
        }
        let prediction = match outcome {
            Ok(prediction) => prediction,
            Err(failure) => return Ok(failed(failure)),
        };
        let subject = DraftSubject {
            application: self.application,
            applied_by: ReleaseOwner::Operator,
            permissions: self.permissions(&source, &manifest, &prediction),
            digest_key: self.request.digest_key.as_deref(),
        };
        let mut plan = subject.plan(&prediction);
        plan.review.source = Some(PlanSource::Operator);
        let Instance { id, grants, bundles, .. } = &self.instance;
        plan.approval_needs = Some(ApprovalNeeds {
            permissions: matches!(grants, Grants::Configured(trust) if trust.needs_approval()),
            attachments: grants.attachments().check(id, &prediction.run.attachments, bundles.verification().is_some())
                == Ok(true),
            takes_widest: source.is_bare_chart(),
        });
        Ok(DraftResponse::Planned(Box::new(plan)))
    }

    async fn predict(
        &self,
        source: &PackageSource,
        manifest: &Manifest,
        has_http: bool,
    ) -> Result<Prediction, Failure> {
        let mut input = self.input.clone().for_preview();
        let sources = input.spec.settings_sources();
        let settings = resolve_settings(&self.services.cluster, &self.instance, &sources, input.settings());
        input.spec.settings = Some(Box::pin(settings).await?);
        let approvals = match &self.instance.approval_source {
            Some(live) if self.request.assume_approval => {
                Some(Box::pin(self.assumed_approvals(&live.repository, manifest, &input)).await)
            }
            live => live.clone(),
        };
        let deletion = match self.request.warn_of_data_loss {
            true => DeletionApproval::Warn,
            // The user has to confirm it even if the operator would not wait.
            false => DeletionApproval::Configured(watch::channel(Configuration::default()).1),
        };
        let purpose = self.derives_permissions(source).then_some(Purpose::Preview);
        let instance = self.instance.for_draft(approvals, purpose, deletion).for_plan(now());
        let http_note = has_http.then(|| format!("{NO_HTTP}, so they may do more than is shown"));
        let subject = PlanSubject {
            notes: http_note.into_iter().chain(PlanSubject::pause_note(&self.input)).collect(),
            show_secrets: self.request.show_secrets,
            ..PlanSubject::new(&instance.id, &input, String::new())
        };
        Ok(Box::pin(Prediction::make(Arc::clone(&self.services), instance, input, subject)).await?)
    }

    /// The approvals of exactly this package and these attachments.
    async fn assumed_approvals(
        &self,
        repository: &str,
        manifest: &Manifest,
        input: &ApplicationInput,
    ) -> ApprovalSource {
        let application = &self.instance.id;
        let package = manifest.name.as_str();
        let request = ApprovalRequest { application, repository, package, permissions: &manifest.permissions };
        let mut approvals = vec![request.approval()];
        if !input.attachments().fields.is_empty() {
            // Their digests are known once they are fetched. The dry run meets any other failure again, and reports it.
            let instance =
                self.instance.for_draft(Some(ApprovalSource::only(&request)), None, DeletionApproval::Unattended);
            let mut load = DryRunLoop::new(Arc::clone(&self.services), instance, input.clone(), Goal::Load);
            let _ = Box::pin(load.reconcile()).await;
            let unapproved = load.performer.parts.packages.findings.unapproved();
            let request = |references| AttachmentRequest { application, repository, package, references };
            approvals.extend(unapproved.map(|it| request(references(&it)).approval()));
        }
        ApprovalSource::fixed(repository, approvals)
    }

    /// Whether the package declares no permissions, and gets those of an approval.
    fn is_granted_by_approval(&self, source: &PackageSource) -> bool {
        source.is_bare_chart() && matches!(&self.instance.grants, Grants::Configured(trust) if trust.needs_approval())
    }

    /// Whether it gets what its render needs, because the caller would approve that.
    fn derives_permissions(&self, source: &PackageSource) -> bool {
        self.is_granted_by_approval(source) && self.request.assume_approval
    }

    fn permissions(&self, source: &PackageSource, manifest: &Manifest, prediction: &Prediction) -> Vec<Permission> {
        match &self.instance.approval_source {
            _ if self.derives_permissions(source) => prediction.run.granted.clone(),
            Some(live) if self.is_granted_by_approval(source) => {
                let request = ApprovalRequest {
                    application: &self.instance.id,
                    repository: &live.repository,
                    package: &manifest.name,
                    permissions: &[],
                };
                request.widest(&live.known().unwrap_or_default())
            }
            _ => manifest.permissions.clone(),
        }
    }

    /// Why the operator may still apply the draft after this failure of the dry run. It quotes no message, which may be secret.
    fn inconclusive(&self, failure: &Failure, source: &PackageSource, has_http: bool) -> Option<Report> {
        let is_denial = ExitClass::of(&failure.reason) == ExitClass::Denied;
        let may_be_approved = self.is_granted_by_approval(source) && !self.request.assume_approval;
        let awaits_approval =
            || Report::new(Code::AwaitingApproval.as_str(), "it needs an approval, which you may not create");
        match Code::parse(&failure.reason) {
            Some(Code::AwaitingApproval) => Some(awaits_approval()),
            Some(Code::AttachmentsDenied | Code::PackageNotAllowed) => None,
            _ if is_denial && may_be_approved => Some(awaits_approval()),
            Some(code @ (Code::KindNotServed | Code::RequirementsNotMet | Code::RequirementsUnmet))
                if !self.input.spec.depends_on.is_empty() =>
            {
                Some(Report::new(code.as_str(), "it may need something that spec.dependsOn has yet to install"))
            }
            _ if has_http => Some(Report::new(Code::HttpDenied.as_str(), format!("{NO_HTTP}, and that plan failed"))),
            _ => None,
        }
    }
}

fn failed(failure: Failure) -> DraftResponse {
    let denied = ExitClass::of(&failure.reason) == ExitClass::Denied;
    DraftResponse::Failed(ProblemPart { reason: failure.reason, message: failure.message, hint: failure.hint, denied })
}
