//! The imports of the contract, as JavaScript objects.

use rquickjs::{Object, Result};

use crate::barbless::hooks::certificates::{Issued, KeyPair, Spec};
use crate::barbless::hooks::{certificates, cluster, http, log, password_hashes, random, review, script};
use crate::convert::functions;

pub(crate) fn add_to(bridge: &Object<'_>) -> Result<()> {
    let interface = |name: &str| -> Result<Object<'_>> {
        let object = Object::new(bridge.ctx().clone())?;
        bridge.set(name, object.clone())?;
        Ok(object)
    };
    let object = interface("certificates")?;
    functions!(&object, {
        "ensure"(existing: Option<Issued>, spec: Spec) => certificates::ensure(existing.as_ref(), &spec);
        "ensureLeaf"(ca: KeyPair, existing: Option<KeyPair>, spec: Spec) =>
            certificates::ensure_leaf(&ca, existing.as_ref(), &spec);
    });
    let object = interface("cluster")?;
    functions!(&object, {
        "get"(version: String, kind: String, namespace: String, name: String) =>
            cluster::get(&version, &kind, &namespace, &name);
        "list"(version: String, kind: String, namespace: String, labels: String, fields: String) =>
            cluster::list(&version, &kind, &namespace, &labels, &fields);
        "apiVersions"() => cluster::api_versions();
        "kinds"(version: String) => cluster::kinds(&version);
    });
    let object = interface("http")?;
    functions!(&object, {
        "send"(request: http::Request) => http::send(&request);
    });
    let object = interface("log")?;
    functions!(&object, {
        "write"(level: log::Level, message: String, fields: Vec<(String, String)>) =>
            log::write(level, &message, &fields);
        "reportPanic"(message: String, location: String) => log::report_panic(&message, &location);
    });
    let object = interface("passwordHashes")?;
    functions!(&object, {
        "ensure"(existing: Option<String>, password: String) => password_hashes::ensure(existing.as_deref(), &password);
        "verify"(password: String, hash: String) => password_hashes::verify(&password, &hash);
    });
    let object = interface("random")?;
    functions!(&object, {
        "nextU64"() => random::next_u64();
        "bytes"(length: u32) => random::bytes(length);
    });
    let object = interface("review")?;
    functions!(&object, {
        "request"() => review::request();
        "respond"(answer: review::Answer) => review::respond(&answer);
    });
    let object = interface("script")?;
    functions!(&object, {
        "source"() => script::source();
    });
    Ok(())
}
