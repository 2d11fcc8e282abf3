//! Runs the initialisation of a core module at build time, and saves the resulting memory in the module.

use wasmi::{CompilationMode, Config, Engine, Error, Instance, Linker, Module, Store, Val};
use wasmtime_wizer::{InstanceState, SnapshotVal, ValType, Wizer};

/// About a minute of instructions.
const FUEL: u64 = 100_000_000_000;
const CALL_DEPTH: usize = 1 << 20;
const STACK_BYTES: usize = 256 << 20;

/// Calls `_initialize` and `wizer-initialize`, and returns a module that starts in the state that they leave. Log lines
/// are dropped. It runs in this process, so use it only for a module that the caller has built.
///
/// # Errors
/// If the initialisation traps or calls any other import, whose result would be frozen into the module.
pub async fn preinitialize(module: &[u8]) -> Result<Vec<u8>, String> {
    snapshot(module).await.map_err(|error| error.root_cause().to_string())
}

async fn snapshot(module: &[u8]) -> wasmtime::Result<Vec<u8>> {
    let wizer = Wizer::new();
    let (context, instrumented) = wizer.instrument(module)?;
    // The code runs once, and most functions not at all. Interpreting those that do is faster than compiling the module.
    let mut config = Config::default();
    config.compilation_mode(CompilationMode::Lazy).consume_fuel(true);
    config.set_max_recursion_depth(CALL_DEPTH).set_max_stack_height(STACK_BYTES);
    let engine = Engine::new(&config);
    let module = Module::new(&engine, &instrumented[..])?;
    let mut linker = Linker::new(&engine);
    linker.allow_shadowing(true);
    for import in module.imports() {
        let Some(signature) = import.ty().func() else { continue };
        let refusal = (import.name() != "write").then(|| format!("it calls {}#{}", import.module(), import.name()));
        let call = move || refusal.as_deref().map_or(Ok(()), |why| Err(Error::new(why)));
        linker.func_new(import.module(), import.name(), signature.clone(), move |_, _, _| call())?;
    }
    let mut store = Store::new(&engine, ());
    store.set_fuel(FUEL)?;
    let instance = linker.instantiate_and_start(&mut store, &module)?;
    for name in ["_initialize", wizer.get_init_func()] {
        instance.get_typed_func::<(), ()>(&store, name)?.call(&mut store, ())?;
    }
    wizer.snapshot(&context, &mut Initialized { store, instance }).await
}

struct Initialized {
    store: Store<()>,
    instance: Instance,
}

/// The names are those of exports that `instrument` has added.
impl InstanceState for Initialized {
    async fn global_get(&mut self, name: &str, _: ValType) -> SnapshotVal {
        match self.instance.get_global(&self.store, name).map(|global| global.get(&self.store)) {
            Some(Val::I32(value)) => SnapshotVal::I32(value),
            Some(Val::I64(value)) => SnapshotVal::I64(value),
            Some(Val::F32(value)) => SnapshotVal::F32(value.to_bits()),
            Some(Val::F64(value)) => SnapshotVal::F64(value.to_bits()),
            Some(Val::V128(value)) => SnapshotVal::V128(value.as_u128()),
            _ => unreachable!("wizer accepts only numeric globals"),
        }
    }

    async fn memory_contents(&mut self, name: &str, contents: impl FnOnce(&[u8]) + Send) {
        if let Some(memory) = self.instance.get_memory(&self.store, name) {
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

    #[tokio::test]
    async fn an_initialiser_may_log_but_call_no_other_import() {
        let module = |name: &str| {
            let text = format!(
                r#"(module (import "host" "{name}" (func $import)) (memory 1)
                    (func (export "_initialize") (call $import)) (func (export "wizer-initialize")))"#
            );
            wat::parse_str(text).unwrap()
        };
        super::preinitialize(&module("write")).await.unwrap();
        assert_eq!(super::preinitialize(&module("now")).await.unwrap_err(), "it calls host#now");
    }
}
