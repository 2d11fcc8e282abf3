//! Which check judges an object.
//!
//! The first of these decides: a pending deletion; the ConfigMap, exact key before wildcard; the directory, exact before
//! wildcard; the built-in check; kstatus, if it is enabled. Components are run by the host, between the directory and
//! the built-in check, which is why selecting and judging are two steps.

mod configuration;
mod wildcard;

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;

use regex::Regex;
use serde_json::Value;

use crate::assess::{Compatibility, built_in, has_built_in, pending_deletion};
use crate::engine::{Engine, Limits, Program};
use crate::kstatus;
use crate::object::Kind;
use crate::verdict::Health;
use configuration::Definition;
pub use configuration::{ConfigError, Configuration, Language};

/// A compiled configuration. The default has the built-in checks alone.
#[derive(Debug, Default)]
pub struct Checks {
    /// Those of the ConfigMap, then those of the directory.
    layers: Vec<Layer>,
    compatibility: Compatibility,
    kstatus: bool,
}

/// A custom check.
pub struct Custom {
    /// Where it is configured: a key of the ConfigMap, or a file.
    pub origin: String,
    /// What it is written in.
    pub language: Language,
    /// The check.
    pub program: Box<dyn Program>,
}

impl fmt::Debug for Custom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Custom").field("origin", &self.origin).finish_non_exhaustive()
    }
}

/// What is to judge an object.
#[derive(Debug)]
pub enum Selected<'a> {
    /// Nothing: it is being deleted, and this is its health.
    Deleting(Health),
    /// This check alone.
    Custom(&'a Arc<Custom>),
    /// [`Checks::fallback`].
    Fallback,
}

impl Checks {
    /// Compiles every check with the engine of its language.
    ///
    /// # Errors
    /// The first check or wildcard that does not compile.
    pub fn compile<'e>(
        configuration: Configuration,
        engine: impl Fn(Language) -> &'e dyn Engine,
    ) -> Result<Self, ConfigError> {
        let Configuration { compatibility, kstatus, config_map, directory } = configuration;
        let mut configured = Layer::compile(config_map, compatibility == Compatibility::ArgoCd, &engine)?;
        // Argo CD takes any of several matches, by the order of a Go map. Here it is the longest, then the first by name.
        configured.wildcards.sort_by_key(|wildcard| Reverse(wildcard.length));
        let mut layers = vec![configured, Layer::compile(directory, false, &engine)?];
        layers.retain(|layer| !layer.exact.is_empty() || !layer.wildcards.is_empty());
        Ok(Self { layers, compatibility, kstatus })
    }

    /// Whose word counts where Argo CD's manual and its code differ.
    pub fn compatibility(&self) -> Compatibility {
        self.compatibility
    }

    /// Whether there is a check for the kind of this object. Nothing is run.
    pub fn covers(&self, object: &Value) -> bool {
        Kind::of(object).is_some_and(|kind| has_built_in(kind) || self.uses_kstatus(kind))
            || self.custom(object).is_some()
    }

    /// The custom check for the kind of this object.
    pub fn custom(&self, object: &Value) -> Option<&Arc<Custom>> {
        if self.layers.is_empty() {
            return None;
        }
        let Kind { group, kind, .. } = Kind::of(object)?;
        let key = if group.is_empty() { kind.to_owned() } else { [group, kind].join("/") };
        self.layers.iter().find_map(|layer| layer.find(&key))
    }

    /// What is to judge this object. Nothing is run.
    pub fn select(&self, object: &Value) -> Selected<'_> {
        match pending_deletion(object) {
            Some(health) => Selected::Deleting(health),
            None => self.custom(object).map_or(Selected::Fallback, Selected::Custom),
        }
    }

    /// The health of an object that has no custom check, and who says so: `built-in` or `kstatus`.
    pub fn fallback(&self, object: &Value) -> Option<(Health, &'static str)> {
        let kind = Kind::of(object)?;
        match built_in(object, kind, self.compatibility) {
            Some(health) => Some((health, "built-in")),
            None if self.uses_kstatus(kind) => Some((kstatus::assess(object)?, "kstatus")),
            None => None,
        }
    }

    /// Selects the check and runs it on this thread; `now` is in seconds since 1970.
    pub fn assess(&self, object: &Value, now: i64, limits: Limits) -> Option<Health> {
        match self.select(object) {
            Selected::Deleting(health) => Some(health),
            Selected::Custom(check) => check.program.evaluate(object, now, limits).into_health(),
            Selected::Fallback => self.fallback(object).map(|(health, _)| health),
        }
    }

    fn uses_kstatus(&self, kind: Kind<'_>) -> bool {
        self.kstatus && kstatus::applies_to(kind)
    }
}

#[derive(Debug, Default)]
struct Layer {
    exact: HashMap<String, Arc<Custom>>,
    wildcards: Vec<Wildcard>,
}

#[derive(Debug)]
struct Wildcard {
    pattern: Regex,
    /// Of the key.
    length: usize,
    check: Arc<Custom>,
}

impl Layer {
    fn compile<'e>(
        definitions: BTreeMap<String, Definition>,
        star_matches_slash: bool,
        engine: &impl Fn(Language) -> &'e dyn Engine,
    ) -> Result<Self, ConfigError> {
        let mut layer = Self::default();
        for (key, Definition { origin, language, source, libraries }) in definitions {
            // An entry that only configures something else must not hide the checks behind it.
            if source.is_empty() {
                continue;
            }
            let program = engine(language).compile(&source, libraries).map_err(|why| {
                ConfigError::new(
                    &origin,
                    why,
                    "correct the check; it returns a `status` and a `message` for `obj` (Lua) or `self` (CEL)",
                )
            })?;
            let check = Arc::new(Custom { origin, language, program });
            if wildcard::is_pattern(&key) {
                let pattern = wildcard::compile(&key, star_matches_slash).ok_or_else(|| {
                    ConfigError::new(&check.origin, "the wildcard is malformed", "close every [ and {")
                })?;
                layer.wildcards.push(Wildcard { pattern, length: key.len(), check });
            } else {
                layer.exact.insert(key, check);
            }
        }
        Ok(layer)
    }

    fn find(&self, key: &str) -> Option<&Arc<Custom>> {
        self.exact.get(key).or_else(|| Some(&self.wildcards.iter().find(|it| it.pattern.is_match(key))?.check))
    }
}
