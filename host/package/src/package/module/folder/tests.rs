use super::*;

const PACKAGE: &str = "type: Module\nname: dns\nversion: 1.2.0\nstage: Preview\ndescriptions: {en: Names.}\n";

fn files(written: &[(&str, &str)]) -> Files {
    let mut files = Files::default();
    for &(path, text) in written {
        let (top, rest) = path.split_once('/').unwrap();
        let (source, path) = match (top, rest.split_once('/')) {
            (GLOBAL_HOOKS, _) => (&mut files.global, rest),
            (_, Some((folder, inner))) => (files.modules.entry(folder.to_owned()).or_default(), inner),
            (_, None) => (&mut files.switches, path),
        };
        source.insert(path, text.into()).unwrap();
    }
    files
}

#[test]
fn a_switch_that_matches_no_module_is_reported() {
    let switches = "kioskEnabled: true\ndnssEnabled: false\ndnsEnabled: true\nmeshEnabled: true";
    let files = files(&[
        ("modules/values.yaml", switches),
        ("modules/values-minimal.yaml", "otherBundleEnabled: true"),
        ("modules/d8-kiosk/values.yaml", ""),
        ("modules/010-dns/package.yaml", PACKAGE),
    ]);
    let switches = files.switches.clone();
    let warnings = Folder::load(files, "Default", None).unwrap().unmatched_switches("Default", &switches);
    let place = "in modules/values*.yaml matches no module in modules/";
    assert_eq!(
        warnings,
        [
            format!("dnssEnabled {place}; did you mean dnsEnabled?"),
            format!("kioskEnabled {place}; did you mean d8KioskEnabled?"),
            format!("meshEnabled {place}; unless that module comes from a repository, correct or remove the key"),
        ]
    );
}

#[test]
fn a_prefix_is_the_weight_only_without_a_manifest_and_every_source_loads_again() {
    let full = "name: mesh\nweight: 7\ncritical: true\nstage: Preview\ndescription: Routes.\nnamespace: d8-mesh\n\
                subsystems: [network]\ntags: [a]\ndisable: {confirmation: true, message: Sure?}\n\
                requirements: {kubernetes: '>= 1.28', modules: {dns: '>= 1', bare: '>= 0.0.0 !optional'}}";
    let written = [
        ("modules/040-node-manager/crds/a.yaml", ""),
        ("modules/000-first/values.yaml", ""),
        ("modules/bare/values.yaml", ""),
        ("modules/010-dns/package.yaml", PACKAGE),
        ("modules/020-zero/module.yaml", "name: zero\nweight: 0"),
        ("modules/500-other/module.yaml", full),
    ];
    let Folder { global, modules } = Folder::load(files(&written), "Default", None).unwrap();
    let weights: Vec<_> = modules.iter().map(|(it, _)| (it.name.as_str(), it.weight)).collect();
    assert_eq!(weights, [("first", 0), ("mesh", 7), ("node-manager", 40), ("bare", 100), ("dns", 900), ("zero", 900)]);
    let mesh = &modules[1].0;
    assert!(mesh.critical && !mesh.has_crds && modules[2].0.has_crds);
    assert_eq!(mesh.requirements.modules.mandatory[0].name, "dns");
    assert_eq!(mesh.requirements.modules.conditional[0].name, "bare");
    assert!(modules.iter().all(|(it, _)| it.available && !it.in_bundle));
    assert_eq!(global.manifest.name, "global");
    for package in modules.iter().map(|(_, package)| package).chain([&global]) {
        assert_eq!(Package::load(PackageSource::clone(&package.source)).unwrap().manifest, package.manifest);
    }
}

#[test]
fn switches_of_a_bundle_win_over_common_ones_and_those_over_editions() {
    let manifest = "name: a-b\naccessibility: {editions: {_default: {available: true, enabledInBundles: [Default]}, \
                    ce: {available: false}, ee: {available: true, enabledInBundles: [Managed]}}}";
    let decided = |bundle, edition, more: &[(&str, &str)]| {
        let written = [&[("modules/a/module.yaml", manifest)], more].concat();
        let (module, _) = Folder::load(files(&written), bundle, edition).unwrap().modules.remove(0);
        (module.available, module.in_bundle)
    };
    assert_eq!(decided("Default", None, &[]), (true, true));
    assert_eq!(decided("Minimal", Some("se"), &[]), (true, false));
    assert_eq!(decided("Default", Some("ce"), &[]), (false, true));
    assert_eq!(decided("Default", Some("ee"), &[]), (true, false));
    let switches = [("modules/values.yaml", "aBEnabled: false"), ("modules/values-minimal.yaml", "aBEnabled: true")];
    assert_eq!(decided("Default", None, &switches), (true, false));
    assert_eq!(decided("Minimal", None, &switches), (true, true));
}

#[test]
fn all_problems_are_told_with_their_real_files() {
    let mut files = files(&[
        ("global-hooks/templates/a.yaml", ""),
        ("modules/values.yaml", "aEnabled: 1\nnode-managerEnabled: true"),
        ("modules/1-a/values.yaml", ""),
        ("modules/2-a/values.yaml", ""),
        ("modules/3-global/values.yaml", ""),
        ("modules/4-No_Name/values.yaml", ""),
        ("modules/b/module.yaml", "name: b\nwieght: 1\nweight: -1"),
        ("modules/c/package.yaml", &PACKAGE.replace("Module", "Application")),
    ]);
    files.modules.insert("d".to_owned(), PackageSource::new());
    let problems = Folder::load(files, "Default", None).unwrap_err();
    let told: Vec<_> = problems.iter().map(|it| (it.reason.as_str(), it.file.as_str(), it.line)).collect();
    assert_eq!(
        told,
        [
            ("BadType", "modules/values.yaml", Some(1)),
            ("UnknownKey", "modules/values.yaml", Some(2)),
            ("GlobalChart", "global-hooks/", None),
            ("DuplicateModule", "modules/2-a", None),
            ("BadName", "modules/3-global/", None),
            ("BadName", "modules/4-No_Name/", None),
            ("UnknownKey", "modules/b/module.yaml", Some(2)),
            ("BadValue", "modules/b/module.yaml", Some(3)),
            ("WrongPackageType", "modules/c/package.yaml", None),
            ("EmptyModule", "modules/d/", None),
        ]
    );
}

#[test]
fn the_catalogue_publishes_no_module() {
    let package = Package::load(PackageSource::new().with(MANIFEST, PACKAGE)).unwrap();
    assert_eq!(crate::catalogue::metadata::describe(&package, None).unwrap_err().reason, "WrongPackageType");
}

fn load(written: &[(&str, &str)]) -> Result<Vec<Module>, String> {
    let folder = Folder::load(files(written), "Default", None).map_err(|problems| problems[0].reason.clone())?;
    Ok(folder.modules.into_iter().map(|(module, _)| module).collect())
}

#[test]
fn the_flag_in_a_modules_own_values_wins_unless_it_is_a_setting() {
    let (on, off) = (("modules/values.yaml", "aEnabled: true"), ("modules/a/values.yaml", "aEnabled: false"));
    assert!(!load(&[on, off]).unwrap()[0].in_bundle);
    assert!(load(&[("modules/a/values.yaml", "aEnabled: true")]).unwrap()[0].in_bundle);
    assert!(load(&[on, off, ("modules/a/openapi/settings.yaml", "properties: {aEnabled: {}}")]).unwrap()[0].in_bundle);
    assert_eq!(load(&[("modules/a/values.yaml", "aEnabled: 3")]).unwrap_err(), "BadType");
}

#[test]
fn an_enabled_script_is_refused_only_in_the_bundle() {
    let script = ("modules/a/enabled", "#!/bin/sh");
    assert!(!load(&[script]).unwrap()[0].in_bundle);
    assert_eq!(load(&[script, ("modules/values.yaml", "aEnabled: true")]).unwrap_err(), "EnabledScript");
}

#[test]
fn unnamed_modules_of_an_exclusive_group_exclude_each_other() {
    let modules = load(&[
        ("modules/10-a/module.yaml", "exclusiveGroup: cni"),
        ("modules/checkout/module.yaml", "{exclusiveGroup: cni}"),
        ("modules/checkout/Chart.yaml", "name: b"),
        ("modules/c/module.yaml", "exclusiveGroup: dns"),
    ])
    .unwrap();
    let excluded = modules.iter().flat_map(|module| {
        let others = module.requirements.modules.none_of.iter().flat_map(|group| &group.modules);
        others.map(|other| (module.name.as_str(), other.name.as_str()))
    });
    assert_eq!(Vec::from_iter(excluded), [("a", "b"), ("b", "a")]);
}
