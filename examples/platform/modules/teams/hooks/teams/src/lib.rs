//! Gives each Team its share of the namespaces that are labelled with its name.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

/// A cluster of one team has nothing to share out.
#[check_enabled]
fn enabled(values: Value) -> Result<Decision> {
    Ok(match values["global"]["tenancy"].as_str() {
        Some("Dedicated") => Decision::disabled("the cluster is dedicated to one team"),
        _ => Decision::Enabled,
    })
}

#[derive(Serialize)]
struct Share {
    namespace: String,
    team: String,
    pods: u64,
}

/// Joins Teams and namespaces. The templates make the objects, so they go when a Team or the module goes.
#[hook(
    kubernetes(name = "teams", api_version = "example.com/v1", kind = "Team", jq = ".spec.pods"),
    kubernetes(
        name = "namespaces", api_version = "v1", kind = "Namespace", labels("example.com/team" exists),
        field_selector("status.phase" = "Active"), jq = r#".metadata.labels["example.com/team"]"#,
    ),
)]
fn shares(ctx: &mut Context) -> Result<()> {
    let teams = ctx.snapshot("teams")?;
    let mut shares = Vec::new();
    // One object outside of the grant would fail the release for all teams.
    for namespace in ctx.snapshot("namespaces")?.iter().filter(|it| it.name().starts_with("team-")) {
        if let Some(team) = teams.find(&namespace.parse::<String>()?) {
            shares.push(Share { namespace: namespace.name(), team: team.name(), pods: team.parse()? });
        }
    }
    ctx.values().set("/internal/shares", &shares)
}

/// Refuses a Team that asks for more than the settings allow, which the schema of a CRD cannot know.
#[hook(validating(
    name = "limits.teams.example.com",
    rule(api_version = "example.com/v1", resources("teams"), operations("CREATE", "UPDATE")),
))]
fn limits(ctx: &mut Context) -> Result<()> {
    let most: u64 = ctx.settings().require("/limits/pods")?;
    ctx.validate(|request| {
        Ok(match request.object["spec"]["pods"].as_u64() {
            Some(pods) if pods > most => Verdict::reject(format!("{pods} Pods are more than the limit of {most}")),
            _ => Verdict::allow(),
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_shared_cluster_has_teams() {
        assert_eq!(enabled(json!({"global": {"tenancy": "Shared"}})), Ok(Decision::Enabled));
        assert!(matches!(enabled(json!({"global": {"tenancy": "Dedicated"}})), Ok(Decision::Disabled(_))));
    }
}
