//! The table of reason codes matches the source, and exit codes follow the table.

use std::collections::{BTreeMap, BTreeSet};

use barbless_engine::report::{Exit, Report};
use barbless_package::failure::Failure;
use barbless_package::reason::Reason;

use crate::support::{barbless, root, text};

/// Paths that are not scanned: tests, the table itself, and code that speaks the vocabulary of Kubernetes, Argo CD, jq,
/// Go or Helm.
const SKIPPED: &str = "node_modules tests tests.rs benches examples target src/fixtures.rs src/fixtures reason/table.rs \
    host/scaffold host/devcluster host/health host/languages/jq host/languages/quickjs guest-sdk/macros \
    template/src/funcs template/src/gofmt template/src/gofmt.rs template/src/yaml template/src/generated \
    template/src/object.rs template/src/chart.rs template/src/render.rs api/src/crd api/src/crd.rs";

/// PascalCase literals that are not reason codes. The kinds in files named `kinds.rs` need no entry.
const OTHER_WORDS: &[&str] = &[
    // Kubernetes: kinds, values of fields, and reasons that Barbless only reads.
    "AdmissionReview ConversionReview DeleteOptions Status Scale TokenReview SubjectAccessReview PodSecurityPolicy \
     CSIStorageCapacity LeaseCandidate LocalSubjectAccessReview PodCertificateRequest ResourceClaim \
     ResourceClaimTemplate SecretProviderClass HTTPRoute ListenerSet RegularExpression Class VolumeAttributesClass \
     SelfSubjectAccessReview SelfSubjectReview SelfSubjectRulesReview ExecCredential Complete \
     HelmRelease IgnoreExtraneous PackageVersion Retain \
     SecretList ClusterRoleList ClusterRoleBindingList RoleList RoleBindingList True False Normal Warning Success \
     Failure All Apply Update FieldsV1 RollingUpdate Recreate OnDelete Stale Established NamesAccepted Added Modified \
     Deleted In NotIn Exists DoesNotExist Equals NotEquals None NoneOnDryRun Fail Ignore Equivalent Webhook JSONPatch \
     CrashLoopBackOff CreateContainerConfigError CreateContainerError RunContainerError ErrImagePull \
     AlreadyExists Timeout TooManyRequests ErrImageNeverPull ImagePullBackOff ImageInspectError InvalidImageName",
    // Kinds, condition types and phases of Barbless.
    "Application ApplicationApproval ApplicationPackage ApplicationPackageVersion PackageRepository Module ModuleConfig \
     OperatorConfiguration Plan ScopeSchema Accepted Configured Create Drifted FieldsIgnored HooksProcessed HooksSkipped \
     ReportFailure Throttled LastOperationScanFinished Loaded MaintenanceMode ManifestsApplied MetadataLoaded ReadyOnFilesystem \
     RequestsAccepted Stalled Verified Active Error Terminating Hook",
    // Rust types in attributes.
    "Review StoredTrigger Value",
    // Tasks, their steps and their states, as the queues show them.
    "ApplyKubeConfigValues ConvergeModules DiscoverHelmReleases GlobalHookEnableKubernetesBindings \
     GlobalHookEnableScheduleBindings GlobalHookRun GlobalHookWaitKubernetesSynchronization HookRun ModuleDelete \
     ModuleEnsureCRDs ModuleEnsureHooks ModuleHookRun ModulePurge ModuleRun ParallelModuleRun CheckDrift Configure \
     Deploy Disable Enable Load Remove Requirements Rollback Run Switch BeforeHooks Uninstall AfterHooks StopHooks \
     Purge Undeploy Finalize BackOff Cancelling Delayed Queued Running Undecided Waiting",
    // Keys of the template context, headings and other names.
    "Digests Enabled Images Instance Name Package Platform Registry Settings Version CRDs Cluster Deckhouse Default Events \
     Helm Help Kind Kubernetes KubernetesVersion Next Notes PlatformVersion Static StoredPatch Threads Unspecified \
     Mon Tue Wed Thu Fri Sat Sun Upgrade Wire Ki Mi Gi Ti Pi Debug Unnamed String Username Ada",
    // Types of binding contexts in shell-operator.
    "Group Schedule Synchronization",
    // An action and operations of lifecycle hooks.
    "Install NotYet Delete",
    // The start of a PEM block, in base64.
    "LS0tLS1CRUdJTi",
];

/// Codes that `format!` builds: the code, the format string, and the literal that fills it.
const COMPOSED: [[&str; 3]; 2] = [
    ["KubernetesVersionUnmet", "{reason}Unmet", "KubernetesVersion"],
    ["PlatformVersionUnmet", "{reason}Unmet", "PlatformVersion"],
];

/// The string literals and typed codes that a line produces. Those that it only compares with, and names for `Debug`, are left out.
fn produced(line: &str) -> Vec<&str> {
    if line.trim_start().starts_with("//") {
        return Vec::new();
    }
    let pieces: Vec<&str> = line.split('"').collect();
    let is_produced = |before: &str, after: &str| {
        let (before, after) = (before.trim(), after.trim());
        let is_pattern = before == "|" || after.starts_with("=>") || after == "|" || after.starts_with("| ");
        !is_pattern && !["==", "!=", "debug_struct(", "debug_tuple("].iter().any(|it| before.ends_with(it))
    };
    let typed = line.match_indices("Code::").filter_map(|(at, prefix)| {
        let (before, rest) = (&line[..at], &line[at + prefix.len()..]);
        let (name, after) = rest.split_at(rest.find(|it: char| !it.is_ascii_alphanumeric()).unwrap_or(rest.len()));
        let is_code = !before.ends_with(|it: char| it.is_ascii_alphanumeric()) && is_pascal_case(name);
        // A long call continues on the next line.
        let is_called = after.starts_with('.') || (after.is_empty() && before.trim() != "|");
        // The status gets these as values: from a row of a table, or as the reason of a condition.
        let is_in_row = before.trim_start().starts_with('(') && before.ends_with(", ") && after == "),";
        let is_shown = is_in_row || before.ends_with("condition(");
        (is_code && (is_called || is_shown)).then_some(name)
    });
    pieces.windows(3).filter(|it| is_produced(it[0], it[2])).map(|it| it[1]).chain(typed).collect()
}

/// The literals that the host and the SDK produce outside of tests, each with the places that have it.
pub(crate) fn literals() -> BTreeMap<String, Vec<String>> {
    let mut found = BTreeMap::<_, Vec<_>>::new();
    let mut paths = vec![root().join("host"), root().join("guest-sdk")];
    while let Some(path) = paths.pop() {
        if SKIPPED.split_whitespace().any(|it| path.ends_with(it)) {
            continue;
        }
        if path.is_dir() {
            paths.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|it| it == "rs") {
            let source = std::fs::read_to_string(&path).unwrap();
            let lines: Vec<&str> = source.lines().collect();
            let tests = lines.windows(2).position(|it| it[0] == "#[cfg(test)]" && it[1] == "mod tests {");
            let file = path.strip_prefix(root()).unwrap().display();
            for (line, number) in lines[..tests.unwrap_or(lines.len())].iter().zip(1..) {
                for literal in produced(line) {
                    found.entry(literal.to_owned()).or_default().push(format!("{file}:{number}"));
                }
            }
        }
    }
    found
}

fn is_pascal_case(word: &str) -> bool {
    word.starts_with(|it: char| it.is_ascii_uppercase())
        && word.contains(|it: char| it.is_ascii_lowercase())
        && word.chars().all(|it| it.is_ascii_alphanumeric())
}

fn other_words() -> impl Iterator<Item = &'static str> {
    OTHER_WORDS.iter().flat_map(|group| group.split_whitespace())
}

#[test]
fn every_code_in_the_source_is_in_the_table() {
    let mut unlisted = literals();
    unlisted.retain(|word, places| {
        let is_kind = places.iter().any(|place| place.contains("/kinds.rs:"));
        is_pascal_case(word) && Reason::find(word).is_none() && !is_kind && !other_words().any(|it| it == word)
    });
    assert!(unlisted.is_empty(), "add reason codes to reason/table.rs, and other words to OTHER_WORDS: {unlisted:#?}");
}

#[test]
fn every_code_in_the_table_is_emitted() {
    let literals = literals();
    let is_emitted = |code: &str| match COMPOSED.iter().find(|it| it[0] == code) {
        Some([_, parts @ ..]) => parts.iter().all(|part| literals.contains_key(*part)),
        None => literals.contains_key(code),
    };
    let unused: Vec<_> = Reason::all().map(|it| it.code).filter(|code| !is_emitted(code)).collect();
    assert!(unused.is_empty(), "nothing emits these: {unused:?}");
    assert!(COMPOSED.iter().all(|it| Reason::find(it[0]).is_some()));
}

#[test]
fn no_code_is_listed_twice() {
    let mut seen = BTreeSet::new();
    for word in Reason::all().map(|it| it.code).chain(other_words()) {
        assert!(seen.insert(word), "{word}");
    }
}

#[test]
fn the_scan_tells_emitted_codes_from_compared_ones() {
    let words = |line| produced(line).into_iter().filter(|it| is_pascal_case(it)).collect::<Vec<_>>();
    assert_eq!(words(r#"Failure::new("New", "a \"Quoted\" word").or_else(|| "Other")"#), ["New", "Other"]);
    assert_eq!(words(r#""One" | "Two" => it == "Three" || it != "Four" || is("Five"),"#), ["Five"]);
    assert_eq!(words("it == Code::Compared || Code::Emitted.failure(StatusCode::Other.as_str())"), ["Emitted"]);
    assert!(words(r#"    // "Comment""#).is_empty());
}

#[test]
fn a_report_takes_its_exit_code_from_the_table() {
    for (code, exit) in [
        ("BadArguments", Exit::Usage),
        ("TimedOut", Exit::TimedOut),
        ("RunNotFound", Exit::NotFound),
        ("NotGranted", Exit::Denied),
        ("Interrupted", Exit::Interrupted),
        ("BadSchema", Exit::Failed),
        ("NotInTheTable", Exit::Failed),
    ] {
        assert_eq!(Report::new(code, "").exit, exit, "{code}");
    }
}

#[test]
fn every_denial_exits_6() {
    let denials = "NotGranted ClusterScopeNotGranted InterfaceNotGranted ForeignNamespace ForeignObject HostObject \
        Credentials HostMetadata";
    for code in denials.split_whitespace() {
        assert_eq!(Report::from(Failure::new(code, "")).exit, Exit::Denied, "{code}");
    }
}

/// A hook or an API server can use a code that Barbless also has.
#[test]
fn codes_from_outside_exit_1() {
    for code in ["DatabaseDown", "TimedOut", "BadSettings", "VersionNotFound", "Forbidden", "Unauthorized", "NotFound"]
    {
        assert_eq!(Report::from(Failure::new(code, "")).exit, Exit::Failed, "{code}");
    }
}

#[test]
fn a_chart_that_asks_for_the_token_of_the_operator_exits_6() {
    let folder = tempfile::tempdir().unwrap();
    let chart = folder.path().join("token");
    std::fs::create_dir_all(chart.join("templates")).unwrap();
    let write = |path: &str, text: &str| std::fs::write(chart.join(path), text).unwrap();
    write("Chart.yaml", "{apiVersion: v2, name: token, version: 1.0.0}");
    let secret = "{apiVersion: v1, kind: Secret, type: kubernetes.io/service-account-token, \
        metadata: {name: token, annotations: {kubernetes.io/service-account.name: barbless}}}";
    write("templates/secret.yaml", secret);
    let output = barbless(&["dev", "--once", chart.to_str().unwrap()]);
    let stderr = text(&output.stderr);
    assert!(stderr.contains("error[Credentials]"), "{stderr}");
    assert_eq!(output.status.code(), Some(6), "{stderr}");
}
