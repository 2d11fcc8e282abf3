use std::iter::{once, repeat, repeat_n};

use super::*;

fn read(chunks: impl Iterator<Item = impl Into<Vec<u8>>>) -> Result<Index, Failure> {
    Index::read(&mut chunks.map(Into::into), &["web".to_owned(), "my-db".to_owned()].into())
}

fn listed(index: &Index, chart: &str) -> Vec<String> {
    let line =
        |(version, it): (&Version, &Entry)| format!("{version} {} {}", it.url, it.digest.as_deref().unwrap_or("-"));
    index.versions(chart).unwrap().iter().map(line).collect()
}

#[test]
fn only_usable_versions_of_the_wanted_charts_are_kept() {
    let yaml = "\u{feff}# comment
apiVersion: v1
entries:
  other:
  - {version: 9.0.0, urls: [other.tgz], maintainers: &team [{name: a}]}
  web:
  - dependencies: [{name: db, version: 7.0.0, urls: [db.tgz]}]
    maintainers: *team
    digest: sha256:AB
    urls:
    - wéb→🦀.tgz
    - mirror.tgz
    version: v1.2.3
  - {version: 1.2.3, urls: [duplicate.tgz]}
  - {version: 1.10, urls: [short.tgz], digest: null}
  - {version: latest, urls: [latest.tgz]}
  - {version: 2.0.0, urls: []}
  - null
  My_DB: [{version: 1.0.0-rc.1, urls: ['oci://r.test/db'], digest: cd}]
generated: now
";
    for size in [1, 2, 3, 4096] {
        let index = read(yaml.as_bytes().chunks(size)).unwrap();
        assert_eq!(listed(&index, "web"), ["1.2.3 wéb→🦀.tgz sha256:ab", "1.10.0 short.tgz -"]);
        assert_eq!(listed(&index, "my-db"), ["1.0.0-rc.1 oci://r.test/db sha256:cd"]);
        assert_eq!(index.versions("other").unwrap_err().reason, "PackageNotFound");
    }
}

#[test]
fn an_index_in_json_is_streamed_although_it_is_one_line() {
    let entry = format!(r#"{{"version":"1.0.0","urls":["a.tgz"],"description":"{}"}},"#, "x".repeat(10_000));
    let others = repeat_n(entry.as_str(), 2 * SCALAR_BYTES / entry.len());
    let last = r#"{}],"web":[{"version":"1.0.0","urls":["web.tgz"]}]}}"#;
    let index = read(once(r#"{"entries":{"other":["#).chain(others).chain([last])).unwrap();
    assert_eq!((listed(&index, "web"), index.0.len()), (vec!["1.0.0 web.tgz -".to_owned()], 1));
}

#[test]
fn other_documents_and_endless_ones_are_refused() {
    let (long, entry) = ("x".repeat(65_536), format!("  - {{version: 1.0.0, urls: [{}]}}\n", "x".repeat(65_536)));
    for (outcome, expected) in [
        (read(once("<html>secret</html>")), "has no `entries`"),
        (read(once("")), "has no `entries`"),
        (read(once("entries:\n  web: [secret\n  - a: b")), "is not valid YAML at line"),
        (read(once("entries: ").chain(repeat(long.as_str()))), "has a value of more than"),
        (read(once("entries:\n  web:\n").chain(repeat(entry.as_str()))), "bytes of versions"),
        (read(once("a:\n").chain(repeat("- &a b\n"))), "anchors"),
    ] {
        let message = outcome.unwrap_err().message;
        assert!(message.contains(expected) && !message.contains("secret"), "{expected}: {message}");
    }
}
