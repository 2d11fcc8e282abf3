//! Measures what the runs of one application use of its budget, until its loop takes that.

use std::collections::BTreeMap;

use barbless_package::hook::{Stage, Trigger};
use barbless_package::limits::LimitOverrides;
use barbless_package::limits::budget::{Bucket, HookUsage, Resource};
use barbless_package::patch_collector::OperationResult;
use barbless_package::run::{LogLine, RunRecord};

use super::clock::LoopClock;

/// About what the time, the level and the keys add to each line.
const LINE_OVERHEAD_BYTES: usize = 200;

pub(crate) struct UsageMeter {
    clock: LoopClock,
    log_bytes: Bucket,
    usage: BTreeMap<String, HookUsage>,
}

impl UsageMeter {
    pub(crate) fn new(limits: &LimitOverrides) -> Self {
        Self { clock: LoopClock::start(), log_bytes: Bucket::new(Resource::LogBytes, limits), usage: BTreeMap::new() }
    }

    pub(crate) fn of_hook(&mut self, hook: &str) -> &mut HookUsage {
        self.usage.entry(hook.to_owned()).or_default()
    }

    /// Charges a run, and returns how many of these lines may be logged.
    pub(super) fn charge(&mut self, record: &RunRecord, lines: &[&LogLine]) -> usize {
        // The operations of an `afterRender` run reach no API server, and a webhook runs for the requests of others.
        if !matches!(record.trigger, Trigger::Lifecycle(Stage::AfterRender) | Trigger::Review(_)) {
            let usage = self.of_hook(&record.hook);
            usage.cpu_us += record.usage.cpu_us;
            for (operation, _) in record.operations.iter().filter(|(_, result)| *result != OperationResult::Skipped) {
                usage.operations += 1;
                usage.written_bytes += serde_json::to_vec(&operation.action).map_or(0, |it| it.len() as u64);
            }
        }
        for (admitted, line) in lines.iter().enumerate() {
            let now = self.clock.now();
            if self.log_bytes.available_at() > now {
                for hook in self.log_bytes.main_spenders() {
                    self.usage.entry(hook.clone()).or_default().floods_log = true;
                }
                return admitted;
            }
            let fields: usize = line.fields.iter().map(|(name, value)| name.len() + value.len() + 2).sum();
            let bytes = LINE_OVERHEAD_BYTES + record.hook.len() + line.message.len() + fields;
            self.log_bytes.spend(&record.hook, bytes as u64, now);
        }
        lines.len()
    }

    /// What was used since the last call, if anything.
    pub(crate) fn take(&mut self) -> Option<BTreeMap<String, HookUsage>> {
        Some(std::mem::take(&mut self.usage)).filter(|it| !it.is_empty())
    }
}
