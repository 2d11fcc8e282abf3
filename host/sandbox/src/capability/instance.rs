//! `instance`: the identity of the application.

use wasmtime::Result;
use wasmtime::component::HasSelf;

use super::Capability;
use crate::contract::barbless::hooks::instance;
use crate::outcome::Stop;
use crate::state::{Access, State};

pub(super) const CAPABILITY: Capability = Capability {
    link: |linker| instance::add_to_linker::<State, HasSelf<State>>(linker, |state| state),
    record: |_, _| {},
};

impl instance::Host for State {
    fn current(&mut self) -> Result<instance::Identity> {
        self.count()?;
        let of = match &self.access {
            Access::Run(input) => &input.instance,
            Access::Instance(instance) => instance.as_ref(),
            Access::Log => return Err(Stop::Denied("'instance.current' cannot be called here".to_owned()).into()),
        };
        Ok(instance::Identity {
            name: of.name.clone(),
            namespace: of.namespace.clone(),
            package_name: of.package_name.clone(),
            package_version: of.package_version.clone(),
            is_module: of.is_module,
        })
    }
}
