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
