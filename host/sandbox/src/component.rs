//! From bytes to a component that is described, and from there to one that is linked.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, PoisonError};

use barbless_package::grant::{self, Grant, Interface};
use barbless_package::hook::HookDeclaration;
use barbless_package::identity::ApplicationId;
use barbless_package::limits::{BINDINGS_PER_HOOK, GuestLimits, HOOKS_PER_PACKAGE, LimitOverrides};
use barbless_package::run::LogLine;
use tokio::sync::OnceCell;
use wasmtime::component::{ComponentExportIndex, ComponentNamedList, Instance, Lift, Linker, Lower};
use wasmtime::{Store, Strategy};

use crate::capability;
use crate::compile::transfer::{MachineCode, MachineCodeSource};
use crate::compile::{Code, ComponentCompiler};
use crate::config::Config;
use crate::contract::{
    self, AssessParams, AssessResults, CheckParams, CheckResults, EnabledResults, HookComponent, ProjectParams,
    ProjectResults, controllers,
};
use crate::error::{LoadError, PrepareError, SandboxError};
use crate::jq::Evaluator;
use crate::lane::Lanes;
use crate::machine::Machine;
use crate::outcome;
use crate::prepared::{Exports, Linked, Prepared};
use crate::process;
use crate::share::{Pools, Resources, Share};
use crate::state::{Access, DocumentLimits, State};
use crate::text::shown;

pub(crate) mod local;

/// Text of all declarations of a component together, in bytes: what is larger does not fit into any status or record.
const DECLARATIONS_BYTES: usize = 4 * 1024 * 1024;
/// Bytes of a name of a hook, binding or queue.
const NAME_BYTES: usize = 253;

/// A world of the contract: something that a component can be asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum World {
    /// It has hooks.
    Hooks,
    /// It judges settings.
    CheckSettings,
    /// It decides whether its module runs.
    CheckEnabled,
    /// It projects objects.
    Filter,
    /// It judges the health of objects.
    AssessHealth,
}

impl World {
    /// All of them.
    pub const ALL: [Self; 5] = [Self::Hooks, Self::CheckSettings, Self::CheckEnabled, Self::Filter, Self::AssessHealth];

    /// The exported interface, for example `hooks`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Hooks => "hooks",
            Self::CheckSettings => "check-settings",
            Self::CheckEnabled => "check-enabled",
            Self::Filter => "filter",
            Self::AssessHealth => "assess-health",
        }
    }
}

/// A component that is compiled and described, and belongs to no application yet. Cheap to clone.
#[derive(Clone)]
pub struct Component(Arc<Loaded>);

struct Loaded {
    digest: String,
    size: u64,
    imports: Vec<String>,
    exports: Vec<String>,
    interfaces: BTreeSet<Interface>,
    /// Linked even if they are not granted: see [`Scan::optional`](crate::inspect::Scan::optional).
    optional: BTreeSet<Interface>,
    worlds: BTreeSet<World>,
    hooks: Vec<HookDeclaration>,
    process_names: Vec<String>,
    /// Also true if none of them has a binding.
    declares_hooks: bool,
    describe_log: Vec<LogLine>,
    compiled: wasmtime::component::Component,
    _code: Code,
    script: Arc<[u8]>,
    source_lines: String,
}

impl Loaded {
    fn linked_interfaces(&self) -> BTreeSet<Interface> {
        &self.interfaces | &self.optional
    }
}

impl Component {
    /// `sha256:` and the digest of its bytes.
    #[must_use]
    pub fn digest(&self) -> &str {
        &self.0.digest
    }

    /// Its size in bytes.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.0.size
    }

    /// Names of its imports, as they are written in it.
    #[must_use]
    pub fn imports(&self) -> &[String] {
        &self.0.imports
    }

    /// Names of its exports, as they are written in it.
    #[must_use]
    pub fn exports(&self) -> &[String] {
        &self.0.exports
    }

    /// Interfaces that must be granted to it.
    #[must_use]
    pub fn interfaces(&self) -> &BTreeSet<Interface> {
        &self.0.interfaces
    }

    /// Whether it has what a world asks for.
    #[must_use]
    pub fn has(&self, world: World) -> bool {
        self.0.worlds.contains(&world)
    }

    /// Its hooks, as it declares them; empty if it has none. Names are bounded, nothing more is checked.
    #[must_use]
    pub fn hooks(&self) -> &[HookDeclaration] {
        &self.0.hooks
    }

    /// Whether it is a program whose hooks all lack a binding. Loading it has warned about each.
    #[must_use]
    pub fn has_only_unbound_hooks(&self) -> bool {
        self.0.hooks.is_empty() && self.0.declares_hooks
    }

    pub(crate) fn script(&self) -> &Arc<[u8]> {
        &self.0.script
    }

    pub(crate) fn source_lines(&self) -> &str {
        &self.0.source_lines
    }

    /// Whether it imports `cluster`, `http` or `crds`.
    pub(crate) fn makes_requests(&self) -> bool {
        let imports =
            |interface: &Interface| self.0.interfaces.contains(interface) || self.0.optional.contains(interface);
        [Interface::Cluster, Interface::Http].iter().any(imports)
            || self
                .0
                .imports
                .iter()
                .any(|it| ["/crds@", "/task@", "/base-values@", "/run-state@"].iter().any(|name| it.contains(name)))
    }

    /// Whether the `resourceVersion` of a replaced object is a precondition in the runs of a hook. Of the hooks of a script, only
    /// controllers get that.
    pub(crate) fn honours_resource_versions(&self, hook: &str) -> bool {
        self.0.script.is_empty() || self.0.hooks.iter().any(|it| it.name == hook && it.controller().is_some())
    }

    pub(crate) fn process_names(&self) -> &[String] {
        &self.0.process_names
    }

    /// What it logged while it described itself.
    #[must_use]
    pub fn describe_log(&self) -> &[LogLine] {
        &self.0.describe_log
    }
}

impl std::fmt::Debug for Component {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Component")
            .field("digest", &self.0.digest)
            .field("size", &self.0.size)
            .field("worlds", &self.0.worlds)
            .finish_non_exhaustive()
    }
}

/// Loads, links and runs components. Cheap to clone; the engine goes with the last clone.
#[derive(Clone)]
pub struct Sandbox {
    inner: Arc<Inner>,
    overrides: LimitOverrides,
    /// The configured limits with the overrides.
    limits: Arc<GuestLimits>,
    share: Share,
    local: Option<local::LocalBuilds>,
    machine_code: Option<Arc<dyn MachineCodeSource>>,
}

struct Inner {
    machine: Arc<Machine>,
    limits: Arc<GuestLimits>,
    workshop: ComponentCompiler,
    /// Linkers by the interfaces that they have; there are few combinations, and all share their functions.
    linkers: Mutex<HashMap<BTreeSet<Interface>, Arc<Linker<State>>>>,
    /// Lanes of the applications that components are linked for.
    lanes: Arc<Lanes>,
    /// The evaluator of jq programs, from its first use on.
    evaluator: OnceCell<Arc<Evaluator>>,
}

impl Inner {
    fn new(config: Config, strategy: Strategy, lanes: Arc<Lanes>) -> Result<Self, SandboxError> {
        let machine = Arc::new(Machine::new(&config, strategy)?);
        let workshop = ComponentCompiler::new(machine.wasmtime().clone(), config.compiler, config.cache)?;
        let limits = Arc::new(config.limits);
        Ok(Self { machine, limits, workshop, linkers: Mutex::default(), lanes, evaluator: OnceCell::new() })
    }
}

impl Sandbox {
    /// Sets up the engine, its clock and the cache folder.
    ///
    /// # Errors
    /// [`SandboxError`].
    pub fn new(config: Config) -> Result<Self, SandboxError> {
        Self::with_resources(config, Resources::default())
    }

    /// The same with other resources to share between namespaces.
    ///
    /// # Errors
    /// [`SandboxError`].
    pub fn with_resources(config: Config, resources: Resources) -> Result<Self, SandboxError> {
        let share = Pools::new(&config, resources).share("");
        let inner = Arc::new(Inner::new(config, Strategy::Cranelift, Arc::default())?);
        let limits = Arc::clone(&inner.limits);
        Ok(Self { inner, overrides: LimitOverrides::default(), limits, share, local: None, machine_code: None })
    }

    /// The same engine, permits and cache with other limits for loading and running components. These overrides replace
    /// any earlier ones. They do not apply to jq programs.
    #[must_use]
    pub fn with_overrides(&self, overrides: LimitOverrides) -> Self {
        let limits = Arc::new(overrides.apply(GuestLimits::clone(&self.inner.limits)));
        Self { overrides, limits, ..self.clone() }
    }

    /// The same sandbox, whose loads and jq programs count towards the share of this namespace. Hooks always count towards
    /// that of their application.
    #[must_use]
    pub fn for_namespace(&self, namespace: &str) -> Self {
        Self { share: self.share.pools().share(namespace), ..self.clone() }
    }

    /// The same sandbox, which asks `source` before it compiles a component.
    #[must_use]
    pub fn with_machine_code_from(&self, source: Arc<dyn MachineCodeSource>) -> Self {
        Self { machine_code: Some(source), ..self.clone() }
    }

    /// What a [`MachineCodeSource`] asks for, if the cache folder has it. Blocks while it verifies the file.
    #[must_use]
    pub fn machine_code(&self, name: &str) -> Option<MachineCode> {
        self.inner.workshop.export(name)
    }

    /// The share that its work counts towards.
    #[must_use]
    pub fn share(&self) -> &Share {
        &self.share
    }

    /// The limits that differ from those of [`Config`].
    #[must_use]
    pub fn overrides(&self) -> &LimitOverrides {
        &self.overrides
    }

    /// The limits that components are loaded with.
    #[must_use]
    pub fn limits(&self) -> &GuestLimits {
        &self.limits
    }

    /// The evaluator of jq programs. Compiled at its first use, and again after a failure of that.
    pub(crate) async fn evaluator(&self) -> Result<&Arc<Evaluator>, LoadError> {
        let Inner { machine, limits, workshop, evaluator, .. } = &*self.inner;
        evaluator
            .get_or_try_init(|| async {
                let compiled = workshop.make_own(Evaluator::COMPONENT, limits, &self.share.pools().share("")).await?;
                Evaluator::new(machine, limits, &compiled).map(Arc::new)
            })
            .await
    }

    /// Loads a component: scans it, compiles it unless the cache has it, and has it describe itself.
    ///
    /// Needs a tokio runtime with timers. Work that takes long happens in a child process or on a blocking thread.
    ///
    /// *Malicious guests*: size, functions, compile time and memory, and the time and memory of `describe` are bounded.
    ///
    /// # Errors
    /// [`LoadError`]: everything that can be wrong with a component, each by its own variant.
    pub async fn load(&self, wasm: Vec<u8>) -> Result<Component, LoadError> {
        match &self.local {
            Some(local) => Box::pin(self.load_with_either(local, wasm)).await,
            None => self.compile_and_describe(wasm).await,
        }
    }

    async fn compile_and_describe(&self, wasm: Vec<u8>) -> Result<Component, LoadError> {
        let size = wasm.len() as u64;
        let made = self.inner.workshop.make(wasm, &self.limits, &self.share, self.machine_code.clone()).await?;
        let mut loaded = Loaded {
            digest: made.digest,
            size,
            imports: made.scan.imports,
            exports: made.scan.exports,
            interfaces: made.scan.interfaces,
            optional: made.scan.optional,
            worlds: made.scan.worlds,
            hooks: Vec::new(),
            process_names: Vec::new(),
            declares_hooks: false,
            describe_log: Vec::new(),
            compiled: made.compiled,
            _code: made.code,
            script: made.script,
            source_lines: made.scan.source_lines,
        };
        // Not by a lane: a component belongs to no application yet. An application loads one at a time.
        let _slot = self.share.slot(|pools| &pools.runs).await;
        let sandbox = self.clone();
        let documents = DocumentLimits::new(&self.overrides, &self.limits);
        let state = State::new(Access::Log, Arc::clone(&self.limits), documents, &self.share, &loaded.script);
        let clock = Arc::clone(&state.clock);
        let describe = async move { sandbox.describe(&mut loaded, state).await.map(|()| Component(Arc::new(loaded))) };
        self.share.run(clock, describe).await
    }

    /// Links a component for the grant of an application.
    ///
    /// Only interfaces that the component imports and that are granted are in the linker, so that one that is not
    /// granted is not merely refused but absent. The exception is an interpreter's `cluster` and `http`: without a grant,
    /// each call is denied.
    ///
    /// # Errors
    /// [`PrepareError::NotGranted`] with the name of the import and the grant to add.
    pub fn prepare(
        &self,
        component: &Component,
        application: &ApplicationId,
        grant: &Grant,
    ) -> Result<Prepared, PrepareError> {
        if let Some(winch) = self.winch_of(component) {
            return winch.prepare(component, application, grant);
        }
        for &interface in &component.0.interfaces {
            let request = grant::Request::Link(interface);
            grant::allows(application, grant, request)
                .into_result()
                .map_err(|denial| PrepareError::NotGranted { import: component.import_of(interface), denial })?;
        }
        let denial = |interface| grant::allows(application, grant, grant::Request::Link(interface)).into_result().err();
        let denied = BTreeMap::from_iter(component.0.optional.iter().filter_map(|&it| Some((it, denial(it)?))));
        let link = |source: wasmtime::Error| PrepareError::Link { source: source.into() };
        let linker = self.linker(&component.0.linked_interfaces()).map_err(link)?;
        let pre = linker.instantiate_pre(&component.0.compiled).map_err(link)?;
        let exports = exports(&component.0.compiled);
        let machine = Arc::clone(&self.inner.machine);
        let lane = self.inner.lanes.of(application, machine.in_flight());
        let share = self.share.pools().share(application.namespace());
        let documents = DocumentLimits::new(&self.overrides, &self.limits);
        let linked = Linked { machine, lane, share, component: component.clone(), pre, exports, denied, documents };
        Ok(Prepared::new(linked, Arc::clone(&self.limits)))
    }

    fn linker(&self, interfaces: &BTreeSet<Interface>) -> wasmtime::Result<Arc<Linker<State>>> {
        // The map is whole whatever happens while the lock is held.
        let mut linkers = self.inner.linkers.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(linker) = linkers.get(interfaces) {
            return Ok(Arc::clone(linker));
        }
        let linker = Arc::new(capability::linker(self.inner.machine.wasmtime(), interfaces)?);
        linkers.insert(interfaces.clone(), Arc::clone(&linker));
        Ok(linker)
    }

    async fn describe(&self, loaded: &mut Loaded, state: State) -> Result<(), LoadError> {
        let misfit = |error: &wasmtime::Error| LoadError::WrongContract { what: shown(&format!("{error:#}"), 1024) };
        let linker = self.linker(&loaded.linked_interfaces()).map_err(|error| misfit(&error))?;
        let pre = linker.instantiate_pre(&loaded.compiled).map_err(|error| misfit(&error))?;
        let machine = &self.inner.machine;
        let clock = Arc::clone(&state.clock);
        let mut store = machine.store(state);
        let instantiated = machine.drive(&clock, pre.instantiate_async(&mut store)).await;
        let described = match instantiated {
            Ok(instance) => {
                let exports = exports(&loaded.compiled);
                check_exports(&mut store, &instance, &exports, &loaded.worlds)?;
                if let (None, Some(config), Some(run)) = (exports.run, exports.process_config, exports.process_run) {
                    let config = process::config(&mut store, &instance, config, run).map_err(|error| misfit(&error))?;
                    let printed = machine.drive(&clock, config.call_async(&mut store, ())).await;
                    printed.map(|(printed,)| {
                        loaded.process_names = process::names(&printed);
                        loaded.declares_hooks = !printed.is_empty();
                        process::declarations(&printed, &mut store.data_mut().memory.output)
                    })
                } else if loaded.worlds.contains(&World::Hooks) {
                    let component = HookComponent::new(&mut store, &instance).map_err(|error| misfit(&error))?;
                    let described =
                        machine.drive(&clock, component.barbless_hooks_hooks().call_describe(&mut store)).await;
                    let controllers = match exports.controllers {
                        Some(describe) if described.is_ok() => {
                            let describe = instance.get_typed_func::<(), controllers::Results>(&mut store, describe);
                            let describe = describe.map_err(|error| misfit(&error))?;
                            machine.drive(&clock, describe.call_async(&mut store, ())).await
                        }
                        _ => Ok((Vec::new(),)),
                    };
                    described.and_then(|hooks| Ok((hooks, controllers?))).map(|(hooks, controllers)| {
                        let hooks = hooks.and_then(|all| all.into_iter().map(contract::declaration).collect());
                        let hooks: Vec<HookDeclaration> =
                            hooks.map_err(|why| LoadError::BadDeclaration { what: shown(&why, 2048) })?;
                        loaded.declares_hooks = !hooks.is_empty();
                        Ok(without_unbound(controllers::add_to(hooks, controllers)?))
                    })
                } else {
                    Ok(Ok(Vec::new()))
                }
            }
            Err(error) => Err(error),
        };
        let mut state = store.into_data();
        loaded.describe_log = state.take_log();
        let declarations = match described {
            Ok(declarations) => declarations?,
            Err(error) => {
                let end = outcome::failed(&error, &self.limits, state.panic.take());
                return Err(LoadError::Describe { end, log: std::mem::take(&mut loaded.describe_log) });
            }
        };
        if declarations.len() > HOOKS_PER_PACKAGE {
            let what = format!("it has {} hooks, more than {HOOKS_PER_PACKAGE}", declarations.len());
            return Err(LoadError::BadDeclaration { what });
        }
        loaded.hooks = declarations;
        check_declarations(&loaded.hooks)
    }
}

impl Component {
    /// The import that makes an interface needed.
    fn import_of(&self, interface: Interface) -> String {
        let named = |import: &&String| match interface {
            Interface::Wasi => import.starts_with("wasi:"),
            other => import.split_once('@').is_some_and(|(path, _)| path.ends_with(&format!("/{}", other.as_str()))),
        };
        self.0.imports.iter().find(named).map_or_else(|| interface.as_str().to_owned(), |import| shown(import, 256))
    }
}

fn without_unbound(mut hooks: Vec<HookDeclaration>) -> Vec<HookDeclaration> {
    for hook in hooks.iter().filter(|it| it.bindings.is_empty()).take(HOOKS_PER_PACKAGE) {
        tracing::warn!("hook '{}' has no binding and never runs", shown(&hook.name, NAME_BYTES));
    }
    hooks.retain(|it| !it.bindings.is_empty());
    hooks
}

fn exports(component: &wasmtime::component::Component) -> Exports {
    let find = |interface: &str, function: &str| {
        let interface = component.get_export_index(None, contract::full_name(interface).as_str())?;
        component.get_export_index(Some(&interface), function)
    };
    Exports {
        bindings_for: find(World::Hooks.as_str(), "bindings-for"),
        run: find(World::Hooks.as_str(), "run"),
        controllers: find(controllers::INTERFACE, "describe"),
        process_config: find(process::INTERFACE, "config"),
        process_run: find(process::INTERFACE, "run"),
        check: find(World::CheckSettings.as_str(), "check"),
        enabled: find(World::CheckEnabled.as_str(), "check"),
        project: find(World::Filter.as_str(), "project"),
        assess: find(World::AssessHealth.as_str(), "assess"),
    }
}

/// The functions of the optional worlds are there, with the types of the contract.
fn check_exports(
    store: &mut Store<State>,
    instance: &Instance,
    exports: &Exports,
    worlds: &BTreeSet<World>,
) -> Result<(), LoadError> {
    for world in worlds {
        let found = match world {
            World::Hooks => continue,
            World::CheckSettings => exports.check.map(|at| typed::<CheckParams, CheckResults>(store, instance, at)),
            World::CheckEnabled => exports.enabled.map(|at| typed::<CheckParams, EnabledResults>(store, instance, at)),
            World::Filter => exports.project.map(|at| typed::<ProjectParams, ProjectResults>(store, instance, at)),
            World::AssessHealth => exports.assess.map(|at| typed::<AssessParams, AssessResults>(store, instance, at)),
        };
        let what = match found {
            Some(Ok(())) => continue,
            Some(Err(error)) => shown(&format!("'{}': {error:#}", world.as_str()), 1024),
            None => format!("'{}' has no function", world.as_str()),
        };
        return Err(LoadError::WrongContract { what });
    }
    Ok(())
}

fn typed<P, R>(store: &mut Store<State>, instance: &Instance, at: ComponentExportIndex) -> wasmtime::Result<()>
where
    P: ComponentNamedList + Lower,
    R: ComponentNamedList + Lift,
{
    instance.get_typed_func::<P, R>(store, at).map(|_function| ())
}

/// Bounds of what a component says of itself; what it means is for the domain to judge.
fn check_declarations(hooks: &[HookDeclaration]) -> Result<(), LoadError> {
    let bad = |what: String| Err(LoadError::BadDeclaration { what });
    let mut names = BTreeSet::new();
    for hook in hooks {
        let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | '/');
        if hook.name.is_empty() || hook.name.len() > NAME_BYTES || !hook.name.chars().all(plain) {
            let name = shown(&hook.name, 64);
            return bad(format!("hook name {name:?} must be 1 to {NAME_BYTES} letters, digits, '-', '_', '.' or '/'"));
        }
        if !names.insert(hook.name.as_str()) {
            return bad(format!("two hooks are named '{}'", hook.name));
        }
        if hook.bindings.len() > BINDINGS_PER_HOOK {
            return bad(format!(
                "hook '{}' has {} bindings, more than {BINDINGS_PER_HOOK}",
                hook.name,
                hook.bindings.len()
            ));
        }
        if hook.queue.len() > NAME_BYTES {
            return bad(format!("the queue of hook '{}' is longer than {NAME_BYTES} bytes", hook.name));
        }
    }
    let bytes = serde_json::to_vec(hooks).map_or(usize::MAX, |text| text.len());
    if bytes > DECLARATIONS_BYTES {
        return bad(format!("all declarations together have more than {DECLARATIONS_BYTES} bytes"));
    }
    Ok(())
}
