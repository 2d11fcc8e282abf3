//! The Application and the ID that the name of a release stands for.

use barbless_cluster::{SeenApplication, crd};
use barbless_engine::report::Report;
use barbless_lifecycle::install::application_name;
use barbless_package::identity::ApplicationId;
use serde_json::{Value, json};

/// An Application with only the names of a release.
pub(crate) fn skeleton(namespace: &str, name: &str) -> Value {
    let own_name = application_name(name);
    let release = if own_name == name { json!({}) } else { json!({"name": name}) };
    json!({
        "apiVersion": format!("{}/{}", crd::GROUP, crd::VERSION), "kind": "Application",
        "metadata": {"name": own_name, "namespace": namespace},
        "spec": {"packageName": "", "packageVersion": "", "release": release},
    })
}

pub(crate) fn identity(namespace: &str, name: &str) -> Result<ApplicationId, Report> {
    Ok(parse(&skeleton(namespace, name))?.id)
}

pub(crate) fn parse(application: &Value) -> Result<SeenApplication, Report> {
    SeenApplication::parse(application).map_err(|bad| bad.failure().into())
}
