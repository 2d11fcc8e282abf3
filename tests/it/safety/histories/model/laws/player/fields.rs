//! Plays the accident after which an object could keep a field that its hook has dropped.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::http::StatusCode;
use serde_json::json;

use super::super::super::cluster::collection;
use super::super::super::runner::Violation;
use super::super::NO_TRACE;
use super::super::steps::Noise;
use super::accidents::Moment;
use super::{Player, STEP_MAX};

/// The manager that all hooks of the application once shared.
const SHARED_MANAGER: &str = "fieldManager=barbless-hooks-app";

impl Player<'_> {
    /// The write in which the shared manager gives its field up meets a conflict. The hook then drops that field.
    pub(super) async fn take_over_fields(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        let maps = collection("ConfigMap");
        let badge =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "badge"}, "data": {"first": "yes"}});
        self.cluster.send("APPLY", &format!("{maps}/badge?{SHARED_MANAGER}"), &badge).await;
        let has_conflicted = Arc::new(AtomicBool::new(false));
        let once = Arc::clone(&has_conflicted);
        self.operator.refuse(move |request| {
            let query = request.uri().query().unwrap_or_default();
            let gives_up = query.split('&').any(|it| it == SHARED_MANAGER) && !query.contains("dryRun");
            let is_due = gives_up && request.uri().path().ends_with("/badge");
            (is_due && !once.swap(true, Ordering::SeqCst)).then_some(StatusCode::CONFLICT)
        });

        self.change_with(word, json!({"badge": "first"})).await;
        self.reach(Moment::Migration, STEP_MAX, noise).await?;
        let taken_over = self.get(&maps, "badge").await["metadata"]["managedFields"].take();
        self.reach(Moment::Current, STEP_MAX, noise).await?;
        self.change_hook_value(word).await;
        self.reach(Moment::Current, STEP_MAX, noise).await?;
        self.change_with(word + 1, json!({"badge": "second"})).await;
        self.reach(Moment::Current, STEP_MAX, noise).await?;
        assert!(has_conflicted.load(Ordering::SeqCst), "the hook has taken nothing over");
        let data = self.get(&maps, "badge").await["data"].take();
        if taken_over.as_array().unwrap().len() > 1 || data != json!({"second": "yes"}) {
            return Err(Violation::new(NO_TRACE, format!("the object has {data}, and had the managers {taken_over}")));
        }
        Ok(())
    }
}
