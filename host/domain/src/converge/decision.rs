//! Which modules are enabled.
//!
//! A module is wanted as the first of these says: its ModuleConfig, the global value `<name>Enabled`, a wanted module that
//! requires it, the bundle. It is enabled unless the edition lacks it, its requirements are not met, or its enabled
//! component says no.

use std::sync::Arc;

use serde_json::Value;

use super::Provided;
use super::graph::{Graph, ModuleId};
use crate::module::{Module, values_key};
use crate::requirement::Platform;

pub(super) const SWITCHED_OFF: &str = "its ModuleConfig disables it";

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Verdict {
    Enabled,
    /// Its enabled component could not be asked, or not about these settings. Nothing is installed or removed on a guess: its
    /// run begins with the same question.
    Unconfirmed,
    /// Why.
    Disabled(Vec<String>),
    /// Why its enabled component says no.
    Declined(Vec<String>),
}

impl Verdict {
    /// Why it is not enabled; nothing if it is.
    pub(super) fn against(&self) -> Option<&Vec<String>> {
        match self {
            Self::Enabled | Self::Unconfirmed => None,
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
}

impl Decision {
    /// `switch` is `spec.enabled` of the ModuleConfig.
    pub(super) fn new(
        graph: &Graph,
        base: &Platform,
        values: &Arc<Value>,
        switch: impl Fn(ModuleId) -> Option<bool>,
    ) -> Self {
        let mut platform = Provided { values: Arc::clone(values), ..Provided::default() }.onto(base);
        let (mut unwanted, mut required) = (Vec::new(), Vec::new());
        for (id, module) in graph.iter().rev() {
            platform.modules.remove(&module.name);
            let key = values_key(&module.name) + "Enabled";
            let why_not = match (switch(id), platform.values.get(&key).and_then(Value::as_bool)) {
                (Some(false), _) => Some(SWITCHED_OFF.to_owned()),
                _ if !module.available => Some("this edition of the platform does not have it".to_owned()),
                (None, Some(false)) => Some(format!("the global value {key} disables it")),
                (None, None) if !module.in_bundle && !required.contains(&&module.name) => {
                    Some("it is not in the bundle, and no ModuleConfig enables it".to_owned())
                }
                _ => None,
            };
            if why_not.is_none() {
                required.extend(module.requirements.modules.mandatory.iter().map(|it| &it.name));
            }
            unwanted.push(why_not);
        }
        unwanted.reverse();
        Self { unwanted, platform: Arc::new(platform), ..Self::default() }
    }

    /// The module that is decided next.
    pub(super) fn subject(&self) -> ModuleId {
        ModuleId(self.verdicts.len())
    }

    /// Goes on to the next module whose enabled component has the last word; nothing when all are decided.
    pub(super) fn advance(&mut self, graph: &Graph) -> Option<ModuleId> {
        loop {
            let id = self.subject();
            let module = graph.get(id)?;
            let reasons = self.unwanted[id.0].take().map_or_else(|| self.unmet(graph, module), |why| vec![why]);
            if reasons.is_empty() {
                return Some(id);
            }
            self.verdicts.push(Verdict::Disabled(reasons));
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
        if let Some(module) = graph.get(self.subject()).filter(|_| verdict.against().is_none()) {
            Arc::make_mut(&mut self.platform).modules.insert(module.name.clone(), module.version.clone());
            if verdict == Verdict::Unconfirmed && !present {
                self.doubtful.push(module.name.clone());
            }
        }
        self.verdicts.push(verdict);
    }
}
