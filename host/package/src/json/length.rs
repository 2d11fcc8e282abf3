//! Measures JSON text without making it.

use serde::Serialize;

struct Counter(usize);

impl std::io::Write for Counter {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0 = self.0.saturating_add(bytes.len());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Bytes of a document as compact JSON.
#[must_use]
pub fn text_length(document: &impl Serialize) -> usize {
    let mut counter = Counter(0);
    // Our documents have text keys only, and counting does not fail.
    let _ = serde_json::to_writer(&mut counter, document);
    counter.0
}
