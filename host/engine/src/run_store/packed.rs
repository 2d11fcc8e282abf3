//! A run record as it stays in memory. Its documents are JSON text, which takes a tenth of the memory of parsed ones.

use std::sync::Arc;

use barbless_package::patch_collector::Action;
use barbless_package::run::RunRecord;
use serde_json::Value;

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct PackedRecord {
    /// The record with `null` in place of each object, patch and value that the run wrote.
    pub(super) summary: Arc<RunRecord>,
    documents: Arc<[Box<str>]>,
}

impl PackedRecord {
    /// Leaves the record as it was.
    pub(super) fn of(record: &mut RunRecord) -> Self {
        let taken = Vec::from_iter(documents(record).map(Value::take));
        let packed = Self {
            summary: Arc::new(record.clone()),
            documents: taken.iter().map(|it| it.to_string().into()).collect(),
        };
        documents(record).zip(taken).for_each(|(place, document)| *place = document);
        packed
    }

    pub(super) fn whole(&self) -> Arc<RunRecord> {
        let mut record = Arc::clone(&self.summary);
        if !self.documents.is_empty() {
            for (place, text) in documents(Arc::make_mut(&mut record)).zip(&*self.documents) {
                // The sandbox has read each with the same parser, so none is too deep for it.
                *place = serde_json::from_str(text).unwrap_or_default();
            }
        }
        record
    }
}

fn documents(record: &mut RunRecord) -> impl Iterator<Item = &mut Value> {
    let written = record.operations.iter_mut().filter_map(|(operation, _)| match &mut operation.action {
        Action::Create { object }
        | Action::CreateIfNotExists { object }
        | Action::CreateOrUpdate { object }
        | Action::Update { object }
        | Action::ApplyWith { object, .. }
        | Action::Apply { object } => Some(object),
        Action::MergePatch { patch } | Action::JsonPatch { patch } => Some(patch),
        Action::JqPatch { .. } | Action::Delete { .. } => None,
    });
    written.chain(record.values.iter_mut().filter_map(|change| change.value.as_mut()))
}
