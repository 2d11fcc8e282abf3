//! Modules and global hooks.
//!
//! Scenarios use a [`TestPlatform`]. Order and timing are tested in a [`simulation::SchedulerSimulation`], which needs no
//! cluster and no clock.

mod admission;
pub(crate) mod commands;
mod life;
mod model;
mod orphans;
mod plan;
mod pruning;
mod queues;
mod reach;
mod safety;
mod simulation;
pub(crate) mod standby;
mod webhooks;

use barbless_cluster::crd;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::package::PackageSource;
use serde_json::{Value, json};

use crate::support::{TestOperator, TestPlatform, converged, eventually, module, with_guest};
