use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::repository::{Access, Repository, package_root};
use super::usage::{Kind, Objects, User, VERSION_FINALIZER, Write, plan};
use super::*;
use crate::package::{Package, PackageSource};

fn source(more: &str) -> PackageSource {
    let manifest =
        format!("type: Application\nname: shop\nversion: 1.0.0\nstage: Preview\ndescriptions: {{en: x}}\n{more}");
    PackageSource::new().with("package.yaml", &manifest)
}

#[test]
fn names_cannot_lead_out_of_a_folder_or_a_registry() {
    for (repository, package, version) in
        [("r", "../x", "1.0.0"), ("r/s", "p", "1.0.0"), ("r", "p", "../1.0.0"), ("r", "p", "latest")]
    {
        assert!(VersionId::new(Some(repository), package, version).is_err(), "{repository} {package} {version}");
    }
    for address in ["host", "https://host/a", "u:secret@host/a", "host/a/../b", "host/a:tag", "host/a?x", "/a"] {
        assert!(!Access::to(address).unwrap_err().message.contains("secret"));
    }
    let found = ["v1.2.3", "1.2.3", "v1.2", "v1.2.3-rc.1", "v1.2.3+b", "stable"]
        .map(|tag| VersionId::discovered("r", "p", tag).is_some());
    assert_eq!(found, [true, false, false, false, false, false]);
}

#[test]
fn templates_get_credentials_of_one_registry_and_only_where_they_are_shared() {
    let auth = STANDARD.encode("user:se:cret");
    let config = json!({"auths": {"https://r.test/v1/": {"auth": auth}, "a.test": {"username": "x", "password": "y"}}});
    let registry = json!({"repo": "r.test/p", "dockerCfg": STANDARD.encode(config.to_string()), "shareCredentialsWith": ["team-*"]});
    let repository = Repository::of(&json!({"spec": {"registry": registry}}));
    let seen = |namespace| {
        let config = STANDARD.decode(text(&repository.for_templates(namespace).unwrap(), "/dockercfg")).unwrap();
        serde_json::from_slice::<Value>(&config).unwrap()
    };
    assert_eq!(seen("team-a"), json!({"auths": {"r.test": {"auth": auth}}}));
    assert_eq!(seen("guests"), json!({"auths": {}}));
    assert!(!format!("{repository:?}").contains("cret"));

    let digest = format!("sha256:{}", "0".repeat(64));
    let package =
        Package::load(source("").with("images_digests.json", &json!({"web-ui": digest}).to_string())).unwrap();
    let image = format!("r.test/p/shop@{digest}");
    assert_eq!(
        package_root(&package, repository.for_templates("x"))["Images"],
        json!({"web-ui": image, "webUi": image})
    );
}

#[test]
fn a_failed_scan_is_repeated_sooner_and_none_in_a_hot_loop() {
    let pause = |interval: &str, failures| {
        Repository::of(&json!({"spec": {"scanInterval": interval}})).scan_pause(failures).as_secs()
    };
    assert_eq!(
        [pause("", 0), pause("1h30m", 0), pause("1s", 0), pause("1h", 1), pause("1h", 50)],
        [21_600, 5400, 10, 15, 3600]
    );
}

#[test]
fn what_is_published_is_enough_to_check_settings_and_requirements() {
    let more = "requirements: {kubernetes: {constraint: '>= 1.30'}}\nversionCompatibilityRules: {upgrade: {from: '1.0', allowSkipMinor: 1}}";
    let schema =
        "{type: object, x-private: 1, properties: {x-name: {type: string, x-example: a, x-deckhouse-immutable: true}}}";
    let package = Package::load(source(more).with("openapi/settings.yaml", schema)).unwrap();
    let status = metadata::describe(&package, Some(b"fixes: [A leak.]")).unwrap();
    let published = json!({"type": "object", "additionalProperties": false, "properties": {"x-name": {"type": "string", "x-deckhouse-immutable": true}}});
    assert_eq!(status["packageMetadata"]["changelog"], json!({"fixes": ["A leak."]}));
    assert_eq!(status["packageMetadata"]["versionCompatibilityRules"]["upgrade"]["allowSkipMinor"], 1);
    let outline = metadata::outline(&VersionId::new(None, "shop", "1.0.0").unwrap(), &status).unwrap();
    assert_eq!(outline.settings_schema.unwrap().document(), &published);
    assert_eq!(outline.manifest.requirements, package.manifest.requirements);
    assert!(Package::load(source("versionCompatibilityRules: {upgrade: {form: '1'}}")).is_err());
}

#[test]
fn a_version_that_left_its_repository_stays_until_its_last_user_has_upgraded() {
    let version = json!({
        "metadata": {"name": "v", "labels": {EXISTS_LABEL: "false"}, "finalizers": ["theirs", VERSION_FINALIZER]},
        "spec": {"packageName": "shop", "packageVersion": "v1.0.0"},
        "status": {"usedBy": [{"namespace": "n", "name": "a"}], "usedByCount": 1},
    });
    let package = Meta { name: "shop".to_owned(), ..Meta::default() };
    let status = json!({"availableRepositories": [], "releaseChannels": {}, "instances": {"n": [{"name": "a"}]}, "instancesOverall": 1});
    let with_installed = |installed: &str| {
        let user = User::of(&json!({
            "metadata": {"namespace": "n", "name": "a"}, "spec": {"packageName": "shop", "packageVersion": "v2.0.0"},
            "status": {"currentVersion": {"version": installed}},
        }));
        let (versions, packages) = (vec![Published::of(&version).unwrap()], vec![(package.clone(), status.clone())]);
        plan(&Objects { versions, packages, users: vec![user], ..Objects::default() })
    };
    assert_eq!(with_installed("1.0.0"), []);
    let released = Write::Finalizers(Kind::Version, Meta::of(&version), vec!["theirs".to_owned()]);
    assert_eq!(
        with_installed("2.0.0"),
        [released, Write::Delete(Kind::Version, Meta::of(&version)), Write::Delete(Kind::Package, package)]
    );
}

#[test]
fn credentials_come_from_either_kind_of_secret() {
    let object = json!({"spec": {"registry": {"repo": "r.test/p", "login": "inline", "secretRef": {"name": "pull"}}}});
    let read = |data: Option<&[(&str, &str)]>| {
        let data = data.map(|it| serde_json::Value::from_iter(it.iter().map(|(key, it)| (*key, STANDARD.encode(it)))));
        let repository = Repository::of(&object).with_secret(Ok(data.map(|it| json!({"data": it}))));
        repository.access.map(|it| it.credentials.map(|it| format!("{}:{}", it.user, it.password)).unwrap())
    };
    let config = |host: &str, entry: &str| format!(r#"{{"auths": {{"{host}": {entry}}}}}"#);
    let docker = |config: String| read(Some(&[(".dockerconfigjson", &config)]));
    assert_eq!(read(Some(&[("username", "u"), ("password", "p\n")])).unwrap(), "u:p");
    assert_eq!(docker(config("r.test", r#"{"auth": "dTpw"}"#)).unwrap(), "u:p");
    assert_eq!(docker(config("r.test", r#"{"auth": "dTo=", "identitytoken": "t"}"#)).unwrap(), "<token>:t");
    assert!(docker(config("other.test", r#"{"auth": "dTpw"}"#)).unwrap_err().message.ends_with("for r.test"));
    assert!(read(None).unwrap_err().message.ends_with("'pull' does not exist"));
}

#[test]
fn the_tags_of_a_chart_are_read_as_helm_writes_them() {
    let of = |versions: &str| {
        let charts = json!([{"name": "all"}, {"name": "some", "versions": versions}]);
        Repository::of(
            &json!({"metadata": {"name": "r"}, "spec": {"registry": {"repo": "r.test/p"}, "charts": charts}}),
        )
    };
    for (chart, tag, expected) in [
        ("all", "1.2.3", Some("1.2.3")),
        ("all", "v1.2.3_build.4", Some("1.2.3+build.4")),
        ("all", "1.2.3-rc.1", None),
        ("all", "latest", None),
        ("some", "1.2.3", None),
        ("some", "2.1.0-rc.1", Some("2.1.0-rc.1")),
    ] {
        assert_eq!(of(">=2-0").discovered(chart, tag).map(|it| it.version().to_string()).as_deref(), expected, "{tag}");
    }
    assert!(of("new").access.unwrap_err().message.starts_with("spec.charts[1].versions"));
}

#[test]
fn a_repository_that_is_being_deleted_names_its_applications_once() {
    let user = |number: usize| {
        let spec = json!({"packageRepositoryName": "main", "packageName": "shop", "packageVersion": "v1.0.0"});
        User::of(&json!({"metadata": {"namespace": "n", "name": format!("a{number}")}, "spec": spec}))
    };
    let writes = |deleted: Option<&str>, status: &Value| {
        let metadata =
            json!({"name": "main", "deletionTimestamp": deleted, "finalizers": [usage::REPOSITORY_FINALIZER]});
        let repositories = vec![Repository::of(&json!({"metadata": metadata, "status": status}))];
        plan(&Objects { repositories, users: (0..7).map(user).collect(), ..Objects::default() })
    };
    let (deleted, active) = (Some("2026-01-01T00:00:00Z"), json!({"phase": "Active"}));
    assert_eq!(writes(None, &active), []);
    let first = writes(deleted, &active);
    let [Write::Status(Kind::Repository, _, status)] = first.as_slice() else { panic!("{first:?}") };
    assert_eq!(status["phase"], "Terminating");
    assert!(text(status, "/message").contains("n/a0, n/a1, n/a2, n/a3, n/a4, and 2 more."), "{status}");
    assert_eq!(writes(deleted, status), []);
}

#[test]
fn the_address_tells_a_registry_from_a_chart_repository() {
    for (repo, scheme, expected) in [
        ("r.test/p", "HTTP", Some("r.test/p")),
        ("oci://r.test/p/", "", Some("r.test/p")),
        ("oci://r.test:5000", "", Some("r.test:5000")),
        ("https://r.test", "", Some("https://r.test")),
        ("http://[::1]:80/Team/~charts/index.yaml", "HTTP", Some("http://[::1]:80/Team/~charts")),
        ("http://r.test", "HTTPS", None),
        ("https://u:secret@r.test", "", None),
        ("https://u:secret/x@r.test", "", None),
        ("https://r.test/p?token=secret", "", None),
    ] {
        let repository = Repository::of(&json!({"spec": {"registry": {"repo": repo, "scheme": scheme}}}));
        assert_eq!(repository.address().ok().as_deref(), expected, "{repo}");
        assert_eq!(repository.has_index(), repo.starts_with("http"));
        assert!(!format!("{repository:?}").contains("secret"));
    }
}

#[test]
fn the_login_with_the_longest_matching_path_is_used() {
    let keys = ["r.test/team", "r.test/team-b", "r.test/team-b/inner", "https://r.test/v1/", "s.test/a"];
    let config = json!({"auths": Value::from_iter(keys.map(|key| (key, json!({"username": key}))))}).to_string();
    for (address, expected) in [
        ("r.test/team-b", keys[1]),
        ("r.test/team-b/charts", keys[1]),
        ("r.test/team-b/inner/charts", keys[2]),
        ("r.test/team-c", keys[3]),
        ("r.test", keys[3]),
        ("s.test/b", keys[4]),
    ] {
        let found = repository::Credentials::from_docker_config(config.as_bytes(), address);
        assert_eq!(found.unwrap().unwrap().user, expected, "{address}");
    }
}
