//! Checks the requests of an attachment that leave its namespace against its entry of `attachmentGrants`.

use barbless_package::grant::{self, Grant, Request, Scope};
use barbless_package::identity::Gvk;
use barbless_package::run::external::http::{Destination, HttpGrant, HttpTransport};

use crate::reconciler::package::attachments::AttachedAs;

fn remedy(attached: &AttachedAs, field: &str) -> String {
    let AttachedAs { name, digest, .. } = attached;
    format!("an administrator can add `attachmentGrants: [{{name: {name}, digest: {digest:?}, {field}}}]` to the grant")
}

pub(super) fn http_grant(
    attached: &AttachedAs,
    destination: Destination<'_>,
    is_real_run: bool,
) -> Result<(HttpGrant, HttpTransport), String> {
    let (reviewed, transport) = attached.grant.clone().with_hosts(attached.reviewed_hosts.clone()).http();
    let is_reviewed = reviewed.check_host(&reviewed.hosts, destination).is_ok();
    let grant = if is_real_run { reviewed } else { attached.grant.http().0 };
    if grant.check_host(&grant.hosts, destination).is_err() {
        let remedy = remedy(attached, &format!("httpHosts: [\"{destination}\"]"));
        return Err(match is_reviewed {
            true => format!("a plan sends no request to {destination}; for that, {remedy}"),
            false => format!(
                "this attachment cannot send HTTP requests to {destination}; a script can add \
                 {{ httpHosts: [\"{destination}\"] }} to requestPermissions, or {remedy}"
            ),
        });
    }
    Ok((grant, transport))
}

/// The grant for one read in another namespace.
pub(super) fn read_grant(
    attached: &AttachedAs,
    gvk: &Gvk,
    namespace: &str,
    name: Option<&str>,
) -> Result<Grant, String> {
    let name = name
        .ok_or_else(|| format!("an attachment cannot list {gvk} in namespace {namespace}; read each object by name"))?;
    let permission = attached.grant.read_permission(gvk, namespace, name).ok_or_else(|| {
        let object = format!("apiGroup: {:?}, kind: {}, namespace: {namespace}, name: {name}", gvk.group, gvk.kind);
        format!(
            "this attachment cannot read {gvk} {namespace}/{name}; {}",
            remedy(attached, &format!("reads: [{{{object}}}]"))
        )
    })?;
    let grant = Grant::with(vec![permission]);
    let request = Request::Read { gvk, namespace, name: Some(name), scope: Scope::Namespaced };
    grant::allows(&attached.env.id, &grant, request)
        .into_result()
        .map_err(|denial| format!("{denial}; {}", denial.hint))?;
    Ok(grant)
}
