//! Replaces the aliases in a stream of YAML events by their nodes, within a fixed budget.

use std::collections::{BTreeMap, VecDeque};

use serde_saphyr::granit_parser::Event;

use super::{Node, nesting, text};
use crate::failure::Failure;

/// Bytes of all events that are stored for anchors or repeated for aliases. After that, aliases stay as they are.
const BUDGET_BYTES: usize = 8 * 1024 * 1024;
/// Bytes of an event beside its text.
const EVENT_BYTES: usize = 128;

pub(super) struct Expanded<I> {
    events: I,
    /// The rest of the alias that is being expanded.
    repeated: VecDeque<Node>,
    /// The nodes with an anchor that have not ended yet.
    open: Vec<AnchoredNode>,
    anchors: BTreeMap<usize, Vec<Node>>,
    remaining_bytes: usize,
}

struct AnchoredNode {
    anchor: usize,
    depth: i32,
    events: Vec<Node>,
}

impl<I> Expanded<I> {
    pub(super) fn new(events: I) -> Self {
        let repeated = VecDeque::new();
        Self { events, repeated, open: Vec::new(), anchors: BTreeMap::new(), remaining_bytes: BUDGET_BYTES }
    }

    /// False if the budget is used up.
    fn spend(&mut self, bytes: usize) -> bool {
        self.remaining_bytes = self.remaining_bytes.saturating_sub(bytes);
        if self.remaining_bytes == 0 {
            self.open.clear();
            self.anchors.clear();
        }
        self.remaining_bytes > 0
    }

    fn store(&mut self, event: &Node) {
        if !self.spend(size(event).saturating_mul(self.open.len())) {
            return;
        }
        for node in &mut self.open {
            node.depth += nesting(event);
            node.events.push(event.clone());
        }
        if let Some(node) = self.open.pop_if(|it| it.depth == 0) {
            self.anchors.insert(node.anchor, node.events);
        }
    }
}

impl<I: Iterator<Item = Result<Node, Failure>>> Iterator for Expanded<I> {
    type Item = Result<Node, Failure>;

    fn next(&mut self) -> Option<Self::Item> {
        let event = match self.repeated.pop_front() {
            Some(event) => event,
            None => match self.events.next()? {
                Err(failure) => return Some(Err(failure)),
                Ok(alias @ Event::Alias { anchor_id, .. }) => {
                    let node = self.anchors.get(&anchor_id).cloned().unwrap_or_default();
                    if self.spend(node.iter().map(size).sum()) {
                        self.repeated = node.into();
                    }
                    self.repeated.pop_front().unwrap_or(alias)
                }
                Ok(event) => {
                    let node = event.anchor_id().map(|anchor| AnchoredNode { anchor, depth: 0, events: Vec::new() });
                    self.open.extend(node);
                    event
                }
            },
        };
        self.store(&event);
        Some(Ok(event))
    }
}

fn size(event: &Node) -> usize {
    EVENT_BYTES + text(event).len()
}
