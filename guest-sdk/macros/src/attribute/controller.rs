//! Combines the options `for_each`, `owned` and `finalizer` of a hook's kubernetes bindings.

use proc_macro2::Span;
use syn::{Error, Result};

use crate::declaration::Controller;

/// Those of one binding.
#[derive(Default)]
pub(super) struct Role {
    pub(super) for_each: Option<bool>,
    pub(super) owned: Option<bool>,
    pub(super) finalizer: Option<String>,
}

pub(super) fn of(roles: Vec<(String, Role, Span)>) -> Result<Option<Controller>> {
    let mut controller = None;
    let mut owned = Vec::new();
    for (binding, role, span) in roles {
        match (role.for_each == Some(true), role.owned == Some(true)) {
            (true, true) => return Err(Error::new(span, "`for_each` and `owned` need separate bindings")),
            (true, false) if controller.is_some() => {
                return Err(Error::new(span, "a hook can have one binding with `for_each`"));
            }
            (true, false) => controller = Some(Controller { binding, owns: Vec::new(), finalizer: role.finalizer }),
            (false, _) if role.finalizer.is_some() => return Err(Error::new(span, "`finalizer` needs `for_each`")),
            (false, true) => owned.push((binding, span)),
            (false, false) => {}
        }
    }
    if let (None, Some((_, span))) = (&controller, owned.first()) {
        return Err(Error::new(*span, "`owned` needs another binding with `for_each`"));
    }
    Ok(controller.map(|it| Controller { owns: owned.into_iter().map(|(name, _)| name).collect(), ..it }))
}
