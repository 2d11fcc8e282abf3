//! The data check for the operations of one hook run.

use std::collections::{BTreeMap, BTreeSet};

use super::{DataAtRisk, DeletionRule, DeletionVerdict, check_data_loss};
use crate::event::{Answer, Failure};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::reason::Code;

/// The data that the operations of a hook run may destroy.
#[derive(Debug)]
pub struct AdmittedOperations {
    /// The UIDs of the approved objects. `None` if no approval is needed.
    approved: Option<BTreeSet<String>>,
    deletion: DeletionVerdict,
}

impl AdmittedOperations {
    /// See [`DeletionVerdict`].
    #[must_use]
    pub fn deletion(&self) -> &DeletionVerdict {
        &self.deletion
    }

    /// Whether each operation has to pass [`Self::check`].
    #[must_use]
    pub fn is_restricted(&self) -> bool {
        self.approved.is_some()
    }

    /// Checks what an operation would delete when its turn comes. Earlier operations of the run may have changed that.
    ///
    /// # Errors
    /// If one of these objects was not approved.
    pub fn check(&self, deleted: &BTreeMap<ObjectRef, String>) -> Result<(), Failure> {
        let is_unapproved = |uid: &String| self.approved.as_ref().is_some_and(|it| !it.contains(uid));
        match deleted.iter().find(|(_, uid)| is_unapproved(uid)) {
            Some((target, _)) => Err(Code::DeletionCheckFailed
                .failure(format!("it would now delete {target}; the next run asks for approval"))),
            None => Ok(()),
        }
    }
}

/// Admits the operations of a hook run, unless they destroy data without approval.
///
/// # Errors
/// [`Answer::NeedsApproval`].
pub fn admit_operations(
    application: &ApplicationId,
    hook: &str,
    rule: DeletionRule,
    at_risk: DataAtRisk,
) -> Result<AdmittedOperations, Answer> {
    let approved = matches!(rule, DeletionRule::NeedsApproval(_)).then(|| at_risk.deleted.values().cloned().collect());
    let deletion = check_data_loss("hook", application, rule, at_risk).map_err(|mut answer| {
        if let Some(failure) = answer.failure_mut() {
            failure.message += &format!("; cause: hook '{hook}'");
        }
        answer
    })?;
    Ok(AdmittedOperations { approved, deletion })
}
