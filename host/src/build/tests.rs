//! What can be tested without a compiler for wasm, and, where there is one, a build of real crates.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use super::*;

#[test]
fn the_name_of_a_manifest_is_found_whatever_else_stands_in_it() {
    for (text, name) in [
        ("[package]\nname = \"my-hooks\" # comment", Some("my-hooks")),
        ("[lib]\nname='x'\n[package]\nversion = \"1\"\n  name=\"y\"", Some("y")),
        ("[dependencies]\nname = \"other\"\n[package]\nname = \"z\"", Some("z")),
        ("[[bin]]\nname = \"tool\"", None),
        ("[package]\nname = \"../../etc/passwd\"", None),
        ("[package]\nname = \"\"", None),
        ("package = { name = \"inline\" }\nlib.name = \"dotted\"", Some("inline")),
        ("", None),
    ] {
        assert_eq!(manifest::name(&text.parse().unwrap()), name, "{text}");
    }
}

#[test]
fn the_folders_of_path_dependencies_are_found() {
    let text = "[dependencies]\na = { path = \"../a\", version = \"1\" }\n# b = { path = \"../b\" }\n\
                c = \"1\"\n[dependencies.d]\npath = '../d'\n";
    assert_eq!(manifest::paths(&text.parse().unwrap()), ["../a", "../d"]);
}

#[test]
fn a_dependency_file_gives_the_sources_of_the_module() {
    let note = "/t/libx.rlib: /a.rs\n/t/x.wasm: /w/my\\ app/lib.rs /w/b.rs\n";
    assert_eq!(sources::dependencies(note), Some(vec![PathBuf::from("/w/my app/lib.rs"), PathBuf::from("/w/b.rs")]));
    assert_eq!(sources::dependencies("/t/libx.rlib: /a.rs"), None);
    assert_eq!(sources::dependencies(""), None);
}

fn set_age(path: &Path, age_s: u64) {
    let modified = SystemTime::now() - Duration::from_secs(age_s);
    fs::File::options().write(true).open(path).and_then(|file| file.set_modified(modified)).expect("a time");
}

/// A crate `x` in `hooks/x`, with a path dependency that has another.
fn crates() -> Fixture {
    let fixture = Fixture::new("exit 1");
    fixture.write("package/hooks/x/Cargo.toml", "package.name = 'x'\ndependencies.y.path = '../../y'");
    fixture.write("package/y/Cargo.toml", "package.name = 'y'\ndependencies.z.path = 'z'");
    fixture.write("package/y/z/Cargo.toml", "package.name = 'z'\ndev-dependencies.y.path = '..'");
    for file in ["hooks/x/Cargo.lock", "hooks/x/src/deep/a.rs", "y/src/lib.rs", "y/z/src/lib.rs", "included.txt"] {
        fixture.write(&format!("package/{file}"), "");
    }
    fixture
}

#[test]
fn a_component_is_stale_when_the_content_of_a_source_changes() {
    let original = crates();
    let note = format!("/t/x.wasm: {0}/hooks/x/src/lib.rs {0}/included.txt\n", original.path("package").display());
    original.write("target/x.d", note);
    let mut component = component::encode("x", &module()).unwrap();
    let sources = Sources::read(&original.path("package/hooks/x"));
    sources.stamp(&mut component, &original.path("target/x.wasm"), &original.path("target"));
    assert!(component::encode("x", &component).is_ok(), "it is still valid");

    // Each copy has other paths and timestamps.
    let is_up_to_date_after = |file: &str| {
        let copy = crates();
        let path = format!("package/{file}");
        copy.write(&path, fs::read_to_string(copy.path(&path)).unwrap_or_default() + "\n");
        set_age(&copy.path(&path), 1000);
        Sources::read(&copy.path("package/hooks/x")).built(&component, &copy.path("package/hooks/x.wasm"))
    };
    for file in ["hooks/x/README.md", "hooks/x/src/.lib.rs.swp", "y/target/a.rs"] {
        assert!(is_up_to_date_after(file), "{file}");
    }
    let own = ["Cargo.toml", "Cargo.lock", "build.rs", "src/lib.rs", "src/deep/a.rs", "src/new.rs"];
    let others = ["y/Cargo.toml", "y/src/lib.rs", "y/z/src/lib.rs", "included.txt"];
    for file in own.map(|it| format!("hooks/x/{it}")).into_iter().chain(others.map(str::to_owned)) {
        assert!(!is_up_to_date_after(&file), "{file}");
    }
}

#[test]
fn a_component_without_a_digest_is_up_to_date_until_a_source_is_newer() {
    let fixture = crates();
    let path = fixture.path("package/hooks/x.wasm");
    let component = component::encode("x", &module()).unwrap();
    fixture.write("package/hooks/x.wasm", &component);
    let is_up_to_date = || Sources::read(&fixture.path("package/hooks/x")).built(&component, &path);
    let later = SystemTime::now() + Duration::from_secs(60);
    fs::File::options().write(true).open(&path).unwrap().set_modified(later).unwrap();
    assert!(is_up_to_date());
    set_age(&path, 60);
    assert!(!is_up_to_date());
}

#[test]
fn only_the_failure_of_a_dependency_is_a_reason_to_try_wasi() {
    for (output, is_dependency) in [
        ("error: could not compile `getrandom` (lib) due to 1 previous error", true),
        ("error: failed to run custom build command for `ring v0.17.0`", true),
        ("error: could not compile `x` (lib) due to 1 previous error", false),
        ("error: failed to run custom build command for `x v0.1.0 (/x)`", false),
        ("error: no matching package named `y` found", false),
    ] {
        assert_eq!(target::dependency_failed(output, "x"), is_dependency, "{output}");
    }
}

#[test]
fn the_manifest_can_choose_the_target() {
    let fixture = Fixture::new(GOOD_CARGO);
    fixture.write("bin/module.wasm", module());
    let build = |target: &str| {
        let manifest = format!("package = {{name = 'x', metadata.barbless.target = '{target}'}}");
        fixture.write("package/hooks/x/Cargo.toml", manifest);
        fixture.build(|_| {}).map(|_| fs::read_to_string(fixture.path("bin/arguments")).unwrap())
    };
    assert!(build("wasm32-wasip2").unwrap().contains("--target wasm32-wasip2"));
    let error = barbless_engine::report::chain(&build("wasi").unwrap_err());
    assert!(error.contains("Cargo.toml") && error.contains("must be \"wasm32-unknown-unknown\" or"), "{error}");
}

#[test]
fn the_module_is_found_among_the_messages_of_cargo() {
    let manifest = Path::new("/x/Cargo.toml");
    let message = |reason: &str, path: &str, file: &str| {
        serde_json::json!({"reason": reason, "manifest_path": path, "filenames": ["/t/libx.rlib", file]}).to_string()
    };
    let find = |message: String| cargo::module_in(message.as_bytes(), manifest);
    let artifact = "compiler-artifact";
    assert_eq!(find(message(artifact, "/x/Cargo.toml", "/t/x.wasm")), Some(PathBuf::from("/t/x.wasm")));
    assert_eq!(find(message(artifact, "/y/Cargo.toml", "/t/y.wasm")), None);
    assert_eq!(find(message("build-script-executed", "/x/Cargo.toml", "/t/x.wasm")), None);
    assert_eq!(find(message(artifact, "/x/Cargo.toml", "/t/x.so")), None);
    assert_eq!(find("no JSON".to_owned()), None);

    let reported = message(artifact, concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml"), "/t/x.wasm");
    let given = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/src/../Cargo.toml"));
    assert_eq!(cargo::module_in(reported.as_bytes(), given), Some(PathBuf::from("/t/x.wasm")));
}

#[test]
fn of_a_long_output_the_beginning_and_the_end_are_kept() {
    let mut excerpt = cargo::Excerpt::default();
    excerpt.add(b"first error\n");
    for _ in 0..10_000 {
        excerpt.add(b"noise noise noise\n");
    }
    excerpt.add(b"aborting");
    let text = excerpt.into_text();
    assert!(text.starts_with("first error\n") && text.ends_with("aborting"));
    assert!(text.contains("bytes omitted"));
    assert!(text.len() < 20 << 10);

    let mut short = cargo::Excerpt::default();
    short.add(b"short");
    assert_eq!(short.into_text(), "short");
}

#[test]
fn a_module_without_a_world_is_no_component() {
    let empty = b"\0asm\x01\0\0\0";
    assert!(matches!(component::encode("x", empty), Err(BuildError::NoHooks { .. })));
    let error = component::encode("x", b"no wasm").expect_err("no wasm");
    assert_eq!(error.reason(), "ComponentEncodingFailed");
    assert!(error.detail().is_some_and(|detail| !detail.is_empty()));
}

#[test]
fn a_component_is_put_in_place_whole_and_nothing_is_left_behind() {
    let root = tempfile::tempdir().expect("a folder");
    let out = root.path().join("x.wasm");
    component::put(&out, b"one").expect("written");
    component::put(&out, b"two").expect("written again");
    assert_eq!(fs::read(&out).expect("read"), b"two");
    assert_eq!(fs::read_dir(root.path()).expect("read").count(), 1);
    let missing = root.path().join("missing/x.wasm");
    assert_eq!(component::put(&missing, b"x").expect_err("no folder").reason(), "BuildOutputUnwritable");
}

#[test]
fn without_any_toolchain_the_error_says_what_was_tried_and_what_to_install() {
    let error = BuildError::NoToolchain {
        tried: vec![Tried { toolchain: "rustc on the search path".to_owned(), problem: "no rustc".to_owned() }],
    };
    assert_eq!(error.detail().as_deref(), Some("rustc on the search path: no rustc"));
    let hint = error.hint().expect("a hint");
    assert!(hint.contains("rustup target add") && hint.contains("apt-get install"));
}

#[test]
fn a_folder_without_crates_has_nothing_to_build() {
    let root = tempfile::tempdir().expect("a folder");
    assert!(!has_sources(root.path()));
    assert_eq!(build_package(root.path(), &Options::default()).expect("nothing to do"), []);
    fs::create_dir_all(root.path().join("hooks/empty")).expect("a folder");
    assert_eq!(build_package(root.path(), &Options::default()).expect("nothing to do"), []);
    let missing = root.path().join("missing");
    assert_eq!(build_package(&missing, &Options::default()).expect_err("no folder").reason(), "BuildInputUnreadable");
}

/// A package with one crate, and a toolchain whose cargo is a shell script.
struct Fixture {
    root: tempfile::TempDir,
}

impl Fixture {
    fn new(cargo: &str) -> Self {
        let root = tempfile::tempdir().expect("a folder");
        let fixture = Self { root };
        let libraries = fixture.path("libraries");
        fixture.write("package/hooks/x/Cargo.toml", "[package]\nname = \"x-hooks\"\n");
        fixture.write("package/hooks/x/src/lib.rs", "");
        fixture.write("libraries/libcore-0.rlib", "");
        fixture.script("bin/rustc", &format!("echo {}", libraries.display()));
        fixture.script("bin/cargo", cargo);
        fixture
    }

    fn path(&self, relative: &str) -> PathBuf {
        self.root.path().join(relative)
    }

    fn write(&self, relative: &str, text: impl AsRef<[u8]>) {
        let path = self.path(relative);
        fs::create_dir_all(path.parent().expect("not the root")).expect("a folder");
        fs::write(path, text).expect("a file");
    }

    fn script(&self, relative: &str, script: &str) {
        use std::os::unix::fs::PermissionsExt as _;
        self.write(relative, format!("#!/bin/sh\n{script}\n"));
        fs::set_permissions(self.path(relative), fs::Permissions::from_mode(0o755)).expect("an executable");
    }

    fn build(&self, change: impl FnOnce(&mut Options)) -> Result<Vec<Built>, BuildError> {
        let mut options = Options { search_path: Some(self.path("bin").into()), ..Options::default() };
        change(&mut options);
        build_package(&self.path("package"), &options)
    }
}

/// A module for the world `health-assessor`, as a compiler would make it.
fn module() -> Vec<u8> {
    let mut module = wat::parse_str(
        r#"(module
            (memory (export "memory") 1)
            (func (export "cabi_realloc") (param i32 i32 i32 i32) (result i32) i32.const 8)
            (func (export "barbless:hooks/assess-health@0.2.2#assess") (param i32 i32) (result i32) i32.const 64))"#,
    )
    .expect("a module");
    let mut resolve = wit_parser::Resolve::default();
    let wit = Path::new(env!("CARGO_MANIFEST_DIR")).join("../wit");
    let (package, _) = resolve.push_dir(&wit).expect("the contract");
    let world = resolve.select_world(&[package], Some("health-assessor")).expect("the world");
    wit_component::embed_component_metadata(&mut module, &resolve, world, wit_component::StringEncoding::UTF8, false)
        .expect("metadata");
    module
}

/// A cargo that puts the module at its place and says so.
const GOOD_CARGO: &str = r#"
cp "$(dirname "$0")/module.wasm" "$(dirname "$0")/made.wasm"
echo "$@" > "$(dirname "$0")/arguments"
echo '{"reason":"compiler-artifact","manifest_path":"'$PWD'/Cargo.toml","filenames":["'$(dirname "$0")'/made.wasm"]}'"#;

#[test]
fn a_crate_becomes_a_component_once() {
    let fixture = Fixture::new(GOOD_CARGO);
    fixture.write("bin/module.wasm", module());
    assert!(has_sources(&fixture.path("package")));
    let [built] = &fixture.build(|_| {}).expect("built")[..] else { panic!("one component") };
    let component = fs::read(fixture.path("package/hooks/x-hooks.wasm")).expect("the component");
    assert_eq!((built.name.as_str(), built.bytes, built.skipped), ("x-hooks", component.len() as u64, false));
    assert_eq!(component.get(4..8), Some(&[0x0d, 0, 1, 0][..]), "a component and not a module");
    assert_eq!(built.digest.len(), "sha256:".len() + 64);
    let arguments = fs::read_to_string(fixture.path("bin/arguments")).expect("arguments");
    assert!(arguments.contains("--target wasm32-unknown-unknown") && !arguments.contains("build-std"), "{arguments}");

    // Up to date, so not even a toolchain is needed.
    let again = fixture.build(|options| options.search_path = Some("".into())).expect("up to date");
    assert!(again[0].skipped);
    assert_eq!(again[0].digest, built.digest);
    assert!(!fixture.build(|options| options.force = true).expect("built")[0].skipped);
    fixture.write("package/hooks/x/src/lib.rs", "// changed");
    assert!(!fixture.build(|_| {}).expect("built")[0].skipped);
}

#[test]
fn an_equal_crate_from_another_folder_is_compiled_again_in_a_shared_target() {
    let target = tempfile::tempdir().expect("a folder");
    fs::create_dir(target.path().join("wasm32-unknown-unknown")).expect("a folder");
    for _ in 0..2 {
        let fixture = Fixture::new(&format!(r#"echo "$1" >> "$(dirname "$0")/commands"{GOOD_CARGO}"#));
        fixture.write("bin/module.wasm", module());
        fixture.build(|options| options.target_dir = Some(target.path().into())).expect("built");
        assert_eq!(fs::read_to_string(fixture.path("bin/commands")).expect("commands"), "clean\nbuild\n");
    }
}

#[test]
fn a_failure_to_clean_stops_the_build_unless_it_does_not_use_the_crate() {
    for (error, is_built) in [("failed to remove file", false), ("specification x did not match any packages", true)] {
        let target = tempfile::tempdir().expect("a folder");
        fs::create_dir(target.path().join("wasm32-unknown-unknown")).expect("a folder");
        let fixture = Fixture::new(&format!("if [ $1 = clean ]; then echo {error} >&2; exit 101; fi{GOOD_CARGO}"));
        fixture.write("bin/module.wasm", module());
        let result = fixture.build(|options| options.target_dir = Some(target.path().into()));
        assert_eq!(result.err().and_then(|it| it.detail()).is_some_and(|it| it.contains(error)), !is_built, "{error}");
        assert_eq!(fixture.path("package/hooks/x-hooks.wasm").exists(), is_built, "{error}");
    }
}

#[test]
fn a_crate_that_does_not_compile_shows_what_the_compiler_said() {
    let fixture = Fixture::new("echo 'error: expected one of' >&2; exit 101");
    match fixture.build(|_| {}).expect_err("it does not compile") {
        BuildError::Compile { name, output, status } => {
            assert_eq!((name.as_str(), output.trim(), status.code()), ("x-hooks", "error: expected one of", Some(101)));
        }
        other => panic!("{other}"),
    }
    assert!(!fixture.path("package/hooks/x-hooks.wasm").exists());
}

#[test]
fn a_compiler_that_hangs_is_stopped() {
    let fixture = Fixture::new("exec sleep 60");
    let begun = Instant::now();
    let error = fixture.build(|options| options.timeout = Some(Duration::from_millis(200))).expect_err("it hangs");
    assert_eq!(error.reason(), "HookBuildTimedOut");
    assert!(begun.elapsed() < Duration::from_secs(30));
}

#[test]
fn a_crate_without_a_module_says_what_is_missing() {
    let fixture = Fixture::new("exit 0");
    let error = fixture.build(|_| {}).expect_err("no module");
    assert_eq!(error.reason(), "HookModuleMissing");
    assert!(error.hint().is_some_and(|hint| hint.contains("cdylib")));
}

#[test]
fn a_toolchain_without_the_target_is_not_taken() {
    let fixture = Fixture::new("exit 0");
    fs::remove_file(fixture.path("libraries/libcore-0.rlib")).expect("removed");
    // What the system has besides decides whether another toolchain is found.
    match toolchain::find(&fixture.path("package"), fixture.path("bin").as_os_str()) {
        Ok(Toolchain::FromSource { cargo, .. }) => assert_eq!(cargo, Path::new("/usr/bin/cargo")),
        Ok(other) => panic!("{other:?}"),
        Err(error) => assert!(error.detail().is_some_and(|tried| tried.contains("no standard library")), "{error}"),
    }
}
