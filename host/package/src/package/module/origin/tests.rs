use super::*;
use crate::configuration::Configuration;
use crate::package::PackageSource;
use crate::package::module::folder::{Files, Folder};

fn origin(major: u64, digest: &str) -> Origin {
    let digest = (!digest.is_empty()).then(|| digest.to_owned());
    Origin { repository: "r".to_owned(), version: Version::new(major, 0, 0), digest }
}

fn by_name<T>(value: Option<T>) -> BTreeMap<String, T> {
    value.map(|it| ("db".to_owned(), it)).into_iter().collect()
}

#[test]
fn only_an_explicit_entry_or_a_directory_that_is_not_older_changes_the_version() {
    let used = |origin, is_installed| Some(LastUsed { origin, is_installed });
    let installed = || used(Some(origin(2, "a")), true);
    for (listed, used, in_directory, expected) in [
        (Some(origin(2, "")), None, Some(1), Some((vec![origin(2, "")], false))),
        (Some(origin(2, "")), used(None, true), Some(1), Some((vec![origin(2, "")], true))),
        (Some(origin(2, "")), installed(), Some(1), Some((vec![origin(2, "a")], false))),
        (Some(origin(2, "b")), installed(), None, Some((vec![origin(2, "b"), origin(2, "a")], false))),
        (Some(origin(1, "")), installed(), None, Some((vec![origin(1, ""), origin(2, "a")], false))),
        (None, installed(), None, Some((vec![origin(2, "a")], false))),
        (None, installed(), Some(1), Some((vec![origin(2, "a")], false))),
        (None, installed(), Some(2), None),
        (None, used(Some(origin(2, "a")), false), None, None),
        (None, used(None, true), Some(1), None),
        (None, used(None, true), None, Some((vec![], false))),
    ] {
        let case = format!("{listed:?} {used:?} {in_directory:?}");
        let is_listed = listed.is_some();
        let in_directory = by_name(in_directory.map(|major| Version::new(major, 0, 0)));
        let choice = choose(&by_name(listed), &by_name(used), &in_directory).remove("db");
        assert!(choice.iter().all(|it| it.warning.is_none() == is_listed), "{case}");
        assert_eq!(choice.map(|it| (it.origins, it.may_use_directory)), expected, "{case}");
    }
}

#[test]
fn the_configuration_names_what_is_wrong_with_an_entry() {
    let parse =
        |entries: &str| Configuration::parse("c.yaml", &format!("kind: OperatorConfiguration\nmodules: [{entries}]"));
    let good = "{name: db, repository: r, version: v2.0.0}";
    assert_eq!(parse(good).unwrap().modules(), &by_name(Some(origin(2, ""))));
    for (entries, place) in [
        (&*format!("{good}, {good}"), "modules[1].name"),
        ("{name: global, repository: r, version: 1.0.0}", "modules[0].name"),
        ("{name: db, repository: r, version: stable}", "modules[0].version"),
        ("{name: db, repository: local, version: 1.0.0}", "modules[0].repository"),
        ("{name: db, repository: r, version: 1.0.0, digest: abc}", "modules[0].digest"),
        ("{name: db, repository: r, version: 1.0.0, channel: a}", "modules[0].channel"),
    ] {
        assert_eq!(parse(entries).unwrap_err()[0].path, place);
    }
}

#[test]
fn a_downloaded_module_gets_the_version_of_its_tag_and_joins_its_group() {
    let source = |manifest: &str| PackageSource::new().with("module.yaml", manifest);
    let files = Files { modules: [("a".to_owned(), source("exclusiveGroup: g"))].into(), ..Files::default() };
    let base = Folder::load(files, "Default", None).unwrap();
    let add = |base: &Folder, manifest: &str| {
        let loaded =
            Folder::load_module("db", &Version::new(2, 0, 0), source(manifest), &PackageSource::new(), "Default", None);
        base.with_module(loaded?)
    };
    let twice = add(&add(&base, "exclusiveGroup: g").unwrap(), "exclusiveGroup: g").unwrap();
    let excluded = |it: &crate::package::module::Module| it.requirements.modules.none_of.len();
    let shown = Vec::from_iter(twice.modules.iter().map(|(it, _)| (&*it.name, it.version.major, excluded(it))));
    assert_eq!(shown, [("a", 0, 1), ("db", 2, 1)]);
    for manifest in ["name: other", "version: 3.0.0"] {
        assert_eq!(add(&base, manifest).unwrap_err()[0].reason, "BundleMismatch");
    }
}
