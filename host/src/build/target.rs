//! Chooses the WebAssembly target of a hook crate.
//!
//! A crate is built for `wasm32-unknown-unknown` if it can be, so that it imports only the interfaces that it uses and needs
//! no grant for `wasi`. A crate that needs the operating system for time, randomness or output is built for `wasm32-wasip2`.

/// A target of the Rust compiler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    Bare,
    Wasi,
}

impl Target {
    pub(super) fn triple(self) -> &'static str {
        match self {
            Self::Bare => "wasm32-unknown-unknown",
            Self::Wasi => "wasm32-wasip2",
        }
    }

    pub(super) fn parse(triple: &str) -> Option<Self> {
        [Self::Bare, Self::Wasi].into_iter().find(|it| it.triple() == triple)
    }
}

/// Strings that a bare module contains only if it links code that cannot work there. `tests/it/std_crates.rs` checks them
/// with the pinned compiler.
const NEEDS_WASI: [(&str, &str); 4] = [
    ("time not implemented on this platform", "reads the system clock"),
    ("std/src/io/stdio.rs", "prints to standard output or error"),
    ("can't sleep", "sleeps"),
    ("__wbindgen_placeholder__", "has a dependency that expects JavaScript"),
];

/// Why a module that was built for the bare target needs WASI, if it does.
pub(super) fn needs_wasi(module: &[u8]) -> Option<&'static str> {
    let contains = |text: &str| module.windows(text.len()).any(|window| window == text.as_bytes());
    NEEDS_WASI.into_iter().find(|(marker, _)| contains(marker)).map(|(_, why)| why)
}

/// Whether cargo failed on a dependency, such as `getrandom`, and not on the crate's own code.
pub(super) fn dependency_failed(output: &str, package: &str) -> bool {
    let failed = output.lines().filter_map(|line| {
        let prefixes = ["error: could not compile `", "error: failed to run custom build command for `"];
        prefixes.into_iter().find_map(|prefix| line.strip_prefix(prefix))?.split(['`', ' ']).next()
    });
    failed.into_iter().any(|name| name != package)
}
