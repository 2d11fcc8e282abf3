//! Moves the values of an adopted Helm release into the manifests for Git, so that nothing else decides about the release.

use barbless_engine::format::list;
use barbless_engine::reconciler::Prediction;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::{Report, printable};
use barbless_lifecycle::install::settings_secret::SplitSettings;
use barbless_package::grant::policy::USABLE_BY;
use barbless_package::json::merge;
use barbless_package::manifest::gitops::SUBSTITUTE;
use barbless_package::request::RESET_VALUES;
use barbless_package::values::settings_from::merge_sources;
use barbless_release::release::adoption::{inherited_values, value_pointers};
use barbless_release::release::integers::Integers;
use serde_json::{Map, Value, json};

use super::application::Draft;
use super::{Request, ask};
use crate::commands::debug::Session;
use crate::output;

#[derive(Default)]
pub(super) struct AdoptedValues {
    values: Map<String, Value>,
    integers: Integers,
}

impl AdoptedValues {
    pub(super) fn of(prediction: &Prediction) -> Self {
        let (mut values, integers) = prediction.run.planned.as_ref().map(|it| it.adopted_values()).unwrap_or_default();
        // A package with a schema takes only some of them as settings. They then stay in the record, and the status names them.
        if values.iter().any(|(key, value)| !value.is_null() && prediction.run.settings.get(key).is_none()) {
            values.clear();
        }
        Self { values, integers }
    }

    /// Returns the Secret that the draft then needs.
    pub(super) async fn move_into(
        &self,
        draft: &mut Draft,
        session: &Session,
        request: &Request<'_>,
        secrets: &Secrets,
    ) -> Result<Option<Value>, Report> {
        if self.values.is_empty() {
            return Ok(None);
        }
        let seen = draft.seen()?;
        let input = seen.input();
        let sources = input.spec.settings_sources();
        let mut objects = Vec::new();
        for source in &sources {
            let object = match draft.new_secret().filter(|it| it["metadata"]["name"] == source.name) {
                Some(secret) => Some(secret.clone()),
                None => ask(session, session.cluster.get(&source.object(seen.id.namespace()))).await?,
            };
            objects.push((source, object));
        }
        let inherited = inherited_values(&self.values, &merge_sources(&objects, input.settings())?.settings);
        let masked = secrets.mask_settings(None, Some(&inherited.clone().into())).1.unwrap_or_default();
        let SplitSettings { public, secret } = SplitSettings::new(&inherited, &masked, &Value::Null);
        let mut settings = Value::Object(public);
        merge(&mut settings, input.settings());

        draft.annotate(RESET_VALUES, "true".to_owned());
        let spec = &mut draft.object["spec"];
        spec["settings"] = settings;
        if !self.integers.is_empty() {
            spec["integerSettings"] = json!(self.integers);
        }
        if secret.is_empty() {
            return Ok(None);
        }
        let namespace = seen.id.namespace();
        let name = format!("{}-adopted-values", seen.id.name());
        let source = json!({"kind": "Secret", "name": name});
        spec["settingsFrom"] = [source].iter().chain(list(&spec["settingsFrom"])).cloned().collect();
        if request.args.secret_out.is_none() {
            let pointers = printable(&value_pointers(&secret).join(", "), false);
            output::tell(&format!(
                "warning: the Application needs Secret {namespace}/{name} with {pointers}; run this again with --secret-out FILE to get it"
            ));
        }
        let annotations = json!({SUBSTITUTE: "disabled", USABLE_BY: seen.id.name()});
        Ok(Some(json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": namespace, "name": name, "annotations": annotations},
            "stringData": {"values.yaml": format!("{:#}\n", json!(secret))},
        })))
    }
}
