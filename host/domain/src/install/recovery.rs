//! What `--rollback-on-failure` does after a failure.

use crate::event::Failure;
use crate::reason::Code;
use crate::release::ReleaseStatus;

/// How a command undoes its failed work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recovery {
    /// The command has created the release, and uninstalls it.
    Uninstall,
    /// It returns to the last revision that succeeded before it.
    RollBack,
}

/// What the cluster has before the command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PriorState {
    /// Nothing that an uninstall would delete.
    Empty,
    /// A release or an Application of this name.
    Release,
    /// No release, but objects that the command may import, or records that the user cannot see.
    ExistingObjects,
}

impl Recovery {
    /// Chooses one.
    ///
    /// # Errors
    /// If an uninstall could delete what the command has not created.
    pub fn after(state: PriorState) -> Result<Self, Failure> {
        match state {
            PriorState::Empty => Ok(Self::Uninstall),
            PriorState::Release => Ok(Self::RollBack),
            PriorState::ExistingObjects => Err(Code::BadArguments
                .failure(
                    "--rollback-on-failure would uninstall the release, which could delete objects that existed before",
                )
                .hint("install with --wait instead; later upgrades can have the flag")),
        }
    }

    /// The line of a plan.
    #[must_use]
    pub fn describe(self) -> &'static str {
        match self {
            Self::Uninstall => "uninstall the release, with the PVCs that it has created",
            Self::RollBack => "roll back to the last revision that has succeeded",
        }
    }
}

/// The revision to return to, if one was made after `base`, which was the last before the command. `history` is oldest first.
#[must_use]
pub fn rollback_target(history: &[(u32, ReleaseStatus)], base: u32) -> Option<u32> {
    history.last().filter(|(number, _)| *number > base)?;
    let has_succeeded = |status| matches!(status, ReleaseStatus::Deployed | ReleaseStatus::Superseded);
    history.iter().rfind(|(number, status)| *number <= base && has_succeeded(*status)).map(|(number, _)| *number)
}

#[cfg(test)]
mod tests {
    use ReleaseStatus::{Deployed, Failed, Superseded};

    use super::*;

    #[test]
    fn the_target_is_the_last_success_before_the_command() {
        assert_eq!(rollback_target(&[(1, Deployed), (2, Failed), (3, Failed)], 2), Some(1));
        assert_eq!(rollback_target(&[(1, Superseded), (2, Deployed)], 1), Some(1), "a hook has failed after the apply");
        assert_eq!(rollback_target(&[(1, Deployed), (2, Failed)], 2), None, "the command has made no revision");
        assert_eq!(rollback_target(&[(1, Failed), (2, Failed)], 1), None);
    }
}
