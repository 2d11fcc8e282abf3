//! Which modules are enabled.
//!
//! A module is wanted as the first of these says: its ModuleConfig, the global value `<name>Enabled`, a wanted module that
//! requires it, the bundle. It is enabled unless the edition lacks it, its requirements are not met, or its enabled
//! component says no. An installed module is frozen if that cannot be decided.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::graph::{Graph, ModuleId};
use super::{Provided, Standing};
use barbless_package::failure::Failure;
use barbless_package::package::module::{Module, values_key};
use barbless_package::package::requirement::{AbsentModules, Platform};

pub(super) const SWITCHED_OFF: &str = "its ModuleConfig disables it";

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Verdict {
    Enabled,
    /// Its enabled component could not be asked, or not about these settings. Nothing is installed or removed on a guess: its
    /// run begins with the same question.
    Unconfirmed,
    /// It is in the cluster, and it is unknown whether it should be. It is neither run nor removed.
    Frozen(Failure),
    /// Why.
    Disabled(Vec<String>),
    /// Why its enabled component says no.
    Declined(Vec<String>),
}

impl Verdict {
    pub(super) fn frozen(&self) -> Option<&Failure> {
        if let Self::Frozen(why) = self { Some(why) } else { None }
    }

    /// Why it is not enabled; nothing if it is.
    pub(super) fn against(&self) -> Option<&Vec<String>> {
        match self {
            Self::Enabled | Self::Unconfirmed | Self::Frozen(_) => None,
            Self::Disabled(reasons) | Self::Declined(reasons) => Some(reasons),
        }
    }
}

/// A decision that is being made, one module after the other.
#[derive(Debug, Clone, Default)]
pub(super) struct Decision {
    /// For each module, why it is not wanted.
    unwanted: Vec<Option<String>>,
    /// With the modules that are enabled so far.
    pub(super) platform: Arc<Platform>,
    /// Those among them that are neither confirmed nor present. They displace no module.
    pub(super) doubtful: Vec<String>,
    pub(super) verdicts: Vec<Verdict>,
    /// With the modules that are explicitly disabled so far.
    pub(super) absent: AbsentModules,
    /// The modules that are unwanted only because information is missing.
    undecided: BTreeMap<ModuleId, Failure>,
}

impl Decision {
    /// `switch` is `spec.enabled` of the ModuleConfig. `doubt` says why the folder's defaults for a module are not trusted.
    pub(super) fn new(
        graph: &Graph,
        base: &Platform,
        values: &Arc<Value>,
        switch: impl Fn(ModuleId) -> Option<bool>,
        doubt: impl Fn(ModuleId) -> Option<Failure>,
    ) -> Self {
        let mut undecided = BTreeMap::new();
        let mut platform = Provided { values: Arc::clone(values), ..Provided::default() }.onto(base);
        let (mut unwanted, mut required) = (Vec::new(), Vec::new());
        for (id, module) in graph.iter().rev() {
            platform.modules.remove(&module.name);
            let key = values_key(&module.name) + "Enabled";
            let global = platform.values.get(&key).and_then(Value::as_bool);
            let mut why_not = match (switch(id), global) {
                (Some(false), _) => Some(SWITCHED_OFF.to_owned()),
                _ if !module.available => {
                    Some("this edition of the platform does not have it: see its `accessibility`".to_owned())
                }
                (None, Some(false)) => Some(format!("the global value {key} disables it")),
                (None, None) if !module.in_bundle && !required.contains(&&module.name) => {
                    Some("it is not in the bundle, and no ModuleConfig enables it".to_owned())
                }
                _ => None,
            };
            if why_not.is_some()
                && switch(id).or(global) != Some(false)
                && let Some(why) = doubt(id)
            {
                undecided.insert(id, why);
                why_not = None;
            }
            if why_not.is_none() {
                required.extend(module.requirements.modules.mandatory.iter().map(|it| &it.name));
            }
            unwanted.push(why_not);
        }
        unwanted.reverse();
        Self { unwanted, undecided, platform: Arc::new(platform), ..Self::default() }
    }

    /// The module that is decided next.
    pub(super) fn subject(&self) -> ModuleId {
        ModuleId(self.verdicts.len())
    }

    /// Goes on to the next module whose enabled component has the last word; nothing when all are decided.
    pub(super) fn advance(&mut self, graph: &Graph, modules: &[Standing]) -> Option<ModuleId> {
        loop {
            let id = self.subject();
            let module = graph.get(id)?;
            let (reasons, unknown) = match self.unwanted[id.0].take() {
                Some(why) => (vec![why], None),
                None => match self.unmet(graph, module) {
                    unmet if unmet.is_empty() => (unmet, self.undecided.remove(&id)),
                    unmet => (unmet, module.requirements.unknown(&self.platform, &self.absent)),
                },
            };
            let verdict = match unknown {
                Some(why) if modules[id.0].present => {
                    // It keeps running, so the templates and requirements of other modules still see it.
                    let installed = modules[id.0].installed.clone().map(|version| (module.name.clone(), version));
                    Arc::make_mut(&mut self.platform).modules.extend(installed);
                    Verdict::Frozen(why)
                }
                Some(_) => Verdict::Disabled(reasons),
                None if reasons.is_empty() => return Some(id),
                None => {
                    self.absent.disabled.insert(module.name.clone());
                    Verdict::Disabled(reasons)
                }
            };
            self.verdicts.push(verdict);
        }
    }

    /// The platform without the doubtful modules: what enabled components are asked about.
    pub(super) fn certain(&self) -> Arc<Platform> {
        let mut platform = Arc::clone(&self.platform);
        for name in &self.doubtful {
            Arc::make_mut(&mut platform).modules.remove(name);
        }
        platform
    }

    /// The requirements that are not met, whether the doubtful modules turn out to be enabled or not.
    fn unmet(&self, graph: &Graph, module: &Module) -> Vec<String> {
        let mut unmet = module.requirements.unmet(&self.platform);
        if !unmet.is_empty() {
            let either_way = module.requirements.unmet(&self.certain());
            unmet.retain(|it| either_way.iter().any(|other| other.subject == it.subject));
        }
        let needed = module.requirements.modules.mandatory.iter().map(|it| &it.name);
        let unknown = needed.filter(|name| !self.platform.modules.contains_key(*name) && graph.id(name).is_none());
        unmet
            .iter()
            .map(ToString::to_string)
            .chain(unknown.map(|name| format!("the platform has no module '{name}'")))
            .collect()
    }

    /// Takes what the enabled component has against it; nothing if it could not be asked.
    pub(super) fn answered(&mut self, graph: &Graph, objections: Option<Vec<String>>, present: bool) {
        let verdict = match objections {
            Some(reasons) if reasons.is_empty() => Verdict::Enabled,
            Some(reasons) => Verdict::Declined(reasons),
            None => Verdict::Unconfirmed,
        };
        if verdict.against().is_some() {
            self.absent.disabled.insert(graph.name(self.subject()).to_owned());
        }
        if let Some(module) = graph.get(self.subject()).filter(|_| verdict.against().is_none()) {
            Arc::make_mut(&mut self.platform).modules.insert(module.name.clone(), module.version.clone());
            if verdict == Verdict::Unconfirmed && !present {
                self.doubtful.push(module.name.clone());
            }
        }
        self.verdicts.push(verdict);
    }
}
