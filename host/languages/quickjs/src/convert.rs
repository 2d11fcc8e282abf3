//! Converts the types of the contract to and from JavaScript, in the shapes that `sdk/contract.d.ts` declares.

use rquickjs::{Array, Coerced, Ctx, Error, FromJs, IntoJs, Object, Result, TypedArray, Value};

use crate::barbless::hooks::{
    certificates, cluster, event_loop, http, instance, log, patch_collector, release, review, snapshots, types, values,
};
use crate::barbless::hooks::{run_state, server_side_apply, task};
use crate::exports::barbless::hooks::{check_settings, controllers, hooks};

pub(crate) trait Wit: Sized {
    fn from_js(value: Value<'_>) -> Result<Self>;
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>>;
}

macro_rules! primitives {
    ($($type:ty),*) => {$(
        impl Wit for $type {
            fn from_js(value: Value<'_>) -> Result<Self> {
                value.get()
            }
            fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
                IntoJs::into_js(self, ctx)
            }
        }
    )*};
}

primitives!((), bool, u16, u32, i32, f64, String);

/// An argument that stands for the collector, of which there is only one.
pub(crate) struct Ignored;

impl Wit for Ignored {
    fn from_js(_: Value<'_>) -> Result<Self> {
        Ok(Self)
    }
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        Ok(Value::new_undefined(ctx.clone()))
    }
}

impl Wit for u64 {
    fn from_js(value: Value<'_>) -> Result<Self> {
        let number = Coerced::<i64>::from_js(&value.ctx().clone(), value)?.0;
        Self::try_from(number).map_err(|_| Error::new_from_js("negative number", "u64"))
    }
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        Ok(rquickjs::BigInt::from_u64(ctx.clone(), self)?.into_value())
    }
}

impl Wit for Vec<u8> {
    fn from_js(value: Value<'_>) -> Result<Self> {
        let array = TypedArray::<u8>::from_value(value)?;
        // SAFETY: no JavaScript runs while the bytes are borrowed.
        Ok(unsafe { array.as_bytes() }.unwrap_or_default().to_vec())
    }
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        Ok(TypedArray::<u8>::new_copy(ctx.clone(), self)?.into_value())
    }
}

impl<T: Wit> Wit for Vec<T> {
    fn from_js(value: Value<'_>) -> Result<Self> {
        value.get::<Array<'_>>()?.iter().map(|item| T::from_js(item?)).collect()
    }
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        let array = Array::new(ctx.clone())?;
        self.into_iter().enumerate().try_for_each(|(index, item)| array.set(index, item.into_js(ctx)?))?;
        Ok(array.into_value())
    }
}

impl<T: Wit> Wit for (String, T) {
    fn from_js(value: Value<'_>) -> Result<Self> {
        let array = value.get::<Array<'_>>()?;
        Ok((array.get(0)?, T::from_js(array.get(1)?)?))
    }
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        let array = Array::new(ctx.clone())?;
        array.set(0, self.0)?;
        array.set(1, self.1.into_js(ctx)?)?;
        Ok(array.into_value())
    }
}

impl<T: Wit> Wit for Option<T> {
    fn from_js(value: Value<'_>) -> Result<Self> {
        (!value.type_of().is_void()).then(|| T::from_js(value)).transpose()
    }
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        self.map_or_else(|| Ok(Value::new_undefined(ctx.clone())), |it| it.into_js(ctx))
    }
}

/// An import throws its error as the `payload` of an `Error`. An export returns a variant.
impl<T: Wit, E: Wit> Wit for std::result::Result<T, E> {
    fn from_js(value: Value<'_>) -> Result<Self> {
        let object = value.get::<Object<'_>>()?;
        let value = object.get("val")?;
        if object.get::<_, String>("tag")? == "ok" { T::from_js(value).map(Ok) } else { E::from_js(value).map(Err) }
    }
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        self.map_or_else(
            |payload| {
                let error = rquickjs::Exception::from_message(ctx.clone(), "the call failed")?;
                error.as_object().set("payload", payload.into_js(ctx)?)?;
                Err(error.throw())
            },
            |it| it.into_js(ctx),
        )
    }
}

fn camel_case(field: &str) -> String {
    let mut words = field.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| name + &word[..1].to_ascii_uppercase() + &word[1..])
}

macro_rules! records {
    ($($type:ty { $($field:ident),* })*) => {$(
        impl Wit for $type {
            fn from_js(value: Value<'_>) -> Result<Self> {
                let object = value.get::<Object<'_>>()?;
                Ok(Self { $($field: Wit::from_js(object.get(camel_case(stringify!($field)))?)?),* })
            }
            fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
                let object = Object::new(ctx.clone())?;
                $(object.set(camel_case(stringify!($field)), Wit::into_js(self.$field, ctx)?)?;)*
                Ok(object.into_value())
            }
        }
    )*};
}

records! {
    certificates::Issued { ca, leaf, ca_bundle }
    certificates::KeyPair { certificate, key }
    certificates::Spec { common_name, dns_names, ip_addresses, lifetime_seconds, ca_lifetime_seconds, renew_before_seconds }
    cluster::Kind { name, plural, namespaced }
    controllers::Controller { hook, binding, owns, finalizer }
    event_loop::Wakeup { elapsed_ms, ended }
    http::Request { method, url, headers, body, timeout_ms }
    http::Response { status, headers, body }
    hooks::ActionBinding { name, description, parameters }
    hooks::ActionCall { name, id, user, parameters }
    hooks::AdmissionBinding { name, rules, ignore_failure, timeout_seconds, label_selector, namespace_labels, match_conditions }
    hooks::AdmissionRule { api_groups, api_versions, resources, operations, scope }
    hooks::Change { binding, event, namespace, name }
    hooks::Context { trigger, attempt, dry_run }
    hooks::ConversionBinding { name, crd_name, conversions }
    hooks::FieldRequirement { field, equals, value }
    hooks::HookDeclaration { name, bindings, queue, allow_failure, rate_limit }
    hooks::KubernetesBinding {
        name, api_version, kind, name_selector, label_selector, field_selector, filter, execute_on_events,
        execute_on_synchronization, wait_for_synchronization, keep_full_objects, group, include_snapshots_from,
        namespace_names, namespace_labels
    }
    hooks::LabelRequirement { key, operator, values }
    hooks::LabelSelector { match_labels, match_expressions }
    hooks::QueuedBinding { binding, queue, allow_failure }
    hooks::RateLimit { min_interval_ms, burst }
    hooks::ReadinessBinding { period_seconds }
    hooks::ScheduleBinding { name, crontab }
    hooks::Wait { reason, delay_ms, hint }
    instance::Identity { name, namespace, package_name, package_version, is_module }
    patch_collector::ObjectRef { api_version, kind, namespace, name }
    patch_collector::Options { subresource, ignore_missing_object, on_failure }
    release::ObjectChange { change, api_version, kind, namespace, name }
    release::RevisionFailure { revision, version, reason, message }
    release::RevisionPlan { action, revision, version, changes }
    release::Transition { action, applied, previous_version, previous_settings }
    review::Allowed { warnings, object }
    run_state::RunFailure { reason, message, operation }
    server_side_apply::Ownership { force, field_manager }
    task::Identity { id, start_unix_ms }
    types::HookError { code, message, hint, retry_after_ms }
}

/// The cases after the semicolon have no value.
macro_rules! variants {
    ($($type:ty { $($case:ident = $tag:literal),* $(; $($unit:ident = $unit_tag:literal),*)? })*) => {$(
        impl Wit for $type {
            fn from_js(value: Value<'_>) -> Result<Self> {
                let object = value.get::<Object<'_>>()?;
                match object.get::<_, String>("tag")?.as_str() {
                    $($tag => Ok(Self::$case(Wit::from_js(object.get("val")?)?)),)*
                    $($($unit_tag => Ok(Self::$unit),)*)?
                    _ => Err(Error::new_from_js("object", stringify!($type))),
                }
            }

            fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
                let object = Object::new(ctx.clone())?;
                match self {
                    $(Self::$case(it) => {
                        object.set("tag", $tag)?;
                        object.set("val", Wit::into_js(it, ctx)?)?;
                    })*
                    $($(Self::$unit => object.set("tag", $unit_tag)?,)*)?
                }
                Ok(object.into_value())
            }
        }
    )*};
}

variants! {
    check_settings::Verdict { Allow = "allow", Reject = "reject" }
    cluster::ReadError { Forbidden = "forbidden", KindNotServed = "kind-not-served", Failed = "failed" }
    hooks::BackgroundBinding { Schedule = "schedule", Kubernetes = "kubernetes" }
    hooks::Binding {
        OnStartup = "on-startup", BeforeHelm = "before-helm", AfterRender = "after-render",
        BeforeApply = "before-apply", OnFailure = "on-failure", AfterHelm = "after-helm",
        BeforeDeleteHelm = "before-delete-helm", AfterDeleteHelm = "after-delete-helm", BeforeAll = "before-all",
        AfterAll = "after-all", Schedule = "schedule", Kubernetes = "kubernetes", Queued = "queued",
        Readiness = "readiness", Action = "action", Validating = "validating", Mutating = "mutating",
        Conversion = "conversion";
        FromSettings = "from-settings"
    }
    hooks::Outcome { NotYet = "not-yet", Failed = "failed"; Done = "done" }
    hooks::Projection { Fields = "fields", Jq = "jq"; Whole = "whole", Component = "component" }
    hooks::Trigger {
        Schedule = "schedule", Action = "action", Synchronization = "synchronization", Events = "events",
        Validating = "validating", Mutating = "mutating", Conversion = "conversion";
        OnStartup = "on-startup", BeforeHelm = "before-helm", AfterRender = "after-render",
        BeforeApply = "before-apply", OnFailure = "on-failure", AfterHelm = "after-helm",
        BeforeDeleteHelm = "before-delete-helm", AfterDeleteHelm = "after-delete-helm", BeforeAll = "before-all",
        AfterAll = "after-all", Readiness = "readiness"
    }
    http::HttpError { Denied = "denied", Failed = "failed" }
    review::Answer { Allow = "allow", Deny = "deny", Converted = "converted" }
    snapshots::SnapshotError { NotSynchronised = "not-synchronised"; NoSuchBinding = "no-such-binding" }
    values::ValuesError {
        BadPointer = "bad-pointer", BadJson = "bad-json", BadPath = "bad-path", ReadOnly = "read-only";
        TooLarge = "too-large"
    }
}

macro_rules! enums {
    ($($type:ty { $($case:ident = $word:literal),* })*) => {$(
        impl Wit for $type {
            fn from_js(value: Value<'_>) -> Result<Self> {
                match value.get::<String>()?.as_str() {
                    $($word => Ok(Self::$case),)*
                    _ => Err(Error::new_from_js("string", stringify!($type))),
                }
            }

            fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
                IntoJs::into_js(match self { $(Self::$case => $word),* }, ctx)
            }
        }
    )*};
}

enums! {
    hooks::LabelOperator { In = "in", NotIn = "not-in", Exists = "exists", DoesNotExist = "does-not-exist" }
    hooks::WatchEventType { Added = "added", Modified = "modified", Deleted = "deleted" }
    log::Level { Debug = "debug", Info = "info", Warn = "warn", Error = "error" }
    patch_collector::Propagation { Foreground = "foreground", Background = "background", Orphan = "orphan" }
    patch_collector::Subresource { Status = "status", Scale = "scale" }
    release::Action { Install = "install", Upgrade = "upgrade", Rollback = "rollback" }
    release::ChangeType { Create = "create", Update = "update", Delete = "delete" }
}

/// Adds functions to an object. Their arguments and results are converted by [`Wit`].
macro_rules! functions {
    ($object:expr, { $($name:literal ($($argument:ident: $type:ty),*) => $body:expr;)* }) => {$({
        #[allow(unused_mut, unused_variables, reason = "some functions have no arguments")]
        fn call<'js>(
            ctx: rquickjs::Ctx<'js>,
            arguments: rquickjs::function::Rest<rquickjs::Value<'js>>,
        ) -> rquickjs::Result<rquickjs::Value<'js>> {
            let mut arguments = arguments.0.into_iter();
            $(
                let value = arguments.next().unwrap_or_else(|| rquickjs::Value::new_undefined(ctx.clone()));
                let $argument = <$type as $crate::convert::Wit>::from_js(value)?;
            )*
            $crate::convert::Wit::into_js($body, &ctx)
        }
        $crate::convert::add_function($object, $name, call)?;
    })*};
}

pub(crate) use functions;

type Native<'js> = fn(Ctx<'js>, rquickjs::function::Rest<Value<'js>>) -> Result<Value<'js>>;

pub(crate) fn add_function<'js>(object: &Object<'js>, name: &str, call: Native<'js>) -> Result<()> {
    object.set(name, rquickjs::Function::new(object.ctx().clone(), call)?.with_name(name)?)
}
