//! The Application that the flags describe.

use std::collections::BTreeMap;

use barbless_cluster::crd::ReleaseSettings;
use barbless_cluster::{Record, SeenApplication};
use barbless_engine::format::list;
use barbless_engine::report::{Exit, Report};
use barbless_lifecycle::install::answer::status_of;
use barbless_lifecycle::install::application_name;
use barbless_lifecycle::install::rollback_status::reports_rollback;
use barbless_package::attachment::{self, AttachmentSpec};
use barbless_package::reason::Code;
use barbless_package::request::{
    COMMAND, CONFIRMED_PLAN, FORCE_CONFLICTS, RESET_VALUES, ROLLBACK_CLEARED, ROLLBACK_TO, TAKE_OVER, UPGRADE,
};
use barbless_release::release::scope::{InputDigests, options_digest};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use super::release::{Reconciler, Release, parse, skeleton};
use super::repository::MANAGER;
use super::secret_settings::{self, SettingsSecret};
use super::{Request, RequestPurpose, values};
use crate::cli::whole_seconds;
use crate::output;

/// An Application that is not written yet. Fields of an existing one that no flag names are kept.
#[derive(Clone)]
pub(super) struct Draft {
    /// Without a status, and with only the metadata that a user writes.
    pub(super) object: Value,
    /// The annotations that the flags add.
    pub(super) annotations: BTreeMap<String, String>,
    /// Without an operator, the settings are only in the release record, and need none.
    pub(super) secret: Option<SettingsSecret>,
}

/// Warns if the release gets other attachments than it has, which the changes of its objects need not show.
fn warn_about_attachments(request: &Request<'_>, release: &Release, recorded: Option<&AttachmentSpec>) {
    let live = release.application.as_ref();
    let of_spec = live.map(|it| AttachmentSpec::of(&it["spec"])).unwrap_or_default();
    if let Some(given) = &request.attachments {
        let removed = recorded.unwrap_or(&of_spec).removed_in(given);
        if !removed.is_empty() {
            output::tell(&format!(
                "warning: --attach replaces all attachments, so this removes {}",
                removed.join(", ")
            ));
        }
    } else if release.unreadable.is_some() && live.is_some_and(reports_rollback) {
        output::tell(
            "warning: you may not read what the rollback has restored, so the release gets the attachments of its Application \
             again; pass --attach to replace them",
        );
    }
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
                all_annotations.remove(UPGRADE);
                all_annotations.remove(COMMAND);
                all_annotations.remove(ROLLBACK_CLEARED);
                if status_of(live).change.is_some() {
                    // The request of this command replaces it.
                    all_annotations.remove(ROLLBACK_TO);
                }
                if is_waiting_from_flag(live) {
                    object["spec"]["release"]["wait"] = false.into();
                }
            }
            None if release.is_of_helm && !args.take_ownership => {
                return Err(Report::new(Code::ReleaseOfHelm.as_str(), "Helm manages a release of this name")
                    .at(release.to_string())
                    .hint("adopt it with --take-ownership, or use another name"));
            }
            // Helm's default.
            None => object["spec"]["release"]["wait"] = false.into(),
        }
        let spec = &mut object["spec"];
        (spec["packageName"], spec["packageVersion"]) =
            (manifest.name.as_str().into(), manifest.version.to_string().into());
        values::set(spec, request, release, reconciler)?;
        // Without an Application, and after a rollback, only the record has them.
        let recorded = if release.application.is_none() { release.current() } else { release.held_rollback() };
        let recorded = recorded.and_then(Record::identity);
        let recorded = recorded.map(|it| AttachmentSpec::of_resolved(&it.attachments.all));
        warn_about_attachments(request, release, recorded.as_ref());
        let attachments = request.attachments.clone().or(recorded);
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
        annotations.extend(request.upgrade_id.clone().map(|id| (UPGRADE.to_owned(), id)));
        // The option of an earlier command that has not succeeded. A user's own annotation is not among its requests.
        let has_earlier_take_over = release
            .application
            .iter()
            .filter_map(|it| status_of(it).change)
            .any(|it| it.requests.iter().any(|id| id == TAKE_OVER));
        let switches = [
            (TAKE_OVER, has_earlier_take_over.then_some(false)),
            (FORCE_CONFLICTS, Some(args.force_conflicts)),
            (RESET_VALUES, values::resets_adopted(request, release)),
        ];
        for (name, is_on) in switches {
            if let Some(is_on) = is_on.filter(|is_on| *is_on || all_annotations.contains_key(name)) {
                annotations.entry(name.to_owned()).or_insert_with(|| is_on.to_string());
            }
        }
        all_annotations.extend(annotations.iter().map(|(key, value)| (key.clone(), value.as_str().into())));
        if !all_annotations.is_empty() {
            object["metadata"]["annotations"] = all_annotations.into();
        }
        let mut draft = Self { object, annotations, secret: None };
        if release.application.is_none() && args.crds.is_none() && !args.skip_crds {
            draft.follow_saved_crd_policy(request)?;
        }
        if reconciler == Reconciler::Operator {
            secret_settings::separate(&mut draft, request, release)?;
        }
        match draft.seen()?.input().refused.into_iter().find(|it| draft.annotations.contains_key(&it.place)) {
            Some(refused) => Err(Report::from(refused.failure).at(refused.place).exit(Exit::Usage)),
            None => Ok(draft),
        }
    }

    /// Up to 0.1.5, a plan without `--crds` left existing CRDs alone. Applying it does the same.
    fn follow_saved_crd_policy(&mut self, request: &Request<'_>) -> Result<(), Report> {
        let Some(saved) = &request.saved_plan else { return Ok(()) };
        let mut earlier = self.clone();
        earlier.object["spec"]["release"]["crds"] = "Create".into();
        let options = options_digest(&earlier.seen()?.input());
        let mut inputs = InputDigests { options, ..InputDigests::default() };
        if request.args.no_hooks {
            inputs.skip_helm_hooks();
        }
        if saved.has_options_of(&inputs) {
            *self = earlier;
        }
        Ok(())
    }

    /// The Secret that has to be written with it.
    pub(super) fn new_secret(&self) -> Option<&Value> {
        self.secret.as_ref().filter(|it| it.is_new).map(|it| &it.object)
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

/// Whether an earlier command has created the Application, and has turned waiting on. As in Helm, that held for one command.
fn is_waiting_from_flag(live: &Value) -> bool {
    let entries = list(&live["metadata"]["managedFields"]).iter().filter(|it| it["manager"] == MANAGER);
    let specs = Vec::from_iter(entries.map(|it| &it["fieldsV1"]["f:spec"]));
    specs.iter().any(|it| it["f:packageName"].is_object())
        && specs.iter().any(|it| it["f:release"]["f:wait"].is_object())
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
    } else if spec["paused"] == true && request.purpose == RequestPurpose::Apply {
        refuse("the Application is paused".to_owned(), "remove spec.paused first")
    } else {
        Ok(())
    }
}
