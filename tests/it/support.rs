//! The fixtures of the integration tests. Some benchmarks use them too.
//!
//! | Fixture | Use it to test |
//! |---|---|
//! | [`TestCluster`] | Anything that needs an API server. All of the following contain one |
//! | [`TestRelease`] | Install, upgrade, rollback and uninstall of one release, without a reconciler |
//! | [`TestEngine`], [`TestApplication`] | The reconciler and hooks of an application, without an operator |
//! | [`OperatorEnv`], [`TestOperator`] | The operator, through the Kubernetes API |
//! | [`TestPlatform`] | The operator with modules and global hooks |
//! | [`TestCli`] | Commands that talk to an operator |

pub(crate) mod chart;
pub(crate) mod chart_server;
mod cli;
pub(crate) mod cluster;
mod command;
mod diagnostics;
mod engine;
pub(crate) mod envtest;
mod guests;
pub(crate) mod helm;
mod operator;
mod packages;
pub(crate) mod plan;
mod platform;
mod polling;
mod recorder;
mod release;
mod skip;
pub(crate) mod tls;

pub(crate) use cli::{SECURE, TestCli, outcome};
pub(crate) use cluster::TestCluster;
pub(crate) use command::{async_barbless_command, barbless, barbless_command, isolated_command, terminate, text};
pub(crate) use diagnostics::operator_log;
pub(crate) use engine::{TestApplication, TestEngine, sandbox, stop};
pub(crate) use guests::{built, component, install_wasm_targets};
pub(crate) use operator::{OperatorEnv, TestOperator, condition, record_key_for_all};
pub(crate) use packages::{
    NEEDS_DB, module, nothing, package, plain, root, with_guest, with_script, with_settings, witnessed,
};
pub(crate) use platform::{TestPlatform, converged};
pub(crate) use polling::{PATIENCE, Polling, eventually, with_timeout};
pub(crate) use release::{Failed, TestRelease, helm_secret, pack, seq, unpack};
pub(crate) use skip::{NO_PROGRAMS, SKIPPED, skip, skip_without};

/// The code blocks of a page of the manual. The first line of each is a comment with the name of its file.
pub(crate) fn files_of_page(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("```").skip(1).step_by(2).map(|block| {
        let content = block.split_once('\n').unwrap().1;
        (content.lines().next().unwrap().split(' ').nth(1).unwrap(), content)
    })
}
