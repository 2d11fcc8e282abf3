//! The Application that the flags describe.

use std::collections::BTreeMap;

use barbless_cluster::crd::ReleaseSettings;
use barbless_cluster::{Record, SeenApplication};
use barbless_domain::attachment::{self, AttachmentSpec};
use barbless_domain::install::application_name;
use barbless_domain::reason::Code;
use barbless_domain::request::{CONFIRMED_PLAN, TAKE_OVER};
use barbless_domain::values::integers::{self, Integers};
use barbless_engine::report::{Exit, Report, printable};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use super::release::{Reconciler, Release, parse, skeleton};
use super::{Request, RequestPurpose};
use crate::cli::whole_seconds;
use crate::output;

/// An Application that is not written yet. Fields of an existing one that no flag names are kept.
pub(super) struct Draft {
    /// Without a status, and with only the metadata that a user writes.
    pub(super) object: Value,
    /// The annotations that the flags add.
    pub(super) annotations: BTreeMap<String, String>,
}

impl Draft {
    pub(super) fn new(request: &Request<'_>, release: &Release, reconciler: Reconciler) -> Result<Self, Report> {
        let (args, manifest) = (request.args, &request.manifest);
        let mut object = skeleton(release.id.namespace(), &release.name);
        let mut all_annotations = Map::new();
        match &release.application {
            Some(live) => {
                check_change(request, live).map_err(|report| report.at(release.to_string()))?;
                (object["metadata"]["name"], object["spec"]) = (live["metadata"]["name"].clone(), live["spec"].clone());
                all_annotations = live["metadata"]["annotations"].as_object().cloned().unwrap_or_default();
                // It has a copy of an earlier spec.
                all_annotations.remove("kubectl.kubernetes.io/last-applied-configuration");
                all_annotations.remove(CONFIRMED_PLAN);
            }
            None if release.is_of_helm && !args.take_ownership => {
                return Err(Report::new(Code::ReleaseOfHelm.as_str(), "Helm manages a release of this name")
                    .at(release.to_string())
                    .hint("adopt it with --take-ownership, or use another name"));
            }
            // Helm's defaults.
            None => {
                let settings = &mut object["spec"]["release"];
                (settings["wait"], settings["crds"]) = (false.into(), "Create".into());
            }
        }
        let spec = &mut object["spec"];
        (spec["packageName"], spec["packageVersion"]) =
            (manifest.name.as_str().into(), manifest.version.to_string().into());
        set_values(spec, request, release, reconciler)?;
        // Without an Application, only the record has them.
        let recorded = release.current().filter(|_| release.application.is_none()).and_then(Record::identity);
        let attachments =
            request.attachments.clone().or(recorded.map(|it| AttachmentSpec::of_resolved(&it.attachments.all)));
        if let Some((attachments, spec)) = attachments.zip(spec.as_object_mut()) {
            spec.retain(|key, _| !attachment::FIELDS.contains(&key.as_str()));
            spec.extend(attachments.fields);
        }
        set_release_settings(spec, request, reconciler)?;
        if !args.depends_on.is_empty() {
            let dependencies = args.depends_on.iter().map(|it| match it.split_once('/') {
                Some((namespace, name)) => json!({"namespace": namespace, "name": application_name(name)}),
                None => json!({"name": application_name(it)}),
            });
            spec["dependsOn"] = dependencies.collect();
        }
        let mut annotations = BTreeMap::from_iter(args.annotation.iter().cloned());
        annotations.extend(args.take_ownership.then(|| (TAKE_OVER.to_owned(), "true".to_owned())));
        all_annotations.extend(annotations.iter().map(|(key, value)| (key.clone(), value.as_str().into())));
        if !all_annotations.is_empty() {
            object["metadata"]["annotations"] = all_annotations.into();
        }
        let draft = Self { object, annotations };
        match draft.seen()?.input().refused.into_iter().find(|it| draft.annotations.contains_key(&it.place)) {
            Some(refused) => Err(Report::from(refused.failure).at(refused.place).exit(Exit::Usage)),
            None => Ok(draft),
        }
    }

    pub(super) fn annotate(&mut self, name: &str, value: String) {
        self.object["metadata"]["annotations"][name] = value.as_str().into();
        self.annotations.insert(name.to_owned(), value);
    }

    /// As the reconciler reads it.
    pub(super) fn seen(&self) -> Result<SeenApplication, Report> {
        let mut object = self.object.clone();
        object["metadata"]["generation"] = 1.into();
        parse(&object)
    }
}

/// Sets `spec.settings` and `spec.integerSettings` from the value flags, and from the release if its values are reused.
fn set_values(
    spec: &mut Value,
    request: &Request<'_>,
    release: &Release,
    reconciler: Reconciler,
) -> Result<(), Report> {
    let identity = release.current().and_then(Record::identity);
    let mut settings = Map::new();
    let mut earlier_integers = Integers::new();
    if request.reuses_values {
        settings = previous_values(release, reconciler)?;
        earlier_integers = match &release.application {
            Some(live) => Integers::deserialize(&live["spec"]["integerSettings"]).unwrap_or_default(),
            None => identity.as_ref().map(|it| it.integer_settings.clone()).unwrap_or_default(),
        };
    }
    if let Some(identity) = &identity {
        let given = request.values.settings.clone().into();
        for pointer in integers::repeated_as_floats(&given, &request.values.integers, identity) {
            output::tell(&format!(
                "warning: {} stays an integer, as Helm had it from --set; Helm would make it a float now",
                printable(&pointer, false)
            ));
        }
    }
    let adopted = identity.map(|it| Value::Object(it.helm_values)).unwrap_or_default();
    let mut given = request.values.settings.clone();
    remove_nulled(&mut settings, &mut given, &adopted);
    barbless_template::merge(&mut settings, given.clone());
    let settings = Value::Object(settings);
    let integers = integers::after_merge(earlier_integers, &given.into(), &request.values.integers, &settings);
    let Some(spec) = spec.as_object_mut() else { return Ok(()) };
    spec.remove("settings");
    spec.remove("integerSettings");
    if settings != json!({}) {
        spec.insert("settings".to_owned(), settings);
    }
    if !integers.is_empty() {
        spec.insert("integerSettings".to_owned(), json!(integers));
    }
    Ok(())
}

/// Applies the flags to `spec.release`. Fields that only a newer operator knows stay.
fn set_release_settings(spec: &mut Value, request: &Request<'_>, reconciler: Reconciler) -> Result<(), Report> {
    let mut fields = spec["release"].as_object().cloned().unwrap_or_default();
    let previous = ReleaseSettings::deserialize(&fields);
    let previous = previous.map_err(|error| Report::of(Code::BadApplication.as_str(), &error).at("spec.release"))?;
    let known = json!(previous);
    let mut settings = request.args.release_settings(previous);
    if reconciler == Reconciler::ThisProcess {
        // Without an operator, nobody would end the attempt later.
        settings.timeout = Some(whole_seconds(request.timeout()));
    }
    fields.retain(|key, _| known.get(key).is_none());
    fields.extend(json!(settings).as_object().cloned().unwrap_or_default());
    if !fields.is_empty() || spec["release"].is_object() {
        spec["release"] = fields.into();
    }
    Ok(())
}

/// As in Helm, a null takes back an earlier value. It has to stay over an adopted one, which would apply again.
fn remove_nulled(previous: &mut Map<String, Value>, given: &mut Map<String, Value>, adopted: &Value) {
    given.retain(|key, value| match (previous.get_mut(key), value) {
        (Some(Value::Object(previous)), Value::Object(given)) => {
            remove_nulled(previous, given, &adopted[key]);
            true
        }
        (Some(earlier), Value::Null) if !earlier.is_null() && adopted[key].is_null() => previous.remove(key).is_none(),
        _ => true,
    });
}

fn check_change(request: &Request<'_>, live: &Value) -> Result<(), Report> {
    let (spec, wanted) = (&live["spec"], &request.manifest.name);
    let refuse = |message: String, hint| Err(Report::new(Code::BadArguments.as_str(), message).hint(hint));
    if !live["metadata"]["deletionTimestamp"].is_null() {
        Err(Report::new(Code::Deleting.as_str(), "the Application is being deleted").hint("wait until it is gone"))
    } else if spec["packageName"] != *wanted {
        refuse(
            format!("the release is of package {}, not \"{wanted}\"", spec["packageName"]),
            "check its name and the chart",
        )
    } else if !spec["maintenance"].is_null() && request.purpose == RequestPurpose::Apply {
        refuse("the Application is in maintenance mode".to_owned(), "remove spec.maintenance first")
    } else {
        Ok(())
    }
}

/// The values of an adopted release are not among them: the reconciler keeps those beneath the settings.
fn previous_values(release: &Release, reconciler: Reconciler) -> Result<Map<String, Value>, Report> {
    let values = match (&release.application, release.current()) {
        (Some(live), _) => &live["spec"]["settings"],
        (None, Some(record)) if reconciler == Reconciler::ThisProcess => &record.settings,
        (None, Some(record)) if !release.is_standalone() => {
            let identity = record.identity();
            if identity.is_some_and(|it| !it.secret_settings.is_empty() || !it.helm_values.is_empty()) {
                return Err(Report::new(Code::BadArguments.as_str(), "the values of the release may be secret")
                    .at(release.to_string())
                    .hint("a new Application would show them; pass its values with -f, or create it with kubectl"));
            }
            &record.settings
        }
        _ => &Value::Null,
    };
    Ok(values.as_object().cloned().unwrap_or_default())
}
