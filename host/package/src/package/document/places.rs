//! Where the nodes of a file are. It is a tree, because whole pointers would repeat every long key for all nodes below it.

use std::collections::BTreeMap;

use super::{Place, unescape};

/// Identifies a node. The root is 0.
pub(super) type NodeId = usize;

/// The place of the key for a member of an object, and of the value otherwise.
#[derive(Debug, Clone, Default)]
pub(super) struct Places {
    root: Option<Place>,
    /// By the parent, and the key or index.
    children: BTreeMap<(NodeId, String), (NodeId, Place)>,
}

impl Places {
    /// The memory of one entry.
    pub(super) fn bytes(segment: &str) -> usize {
        128 + segment.len()
    }

    /// Of several documents, the first gives the root its place.
    pub(super) fn root(&mut self, place: Place) -> NodeId {
        self.root.get_or_insert(place);
        0
    }

    /// Returns the child, and the place that it had before.
    pub(super) fn set(&mut self, parent: NodeId, segment: String, place: Place) -> (NodeId, Option<Place>) {
        let new = self.children.len() + 1;
        let (id, stored) = self.children.entry((parent, segment)).or_insert((new, place));
        let earlier = std::mem::replace(stored, place);
        (*id, (*id != new).then_some(earlier))
    }

    /// The place of a JSON pointer, or of the nearest node above it.
    pub(super) fn nearest(&self, pointer: &str) -> Option<Place> {
        let mut segments = pointer.split('/');
        let mut id = 0;
        let mut place = self.root.filter(|_| segments.next() == Some(""))?;
        for segment in segments {
            let Some(child) = unescape(segment).and_then(|it| self.children.get(&(id, it))) else { break };
            (id, place) = *child;
        }
        Some(place)
    }
}
