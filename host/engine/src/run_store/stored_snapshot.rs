//! A snapshot in the data file: whole, or as the changes since another one.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_package::run::{ItemChange, Snapshot, SnapshotDelta, SnapshotItem};
use serde::{Deserialize, Serialize};

/// Changes that may separate a stored snapshot from a whole one. It bounds the work of reading it.
pub(super) const CHAIN_CHANGES_MAX: usize = 2_000;

/// The document of a snapshot. Releases up to 0.1.1 wrote only `items`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct StoredSnapshot {
    items: Vec<Arc<SnapshotItem>>,
    /// The digest of `items`, if the document is named by that of a delta.
    #[serde(skip_serializing_if = "Option::is_none")]
    content: Option<String>,
    /// In place of `items`.
    #[serde(skip_serializing_if = "Option::is_none")]
    delta: Option<SnapshotDelta>,
}

impl StoredSnapshot {
    pub(super) fn whole(snapshot: &Snapshot) -> Self {
        let plain = Snapshot::new(snapshot.items.clone());
        Self { content: snapshot.delta().map(|_| hex::encode(plain.sum().digest)), items: plain.items, delta: None }
    }

    pub(super) fn changes(delta: &SnapshotDelta) -> Self {
        Self { delta: Some(delta.clone()), ..Self::default() }
    }
}

/// The snapshot with this digest. `None` if a document does not match its digest.
pub(super) fn assemble<E>(
    digest: &str,
    read: impl Fn(&str) -> Result<StoredSnapshot, E>,
) -> Result<Option<Snapshot>, E> {
    let (mut digest, mut newest) = (digest.to_owned(), BTreeMap::new());
    // A delta's digest covers that of its parent, so the chain has no cycle.
    let base = loop {
        let stored = read(&digest)?;
        let Some(delta) = stored.delta else {
            let base = Snapshot::new(stored.items);
            if hex::encode(base.sum().digest) != stored.content.unwrap_or(digest) {
                return Ok(None);
            }
            break base;
        };
        if hex::encode(delta.digest()) != digest {
            return Ok(None);
        }
        for ItemChange { key, item } in delta.changes {
            newest.entry(key).or_insert(item);
        }
        digest = delta.parent;
    };
    if newest.is_empty() {
        return Ok(Some(base));
    }
    for item in base.items {
        newest.entry((item.namespace.clone(), item.name.clone())).or_insert(Some(item));
    }
    Ok(Some(Snapshot::new(newest.into_values().flatten().collect())))
}
