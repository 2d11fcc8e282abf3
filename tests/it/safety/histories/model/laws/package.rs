//! A database with a migration Job, as a plain chart and as a package with hooks.

use barbless_package::package::PackageSource;
use serde_json::json;

use super::super::package::version_name;

/// The Pods of this version never become ready.
pub(super) const BROKEN_VERSION: u8 = 3;
/// The plain chart has a settings schema in this version.
pub(super) const STRICT_VERSION: u8 = 4;
/// With this setting, the Pods of no version become ready.
pub(super) const BROKEN_WORD: u8 = 99;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flavor {
    Chart,
    /// A schedule stores the time, which no template reads. A watch copies the tenant, which they do read.
    /// That hook also watches a kind of the package's own. Another hook derives the image, and an action runs a Job.
    /// The runs of a further watch have a valid operation, and one that is malformed, not granted, too large or on a foreign object.
    /// A last watch always answers "not yet". A controller with a finalizer keeps a ledger of orders.
    /// The value of a hook that differs in each version keeps an object. That hook and a delete hook fail on request.
    /// On request, a hook writes a Secret with a password that it keeps at the path of a setting. Another applies a ConfigMap
    /// with the key that a setting names.
    WithHooks,
}

impl Flavor {
    pub(super) fn package_name(self) -> &'static str {
        match self {
            Self::Chart => "chart",
            Self::WithHooks => "hooked",
        }
    }
}

pub(super) fn feature_hook(version: u8) -> String {
    format!("feature-{version}")
}

const TEMPLATE: &str = r#"
{{- $state := printf "%s %v %v" (substr 0 1 .Chart.Version) .Values.word ((.Values.internal).tenant | default "0") }}
{{- $run := ternary "hang" "succeed" (or (eq .Chart.Version "3.0.0") (eq .Values.word "99")) }}
{{- if and .Values.guarded (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "data") }}
{{- if not (lookup "v1" "Secret" .Release.Namespace "login") }}{{ fail "the volume has no password" }}{{ end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {name: config, labels: {app.kubernetes.io/instance: app}, annotations: {author: chart}}
data: {state: "{{ $state }}"}
{{- if not .Values.external }}
---
apiVersion: v1
kind: Secret
metadata: {name: login}
data:
  password: {{ with lookup "v1" "Secret" .Release.Namespace "login" }}{{ .data.password }}{{ else }}{{ randAlphaNum 16 | b64enc }}{{ end }}
{{- end }}
{{- if .Values.worker }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: worker, annotations: {devcluster.barbless.dev/run: hang}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: work}]}}}
{{- end }}
{{- if (.Values.internal).feature }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: feature}}
{{- end }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, labels: {app.kubernetes.io/instance: app}}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ .Values.set | default "db" }}, labels: {app.kubernetes.io/instance: app}}
spec:
  serviceName: db
  selector: {matchLabels: {app.kubernetes.io/instance: app}}
  template:
    metadata: {labels: {app.kubernetes.io/instance: app}}
    spec: {containers: [{name: main, image: db}]}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}, annotations: {devcluster.barbless.dev/run: {{ $run }} }}
    spec: {containers: [{name: main, image: "{{ .Values.image }}:{{ .Chart.Version }}"}]}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
  annotations:
    state: "{{ $state }}"
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback,pre-delete
    helm.sh/hook-delete-policy: before-hook-creation{{ if ne .Chart.Version "1.0.0" }},hook-succeeded,hook-failed{{ end }}
    devcluster.barbless.dev/run: hang
spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: migrate}]}}}
"#;

const CRD: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: baskets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Basket, plural: baskets}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
";

const SETTINGS_SCHEMA: &str = "{type: object, additionalProperties: true, properties: {word: {type: string}}}";

const HOOKS: &str = r#"
import { hook } from "barbless";
hook("tick", { schedule: [{ name: "often", crontab: "@every 1s" }] }, (ctx) => ctx.values.set("/internal/time", Date.now()));
hook("mirror", { beforeHelm: 1 }, ({ values }) => values.set("/image", `mirror${values.get("/word")}/${values.get("/image")}`));
hook("vault", { beforeHelm: 2 }, ({ values, patches }) => {
  if (!values.get("/vault")) return;
  const path = `/internal/${values.get("/vault")}Password`;
  const password = values.get(path) ?? crypto.randomUUID();
  values.set(path, password);
  patches.apply({ apiVersion: "v1", kind: "Secret", metadata: { name: "vault" }, stringData: { password } });
});
hook("badge", { beforeHelm: 3 }, ({ values, patches }) => {
  const key = values.get("/badge");
  if (key) patches.apply({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "badge" }, data: { [key]: "yes" } });
});
hook("backup", { actions: [{ name: "backup" }] }, (ctx) => {
  const template = { spec: { restartPolicy: "Never", containers: [{ name: "main", image: "dump" }] } };
  ctx.runJob({ apiVersion: "batch/v1", kind: "Job", metadata: { name: "backup" }, spec: { template, suspend: true } });
});
const source = { name: "tenant", apiVersion: "v1", kind: "ConfigMap", nameSelector: { matchNames: ["tenant"] } };
const baskets = { name: "baskets", apiVersion: "example.com/v1", kind: "Basket" };
hook("copy", { kubernetes: [source, baskets] }, (ctx) => {
  const data = ctx.snapshot("tenant")[0].data;
  ctx.values.set("/internal/tenant", data.number);
  ctx.values.set("/internal/unused", data.unused ?? "");
});
const orders = { name: "orders", apiVersion: "v1", kind: "ConfigMap", labelSelector: { matchLabels: { order: "yes" } } };
const receipts = { ...source, name: "receipts", nameSelector: { matchNames: ["receipt"] }, owned: true };
hook("serve", { kubernetes: [{ ...orders, forEach: true, finalizer: "example.com/ledger" }, receipts] }, (ctx) => {
  const { metadata: { name, uid, deletionTimestamp }, data } = ctx.object();
  if (!data.number) throw new Error("it has no number");
  ctx.patches.mergePatch({ apiVersion: "v1", kind: "ConfigMap", name: "ledger" }, { data: { [name]: deletionTimestamp ? null : "open" } });
  const metadata = { name: "receipt", ownerReferences: [{ apiVersion: "v1", kind: "ConfigMap", name, uid }] };
  const receipt = { apiVersion: "v1", kind: "ConfigMap", metadata, data: { ...data, word: ctx.values.get("/word") } };
  if (name === "order") ctx.patches.apply(receipt, { force: true });
});
const changes = { ...source, executeHookOnSynchronization: false };
hook("FEATURE", { kubernetes: [{ ...source, queue: "feature" }] }, (ctx) => {
  if (ctx.snapshot("tenant")[0].data.fails === "synchronization") throw new Error("no feature");
  ctx.values.set("/internal/feature", true);
});
hook("farewell", { beforeDeleteHelm: 1, kubernetes: [{ ...changes, executeHookOnEvent: [] }] }, (ctx) => {
  if (ctx.snapshot("tenant")[0].data.fails === "deletion") throw new Error("no farewell");
});
hook("wait", { kubernetes: [changes] }, (ctx) => ctx.notYet("it never ends", 3600));
const events = { ...source, queue: "spoil", allowFailure: true, executeHookOnSynchronization: false };
hook("spoil", { kubernetes: [events] }, (ctx) => {
  const { number, unused = 0 } = ctx.snapshot("tenant")[0].data;
  const kind = (Number(number) + Number(unused)) % 4;
  const tenant = { apiVersion: "v1", kind: "ConfigMap", name: "tenant" };
  ctx.patches.mergePatch(tenant, { data: { spoiled: "yes" } }, { ignoreHookError: kind !== 2 });
  if (kind === 0) ctx.patches.create({ apiVersion: "v1", kind: "ConfigMap", metadata: {} });
  if (kind === 1) ctx.patches.delete({ apiVersion: "v1", kind: "PersistentVolumeClaim", name: "data" });
  if (kind === 2) ctx.patches.mergePatch(tenant, { a: Array(50000).fill({ "": 0 }) });
  if (kind === 3) ctx.patches.mergePatch({ ...tenant, name: "foreign" }, { data: { a: "b" } }, { ignoreHookError: true });
  throw new Error("it fails");
});
"#;

pub(super) fn permissions() -> serde_json::Value {
    json!([
        {"apiGroups": [""], "kinds": ["Secret", "ConfigMap", "PersistentVolumeClaim"], "verbs": ["watch"]},
        {"apiGroups": [""], "kinds": ["Secret"], "verbs": ["apply"], "names": ["vault"]},
        {"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["patch"]},
        {"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["apply"], "names": ["receipt", "badge"]},
        {"apiGroups": ["batch"], "kinds": ["Job"], "verbs": ["create", "watch"]},
        {"apiGroups": ["example.com"], "kinds": ["Basket"], "verbs": ["watch"]},
        {"apiGroups": ["apiextensions.k8s.io"], "kinds": ["CustomResourceDefinition"], "verbs": ["apply"], "cluster": true},
    ])
}

/// Each flavor has a folder of its own, because an operator reads all of its packages when it starts.
pub(super) fn publish() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for flavor in [Flavor::Chart, Flavor::WithHooks] {
        let last = if flavor == Flavor::Chart { STRICT_VERSION } else { BROKEN_VERSION };
        for version in 1..=last {
            let name = flavor.package_name();
            let chart = json!({"apiVersion": "v2", "name": name, "version": version_name(version)});
            let mut source = PackageSource::new()
                .with("Chart.yaml", &chart.to_string())
                .with("values.yaml", "image: web")
                .with("templates/all.yaml", TEMPLATE);
            if flavor == Flavor::WithHooks {
                let manifest = json!({"permissions": permissions(), "continueAfterFailure": [feature_hook(version)]});
                let hooks = HOOKS.replace("FEATURE", &feature_hook(version));
                source = source.with("package.yaml", &manifest.to_string()).with("hooks/values.js", &hooks);
                source = source.with("crds/basket.yaml", CRD);
            }
            if version == STRICT_VERSION {
                source = source.with("openapi/settings.yaml", SETTINGS_SCHEMA);
            }
            for (path, bytes) in source.iter() {
                let path = folder.path().join(name).join(name).join(version_name(version)).join(path);
                std::fs::create_dir_all(path.parent().unwrap()).unwrap();
                std::fs::write(path, bytes).unwrap();
            }
        }
    }
    folder
}
