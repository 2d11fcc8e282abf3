//! The modules of a platform in the order in which it is decided whether they are enabled.

use std::collections::BTreeMap;

use barbless_package::identity::ApplicationId;
use barbless_package::package::module::Module;
use barbless_package::package::requirement::{ModuleGroup, ModuleRequirement};

/// A module of a [`Graph`]. It is greater than those that it depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ModuleId(pub(super) usize);

impl ModuleId {
    /// The global hooks.
    pub const GLOBAL: Self = Self(usize::MAX);
}

/// When a module runs in a converge: after all of a lower tier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Tier {
    Critical(u32),
    Functional,
}

impl Tier {
    pub(super) fn of(module: &Module) -> Self {
        if module.critical { Self::Critical(module.weight) } else { Self::Functional }
    }
}

/// Modules that depend on each other, the first of them again at the end.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("modules depend on each other: {}", .0.join(" -> "))]
pub struct Cycle(pub Vec<String>);

/// Modules and what each depends on, without cycles.
#[derive(Debug, Clone)]
pub struct Graph {
    modules: Vec<Module>,
    needs: Vec<Vec<ModuleId>>,
}

impl Graph {
    /// Orders modules of distinct names: critical ones first, then by weight and name, and each after those that its
    /// requirements mention. A member of `anyOf` or `noneOf` that would close a cycle does not count for that.
    ///
    /// # Errors
    /// A [`Cycle`] of mandatory and conditional requirements.
    pub fn new(mut modules: Vec<Module>) -> Result<Self, Cycle> {
        modules.sort_by(|a, b| (Tier::of(a), a.weight, &a.name).cmp(&(Tier::of(b), b.weight, &b.name)));
        let index: BTreeMap<&str, usize> = modules.iter().map(|it| it.name.as_str()).zip(0..).collect();
        let known = |it: &ModuleRequirement| index.get(it.name.as_str()).copied();
        let members =
            |groups: &[ModuleGroup]| groups.iter().flat_map(|it| &it.modules).filter_map(known).collect::<Vec<_>>();
        let requirements = || modules.iter().map(|it| &it.requirements.modules);
        let mut edges = Edges(
            requirements().map(|it| it.mandatory.iter().chain(&it.conditional).filter_map(known).collect()).collect(),
        );
        let named = |cycle: Vec<usize>| Cycle(cycle.into_iter().map(|it| modules[it].name.clone()).collect());
        edges.sorted(0..modules.len()).map_err(named)?;
        // From the last one on: of two that exclude each other, the later one gives way.
        requirements().enumerate().rev().for_each(|(from, it)| edges.add_soft(from, members(&it.any_of)));
        let needs = edges.0.clone();
        requirements().enumerate().rev().for_each(|(from, it)| edges.add_soft(from, members(&it.none_of)));
        let order = edges.sorted(0..modules.len()).map_err(named)?;
        let ids: BTreeMap<usize, ModuleId> = order.iter().copied().zip((0..).map(ModuleId)).collect();
        Ok(Self {
            needs: order.iter().map(|it| needs[*it].iter().map(|need| ids[need]).collect()).collect(),
            modules: order.iter().map(|it| modules[*it].clone()).collect(),
        })
    }

    /// All modules, in order; the global hooks are not among them.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (ModuleId, &Module)> {
        self.modules.iter().enumerate().map(|(index, module)| (ModuleId(index), module))
    }

    /// The module of this name, or the global hooks.
    #[must_use]
    pub fn id(&self, name: &str) -> Option<ModuleId> {
        let module = self.modules.iter().position(|it| it.name == name).map(ModuleId);
        module.or((name == ApplicationId::GLOBAL).then_some(ModuleId::GLOBAL))
    }

    /// A module; nothing for the global hooks.
    #[must_use]
    pub fn get(&self, id: ModuleId) -> Option<&Module> {
        self.modules.get(id.0)
    }

    /// The name of a module.
    #[must_use]
    pub fn name(&self, id: ModuleId) -> &str {
        self.get(id).map_or(ApplicationId::GLOBAL, |it| &it.name)
    }

    /// Whether each [`ModuleId`] means the same module in both.
    #[must_use]
    pub fn has_order_of(&self, other: &Self) -> bool {
        self.modules.iter().map(|it| &it.name).eq(other.modules.iter().map(|it| &it.name))
    }

    /// Those that run before it if they are enabled.
    pub(super) fn needs(&self, id: ModuleId) -> &[ModuleId] {
        &self.needs[id.0]
    }
}

/// For each module, those that come before it.
struct Edges(Vec<Vec<usize>>);

impl Edges {
    fn add_soft(&mut self, from: usize, targets: Vec<usize>) {
        for to in targets {
            if self.sorted(to..to + 1).is_ok_and(|before| !before.contains(&from)) {
                self.0[from].push(to);
            }
        }
    }

    /// These and all before them, in order; or a cycle.
    fn sorted(&self, mut roots: std::ops::Range<usize>) -> Result<Vec<usize>, Vec<usize>> {
        let mut order = Vec::new();
        roots.try_for_each(|root| self.visit(root, &mut Vec::new(), &mut order)).map(|()| order)
    }

    fn visit(&self, node: usize, path: &mut Vec<usize>, order: &mut Vec<usize>) -> Result<(), Vec<usize>> {
        if let Some(start) = path.iter().position(|it| *it == node) {
            return Err([&path[start..], &[node]].concat());
        }
        if !order.contains(&node) {
            path.push(node);
            self.0[node].iter().try_for_each(|before| self.visit(*before, path, order))?;
            path.pop();
            order.push(node);
        }
        Ok(())
    }
}
