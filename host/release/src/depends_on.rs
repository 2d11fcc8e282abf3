//! Evaluates `spec.dependsOn`: which of the Applications that it names are not ready, and why.
//!
//! The result is an input of `pipeline::step`, which decides what waits for them.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use barbless_package::failure::Failure;
use barbless_package::grant::matches_glob;
use barbless_package::reason::Code;

#[cfg(test)]
mod tests;

/// Entries in one `spec.dependsOn`.
pub const DEPENDENCIES_MAX: usize = barbless_api::limits::DEPENDENCIES_MAX;

/// The name of an Application, which need not exist.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ApplicationRef {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

impl fmt::Display for ApplicationRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// What the evaluation needs to know about an Application.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DependencyNode {
    /// It is Ready at its current generation, and neither stalled nor being deleted.
    pub is_ready: bool,
    /// Its `spec.dependsOn`.
    pub depends_on: Vec<ApplicationRef>,
    /// The `dependsOnNamespaces` of its grant.
    pub granted_namespaces: Vec<String>,
}

impl DependencyNode {
    fn may_see(&self, own: &ApplicationRef, other: &ApplicationRef) -> bool {
        own.namespace == other.namespace || self.granted_namespaces.iter().any(|it| matches_glob(it, &other.namespace))
    }
}

/// One entry of `spec.dependsOn`, evaluated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DependencyStatus {
    /// The Application that it names.
    pub target: ApplicationRef,
    /// Its state.
    pub state: DependencyState,
}

/// The state of a dependency.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DependencyState {
    /// Nothing waits for it.
    Ready,
    /// It exists and is not ready.
    NotReady,
    /// There is no such Application.
    NotFound,
    /// The grant does not cover its namespace, so it was not looked up.
    NotGranted,
    /// The operator does not watch its namespace.
    NotWatched,
    /// It depends on the dependent. The path starts and ends there; `None` is an Application that the dependent may not see.
    Cycle(Vec<Option<ApplicationRef>>),
}

impl DependencyStatus {
    /// Whether it can become ready without a change to the dependent, its grant or another `dependsOn`.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        matches!(self.state, DependencyState::Ready | DependencyState::NotReady | DependencyState::NotFound)
    }

    /// Why it is not ready. The dependency's own message is not repeated: its readers may be other people.
    #[must_use]
    pub fn failure(&self) -> Option<Failure> {
        let (target, namespace) = (&self.target, &self.target.namespace);
        Some(match &self.state {
            DependencyState::Ready => return None,
            DependencyState::NotReady => Code::DependencyNotReady
                .failure(format!("dependency {target} is not ready"))
                .hint(format!("run `barbless why {target}`")),
            DependencyState::NotFound => Code::DependencyNotReady
                .failure(format!("dependency {target} does not exist"))
                .hint("create that Application, or remove it from spec.dependsOn"),
            DependencyState::NotGranted => Code::DependencyNotGranted
                .failure(format!("dependency {target} is in a namespace that the grant does not cover"))
                .hint(format!("add `dependsOnNamespaces: [{namespace}]` to the package's grant")),
            DependencyState::NotWatched => Code::DependencyNotWatched
                .failure(format!("dependency {target} is in a namespace that the operator does not watch"))
                .hint("remove it from spec.dependsOn"),
            DependencyState::Cycle(path) => {
                let name = |it: &Option<ApplicationRef>| it.as_ref().map_or("(hidden)".to_owned(), ToString::to_string);
                Code::DependencyCycle
                    .failure(format!("dependency cycle: {}", Vec::from_iter(path.iter().map(name)).join(" -> ")))
                    .hint("remove one of these entries from spec.dependsOn")
            }
        })
    }
}

/// The state of each dependency of `own`. `find` looks up an Application; with `watched`, it knows only that namespace.
pub fn evaluate(
    own: &ApplicationRef,
    node: &DependencyNode,
    watched: Option<&str>,
    find: impl Fn(&ApplicationRef) -> Option<DependencyNode>,
) -> Vec<DependencyStatus> {
    let state = |target: &ApplicationRef| {
        if !node.may_see(own, target) {
            return DependencyState::NotGranted;
        }
        if watched.is_some_and(|it| it != target.namespace) {
            return DependencyState::NotWatched;
        }
        if let Some(path) = shortest_path(target, own, &find) {
            let path = std::iter::once(own.clone()).chain(path);
            return DependencyState::Cycle(path.map(|it| node.may_see(own, &it).then_some(it)).collect());
        }
        match find(target) {
            Some(found) if found.is_ready => DependencyState::Ready,
            Some(_) => DependencyState::NotReady,
            None => DependencyState::NotFound,
        }
    };
    node.depends_on.iter().map(|target| DependencyStatus { target: target.clone(), state: state(target) }).collect()
}

/// Follows only granted entries. Otherwise anybody could stall an Application that depends on theirs with a cycle.
fn shortest_path(
    from: &ApplicationRef,
    to: &ApplicationRef,
    find: &impl Fn(&ApplicationRef) -> Option<DependencyNode>,
) -> Option<Vec<ApplicationRef>> {
    let mut predecessors = BTreeMap::from([(from.clone(), None::<ApplicationRef>)]);
    let mut queue = VecDeque::from([from.clone()]);
    while let Some(current) = queue.pop_front() {
        if current == *to {
            let mut path = Vec::from_iter(std::iter::successors(Some(current), |it| predecessors.get(it)?.clone()));
            path.reverse();
            return Some(path);
        }
        let Some(node) = find(&current) else { continue };
        for next in node.depends_on.iter().filter(|it| node.may_see(&current, it)) {
            predecessors.entry(next.clone()).or_insert_with(|| {
                queue.push_back(next.clone());
                Some(current.clone())
            });
        }
    }
    None
}
