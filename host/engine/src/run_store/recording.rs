//! Everything that a replay of one run needs, as one document. Nothing in it is redacted.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_package::limits::{LimitOverrides, RECORD_INPUT_BYTES};
use barbless_package::reason::Code;
use barbless_package::run::external::Exchange;
use barbless_package::run::{RunInput, RunRecord, Snapshot, SnapshotOutline, SnapshotState};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Archive, RunsError, component_digest};
use crate::report::Report;

/// A run with its input.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Recording {
    pub record: RunRecord,
    pub limits: LimitOverrides,
    pub exchanges: Vec<Exchange>,
    #[serde(default)]
    pub process_options: barbless_sandbox::ProcessOptions,
    values: Arc<Value>,
    settings: Arc<Value>,
    /// Those that were in sync, by binding.
    snapshots: BTreeMap<String, Arc<Snapshot>>,
    /// In base64, if it is kept.
    component: Option<String>,
}

impl Recording {
    /// Reads a run. `None` if its input is not kept.
    pub fn read(archive: &Archive, record: RunRecord) -> Result<Option<Self>, RunsError> {
        let Some(input) = archive.input(&record)? else { return Ok(None) };
        let snapshots = input.stored_snapshots().into_iter().filter_map(|(binding, state)| match state {
            SnapshotState::Ready(snapshot) => Some((binding, snapshot)),
            SnapshotState::NotSynchronised(_) => None,
        });
        Ok(Some(Self {
            limits: archive.limits(&record)?,
            exchanges: archive.exchanges(&record)?,
            process_options: archive.process_options(&record)?,
            component: archive.component(&record.component)?.map(|bytes| STANDARD.encode(bytes)),
            snapshots: snapshots.collect(),
            values: input.values,
            settings: input.settings,
            record,
        }))
    }

    /// The error for a run whose input is not kept.
    pub fn not_kept(run: u64) -> Report {
        Report::new(Code::InputNotKept.as_str(), format!("the inputs of run {run} are not kept")).hint(format!(
            "inputs of webhooks and those of more than {} MiB are not kept, and the oldest are deleted to make room; an \
             operator keeps none without --data-dir. A filter on the bindings makes snapshots smaller",
            RECORD_INPUT_BYTES >> 20
        ))
    }

    /// What went into the run. `None` if the document is incomplete.
    pub fn input(&self) -> Option<RunInput> {
        let (record, outline) = (&self.record, &self.record.input);
        let snapshots = outline.snapshots.iter().map(|(binding, snapshot)| {
            let state = match snapshot {
                SnapshotOutline::Ready { .. } => SnapshotState::Ready(Arc::clone(self.snapshots.get(binding)?)),
                SnapshotOutline::NotSynchronised { not_synchronised: why } => {
                    SnapshotState::NotSynchronised(why.clone())
                }
            };
            Some((binding.clone(), state))
        });
        super::archive::input_of(
            record,
            Arc::clone(&self.values),
            Arc::clone(&self.settings),
            snapshots.collect::<Option<_>>()?,
        )
    }

    /// The component that ran, if it is included.
    pub fn component(&self) -> Option<Vec<u8>> {
        STANDARD.decode(self.component.as_ref()?).ok().filter(|it| component_digest(it) == self.record.component)
    }

    /// Leaves the component out, to make the document smaller.
    pub fn drop_component(&mut self) {
        self.component = None;
    }
}
