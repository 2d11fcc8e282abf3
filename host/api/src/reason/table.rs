//! Every reason code that Barbless emits, by area and then by name.

use super::ExitClass::{Denied, Failed, Interrupted, NotFound, TimedOut, Usage};
use super::{Area, row};

/// Defines [`Code`] and [`AREAS`] from one list.
macro_rules! reasons {
    ($($title:literal { $($code:ident($exit:ident, $meaning:expr $(,)?) $(.$more:ident($text:expr $(,)?))*,)* })*) => {
        /// A reason code, which is also the name of its variant.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[expect(missing_docs, reason = "the table has the meaning of each code")]
        pub enum Code { $($($code,)*)* }

        impl Code {
            pub(super) const ALL: &[Self] = &[$($(Self::$code,)*)*];
            pub(super) const NAMES: &[&str] = &[$($(stringify!($code),)*)*];
        }

        /// All reason codes.
        pub const AREAS: &[Area] = &[$(
            Area { title: $title, reasons: &[$(row(stringify!($code), $exit, $meaning)$(.$more($text))*,)*] },
        )*];
    };
}

reasons! {
    "Command line" {
        BadArgument(Usage, "An argument of `barbless package` is invalid, or a password cannot be read."),
        BadArguments(Usage, "The flags cannot be used together, or do not apply to this kind of folder.")
            .fix("See the command's `--help`."),
        BadDevFile(Failed, "`dev.yaml` has an unknown key or a value of the wrong type.")
            .fix("Use only `platform`, `grant`, `settings`, `objects` and `change`."),
        BadFlag(Usage, "`--log-level` is not a valid filter.")
            .fix("Use a level such as `info`, or `barbless=debug,warn`."),
        BadGrants(Usage, "The file of `--grants` is not a valid grant.")
            .fix("Use the keys of a grant in the operator's configuration, without those that select packages."),
        BadKubeconfig(Failed, "The kubeconfig cannot be read, or gives no usable connection.")
            .fix("Correct it, or pass another with `--kubeconfig`.")
            .except("5 if the file of `--kubeconfig` does not exist"),
        BadPlatform(Failed, "The description of the platform is invalid.")
            .fix("Use the keys `version`, `modules` and `values`, and quote the versions.")
            .except("2 for the file of `--platform`"),
        BadSet(Usage, "A `--set` flag or one of its variants cannot be parsed.")
            .except("5 if the file of `--set-file` does not exist"),
        BadSettings(Usage, "The settings file does not contain a map."),
        BadTime(Usage, "`SOURCE_DATE_EPOCH` is not a number of seconds since 1970."),
        BadYaml(Failed, "A YAML file cannot be parsed.")
            .except("2 for a file given as an argument, and for health checks"),
        ClusterNotFound(NotFound, "The data directory holds no development cluster.")
            .fix("Create one with `barbless dev PACKAGE --data-dir DIR`."),
        DataDirInUse(Failed, "Another process has the development cluster of this data directory open.")
            .fix("Stop that process, or use another `--data-dir`."),
        DataDirUnusable(Failed, "The data directory cannot be read or written.")
            .fix("Check its permissions and free space, and that no other process uses it."),
        DevClusterFailed(Failed, "The development cluster did not start.")
            .fix("If its data is damaged, remove the data directory."),
        FileTooLarge(Failed, "A file exceeds its size limit.").except("2 for a test file"),
        FileUnreadable(Failed, "A file or standard input cannot be read.")
            .except("5 for most files that do not exist, 2 for a test file"),
        FileUnwritable(Failed, "A file cannot be written."),
        InternalError(Failed, "Barbless reached a state that should not occur.")
            .fix("Report it as a bug, with the message."),
        Interrupted(Interrupted, "The command was interrupted by the user, or a task was stopped from outside."),
        KubeconfigNotWritten(Failed, "The kubeconfig of the development cluster cannot be written.")
            .fix("Pass a new file to `--kubeconfig`.").except("2 if it would overwrite another kubeconfig"),
        DiffersAfterAccident(Failed,
            "`barbless dev --once --accidents` found that a restart or a lost response changes the result.")
            .fix("Let the hook keep what it generates in a value, or read it from the cluster, and name objects after `ctx.task()`."),
        LeftOver(Failed, "`barbless dev --once` found objects that remained after the deletion.")
            .fix("Delete them in an `afterDeleteHelm` hook, or list their kind in `orphanResources`."),
        ListenFailed(Failed, "A server cannot listen on its address.")
            .fix("Use another address; port 0 picks a free port."),
        ManifestUnwritable(Failed, "`barbless permissions --write` cannot update the manifest.")
            .fix("Paste the printed block into the manifest."),
        NeedsOperator(Failed, "The release has no operator, which the command or the package's hooks on schedules or events need.")
            .fix("Install the operator. `--skip-background-hooks` installs a package without those hooks."),
        NoPackage(NotFound, "The path does not exist, or is neither a package nor a chart.")
            .fix("Give the folder that holds `package.yaml` or `Chart.yaml`.").except("2 if the folder is a platform"),
        NoRandomness(Failed, "The operating system's random number generator failed."),
        NotServed(Failed, "`barbless dev` manages one Application, and this is another.")
            .fix("Run it with this Application's `--namespace` and `--name`."),
        NotUtf8(Failed, "A text file is not valid Unicode.").fix("Save it as UTF-8.")
            .except("2 for most files given as an argument, and for test files"),
        OutputClosed(Failed, "Writing to standard output failed."),
        PackageNeeded(Usage, "An uninstall, a rollback or an action runs hooks that the release record does not contain.")
            .fix("Pass `--package`, or skip them with `--no-hooks`."),
        PackageUnknown(Failed, "An Application names a package other than the one that `barbless dev` runs.")
            .fix("Run `barbless dev` on the folder of that package."),
        TemplateNotFound(NotFound, "`--show-only` names a template that rendered nothing or does not exist.")
            .fix("Give the path inside the chart, such as `templates/web.yaml`."),
        TimedOut(TimedOut, "The command, or a request to the operator, did not finish in time.")
            .fix("Raise `--timeout` or `--request-timeout`."),
    }
    "Tests, health checks and recorded runs" {
        BadHealthCheck(Usage, "A custom health check is invalid."),
        BadHealthTest(Usage, "The test file of a health check is invalid.")
            .fix("Give each entry of `tests` an `inputPath` and a `healthStatus`."),
        BadSnapshot(Usage, "A snapshot in a test case does not have exactly one of its possible keys."),
        BadTrigger(Usage, "The trigger of a test case is malformed, or is not one that the hook is bound to."),
        CannotRewrite(Failed, "A test file cannot be updated without changing other parts of it.")
            .fix("Write the cases in block style, without YAML aliases."),
        ComponentNotKept(NotFound, "The component of the recorded run is no longer stored.")
            .fix("Pass `--package` or `--component`."),
        DuplicateCase(Usage, "Two test cases in a file have the same name."),
        HookNotFound(NotFound, "The component given to `barbless replay` does not have the hook of the run."),
        InputNotKept(NotFound, "The input of the run was too large to store, or was evicted by newer runs.")
            .fix("Replay a more recent run."),
        NoHealthChecks(NotFound, "The folder holds no health checks.")
            .fix("Give the folder that has `<group>/<Kind>/health.lua`."),
        NoTests(NotFound, "No test case was found, or none matches the filter."),
        NotAssessed(NotFound, "The application has no health status yet.")
            .fix("See `status.summary` for what it is waiting for."),
        NotExported(Usage, "The component does not export `assess-health`.")
            .fix("Mark a function with `#[assess_health]`."),
        NotSelected(Usage, "An object in a test case is not selected by the hook's binding.")
            .fix("Change the object, or remove it from the case."),
        NothingToCompare(Failed, "The recorded run has no result that a replay can be compared with.")
            .fix("Replay another run, or use `--save-fixture`."),
        RevisionNotFound(NotFound, "The release has no record of this revision.")
            .fix("List the revisions with `barbless history`."),
        RunNotFound(NotFound, "There is no record of a run with this ID.")
            .fix("List the runs with `barbless runs`."),
        RunsDamaged(Failed, "The file of run records is damaged.")
            .fix("`barbless dev` moves it aside and starts a new one."),
        RunsNotFound(NotFound, "There are no run records in the data directory, or none for this application.")
            .fix("Give the `--data-dir` that `barbless dev` used."),
        TooManyCases(Usage, "A test file has more cases than the limit.").fix("Split the file."),
    }
    "Commands that query the operator" {
        AnswerTooLarge(Usage, "The operator's response would exceed the size limit.")
            .fix("Ask for one application or one hook."),
        ApplicationNotFound(NotFound, "There is no such Application or release.").fix("List them with `barbless list -A`."),
        BadAnswer(Failed, "The operator's response is not valid JSON."),
        BadImpersonation(Usage, "The request impersonates something other than one user and its groups."),
        BadQuery(Usage, "The query string of a request to the operator is invalid."),
        BadToken(Denied, "A request to the web UI does not have the token of this start.")
            .fix("Open the URL that `barbless ui` or `barbless dev` printed."),
        ConfirmationRequired(Usage, "The command has shown what it would do, and nobody has confirmed it.")
            .fix("Run it on a terminal, or pass `--yes`."),
        ForeignOrigin(Denied, "A request to the web UI names another host, or comes from another site.")
            .fix("Open the URL that `barbless ui` or `barbless dev` printed."),
        Forbidden(Failed, "RBAC does not allow the request, or a module's validating webhook rejected it.")
            .fix("For RBAC, bind the role that the message describes.").except("6 in commands that change a release or query the operator"),
        ModuleNotFound(NotFound, "There is no such Module.").fix("List them with `barbless get module/`."),
        NoSuchHook(NotFound, "A flag or the skip-hooks annotation names a hook that the package does not have."),
        NoSuchRoute(NotFound, "The operator's API has no such path.").fix("`GET /api/v1` lists the paths."),
        NotConfigured(Failed, "The package is not loaded yet, or has no valid settings.")
            .fix("Run `barbless why`."),
        NotLeader(Failed, "This replica of the operator does not hold the Lease.")
            .fix("Retry after the leader change."),
        NothingToApprove(Failed, "Nothing is waiting for approval."),
        OperatorNotFound(NotFound, "No running operator with `--secure-listen` was found.")
            .fix("Name its namespace with `--operator-namespace`."),
        OperatorNotVerified(Failed, "The TLS handshake with the operator failed, so no credentials were sent.")
            .fix("Check `--operator-namespace` and `--operator-address`."),
        OperatorUnreachable(Failed, "The connection to the operator failed."),
        PlanOutdated(Failed,
            "The release or an input has changed since the plan was shown, or a write that it did not show was due.")
            .fix("Make and review a new plan."),
        RequestChanged(Failed,
            "Somebody else has changed the Application, the pending request is not the one being approved, or the status is out of date.")
            .fix("Check it again with `barbless why`."),
        ReviewFailed(Failed, "The operator could not check the caller with the API server.")
            .fix("See its log. It needs the roles `system:auth-delegator` and \
                `extension-apiserver-authentication-reader`."),
        ShardNotHeld(Failed, "This replica does not reconcile the namespace, or no replica does.")
            .fix("Send the request to the holder of the shard's Lease. During a handover, retry shortly."),
        ShardRequired(Usage, "The operator is sharded, and the request needs a namespace or a shard."),
        Unauthorized(Failed, "The request has no token or client certificate that the cluster accepts.")
            .fix("Log in again. Behind an authenticating proxy, pass `--operator-token-file`.")
            .except("6 in commands that query the operator"),
    }
    "Building hooks" {
        BuildInputUnreadable(Failed, "A file or folder of a hook crate cannot be read."),
        BuildOutputUnwritable(Failed, "The built component cannot be written."),
        ComponentEncodingFailed(Failed,
            "The WebAssembly module of a hook crate cannot be turned into a component."),
        ComponentNotBuilt(Failed, "A component is missing or stale, and this command runs no build.")
            .fix("Run `barbless build` if you trust the package."),
        GuestToolchainBroken(Failed, "A program of the Rust toolchain cannot be run."),
        GuestToolchainMissing(Failed, "A program that builds the hooks is not installed.")
            .fix("Install what the message names. For Rust, run `rustup target add wasm32-unknown-unknown wasm32-wasip2`."),
        HookBuildTimedOut(Failed, "Building the hooks exceeded the time limit."),
        HookDoesNotCompile(Failed, "The hooks do not compile.")
            .fix("Fix the compiler errors in the message."),
        HookManifestInvalid(Failed, "The `Cargo.toml` of a hook crate has no package name."),
        HookModuleMissing(Failed, "A hook crate produces no WebAssembly module.")
            .fix("Set `crate-type = [\"cdylib\", \"rlib\"]` under `[lib]`."),
        HookUnsupported(Failed, "A hook uses something that cannot work in the sandbox.")
            .fix("Use the alternative that the message gives for each line."),
        HooksMissing(Failed, "A hook crate exports no hooks.")
            .fix("Call `barbless_sdk::component!()` in the crate."),
    }
    "Package files" {
        BadConstraint(Failed, "A version constraint in the requirements or in `spec.charts` cannot be parsed.")
            .fix("Write it like `>= 1.2, < 2` or `~1.4`."),
        BadConversion(Failed, "A settings conversion file or a conversion webhook binding is invalid."),
        BadDigest(Failed, "An entry of `images_digests.json` is not a SHA-256 digest."),
        BadIgnoreFile(Failed, "`.helmignore` has an invalid pattern."),
        BadName(Usage, "A name is not valid for what it names, such as an application, a hook or a release.")
            .except("1 in a package, and in `barbless replay`"),
        BadPath(Failed,
            "A file path is not a plain relative UTF-8 path, or a path into the values cannot be followed."),
        BadType(Failed, "A value has the wrong type.")
            .except("2 in the operator's configuration and in test files"),
        BadValue(Failed, "A value is not one that its key accepts.")
            .except("2 in the operator's configuration and in test files"),
        BadVersion(Failed, "A version is not a semantic version, or `configVersion` is not `v1`."),
        ChartInvalid(Failed, "`Chart.yaml`, `values.yaml`, the archive or the layout of a chart is invalid.")
            .except("2 for a values file of `barbless render`"),
        ChartLink(Failed, "A symbolic link points outside the chart.")
            .fix("Replace it with its target, or list it in `.helmignore`."),
        ChartOddFile(Failed, "An entry of the chart is neither a file nor a folder."),
        ChartTooDeep(Failed, "The folders of the chart are nested deeper than the limit."),
        ChartUnreadable(Failed, "A file or folder of the chart cannot be read."),
        DuplicateFile(Failed,
            "Two paths of a package are equal or differ only in case, or one lies below a file."),
        DuplicateGroup(Failed, "Two `anyOf` or `noneOf` groups have the same name."),
        DuplicateKey(Failed, "A YAML map has the same key twice.")
            .except("2 in the operator's configuration and in test files"),
        DuplicateModule(Failed,
            "A module is listed twice in the requirements, or two modules of a platform have the same name."),
        EmptyGroup(Failed, "An `anyOf` or `noneOf` group has no members."),
        MalformedYaml(Failed, "A YAML file cannot be parsed, or is empty.")
            .except("2 in the operator's configuration, values files and test files"),
        ManifestMissing(NotFound, "The folder has neither `package.yaml` nor `Chart.yaml`.")
            .fix("Give the folder of a package or of a Helm chart.")
            .except("1 where it is found while the package is loaded"),
        MissingKey(Failed, "A required key is missing.")
            .except("2 in the operator's configuration and in test files"),
        PackageLink(Failed,
            "A symbolic link does not point to a file of the package, or a bundle contains a link.")
            .fix("Replace it with its target, or list it in `.helmignore`."),
        SecretValuesNotSupported(Failed, "The package has `secret-values.yaml`, which only Deckhouse can decrypt.")
            .fix("Remove the file, and pass its values in a Secret with `spec.settingsFrom`."),
        PackageOddFile(Failed,
            "An entry of the package is not a regular file, or is setuid, setgid or a whiteout."),
        PackageTooDeep(Failed, "The folders of the package are nested deeper than the limit."),
        PackageUnreadable(Failed, "A folder of the package cannot be read."),
        TooManyComponents(Failed, "The package has more components than the limit.")
            .fix("Put several hooks into one component."),
        TooManyFiles(Failed, "The package has more files than the limit."),
        UnknownKey(Failed, "A file or the settings contain a key that is not defined.")
            .fix("Check the spelling.").except("2 in the operator's configuration and in test files"),
        VersionKept(Failed, "`spec.update` was removed, and the version that it selected stays.")
            .fix("Change `spec.packageVersion` to choose another one."),
        VersionMismatch(Failed, "The version in `package.yaml` differs from `spec.packageVersion`."),
        WrongPackageType(Usage, "The package is a module where an application is expected, or the reverse.")
            .fix("Run a module with `barbless dev` on the folder that holds `modules/`.")
            .except("1 where it is found while the package is loaded"),
    }
    "Hook declarations" {
        BadCondition(Failed, "A webhook has an invalid match condition, or too many of them."),
        BadEvents(Failed, "A Kubernetes binding lists an event twice."),
        BadFieldSelector(Failed,
            "A field selector is invalid, selects the namespace, or conflicts with a name selector."),
        BadKind(Failed, "The `apiVersion` or `kind` of a binding is malformed."),
        BadLabelSelector(Failed, "A label selector has an invalid key, value or operator."),
        BadNameSelector(Failed, "A name selector has an invalid or duplicate name.")
            .fix("Names have no wildcards; use a label selector instead."),
        BadPointer(Failed, "A JSON pointer in a binding or in a change of the values is invalid.")
            .fix("Write it like `/metadata/labels`, with `~1` for `/` and `~0` for `~`."),
        BadRateLimit(Failed, "The minimum interval or the burst of a hook is invalid."),
        BadRule(Failed, "A webhook rule, or a CEL rule of a schema, is invalid."),
        BadSchedule(Failed, "A cron schedule cannot be parsed."),
        DeadField(Failed, "A binding has a key that has no effect, not even in shell-operator.")
            .fix("Remove the key."),
        DuplicateBinding(Failed, "The same binding, or the same webhook, is declared twice."),
        DuplicateHook(Failed, "Two hooks of the package have the same name."),
        FilterMissing(Failed, "A binding uses the component's filter, but the component exports none.")
            .fix("Export a filter, or list the fields to keep."),
        NoBindings(Failed, "A hook has no bindings, so it would never run.")
            .fix("Bind it to a stage, a schedule or objects."),
        NoHooks(Failed, "A component declares no hooks.").fix("Add a hook, or remove the component."),
        NotOffered(Failed, "An application declares a webhook; only modules can.")
            .fix("Move the hook to a module."),
        TooManyBindings(Failed, "A hook or a package has more bindings or webhooks than the limit."),
        TooManyHooks(Failed, "The package has more hooks than the limit."),
        TooManySelectors(Failed, "A selector or list in a binding has more entries than the limit."),
        UnknownBinding(Failed, "A hook or a test case names a Kubernetes binding that the hook does not have.")
            .except("2 in test files"),
        UnknownHook(Failed, "A bindings file or a test case names a hook that the package does not have.")
            .except("2 in test files"),
        WrongExport(Failed, "A component of an application or of the global hooks exports `check-enabled`.")
            .fix("Remove the export; it is for modules only."),
        WrongStage(Failed, "A hook is bound to a stage that this type of package does not have."),
    }
    "Settings, values and schemas" {
        BadExtend(Failed, "`x-extend` does not refer to the package's own settings schema.")
            .fix("Write `x-extend: {schema: settings.yaml}`."),
        BadOrphanResources(Failed, "`orphanResources` in the values is invalid.")
            .fix("Write a list of entries such as `{kind: Job, version: batch/v1}`."),
        BadReference(Failed, "A `$ref` points outside its file, or to nothing."),
        BadSchema(Failed, "An OpenAPI schema is invalid."),
        CircularReference(Failed, "A `$ref` leads back to itself.").fix("Write out the levels that are needed."),
        DefaultsTooLarge(Failed, "Applying the defaults of a schema exceeds the size limit.")
            .fix("Reduce the defaults in nested lists."),
        FieldImmutable(Failed, "A setting that can only be set at creation was changed.")
            .fix("Restore its value, or create a new Application."),
        GlobalValuesReadOnly(Failed, "A hook tried to change a value below `/global`.")
            .fix("Set it in a global hook, without `/global` in the pointer."),
        RuleFailed(Failed, "A CEL rule raised an error or did not return a boolean."),
        RuleTooCostly(Failed, "The estimated cost of a CEL rule exceeds the limit.")
            .fix("Nest fewer loops, or bound the lists with `maxItems`."),
        RuleViolated(Failed, "A value does not satisfy a CEL rule of the schema."),
        SchemaTooLarge(Failed, "A schema exceeds the size or depth limit once its references are expanded."),
        SchemaViolated(Failed, "A value does not satisfy the schema."),
        SettingOverridden(Failed, "A hook tried to change a value that belongs to the user's settings.")
            .fix("Store the hook's value under its own key, such as `/internal`."),
        SettingsConversionFailed(Failed, "Converting a module's settings to the latest version failed.")
            .fix("Fix the conversion, or write the settings in the latest version."),
        SettingsRejected(Failed, "The package's own settings check rejected the settings.")
            .fix("Change `spec.settings` as the message says."),
        SettingsSourceEmpty(Failed, "The key that a `settingsFrom` entry refers to is empty.")
            .fix("Give it a value, or remove the entry."),
        SettingsSourceForbidden(Failed,
            "The user may not read a `settingsFrom` source, it is a release record or a ServiceAccount token, or it lacks `usable-by` and the operator has no webhook."),
        SettingsSourceInvalid(Failed, "A `settingsFrom` entry, or the content that it refers to, is invalid."),
        SettingsSourceNotFound(Failed, "The object or key that a `settingsFrom` entry refers to does not exist.")
            .fix("Create it, or correct the entry."),
        SettingsSourceUnreadable(Failed, "A `settingsFrom` source could not be read from the API server."),
        SettingsVersionUnknown(Failed,
            "`spec.version` of a ModuleConfig is not a settings version that the module supports.")
            .fix("Use the latest version, which the message names."),
        SettingsWithoutSchema(Failed, "Settings were given, but the package has no settings schema.")
            .fix("Remove the settings, or add `openapi/settings.yaml`."),
        StatusNotWritten(Failed, "A warning: the API server does not accept the status, so the one that it shows is outdated.")
            .fix("See the message. If the object is too large, move settings to `spec.settingsFrom`."),
        StatusOutputInvalid(Failed, "A hook set an entry of `status.outputs` that exceeds a limit, or is not a string."),
        TooManyChanges(Failed, "Hooks have changed more places in the values than the limit.")
            .fix("Set one object instead of each of its fields."),
        TooManyPatterns(Failed, "A schema has more patterns than the limit."),
        ValuesTooLarge(Failed, "The values exceed their size limit.")
            .fix("Keep large data in cluster objects, and only their names in the values."),
        ValuesUnavailable(Failed,
            "A hook sets values, but neither the settings nor the defaults satisfy the schema.")
            .fix("Correct `spec.settings`."),
    }
    "Components and the sandbox" {
        CompilerUnavailable(Failed, "The compiler process cannot be started or does not respond."),
        ComponentBadDeclaration(Failed, "The component describes its hooks incorrectly."),
        ComponentCompileTime(Failed, "Compiling the component exceeded the time limit."),
        ComponentCompilerDied(Failed, "The compiler process died, most likely because it ran out of memory."),
        ComponentDescribeFailed(Failed, "The component failed while describing its hooks."),
        ComponentEmpty(Failed, "The component file is empty.").fix("Rebuild it with `barbless build`."),
        ComponentIsCoreModule(Failed, "The file is a core WebAssembly module, not a component.")
            .fix("Build it with `barbless build`."),
        ComponentMalformed(Failed, "The component is not valid WebAssembly, or uses a disabled feature."),
        ComponentMissingExport(Failed,
            "The component exports no interface that the host calls, or not the one that is needed."),
        ComponentNewerContract(Failed,
            "The component was built for a newer WIT contract than this host supports.")
            .fix("Upgrade Barbless, or build with an older SDK."),
        ComponentNotCompiled(Failed, "The compiler rejected the component."),
        ComponentNotLinked(Failed, "The component cannot be linked, although all its imports are granted."),
        ComponentNotLoaded(Failed, "The engine cannot load the compiled component."),
        ComponentNotWasm(Failed, "The file is not WebAssembly."),
        ComponentOlderContract(Failed, "The component was built for a WIT contract that this host no longer runs.")
            .fix("Rebuild the package with the current SDK and `barbless build --force`, and upgrade its releases to that build."),
        ComponentTooLarge(Failed, "The component exceeds a limit on its size or structure."),
        ComponentTruncated(Failed, "The component file ends unexpectedly.").fix("Rebuild it, or copy it again."),
        ComponentUnknownImport(Failed,
            "The component imports an interface that is not part of the WIT contract."),
        ComponentWrongContract(Failed,
            "An interface of the component has other functions or types than the WIT contract."),
        GuestRefused(Failed, "An export other than a hook, such as a filter, returned an error."),
        SandboxCache(Failed, "The cache directory for compiled components cannot be used."),
        SandboxEngine(Failed, "The WebAssembly engine cannot be initialized."),
        SandboxTicker(Failed, "The thread that enforces the time limits of hooks cannot be started."),
    }
    "Hook runs" {
        BindingNotSynchronised(Failed, "A hook cannot run because a Kubernetes binding has no current snapshot.")
            .fix("Check the watch and its filter with `barbless debug snapshots`."),
        FilterFailed(Failed, "The filter of a binding failed on an object.").except("2 in test files"),
        HookBadOutput(Failed, "The hook's output is malformed or exceeds a limit."),
        HookCallsExceeded(Failed, "The hook called the host more often than the limit."),
        HookCancelled(Failed, "The run was cancelled, and none of its operations were applied."),
        HookCpuTimeExceeded(Failed, "The hook exceeded its CPU time limit."),
        HookDenied(Failed,
            "The hook made a host call that is not allowed. In a run record, also an operation that was denied."),
        HookError(Failed, "The hook returned an error. Statuses and commands show the hook's own code."),
        HookHostFault(Failed,
            "The host could not run the hook, through no fault of the hook. The run is retried."),
        HookMemoryExceeded(Failed, "The hook or its plan exceeded a limit on memory, output, tables, stack or handles."),
        HookNotSettled(Failed,
            "The hook's operations were not all applied, because of a timeout, a deletion or a suspension.")
            .fix("See the run record for the result of each operation."),
        HookRateLimited(Failed, "A run waits for the rate limit that its hook declares."),
        HookTriggersItself(Failed, "Only its own writes keep triggering a hook, so it is slowed down.")
            .fix("Write only what differs, or leave the written fields out of the binding's filter."),
        ControllersHeld(Failed, "The controllers of a package wait until an upgrade has passed its approvals and pre-upgrade hooks.")
            .fix("Approve or correct the upgrade, or roll it back."),
        ObjectsFailing(Failed, "A controller fails for some of its objects. The others, and the release, go on.")
            .fix("Correct those objects. Each is retried with its own backoff, and at once when it changes."),
        CleanupSkipped(Failed, "An uninstall or an upgrade has left an object of a controller without its cleanup, or with its finalizer.")
            .fix("Remove by hand what the controller has made for it, and the finalizer if it is still there."),
        HookNotYet(Failed, "A hook waits for something, and runs again after its delay."),
        HookOperationRefused(Failed, "An operation of the hook failed, and the later ones were skipped.")
            .fix("See the run record for the API server's error."),
        HookPanicked(Failed, "The hook panicked.").fix("Reproduce it with `barbless replay`."),
        HookProgramFailed(Failed, "A Go hook returned an error, or a Python or TypeScript hook raised an exception."),
        HookTimedOut(Failed, "The hook exceeded its wall-clock time limit."),
        HookTrapped(Failed, "The hook hit a WebAssembly trap.").fix("Reproduce it with `barbless replay`."),
        HookWaitTimedOut(Failed, "A hook has answered \"not yet\" for longer than `spec.release.timeout`.")
            .fix("Provide what it waits for, or raise the timeout.")
            .except("4 in commands that change a release"),
        ActionOutcomeUnknown(Failed, "The request is not known, or was interrupted while it could send HTTP requests. It is not repeated.")
            .fix("Check `barbless runs` and the cluster before you run the action again."),
        ValueKept(Failed, "An attachment's stored value differs from that of a new installation, and stays."),
        JobFailed(Failed, "A Job that a Rust hook waits for has failed."),
        ValueAccumulates(Failed, "An attachment builds a value of the chart on its own earlier output."),
        ActionStarted(Failed, "An Event that names an action and the user who has requested it."),
        ActionSucceeded(Failed, "An Event: a request for an action has succeeded."),
        ActionFailed(Failed, "An Event: a request for an action has failed, timed out or was cancelled."),
        ActionUnavailable(Failed, "The application cannot run the action now.").fix("Run `barbless why`."),
        BadParameters(Usage, "The parameters do not satisfy the schema of the action.")
            .fix("`barbless run APPLICATION` lists the actions with their parameters."),
        BudgetExceeded(Failed, "Hooks have used up the application's budget, so their work is delayed.")
            .fix("Correct the hook that the message names, or raise the limit."),
        DriftChecksLimited(Failed, "Objects of the release change so often that they are checked only every 10 seconds."),
        NoSuchAction(NotFound, "Neither the package nor an attachment has this action.")
            .fix("`barbless run APPLICATION` lists the actions."),
        RolloutFailed(Failed, "Tells an `onFailure` hook that an applied revision is about to be rolled back automatically."),
    }
    "Errors that the SDK returns to a hook" {
        Base64Invalid(Failed, "The data of a Secret is not base64, or does not decode to UTF-8."),
        CertificateInvalid(Failed, "A stored certificate or key cannot be parsed, or the CA cannot sign.")
            .fix("Restore the stored certificates, or delete them to have new ones issued."),
        CertificateKeyUnsupported(Failed, "A stored certificate or key is not ECDSA P-256.")
            .fix("Delete the stored certificates to have new ones issued."),
        CertificateSpecInvalid(Failed, "A name or a lifetime of the requested certificate is invalid."),
        ClusterReadFailed(Failed, "The API server failed or did not respond, or the response is too large."),
        ClusterReadForbidden(Failed, "The grant or RBAC does not allow the read.")
            .fix("Grant the verb `watch` for the kind."),
        HtpasswdUserInvalid(Failed, "The user name cannot be written to an htpasswd file."),
        HttpDenied(Failed, "The host, its address or the method is not allowed.")
            .fix("List the host in `httpHosts` of both `package.yaml` and the grant."),
        HttpFailed(Failed, "The connection failed or timed out, or the response is too large."),
        HookUnknown(Failed, "The component was asked to run a hook that it does not have."),
        JsonInvalid(Failed, "A value cannot be converted to or from JSON."),
        ObjectInvalid(Failed, "A field cannot be set because its parent is not a JSON object."),
        PasswordHashInvalid(Failed, "The hash is not a bcrypt hash, or its cost is too high to verify.")
            .fix("Delete the stored hash to have a new one created."),
        PasswordInvalid(Failed, "The password is longer than 72 bytes or contains a NUL character."),
        SnapshotNotSynchronised(Failed,
            "The binding has no current snapshot, for example because its filter fails."),
        SnapshotUnknown(Failed, "The hook has no Kubernetes binding with this name."),
        ValueMissing(Failed, "A required value is not set."),
        ValuesJsonInvalid(Failed, "The value to be set is not valid JSON."),
        ValuesPathInvalid(Failed, "The JSON pointer is malformed, or cannot be followed in the values."),
        ValuesReadOnly(Failed, "The value at this pointer cannot be changed by the hook.")
            .fix("Store the hook's value under its own key, such as `/internal`."),
    }
    "Denials" {
        ApprovalsUnknown(Failed, "The operator cannot list ApplicationApprovals.")
            .fix("Install their CRD, and let the operator list and watch them."),
        AttachmentsDenied(Denied, "The grant allows no attachments, or not these permissions; or a revision lacks an extension that the configuration requires.")
            .fix("Set `attachments` and `attachmentPermissions` in the grant."),
        AwaitingApproval(Denied,
            "No ApplicationApproval covers the package and the permissions that it requests.")
            .fix("Review it with `barbless approve`."),
        ClusterScopeNotGranted(Denied,
            "A rendered object is cluster-scoped, and the grant does not allow its kind cluster-wide.")
            .fix("Grant the kind with `cluster: true`, or remove the object."),
        Credentials(Denied,
            "The Secret would be a cluster credential that no grant allows, such as a token of the operator.")
            .fix("Render token Secrets in templates, and only for a ServiceAccount of the package."),
        ForeignNamespace(Denied, "The package refers to a namespace that it may not use.")
            .fix("Leave the namespace out."),
        ForeignObject(Denied, "The object belongs to another application, module or Helm release."),
        HostMetadata(Denied, "A hook sets or removes a label or annotation that Barbless manages.")
            .fix("Leave the label or annotation as it is."),
        HostObject(Denied, "The object belongs to Barbless itself, or is or refers to a release record."),
        InterfaceNotGranted(Denied, "The component imports a host interface that is not granted.")
            .fix("Add it to `extraInterfaces` in the grant."),
        NamespaceOfOperator(Denied, "The Application is in the operator's namespace.")
            .fix("Install it in another namespace."),
        NotGranted(Denied, "The grant lacks a permission that a hook or template needs.")
            .fix("Add the permission from the message to the manifest and to the grant."),
        PackageNotAllowed(Denied, "`allowedPackages` does not list the package for this namespace."),
        PermissionsWidened(Denied,
            "A warning: `asRequested` grants a new version more than the installed one had.")
            .fix("Use `asApproved` to review such versions first."),
        PermissionTooWide(Denied, "A warning: the approval of a chart has a wildcard that its release does not need.")
            .fix("List the objects in `names` of the ApplicationApproval."),
        PodSecurityNotGranted(Denied, "A Pod or Pod template exceeds the Pod Security level of the grant.")
            .fix("Change the Pod, or set `podSecurity` in the grant."),
        PolicyNotEnforced(Denied,
            "A warning: the application uses something that is not granted, and is exempt or only audited.")
            .fix("Add the grant from the message."),
        RecordNotAuthentic(Denied, "A release record has no valid signature, so it is not used.")
            .fix("Restore the record or the operator's key, or have the operator sign the record."),
        TestHookOmitted(Denied, "A warning: the grant denies a Helm test hook, so `helm test` does not get it.")
            .fix("Add the grant from the message, and upgrade the release."),
        TooManyPermissions(Denied, "A package that needs approval requests too many permissions to review."),
    }
    "Operations of hooks" {
        BadBinding(Failed,
            "A watch or a `lookup` has a malformed kind or name, too many names, or a namespace for a cluster-scoped \
                kind."),
        BadFinalizer(Failed, "A finalizer is not of the form `<domain>/<name>`, or belongs to Barbless.")
            .fix("Use a finalizer in your own domain."),
        BadNamespace(Failed, "A module names a namespace that is not a valid DNS label."),
        BadOperation(Failed, "An operation is malformed, or its object does not match its target."),
        BadOwner(Failed, "An owner reference is malformed, or names an owner that the object cannot have."),
        BadPatch(Failed, "A patch is malformed, or changes a field that cannot be changed."),
        OutcomeUnknown(Failed,
            "The operation was interrupted, and the API server may or may not have applied it."),
        PatchFailed(Failed, "A step of a JSON patch cannot be applied to the object."),
        PatchTestFailed(Failed, "A `test` step of a JSON patch did not match."),
        PatchTooLarge(Failed, "A patch or its result exceeds a limit on size, depth or steps."),
        SubresourceNotServed(Failed, "The kind does not have this subresource."),
    }
    "jq programs" {
        JqBadInput(Failed, "The input of a jq program is not JSON."),
        JqBadProgram(Failed, "A jq program is empty, has a syntax error, or uses an unsupported function."),
        JqCrashed(Failed, "The jq evaluator crashed on this program and input.")
            .fix("Report it as a bug, with the program."),
        JqFailed(Failed, "A jq program raised an error."),
        JqOutOfMemory(Failed, "A jq program exceeded its memory limit."),
        JqTimedOut(Failed, "A jq program exceeded its time limit."),
        JqTooLarge(Failed, "A jq program, its input or its output exceeds a size limit."),
        JqTooMany(Failed, "The package has more distinct jq programs than the limit.")
            .fix("List fields instead, or export a filter from the component."),
        JqUnavailable(Failed, "The jq evaluator is temporarily unavailable."),
    }
    "Templates" {
        DiscoveryFailed(Failed, "A template mentions an API group whose discovery is failing.")
            .fix("Check the APIService of that group."),
        ManifestInvalid(Failed, "The rendered text is not YAML, or not a Kubernetes object."),
        ResourceRequestMatchesNothing(Failed, "`spec.resourceRequests` names a workload or container that is not rendered.")
            .fix("Correct the kind and the names in that request, or remove it."),
        ScalingForbidden(Failed, "`spec.resourceRequests` sets replicas that an annotation in the templates forbids.")
            .fix("Change or remove `replicas` in that request."),
        SchemaChecksExceeded(Failed,
            "Validating the values against `values.schema.json` would take more checks than the limit."),
        TemplateCollectionExceeded(Failed, "A list or map in a template has more items than the limit."),
        TemplateCountExceeded(Failed, "The chart and its subcharts have more templates than the limit."),
        TemplateDeadlineExceeded(Failed, "Rendering exceeded its time limit."),
        TemplateDepthExceeded(Failed,
            "Calls of `include`, `tpl` or `template` are nested deeper than the limit.")
            .fix("Look for endless recursion."),
        TemplateDocumentExceeded(Failed, "A YAML or JSON document has too many nodes, or is nested too deeply."),
        TemplateExecutionFailed(Failed, "A template failed while it was evaluated."),
        TemplateLookupSizeExceeded(Failed, "The results of `lookup` exceed their total size limit."),
        TemplateLookupsExceeded(Failed, "The templates call `lookup` more often than the limit."),
        TemplateMemoryExceeded(Failed, "Rendering exceeded its memory limit."),
        TemplateNestingExceeded(Failed,
            "A template nests blocks or parentheses too deeply, or has too many variables in one scope."),
        TemplateOutputExceeded(Failed, "The rendered text exceeds the size limit."),
        TemplateParseFailed(Failed, "A template has a syntax error."),
        TemplateRefused(Failed, "A template called `fail`, or `required` without a value.")
            .fix("Change the settings as the message says."),
        TemplateRegexExceeded(Failed, "A compiled regular expression exceeds the size limit."),
        TemplateSizeExceeded(Failed, "A template file exceeds the size limit."),
        TemplateStepsExceeded(Failed, "Rendering took more steps than the limit."),
        TemplateStringExceeded(Failed, "A string in a template exceeds the length limit."),
        ValuesInvalid(Failed, "The values do not satisfy the chart's `values.schema.json`."),
    }
    "Attachments" {
        BadAttachment(Failed, "A patch, script or extension is malformed, too large, or not an extension.")
            .except("2 for the file of `--attach`"),
        EditFailed(Failed, "A patch, or an operation of an `afterRender` hook, does not fit the rendered object.")
            .fix("Compare it with the output of `barbless render`."),
        ExtensionNotFound(NotFound, "No extension of this name and version ships with Barbless.")
            .fix("Correct them, or set `packageRepositoryName`."),
        PermissionIneffective(Denied, "An attachment requests a permission that its hooks can never use."),
        HiddenValueWritten(Denied, "An attachment would write the placeholder of a secret that it may not see.")
            .fix("Leave that field as it is, or give the attachment the permission to read Secrets."),
        PatchMatchesNothing(Failed, "A patch selects no rendered object.")
            .fix("Correct its target, or set `optional: true`."),
        ScriptNotFound(Failed, "The ConfigMap or key of `scriptFrom` does not exist."),
    }
    "Releases" {
        AdoptionBlocked(Failed, "A Helm release cannot be adopted without changing its objects, or its records are missing.")
            .fix("Use the chart version and values that Helm installed."),
        ApplyTimedOut(Failed, "The objects of the release did not become ready in time.")
            .fix("Check the events and logs of the objects in the message, or raise `spec.release.timeout`.")
            .except("4 in commands that change a release"),
        ApprovalRequired(Failed, "A change that could lose data, or start on an empty volume, is waiting for approval.")
            .fix("Review it with `barbless why`, then run `barbless approve`."),
        BadFieldConflicts(Failed, "The `packages.deckhouse.io/field-conflicts` annotation is invalid."),
        BadManifest(Failed, "A rendered object, or one of its annotations, is invalid.")
            .except("2 for a file given to `barbless health`"),
        Cancelled(Failed, "The release operation was cancelled."),
        DataKept(Failed, "An uninstall or a suspension has kept the objects that hold data.")
            .fix("Install the release again to use them, or delete them with kubectl."),
        DeletionCheckFailed(Failed,
            "A removal is waiting because Barbless cannot determine what it would delete, or whether it keeps the release.")
            .fix("Check the operator's RBAC permissions."),
        DependencyCycle(Usage, "Applications, modules, packages or the objects of a release depend on each other in a cycle.")
            .fix("Remove one of the dependencies in the message.").except("1 for the objects of a release"),
        DuplicateObject(Failed, "A CRD in `crds/` is defined a second time.").fix("Keep one copy."),
        FieldConflict(Failed, "Another field manager owns a field that the release sets.")
            .fix("Remove the field from the templates, or decide with the `packages.deckhouse.io/field-conflicts` \
                annotation."),
        GeneratedValuesLost(Failed, "The release records lack the generated values, or they cannot be read.")
            .fix("Restore the release Secrets, or pass the existing values in the settings."),
        HelmHookFailed(Failed, "A Helm hook failed.").fix("Check the logs and events of its Pods."),
        ImmutableField(Failed, "The release changes an immutable field of an object.")
            .fix("Rename the object, or annotate it with `werf.io/delete-policy: before-creation-if-immutable`."),
        InvalidReleaseName(Failed,
            "The release name contains a dot, and a template uses it where dots are not allowed; or it was changed.")
            .fix("Set `releaseName: instance` in `package.yaml`, or create the Application with `spec.release.name`."),
        NamespaceTerminating(Failed,
            "A step of the removal was skipped or failed because the namespace is terminating."),
        NoRelease(Failed, "There is no release to upgrade, roll back or remove."),
        NoSuchRevision(Failed, "The release history has no revision to roll back to under this number."),
        ObjectRejected(Failed, "The API server keeps answering 500 for one object, while it serves other requests.")
            .fix("Check the admission webhooks that cover the object."),
        ObjectFailed(Failed, "An object of the release failed while Barbless waited for it.")
            .fix("Check its events and logs."),
        ObjectNotOwned(Failed,
            "An object of the release already exists and does not belong to this application.")
            .fix("Remove or rename it, or label it as this application's to adopt it."),
        ObjectsPrunable(Failed, "Argo CD's label tracking would delete the objects of an existing release in its first sync.")
            .fix("Run the `kubectl annotate` command of the hint. For an Event, fix the cause that it names."),
        OrphansNotPurged(Failed,
            "Some objects of the kinds in `orphanResources` could not be listed or deleted."),
        ReleaseExists(Failed, "An install was attempted, but a revision is already deployed."),
        ReleaseInProgress(Failed, "Another operation on the release is pending.")
            .fix("Wait until it ends or counts as failed."),
        ReleaseNameOccupied(Failed,
            "An object has the name of a release record but is not one of this application.")
            .fix("Delete the object, or restore its labels."),
        ReleaseNotAdopted(Failed, "A release with this name was installed without an operator.")
            .fix("Annotate the Application with `packages.deckhouse.io/take-over: \"true\"`, or use another name."),
        ReleaseOfApplication(Failed, "Another Application of the namespace has a release with this name.")
            .fix("Create the Application with another `spec.release.name`."),
        ReleaseOfHelm(Failed, "A Helm release with this name exists.")
            .fix("Annotate the Application with `packages.deckhouse.io/take-over: \"true\"`, or use another name."),
        ReleaseOfOtherNamespace(Failed, "The release records were copied from another namespace.")
            .fix("Delete them, and set `packages.deckhouse.io/keep-secrets: \"true\"`."),
        ReleaseTakenOver(Failed, "Another process took over the pending revision."),
        ReleaseTooLarge(Failed, "The release record exceeds its limit on size or memory.")
            .fix("Split the package, or keep large data out of its templates."),
        ReleaseUninstalled(Failed, "The release was uninstalled with its history kept.")
            .fix("Roll back to one of its revisions, or delete its history."),
        RequestRequired(Failed, "A revision that nobody has requested would change the image of a Helm hook, without running that hook.")
            .fix("Run `barbless upgrade`, or give the annotation `packages.deckhouse.io/upgrade` a new value."),
        RetriesExceeded(Failed, "A Helm hook has failed, and does not run again without a request.")
            .fix("Correct the cause and run `barbless retry`, or roll back."),
        RollbackSkipsHook(Failed, "The target of the rollback has failed before one of its Helm hooks succeeded.")
            .fix("Roll back to a revision that has succeeded. Or correct the cause, and retry or upgrade."),
        RollbackUndoesRotation(Failed,
            "The rollback would put back a password that has since been replaced.")
            .fix("To keep the current password, set the version and the other settings of that revision instead, and remove an unfinished rotation from `rotate-secrets`. To return to the earlier one, give it first."),
        TakeOverForbidden(Failed, "The user may not read the records of the Helm release to adopt, or they are in a namespace that is not granted.")
            .fix("Ask a user who may get all Secrets in the namespace, or set `takeOver: true` in the grant. Without the admission webhook, annotate a record with `usable-by`. For another namespace, set `takeOverFrom`.")
            .except("6 in commands that change a release"),
        TooManyObjects(Failed, "The release has more objects than the limit."),
        UninstallTimedOut(Failed, "Deleted objects still exist after the timeout.")
            .fix("Check the controllers behind their finalizers.")
            .except("4 in commands that change a release"),
        UnsafeDefinition(Failed,
            "Upgrading a CRD would change its group, names or scope, or drop a stored or served version.")
            .fix("Migrate the stored objects and upgrade the CRD manually."),
        ValuesOfAnotherPackage(Failed,
            "A deleted application of the same name, but of another package, has left its release or its generated values.")
            .fix("Use that package or another name. The message says how to take the release over, or drop the values."),
    }
    "Requests to the API server" {
        ApiError(Failed, "The API server rejected a request without giving a reason."),
        ApiTimedOut(Failed, "The API server did not respond in time. The request may have been applied."),
        ApiUnreachable(Failed, "The API server cannot be reached.")
            .fix("Check the cluster with `kubectl cluster-info`."),
        ApiWarning(Failed, "The API server sent a warning, such as one of Pod Security or about a deprecated API. Nothing has failed."),
        BadRequest(Failed,
            "A name cannot be used in a request, or the admission webhook rejected an invalid Application.")
            .except("2 if the API server reports it to a command that queries the operator"),
        Conflict(Failed, "Another writer has changed, created or deleted the object meanwhile."),
        KindNotServed(Failed, "The cluster does not serve the kind.")
            .fix("Install its CRD first, or add the CRD to the package.")
            .except("5 if the CRDs of Barbless are missing"),
        Malformed(Failed, "A response of the API server, or a stored document, cannot be parsed."),
        NotFound(Failed, "The object does not exist."),
        OperatorRbacMissing(Failed, "The operator lacks RBAC permissions that a release needs. Nothing was applied.")
            .fix("Add the values in the tip to the operator's chart.")
            .except("6 in commands that change a release"),
        RbacMissing(Failed,
            "Your user, or the ServiceAccount of the grant, lacks RBAC permissions that a release needs. Nothing was applied.")
            .fix("Bind a role with the rules in the tip.")
            .except("6 in commands that change a release"),
        ScopeMismatch(Failed, "A watch names a namespace for a cluster-scoped kind."),
        WatchTooLarge(Failed, "The objects of a watch, or of all watches of a namespace, take too much memory.")
            .fix("Narrow the selectors, or delete the largest objects."),
    }
    "Repositories and bundles" {
        BadAddress(Failed, "An address is not `[oci://]HOST[:PORT]/PATH` of a registry, or the URL of a chart repository.")
            .fix("Leave out credentials, tags and queries.").except("2 for an argument"),
        BadArchive(Failed, "A layer of a bundle cannot be read or written as a tar archive."),
        BadCertificate(Failed, "The CA of a registry is not a PEM certificate.")
            .fix("Give the PEM text itself, not its base64 encoding."),
        BadChannel(Failed, "A release channel does not name a valid version."),
        BadChartIndex(Failed, "The `index.yaml` of a chart repository is missing, malformed or too large.")
            .fix("Use the URL that `helm repo add` takes."),
        BadCredentials(Failed, "The Docker configuration or Secret with the registry's credentials is unusable."),
        BadImage(Failed, "The OCI image is not a package bundle.")
            .fix("Build it with `barbless package build`."),
        BadLayout(Failed, "The index of an OCI layout is invalid.").fix("Build or copy the layout again."),
        BadRegistryAnswer(Failed, "The registry's response does not follow the OCI distribution API.")
            .fix("Check that the address is that of an OCI registry."),
        BadVerification(Failed,
            "`spec.verify` of a PackageRepository is empty, has an unusable key or trust root, or is set for a chart repository."),
        BundleMismatch(Failed, "The manifest in a bundle has another name or version than its tag.")
            .fix("Publish the bundle under its own name and version."),
        BundleTooLarge(Failed, "A bundle exceeds the limit on size or layers.")
            .fix("Keep large data in container images."),
        DigestMismatch(Failed, "Downloaded content does not match its digest.").fix("Publish the bundle again."),
        MetadataTooLarge(Failed,
            "The manifest, changelog and schemas of a version are too large to publish in its status.")
            .fix("Shorten descriptions and examples."),
        PackageNotFound(NotFound, "The package's folder does not exist, or the repository has no such package.")
            .fix("Check the path, or `spec.packageName`.")
            .except("1 where it is found while a package or platform is loaded"),
        PushFailed(Failed, "Uploading a bundle to the registry failed.")
            .fix("Check that the credentials may push to this path and below it."),
        RedirectRefused(Failed, "The registry pointed to an address that Barbless does not connect to.")
            .fix("Check the storage and token settings of the registry."),
        RegistryUnauthorized(Failed, "The registry responded with 401 or 403.")
            .fix("Check the credentials for this registry."),
        RegistryUnavailable(Failed, "The registry cannot be reached, or responded with an error."),
        RepositoryEmpty(Failed, "The registry has no packages at the repository's path.")
            .fix("Check `spec.registry.repo` and `spec.charts`, or push a package."),
        RepositoryNotFound(Failed, "There is no PackageRepository with this name.")
            .fix("Check `spec.packageRepositoryName`."),
        SensitiveFiles(Failed, "The package contains files that usually hold credentials.")
            .fix("List them in `.helmignore`, or pass `--include-sensitive-files`."),
        SignatureInvalid(Denied, "No signature of the bundle is valid for a key or identity in `spec.verify`."),
        SignatureMissing(Denied, "The repository requires signatures, and the bundle has none.")
            .fix("Sign its digest with cosign, then scan the repository again."),
        SizeMismatch(Failed, "A downloaded blob does not have the size that its manifest states.")
            .fix("Publish the bundle again."),
        TagMoved(Failed,
            "The tag of a version now points to other content; the pinned digest is still installed.")
            .fix("Publish changes as a new version."),
        TooManyTags(Failed, "The registry lists more tags or pages than the limit.").fix("Remove old tags."),
        VersionExists(Failed, "The registry already has this version with other content.")
            .fix("Raise the version, or pass `--force`."),
        VersionIsDraft(Failed, "The ApplicationPackageVersion is a draft, because its metadata is not loaded.")
            .fix("See its `MetadataLoaded` condition."),
        VersionNotFound(NotFound, "The registry, layout or folder does not have this version of the package.")
            .fix("Check the version; `kubectl get apv` lists those of a cluster.").except("1 in `barbless dev`"),
    }
    "Requirements" {
        AnyOfUnmet(Failed, "No module of an `anyOf` group is enabled in a matching version."),
        DependencyNotGranted(Denied, "`spec.dependsOn` names an Application in a namespace that the grant does not cover.")
            .fix("Add the namespace to `dependsOnNamespaces` in the grant."),
        DependencyNotReady(Failed, "An Application in `spec.dependsOn` does not exist or is not ready.")
            .fix("Run `barbless why` for that Application."),
        DependencyNotWatched(Failed, "`spec.dependsOn` names an Application outside the operator's `--watch-namespace`.")
            .fix("Remove the entry."),
        KubernetesVersionUnmet(Failed, "The Kubernetes version does not satisfy the package's constraint."),
        ModuleNotEnabled(Failed, "A required module is not enabled.")
            .fix("Enable it; `barbless debug scheduler` shows the requirements."),
        ModuleUnlisted(Failed, "An installed module is no longer in the operator's configuration, or the operator has no modules directory.")
            .fix("List it in `modules` again, or disable it to remove it."),
        ModuleVersionUnmet(Failed,
            "The version of a required module does not satisfy the package's constraint."),
        NoneOfPresent(Failed, "A module of a `noneOf` group is enabled."),
        PlatformVersionUnmet(Failed, "The Deckhouse version does not satisfy the package's constraint."),
        RequirementsNotMet(Failed, "`barbless plan` found requirements that are not met.")
            .fix("Install what is required, or use another version of the package."),
        RequirementsUnknown(Failed,
            "It is not known whether a requirement is met, so the application or module is frozen.")
            .fix("Run `barbless debug scheduler`."),
        RequirementsUnmet(Failed, "The requirements of the package are not met. It continues once they are.")
            .fix("Run `barbless debug scheduler`."),
    }
    "Operator and admission" {
        AccessReviewFailed(Failed, "The webhook could not check the user's access to a `settingsFrom` source.")
            .fix("Retry."),
        AdmissionTimedOut(Failed, "Validating an Application took too long.").fix("Retry."),
        BadAnnotation(Failed, "An annotation that requests an action has an invalid or oversized value."),
        BadApplication(Failed, "The Application cannot be parsed."),
        BadConfiguration(Usage, "The operator's configuration file is invalid."),
        BadModulesNamespace(Usage, "`--modules-namespace` is the operator's own namespace.")
            .fix("Give modules a separate namespace."),
        BadReview(Failed, "An AdmissionReview or ConversionReview request is malformed."),
        BadServerVersion(Failed, "The version that the API server reports cannot be parsed."),
        BadUpdatePolicy(Failed, "`spec.update` has an invalid range or window, or sets `blockOnAlerts`.")
            .fix("Correct the field. Until then the installed version stays."),
        CertificateUnavailable(Failed, "The operator cannot read or store its serving certificate.")
            .fix("Allow it to get, create and update Secrets in its namespace."),
        FieldHasNoEffect(Failed, "A field is accepted for compatibility with Deckhouse, but ignored."),
        ForeignCRD(Failed, "Another product owns a CRD that `--install-crds` would replace."),
        LeaseLost(Failed, "The operator lost its Lease and stopped.")
            .fix("Restart it. If the API server is often slow, raise `--lease-duration`."),
        LeaseUnusable(Failed,
            "The operator's namespace does not exist, or the operator may not use Leases in it.")
            .fix("Allow it to get, create and update Leases there."),
        ModulesNamespaceChanged(Usage, "Modules are installed in another namespace than `--modules-namespace`.")
            .fix("Use that namespace, or disable the modules there first."),
        NamespaceOfModules(Failed, "The Application is in the namespace that is reserved for modules.")
            .fix("Install it in another namespace."),
        OperatorConflict(Failed, "Another operator manages some of the same namespaces.")
            .fix("Keep one operator, or give each a different `--watch-namespace`."),
        RemovalInProgress(Failed, "An Application with this name is still being removed.")
            .fix("Wait; `barbless why` shows what it is waiting for."),
        ServiceUnavailable(Failed, "The admission webhook rejected the request for a temporary reason.")
            .fix("Retry."),
        SpecTooLarge(Failed, "The spec of the Application has more JSON nodes than the limit.")
            .fix("Move bulk data to a ConfigMap."),
        UpdatesAreManual(Failed, "`spec.update` names neither a channel nor a range, so nothing is updated.")
            .fix("Set `spec.update.versions` or `spec.update.channel`."),
    }
    "Modules and their webhooks" {
        BadModuleConfig(Failed, "The spec of a ModuleConfig cannot be parsed.")
            .fix("Apply the CRDs from `barbless crds`."),
        ConvergeLoop(Failed, "`afterAll` hooks changed the global values in too many consecutive converges.")
            .fix("Make the hooks set the same values for the same cluster state."),
        ConversionDropped(Failed, "A CRD still has several versions, but its conversion binding was removed.")
            .fix("Keep the binding, or set `spec.conversion` in `crds/`."),
        EmptyModule(Failed, "The folder of a module has no files.")
            .fix("Check the mount, or remove the folder."),
        EnabledCheckFailed(Failed, "The module's `check-enabled` export failed."),
        EnabledScript(Failed, "The module has an `enabled` script, which Barbless cannot run.")
            .fix("Replace it with `check-enabled`, or enable the module with a ModuleConfig."),
        EnsureCRDsFailed(Failed, "The module's CRDs could not be applied."),
        ForeignDefinition(Failed, "A conversion binding names a CRD that is not in the module's `crds/`."),
        GlobalChart(Failed, "The global hooks have a chart or CRDs.").fix("Move them into a critical module."),
        GlobalHooksFailed(Failed, "Applications are waiting because the global hooks failed.")
            .fix("Run `barbless why module/global`."),
        GlobalValuesUnsettled(Failed, "The global hooks keep changing the global values; see `ConvergeLoop`."),
        ModuleNotLoaded(Failed, "A conversion request arrived for a module that is not loaded.")
            .fix("Enable the module, or use the stored version of the resource."),
        ModuleRemoved(Failed, "The platform no longer has this module. Its objects stay, and its hooks do not run.")
            .fix("Restore the module, or disable it in its ModuleConfig to uninstall it."),
        NoConversion(Failed, "No hook converts between the requested versions of the CRD.")
            .fix("Declare the missing step in a conversion binding."),
        NoModules(NotFound, "The `modules/` folder is missing, unreadable or empty.")
            .fix("Give the folder that holds `modules/NAME/`, and check the mount."),
        NoSuchModule(Failed, "A ModuleConfig names a module that the platform does not have.")
            .fix("List them with `kubectl get modules`."),
        NotWebAssembly(Failed, "The package has hooks that are not WebAssembly components, and so cannot run.")
            .fix("Build or port them, or list their paths in the skip-hooks annotation."),
        PlatformTooLarge(Failed, "The files of all modules together exceed the size limit."),
        ReviewTooLarge(Failed, "A webhook request, or the converted objects, exceed a size limit.")
            .fix("Send smaller objects, or paginate the list."),
        TooManyModules(Failed, "The platform has more modules than the limit."),
        UnknownBundle(Failed, "`--bundle` names a bundle that the platform does not define."),
        WebhookOverloaded(Failed, "Too many requests are waiting for the module's webhooks.").fix("Retry."),
        WebhooksNeedHttps(Failed, "A module has webhooks, but the operator has no HTTPS server.")
            .fix("Start the operator with `--secure-listen`."),
    }
    "Conditions, states and Events" {
        ApplyingManifests(Failed, "The objects of the release are being applied, or have not been applied yet."),
        ConfigurationApplied(Failed, "The current settings are applied."),
        Degraded(Failed, "The application is installed, but a resource is unhealthy or a task is failing.")
            .fix("Run `barbless why`."),
        DeleteHooksNotRun(Failed, "The package could not be loaded, so the application was deleted without it.")
            .fix("Delete what its delete hooks and `orphanResources` would have deleted."),
        Deleting(Failed, "The application is being deleted."),
        DeletionFailed(Failed, "A step of the deletion failed.").fix("Run `barbless why`."),
        DependenciesReady(Failed, "All Applications in `spec.dependsOn` are ready."),
        Disabled(Failed, "The module is disabled and has no release."),
        Disabling(Failed, "The module is disabled, and its release is being removed."),
        DisablingFailed(Failed, "A step of removing a disabled module failed.")
            .fix("To remove it without its hooks, annotate the Module with \
                `packages.deckhouse.io/skip-delete-hooks=true`."),
        DownloadFailed(Failed, "The package could not be fetched.")
            .fix("Run `kubectl get packagerepositories,applicationpackageversions`."),
        SecretEditNotStored(Failed, "The release record lacks the edit of a Secret, so a repair would restore the old data.")
            .fix("Run `barbless upgrade`, which records a password that the templates look up."),
        DriftCorrected(Failed, "Manual edits of the release's objects were undone, or a deleted one was recreated.")
            .fix("Change the settings instead, or add the field to `spec.driftDetection.ignore`."),
        EventHookFailed(Failed,
            "In `barbless debug dump`: a hook with a schedule or a Kubernetes binding is failing."),
        Failed(Failed, "The installation or update failed, or the Application was refused.")
            .fix("Run `barbless why`."),
        Frozen(Failed,
            "The application or module is left unchanged until its requirements or settings are known."),
        HealthUnknown(Failed, "The health of a resource cannot be determined.").fix("See `status.health`."),
        HookFailed(Failed, "A hook failed, or a run was dropped from a full queue.").fix("Run `barbless why`."),
        HookInitializationFailed(Failed,
            "Starting the bindings, running an `onStartup` hook or registering the webhooks failed.")
            .fix("Run `barbless why`."),
        InMaintenance(Failed,
            "The application is in maintenance mode, so its objects are left alone and rollbacks are refused."),
        Installed(Failed, "The first installation has finished."),
        LoadFromFilesystemFailed(Failed, "The package was fetched but could not be loaded.")
            .fix("`barbless debug queue dump NAME -o yaml` shows the whole error."),
        Loading(Failed, "In `barbless debug scheduler`: the package is not loaded yet."),
        Managed(Failed, "Barbless is reconciling the application's objects."),
        ManifestsApplyFailed(Failed, "Rendering, applying or rolling back the release failed.")
            .fix("Run `barbless why`."),
        NoResourceReconciliation(Failed, "`spec.maintenance` is set, so objects are not reconciled."),
        ObjectsEdited(Failed, "Live objects differ from the release.")
            .fix("Undo the edit, or add the field to `spec.driftDetection.ignore`."),
        Observing(Failed, "A new version is installed, and is rolled back if it turns Degraded or unavailable."),
        Paused(Failed, "`spec.paused` is set, so no hook runs and nothing is written.").fix("Remove `spec.paused`."),
        Pending(Failed, "The installation or update has not finished yet."),
        ReadinessProbeFailed(Failed, "The last run of a readiness hook failed. It runs again periodically."),
        Ready(Failed, "The application is installed and its resources are healthy."),
        Reconciled(Failed, "The version and generation in the Event are ready."),
        Reconciling(Failed, "An object is not ready yet, or health has not been assessed yet."),
        ReleaseKept(Failed, "The Application is deleted, and its objects and release records stay.")
            .fix("Create an Application of the same name to resume the release, or to delete it."),
        Removing(Failed, "In `barbless debug scheduler`: the application is being removed."),
        ResourceMissing(Failed,
            "An object of the release does not exist. It is restored, except in maintenance mode."),
        RevisionStarted(Failed, "The operator makes a revision without a request. The message has the cause."),
        RollbackForbidden(Failed, "An upgrade failed, and its `versionCompatibilityRules` forbid the downgrade.")
            .fix("Repair the application, or upgrade it to a later version."),
        RolledBack(Failed,
            "The release is held at an earlier revision, so its spec is not applied.")
            .fix("Change the spec, or run `barbless upgrade`."),
        Scaled(Failed, "The application's resources are healthy."),
        SettingsInvalid(Failed, "The settings failed validation, or could not be read.")
            .fix("Correct `spec.settings` or its sources."),
        SettingsUnknown(Failed,
            "In `barbless debug scheduler`: the module is frozen because its settings are not known."),
        SkippedByOperator(Failed, "An administrator disabled some hooks with the skip-hooks annotation.")
            .fix("Undo it with `barbless skip --undo`."),
        Succeeded(Failed, "A hook run, a repository scan or the check of a ModuleConfig succeeded."),
        Suspended(Failed, "The application was installed, but its requirements are no longer met.")
            .fix("Run `barbless debug scheduler`."),
        Suspending(Failed,
            "A requirement was lost, but the application still runs because its suspension is pending.")
            .fix("Run `barbless why`."),
        Unknown(Failed, "No health has been observed yet."),
        UpdateBlocked(Failed, "A newer version is not installed automatically. The message says why."),
        UpdateInstalled(Failed, "The last update has finished."),
        UpdatesPaused(Failed, "No version is installed automatically at present. The message says why."),
        Updating(Failed, "A new version or new settings are being applied."),
        UpgradeRolledBack(Failed, "An upgrade failed or turned Degraded, and the previous version was restored.")
            .fix("See `status.update.failed`."),
        UpToDate(Failed, "The channel or range of `spec.update` has no newer version."),
        VolumeRecreated(Failed, "A deleted PVC of the release was created again, without its data.")
            .fix("Restore the data from a backup."),
        WaitForReadiness(Failed, "A readiness hook has not run since the objects were applied."),
        WaitingForAction(Failed, "An action of the release is still running.")
            .fix("Wait for it, or cancel it with `barbless run --cancel`."),
        WaitingForHelmHook(Failed, "A Helm hook of an earlier attempt is still running.")
            .fix("Wait for it. Deleting its Job or Pod ends the wait, but kills a migration that it runs."),
        WaitingForWindow(Failed, "An update waits for the next window of `spec.update.windows`."),
    }
    "Causes of a reconciliation or cancellation" {
        DriftDetected(Failed, "An object of the release is missing."),
        HookValuesChanged(Failed, "A hook with a schedule or a Kubernetes binding changed the values."),
        HostStopping(Failed, "The process is shutting down."),
        MaintenanceChanged(Failed, "`spec.maintenance` changed."),
        PlatformChanged(Failed, "The platform data that templates can read changed."),
        RemovalStarted(Failed, "The application is being deleted."),
        RequirementsLost(Failed, "A requirement is no longer met."),
        RequirementsMet(Failed, "The requirements are met again."),
        ResourceRequestsChanged(Failed, "`spec.resourceRequests` changed."),
        RetryRequested(Failed, "A user requested a retry."),
        RollbackRequested(Failed, "A user requested a rollback."),
        RollbackWithdrawn(Failed, "The rollback request was removed."),
        Scheduled(Failed, "The application is new to this process. In `barbless debug scheduler`: it may run."),
        SettingsChanged(Failed, "The settings changed and are not applied yet."),
        UpdateStarted(Failed, "`spec.packageVersion` changed, or an automatic update or rollback began."),
    }
}
