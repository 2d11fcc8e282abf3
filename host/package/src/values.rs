//! Settings and values: the document that hooks and templates see, and how it comes about.
//!
//! Layers, the lowest first: static `values.yaml` · defaults of the settings · `spec.settings` · defaults of the values ·
//! changes by hooks. The effective settings are the second and the third. Objects are merged, everything else is
//! replaced. For a module, as in addon-operator, defaults fill only what `values.yaml` leaves out.
//!
//! The whole document is checked after every change of any layer, before anything is accepted: a bad default is found
//! when it is loaded, not when some hook happens to change something else. A hook cannot change a setting. Only a hook
//! in the format of addon-operator can hide one in the values, until the user changes that setting.
//!
//! A module also has `/global`. It lies over all layers and is none of them: no schema of the module sees it, no hook
//! changes it, and it is not among the changes that are stored.

pub mod derived;
pub mod generated;
mod helm;
mod outputs;
mod overrides;
mod restore;
pub mod sensitive;
pub mod settings_from;
pub mod subchart_defaults;
pub mod unfinished;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};
use std::sync::Arc;

use self::generated::Provenance;
pub use self::helm::{helm_overrides, without_hook_keys};
use crate::json::budget::memory_of_paths;
use crate::json::{DocumentBudget, memory_of, merge};
use crate::limits::VALUES_MEMORY_BYTES;
use crate::package::document::{join, segments};
use crate::package::module::values_key;
use crate::package::{Package, PackageType, Problem, hex, kind};
use crate::reason::Code;
use crate::run::ValuesChange;

/// What settings are called in problems.
pub const SETTINGS: &str = "spec.settings";
/// What values are called in problems.
pub const VALUES: &str = "values";
/// Key of the global values in the values of a module.
pub const GLOBAL: &str = "global";
/// Key of the values that lists kinds of objects to be purged.
pub(crate) const ORPHAN_RESOURCES: &str = "orphanResources";
/// Stored changes of one application. A hook that needs more should set one object in place of its members.
pub const CHANGES_MAX: usize = 10_000;
/// The end of the name of the Secret with the changes that no release record has yet.
pub const HOOK_VALUES_SUFFIX: &str = ".hook-values";
/// Segments of one pointer.
const POINTER_SEGMENTS: usize = 64;
/// Entries of `orphanResources`.
const ORPHAN_KINDS_MAX: usize = 100;

/// What hooks have changed, in the order in which it has to be applied.
///
/// The last change of a pointer wins, and a change of a parent drops those below it, whichever hook made them. What
/// remains belongs to the hook that made it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Patches {
    entries: Vec<Patch>,
    /// For the pointer of each change that hides a setting: the digest of that setting at the time.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    hidden_settings: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Provenance::is_empty")]
    provenance: Provenance,
    #[serde(default, skip_serializing_if = "derived::Marks::is_empty")]
    derived: derived::Marks,
}

/// One stored change.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(from = "StoredPatch", into = "StoredPatch")]
pub struct Patch {
    /// The hook that made it.
    pub hook: String,
    /// What it changed.
    pub change: ValuesChange,
}

/// A change as text. The value is the only element of a list, or the list is empty: an absent value means a removal,
/// and `null` is a value.
#[derive(Serialize, Deserialize)]
struct StoredPatch {
    hook: String,
    pointer: String,
    value: Vec<Value>,
}

impl From<StoredPatch> for Patch {
    fn from(stored: StoredPatch) -> Self {
        let value = stored.value.into_iter().next();
        Self { hook: stored.hook, change: ValuesChange { pointer: stored.pointer, value } }
    }
}

impl From<Patch> for StoredPatch {
    fn from(patch: Patch) -> Self {
        let value = patch.change.value.into_iter().collect();
        Self { hook: patch.hook, pointer: patch.change.pointer, value }
    }
}

impl Patches {
    /// None.
    pub const EMPTY: Self = Self {
        entries: Vec::new(),
        hidden_settings: BTreeMap::new(),
        provenance: Provenance::EMPTY,
        derived: derived::Marks::EMPTY,
    };

    /// All of them, in order.
    #[must_use]
    pub fn entries(&self) -> &[Patch] {
        &self.entries
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty() && !self.provenance.has_unused()
    }

    /// Without the changes of hooks that are not in the set: a new version of a package may have lost some.
    #[must_use]
    pub(crate) fn only_of(&self, hooks: &BTreeSet<String>) -> Self {
        self.filtered(|entry| hooks.contains(&entry.hook))
    }

    /// Without the changes of one hook.
    #[must_use]
    pub fn without(&self, hook: &str) -> Self {
        self.filtered(|entry| entry.hook != hook)
    }

    fn store(&mut self, hook: &str, change: &ValuesChange) {
        let below = format!("{}/", change.pointer);
        self.entries
            .retain(|entry| entry.change.pointer != change.pointer && !entry.change.pointer.starts_with(&below));
        self.derived.replace(&change.pointer);
        self.provenance.replace(&change.pointer, change.value.as_ref());
        self.entries.push(Patch { hook: hook.to_owned(), change: change.clone() });
    }

    /// The hooks that made them, in the order of their first change.
    fn hooks(&self) -> Vec<&str> {
        let mut hooks: Vec<&str> = Vec::new();
        for entry in &self.entries {
            if !hooks.contains(&entry.hook.as_str()) {
                hooks.push(&entry.hook);
            }
        }
        hooks
    }

    /// Applies all of them to the layers below. What cannot be applied any more, because something that is no object
    /// stands in its way, is left out unless it is a generated value.
    fn apply(&self, document: &mut Value) {
        for entry in self.entries.iter().filter(|it| outputs::name(&it.change).is_none()) {
            let ValuesChange { pointer, value } = &entry.change;
            let Some((last, way)) = segments(pointer).and_then(|mut path| path.pop().map(|last| (last, path))) else {
                continue;
            };
            match value {
                Some(value) => {
                    let parent = way.iter().try_fold(&mut *document, |node, segment| {
                        let member = node.as_object_mut()?.entry(segment.clone()).or_insert(Value::Null);
                        if member.is_null() || (!member.is_object() && self.provenance.is_generated(pointer)) {
                            *member = Value::Object(Map::new());
                        }
                        Some(member)
                    });
                    if let Some(Value::Object(parent)) = parent {
                        parent.insert(last, value.clone());
                    }
                }
                None => {
                    let parent =
                        way.iter().try_fold(&mut *document, |node, segment| node.as_object_mut()?.get_mut(segment));
                    if let Some(Value::Object(parent)) = parent {
                        parent.remove(&last);
                    }
                }
            }
        }
    }

    /// Drops removals of what is not there without them: a hook that adds and removes a key per object would otherwise
    /// leave a trace of each for ever. Returns the document that the changes make.
    fn compact(&mut self, base: &Value) -> Value {
        let mut document = base.clone();
        self.entries.retain(|entry| {
            let one = Self { entries: vec![entry.clone()], ..Self::default() };
            let needed = entry.change.value.is_some() || document.pointer(&entry.change.pointer).is_some();
            if needed {
                one.apply(&mut document);
            }
            needed
        });
        document
    }
}

/// The documents that hooks and templates see.
#[derive(Debug, Clone, PartialEq)]
pub struct Computed {
    /// The effective settings: what the user wrote, with defaults.
    pub settings: Arc<Value>,
    /// The values.
    pub values: Arc<Value>,
    /// `sha256:…` of the values.
    pub digest: String,
    /// `sha256:…` of the effective settings.
    pub settings_digest: String,
}

/// Computes and checks both documents.
///
/// `settings` is what the user wrote (`null` counts as nothing); `previous` are the documents before, for rules that
/// compare and for fields that may be set once only; leave them out if the package has changed since, because rules of
/// one version say nothing about documents of another. (Fields that were frozen stay so across versions: ask
/// [`crate::schema::Schema::check_immutable`] of the new one.) `values_bytes` bounds the values as JSON text.
///
/// # Errors
/// All violations, or those of the settings alone if there are any: everything else follows from them.
pub fn compute(
    package: &Package,
    settings: &Value,
    patches: &Patches,
    previous: Option<&Computed>,
    values_bytes: u64,
) -> Result<Computed, Vec<Problem>> {
    let written = settings;
    let settings = effective_settings(package, written, previous.map(|previous| &*previous.settings))?;
    let mut values = base(package, written, &settings)?;
    patches.without_outdated(&settings).as_ref().unwrap_or(patches).apply(&mut values);
    if package.uses_helm_values() {
        // The user may have set a value since a hook did.
        json_patch::merge(&mut values, &settings);
    }
    let old = previous.map(|previous| &*previous.values);
    let old_own = old.filter(|_| is_module(package)).map(without_global);
    check(package, &values, old_own.as_ref().or(old), values_bytes)?;
    Ok(computed(Arc::new(settings), values))
}

/// What the user wrote, with defaults, checked. `previous` are the effective settings before.
///
/// # Errors
/// All violations.
pub fn effective_settings(
    package: &Package,
    settings: &Value,
    previous: Option<&Value>,
) -> Result<Value, Vec<Problem>> {
    let mut settings = match settings {
        Value::Null => Value::Object(Map::new()),
        Value::Object(_) => check_memory(SETTINGS, settings).map(|()| settings.clone())?,
        other => {
            return Err(vec![Problem::new(
                Code::BadType.as_str(),
                SETTINGS,
                "",
                format!("must be an object, not {}", kind(other)),
            )]);
        }
    };
    let Some(schema) = &package.settings_schema else {
        return match settings.as_object().and_then(|settings| settings.keys().next()) {
            None => Ok(settings),
            Some(_) if package.uses_helm_values() => Ok(settings),
            Some(_) => Err(vec![
                Problem::new(Code::SettingsWithoutSchema.as_str(), SETTINGS, "", "the package has no settings schema")
                    .hint("remove the settings, or add openapi/settings.yaml to the package"),
            ]),
        };
    };
    schema.fill_defaults(SETTINGS, &mut settings)?;
    schema.validate(SETTINGS, &settings, previous)?;
    if let Some(previous) = previous {
        schema.check_immutable(SETTINGS, previous, &settings)?;
    }
    Ok(settings)
}

/// All layers but the changes by hooks. `written` are the settings without their defaults.
fn base(package: &Package, written: &Value, settings: &Value) -> Result<Value, Vec<Problem>> {
    let mut values = static_values(package);
    if package.uses_helm_values() {
        json_patch::merge(&mut values, settings);
    } else if let Some(schema) = package.settings_schema.as_ref().filter(|_| is_module(package)) {
        if written.is_object() {
            merge(&mut values, written);
        }
        schema.fill_defaults(VALUES, &mut values)?;
    } else {
        merge(&mut values, settings);
    }
    // A schema of values includes that of the settings, whose defaults also go into objects of `values.yaml`.
    if let Some(schema) = package.values_schema.as_ref().or(package.settings_schema.as_ref()) {
        schema.fill_defaults(VALUES, &mut values)?;
    }
    Ok(values)
}

fn is_module(package: &Package) -> bool {
    package.manifest.package_type == PackageType::Module
}

/// The lowest layer. A module may have it in addon-operator's form: below its own key, beside `global` and its switch.
fn static_values(package: &Package) -> Value {
    let mut root = package.static_values.clone();
    if !is_module(package) {
        return Value::Object(root);
    }
    let key = values_key(&package.manifest.name);
    let schemas = [&package.settings_schema, &package.values_schema];
    let is_declared = |key: &String| schemas.into_iter().flatten().any(|schema| schema.properties().contains(key));
    let is_nested = !is_declared(&key) && root.get(&key).is_some_and(|it| it.is_object() || it.is_null());
    let nested = if is_nested { root.remove(&key) } else { None };
    let switch = format!("{key}Enabled");
    root.retain(|key, _| key != GLOBAL && (*key != switch || is_declared(key)));
    let mut values = Value::Object(root);
    if let Some(nested) = nested.filter(Value::is_object) {
        merge(&mut values, &nested);
    }
    values
}

fn without_global(values: &Value) -> Value {
    let members = values.as_object().into_iter().flatten().filter(|(key, _)| *key != GLOBAL);
    Value::Object(members.map(|(key, value)| (key.clone(), value.clone())).collect())
}

/// `.Values` of the templates of a module: its document, and its own values once more below its key, where charts for
/// addon-operator look. `global` is for a document that has none. A value of the module that has the same key wins.
#[must_use]
pub fn for_module_templates(name: &str, mut values: Value, global: Value) -> Value {
    let own = without_global(&values);
    if let Some(root) = values.as_object_mut() {
        root.entry(GLOBAL).or_insert(global);
        root.entry(values_key(name)).or_insert(own);
    }
    values
}

fn check(package: &Package, values: &Value, old: Option<&Value>, values_bytes: u64) -> Result<(), Vec<Problem>> {
    check_memory(VALUES, values)?;
    let bytes = values.to_string().len() as u64;
    if bytes > values_bytes {
        let message = format!("the document has {bytes} bytes, over the limit of {values_bytes}");
        let problem = Problem::new(Code::ValuesTooLarge.as_str(), VALUES, "", message);
        return Err(vec![problem.hint("keep large data in cluster objects and only their names in the values")]);
    }
    match &package.values_schema {
        Some(schema) => schema.validate(VALUES, values, old),
        None => Ok(()),
    }
}

/// A release has several copies of its settings and values.
fn check_memory(name: &str, document: &Value) -> Result<(), Vec<Problem>> {
    // Some comparisons and messages keep the path of each value.
    let memory = memory_of(document).max(memory_of_paths(document));
    DocumentBudget::new(VALUES_MEMORY_BYTES).spend(memory).map_err(|exceeded| {
        let problem = Problem::new(Code::ValuesTooLarge.as_str(), name, "", format!("has too many nodes: {exceeded}"));
        vec![problem.hint("keep large data in cluster objects, or in a string")]
    })
}

fn computed(settings: Arc<Value>, values: Value) -> Computed {
    Computed { digest: digest(&values), settings_digest: digest(&settings), settings, values: Arc::new(values) }
}

/// `sha256:…` of a document; keys are sorted, so equal documents have equal digests.
#[must_use]
pub fn digest(document: &Value) -> String {
    hex(&Sha256::digest(document.to_string().as_bytes()))
}

/// The values of one application: package, settings and changes by hooks, and what comes of them.
///
/// It is never changed; each change gives the next one or is refused as a whole.
#[derive(Debug, Clone)]
pub struct Values {
    package: Arc<Package>,
    settings: Value,
    patches: Patches,
    /// Without `/global`.
    own: Computed,
    /// With it, for a module.
    whole: Option<Computed>,
    /// Caches [`Package::uses_helm_values`].
    of_chart: bool,
    values_bytes: u64,
}

/// What a hook set before and is left out now.
#[derive(Debug, Clone, PartialEq)]
pub struct Unfit {
    /// The hook.
    pub hook: String,
    /// What is wrong with it.
    pub problems: Vec<Problem>,
}

impl Values {
    /// The values of a package for settings of a user.
    ///
    /// # Errors
    /// As [`compute`].
    pub fn new(
        package: Arc<Package>,
        settings: Value,
        patches: Patches,
        previous: Option<&Computed>,
        values_bytes: u64,
    ) -> Result<Self, Vec<Problem>> {
        let own = compute(&package, &settings, &patches, previous, values_bytes)?;
        let patches = patches.without_outdated(&own.settings).unwrap_or(patches);
        Ok(Self { of_chart: package.uses_helm_values(), package, settings, patches, own, whole: None, values_bytes })
    }

    /// The documents.
    #[must_use]
    pub fn computed(&self) -> &Computed {
        self.whole.as_ref().unwrap_or(&self.own)
    }

    /// The values without `/global`.
    #[must_use]
    pub fn own(&self) -> Arc<Value> {
        Arc::clone(&self.own.values)
    }

    /// The same with these global values, as a module has them.
    #[must_use]
    pub fn with_global(mut self, global: Value) -> Self {
        let mut values = Value::clone(&self.own.values);
        if let Some(root) = values.as_object_mut() {
            root.insert(GLOBAL.to_owned(), global);
        }
        self.whole = Some(computed(Arc::clone(&self.own.settings), values));
        self
    }

    /// Hands the global values on to the next values.
    fn followed_by(&self, next: Self) -> Self {
        match self.whole.as_ref().and_then(|whole| whole.values.get(GLOBAL)) {
            Some(global) if next.own != self.own => next.with_global(global.clone()),
            _ => Self { whole: self.whole.clone(), ..next },
        }
    }

    /// What hooks have changed.
    #[must_use]
    pub fn patches(&self) -> &Patches {
        &self.patches
    }

    /// The same with other settings of the user. What hooks have changed stays.
    ///
    /// # Errors
    /// As [`compute`].
    pub fn with_settings(&self, settings: Value) -> Result<Self, Vec<Problem>> {
        let patches = self.patches.clone();
        Self::new(Arc::clone(&self.package), settings, patches, Some(&self.own), self.values_bytes)
            .map(|next| self.followed_by(next))
    }

    /// The same after the changes of one run of a hook, in their order.
    ///
    /// # Errors
    /// Changes that are malformed, touch a setting or lead through something that is neither object nor list; a
    /// document that is too large or violates the schema. Nothing is accepted then.
    pub fn apply_changes(&self, hook: &str, changes: &[ValuesChange]) -> Result<Self, Vec<Problem>> {
        self.apply_hook_changes(hook, changes, false)
    }

    /// The same for a hook that may or may not hide settings in the values.
    ///
    /// # Errors
    /// As [`Self::apply_changes`].
    pub fn apply_hook_changes(
        &self,
        hook: &str,
        changes: &[ValuesChange],
        may_hide_settings: bool,
    ) -> Result<Self, Vec<Problem>> {
        if changes.is_empty() {
            return Ok(self.clone());
        }
        let mut problems: Vec<Problem> =
            changes.iter().filter_map(|change| self.refuse(change, may_hide_settings)).collect();
        if !problems.is_empty() {
            return Err(problems);
        }
        let mut values = Value::clone(&self.own.values);
        let mut patches = self.patches.clone();
        let store = |patches: &mut Patches, stored: &ValuesChange| {
            patches.store(hook, stored);
            if may_hide_settings && segments(&stored.pointer).is_some_and(|path| self.is_setting(&path)) {
                patches.note_hidden(&stored.pointer, &self.own.settings);
            }
        };
        for change in changes {
            if outputs::name(change).is_some() {
                patches.store_output(hook, change);
                continue;
            }
            match apply(&mut values, change) {
                Ok(Some(stored)) => store(&mut patches, &stored),
                Ok(None) => {}
                Err(problem) => problems.push(problem),
            }
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        // The settings have been checked, and so have the layers below the changes.
        let base = base(&self.package, &self.settings, &self.own.settings)?;
        let rebuilt = patches.compact(&base);
        for parent in emptied_parents(changes, &values, &rebuilt) {
            store(&mut patches, &parent);
        }
        patches.forget_unused_digests();
        patches.check_outputs()?;
        if patches.entries.len() > CHANGES_MAX {
            let message = format!("hooks have changed more than {CHANGES_MAX} paths");
            let problem = Problem::new(Code::TooManyChanges.as_str(), VALUES, "", message);
            return Err(vec![problem.hint("set one object instead of each of its fields")]);
        }
        let own = if values == *self.own.values {
            self.own.clone()
        } else {
            check(&self.package, &values, Some(&self.own.values), self.values_bytes)?;
            computed(Arc::clone(&self.own.settings), values)
        };
        Ok(self.followed_by(Self {
            package: Arc::clone(&self.package),
            settings: self.settings.clone(),
            patches,
            own,
            whole: None,
            of_chart: self.of_chart,
            values_bytes: self.values_bytes,
        }))
    }

    fn is_setting(&self, path: &[String]) -> bool {
        let Some(root) = path.first() else { return false };
        let declared = self.package.settings_schema.as_ref().is_some_and(|schema| schema.properties().contains(root));
        declared
            || (self.own.settings.get(root).is_some() && (!self.of_chart || helm::is_set(&self.own.settings, path)))
    }

    /// Why a change cannot be made whatever the document is.
    fn refuse(&self, change: &ValuesChange, may_hide_settings: bool) -> Option<Problem> {
        if let Some(name) = outputs::name(change) {
            return outputs::refuse(name, change.value.as_ref(), is_module(&self.package));
        }
        let at = |reason: &str, message: String| Problem::new(reason, VALUES, &change.pointer, message);
        let Some(path) = segments(&change.pointer).filter(|path| path.len() <= POINTER_SEGMENTS) else {
            let message =
                format!("{:?} is not a JSON pointer of up to {POINTER_SEGMENTS} segments", shortened(&change.pointer));
            return Some(
                at(Code::BadPointer.as_str(), message)
                    .hint("for example /internal/password, with ~1 for / and ~0 for ~"),
            );
        };
        let Some(root) = path.first() else {
            return Some(at(Code::BadPointer.as_str(), "the whole document cannot be changed".to_owned()));
        };
        if root == GLOBAL && (self.whole.is_some() || is_module(&self.package)) {
            return Some(
                at(Code::GlobalValuesReadOnly.as_str(), "the global values can only be read here".to_owned()).hint(
                    "set the value in a global hook, whose own values are the global ones: omit /global from the \
                     pointer",
                ),
            );
        }
        // The templates of a chart get the settings on top of what hooks have set.
        if self.is_setting(&path) && (self.of_chart || !may_hide_settings) {
            let setting = if self.of_chart { shortened(&path.join(".")) } else { root.clone() };
            let message = format!("'{setting}' is a user setting, which a hook cannot change");
            if self.of_chart {
                let hint = "remove it from the settings and set the whole value in the hook, or edit the objects in an afterRender hook";
                return Some(at(Code::SettingOverridden.as_str(), message).hint(hint));
            }
            return Some(at(Code::SettingOverridden.as_str(), message).hint(format!(
                "set a value of your own, for example /internal/{root}, declare it in openapi/values.yaml, and let \
                 templates choose"
            )));
        }
        None
    }
}

/// A document after changes, which nothing but their form was checked of.
///
/// # Errors
/// The first change that cannot be made: it leads through something that is neither object nor list.
pub fn changed(document: &Value, changes: &[ValuesChange]) -> Result<Value, Problem> {
    let mut changed = document.clone();
    for change in changes {
        apply(&mut changed, change)?;
    }
    Ok(changed)
}

fn shortened(text: &str) -> String {
    text.chars().take(100).collect()
}

/// Applies one change with the rules of the contract (objects on the way are made, removing what is not there is no
/// error), and gives what has to be stored of it; nothing if it changes nothing.
///
/// Stored changes must give the same document whenever they are put together again. So a change inside of a list is
/// stored as the whole list (indices of several runs would not compose). Objects that it makes on its way are not stored,
/// because they would hide the defaults that a later version has there.
fn apply(values: &mut Value, change: &ValuesChange) -> Result<Option<ValuesChange>, Problem> {
    let at = |message: &str| Problem::new(Code::BadPath.as_str(), VALUES, &change.pointer, message);
    let path = segments(&change.pointer).unwrap_or_default();
    let Some((last, way)) = path.split_last() else {
        return Err(at("the whole document cannot be changed"));
    };
    // How many segments lead to what is stored.
    let mut stored = path.len();
    let mut node = &*values;
    for (depth, segment) in path.iter().enumerate() {
        node = match node {
            Value::Object(members) => match members.get(segment) {
                Some(member) => member,
                None if change.value.is_none() => return Ok(None),
                None => break,
            },
            Value::Array(_) => {
                stored = depth;
                break;
            }
            _ => return Err(at("its parent is not an object or a list")),
        };
    }
    let pointer = path.iter().take(stored).fold(String::new(), |pointer, segment| join(&pointer, segment));
    match &change.value {
        Some(value) => {
            *place(values, &path).ok_or_else(|| at("a list index in the path is out of range"))? = value.clone()
        }
        None => {
            let parent = way.iter().try_fold(&mut *values, |node, segment| match node {
                Value::Object(members) => members.get_mut(segment),
                Value::Array(items) => index(segment).and_then(|index| items.get_mut(index)),
                _ => None,
            });
            let removed = match parent {
                Some(Value::Object(members)) => members.remove(last).is_some(),
                Some(Value::Array(items)) => {
                    let index = index(last).filter(|index| *index < items.len());
                    index.map(|index| items.remove(index)).is_some()
                }
                Some(_) => return Err(at("its parent is not an object or a list")),
                None => false,
            };
            if !removed {
                return Ok(None);
            }
        }
    }
    let value = values.pointer(&pointer).cloned();
    Ok(Some(ValuesChange { pointer, value }))
}

/// The objects that existed only for a member that these changes have removed. `values` still has them, and the document that
/// was `rebuilt` from the stored changes does not.
fn emptied_parents(changes: &[ValuesChange], values: &Value, rebuilt: &Value) -> Vec<ValuesChange> {
    let empty = Value::Object(Map::new());
    let removals = changes.iter().filter(|it| it.value.is_none());
    removals
        .filter_map(|it| Some(it.pointer.rsplit_once('/')?.0))
        .filter(|parent| values.pointer(parent) == Some(&empty) && rebuilt.pointer(parent) != Some(&empty))
        .map(|parent| ValuesChange { pointer: parent.to_owned(), value: Some(empty.clone()) })
        .collect()
}

/// The place of a path; objects on the way are made, and `-` or the index after the last appends to a list.
fn place<'v>(values: &'v mut Value, path: &[String]) -> Option<&'v mut Value> {
    let made = || Value::Object(Map::new());
    path.iter().try_fold(values, |node, segment| match node {
        Value::Object(members) => Some(members.entry(segment.clone()).or_insert_with(made)),
        Value::Array(items) => {
            let index = if segment == "-" { items.len() } else { index(segment)? };
            if index == items.len() {
                items.push(made());
            }
            items.get_mut(index)
        }
        _ => None,
    })
}

/// The index that a segment of a pointer names.
fn index(segment: &str) -> Option<usize> {
    let plain = segment == "0" || !segment.starts_with('0');
    segment.parse().ok().filter(|_| plain && segment.bytes().all(|byte| byte.is_ascii_digit()))
}

/// A kind of objects that are purged after an application was deleted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OrphanKind {
    /// Kind of the objects.
    pub kind: String,
    /// Their group; `None` for every group that serves the kind at that version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Their version.
    pub version: String,
}

/// Reads `orphanResources` of the values; nothing if it is absent.
///
/// # Errors
/// The first entry that is malformed.
pub fn orphan_kinds(values: &Value) -> Result<Vec<OrphanKind>, Problem> {
    let pointer = format!("/{ORPHAN_RESOURCES}");
    let bad = |pointer: &str, message: String| {
        Problem::new(Code::BadOrphanResources.as_str(), VALUES, pointer, message)
            .hint("write a list of {kind: Job, version: batch/v1}")
    };
    let list = match values.get(ORPHAN_RESOURCES) {
        None | Some(Value::Null) => return Ok(Vec::new()),
        Some(Value::Array(list)) => list,
        Some(other) => return Err(bad(&pointer, format!("must be a list, not {}", kind(other)))),
    };
    if list.len() > ORPHAN_KINDS_MAX {
        return Err(bad(&pointer, format!("has more than {ORPHAN_KINDS_MAX} entries")));
    }
    let mut kinds = BTreeSet::new();
    for (index, entry) in list.iter().enumerate() {
        let pointer = format!("{pointer}/{index}");
        let Some(object) = entry.as_object() else {
            return Err(bad(&pointer, format!("must be an object, not {}", kind(entry))));
        };
        if let Some(key) = object.keys().find(|key| !matches!(key.as_str(), "kind" | "version")) {
            return Err(bad(&pointer, format!("the key '{}' is not known", shortened(key))));
        }
        let text = |key: &str| object.get(key).and_then(Value::as_str).unwrap_or_default();
        let gvk = crate::identity::Gvk::parse(text("version"), text("kind"))
            .map_err(|error| bad(&pointer, error.to_string()))?;
        let group = text("version").contains('/').then_some(gvk.group);
        kinds.insert(OrphanKind { kind: gvk.kind, group, version: gvk.version });
    }
    Ok(kinds.into_iter().collect())
}

#[cfg(test)]
mod tests;
