//! Makes the next snapshot from the previous one, at a cost that depends on the changes and not on the number of objects.

use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::{Memo, Snapshot, SnapshotItem, Sum};

/// How a snapshot differs from the previous one of its binding.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SnapshotDelta {
    /// The digest of the previous snapshot, in hexadecimal.
    pub parent: String,
    /// One for each object.
    pub changes: Vec<ItemChange>,
}

/// The new state of one object.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ItemChange {
    /// Its namespace and name.
    pub key: (String, String),
    /// `None` if it is gone.
    pub item: Option<Arc<SnapshotItem>>,
}

impl SnapshotDelta {
    /// The digest of the snapshot that results. The length of the hashed text is no multiple of 32, unlike that of a whole
    /// snapshot, so the two kinds cannot collide.
    #[must_use]
    pub fn digest(&self) -> [u8; 32] {
        let mut hash = Sha256::new_with_prefix("delta").chain_update(Sha256::digest(&self.parent));
        for ItemChange { key, item } in &self.changes {
            hash.update(Sum::of(key).digest);
            hash.update(item.as_ref().map(|it| it.sum().digest).unwrap_or_default());
        }
        hash.finalize().into()
    }
}

impl Snapshot {
    /// Set if it was made from the previous snapshot.
    #[must_use]
    pub fn delta(&self) -> Option<&SnapshotDelta> {
        self.delta.as_ref()
    }

    /// The objects that may hold a secret.
    #[must_use]
    pub fn sensitive_items(&self) -> &[Arc<SnapshotItem>] {
        self.sensitive.as_ref().unwrap_or(&self.items)
    }

    pub(crate) fn classified(items: Vec<Arc<SnapshotItem>>, is_sensitive: fn(&SnapshotItem) -> bool) -> Self {
        let sensitive = Some(items.iter().filter(|it| is_sensitive(it)).cloned().collect());
        Self { sensitive, ..Self::new(items) }
    }

    pub(crate) fn update(&mut self, changes: Vec<ItemChange>, is_sensitive: fn(&SnapshotItem) -> bool) {
        let Sum { digest: parent, mut bytes } = self.sum();
        let size = |item: Option<&Arc<SnapshotItem>>| item.map_or(0, |it| it.sum().bytes);
        for ItemChange { key, item } in &changes {
            let old = set(&mut self.items, key, item.clone());
            bytes = bytes.saturating_sub(size(old.as_ref())).saturating_add(size(item.as_ref()));
            if let Some(sensitive) = &mut self.sensitive {
                set(sensitive, key, item.clone().filter(|it| is_sensitive(it)));
            }
        }
        let delta = SnapshotDelta { parent: hex::encode(parent), changes };
        self.sum = Memo(OnceLock::from(Sum { digest: delta.digest(), bytes }));
        self.delta = Some(delta);
    }
}

/// Replaces, inserts or removes an item of a sorted list, and returns the old one.
fn set(
    items: &mut Vec<Arc<SnapshotItem>>,
    (namespace, name): &(String, String),
    new: Option<Arc<SnapshotItem>>,
) -> Option<Arc<SnapshotItem>> {
    match (items.binary_search_by(|it| (&it.namespace, &it.name).cmp(&(namespace, name))), new) {
        (Ok(at), Some(new)) => items.get_mut(at).map(|old| std::mem::replace(old, new)),
        (Ok(at), None) => Some(items.remove(at)),
        (Err(at), Some(new)) => {
            items.insert(at, new);
            None
        }
        (Err(_), None) => None,
    }
}
