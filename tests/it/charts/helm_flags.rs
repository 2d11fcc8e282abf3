//! Every flag in the help of the real Helm, and every variable of `helm env`, is in a step that both programs run with the same
//! outcome, or Barbless refuses it with a hint.

use std::collections::BTreeSet;

use self::comparison::{Comparison, Step, command_of, helm_output};
use crate::support::text;

mod comparison;

/// Each command with its arguments.
const COMMANDS: [&str; 8] = [
    "install new ./web",
    "upgrade web ./web",
    "template web ./web",
    "list",
    "history web",
    "status web",
    "rollback web",
    "uninstall web",
];

/// The global flags that Barbless takes.
const GLOBAL: &str = "--kubeconfig other-kubeconfig --kube-context second --namespace shop --kube-as-user ada --kube-as-group team \
                      --debug --burst-limit 50 --qps 50 --content-cache cache --repository-cache cache --color auto --colour auto";
const REMOTE: &str = "--repo REPOSITORY --ca-file repository.crt --username user --password secret";

fn works(line: impl Into<String>) -> Step {
    Step { line: line.into(), succeeds: true, shows: &[] }
}

fn fails(line: impl Into<String>) -> Step {
    Step { succeeds: false, ..works(line) }
}

fn shows(line: impl Into<String>, shows: &'static [&'static str]) -> Step {
    Step { shows, ..works(line) }
}

/// The flags for the chart and its values. `install` gets another name each time.
fn chart_steps(command: &str) -> Vec<Step> {
    let mut number = 0;
    let mut line = |rest: &str| {
        number += 1;
        format!("{command} web{} {rest}", if command == "install" { number.to_string() } else { String::new() })
    };
    vec![
        works(line(
            "./web --values a.yaml,b.yaml --set c=1,d={x} --set-string e=1 --set-json f=[1] --set-literal g=1,2",
        )),
        works(line("web.tgz --set-file h=text --dependency-update --disable-openapi-validation")),
        fails(line("./web --set checked=1")),
        works(line("./web --set checked=1 --skip-schema-validation --no-hooks")),
        works(line(&format!("web {REMOTE}"))),
        works(line(&format!("web {REMOTE} --version ~1.0"))),
        works(line(&format!("web {REMOTE} --devel"))),
        works(line("oci://REGISTRY/charts/web --version 1.0.0 --plain-http --username user --password secret")),
    ]
}

fn install_steps() -> Vec<Step> {
    let own = [
        shows("install notes ./web --server-side --wait", &["Thank you"]),
        shows("install quiet ./web --hide-notes", &["!Thank you"]),
        works("install dry ./web --dry-run=server --hide-secret"),
        fails("install a ./web --namespace fresh"),
        works("install a ./web --namespace fresh --create-namespace"),
        works("install b ./kites --skip-crds"),
        works("install c ./kites"),
        fails("install d ./web --set hang=true --wait --timeout 10s"),
        fails("install e ./web --set job=true --wait --wait-for-jobs --timeout 10s"),
        fails("install f ./web --set hang=true --rollback-on-failure --timeout 10s"),
    ];
    chart_steps("install").into_iter().chain(own).collect()
}

fn upgrade_steps() -> Vec<Step> {
    let first = [fails("upgrade web ./web"), works("upgrade web ./web --install --set a=1")];
    let own = [
        shows("upgrade web ./web --set a=1 --server-side auto", &["Thank you"]),
        shows("upgrade web ./web --hide-notes --history-max 4", &["!Thank you"]),
        works("upgrade web ./web --set b=2 --reuse-values"),
        works("upgrade web ./web --set c=3 --reset-then-reuse-values"),
        works("upgrade web ./web --set d=4 --dry-run=server --hide-secret"),
        works("upgrade web ./web --reset-values"),
        works("upgrade a ./kites --install --skip-crds --namespace fresh --create-namespace"),
        // Barbless prunes failed revisions first, so these have a short history.
        works("upgrade late ./web --install"),
        fails("upgrade late ./web --set hang=true --rollback-on-failure --cleanup-on-fail --timeout 10s"),
        works("upgrade late ./web --set hang=true"),
        fails("upgrade late ./web --wait --timeout 10s"),
        fails("upgrade job ./web --install --set job=true --wait --wait-for-jobs --timeout 10s"),
    ];
    first.into_iter().chain(chart_steps("upgrade")).chain(own).collect()
}

fn template_steps() -> Vec<Step> {
    let own = [
        shows("template web ./web --api-versions example.com/v9 --kube-version 1.20.0", &["true true"]),
        shows("template web ./web --is-upgrade --skip-tests", &["!web-test"]),
        shows("template web ./web --show-only templates/config.yaml", &["!web-hook"]),
        works("template web ./web --force-replace"),
        shows("template web ./kites --include-crds", &["kites.example.com"]),
        works(
            "template web ./web --create-namespace --description text --dry-run=client --force-conflicts \
             --labels a=b --replace --server-side --skip-crds --take-ownership --timeout 1s --wait --wait-for-jobs \
             --rollback-on-failure",
        ),
    ];
    chart_steps("template").into_iter().chain(own).collect()
}

fn release_steps() -> Vec<Step> {
    vec![
        works("install web ./web --set hang=true"),
        works("upgrade web ./web --set a=2"),
        works("upgrade web ./web --set a=3"),
        works("rollback web --dry-run"),
        works("rollback web --server-side auto --wait-for-jobs"),
        works("rollback web 3 --no-hooks"),
        works("upgrade web ./web --reuse-values --set b=1"),
        works("rollback web 1"),
        works("rollback web 6 --history-max 3"),
        fails("rollback web 7 --wait --timeout 10s"),
        works("install other ./web --namespace shop"),
        shows("list", &["NAME", "web", "!other"]),
        shows("list --all-namespaces --no-headers", &["!NAME", "web", "other"]),
        shows("list --all-namespaces --selector name=other --output yaml", &["name: other", "!name: web"]),
        shows("history other --namespace shop --output yaml", &["revision: 1", "status: deployed"]),
        shows("status other --namespace shop --output yaml", &["name: other", "deployed"]),
        works("uninstall other --namespace shop --dry-run"),
        works("uninstall other --namespace shop --wait --timeout 1m"),
        works("uninstall web --no-hooks"),
        fails("uninstall web"),
        works("uninstall web --ignore-not-found"),
    ]
}

/// Before each, another manager has written the ConfigMap of the release.
fn conflict_steps() -> Vec<Step> {
    vec![
        works("install web ./web --take-ownership --force-conflicts"),
        works("upgrade web ./web --force-conflicts --take-ownership"),
        works("rollback web 1 --force-conflicts"),
    ]
}

fn global_steps() -> Vec<Step> {
    COMMANDS.iter().map(|command| works(format!("{} {GLOBAL}", command.replace("new", "web")))).collect()
}

fn variable_steps() -> Vec<Step> {
    let server = "KUBECONFIG=/dev/null HELM_KUBEAPISERVER=API HELM_KUBETOKEN=token";
    let image = "template web oci://REGISTRY/charts/web --version 1.0.0 --plain-http";
    vec![
        works(
            "HELM_NAMESPACE=shop HELM_KUBECONTEXT=second HELM_KUBEASUSER=ada HELM_KUBEASGROUPS=team install web ./web",
        ),
        works(format!("{server} HELM_KUBECAFILE=api.crt HELM_KUBETLS_SERVER_NAME=api.example.com install web ./web")),
        fails(format!("{server} HELM_KUBECAFILE=api.crt upgrade web ./web")),
        works(format!("{server} HELM_KUBEINSECURE_SKIP_TLS_VERIFY=true upgrade web ./web")),
        works("HELM_MAX_HISTORY=2 upgrade web ./web"),
        works(
            "HELM_DEBUG=true HELM_BURST_LIMIT=50 HELM_QPS=50 HELM_BIN=other HELM_CACHE_HOME=cache HELM_CONTENT_CACHE=cache \
             HELM_DATA_HOME=data HELM_PLUGINS=plugins upgrade web ./web",
        ),
        fails("template web team/web"),
        works("HELM_CONFIG_HOME=configured HELM_REPOSITORY_CACHE=indexes template web team/web"),
        works(
            "HELM_REPOSITORY_CONFIG=configured/repositories.yaml HELM_REPOSITORY_CACHE=indexes template web team/web",
        ),
        fails(image),
        works(format!("HELM_REGISTRY_CONFIG=configured/registry/config.json {image}")),
    ]
}

async fn compare(steps: Vec<Step>) {
    let Some(comparison) = Comparison::start().await else { return };
    for step in steps {
        comparison.run(&step).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn install_has_the_effect_of_helms() {
    compare(install_steps()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn upgrade_has_the_effect_of_helms() {
    compare(upgrade_steps()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn template_prints_the_objects_of_helms() {
    compare(template_steps()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn the_commands_for_a_release_have_the_effect_of_helms() {
    compare(release_steps()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn global_flags_have_the_effect_of_helms() {
    compare(global_steps()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn variables_have_the_effect_of_helms() {
    compare(variable_steps()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn conflicts_are_forced_as_by_helm() {
    let Some(comparison) = Comparison::start().await else { return };
    for step in conflict_steps() {
        comparison.edit("web-config").await;
        comparison.run(&step).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn what_no_step_compares_is_refused_with_a_hint() {
    let Some(comparison) = Comparison::start().await else { return };
    let steps =
        [install_steps, upgrade_steps, template_steps, release_steps, conflict_steps, global_steps, variable_steps];
    let lines = Vec::from_iter(steps.iter().flat_map(|steps| steps()).map(|it| it.line));
    let name = |word: &str| word.split('=').next().unwrap().to_owned();
    let mut unclear = Vec::new();
    for arguments in COMMANDS {
        let command = command_of(arguments);
        let own_lines = lines.iter().filter(|it| command_of(it) == command);
        let compared = BTreeSet::from_iter(own_lines.flat_map(|it| it.split(' ')).map(name));
        let flags = flags_in(&helm_output(&format!("{command} --help")));
        assert!(flags.len() > 20, "{command}: {flags:?}");
        for flag in flags.iter().filter(|it| !compared.contains(&name(it)) && *it != "--help") {
            let confirmation = if matches!(command, "install" | "upgrade") { " --yes" } else { "" };
            let output = comparison.run_barbless(&format!("{arguments} {flag}{confirmation}")).await;
            let stderr = text(&output.stderr);
            if output.status.code() != Some(2) || !stderr.contains("error[BadArguments]") || !stderr.contains("help: ")
            {
                unclear.push(format!("{command} {flag}: {stderr}"));
            }
        }
    }
    let set = BTreeSet::from_iter(lines.iter().flat_map(|it| it.split(' ')).map(name));
    unclear.extend(helm_output("env").lines().map(name).filter(|it| !set.contains(it)));
    assert_eq!(unclear, [""; 0]);
}

/// The long flags of a help text. One that needs a value has `=json`.
fn flags_in(help: &str) -> Vec<String> {
    let flag = |line: &str| {
        let (usage, _description) = line.get(6..)?.strip_prefix("--")?.split_once("  ")?;
        Some(match usage.split_once(' ') {
            Some((name, value)) if !value.contains("[=") => format!("--{name}=json"),
            Some((name, _)) => format!("--{name}"),
            None => format!("--{usage}"),
        })
    };
    help.lines().skip_while(|it| *it != "Flags:").filter_map(flag).collect()
}
