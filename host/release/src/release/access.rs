//! What an application's hooks may write of the release that has its name.
//!
//! Hooks run before any plan, and the marks on an object do not tell whether the application has adopted that release.

use serde_json::Value;

use super::HERITAGE_LABEL;
use super::helm_marks::{RELEASE_NAME, RELEASE_NAMESPACE};
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::ApplicationId;

/// How an application relates to the release of its name, as of the last read of the records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum ReleaseAccess {
    /// The release is its own, or it has asked to adopt it.
    #[default]
    Own,
    /// It has no record. Helm may have a release of that name.
    NotInstalled,
    /// The records are those of the command line or of another Application.
    NotAdopted,
    /// It continues the release of these deleted Applications. The objects keep their marks until a plan is admitted.
    Renaming(Vec<ApplicationId>),
}

impl ReleaseAccess {
    /// The access of an application that may continue its records, if it has any.
    #[must_use]
    pub fn of(has_records: bool, take_over: bool) -> Self {
        if has_records || take_over { Self::Own } else { Self::NotInstalled }
    }

    /// The Applications whose release it continues.
    #[must_use]
    pub fn former(&self) -> &[ApplicationId] {
        match self {
            Self::Renaming(former) => former,
            Self::Own | Self::NotInstalled | Self::NotAdopted => &[],
        }
    }

    /// The owner of a live object that has the marks of the application's release name, and still is not its own.
    #[must_use]
    pub fn other_owner(&self, application: &ApplicationId, object: &Value) -> Option<String> {
        let labels = &object["metadata"]["labels"];
        let annotations = &object["metadata"]["annotations"];
        let is_of_helm = labels[INSTANCE_LABEL].is_null()
            && annotations[RELEASE_NAME] == application.release_name()
            && annotations[RELEASE_NAMESPACE] == application.namespace();
        let is_from_plan = labels[INSTANCE_LABEL].is_string() && labels[HERITAGE_LABEL].is_string();
        let is_foreign = match self {
            Self::Own | Self::Renaming(_) => false,
            Self::NotInstalled => is_of_helm,
            Self::NotAdopted => is_of_helm || is_from_plan,
        };
        is_foreign.then(|| format!("release '{}', which this application has not adopted", application.release_name()))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn objects_of_a_release_of_the_same_name_are_foreign_until_it_is_adopted() {
        let application = ApplicationId::new("shop", "web").unwrap();
        let of_helm = json!({"annotations": {RELEASE_NAME: "web", RELEASE_NAMESPACE: "shop"}});
        let from_plan = json!({"labels": {INSTANCE_LABEL: "web", HERITAGE_LABEL: "deckhouse"}});
        let from_hook = json!({"labels": {INSTANCE_LABEL: "web"}});
        let objects = [of_helm, from_plan, from_hook].map(|metadata| json!({"metadata": metadata}));
        for (access, expected) in [
            (ReleaseAccess::Own, [false, false, false]),
            (ReleaseAccess::NotInstalled, [true, false, false]),
            (ReleaseAccess::NotAdopted, [true, true, false]),
        ] {
            assert_eq!(objects.each_ref().map(|it| access.other_owner(&application, it).is_some()), expected);
        }
    }
}
