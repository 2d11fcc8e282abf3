//! Why hooks could not be built.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, io};

use barbless_package::reason::Code;

/// Why a package could not be built. What is long (the output of the compiler) is in [`BuildError::detail`].
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// A file or folder cannot be read.
    #[error("{} cannot be read", path.display())]
    Read {
        /// Which one.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// A command that runs no build has found sources without their component.
    #[error("{} is {state}", component.display())]
    NotBuilt {
        /// The folder of the package.
        package: PathBuf,
        /// The component.
        component: PathBuf,
        /// Whether it is missing or stale, in words.
        state: &'static str,
    },
    /// A manifest names no package.
    #[error("{} has no name in its [package] section", manifest.display())]
    NoPackageName {
        /// The manifest.
        manifest: PathBuf,
    },
    /// Nothing on this machine compiles for wasm.
    #[error("no Rust toolchain for the WebAssembly target was found")]
    NoToolchain {
        /// What was tried, in order.
        tried: Vec<Tried>,
    },
    /// A program of the toolchain could not be started.
    #[error("{} could not be run", program.display())]
    Spawn {
        /// The program.
        program: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// The crate does not compile.
    #[error("hook crate {name} does not compile ({status})")]
    Compile {
        /// The crate.
        name: String,
        /// How cargo ended.
        status: std::process::ExitStatus,
        /// What cargo said, bounded.
        output: String,
    },
    /// The compiler took too long and was stopped.
    #[error("building hook crate {name} took longer than {} s and was stopped", limit.as_secs())]
    TimedOut {
        /// The crate.
        name: String,
        /// Its time.
        limit: Duration,
        /// What cargo had said, bounded.
        output: String,
    },
    /// The crate makes no wasm module.
    #[error("hook crate {name} does not produce a wasm module")]
    NoModule {
        /// The crate.
        name: String,
    },
    /// A module or component is too large to be loaded.
    #[error("{} is larger than {} MiB", path.display(), bytes_max >> 20)]
    TooLarge {
        /// The file.
        path: PathBuf,
        /// The limit.
        bytes_max: u64,
    },
    /// The module cannot become a component.
    #[error("the module of hook crate {name} cannot be converted to a component")]
    Encode {
        /// The crate.
        name: String,
        /// What `wit-component` says.
        detail: String,
    },
    /// The component exports nothing that the host knows.
    #[error("hook crate {name} exports no hooks")]
    NoHooks {
        /// The crate.
        name: String,
    },
    /// The component cannot be put in place.
    #[error("{} cannot be written", path.display())]
    Write {
        /// The component.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// Hooks in another language than Rust cannot be built.
    #[error("{name}: {problem}")]
    Program {
        /// Their folder.
        name: String,
        /// What kind of failure it is.
        problem: ProgramProblem,
        /// The details, in several lines.
        output: String,
    },
}

/// Why hooks in another language than Rust cannot be built.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ProgramProblem {
    /// A tool is missing; holds what to install.
    #[error("a build tool is not installed")]
    ToolMissing(&'static str),
    /// The tool failed.
    #[error("the hooks do not compile")]
    Failed,
    /// The tool took too long.
    #[error("the build took too long and was stopped")]
    TimedOut,
    /// The hooks use something that the sandbox lacks.
    #[error("the hooks cannot run in the sandbox")]
    Unsupported,
}

impl BuildError {
    pub(super) fn not_built(package: &Path, component: PathBuf) -> Self {
        let state = if component.exists() { "stale: its sources have changed" } else { "missing" };
        Self::NotBuilt { package: package.to_owned(), component, state }
    }

    /// A stable name in PascalCase.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Read { .. } => Code::BuildInputUnreadable.as_str(),
            Self::NotBuilt { .. } => Code::ComponentNotBuilt.as_str(),
            Self::NoPackageName { .. } => Code::HookManifestInvalid.as_str(),
            Self::NoToolchain { .. } | Self::Program { problem: ProgramProblem::ToolMissing(_), .. } => {
                Code::GuestToolchainMissing.as_str()
            }
            Self::Spawn { .. } => Code::GuestToolchainBroken.as_str(),
            Self::Compile { .. } | Self::Program { problem: ProgramProblem::Failed, .. } => {
                Code::HookDoesNotCompile.as_str()
            }
            Self::Program { problem: ProgramProblem::Unsupported, .. } => Code::HookUnsupported.as_str(),
            Self::TimedOut { .. } | Self::Program { problem: ProgramProblem::TimedOut, .. } => {
                Code::HookBuildTimedOut.as_str()
            }
            Self::NoModule { .. } => Code::HookModuleMissing.as_str(),
            Self::TooLarge { .. } => Code::ComponentTooLarge.as_str(),
            Self::Encode { .. } => Code::ComponentEncodingFailed.as_str(),
            Self::NoHooks { .. } => Code::HooksMissing.as_str(),
            Self::Write { .. } => Code::BuildOutputUnwritable.as_str(),
        }
    }

    /// What a user can do about it.
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::NotBuilt { package, .. } => {
                let command = format!("barbless build {}", package.display());
                return Some(format!("run `{command}` if you trust the package: a build runs outside the sandbox"));
            }
            Self::NoToolchain { .. } => INSTALL,
            Self::NoModule { .. } => "add `[lib] crate-type = [\"cdylib\", \"rlib\"]` to its Cargo.toml",
            Self::NoHooks { .. } => "write `barbless_sdk::component!();` once at the top level of the crate",
            Self::TooLarge { .. } => {
                "remove large dependencies or split the hooks; for Rust, set `opt-level = \"s\"`, `lto = true` and \
                 `strip = true` in `[profile.release]`"
            }
            Self::Encode { .. } => {
                "the module may import only the interfaces of the contract: no other crate may call into the \
                 environment"
            }
            Self::TimedOut { .. } => "build it once manually, or allow more time",
            Self::Program { problem: ProgramProblem::TimedOut, .. } => {
                "the limit is 20 minutes; run the command again, which continues from the compiler's cache"
            }
            Self::NoPackageName { .. } => "each folder in hooks/ with a Cargo.toml is built: give it `[package] name`",
            Self::Compile { .. } => "start with the first compiler error",
            Self::Program { problem: ProgramProblem::ToolMissing(install), .. } => install,
            Self::Spawn { .. } | Self::Read { .. } | Self::Write { .. } | Self::Program { .. } => return None,
        };
        Some(hint.to_owned())
    }

    /// What belongs to it and has several lines: the output of the compiler, or what was tried.
    pub fn detail(&self) -> Option<String> {
        match self {
            Self::NoToolchain { tried } => {
                let lines: Vec<String> = tried.iter().map(ToString::to_string).collect();
                Some(lines.join("\n"))
            }
            Self::Compile { output, .. } | Self::TimedOut { output, .. } => Some(output.clone()),
            Self::Program { output, .. } => Some(output.clone()),
            Self::Encode { detail, .. } => Some(detail.clone()),
            _ => None,
        }
    }
}

const INSTALL: &str = "install one of these:\n- with rustup: `rustup target add wasm32-unknown-unknown wasm32-wasip2`\n- on \
     Debian, for hooks without WASI: `apt-get install rustc-web cargo-web rust-web-src lld`";

/// A toolchain that could not be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tried {
    /// What it was.
    pub toolchain: String,
    /// Why it cannot be used.
    pub problem: String,
}

impl fmt::Display for Tried {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.toolchain, self.problem)
    }
}
