//! What the plan of a release would have written, for the hooks that run after it.

use barbless_package::identity::ObjectRef;
use barbless_release::release::forecast::{Foreseen, PlannedChange};

use super::writes::encode_string_data;
use super::{PredictedWrites, Prediction};

/// What was predicted of the objects of a plan before [`PredictedWrites::add_release`].
pub struct ReplacedPredictions(Vec<(ObjectRef, Option<Prediction>)>);

impl PredictedWrites {
    /// Adds the result of a plan's dry run.
    #[must_use]
    pub fn add_release(&self, foreseen: &[Foreseen]) -> ReplacedPredictions {
        let mut all = self.lock();
        let mut replaced = Vec::new();
        for object in foreseen {
            let Some(prediction) = prediction_of(object, all.get(&object.target)) else { continue };
            replaced.push((object.target.clone(), all.insert(object.target.clone(), prediction)));
        }
        ReplacedPredictions(replaced)
    }

    /// Takes back [`Self::add_release`]. Later writes to other objects stay.
    pub fn revert(&self, replaced: ReplacedPredictions) {
        let mut all = self.lock();
        for (target, earlier) in replaced.0.into_iter().rev() {
            match earlier {
                Some(earlier) => all.insert(target, earlier),
                None => all.remove(&target),
            };
        }
    }
}

/// `None` if the object stays as it is.
fn prediction_of(foreseen: &Foreseen, earlier: Option<&Prediction>) -> Option<Prediction> {
    match foreseen.outlook {
        PlannedChange::Deleted => Some(Prediction::Deleted),
        PlannedChange::Left(_) | PlannedChange::Conflict | PlannedChange::Refused { .. } => None,
        PlannedChange::Applied if foreseen.before == foreseen.after => None,
        PlannedChange::Applied if !matches!(earlier, Some(Prediction::Created(_))) => {
            foreseen.after.clone().map(Prediction::Changed)
        }
        PlannedChange::Applied | PlannedChange::Created | PlannedChange::Recreated(_) | PlannedChange::Untried(_) => {
            let mut object = foreseen.after.clone()?;
            if foreseen.target.gvk.is_core("Secret") {
                encode_string_data(&mut object);
            }
            Some(Prediction::Created(object))
        }
    }
}
