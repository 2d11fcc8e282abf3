//! The package of all histories. Its objects have distinct names, and an annotation with the version that rendered them.

use barbless_catalog::image::Image;
use barbless_catalog::layout::Layout;
use barbless_package::catalogue::VersionId;
use barbless_package::package::PackageSource;
use base64::prelude::*;
use serde_json::{Value, json};

pub(super) const LAST_VERSION: u8 = 4;
/// This version requests more permissions, for the Role `reader`.
pub(super) const WIDE_VERSION: u8 = 2;
/// The Helm hook of this version always fails. From it on, the package has the PVC `cache`.
pub(super) const BROKEN_VERSION: u8 = 3;
pub(super) const VERSION_ANNOTATION: &str = "example.com/version";
/// Boolean settings that each add a PVC: an ordinary one, one with `keep`, and that of a StatefulSet.
pub(super) const VOLUMES: [&str; 3] = ["data", "archive", "database"];
/// The Helm hook that runs before a deletion.
pub(super) const DELETE_HOOK: &str = "farewell";
/// The names of all that the templates render, except Helm hooks.
pub(super) const OBJECTS: [&str; 9] =
    ["config", "password", "token", "web", "data", "archive", "db", "cache", "reader"];

pub(super) fn version_name(version: u8) -> String {
    format!("{version}.0.0")
}

pub(super) fn version_number(name: &Value) -> Option<u8> {
    name.as_str()?.trim_start_matches('v').split('.').next()?.parse().ok()
}

pub(super) fn permissions(is_wide: bool) -> Value {
    let lookup = json!({"apiGroups": [""], "kinds": ["Secret"], "verbs": ["watch"]});
    let roles = json!({"apiGroups": ["rbac.authorization.k8s.io"], "kinds": ["Role"], "verbs": ["apply"]});
    if is_wide { json!([lookup, roles]) } else { json!([lookup]) }
}

fn object(api_version: &str, kind: &str, name: &str, mut fields: Value) -> Value {
    (fields["apiVersion"], fields["kind"], fields["metadata"]["name"]) = (api_version.into(), kind.into(), name.into());
    fields
}

fn annotated(mut object: Value, key: &str, value: &str) -> Value {
    object["metadata"]["annotations"][key] = value.into();
    object
}

fn claim(name: &str) -> Value {
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    object("v1", "PersistentVolumeClaim", name, json!({"spec": spec}))
}

fn workload(kind: &str, name: &str) -> Value {
    let labels = json!({"app": name});
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "i"}]}});
    let spec = json!({"replicas": 1, "selector": {"matchLabels": labels}, "template": template});
    object("apps/v1", kind, name, json!({"spec": spec}))
}

/// The objects that every version has, whatever the settings. The Secrets' values are in base64.
fn common(word: &str, password: &str, token: &str) -> Vec<Value> {
    vec![
        object("v1", "ConfigMap", "config", json!({"data": {"word": word}})),
        object("v1", "Secret", "password", json!({"data": {"value": password}})),
        object("v1", "Secret", "token", json!({"data": {"value": token}})),
        workload("Deployment", "web"),
    ]
}

fn template(version: u8) -> String {
    let password = "{{ randAlphaNum 16 | b64enc }}";
    let token = "{{ with lookup `v1` `Secret` $.Release.Namespace `token` }}{{ .data.value }}\
                 {{ else }}{{ randAlphaNum 16 | b64enc }}{{ end }}";
    let mut objects = common("{{ .Values.word }}{{ with .Values.number }} {{ . }}{{ end }}", password, token);
    let delete_hook = annotated(object("v1", "ConfigMap", DELETE_HOOK, json!({})), "helm.sh/hook", "pre-delete");
    objects.push(annotated(delete_hook, "helm.sh/hook-delete-policy", "before-hook-creation,hook-succeeded"));
    if version == WIDE_VERSION {
        let rules = json!([{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}]);
        objects.push(object("rbac.authorization.k8s.io/v1", "Role", "reader", json!({"rules": rules})));
    }
    if version == BROKEN_VERSION {
        let pod = json!({"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "i"}]}});
        let job = object("batch/v1", "Job", "check", json!({"spec": {"backoffLimit": 0, "template": pod}}));
        let job = annotated(job, "devcluster.barbless.dev/run", "fail");
        objects.push(annotated(job, "helm.sh/hook", "post-install,post-upgrade"));
    }
    objects.extend((version >= BROKEN_VERSION).then(|| claim("cache")));

    let mut database = workload("StatefulSet", "db");
    database["spec"]["serviceName"] = "db".into();
    database["spec"]["volumeClaimTemplates"] = json!([claim("state")]);
    let optional = [claim("data"), annotated(claim("archive"), "helm.sh/resource-policy", "keep"), database];

    let document = |object| format!("---\n{}\n", annotated(object, VERSION_ANNOTATION, &version_name(version)));
    let optional = VOLUMES
        .iter()
        .zip(optional)
        .map(|(setting, object)| format!("{{{{ if .Values.{setting} }}}}\n{}{{{{ end }}}}\n", document(object)));
    objects.into_iter().map(document).chain(optional).collect()
}

/// A version without requirements. The `plan` command assumes that they are met, but `plan::foresee` does not.
pub(super) fn source(version: u8) -> PackageSource {
    let flag = json!({"type": "boolean"});
    let settings = json!({"word": {"type": "string"}, "number": {"type": "integer"}, "data": flag, "archive": flag, "database": flag});
    PackageSource::new()
        .with("package.yaml", &manifest(version).to_string())
        .with("openapi/settings.yaml", &json!({"type": "object", "properties": settings}).to_string())
        .with("templates/all.yaml", &template(version))
}

fn manifest(version: u8) -> Value {
    json!({
        "apiVersion": "v1", "type": "Application", "name": "shop", "version": version_name(version),
        "stage": "Experimental", "descriptions": {"en": "A test."}, "permissions": permissions(version == WIDE_VERSION),
    })
}

/// All versions, for `--packages`. They require the module `storage`.
///
/// It is an OCI layout: the operator lists its packages hundreds of times in a history, and would parse those of a folder.
pub(super) fn publish() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for version in 1..=LAST_VERSION {
        let mut manifest = manifest(version);
        manifest["requirements"] = json!({"modules": {"mandatory": [{"name": "storage"}]}});
        let image = Image::of(&source(version).with("package.yaml", &manifest.to_string())).unwrap();
        let id = VersionId::new(None, "shop", &version_name(version)).unwrap();
        Layout(folder.path().to_owned()).add(&id, &image, &[]).unwrap();
    }
    folder
}

/// How Helm got the value `number`. Its record has the same JSON for both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HelmNumber {
    FromSetFlag,
    FromFile,
}

impl HelmNumber {
    const VALUE: u32 = 20_261_229;

    /// What Helm renders.
    pub(super) fn text(self) -> &'static str {
        match self {
            Self::FromSetFlag => "20261229",
            Self::FromFile => "2.0261229e+07",
        }
    }
}

/// The objects that Helm installs for version 1, and its release record.
pub(super) fn helm_release(number: Option<HelmNumber>) -> (Vec<Value>, Value) {
    let word = number.map_or("0".to_owned(), |it| format!("0 {}", it.text()));
    let values = number.map_or(json!({}), |_| json!({"number": HelmNumber::VALUE}));
    let [password, token] = ["Helm0Password0Ab", "Helm0Token000Cde"].map(|it| BASE64_STANDARD.encode(it));
    let objects = common(&word, &password, &token).into_iter().chain([claim("data")]);
    let objects = Vec::from_iter(objects.map(|it| annotated(it, VERSION_ANNOTATION, &version_name(1))));
    let manifest =
        String::from_iter(objects.iter().map(|it| format!("---\n# Source: shop/templates/all.yaml\n{it}\n")));
    let time = "2026-01-01T00:00:00Z";
    let release = json!({
        "name": "app", "namespace": "default", "version": 1, "manifest": manifest, "config": values,
        "info": {"first_deployed": time, "last_deployed": time, "deleted": "", "description": "", "status": "deployed"},
        "chart": {"metadata": {"name": "shop", "version": version_name(1), "apiVersion": "v2"}},
    });
    let record = json!({
        "metadata": {"labels": {"name": "app", "owner": "helm", "status": "deployed", "version": "1"}},
        "type": "helm.sh/release.v1", "data": {"release": crate::support::pack(&release)},
    });
    let marked = objects.into_iter().map(|mut object| {
        object["metadata"]["labels"]["app.kubernetes.io/managed-by"] = "Helm".into();
        annotated(annotated(object, "meta.helm.sh/release-name", "app"), "meta.helm.sh/release-namespace", "default")
    });
    (marked.collect(), object("v1", "Secret", "sh.helm.release.v1.app.v1", record))
}
