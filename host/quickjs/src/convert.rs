//! Converts the types of the contract to and from JavaScript, in the shapes that `sdk/contract.d.ts` declares.

use rquickjs::{Array, Coerced, Ctx, Error, FromJs, IntoJs, Object, Result, TypedArray, Value};

use crate::barbless::hooks::{certificates, cluster, http, log, review, types};
use crate::exports::barbless::hooks::{check_settings, process_hooks};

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

primitives!((), bool, u16, u32, f64, String);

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

impl Wit for (String, String) {
    fn from_js(value: Value<'_>) -> Result<Self> {
        let array = value.get::<Array<'_>>()?;
        Ok((array.get(0)?, array.get(1)?))
    }
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        Wit::into_js(vec![self.0, self.1], ctx)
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

/// An error is thrown as the `payload` of an `Error`.
impl<T: Wit, E: Wit> Wit for std::result::Result<T, E> {
    fn from_js(value: Value<'_>) -> Result<Self> {
        T::from_js(value).map(Ok)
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
    http::Request { method, url, headers, body, timeout_ms }
    http::Response { status, headers, body }
    process_hooks::HookConfig { name, config }
    process_hooks::Request { hook, memory_limit, environment, binding_context, snapshots, values, config_values }
    process_hooks::Response { error, operations, values, config_values, metrics, review }
    process_hooks::Snapshot { binding, objects, filter_results }
    review::Allowed { warnings, object }
    types::HookError { code, message, hint, retry_after_ms }
}

macro_rules! variants {
    ($($type:ty { $($case:ident = $tag:literal),* })*) => {$(
        impl Wit for $type {
            fn from_js(value: Value<'_>) -> Result<Self> {
                let object = value.get::<Object<'_>>()?;
                match object.get::<_, String>("tag")?.as_str() {
                    $($tag => Ok(Self::$case(Wit::from_js(object.get("val")?)?)),)*
                    _ => Err(Error::new_from_js("object", stringify!($type))),
                }
            }
            fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
                let (tag, value) = match self { $(Self::$case(it) => ($tag, Wit::into_js(it, ctx)?)),* };
                let object = Object::new(ctx.clone())?;
                object.set("tag", tag)?;
                object.set("val", value)?;
                Ok(object.into_value())
            }
        }
    )*};
}

variants! {
    check_settings::Verdict { Allow = "allow", Reject = "reject" }
    cluster::ReadError { Forbidden = "forbidden", KindNotServed = "kind-not-served", Failed = "failed" }
    http::HttpError { Denied = "denied", Failed = "failed" }
    review::Answer { Allow = "allow", Deny = "deny", Converted = "converted" }
}

impl Wit for log::Level {
    fn from_js(value: Value<'_>) -> Result<Self> {
        match value.get::<String>()?.as_str() {
            "debug" => Ok(Self::Debug),
            "info" => Ok(Self::Info),
            "warn" => Ok(Self::Warn),
            "error" => Ok(Self::Error),
            _ => Err(Error::new_from_js("string", "log level")),
        }
    }
    fn into_js<'js>(self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        IntoJs::into_js(["debug", "info", "warn", "error"][self as usize], ctx)
    }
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
