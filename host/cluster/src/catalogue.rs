//! PackageRepositories, ApplicationPackages and ApplicationPackageVersions: read and written as JSON.

use barbless_package::catalogue::signature::VERIFIED;
use barbless_package::catalogue::usage::{Kind, Write};
use barbless_package::catalogue::{
    DRAFT_LABEL, EXISTS_LABEL, METADATA_LOADED, PACKAGE_LABEL, PIN_ANNOTATION, REPOSITORY_LABEL, VersionId,
};
use barbless_package::failure::Failure;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::patch_collector::Propagation;
use barbless_release::application::status::whole_seconds;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use serde_json::{Value, json};

use crate::application::MANAGER;
use crate::limits::{CONFLICT_PAUSE, CONFLICT_RETRIES};
use crate::request::Target;
use crate::{Cluster, Error, Observation, WatchSpec};

/// Characters of a message in a condition; registries and packages have a say in it.
const MESSAGE_CHARACTERS: usize = 2000;

fn gvk(kind: Kind) -> Gvk {
    let kind = match kind {
        Kind::Application => "Application",
        Kind::Package => "ApplicationPackage",
        Kind::Version => "ApplicationPackageVersion",
        Kind::Repository => "PackageRepository",
    };
    crate::crd::gvk(kind)
}

fn reference(kind: Kind, name: &str) -> ObjectRef {
    ObjectRef { gvk: gvk(kind), namespace: String::new(), name: name.to_owned() }
}

impl Cluster {
    /// Watches all objects of a kind of the catalogue.
    pub fn observe_catalogue(&self, kind: Kind) -> BoxStream<'static, Observation> {
        self.observe_alone(WatchSpec::all(gvk(kind), None)).boxed()
    }

    /// Reads a cluster-scoped object of the catalogue.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn catalogue_object(&self, kind: Kind, name: &str) -> Result<Option<Value>, Error> {
        self.get(&reference(kind, name)).await
    }

    /// Reads the ApplicationPackageVersion of a version, under whichever of its names it has.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn package_version(&self, id: &VersionId) -> Result<Option<Value>, Error> {
        for name in id.object_names() {
            let object = self.catalogue_object(Kind::Version, &name).await?;
            if object.as_ref().is_some_and(|it| VersionId::of(it).as_ref() == Ok(id)) {
                return Ok(object);
            }
        }
        Ok(None)
    }

    /// Creates or updates the ApplicationPackageVersion of a version, with these fields of its status or as a draft.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn publish_version(&self, id: &VersionId, status: Result<&Value, &Failure>) -> Result<(), Error> {
        let object = match self.package_version(id).await? {
            Some(object) => object,
            None => self.create_version(id).await?,
        };
        let name = object["metadata"]["name"].as_str().unwrap_or_default();
        let mut fields = status.cloned().unwrap_or_default();
        fields["observedGeneration"] = object["metadata"]["generation"].clone();
        fields["conditions"] = conditions(METADATA_LOADED, status.map(|_| ""));
        self.set_status(&reference(Kind::Version, name), &fields).await?;
        if let [Some(address), Some(digest)] = ["repository", "digest"].map(|key| fields["bundle"][key].as_str()) {
            self.save_pin(name, address, digest).await?;
        }
        self.label_version(name, &json!({DRAFT_LABEL: status.is_err().to_string(), EXISTS_LABEL: "true"})).await
    }

    async fn create_version(&self, id: &VersionId) -> Result<Value, Error> {
        let object = json!({
            "metadata": {"labels": {DRAFT_LABEL: "true", PACKAGE_LABEL: id.package(), REPOSITORY_LABEL: id.repository()}},
            "spec": {
                "packageRepositoryName": id.repository(), "packageName": id.package(),
                "packageVersion": format!("v{}", id.version()),
            },
        });
        let [usual, other] = id.object_names();
        match self.create_named(Kind::Version, &usual, object.clone()).await {
            // It may be ours: by a request whose answer was lost, or of a scan that was cancelled.
            Err(error) if error.is_already_exists() => match self.package_version(id).await? {
                Some(object) => Ok(object),
                None => self.create_named(Kind::Version, &other, object).await,
            },
            created => created,
        }
    }

    /// Copies the pin of an ApplicationPackageVersion into its annotation.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn save_pin(&self, name: &str, address: &str, digest: &str) -> Result<(), Error> {
        self.set_metadata(Kind::Version, name, &json!({"annotations": {PIN_ANNOTATION: format!("{address}@{digest}")}}))
            .await
    }

    /// Sets labels of an ApplicationPackageVersion.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn label_version(&self, name: &str, labels: &Value) -> Result<(), Error> {
        self.set_metadata(Kind::Version, name, &json!({"labels": labels})).await
    }

    /// Sets the condition `Verified` of a version, with a message or the failure. `None` removes it.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn report_verification(
        &self,
        id: &VersionId,
        outcome: Option<Result<&str, &Failure>>,
    ) -> Result<(), Error> {
        let Some(object) = self.package_version(id).await? else { return Ok(()) };
        let target = reference(Kind::Version, object["metadata"]["name"].as_str().unwrap_or_default());
        match outcome {
            Some(outcome) => self.set_status(&target, &json!({"conditions": conditions(VERIFIED, outcome)})).await,
            None => {
                self.update_status(&target, |status| {
                    status
                        .get_mut("conditions")
                        .and_then(Value::as_array_mut)
                        .into_iter()
                        .for_each(|all| all.retain(|it| it["type"] != VERIFIED));
                })
                .await
            }
        }
    }

    /// Writes how a scan ended. `packages` is absent if the registry could not be listed; the last list stays then.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn report_scan(
        &self,
        name: &str,
        generation: i64,
        packages: Option<&[Value]>,
        outcome: Result<&str, &Failure>,
    ) -> Result<(), Error> {
        let conditions = conditions("LastOperationScanFinished", outcome);
        let mut fields = json!({
            "observedGeneration": generation, "phase": if packages.is_some() { "Active" } else { "Error" },
            "message": conditions[0]["message"], "conditions": conditions,
        });
        if let Some(packages) = packages {
            fields["syncTime"] = whole_seconds(jiff::Timestamp::now()).into();
            (fields["packages"], fields["packagesCount"]) = (packages.into(), packages.len().into());
        }
        self.update_status(&reference(Kind::Repository, name), |status| {
            // These say what a deletion waits for.
            let kept = (status["phase"] == "Terminating")
                .then(|| json!({"phase": status["phase"], "message": status["message"]}));
            set_fields(status, &fields);
            set_fields(status, &kept.unwrap_or_default());
        })
        .await
    }

    /// Carries out one write of a plan.
    ///
    /// # Errors
    /// If the API server refuses or does not answer, or the object is no longer as the plan saw it.
    pub async fn write_catalogue(&self, write: &Write) -> Result<(), Error> {
        match write {
            Write::CreatePackage(name) => self.create_named(Kind::Package, name, json!({})).await.map(drop),
            Write::Status(kind, name, fields) => self.set_status(&reference(*kind, name), fields).await,
            Write::Finalizers(kind, meta, finalizers) => {
                let metadata = json!({"resourceVersion": meta.resource_version, "finalizers": finalizers});
                self.set_metadata(*kind, &meta.name, &metadata).await
            }
            Write::Delete(kind, meta) => {
                let at = Target { resource: &self.resolve(&gvk(*kind)).await?, object: &reference(*kind, &meta.name) };
                self.delete_in(&at, Propagation::Background, Some(&meta.uid)).await.map(drop)
            }
        }
    }

    async fn create_named(&self, kind: Kind, name: &str, mut object: Value) -> Result<Value, Error> {
        let at = Target { resource: &self.resolve(&gvk(kind)).await?, object: &reference(kind, name) };
        object["apiVersion"] = at.object.gvk.api_version().into();
        object["kind"] = at.object.gvk.kind.as_str().into();
        object["metadata"]["name"] = name.into();
        object["metadata"]["labels"]["heritage"] = "deckhouse".into();
        self.create_in(&at, MANAGER, &object).await
    }

    async fn set_metadata(&self, kind: Kind, name: &str, metadata: &Value) -> Result<(), Error> {
        let at = Target { resource: &self.resolve(&gvk(kind)).await?, object: &reference(kind, name) };
        self.merge_in(&at, MANAGER, &json!({"metadata": metadata})).await.map(drop)
    }

    /// Replaces fields of a status as wholes: a merge patch would keep what a schema or a map has lost. Conditions of other
    /// types stay.
    pub(crate) async fn set_status(&self, target: &ObjectRef, fields: &Value) -> Result<(), Error> {
        self.update_status(target, |status| set_fields(status, fields)).await
    }

    async fn update_status(&self, target: &ObjectRef, change: impl Fn(&mut Value)) -> Result<(), Error> {
        let at = Target { resource: &self.resolve(&target.gvk).await?, object: target };
        let mut races = 0;
        loop {
            let Some(mut object) = self.get_in(&at).await? else { return Ok(()) };
            let before = object["status"].clone();
            let status = &mut object["status"];
            change(status);
            if *status == before {
                return Ok(());
            }
            match self.replace_in(&at, Some("status"), MANAGER, &object).await {
                Err(error) if error.is_lost_race() && races < CONFLICT_RETRIES => races += 1,
                outcome => return outcome.map(drop),
            }
            tokio::time::sleep(CONFLICT_PAUSE).await;
        }
    }
}

fn set_fields(status: &mut Value, fields: &Value) {
    for (key, value) in fields.as_object().into_iter().flatten() {
        status[key] = match key.as_str() {
            "conditions" => with_conditions(&status[key], value),
            _ => value.clone(),
        };
    }
}

fn with_conditions(before: &Value, given: &Value) -> Value {
    let mut all = before.as_array().cloned().unwrap_or_default();
    for mut new in given.as_array().cloned().unwrap_or_default() {
        match all.iter_mut().find(|it| it["type"] == new["type"]) {
            Some(old) => {
                if old["status"] == new["status"] {
                    new["lastTransitionTime"] = old["lastTransitionTime"].take();
                }
                *old = new;
            }
            None => all.push(new),
        }
    }
    all.into()
}

/// A list of one condition, for an object of the catalogue or a ModuleConfig.
pub(crate) fn conditions(kind: &str, outcome: Result<&str, &Failure>) -> Value {
    let (status, reason, message) = match outcome {
        Ok(message) => ("True", "Succeeded", message.to_owned()),
        Err(Failure { reason, message, hint: Some(hint), .. }) => {
            ("False", reason.as_str(), format!("{message} ({hint})"))
        }
        Err(Failure { reason, message, .. }) => ("False", reason.as_str(), message.clone()),
    };
    let message: String = message.chars().take(MESSAGE_CHARACTERS).collect();
    let now = whole_seconds(jiff::Timestamp::now());
    json!([{"type": kind, "status": status, "reason": reason, "message": message, "lastTransitionTime": now}])
}
