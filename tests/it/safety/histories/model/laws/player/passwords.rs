//! Plays the accidents after which a release could get a new password for its old data.

use axum::http::StatusCode;
use serde_json::json;

use super::super::super::cluster::{APPLICATIONS, collection};
use super::super::super::runner::Violation;
use super::super::UNASKED;
use super::super::steps::{Inputs, Noise, Remains};
use super::accidents::Moment;
use super::{Player, STABLE_FOR, STEP_MAX};

const RECORD_KEY: &str = "/api/v1/namespaces/kube-system/secrets/barbless-record-key";

impl Player<'_> {
    /// A mistyped setting makes a hook look for its password at another path. It is corrected while the change waits.
    pub(super) async fn move_hook_password(&mut self, word: u8, noise: Noise) -> Result<(), Violation> {
        self.change_with(word, json!({"vault": "first"})).await;
        self.reach(Moment::Current, STEP_MAX, noise).await?;
        let password = self.get(&collection("Secret"), "vault").await["data"].take();
        self.change_with(word + 1, json!({"vault": "typo"})).await;
        self.reach(Moment::Status("a new password in Secret"), STEP_MAX, noise).await?;
        self.change_hook_value(word).await;
        self.restart_operator().await;
        self.reach(Moment::After(STABLE_FOR), STEP_MAX, noise).await?;
        self.patch(json!({"spec": {"settings": {"vault": "first"}}})).await;
        self.reach(Moment::Current, STEP_MAX, noise).await?;
        if password.is_null() || self.get(&collection("Secret"), "vault").await["data"] != password {
            return Err(Violation::new("generated values", "the password of the hook has changed"));
        }
        Ok(())
    }

    pub(super) async fn reinstall(&mut self, remains: Remains, word: u8, noise: Noise) -> Result<(), Violation> {
        let claims = collection("PersistentVolumeClaim");
        let mut spec = self.get(APPLICATIONS, "app").await["spec"].take();
        if remains == Remains::UnreadableVolume {
            self.operator.refuse(|it| it.uri().path().contains("/persistentvolumes/").then_some(StatusCode::FORBIDDEN));
        }
        if remains != Remains::Claims {
            let volume = self.get(&claims, "data").await["spec"]["volumeName"].take();
            let path = format!("/api/v1/persistentvolumes/{}", volume.as_str().unwrap());
            self.cluster.send("PATCH", &path, &json!({"spec": {"persistentVolumeReclaimPolicy": "Retain"}})).await;
        }
        self.delete_application().await;
        self.reach(Moment::ApplicationIsGone, STEP_MAX, noise).await?;
        match remains {
            Remains::Claims => spec["settings"]["guarded"] = true.into(),
            Remains::RetainedVolume | Remains::UnreadableVolume => {
                self.delete_claim().await;
                self.cluster.send("DELETE", &format!("{claims}/state-db-0"), &json!({})).await;
                self.reach(Moment::After(STABLE_FOR), STEP_MAX, noise).await?;
                self.pruning.forget_claim();
            }
        }
        self.create_application_again(spec, word).await;
        Ok(())
    }

    /// The next operator makes a new key. A change waits until an administrator has had the records signed with it.
    pub(super) async fn lose_record_key(&mut self, next: Inputs, noise: Noise) -> Result<(), Violation> {
        let jobs = self.migrations.started.len();
        self.cluster.send("DELETE", RECORD_KEY, &json!({})).await;
        self.restart_operator().await;
        self.change(next).await;
        self.reach(Moment::Status("RecordNotAuthentic"), STEP_MAX, noise).await?;
        if self.migrations.started.len() > jobs {
            return Err(Violation::new(UNASKED, "a Job has started on top of unsigned records"));
        }
        let annotations = json!({"packages.deckhouse.io/sign-records": "default/app"});
        self.cluster.send("PATCH", RECORD_KEY, &json!({"metadata": {"annotations": annotations}})).await;
        self.restart_operator().await;
        Ok(())
    }
}
