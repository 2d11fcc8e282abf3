//! What the macros need. Not part of the public API.

use serde::Serialize;
use serde::de::DeserializeOwned;

pub use crate::bindings::controllers::exports::barbless::hooks::controllers::Controller;
use crate::declaration::Binding;
use crate::optional::{Decision, Health, Selection, Verdict};

/// The API version and the kind of a type.
#[cfg(feature = "kube")]
#[doc(hidden)]
#[macro_export]
macro_rules! __kind_of {
    ($resource:ty) => {
        (<$resource as ::kube::Resource>::api_version(&()), <$resource as ::kube::Resource>::kind(&()))
    };
}

/// The API version and the kind of a type.
#[cfg(not(feature = "kube"))]
#[doc(hidden)]
#[macro_export]
macro_rules! __kind_of {
    ($resource:ty) => {
        (<$resource as ::k8s_openapi::Resource>::API_VERSION, <$resource as ::k8s_openapi::Resource>::KIND)
    };
}

/// Answers `check-settings`: settings that do not fit the type are rejected.
pub fn check_settings<T: DeserializeOwned>(settings: &str, check: impl FnOnce(T) -> Verdict) -> Verdict {
    match serde_json::from_str(settings) {
        Ok(settings) => check(settings),
        Err(error) => Verdict::reject(error.to_string()),
    }
}

/// Calls the function of `from_settings`.
///
/// # Errors
/// The settings do not fit the type, or the function rejects them.
pub fn bindings_for<T: DeserializeOwned>(
    settings: &str,
    bindings: impl FnOnce(T, &crate::Identity) -> crate::Result<Vec<Binding>>,
) -> crate::Result<Vec<Binding>> {
    bindings(serde_json::from_str(settings)?, &crate::host::instance())
}

/// Answers `check-enabled`.
///
/// # Errors
/// The values do not fit the type, or the function cannot tell.
pub fn check_enabled<T: DeserializeOwned>(
    values: &str,
    check: impl FnOnce(T) -> crate::Result<Decision>,
) -> Result<Decision, String> {
    let values = serde_json::from_str(values).map_err(crate::Error::from);
    values.and_then(check).map_err(|error| format!("{}: {error}", error.code()))
}

/// Answers `filter`.
///
/// # Errors
/// The object does not fit the type, or the filter refused it.
pub fn project<T: DeserializeOwned, U: Serialize>(
    hook: &str,
    binding: &str,
    object: &str,
    project: impl FnOnce(Selection<'_>, T) -> crate::Result<U>,
) -> Result<String, String> {
    let text = |error: crate::Error| format!("{}: {error}", error.code());
    let object = serde_json::from_str(object).map_err(|error| text(error.into()))?;
    let projection = project(Selection { hook, binding }, object).map_err(text)?;
    serde_json::to_string(&projection).map_err(|error| text(error.into()))
}

/// Answers `assess-health`: an object that does not fit the type has unknown health.
pub fn assess<T: DeserializeOwned>(object: &str, assess: impl FnOnce(T) -> Option<Health>) -> Option<Health> {
    match serde_json::from_str(object) {
        Ok(object) => assess(object),
        Err(error) => Some(Health::new(crate::optional::Status::Unknown, error.to_string())),
    }
}

#[cfg(target_arch = "wasm32")]
pub use guest::{Component, Registration, prepare, register};

/// The side of a component.
#[cfg(target_arch = "wasm32")]
mod guest {
    use std::ptr;
    use std::sync::atomic::{AtomicPtr, Ordering};

    use crate::bindings::controllers::exports::barbless::hooks::controllers;
    use crate::bindings::hooks::barbless::hooks::{log, patch_collector, types};
    use crate::bindings::hooks::exports::barbless::hooks::hooks as wit;
    use crate::declaration::{BindingKind, BindingOptions, FailurePolicy};
    use crate::error::NOT_YET;
    use crate::{Context, Hook, Result, host};

    /// A hook of this component, in a list that constructors build before the first call.
    pub struct Registration {
        name: &'static str,
        declaration: fn() -> wit::HookDeclaration,
        binding_options: fn() -> Vec<BindingOptions>,
        bindings_for: fn(&str) -> Result<Vec<wit::Binding>>,
        controller: fn() -> Option<controllers::Controller>,
        run: fn(&mut Context) -> Result<()>,
        next: AtomicPtr<Registration>,
    }

    static FIRST: AtomicPtr<Registration> = AtomicPtr::new(ptr::null_mut());

    impl Registration {
        pub const fn new<H: Hook>() -> Self {
            Self {
                name: H::NAME,
                declaration: H::declaration,
                binding_options: H::binding_options,
                bindings_for: H::bindings_for,
                controller: H::controller,
                run: H::run,
                next: AtomicPtr::new(ptr::null_mut()),
            }
        }
    }

    /// Adds a hook. Each registration is added once, by its constructor.
    pub fn register(registration: &'static Registration) {
        let rest = FIRST.swap(ptr::from_ref(registration).cast_mut(), Ordering::Relaxed);
        registration.next.store(rest, Ordering::Relaxed);
    }

    fn registrations() -> impl Iterator<Item = &'static Registration> {
        #[expect(unsafe_code, reason = "the list holds only what `register` was given: references that live for ever")]
        let follow = |link: &AtomicPtr<Registration>| unsafe { link.load(Ordering::Relaxed).as_ref() };
        std::iter::successors(follow(&FIRST), move |registration| follow(&registration.next))
    }

    /// Makes a panic tell its message and place before the trap.
    pub fn prepare() {
        #[cfg(feature = "log")]
        crate::log::facade::install();
        std::panic::set_hook(Box::new(|panic| {
            let message = panic.payload_as_str().unwrap_or("a panic without a message");
            let location = panic.location().map(ToString::to_string).unwrap_or_default();
            log::report_panic(message, &location);
        }));
    }

    /// What is exported.
    pub struct Component;

    fn find(hook: &str) -> Result<&'static Registration> {
        let unknown = || crate::Error::new("HookUnknown", format!("this component has no hook `{hook}`"));
        registrations().find(|registration| registration.name == hook).ok_or_else(unknown)
    }

    fn declaration(registration: &Registration) -> wit::HookDeclaration {
        let declaration = (registration.declaration)();
        let options = (registration.binding_options)();
        let bindings = declaration.bindings.into_iter().map(|binding| options.iter().fold(binding, with_options));
        wit::HookDeclaration { bindings: bindings.collect(), ..declaration }
    }

    fn with_options(binding: wit::Binding, options: &BindingOptions) -> wit::Binding {
        let binding = match (binding, options.kind) {
            (wit::Binding::Schedule(it), BindingKind::Schedule) if it.name == options.binding => {
                wit::BackgroundBinding::Schedule(it)
            }
            (wit::Binding::Kubernetes(it), BindingKind::Kubernetes) if it.name == options.binding => {
                wit::BackgroundBinding::Kubernetes(it)
            }
            (other, _) => return other,
        };
        let allow_failure = options.on_failure == FailurePolicy::Ignore;
        wit::Binding::Queued(wit::QueuedBinding { binding, queue: options.queue.clone(), allow_failure })
    }

    impl controllers::Guest for Component {
        fn describe() -> Vec<controllers::Controller> {
            registrations().filter_map(|it| (it.controller)()).collect()
        }
    }

    impl wit::Guest for Component {
        fn describe() -> Result<Vec<wit::HookDeclaration>, String> {
            prepare();
            let mut declarations: Vec<_> = registrations().map(declaration).collect();
            declarations.sort_by(|a, b| a.name.cmp(&b.name));
            Ok(declarations)
        }

        fn bindings_for(hook: String, settings: String) -> Result<Vec<wit::Binding>, String> {
            prepare();
            find(&hook)
                .and_then(|it| (it.bindings_for)(&settings))
                .map_err(|error| format!("{}: {error}", error.code()))
        }

        fn run(hook: String, context: wit::Context, patches: &patch_collector::PatchCollector) -> wit::Outcome {
            prepare();
            let mut ctx = Context::new(context, host::Collector::new(patches));
            match find(&hook).and_then(|it| (it.run)(&mut ctx)).map_err(types::HookError::from) {
                Ok(()) => wit::Outcome::Done,
                Err(error) if error.code == NOT_YET => wit::Outcome::NotYet(wit::Wait {
                    reason: error.message,
                    delay_ms: error.retry_after_ms,
                    hint: error.hint,
                }),
                Err(error) => wit::Outcome::Failed(error),
            }
        }
    }
}
