//! Packages that are read and compiled once for all applications that have the same bundle.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use barbless_package::failure::Failure;
use barbless_package::limits::LimitOverrides;
use barbless_package::package::{Package, PackageSource};
use barbless_sandbox::{Component, Sandbox};
use tokio::sync::OnceCell;

use self::loading::Loading;
use crate::process::blocking;
use crate::report::failure_of;

pub(crate) mod loading;

/// A package's digest and the limits that it was loaded with: other limits may refuse it.
type Key = (String, LimitOverrides);
type Slot = OnceCell<Result<Compiled, Failure>>;

/// The packages in use, by digest; each goes with the last application that has it. A clone is cheap and shares them.
#[derive(Debug, Clone, Default)]
pub struct Library(Arc<Mutex<HashMap<Key, Weak<Slot>>>>, Loading);

/// What of a package is the same for every application.
#[derive(Debug, Clone)]
pub struct Compiled {
    pub(crate) package: Arc<Package>,
    /// With their paths.
    pub components: Vec<(String, Component)>,
}

/// Keeps a package in the library.
#[derive(Debug, Clone)]
pub struct Loan {
    _slot: Arc<Slot>,
}

impl Library {
    /// Reads and compiles a bundle, or waits for whoever does that with the same bundle. A failure is shared by those who
    /// waited for it, and then forgotten.
    pub async fn open(&self, sandbox: &Sandbox, source: PackageSource) -> Result<(Compiled, Loan), Failure> {
        let (digest, source) = blocking(move || Ok((source.digest(), source))).await?;
        let key = (digest, sandbox.overrides().clone());
        let slot = {
            let mut slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            slots.retain(|_, slot| slot.strong_count() > 0);
            let slot = slots.get(&key).and_then(Weak::upgrade).unwrap_or_default();
            slots.insert(key, Arc::downgrade(&slot));
            slot
        };
        let compiled = slot.get_or_init(|| Box::pin(compile(sandbox, source, &self.1))).await.clone()?;
        Ok((compiled, Loan { _slot: slot }))
    }

    /// The component that has been loading for the longest time, with its package.
    #[must_use]
    pub fn loading(&self) -> Option<String> {
        self.1.oldest()
    }
}

async fn compile(sandbox: &Sandbox, source: PackageSource, loading: &Loading) -> Result<Compiled, Failure> {
    let package = blocking(move || Package::load(source).map_err(|problems| failure_of(&problems))).await?;
    let mut components = Vec::new();
    for path in &package.components {
        let Some(bytes) = package.component(path) else { continue };
        let name = format!("{path} of {}", package.manifest.name);
        let component = loading.report(&name, bytes.len(), sandbox.load(bytes.to_vec())).await.map_err(|error| {
            // The package has no such file, and the message names the script.
            let place = if path == crate::bundle::scripts::COMPONENT { String::new() } else { format!("{path}: ") };
            Failure::new(error.reason(), place + &crate::report::chain(&error)).hint(error.hint())
        })?;
        components.push((path.clone(), component));
    }
    Ok(Compiled { package: Arc::new(package), components })
}
