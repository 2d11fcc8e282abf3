//! Reconciles one application or module. It performs the effects of `pipeline::step`, which decides their order.
//!
//! Each part owns its state, and uses only parts above it.
//!
//! | Part | Job |
//! |---|---|
//! | `environment` | the role and its configuration, the shared services, notices and Events |
//! | `records` | reads release records |
//! | `gate` | collects what the grant, the policy and approvals decide on |
//! | `package` | loads the package and its attachments, and computes its values |
//! | `templates` | renders a chart |
//! | `bindings` | watches, schedules and snapshots |
//! | `hook_run` | runs a hook and checks its output |
//! | `patch_collector` | applies, predicts or lists the operations of a hook |
//! | `hooks` | the runs of the lifecycle, of a dry run and of a render |
//! | `webhooks` | registers and serves a module's webhooks |
//! | `health` | watches the release's objects |
//! | `release` | plans, applies, rolls back and removes the release |
//! | `control` | the loop, its two performers, the status, and inspection |

mod bindings;
mod control;
mod environment;
mod gate;
mod health;
mod hook_run;
mod hooks;
mod package;
mod patch_collector;
mod records;
mod release;
mod templates;
mod webhooks;

pub use control::draft::{DraftSubject, OperatorDraft};
pub use control::dry_run::{DryRun, dry_run};
pub use control::handle::{Handle, purge_module, start};
pub use control::inspect::{ADDON_OPERATOR, Inspection};
pub use control::post_render::post_render;
pub use control::prediction::action::plan_action;
pub use control::prediction::rollback::{RollbackPrediction, RollbackRequest, StandaloneRollbackPlan, plan_rollback};
pub use control::prediction::uninstall::plan_uninstall;
pub use control::prediction::{PlanSubject, Prediction};
pub use control::settings_from::{SpecObserver, resolve_settings};
pub use control::survey::survey;
pub use control::test_runner::{HookTestResult, HookTestRunner};
pub use environment::auto_grant::{AutoGrant, Findings, PermissionSink, Purpose};
pub use environment::clock::{LoopClock, now};
pub use environment::instance::{ApprovalSource, DeletionApproval, Grants, Instance, KnownApprovals};
pub use environment::launch::{
    DevRole, InstallRole, ModuleRole, OperatorRole, PostRenderRole, RenderRole, Role, ScheduledModule,
};
pub use environment::library::{Compiled, Library, Loan};
pub use environment::offline::OfflineRelease;
pub use environment::registrar::Registrar;
pub use environment::seed::Seed;
pub use environment::services::Services;
pub use environment::{cluster_failure, into_failure};
pub use hook_run::external::read_cluster;
pub use hooks::preview::DryRunHook;
pub use package::jq::Filters;
pub use package::settings::latest_settings;
pub use patch_collector::predicting::PredictedResult;
pub use records::signing_name;
pub use release::planning::Planned;
pub use release::rollback::passwords::check_automatic_rollback;
pub use templates::offline::OfflineRender;
pub use templates::{TemplateSource, default_release_name};
