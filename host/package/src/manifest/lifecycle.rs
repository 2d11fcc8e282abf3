//! The moments of a release that a manifest can refer to.

use serde::{Deserialize, Serialize};

use super::directives::Phase;

/// Annotation that makes an object a hook.
pub const HOOK_ANNOTATION: &str = "helm.sh/hook";

/// What is done to a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ReleaseAction {
    /// The first apply.
    Install,
    /// A later one.
    Upgrade,
    /// An earlier revision is applied again.
    Rollback,
    /// It is removed.
    Uninstall,
    /// Its tests are run.
    Test,
}

impl ReleaseAction {
    /// Whether it applies the objects of the release.
    #[must_use]
    pub fn applies(self) -> bool {
        matches!(self, Self::Install | Self::Upgrade | Self::Rollback)
    }

    /// The word that users see.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Install => "install",
            Self::Upgrade => "upgrade",
            Self::Rollback => "rollback",
            Self::Uninstall => "uninstall",
            Self::Test => "test",
        }
    }
}

/// A moment at which Helm hooks run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum HookEvent {
    /// Before the first apply.
    PreInstall,
    /// After the first apply.
    PostInstall,
    /// Before a later apply.
    PreUpgrade,
    /// After a later apply.
    PostUpgrade,
    /// Before a return to an earlier revision.
    PreRollback,
    /// After a return to an earlier revision.
    PostRollback,
    /// Before the removal.
    PreDelete,
    /// After the removal.
    PostDelete,
    /// On request.
    Test,
}

impl HookEvent {
    /// The event of a part of an operation; nothing for what hooks have no part in.
    #[must_use]
    pub fn of(action: ReleaseAction, phase: Phase) -> Option<Self> {
        Some(match (action, phase) {
            (ReleaseAction::Install, Phase::Before) => Self::PreInstall,
            (ReleaseAction::Install, Phase::After) => Self::PostInstall,
            (ReleaseAction::Upgrade, Phase::Before) => Self::PreUpgrade,
            (ReleaseAction::Upgrade, Phase::After) => Self::PostUpgrade,
            (ReleaseAction::Rollback, Phase::Before) => Self::PreRollback,
            (ReleaseAction::Rollback, Phase::After) => Self::PostRollback,
            (ReleaseAction::Uninstall, Phase::Before) => Self::PreDelete,
            (ReleaseAction::Uninstall, Phase::After) => Self::PostDelete,
            (ReleaseAction::Test, Phase::Main) => Self::Test,
            _ => return None,
        })
    }

    /// The event of a word; the words are Helm's.
    #[must_use]
    pub fn parse(word: &str) -> Option<Self> {
        Some(match word {
            "pre-install" => Self::PreInstall,
            "post-install" => Self::PostInstall,
            "pre-upgrade" => Self::PreUpgrade,
            "post-upgrade" => Self::PostUpgrade,
            "pre-rollback" => Self::PreRollback,
            "post-rollback" => Self::PostRollback,
            "pre-delete" => Self::PreDelete,
            "post-delete" => Self::PostDelete,
            "test" | "test-success" => Self::Test,
            _ => return None,
        })
    }

    /// The word of the event.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::PreInstall => "pre-install",
            Self::PostInstall => "post-install",
            Self::PreUpgrade => "pre-upgrade",
            Self::PostUpgrade => "post-upgrade",
            Self::PreRollback => "pre-rollback",
            Self::PostRollback => "post-rollback",
            Self::PreDelete => "pre-delete",
            Self::PostDelete => "post-delete",
            Self::Test => "test",
        }
    }
}

/// When the object of a hook is deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeletePolicy {
    /// Before a new one is made. The default.
    BeforeHookCreation,
    /// After all hooks of the event succeeded.
    HookSucceeded,
    /// After it failed.
    HookFailed,
    /// When it cannot be changed into what it should be. Nelm's; the default for Jobs.
    BeforeCreationIfImmutable,
}

impl DeletePolicy {
    /// Reads one word of `helm.sh/hook-delete-policy`.
    pub fn parse(word: &str) -> Option<Self> {
        Some(match word {
            "before-hook-creation" => Self::BeforeHookCreation,
            "hook-succeeded" => Self::HookSucceeded,
            "hook-failed" => Self::HookFailed,
            _ => return None,
        })
    }

    /// The word of the policy.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::BeforeHookCreation => "before-hook-creation",
            Self::HookSucceeded => "hook-succeeded",
            Self::HookFailed => "hook-failed",
            Self::BeforeCreationIfImmutable => "before-creation-if-immutable",
        }
    }
}
