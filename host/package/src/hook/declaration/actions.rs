//! Checks the actions that hooks declare.

use std::collections::BTreeMap;

use super::{Checker, Hook, TEXT_CHARACTERS, shown};
use crate::hook::action::ActionBinding;
use crate::identity::dns_label;
use crate::package::Problem;
use crate::reason::Code;

const SCHEMA_BYTES: usize = 16 * 1024;

impl Checker<'_> {
    pub(super) fn action(&mut self, path: &str, action: &ActionBinding) {
        if dns_label("action", &action.name).is_err() {
            let message = format!("the name '{}' of the action is not a DNS label", shown(&action.name));
            self.report(Code::BadName.as_str(), path, message, Some("use lowercase letters, digits and '-'"));
        }
        if action.description.len() > TEXT_CHARACTERS || action.description.contains(char::is_control) {
            let message = format!("the description must be one line of at most {TEXT_CHARACTERS} bytes");
            self.report(Code::BadValue.as_str(), path, message, None);
        }
        if action.parameters.as_ref().is_some_and(|it| it.len() > SCHEMA_BYTES) {
            let message = format!("the schema of the parameters exceeds {SCHEMA_BYTES} bytes");
            return self.report(Code::BadValue.as_str(), path, message, None);
        }
        for problem in action.schema().err().unwrap_or_default() {
            self.report(&problem.reason, path, problem.to_string(), problem.hint.as_deref());
        }
    }
}

/// The actions that two hooks declare.
pub(super) fn clashes<'a>(hooks: impl Iterator<Item = &'a Hook>) -> Vec<Problem> {
    let mut owners = BTreeMap::new();
    let mut problems = Vec::new();
    for hook in hooks {
        for action in hook.declaration.actions() {
            if let Some(other) = owners.insert(&action.name, hook.name()).filter(|it| *it != hook.name()) {
                let message =
                    format!("the hooks '{other}' and '{}' both have the action '{}'", hook.name(), shown(&action.name));
                problems.push(
                    Problem::new(Code::DuplicateBinding.as_str(), &hook.component, "", message).hint("rename one"),
                );
            }
        }
    }
    problems
}
