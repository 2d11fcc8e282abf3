//! `barbless operator` as a process that benchmarks start and measure. Needs Linux.

use std::path::{Path, PathBuf};

const PROGRAM: &str = env!("CARGO_BIN_EXE_barbless");
const WITHOUT_BUDGET: &str = "runsPerMinute=1000000,operationsPerMinute=1000000,reconciliationsPerMinute=1000000,\
    writeSizePerMinute=1Gi,readsPerMinute=1000000,cpuTimePerMinute=1h";

/// A component with a beforeHelm, a kubernetes and a schedule hook.
pub(crate) fn typical_hooks() -> Vec<u8> {
    guest("typical.wasm")
}

/// A component of `tests/guests`.
pub(crate) fn guest(file: &str) -> Vec<u8> {
    let guests = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/guests");
    if !guests.join(file).exists() {
        assert!(
            std::process::Command::new(PROGRAM).args(["build", "--crates"]).arg(&guests).status().unwrap().success()
        );
    }
    std::fs::read(guests.join(file)).unwrap()
}

pub(crate) fn write(path: &Path, bytes: &[u8]) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, bytes).unwrap();
}

/// In a folder that has the files `kubeconfig` and `config`.
pub(crate) fn start_operator(folder: &Path, flags: &str) -> tokio::process::Child {
    operator_command(&program(), folder, flags).env("BARBLESS_LIMITS", WITHOUT_BUDGET).spawn().unwrap()
}

/// The variable `BARBLESS` names another build to measure.
pub(crate) fn program() -> PathBuf {
    std::env::var_os("BARBLESS").unwrap_or_else(|| PROGRAM.into()).into()
}

pub(crate) fn operator_command(program: &Path, folder: &Path, flags: &str) -> tokio::process::Command {
    let mut command = tokio::process::Command::new(program);
    command
        .args([
            "operator",
            "--kubeconfig=kubeconfig",
            "--config=config",
            "--data-dir=data",
            "--log-level=warn,kube_client=error",
        ])
        .args(flags.split(' '))
        .current_dir(folder)
        .kill_on_drop(true);
    command
}

/// User and system time of a process and of its children that have ended.
pub(crate) fn cpu_seconds(process: &str) -> f64 {
    let stat = std::fs::read_to_string(format!("/proc/{process}/stat")).unwrap();
    let ticks = stat.rsplit(')').next().unwrap().split_whitespace().skip(11).take(4);
    ticks.map(|ticks| ticks.parse::<f64>().unwrap()).sum::<f64>() / 100.0
}

pub(crate) fn megabytes(process: &str, field: &str) -> f64 {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let kib = status.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next()?.parse::<f64>().ok());
    kib.unwrap() * 1024.0 / 1e6
}
