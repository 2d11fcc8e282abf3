//! Binds a command and the operator to the plan that was confirmed.

use barbless_engine::report::Report;
use barbless_release::application::{ApplicationInput, Confirmation};
use barbless_release::release::scope::{PlanScope, outdated};
use serde_json::Value;

use super::preview::Preview;
use super::{Request, release};
use crate::commands::debug::Session;
use crate::output;

/// Fails if `--plan` names another plan than this one.
pub(super) async fn check_saved(
    session: &Session,
    request: &Request<'_>,
    release: &release::Release,
    preview: &Preview,
) -> Result<(), Report> {
    let Some(saved) = &request.saved_plan else { return Ok(()) };
    Box::pin(saved.check(session, release, preview)).await
}

/// The Application as the operator reads it: with the version that an automatic update or rollback has selected.
fn operator_input(application: &Value) -> Result<ApplicationInput, Report> {
    Ok(release::parse(application)?.selected_input())
}

/// Fails if the operator would apply another version than a plan has. A local plan always has that of the given chart.
pub(super) fn check_version(application: &Value, planned: &str) -> Result<(), Report> {
    let input = operator_input(application)?;
    let selected = input.version();
    if selected == planned {
        return Ok(());
    }
    let difference =
        format!("it is for version {planned}, and an automatic update or rollback has selected {selected}");
    Err(outdated(&[difference]).hint(format!("run the command again with version {selected} of the chart")).into())
}

/// The annotation that binds the operator to a plan. `application` is the object as it is about to be stored.
pub(super) fn for_operator(application: &Value, shown: &PlanScope) -> Result<Option<String>, Report> {
    let input = operator_input(application)?;
    let annotate = |scope| Confirmation::annotation(&input, scope, jiff::Timestamp::now());
    if let Some(annotation) = annotate(shown) {
        return Ok(Some(annotation));
    }
    let reduced = PlanScope { changes: None, ..shown.clone() };
    let annotation = annotate(&reduced);
    let extent = if annotation.is_some() { "bound only to its deletions and Secret keys" } else { "not bound to it" };
    output::tell(&format!("warning: the plan is too large for an annotation, so the operator is {extent}"));
    Ok(annotation)
}

#[cfg(test)]
mod tests {
    use barbless_release::release::scope::{InputDigests, ReleaseOwner};
    use serde_json::json;

    use super::*;

    #[test]
    fn a_confirmation_holds_for_the_version_that_an_update_has_selected() {
        let mut application = release::skeleton("shop", "web");
        application["spec"] = json!({"packageName": "web", "packageVersion": "1.0.0"});
        let mut updated = release::parse(&application).unwrap().input();
        updated.spec.package_version = "1.1.0".to_owned();
        application["status"] = json!({"update": {"selected": {"version": "1.1.0", "packageVersion": "1.0.0"}}});
        let shown = PlanScope {
            release: "shop/web".to_owned(),
            applied_by: ReleaseOwner::Operator,
            base: None,
            inputs: InputDigests::default(),
            permissions: [].into(),
            writes: [].into(),
            changes: None,
        };
        let annotation = for_operator(&application, &shown).unwrap().unwrap();
        assert_eq!(Confirmation::read(&annotation).unwrap().scope_for(&updated).map(|it| &**it), Some(&shown));
        assert!(check_version(&application, "1.1.0").is_ok());
        assert_eq!(check_version(&application, "1.0.0").unwrap_err().code, "PlanOutdated");
    }
}
