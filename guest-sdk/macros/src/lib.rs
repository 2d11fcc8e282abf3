//! Attribute macros of `barbless-sdk`, which re-exports and explains them.
//!
//! Each attribute is parsed into a model (`declaration`), which is checked while it is parsed, so that a mistake is an
//! error at its location in the source. The model is then written twice: as Rust that builds the declaration at run
//! time, and as a line of JSON in the custom section `barbless-hooks` of the module, which tools read without running
//! it.

mod attribute;
mod declaration;
mod expand;

use proc_macro::TokenStream;

/// Makes a function a hook.
///
/// The function is `fn(ctx: &mut Context) -> Result<()>`. The attribute has at least one binding; several are allowed:
///
/// | binding | when |
/// |---|---|
/// | `on_startup`, `before_helm`, `after_render`, `before_apply`, `after_helm`, `on_failure`, `before_delete_helm`, `after_delete_helm` | in the lifecycle of the package; `order = 10` for all of them or `before_helm(order = 10)` for one; lower runs first |
/// | `before_all`, `after_all` | around a converge of all modules, with an order as above; for global hooks only |
/// | `schedule = "*/5 * * * *"` or `schedule(name = "…", crontab = "…")` | on a cron schedule: five fields, or six with seconds first |
/// | `kubernetes(…)` | when cluster objects change |
/// | `readiness` or `readiness(period_seconds = 15)` | after each apply and periodically; while it returns an error, the application is not ready |
/// | `action = "backup"` or `action(name = "…", description = "…", parameters = SCHEMA)` | for `barbless run`; `SCHEMA` is an expression with an OpenAPI schema as YAML or JSON |
/// | `from_settings = FUNCTION` | on the schedules and objects that `fn(settings: T, instance: &Identity) -> Result<Vec<Binding>>` returns |
/// | `validating(…)`, `mutating(…)`, `conversion(…)` | when the API server calls the webhook; modules only |
///
/// and options of the hook: `name = "…"` (default: the name of the function), `queue = "…"`, `allow_failure`,
/// `rate_limit(min_interval_ms = 1000, burst = 3)`. `queue` and `allow_failure` can also be set in `schedule(…)` and
/// `kubernetes(…)`, for that binding only.
///
/// In `kubernetes(…)`: `name`, `api_version` and `kind`, which are required (`resource = TYPE` takes the last two from a
/// k8s-openapi type); `names("a", "b")`; `labels("app" = "x",
/// "tier" != "db", "zone" in ("a", "b"), "zone" not_in ("c"), "team" exists, "old" absent)`;
/// `field_selector("status.phase" = "Running")`; one projection of `fields("/metadata/name", "/data")`, `jq = "…"` and
/// `filter` (the function with `#[filter]`); `events(added, modified, deleted)` (default: all; none with `events()`);
/// `synchronization = false`, `wait = false`, `keep_full_objects`, `group = "…"`, `include_snapshots_from("other")`. A
/// module sees all namespaces, or those that `namespaces("a", "b")` and `namespace_labels("team" exists)` both select.
///
/// `for_each` makes the hook a controller, which runs for one object of that binding at a time. With it,
/// `finalizer = "example.com/name"` adds a run for the cleanup. `owned` limits another binding to what that object owns.
///
/// In `validating(…)` and `mutating(…)`: `name = "replicas.example.com"` and at least one
/// `rule(api_version = "apps/v1", resources("deployments"), operations("CREATE", "UPDATE"))`; `labels(…)`,
/// `namespace_labels(…)`, `condition("name" = "CEL")`, `ignore_failure`, `timeout_seconds = 10`.
///
/// In `conversion(…)`: `crd = "baskets.example.com"` and `steps("v1" -> "v2", "v2" -> "v1")`; `name` (default: the name
/// of the CRD).
///
/// ```text
/// #[hook(name = "password", before_helm, order = 10, kubernetes(
///     name = "secret", api_version = "v1", kind = "Secret", labels("app.example.com/role" = "password"),
/// ))]
/// fn password(ctx: &mut Context) -> Result<()> { Ok(()) }
/// ```
#[proc_macro_attribute]
pub fn hook(attribute: TokenStream, item: TokenStream) -> TokenStream {
    finish(expand::hook(attribute.into(), item.into()))
}

/// Makes a function the settings validator: `fn(settings: T) -> Verdict`, where `T` is read from the settings. Settings
/// that do not match `T` are rejected with the location of the mismatch. At most one in a component.
#[proc_macro_attribute]
pub fn check_settings(attribute: TokenStream, item: TokenStream) -> TokenStream {
    finish(expand::check_settings(&attribute.into(), item.into()))
}

/// Makes a function decide whether its module runs: `fn(values: T) -> Result<Decision>`, where `T` is read from the
/// values, `global` among them. An error, or values that do not match `T`, leave the module as it is. At most one in a
/// component.
#[proc_macro_attribute]
pub fn check_enabled(attribute: TokenStream, item: TokenStream) -> TokenStream {
    finish(expand::check_enabled(&attribute.into(), item.into()))
}

/// Makes a function the filter of bindings with `filter`: `fn(selection: Selection<'_>, object: T) -> Result<U>`, where
/// `T` is read from the object and `U` is what is kept. At most one in a component.
#[proc_macro_attribute]
pub fn filter(attribute: TokenStream, item: TokenStream) -> TokenStream {
    finish(expand::filter(&attribute.into(), item.into()))
}

/// Makes a function the health check: `fn(object: T) -> Option<Health>`; `None` for objects that it does not handle. At
/// most one in a component.
#[proc_macro_attribute]
pub fn assess_health(attribute: TokenStream, item: TokenStream) -> TokenStream {
    finish(expand::assess_health(&attribute.into(), item.into()))
}

fn finish(expanded: syn::Result<proc_macro2::TokenStream>) -> TokenStream {
    expanded.unwrap_or_else(|error| error.to_compile_error()).into()
}
