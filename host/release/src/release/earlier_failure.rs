//! A rollout failure that a Deployment still reports after an apply has changed it.

use std::borrow::Cow;

use serde_json::Value;

/// The state of an object without the failure that it had in `applied`, the response to its apply. The Deployment controller
/// keeps `ProgressDeadlineExceeded` of the former ReplicaSet while it already reports the new generation as observed.
#[must_use]
pub fn without<'a>(state: &'a Value, applied: &Value) -> Cow<'a, Value> {
    let is_changed = applied["metadata"]["generation"].as_i64() > applied["status"]["observedGeneration"].as_i64();
    let conditions = applied["status"]["conditions"].as_array().filter(|_| is_changed);
    let earlier = conditions.into_iter().flatten().find(|it| it["reason"] == "ProgressDeadlineExceeded");
    let mut state = Cow::Borrowed(state);
    if let Some(earlier) = earlier
        && let Some(Value::Array(conditions)) = state.to_mut().pointer_mut("/status/conditions")
    {
        conditions.retain(|it| it != earlier);
    }
    state
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn deployment(observed: i64, failed_at: &str) -> Value {
        let failure = json!({"type": "Progressing", "reason": "ProgressDeadlineExceeded", "lastUpdateTime": failed_at});
        json!({"metadata": {"generation": 3}, "status": {"observedGeneration": observed, "conditions": [failure]}})
    }

    #[test]
    fn only_the_failure_from_before_a_change_is_removed() {
        let failures = |state, applied| without(&state, &applied)["status"]["conditions"].as_array().unwrap().len();
        assert_eq!(failures(deployment(3, "10:00"), deployment(2, "10:00")), 0);
        assert_eq!(failures(deployment(3, "10:10"), deployment(2, "10:00")), 1, "the new rollout has failed too");
        assert_eq!(failures(deployment(3, "10:00"), deployment(3, "10:00")), 1, "the apply has changed nothing");
    }
}
