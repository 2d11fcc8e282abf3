//! Machine code that goes from one process of the operator to another, so that it is compiled once.

use std::fs::File;
use std::io::Take;
use std::pin::Pin;

/// Another process that may have compiled a component already. What it returns is run without a check, as the output of
/// the compiler is, so an implementation must authenticate that process.
pub trait MachineCodeSource: Send + Sync {
    /// What [`Sandbox::machine_code`](crate::Sandbox::machine_code) gives there for this name, unless that is nothing or has
    /// more than `bytes_max`.
    fn fetch<'a>(&'a self, name: &'a str, bytes_max: u64)
    -> Pin<Box<dyn Future<Output = Option<Vec<u8>>> + Send + 'a>>;
}

/// The machine code in an entry of the cache.
pub type MachineCode = Take<File>;
