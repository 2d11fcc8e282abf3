//! A revision for tests. The tests of the lifecycle include this file too.

use barbless_release::release::comparison::Released;

/// A first revision that ended well.
pub(crate) fn released(digest: &str, maintenance: bool) -> Released {
    Released {
        revision: 1,
        version: "1.0.0".to_owned(),
        digest: digest.to_owned(),
        deployed: true,
        maintenance,
        set_aside: None,
    }
}
