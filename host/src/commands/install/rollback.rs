//! `barbless rollback`: asks the operator for an earlier revision by the annotation `rollback-to`, or applies it without one.

use barbless_engine::documents::{Revision, RollbackPlan, RollbackResult};
use barbless_engine::format::spelled;
use barbless_engine::report::{Exit, Report};
use barbless_inspect::releases::Release;
use barbless_release::release::history::NoSuchRevision;

use super::flow::{self, Consent};
use super::release::history;
use crate::cli::{Listing, Rollback};
use crate::commands::debug::{Session, needs_operator, print, text};
use crate::output;

pub(super) mod local;
pub(super) mod operator;

pub(crate) use operator::{ReviewedRollback, request_reviewed};

pub(crate) async fn command(args: &Rollback) -> Result<Exit, Report> {
    let session = Session::open(&args.named.connection).await?;
    let scope = session.named(&args.named.application, args.named.namespace.as_deref()).await?;
    let release = Box::pin(session.release(&scope)).await?;
    let id = release.id()?;
    let own_name = if matches!(release, Release::Standalone(_)) { id.release_name() } else { id.name() };
    let name = spelled(scope.namespace(), own_name);
    let done = async {
        let revision = match (history(&session, &scope).await, args.revision.filter(|it| *it > 0)) {
            // A user who may not read the records can still name a revision. The operator checks it.
            (Err(report), Some(revision)) if report.exit == Exit::Denied => revision,
            (history, wanted) => choose(&history?, wanted)?,
        };
        let consent = Consent {
            verb: "Roll back",
            is_dry_run: args.dry_run,
            is_confirmed: args.yes,
            allows_data_loss: args.allow_data_loss,
        };
        let done = match &release {
            Release::Application(live) => {
                super::installed::refuse_login(&args.source)?;
                let backend = operator::OperatorRollback { session: &session, args, scope: &scope, live, revision };
                flow::run(&backend, consent).await?;
                args.wait
            }
            Release::Standalone(release) if release.may_have_application() => return Err(needs_operator(release)),
            Release::Standalone(_) => {
                Box::pin(local::run(&session, args, &id, revision, consent)).await?;
                true
            }
        };
        Ok(RollbackResult {
            namespace: scope.namespace().map(str::to_owned),
            name: own_name.to_owned(),
            revision,
            done,
        })
    };
    let document = Box::pin(done).await.map_err(|report| report.at(&name))?;
    if args.dry_run {
        return Ok(Exit::Ok);
    }
    print(&document, args.output, true, |it: &RollbackResult, _| {
        let outcome = if it.done { "rolled back" } else { "rollback requested" };
        format!("{}: {outcome} to revision {}\n", spelled(it.namespace.as_deref(), &it.name), it.revision)
    })
}

/// Standard output has only one document, so a command that goes on shows its plan as text.
fn show(args: &Rollback, plan: &RollbackPlan) -> Result<(), Report> {
    if args.dry_run {
        return print(plan, args.output, true, |it: &RollbackPlan, _| text::rollback_plan(it, true)).map(drop);
    }
    let text = text::rollback_plan(plan, false);
    match args.output {
        Listing::Table | Listing::Wide => output::print(&(text + "\n")),
        Listing::Json | Listing::Yaml => {
            output::tell(&text);
            Ok(())
        }
    }
}

/// Fails with what would stop the rollback.
fn check(plan: &RollbackPlan) -> Result<(), Report> {
    let review = plan.review.as_ref().map(|it| it.to_review());
    match (review.iter().flat_map(|it| &it.document.problems).next(), &plan.problem) {
        (Some(problem), _) => Err(super::preview::report_of(problem)),
        (None, Some(problem)) => {
            Err(Report { hint: problem.hint.clone(), ..Report::new(&problem.reason, &problem.message) })
        }
        (None, None) => Ok(()),
    }
}

/// Unlike `helm rollback`, the default skips failed revisions, and those of the same change as the last.
fn choose(history: &[Revision], wanted: Option<u32>) -> Result<u32, Report> {
    let kept = Vec::from_iter(history.iter().map(|it| it.revision));
    let is_good = |it: &&Revision| matches!(it.status.as_str(), "deployed" | "superseded");
    let found = match wanted {
        Some(wanted) => kept.contains(&wanted).then_some(wanted),
        None => history.iter().rev().skip_while(|it| it.follow_up).skip(1).find(is_good).map(|it| it.revision),
    };
    found.ok_or_else(|| {
        let error = NoSuchRevision { wanted: wanted.unwrap_or_default(), kept };
        match wanted {
            Some(_) => Report::new(error.reason(), error.to_string()).hint(error.hint()),
            None => Report::new(error.reason(), "there is no earlier successful revision").hint("see barbless history"),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_target_is_from_before_the_last_change() {
        let history = [(1, false), (2, true), (3, false), (4, true), (5, true)].map(|(revision, follow_up)| Revision {
            revision,
            follow_up,
            status: "superseded".to_owned(),
            ..Revision::default()
        });
        assert_eq!(choose(&history, None).unwrap(), 2);
        assert_eq!(choose(&history[..2], None).unwrap_err().code, "NoSuchRevision");
    }
}
