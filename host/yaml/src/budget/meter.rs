//! Estimates the memory of JSON documents from their text, for parsers that take no budget.

use super::{ALLOCATION_BYTES, ITEM_BYTES, MAP_BYTES, MEMBERS_PER_NODE};

#[derive(Debug, Clone, Copy, Default)]
enum Position {
    #[default]
    BetweenValues,
    /// A map has begun. It takes no memory unless it has a member.
    BeforeFirstKey,
    InString,
    AfterBackslash,
}

/// Reads a sequence of JSON objects in pieces of any size.
#[derive(Debug, Clone, Default)]
pub struct JsonMeter {
    position: Position,
    depth: usize,
    current: usize,
    largest: usize,
}

impl JsonMeter {
    /// Reads the next piece.
    pub fn read(&mut self, text: &[u8]) {
        for &byte in text {
            self.current += 1 + self.advance(byte);
            if self.depth == 0 && byte == b'\n' {
                self.largest = self.largest();
                self.current = 0;
            }
        }
    }

    /// An upper bound for the text and the [memory](super::memory_of) of the largest object so far, complete or not.
    #[must_use]
    pub fn largest(&self) -> usize {
        self.largest.max(self.current)
    }

    /// Returns what the byte adds to the parsed document.
    fn advance(&mut self, byte: u8) -> usize {
        use Position::{AfterBackslash, BeforeFirstKey, BetweenValues, InString};
        let (position, bytes) = match (self.position, byte) {
            (InString, b'\\') => (AfterBackslash, 0),
            (InString, b'"') => (BetweenValues, 0),
            (InString | AfterBackslash, _) => (InString, 1),
            (BeforeFirstKey, b'"') => (InString, MAP_BYTES + ALLOCATION_BYTES),
            (BetweenValues, b'"') => (InString, ALLOCATION_BYTES),
            (_, b'{') => {
                self.depth += 1;
                (BeforeFirstKey, 0)
            }
            (_, b'[') => {
                self.depth += 1;
                (BetweenValues, ITEM_BYTES)
            }
            (_, b'}' | b']') => {
                self.depth = self.depth.saturating_sub(1);
                (BetweenValues, 0)
            }
            (position, b',') => (position, ITEM_BYTES),
            // The comma before a member has counted the rest of its part of a node.
            (position, b':') => (position, MAP_BYTES / MEMBERS_PER_NODE - ITEM_BYTES),
            (position, _) => (position, 0),
        };
        self.position = position;
        bytes
    }
}
