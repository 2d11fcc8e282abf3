//! Tests of several runs.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::lifecycle::OUTPUT_PREFIX;
use super::{Outcome, TestContext, panic_with};
use crate::declaration::{Binding, Hook};
use crate::{Cause, Result};

mod cluster;
mod controller;
mod output;
mod schema;
#[cfg(test)]
mod tests;

/// An application whose objects, values and outputs pass from one run to the next. It needs the feature `scenario`.
///
/// It checks no permissions, takes only defaults from schemas, and keeps all values as state. `apply` merges and never removes a
/// field. `barbless test` and `barbless dev` do the rest.
///
/// ```
/// use barbless_sdk::prelude::*;
/// use barbless_sdk::testing::Scenario;
///
/// #[hook(action = "backup")]
/// fn backup(ctx: &mut Context) -> Result<()> {
///     ctx.run_job(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "backup"}}))?;
///     ctx.set_output("lastBackup", Some(&ctx.task()?.id))
/// }
///
/// let mut scenario = Scenario::new(TestContext::builder());
/// let request = |run: TestContext| run.action("backup", &json!({}));
/// assert!(scenario.run::<backup>(request).is_waiting());
/// scenario.complete_job("backup-test");
/// scenario.run::<backup>(request).expect_ok();
/// assert_eq!(scenario.output("lastBackup"), Some("test"));
/// ```
#[derive(Debug, Clone)]
pub struct Scenario {
    context: TestContext,
    outputs: BTreeMap<String, Value>,
    /// By the names of a controller and its object.
    last_failures: BTreeMap<(&'static str, String), crate::Error>,
}

impl Scenario {
    /// Starts with the instance, settings, values and cluster of a context.
    #[must_use]
    pub fn new(mut context: TestContext) -> Self {
        context.state.base_values.get_or_insert_with(|| context.state.values.clone());
        Self { context, outputs: BTreeMap::new(), last_failures: BTreeMap::new() }
    }

    /// Adds the defaults of a schema to the settings. Pass `include_str!` of `openapi/settings.yaml`.
    ///
    /// # Panics
    /// If it is not YAML.
    #[must_use]
    pub fn settings_schema(mut self, yaml: &str) -> Self {
        schema::fill(&schema::parse(yaml), &mut self.context.state.settings);
        self
    }

    /// Runs a hook, and applies what the host would. `trigger` sets the cause of the run. Its snapshots are made from the
    /// objects of the scenario, unless `trigger` gives them.
    ///
    /// # Panics
    /// As [`TestContext::run_hook`]; if the hook lacks the action or a parameter, or requests a jq patch without the feature `jq`.
    #[must_use = "check the outcome to see whether the hook failed"]
    pub fn run<H: Hook>(&mut self, trigger: impl FnOnce(TestContext) -> TestContext) -> Outcome {
        self.context.state.random = self.context.state.next_u64();
        let mut run = trigger(self.context.clone());
        if let Cause::Action(call) = &mut run.trigger {
            let declared = H::declaration().bindings.into_iter().find_map(|it| match it {
                Binding::Action(action) if action.name == call.name => Some(action),
                _ => None,
            });
            let declared = declared.unwrap_or_else(|| panic_with(&format!("the hook has no action `{}`", call.name)));
            call.parameters = schema::complete_parameters(declared.parameters.as_deref(), &call.parameters);
        }
        for binding in run.bindings_of::<H>() {
            if run.snapshots.iter().all(|(name, _)| *name != binding.name) {
                let objects = self.objects(&binding.kind).cloned().collect();
                run = run.objects(binding.name, objects);
            }
        }
        let mut outcome = run.run_hook::<H>();
        if let Err(error) = self.apply(&outcome) {
            outcome.result = Err(error);
        }
        outcome
    }

    fn apply(&mut self, outcome: &Outcome) -> Result<()> {
        let mut outputs = self.outputs.clone();
        if let Value::Object(values) = &outcome.values {
            outputs.extend(
                values.iter().filter_map(|(key, it)| Some((key.strip_prefix(OUTPUT_PREFIX)?.to_owned(), it.clone()))),
            );
        }
        outcome.operations.iter().try_for_each(output::check_operation)?;
        if outcome.result.is_ok() {
            output::check_outputs(&outputs)?;
        }
        let state = &mut self.context.state;
        for operation in outcome.carried_out() {
            cluster::apply(&mut state.cluster, &state.instance.namespace, operation)?;
        }
        if let (Ok(()), Value::Object(values)) = (&outcome.result, &outcome.values) {
            let own = values
                .clone()
                .into_iter()
                .filter(|(key, _)| !key.starts_with(OUTPUT_PREFIX) && state.settings.get(key).is_none());
            state.values = Value::Object(own.collect());
            self.outputs = outputs;
        }
        Ok(())
    }

    /// The values, without the settings.
    #[must_use]
    pub fn values(&self) -> &Value {
        &self.context.state.values
    }

    /// The output of this name.
    #[must_use]
    pub fn output(&self, name: &str) -> Option<&str> {
        self.outputs.get(name)?.as_str()
    }

    /// The objects of a kind, oldest first.
    pub fn objects<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Value> {
        self.context.state.cluster.iter().filter(move |it| it["kind"] == kind)
    }

    /// An object, to read or to change.
    ///
    /// # Panics
    /// If it does not exist.
    #[track_caller]
    pub fn object(&mut self, kind: &str, name: &str) -> &mut Value {
        match self.context.state.cluster.iter_mut().find(|it| it["kind"] == kind && it["metadata"]["name"] == name) {
            Some(object) => object,
            None => panic_with(&format!("there is no {kind} {name}")),
        }
    }

    /// All objects, to add or remove some.
    pub fn cluster(&mut self) -> &mut Vec<Value> {
        &mut self.context.state.cluster
    }

    /// Lets a Job succeed.
    #[track_caller]
    pub fn complete_job(&mut self, name: &str) {
        self.object("Job", name)["status"] =
            json!({"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]});
    }

    /// Lets a Job fail.
    #[track_caller]
    pub fn fail_job(&mut self, name: &str) {
        self.object("Job", name)["status"] = json!({"failed": 1, "conditions": [{"type": "Failed", "status": "True"}]});
    }
}
