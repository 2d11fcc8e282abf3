//! Checks the operations on one object before any of their run is applied. See [`barbless_package::patch_collector::precheck`].

use barbless_package::error::outage::is_outage;
use barbless_package::grant::policy::{hook_manager, is_checked_as_whole};
use barbless_package::identity::ApplicationId;
use barbless_package::patch_collector::precheck::EarlierOperations;
use barbless_package::patch_collector::{Action, Operation, OperationResult};
use barbless_package::reason::Code;
use barbless_release::release::volumes::is_stateful_set;
use serde_json::Value;

use super::{CheckedWrite, Jq, Refusal, Work, reads_object, settle};
use crate::HookWriter;

/// What an object would be after the operations so far.
enum ObjectState {
    /// No operation has needed it.
    Unread,
    /// As the API server has it.
    Stored(Option<Value>),
    /// As the operations leave it, without the API server's defaults.
    Predicted(Option<Value>),
    /// Only the API server can tell.
    Unknown,
}

/// Follows one object through its operations. It writes nothing.
pub(crate) struct ObjectPrecheck<'a> {
    writer: &'a HookWriter,
    jq: &'a dyn Jq,
    /// Whether any of the operations reads the object. If none does, the hook may lack the permission.
    is_read: bool,
    state: ObjectState,
}

impl<'a> ObjectPrecheck<'a> {
    pub(crate) fn new<'o>(
        writer: &'a HookWriter,
        jq: &'a dyn Jq,
        mut operations: impl Iterator<Item = &'o Operation>,
    ) -> Self {
        Self { writer, jq, is_read: operations.any(reads_object), state: ObjectState::Unread }
    }

    /// The failure of the next operation, if it is denied or the API server is unavailable.
    pub(crate) async fn next(
        &mut self,
        application: &ApplicationId,
        operation: &Operation,
        earlier: EarlierOperations<'_>,
    ) -> Option<OperationResult> {
        let state = std::mem::replace(&mut self.state, ObjectState::Unknown);
        match Box::pin(self.follow(state, application, operation.clone(), earlier)).await {
            Ok(state) => {
                self.state = state;
                None
            }
            Err(refusal) => stops_run(&refusal).then(|| refusal.into_result(operation)),
        }
    }

    async fn follow(
        &self,
        state: ObjectState,
        application: &ApplicationId,
        mut operation: Operation,
        earlier: EarlierOperations<'_>,
    ) -> Result<ObjectState, Refusal> {
        let needs_stored_object = match operation.action {
            // It is checked with a dry run.
            Action::Apply { .. } | Action::ApplyWith { .. } => is_checked_as_whole(&operation.target),
            // It can read what the API server adds.
            Action::JqPatch { .. } => true,
            _ => false,
        };
        match state {
            ObjectState::Unknown => return Ok(state),
            ObjectState::Predicted(Some(_)) if needs_stored_object => return Ok(ObjectState::Unknown),
            _ => {}
        }
        let resource = self.writer.cluster.resolve(&operation.target.gvk).await?;
        settle(application, &mut operation, resource.scope)?;
        let work = Work {
            cluster: &self.writer.cluster,
            guards: &self.writer.guards,
            application,
            manager: &hook_manager(application),
            operation: &operation,
            resource,
            jq: self.jq,
            pending: Some(earlier),
        };
        if !earlier.may_change_kind(is_stateful_set) {
            Box::pin(work.check_claim()).await?;
        }
        let state = match state {
            ObjectState::Unread if self.is_read => ObjectState::Stored(work.read().await?),
            state => state,
        };
        let live = match &state {
            ObjectState::Stored(object) | ObjectState::Predicted(object) => object.as_ref(),
            ObjectState::Unread | ObjectState::Unknown => None,
        };
        let exists = live.is_some();
        let write = Box::pin(work.prepare(live.filter(|_| reads_object(&operation)).cloned())).await?;
        let is_replacement = operation.action.is_replacement();
        Ok(match write {
            CheckedWrite::Nothing | CheckedWrite::Replace { scale: Some(_), .. } => state,
            CheckedWrite::Create { .. } if exists => state,
            CheckedWrite::Create { object } => ObjectState::Predicted(Some(object.clone())),
            CheckedWrite::Apply { live: None, object } => ObjectState::Predicted(Some(object)),
            CheckedWrite::Replace { after, .. } if !is_replacement && operation.subresource.is_none() => {
                ObjectState::Predicted(Some(after))
            }
            CheckedWrite::Delete { .. } => ObjectState::Predicted(None),
            CheckedWrite::Apply { .. } | CheckedWrite::Replace { .. } => ObjectState::Unknown,
        })
    }
}

/// Any other failure, such as a missing object, is left to the operation itself.
fn stops_run(refusal: &Refusal) -> bool {
    match refusal {
        Refusal::Denied(_) | Refusal::Checked(_) => true,
        Refusal::Bad { reason, .. } => matches!(
            Code::parse(reason),
            Some(Code::ForeignObject | Code::ForeignNamespace | Code::BadOperation | Code::BadOwner)
        ),
        Refusal::Request(error) => is_outage(error.reason()),
    }
}
