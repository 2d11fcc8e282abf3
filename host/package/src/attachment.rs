//! Patches, inline hooks and extensions: what an installer attaches to a package. See
//! `docs/guides/add-hooks-to-a-chart.md`.
//!
//! An attachment's hooks and queues are named `ATTACHMENT:NAME`. No component can declare a name with a colon.

use std::collections::{BTreeMap, BTreeSet};

use barbless_api::crd::ApplicationSpec;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};

use self::patch::Patch;
use crate::catalogue::LOCAL;
use crate::failure::Failure;
use crate::grant::Permission;
use crate::grant::difference::describe;
use crate::hook::{Binding, HookDeclaration};
use crate::identity::{ApplicationId, dns_label};
use crate::reason::Code;
use crate::run::external::http::HostPattern;

mod built_in_kinds;
pub mod draft;
pub mod grant;
pub mod hidden;
pub mod internal_annotations;
pub mod patch;
pub mod policy;
mod references;
pub mod script;
pub mod selector;
mod strategic_merge;
#[cfg(test)]
mod tests;

/// The fields of an Application's spec that hold attachments, in the order in which they apply.
pub const FIELDS: [&str; 3] = ["patches", "hooks", "extensions"];
/// Entries of `spec.patches`.
pub const PATCHES_MAX: usize = barbless_api::limits::PATCHES_MAX;
/// Entries of `spec.hooks`, and of `spec.extensions`.
pub const HOOKS_MAX: usize = barbless_api::limits::HOOKS_MAX;
/// Bytes of all attachments of an application, with the scripts of `scriptFrom`. Each release record holds them.
pub const BYTES_MAX: usize = 256 * 1024;

const SEPARATOR: char = ':';
/// The start of the name of an extension that the operator's configuration attaches. Other names have no dot.
const REQUIRED_PREFIX: &str = "required.";

/// The attachments in a spec, as they were written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AttachmentSpec {
    /// Those of [`FIELDS`] that are not empty.
    pub fields: Map<String, Value>,
    /// Changes when a script of `scriptFrom` does.
    pub scripts_digest: String,
}

/// An entry of `spec.hooks`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "an object")]
pub struct InlineHook {
    /// Unique among the hooks and extensions of the application.
    pub name: String,
    /// JavaScript or TypeScript. With `script_from`, it is set when the ConfigMap has been read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script: Option<String>,
    /// Where the script is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub script_from: Option<ScriptSource>,
    /// A component in place of a script, compressed with gzip and in base64.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub component: Option<String>,
    /// The name of the script's file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_name: Option<String>,
    /// The files that the script imports, by their path relative to it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub imports: BTreeMap<String, String>,
    /// Those of them that were read from the ConfigMap of `script_from`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub imports_from_source: BTreeSet<String>,
    /// What it requests, besides what the script itself does.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub permissions: Vec<Permission>,
}

/// A key of a ConfigMap in the application's namespace.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with name and key")]
pub struct ScriptSource {
    /// The ConfigMap.
    pub name: String,
    /// The key in its `data`.
    pub key: String,
}

/// An entry of `spec.extensions`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "an object")]
pub struct Extension {
    /// Default: the name of the package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// A package with only hooks.
    pub package_name: String,
    /// Its version.
    pub package_version: String,
    /// Absent for an extension that ships with Barbless.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package_repository_name: Option<String>,
    /// The digest of its manifest in the repository, which is read in place of the version's tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    /// Its settings.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub settings: Map<String, Value>,
    /// What it requests, in place of the permissions in its manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub permissions: Option<Vec<Permission>>,
}

/// What an attachment is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Content {
    /// An entry of `spec.patches`.
    Patch(Patch),
    /// An entry of `spec.hooks`.
    Hook(InlineHook),
    /// An entry of `spec.extensions`, or of the configuration's `extensions`.
    Extension(Extension),
}

/// One attachment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// `patches[INDEX]` for a patch.
    pub name: String,
    /// What it is.
    pub content: Content,
}

/// An attachment whose script or package has been read. A release record stores it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolved {
    /// With its script.
    pub attachment: Attachment,
    /// What it requests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub permissions: Vec<Permission>,
    /// Covers its code, its settings and its permissions.
    pub digest: String,
}

impl From<&ApplicationSpec> for AttachmentSpec {
    fn from(spec: &ApplicationSpec) -> Self {
        let lists = FIELDS.into_iter().zip([&spec.patches, &spec.hooks, &spec.extensions]);
        let fields =
            lists.filter(|(_, list)| !list.is_empty()).map(|(key, list)| (key.to_owned(), list.clone().into()));
        Self { fields: fields.collect(), scripts_digest: String::new() }
    }
}

impl AttachmentSpec {
    /// Takes the attachments of a file of `--attach`, or of a spec that may be malformed.
    #[must_use]
    pub fn of(spec: &Value) -> Self {
        let is_set = |value: &&Value| !value.is_null() && value.as_array().is_none_or(|it| !it.is_empty());
        let fields = FIELDS.iter().filter_map(|key| Some(((*key).to_owned(), spec.get(key).filter(is_set)?.clone())));
        Self { fields: fields.collect(), scripts_digest: String::new() }
    }

    /// The spec that gave these attachments.
    #[must_use]
    pub fn of_resolved(all: &[Resolved]) -> Self {
        let mut lists = [Vec::new(), Vec::new(), Vec::new()];
        for attachment in all.iter().map(|it| &it.attachment).filter(|it| !it.is_required()) {
            match &attachment.content {
                Content::Patch(patch) => lists[0].push(json!(patch)),
                Content::Hook(hook) => {
                    let mut hook = hook.clone();
                    hook.script.take_if(|_| hook.script_from.is_some());
                    for path in std::mem::take(&mut hook.imports_from_source) {
                        hook.imports.remove(&path);
                    }
                    lists[1].push(json!(hook));
                }
                Content::Extension(extension) => lists[2].push(json!(extension)),
            }
        }
        Self::of(&FIELDS.into_iter().zip(lists).collect())
    }

    /// Makes these the attachments of an Application's spec.
    pub fn write(&self, spec: &mut ApplicationSpec) {
        let list = |field: &str| self.fields.get(field).and_then(Value::as_array).cloned().unwrap_or_default();
        spec.patches = list("patches");
        spec.hooks = list("hooks");
        spec.extensions = list("extensions");
    }

    /// The scripts and extensions whose names `next` lacks, and the number of patches that have no successor for the same objects.
    #[must_use]
    pub fn removed_in(&self, next: &Self) -> Vec<String> {
        let names = |spec: &Self, field: &str| -> Vec<String> {
            let entries = spec.fields.get(field).and_then(Value::as_array).into_iter().flatten();
            entries
                .map(|it| it["name"].as_str().or(it["packageName"].as_str()).unwrap_or_default().to_owned())
                .collect()
        };
        let mut removed = Vec::new();
        for (field, noun) in [("hooks", "script"), ("extensions", "extension")] {
            let kept = names(next, field);
            let missing = names(self, field).into_iter().filter(|name| !kept.contains(name));
            removed.extend(missing.map(|name| format!("the {noun} '{}'", name.escape_debug())));
        }
        let subjects = |spec: &Self| -> Vec<Value> {
            let entries = spec.fields.get("patches").and_then(Value::as_array).into_iter().flatten();
            entries.map(|it| Patch::deserialize(it).map(|patch| patch.subject()).unwrap_or_default()).collect()
        };
        let mut dropped = subjects(self);
        for subject in subjects(next) {
            if let Some(index) = dropped.iter().position(|it| *it == subject) {
                dropped.remove(index);
            }
        }
        match dropped.len() {
            0 => {}
            1 => removed.push("a patch".to_owned()),
            count => removed.push(format!("{count} patches")),
        }
        removed
    }

    /// The ConfigMaps of `scriptFrom`, as far as they can be read.
    #[must_use]
    pub fn script_sources(&self) -> Vec<ScriptSource> {
        let hooks = self.fields.get("hooks").and_then(Value::as_array).into_iter().flatten().take(HOOKS_MAX);
        hooks.filter_map(|hook| ScriptSource::deserialize(&hook["scriptFrom"]).ok()).collect()
    }

    /// The attachments, in the order in which they apply.
    ///
    /// # Errors
    /// The first invalid entry.
    pub fn parse(&self) -> Result<Vec<Attachment>, Failure> {
        check_size(&self.fields)?;
        let (mut all, mut names) = (Vec::new(), BTreeSet::new());
        for (place, patch) in self.entries::<Patch>("patches", PATCHES_MAX)? {
            patch.parse().map_err(|why| invalid(&place, why))?;
            all.push(Attachment { name: place, content: Content::Patch(patch) });
        }
        let mut add = |place: &str, name: String, content| {
            dns_label("name", &name).map_err(|why| invalid(place, why))?;
            if !names.insert(name.clone()) {
                let failure = invalid(place, format!("another attachment has the name '{name}'"));
                return Err(failure.hint("give one of them another `name`"));
            }
            all.push(Attachment { name, content });
            Ok(())
        };
        for (place, hook) in self.entries::<InlineHook>("hooks", HOOKS_MAX)? {
            if hook.component.is_some() {
                if hook.script.is_some() || hook.script_from.is_some() || !hook.imports.is_empty() {
                    return Err(invalid(&place, "`component` cannot be combined with a script"));
                }
            } else if hook.script.is_some() == hook.script_from.is_some() {
                return Err(invalid(&place, "it needs either `script` or `scriptFrom`"));
            }
            if hook.file_name.as_ref().is_some_and(|it| it.contains('/') || !script::is_script(it)) {
                return Err(invalid(
                    &place,
                    "`fileName` must be a name without a folder that ends in .js, .mjs, .ts or .mts",
                ));
            }
            hook.requested()
                .map_err(|failure| Failure { message: format!("{place}: {}", failure.message), ..failure })?;
            add(&place, hook.name.clone(), Content::Hook(hook))?;
        }
        for (place, extension) in self.entries::<Extension>("extensions", HOOKS_MAX)? {
            extension.check_digest().map_err(|why| invalid(&place, why))?;
            add(&place, extension.name().to_owned(), Content::Extension(extension))?;
        }
        Ok(all)
    }

    fn entries<T: DeserializeOwned>(&self, field: &str, max: usize) -> Result<Vec<(String, T)>, Failure> {
        let Some(value) = self.fields.get(field) else { return Ok(Vec::new()) };
        let items = value.as_array().filter(|it| it.len() <= max);
        let items = items.ok_or_else(|| invalid(field, format!("it must be a list of at most {max} entries")))?;
        let entries = items.iter().enumerate().map(|(index, item)| {
            let place = format!("{field}[{index}]");
            if item.get("patch").is_some_and(|it| it.is_object() || it.is_array()) {
                return Err(invalid(&place, "`patch` must be text").hint("write `patch: |`, and the patch below it"));
            }
            T::deserialize(item).map_err(|why| invalid(&place, why)).map(|entry| (place, entry))
        });
        entries.collect()
    }
}

fn invalid(place: &str, why: impl std::fmt::Display) -> Failure {
    let hint = match place.split('[').next() {
        Some("patches") => {
            "a patch has `patch`, a strategic merge or JSON patch as text, and a `target` such as {kind: Service}"
        }
        Some("hooks") => {
            "a script has a `name`, and `script` with its text or `scriptFrom` with the `name` and `key` of a ConfigMap"
        }
        Some("extensions") => {
            "an extension has a `packageName`, and can have a `packageVersion`, `settings` and a `name`"
        }
        _ => "attachments are the lists `patches`, `hooks` and `extensions`",
    };
    Code::BadAttachment.failure(format!("{place}: {why}")).hint(hint)
}

/// Fails if attachments are too large for a release record.
///
/// # Errors
/// `BadAttachment`.
pub fn check_size(attachments: &impl Serialize) -> Result<(), Failure> {
    match crate::run::Sum::of(attachments).bytes {
        ..=BYTES_MAX => Ok(()),
        bytes => Err(Code::BadAttachment
            .failure(format!("the attachments have {bytes} bytes; the limit is {BYTES_MAX}"))
            .hint("publish large scripts and components as an extension")),
    }
}

impl InlineHook {
    /// Takes the script and its imports from the `data` of its ConfigMap, if that has the key. Keys have no folders, so an import
    /// is found by the name of its file.
    pub fn read_source(&mut self, key: &str, data: &Value) {
        self.script = data[key].as_str().map(str::to_owned);
        let mut pending =
            Vec::from_iter(script::relative_imports(&self.file(), self.script.as_deref().unwrap_or_default()));
        let text_of = |path: &str| data[path.rsplit('/').next().filter(|it| *it != key)?].as_str();
        let mut bytes = 0;
        // A file that imports its own name from a subfolder would be found at any depth.
        while let Some(candidates) = pending.pop().filter(|_| bytes <= BYTES_MAX) {
            if candidates.iter().any(|it| self.imports.contains_key(it)) {
                continue;
            }
            let Some((path, text)) = candidates.iter().find_map(|it| Some((it, text_of(it)?))) else { continue };
            pending.extend(script::relative_imports(path, text).filter(|_| script::is_script(path)));
            bytes += path.len() + text.len();
            self.imports.insert(path.clone(), text.to_owned());
            self.imports_from_source.insert(path.clone());
        }
    }

    /// The name of the script in stack traces. Its extension selects the language.
    #[must_use]
    pub fn file(&self) -> String {
        let key = self.script_from.as_ref().map(|it| &it.key).filter(|it| script::is_script(it));
        self.file_name.as_ref().or(key).cloned().unwrap_or_else(|| format!("{}.ts", self.name))
    }

    /// The permissions of the entry, and those that its script requests.
    ///
    /// # Errors
    /// If the request in the script cannot be read.
    pub fn requested(&self) -> Result<Vec<Permission>, Failure> {
        let own = script::permissions::read(&self.file(), self.script.as_deref().unwrap_or_default())?;
        Ok(self.permissions.iter().cloned().chain(own).collect())
    }
}

impl Extension {
    /// Its name as an attachment.
    #[must_use]
    pub fn name(&self) -> &str {
        self.name.as_deref().unwrap_or(&self.package_name)
    }

    /// Its version without a leading `v`.
    #[must_use]
    pub fn version(&self) -> &str {
        self.package_version.strip_prefix('v').unwrap_or(&self.package_version)
    }

    fn check_digest(&self) -> Result<(), &'static str> {
        let Some(digest) = &self.digest else { return Ok(()) };
        let is_hex = |it: &str| it.len() == 64 && it.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        if !digest.strip_prefix("sha256:").is_some_and(is_hex) {
            return Err("`digest` must be sha256: and 64 hexadecimal digits");
        }
        match self.package_repository_name.as_deref() {
            None | Some(LOCAL) => Err("`digest` needs the `packageRepositoryName` of a registry"),
            Some(_) => Ok(()),
        }
    }

    /// The attachment that the operator's configuration makes of it.
    #[must_use]
    pub fn required(&self) -> Attachment {
        Attachment { name: format!("{REQUIRED_PREFIX}{}", self.name()), content: Content::Extension(self.clone()) }
    }
}

impl Attachment {
    /// Whether the operator's configuration attaches it.
    #[must_use]
    pub fn is_required(&self) -> bool {
        is_required(&self.name)
    }

    /// Completes the effective settings of an extension. A built-in one need not match anything if the configuration
    /// attaches it to many applications, or if it was written for a version that has been rolled back.
    #[must_use]
    pub fn with_implied_settings(&self, mut settings: Value, is_version_rolled_back: bool) -> Value {
        if let Content::Extension(extension @ Extension { package_repository_name: None, .. }) = &self.content
            && (is_version_rolled_back || (self.is_required() && !extension.settings.contains_key("optional")))
            && let Some(optional) = settings.get_mut("optional")
        {
            *optional = true.into();
        }
        settings
    }

    /// Names it in a failure.
    #[must_use]
    pub fn locate(&self, failure: Failure) -> Failure {
        Failure { message: format!("attachment '{}': {}", self.name, failure.message), ..failure }
    }
}

impl Resolved {
    /// `package_digest` is that of an extension from a repository. One that ships with Barbless is known by its version,
    /// so that an upgrade of the operator withdraws no approval.
    #[must_use]
    pub fn new(attachment: Attachment, permissions: Vec<Permission>, package_digest: Option<&str>) -> Self {
        let digest = crate::values::digest(&json!([attachment.content, permissions, package_digest]));
        Self { attachment, permissions, digest }
    }

    /// The HTTP hosts that its script requests.
    #[must_use]
    pub fn http_hosts(&self) -> Vec<HostPattern> {
        match &self.attachment.content {
            Content::Hook(it) => script::permissions::http_hosts(it.script.as_deref().unwrap_or_default()),
            Content::Extension(_) | Content::Patch(_) => Vec::new(),
        }
    }

    /// What it may do, one line for each permission and host.
    #[must_use]
    pub fn requests(&self, application: &ApplicationId) -> Vec<String> {
        let hosts = self.http_hosts().into_iter().map(|it| format!("send HTTP requests to {it}"));
        self.permissions.iter().map(|it| describe(application, it)).chain(hosts).collect()
    }

    /// Those of its [requests](Self::requests) that its namesake among the deployed attachments lacks, each with its name.
    #[must_use]
    pub fn new_requests(&self, application: &ApplicationId, deployed: &[Self]) -> Vec<String> {
        let name = &self.attachment.name;
        let earlier = deployed.iter().find(|it| it.attachment.name == *name);
        let earlier = earlier.map(|it| it.requests(application)).unwrap_or_default();
        let new = self.requests(application).into_iter().filter(|it| !earlier.contains(it));
        new.map(|request| format!("attachment '{name}': {request}")).collect()
    }

    /// Its entry in an approval.
    #[must_use]
    pub fn reference(&self) -> String {
        format!("{}@{}", self.attachment.name, self.digest)
    }

    /// What it is and what it may do, in one line.
    #[must_use]
    pub fn summary(&self, application: &ApplicationId) -> String {
        let what = match &self.attachment.content {
            Content::Patch(_) => return self.attachment.name.clone(),
            Content::Hook(it) if it.component.is_some() => "component".to_owned(),
            Content::Hook(it) if it.imports.is_empty() => "script".to_owned(),
            Content::Hook(it) => format!("script with {}", Vec::from_iter(it.imports.keys().cloned()).join(", ")),
            Content::Extension(it) => {
                let origin = it.package_repository_name.as_ref().map(|name| format!(" of repository {name}"));
                let pin = it.digest.as_ref().map(|digest| format!("@{digest}")).unwrap_or_default();
                format!("extension {} {}{pin}{}", it.package_name, it.version(), origin.unwrap_or_default())
            }
        };
        let permissions = self.requests(application);
        let may = if permissions.is_empty() { "no permissions".to_owned() } else { permissions.join("; ") };
        format!("{} ({what}): {may}", self.attachment.name)
    }

    /// The text that an approval covers, besides the [summary](Self::summary).
    #[must_use]
    pub fn text(&self) -> String {
        match &self.attachment.content {
            Content::Patch(it) => format!("target: {}\n{}", json!(it.target), it.patch),
            Content::Hook(InlineHook { component: Some(component), .. }) => {
                let digest = crate::package::hex(&Sha256::digest(component));
                format!("a WebAssembly component, whose field `component` has the digest {digest}")
            }
            Content::Hook(it) => {
                let imports = it.imports.iter().map(|(path, text)| format!("\n--- {path:?}\n{text}"));
                it.script.iter().cloned().chain(imports).collect()
            }
            Content::Extension(it) => format!("settings: {}", json!(it.settings)),
        }
    }
}

/// Whether the operator's configuration attaches the attachment of this name.
#[must_use]
pub fn is_required(name: &str) -> bool {
    name.starts_with(REQUIRED_PREFIX)
}

/// The name of an attachment's hook or queue.
#[must_use]
pub fn qualified(attachment: &str, name: &str) -> String {
    format!("{attachment}{SEPARATOR}{name}")
}

/// The attachment that a hook belongs to, if any.
#[must_use]
pub fn owner(hook: &str) -> Option<&str> {
    hook.split_once(SEPARATOR).map(|(attachment, _)| attachment)
}

/// The refusal to skip a hook of an attachment.
#[must_use]
pub fn not_skippable(hook: &str) -> Failure {
    let failure = Code::NoSuchHook.failure(format!("'{hook}' belongs to an attachment, and cannot be skipped"));
    failure.hint("correct or remove the attachment instead; `barbless skip --delete-hooks` lets a deletion proceed")
}

/// The name by which its component knows a hook.
#[must_use]
pub fn declared_name(hook: &str) -> &str {
    hook.split_once(SEPARATOR).map_or(hook, |(_, name)| name)
}

/// Moves a hook and its queues to an attachment, so that it collides with nothing and blocks no other hook.
pub fn qualify(attachment: &str, hook: &mut HookDeclaration) {
    let queues = hook.bindings.iter_mut().filter_map(|binding| match binding {
        Binding::Queued(queued) => Some(&mut queued.queue),
        _ => None,
    });
    for name in queues.chain([&mut hook.name, &mut hook.queue]) {
        *name = qualified(attachment, name);
    }
}
