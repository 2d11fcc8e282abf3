//! `plan`, `install` and `upgrade` show the operator's plan. See `docs/operating/plan.md`.

mod manifests;

use barbless_cluster::{Access, User, crd};
use barbless_package::catalogue::usage::Kind;
use serde_json::{Value, json};

use super::{chart, write};
use crate::support::chart_server::{ChartServer, archive, entry, index};
use crate::support::{OperatorEnv, SECURE, TestCluster, TestOperator, eventually, plain, text};

const RBAC: &str = "rbac.authorization.k8s.io";
const FALLBACK: &str = "WARNING: this plan was made locally";
const PASSWORD: &str = "correct-horse-battery";
const DEPLOYMENT: (&str, &str) = (
    "templates/deployment.yaml",
    "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {a: b}}, \
     template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: 'example.com/c:{{ .Values.tag }}'}]}}}}",
);
const LOGIN: (&str, &str) = (
    "templates/login.yaml",
    "{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: '{{ .Values.password }}'}}",
);
const ROLE: (&str, &str) =
    ("templates/role.yaml", "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: of-chart}}");

/// An operator with the inspect API, on a cluster with RBAC. It sees the user of the commands as an administrator.
struct PlanFixture {
    env: OperatorEnv,
    operator: TestOperator,
    _api: tokio_util::task::AbortOnDropHandle<()>,
}

struct Printed {
    stdout: String,
    stderr: String,
}

fn rule(group: &str, resources: &[&str], verbs: &[&str]) -> Value {
    json!({"apiGroups": [group], "resources": resources, "verbs": verbs})
}

impl PlanFixture {
    /// `configuration` has the fields of the OperatorConfiguration.
    async fn start(mut configuration: Value, flags: &[&str]) -> Self {
        let config = barbless_devcluster::Config { rbac: true, ..Default::default() };
        let env = OperatorEnv::on(TestCluster::start(config).await).await;
        configuration["kind"] = "OperatorConfiguration".into();
        write(&env.path("config.yaml"), configuration.to_string().as_bytes());
        let operator = env.operator_on(env.api.router(), flags).await;
        operator.leads().await;
        let fixture = Self { _api: env.serve(env.api.router()).await, env, operator };
        let token = fixture.user("admin", "ClusterRole", &[rule("*", &["*"], &["*"])]).await;
        write(&fixture.env.path("token"), token.as_bytes());
        fixture
    }

    /// The token of a new ServiceAccount with a Role or ClusterRole. The rules must allow inspecting Applications.
    async fn user(&self, account: &str, kind: &str, rules: &[Value]) -> String {
        let env = &self.env;
        let namespace = env.api.namespace();
        env.send("POST", "api/v1", "serviceaccounts", &json!({"metadata": {"name": account}})).await.unwrap();
        let name = format!("{namespace}-{account}");
        let role =
            json!({"apiVersion": format!("{RBAC}/v1"), "kind": kind, "metadata": {"name": name}, "rules": rules});
        let binding = json!({
            "apiVersion": format!("{RBAC}/v1"), "kind": format!("{kind}Binding"), "metadata": {"name": name},
            "roleRef": {"apiGroup": RBAC, "kind": kind, "name": name},
            "subjects": [{"kind": "ServiceAccount", "name": account, "namespace": namespace}],
        });
        for object in [role, binding] {
            env.cluster.apply_object("test", namespace, &object).await.unwrap();
        }
        let user = User { username: format!("system:serviceaccount:{namespace}:{account}"), ..User::default() };
        let access = Access {
            verb: "get",
            group: crd::GROUP,
            resource: "applications",
            subresource: "inspect",
            namespace,
            name: "",
        };
        eventually("the role to count", async || {
            env.cluster.review_access(&user, access).await.unwrap().then_some(()).ok_or_else(String::new)
        })
        .await;
        let path = format!("serviceaccounts/{account}/token");
        let issued = env.send("POST", "api/v1", &path, &json!({"spec": {}})).await.unwrap();
        issued["status"]["token"].as_str().unwrap().to_owned()
    }

    async fn run(&self, line: &str, code: i32) -> Printed {
        let mut program = self.env.program();
        program.env("BARBLESS_OPERATOR_NAMESPACE", self.env.api.namespace());
        program.env("BARBLESS_OPERATOR_TOKEN_FILE", self.env.path("token")).env("NO_PROXY", "127.0.0.1");
        program.args(line.split_whitespace()).current_dir(self.env.path("")).stdin(std::process::Stdio::null());
        let output = program.output().await.unwrap();
        let printed = Printed { stdout: text(&output.stdout), stderr: text(&output.stderr) };
        assert_eq!(output.status.code(), Some(code), "{line}: {}{}", printed.stdout, printed.stderr);
        printed
    }

    /// The output of a command that has got its plan from the operator.
    async fn planned(&self, line: &str, code: i32) -> String {
        let Printed { stdout, stderr } = self.run(line, code).await;
        assert!(!stdout.contains(FALLBACK) && !stderr.contains("not the operator's"), "{line}: {stdout}{stderr}");
        stdout + &stderr
    }

    /// Posts a draft of the Application `web`, and returns the status and the response.
    async fn post(&self, token: &str, namespace: &str, body: &Value) -> (u16, Value) {
        let address = self.operator.shared.config.https.secure_listen.unwrap();
        barbless_engine::tls::install_provider();
        let client = reqwest::Client::builder().no_proxy().tls_danger_accept_invalid_certs(true).build().unwrap();
        let request = client.post(format!("https://{address}/api/v1/namespaces/{namespace}/applications/web/plan"));
        let response = request.bearer_auth(token).body(body.to_string()).send().await.unwrap();
        (response.status().as_u16(), serde_json::from_slice(&response.bytes().await.unwrap()).unwrap())
    }

    /// The writes of Barbless that took effect, except those for the operator's own Leases and certificates.
    fn writes(&self) -> Vec<String> {
        let is_write = |it: &barbless_devcluster::Request| {
            let is_own =
                it.resource == "leases" || it.name.starts_with("barbless-") || it.resource.ends_with("reviews");
            !["get", "list", "watch"].contains(&it.verb) && !it.dry_run && !is_own && it.manager.starts_with("barbless")
        };
        self.env.api.journal().into_iter().filter(is_write).map(|it| format!("{} {}", it.verb, it.path)).collect()
    }
}

fn mirrored(grant: Value) -> Value {
    let settings = json!({"mirrors": {"example.com": "mirror.example.com"}});
    let mirror = json!({"packageName": "image-mirror", "packageVersion": "1.0.0", "settings": settings});
    json!({"grants": Value::Array(vec![grant]), "extensions": [{"packages": ["*"], "attach": [mirror]}]})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_required_extension_is_in_each_plan_and_is_never_shown_as_undone() {
    let grant = json!({"packages": ["*"], "asApproved": true, "attachments": "Approved"});
    let fixture = PlanFixture::start(mirrored(grant), &[SECURE]).await;
    let env = &fixture.env;
    chart(&env.path("packages"), "web", &[DEPLOYMENT, ROLE]);
    let patch = json!({"patches": [{"target": {"kind": "ConfigMap"}, "patch": "data: {note: patched}"}]});
    write(&env.path("patch.yaml"), patch.to_string().as_bytes());
    let install = "install web packages/web --repository local --set tag=one --attach patch.yaml";

    let before = fixture.writes();
    let shown = fixture.planned(&format!("{install} --dry-run"), 0).await;
    for part in ["image: mirror.example.com/c:one", "required.image-mirror", "note: patched", "Roles", " stages\n"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    assert_eq!(fixture.writes(), before);

    fixture.planned(&format!("{install} --yes"), 0).await;
    assert!(fixture.writes().len() > before.len());
    fixture.planned("plan packages/web --name web", 0).await;
    let changed = fixture.planned("plan packages/web --name web --set tag=two --out plan.json", 3).await;
    let upgrade = "upgrade web packages/web --repository local --set tag=two";
    assert!(fixture.planned(&format!("{upgrade} --dry-run"), 0).await.starts_with(&changed), "{changed}");
    let images = changed.lines().filter(|it| it.trim_start().starts_with(['+', '-']) && it.contains("image: "));
    let images = Vec::from_iter(images.filter_map(|it| it.split("image: ").nth(1)));
    assert_eq!(images, ["mirror.example.com/c:one", "mirror.example.com/c:two"], "{changed}");

    let saved: Value = serde_json::from_slice(&std::fs::read(env.path("plan.json")).unwrap()).unwrap();
    assert_eq!(saved["plan"]["source"], json!({"type": "operator"}));
    fixture.planned(&format!("{upgrade} --plan plan.json"), 0).await;
    let live = env.object("apps/v1", "Deployment", "web").await;
    assert_eq!(live["spec"]["template"]["spec"]["containers"][0]["image"], "mirror.example.com/c:two");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_has_the_platform_and_the_grant_of_the_operator_and_sends_no_http_request() {
    let server = ChartServer::start(|_, _| None).await;
    let grant = json!({
        "packages": ["*"], "extraInterfaces": ["http"], "httpHosts": [server.host], "httpNetworks": ["127.0.0.1/32"],
    });
    let configuration = json!({"platform": {"values": {"domain": "shop.example"}}, "grants": [grant]});
    let fixture = PlanFixture::start(configuration, &[SECURE]).await;
    let env = &fixture.env;
    let script = format!(
        "import {{ hook }} from 'barbless';\n\
         hook('call', {{ beforeHelm: 1 }}, async () => {{ try {{ await fetch('http://{}/'); }} catch {{}} }});",
        server.host
    );
    env.publish(&plain("shop", "1.0.0", &format!("httpHosts: ['{}']", server.host)).with("hooks/call.js", &script));
    let draft = json!({"spec": {"packageName": "shop", "packageVersion": "1.0.0"}});
    let token = std::fs::read_to_string(env.path("token")).unwrap();
    let (status, response) = fixture.post(&token, env.api.namespace(), &draft).await;
    assert_eq!(status, 200, "{response}");
    let review = &response["planned"]["review"];
    assert_eq!(review["hooks"][0]["hook"], "call", "{response}");
    assert!(review["objects"].to_string().contains("domain: shop.example"), "{response}");
    assert!(review["notes"].to_string().contains("no HTTP request"), "{response}");
    assert_eq!(server.requests(), Vec::<String>::new());

    chart(&env.path("packages"), "web", &[ROLE]);
    fixture.planned("install web packages/web --repository local --yes", 6).await;
    assert_eq!(env.object("deckhouse.io/v1alpha1", "Application", "web").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repository_is_read_before_it_exists_and_a_pinned_archive_is_what_the_plan_shows() {
    let server = ChartServer::start(|_, _| None).await;
    let publish = |file: &str, archive: &[u8]| {
        server.put(&format!("/{file}"), archive);
        server.put("/index.yaml", index(&[entry("1.0.0", file, archive)]));
    };
    let original = archive("1.0.0", "original");
    publish("web.tgz", &original);
    let fixture = PlanFixture::start(mirrored(json!({"packages": ["*"], "asRequested": true})), &[SECURE]).await;
    let env = &fixture.env;
    let source = format!("web --repo http://{} --version 1.0.0", server.host);

    let before = fixture.writes();
    let shown = fixture.planned(&format!("install web {source} --dry-run"), 0).await;
    assert!(shown.contains("word: original") && shown.contains("create PackageRepository"), "{shown}");
    assert_eq!(fixture.writes(), before);

    // The operator of one namespace has no catalog that a command could compare with. It keeps the archive that it has.
    let name = format!("pinned-{}", env.api.namespace());
    let spec = json!({"registry": {"repo": format!("http://{}", server.host)}, "charts": [{"name": "web"}]});
    let repository = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "PackageRepository", "metadata": {"name": name}, "spec": spec});
    env.cluster.create_for_user(&repository).await.unwrap();
    fixture.planned(&format!("install web {source} --repository {name} --yes"), 0).await;

    publish("hotfix.tgz", &archive("1.0.0", "hotfix"));
    let shown = fixture.planned(&format!("plan {source} --name web"), 1).await;
    assert!(shown.contains("0 to change") && shown.contains("TagMoved") && !shown.contains("hotfix"), "{shown}");
    let refused = fixture.planned(&format!("upgrade web {source} --repository {name} --set a=b --yes"), 1).await;
    assert!(refused.contains("TagMoved"), "{refused}");
    assert_eq!(env.object("deckhouse.io/v1alpha1", "Application", "web").await["metadata"]["generation"], 1);

    env.delete("web").await;
    let live = env.cluster.catalogue_object(Kind::Repository, &name).await.unwrap().unwrap();
    env.cluster.delete_for_user(&live).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_gets_only_the_plans_and_the_objects_that_their_roles_allow() {
    let fixture = PlanFixture::start(json!({"grants": [{"packages": ["*"], "asApproved": true}]}), &[SECURE]).await;
    let env = &fixture.env;
    let namespace = env.api.namespace();
    chart(&env.path("packages"), "web", &[DEPLOYMENT, LOGIN]);
    chart(&env.path("packages"), "other", &[ROLE]);
    let install = format!("install web packages/web --repository local --set tag=one,password={PASSWORD} --yes");
    fixture.planned(&install, 0).await;

    let inspect = rule(crd::GROUP, &["applications/inspect"], &["get"]);
    let edit = rule(crd::GROUP, &["applications"], &["create", "patch"]);
    let secrets = rule("", &["secrets", "configmaps"], &["get", "list"]);
    let tenant = fixture.user("tenant", "Role", &[inspect.clone(), edit.clone(), secrets.clone()]).await;
    let reader = fixture.user("reader", "Role", &[inspect.clone(), secrets]).await;
    let deployer = fixture.user("deployer", "Role", &[inspect, edit]).await;
    let settings = json!({"tag": "two", "password": "another-long-password"});
    let spec = json!({"packageName": "web", "packageVersion": "1.0.0", "settings": settings});
    let draft = json!({"spec": spec, "assumeApproval": true});
    let with = |pointer: &[&str], value: Value| {
        let mut draft = draft.clone();
        *pointer.iter().fold(&mut draft, |it, key| &mut it[*key]) = value;
        draft
    };

    let (status, response) = fixture.post(&tenant, namespace, &draft).await;
    assert_eq!(status, 200, "{response}");
    let shown = response.to_string();
    assert!(!shown.contains(PASSWORD) && !shown.contains("another-long-password"), "{shown}");
    let review = &response["planned"]["review"];
    assert_eq!(review["changedSecretKeys"], json!(["Secret/login: password"]));
    let object = |kind: &str| {
        let objects = review["objects"].as_array().unwrap();
        objects.iter().find(|it| it["target"].to_string().contains(&format!("\"{kind}\""))).unwrap()
    };
    assert_eq!(object("Deployment")["change"], "change");
    assert_eq!(object("Deployment")["difference"], Value::Null);
    assert!(object("ConfigMap")["difference"].is_object(), "{shown}");

    // Without access to Secrets, a right guess at the password has the plan of a wrong one.
    for is_deleted in [false, true] {
        if is_deleted {
            env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
        }
        let mut plans = Vec::new();
        for guess in [PASSWORD, "a-wrong-guess-at-it-1"] {
            let draft = with(&["spec", "settings"], json!({"tag": "one", "password": guess}));
            let (status, mut response) = fixture.post(&deployer, namespace, &draft).await;
            assert!(status == 200 && !response.to_string().contains(PASSWORD), "{response}");
            let review = response["planned"]["review"].take();
            let secret =
                review["objects"].as_array().unwrap().iter().find(|it| it["target"].to_string().contains("login"));
            plans.push(json!([review["action"], review["changedSecretKeys"], review["writes"], secret.unwrap()]));
        }
        assert_eq!(plans[0], plans[1]);
    }

    let mut with_repository = with(&["spec", "packageRepositoryName"], "theirs".into());
    with_repository["repositorySpec"] = json!({});
    let unapproved = json!({"packageName": "other", "packageVersion": "1.0.0", "release": {"name": "other"}});
    let take_over_from = ["annotations", "packages.deckhouse.io/take-over-from"];
    for (token, namespace, draft, status, part) in [
        ("unknown", namespace, draft.clone(), 401, "Unauthorized"),
        (tenant.as_str(), "kube-public", draft.clone(), 403, "cannot get applications/inspect"),
        (reader.as_str(), namespace, draft.clone(), 403, "cannot patch applications"),
        (tenant.as_str(), namespace, with(&["showSecrets"], true.into()), 403, "cannot reveal"),
        (tenant.as_str(), namespace, with(&take_over_from, "kube-public".into()), 403, "cannot list secrets"),
        (tenant.as_str(), namespace, with_repository, 403, "cannot create packagerepositories"),
        (tenant.as_str(), namespace, with(&["spec"], unapproved), 403, "AwaitingApproval"),
        (tenant.as_str(), namespace, with(&["unknown"], true.into()), 400, "unknown field"),
        (tenant.as_str(), namespace, with(&["spec", "settings"], json!(vec![0; 30_000])), 400, "SpecTooLarge"),
    ] {
        let (actual, response) = fixture.post(token, namespace, &draft).await;
        assert!(actual == status && response.to_string().contains(part), "{part}: {actual} {response}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tenant_cannot_reuse_the_values_that_a_rollback_has_replaced() {
    let grant = json!({"packages": ["*"], "asRequested": true, "attachments": "Allowed"});
    let fixture = PlanFixture::start(json!({"grants": [grant]}), &[SECURE]).await;
    let env = &fixture.env;
    chart(&env.path("packages"), "web", &[]);
    let upgrade = "upgrade web packages/web --repository local --install --yes";
    fixture.planned(&format!("{upgrade} --set word=first"), 0).await;
    write(&env.path("edit.js"), b"import { hook } from 'barbless'; hook('edit', { afterRender: 1 }, () => {});");
    fixture.planned(&format!("{upgrade} --set word=second --attach edit.js"), 0).await;
    let rules = [
        rule(crd::GROUP, &["applications/inspect"], &["get"]),
        rule(crd::GROUP, &["applications"], &["get", "list", "create", "patch", "update"]),
        rule("", &["configmaps"], &["get"]),
        rule("coordination.k8s.io", &["leases"], &["get", "list"]),
    ];
    fixture.user("tenant", "Role", &rules).await;
    let as_tenant = format!("--as system:serviceaccount:{}:tenant", env.api.namespace());

    fixture.run(&format!("rollback web 1 --wait --yes {as_tenant}"), 0).await;
    let refused = fixture.run(&format!("{upgrade} --reuse-values --set more=1 {as_tenant}"), 1).await.stderr;
    assert!(refused.contains("RolledBack") && refused.contains("pass all values"), "{refused}");
    assert_eq!(env.config_map("web-config").await["data"]["values"], r#"{"word":"first"}"#);

    let warned = fixture.planned(&format!("{upgrade} --set word=third {as_tenant}"), 0).await;
    assert!(warned.contains("; 1 hook; 1 attachment change\n"), "{warned}");
    assert!(warned.contains("gets the attachments of its Application again"), "{warned}");
    assert_eq!(env.config_map("web-config").await["data"]["values"], r#"{"word":"third"}"#);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_plan_says_that_it_is_not_the_operators() {
    let configuration = mirrored(json!({"packages": ["*"], "asRequested": true}));
    for (flags, line, reason) in [
        (&[][..], "plan packages/web", "OperatorNotFound"),
        (&[SECURE][..], "plan packages/web --no-hooks", "BadArguments"),
        (&[SECURE][..], "plan edited/web", "TagMoved"),
    ] {
        let fixture = PlanFixture::start(configuration.clone(), flags).await;
        chart(&fixture.env.path("packages"), "web", &[]);
        chart(&fixture.env.path("edited"), "web", &[LOGIN]);
        let printed = fixture.run(line, 3).await;
        assert!(printed.stdout.contains(FALLBACK), "{line}: {}", printed.stdout);
        assert!(printed.stderr.contains(&format!("not the operator's: [{reason}]")), "{line}: {}", printed.stderr);
        let plan: Value = serde_json::from_str(&fixture.run(&format!("{line} -o json"), 3).await.stdout).unwrap();
        assert_eq!(plan["source"]["type"], "localFallback");
        assert_eq!(plan["source"]["reason"], reason);
        if flags.is_empty() {
            let installed = fixture.run("install web packages/web --repository local --yes", 0).await;
            assert!(installed.stdout.contains(FALLBACK), "{}", installed.stdout);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_leader_makes_the_plan_and_a_standby_replica_does_not() {
    let fixture = PlanFixture::start(json!({"grants": [{"packages": ["*"], "asRequested": true}]}), &[SECURE]).await;
    let env = &fixture.env;
    chart(&env.path("packages"), "web", &[]);
    let standby = env.operator_on(env.api.router(), &[SECURE, "--identity=standby"]).await;
    let install = "install web packages/web --repository local --dry-run";
    fixture.planned(install, 0).await;
    let address = standby.shared.config.https.secure_listen.unwrap();
    let printed = fixture.run(&format!("{install} --operator-address {address}"), 0).await;
    assert!(printed.stdout.contains(FALLBACK) && printed.stderr.contains("[NotLeader]"), "{}", printed.stderr);
}

#[tokio::test(flavor = "multi_thread")]
async fn one_approval_shows_and_covers_the_package_and_its_attachments() {
    let grant = json!({"packages": ["*"], "asApproved": true, "attachments": "Approved"});
    let fixture = PlanFixture::start(json!({"grants": [grant]}), &[SECURE]).await;
    let env = &fixture.env;
    chart(&env.path("packages"), "web", &[ROLE]);
    let patches = json!([{"target": {"kind": "ConfigMap"}, "patch": "data: {note: patched}"}]);
    let spec = json!({"packageName": "web", "packageVersion": "1.0.0", "patches": patches});
    let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "web"}, "spec": spec});
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &application).await.unwrap();
    env.wait_for_application("web", "waiting", |it| it["status"]["pendingApproval"].is_object()).await;

    let shown = fixture.run("approve web --yes", 0).await.stdout;
    for part in ["Roles of rbac.authorization.k8s.io", "| data: {note: patched}", "create Role"] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    env.ready("web").await;
    env.shows("web", "note", "patched".into()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_that_rbac_forbids_lists_the_rules_to_add() {
    let permissions = json!([{"apiGroups": [RBAC], "kinds": ["Role"], "verbs": ["apply"]}]);
    let grant = json!({"packages": ["*"], "permissions": permissions, "serviceAccount": "deployer"});
    let fixture = PlanFixture::start(json!({"grants": [grant]}), &[SECURE]).await;
    let rules = [rule("", &["configmaps", "secrets"], &["*"]), rule(crd::GROUP, &["applications/inspect"], &["get"])];
    fixture.user("deployer", "Role", &rules).await;
    chart(&fixture.env.path("packages"), "web", &[ROLE]);
    let shown = fixture.planned("install web packages/web --repository local --yes", 6).await;
    assert!(shown.contains("error[RbacMissing]") && shown.contains("resources: [roles], verbs: [get, list"), "{shown}");
}
