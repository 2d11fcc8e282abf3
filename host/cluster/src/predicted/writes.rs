//! Dry runs of writes to an object that an earlier operation would have created, changed or deleted. The API server still
//! validates and defaults the result, as far as it can without having stored the earlier write.

use barbless_package::patch_collector::Subresource;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::future::BoxFuture;
use serde_json::{Value, json};

use super::Prediction;
use crate::Cluster;
use crate::error::{ApiError, Error};
use crate::request::Target;

impl Cluster {
    pub(crate) fn create_predicted<'a>(
        &'a self,
        target: &'a Target<'a>,
        prediction: Prediction,
        manager: &'a str,
        object: &'a Value,
    ) -> BoxFuture<'a, Result<Value, Error>> {
        Box::pin(async move {
            if matches!(prediction, Prediction::Deleted) {
                return self.as_created(target, manager, object.clone()).await;
            }
            Err(Error::Api(Box::new(ApiError {
                action: "create",
                object: target.object.to_string(),
                code: 409,
                reason: "AlreadyExists".to_owned(),
                message: "it exists after an earlier operation".to_owned(),
                causes: Vec::new(),
                in_doubt: false,
            })))
        })
    }

    /// Replaces an object, or a subresource of it, that only the prediction has.
    pub(crate) fn replace_created<'a>(
        &'a self,
        target: &'a Target<'a>,
        mut created: Value,
        subresource: Option<&'a str>,
        manager: &'a str,
        object: &'a Value,
    ) -> BoxFuture<'a, Result<Value, Error>> {
        Box::pin(async move {
            match subresource {
                None => {
                    let mut replaced = self.as_created(target, manager, object.clone()).await?;
                    for field in ["uid", "creationTimestamp"] {
                        replaced["metadata"][field] = created["metadata"][field].take();
                    }
                    if let Some(status) = created.get_mut("status") {
                        replaced["status"] = status.take();
                    }
                    Ok(replaced)
                }
                Some(name) if name == Subresource::Status.as_str() => {
                    created["status"] = object["status"].clone();
                    Ok(created)
                }
                Some(_) => Ok(object.clone()),
            }
        })
    }

    pub(crate) fn apply_predicted<'a>(
        &'a self,
        target: &'a Target<'a>,
        prediction: Prediction,
        subresource: Option<&'a str>,
        manager: &'a str,
        force: bool,
        object: &'a Value,
    ) -> BoxFuture<'a, Result<Value, Error>> {
        Box::pin(async move {
            let is_scale = subresource == Some(Subresource::Scale.as_str());
            match prediction {
                Prediction::Deleted => self.as_created(target, manager, object.clone()).await,
                Prediction::Created(_) if is_scale => Ok(object.clone()),
                Prediction::Created(created) => {
                    let mut merged = created.clone();
                    json_patch::merge(&mut merged, object);
                    self.replace_created(target, created, subresource, manager, &merged).await
                }
                Prediction::Changed(changed) => {
                    let server = self.without_predictions();
                    let mut applied = server.apply_in(target, subresource, manager, force, object).await?;
                    if !is_scale && let Some(live) = server.get_in(target).await? {
                        keep_changes(&live, &changed, object, &mut applied);
                    }
                    Ok(applied)
                }
            }
        })
    }

    fn without_predictions(&self) -> Self {
        Self { predicted: None, ..self.clone() }
    }

    /// The object as the API server would store it if it had none of that name.
    async fn as_created(&self, target: &Target<'_>, manager: &str, mut object: Value) -> Result<Value, Error> {
        if let Some(metadata) = object["metadata"].as_object_mut() {
            metadata.retain(|key, _| !matches!(key.as_str(), "uid" | "resourceVersion" | "managedFields"));
        }
        match self.without_predictions().create_in(target, manager, &object).await {
            // The name is checked last, so the object is valid.
            Err(error) if error.is_already_exists() => {
                if target.object.gvk.is_core("Secret") {
                    encode_string_data(&mut object);
                }
                Ok(object)
            }
            created => created,
        }
    }
}

/// The `scale` subresource of a predicted object.
pub(crate) fn scale_of(object: &Value) -> Value {
    let metadata = &object["metadata"];
    let mut scale = json!({
        "apiVersion": "autoscaling/v1", "kind": "Scale",
        "metadata": {"name": metadata["name"]},
        "spec": {"replicas": object["spec"]["replicas"].as_i64().unwrap_or_default()},
        "status": {"replicas": object["status"]["replicas"].as_i64().unwrap_or_default()},
    });
    for field in ["namespace", "uid", "resourceVersion"] {
        if let Some(value) = metadata.get(field) {
            scale["metadata"][field] = value.clone();
        }
    }
    scale
}

pub(super) fn encode_string_data(secret: &mut Value) {
    let Some(Value::Object(texts)) = secret.as_object_mut().and_then(|it| it.remove("stringData")) else { return };
    if !secret["data"].is_object() {
        secret["data"] = json!({});
    }
    for (key, text) in texts {
        secret["data"][key] = STANDARD.encode(text.as_str().unwrap_or_default()).into();
    }
}

/// Adds to the result of applying `body` to `live` what `predicted` has changed in fields that `body` does not set.
pub(super) fn keep_changes(live: &Value, predicted: &Value, body: &Value, applied: &mut Value) {
    let Some(applied) = applied.as_object_mut() else { return };
    let keys = [live, predicted].into_iter().filter_map(Value::as_object).flat_map(|it| it.keys());
    for key in keys.filter(|key| live[key.as_str()] != predicted[key.as_str()]) {
        let key = key.as_str();
        if predicted[key].is_object()
            && let Some(member) = applied.get_mut(key).filter(|it| it.is_object())
        {
            keep_changes(&live[key], &predicted[key], &body[key], member);
        } else if body.get(key).is_none() {
            match predicted.get(key) {
                Some(value) => applied.insert(key.to_owned(), value.clone()),
                None => applied.remove(key),
            };
        }
    }
}
