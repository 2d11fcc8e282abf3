//! The adapter for components of contract 0.1.x. It translates their export `hooks` to and from the current types.
//!
//! Their imports have the same types in both versions, and the reserved snapshots and values that they use are how the host
//! stores a run, so neither needs a translation.

use barbless_domain::hook as domain;
use barbless_domain::run::{RunEnd, RunInput};
use wasmtime::Store;
use wasmtime::component::{ComponentExportIndex, ComponentType, Instance, Lift, Lower, Resource, TypedFunc};

use super::handles::PatchCollector;
use super::{Contract, wit};
use crate::error::LoadError;
use crate::outcome::hook_error;
use crate::state::State;
use crate::text::shown;

mod binding_options;

/// The name of the schedule that stands for `afterRender`. Its `crontab` is the order.
const AFTER_RENDER: &str = "barbless:after-render";

#[derive(ComponentType, Lift)]
#[component(record)]
struct HookDeclaration {
    name: String,
    bindings: Vec<Binding>,
    queue: String,
    #[component(name = "allow-failure")]
    allow_failure: bool,
    #[component(name = "rate-limit")]
    rate_limit: Option<wit::RateLimit>,
}

#[derive(ComponentType, Lift)]
#[component(variant)]
enum Binding {
    #[component(name = "on-startup")]
    OnStartup(i32),
    #[component(name = "before-helm")]
    BeforeHelm(i32),
    #[component(name = "after-helm")]
    AfterHelm(i32),
    #[component(name = "before-delete-helm")]
    BeforeDeleteHelm(i32),
    #[component(name = "after-delete-helm")]
    AfterDeleteHelm(i32),
    #[component(name = "schedule")]
    Schedule(wit::ScheduleBinding),
    #[component(name = "kubernetes")]
    Kubernetes(wit::KubernetesBinding),
    #[component(name = "validating")]
    Validating(wit::AdmissionBinding),
    #[component(name = "mutating")]
    Mutating(wit::AdmissionBinding),
    #[component(name = "conversion")]
    Conversion(wit::ConversionBinding),
    #[component(name = "before-all")]
    BeforeAll(i32),
    #[component(name = "after-all")]
    AfterAll(i32),
}

#[derive(ComponentType, Lower)]
#[component(record)]
struct Context {
    trigger: Trigger,
    attempt: u32,
    #[component(name = "dry-run")]
    dry_run: bool,
}

#[derive(ComponentType, Lower)]
#[component(variant)]
enum Trigger {
    #[component(name = "on-startup")]
    OnStartup,
    #[component(name = "before-helm")]
    BeforeHelm,
    #[component(name = "after-helm")]
    AfterHelm,
    #[component(name = "before-delete-helm")]
    BeforeDeleteHelm,
    #[component(name = "after-delete-helm")]
    AfterDeleteHelm,
    #[component(name = "schedule")]
    Schedule(String),
    #[component(name = "synchronization")]
    Synchronization(Vec<String>),
    #[component(name = "events")]
    Events(Vec<wit::Change>),
    #[component(name = "validating")]
    Validating(String),
    #[component(name = "mutating")]
    Mutating(String),
    #[component(name = "conversion")]
    Conversion(String),
    #[component(name = "before-all")]
    BeforeAll,
    #[component(name = "after-all")]
    AfterAll,
}

type RunParams<'a> = (&'a str, Context, Resource<PatchCollector>);
type RunResults = (Result<(), wit::HookError>,);

/// The functions with which a component declares its hooks.
pub(crate) struct Describe {
    hooks: TypedFunc<(), (Vec<HookDeclaration>,)>,
    options: Option<TypedFunc<(), binding_options::Results>>,
}

impl Describe {
    /// Also checks the type of `run`.
    pub(crate) fn new(store: &mut Store<State>, instance: &Instance) -> wasmtime::Result<Self> {
        let mut find = |interface: &str, function: &str| {
            let interface = instance.get_export_index(&mut *store, None, &Contract::V0_1.name(interface))?;
            instance.get_export_index(&mut *store, Some(&interface), function)
        };
        let options = find(binding_options::INTERFACE, "describe");
        let Some((hooks, run)) = find("hooks", "describe").zip(find("hooks", "run")) else {
            wasmtime::bail!("'hooks' must have the functions 'describe' and 'run'");
        };
        instance.get_typed_func::<RunParams<'_>, RunResults>(&mut *store, run)?;
        let options = options.map(|it| instance.get_typed_func(&mut *store, it)).transpose()?;
        Ok(Self { hooks: instance.get_typed_func(store, hooks)?, options })
    }

    pub(crate) async fn call(
        self,
        store: &mut Store<State>,
    ) -> wasmtime::Result<Result<Vec<domain::HookDeclaration>, LoadError>> {
        let (hooks,) = self.hooks.call_async(&mut *store, ()).await?;
        let options = match self.options {
            Some(options) => options.call_async(store, ()).await?,
            None => (Vec::new(),),
        };
        Ok(match hooks.into_iter().map(declaration).collect::<Result<_, _>>() {
            Ok(hooks) => binding_options::apply(hooks, options),
            Err(why) => Err(LoadError::BadDeclaration { what: shown(&why, 2048) }),
        })
    }
}

fn declaration(hook: HookDeclaration) -> Result<domain::HookDeclaration, String> {
    let HookDeclaration { name, bindings, queue, allow_failure, rate_limit } = hook;
    let bindings = bindings.into_iter().map(binding).collect();
    super::declaration(wit::HookDeclaration { name, bindings, queue, allow_failure, rate_limit })
}

fn binding(binding: Binding) -> wit::Binding {
    match binding {
        Binding::Schedule(schedule) => match schedule.crontab.parse() {
            Ok(order) if schedule.name == AFTER_RENDER => wit::Binding::AfterRender(order),
            _ => wit::Binding::Schedule(schedule),
        },
        Binding::OnStartup(it) => wit::Binding::OnStartup(it),
        Binding::BeforeHelm(it) => wit::Binding::BeforeHelm(it),
        Binding::AfterHelm(it) => wit::Binding::AfterHelm(it),
        Binding::BeforeDeleteHelm(it) => wit::Binding::BeforeDeleteHelm(it),
        Binding::AfterDeleteHelm(it) => wit::Binding::AfterDeleteHelm(it),
        Binding::BeforeAll(it) => wit::Binding::BeforeAll(it),
        Binding::AfterAll(it) => wit::Binding::AfterAll(it),
        Binding::Kubernetes(it) => wit::Binding::Kubernetes(it),
        Binding::Validating(it) => wit::Binding::Validating(it),
        Binding::Mutating(it) => wit::Binding::Mutating(it),
        Binding::Conversion(it) => wit::Binding::Conversion(it),
    }
}

pub(crate) async fn run(
    store: &mut Store<State>,
    instance: &Instance,
    export: ComponentExportIndex,
    hook: &str,
    input: &RunInput,
) -> wasmtime::Result<RunEnd> {
    // A readiness binding is a schedule in this version.
    let wit::Context { trigger, attempt, dry_run } = super::context(input, None);
    let trigger = match trigger {
        wit::Trigger::AfterRender => Trigger::Schedule(AFTER_RENDER.to_owned()),
        wit::Trigger::OnStartup => Trigger::OnStartup,
        wit::Trigger::BeforeHelm => Trigger::BeforeHelm,
        wit::Trigger::AfterHelm => Trigger::AfterHelm,
        wit::Trigger::BeforeDeleteHelm => Trigger::BeforeDeleteHelm,
        wit::Trigger::AfterDeleteHelm => Trigger::AfterDeleteHelm,
        wit::Trigger::BeforeAll => Trigger::BeforeAll,
        wit::Trigger::AfterAll => Trigger::AfterAll,
        wit::Trigger::Schedule(it) => Trigger::Schedule(it),
        wit::Trigger::Synchronization(it) => Trigger::Synchronization(it),
        wit::Trigger::Events(it) => Trigger::Events(it),
        wit::Trigger::Validating(it) => Trigger::Validating(it),
        wit::Trigger::Mutating(it) => Trigger::Mutating(it),
        wit::Trigger::Conversion(it) => Trigger::Conversion(it),
        wit::Trigger::BeforeApply | wit::Trigger::OnFailure | wit::Trigger::Readiness | wit::Trigger::Action(_) => {
            return Ok(RunEnd::HostFault { what: format!("contract 0.1 has no trigger {}", input.trigger.as_str()) });
        }
    };
    let function = instance.get_typed_func::<RunParams<'_>, RunResults>(&mut *store, export)?;
    let (result,) =
        function.call_async(store, (hook, Context { trigger, attempt, dry_run }, Resource::new_borrow(0))).await?;
    Ok(result.map_or_else(hook_error, |()| RunEnd::Ok))
}

/// Whether a component with `process-hooks` was built with the JavaScript SDK of 0.1.2. Only that SDK imported `review` too.
pub(crate) fn is_javascript(imports: &[String]) -> bool {
    imports.iter().any(|it| it.starts_with("barbless:hooks/review@0.1."))
}
