//! Checks that the requester may adopt a Helm release.
//!
//! The records are never read here: callers are not authenticated, and the release can change before it is adopted.

use barbless_cluster::{Access, User};
use barbless_package::catalogue::LOCAL;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use barbless_release::admission::{Decision, Review};

use crate::shared::Shared;

/// The refusal, if the request needs access that neither the user nor a grant has.
pub(super) async fn refusal(shared: &Shared, user: &User, namespace: &str, review: &Review) -> Option<Decision> {
    let field = review.take_over_change()?;
    let spec = &review.new["spec"];
    let repository = spec["packageRepositoryName"].as_str().filter(|it| !it.is_empty()).unwrap_or(LOCAL);
    let package = spec["packageName"].as_str().unwrap_or_default();
    let trust = shared.fleet.configuration().borrow().trust(repository, package, namespace);
    if trust.allows_take_over() {
        return None;
    }
    let access = Access { verb: "get", resource: "secrets", namespace, ..Access::default() };
    let failure = match shared.cluster.review_access(user, access).await {
        Ok(true) => return None,
        Ok(false) => {
            let message = format!(
                "adopting a Helm release requires access to its records, and user '{}' may not get all Secrets in namespace \
                 '{namespace}'",
                user.username
            );
            Code::TakeOverForbidden.failure(message).hint(
                "ask a user who may, or set `takeOver: true` in the package's grant in the operator's configuration",
            )
        }
        Err(error) => {
            Failure { retry_after_ms: Some(1000), ..Code::AccessReviewFailed.failure(error.chain()).hint("try again") }
        }
    };
    let mut decision = Decision::default();
    decision.refuse(&field, failure);
    Some(decision)
}
