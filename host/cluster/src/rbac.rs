//! Asks the API server whether this connection has the permissions that a release needs.
//!
//! Usually that is one SelfSubjectRulesReview. Its answer can be incomplete, because webhook authorizers list no rules, so
//! only a SelfSubjectAccessReview counts as a denial. Whatever cannot be found out counts as allowed.

use std::collections::{BTreeMap, BTreeSet};

use barbless_package::failure::Failure;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_release::rbac::{self, Installer, Need, Occasion, Permission};
use barbless_release::release::Plan;
use futures::future::join_all;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::limits::PARALLEL;
use crate::release::owner_before_deletion;
use crate::{Cluster, Error, User};

const AUTHORIZATION: &str = "authorization.k8s.io";
/// A rules review needs a namespace. This is no valid name, so the answer has only the rules of ClusterRoleBindings.
const NO_NAMESPACE: &str = "barbless.cluster-scope";
/// Namespaces whose rules are read for one release.
const NAMESPACES_MAX: usize = 16;
/// Access reviews in one round. cert-manager needs about 50 with the chart's default roles.
const REVIEWS_MAX: usize = 256;

/// A permission for all objects of its resource.
fn unnamed(permission: &Permission) -> Permission {
    Permission { name: String::new(), ..permission.clone() }
}

impl Cluster {
    /// Checks that the API server would not refuse a plan for lack of permissions. It writes nothing.
    ///
    /// # Errors
    /// With all missing permissions, if the plan is certain to need one of them.
    pub async fn check_rbac(&self, plan: &Plan, installer: Installer, manager: &str) -> Result<(), Failure> {
        let needs = rbac::needs(plan, &self.plurals(plan).await);
        let (optional, required): (Vec<_>, Vec<_>) = Box::pin(self.without_rules(plan, needs))
            .await
            .into_iter()
            .partition(|it| it.occasion == Occasion::Possibly);
        let mut missing = self.denied(&required).await;
        if missing.is_empty() {
            return Ok(());
        }
        let user = self.review("authentication.k8s.io", "SelfSubjectReview", Value::Null).await;
        let user = user.ok().and_then(|status| User::deserialize(&status["userInfo"]).ok());
        let identity = user.as_ref().map(|it| (it.username.as_str(), it.groups.as_slice()));
        for need in &required {
            if missing.contains(&unnamed(&need.permission))
                && !rbac::may_be_gained(plan, need, identity)
                && Box::pin(self.is_needed(plan, need, manager)).await
                // Another authorizer may allow some names and not others.
                && self.is_denied(&need.permission).await
            {
                missing.extend(self.denied(&optional).await);
                return Err(rbac::report(&Vec::from_iter(missing), installer, identity.map(|it| it.0)));
            }
        }
        Ok(())
    }

    async fn plurals<'a>(&self, plan: &'a Plan) -> BTreeMap<&'a Gvk, String> {
        let kinds: BTreeSet<&Gvk> = plan.steps.iter().filter_map(|it| Some(&plan.target_of(it)?.gvk)).collect();
        let (defined, mut plurals) = (rbac::defined_plurals(plan), BTreeMap::new());
        for gvk in kinds {
            if let Some(plural) = defined.get(&(gvk.group.as_str(), gvk.kind.as_str())) {
                plurals.insert(gvk, (*plural).to_owned());
            } else if let Ok(resource) = Box::pin(self.resolve_any(gvk)).await {
                plurals.insert(gvk, resource.api.plural);
            }
        }
        plurals
    }

    /// The needs that the listed rules do not meet.
    async fn without_rules<'a>(&self, plan: &Plan, mut needs: Vec<Need<'a>>) -> Vec<Need<'a>> {
        // A denial never rests on the shared answer: the permission may just have been granted.
        let recent = self.inner.cluster_rules.get();
        if recent.is_some_and(|rules| needs.iter().all(|it| rbac::allows(&rules, &it.permission))) {
            return Vec::new();
        }
        let Some(everywhere) = self.rules(NO_NAMESPACE).await else { return Vec::new() };
        self.inner.cluster_rules.set(everywhere.clone());
        needs.retain(|it| !rbac::allows(&everywhere, &it.permission));
        let mut held = BTreeMap::from([(String::new(), Some(everywhere))]);
        let mut unmet = Vec::new();
        for mut need in needs {
            let namespace = &need.permission.namespace;
            if !held.contains_key(namespace) && held.len() <= NAMESPACES_MAX {
                let rules = self.rules(namespace).await;
                held.insert(namespace.clone(), rules);
            }
            let Some(Some(rules)) = held.get(namespace) else { continue };
            if rbac::allows(rules, &need.permission) {
                continue;
            }
            if let Some(role) = &need.role {
                match Box::pin(self.role(plan, role)).await {
                    Some(role) if rbac::covers(rules, &role) => continue,
                    Some(_) => {}
                    None => need.occasion = Occasion::Possibly,
                }
            }
            unmet.push(need);
        }
        unmet
    }

    async fn rules(&self, namespace: &str) -> Option<Vec<Value>> {
        let status = self.review(AUTHORIZATION, "SelfSubjectRulesReview", json!({"namespace": namespace})).await;
        let status = status.inspect_err(|error| tracing::debug!(error = error.chain(), "RBAC is not checked")).ok()?;
        let lists = ["resourceRules", "nonResourceRules"].into_iter().filter_map(|field| status[field].as_array());
        Some(lists.flatten().cloned().collect())
    }

    async fn role(&self, plan: &Plan, role: &ObjectRef) -> Option<Value> {
        match rbac::manifest_of(plan, role) {
            Some(manifest) => Some(manifest.clone()),
            None => self.get(role).await.ok().flatten(),
        }
    }

    /// The verbs and resources that are denied for the first object that needs them.
    async fn denied(&self, needs: &[Need<'_>]) -> BTreeSet<Permission> {
        let mut seen = BTreeSet::new();
        let asked: Vec<&Permission> =
            needs.iter().map(|it| &it.permission).filter(|it| seen.insert(unnamed(it))).take(REVIEWS_MAX).collect();
        let mut denied = BTreeSet::new();
        for batch in asked.chunks(PARALLEL) {
            let reviews: Vec<_> = batch.iter().map(|it| self.is_denied(it)).collect();
            let answers = join_all(reviews).await;
            denied.extend(batch.iter().zip(answers).filter(|(_, is_denied)| *is_denied).map(|(it, _)| unnamed(it)));
        }
        denied
    }

    async fn is_denied(&self, permission: &Permission) -> bool {
        let Permission { namespace, group, resource, verb, name } = permission;
        // The API server authorizes a request to a Namespace as one inside of it.
        let namespace = if group.is_empty() && resource == "namespaces" { name } else { namespace };
        let attributes =
            json!({"namespace": namespace, "group": group, "resource": resource, "verb": verb, "name": name});
        let status =
            self.review(AUTHORIZATION, "SelfSubjectAccessReview", json!({"resourceAttributes": attributes})).await;
        status.is_ok_and(|it| it["allowed"] == false)
    }

    /// Whether the plan is certain to make the request.
    async fn is_needed(&self, plan: &Plan, need: &Need<'_>, manager: &str) -> bool {
        let target = match (need.occasion, need.target) {
            (Occasion::Lookup, _) => {
                return self.is_denied(&Permission { verb: "list", ..unnamed(&need.permission) }).await;
            }
            (Occasion::Always, _) | (_, None) => return true,
            (_, Some(target)) => target,
        };
        let live = match Box::pin(self.get(target)).await {
            Ok(live) => live,
            // Its definition comes with the release.
            Err(Error::KindNotServed { .. }) => None,
            Err(_) => return false,
        };
        let is_foreign = live
            .as_ref()
            .is_some_and(|it| owner_before_deletion(&plan.application, &plan.marked, target, it).is_some());
        need.occasion.arises(live.as_ref(), manager) && !(is_foreign && need.occasion == Occasion::Present)
    }
}
