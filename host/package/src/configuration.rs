//! The configuration file of the operator: what the platform has, and what is granted to which applications.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::attachment::Extension;
use crate::attachment::grant::AttachmentGrant;
use crate::attachment::policy::{AllowedPackages, AttachmentMode, AttachmentPolicy};
use crate::catalogue::LOCAL;
use crate::grant::policy::{Enforcement, PodSecurity, Policy};
use crate::grant::{Grant, Interface, Permission, matches_glob, needs};
use crate::identity::{ApplicationId, dns_label};
use crate::limits::LimitOverrides;
use crate::package::Problem;
use crate::package::document::{Document, join};
use crate::package::module::origin::{Entry, Origin};
use crate::package::reader::{At, Reader, nearest};
use crate::package::requirement::{AbsentModules, Platform};
use crate::reason::Code;
use crate::run::external::http::{CaBundle, HostPattern, HttpGrant, HttpTransport, Network};

#[cfg(test)]
mod tests;

/// `apiVersion` of the file, if it says one.
pub(crate) const API_VERSION: &str = "barbless.dev/v1alpha1";
/// `kind` of the file.
pub const KIND: &str = "OperatorConfiguration";

/// A configuration that is valid. The default has no modules and grants nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Configuration {
    /// The platform, without what only the cluster knows.
    pub platform: Platform,
    /// PVCs, Namespaces and CRDs are deleted without approval.
    pub unattended_deletion: bool,
    enforcement: Enforcement,
    allowed_packages: Vec<AllowedPackages>,
    extensions: Vec<ExtensionRule>,
    modules: BTreeMap<String, Origin>,
    limits: LimitOverrides,
    grants: Vec<(Rule, LimitOverrides)>,
    /// The entries of `platform.modules` that say `disabled`, or were removed while the operator ran; `None` without that key.
    disabled_modules: Option<BTreeSet<String>>,
    /// `platform.modules` is `{}`.
    lists_no_module: bool,
}

/// What one application is trusted with. The default is every interface, none of which reaches the cluster, and no
/// permission.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Trust {
    as_requested: bool,
    as_approved: bool,
    /// Whether `as_requested` covers other namespaces, as it does for modules.
    across_namespaces: bool,
    take_over: bool,
    take_over_from: Vec<String>,
    depends_on_namespaces: Vec<String>,
    permissions: Vec<Permission>,
    interfaces: Option<BTreeSet<Interface>>,
    extra_interfaces: BTreeSet<Interface>,
    http: HttpGrant,
    http_transport: Box<HttpTransport>,
    policy: Policy,
    attachments: Box<AttachmentPolicy>,
    default_limits: LimitOverrides,
    granted_limits: LimitOverrides,
    /// The ServiceAccount as which its objects are read and written; the operator's own if absent. It is in the namespace of
    /// an application, and for a module in that of the operator.
    pub service_account: Option<String>,
}

impl Trust {
    /// What a package gets without an operator: the permissions that the user has confirmed, under `enforce`.
    #[must_use]
    pub fn as_confirmed(pod_security: PodSecurity) -> Self {
        let policy = Policy { pod_security, ..Policy::default() };
        let attachments = Box::new(AttachmentPolicy::unrestricted());
        Self { as_approved: true, take_over_from: vec!["*".to_owned()], policy, attachments, ..Self::default() }
    }

    /// The grant of a file for a command without an operator, whose confirmation is the approval of attachments. A
    /// file that is only about attachments adds to the confirmation of the package too.
    #[must_use]
    pub fn with_confirmation(mut self) -> Self {
        let attachments = &mut self.attachments;
        if attachments.mode == AttachmentMode::Approved
            || (attachments.mode == AttachmentMode::Denied && !attachments.grants.is_empty())
        {
            attachments.mode = AttachmentMode::Allowed;
            attachments.grants_any_permission = true;
            if self.as_requested || self.permissions.is_empty() {
                self.as_approved = true;
                self.policy.enforcement = Enforcement::Enforce;
            }
        }
        self
    }

    /// Which attachments the application may have, and which it must have.
    #[must_use]
    pub fn attachments(&self) -> &AttachmentPolicy {
        &self.attachments
    }

    /// What an attachment is trusted with besides its permissions: nothing that this grant adds to the defaults.
    #[must_use]
    pub fn of_attachments(&self) -> Self {
        let Policy { enforcement, pod_security, .. } = self.policy;
        let policy = Policy { enforcement, pod_security: pod_security.max(PodSecurity::Baseline), ..Policy::default() };
        Self { policy, default_limits: self.default_limits.clone(), ..Self::default() }
    }

    /// The grant for a package that asks for this. If it [needs approval](Self::needs_approval), check that first.
    #[must_use]
    pub fn grant(&self, requested: &[Permission]) -> Grant {
        let mut grant = Grant::with(match self {
            Self { as_approved: true, .. } => requested.to_vec(),
            Self { as_requested: true, .. } => needs::as_requested(requested, self.across_namespaces),
            _ => Vec::new(),
        });
        grant.permissions.extend_from_slice(&self.permissions);
        if let Some(interfaces) = &self.interfaces {
            grant.set_interfaces(interfaces);
        }
        grant.interfaces.extend(&self.extra_interfaces);
        grant
    }

    /// Whether the package may only run with an [approval](crate::grant::approval) of its request.
    #[must_use]
    pub fn needs_approval(&self) -> bool {
        self.as_approved
    }

    /// Whether every version of the package gets what it requests.
    #[must_use]
    pub fn is_as_requested(&self) -> bool {
        self.as_requested
    }

    /// Whether users without access to the records of a Helm release may adopt it.
    #[must_use]
    pub fn allows_take_over(&self) -> bool {
        self.take_over
    }

    /// Whether the records of a Helm release may be taken from this other namespace.
    #[must_use]
    pub fn allows_take_over_from(&self, namespace: &str) -> bool {
        any(&self.take_over_from, namespace)
    }

    /// Patterns of the other namespaces whose Applications `spec.dependsOn` may name.
    #[must_use]
    pub fn depends_on_namespaces(&self) -> &[String] {
        &self.depends_on_namespaces
    }

    /// The same without any HTTP destination.
    #[must_use]
    pub fn without_http(mut self) -> Self {
        self.attachments.grants.iter_mut().for_each(|it| it.http_hosts.clear());
        Self { http: HttpGrant::default(), ..self }
    }

    /// The hosts and networks that hooks may send HTTP requests to.
    #[must_use]
    pub fn http(&self) -> &HttpGrant {
        &self.http
    }

    /// How HTTP requests are sent.
    #[must_use]
    pub fn http_transport(&self) -> &HttpTransport {
        &self.http_transport
    }

    /// The rules for the content of what the application writes.
    #[must_use]
    pub fn policy(&self) -> Policy {
        self.policy
    }

    /// Reads a file with one grant, as `--grants` takes it.
    ///
    /// # Errors
    /// The problems, with their lines.
    pub fn parse(document: &Document) -> Result<Self, Vec<Problem>> {
        const KEYS: [&str; 18] = [
            "asRequested",
            "attachments",
            "attachmentPermissions",
            "attachmentGrants",
            "permissions",
            "interfaces",
            "extraInterfaces",
            "httpHosts",
            "httpNetworks",
            "httpCA",
            "httpProxy",
            "limits",
            "podSecurity",
            "externalIPs",
            "takeOver",
            "takeOverFrom",
            "dependsOnNamespaces",
            "enforcement",
        ];
        let mut reader = Reader::new(document);
        reader.object(&At { pointer: String::new(), value: &document.value }, &KEYS);
        let mut reading = Reading { document, problems: reader.problems, is_operator_file: false };
        let mut fields = document.value.clone();
        let enforcement = fields.as_object_mut().and_then(|it| it.remove("enforcement"));
        let rule = reading.problems.is_empty().then(|| reading.part::<Rule>("", &fields)).flatten();
        let enforcement = enforcement.and_then(|it| reading.part("/enforcement", &it)).unwrap_or_default();
        let limits = reading.limits("/limits", rule.as_ref().and_then(|it| it.limits.as_ref()));
        match rule {
            Some(rule) if reading.problems.is_empty() => {
                let across_namespaces = rule.as_requested;
                Ok(Self { across_namespaces, ..rule.trust(enforcement, LimitOverrides::default(), limits) })
            }
            _ => Err(reading.problems),
        }
    }

    /// The limits of the application's hooks. Flags win over the configuration's `limits`, and the grant over both.
    #[must_use]
    pub fn limits(&self, flags: &LimitOverrides) -> LimitOverrides {
        LimitOverrides::merged([&self.default_limits, flags, &self.granted_limits])
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "an object")]
struct File {
    api_version: Option<String>,
    kind: String,
    platform: Option<Value>,
    grants: Option<Vec<Value>>,
    unattended_deletion: Option<Value>,
    limits: Option<Value>,
    enforcement: Option<Value>,
    allowed_packages: Option<Vec<Value>>,
    extensions: Option<Vec<Value>>,
    modules: Option<Vec<Value>>,
}

/// Extensions that all applications of a selection get.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct ExtensionRule {
    packages: Vec<String>,
    repositories: Option<Vec<String>>,
    namespaces: Option<Vec<String>>,
    attach: Vec<Extension>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "an object")]
struct PlatformSection {
    version: Option<String>,
    modules: Option<BTreeMap<String, String>>,
    values: Map<String, Value>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "an object")]
struct Rule {
    #[serde(default)]
    packages: Vec<String>,
    #[serde(default)]
    modules: Vec<String>,
    repositories: Option<Vec<String>>,
    namespaces: Option<Vec<String>>,
    #[serde(default)]
    as_requested: bool,
    #[serde(default)]
    as_approved: bool,
    #[serde(default)]
    permissions: Vec<Permission>,
    interfaces: Option<BTreeSet<Interface>>,
    #[serde(default)]
    extra_interfaces: BTreeSet<Interface>,
    #[serde(default)]
    http_hosts: Vec<HostPattern>,
    #[serde(default)]
    http_networks: Vec<Network>,
    #[serde(rename = "httpCA")]
    http_ca: Option<CaBundle>,
    #[serde(default)]
    http_proxy: bool,
    #[serde(default)]
    pod_security: PodSecurity,
    #[serde(default, rename = "externalIPs")]
    external_ips: bool,
    #[serde(default)]
    take_over: bool,
    #[serde(default)]
    take_over_from: Vec<String>,
    #[serde(default)]
    depends_on_namespaces: Vec<String>,
    #[serde(default)]
    attachments: AttachmentMode,
    #[serde(default)]
    attachment_permissions: Vec<Permission>,
    #[serde(default)]
    attachment_grants: Vec<AttachmentGrant>,
    service_account: Option<String>,
    limits: Option<Value>,
}

impl Rule {
    fn trust(self, enforcement: Enforcement, default_limits: LimitOverrides, granted_limits: LimitOverrides) -> Trust {
        Trust {
            policy: Policy {
                permits_neighbours: false,
                enforcement,
                pod_security: self.pod_security,
                external_ips: self.external_ips,
                is_excluded: false,
            },
            attachments: Box::new(AttachmentPolicy {
                mode: self.attachments,
                permissions: self.attachment_permissions,
                grants: self.attachment_grants,
                is_package_approved: self.as_approved,
                ..AttachmentPolicy::default()
            }),
            as_requested: self.as_requested,
            as_approved: self.as_approved,
            across_namespaces: self.as_requested && !self.modules.is_empty(),
            take_over: self.take_over,
            take_over_from: self.take_over_from,
            depends_on_namespaces: self.depends_on_namespaces,
            permissions: self.permissions,
            interfaces: self.interfaces,
            extra_interfaces: self.extra_interfaces,
            http: HttpGrant { hosts: self.http_hosts, networks: self.http_networks },
            http_transport: Box::new(HttpTransport { ca: self.http_ca, uses_proxy: self.http_proxy }),
            default_limits,
            granted_limits,
            service_account: self.service_account,
        }
    }
}

impl Configuration {
    /// Reads the text of a file. An empty one is refused: it may be half written, and lost modules suspend applications.
    ///
    /// # Errors
    /// The problems of all its parts, with their lines.
    pub fn parse(name: &str, text: &str) -> Result<Self, Vec<Problem>> {
        let document = Document::parse(name, text)?;
        let mut reading = Reading { document: &document, problems: Vec::new(), is_operator_file: true };
        let Some(file) = reading.part::<File>("", &document.value) else { return Err(reading.problems) };
        if file.kind != KIND || file.api_version.is_some_and(|it| it != API_VERSION) {
            reading.refuse("/kind", &format!("must be {KIND} of {API_VERSION}"));
        }
        let section: PlatformSection = file.platform.and_then(|it| reading.part("/platform", &it)).unwrap_or_default();
        let mut version = |pointer: &str, text: &str| {
            Platform::parse_platform_version(text).map_err(|bad| reading.refuse(pointer, &bad.why)).ok()
        };
        let deckhouse_version = section.version.and_then(|text| version("/platform/version", &text));
        let is_listed = section.modules.is_some();
        let (disabled, enabled): (BTreeMap<_, _>, BTreeMap<_, _>) =
            section.modules.into_iter().flatten().partition(|(_, text)| text == "disabled");
        let lists_no_module = is_listed && disabled.is_empty() && enabled.is_empty();
        let disabled_modules = is_listed.then(|| disabled.into_keys().collect());
        let modules = enabled.into_iter().filter_map(|(name, text)| {
            version(&join("/platform/modules", &name), &text).map(|version| (name, version))
        });
        let platform =
            Platform { deckhouse_version, modules: modules.collect(), values: section.values, ..Platform::default() };
        let unattended_deletion =
            file.unattended_deletion.and_then(|it| reading.part("/unattendedDeletion", &it)).unwrap_or(false);
        let limits = reading.limits("/limits", file.limits.as_ref());
        let enforcement = file.enforcement.and_then(|it| reading.part("/enforcement", &it)).unwrap_or_default();
        let rules = file.allowed_packages.iter().flatten().enumerate();
        let allowed_packages =
            rules.filter_map(|(index, rule)| reading.part(&format!("/allowedPackages/{index}"), rule)).collect();
        let mut grants = Vec::new();
        for (index, rule) in file.grants.iter().flatten().enumerate() {
            let Some(rule) = reading.part::<Rule>(&format!("/grants/{index}"), rule) else { continue };
            if let Some(Err(bad)) = rule.service_account.as_ref().map(|name| dns_label("ServiceAccount", name)) {
                reading.refuse(&format!("/grants/{index}/serviceAccount"), &bad);
            }
            let of_applications = !rule.packages.is_empty() || rule.repositories.is_some() || rule.namespaces.is_some();
            if rule.packages.is_empty() && rule.modules.is_empty() {
                reading.refuse(&format!("/grants/{index}"), &"must name `packages` or `modules`");
            } else if of_applications && !rule.modules.is_empty() {
                let why = "cannot be combined with `packages`, `repositories` or `namespaces`: give modules a rule of \
                     their own";
                reading.refuse(&format!("/grants/{index}/modules"), &why);
            }
            if rule.as_approved && (rule.as_requested || !rule.modules.is_empty()) {
                let why = "cannot be combined with `asRequested` or `modules`";
                reading.refuse(&format!("/grants/{index}/asApproved"), &why);
            }
            if rule.attachments != AttachmentMode::Denied && !rule.modules.is_empty() {
                reading.refuse(&format!("/grants/{index}/attachments"), &"only applications have attachments");
            }
            let limits = reading.limits(&format!("/grants/{index}/limits"), rule.limits.as_ref());
            grants.push((rule, limits));
        }
        let extensions = reading.extensions(&file.extensions.unwrap_or_default());
        let modules = reading.modules(&file.modules.unwrap_or_default());
        if reading.problems.is_empty() {
            Ok(Self {
                platform,
                unattended_deletion,
                enforcement,
                allowed_packages,
                extensions,
                modules,
                limits,
                grants,
                disabled_modules,
                lists_no_module,
            })
        } else {
            Err(reading.problems)
        }
    }

    /// Records which entries of `platform.modules` were removed since the previous configuration. If the same change adds a
    /// name, that may be a misspelling of the one that is gone, so nothing counts as removed.
    pub fn track_removed_modules(&mut self, previous: &Self) {
        let (enabled, was_enabled) = (&self.platform.modules, &previous.platform.modules);
        let Some(disabled) = &mut self.disabled_modules else { return };
        let was_disabled = || previous.disabled_modules.iter().flatten();
        let is_new = |name: &String| !was_enabled.contains_key(name) && !was_disabled().any(|it| it == name);
        let adds_name = enabled.keys().chain(disabled.iter()).any(is_new);
        let earlier = was_enabled.keys().filter(|_| !adds_name).chain(was_disabled());
        disabled.extend(earlier.filter(|name| !enabled.contains_key(*name)).cloned());
    }

    /// What `platform.modules` says about the names that it does not enable, if it is the only source of modules. Only an
    /// empty list speaks for every name: any other may have a misspelling.
    #[must_use]
    pub fn absent_modules(&self) -> AbsentModules {
        let disabled = self.disabled_modules.clone().unwrap_or_default();
        AbsentModules { disabled, others_disabled: self.lists_no_module, ..AbsentModules::default() }
    }

    /// The modules that come from PackageRepositories.
    #[must_use]
    pub fn modules(&self) -> &BTreeMap<String, Origin> {
        &self.modules
    }

    /// Whether any grant has `asApproved`, or allows attachments.
    #[must_use]
    pub fn uses_approvals(&self) -> bool {
        self.grants.iter().any(|(rule, _)| rule.as_approved || rule.attachments != AttachmentMode::Denied)
    }

    /// Which violations of the policy are denied.
    #[must_use]
    pub fn enforcement(&self) -> Enforcement {
        self.enforcement
    }

    /// What the first rule that matches says of an application.
    #[must_use]
    pub fn trust(&self, repository: &str, package: &str, namespace: &str) -> Trust {
        let selects = |packages: &[String], repositories: &Option<Vec<String>>, namespaces: &Option<Vec<String>>| {
            let lists = [(repositories, repository), (namespaces, namespace)];
            any(packages, package) && lists.iter().all(|(list, name)| list.as_ref().is_none_or(|it| any(it, name)))
        };
        let mut trust = self.first(|rule| selects(&rule.packages, &rule.repositories, &rule.namespaces));
        let rules =
            Vec::from_iter(self.allowed_packages.iter().filter(|rule| any(&rule.namespaces, namespace)).cloned());
        trust.policy.is_excluded = !rules.is_empty() && !rules.iter().any(|rule| rule.lists(repository, package));
        if trust.attachments.mode != AttachmentMode::Denied {
            trust.attachments.allowed_packages = rules;
        }
        let rules = self.extensions.iter().filter(|rule| selects(&rule.packages, &rule.repositories, &rule.namespaces));
        trust.attachments.required = rules.flat_map(|rule| rule.attach.clone()).collect();
        trust
    }

    /// What the first rule that matches says of a module, or of `global`.
    #[must_use]
    pub fn trust_in_module(&self, name: &str) -> Trust {
        self.first(|rule| any(&rule.modules, name))
    }

    fn first(&self, matches: impl Fn(&Rule) -> bool) -> Trust {
        let default_limits = self.limits.clone();
        let Some((rule, granted_limits)) = self.grants.iter().find(|(rule, _)| matches(rule)).cloned() else {
            let policy = Policy { enforcement: self.enforcement, ..Policy::default() };
            return Trust { policy, default_limits, ..Trust::default() };
        };
        rule.trust(self.enforcement, default_limits, granted_limits)
    }
}

fn any(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| matches_glob(pattern, name))
}

struct Reading<'a> {
    document: &'a Document,
    problems: Vec<Problem>,
    is_operator_file: bool,
}

impl Reading<'_> {
    fn part<T: DeserializeOwned>(&mut self, pointer: &str, value: &Value) -> Option<T> {
        let error = match T::deserialize(value) {
            Ok(part) => return Some(part),
            Err(error) => error.to_string(),
        };
        // serde writes "unknown field `x`, expected one of `a`, `b`", without a location.
        let quoted = Vec::from_iter(error.split('`').skip(1).step_by(2));
        match quoted.split_first().filter(|_| error.starts_with("unknown field")) {
            Some((key, known)) => {
                let pointer = pointer_of_key(value, pointer, key).unwrap_or_else(|| pointer.to_owned());
                let problem =
                    self.document.problem(Code::BadConfiguration.as_str(), &pointer, format!("unknown field `{key}`"));
                self.problems.push(problem.hint(match nearest(key, known) {
                    Some(similar) => format!("did you mean `{similar}`?"),
                    None => format!("the fields are {}", known.join(", ")),
                }));
            }
            None => {
                let fails_alike = |(key, member): &(&String, &Value)| {
                    let alone = Value::from_iter([((*key).clone(), (*member).clone())]);
                    !error.starts_with("missing field")
                        && T::deserialize(&alone).is_err_and(|it| it.to_string() == error)
                };
                let key = value.as_object().into_iter().flatten().find(fails_alike);
                self.refuse(&key.map_or_else(|| pointer.to_owned(), |(key, _)| join(pointer, key)), &error);
            }
        }
        None
    }

    fn extensions(&mut self, entries: &[Value]) -> Vec<ExtensionRule> {
        let (mut rules, mut names) = (Vec::new(), BTreeSet::new());
        for (index, entry) in entries.iter().enumerate() {
            let Some(rule) = self.part::<ExtensionRule>(&format!("/extensions/{index}"), entry) else { continue };
            for (position, extension) in rule.attach.iter().enumerate() {
                let pointer = format!("/extensions/{index}/attach/{position}");
                if let Err(bad) = dns_label("name", extension.name()) {
                    self.refuse(&pointer, &bad);
                } else if !names.insert(extension.name().to_owned()) {
                    self.refuse(&pointer, &"another extension has this name; give one of them another `name`");
                }
            }
            rules.push(rule);
        }
        rules
    }

    fn modules(&mut self, entries: &[Value]) -> BTreeMap<String, Origin> {
        let mut modules = BTreeMap::new();
        for (index, entry) in entries.iter().enumerate() {
            let Some(Entry { name, repository, version, digest }) = self.part(&format!("/modules/{index}"), entry)
            else {
                continue;
            };
            let mut refuse = |key: &str, why: &str| self.refuse(&format!("/modules/{index}/{key}"), &why);
            match ApplicationId::module("modules", &name) {
                Err(bad) => refuse("name", &bad.to_string()),
                Ok(id) if id.is_global() => refuse("name", "the global hooks cannot come from a repository"),
                Ok(_) if modules.contains_key(&name) => refuse("name", "is listed twice"),
                Ok(_) => {}
            }
            if repository.is_empty() || repository == LOCAL {
                refuse("repository", "must name a PackageRepository");
            }
            let is_hash =
                |hash: &str| hash.len() == 64 && hash.bytes().all(|it| matches!(it, b'0'..=b'9' | b'a'..=b'f'));
            if digest.as_ref().is_some_and(|it| !it.strip_prefix("sha256:").is_some_and(is_hash)) {
                refuse("digest", "must be sha256: and 64 hexadecimal digits");
            }
            match version.strip_prefix('v').unwrap_or(&version).parse() {
                Ok(version) => drop(modules.insert(name, Origin { repository, version, digest })),
                Err(_) => refuse("version", "must be a version such as 1.2.3"),
            }
        }
        modules
    }

    fn limits(&mut self, pointer: &str, section: Option<&Value>) -> LimitOverrides {
        let section: Map<String, Value> = section.and_then(|it| self.part(pointer, it)).unwrap_or_default();
        let limits = section.iter().filter_map(|(key, value)| {
            // Helm writes a million as `1e+06`.
            let text = value.as_f64().map(|it| it.to_string()).or_else(|| value.as_str().map(str::to_owned));
            let limit = LimitOverrides::parse(key, &text.unwrap_or_default());
            let problem = |why| self.document.problem(Code::BadConfiguration.as_str(), &join(pointer, key), why);
            let hint = "write limits as in {memory: 128Mi, cpuTime: 30s}";
            limit.map_err(|why| self.problems.push(problem(why).hint(hint))).ok()
        });
        LimitOverrides::merged(&limits.collect::<Vec<_>>())
    }

    fn refuse(&mut self, pointer: &str, why: &dyn std::fmt::Display) {
        let problem = self.document.problem(Code::BadConfiguration.as_str(), pointer, why.to_string());
        if !self.is_operator_file {
            return self.problems.push(problem.hint(
                "a rule of `grants` looks like {packages: [shop], permissions: [{apiGroups: [\"\"], kinds: [ConfigMap], \
                 verbs: [watch]}]}",
            ));
        }
        self.problems.push(problem.hint(format!(
            "the file has `kind: {KIND}`, `platform`, `modules`, `grants`, `enforcement`, `allowedPackages`, `extensions`, \
             `limits` and `unattendedDeletion`"
        )));
    }
}

/// The pointer of the outermost member with this key.
fn pointer_of_key(value: &Value, pointer: &str, key: &str) -> Option<String> {
    match value {
        Value::Object(members) if members.contains_key(key) => Some(join(pointer, key)),
        Value::Object(members) => members.iter().find_map(|(name, it)| pointer_of_key(it, &join(pointer, name), key)),
        Value::Array(items) => {
            items.iter().enumerate().find_map(|(index, it)| pointer_of_key(it, &format!("{pointer}/{index}"), key))
        }
        _ => None,
    }
}
