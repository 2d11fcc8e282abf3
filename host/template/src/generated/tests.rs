//! A release against a simulated cluster.

mod certificates;
mod histories;

use serde_json::json;

use super::*;
use crate::{CertificateKeys, Files, funcs::crypto::certificate::inspect};

const DAY: i64 = 86_400_000;

#[derive(Default)]
struct FakeRelease {
    files: Files,
    state: ReleaseState,
    live: Vec<Json>,
    now: i64,
    renders: u8,
}

impl Lookup for FakeRelease {
    fn lookup(&self, _: &str, kind: &str, _: &str, name: &str) -> Result<Json, String> {
        Ok(self
            .live
            .iter()
            .find(|it| it["kind"] == kind && it["metadata"]["name"] == name)
            .cloned()
            .unwrap_or_default())
    }
}

fn options() -> Options {
    Options { certificate_keys: CertificateKeys::Ecdsa, ..Options::default() }
}

impl FakeRelease {
    fn new(template: &str) -> Self {
        let mut release = Self { now: 20_000 * DAY, ..Self::default() };
        release.publish("a.yaml", template);
        release
    }

    fn publish(&mut self, file: &str, template: &str) {
        self.files = Files([(format!("templates/{file}"), template.into())].into());
    }

    fn input(&self, values: &Json) -> Input<'_> {
        let first = Input::first(&self.files, "r", "ns");
        Input { values: values.clone(), seed: [self.renders; 32], now_unix_ms: self.now, lookup: self, ..first }
    }

    fn apply(&mut self, rendered: &Rendered) {
        self.state = ReleaseState::default();
        self.state.deployed = rendered.manifests.iter().map(|it| it.object.clone()).collect();
        self.live = self.state.deployed.iter().cloned().map(lookups::as_served).collect();
        self.renders += 1;
    }

    fn deploy(&mut self, values: &Json) -> ReleaseRender {
        let output = render_release(&self.input(values), &options(), &self.state).unwrap();
        self.apply(&output.rendered);
        self.state.values = serde_json::from_str(&json!(output.values).to_string()).unwrap();
        output
    }

    /// Deploys with one random stream, as 0.1.0 did.
    fn deploy_from_stream(&mut self, values: &Json) {
        let seed = [200; 32];
        self.apply(&crate::render_with(&Input { seed, ..self.input(values) }, &options()).unwrap());
        (self.state.import_from, self.state.import_seed) = (self.state.deployed.clone(), Some(seed));
    }

    fn get(&self, name: &str, key: &str) -> String {
        let mut fields = Fields::of(&self.live, "ns").0.into_iter();
        fields.find(|(field, _)| field.object.name == name && field.data_key() == Some(key)).unwrap().1
    }
}

fn secret(name: &str, data: &str) -> String {
    format!(
        "\n---\napiVersion: v1\nkind: Secret\nmetadata:\n  name: {name}\nstringData:\n  {}\n",
        data.replace('\n', "\n  ")
    )
}

fn certificates() -> String {
    r#"{{ $ca := genCA "ca" 365 }}{{ $tls := genSignedCert "web" nil (list .Values.host) 90 $ca }}"#.to_owned()
        + &secret("tls", "ca: {{ $ca.Cert | quote }}\ncrt: {{ $tls.Cert | quote }}\nkey: {{ $tls.Key | quote }}")
}

#[test]
fn a_chart_that_refuses_a_volume_without_its_secret_is_installed_again_with_its_password() {
    let guard = r#"{{ $secret := lookup "v1" "Secret" "ns" "db" }}
        {{ if and (lookup "v1" "PersistentVolumeClaim" "ns" "data") (not $secret) }}{{ fail "no Secret" }}{{ end }}"#;
    let password = "password: {{ if $secret }}{{ b64dec $secret.data.password }}{{ else }}{{ randAlpha 16 }}{{ end }}";
    let mut release = FakeRelease::new(&(guard.to_owned() + &secret("db", password)));
    release.state.lookup_mask = release.deploy(&json!({})).lookup_mask;
    let first = release.get("db", "password");

    release.state.suspended = release.state.deployed.clone();
    release.live = vec![json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data"}})];
    release.deploy(&json!({}));
    assert_eq!(release.get("db", "password"), first);
}

#[test]
fn certificates_are_reissued_with_their_keys_for_new_names_and_near_expiry() {
    let mut release = FakeRelease::new(&certificates());
    let start = release.now;
    assert_eq!(release.deploy(&json!({"host": "a"})).values.next_renewal_unix_ms(), Some(start + 60 * DAY));
    let first_ca = release.get("tls", "ca");
    for (day, host, changed) in [
        (59, "a", [false, false, false]),
        (60, "a", [false, true, false]),
        (61, "b", [false, true, false]),
        (335, "b", [true, true, false]),
        (336, "b", [false, false, false]),
    ] {
        let before = ["ca", "crt", "key"].map(|key| (key, release.get("tls", key)));
        release.now = start + day * DAY;
        release.deploy(&json!({"host": host}));
        assert_eq!(before.map(|(key, old)| release.get("tls", key) != old), changed, "day {day}");
    }
    assert_eq!(inspect::validity_unix_ms(&release.get("tls", "crt")), Some((start + 335 * DAY, start + 425 * DAY)));
    assert!(inspect::same_key(&first_ca, &release.get("tls", "ca")));
}

#[test]
fn a_ca_imported_without_its_key_is_replaced_only_when_it_has_to_sign() {
    for knows_seed in [true, false] {
        let mut release = FakeRelease::new(&certificates());
        release.deploy_from_stream(&json!({"host": "a"}));
        release.state.import_seed.take_if(|_| !knows_seed);
        let (before, ca, key) = (release.live.clone(), release.get("tls", "ca"), release.get("tls", "key"));
        release.now += DAY;
        release.deploy(&json!({"host": "a"}));
        assert_eq!(release.live, before);
        release.deploy(&json!({"host": "b"}));
        assert_eq!((release.get("tls", "ca") == ca, release.get("tls", "key")), (knows_seed, key));
    }
}

#[test]
fn every_generator_keeps_its_value_after_an_import_and_in_a_renamed_file() {
    let calls = [
        "randAlpha 3",
        "randNumeric 9",
        "randAscii 12",
        "randBytes 16",
        "randInt 0 1000",
        "uuidv4",
        "print (randAlpha 1) (randAlphaNum 12) | shuffle",
        r#"encryptAES "key" "text""#,
        r#"htpasswd "me" (randAlpha 9)"#,
        r#"genPrivateKey "ed25519""#,
        r#"(genSelfSignedCert "a" nil nil 9).Key"#,
    ];
    let data: Vec<_> = calls.iter().enumerate().map(|(i, call)| format!("k{i}: {{{{ {call} | quote }}}}")).collect();
    let template = secret("all", &data.join("\n")) + &secret("x-{{ randAlpha 5 | lower }}", "a: {{ uuidv4 }}");
    let mut release = FakeRelease::new(&template);
    release.deploy_from_stream(&json!({}));
    let before = release.live.clone();
    for file in ["a.yaml", "b.yaml"] {
        release.publish(file, &template);
        release.deploy(&json!({}));
        assert_eq!(release.live, before, "{file}");
    }
}

#[test]
fn an_import_does_not_trust_a_stream_that_has_shifted() {
    let data = "new: x{{ if .Values.on }}{{ randAlpha 9 }}{{ end }}\nurl: db://me:{{ randAlpha 9 }}@{{ .Values.on }}\n\
                hash: {{ randAlpha 9 | sha1sum | quote }}";
    let mut release = FakeRelease::new(&secret("s", data));
    release.deploy_from_stream(&json!({"on": false}));
    let url = release.get("s", "url");
    let output = release.deploy(&json!({"on": true}));
    assert_eq!(release.get("s", "url"), url.replace("@false", "@true"));
    assert!(!url.contains(&release.get("s", "new")[1..]));
    assert_eq!(Vec::from_iter(output.new_secret_keys.iter().map(|(_, key)| key)), ["hash", "new"]);
}

const KEPT: &str = r#"{{ define "kept" }}{{ with lookup "v1" "Secret" "ns" "s" }}{{ .data.a | b64dec }}{{ else }}{{ randAlpha 9 }}{{ end }}{{ end }}"#;

#[test]
fn a_mask_repeats_a_render_unless_somebody_edited_the_secret() {
    let checksum = secret("pod", r#"sum: {{ include "kept" . | sha1sum | quote }}"#);
    let mut release = FakeRelease::new(&[KEPT, &secret("s", r#"a: {{ include "kept" . }}"#), &checksum].concat());
    release.state.lookup_mask = release.deploy(&json!({})).lookup_mask;
    let (before, first) = (release.live.clone(), release.get("s", "a"));
    release.state.lookup_mask = release.deploy(&json!({})).lookup_mask;
    assert_eq!(release.live, before);

    release.live[0]["data"]["a"] = "bWluZQ==".into();
    let output = release.deploy(&json!({}));
    assert_eq!(release.get("s", "a"), "mine");
    assert!(output.values.secrets().all(|value| value != first), "a replaced password cannot come back");
}

#[test]
fn an_edited_password_comes_back_with_its_secret() {
    let optional = secret("s", r#"a: {{ include "kept" . }}"#);
    let mut release = FakeRelease::new(&[KEPT, "{{ if .Values.on }}", &optional, "{{ end }}"].concat());
    release.deploy(&json!({"on": true}));
    release.live[0]["data"]["a"] = "bWluZQ==".into();
    for on in [true, true, false, true] {
        release.deploy(&json!({"on": on}));
    }
    assert_eq!(release.get("s", "a"), "mine");
}

#[test]
fn both_kinds_of_rotation_are_counted() {
    let template = [KEPT, &secret("s", r#"a: {{ include "kept" . }}"#), &secret("t", "b: {{ uuidv4 }}")].concat();
    let mut release = FakeRelease::new(&template);
    let first = release.deploy(&json!({})).values;
    assert_eq!(release.deploy(&json!({})).values.rotated_since(&first).count(), 0);
    release.live.clear();
    let second = release.deploy(&json!({})).values;
    assert!(release.state.values.rotate("t", None));
    let third = release.deploy(&json!({})).values;
    assert_eq!(Vec::from_iter(third.rotated_since(&first)), ["s/a", "t/b"]);
    assert_eq!(Vec::from_iter(third.rotated_since(&second)), ["t/b"]);
}

#[test]
fn only_output_that_depends_on_the_seed_counts_as_predictable() {
    for (template, expected) in [
        (secret("s", "a: {{ randAlpha 9 }}"), true),
        (secret("s", "a: x{{ randAlpha 9 | sha1sum }}"), true),
        (secret("s", r#"a: {{ "given" | default (randAlpha 9) }}"#), false),
        ("{apiVersion: v1, kind: Pod, metadata: {name: 't{{ randNumeric 5 }}'}}".to_owned(), false),
    ] {
        let release = FakeRelease::new(&template);
        let input = release.input(&json!({}));
        let (rendered, found) = render_detecting_secrets(&input, &options()).unwrap();
        assert_eq!((found, rendered.files), (expected, crate::render(&input).unwrap().files));
    }
}

#[test]
fn more_than_128_transformed_values_are_identified_by_call_path_alone() {
    for (count, located) in [(128, 128), (129, 0)] {
        let data: Vec<_> = (0..count).map(|i| format!("k{i}: x{{{{ randAlpha 9 | sha1sum }}}}")).collect();
        let mut release = FakeRelease::new(&secret("s", &data.join("\n")));
        let entries = release.deploy(&json!({})).values.entries;
        assert_eq!((entries.len(), entries.iter().filter(|it| it.fields.is_some()).count()), (count, located));
        let before = release.live.clone();
        release.deploy(&json!({}));
        assert_eq!(release.live, before);
    }
}

#[test]
fn up_to_64_kib_of_unused_values_are_kept_those_of_secrets_first() {
    let data: Vec<_> = (0..33).map(|i| format!("k{i}: {{{{ randAlpha 2000 }}}}")).collect();
    let config_map = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: c\ndata:\n  a: {{ randAlpha 4000 }}";
    let mut release = FakeRelease::new(&format!("{config_map}{}", secret("s", &data.join("\n"))));
    assert_eq!(release.deploy(&json!({})).values.entries.len(), 34);
    release.publish("a.yaml", &secret("other", "a: b"));
    let kept = release.deploy(&json!({})).values.entries;
    let bytes: usize = kept.iter().map(|it| json!(it).to_string().len()).sum();
    assert!((61 * 1024..=64 * 1024).contains(&bytes), "{bytes}");
    assert!(kept.iter().all(|it| it.dormant && it.field_names().any(Field::is_secret)));
}

#[test]
fn short_values_keep_their_fields_with_and_without_a_render_for_each() {
    // A hash cannot be attributed from one render.
    for filter in ["lower", "sha256sum"] {
        let line = |key: &str| format!("  {key}: x-{{{{ randAlphaNum 5 | {filter} }}}}\n");
        let template = |keys: [&str; 3]| {
            format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: c\ndata:\n{}", keys.map(line).concat())
        };
        let mut release = FakeRelease::new(&template(["a", "b", "c"]));
        let first = release.deploy(&json!({}));
        let fields = first.values.entries.iter().map(|it| Vec::from_iter(it.field_names().map(|it| it.path.as_str())));
        assert_eq!(Vec::from_iter(fields), [["/data/a"], ["/data/b"], ["/data/c"]], "{filter}");
        release.publish("a.yaml", &template(["c", "a", "b"]));
        let second = release.deploy(&json!({}));
        assert_eq!(second.rendered.manifests[0].object, first.rendered.manifests[0].object, "{filter}");
    }
}

/// Like Bitnami's charts, it refuses to upgrade without its Secret.
const KEPT_WITH_LOOKUP: &str = r#"{{ $old := (lookup "v1" "Secret" "ns" "db").data }}
{{ if and .Values.strict (not $old) }}{{ fail "the passwords are missing" }}{{ end }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {
  a: {{ if $old }}{{ $old.a }}{{ else }}{{ randAlpha 16 | b64enc }}{{ end }},
  b: {{ if $old }}{{ $old.b }}{{ else }}{{ randAlpha 16 | b64enc }}{{ end }} }}"#;

#[test]
fn a_deleted_secret_is_restored_however_the_templates_look_for_it() {
    let only_if_missing = r#"{{ if not (lookup "v1" "Secret" "ns" "db") }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {a: {{ randAlpha 16 }} }}{{ end }}"#;
    for template in [KEPT_WITH_LOOKUP, only_if_missing] {
        let mut release = FakeRelease::new(template);
        release.deploy(&json!({}));
        let before = std::mem::take(&mut release.live);
        release.state.restores_deleted = true;
        release.deploy(&json!({"strict": true}));
        assert_eq!(release.live, before);
    }
}

#[test]
fn the_rotation_of_a_key_that_lookup_keeps_survives_an_attempt_that_writes_nothing() {
    let mut release = FakeRelease::new(KEPT_WITH_LOOKUP);
    release.deploy(&json!({}));
    release.deploy(&json!({}));
    let before = release.live.clone();
    release.state.rotations = vec![("db".to_owned(), Some("a".to_owned()))];
    release.deploy(&json!({}));
    let rotated = std::mem::replace(&mut release.live, before.clone());
    assert_ne!(rotated[0]["data"]["a"], before[0]["data"]["a"]);
    assert_eq!(rotated[0]["data"]["b"], before[0]["data"]["b"]);

    for _ in 0..2 {
        release.deploy(&json!({}));
        assert_eq!(release.live, rotated);
    }
    assert!(release.state.values.replacements.is_empty(), "the old value is not kept");
}
