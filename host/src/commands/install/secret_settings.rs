//! Keeps the secret settings out of the Application: moves them into a Secret, and deletes the Secrets that nothing uses.

use barbless_cluster::{Record, crd};
use barbless_engine::bundle::platform::read_package;
use barbless_engine::redaction::Redactor;
use barbless_engine::report::{Report, printable};
use barbless_lifecycle::install::settings_secret::{self, SETTINGS_OF, SplitSettings};
use barbless_package::identity::ApplicationId;
use barbless_package::json::merge;
use barbless_package::package::Package;
use barbless_package::reason::Code;
use barbless_release::release::adoption::value_pointers;
use barbless_release::release::lost_values::may_have_left_data;
use serde_json::{Value, json};

use super::application::Draft;
use super::release::Release;
use super::{Request, ask, ask_if_allowed};
use crate::commands::debug::Session;
use crate::output;

/// The Secret that a draft refers to.
#[derive(Clone)]
pub(super) struct SettingsSecret {
    pub(super) object: Value,
    /// False if the Application has it already.
    pub(super) is_new: bool,
}

/// The Secret of a live Application. `None` if it has none, or the user may not read it.
pub(super) async fn find(session: &Session, release: &Release) -> Result<Option<Value>, Report> {
    let Some(name) = release.application.as_ref().and_then(|it| settings_secret::name_in(&it["spec"])) else {
        return Ok(None);
    };
    let target = settings_secret::target(&release.id, name);
    Ok(ask_if_allowed(session, session.cluster.get(&target)).await?.flatten())
}

/// `spec.settings` of the live Application, together with the settings of its Secret.
pub(super) fn of_application(release: &Release, live: &Value) -> Result<Value, Report> {
    let inline = &live["spec"]["settings"];
    let Some(name) = settings_secret::name_in(&live["spec"]) else { return Ok(inline.clone()) };
    let secret = release.settings_secret.as_ref().ok_or_else(|| {
        let message = format!("the values cannot be reused, because Secret {name} is missing or you may not read it");
        Report::new(Code::SettingsSourceUnreadable.as_str(), message)
            .hint("ask for access to Secrets; or pass all values with -f or --set, and without --reuse-values")
    })?;
    let mut settings = settings_secret::read(secret)?;
    if !inline.is_null() {
        merge(&mut settings, inline);
    }
    Ok(settings)
}

/// Moves the secrets that redaction recognizes from the settings of a draft into a Secret.
pub(super) fn separate(draft: &mut Draft, request: &Request<'_>, release: &Release) -> Result<(), Report> {
    // The plan reports a package that does not load.
    let package = Package::load(read_package(&request.chart.path)?).ok();
    let stored = release.settings_secret.as_ref().and_then(|it| settings_secret::read(it).ok()).unwrap_or_default();
    let split = |settings: &Value| {
        let redactor = Redactor::default();
        redactor.add_settings(settings, package.as_ref());
        let masked = redactor.secrets().mask_settings(None, Some(settings)).1.unwrap_or_default();
        settings.as_object().map(|it| SplitSettings::new(it, &masked, &stored)).unwrap_or_default()
    };
    let spec = &mut draft.object["spec"];
    let live = release.application.as_ref().map(|it| &it["spec"]);
    let SplitSettings { public, secret } = split(&spec["settings"]);
    // A user without access to Secrets can still upgrade an Application that somebody has written passwords into.
    let stays = release.unreadable.is_some() && live.is_some_and(|it| split(&it["settings"]).secret == secret);
    if secret.is_empty() || stays {
        settings_secret::refer_to(spec, None);
        return Ok(());
    }
    let secret = Value::Object(secret);
    let unchanged = live.and_then(settings_secret::name_in).filter(|_| stored == secret);
    let name = match unchanged {
        Some(name) => name.to_owned(),
        None => settings_secret::new_name(&release.id, random()?),
    };
    settings_secret::refer_to(spec, Some(&name));
    if !public.is_empty() {
        spec["settings"] = public.into();
    } else if let Some(spec) = spec.as_object_mut() {
        spec.remove("settings");
    }
    let object = settings_secret::object(&release.id, &name, &secret)?;
    draft.secret = Some(SettingsSecret { object, is_new: unchanged.is_none() });
    Ok(())
}

fn random() -> Result<u64, Report> {
    let mut bytes = [0; 8];
    getrandom::fill(&mut bytes).map_err(|error| {
        Report::new(Code::NoRandomness.as_str(), format!("the system's random number generator failed: {error}"))
    })?;
    Ok(u64::from_le_bytes(bytes))
}

/// The line for the plan.
pub(super) fn describe(draft: &Draft, release: &Release) -> Option<String> {
    let name = draft.new_secret()?["metadata"]["name"].as_str()?;
    Some(format!("create Secret {}/{name} with the secret settings", release.id.namespace()))
}

/// Creates the Secret of a draft, unless it exists.
pub(super) async fn create(session: &Session, release: &Release, draft: &Draft) -> Result<(), Report> {
    let Some(mut secret) = draft.new_secret().cloned() else { return Ok(()) };
    secret["metadata"]["labels"] = json!({SETTINGS_OF: release.id.label()});
    ask(session, session.cluster.create_for_user(&secret)).await.map(drop).map_err(|report| {
        if report.code == Code::Forbidden {
            report.hint("secret values are stored in a Secret; ask for permission to create and get Secrets here")
        } else {
            report
        }
    })
}

/// After a change: deletes whichever of the earlier and the new Secret has lost its use.
pub(super) async fn delete_replaced(session: &Session, release: &Release, draft: &Draft) {
    let earlier = release.application.as_ref().and_then(|it| settings_secret::name_in(&it["spec"]));
    let current = settings_secret::name_in(&draft.object["spec"]);
    if earlier != current {
        delete_unused(session, &release.id, |name| [earlier, current].contains(&Some(name))).await;
    }
}

/// The line for the plan of an uninstall.
pub(super) fn describe_removal(release: &Release) -> Option<String> {
    let name = settings_secret::name_in(&release.application.as_ref()?["spec"])?;
    let namespace = release.id.namespace();
    release.unreadable.is_none().then(|| {
        format!("delete Secret {namespace}/{name} with the secret settings, unless a PVC of the release stays")
    })
}

/// After an uninstall. The Secrets stay if a PVC may, because its data needs their passwords.
pub(super) async fn delete_unless_data_stays(session: &Session, release: &Release) {
    if release.unreadable.is_some() {
        return;
    }
    let objects = Record::manifests_of(&release.history);
    let manifests = Vec::from_iter(objects.iter().map(|it| &it.object));
    let claims = ask(session, session.cluster.claims_in(release.id.namespace())).await.ok().flatten();
    if claims.is_some_and(|all| !may_have_left_data(&release.id, &manifests, &all)) {
        delete_all(session, &release.id).await;
    } else if let Some(name) = release.application.as_ref().and_then(|it| settings_secret::name_in(&it["spec"])) {
        output::tell(&format!("Secret {} stays, because kept data may need its passwords", printable(name, false)));
    }
}

/// Deletes the Secrets of an Application that is gone, also those that interrupted commands have left.
pub(in crate::commands) async fn delete_all(session: &Session, application: &ApplicationId) {
    delete_unused(session, application, |_| true).await;
}

/// A Secret that stays does no harm, so a failure is only a warning.
async fn delete_unused(session: &Session, application: &ApplicationId, is_selected: impl Fn(&str) -> bool) {
    let cluster = &session.cluster;
    let namespace = Some(application.namespace());
    let deletion = async {
        let gvk = settings_secret::target(application, "").gvk;
        let selector = format!("{SETTINGS_OF}={}", application.label());
        let secrets = ask_if_allowed(session, cluster.list(&gvk, namespace, &selector)).await?.unwrap_or_default();
        if secrets.is_empty() {
            return Ok(());
        }
        // A renamed Application has the Secret of its predecessor.
        let applications = ask(session, cluster.list(&crd::gvk("Application"), namespace, "")).await?;
        let sources = applications.iter().filter_map(|it| it["spec"]["settingsFrom"].as_array()).flatten();
        let used = Vec::from_iter(sources.filter_map(|it| it["name"].as_str()));
        for secret in &secrets {
            if secret["metadata"]["name"].as_str().is_some_and(|name| is_selected(name) && !used.contains(&name)) {
                ask(session, cluster.delete_for_user(secret)).await?;
            }
        }
        Ok::<(), Report>(())
    };
    if let Err(report) = Box::pin(deletion).await {
        output::tell(&format!(
            "warning: a Secret with earlier settings may stay: {}",
            printable(&report.message, false)
        ));
    }
}

/// For `-o`: writes Secrets to the file of `--secret-out`.
pub(super) fn write_out(request: &Request<'_>, secrets: &[Value]) -> Result<(), Report> {
    let Some(path) = request.args.secret_out.as_ref().filter(|_| !secrets.is_empty()) else { return Ok(()) };
    let text = secrets.iter().map(output::yaml).collect::<Result<Vec<_>, _>>()?.join("---\n");
    output::write_private(path, &text)
        .map_err(|error| Report::of(Code::BadArguments.as_str(), &error).at(path.display().to_string()))?;
    output::tell(&format!("{} has the secret values; apply it, or encrypt it before you commit it", path.display()));
    Ok(())
}

/// For `-o`: fails if the printed Application would need a Secret that nobody gets.
pub(super) fn require_file(request: &Request<'_>, draft: &Draft) -> Result<(), Report> {
    let Some(secret) = draft.new_secret().filter(|_| request.args.secret_out.is_none()) else { return Ok(()) };
    let settings = settings_secret::read(secret)?.as_object().cloned().unwrap_or_default();
    let pointers = printable(&value_pointers(&settings).join(", "), false);
    Err(Report::new(Code::BadArguments.as_str(), format!("these values are secret, and are not printed: {pointers}"))
        .hint("add --secret-out FILE to get the Secret that has them"))
}
