//! The interpreter of JavaScript and TypeScript hooks: QuickJS with the imports of the contract.
//!
//! The rest is TypeScript: `runtime/` loads the program, runs the event loop and provides the web APIs and the SDK.
//! `build` bundles it, and saves the memory in which it has started. The host calls an instance once, so nothing is kept
//! between calls, and nothing is freed.

mod convert;
mod imports;
mod native;
mod strip;

use std::cell::OnceCell;
use std::sync::atomic::{AtomicBool, Ordering};

use rquickjs::allocator::RustAllocator;
use rquickjs::context::EvalOptions;
use rquickjs::function::IntoArgs;
use rquickjs::loader::{ImportAttributes, Loader, Resolver};
use rquickjs::promise::PromiseHookType;
use rquickjs::{CatchResultExt as _, Context, Ctx, Error, FromJs, Function, Module, Object, Result, Runtime};

use barbless::hooks::{clock, log};
use convert::Wit;
use exports::barbless::hooks::check_settings::{self, Verdict};
use exports::barbless::hooks::controllers::{self, Controller};
use exports::barbless::hooks::hooks::{self, Binding, HookDeclaration, Outcome, PatchCollector};

wit_bindgen::generate!({
    path: "../../../wit",
    inline: "
        package barbless:quickjs;
        world quickjs {
            include barbless:hooks/hook-component@0.2.2;
            include barbless:hooks/interpreter@0.2.2;
            include barbless:hooks/external@0.2.2;
            include barbless:hooks/credentials@0.2.2;
            include barbless:hooks/script-runtime@0.2.2;
            include barbless:hooks/run-inputs@0.2.2;
            include barbless:hooks/controller-component@0.2.2;
            export barbless:hooks/check-settings@0.2.2;
        }
    ",
    generate_all,
});

const RUNTIME: &str = include_str!(env!("QUICKJS_RUNTIME"));
/// The global object that holds the imports. The runtime adds its own functions to it.
const BRIDGE: &str = "barblessBridge";
/// The clock is available only to runs.
static IS_RUN: AtomicBool = AtomicBool::new(false);
/// Reference counts free most objects. A search for cycles writes to every page of the saved memory, so a small run has none.
const FIRST_COLLECTION_BYTES: usize = 2 << 20;

thread_local! {
    static CONTEXT: OnceCell<Context> = const { OnceCell::new() };
}

struct Interpreter;

export!(Interpreter);

impl hooks::Guest for Interpreter {
    fn describe() -> std::result::Result<Vec<HookDeclaration>, String> {
        call("describe", ())
    }

    fn bindings_for(hook: String, settings: String) -> std::result::Result<Vec<Binding>, String> {
        call("bindingsFor", (hook, settings))
    }

    fn run(hook: String, context: hooks::Context, patches: &PatchCollector) -> Outcome {
        IS_RUN.store(true, Ordering::Relaxed);
        imports::lend_collector(patches);
        call("run", (hook, context))
    }
}

impl controllers::Guest for Interpreter {
    fn describe() -> Vec<Controller> {
        call("describeControllers", ())
    }
}

impl check_settings::Guest for Interpreter {
    fn check(settings: String) -> Verdict {
        call("check", settings)
    }
}

/// Starts the runtime. `build` calls it, so it must use no import.
#[unsafe(no_mangle)]
extern "C" fn initialize() {
    std::panic::set_hook(Box::new(|panic| log::report_panic(&panic.to_string(), "")));
    let context = context().unwrap_or_else(|error| abort(&error.to_string()));
    context.with(|ctx| {
        let start = || {
            let bridge = Object::new(ctx.clone())?;
            imports::add_to(&bridge)?;
            bridge.set("native", native::functions(&ctx)?)?;
            ctx.globals().set(BRIDGE, bridge)?;
            let mut options = EvalOptions::default();
            options.filename = Some("barbless:runtime".to_owned());
            ctx.eval_with_options::<(), _>(RUNTIME, options)
        };
        start().catch(&ctx).unwrap_or_else(|error| abort(&error.to_string()));
    });
    let saved_bytes = usize::try_from(context.runtime().memory_usage().malloc_size).unwrap_or_default();
    context.runtime().set_gc_threshold(saved_bytes + FIRST_COLLECTION_BYTES);
    CONTEXT.with(|it| drop(it.set(context)));
}

/// Calls a function of the runtime.
fn call<R: Wit>(function: &str, argument: impl Wit) -> R {
    let context = CONTEXT.with(|it| it.get().cloned()).unwrap_or_else(|| abort("the runtime has not been started"));
    context.with(|ctx| {
        let run = || R::from_js(call_runtime(&ctx, function, (argument.into_js(&ctx)?,))?);
        run().catch(&ctx).unwrap_or_else(|error| abort(&error.to_string()))
    })
}

fn context() -> Result<Context> {
    let runtime = Runtime::new_with_alloc(RustAllocator)?;
    runtime.set_loader(Modules, Modules);
    runtime.set_host_promise_rejection_tracker(Some(Box::new(|ctx, promise, reason, is_handled| {
        // It fails when the stack is exhausted. The rejection of the run itself does not depend on it.
        let _ = call_runtime::<()>(&ctx, "trackRejection", (promise, reason, is_handled)).catch(&ctx);
    })));
    runtime.set_promise_hook(Some(Box::new(|ctx, event, promise, _| {
        if event == PromiseHookType::Init && native::tracks_promises() {
            let _ = call_runtime::<()>(&ctx, "trackPromise", (promise,)).catch(&ctx);
        }
    })));
    Context::full(&runtime)
}

fn call_runtime<'js, R: FromJs<'js>>(ctx: &Ctx<'js>, name: &str, arguments: impl IntoArgs<'js>) -> Result<R> {
    ctx.globals().get::<_, Object<'js>>(BRIDGE)?.get::<_, Function<'js>>(name)?.call(arguments)
}

fn abort(message: &str) -> ! {
    log::report_panic(message, "");
    std::process::abort()
}

/// The time source of QuickJS, in microseconds.
#[unsafe(no_mangle)]
extern "C" fn __rquickjs_host_now_us() -> f64 {
    if IS_RUN.load(Ordering::Relaxed) { clock::now_unix_ms() as f64 * 1000.0 + native::waited_us() } else { 0.0 }
}

/// Asks the runtime for the name and the code of an imported module.
struct Modules;

impl Resolver for Modules {
    fn resolve<'js>(
        &mut self,
        ctx: &Ctx<'js>,
        base: &str,
        name: &str,
        _: Option<ImportAttributes<'js>>,
    ) -> Result<String> {
        call_runtime(ctx, "resolve", (base, name))
    }
}

impl Loader for Modules {
    fn load<'js>(&mut self, ctx: &Ctx<'js>, name: &str, _: Option<ImportAttributes<'js>>) -> Result<Module<'js>> {
        Module::declare(ctx.clone(), name, call_runtime::<String>(ctx, "load", (name,))?).or_else(|error| match error {
            Error::Exception => {
                Module::declare(ctx.clone(), name, call_runtime::<String>(ctx, "loadAgain", (name, ctx.catch()))?)
            }
            other => Err(other),
        })
    }
}
