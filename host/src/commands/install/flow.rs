//! The steps of `install`, `upgrade`, `rollback` and `uninstall`: plan, show, confirm, and carry out.
//!
//! Each command has two backends. One writes a request and waits in [`super::wait`], and the other runs
//! [`super::standalone::reconcile`].

use barbless_engine::report::Report;
use barbless_package::reason::Code;

use super::terminal;

/// A change, by the operator or by this process.
pub(super) trait Backend {
    /// What is shown and confirmed.
    type Plan;

    /// Makes the plan and shows it. It writes nothing, and fails with what is known to stop the change.
    async fn review(&self) -> Result<Self::Plan, Report>;

    /// Whether the plan deletes data that the name of the command does not announce.
    fn loses_data(_plan: &Self::Plan) -> bool {
        false
    }

    /// Whether this plan is carried out only with a confirmation.
    fn needs_confirmation(_plan: &Self::Plan) -> bool {
        true
    }

    /// Fails unless the plan that was shown covers a new one.
    async fn check_again(&self, shown: &Self::Plan) -> Result<(), Report>;

    /// Makes the change, and waits for its result.
    async fn carry_out(&self, plan: Self::Plan) -> Result<(), Report>;
}

/// What the flags say about a plan.
pub(super) struct Consent {
    /// The question of the prompt.
    pub(super) verb: &'static str,
    pub(super) is_dry_run: bool,
    pub(super) is_confirmed: bool,
    pub(super) allows_data_loss: bool,
}

pub(super) async fn run<B: Backend>(backend: &B, consent: Consent) -> Result<(), Report> {
    let plan = Box::pin(backend.review()).await?;
    if consent.is_dry_run {
        return Ok(());
    }
    let loses_data = B::loses_data(&plan);
    if !consent.is_confirmed && B::needs_confirmation(&plan) {
        let warning = if loses_data { ", and delete this data" } else { "" };
        terminal::confirm(&format!("{}{warning}?", consent.verb), false)?;
        // A prompt can stay open for any time.
        Box::pin(backend.check_again(&plan)).await?;
    } else if loses_data && !consent.allows_data_loss {
        return Err(Report::new(Code::ApprovalRequired.as_str(), "this would delete data; nothing was changed")
            .hint("check the values and the version, or add --allow-data-loss"));
    }
    Box::pin(backend.carry_out(plan)).await
}
