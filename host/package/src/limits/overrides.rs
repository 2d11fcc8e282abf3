//! The guest limits that an administrator can set: their keys, units and bounds.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::GuestLimits;
use crate::error::spelling::nearest;

const MIB: u64 = 1 << 20;
const HOUR_MS: u64 = 3_600_000;

/// A limit that can be set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Limit {
    /// [`GuestLimits::cpu_ms`]
    CpuTime,
    /// [`GuestLimits::wall_ms`]
    WallTime,
    /// [`GuestLimits::memory_bytes`]
    Memory,
    /// [`GuestLimits::table_elements`]
    TableElements,
    /// [`GuestLimits::handles`]
    Handles,
    /// [`GuestLimits::host_calls`]
    HostCalls,
    /// [`GuestLimits::call_bytes`]
    CallSize,
    /// [`GuestLimits::operations`]
    Operations,
    /// [`GuestLimits::operation_bytes`]
    OperationSize,
    /// [`GuestLimits::operations_bytes`]
    TotalOperationSize,
    /// [`GuestLimits::log_bytes`]
    LogSize,
    /// [`GuestLimits::component_functions`]
    Functions,
    /// [`GuestLimits::compile_cpu_s`]
    CompilerCpuTime,
    /// [`GuestLimits::compile_wall_ms`]
    CompilerWallTime,
    /// [`GuestLimits::compile_memory_bytes`]
    CompilerMemory,
    /// [`LimitOverrides::snapshot_bytes`]
    SnapshotMemory,
    /// Runs of one application for schedules, events and actions.
    RunsPerMinute,
    /// Operations of all hooks of one application.
    OperationsPerMinute,
    /// Reconciliations that the hooks of one application cause by changing values.
    ReconciliationsPerMinute,
    /// Bytes that the hooks of one application add to the operator's log.
    LogSizePerMinute,
    /// Bytes in the operations of all hooks of one application.
    WriteSizePerMinute,
    /// Reads of the cluster by all hooks of one application.
    ReadsPerMinute,
    /// CPU time of all hooks of one application.
    CpuTimePerMinute,
    /// [`LimitOverrides::output_bytes`]
    OutputMemory,
    /// [`LimitOverrides::response_bytes`]
    ResponseMemory,
}

#[derive(Clone, Copy)]
enum Unit {
    Milliseconds,
    Bytes,
    Count,
}

impl Limit {
    /// All of them.
    pub const ALL: &[Self] = &[
        Self::CpuTime,
        Self::WallTime,
        Self::Memory,
        Self::TableElements,
        Self::Handles,
        Self::HostCalls,
        Self::CallSize,
        Self::Operations,
        Self::OperationSize,
        Self::TotalOperationSize,
        Self::LogSize,
        Self::Functions,
        Self::CompilerCpuTime,
        Self::CompilerWallTime,
        Self::CompilerMemory,
        Self::SnapshotMemory,
        Self::RunsPerMinute,
        Self::OperationsPerMinute,
        Self::ReconciliationsPerMinute,
        Self::LogSizePerMinute,
        Self::WriteSizePerMinute,
        Self::ReadsPerMinute,
        Self::CpuTimePerMinute,
        Self::OutputMemory,
        Self::ResponseMemory,
    ];

    /// Key, unit, lowest and highest value. The lowest values reject a forgotten unit, as in `memory: 128`.
    fn definition(self) -> (&'static str, Unit, u64, u64) {
        match self {
            Self::CpuTime => ("cpuTime", Unit::Milliseconds, 1, HOUR_MS),
            Self::WallTime => ("wallTime", Unit::Milliseconds, 1, HOUR_MS),
            Self::Memory => ("memory", Unit::Bytes, MIB, 4096 * MIB),
            Self::TableElements => ("tableElements", Unit::Count, 1, 250_000),
            Self::Handles => ("handles", Unit::Count, 1, 1_000_000),
            Self::HostCalls => ("hostCalls", Unit::Count, 1, 1_000_000_000),
            Self::CallSize => ("callSize", Unit::Bytes, 1024, 1024 * MIB),
            Self::Operations => ("operations", Unit::Count, 1, 100_000),
            Self::OperationSize => ("operationSize", Unit::Bytes, 1024, 16 * MIB),
            Self::TotalOperationSize => ("totalOperationSize", Unit::Bytes, 1024, 256 * MIB),
            Self::LogSize => ("logSize", Unit::Bytes, 1024, 16 * MIB),
            Self::Functions => ("functions", Unit::Count, 1, 1_000_000),
            Self::CompilerCpuTime => ("compilerCpuTime", Unit::Milliseconds, 1000, HOUR_MS),
            Self::CompilerWallTime => ("compilerWallTime", Unit::Milliseconds, 1000, HOUR_MS),
            Self::CompilerMemory => ("compilerMemory", Unit::Bytes, 256 * MIB, 65_536 * MIB),
            Self::SnapshotMemory => ("snapshotMemory", Unit::Bytes, MIB, 65_536 * MIB),
            Self::RunsPerMinute => ("runsPerMinute", Unit::Count, 1, 1_000_000),
            Self::OperationsPerMinute => ("operationsPerMinute", Unit::Count, 1, 1_000_000),
            Self::ReconciliationsPerMinute => ("reconciliationsPerMinute", Unit::Count, 1, 1_000_000),
            Self::LogSizePerMinute => ("logSizePerMinute", Unit::Bytes, 1024, 1024 * MIB),
            Self::WriteSizePerMinute => ("writeSizePerMinute", Unit::Bytes, 1024, 1024 * MIB),
            Self::ReadsPerMinute => ("readsPerMinute", Unit::Count, 1, 1_000_000),
            Self::CpuTimePerMinute => ("cpuTimePerMinute", Unit::Milliseconds, 1, HOUR_MS),
            Self::OutputMemory => ("outputMemory", Unit::Bytes, MIB, 4096 * MIB),
            Self::ResponseMemory => ("responseMemory", Unit::Bytes, MIB, 4096 * MIB),
        }
    }

    /// Its key under `limits` and for `--limit`.
    #[must_use]
    pub fn key(self) -> &'static str {
        self.definition().0
    }

    /// The highest value, in milliseconds, bytes or items.
    #[must_use]
    pub fn max(self) -> u64 {
        self.definition().3
    }

    /// The end of a hint that says how to raise it.
    #[must_use]
    pub fn how_to_raise(self) -> String {
        let example = match self.definition().1 {
            Unit::Milliseconds => "DURATION (such as 5m)",
            Unit::Bytes => "SIZE (such as 256Mi)",
            Unit::Count => "NUMBER",
        };
        format!(
            "raise {self} in the operator's configuration or the grant; for dev, plan and render, pass --limit {}={example}",
            self.key()
        )
    }

    /// A value as a user would write it: `64Mi`, `30s`.
    #[must_use]
    pub fn format(self, value: u64) -> String {
        self.definition().1.format(value)
    }

    fn parse_value(self, text: &str) -> Result<u64, String> {
        let (key, unit, min, max) = self.definition();
        let (value, expected) = match unit {
            Unit::Milliseconds => {
                let duration = barbless_goformats::duration::parse(text);
                (duration.map(|it| it.as_millis().try_into().unwrap_or(u64::MAX)), "a duration such as 30s or 1m30s")
            }
            Unit::Bytes => (parse_bytes(text), "a size such as 128Mi or 1Gi"),
            Unit::Count => (text.parse().ok(), "a whole number"),
        };
        let range = format!("from {} to {}", unit.format(min), unit.format(max));
        value.filter(|it| (min..=max).contains(it)).ok_or_else(|| format!("{key} must be {expected}, {range}"))
    }

    fn set(self, limits: &mut GuestLimits, value: u64) {
        let value = value.min(self.max());
        let count = u32::try_from(value).unwrap_or(u32::MAX);
        match self {
            Self::CpuTime => limits.cpu_ms = value,
            Self::WallTime => limits.wall_ms = value,
            Self::Memory => limits.memory_bytes = value,
            Self::TableElements => limits.table_elements = value,
            Self::Handles => limits.handles = count,
            Self::HostCalls => limits.host_calls = value,
            Self::CallSize => limits.call_bytes = value,
            Self::Operations => limits.operations = count,
            Self::OperationSize => limits.operation_bytes = value,
            Self::TotalOperationSize => limits.operations_bytes = value,
            Self::LogSize => limits.log_bytes = value,
            Self::Functions => limits.component_functions = count,
            Self::CompilerCpuTime => limits.compile_cpu_s = value.div_ceil(1000),
            Self::CompilerWallTime => limits.compile_wall_ms = value,
            Self::CompilerMemory => limits.compile_memory_bytes = value,
            Self::SnapshotMemory
            | Self::OutputMemory
            | Self::ResponseMemory
            | Self::RunsPerMinute
            | Self::OperationsPerMinute
            | Self::ReconciliationsPerMinute
            | Self::LogSizePerMinute
            | Self::WriteSizePerMinute
            | Self::ReadsPerMinute
            | Self::CpuTimePerMinute => {}
        }
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "limits.{}", self.key())
    }
}

impl FromStr for Limit {
    type Err = String;

    fn from_str(key: &str) -> Result<Self, String> {
        Self::ALL.iter().copied().find(|it| it.key() == key).ok_or_else(|| {
            let keys: Vec<_> = Self::ALL.iter().map(|it| it.key()).collect();
            match nearest(key, &keys) {
                Some(similar) => format!("unknown limit '{key}'; did you mean '{similar}'?"),
                None => format!("unknown limit '{key}'; the limits are {}", keys.join(", ")),
            }
        })
    }
}

impl Unit {
    fn format(self, value: u64) -> String {
        let scales: &[(&str, u64)] = match self {
            Self::Milliseconds => &[("h", HOUR_MS), ("s", 1000), ("ms", 1)],
            Self::Bytes => &[("Gi", 1 << 30), ("Mi", MIB), ("Ki", 1 << 10)],
            Self::Count => &[],
        };
        let (suffix, scale) =
            scales.iter().copied().find(|(_, it)| value > 0 && value.is_multiple_of(*it)).unwrap_or(("", 1));
        format!("{}{suffix}", value / scale)
    }
}

/// A Kubernetes quantity of bytes, rounded down: `134217728`, `128Mi`, `1.5Gi`, `500M`.
pub(crate) fn parse_bytes(text: &str) -> Option<u64> {
    let (number, suffix) = text.split_at(text.find(|it: char| it.is_ascii_alphabetic()).unwrap_or(text.len()));
    let scale: u128 = match suffix {
        "" => 1,
        "k" => 1_000,
        "M" => 1_000_000,
        "G" => 1_000_000_000,
        "Ki" => 1 << 10,
        "Mi" => 1 << 20,
        "Gi" => 1 << 30,
        _ => return None,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u64 = format!("{whole}{fraction}").parse().ok()?;
    (u128::from(digits) * scale / 10_u128.checked_pow(fraction.len().try_into().ok()?)?).try_into().ok()
}

/// Limits that differ from the defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LimitOverrides(BTreeMap<Limit, u64>);

impl LimitOverrides {
    /// One limit, as a user writes it.
    ///
    /// # Errors
    /// A message, if the key is unknown or the value is invalid or out of range.
    pub fn parse(key: &str, value: &str) -> Result<Self, String> {
        let limit: Limit = key.parse()?;
        Ok(Self(BTreeMap::from([(limit, limit.parse_value(value)?)])))
    }

    /// Combines several; the last value of a limit wins.
    pub fn merged<'a>(layers: impl IntoIterator<Item = &'a Self>) -> Self {
        Self(layers.into_iter().flat_map(|it| it.0.clone()).collect())
    }

    /// Whether no limit is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The memory that all snapshots of one application or module may take.
    #[must_use]
    pub fn snapshot_bytes(&self) -> u64 {
        self.0.get(&Limit::SnapshotMemory).copied().unwrap_or(256 * MIB)
    }

    /// The memory that all documents of one run may take in the host once they are parsed: its operations, its changes to
    /// values and its answer. Unless it is set, it grows with a raised [`GuestLimits::operations_bytes`].
    #[must_use]
    pub fn output_bytes(&self, limits: &GuestLimits) -> u64 {
        self.get(Limit::OutputMemory).unwrap_or(limits.operations_bytes.saturating_mul(4).max(32 * MIB))
    }

    /// The memory that the objects which one run has read may take in the host. Unless it is set, it grows with a raised
    /// [`GuestLimits::memory_bytes`].
    #[must_use]
    pub fn response_bytes(&self, limits: &GuestLimits) -> u64 {
        self.get(Limit::ResponseMemory).unwrap_or(limits.memory_bytes.max(64 * MIB))
    }

    pub(crate) fn get(&self, limit: Limit) -> Option<u64> {
        self.0.get(&limit).copied()
    }

    /// The limits that result.
    #[must_use]
    pub fn apply(&self, mut limits: GuestLimits) -> GuestLimits {
        for (limit, value) in &self.0 {
            limit.set(&mut limits, *value);
        }
        limits
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::budget::{Bucket, Resource};

    fn limits(key: &str, value: &str) -> Result<GuestLimits, String> {
        LimitOverrides::parse(key, value).map(|it| it.apply(GuestLimits::default()))
    }

    #[test]
    fn values_have_the_units_of_kubernetes() {
        for (text, bytes) in [("128Mi", 128 * MIB), ("1.5Gi", 1536 * MIB), ("500M", 500_000_000), ("2097152", 2 * MIB)]
        {
            assert_eq!(limits("memory", text).unwrap().memory_bytes, bytes, "{text}");
        }
        assert_eq!(limits("cpuTime", "1m30s").unwrap().cpu_ms, 90_000);
        assert_eq!(limits("compilerCpuTime", "1.5s").unwrap().compile_cpu_s, 2);
        assert_eq!(limits("operations", "5000").unwrap(), GuestLimits { operations: 5000, ..GuestLimits::default() });
    }

    #[test]
    fn the_memory_of_documents_follows_a_raised_limit_unless_it_is_set() {
        let memory = |settings: &[(&str, &str)]| {
            let layers = Vec::from_iter(settings.iter().map(|(key, value)| LimitOverrides::parse(key, value).unwrap()));
            let overrides = LimitOverrides::merged(&layers);
            let limits = overrides.apply(GuestLimits::default());
            (overrides.output_bytes(&limits) / MIB, overrides.response_bytes(&limits) / MIB)
        };
        assert_eq!(memory(&[]), (32, 64));
        assert_eq!(memory(&[("totalOperationSize", "1Mi"), ("memory", "8Mi")]), (32, 64));
        assert_eq!(memory(&[("totalOperationSize", "64Mi"), ("memory", "512Mi")]), (256, 512));
        assert_eq!(
            memory(&[("totalOperationSize", "64Mi"), ("outputMemory", "2Mi"), ("responseMemory", "3Mi")]),
            (2, 3)
        );
    }

    #[test]
    fn an_invalid_limit_says_what_is_valid() {
        for text in ["128", "128MB", "128m", "5Gi", "-1Gi", "", "Mi", "1.2.3Gi", "99999999999999999999Gi"] {
            let error = limits("memory", text).unwrap_err();
            assert_eq!(error, "memory must be a size such as 128Mi or 1Gi, from 1Mi to 4Gi", "{text}");
        }
        for text in ["30", "0s", "2h"] {
            let error = limits("cpuTime", text).unwrap_err();
            assert_eq!(error, "cpuTime must be a duration such as 30s or 1m30s, from 1ms to 1h", "{text}");
        }
        assert_eq!(limits("memroy", "1Gi").unwrap_err(), "unknown limit 'memroy'; did you mean 'memory'?");
        assert!(limits("stack", "1Mi").unwrap_err().contains("the limits are cpuTime, wallTime"));
    }

    #[test]
    fn each_limit_sets_its_own_field_and_is_stored_under_its_key() {
        let mut changed = std::collections::BTreeSet::new();
        let defaults = serde_json::to_value(GuestLimits::default()).unwrap();
        for &limit in Limit::ALL {
            let (key, unit, _, max) = limit.definition();
            let overrides = LimitOverrides::parse(key, &unit.format(max)).unwrap();
            assert_eq!(serde_json::to_value(&overrides).unwrap(), serde_json::json!({key: max}));
            let raised = serde_json::to_value(overrides.apply(GuestLimits::default())).unwrap();
            let fields = raised.as_object().unwrap().iter();
            changed.extend(fields.filter(|(name, it)| it.as_u64() > defaults[name].as_u64()).map(|it| it.0.clone()));
            if overrides.snapshot_bytes() > LimitOverrides::default().snapshot_bytes() {
                changed.insert("snapshotBytes".to_owned());
            }
            let usual = GuestLimits::default();
            if overrides.output_bytes(&usual) > LimitOverrides::default().output_bytes(&usual) {
                changed.insert("outputBytes".to_owned());
            }
            if overrides.response_bytes(&usual) > LimitOverrides::default().response_bytes(&usual) {
                changed.insert("responseBytes".to_owned());
            }
            for resource in
                [Resource::Runs, Resource::Reconciliations, Resource::LogBytes].into_iter().chain(Resource::COSTS)
            {
                if Bucket::new(resource, &overrides) != Bucket::new(resource, &LimitOverrides::default()) {
                    changed.insert(format!("{resource:?}"));
                }
            }
        }
        assert_eq!(changed.len(), Limit::ALL.len());
    }
}
