//! The state of one render: what was used of the budget, and what the host passed in.

use std::{
    collections::HashMap,
    rc::{Rc, Weak},
    sync::Arc,
};

use barbless_yaml::budget::{ITEM_BYTES, MAP_BYTES, memory_of, text_bytes};
use rand_chacha::{ChaCha12Rng, rand_core::SeedableRng};
use regex::Regex;
use serde_json::Value as Json;

use crate::{
    exec::Fault,
    generated::{Frame, Mode, Tracker},
    limits::{Limit, Limits},
    options::Options,
    render::Lookup,
    value::existing_maps,
    value::{Map, Value},
};

/// How often the caller's deadline is asked, in steps: often enough to stop within a millisecond.
const DEADLINE_EVERY: u64 = 1024;

/// Bytes by which [`Lookup::reserve_memory`] is asked ahead.
const RESERVE_STEP: u64 = 1 << 20;

type Steps = u64;

/// An answer of the cluster, and its bytes.
type LookedUp = (Result<Rc<Json>, String>, usize);

/// However large the limit is set: the stack of a render is sized for no more.
pub(crate) const DEPTH_MAX: u32 = 20_000;

pub(crate) struct Run<'r> {
    pub(crate) limits: &'r Limits,
    lookup: &'r dyn Lookup,
    /// What was looked up, by API version, kind, namespace and name, with the size of the answer.
    looked_up: HashMap<[String; 4], LookedUp>,
    looked_up_bytes: usize,
    pub(crate) deadline: &'r dyn Fn() -> bool,
    pub(crate) options: &'r Options,
    pub(crate) now_unix_ms: i64,
    pub(crate) rng: ChaCha12Rng,
    pub(crate) tracker: Option<&'r mut Tracker>,
    /// Nested `include`s by name; Helm allows a thousand.
    pub(crate) included: HashMap<Arc<str>, u32>,
    /// Shared, because a clone of a `Regex` starts with an empty search cache.
    pub(crate) regexes: HashMap<String, Rc<Regex>>,
    steps: Steps,
    deadline_at: Steps,
    allocated: u64,
    /// The maps that existed before the evaluation.
    earlier_maps: usize,
    reserved: u64,
    written: usize,
    depth: u32,
    /// Maps that `set` and its family changed: only these can be part of a cycle, and cycles are cut when the run ends.
    changed: Vec<Weak<Map>>,
}

impl<'r> Run<'r> {
    pub(crate) fn new(
        limits: &'r Limits,
        lookup: &'r dyn Lookup,
        deadline: &'r dyn Fn() -> bool,
        now_unix_ms: i64,
        seed: [u8; 32],
        options: &'r Options,
    ) -> Self {
        Self {
            limits,
            lookup,
            looked_up: HashMap::new(),
            looked_up_bytes: 0,
            deadline,
            options,
            now_unix_ms,
            rng: ChaCha12Rng::from_seed(seed),
            tracker: None,
            included: HashMap::new(),
            regexes: HashMap::new(),
            steps: 0,
            deadline_at: 0,
            allocated: 0,
            earlier_maps: existing_maps(),
            reserved: RESERVE_STEP,
            written: 0,
            depth: 0,
            changed: Vec::new(),
        }
    }

    pub(crate) fn check_api_version(&self, name: &str) -> Result<(), Fault> {
        self.lookup.check_api_version(name).map_err(Fault::message)
    }

    /// An object of the cluster, or a list when the name is empty. The same question has the same answer for the whole
    /// render, whatever happens in the cluster meanwhile.
    pub(crate) fn look_up(&mut self, question: [&str; 4]) -> Result<Rc<Json>, Fault> {
        const STEPS: u64 = 100;
        self.charge(STEPS)?;
        let key = question.map(str::to_owned);
        if !self.looked_up.contains_key(&key) {
            if self.looked_up.len() >= self.limits.lookups as usize {
                return Err(Limit::Lookups.into());
            }
            let [api_version, kind, namespace, name] = question;
            let answer = match self.lookup.lookup(api_version, kind, namespace, name) {
                Ok(Json::Null) => Ok(Json::Object(serde_json::Map::new())),
                Ok(object @ Json::Object(_)) => Ok(object),
                Ok(other) => Err(format!("the response is of type {}, not an object", crate::json::kind(&other))),
                Err(message) => Err(message),
            };
            let bytes = answer.as_ref().map_or(0, json_bytes);
            self.looked_up_bytes = self.looked_up_bytes.saturating_add(bytes);
            if self.looked_up_bytes > self.limits.lookup_bytes {
                return Err(Limit::LookupSize.into());
            }
            self.allocate(answer.as_ref().map_or(0, memory_of))?;
            self.looked_up.insert(key.clone(), (answer.map(Rc::new), bytes));
        }
        let Some((answer, bytes)) = self.looked_up.get(&key) else {
            return Err(Fault::message("the cluster's response was lost"));
        };
        let (answer, bytes) = (answer.clone(), *bytes);
        self.charge(bytes as u64 / 64)?;
        let answer = answer.map_err(Fault::Message)?;
        self.convert(&answer)?;
        Ok(answer)
    }

    pub(crate) fn push_frame(&mut self, frame: impl FnOnce() -> Frame) {
        if let Some(tracker) = &mut self.tracker {
            tracker.frames.push(frame());
        }
    }

    pub(crate) fn pop_frame(&mut self) {
        if let Some(tracker) = &mut self.tracker {
            tracker.frames.pop();
        }
    }

    /// Whether generated values are thrown away, so that they need no strength.
    pub(crate) fn uses_placeholders(&self) -> bool {
        self.tracker.as_ref().is_some_and(|tracker| tracker.mode == Mode::Placeholder)
    }

    pub(crate) fn step(&mut self) -> Result<(), Limit> {
        self.charge(1)
    }

    /// Accounts for work that costs as much as so many steps.
    pub(crate) fn charge(&mut self, steps: Steps) -> Result<(), Limit> {
        self.steps = self.steps.saturating_add(steps);
        if self.steps > self.limits.steps {
            return Err(Limit::Steps);
        }
        if self.steps >= self.deadline_at {
            self.deadline_at = self.steps + DEADLINE_EVERY;
            if (self.deadline)() {
                return Err(Limit::Deadline);
            }
        }
        Ok(())
    }

    pub(crate) fn enter(&mut self) -> Result<(), Limit> {
        self.depth += 1;
        if self.depth > self.limits.depth.min(DEPTH_MAX) { Err(Limit::Depth) } else { Ok(()) }
    }

    pub(crate) fn leave(&mut self) {
        self.depth = self.depth.saturating_sub(1);
    }

    /// Accounts for text that a template writes.
    pub(crate) fn output(&mut self, bytes: usize) -> Result<(), Limit> {
        self.allocate(bytes)?;
        self.written = self.written.saturating_add(bytes);
        // Text inside `include` is written again by whoever prints it: only the innermost writing is new text, so the
        // bound on the rendered files themselves is checked again where a file ends.
        if self.written > self.limits.output_bytes.saturating_mul(16) { Err(Limit::Output) } else { Ok(()) }
    }

    fn memory(&self) -> u64 {
        let maps = existing_maps().saturating_sub(self.earlier_maps);
        self.allocated.saturating_add((maps * MAP_BYTES) as u64)
    }

    /// Checks that there is enough memory left to parse a template.
    pub(crate) fn check_template(&self, text: &crate::string::ByteString) -> Result<(), Limit> {
        let left = self.limits.memory_bytes.saturating_sub(self.memory());
        if crate::parse::fits(text, left) { Ok(()) } else { Err(Limit::Memory) }
    }

    pub(crate) fn allocate(&mut self, bytes: usize) -> Result<(), Limit> {
        self.allocated = self.allocated.saturating_add(bytes as u64);
        let total = self.memory();
        if total > self.limits.memory_bytes {
            return Err(Limit::Memory);
        }
        if total > self.reserved {
            self.reserved = total.saturating_add(RESERVE_STEP);
            if !self.lookup.reserve_memory(self.reserved) {
                return Err(Limit::Deadline);
            }
        }
        Ok(())
    }

    /// Accounts for a parsed document before it becomes a value.
    pub(crate) fn convert(&mut self, document: &Json) -> Result<(), Limit> {
        self.allocate(converted_bytes(document))
    }

    /// Accounts for a string before it is made.
    pub(crate) fn string(&mut self, bytes: usize) -> Result<(), Limit> {
        if bytes > self.limits.string_bytes {
            return Err(Limit::StringSize);
        }
        self.allocate(bytes)
    }

    /// Accounts for a collection before it is made.
    pub(crate) fn items(&mut self, count: usize) -> Result<(), Limit> {
        if count > self.limits.collection_items {
            return Err(Limit::Collection);
        }
        self.charge(count as u64 / 16)?;
        self.allocate(count.saturating_mul(size_of::<Value>() + 16))
    }

    pub(crate) fn changed(&mut self, map: &Rc<Map>) {
        self.changed.push(Rc::downgrade(map));
    }
}

/// The memory of a document as a value, without what each map takes by existing.
fn converted_bytes(value: &Json) -> usize {
    ITEM_BYTES
        + match value {
            Json::String(text) => text_bytes(text),
            Json::Array(items) => ITEM_BYTES + items.iter().map(converted_bytes).sum::<usize>(),
            Json::Object(entries) => {
                entries.iter().map(|(key, item)| ITEM_BYTES + text_bytes(key) + converted_bytes(item)).sum()
            }
            Json::Null | Json::Bool(_) | Json::Number(_) => 0,
        }
}

/// About as many bytes as the value has as JSON.
fn json_bytes(value: &Json) -> usize {
    match value {
        Json::Null | Json::Bool(_) => 4,
        Json::Number(_) => 8,
        Json::String(text) => text.len() + 2,
        Json::Array(items) => 2 + items.iter().map(|item| json_bytes(item) + 1).sum::<usize>(),
        Json::Object(entries) => 2 + entries.iter().map(|(key, item)| key.len() + 4 + json_bytes(item)).sum::<usize>(),
    }
}

impl Drop for Run<'_> {
    fn drop(&mut self) {
        for map in self.changed.drain(..) {
            if let Some(map) = map.upgrade() {
                let entries = std::mem::take(&mut *map.entries.borrow_mut());
                drop(entries);
            }
        }
    }
}
