//! Shows the steps that come before the apply of a resized StatefulSet. They depend on the live objects, so the dry run has them.

use barbless_cluster::{Foreseen, PlannedChange, Role};
use barbless_release::release::data_loss::claim_ordinal;
use barbless_release::release::{Plan, ReleaseObject, volumes};

use super::document::Document;
use super::steps::{Stage, short};

const GROW: &str = "grow";
const ORPHAN: &str = "delete, keeping its Pods and PVCs:";

/// Adds them to the stages, and to the words of the StatefulSet's step.
pub(crate) fn add_steps(document: &mut Document, plan: &Plan, foreseen: &[Foreseen]) {
    for set in plan.objects().filter(|it| volumes::is_stateful_set(&it.target.gvk)) {
        let acts = acts_before(plan, set, foreseen);
        let name = short(&set.target);
        let applies = |stage: &Stage| stage.acts.iter().any(|(act, names)| act == "apply" && names.contains(&name));
        let Some(index) = document.stages.iter().position(applies).filter(|_| !acts.is_empty()) else { continue };
        let words = Vec::from_iter(acts.iter().map(|(act, names)| format!("{act} {}", names.join(", "))));
        for step in document.steps.iter_mut().filter(|it| it.act == "apply" && it.target.as_ref() == Some(&set.target))
        {
            step.words = format!("{}; {}", words.join("; "), step.words);
        }
        let after = document.stages[index].after.clone();
        let stages = acts.into_iter().map(|act| Stage { acts: vec![act], after: after.clone() });
        document.stages.splice(index..index, stages);
    }
}

fn acts_before(plan: &Plan, set: &ReleaseObject, foreseen: &[Foreseen]) -> Vec<(String, Vec<String>)> {
    let objects =
        || foreseen.iter().filter(|it| it.role == Role::Object && it.target.namespace == set.target.namespace);
    let grows = |it: &&Foreseen| {
        it.outlook == PlannedChange::Applied
            && it.target.gvk.is_core("PersistentVolumeClaim")
            && claim_ordinal(&set.object, &it.target.name).is_some()
            && plan.objects().all(|rendered| rendered.target != it.target)
    };
    let growing = Vec::from_iter(objects().filter(grows).map(|it| short(&it.target)));
    let mut acts = Vec::new();
    if !growing.is_empty() {
        acts.push((GROW.to_owned(), growing));
    }
    if is_replaced(plan, set, foreseen) {
        acts.push((ORPHAN.to_owned(), vec![short(&set.target)]));
    }
    acts
}

fn is_replaced(plan: &Plan, set: &ReleaseObject, foreseen: &[Foreseen]) -> bool {
    let is_recreated = |it: &&Foreseen| {
        it.role == Role::Object && it.target == set.target && matches!(it.outlook, PlannedChange::Recreated(_))
    };
    let live = foreseen.iter().find(is_recreated).and_then(|it| it.before.as_ref());
    live.is_some_and(|live| volumes::needs_replacement(plan.action, &set.object, live) == Ok(true))
}

/// The Secrets that hold the state of the replaced StatefulSets, each as `Secret/NAME`.
pub(crate) fn state_secrets(plan: &Plan, foreseen: &[Foreseen]) -> Vec<String> {
    let sets = plan.objects().filter(|it| volumes::is_stateful_set(&it.target.gvk) && is_replaced(plan, it, foreseen));
    sets.map(|it| format!("Secret/{}", volumes::state_secret_name(&plan.application, &it.target))).collect()
}
