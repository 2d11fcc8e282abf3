//! Builds a program on module-sdk. The tool in `host/languages/go` compiles it; this module initialises it and adds its world.

use std::path::Path;
use std::process::Command;

use barbless_engine::run_store::component_digest;
use include_dir::{Dir, include_dir};
use wasm_encoder::{ConstExpr, DataSection, RawSection};
use wasmparser::{Data, DataKind, Operator, Parser, Payload};
use wit_component::StringEncoding;

use super::{Job, Report};
use crate::build::{BuildError, ProgramProblem, read_bounded};

pub(super) static TOOLS: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/languages/go");

const INSTALL: &str = "install Go 1.27 or later: https://go.dev/dl/";

/// All that a module can import. A component keeps only the imports that its module has.
const WORLDS: &str = "
package barbless:go;

world hooks {
    include barbless:hooks/process-component@0.2.2;
    include barbless:hooks/external@0.2.2;
    import wasi:clocks/wall-clock@0.2.0;
    import wasi:clocks/monotonic-clock@0.2.0;
    import wasi:random/random@0.2.0;
}

world hooks-with-settings-check {
    include hooks;
    export barbless:hooks/check-settings@0.2.2;
}

package wasi:io@0.2.0 {
    interface poll { resource pollable { block: func(); } }
}

package wasi:clocks@0.2.0 {
    interface wall-clock {
        record datetime { seconds: u64, nanoseconds: u32 }
        now: func() -> datetime;
    }
    interface monotonic-clock {
        use wasi:io/poll@0.2.0.{pollable};
        subscribe-duration: func(when: u64) -> pollable;
    }
}

package wasi:random@0.2.0 {
    interface random { get-random-u64: func() -> u64; }
}
";

pub(super) fn is_program(folder: &Path) -> bool {
    std::fs::read_to_string(folder.join("go.mod")).is_ok_and(|it| it.contains("github.com/deckhouse/module-sdk"))
}

pub(super) fn build(job: &Job<'_>) -> Result<(Vec<u8>, Report), BuildError> {
    let (tools, adapt) = (job.work.join("tools"), job.work.join("adapt"));
    // The tool parses the author's code, so it needs the version of Go that the author's go.mod selects.
    let root = job.run(Command::new("go").args(["env", "GOROOT"]).current_dir(job.folder()), INSTALL)?;
    let root = Path::new(root.trim());
    let mut compile = Command::new(root.join("bin/go"));
    compile.args(["build", "-trimpath", "-buildvcs=false", "-o"]).arg(&adapt).current_dir(&tools).env("GOROOT", root);
    job.run(compile.env("GOWORK", "off").env("GOFLAGS", "").env_remove("GOOS").env_remove("GOARCH"), INSTALL)?;
    let mut command = Command::new(adapt);
    command.arg("-replacements").arg(tools.join("_replacements")).arg("-work").arg(job.work);
    let mut report = job.report(command.args(["-prefix", &job.program.folder]).current_dir(job.folder()), INSTALL)?;
    report.files.get_or_insert_default().insert(job.folder().join("go.sum"));
    for note in &report.notes {
        tracing::warn!("{}: {note}", job.program.folder);
    }
    let module = with_one_data_segment(&job.output("module.wasm")?)
        .map_err(|error| job.error(ProgramProblem::Failed, error.to_string()))?;
    let mut module = futures::executor::block_on(barbless_sandbox::preinitialize(&module)).unwrap_or_else(|why| {
        let folder = &job.program.folder;
        tracing::warn!("{folder}: the dependencies cannot be initialised at build time, so each run is slower: {why}");
        module
    });
    let name = if report.settings_check { "hooks-with-settings-check" } else { "hooks" };
    let mut resolve = wit_parser::Resolve::default();
    resolve
        .push_dir(job.work.join("wit"))
        .and_then(|_| resolve.push_str("go.wit", WORLDS))
        .and_then(|package| resolve.select_world(&[package], Some(name)))
        .and_then(|world| {
            wit_component::embed_component_metadata(&mut module, &resolve, world, StringEncoding::UTF8, false)
        })
        .map_err(|error| job.error(ProgramProblem::Failed, format!("{error:#}")))?;
    Ok((module, report))
}

/// Lets `dev`, `test` and `lint` compile a new component quickly. Call it before the file is replaced.
pub(super) fn record_build(file: &Path, component: &[u8]) {
    let Some(cache) = barbless_engine::setup::default_cache() else { return };
    let replaces = read_bounded(file).ok().map(|it| component_digest(&it));
    if let Err(error) = barbless_sandbox::record_local_build(&cache, &component_digest(component), replaces.as_deref())
    {
        tracing::debug!(%error, "the build cannot be recorded in the cache folder");
    }
}

/// Go writes as many data segments as a module may have, which leaves none for the initialised memory.
fn with_one_data_segment(wasm: &[u8]) -> wasmparser::Result<Vec<u8>> {
    let mut module = wasm_encoder::Module::new();
    for payload in Parser::new(0).parse_all(wasm) {
        let payload = payload?;
        if let Payload::DataSection(segments) = payload {
            let mut memory = Vec::new();
            for segment in segments {
                let Data { kind: DataKind::Active { offset_expr, .. }, data, .. } = segment? else {
                    return Ok(wasm.to_vec());
                };
                let Operator::I32Const { value } = offset_expr.get_operators_reader().read()? else {
                    return Ok(wasm.to_vec());
                };
                let start = usize::try_from(value).unwrap_or_default();
                memory.resize(memory.len().max(start + data.len()), 0);
                memory[start..start + data.len()].copy_from_slice(data);
            }
            module.section(DataSection::new().active(0, &ConstExpr::i32_const(0), memory));
        } else if let Some((id, range)) = payload.as_section() {
            module.section(&RawSection { id, data: &wasm[range.start as usize..range.end as usize] });
        }
    }
    Ok(module.finish())
}
