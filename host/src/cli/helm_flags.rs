//! What becomes of the flags and commands of Helm that Barbless does not have. `tests/it/charts/helm_flags.rs` compares this
//! with the real program.

use self::Treatment::{ImpliedBy, NoEffect, OnlyWith, Refused, Renamed};

/// What is done with a flag.
#[derive(Debug, Clone, Copy)]
pub(super) enum Treatment {
    /// It is dropped, because the result is the same without it.
    NoEffect,
    /// It is dropped if it has one of these values. Another value is refused with the hint.
    OnlyWith(&'static [&'static str], &'static str),
    /// It is dropped beside the argument with this ID. Without that, it is refused with the hint.
    ImpliedBy(&'static str, &'static str),
    /// It is this flag.
    Renamed(&'static str),
    /// The command fails, with the way to do it in Barbless.
    Refused(&'static str),
}

/// Whether a flag has a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Arity {
    /// At most one after `=`.
    Switch,
    Value,
}

/// One flag of Helm 3 or 4.
pub(super) struct HelmFlag {
    /// With their dashes.
    spellings: &'static [&'static str],
    /// The names of Barbless's commands. Empty for all.
    commands: &'static [&'static str],
    pub(super) arity: Arity,
    pub(super) treatment: Treatment,
}

const ALL: &[&str] = &[];
const CHARTS: &[&str] = &["install", "upgrade", "render"];
const APPLIES: &[&str] = &["install", "upgrade", "rollback"];
const RENDER: &[&str] = &["render"];
const LIST: &[&str] = &["get"];

const USE_JQ: &str =
    "select from the JSON instead, as in `barbless list -o json | jq -r '.items[] | select(.ready) | .name'`";
const USE_HELM_PULL: &str = "download the chart with `helm pull` and this flag, and pass the archive";

const fn switch(
    spellings: &'static [&'static str],
    commands: &'static [&'static str],
    treatment: Treatment,
) -> HelmFlag {
    HelmFlag { spellings, commands, arity: Arity::Switch, treatment }
}

const fn valued(
    spellings: &'static [&'static str],
    commands: &'static [&'static str],
    treatment: Treatment,
) -> HelmFlag {
    HelmFlag { spellings, commands, arity: Arity::Value, treatment }
}

/// The first entry that fits counts.
const FLAGS: &[HelmFlag] = &[
    // Barbless does not throttle its requests, and has no cache of indexes or charts.
    valued(&["--burst-limit", "--qps", "--content-cache", "--repository-cache"], ALL, NoEffect),
    // The log level of Helm's Kubernetes client, which `--help` does not list.
    valued(&["-v", "--v"], ALL, NoEffect),
    valued(&["--color", "--colour"], ALL, OnlyWith(&["auto"], "colors are for terminals; NO_COLOR=1 turns them off")),
    valued(&["--kube-as-user"], ALL, Renamed("--as")),
    valued(&["--kube-as-group"], ALL, Renamed("--as-group")),
    valued(&["--kube-apiserver"], ALL, Refused("set HELM_KUBEAPISERVER instead")),
    valued(&["--kube-ca-file"], ALL, Refused("set HELM_KUBECAFILE instead")),
    valued(&["--kube-tls-server-name"], ALL, Refused("set HELM_KUBETLS_SERVER_NAME instead")),
    valued(&["--kube-token"], ALL, Refused("set HELM_KUBETOKEN instead")),
    switch(&["--kube-insecure-skip-tls-verify"], ALL, Refused("set HELM_KUBEINSECURE_SKIP_TLS_VERIFY=true instead")),
    valued(&["--registry-config"], ALL, Refused("set HELM_REGISTRY_CONFIG instead")),
    valued(&["--repository-config"], ALL, Refused("set HELM_REPOSITORY_CONFIG instead")),
    // `helm template` has the flags of `install`, and ignores these.
    switch(
        &[
            "--atomic",
            "--create-namespace",
            "--force",
            "--force-conflicts",
            "--force-replace",
            "--hide-notes",
            "--render-subchart-notes",
            "--replace",
            "--rollback-on-failure",
            "--server-side",
            "--skip-crds",
            "--take-ownership",
            "--wait",
            "--wait-for-jobs",
        ],
        RENDER,
        NoEffect,
    ),
    valued(&["--description", "--labels", "-l", "--timeout"], RENDER, NoEffect),
    switch(&["--dry-run"], RENDER, OnlyWith(&["client", "true"], "for a render with a cluster, use `barbless plan`")),
    switch(&["--validate"], RENDER, Refused("for a render with a cluster, use `barbless plan`")),
    valued(&["--output-dir"], RENDER, Refused("redirect the output to a file, or select templates with --show-only")),
    switch(&["--release-name"], RENDER, Refused("it belongs to --output-dir; redirect the output to a file instead")),
    // A chart whose dependencies are missing fails, with the command that downloads them.
    switch(&["--dependency-update"], CHARTS, NoEffect),
    // The API server validates each object, and a plan never shows Secret data.
    switch(&["--disable-openapi-validation"], CHARTS, NoEffect),
    switch(&["--hide-secret"], &["install", "upgrade"], NoEffect),
    valued(&["--cert-file", "--key-file", "--keyring"], CHARTS, Refused(USE_HELM_PULL)),
    switch(&["--pass-credentials", "--pass-credentials-all", "--verify"], CHARTS, Refused(USE_HELM_PULL)),
    switch(&["--insecure-skip-tls-verify"], CHARTS, Refused("trust the server's certificate with --ca-file")),
    switch(&["--enable-dns"], CHARTS, Refused("templates cannot resolve names; pass the address as a value")),
    switch(&["--generate-name", "-g"], CHARTS, Refused("write a name before the chart, such as web-$(date +%s)")),
    valued(&["--name-template"], CHARTS, Refused("write the name before the chart")),
    valued(&["--post-renderer", "--post-renderer-args"], CHARTS, Refused("pass patches or a script with --attach")),
    valued(
        &["--description"],
        &["install", "upgrade", "rollback", "uninstall"],
        Refused("remove it; a revision has no description of yours"),
    ),
    valued(&["--labels", "-l"], CHARTS, Refused("remove it; with an operator, label the Application with kubectl")),
    switch(&["--render-subchart-notes"], CHARTS, Refused("remove it; only the notes of the chart itself are printed")),
    switch(&["--replace"], CHARTS, Refused("use `barbless upgrade --install`")),
    switch(
        &["--cleanup-on-fail"],
        &["upgrade"],
        ImpliedBy("rollback_on_failure", "use --rollback-on-failure, which deletes the new objects too"),
    ),
    switch(
        &["--cleanup-on-fail"],
        APPLIES,
        Refused("remove it; the next revision deletes the objects of a failed one"),
    ),
    switch(
        &["--force", "--force-replace"],
        APPLIES,
        Refused("objects are not replaced; overwrite the fields of other managers with --force-conflicts"),
    ),
    switch(&["--recreate-pods"], APPLIES, Refused("run `kubectl rollout restart` afterwards")),
    switch(&["--server-side"], &["install"], OnlyWith(&["true"], "remove it; Barbless always uses server-side apply")),
    valued(
        &["--server-side"],
        APPLIES,
        OnlyWith(&["true", "auto"], "remove it; Barbless always uses server-side apply"),
    ),
    // `--wait` includes Jobs.
    switch(&["--wait-for-jobs"], &["rollback"], NoEffect),
    valued(
        &["--cascade"],
        &["uninstall"],
        Refused("remove it: dependents are deleted in the background; `barbless eject` keeps the objects"),
    ),
    switch(&["--keep-history"], &["uninstall"], Refused("save what you need first, with `barbless get values`")),
    switch(&["--short", "-q", "--date", "-d", "--reverse", "-r"], LIST, Refused(USE_JQ)),
    switch(
        &["--deployed", "--failed", "--pending", "--superseded", "--uninstalled", "--uninstalling"],
        LIST,
        Refused(USE_JQ),
    ),
    valued(&["--filter", "-f", "--max", "-m", "--offset", "--time-format"], LIST, Refused(USE_JQ)),
    // Releases in every state are listed.
    switch(&["--all", "-a"], LIST, NoEffect),
    switch(&["--all", "-a"], &["values"], Refused("`helm get values --all` works on a release of Barbless too")),
    valued(
        &["--max"],
        &["history"],
        Refused("all kept revisions are listed, oldest first; shorten the list with tail"),
    ),
    // The description of a rollback always names its target.
    switch(&["--show-rollback-revision"], &["history"], NoEffect),
    valued(&["--revision"], &["status"], Refused("use `barbless history`, or `barbless get notes --revision NUMBER`")),
    switch(&["--show-resources", "--show-desc"], &["status"], Refused("use `barbless tree` and `barbless history`")),
];

/// The commands that Barbless leaves to Helm.
pub(super) const HELM_COMMANDS: &[&str] = &[
    "repo",
    "dependency",
    "dependencies",
    "dep",
    "registry",
    "search",
    "show",
    "pull",
    "push",
    "verify",
    "plugin",
    "env",
];

/// The parts of `helm get` that Barbless leaves to Helm.
pub(super) const HELM_GET_PARTS: &[&str] = &["all", "hooks", "metadata"];

/// The entry of a flag. Without a command, only those for all commands count.
pub(super) fn find(command: &str, spelling: &str) -> Option<&'static HelmFlag> {
    FLAGS
        .iter()
        .find(|it| it.spellings.contains(&spelling) && (it.commands.is_empty() || it.commands.contains(&command)))
}
