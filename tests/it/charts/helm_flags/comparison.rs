//! Runs one command line with Helm and with Barbless, each on a cluster of its own, and compares the outcomes.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Output, Stdio};
use std::sync::{Arc, Mutex};

use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::IntoResponse as _;
use barbless_cluster::Cluster;
use barbless_package::identity::ObjectRef;
use serde_json::{Value, json};

use crate::charts::{chart, pack, write};
use crate::support::chart_server::{ChartServer, LOGIN, archive, entry, index};
use crate::support::tls::with_tls;
use crate::support::{OperatorEnv, TestCluster, isolated_command, skip_without, text};

const CONFIG: &str = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: "{{ .Release.Name }}-config"}
data:
  values: {{ toJson .Values | quote }}
  release: "{{ .Release.Namespace }} {{ .Release.Revision }} {{ .Release.IsUpgrade }}"
  word: "{{ .Values.word }}"
  cluster: "{{ .Capabilities.APIVersions.Has "example.com/v9" }} {{ eq .Capabilities.KubeVersion.Minor "20" }}"
"#;
const HOOK: &str = r#"apiVersion: v1
kind: ConfigMap
metadata:
  name: "{{ .Release.Name }}-hook"
  annotations: {helm.sh/hook: "pre-install,pre-upgrade,pre-rollback"}
data: {revision: "{{ .Release.Revision }}"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: "{{ .Release.Name }}-bye", annotations: {helm.sh/hook: post-delete}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: "{{ .Release.Name }}-test", annotations: {helm.sh/hook: test}}
"#;
/// Neither of the two ever becomes ready.
const WORKLOADS: &str = r#"{{- define "pod" }}
    metadata: {labels: {a: b}, annotations: {devcluster.barbless.dev/run: hang}}
    spec: {restartPolicy: {{ . }}, containers: [{name: c, image: example.com/c}]}
{{- end }}
{{- if .Values.hang }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: "{{ .Release.Name }}"}
spec:
  selector: {matchLabels: {a: b}}
  template: {{ include "pod" "Always" }}
{{- else if .Values.job }}
apiVersion: batch/v1
kind: Job
metadata: {name: "{{ .Release.Name }}"}
spec:
  template: {{ include "pod" "Never" }}
{{- end }}
"#;
const CRD: &str = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: kites.example.com}, \
    spec: {group: example.com, scope: Namespaced, names: {kind: Kite, plural: kites}, \
    versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";

/// A command line, what Helm does with it, and so what Barbless has to do.
pub(super) struct Step {
    /// Leading `NAME=value` words are variables. `API`, `REPOSITORY` and `REGISTRY` stand for addresses.
    pub(super) line: String,
    pub(super) succeeds: bool,
    /// Texts that standard output has, or lacks if they start with `!`.
    pub(super) shows: &'static [&'static str],
}

pub(super) struct Comparison {
    helm: Side,
    barbless: Side,
    /// It needs a login.
    _server: ChartServer,
    repository: String,
    registry: String,
}

impl Comparison {
    /// `None` if Helm is missing.
    pub(super) async fn start() -> Option<Self> {
        if skip_without("helm") {
            return None;
        }
        let challenge = || (StatusCode::UNAUTHORIZED, [("www-authenticate", "Basic realm=test")]).into_response();
        let server = ChartServer::start(move |_, login| (login != LOGIN).then(challenge)).await;
        let entries = ["1.0.0", "1.1.0", "2.0.0-rc.1"].map(|version| {
            let archive = archive(version, "remote");
            server.put(&format!("/{version}.tgz"), archive.clone());
            entry(version, &format!("{version}.tgz"), &archive)
        });
        server.put("/index.yaml", index(&entries));
        server.push_chart("charts/web", "1.0.0", &archive("1.0.0", "image"));
        let (address, certificate) = with_tls(&server.host, "127.0.0.1").await;
        let comparison = Self {
            helm: Side::start("helm").await,
            barbless: Side::start(env!("CARGO_BIN_EXE_barbless")).await,
            repository: format!("https://{address}"),
            registry: server.host.clone(),
            _server: server,
        };
        for side in comparison.sides() {
            let url = format!("http://{}", comparison.registry);
            let added =
                json!({"repositories": [{"name": "team", "url": url, "username": "user", "password": "secret"}]});
            let login = json!({"auths": {&comparison.registry: {"auth": LOGIN.trim_start_matches("Basic ")}}});
            for (path, content) in [
                ("repository.crt", certificate.clone()),
                ("configured/repositories.yaml", added.to_string()),
                ("configured/registry/config.json", login.to_string()),
                ("indexes/team-index.yaml", index(&entries)),
            ] {
                write(&side.env.path(path), content.as_bytes());
            }
        }
        Some(comparison)
    }

    fn sides(&self) -> [&Side; 2] {
        [&self.helm, &self.barbless]
    }

    /// Writes the field `data.word` of a ConfigMap in both clusters, as another manager.
    pub(super) async fn edit(&self, name: &str) {
        let object =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"word": "edited"}});
        for Side { env, .. } in self.sides() {
            let (method, path) = match env.config_map(name).await {
                Value::Null => ("POST", "configmaps?fieldManager=editor".to_owned()),
                _ => ("PATCH", format!("configmaps/{name}?fieldManager=editor")),
            };
            env.send(method, "api/v1", &path, &object).await.unwrap();
        }
    }

    pub(super) async fn run(&self, Step { line, succeeds, shows }: &Step) {
        let line = line
            .replace("REPOSITORY ", &format!("{} ", self.repository))
            .replace("//REGISTRY", &format!("//{}", self.registry));
        let command = command_of(&line);
        let confirms = matches!(command, "install" | "upgrade" | "uninstall" | "rollback");
        // The development cluster has no OpenAPI document.
        let skips_validation = matches!(command, "install" | "upgrade");
        let lines = [
            format!("{line}{}", if skips_validation { " --disable-openapi-validation" } else { "" }),
            format!("{line}{}", if confirms { " --yes" } else { "" }),
        ];
        let outputs = tokio::join!(self.helm.run(&lines[0]), self.barbless.run(&lines[1]));
        let mut outcomes = Vec::new();
        for (side, output) in self.sides().into_iter().zip([outputs.0, outputs.1]) {
            let stdout = text(&output.stdout);
            let context = format!("{} {line}\n{stdout}{}", side.program, text(&output.stderr));
            assert_eq!(output.status.success(), *succeeds, "{context}");
            for expected in *shows {
                let word = expected.trim_start_matches('!');
                assert_eq!(stdout.contains(word), word == *expected, "{expected}: {context}");
            }
            outcomes.push(match command {
                "template" => json!(objects_in(&stdout)),
                _ => {
                    json!({"objects": side.objects().await, "users": std::mem::take(&mut *side.users.lock().unwrap())})
                }
            });
        }
        assert_eq!(outcomes[0], outcomes[1], "Helm and Barbless differ after: {line}");
    }

    pub(super) async fn run_barbless(&self, line: &str) -> Output {
        self.barbless.run(line).await
    }
}

/// The first word that is no variable.
pub(super) fn command_of(line: &str) -> &str {
    line.split(' ').find(|it| !it.contains('=')).unwrap()
}

pub(super) fn helm_output(line: &str) -> String {
    text(&isolated_command("helm").args(line.split(' ')).output().unwrap().stdout)
}

fn objects_in(manifest: &str) -> BTreeSet<String> {
    // Helm prints what it has pulled to standard output.
    let documents = manifest.split("---\n").map(|it| serde_saphyr::from_str::<Value>(it).unwrap());
    documents.filter(|it| it["kind"].is_string()).map(|it| it.to_string()).collect()
}

struct Side {
    program: &'static str,
    env: OperatorEnv,
    api: String,
    /// The credentials and the impersonation of the requests since the last step.
    users: Arc<Mutex<BTreeSet<String>>>,
}

impl Side {
    async fn start(program: &'static str) -> Self {
        let api = TestCluster::start(barbless_devcluster::Config::default()).await;
        let env = OperatorEnv { cluster: Cluster::new(api.client()), api, folder: tempfile::tempdir().unwrap() };
        let users = Arc::<Mutex<BTreeSet<String>>>::default();
        let seen = Arc::clone(&users);
        let router = env.api.router().layer(axum::middleware::map_request(move |mut request: Request| {
            let names = ["authorization", "impersonate-user", "impersonate-group"];
            let values = names.map(|name| request.headers_mut().remove(name));
            seen.lock().unwrap().insert(format!("{values:?}"));
            std::future::ready(request)
        }));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, certificate) = with_tls(&listener.local_addr().unwrap().to_string(), "api.example.com").await;
        tokio::spawn(axum::serve(listener, router).into_future());
        let api = format!("https://{address}");
        for (file, user) in [("kubeconfig", "usual"), ("other-kubeconfig", "other")] {
            write(&env.path(file), kubeconfig(&api, user).to_string().as_bytes());
        }
        write(&env.path("api.crt"), certificate.as_bytes());
        write_inputs(&env.path(""));
        env.request("POST", "/api/v1/namespaces", &json!({"metadata": {"name": "shop"}})).await.unwrap();
        Self { program, env, api, users }
    }

    async fn run(&self, line: &str) -> Output {
        let line = line.replace("=API ", &format!("={} ", self.api));
        let mut words = line.split(' ').peekable();
        let mut command = tokio::process::Command::from(isolated_command(self.program));
        command.env("KUBECONFIG", "kubeconfig").env("NO_PROXY", "127.0.0.1").env("HOME", self.env.path(""));
        for name in ["XDG_CACHE_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "DOCKER_CONFIG"] {
            command.env_remove(name);
        }
        while let Some(variable) = words.next_if(|it| it.contains('=')) {
            command.envs(variable.split_once('='));
        }
        command.args(words).current_dir(self.env.path("")).stdin(Stdio::null()).output().await.unwrap()
    }

    /// The data of each object, or the status of a release record.
    async fn objects(&self) -> BTreeMap<String, Value> {
        let mut objects = BTreeMap::new();
        for (api_version, kind) in [
            ("v1", "Namespace"),
            ("v1", "ConfigMap"),
            ("v1", "Secret"),
            ("apps/v1", "Deployment"),
            ("batch/v1", "Job"),
            ("apiextensions.k8s.io/v1", "CustomResourceDefinition"),
        ] {
            let any = ObjectRef::of(&json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "any"}}));
            for object in self.env.cluster.list(&any.unwrap().gvk, None, "").await.unwrap() {
                let content = if kind == "Secret" { &object["metadata"]["labels"]["status"] } else { &object["data"] };
                objects.insert(ObjectRef::of(&object).unwrap().to_string(), content.clone());
            }
        }
        objects
    }
}

/// Each context has a token of its own.
fn kubeconfig(server: &str, user: &str) -> Value {
    let cluster = json!({"server": server, "certificate-authority": "api.crt", "tls-server-name": "api.example.com"});
    let names = ["first", "second"];
    json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "first",
        "clusters": [{"name": "c", "cluster": cluster}],
        "users": names.map(|name| json!({"name": name, "user": {"token": format!("{user}-{name}")}})),
        "contexts": names.map(|name| json!({"name": name, "context": {"cluster": "c", "user": name}})),
    })
}

fn write_inputs(folder: &Path) {
    let files = [
        ("templates/config.yaml", CONFIG),
        ("templates/hooks.yaml", HOOK),
        ("templates/workloads.yaml", WORKLOADS),
        ("templates/NOTES.txt", "Thank you"),
        ("values.yaml", "word: usual"),
        ("values.schema.json", r#"{"properties": {"checked": {"type": "boolean"}}}"#),
    ];
    pack(&chart(folder, "web", &files), &folder.join("web.tgz"));
    chart(folder, "kites", &[("crds/kites.yaml", CRD)]);
    for (path, content) in [("a.yaml", "{a: 1, b: 1}"), ("b.yaml", "b: 2"), ("text", "from a file")] {
        write(&folder.join(path), content.as_bytes());
    }
}
