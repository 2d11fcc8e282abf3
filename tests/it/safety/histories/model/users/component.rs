//! The Rust component that users attach. Its source is in `tests/guests/sealer`.

use std::sync::LazyLock;

use barbless_engine::bundle::inline_component;
use serde_json::{Value, json};

/// The ConfigMap that it writes before a render. It also adds the key `sealed` to the release's ConfigMap `config`.
pub(super) const SEAL: &str = "seal";

static ENCODED: LazyLock<String> =
    LazyLock::new(|| inline_component::encode(&crate::support::component("tests/guests/sealer.wasm")).unwrap());

/// Otherwise a history would wait for the build.
pub(super) fn build() {
    LazyLock::force(&ENCODED);
}

/// Its entry in `hooks`.
pub(super) fn entry() -> Value {
    let permission = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["create", "patch"]});
    json!({"name": "sealer", "component": *ENCODED, "permissions": [permission]})
}
