//! The chart of these histories, what users ask of it, and the objects that must result.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use base64::prelude::*;
use serde_json::{Value, json};

use super::component;

/// The Helm hook that runs before a deletion.
pub(super) const DELETE_HOOK: &str = "farewell";
/// The StatefulSet of a Helm release in the same namespace, and that release.
pub(super) const NEIGHBOUR: &str = "billing";
/// A ConfigMap outside the release, which extensions and `settingsFrom` read.
pub(super) const SOURCE: &str = "source";
/// A ConfigMap outside the release, which `wait-for-object` waits for.
pub(super) const AWAITED: &str = "awaited";
/// A ConfigMap that kubectl creates and the release takes.
pub(super) const IMPORTED: &str = "imported";
/// A ConfigMap of the release that Helm can take.
pub(super) const SHARED: &str = "shared";
/// A ConfigMap outside the release. Once `lookup` finds it, the chart drops the ConfigMap `extra`.
pub(super) const SWITCH: &str = "switch";
/// The ConfigMap that [`ModeScript::SetsMode`] writes.
const STAMP: &str = "stamp";
/// A ConfigMap outside the release, which an inline hook deletes before an uninstall.
pub(super) const SCRATCH: &str = "scratch";
/// The ConfigMap that a `beforeApply` hook writes.
pub(super) const ANNOUNCED: &str = "announced";
/// The CRD in `crds/`.
pub(super) const CRD: &str = "gadgets.example.com";
/// What `ingress-to-httproute` makes of the Ingress.
pub(super) const ROUTE: &str = "entry-shop-test";
/// The start of the secret that users pass as a value. Its length is a multiple of three, so base64 keeps it a prefix.
pub(super) const CANARY: &str = "Canary";
pub(super) const HISTORY_LIMIT: u32 = 5;
pub(super) const RESTART_ANNOTATION: &str = "packages.deckhouse.io/restart-on-change";

/// The name of its value does not say that it is a secret. Only version 2 and some settings have that value's parent.
/// Version 2 gets a second password, which the values schema of version 1 refuses.
pub(super) const PASSWORD_SCRIPT: &str = r#"import { hook } from "barbless";
hook("generate", { beforeHelm: 10 }, (ctx) => {
  if (ctx.values.get("/account/realm") && !ctx.values.get("/account/spare")) {
    ctx.values.set("/account/spare", crypto.randomUUID());
  }
  console.log(`found ${ctx.values.get("/account/login")}`);
  if (ctx.values.get("/isGenerated")) return;
  const password = crypto.randomUUID();
  console.log(`generated ${password}`);
  ctx.values.set("/account/login", password);
  ctx.values.set("/isGenerated", true);
});"#;

/// It keeps a password at `PATH`, and writes its Secret itself.
const VAULT_SCRIPT: &str = r#"import { hook } from "barbless";
hook("keep", { beforeHelm: 5 }, ({ values, patches }) => {
  const value = values.get("PATH") ?? crypto.randomUUID();
  values.set("PATH", value);
  patches.apply({ apiVersion: "v1", kind: "Secret", metadata: { name: "vault" }, stringData: { value } });
});"#;

const SETS_MODE: &str = "ctx.values.set('/mode', 'debug'); \
    ctx.patches.createOrUpdate({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'stamp' }, data: { mode: 'debug' } });";

const DELETE_SCRIPT: &str = r#"import { hook } from "barbless";
hook("clean", { beforeDeleteHelm: 10 }, (ctx) => {
  ctx.patches.delete({ apiVersion: "v1", kind: "ConfigMap", name: "scratch" });
});"#;

const REVISION_SCRIPT: &str = r#"import { hook } from "barbless";
const object = (name, data) => ({ apiVersion: "v1", kind: "ConfigMap", metadata: { name }, data });
const fromSettings = ({ settings }) => ({ kubernetes: [{
  name: "chosen", kind: "ConfigMap", nameSelector: { matchNames: [settings.chosen] },
  executeHookOnEvent: [], executeHookOnSynchronization: false,
}] });
hook("announce", { beforeApply: 0, fromSettings }, (ctx) => {
  const { word } = ctx.rendered().find((it) => it.metadata.name === "config").data;
  ctx.patches.createOrUpdate(object("announced", { word, chosen: ctx.snapshot("chosen")[0].metadata.name }));
});
hook("report", { onFailure: 0 }, (ctx) => ctx.patches.createOrUpdate(object("failure", { reason: ctx.failure().reason })));
hook("note", { actions: [{ name: "note", parameters: { type: "object", properties: { text: { type: "string" } } } }] }, (ctx) => {
  console.log(ctx.settings.apiKey);
  ctx.patches.create(object("noted", ctx.action().parameters));
});"#;

/// It requests its permission itself, imports a file, and edits a rendered object and the CRD of `crds/`.
const EDIT_SCRIPT: &str = r#"import { hook, requestPermissions } from "barbless";
import { text } from "./lib/text.js";
requestPermissions([{ apiGroups: ["apiextensions.k8s.io"], kinds: ["CustomResourceDefinition"], verbs: ["apply"], cluster: true }]);
hook("edit", { afterRender: 0 }, (ctx) => {
  ctx.edit({ kind: "ConfigMap", name: "config" }, (config) => { config.data.edited = text; });
  ctx.edit("CustomResourceDefinition", (crd) => { crd.spec.versions[0].schema.openAPIV3Schema.title = text; });
});"#;

const NOTES: &str =
    "Log in with {{ (.Values.account).login }} or {{ .Values.apiKey }}. Sign with {{ .Values.webhookSecret }}.";
const VALUES: &str = "word: none, apiKey: none, mode: normal, dsn: none, region: none, shared: true";
const FIRST_VALUES_SCHEMA: &str = "
type: object
additionalProperties: true
properties:
  account: {type: object, additionalProperties: false, properties: {login: {type: string}, owner: {type: string}}}
";
/// The setting that overrides the script's password. It starts with [`CANARY`].
const GIVEN_LOGIN: &str = "Canary-login";
const TEMPLATE: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: config}
data:
  version: {{ .Chart.Version | quote }}
  release: {{ .Release.Name | quote }}
  word: {{ .Values.word | quote }}
  mode: {{ .Values.mode | quote }}
  dsn: {{ .Values.dsn | quote }}
  region: {{ .Values.region | quote }}
  realm: {{ (.Values.account).realm | default "none" | quote }}
  legacy: {{ .Values.legacy | default "none" | quote }}
  note: rendered
  {{- if (lookup "v1" "ConfigMap" .Release.Namespace "probe").data }}
  probed: found
  {{- end }}
---
apiVersion: v1
kind: Secret
metadata: {name: login}
data:
  value: {{ (.Values.account).login | default "unset" | b64enc | quote }}
---
apiVersion: v1
kind: Secret
metadata: {name: spare}
data:
  value: {{ (.Values.account).spare | default "unset" | b64enc | quote }}
---
apiVersion: v1
kind: Secret
metadata: {name: token}
data:
  value: {{ randAlphaNum (.Values.tokenLength | default 16 | int) | b64enc | quote }}
---
apiVersion: v1
kind: Secret
metadata: {name: api}
data:
  key: {{ .Values.apiKey | b64enc | quote }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, labels: {app.kubernetes.io/instance: web}}
spec: {accessModes: [{{ .Values.accessMode | default "ReadWriteOnce" }}], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 1
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web {{- if .Values.rolls }}, roll: {{ randAlpha 8 }}{{ end }} }}
    spec:
      containers: [{name: main, image: example.com/web, envFrom: [{configMapRef: {name: source}}]}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: farewell
  annotations: {helm.sh/hook: pre-delete, helm.sh/hook-delete-policy: hook-succeeded}
{{- if .Values.fails }}
---
apiVersion: v1
kind: Pod
metadata:
  name: migration
  annotations: {helm.sh/hook: 'post-install,pre-upgrade', devcluster.barbless.dev/run: fail}
spec: {restartPolicy: Never, containers: [{name: main, image: example.com/migration}]}
{{- end }}
{{- if .Values.exposed }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: entry}
spec:
  rules: [{host: shop.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80} } } }]} }]
{{- end }}
{{- if .Values.imports }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: imported}
data: {user: app}
{{- end }}
{{- if .Values.shared }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: shared}
data: {user: app}
{{- end }}
{{- if not (lookup "v1" "ConfigMap" .Release.Namespace "switch") }}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: extra}
{{- end }}
"#;

/// A StatefulSet that leaves its replicas to an autoscaler. Its PVCs are `state-NAME-N`.
pub(super) fn stateful_set(name: &str) -> Value {
    let labels = json!({"app": name});
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let spec = json!({
        "serviceName": name, "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "db"}]}},
        "volumeClaimTemplates": [{"metadata": {"name": "state"}, "spec": claim}],
    });
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": name}, "spec": spec})
}

fn crd(version: u8) -> Value {
    let schema = json!({"type": "object", "description": format!("version {version}")});
    let spec = json!({
        "group": "example.com", "scope": "Namespaced", "names": {"kind": "Gadget", "plural": "gadgets"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
    });
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": CRD}, "spec": spec})
}

pub(super) fn route_crd() -> Value {
    let group = "gateway.networking.k8s.io";
    let schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let spec = json!({
        "group": group, "scope": "Namespaced", "names": {"kind": "HTTPRoute", "plural": "httproutes"},
        "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
    });
    let metadata =
        json!({"name": format!("httproutes.{group}"), "annotations": {"api-approved.kubernetes.io": "unapproved"}});
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": metadata, "spec": spec})
}

pub(super) fn folder(packages: &Path, version: u8) -> PathBuf {
    packages.join(format!("shop/{version}.0.0"))
}

/// Uninstalling this version also deletes the PVCs of its StatefulSet.
pub(super) const DELETING_VERSION: u8 = 2;

/// A folder for `--packages` with the versions 1 and 2.
pub(super) fn publish() -> tempfile::TempDir {
    let packages = tempfile::tempdir().unwrap();
    for version in [1, 2] {
        let folder = folder(packages.path(), version);
        std::fs::create_dir_all(folder.join("crds")).unwrap();
        std::fs::create_dir_all(folder.join("templates")).unwrap();
        let write = |path: &str, text: &str| std::fs::write(folder.join(path), text).unwrap();
        write("Chart.yaml", &format!("apiVersion: v2\nname: shop\nversion: {version}.0.0\n"));
        let account = if version == 2 { ", account: {realm: main}" } else { "" };
        write("values.yaml", &format!("{{{VALUES}{account}}}"));
        write("crds/gadgets.yaml", &crd(version).to_string());
        write("templates/all.yaml", TEMPLATE);
        write("templates/NOTES.txt", NOTES);
        write("values.schema.json", &json!({"properties": {"tier": {"type": "string"}}}).to_string());
        if version == 1 {
            std::fs::create_dir_all(folder.join("openapi")).unwrap();
            write("openapi/values.yaml", FIRST_VALUES_SCHEMA);
        }
        let mut database = stateful_set("db");
        database["spec"]["volumeClaimTemplates"][0]["metadata"]["labels"] =
            json!({"app.kubernetes.io/instance": "{{ .Release.Name }}"});
        if version == DELETING_VERSION {
            database["spec"]["persistentVolumeClaimRetentionPolicy"] = json!({"whenDeleted": "Delete"});
        }
        write("templates/db.yaml", &format!("{database:#}"));
    }
    packages
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Extension {
    ValuesFromObject,
    RestartOnChange,
    WaitForObject,
    ImageMirror,
    WebhookCertificate,
    ResizeVolumes,
    PodDefaults,
    IngressToHttpRoute,
}

impl Extension {
    fn entry(self) -> Value {
        let reading = |name: &str, settings: Value| {
            let mut entry = extension(name, &settings);
            entry["permissions"] = json!([{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch"]}]);
            entry
        };
        let objects = |name: &str| json!({"objects": [{"kind": "ConfigMap", "name": name}]});
        match self {
            Self::ValuesFromObject => {
                let value = json!({"kind": "ConfigMap", "name": SOURCE, "field": "/data/dsn", "to": "/dsn"});
                reading("values-from-object", json!({"values": [value]}))
            }
            Self::RestartOnChange => reading("restart-on-change", objects(SOURCE)),
            Self::WaitForObject => reading("wait-for-object", objects(AWAITED)),
            Self::ImageMirror => extension("image-mirror", &json!({"mirrors": {"example.com": "mirror.example.com"}})),
            Self::WebhookCertificate => extension(
                "webhook-certificate",
                &json!({"service": "web", "secretName": "certificate", "optional": true}),
            ),
            Self::ResizeVolumes => resize("db", "2Gi"),
            Self::PodDefaults => extension("pod-defaults", &json!({"resources": {"requests": {"memory": "64Mi"}}})),
            Self::IngressToHttpRoute => extension("ingress-to-httproute", &json!({"gateway": {"name": "edge"}})),
        }
    }
}

fn extension(name: &str, settings: &Value) -> Value {
    json!({"packageName": name, "packageVersion": "1.0.0", "settings": settings})
}

/// A patch that adds a key to the ConfigMap `config`.
pub(super) fn config_patch(key: &str) -> Value {
    json!({"target": {"kind": "ConfigMap", "name": "config"}, "patch": format!("data: {{{key}: text}}")})
}

fn resize(stateful_set: &str, size: &str) -> Value {
    extension("resize-volumes", &json!({"statefulSet": stateful_set, "size": size}))
}

/// The body of a script that sets an ordinary value and writes [`STAMP`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ModeScript {
    SetsMode,
    SetsNothing,
}

/// A spec that cannot be applied, and so must change nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mistake {
    /// Larger volumes, together with a patch that matches nothing.
    ResizeWithBadPatch,
    /// Larger volumes for the StatefulSet of Helm's release.
    ResizeNeighbour,
    /// A value that the schema rejects.
    InvalidValue,
}

/// The fields that the model predicts, by the name of their object. A field that is not listed can have any value.
pub(super) type Objects = BTreeMap<String, Value>;

/// What the users have asked for.
#[derive(Clone, Debug, Default)]
pub(super) struct Desired {
    pub(super) version: u8,
    /// `None` for the operator's folder.
    pub(super) repository: Option<&'static str>,
    pub(super) release_name: Option<&'static str>,
    /// The version of the CRD when the policy became `Create`. Otherwise the policy is `Replace`.
    pub(super) kept_crd: Option<u8>,
    /// Differs in each change, so that the objects show when the change is applied.
    pub(super) word: usize,
    /// How often the setting `apiKey` was replaced. No rollback leads back past that.
    pub(super) key_changes: usize,
    /// The name of the inline hook that generates the password.
    pub(super) password_script: Option<&'static str>,
    /// Whether a setting overrides that password.
    pub(super) has_given_login: bool,
    /// Where [`VAULT_SCRIPT`] keeps its password, if it is attached.
    pub(super) vault_path: Option<&'static str>,
    pub(super) mode_script: Option<ModeScript>,
    pub(super) has_delete_hook: bool,
    pub(super) has_revision_hooks: bool,
    pub(super) has_component: bool,
    /// Whether the chart has a `post-install` and `pre-upgrade` hook that fails.
    pub(super) fails: bool,
    /// Whether a patch and [`EDIT_SCRIPT`] are attached.
    pub(super) has_patch: bool,
    pub(super) extensions: BTreeSet<Extension>,
    /// How often the ConfigMap [`SOURCE`] was edited.
    pub(super) source_edits: usize,
    pub(super) has_settings_from: bool,
    pub(super) has_resource_requests: bool,
    /// Whether an autoscaler has given the StatefulSet a second replica.
    pub(super) is_scaled: bool,
    /// Whether a user has edited the field that drift detection ignores.
    pub(super) has_edited_note: bool,
    /// Whether the values break the schema, and its validation is off.
    pub(super) skips_validation: bool,
    pub(super) omits_shared: bool,
    /// Whether the chart renders [`IMPORTED`].
    pub(super) has_import: bool,
    /// Whether the Pods of `web` have a random label.
    pub(super) has_trigger: bool,
    /// Whether it has the value that only the release before an adoption is given.
    pub(super) has_legacy_value: bool,
    /// Whether the ConfigMap [`SWITCH`] exists.
    pub(super) has_switch: bool,
    /// Whether the operator's configuration requires a mirror for the image of the StatefulSet.
    pub(super) has_required_mirror: bool,
    pub(super) mistake: Option<Mistake>,
}

impl Desired {
    pub(super) fn has(&self, extension: Extension) -> bool {
        self.extensions.contains(&extension)
    }

    pub(super) fn source_data(&self) -> Value {
        json!({"dsn": format!("dsn-{}", self.source_edits), "region": "north"})
    }

    pub(super) fn crd_policy(&self) -> &'static str {
        if self.kept_crd.is_some() { "Create" } else { "Replace" }
    }

    /// The ConfigMap that the settings select for a binding.
    fn chosen(&self) -> &'static str {
        if self.word.is_multiple_of(2) { SOURCE } else { SCRATCH }
    }

    pub(super) fn api_key(&self) -> String {
        format!("{CANARY}-{}", self.key_changes)
    }

    pub(super) fn values(&self) -> Value {
        let is_invalid = self.skips_validation || self.mistake == Some(Mistake::InvalidValue);
        let tier = if is_invalid { json!(true) } else { json!("first") };
        let mut values = json!({"word": format!("word-{}", self.word), "apiKey": self.api_key(), "shared": !self.omits_shared, "tier": tier});
        // It differs in each change, so that every plan has an old and a new secret. No object has it, so a rollback passes.
        values["webhookSecret"] = format!("{CANARY}-hook-{}", self.word).into();
        values["chosen"] = self.chosen().into();
        values["fails"] = self.fails.into();
        values["rolls"] = self.has_trigger.into();
        values["exposed"] = self.has(Extension::IngressToHttpRoute).into();
        values["imports"] = self.has_import.into();
        if self.has_legacy_value {
            values["legacy"] = "kept".into();
        }
        if self.mode_script.is_some() {
            values["account"] = json!({"owner": "sales"});
        }
        if self.has_given_login {
            values["account"]["login"] = GIVEN_LOGIN.into();
        }
        values
    }

    /// The content of a file for `--attach`.
    pub(super) fn attachments(&self) -> Value {
        let password = self.password_script.map(|name| json!({"name": name, "script": PASSWORD_SCRIPT}));
        let mode = self.mode_script.map(|script| {
            let body = if script == ModeScript::SetsMode { SETS_MODE } else { "" };
            let script =
                format!("import {{ hook }} from 'barbless'; hook('set', {{ beforeHelm: 20 }}, (ctx) => {{ {body} }});");
            let permission = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["create", "patch"]});
            json!({"name": "mode", "script": script, "permissions": [permission]})
        });
        let cleanup = self.has_delete_hook.then(|| {
            let permission = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["delete"]});
            json!({"name": "cleanup", "script": DELETE_SCRIPT, "permissions": [permission]})
        });
        let revisions = self.has_revision_hooks.then(|| {
            let permission = json!({"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch", "create", "patch"]});
            json!({"name": "revisions", "script": REVISION_SCRIPT, "permissions": [permission]})
        });
        let editor = self.has_patch.then(|| {
            let imports = json!({"lib/text.js": "export const text = 'imported';"});
            json!({"name": "editor", "script": EDIT_SCRIPT, "fileName": "editor.js", "imports": imports})
        });
        let component = self.has_component.then(component::entry);
        let vault = self.vault_path.map(|path| {
            let permission = json!({"apiGroups": [""], "kinds": ["Secret"], "verbs": ["apply"], "names": ["vault"]});
            json!({"name": "vault", "script": VAULT_SCRIPT.replace("PATH", path), "permissions": [permission]})
        });
        let hooks =
            Vec::from_iter([password, vault, mode, cleanup, revisions, editor, component].into_iter().flatten());
        let resizes = matches!(self.mistake, Some(Mistake::ResizeWithBadPatch | Mistake::ResizeNeighbour));
        let is_replaced = |it: &&Extension| resizes && **it == Extension::ResizeVolumes;
        let mut extensions = Vec::from_iter(self.extensions.iter().filter(|it| !is_replaced(it)).map(|it| it.entry()));
        let mut patches = Vec::from_iter(self.has_patch.then(|| config_patch("reviewed")));
        match self.mistake {
            Some(Mistake::ResizeWithBadPatch) => {
                extensions.push(resize("db", "3Gi"));
                patches.push(json!({"target": {"kind": "DaemonSet"}, "patch": "metadata: {labels: {a: b}}"}));
            }
            Some(Mistake::ResizeNeighbour) => extensions.push(resize(NEIGHBOUR, "3Gi")),
            Some(Mistake::InvalidValue) | None => {}
        }
        json!({"patches": patches, "hooks": hooks, "extensions": extensions})
    }

    /// The operator's configuration.
    pub(super) fn configuration(&self) -> Value {
        let permissions = json!([
            {"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch"]},
            {"apiGroups": ["apiextensions.k8s.io"], "kinds": ["CustomResourceDefinition"], "verbs": ["apply"], "cluster": true},
            {"apiGroups": ["gateway.networking.k8s.io"], "kinds": ["HTTPRoute"], "verbs": ["apply"]},
        ]);
        let grant = json!({"packages": ["*"], "permissions": permissions, "attachments": "Approved", "takeOver": true});
        let rule = json!({"packages": ["*"], "attach": [extension("image-mirror", &json!({"mirrors": {"docker.io": "hub.test"}}))]});
        let required = Vec::from_iter(self.has_required_mirror.then_some(rule));
        json!({"kind": "OperatorConfiguration", "enforcement": "enforce", "grants": [grant], "extensions": required})
    }

    /// The spec as a repository has it.
    pub(super) fn spec(&self) -> Value {
        let source = json!({"kind": "ConfigMap", "name": SOURCE, "valuesKey": "region", "targetPath": "region"});
        let request = json!({"kind": "Deployment", "name": "web", "replicas": 2});
        let mut spec = self.attachments();
        spec["packageName"] = "shop".into();
        if let Some(repository) = self.repository {
            spec["packageRepositoryName"] = repository.into();
        }
        spec["packageVersion"] = format!("{}.0.0", self.version).into();
        spec["settings"] = self.values();
        spec["settingsFrom"] = Value::from_iter(self.has_settings_from.then_some(source));
        spec["resourceRequests"] = Value::from_iter(self.has_resource_requests.then_some(request));
        spec["driftDetection"] =
            json!({"mode": "Correct", "ignore": [{"object": "ConfigMap/config", "field": ".data.note"}]});
        spec["release"] = json!({
            "name": self.release_name, "crds": self.crd_policy(), "historyLimit": HISTORY_LIMIT,
            "wait": self.word.is_multiple_of(2), "timeout": "10m", "skipSchemaValidation": self.skips_validation,
        });
        spec["update"] = Value::Null;
        spec
    }

    pub(super) fn objects(&self) -> Objects {
        let size = if self.has(Extension::ResizeVolumes) { "2Gi" } else { "1Gi" };
        let replicas = if self.is_scaled { 2 } else { 1 };
        let database_image = if self.has_required_mirror { "hub.test/library/db" } else { "db" };
        let config = json!({
            "version": format!("{}.0.0", self.version),
            "release": self.release_name.unwrap_or("app"),
            "word": self.values()["word"],
            "mode": if self.mode_script == Some(ModeScript::SetsMode) { "debug" } else { "normal" },
            "dsn": if self.has(Extension::ValuesFromObject) { self.source_data()["dsn"].clone() } else { "none".into() },
            "region": if self.has_settings_from { "north" } else { "none" },
            "realm": if self.version == 2 { "main" } else { "none" },
            "legacy": if self.has_legacy_value { "kept" } else { "none" },
            "note": if self.has_edited_note { "edited" } else { "rendered" },
            "reviewed": self.has_patch.then_some("text"),
            "edited": self.has_patch.then_some("imported"),
            "sealed": self.has_component.then_some("component"),
            "unreviewed": null,
        });
        let web = json!({
            "image": if self.has(Extension::ImageMirror) { "mirror.example.com/web" } else { "example.com/web" },
            "replicas": if self.has_resource_requests { 2 } else { 1 },
            "restartsOnChange": self.has(Extension::RestartOnChange),
            "memory": self.has(Extension::PodDefaults).then_some("64Mi"),
        });
        let generated = json!({"isGenerated": true});
        let of_script = if self.password_script.is_some() { generated.clone() } else { json!({}) };
        let given = |text: &str| json!({"value": BASE64_STANDARD.encode(text)});
        let mut crd = json!({"description": format!("version {}", self.kept_crd.unwrap_or(self.version))});
        if self.kept_crd.is_none() {
            crd["title"] = json!(self.has_patch.then_some("imported"));
        }
        let mut objects = vec![
            ("config", config),
            ("login", if self.has_given_login { given(GIVEN_LOGIN) } else { of_script.clone() }),
            ("spare", if self.version == 2 { of_script } else { given("unset") }),
            ("token", generated.clone()),
            ("api", json!({"key": BASE64_STANDARD.encode(self.api_key())})),
            (CRD, crd),
            ("data", json!({"size": "1Gi"})),
            ("web", web),
            ("db", json!({"size": size, "replicas": replicas, "image": database_image})),
            ("state-db-0", json!({"size": size})),
        ];
        objects.extend(self.is_scaled.then(|| ("state-db-1", json!({"size": size}))));
        objects.extend(self.vault_path.map(|_| ("vault", generated.clone())));
        objects.extend(self.has(Extension::WebhookCertificate).then_some(("certificate", generated)));
        objects.extend(self.has(Extension::IngressToHttpRoute).then(|| (ROUTE, json!({"hostnames": ["shop.test"]}))));
        objects.extend((!self.omits_shared).then(|| (SHARED, json!({"user": "app"}))));
        objects.extend(self.has_import.then(|| (IMPORTED, json!({"user": "app"}))));
        objects.extend((!self.has_switch).then(|| ("extra", json!({}))));
        objects.extend((self.mode_script == Some(ModeScript::SetsMode)).then(|| (STAMP, json!({"mode": "debug"}))));
        objects.extend(self.has_component.then(|| (component::SEAL, json!({"by": "component"}))));
        let announced = json!({"word": self.values()["word"], "chosen": self.chosen()});
        objects.extend(self.has_revision_hooks.then_some((ANNOUNCED, announced)));
        objects.into_iter().map(|(name, fields)| (name.to_owned(), fields)).collect()
    }
}

/// The data of a Secret, unless it is the chart's default or a user's value.
pub(super) fn generated_data(object: &Value) -> Option<&Value> {
    let data = &object["data"];
    let is_given =
        ["unset", GIVEN_LOGIN].iter().any(|it| data["value"] == BASE64_STANDARD.encode(it)) || data["key"].is_string();
    (object["kind"] == "Secret" && !is_given).then_some(data)
}

/// Whether a live object has the fields that [`Desired::objects`] predicts.
pub(super) fn has_fields(object: &Value, predicted: &Value) -> bool {
    let actual = fields(object);
    predicted.as_object().unwrap().iter().all(|(key, value)| actual[key] == *value)
}

pub(super) fn fields(object: &Value) -> Value {
    let spec = &object["spec"];
    let image = &spec["template"]["spec"]["containers"][0]["image"];
    let size = |claim: &Value| claim["spec"]["resources"]["requests"]["storage"].clone();
    match object["kind"].as_str().unwrap() {
        "Secret" => json!({
            "isGenerated": generated_data(object).is_some(),
            "key": object["data"]["key"],
            "value": object["data"]["value"],
        }),
        "CustomResourceDefinition" => spec["versions"][0]["schema"]["openAPIV3Schema"].clone(),
        "PersistentVolumeClaim" => json!({"size": size(object)}),
        "StatefulSet" => {
            json!({"size": size(&spec["volumeClaimTemplates"][0]), "replicas": spec["replicas"], "image": image})
        }
        "Deployment" => json!({
            "image": image,
            "replicas": spec["replicas"],
            "restartsOnChange": spec["template"]["metadata"]["annotations"][RESTART_ANNOTATION].is_string(),
            "memory": spec["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"],
        }),
        "HTTPRoute" => spec.clone(),
        _ => object["data"].clone(),
    }
}
