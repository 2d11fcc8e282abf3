//! Checks of webhook bindings. What the API server would refuse is found when the package is loaded, for mutating webhooks
//! as for validating ones; only CEL is left to it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Checker, Hook, Hooks, Place, qualified, shown, subdomain};
use crate::hook::webhook::{AdmissionBinding, AdmissionRule, ConversionBinding};
use crate::identity::dns_label;
use crate::limits::{WEBHOOK_CONDITION_BYTES, WEBHOOK_CONDITIONS, WEBHOOK_RESOURCES, WEBHOOKS_PER_MODULE};
use crate::package::Problem;
use crate::package::reader::PROBLEMS_MAX;
use crate::reason::Code;

impl Hooks {
    /// Checks them for an application.
    ///
    /// # Errors
    /// One problem for each hook with a webhook binding.
    pub fn refuse_webhooks(&self) -> Result<(), Vec<Problem>> {
        let refused = |hook: &Hook| {
            let (kind, name) = hook.declaration.bindings.iter().find_map(|binding| binding.webhook())?;
            let message = format!("the {} webhook '{name}' is not available to applications", kind.as_str());
            Some(
                problem(Code::NotOffered.as_str(), hook, message)
                    .hint("webhooks act on the whole cluster: move the hook to a module"),
            )
        };
        let problems: Vec<_> = self.iter().filter_map(refused).take(PROBLEMS_MAX).collect();
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }
}

fn problem(reason: &str, hook: &Hook, message: String) -> Problem {
    Problem { path: shown(hook.name()), ..Problem::new(reason, &hook.component, "", message) }
}

/// What is wrong with the webhooks of all hooks together.
pub(super) fn clashes<'a>(hooks: impl Iterator<Item = &'a Hook>) -> Vec<Problem> {
    let (mut names, mut steps, mut problems) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for hook in hooks {
        let mut taken = |what: String, other: &str| {
            if problems.len() < PROBLEMS_MAX {
                problems.push(problem(
                    Code::DuplicateBinding.as_str(),
                    hook,
                    format!("hook '{}' has {what} already", shown(other)),
                ));
            }
        };
        for (kind, binding) in hook.declaration.admissions() {
            if let Some(other) = names.insert((kind, &binding.name), hook.name()).filter(|it| *it != hook.name()) {
                taken(format!("the {} webhook '{}'", kind.as_str(), shown(&binding.name)), other);
            }
        }
        for binding in hook.declaration.conversions() {
            for (from, to) in binding.steps() {
                if let Some(other) = steps.insert((&binding.crd_name, from, to), hook.name()) {
                    taken(format!("the conversion from {} to {}", shown(from), shown(to)), other);
                }
            }
        }
    }
    if names.len() > WEBHOOKS_PER_MODULE {
        let message = format!("{} admission webhooks exceed the limit of {WEBHOOKS_PER_MODULE}", names.len());
        problems.push(Problem::new(Code::TooManyBindings.as_str(), "hooks", "", message));
    }
    problems
}

fn label(text: &str) -> bool {
    dns_label("name", text).is_ok()
}

impl Checker<'_> {
    fn field(&self, path: &str, key: &str) -> String {
        match self.place {
            Place::Component { .. } => format!("{path}.{key}"),
            Place::File(_) => format!("{path}/{key}"),
        }
    }

    pub(super) fn webhook(&mut self, path: &str, binding: &AdmissionBinding) {
        let AdmissionBinding {
            name,
            rules,
            ignore_failure: _,
            timeout_seconds,
            label_selector,
            namespace_labels,
            match_conditions,
        } = binding;
        if !subdomain(name) || name.split('.').count() < 3 {
            let message = format!("'{}' is not a DNS name with at least three labels", shown(name));
            self.report(
                Code::BadName.as_str(),
                &self.field(path, "name"),
                message,
                Some("for example replicas.example.com"),
            );
        }
        if !(1..=30).contains(timeout_seconds) {
            self.report(Code::BadValue.as_str(), &self.field(path, "timeoutSeconds"), "must be between 1 and 30", None);
        }
        let at = self.field(path, "rules");
        if rules.is_empty() {
            self.report(Code::BadRule.as_str(), &at, "the webhook would never be called: it has no rule", None);
        } else if binding.resources().nth(WEBHOOK_RESOURCES).is_some() {
            let message = format!("the rules name more than {WEBHOOK_RESOURCES} resources");
            self.report(Code::BadRule.as_str(), &at, message, Some("split the webhook"));
        }
        for (index, rule) in rules.iter().enumerate() {
            self.rule(&self.item(&at, index), rule);
        }
        for (key, selector) in [("labelSelector", label_selector), ("namespaceLabels", namespace_labels)] {
            if let Some(selector) = selector {
                self.label_selector(&self.field(path, key), selector);
            }
        }
        self.conditions(&self.field(path, "matchConditions"), match_conditions);
    }

    fn rule(&mut self, path: &str, rule: &AdmissionRule) {
        let AdmissionRule { api_groups, api_versions, resources, operations, scope } = rule;
        let mut list = |key: &str, entries: &[String], good: &dyn Fn(&str) -> bool, hint: &str| {
            let path = self.field(path, key);
            if entries.is_empty() {
                self.report(Code::BadRule.as_str(), &path, "must not be empty", Some(hint));
            } else if self.few(&path, entries.len())
                && let Some(bad) = entries.iter().find(|entry| !good(entry))
            {
                self.report(Code::BadRule.as_str(), &path, format!("'{}' is not allowed here", shown(bad)), Some(hint));
            }
        };
        list("apiGroups", api_groups, &|it| it.is_empty() || subdomain(it), "name each group; \"\" is the core group");
        list("apiVersions", api_versions, &|it| label(it) || *api_versions == ["*"], "versions such as v1, or * alone");
        let resource = |it: &str| match it.split_once('/') {
            None => label(it),
            Some((plural, "*")) => label(plural) && resources.iter().filter(|other| *other == it).count() == 1,
            Some((plural, sub)) => label(plural) && label(sub) && !resources.contains(&format!("{plural}/*")),
        };
        list("resources", resources, &resource, "name each resource: pods, and either pods/exec or pods/*");
        let operation = |it: &str| matches!(it, "CREATE" | "UPDATE" | "DELETE" | "CONNECT") || *operations == ["*"];
        list("operations", operations, &operation, "CREATE, UPDATE, DELETE, CONNECT, or * alone");
        let known = |it: &str| matches!(it, "Cluster" | "Namespaced" | "*");
        list("scope", std::slice::from_ref(scope), &known, "Cluster, Namespaced or *");
    }

    fn conditions(&mut self, path: &str, conditions: &[(String, String)]) {
        if conditions.len() > WEBHOOK_CONDITIONS {
            return self.report(
                Code::BadCondition.as_str(),
                path,
                format!("there are more than {WEBHOOK_CONDITIONS}"),
                None,
            );
        }
        let mut seen = BTreeSet::new();
        for (index, (name, expression)) in conditions.iter().enumerate() {
            let why = if name.is_empty() || !qualified(name) {
                "needs a name of up to 63 letters, digits, '-', '_' and '.'".to_owned()
            } else if !seen.insert(name) {
                "is declared twice".to_owned()
            } else if expression.trim().is_empty() || expression.len() > WEBHOOK_CONDITION_BYTES {
                format!("needs an expression of up to {WEBHOOK_CONDITION_BYTES} bytes")
            } else {
                continue;
            };
            self.report(
                Code::BadCondition.as_str(),
                &self.item(path, index),
                format!("the condition '{}' {why}", shown(name)),
                None,
            );
        }
    }

    pub(super) fn conversion(&mut self, path: &str, binding: &ConversionBinding) {
        let ConversionBinding { name, crd_name, conversions } = binding;
        self.name("conversion binding", &self.field(path, "name"), name);
        if !subdomain(crd_name) || crd_name.split('.').count() < 3 {
            let message = format!("'{}' is not a valid CRD name", shown(crd_name));
            self.report(
                Code::BadName.as_str(),
                &self.field(path, "crdName"),
                message,
                Some("for example baskets.example.com"),
            );
        }
        let at = self.field(path, "conversions");
        if conversions.is_empty() {
            self.report(Code::BadConversion.as_str(), &at, "must not be empty", None);
        }
        self.few(&at, conversions.len());
        for (index, (from, to)) in binding.steps().enumerate() {
            if !label(from) || !label(to) || from == to {
                let message = format!("'{}' and '{}' are not two versions of the CRD", shown(from), shown(to));
                self.report(
                    Code::BadConversion.as_str(),
                    &self.item(&at, index),
                    message,
                    Some("for example v1alpha1 and v1"),
                );
            }
        }
    }
}
