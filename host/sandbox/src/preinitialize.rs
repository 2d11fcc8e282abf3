//! Runs the initialisation of a core module at build time, and saves the resulting memory in the module.

use wasmtime::{Config, Engine, Instance, Linker, Module, OptLevel, RegallocAlgorithm, Store, Strategy, Val};
use wasmtime_wizer::{InstanceState, SnapshotVal, ValType, Wizer};

/// About a minute of instructions.
const FUEL: u64 = 100_000_000_000;
/// Unoptimised code has a stack slot for every value, so a large initialiser needs megabytes.
const STACK_BYTES: usize = 256 << 20;

/// Calls `_initialize` and `wizer-initialize`, and returns a module that starts in the state that they leave. Log lines
/// are dropped. It compiles in this process, so use it only for a module that the caller has built.
///
/// # Errors
/// If the initialisation traps or calls any other import, whose result would be frozen into the module.
pub async fn preinitialize(module: &[u8]) -> Result<Vec<u8>, String> {
    snapshot(module).await.map_err(|error| error.root_cause().to_string())
}

async fn snapshot(module: &[u8]) -> wasmtime::Result<Vec<u8>> {
    let wizer = Wizer::new();
    let (context, instrumented) = wizer.instrument(module)?;
    // The code runs once, so compiling quickly matters more.
    let module = compile(&instrumented, Strategy::Winch).or_else(|_| compile(&instrumented, Strategy::Cranelift))?;
    let engine = module.engine();
    let mut linker = Linker::new(engine);
    for import in module.imports().filter(|it| it.name() == "write") {
        if let Some(signature) = import.ty().func() {
            linker
                .allow_shadowing(true)
                .func_new(import.module(), import.name(), signature.clone(), |_, _, _| Ok(()))?;
        }
    }
    linker.define_unknown_imports_as_traps(&module)?;
    let mut store = Store::new(engine, ());
    store.set_fuel(FUEL)?;
    let instance = linker.instantiate_async(&mut store, &module).await?;
    for name in ["_initialize", wizer.get_init_func()] {
        instance.get_typed_func::<(), ()>(&mut store, name)?.call_async(&mut store, ()).await?;
    }
    wizer.snapshot(&context, &mut Initialized { store, instance }).await
}

fn compile(module: &[u8], strategy: Strategy) -> wasmtime::Result<Module> {
    let mut config = Config::new();
    config.strategy(strategy).generate_address_map(false).consume_fuel(true);
    config.cranelift_opt_level(OptLevel::None).cranelift_regalloc_algorithm(RegallocAlgorithm::SinglePass);
    config.max_wasm_stack(STACK_BYTES).async_stack_size(STACK_BYTES + (2 << 20));
    Module::new(&Engine::new(&config)?, module)
}

struct Initialized {
    store: Store<()>,
    instance: Instance,
}

/// The names are those of exports that `instrument` has added.
impl InstanceState for Initialized {
    async fn global_get(&mut self, name: &str, _: ValType) -> SnapshotVal {
        match self.instance.get_global(&mut self.store, name).map(|global| global.get(&mut self.store)) {
            Some(Val::I32(value)) => SnapshotVal::I32(value),
            Some(Val::I64(value)) => SnapshotVal::I64(value),
            Some(Val::F32(bits)) => SnapshotVal::F32(bits),
            Some(Val::F64(bits)) => SnapshotVal::F64(bits),
            Some(Val::V128(value)) => SnapshotVal::V128(value.into()),
            _ => unreachable!("wizer accepts only numeric globals"),
        }
    }

    async fn memory_contents(&mut self, name: &str, contents: impl FnOnce(&[u8]) + Send) {
        if let Some(memory) = self.instance.get_memory(&mut self.store, name) {
            contents(memory.data(&self.store));
        }
    }
}

#[cfg(test)]
mod tests {
    #[tokio::test]
    async fn an_initialiser_may_use_more_stack_than_a_run() {
        let text = r#"(module
            (memory 1)
            (func $depth (param i32) (result i32)
                (if (result i32) (local.get 0)
                    (then (i32.add (i32.const 1) (call $depth (i32.sub (local.get 0) (i32.const 1)))))
                    (else (i32.const 0))))
            (func (export "_initialize"))
            (func (export "wizer-initialize") (i32.store (i32.const 0) (call $depth (i32.const 0x030201)))))"#;
        let module = super::preinitialize(&wat::parse_str(text).unwrap()).await.unwrap();
        // A data segment of three bytes with the depth.
        assert!(module.windows(4).any(|it| it == [3, 1, 2, 3]), "{module:?}");
    }
}
