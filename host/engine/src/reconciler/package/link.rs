//! Links a compiled package for one application.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_package::attachment;
use barbless_package::failure::Failure;
use barbless_package::grant::{Grant, Permission};
use barbless_package::hook::declaration::{ComponentDeclarations, Hook, Hooks, v1};
use barbless_package::package::PackageType;
use barbless_package::reason::Code;
use barbless_package::run::external::http::{MissingGrant, requested_hosts};
use barbless_release::release::object_names::ObjectNames;
use barbless_sandbox::{PrepareError, World};

use super::attachments::AttachedAs;
use super::jq::Filters;
use super::{LinkedComponent, LoadedPackage, Packages, watch_permissions};
use crate::reconciler::environment::library::{Compiled, Loan};
use crate::report::failure_of;

/// Links the components of a package, and asks the grant for everything that they want.
pub(super) async fn link(
    packages: &Packages,
    (Compiled { package, components }, loan): (Compiled, Loan),
    (requested, grant): (Vec<Permission>, Grant),
    attached: Option<Arc<AttachedAs>>,
) -> Result<LoadedPackage, Failure> {
    let env = Arc::clone(attached.as_ref().map_or(&packages.env, |it| &it.env));
    let id = &env.id;
    package.expect_type(if id.is_module() { PackageType::Module } else { PackageType::Application })?;
    let missing_grant = || {
        let instance = &env.instance;
        let hosts = MissingGrant::of_hosts(&instance.http().0, &requested_hosts(&package.source), None);
        let imported = components.iter().flat_map(|(_, component)| component.interfaces().iter().copied());
        instance.with_missing_interfaces(hosts, imported, &grant)
    };
    let mut declarations = Vec::new();
    let mut by_path = BTreeMap::new();
    let mut checkers = Vec::new();
    let mut enablers = Vec::new();
    let mut assessors = Vec::new();
    for (path, component) in &components {
        let at = |failure: Failure| Failure { message: format!("{path}: {}", failure.message), ..failure };
        let digest = component.digest().to_owned();
        let declared = component.hooks().to_vec();
        let checks_settings = component.has(World::CheckSettings);
        let prepared = env.services.sandbox.prepare(component, &env.id, &grant).map_err(|error| {
            let hint = match error {
                PrepareError::NotGranted { .. } => missing_grant().to_string(),
                _ => error.hint(),
            };
            at(Failure::new(error.reason(), crate::report::chain(&error)).hint(hint))
        })?;
        let linked = Arc::new(LinkedComponent { path: path.clone(), digest, prepared });
        let decides = component.has(World::CheckEnabled);
        if decides {
            if !id.is_module() || id.is_global() {
                let failure = Code::WrongExport.failure("check-enabled is supported only for modules");
                return Err(at(failure.hint("remove it: applications have requirements, and global hooks always run")));
            }
            enablers.push(Arc::clone(&linked));
        }
        // A Go program can consist of a settings check.
        if !((decides || checks_settings || component.has_only_unbound_hooks()) && declared.is_empty()) {
            declarations.push(ComponentDeclarations {
                component: path.clone(),
                hooks: declared,
                exports_filter: component.has(World::Filter),
            });
        }
        by_path.insert(path.clone(), Arc::clone(&linked));
        if component.has(World::AssessHealth) {
            assessors.push(Arc::clone(&linked));
        }
        if checks_settings {
            checkers.push(linked);
        }
    }
    let mut problems = v1::replace(&mut declarations, &package.bindings);
    if !id.is_module() {
        problems.extend(package.bindings.values().flat_map(|configuration| configuration.outside(id.namespace())));
    }
    if !problems.is_empty() {
        return Err(failure_of(&problems));
    }
    let hooks = Hooks::check(declarations).map_err(|problems| failure_of(&problems))?;
    hooks.check_stages(id).map_err(|problems| failure_of(&problems))?;
    if !env.id.is_module() {
        hooks.refuse_webhooks().map_err(|problems| failure_of(&problems))?;
    }
    let mut hooks: Vec<Hook> = hooks.iter().cloned().collect();
    let filters = Filters::read(&env.services.sandbox, &packages.jq, &hooks, &package.bindings).await?;
    if let Some(attached) = &attached {
        hooks.iter_mut().for_each(|hook| attachment::qualify(&attached.name, &mut hook.declaration));
    }
    let components: BTreeMap<String, Arc<LinkedComponent>> = hooks
        .iter()
        .filter_map(|hook| Some((hook.name().to_owned(), Arc::clone(by_path.get(&hook.component)?))))
        .collect();
    let loaded = LoadedPackage {
        subchart_defaults: None,
        package,
        requested,
        grant,
        hooks,
        components,
        checkers,
        enablers,
        assessors,
        filters,
        deployed_settings: None,
        object_names: ObjectNames::Undecided,
        attachments: Arc::default(),
        attached,
        _loan: loan,
    };
    Ok(LoadedPackage { grant: watch_permissions::check_all(&env, &loaded).await?, ..loaded })
}
