use super::*;

fn chart(text: &str) -> PackageSource {
    PackageSource::new().with(CHART, text)
}

#[test]
fn name_and_version_come_from_the_chart() {
    let long = format!("name: {}-b\nversion: 1", "a".repeat(62));
    for (text, name, version) in [
        ("name: web\nversion: 1.2.3-rc.1+b5", "web", "1.2.3-rc.1+b5"),
        ("name: My_Chart.v2\nversion: v1.2", "my-chart-v2", "1.2.0"),
        ("name: 2048\nversion: 0.1", "2048", "0.1.0"),
        (&long, &"a".repeat(62), "1.0.0"),
    ] {
        let manifest = chart(text).manifest().unwrap();
        assert_eq!((manifest.name.as_str(), manifest.version.to_string().as_str()), (name, version));
    }
}

#[test]
fn a_problem_names_the_file_and_line_that_has_it() {
    let first = |source: PackageSource| source.manifest().unwrap_err()[0].to_string();
    assert!(first(chart("name: web\nversion: latest")).starts_with("Chart.yaml:2:1: version"));
    assert!(first(chart("name: web\nversion: 1").with(MANIFEST, "\npermission: []")).starts_with("package.yaml:2:1"));
    assert!(first(chart("name: web\nversion: 1").with(MANIFEST, "releaseName: web")).contains("must be 'instance'"));
}

#[test]
fn a_complete_manifest_has_helm_rules_only_on_request() {
    let complete = "type: Application\nname: own\nversion: 2.0.0\nstage: Preview\ndescriptions: {en: x}\n";
    for (manifest, name, as_helm) in [
        ("permissions: []", "web", true),
        (complete, "own", false),
        (&format!("{complete}releaseName: instance"), "own", true),
    ] {
        let package = Package::load(chart("name: web\nversion: 1").with(MANIFEST, manifest)).unwrap();
        assert_eq!(package.manifest.name, name);
        assert_eq!([package.uses_instance_name(), package.uses_helm_values()], [as_helm; 2], "{manifest}");
    }
}
