//! Machine code in memory, which all scripts of one interpreter share.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tokio::sync::OnceCell;
use wasmtime::component::Component;

/// The machine code of one digest, once a load has made it. A load that fails or is cancelled leaves it empty.
pub(crate) type Code = Arc<OnceCell<Component>>;

/// The interpreters that are loaded or being loaded. Each is freed with its last script.
#[derive(Default)]
pub(super) struct Interpreters(Mutex<HashMap<String, Weak<OnceCell<Component>>>>);

impl Interpreters {
    pub(super) fn code(&self, digest: &str) -> Code {
        // The map is consistent whatever happens while the lock is held.
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        known.get(digest).and_then(Weak::upgrade).unwrap_or_else(|| {
            known.retain(|_, code| code.strong_count() > 0);
            let code = Code::default();
            known.insert(digest.to_owned(), Arc::downgrade(&code));
            code
        })
    }
}
