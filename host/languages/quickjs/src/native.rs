//! What the runtime needs and JavaScript cannot do, or does slowly. `runtime/bridge.ts` declares the types.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use rquickjs::function::Rest;
use rquickjs::promise::PromiseState;
use rquickjs::{Ctx, Error, Object, Result, Value, qjs};
use sha2::Digest as _;
use url::{Url, quirks};

use crate::convert::{add_function, functions};

static WAITED_MS: AtomicU64 = AtomicU64::new(0);
static TRACKS_PROMISES: AtomicBool = AtomicBool::new(false);

/// Whether the runtime is told of each new promise.
pub(crate) fn tracks_promises() -> bool {
    TRACKS_PROMISES.load(Ordering::Relaxed)
}

/// The time that the run has waited for timers and requests.
pub(crate) fn waited_us() -> f64 {
    WAITED_MS.load(Ordering::Relaxed) as f64 * 1000.0
}

pub(crate) fn functions<'js>(ctx: &Ctx<'js>) -> Result<Object<'js>> {
    let object = Object::new(ctx.clone())?;
    functions!(&object, {
        "abort"() => abort();
        "setWaited"(milliseconds: u64) => WAITED_MS.store(milliseconds, Ordering::Relaxed);
        "trackPromises"(is_on: bool) => TRACKS_PROMISES.store(is_on, Ordering::Relaxed);
        "hasLongNumber"(text: String) => has_long_number(text.as_bytes());
        "stripTypes"(source: String) => crate::strip::types(source);
        "encode"(text: String) => text.into_bytes();
        "decode"(bytes: Vec<u8>, is_strict: bool) => match String::from_utf8(bytes) {
            Ok(text) => Some(text),
            Err(error) => (!is_strict).then(|| String::from_utf8_lossy(error.as_bytes()).into_owned()),
        };
        "digest"(algorithm: String, data: Vec<u8>) => digest(&algorithm, &data);
        "parseUrl"(text: String, base: Option<String>) => parse_url(&text, base.as_deref());
        "changeUrl"(text: String, part: String, value: String) => change_url(&text, &part, &value);
    });
    add_function(&object, "runJobs", run_jobs)?;
    add_function(&object, "rejectionOf", rejection_of)?;
    add_function(&object, "limitStack", limit_stack)?;
    Ok(object)
}

fn abort() {
    std::process::abort()
}

/// Whether a text has 16 digits in a row. Such a run covers one of every 16 positions.
fn has_long_number(text: &[u8]) -> bool {
    (0..text.len()).step_by(16).filter(|at| text[*at].is_ascii_digit()).any(|at| {
        let before = text[..at].iter().rev().take_while(|it| it.is_ascii_digit()).count();
        before + text[at..].iter().take_while(|it| it.is_ascii_digit()).count() >= 16
    })
}

/// The reason of a rejected promise; `null` for a pending one, and `undefined` for a fulfilled one.
fn rejection_of<'js>(ctx: Ctx<'js>, arguments: Rest<Value<'js>>) -> Result<Value<'js>> {
    Ok(match arguments.first().and_then(Value::as_promise) {
        Some(promise) if promise.state() == PromiseState::Pending => Value::new_null(ctx),
        Some(promise) if matches!(promise.result::<Value<'js>>(), Some(Err(Error::Exception))) => ctx.catch(),
        _ => Value::new_undefined(ctx),
    })
}

/// Runs promise jobs until none is left. Throws what a job throws.
fn run_jobs<'js>(ctx: Ctx<'js>, _: Rest<Value<'js>>) -> Result<Value<'js>> {
    let mut context = ctx.as_raw().as_ptr();
    loop {
        // SAFETY: the runtime has one context, which `ctx` keeps alive.
        match unsafe { qjs::JS_ExecutePendingJob(qjs::JS_GetRuntime(ctx.as_raw().as_ptr()), &raw mut context) } {
            0 => return Ok(Value::new_undefined(ctx)),
            ..0 => return Err(Error::Exception),
            _ => {}
        }
    }
}

/// Sets the bytes of stack after which a call throws a `RangeError`.
fn limit_stack<'js>(ctx: Ctx<'js>, arguments: Rest<Value<'js>>) -> Result<Value<'js>> {
    let bytes: u32 = arguments.first().map_or(Ok(0), Value::get)?;
    // SAFETY: `ctx` keeps its runtime alive.
    unsafe { qjs::JS_SetMaxStackSize(qjs::JS_GetRuntime(ctx.as_raw().as_ptr()), bytes) };
    Ok(Value::new_undefined(ctx))
}

fn digest(algorithm: &str, data: &[u8]) -> Option<Vec<u8>> {
    match algorithm {
        "SHA-1" => Some(sha1::Sha1::digest(data).to_vec()),
        "SHA-256" => Some(sha2::Sha256::digest(data).to_vec()),
        "SHA-384" => Some(sha2::Sha384::digest(data).to_vec()),
        "SHA-512" => Some(sha2::Sha512::digest(data).to_vec()),
        _ => None,
    }
}

fn parse_url(text: &str, base: Option<&str>) -> Option<Vec<(String, String)>> {
    let base = base.map(Url::parse).transpose().ok()?;
    Url::options().base_url(base.as_ref()).parse(text).ok().map(|url| parts(&url))
}

/// As the URL standard specifies, an invalid value changes nothing.
fn change_url(text: &str, part: &str, value: &str) -> Option<Vec<(String, String)>> {
    let mut url = Url::parse(text).ok()?;
    match part {
        "protocol" => _ = quirks::set_protocol(&mut url, value),
        "username" => _ = quirks::set_username(&mut url, value),
        "password" => _ = quirks::set_password(&mut url, value),
        "host" => _ = quirks::set_host(&mut url, value),
        "hostname" => _ = quirks::set_hostname(&mut url, value),
        "port" => _ = quirks::set_port(&mut url, value),
        "pathname" => quirks::set_pathname(&mut url, value),
        "search" => quirks::set_search(&mut url, value),
        "hash" => quirks::set_hash(&mut url, value),
        "href" => quirks::set_href(&mut url, value).ok()?,
        _ => return None,
    }
    Some(parts(&url))
}

fn parts(url: &Url) -> Vec<(String, String)> {
    let parts = [
        ("href", quirks::href(url)),
        ("origin", &quirks::origin(url)),
        ("protocol", quirks::protocol(url)),
        ("username", quirks::username(url)),
        ("password", quirks::password(url)),
        ("host", quirks::host(url)),
        ("hostname", quirks::hostname(url)),
        ("port", quirks::port(url)),
        ("pathname", quirks::pathname(url)),
        ("search", quirks::search(url)),
        ("hash", quirks::hash(url)),
    ];
    parts.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
}
