//! Builds hook components from WebAssembly text.

use std::path::Path;

use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};
use wit_parser::Resolve;

use crate::harness::repeat;

/// The name in a body, the interface, the function, the number of `i32` parameters, and the rest of the signature.
const IMPORTS: &[(&str, &str, &str, usize, &str)] = &[
    ("$drop_patches", "patch-collector", "[resource-drop]patch-collector", 1, ""),
    ("$apply", "patch-collector", "[method]patch-collector.apply", 7, ""),
    ("$log", "log", "write", 5, ""),
    ("$changed", "snapshots", "changed", 0, "(result i32)"),
    ("$set", "values", "set", 5, ""),
    ("$gauge", "metrics", "gauge-set", 2, "(param f64 i32 i32)"),
    ("$now", "clock", "now-unix-ms", 0, "(result i64)"),
    ("$api_versions", "cluster", "api-versions", 1, ""),
    ("$get", "cluster", "get", 9, ""),
    ("$send", "http", "send", 10, ""),
    ("$respond", "review", "respond", 6, ""),
];

const WORLD: &str = "package test:limits;
    world guest { include barbless:hooks/hook-component@0.2.2; include barbless:hooks/external@0.2.2; }";

/// An address for the results of host calls.
pub(crate) const RESULT: usize = 64;
const PAGE: usize = 64 * 1024;

/// A component whose hooks `h0`, `h1`, … all run the same body before Helm.
pub(crate) struct Guest {
    /// The initial memory. The first bytes stay zero, which `run` returns as `done`.
    memory: Vec<u8>,
    hooks: std::ops::Range<usize>,
    definitions: String,
}

impl Guest {
    pub(crate) fn new() -> Self {
        Self { memory: vec![0; 256], hooks: 0..1, definitions: String::new() }
    }

    pub(crate) fn hooks(self, hooks: std::ops::Range<usize>) -> Self {
        Self { hooks, ..self }
    }

    /// Adds definitions to the core module.
    pub(crate) fn define(self, definitions: &str) -> Self {
        Self { definitions: definitions.to_owned(), ..self }
    }

    /// Stores a string, and returns its address and length.
    pub(crate) fn text(&mut self, text: &str) -> [usize; 2] {
        [self.store(text.as_bytes()), text.len()]
    }

    /// Stores 32-bit words, and returns their address.
    pub(crate) fn words(&mut self, words: &[usize]) -> usize {
        self.store(&Vec::from_iter(words.iter().flat_map(|&word| u32::try_from(word).unwrap().to_le_bytes())))
    }

    fn store(&mut self, bytes: &[u8]) -> usize {
        let address = self.memory.len().next_multiple_of(8);
        self.memory.resize(address, 0);
        self.memory.extend(bytes);
        address
    }

    pub(crate) fn build(mut self, body: &str) -> Vec<u8> {
        let before_helm = self.words(&[1, 0]);
        let mut declarations = Vec::new();
        for index in self.hooks.clone() {
            declarations.extend(self.text(&format!("h{index}")));
            // One binding, then zeros for the queue, `allow-failure` and the rate limit.
            declarations.extend([before_helm, 1].into_iter().chain([0; 10]));
        }
        let declarations = self.words(&declarations);
        // The zero is `ok`.
        let describe = self.words(&[0, declarations, self.hooks.len()]);
        let body = format!("{body} (call $drop_patches (local.get $patches))");
        let imports = IMPORTS.iter().filter(|import| body.contains(import.0));
        let imports = String::from_iter(imports.map(|(name, interface, function, parameters, rest)| {
            let parameters = " i32".repeat(*parameters);
            format!(
                r#"(import "barbless:hooks/{interface}@0.2.2" "{function}" (func {name} (param{parameters}) {rest}))"#
            )
        }));
        let pages = self.memory.len().div_ceil(PAGE);
        let mut data = String::new();
        for &byte in &self.memory {
            match byte {
                b' ' | b'a'..=b'z' => data.push(byte.into()),
                _ => data += &format!("\\{byte:02x}"),
            }
        }
        // The host's strings all start at the last page, because no body reads them.
        let module = format!(
            r#"(module {imports}
                (memory (export "memory") {})
                (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) i32.const {})
                (func (export "barbless:hooks/hooks@0.2.2#describe") (result i32) i32.const {describe})
                (func (export "barbless:hooks/hooks@0.2.2#bindings-for") (param i32 i32 i32 i32) (result i32) i32.const 0)
                (func (export "barbless:hooks/hooks@0.2.2#run")
                    (param i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32 i32) (param $patches i32) (result i32) (local $i i32)
                    {body} i32.const 0)
                {}
                (data (i32.const 0) "{data}"))"#,
            pages + 1,
            pages * PAGE,
            self.definitions,
        );
        let mut module = wat::parse_str(module).unwrap();
        let mut resolve = Resolve::default();
        resolve.push_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../wit")).unwrap();
        let package = resolve.push_str("guest.wit", WORLD).unwrap();
        let world = resolve.select_world(&[package], None).unwrap();
        embed_component_metadata(&mut module, &resolve, world, StringEncoding::UTF8, false).unwrap();
        ComponentEncoder::default().module(&module).unwrap().encode().unwrap()
    }
}

/// Instructions that call a function with constant arguments.
pub(crate) fn call(function: &str, arguments: &[usize]) -> String {
    format!("{} call {function} ", constants(arguments))
}

pub(crate) fn constants(values: &[usize]) -> String {
    repeat(values.len(), |index| format!("i32.const {} ", values[index]))
}

/// Instructions that run `body` `count` times.
pub(crate) fn times(count: usize, body: &str) -> String {
    format!(
        "(local.set $i (i32.const {count}))
         (loop $again {body} (br_if $again (local.tee $i (i32.sub (local.get $i) (i32.const 1)))))"
    )
}
