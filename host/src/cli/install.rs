//! Helm's verbs.

use std::path::PathBuf;
use std::time::Duration;

use barbless_cluster::crd::{CrdPolicy, ReleaseSettings};
use barbless_engine::flags::duration;
use barbless_release::release::history::KEPT_REVISIONS;
use clap::{Args, ValueEnum};

use super::{AttachFlags, ChartSource, Connection, Plan, ValueFlags};

const WITH_OPERATOR: &str = "With an operator";
pub(super) const WITHOUT_OPERATOR: &str = "Without an operator";

/// `barbless install`
#[derive(Debug, Args)]
pub struct Install {
    /// Name of the release, at most 53 characters.
    #[arg(value_name = "[NAMESPACE/]NAME")]
    pub name: String,
    /// A folder, a chart archive, oci://HOST/PATH/NAME, a name with --repo, or REPO/NAME of `helm repo add`.
    #[arg(value_name = "PACKAGE")]
    pub chart: PathBuf,
    /// Namespace of the release. Default: $BARBLESS_NAMESPACE, $HELM_NAMESPACE, or that of the context.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// Create the namespace if it does not exist.
    #[arg(long)]
    pub create_namespace: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub yes: bool,
    /// Show the permissions and the whole plan, and change nothing.
    #[arg(
        long, value_name = "BOOL", num_args = 0..=1, require_equals = true, action = clap::ArgAction::Set,
        default_value = "false", default_missing_value = "true", value_parser = dry_run, hide_default_value = true
    )]
    pub dry_run: bool,
    /// Print the PackageRepository, the approval and the Application instead of creating them.
    #[arg(short, long, value_enum, conflicts_with_all = ["dry_run", "no_operator"])]
    pub output: Option<Manifests>,
    /// With -o, write the Secrets with the secret values to this file.
    #[arg(long, value_name = "FILE", requires = "output")]
    pub(crate) secret_out: Option<PathBuf>,
    /// Wait until the objects are ready. Default: wait only for Helm hooks, or as the Application says.
    #[arg(
        long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true",
        value_parser = wait
    )]
    pub wait: Option<bool>,
    /// Has no effect: --wait includes Jobs.
    #[arg(long, hide = true)]
    pub wait_for_jobs: bool,
    /// Wait, and if the release fails, roll it back; a new release is uninstalled.
    #[arg(long, visible_alias = "atomic", conflicts_with = "output")]
    pub rollback_on_failure: bool,
    /// Overwrite the fields that other managers own.
    #[arg(long, conflicts_with = "output")]
    pub force_conflicts: bool,
    /// How long to wait. Default: 5m.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub timeout: Option<Duration>,
    /// What to do with the CRDs in `crds/`. Default: upgrade, or as the Application says.
    #[arg(long, value_enum, value_name = "POLICY")]
    pub crds: Option<Crds>,
    /// The same as --crds skip.
    #[arg(long, conflicts_with = "crds")]
    pub skip_crds: bool,
    /// Do not validate the values against `values.schema.json`.
    #[arg(long)]
    pub skip_schema_validation: bool,
    #[command(flatten)]
    pub history: HistoryFlags,
    /// Do not print the chart's NOTES.txt.
    #[arg(long)]
    pub hide_notes: bool,
    /// Adopt the release of this name that Helm or Flux installed, or that was installed without an operator. Without an
    /// operator, also take existing objects that belong to no release.
    #[arg(long)]
    pub take_ownership: bool,
    /// With --yes, also confirm the deletion of PVCs, Namespaces and CRDs.
    #[arg(long)]
    pub allow_data_loss: bool,
    /// An annotation of the Application, such as packages.deckhouse.io/rotate-secrets=db.
    #[arg(long, value_name = "KEY=VALUE", value_parser = annotation)]
    pub annotation: Vec<(String, String)>,
    /// Apply only while this Application is ready.
    #[arg(long, value_name = "[NAMESPACE/]NAME", help_heading = WITH_OPERATOR)]
    pub depends_on: Vec<String>,
    /// Use this PackageRepository, or `local`, and do not change it. It must offer PACKAGE.
    #[arg(long, value_name = "NAME", help_heading = WITH_OPERATOR)]
    pub repository: Option<String>,
    /// Apply the release from this process, even if the cluster has an operator.
    #[arg(long, help_heading = WITHOUT_OPERATOR)]
    pub no_operator: bool,
    /// The Pod Security level that Pods must meet. Default: baseline.
    #[arg(long, value_enum, value_name = "LEVEL", help_heading = WITHOUT_OPERATOR)]
    pub pod_security: Option<PodSecurityLevel>,
    /// Grant only this (YAML file: one grant, as in the operator configuration) instead of what the package needs. A file that
    /// has only `attachmentGrants` adds to that.
    #[arg(long, value_name = "FILE", conflicts_with = "pod_security", help_heading = WITHOUT_OPERATOR)]
    pub grants: Option<PathBuf>,
    /// Install a package whose hooks on schedules and events will not run.
    #[arg(long, help_heading = WITHOUT_OPERATOR)]
    pub skip_background_hooks: bool,
    /// Omit Helm hooks.
    #[arg(long, help_heading = WITHOUT_OPERATOR)]
    pub no_hooks: bool,
    /// Where the chart comes from.
    #[command(flatten)]
    pub source: ChartSource,
    /// Its values.
    #[command(flatten)]
    pub values: ValueFlags,
    /// Its attachments.
    #[command(flatten)]
    pub attachments: AttachFlags,
    /// The cluster.
    #[command(flatten)]
    pub connection: Connection,
}

/// The flag that `install`, `upgrade` and `plan` share.
#[derive(Debug, Clone, Args)]
pub struct HistoryFlags {
    /// How many revisions to keep; 0 keeps all. Default: 10, or as the Application says.
    #[arg(long, env = "HELM_MAX_HISTORY", value_name = "NUMBER", value_parser = history_max)]
    pub history_max: Option<u32>,
}

impl Install {
    /// `spec.release` with these flags. A field that no flag names keeps its value.
    pub(crate) fn release_settings(&self, previous: ReleaseSettings) -> ReleaseSettings {
        // Without `..`, so that a new field does not compile until it has its flag here.
        let ReleaseSettings {
            name,
            wait,
            timeout,
            crds,
            skip_schema_validation,
            history_limit,
            helm_hooks,
            helm_hook_retries,
        } = previous;
        ReleaseSettings {
            name,
            // A command is a request, so these are only for the operator.
            helm_hooks,
            helm_hook_retries,
            wait: self.rollback_on_failure.then_some(true).or(self.wait).or(wait),
            timeout: self.timeout.map(whole_seconds).or(timeout),
            crds: match self.skip_crds.then_some(Crds::Skip).or(self.crds) {
                None => crds,
                Some(Crds::Skip) => Some(CrdPolicy::Skip),
                Some(Crds::Create) => Some(CrdPolicy::Create),
                Some(Crds::Upgrade) => None,
                Some(Crds::Replace) => Some(CrdPolicy::Replace),
            },
            skip_schema_validation: self.skip_schema_validation.then_some(true).or(skip_schema_validation),
            history_limit: self.history.history_max.or(history_limit),
        }
    }

    /// The flags of `upgrade --install --dry-run` that those of `plan` stand for.
    pub(crate) fn of_plan(plan: &Plan, name: String, connection: Connection) -> Self {
        Self {
            name,
            chart: plan.package.clone(),
            namespace: plan.namespace.as_deref().filter(|it| !it.is_empty()).map(str::to_owned),
            create_namespace: false,
            yes: false,
            dry_run: true,
            output: None,
            secret_out: None,
            wait: None,
            wait_for_jobs: false,
            rollback_on_failure: false,
            force_conflicts: plan.force_conflicts,
            timeout: None,
            crds: plan.crds,
            skip_crds: false,
            skip_schema_validation: plan.skip_schema_validation,
            history: plan.history.clone(),
            hide_notes: false,
            take_ownership: plan.take_ownership,
            allow_data_loss: false,
            annotation: plan.annotation.clone(),
            depends_on: Vec::new(),
            repository: None,
            no_operator: plan.no_operator,
            pod_security: plan.pod_security,
            grants: plan.grants.clone(),
            skip_background_hooks: false,
            no_hooks: plan.no_hooks,
            source: plan.source.clone(),
            values: plan.values.after(plan.settings.as_ref()),
            attachments: plan.attachments.clone(),
            connection,
        }
    }
}

/// A duration for `spec.release.timeout`.
pub(crate) fn whole_seconds(duration: Duration) -> String {
    format!("{}s", duration.as_secs().max(1))
}

/// `barbless upgrade`
#[derive(Debug, Args)]
pub struct Upgrade {
    /// Install the release if it does not exist.
    #[arg(short, long)]
    pub install: bool,
    /// Keep the values of the release, and merge the value flags into them. This is the default without value flags.
    #[arg(long)]
    pub reuse_values: bool,
    /// The same as --reuse-values, which also takes the defaults of the new version.
    #[arg(long)]
    pub reset_then_reuse_values: bool,
    /// Drop the values of the release. This is the default if value flags give any value.
    #[arg(long, conflicts_with_all = ["reuse_values", "reset_then_reuse_values"])]
    pub reset_values: bool,
    /// Apply the plan that `barbless plan --out` saved, without asking. It fails if the release, the chart, the values or the
    /// attachments have changed since.
    #[arg(long, value_name = "FILE", conflicts_with = "output")]
    pub plan: Option<PathBuf>,
    /// The flags of `install`.
    #[command(flatten)]
    pub release: Install,
}

/// `barbless uninstall`
#[derive(Debug, Args)]
pub struct Uninstall {
    /// Name of the release.
    #[arg(value_name = "[NAMESPACE/]NAME")]
    pub name: String,
    /// Namespace of the release. Default: $BARBLESS_NAMESPACE, $HELM_NAMESPACE, or that of the context.
    #[arg(short, long)]
    pub namespace: Option<String>,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub yes: bool,
    /// Show what would be deleted, and change nothing.
    #[arg(long)]
    pub dry_run: bool,
    /// Also delete the release's PVCs, PersistentVolumes, Namespaces and CRDs.
    #[arg(long)]
    pub allow_data_loss: bool,
    /// Succeed if there is no such release.
    #[arg(long)]
    pub ignore_not_found: bool,
    /// Skip all delete hooks.
    #[arg(long)]
    pub no_hooks: bool,
    /// Has no effect: the command always waits.
    #[arg(
        long, hide = true, num_args = 0..=1, require_equals = true, action = clap::ArgAction::Set,
        default_value = "false", default_missing_value = "true", value_parser = wait
    )]
    pub wait: bool,
    /// How long to wait.
    #[arg(long, default_value = "5m", value_name = "DURATION", value_parser = duration)]
    pub timeout: Duration,
    /// Uninstall a release that an operator installed and that has no Application.
    #[arg(long, help_heading = WITHOUT_OPERATOR)]
    pub no_operator: bool,
    /// The installed chart or package, for delete hooks that the release record does not contain.
    #[arg(long, value_name = "PACKAGE", help_heading = WITHOUT_OPERATOR)]
    pub package: Option<PathBuf>,
    /// The Pod Security level that the Pods of delete hooks must meet, with --package. Default: baseline.
    #[arg(long, value_enum, value_name = "LEVEL", help_heading = WITHOUT_OPERATOR)]
    pub pod_security: Option<PodSecurityLevel>,
    /// Grant only this to the delete hooks (YAML file: one grant, as in the operator configuration).
    #[arg(long, value_name = "FILE", conflicts_with = "pod_security", help_heading = WITHOUT_OPERATOR)]
    pub grants: Option<PathBuf>,
    /// Where the chart of --package comes from.
    #[command(flatten)]
    pub source: ChartSource,
    /// The cluster.
    #[command(flatten)]
    pub connection: Connection,
}

/// Format of printed objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Manifests {
    /// A YAML stream.
    Yaml,
    /// One JSON document of the kind List.
    Json,
}

/// What happens to the CRDs in `crds/`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Crds {
    /// They are not applied.
    Skip,
    /// Missing ones are created.
    Create,
    /// Existing ones are upgraded too, if that is safe.
    Upgrade,
    /// They are upgraded even if others manage their fields, or a version is no longer served.
    Replace,
}

/// A Pod Security level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PodSecurityLevel {
    /// No restrictions.
    Privileged,
    /// Prevents known privilege escalations.
    Baseline,
    /// Also requires a non-root user, seccomp and no capabilities.
    Restricted,
}

/// Also takes Helm's strategies.
pub(super) fn wait(text: &str) -> Result<bool, String> {
    match text {
        "true" | "watcher" | "legacy" => Ok(true),
        "false" | "hookOnly" => Ok(false),
        _ => Err("use true or false".to_owned()),
    }
}

/// Also takes Helm's strategies.
pub(super) fn dry_run(text: &str) -> Result<bool, String> {
    match text {
        "true" | "client" | "server" => Ok(true),
        "false" | "none" => Ok(false),
        _ => Err("use true or false".to_owned()),
    }
}

/// As in Helm, an empty variable gives the default.
fn history_max(text: &str) -> Result<u32, String> {
    let number = if text.is_empty() { i32::try_from(KEPT_REVISIONS).ok() } else { text.parse::<i32>().ok() };
    number
        .and_then(|it| it.try_into().ok())
        .ok_or_else(|| "use 0 or a positive number, also in HELM_MAX_HISTORY".to_owned())
}

pub(super) fn annotation(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').filter(|(key, _)| !key.is_empty()).ok_or("write KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}
