//! Hooks for Kubernetes packages, as WebAssembly components.
//!
//! A hook is a function. It sees only what the host passes to it, and changes the cluster only by requesting operations
//! through [`Context::patches`]. The host checks each operation against what the administrator granted and applies it
//! after the hook has returned successfully.
//!
//! ```
//! use barbless_sdk::prelude::*;
//!
//! /// Scales the web server up every morning.
//! #[hook(schedule = "0 7 * * *")]
//! fn morning(ctx: &mut Context) -> Result<()> {
//!     let web = ObjectRef::new("apps/v1", "Deployment", "web");
//!     ctx.patches().merge_patch(&web, &json!({"spec": {"replicas": 3}}))
//! }
//!
//! // At the end of a component: `barbless_sdk::component!();`
//!
//! # fn main() {
//! // The same function in a unit test, without a cluster and without WebAssembly:
//! let outcome = TestContext::builder().run(morning).expect_ok();
//! assert_eq!(outcome.operations()[0].target(), ObjectRef::new("apps/v1", "Deployment", "web"));
//! # }
//! ```
//!
//! A [controller] is a hook that runs for one object at a time, and again when that or one of its children changes:
//!
//! ```
//! use barbless_sdk::prelude::*;
//!
//! #[hook(
//!     kubernetes(name = "sites", api_version = "example.com/v1", kind = "Site", for_each),
//!     kubernetes(name = "pages", api_version = "v1", kind = "ConfigMap", owned),
//! )]
//! fn site(ctx: &mut Context) -> Result<()> {
//!     let site: Value = ctx.object()?;
//!     let page = ctx.with_owner(&json!({
//!         "apiVersion": "v1",
//!         "kind": "ConfigMap",
//!         "metadata": {"name": site["metadata"]["name"]},
//!         "data": {"index.html": site["spec"]["title"]},
//!     }))?;
//!     ctx.patches().force().apply(&page)?;
//!     ctx.set_status(&json!({"conditions": [ctx.condition("Ready", true, "Published", "")?]}))
//! }
//! ```
//!
//! A component is a `cdylib` crate that is built for WebAssembly (`crate-type = ["cdylib", "rlib"]`, so that
//! its tests run as well) and put into the `hooks/` folder of a package by `barbless build`. Types of your own that are
//! read from snapshots or settings derive `Deserialize`, for which the crate needs `serde` as a dependency.
//!
//! Besides hooks, a component can validate settings, project objects, decide whether a module runs and assess the health of
//! objects. See [`optional`].

#![warn(missing_docs)]
// The examples in the documentation show hooks, which are functions that nobody else calls.
#![doc(test(attr(allow(dead_code))))]

// Lets the macros be used in the tests of this crate.
#[cfg(test)]
#[allow(unused_extern_crates, reason = "the lint does not see paths that macros write")]
extern crate self as barbless_sdk;

#[cfg(feature = "certificates")]
pub mod certificates;
pub mod clock;
pub mod cluster;
mod context;
pub mod controller;
pub mod declaration;
mod error;
pub mod http;
pub mod log;
pub mod metrics;
pub mod object;
pub mod optional;
#[cfg(feature = "password-hashes")]
pub mod password_hashes;
pub mod patch_collector;
pub mod pointer;
pub mod random;
mod release;
pub mod snapshot;
mod task;
#[cfg(not(target_arch = "wasm32"))]
pub mod testing;
pub mod values;
pub mod webhook;

#[doc(hidden)]
#[path = "private.rs"]
pub mod __private;
#[cfg(any(test, all(target_arch = "wasm32", feature = "arena")))]
mod arena;
#[doc(hidden)]
pub mod bindings;
mod host;

pub use barbless_sdk_macros::{assess_health, check_enabled, check_settings, filter, hook};
pub use context::{ActionCall, Cause, Change, Context, Identity, WatchEventType};
pub use declaration::Hook;
pub use error::{Error, Result, ResultExt};
pub use patch_collector as patches;
pub use release::{ChangeType, ObjectChange, Plan, Release, ReleaseAction, RevisionFailure};
pub use task::Task;

pub use serde;
pub use serde_json;

/// What a file with hooks needs.
pub mod prelude {
    pub use crate::declaration::Hook;
    pub use crate::optional::{Decision, Health, Selection, Status, Verdict};
    pub use crate::patch_collector::{ObjectRef, Propagation, Subresource};
    #[cfg(not(target_arch = "wasm32"))]
    pub use crate::testing::TestContext;
    pub use crate::webhook::Admission;
    pub use crate::{
        Cause, Change, ChangeType, Context, Error, Identity, ReleaseAction, Result, ResultExt as _, WatchEventType,
        log, object_ref,
    };
    pub use crate::{assess_health, check_enabled, check_settings, filter, hook};
    pub use serde::{Deserialize, Serialize};
    pub use serde_json::{Value, json};
}

/// Makes the crate a component: exports all its hooks. To be written once, at the top level of the crate; every
/// function with `#[hook]` in the crate registers itself.
#[macro_export]
macro_rules! component {
    () => {
        #[cfg(target_arch = "wasm32")]
        const _: () = {
            use $crate::__private::Component;
    $crate::bindings::hooks::export_hooks!(Component with_types_in $crate::bindings::hooks);
    $crate::bindings::controllers::export_controllers!(Component with_types_in $crate::bindings::controllers);
        };
    };
}
