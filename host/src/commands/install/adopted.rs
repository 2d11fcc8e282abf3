//! Moves the values of an adopted Helm release into the manifests for Git, so that nothing else decides about the release.

use barbless_domain::json::merge;
use barbless_domain::reason::Code;
use barbless_domain::release::adoption::{inherited_values, value_pointers};
use barbless_domain::release::integers::Integers;
use barbless_domain::request::RESET_VALUES;
use barbless_domain::settings_from::merge_sources;
use barbless_engine::format::list;
use barbless_engine::reconciler::Prediction;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::{Report, printable};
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

    pub(super) async fn move_into(
        &self,
        draft: &mut Draft,
        session: &Session,
        request: &Request<'_>,
        secrets: &Secrets,
    ) -> Result<(), Report> {
        if self.values.is_empty() {
            return Ok(());
        }
        let seen = draft.seen()?;
        let input = seen.input();
        let sources = input.spec.settings_sources();
        let mut objects = Vec::new();
        for source in &sources {
            objects.push((source, ask(session, session.cluster.get(&source.object(seen.id.namespace()))).await?));
        }
        let inherited = inherited_values(&self.values, &merge_sources(&objects, input.settings())?.settings);
        let masked = secrets.mask_settings(None, Some(&inherited.clone().into())).1.unwrap_or_default();
        let public = unmasked(&inherited, &masked);
        let mut settings = Value::Object(public);
        let secret = inherited_values(&inherited, &settings);
        merge(&mut settings, input.settings());

        draft.annotate(RESET_VALUES, "true".to_owned());
        let spec = &mut draft.object["spec"];
        spec["settings"] = settings;
        if !self.integers.is_empty() {
            spec["integerSettings"] = json!(self.integers);
        }
        if !secret.is_empty() {
            let name = format!("{}-adopted-values", seen.id.name());
            let source = json!({"kind": "Secret", "name": name});
            spec["settingsFrom"] = [source].iter().chain(list(&spec["settingsFrom"])).cloned().collect();
            write_secret(request, seen.id.namespace(), &name, &secret)?;
        }
        Ok(())
    }
}

/// The values that masking has left as they are. A list with a secret goes as a whole, because lists are not merged.
fn unmasked(values: &Map<String, Value>, masked: &Value) -> Map<String, Value> {
    let kept = values.iter().filter_map(|(key, value)| {
        let kept = match masked.get(key)? {
            same if same == value => value.clone(),
            masked => Some(unmasked(value.as_object()?, masked)).filter(|it| !it.is_empty())?.into(),
        };
        Some((key.clone(), kept))
    });
    kept.collect()
}

fn write_secret(request: &Request<'_>, namespace: &str, name: &str, values: &Map<String, Value>) -> Result<(), Report> {
    let pointers = printable(&value_pointers(values).join(", "), false);
    let Some(path) = &request.args.secret_out else {
        output::tell(&format!(
            "warning: the Application needs Secret {namespace}/{name} with {pointers}; run this again with --secret-out FILE to get it"
        ));
        return Ok(());
    };
    let secret = json!({
    "apiVersion": "v1", "kind": "Secret",
    "metadata": {"namespace": namespace, "name": name, "annotations": {barbless_domain::gitops::SUBSTITUTE: "disabled"}},
    "stringData": {"values.yaml": format!("{:#}\n", json!(values))},
    });
    output::write_private(path, &output::yaml(&secret)?)
        .map_err(|error| Report::of(Code::BadArguments.as_str(), &error).at(path.display().to_string()))?;
    output::tell(&format!(
        "{} has {pointers} in plain text; apply it, or encrypt it before you commit it",
        path.display()
    ));
    Ok(())
}
