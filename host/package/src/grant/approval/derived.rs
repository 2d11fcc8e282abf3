//! The request of a chart without `package.yaml`, which declares no permissions. It gets those of one approval, and asks for
//! what its render needs beyond them.

use super::{Approval, ApprovalRequest};
use crate::grant::Permission;
use crate::grant::difference::added;

impl ApprovalRequest<'_> {
    /// The permissions of the approval that covers most of the others. Approvals do not add up.
    #[must_use]
    pub fn widest(&self, approvals: &[Approval]) -> Vec<Permission> {
        let applies = |it: &&Approval| it.applies_to(self.repository, self.package, self.application.namespace());
        let all = Vec::from_iter(approvals.iter().filter(applies).map(|it| &it.permissions));
        let covered = |by: &[Permission]| all.iter().filter(|it| added(self.application, it, by).is_empty()).count();
        all.iter().max_by_key(|it| (covered(it), it.len())).map(|it| (*it).clone()).unwrap_or_default()
    }

    /// [`Self::widest`] and the permissions of this request. Once approved, that is the widest approval.
    #[must_use]
    pub fn with_widest(&self, approvals: &[Approval]) -> Vec<Permission> {
        let widest = self.widest(approvals);
        let is_new = |line: &&Permission| !added(self.application, std::slice::from_ref(*line), &widest).is_empty();
        widest.iter().chain(self.permissions.iter().filter(is_new)).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::identity::ApplicationId;

    fn reading(kinds: &[&str]) -> Vec<Permission> {
        let line = |kind| json!({"apiGroups": [""], "kinds": [kind], "verbs": ["watch"]});
        serde_json::from_value(kinds.iter().map(line).collect()).unwrap()
    }

    #[test]
    fn a_chart_gets_one_approval_and_its_next_request_includes_it() {
        let application = &ApplicationId::new("shop", "web").unwrap();
        let approval = |package, kinds: &[&str]| {
            ApprovalRequest { application, repository: "main", package, permissions: &reading(kinds) }.approval()
        };
        let mut approvals = vec![
            approval("web", &["Pod"]),
            approval("web", &["*"]),
            approval("web", &["Pod", "Service"]),
            approval("other", &["*", "Secret"]),
        ];
        let needed = reading(&["Secret", "Pod"]);
        let request = ApprovalRequest { application, repository: "main", package: "web", permissions: &needed };
        assert_eq!(request.widest(&approvals), reading(&["*"]));
        assert_eq!(request.with_widest(&approvals), reading(&["*"]));

        approvals[1] = approval("web", &["Secret"]);
        assert_eq!(request.widest(&approvals), reading(&["Pod", "Service"]));
        assert_eq!(request.with_widest(&approvals), reading(&["Pod", "Service", "Secret"]));
        approvals.insert(0, approval("web", &["Pod", "Service", "Secret"]));
        assert_eq!(request.widest(&approvals), reading(&["Pod", "Service", "Secret"]));
        assert_eq!(request.widest(&[]), []);
    }
}
