//! Whether deleting data needs approval, and the removal of an approval that was used.

use barbless_domain::approval::{APPROVE_DELETION, approved_id};
use barbless_domain::configuration::Configuration;
use tokio::sync::watch;

use super::Context;

/// What happens before data is deleted.
#[derive(Default)]
pub enum Policy {
    /// Nothing.
    #[default]
    Unattended,
    /// Local commands say that an operator would wait.
    Warn,
    /// The operation waits, unless the configuration allows unattended deletion.
    Configured(watch::Receiver<Configuration>),
}

/// The approval settings of an application.
#[derive(Default)]
pub struct Approval {
    pub policy: Policy,
}

/// Removes the approval with this ID. After an error, the next reconciliation tries again.
pub(super) async fn clear(context: &Context, approval: &str) {
    let (cluster, id) = (&context.services.cluster, &context.instance.id);
    let cleared = async {
        match cluster.application_annotations(id).await?.remove(APPROVE_DELETION) {
            Some(live) if approved_id(&live) == approval => {
                cluster.replace_annotation(id, APPROVE_DELETION, &live, None).await
            }
            _ => Ok(false),
        }
    };
    if let Err(error) = cleared.await {
        tracing::warn!(application = %id, error = error.chain(), "cannot remove a used approval");
    }
}
