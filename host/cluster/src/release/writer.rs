//! What the operations on a release are given.

use std::collections::BTreeSet;

use barbless_package::identity::ObjectRef;
use barbless_release::release::prune_protection::PruneProtection;
use serde_json::Value;

use super::UnownedObjects;
use crate::{ChangeAttempt, Cluster, ReleaseStore};

/// How a release treats what is in the cluster already. The preview of a plan needs the same policy as its apply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApplyPolicy {
    /// Which objects get the annotations against pruning.
    pub protection: PruneProtection,
    /// Whether it takes objects that belong to no release.
    pub unowned_objects: UnownedObjects,
    /// Another namespace from which a take-over moves Helm's records. The caller checks the grant.
    pub record_source: Option<String>,
}

impl ApplyPolicy {
    /// It takes nothing over, and leaves the annotations against pruning as they are.
    pub const OWN_OBJECTS: Self =
        Self { protection: PruneProtection::Unchanged, unowned_objects: UnownedObjects::Refuse, record_source: None };
}

/// Applies and removes releases.
#[derive(Debug, Clone, Copy)]
pub struct ReleaseWriter<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) policy: &'a ApplyPolicy,
}

impl<'a> ReleaseWriter<'a> {
    /// A writer that follows this policy.
    #[must_use]
    pub fn new(cluster: &'a Cluster, policy: &'a ApplyPolicy) -> Self {
        Self { cluster, policy }
    }

    pub(crate) fn records(self) -> ReleaseStore<'a> {
        ReleaseStore::new(self.cluster, None, self.policy.record_source.as_deref())
    }

    pub(super) fn operation(
        self,
        attempt: Option<&'a ChangeAttempt>,
        verified_hooks: &'a [Value],
    ) -> ReleaseOperation<'a> {
        ReleaseOperation {
            cluster: self.cluster,
            records: self.records(),
            policy: self.policy,
            attempt,
            verified_hooks,
        }
    }
}

/// One apply or removal.
#[derive(Clone, Copy)]
pub(super) struct ReleaseOperation<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) records: ReleaseStore<'a>,
    pub(super) policy: &'a ApplyPolicy,
    /// Without one, Helm hooks have no journal.
    pub(super) attempt: Option<&'a ChangeAttempt>,
    /// See [`ReleaseWriter::remove_release`].
    pub(super) verified_hooks: &'a [Value],
}

impl<'a> ReleaseOperation<'a> {
    pub(super) fn generated_keys(&self, target: &ObjectRef) -> Option<&'a BTreeSet<String>> {
        self.attempt?.generated_keys(target)
    }
}
