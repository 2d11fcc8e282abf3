//! The settings of the engine that machine code depends on. The build script includes this file too.

/// Garbage collection, exceptions, typed function references, threads and asynchronous components are not even built
/// in: the features of the engine are chosen in the workspace manifest.
pub(super) fn new(strategy: wasmtime::Strategy) -> wasmtime::Config {
    let mut config = wasmtime::Config::new();
    config
        .strategy(strategy)
        .wasm_component_model(true)
        .concurrency_support(false)
        .epoch_interruption(true)
        .consume_fuel(false)
        .shared_memory(false)
        .wasm_memory64(false)
        .wasm_gc(false)
        .gc_support(false)
        .wasm_tail_call(false)
        .wasm_relaxed_simd(false)
        .wasm_wide_arithmetic(false)
        .wasm_custom_page_sizes(false)
        .cranelift_opt_level(wasmtime::OptLevel::Speed)
        .memory_init_cow(true)
        // A pre-initialised heap has gaps. Without an image, its data would be copied for each call.
        .memory_guaranteed_dense_image_size(64 << 20)
        .generate_address_map(true)
        // Only native debuggers and profilers read these. The back-traces of guests need neither.
        .native_unwind_info(false)
        .debug_symbols(false)
        .wasm_backtrace_details(wasmtime::WasmBacktraceDetails::Disable);
    config
}
