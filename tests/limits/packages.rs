//! The limits of packages, plain Helm charts and platforms.

use std::io::Write as _;

use serde_json::{Value, json};

use crate::guest::Guest;
use crate::harness::{CHART, Folder, MANIFEST, MIB, assert_limit, pad, repeat, tar};

/// Gives the hooks `count` schedule bindings in total, at most `per_hook` each.
fn schedules(count: usize, per_hook: usize) -> Folder {
    let hooks = count.div_ceil(per_hook);
    Folder::application().file("hooks/a.wasm", Guest::new().hooks(0..hooks).build("")).files(hooks, |hook| {
        let bindings = (0..per_hook.min(count - hook * per_hook))
            .map(|index| json!({"name": format!("s{index}"), "crontab": "0 0 1 1 *"}));
        let configuration = json!({"configVersion": "v1", "schedule": Value::from_iter(bindings)});
        (format!("hooks/bindings/h{hook}.yaml"), configuration.to_string())
    })
}

#[test]
fn package_size() {
    let package = |size| Folder::application().zeros("files", size - MANIFEST.len(), 30 * MIB);
    assert_limit(256 * MIB, &["FileTooLarge", "together are larger than 268435456"], |size| package(size).render());
}

#[test]
fn files() {
    assert_limit(10_000, &["TooManyFiles"], |count| Folder::application().zeros("files", count - 1, 1).render());
}

#[test]
fn folder_levels() {
    assert_limit(16, &["PackageTooDeep"], |depth| Folder::application().file(&("a/".repeat(depth) + "f"), "").render());
}

#[test]
fn file_size() {
    assert_limit(32 * MIB, &["FileTooLarge"], |size| Folder::application().zeros("files", size, size).render());
}

#[test]
fn chart_size() {
    assert_limit(100 * MIB, &["FileTooLarge", "together are larger than 104857600"], |size| {
        Folder::chart().zeros("files", size - CHART.len(), 3 * MIB).render()
    });
}

#[test]
fn chart_file_size() {
    assert_limit(5 * MIB, &["FileTooLarge"], |size| Folder::chart().zeros("files", size, size).render());
}

#[test]
fn unpacked_size_of_a_chart_archive() {
    assert_limit(100 * MIB, &["ChartInvalid", "unpacks to more than"], |size| {
        let mut archive = vec![0; size];
        let files = tar([("demo/Chart.yaml".to_owned(), CHART.into())]);
        archive[..files.len()].copy_from_slice(&files);
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        gzip.write_all(&archive).unwrap();
        Folder::empty().file("demo.tgz", gzip.finish().unwrap()).run(&["render", "demo.tgz"])
    });
}

#[test]
fn subchart_depth() {
    assert_limit(10, &["nested deeper than 10"], |depth| {
        Folder::chart().files(depth, |level| ("charts/demo/".repeat(level + 1) + "Chart.yaml", CHART)).render()
    });
}

#[test]
fn manifest_and_schema_size() {
    for (path, text) in [("package.yaml", MANIFEST), ("openapi/settings.yaml", "type: object\n")] {
        assert_limit(MIB, &["FileTooLarge", path], |size| Folder::application().file(path, pad(text, size)).render());
    }
}

#[test]
fn test_file_size() {
    assert_limit(MIB, &["FileTooLarge"], |size| {
        let cases = pad("cases: [{name: case, hook: h0}]\n", size);
        Folder::application().file("hooks/a.wasm", Guest::new().build("")).file("tests/a.yaml", cases).run(&["test"])
    });
}

#[test]
fn test_cases_per_file() {
    assert_limit(1_000, &["TooManyCases"], |count| {
        let cases = "cases:\n".to_owned() + &repeat(count, |index| format!("- {{name: c{index}, hook: h0}}\n"));
        let package = Folder::application().file("hooks/a.wasm", Guest::new().build(""));
        package.file("tests/a.yaml", cases).run(&["test", ".", "c999"])
    });
}

#[test]
fn components() {
    // `render` does not compile components.
    let component = Guest::new().build("");
    assert_limit(100, &["TooManyComponents"], |count| {
        Folder::application().files(count, |index| (format!("hooks/{index}.wasm"), &component)).render()
    });
}

#[test]
fn hooks() {
    assert_limit(1_000, &["TooManyHooks"], |count| {
        Folder::application()
            .file("hooks/a.wasm", Guest::new().hooks(0..500).build(""))
            .file("hooks/b.wasm", Guest::new().hooks(500..count).build(""))
            .test(json!({}))
    });
}

#[test]
fn bindings_per_package() {
    assert_limit(1_000, &["TooManyBindings", "1001"], |count| schedules(count, 100).test(json!({})));
}

#[test]
fn bindings_per_hook() {
    assert_limit(100, &["TooManyBindings", "101"], |count| schedules(count, count).test(json!({})));
}

#[test]
fn orphan_kinds() {
    for (count, is_refused) in [(100, false), (101, true)] {
        let kinds = repeat(count, |index| format!("- {{kind: Kind{index}, version: example.com/v1}}\n"));
        let package = Folder::application().file("values.yaml", format!("orphanResources:\n{kinds}"));
        // The list is read during deletion, which continues without it.
        let outcome = package.run(&["dev", ".", "--once"]);
        outcome.assert_success();
        assert_eq!(outcome.contains("orphanResources: has more than 100 entries"), is_refused, "{count} kinds");
        assert_eq!(package.lint().contains("would purge no orphans"), is_refused, "{count} kinds");
    }
}

#[test]
fn application_name() {
    assert_limit(24, &["longer than 24"], |length| {
        Folder::application().run(&["render", ".", "--name", &"a".repeat(length)])
    });
}

#[test]
fn module_name() {
    assert_limit(53, &["longer than 53"], |length| {
        let manifest = MANIFEST.replace("Application", "Module").replace("demo", &"a".repeat(length));
        Folder::empty().file("package.yaml", manifest).lint()
    });
}

#[test]
fn modules_of_a_platform() {
    let platform =
        Folder::empty().files(401, |index| (format!("modules/m{index}/module.yaml"), format!("name: m{index}\n")));
    platform.run(&["dev", ".", "--once"]).assert_failure(&["TooManyModules", "more than 400"]);
}

#[test]
fn platform_size() {
    let platform =
        (0..8).fold(Folder::empty(), |it, index| it.zeros(&format!("modules/m{index}/files"), 128 * MIB, 30 * MIB));
    let platform = platform.file("modules/last/file", "x").memory_cap(1536 * MIB);
    platform.run(&["dev", ".", "--once"]).assert_failure(&["PlatformTooLarge"]);
}

#[test]
fn settings_versions() {
    assert_limit(100, &["from 1 to 100"], |version| {
        Folder::module().file("openapi/settings.yaml", format!("type: object\nx-config-version: {version}\n")).render()
    });
}

#[test]
fn conversion_programs() {
    assert_limit(100, &["BadConversion", "100 programs"], |count| {
        Folder::module()
            .file("openapi/settings.yaml", "type: object\nx-config-version: 2\n")
            .file("openapi/conversions/v2.yaml", json!({"version": 2, "conversions": vec!["."; count]}).to_string())
            .render()
    });
}
