//! The Pod Security Standards of Kubernetes 1.34, with what later versions allow or forbid in addition:
//! <https://kubernetes.io/docs/concepts/security/pod-security-standards/>.

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::Value;

use super::{items, text};
use crate::failure::Failure;
use crate::identity::ObjectRef;
use crate::reason::Code;

const BASELINE_CAPABILITIES: &str = "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP \
    SETGID SETPCAP SETUID SYS_CHROOT";
const SELINUX_TYPES: &str = "container_t container_init_t container_kvm_t container_engine_t";
const SYSCTLS: &str = "kernel.shm_rmid_forced net.ipv4.ip_local_port_range net.ipv4.ip_local_reserved_ports \
    net.ipv4.ip_unprivileged_port_start net.ipv4.ping_group_range net.ipv4.tcp_fin_timeout net.ipv4.tcp_keepalive_intvl \
    net.ipv4.tcp_keepalive_probes net.ipv4.tcp_keepalive_time net.ipv4.tcp_rmem net.ipv4.tcp_syncookies net.ipv4.tcp_wmem";
const CONFINED_PROFILES: &str = "RuntimeDefault Localhost";
const RESTRICTED_VOLUMES: &str =
    "name configMap csi downwardAPI emptyDir ephemeral image persistentVolumeClaim projected secret";
const APPARMOR_ANNOTATION: &str = "container.apparmor.security.beta.kubernetes.io/";
const HANDLERS: [&str; 5] =
    ["/livenessProbe", "/readinessProbe", "/startupProbe", "/lifecycle/postStart", "/lifecycle/preStop"];

/// The newest version of Kubernetes whose rules are here.
const KNOWN_VERSION: (u64, u64) = (1, 38);
// Kubernetes 1.38 added these fields, and forbids them at every version of the standards.
const HOST_CGROUPS: &str = "hostCgroupNamespace=true";
const CGROUP_MOUNT_MODE: &str = "cgroupOptions.mountMode=";

/// A Pod Security level, from the most permissive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PodSecurity {
    /// No restrictions.
    Privileged,
    /// Prevents known privilege escalations.
    #[default]
    Baseline,
    /// Also requires a non-root user, seccomp and no capabilities.
    Restricted,
}

impl PodSecurity {
    /// Its name in a grant.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Privileged => "privileged",
            Self::Baseline => "baseline",
            Self::Restricted => "restricted",
        }
    }
}

/// The settings of a Pod or Pod template, each with the first level that forbids it. Exemptions store these strings.
#[must_use]
pub fn forbidden(pod: &Value) -> BTreeSet<(PodSecurity, String)> {
    let baseline = beyond_baseline(pod).into_iter().map(|it| (PodSecurity::Baseline, it));
    baseline.chain(beyond_restricted(&pod["spec"]).into_iter().map(|it| (PodSecurity::Restricted, it))).collect()
}

/// How a later version of Kubernetes treats a setting that [`forbidden`] returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Relaxation {
    /// The first such version, as major and minor.
    pub(super) since: (u64, u64),
    /// The first level that still forbids the setting.
    pub(super) level: Option<PodSecurity>,
}

pub(super) fn relaxation(pod: &Value, setting: &str) -> Option<Relaxation> {
    let has_user_namespace = pod["spec"]["hostUsers"] == false;
    let (since, level) = match setting.split_once('=')? {
        ("procMount", _) if has_user_namespace => ((1, 35), Some(PodSecurity::Restricted)),
        ("runAsNonRoot!" | "runAsUser", _) if has_user_namespace => ((1, 35), None),
        ("sysctl", "net.ipv4.tcp_notsent_lowat" | "net.ipv4.tcp_slow_start_after_idle") => ((1, 37), None),
        _ => return None,
    };
    Some(Relaxation { since, level })
}

/// Whether Barbless 0.1.4 did not check this setting.
pub(super) fn is_of_cgroups(setting: &str) -> bool {
    setting == HOST_CGROUPS || setting.starts_with(CGROUP_MOUNT_MODE)
}

/// A warning if a level applies to some of the objects, and the server may have rules that are not checked.
#[must_use]
pub fn unknown_rules<'a>(
    level: PodSecurity,
    (major, minor): (u64, u64),
    mut objects: impl Iterator<Item = &'a ObjectRef>,
) -> Option<Failure> {
    let is_affected = level != PodSecurity::Privileged && (major, minor) > KNOWN_VERSION;
    (is_affected && objects.any(|it| super::classes::pod_template_pointer(&it.gvk).is_some())).then(|| {
        Code::PolicyNotEnforced.failure(format!(
            "the cluster has Kubernetes {major}.{minor}, but Pods are checked against the Pod Security level {} of {}.{}; \
             upgrade Barbless, or enforce the level with the namespace label pod-security.kubernetes.io/enforce",
            level.as_str(),
            KNOWN_VERSION.0,
            KNOWN_VERSION.1
        ))
    })
}

pub(super) fn containers(spec: &Value) -> impl Iterator<Item = &Value> {
    ["initContainers", "containers", "ephemeralContainers"].into_iter().flat_map(|key| items(&spec[key]))
}

fn is_in(words: &str, word: &str) -> bool {
    words.split(' ').any(|it| it == word)
}

fn beyond_baseline(pod: &Value) -> Vec<String> {
    let spec = &pod["spec"];
    let mut found = Vec::new();
    let namespaces = ["hostNetwork", "hostPID", "hostIPC"].into_iter();
    found.extend(namespaces.filter(|key| spec[key] == true).map(|key| format!("{key}=true")));
    let host_paths = items(&spec["volumes"]).map(|it| &it["hostPath"]).filter(|it| !it.is_null());
    found.extend(host_paths.map(|it| format!("hostPath={}", text(&it["path"]))));
    let sysctls = items(&spec["securityContext"]["sysctls"]).map(|it| text(&it["name"]));
    found.extend(sysctls.filter(|name| !is_in(SYSCTLS, name)).map(|name| format!("sysctl={name}")));
    for (key, profile) in pod["metadata"]["annotations"].as_object().into_iter().flatten() {
        let profile = text(profile);
        let is_confined = matches!(profile, "" | "runtime/default") || profile.starts_with("localhost/");
        if key.starts_with(APPARMOR_ANNOTATION) && !is_confined {
            found.push(format!("appArmorProfile={profile}"));
        }
    }
    for holder in containers(spec).chain([spec]) {
        found.extend(context_beyond_baseline(&holder["securityContext"]));
    }
    for container in containers(spec) {
        if container["hostCgroupNamespace"] == true {
            found.push(HOST_CGROUPS.to_owned());
        }
        let ports = items(&container["ports"]).filter_map(|it| it["hostPort"].as_f64());
        found.extend(ports.filter(|port| *port != 0.0).map(|port| format!("hostPort={port}")));
        let handlers = HANDLERS.into_iter().filter_map(|pointer| container.pointer(pointer));
        let hosts = handlers.flat_map(|it| [text(&it["httpGet"]["host"]), text(&it["tcpSocket"]["host"])]);
        found.extend(hosts.filter(|host| !host.is_empty()).map(|host| format!("probe or lifecycle host={host}")));
    }
    found
}

/// Checks the `securityContext` of a Pod or a container.
fn context_beyond_baseline(context: &Value) -> Vec<String> {
    let mut found = Vec::new();
    if context["privileged"] == true {
        found.push("privileged=true".to_owned());
    }
    if context["windowsOptions"]["hostProcess"] == true {
        found.push("hostProcess=true".to_owned());
    }
    if context["procMount"].as_str().is_some_and(|it| it != "Default") {
        found.push(format!("procMount={}", text(&context["procMount"])));
    }
    let added = items(&context["capabilities"]["add"]).map(text);
    found.extend(added.filter(|it| !is_in(BASELINE_CAPABILITIES, it)).map(|it| format!("capabilities.add={it}")));
    for key in ["appArmorProfile", "seccompProfile"] {
        let profile = text(&context[key]["type"]);
        if !context[key].is_null() && !is_in(CONFINED_PROFILES, profile) {
            found.push(format!("{key}={profile}"));
        }
    }
    for key in ["type", "user", "role"] {
        let value = text(&context["seLinuxOptions"][key]);
        if !(value.is_empty() || (key == "type" && is_in(SELINUX_TYPES, value))) {
            found.push(format!("seLinuxOptions.{key}={value}"));
        }
    }
    found
}

fn beyond_restricted(spec: &Value) -> Vec<String> {
    let mut found = Vec::new();
    let sources = items(&spec["volumes"]).filter_map(Value::as_object).flatten().filter(|(_, it)| !it.is_null());
    let sources = sources.map(|(key, _)| key).filter(|key| *key != "hostPath" && !is_in(RESTRICTED_VOLUMES, key));
    found.extend(sources.map(|key| format!("volume type {key}")));
    let pod = &spec["securityContext"];
    for context in containers(spec).map(|it| &it["securityContext"]) {
        let effective = |key: &str| if context[key].is_null() { &pod[key] } else { &context[key] };
        if *effective("runAsNonRoot") != true || pod["runAsNonRoot"] == false {
            found.push("runAsNonRoot!=true".to_owned());
        }
        if [context, pod].iter().any(|it| it["runAsUser"].as_f64() == Some(0.0)) {
            found.push("runAsUser=0".to_owned());
        }
        if let Some(mode) = context["cgroupOptions"]["mountMode"].as_str().filter(|it| *it != "ReadOnly") {
            found.push(format!("{CGROUP_MOUNT_MODE}{mode}"));
        }
        if spec["os"]["name"] == "windows" {
            continue;
        }
        if context["allowPrivilegeEscalation"] != false {
            found.push("allowPrivilegeEscalation!=false".to_owned());
        }
        if effective("seccompProfile").is_null() {
            found.push("no seccompProfile".to_owned());
        }
        if !items(&context["capabilities"]["drop"]).any(|it| it == "ALL") {
            found.push("capabilities.drop!=ALL".to_owned());
        }
        let added = items(&context["capabilities"]["add"]).map(text);
        let added = added.filter(|it| *it != "NET_BIND_SERVICE" && is_in(BASELINE_CAPABILITIES, it));
        found.extend(added.map(|it| format!("capabilities.add={it}")));
    }
    found
}
