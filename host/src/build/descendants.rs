//! Ends the processes that a build tool has started.
//!
//! The tool gets no process group of its own, because Ctrl-C would then no longer reach it.

use std::process::Command;

use rustix::process::{Pid, Signal, kill_process};

/// Stops a process, so that it starts no more, and kills its descendants.
pub(super) fn kill(parent: Pid) {
    // These fail only for a process that has ended.
    let _ = kill_process(parent, Signal::STOP);
    for child in children(parent) {
        kill(child);
        let _ = kill_process(child, Signal::KILL);
    }
}

fn children(parent: Pid) -> Vec<Pid> {
    let parent = parent.as_raw_nonzero().to_string();
    let parse = |text: &str| Pid::from_raw(text.parse().ok()?);
    let Ok(processes) = std::fs::read_dir("/proc") else {
        // macOS has no /proc.
        let listed = Command::new("pgrep").args(["-P", &parent]).output().map(|it| it.stdout).unwrap_or_default();
        return String::from_utf8_lossy(&listed).lines().filter_map(parse).collect();
    };
    let child = |process: std::fs::DirEntry| {
        let pid = parse(process.file_name().to_str()?)?;
        let status = std::fs::read_to_string(process.path().join("status")).ok()?;
        (status.lines().find_map(|it| it.strip_prefix("PPid:"))?.trim() == parent).then_some(pid)
    };
    processes.flatten().filter_map(child).collect()
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::process::Stdio;
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_build_that_times_out_leaves_no_process() {
        let script = "sh -c 'echo; sleep 30; echo survived' & wait";
        let mut tool = Command::new("sh").args(["-c", script]).stdout(Stdio::piped()).spawn().unwrap();
        let mut output = tool.stdout.take().unwrap();
        output.read_exact(&mut [0]).unwrap();
        assert_eq!(crate::build::cargo::wait(&mut tool, Duration::ZERO).unwrap(), None);
        let mut rest = String::new();
        output.read_to_string(&mut rest).unwrap();
        assert_eq!(rest, "");
    }
}
