//! What the scheduler needs to tell a disabled module from one whose state is unknown.

use std::collections::BTreeSet;

use super::{ModuleId, Scheduler};
use barbless_package::failure::Failure;
use barbless_package::package::requirement::REQUIREMENTS_UNKNOWN;

impl Scheduler {
    /// Says why the folder may be wrong to leave a module disabled. If the module was found installed and nothing else
    /// enables or disables it, it is frozen. Call this before the first step.
    pub fn distrust_default(&mut self, id: ModuleId, why: String) {
        if let Some(module) = self.modules.get_mut(id.0) {
            module.doubt = Some(why);
        }
    }

    /// Sets the modules outside the folder that are explicitly disabled, for the next converge.
    pub fn set_disabled_external_modules(&mut self, mut names: BTreeSet<String>) {
        names.retain(|name| self.graph.id(name).is_none());
        self.disabled_external = names;
    }

    /// The modules that the last converge found explicitly disabled.
    #[must_use]
    pub fn disabled_modules(&self) -> &BTreeSet<String> {
        &self.disabled
    }

    /// Why a module that an earlier process installed must not be removed just because nothing enables it.
    pub(super) fn doubt(&self, id: ModuleId) -> Option<Failure> {
        let module = &self.modules[id.0];
        // The folder is read once, so a later change of the verdict has another cause.
        if module.installed.is_none() || (self.platform.is_some() && module.verdict.frozen().is_none()) {
            return None;
        }
        let why = module.doubt.clone().or_else(|| self.misspelled_requirement())?;
        let failure = Failure::new(REQUIREMENTS_UNKNOWN, format!("it is installed and nothing enables it, but {why}"));
        Some(failure.hint("check the --modules folder and --edition, or set spec.enabled in its ModuleConfig"))
    }

    /// A requirement also enables a module, so a typo in one leaves that module unwanted.
    fn misspelled_requirement(&self) -> Option<String> {
        let is_known = |name: &str| {
            self.graph.id(name).is_some()
                || self.base.modules.contains_key(name)
                || self.disabled_external.contains(name)
        };
        let mut staying = self.graph.iter().zip(&self.modules).filter(|(_, it)| it.present && it.switch != Some(false));
        staying.find_map(|((_, module), _)| {
            let unknown = module.requirements.modules.mandatory.iter().find(|it| !is_known(&it.name))?;
            Some(format!("module {} requires the unknown module '{}'", module.name, unknown.name))
        })
    }
}
