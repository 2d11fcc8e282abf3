//! No parser may panic, hang or exhaust memory. Some targets also check a property of what was parsed.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::sync::LazyLock;

use barbless_catalog::image::{Image, Part, Store, digest};
use barbless_cluster::Record;
use barbless_package::failure::Failure;
use barbless_package::hook::schedule::{Schedule, Zone};
use barbless_package::identity::ApplicationId;
use barbless_template::{Assigned, Files, Input, Limits};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value, json};

pub(crate) struct Target {
    pub(crate) name: &'static str,
    /// Returns whether the parser accepted the input.
    pub(crate) check: fn(&[u8]) -> bool,
    /// Valid inputs.
    pub(crate) seeds: fn() -> Vec<Vec<u8>>,
}

pub(crate) const TARGETS: &[Target] = &[
    Target { name: "template", check: template, seeds: || texts(TEMPLATES) },
    Target {
        name: "set",
        check: set,
        seeds: || texts(&[r"a.b[1].c=1,d={x,y},e=null,f\.g=h\,i", r#"a={"b":[1.5]},c[0][0]=true"#]),
    },
    Target { name: "schedule", check: schedule, seeds: || texts(SCHEDULES) },
    Target { name: "archive", check: archive, seeds: archives },
    Target { name: "component", check: crate::component::check, seeds: crate::component::seeds },
    Target { name: "record", check: record, seeds: || texts(RECORDS) },
    Target {
        name: "jq-json",
        check: jq_json,
        seeds: || texts(&[r#"{"a":[1,-2.5e+3,null,true,{}],"\u00e9\n":"\ud83d\ude00é"}"#, " [0.1, 1E2] "]),
    },
];

const TEMPLATES: &[&str] = &[
    r#"{{- define "n" }}{{ . | quote }}{{ end }}{{/* c */}}a: {{ include "n" .Values.s | trunc 9 }}"#,
    r#"{{ range $i, $v := .Values.l }}{{ if eq $i 1 }}{{ continue }}{{ else if $v }}- {{ printf "%5.2f %q %v" 1e3 'x' . }}{{ end }}{{ end }}"#,
    r#"{{ $d := dict "a" (list 0x1f nil `r`) }}{{ $_ := set $d "b" (fromYaml "x: [1]") }}{{ mergeOverwrite $d .Values | toYaml | nindent 2 }}"#,
    r#"{{ regexReplaceAll "(?i)[a-z]+" (tpl "{{ .Release.Name }}" .) "$0" | b64enc | substr 1 -1 | wrap 3 | repeat 2 }}"#,
    r#"{{ semverCompare ">=1.2-0" "v1.3.0" }}{{ now | dateModify "-1.5h" | date "2006-01-02" }}{{ div (mul 3 4) 5 | int | until | chunk 2 | toJson }}"#,
    r#"{{ slice .Values.l 1 | toToml }}{{ round (index .Values "m" "k") 1 }}{{ urlParse "https://u@h:1/p?q" | urlJoin }}{{ seq 1 2 9 | snakecase | abbrev 5 }}"#,
];
const SCHEDULES: &[&str] =
    &["*/5 0-6,23 ? JAN-mar sun", "30 0 0 29 2 *", "TZ=Europe/Berlin 30 2 * * *", "@every 1h30m", "@weekly"];
const RECORDS: &[&str] = &[
    "---\n# Source: t/a.yaml\napiVersion: v1\nkind: ConfigMap\nmetadata: &m {name: a}\ndata:\n  b: |+\n    c\n  <<: *m\n---\nkind: List\napiVersion: v1\nitems: []\n",
    r#"{"name":"web","namespace":"shop","version":1,"info":{"status":"deployed","last_deployed":"2020-01-01T00:00:00Z"},"chart":{"metadata":{"name":"t"},"files":[{"name":"f","data":"e30="}]},"config":{},"barbless":{"digest":"d"},"manifest":"---\n{\"apiVersion\":\"v1\",\"kind\":\"Pod\",\"metadata\":{\"name\":\"a\"}}\n","hooks":[{"name":"h","events":["pre-delete"],"weight":1,"delete_policies":["hook-failed"],"last_run":{"phase":"Running"},"manifest":"{apiVersion: v1, kind: Pod, metadata: {name: h}}"}]}"#,
];

fn texts(all: &[&str]) -> Vec<Vec<u8>> {
    all.iter().map(|it| it.as_bytes().to_vec()).collect()
}

/// The same input renders to the same output.
fn template(input: &[u8]) -> bool {
    let chart = b"{apiVersion: v2, name: t, version: 1.0.0}".to_vec();
    let files = Files([("Chart.yaml".to_owned(), chart), ("templates/t.yaml".to_owned(), input.to_vec())].into());
    let input = Input {
        values: json!({"s": "text", "l": [1, "b", null], "m": {"k": 1.5}}),
        limits: Limits { steps: 20_000, memory_bytes: 4 << 20, ..Limits::default() },
        ..Input::first(&files, "web", "shop")
    };
    let Ok(rendered) = barbless_template::render_files(&input) else { return false };
    assert_eq!(barbless_template::render_files(&input).ok(), Some(rendered));
    drop(barbless_template::render(&input));
    true
}

fn set(input: &[u8]) -> bool {
    let line = String::from_utf8_lossy(input);
    let ways =
        [Assigned::Typed, Assigned::Text, Assigned::Json, Assigned::Literal, Assigned::File(&|it| Ok(it.to_owned()))];
    let [typed, _, as_json, ..] = ways.map(|how| barbless_template::assign(&mut Map::new(), &line, how).is_ok());
    typed || as_json
}

/// Times only move forward.
fn schedule(input: &[u8]) -> bool {
    let Ok(schedule) = Schedule::parse(&String::from_utf8_lossy(input)) else { return false };
    // The last is just before daylight saving time starts in Europe.
    for after in [0, 253_370_000_000_000, 1_774_745_999_000] {
        assert!(schedule.next(after, &Zone::utc()).is_none_or(|next| next > after));
    }
    true
}

struct Blobs(BTreeMap<String, Vec<u8>>);

impl Store for Blobs {
    async fn read(&self, _path: &str, part: Part<'_>) -> Result<Vec<u8>, Failure> {
        let (Part::Tag(name) | Part::Manifest(name) | Part::Blob(name, _) | Part::Referrers(name)) = part;
        Ok(self.0[name].clone())
    }
}

/// No path of a bundle or a chart leaves its folder.
fn archive(input: &[u8]) -> bool {
    static RUNTIME: LazyLock<tokio::runtime::Runtime> =
        LazyLock::new(|| tokio::runtime::Builder::new_current_thread().build().unwrap());
    let mut tar = input.to_vec();
    // Few mutations would get past the checksums.
    for block in tar.as_chunks_mut::<512>().0.iter_mut().filter(|block| block[257..].starts_with(b"ustar")) {
        let mut header = tar::Header::from_byte_slice(block).clone();
        header.set_cksum();
        block.copy_from_slice(header.as_bytes());
    }
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::none());
    packer.write_all(&tar).unwrap();
    let chart = barbless_template::unpack(&packer.finish().unwrap(), &Limits::default()).unwrap_or_default();
    let layer =
        json!({"mediaType": "application/vnd.oci.image.layer.v1.tar", "digest": digest(&tar), "size": tar.len()});
    let manifest = json!({"schemaVersion": 2, "config": layer, "layers": [layer]}).to_string().into_bytes();
    let store = Blobs([("v1".to_owned(), manifest), (digest(&tar), tar)].into());
    let bundle = RUNTIME.block_on(async { Image::read(&store, "", Part::Tag("v1")).await.unwrap().0.unpack().await });
    for path in bundle.iter().flat_map(|it| it.iter().map(|(path, _)| path)).chain(chart.keys().map(String::as_str)) {
        assert!(!path.starts_with('/') && path.split('/').all(|it| it != ".."), "{path}");
    }
    bundle.is_ok()
}

fn archives() -> Vec<Vec<u8>> {
    let long = format!("c/templates/{}.yaml", "n".repeat(100));
    let archive = |paths: [&str; 2]| {
        let mut archive = tar::Builder::new(Vec::new());
        archive.append_pax_extensions([("comment", &b"c"[..])]).unwrap();
        for path in paths {
            let mut header = tar::Header::new_gnu();
            header.set_size(4);
            header.set_mode(0o644);
            archive.append_data(&mut header, path, &b"a: b"[..]).unwrap();
        }
        archive.into_inner().unwrap()
    };
    [["package.yaml", "hooks/a.go"], ["c/Chart.yaml", &long], ["Chart.yaml", ".helmignore"]].map(archive).into()
}

/// The input is a release as JSON, or else its manifest.
fn record(input: &[u8]) -> bool {
    let release = match input.starts_with(b"{") {
        true => input.to_vec(),
        false => json!({"name": "web", "namespace": "shop", "version": 1, "manifest": String::from_utf8_lossy(input)})
            .to_string()
            .into_bytes(),
    };
    let (metadata, data) =
        (json!({"name": "sh.helm.release.v1.web.v1"}), json!({"release": BASE64_STANDARD.encode(release)}));
    let holder = json!({"kind": "ConfigMap", "metadata": metadata, "data": data});
    let Ok(record) = Record::decode(&ApplicationId::new("shop", "web").unwrap(), &holder) else { return false };
    drop((record.inventory(), record.hooks(), record.defined(), record.identity()));
    true
}

/// It reads what serde_json reads, and can read what it writes.
fn jq_json(input: &[u8]) -> bool {
    let Ok(text) = str::from_utf8(input) else { return false };
    let Ok(value) = crate::json::read(text) else {
        assert!(serde_json::from_str::<Value>(text).is_err());
        return false;
    };
    serde_json::from_str::<serde::de::IgnoredAny>(text).unwrap();
    let written = crate::json::write_all(&value);
    let again = crate::json::read(&written).unwrap();
    // `-0.0` is written as `-0`, which is read as the integer 0.
    let without_signs = |text: &str| text.replace("-0", "0");
    assert_eq!(without_signs(&crate::json::write_all(&again)), without_signs(&written));
    true
}
