//! What a script reads is true, whatever has happened before.

use serde_json::{Value, json};

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture, in_both_modes};

const ATTACH: &str = "--attach script.js";

fn write_script(fixture: &ReleaseFixture, script: &str) {
    std::fs::write(
        fixture.env.path("script.js"),
        format!("import {{ hook, requestPermissions }} from 'barbless';\n{script}"),
    )
    .unwrap();
}

async fn with_script(mode: Mode, files: &[(&str, &str)], script: &str) -> ReleaseFixture {
    let fixture = ReleaseFixture::start(mode, files).await;
    write_script(&fixture, script);
    fixture
}

fn before_helm(body: &str) -> String {
    format!("hook('h', {{ beforeHelm: 1 }}, (ctx) => {{ const {{ get, base, set, remove }} = ctx.values; {body} }});")
}

const DEFAULTS: (&str, &str) =
    ("values.yaml", "{image: nginx, tag: '1', tolerations: [], tls: {}, auth: {}, replicas: 2, runs: 0}");

in_both_modes!(derived_values_follow_their_input, state_is_kept);

async fn derived_values_follow_their_input(mode: Mode) {
    let script = before_helm(
        "set('/image', 'mirror/' + get('/image')); set('/tolerations/-', 'spot'); set('/replicas', get('/replicas') * 2);
         set('/extra', [...(get('/extra') ?? []), 'one']); if (get('/secure')) set('/tls/mode', 'strict');
         if (!get('/tag').includes('-')) set('/tag', get('/tag') + '-' + get('/flavor'));",
) + "hook('later', { beforeHelm: 2 }, ({ values }) => values.set('/image', values.get('/image') + '-fips'));";
    let fixture = with_script(mode, &[DEFAULTS], &script).await;
    fixture.upgrade(&format!("{ATTACH} --set flavor=alpine,secure=true"), 0).await;
    fixture.upgrade("", 0).await;
    assert_eq!(fixture.values().await["tls"], json!({"mode": "strict"}));
    fixture.upgrade("--set flavor=slim", 0).await;

    let expected = json!({
        "image": "mirror/nginx-fips", "tag": "1-slim", "tolerations": ["spot"], "extra": ["one"], "replicas": 4,
        "tls": {}, "auth": {}, "runs": 0, "flavor": "slim",
    });
    assert_eq!(fixture.values().await, expected);
}

async fn state_is_kept(mode: Mode) {
    let script = before_helm(
        "if (!get('/auth/login')) { set('/auth/login', crypto.randomUUID()); set('/auth/user', 'admin'); }
         if (ctx.release().action === 'Install') set('/tag', 'first');
         if (!get('/firstFlavor')) set('/firstFlavor', get('/flavor'));
         set('/runs', get('/runs') + 1); set('/image', 'mirror/' + get('/image'));",
    ) + "hook('flag', { beforeHelm: 2 }, ({ values: { get, set } }) => {
           if (!get('/tls/made')) { set('/tls/made', true); set('/tls/serial', crypto.randomUUID()); } });";
    let fixture = with_script(mode, &[DEFAULTS], &script).await;
    fixture.upgrade(&format!("{ATTACH} --set flavor=alpine"), 0).await;
    let first = fixture.values().await;
    fixture.upgrade("--set flavor=slim", 0).await;

    let second = fixture.values().await;
    for key in ["auth", "tag", "firstFlavor", "tls", "image"] {
        assert_eq!(second[key], first[key], "{key}");
    }
    assert!(second["runs"].as_f64() > first["runs"].as_f64());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_without_a_default_follows_its_input_or_warns() {
    let login = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {user: '{{ .Values.auth.user }}'}} # {{ .Values.url }}";
    let script = before_helm(
        "if (!get('/url')) set('/url', 'db.' + get('/team')); if (get('/replicas') > 1) set('/tls/budget', get('/replicas') - 1);
         set('/runs', get('/runs') + get('/replicas') * 2); set('/auth/user', get('/auth/user') || 'robot-' + get('/team'));",
) + "hook('count', { beforeHelm: 2 }, ({ values: { get, set } }) => {
           set('/tls/count', (get('/tls/count') ?? 0) + (get('/tls/team') === get('/team') ? 0 : 1)); set('/tls/team', get('/team')); });";
    let fixture = with_script(Mode::Standalone, &[DEFAULTS, ("templates/login.yaml", login)], &script).await;
    fixture.upgrade(&format!("{ATTACH} --set team=red"), 0).await;
    assert!(!fixture.upgrade("", 0).await.contains("keeps its earlier value"));

    let said = fixture.upgrade("--set team=blue,replicas=1", 0).await;
    assert!(said.contains("/auth/user keeps its earlier value"), "{said}");
    let values = fixture.values().await;
    assert_eq!(
        json!([values["url"], values["runs"], values["tls"]]),
        json!(["db.blue", 2, {"count": 2, "team": "blue"}])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn state_in_the_values_of_the_chart_is_kept_with_a_warning() {
    let counter = "const a = get('/tls'); if (a.team !== get('/team')) set('/tls', { team: get('/team'), n: String(Number(a.n ?? 0) + 1) });";
    for (body, pointer, expected) in [
        (counter, "/tls/n", "2"),
        ("if (!get('/auth/MASTER_KEY')) set('/auth/MASTER_KEY', get('/team'));", "/auth/MASTER_KEY", "red"),
        ("if (!get('/auth/since')) set('/auth/since', get('/team') + ctx.package.version);", "/auth/since", "red1.0.0"),
        ("set('/auth', { host: get('/team'), id: crypto.randomUUID(), ...get('/auth') });", "/auth/host", "red"),
    ] {
        let fixture = with_script(Mode::Standalone, &[DEFAULTS], &before_helm(body)).await;
        fixture.upgrade(&format!("{ATTACH} --set team=red"), 0).await;
        let said = fixture.upgrade("--set team=blue", 0).await;
        assert!(said.contains(&format!("{pointer} keeps its earlier value")), "{said}");
        assert_eq!(fixture.values().await.pointer(pointer).unwrap(), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_does_not_undo_a_password_that_was_copied_from_a_secret() {
    let login =
        "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: '{{ .Values.internal.copy }}'}}";
    let script = "import * as cluster from 'barbless/cluster';\nrequestPermissions([{ apiGroups: [''], kinds: ['Secret'], verbs: ['watch'] }]);".to_owned()
+ &before_helm("set('/internal/copy', atob(cluster.get({ apiVersion: 'v1', kind: 'Secret', name: 'source' }).data.a));");
    let fixture = with_script(Mode::Standalone, &[("templates/login.yaml", login)], &script).await;
    for (method, path, password) in
        [("POST", "secrets", "first-password"), ("PATCH", "secrets/source", "second-password")]
    {
        let source = json!({"metadata": {"name": "source"}, "stringData": {"a": password}});
        fixture.env.send(method, "api/v1", path, &source).await.unwrap();
        fixture.upgrade(ATTACH, 0).await;
    }
    assert!(run(&fixture.env, "rollback web 1 --yes", 1).await.contains("rotated since: db/password"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_that_would_grow_is_refused_with_its_remedy() {
    let body = "set('/tolerations', [...get('/tolerations'), crypto.randomUUID()]);";
    let fixture = with_script(Mode::Standalone, &[DEFAULTS], &before_helm(body)).await;
    assert!(fixture.upgrade(ATTACH, 1).await.contains("ctx.values.base(\"/tolerations\")"));
    assert!(fixture.env.config_map("web-config").await.is_null());

    write_script(&fixture, &before_helm(&body.replace("get(", "base(")));
    fixture.upgrade(ATTACH, 0).await;
    fixture.upgrade("", 0).await;
    assert_eq!(fixture.values().await["tolerations"].as_array().unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_sees_and_changes_the_defaults_of_a_subchart() {
    let files = [
        ("charts/db/Chart.yaml", "{apiVersion: v2, name: db, version: 1.0.0}"),
        ("charts/db/values.yaml", "{args: [a, b], limits: {cpu: one}, auth: {user: db}}"),
        (
            "charts/db/templates/a.yaml",
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: db}\ndata: {values: {{ toJson .Values | quote }} }",
        ),
    ];
    let script =
        before_helm("set('/db/args/-', 'c'); remove('/db/limits'); set('/db/auth', { realm: base('/db/args/0') });");
    let fixture = with_script(Mode::Standalone, &files, &script).await;
    let case = "cases: [{name: a, hook: 'script:h', expect: {values: {db: {args: [a, b, c], auth: {realm: a}}}}}]";
    std::fs::write(fixture.env.path("script.test.yaml"), case).unwrap();
    run(&fixture.env, &format!("test packages/web {ATTACH}"), 0).await;
    for flags in [ATTACH, ""] {
        fixture.upgrade(flags, 0).await;
        let values: Value =
            serde_json::from_str(fixture.env.config_map("db").await["data"]["values"].as_str().unwrap()).unwrap();
        assert_eq!(values, json!({"args": ["a", "b", "c"], "auth": {"user": "db", "realm": "a"}, "global": {}}));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_is_right_or_loud() {
    let objects = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {user: postgres}}\n---\n\
        {apiVersion: v1, kind: Pod, metadata: {name: db}, spec: {containers: [{name: postgres, image: postgres}]}}";
    let files = [("values.yaml", "password: correct-horse"), ("templates/db.yaml", objects)];
    let fixture = ReleaseFixture::start(Mode::Standalone, &files).await;
    let after_render = |body: &str| format!("hook('h', {{ afterRender: 1 }}, (ctx) => {body});");
    let request = |rest: &str| format!("requestPermissions([{{ verbs: ['patch'], {rest} }}]);\n{}", before_helm(""));
    for (script, code, text) in [
        (before_helm("set('/url', btoa('a:' + get('/password')))"), 6, "verbs: [watch]"),
        (before_helm("set('/size', base('/password').length)"), 6, "HiddenValueWritten"),
        (
            after_render("ctx.edit('Secret', (it) => { it.stringData.other = it.stringData.user.toUpperCase(); })"),
            6,
            "HiddenValueWritten",
        ),
        (
            after_render(
                "ctx.edit('Pod', ({ spec: { containers: [it] } }) => { it.workingDir = `/${it.name.length}${it.image.length}`; })",
            ),
            0,
            "/88",
        ),
        (after_render("ctx.edit('Pod', () => ({ spec: { priority: 7 } }))"), 0, "has no effect"),
        (after_render("ctx.rendered().filter((it) => it.kind !== 'Pod')"), 0, "has no effect"),
        (
            after_render("ctx.rendered().push({ apiVersion: 'v1', kind: 'Service', metadata: { name: 'a' } })"),
            0,
            "has no effect",
        ),
        (before_helm("return { replicas: 3 };"), 0, "has no effect"),
        (request("apiGroups: [''], kinds: ['Pod'], namespaces: ['*']"), 0, "use a Job"),
        (
            request("apiGroups: ['apiextensions.k8s.io'], kinds: ['CustomResourceDefinition'], cluster: true"),
            0,
            "--crds replace",
        ),
    ] {
        write_script(&fixture, &script);
        let said = run(&fixture.env, &format!("render packages/web {ATTACH}"), code).await;
        assert!(said.contains(text), "{script}: {said}");
    }
    assert!(run(&fixture.env, &format!("lint packages/web {ATTACH}"), 0).await.contains("--crds replace"));
    assert!(fixture.upgrade(&format!("{ATTACH} --dry-run"), 0).await.contains("--crds replace"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_takes_a_field_back_from_its_hook() {
    let script = "requestPermissions([{ apiGroups: [''], kinds: ['ConfigMap'], verbs: ['patch'] }]);
        hook('h', { beforeApply: 1 }, (ctx) => ctx.patches.mergePatch(
          { apiVersion: 'v1', kind: 'ConfigMap', name: 'web-config' }, { data: { values: 'paused' } }, { ignoreMissingObject: true }));";
    let fixture = with_script(Mode::Standalone, &[], script).await;
    fixture.upgrade(ATTACH, 0).await;
    fixture.upgrade("--set word=new", 0).await;
    assert_eq!(fixture.values().await, json!({"word": "new"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn values_that_no_record_can_hold_fail_their_run() {
    let body = "const part = () => btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(3000))));
        set('/internal/blob', Array.from({ length: 220 }, part).join(''));";
    let fixture = with_script(Mode::Standalone, &[], &before_helm(body)).await;
    assert!(fixture.upgrade(ATTACH, 1).await.contains("too large for a release record"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_requested_host_is_reached_only_after_the_confirmation() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap();
    let (sender, received) = tokio::sync::mpsc::unbounded_channel();
    let router = axum::Router::new().fallback(move || async move { sender.send(()).unwrap() });
    let _server = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(axum::serve(listener, router).into_future()));
    let script = format!(
        "requestPermissions([{{ httpHosts: ['{host}'] }}]);\nhook('h', {{ beforeHelm: 1 }}, () => fetch('http://{host}/'));"
    );
    let role = ("templates/role.yaml", "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: web}}");
    let fixture = with_script(Mode::Standalone, &[role], &script).await;
    std::fs::write(fixture.env.path("grant.yaml"), "attachmentGrants: [{name: script, httpNetworks: [127.0.0.1/32]}]")
        .unwrap();

    let plan = fixture.upgrade(&format!("{ATTACH} --grants grant.yaml --dry-run"), 0).await;
    assert!(plan.contains(&format!("send HTTP requests to {host}")), "{plan}");
    assert!(fixture.upgrade(ATTACH, 1).await.contains("not a public address"));
    assert!(received.is_empty());
    fixture.upgrade(&format!("{ATTACH} --grants grant.yaml"), 0).await;
    assert_eq!(received.len(), 1);
}
