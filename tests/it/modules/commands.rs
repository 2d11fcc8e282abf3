//! The commands of an author of modules, on `examples/platform` and on platforms that are wrong.

use std::process::Stdio;

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::support::{async_barbless_command, barbless, built, component, eventually, root, text};

/// A folder with these files. The text of a component is its path in the repository.
pub(crate) fn folder(files: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for &(path, text) in files {
        let bytes = if path.ends_with(".wasm") { component(text) } else { text.into() };
        let path = folder.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
    folder
}

/// Standard output, if the command ends with this code and says this on either stream.
fn says(line: &str, code: i32, part: &str) -> Result<String, String> {
    let output = barbless(&Vec::from_iter(line.split(' ')));
    let all = text(&output.stdout) + &text(&output.stderr);
    let fits = output.status.code() == Some(code) && all.contains(part);
    if fits { Ok(text(&output.stdout)) } else { Err(format!("{line}: {}: {all}", output.status)) }
}

#[test]
fn the_example_lives_twice_on_a_kept_cluster_and_its_runs_replay() {
    let data = folder(&[]);
    let json = |line: &str| -> Value {
        serde_json::from_str(&says(&format!("{line} -o json --data-dir {}", data.path().display()), 0, "").unwrap())
            .unwrap()
    };
    for _ in 0..2 {
        let summary = json("dev examples/platform --once");
        assert_eq!(summary["leftovers"], json!([]));
        assert_eq!(Vec::from_iter(summary["modules"].as_object().unwrap().values()), ["Ready"; 6]);
        assert_eq!(summary["applications"], json!({"default.banner": "Ready"}));
    }
    let runs = json("runs module/teams --hook shares");
    assert_eq!(json(&format!("replay {}", runs["items"][0]["run"]))["identical"], true);
}

#[test]
fn commands_take_a_single_module_or_say_why_not() {
    for (line, code, part) in [
        ("build @", 0, "teams.wasm"),
        ("debug inspect @/modules/teams/hooks/teams.wasm", 0, "check-enabled"),
        ("test @/modules/teams", 0, "2 passed"),
        ("test @/global-hooks", 0, "1 passed"),
        ("render @/modules/020-cluster-info", 0, "name: \"unnamed\""),
        ("render @/modules/500-headroom --set global.discovery.zones={a,b}", 0, "replicas: 2"),
        ("render @", 2, "this is a platform"),
        ("plan @/global-hooks", 2, "no release to plan"),
        ("dev @/modules/020-roles", 2, "roles is a module"),
        ("dev @ --name a", 2, "BadArguments"),
    ] {
        says(&line.replace('@', "examples/platform"), code, part).unwrap();
    }
}

#[test]
fn a_platform_that_is_wrong_ends_dev_with_the_reason() {
    let on = ("modules/values.yaml", "aEnabled: true");
    let once = |files: &[(&str, &str)], code, part| {
        let folder = folder(&[&[on], files].concat());
        says(&format!("dev {} --once", folder.path().display()), code, part).unwrap();
    };
    let of_global = "examples/platform/global-hooks/hooks/discovery.wasm";
    let of_helm = "examples/minimal/hooks/minimal-hooks.wasm";
    let plain = ("modules/a/module.yaml", "name: a");
    once(&[], 5, "error[NoModules]");
    once(&[("modules/a/module.yaml", "name: a\nwieght: 1")], 1, "modules/a/module.yaml:2:1");
    once(&[("modules/a/hooks/a.wasm", of_global)], 1, "beforeAll is for global hooks only");
    once(&[plain, ("global-hooks/hooks/a.wasm", of_helm)], 1, "beforeHelm never runs");
    once(
        &[("modules/a/templates/a.yaml", "{apiVersion: v1, kind: Secret, metadata: {name: a, namespace: default}}")],
        6,
        "error[NotGranted]",
    );
    let object = |kind, spec| {
        format!("objects: [{{apiVersion: deckhouse.io/v1alpha1, kind: {kind}, metadata: {{name: a}}, spec: {spec}}}]")
    };
    once(
        &[
            ("modules/a/openapi/settings.yaml", "x-config-version: 2"),
            ("modules/a/openapi/conversions/v2.yaml", "version: 2\nconversions: ['., .']"),
            ("dev.yaml", &object("ModuleConfig", "{version: 1, enabled: false}")),
        ],
        1,
        "v2.yaml:2: the program must output exactly one object",
    );
    once(
        &[
            plain,
            (
                "packages/b/package.yaml",
                "{type: Module, name: b, version: 1.0.0, stage: Preview, descriptions: {en: B}}",
            ),
            ("dev.yaml", &object("Application", "{packageName: b, packageVersion: 1.0.0}")),
        ],
        1,
        "error[WrongPackageType]",
    );
}

#[test]
fn no_script_of_a_module_is_run_and_an_enabled_script_is_refused() {
    for (script, code, part) in
        [("modules/a/hooks/hook.sh", 0, "Ready"), ("modules/a/enabled", 1, "enabled: is never run")]
    {
        let folder = folder(&[
            ("modules/values.yaml", "aEnabled: true"),
            ("modules/a/module.yaml", "name: a"),
            (script, "#!/bin/sh\nrm $0"),
        ]);
        let script = folder.path().join(script);
        std::fs::set_permissions(&script, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
        says(&format!("dev {} --once", folder.path().display()), code, part).unwrap();
        assert!(script.exists());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn both_queue_systems_and_each_module_are_shown_with_nothing_but_a_kubeconfig() {
    let scratch = folder(&[]);
    let kubeconfig = scratch.path().join("kubeconfig");
    let mut dev = async_barbless_command();
    dev.arg("dev").arg(built("examples/platform")).arg("--kubeconfig").arg(&kubeconfig).current_dir(root());
    dev.env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR")).env("TMPDIR", scratch.path());
    let mut dev = dev.stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(dev.stderr.take().unwrap()).lines();
    while let Some(line) = lines.next_line().await.unwrap().filter(|line| line != "converged") {
        assert!(!["✗", "error[", "warning:"].iter().any(|bad| line.contains(bad)), "{line}");
    }
    drop(lines);
    let shows = async |line: &str, code, part: &str| {
        let line = format!("{line} --kubeconfig {}", kubeconfig.display());
        eventually(part, async || says(&line, code, part)).await
    };
    let queues = shows("debug queue list", 0, "default.banner").await;
    for parts in [["addon-operator", "main"], ["addon-operator", "module/teams"], ["marketplace", "default.banner"]] {
        assert!(queues.lines().any(|line| line.split_whitespace().take(2).eq(parts)), "{queues}");
    }
    for (line, code, part) in [
        ("get module/", 0, "priority-classes"),
        ("status module/teams", 0, "state         Ready"),
        ("debug scheduler module/", 0, "headroomEnabled disables it"),
        ("tree module/teams", 0, "ResourceQuota/team"),
        ("debug snapshots module/teams -o wide", 0, "team-web"),
        ("debug dump module/teams", 0, "pods: 50"),
        ("render module/cluster-info", 0, "playground"),
        ("render default/banner", 0, "Welcome to playground"),
        ("runs module/", 0, "beforeAll"),
        ("logs module/global --hook report", 0, "converged"),
        ("logs module/global --hook nosuch", 5, "the hooks are: report, switches, zones"),
        ("skip module/teams nosuch", 5, "NoSuchHook"),
        ("skip module/teams shares", 0, "module/teams: set"),
        ("status module/teams", 0, "HooksSkipped"),
        ("retry module/roles", 0, "retry="),
        ("why module/nosuch", 5, "ModuleNotFound"),
        ("debug dump module/nosuch", 5, "ModuleNotFound"),
    ] {
        shows(line, code, part).await;
    }

    let written = kube::config::Kubeconfig::read_from(&kubeconfig).unwrap();
    let config = kube::Config::from_custom_kubeconfig(written, &Default::default()).await.unwrap();
    let cluster = barbless_cluster::Cluster::new(kube::Client::try_from(config).unwrap());
    let greedy =
        json!({"apiVersion": "example.com/v1", "kind": "Team", "metadata": {"name": "a"}, "spec": {"pods": 51}});
    let refusal = cluster.apply_object("test", "", &greedy).await.unwrap_err().chain();
    assert!(refusal.contains("the limit of 50"), "{refusal}");
    let dedicated = json!({
        "apiVersion": "deckhouse.io/v1alpha1", "kind": "ModuleConfig", "metadata": {"name": "global"},
        "spec": {"settings": {"tenancy": "Dedicated"}},
    });
    cluster.apply_object("test", "", &dedicated).await.unwrap();
    shows("why module/teams", 0, "is Disabled: hooks/teams.wasm: the cluster is dedicated").await;
}
