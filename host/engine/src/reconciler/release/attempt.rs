//! Tells the cluster which change an apply, a rollback or an uninstall is an attempt at, and the loop how far it is.

use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::ChangeAttempt;
use barbless_lifecycle::event::Event;
use barbless_release::application::{AttemptProgress, Intent, ReconcileMode};
use barbless_release::release::cause::RevisionCause;
use barbless_release::release::hook_journal::RetryLimit;
use barbless_release::release::request::ReleaseRequest;
use tokio::sync::watch;

use super::{Release, surviving_hooks};

/// The attempt, and a future that ends when the attempt is dropped and the loop has heard all of its progress.
pub(super) fn begin<'a>(
    release: &'a Release,
    intent: &Intent,
    request: ReleaseRequest,
    cause: RevisionCause,
    timeout: Duration,
) -> (ChangeAttempt, impl Future<Output = ()> + use<'a>) {
    let env = &release.env;
    let (progress, mut news) = watch::channel(AttemptProgress { cause, ..AttemptProgress::default() });
    let attempt = ChangeAttempt {
        request,
        is_patient: intent.mode == ReconcileMode::Continuous && !env.id.is_module(),
        fails_early: true,
        generated_keys: Default::default(),
        deleted_secrets: Arc::clone(&env.secrets.deleted),
        expected_claims: Default::default(),
        repaired_first: Vec::new(),
        retry_limit: RetryLimit::Unlimited,
        deadline: env.instance.now().after(timeout),
        protected_revision: intent.input.observed.healthy_revision,
        progress,
    };
    let env = Arc::clone(env);
    let forwarding = tokio::spawn(async move {
        while news.changed().await.is_ok() {
            let progress = Box::new(news.borrow_and_update().clone());
            let _ = env.events.send(Event::Attempt(progress)).await;
        }
        news.borrow().running_hooks.clone()
    });
    (attempt, async { surviving_hooks::follow(release, forwarding.await.unwrap_or_default()).await })
}
