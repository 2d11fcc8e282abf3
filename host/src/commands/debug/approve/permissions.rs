//! The permissions that a version requests, and its plan.

use barbless_cluster::crd::PendingApproval;
use barbless_domain::catalogue::LOCAL;
use barbless_domain::grant::approval::ApprovalRequest;
use barbless_domain::identity::ApplicationId;
use barbless_engine::format::{list, text_of};
use barbless_engine::report::{Report, printable};
use barbless_operator::inspect_api::errors::refusal;
use barbless_operator::inspect_api::query::{Options, Query, Scope, View};
use barbless_operator::inspect_api::status;
use serde_json::{Value, json};

use crate::commands::debug::session::Session;

/// A tenant may be able to write the status. So the ID and the text are computed here, from what will be approved.
pub(super) fn request<'a>(
    application: &'a ApplicationId,
    object: &'a Value,
    pending: &'a PendingApproval,
) -> ApprovalRequest<'a> {
    let spec = &object["spec"];
    let repository = spec["packageRepositoryName"].as_str().unwrap_or(LOCAL);
    ApprovalRequest {
        application,
        repository,
        package: text_of(&spec["packageName"]),
        permissions: &pending.permissions,
    }
}

pub(super) async fn review(session: &Session, request: &ApprovalRequest<'_>, version: &str) -> Result<Value, Report> {
    let (application, id) = (request.application, request.id());
    let approvals = session.within(async { session.cluster.approvals().await.map_err(refusal) }).await?;
    let changes = request
        .changes(&approvals)
        .ok_or_else(|| Report::new("NothingToApprove", "the request is already approved"))?;
    let query = Query { scope: Scope::One(application.clone()), view: View::Approval, options: Options::default() };
    let plan = match session.ask(&query).await.map(|mut it| it["items"][0].take()) {
        Ok(plan) if plan["id"] == id => plan,
        Ok(_) => {
            return Err(Report::new("RequestChanged", "the request has just changed").hint("run the command again"));
        }
        Err(report) => json!({"unavailable": report.message, "hint": report.hint}),
    };
    Ok(json!({
        "namespace": application.namespace(), "name": application.name(), "id": id, "version": version,
        "spec": request.approval(), "changes": changes, "plan": plan, "approval": null,
    }))
}

pub(super) fn text(document: &Value) -> String {
    let (spec, changes, plan) = (&document["spec"], &document["changes"], &document["plan"]);
    let [package, repository, version] =
        [&spec["packageName"], &spec["packageRepositoryName"], &document["version"]].map(text_of);
    let mut lines =
        vec![format!("{}: package {package} {version} of repository {repository}", status::subject(document))];
    let mut section = |title: &str, items: Vec<String>| {
        let none = items.is_empty().then(|| "none".to_owned());
        lines.extend([String::new(), title.to_owned()]);
        lines.extend(items.into_iter().chain(none).map(|it| format!("  {it}")));
    };
    let signed = |sign, key| list(&changes[key]).iter().map(move |it| format!("{sign} {}", text_of(it)));
    let title = match changes["isFirst"] == true {
        true => "Permissions (first approval in this namespace):",
        false => "Permissions, compared with those approved:",
    };
    section(title, signed('+', "added").chain(signed('-', "removed")).collect());
    let operations = list(&plan["operations"])
        .iter()
        .map(|it| format!("hook '{}': {}", text_of(&it["hook"]), text_of(&it["operation"])));
    let objects =
        list(&plan["objects"]).iter().map(|it| format!("{} {}", text_of(&it["change"]), text_of(&it["object"])));
    let notes = [("problem", "incomplete"), ("unavailable", "not available"), ("hint", "help")];
    let notes = notes.into_iter().filter_map(|(key, label)| Some(format!("{label}: {}", plan[key].as_str()?)));
    // A problem can quote the package, so its further lines are indented more than any item.
    let notes = notes.flat_map(|it| Vec::from_iter(it.replace('\n', "\n    ").lines().map(str::to_owned)));
    section("Plan:", operations.chain(objects).chain(notes).collect());
    lines.iter().map(|line| printable(line, false) + "\n").collect()
}
