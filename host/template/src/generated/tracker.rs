//! Records and answers the calls of generating functions during one evaluation.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use rand_chacha::{ChaCha12Rng, rand_core::SeedableRng as _};

use super::{
    path::{Frame, digest, short_digest},
    state::{Entry, Output},
};
use crate::{
    exec::Fault,
    funcs::{self, Answer, Call, Function, crypto::certificate::inspect},
    limits::Limit,
    value::Value,
};

/// More values would not fit into a release record.
const CALLS_MAX: usize = 10_000;
/// A function with few possible results may need several draws to return a different one.
const DRAWS_MAX: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// All calls draw from one stream, as without a tracker.
    Stream,
    /// Throwaway values, with cheap keys and password hashes.
    Placeholder,
    /// Values to apply.
    Real { clock_unix_ms: i64, renew: bool },
}

pub(crate) struct Tracker {
    pub(crate) mode: Mode,
    pub(super) seed: [u8; 32],
    /// Earlier results, by call path.
    assigned: BTreeMap<String, Entry>,
    /// Call paths that must return something other than their earlier result.
    pub(super) altered: BTreeSet<String>,
    pub(crate) frames: Vec<Frame>,
    /// The private key for the certificate that is being reissued.
    pub(crate) reused_key: Option<String>,
    repetitions: HashMap<String, u32>,
    pub(super) calls: Vec<Entry>,
}

impl Tracker {
    pub(crate) fn has_calls(&self) -> bool {
        !self.calls.is_empty()
    }

    pub(super) fn new(mode: Mode, seed: [u8; 32], assigned: BTreeMap<String, Entry>) -> Self {
        Self {
            mode,
            seed,
            assigned,
            altered: BTreeSet::new(),
            frames: Vec::new(),
            reused_key: None,
            repetitions: HashMap::new(),
            calls: Vec::new(),
        }
    }

    /// The path of the current call, and the digest of its loop items.
    fn path(&mut self, function: &str, deadline: &dyn Fn() -> bool) -> Result<(String, String), Limit> {
        let (mut all, mut loops) = (vec![digest([function])], Vec::new());
        for frame in &self.frames {
            if deadline() {
                return Err(Limit::Deadline);
            }
            let digest = frame.digest();
            all.push(digest);
            loops.extend(matches!(frame, Frame::Loop { .. }).then_some(digest));
        }
        let path = short_digest(all);
        let count = self.repetitions.entry(path.clone()).or_default();
        *count += 1;
        Ok((format!("{path}.{count}"), short_digest(loops)))
    }
}

/// Whether the arguments only choose the shape of the result.
fn is_primitive(name: &str) -> bool {
    name.starts_with("rand") || matches!(name, "uuidv4" | "genPrivateKey")
}

fn generates(name: &str) -> bool {
    is_primitive(name) || name.starts_with("gen") || matches!(name, "shuffle" | "bcrypt" | "htpasswd" | "encryptAES")
}

/// Calls a function, and keeps track of it if it generates a value or evaluates a template.
pub(crate) fn intercept(
    call: &mut Call<'_, '_>,
    function: &Function,
    args: &[Value],
    site: impl Fn() -> Frame,
) -> Answer {
    let nests = matches!(function.name, "include" | "tpl" | "include_debug" | "tpl_debug");
    if call.run.tracker.is_none() || !(nests || generates(function.name)) {
        return (function.call)(call, args);
    }
    call.run.push_frame(site);
    let answer = if nests { (function.call)(call, args) } else { generate(call, function, args) };
    call.run.pop_frame();
    answer
}

fn generate(call: &mut Call<'_, '_>, function: &Function, args: &[Value]) -> Answer {
    let mut words = vec![function.name.to_owned()];
    for arg in args {
        words.push(match Output::of(arg) {
            Some(Output::Certificate { cert, .. }) => cert,
            _ => call.display(arg)?.to_string(),
        });
    }
    let arguments = short_digest(&words);
    let Some(tracker) = &mut call.run.tracker else { return (function.call)(call, args) };
    let mode = tracker.mode;
    if tracker.calls.len() >= CALLS_MAX {
        return match mode {
            Mode::Stream => (function.call)(call, args),
            _ => Err(Fault::message(format!("a release may have at most {CALLS_MAX} generated values"))),
        };
    }
    let (path, loops) = tracker.path(function.name, call.run.deadline)?;
    let is_altered = tracker.altered.contains(&path);
    let earlier = tracker.assigned.get(&path).cloned();
    if mode != Mode::Stream {
        let purpose = [u8::from(mode == Mode::Placeholder), u8::from(is_altered)];
        call.run.rng =
            ChaCha12Rng::from_seed(digest([&tracker.seed[..], &purpose, path.as_bytes(), arguments.as_bytes()]));
    }
    let is_current = |entry: &Entry| {
        let is_due = matches!(mode, Mode::Real { clock_unix_ms, renew: true }
            if entry.value.renewal_unix_ms().is_some_and(|due| due <= clock_unix_ms));
        !is_due
            && entry.arguments.as_ref().map_or_else(|| fits(function.name, args, &entry.value), |it| *it == arguments)
    };
    let result = match earlier {
        Some(entry) if is_altered => draw_other(call, function, args, &entry.value)?,
        Some(entry) if is_current(&entry) => {
            call.run.string(entry.value.parts().map(str::len).iter().sum())?;
            entry.value.to_value()
        }
        earlier => draw(call, function, args, earlier.map(|entry| entry.value))?,
    };
    if let (Some(tracker), Some(value)) = (&mut call.run.tracker, Output::of(&result)) {
        let function = if is_primitive(function.name) { words.join(" ") } else { function.name.to_owned() };
        let arguments = Some(arguments);
        let traits = tracker.frames.iter().map(Frame::traits).filter(|it| !it.is_empty()).collect();
        tracker.calls.push(Entry { function, path, loops, traits, arguments, value, fields: None, dormant: false });
    }
    Ok(result)
}

/// A new value. A certificate keeps the key of the one it replaces, so that what that key signed stays valid.
fn draw(call: &mut Call<'_, '_>, function: &Function, args: &[Value], replaced: Option<Output>) -> Answer {
    let template_time = call.run.now_unix_ms;
    if let Some(tracker) = &mut call.run.tracker {
        tracker.reused_key = match replaced {
            Some(Output::Certificate { key, .. }) if !key.is_empty() => Some(key),
            _ => None,
        };
        match tracker.mode {
            Mode::Real { clock_unix_ms, .. } => call.run.now_unix_ms = clock_unix_ms,
            Mode::Placeholder => call.run.now_unix_ms = 0,
            Mode::Stream => {}
        }
    }
    let answer = (function.call)(call, args);
    call.run.now_unix_ms = template_time;
    answer
}

fn draw_other(call: &mut Call<'_, '_>, function: &Function, args: &[Value], avoided: &Output) -> Answer {
    // Templates often change the case of a value.
    let folded = |value: &Output| serde_json::json!(value).to_string().to_lowercase();
    for _ in 1..DRAWS_MAX {
        let value = draw(call, function, args, None)?;
        if Output::of(&value).is_none_or(|value| folded(&value) != folded(avoided)) {
            return Ok(value);
        }
    }
    draw(call, function, args, None)
}

/// Whether a call could have returned an imported value.
fn fits(function: &str, args: &[Value], value: &Output) -> bool {
    // The cost is part of the hash, and a higher one would take unbounded time.
    let verifies = |index, hash: &str| {
        hash.starts_with("$2a$10$") && bcrypt::verify(funcs::bytes(args, index), hash).unwrap_or(false)
    };
    match (function, value) {
        ("bcrypt", Output::Text(hash)) => verifies(0, hash),
        ("htpasswd", Output::Text(line)) => {
            line.split_once(':').is_some_and(|(user, hash)| user == funcs::s(args, 0) && verifies(1, hash))
        }
        ("encryptAES", _) => false,
        (_, Output::Certificate { cert, key }) => {
            let has_key = !function.ends_with("WithKey") || key.trim() == funcs::s(args, args.len() - 1).trim();
            has_key && inspect::satisfies(cert, args)
        }
        _ => true,
    }
}
