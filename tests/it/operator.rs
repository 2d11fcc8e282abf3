//! The operator, tested through the Kubernetes API with an [`OperatorEnv`].

pub(crate) mod admission;
mod api;
pub(crate) mod chart;
pub(crate) mod debug;
mod depends_on;
mod drift;
mod election;
mod isolation;
mod killed;
mod life;
pub(crate) mod observability;
mod packages;
mod rbac;
mod requests;
mod shards;

use std::path::PathBuf;
use std::sync::Arc;

use barbless::cli::{Cli, Command};
use barbless_operator::config::Config;
use barbless_operator::controller::Operator;
use barbless_package::identity::{ApplicationId, Gvk};
use barbless_package::package::PackageSource;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::support::{
    NEEDS_DB, OperatorEnv, PATIENCE, TestCluster, TestOperator, component, condition, eventually, operator_log, plain,
    sandbox, with_timeout, witnessed,
};
