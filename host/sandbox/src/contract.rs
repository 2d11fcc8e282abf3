//! The contract in types: what the macro of the engine makes of `wit/`, and how it becomes the words of the domain.
#![allow(unreachable_pub, reason = "the macro writes `pub` for items of a private module")]

use barbless_package::hook as domain;
use barbless_package::hook::action::ActionBinding;
use barbless_package::hook::declaration::v1::printed::target_kind;
use barbless_package::hook::webhook::{AdmissionBinding, AdmissionRule, ConversionBinding, WebhookKind};
use barbless_package::reason::Code;
use barbless_package::run::RunEnd;
use wasmtime::component::{ComponentType, Lift};

use crate::outcome::hook_error;
use crate::text::shown;

wasmtime::component::bindgen!({
    path: "wit",
    world: "hook-component",
    imports: { default: trappable },
    exports: { default: async },
    with: {
        "barbless:hooks/patch-collector.patch-collector": handles::PatchCollector,
        "barbless:hooks/snapshots.snapshot": handles::SnapshotHandle,
        "barbless:hooks/snapshots.item": handles::ItemHandle,
    },
});

/// The imports that wait for I/O.
pub(crate) mod external {
    wasmtime::component::bindgen!({ path: "wit", world: "external", imports: { default: async | trappable } });
}

/// Further imports that wait.
pub(crate) mod script_runtime {
    wasmtime::component::bindgen!({
        path: "wit",
        world: "script-runtime",
        imports: { default: async | trappable },
        with: { "barbless:hooks/http": crate::contract::external::barbless::hooks::http },
    });
}

/// The inputs that are looked up on request.
pub(crate) mod run_inputs {
    wasmtime::component::bindgen!({ path: "wit", world: "run-inputs", imports: { default: async | trappable } });
}

/// The imports that compute on another thread.
pub(crate) mod credentials {
    wasmtime::component::bindgen!({ path: "wit", world: "credentials", imports: { default: async | trappable } });
}

pub(crate) mod controllers;

macro_rules! wit_files {
    ($folder:literal) => {
        wit_files!($folder: "cluster", "credentials", "hooks", "host", "http", "optional", "patch-collector", "process",
            "release", "review", "snapshots", "types", "values", "world")
    };
    ($folder:literal: $($name:literal),*) => {
        [$((concat!($name, ".wit"), include_str!(concat!($folder, $name, ".wit")))),*]
    };
}

/// The names and texts of the files of `wit/`, for tools that generate bindings.
pub const WIT_FILES: [(&str, &str); 14] = wit_files!("../wit/");

/// The files of each version of the contract that this host runs, oldest first.
pub const WIT_VERSIONS: [(&str, [(&str, &str); 14]); 3] = [
    ("0.2.0", wit_files!("../wit/released/0.2.0/")),
    ("0.2.1", wit_files!("../wit/released/0.2.1/")),
    ("0.2.2", WIT_FILES),
];

/// What the handles of guests stand for. Nothing is stored behind them: a handle is a number.
pub(crate) mod handles {
    /// The collector of operations; there is one for each run, and the guest only borrows it.
    pub struct PatchCollector;
    /// A snapshot. Its number is its place among the opened ones.
    pub struct SnapshotHandle;
    /// An item. Its number is the place of its snapshot and its place in there.
    pub struct ItemHandle;
}

use exports::barbless::hooks::hooks as wit;

/// Package of the contract.
pub(crate) const PACKAGE: &str = "barbless:hooks";

/// Version of the contract. Its imports only grow within a minor version, so components of earlier patches run too.
pub(crate) const VERSION: semver::Version = semver::Version::new(0, 2, 2);

/// The full name of an interface. wasmtime also matches it with other patch versions.
pub(crate) fn full_name(interface: &str) -> String {
    format!("{PACKAGE}/{interface}@{VERSION}")
}

/// Answer of `check-settings`.
#[derive(Debug, ComponentType, Lift)]
#[component(variant)]
pub(crate) enum WitVerdict {
    #[component(name = "allow")]
    Allow(Vec<String>),
    #[component(name = "reject")]
    Reject(String),
}

/// Answer of `check-enabled`.
#[derive(Debug, ComponentType, Lift)]
#[component(variant)]
pub(crate) enum WitDecision {
    #[component(name = "enabled")]
    Enabled,
    #[component(name = "disabled")]
    Disabled(String),
}

/// Status of `assess-health`.
#[derive(Debug, Clone, Copy, ComponentType, Lift)]
#[component(enum)]
#[repr(u8)]
#[expect(dead_code, reason = "the engine makes the values, by their number")]
pub(crate) enum WitHealthStatus {
    #[component(name = "healthy")]
    Healthy,
    #[component(name = "suspended")]
    Suspended,
    #[component(name = "progressing")]
    Progressing,
    #[component(name = "missing")]
    Missing,
    #[component(name = "degraded")]
    Degraded,
    #[component(name = "unknown")]
    Unknown,
}

/// Verdict of `assess-health`.
#[derive(Debug, ComponentType, Lift)]
#[component(record)]
pub(crate) struct WitHealth {
    #[component(name = "status")]
    pub(crate) status: WitHealthStatus,
    #[component(name = "message")]
    pub(crate) message: String,
}

/// Parameters and results of the functions that are called.
pub(crate) type RunParams<'a> = (&'a str, &'a wit::Context, wasmtime::component::Resource<handles::PatchCollector>);
pub(crate) type RunResults = (wit::Outcome,);
pub(crate) type BindingsResults = (Result<Vec<wit::Binding>, String>,);
pub(crate) type CheckParams = (String,);
pub(crate) type CheckResults = (WitVerdict,);
pub(crate) type EnabledResults = (Result<WitDecision, String>,);
pub(crate) type ProjectParams = (String, String, String);
pub(crate) type ProjectResults = (Result<String, String>,);
pub(crate) type AssessParams = (String,);
pub(crate) type AssessResults = (Option<WitHealth>,);

/// Makes the context of a run.
pub(crate) fn context(input: &barbless_package::run::RunInput) -> wit::Context {
    wit::Context {
        trigger: match &input.trigger {
            domain::Trigger::Lifecycle(domain::Stage::OnStartup) => wit::Trigger::OnStartup,
            domain::Trigger::Lifecycle(domain::Stage::BeforeHelm) => wit::Trigger::BeforeHelm,
            domain::Trigger::Lifecycle(domain::Stage::AfterHelm) => wit::Trigger::AfterHelm,
            domain::Trigger::Lifecycle(domain::Stage::BeforeDeleteHelm) => wit::Trigger::BeforeDeleteHelm,
            domain::Trigger::Lifecycle(domain::Stage::AfterDeleteHelm) => wit::Trigger::AfterDeleteHelm,
            domain::Trigger::Lifecycle(domain::Stage::BeforeAll) => wit::Trigger::BeforeAll,
            domain::Trigger::Lifecycle(domain::Stage::AfterAll) => wit::Trigger::AfterAll,
            domain::Trigger::Lifecycle(domain::Stage::AfterRender) => wit::Trigger::AfterRender,
            domain::Trigger::Lifecycle(domain::Stage::BeforeApply) => wit::Trigger::BeforeApply,
            domain::Trigger::Lifecycle(domain::Stage::OnFailure) => wit::Trigger::OnFailure,
            domain::Trigger::Action(call) => wit::Trigger::Action(wit::ActionCall {
                name: call.name.clone(),
                id: call.id.clone(),
                user: call.user.clone(),
                parameters: serde_json::Value::Object(call.parameters.clone()).to_string(),
            }),
            domain::Trigger::Readiness => wit::Trigger::Readiness,
            domain::Trigger::Schedule(name) => wit::Trigger::Schedule(name.clone()),
            domain::Trigger::Synchronization(names) => wit::Trigger::Synchronization(names.clone()),
            domain::Trigger::Events(_) | domain::Trigger::Object { .. } => {
                wit::Trigger::Events(input.trigger.changes().iter().map(change).collect())
            }
            domain::Trigger::Review(review) => match review.kind {
                WebhookKind::Validating => wit::Trigger::Validating(review.binding.clone()),
                WebhookKind::Mutating => wit::Trigger::Mutating(review.binding.clone()),
                WebhookKind::Conversion => wit::Trigger::Conversion(review.binding.clone()),
            },
        },
        attempt: input.attempt,
        dry_run: input.dry_run,
    }
}

fn change(change: &domain::Change) -> wit::Change {
    wit::Change {
        binding: change.binding.clone(),
        event: match change.event {
            domain::WatchEventType::Added => wit::WatchEventType::Added,
            domain::WatchEventType::Modified => wit::WatchEventType::Modified,
            domain::WatchEventType::Deleted => wit::WatchEventType::Deleted,
        },
        namespace: change.namespace.clone(),
        name: change.name.clone(),
    }
}

/// How a run has ended that returned.
pub(crate) fn run_end(outcome: wit::Outcome) -> RunEnd {
    match outcome {
        wit::Outcome::Done => RunEnd::Ok,
        wit::Outcome::NotYet(wit::Wait { reason, delay_ms, hint }) => hook_error(wit::HookError {
            code: Code::HookNotYet.as_str().to_owned(),
            message: reason,
            hint,
            retry_after_ms: delay_ms,
        }),
        wit::Outcome::Failed(error) => hook_error(error),
    }
}

/// Makes a declaration of the domain.
pub(crate) fn declaration(hook: wit::HookDeclaration) -> Result<domain::HookDeclaration, String> {
    let bindings = hook.bindings.into_iter().map(binding).collect::<Result<_, _>>();
    Ok(domain::HookDeclaration {
        bindings: bindings.map_err(|why| format!("hook '{}': {why}", hook.name))?,
        name: hook.name,
        queue: queue(hook.queue),
        allow_failure: hook.allow_failure,
        rate_limit: hook
            .rate_limit
            .map(|limit| domain::RateLimit { min_interval_ms: limit.min_interval_ms, burst: limit.burst }),
    })
}

fn queue(name: String) -> String {
    if name.is_empty() { domain::DEFAULT_QUEUE.to_owned() } else { name }
}

pub(crate) fn binding(declared: wit::Binding) -> Result<domain::Binding, String> {
    use domain::{Binding, Stage};
    Ok(match declared {
        wit::Binding::OnStartup(order) => Binding::Lifecycle { stage: Stage::OnStartup, order },
        wit::Binding::BeforeHelm(order) => Binding::Lifecycle { stage: Stage::BeforeHelm, order },
        wit::Binding::AfterHelm(order) => Binding::Lifecycle { stage: Stage::AfterHelm, order },
        wit::Binding::BeforeDeleteHelm(order) => Binding::Lifecycle { stage: Stage::BeforeDeleteHelm, order },
        wit::Binding::AfterDeleteHelm(order) => Binding::Lifecycle { stage: Stage::AfterDeleteHelm, order },
        wit::Binding::BeforeAll(order) => Binding::Lifecycle { stage: Stage::BeforeAll, order },
        wit::Binding::AfterAll(order) => Binding::Lifecycle { stage: Stage::AfterAll, order },
        wit::Binding::AfterRender(order) => Binding::Lifecycle { stage: Stage::AfterRender, order },
        wit::Binding::BeforeApply(order) => Binding::Lifecycle { stage: Stage::BeforeApply, order },
        wit::Binding::OnFailure(order) => Binding::Lifecycle { stage: Stage::OnFailure, order },
        wit::Binding::Schedule(wit::ScheduleBinding { name, crontab }) => {
            Binding::Schedule(domain::ScheduleBinding { name, crontab })
        }
        wit::Binding::Kubernetes(kubernetes) => {
            let (api_version, kind) = full_kind(&kubernetes.api_version, &kubernetes.kind)?;
            Binding::Kubernetes(domain::KubernetesBinding { api_version, kind, ..kubernetes_binding(kubernetes) })
        }
        wit::Binding::Queued(queued) => {
            let plain = binding(match queued.binding {
                wit::BackgroundBinding::Schedule(it) => wit::Binding::Schedule(it),
                wit::BackgroundBinding::Kubernetes(it) => wit::Binding::Kubernetes(it),
            })?;
            plain.queued(&queue(queued.queue), domain::FailurePolicy::allowing(queued.allow_failure))
        }
        wit::Binding::Readiness(wit::ReadinessBinding { period_seconds: seconds @ 1..=3600 }) => {
            Binding::readiness(seconds)
        }
        wit::Binding::Readiness(_) => return Err("the period of readiness must be 1 to 3600 seconds".to_owned()),
        wit::Binding::Action(wit::ActionBinding { name, description, parameters }) => {
            Binding::Action(ActionBinding { name, description, parameters })
        }
        wit::Binding::FromSettings => Binding::FromSettings,
        wit::Binding::Validating(webhook) => Binding::Validating(admission_binding(webhook)),
        wit::Binding::Mutating(webhook) => Binding::Mutating(admission_binding(webhook)),
        wit::Binding::Conversion(wit::ConversionBinding { name, crd_name, conversions }) => {
            Binding::Conversion(ConversionBinding { name, crd_name, conversions })
        }
    })
}

/// The API version and kind, also of a built-in kind that is named as for kubectl.
pub(crate) fn full_kind(api_version: &str, kind: &str) -> Result<(String, String), String> {
    let known = target_kind(api_version, kind).map(|(api_version, kind)| (api_version.to_owned(), kind.to_owned()));
    known.ok_or_else(|| format!("the kind '{}' needs an apiVersion", shown(kind, 128)))
}

fn admission_binding(binding: wit::AdmissionBinding) -> AdmissionBinding {
    let rule = |wit::AdmissionRule { api_groups, api_versions, resources, operations, scope }| AdmissionRule {
        api_groups,
        api_versions,
        resources,
        operations,
        scope,
    };
    AdmissionBinding {
        name: binding.name,
        rules: binding.rules.into_iter().map(rule).collect(),
        ignore_failure: binding.ignore_failure,
        timeout_seconds: binding.timeout_seconds,
        label_selector: binding.label_selector.map(label_selector),
        namespace_labels: binding.namespace_labels.map(label_selector),
        match_conditions: binding.match_conditions,
    }
}

fn label_selector(selector: wit::LabelSelector) -> domain::LabelSelector {
    domain::LabelSelector {
        match_labels: selector.match_labels,
        match_expressions: selector
            .match_expressions
            .into_iter()
            .map(|requirement| domain::LabelRequirement {
                key: requirement.key,
                operator: match requirement.operator {
                    wit::LabelOperator::In => domain::LabelOperator::In,
                    wit::LabelOperator::NotIn => domain::LabelOperator::NotIn,
                    wit::LabelOperator::Exists => domain::LabelOperator::Exists,
                    wit::LabelOperator::DoesNotExist => domain::LabelOperator::DoesNotExist,
                },
                values: requirement.values,
            })
            .collect(),
    }
}

fn kubernetes_binding(binding: wit::KubernetesBinding) -> domain::KubernetesBinding {
    domain::KubernetesBinding {
        name: binding.name,
        api_version: binding.api_version,
        kind: binding.kind,
        name_selector: binding.name_selector,
        namespace_names: binding.namespace_names,
        namespace_labels: binding.namespace_labels.map(label_selector).map(Box::new),
        label_selector: binding.label_selector.map(label_selector),
        field_selector: binding
            .field_selector
            .into_iter()
            .map(|requirement| domain::FieldRequirement {
                field: requirement.field,
                equals: requirement.equals,
                value: requirement.value,
            })
            .collect(),
        filter: match binding.filter {
            wit::Projection::Whole => domain::Projection::Whole,
            wit::Projection::Fields(fields) => domain::Projection::Fields(fields),
            wit::Projection::Jq(program) => domain::Projection::Jq(program),
            wit::Projection::Component => domain::Projection::Component,
        },
        execute_on_events: binding
            .execute_on_events
            .into_iter()
            .map(|event| match event {
                wit::WatchEventType::Added => domain::WatchEventType::Added,
                wit::WatchEventType::Modified => domain::WatchEventType::Modified,
                wit::WatchEventType::Deleted => domain::WatchEventType::Deleted,
            })
            .collect(),
        execute_on_synchronization: binding.execute_on_synchronization,
        wait_for_synchronization: binding.wait_for_synchronization,
        keep_full_objects: binding.keep_full_objects,
        group: binding.group,
        include_snapshots_from: binding.include_snapshots_from,
    }
}
