//! What a plan changes beside the objects: the attachments and the permissions.

use super::identity::ReleaseIdentity;
use barbless_package::attachment::Resolved;
use barbless_package::grant::Permission;
use barbless_package::grant::difference::{added, describe};
use barbless_package::identity::ApplicationId;

/// One line for each attachment that is removed (`-`), added (`+`) or changed (`~`). It has no code or settings, which can be
/// secret.
#[must_use]
pub fn attachment_changes(application: &ApplicationId, before: &[Resolved], after: &[Resolved]) -> Vec<String> {
    let namesake = |all: &[Resolved], of: &Resolved| all.iter().position(|it| it.attachment.name == of.attachment.name);
    let removed = before.iter().filter(|it| namesake(after, it).is_none());
    let removed = removed.map(|it| format!("- {}", it.summary(application)));
    let others = after.iter().filter_map(|new| {
        let summary = new.summary(application);
        match namesake(before, new).map(|at| &before[at]) {
            None => Some(format!("+ {summary}")),
            Some(old) if old.digest == new.digest => None,
            Some(old) if old.summary(application) == summary => Some(format!("~ {summary}")),
            Some(old) => Some(format!("~ {summary}; it was {}", old.summary(application))),
        }
    });
    removed.chain(others).collect()
}

/// The permissions that the last revision did not request, in words. Without a record of those, all count as new.
#[must_use]
pub fn new_permissions(
    application: &ApplicationId,
    last: Option<&ReleaseIdentity>,
    permissions: &[Permission],
) -> Vec<String> {
    let old = last.and_then(|it| it.authority.requested_permissions.as_deref()).unwrap_or_default();
    added(application, permissions, old).iter().map(|it| describe(application, it)).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use barbless_package::attachment::AttachmentSpec;

    fn scripts(all: &[(&str, &str)]) -> Vec<Resolved> {
        let hooks = Vec::from_iter(all.iter().map(|(name, script)| json!({"name": name, "script": script})));
        let spec = AttachmentSpec {
            fields: [("hooks".to_owned(), json!(hooks))].into_iter().collect(),
            ..AttachmentSpec::default()
        };
        let attachments = spec.parse().unwrap().into_iter().zip(all);
        attachments
            .map(|(attachment, (_, text))| Resolved { attachment, permissions: Vec::new(), digest: (*text).to_owned() })
            .collect()
    }

    #[test]
    fn attachments_are_compared_by_name_and_digest() {
        let application = ApplicationId::new("shop", "web").unwrap();
        let before = scripts(&[("backup", "1"), ("kept", "2"), ("edited", "3")]);
        let after = scripts(&[("kept", "2"), ("edited", "4"), ("notify", "5")]);
        assert_eq!(
            attachment_changes(&application, &before, &after),
            ["- backup", "~ edited", "+ notify"].map(|it| format!("{it} (script): no permissions"))
        );
        assert_eq!(attachment_changes(&application, &after, &after), [""; 0]);
    }
}
