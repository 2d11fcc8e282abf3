//! Why a sandbox cannot be made, or a component not be loaded, linked or asked. What a guest does is never one of these.

use std::time::Duration;

use barbless_package::grant::Denial;
use barbless_package::limits::Limit;
use barbless_package::reason::Code;
use barbless_package::run::{LogLine, RunEnd};

type Source = Box<dyn std::error::Error + Send + Sync>;

// The values of `what` in `LoadError::TooLarge` whose limit can be set.
pub(crate) const FUNCTIONS: &str = "functions";
pub(crate) const METADATA: &str = "bytes of types, names and initialisers";
pub(crate) const INITIAL_MEMORY: &str = "bytes of initial memory";
pub(crate) const INITIAL_TABLES: &str = "initial table elements";

/// Adds how to raise a limit to a hint.
fn or_raise(hint: String, limit: Option<Limit>) -> String {
    match limit {
        Some(limit) => format!("{hint}; or {}", limit.how_to_raise()),
        None => hint,
    }
}

/// Why there is no sandbox.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The engine refuses its settings.
    #[error("the engine cannot be set up")]
    Engine {
        /// What it says.
        source: Source,
    },
    /// There is no thread for the clock of guests.
    #[error("the thread that enforces guest time limits cannot be started")]
    Ticker {
        /// What the system says.
        source: std::io::Error,
    },
    /// The folder of compiled components cannot be used.
    #[error("the cache folder {path} cannot be used: {what}")]
    Cache {
        /// The folder.
        path: String,
        /// What was tried.
        what: &'static str,
        /// What the system says.
        source: std::io::Error,
    },
}

impl SandboxError {
    /// Stable reason in PascalCase.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Engine { .. } => Code::SandboxEngine.as_str(),
            Self::Ticker { .. } => Code::SandboxTicker.as_str(),
            Self::Cache { .. } => Code::SandboxCache.as_str(),
        }
    }

    /// What a user can do.
    #[must_use]
    pub fn hint(&self) -> String {
        match self {
            Self::Engine { .. } => "check the guest limits: memory, table and stack sizes must be valid".to_owned(),
            Self::Ticker { .. } => "raise the thread limit of this process".to_owned(),
            Self::Cache { .. } => "use a folder on a disk with free space that only this user can write to".to_owned(),
        }
    }
}

/// Why a component cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// There are no bytes.
    #[error("the component is empty")]
    Empty,
    /// It is something else.
    #[error("the file is not WebAssembly: it begins with {begins}")]
    NotWasm {
        /// The first bytes in hexadecimal.
        begins: String,
    },
    /// It is a core module.
    #[error("the file is a core module, not a component")]
    CoreModule,
    /// It ends in the middle.
    #[error("the component is truncated: more was expected after byte {offset}")]
    Truncated {
        /// Where.
        offset: u64,
    },
    /// It is damaged, or uses something that is switched off.
    #[error("the component is not valid at byte {offset}: {what}")]
    Malformed {
        /// Where.
        offset: u64,
        /// What.
        what: String,
    },
    /// It exceeds a bound.
    #[error("the component has {actual} {what}, more than {limit}")]
    TooLarge {
        /// What is too large or too many: `bytes`, `functions`, …
        what: &'static str,
        /// How many it has.
        actual: u64,
        /// How many it may have.
        limit: u64,
    },
    /// It imports something that no host of this contract has.
    #[error("the component imports '{import}', which is not part of the contract")]
    UnknownImport {
        /// The import.
        import: String,
    },
    /// It was built for a newer contract.
    #[error("the component uses '{name}' of a newer contract; this host supports {host}")]
    NewerContract {
        /// Import or export.
        name: String,
        /// Version of the contract of this host.
        host: String,
    },
    /// It was built for a contract that the host no longer runs.
    #[error("the component uses '{name}' of an older contract, and cannot run; this host supports {host}")]
    OlderContract {
        /// Import or export.
        name: String,
        /// Version of the contract of this host.
        host: String,
    },
    /// It exports nothing that the host could call.
    #[error("the component exports none of the interfaces of the contract")]
    NoWorld {
        /// What it exports instead, shortened.
        exports: Vec<String>,
    },
    /// An interface of the contract is there, but with other functions or types.
    #[error("the component does not match the contract: {what}")]
    WrongContract {
        /// What does not fit.
        what: String,
    },
    /// The compiler took too long.
    #[error("compiling the component took more than {limit_s} s of {clock} time")]
    CompileTime {
        /// `CPU` or `wall-clock`.
        clock: &'static str,
        /// The limit in seconds.
        limit_s: u64,
    },
    /// The compiler died, most likely for want of memory.
    #[error(
        "the compiler was killed by signal {signal}, most likely because it used more than {limit_bytes} bytes of \
         memory"
    )]
    CompilerDied {
        /// Signal.
        signal: i32,
        /// Limit of its memory in bytes.
        limit_bytes: u64,
    },
    /// The compiler refused the component.
    #[error("the component cannot be compiled: {what}")]
    Compile {
        /// What the compiler says.
        what: String,
    },
    /// The compiler could not be started or talked to.
    #[error("the compiler cannot be run")]
    Compiler {
        /// What the system says.
        source: std::io::Error,
    },
    /// `describe` did not end well.
    #[error("loading the hooks failed: {end}")]
    Describe {
        /// How it ended.
        end: RunEnd,
        /// What it logged before.
        log: Vec<LogLine>,
    },
    /// `describe` gave something that cannot be used.
    #[error("the component has an invalid hook declaration: {what}")]
    BadDeclaration {
        /// What.
        what: String,
    },
    /// The engine refuses what was compiled.
    #[error("the engine cannot load the compiled component")]
    Engine {
        /// What it says.
        source: Source,
    },
}

impl LoadError {
    /// Stable reason in PascalCase.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Empty => Code::ComponentEmpty.as_str(),
            Self::NotWasm { .. } => Code::ComponentNotWasm.as_str(),
            Self::CoreModule => Code::ComponentIsCoreModule.as_str(),
            Self::Truncated { .. } => Code::ComponentTruncated.as_str(),
            Self::Malformed { .. } => Code::ComponentMalformed.as_str(),
            Self::TooLarge { .. } => Code::ComponentTooLarge.as_str(),
            Self::UnknownImport { .. } => Code::ComponentUnknownImport.as_str(),
            Self::NewerContract { .. } => Code::ComponentNewerContract.as_str(),
            Self::OlderContract { .. } => Code::ComponentOlderContract.as_str(),
            Self::NoWorld { .. } => Code::ComponentMissingExport.as_str(),
            Self::WrongContract { .. } => Code::ComponentWrongContract.as_str(),
            Self::CompileTime { .. } => Code::ComponentCompileTime.as_str(),
            Self::CompilerDied { .. } => Code::ComponentCompilerDied.as_str(),
            Self::Compile { .. } => Code::ComponentNotCompiled.as_str(),
            Self::Compiler { .. } => Code::CompilerUnavailable.as_str(),
            Self::Describe { .. } => Code::ComponentDescribeFailed.as_str(),
            Self::BadDeclaration { .. } => Code::ComponentBadDeclaration.as_str(),
            Self::Engine { .. } => Code::ComponentNotLoaded.as_str(),
        }
    }

    fn limit(&self) -> Option<Limit> {
        match self {
            Self::TooLarge { what: FUNCTIONS | METADATA, .. } => Some(Limit::Functions),
            Self::TooLarge { what: INITIAL_MEMORY, .. } => Some(Limit::Memory),
            Self::TooLarge { what: INITIAL_TABLES, .. } => Some(Limit::TableElements),
            Self::CompileTime { clock: "CPU", .. } => Some(Limit::CompilerCpuTime),
            Self::CompileTime { .. } => Some(Limit::CompilerWallTime),
            Self::CompilerDied { .. } => Some(Limit::CompilerMemory),
            Self::Describe { end, .. } => end.limit(),
            _ => None,
        }
    }

    /// What a user can do.
    #[must_use]
    pub fn hint(&self) -> String {
        let hint = match self {
            Self::Empty | Self::Truncated { .. } => "build or copy the file again".to_owned(),
            Self::NotWasm { .. } => "a hook is a WebAssembly component (*.wasm)".to_owned(),
            Self::CoreModule => {
                "turn the module into a component, for example with `wasm-tools component new`, or build it with the SDK"
                    .to_owned()
            }
            Self::Malformed { .. } => {
                "build it again; threads, shared memory, 64-bit memory, garbage collection, exceptions and tail \
                 calls are disabled"
                    .to_owned()
            }
            Self::TooLarge { what, .. } => {
                format!("make the component smaller (optimise for size, strip it), or split it to reduce its {what}")
            }
            Self::UnknownImport { .. } => {
                "a hook can import the interfaces of the contract and the basic ones of WASI 0.2; remove the code or \
                 dependencies that need other imports"
                    .to_owned()
            }
            Self::NewerContract { .. } => "update the host, or build the component with an older SDK".to_owned(),
            Self::OlderContract { .. } => {
                "rebuild the package with the current SDK and `barbless build --force`, and upgrade its releases to that build"
                    .to_owned()
            }
            Self::NoWorld { .. } => "build it with the SDK, or export `barbless:hooks/hooks`".to_owned(),
            Self::WrongContract { .. } => "build it against the WIT files of this host".to_owned(),
            Self::CompileTime { .. } | Self::CompilerDied { .. } => {
                "split very large functions, or split the component into smaller ones".to_owned()
            }
            Self::Compile { .. } | Self::Engine { .. } => "build it again with a current toolchain".to_owned(),
            Self::Compiler { .. } => "check that this host can start its own executable".to_owned(),
            Self::Describe { end: RunEnd::Trap { panic: Some(_), .. }, .. } => {
                "correct the code; everything outside of a hook's function runs when it is loaded".to_owned()
            }
            Self::Describe { end: RunEnd::HostFault { .. }, .. } => {
                "the component is not at fault; correct the limits of this process, or try again".to_owned()
            }
            Self::Describe { .. } => {
                "`describe` must return quickly and use nothing but `log`; check the hook's logs"
                    .to_owned()
            }
            Self::BadDeclaration { .. } => "correct the declaration in the source of the hook".to_owned(),
        };
        or_raise(hint, self.limit())
    }
}

/// Why a component cannot be linked for an application.
#[derive(Debug, thiserror::Error)]
pub enum PrepareError {
    /// It imports an interface that is not granted.
    #[error("the component imports '{import}', which is not granted")]
    NotGranted {
        /// The import.
        import: String,
        /// The decision.
        denial: Denial,
    },
    /// The engine cannot link it, although everything it imports is granted.
    #[error("the component cannot be linked")]
    Link {
        /// What the engine says.
        source: Source,
    },
}

impl PrepareError {
    /// Stable reason in PascalCase.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::NotGranted { .. } => Code::InterfaceNotGranted.as_str(),
            Self::Link { .. } => Code::ComponentNotLinked.as_str(),
        }
    }

    /// What a user can do.
    #[must_use]
    pub fn hint(&self) -> String {
        match self {
            Self::NotGranted { denial, .. } => denial.hint.clone(),
            Self::Link { .. } => "build the component against the WIT files of this host".to_owned(),
        }
    }
}

/// Why a call other than `run` gave no answer.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum CallError {
    /// The component does not export it.
    #[error("the component does not export '{export}'")]
    NotExported {
        /// The interface.
        export: &'static str,
    },
    /// It did not end well.
    #[error("'{export}' failed: {end}")]
    Ended {
        /// The interface.
        export: &'static str,
        /// How it ended.
        end: RunEnd,
    },
    /// The guest gave an error as its answer.
    #[error("'{export}' refused: {message}")]
    Refused {
        /// The interface.
        export: &'static str,
        /// The guest's words.
        message: String,
    },
}

impl CallError {
    /// Stable reason in PascalCase.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match self {
            Self::NotExported { .. } => Code::ComponentMissingExport.as_str(),
            Self::Ended { end, .. } => end.reason(),
            Self::Refused { .. } => Code::GuestRefused.as_str(),
        }
    }

    /// What a user can do.
    #[must_use]
    pub fn hint(&self) -> String {
        match self {
            Self::NotExported { export } => format!("build the component with a world that exports '{export}'"),
            Self::Ended { end, .. } => or_raise("check the component's logs".to_owned(), end.limit()),
            Self::Refused { .. } => "fix the input that the component rejected".to_owned(),
        }
    }
}

pub(crate) fn seconds(limit: Duration) -> u64 {
    limit.as_secs()
}
