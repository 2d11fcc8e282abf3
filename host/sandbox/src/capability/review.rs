//! `review`: the request of a webhook run, and its answer.

use barbless_package::hook::Trigger;
use barbless_package::hook::webhook::{Reply, Review};
use barbless_package::json::DocumentBudget;
use barbless_package::limits::{STATUS_MESSAGE_BYTES, WEBHOOK_ANSWER_BYTES, WEBHOOK_WARNINGS};
use barbless_package::run::{RunEnd, RunOutcome};
use serde_json::Value;
use wasmtime::Result;
use wasmtime::component::HasSelf;

use super::Capability;
use crate::contract::barbless::hooks::review::{self, Allowed, Answer, Host};
use crate::outcome::Stop;
use crate::state::{Access, State};
use crate::text::shown;

pub(super) const CAPABILITY: Capability =
    Capability { link: |linker| review::add_to_linker::<State, HasSelf<State>>(linker, |state| state), record };

/// Runs last: a webhook run must not leave operations or values behind.
fn record(state: &mut State, outcome: &mut RunOutcome) {
    outcome.reply = state.reply.take();
    if let (RunEnd::Ok, Access::Run(input)) = (&outcome.end, &state.access)
        && let Trigger::Review(review) = &input.trigger
        && let Some(what) = review.misfit(outcome)
    {
        outcome.end = RunEnd::BadOutput { what };
    }
}

impl State {
    fn review(&mut self, function: &'static str) -> Result<&Review, Stop> {
        match &self.run(function)?.trigger {
            Trigger::Review(review) => Ok(review),
            _ => Err(Stop::Denied(format!("'{function}' can only be called in a webhook run"))),
        }
    }
}

impl Host for State {
    fn request(&mut self) -> Result<String> {
        Ok(serde_json::to_string(&self.review("review.request")?.request)?)
    }

    fn respond(&mut self, answer: Answer) -> Result<()> {
        self.review("review.respond")?;
        if self.reply.is_some() {
            return Err(Stop::BadOutput("it responded twice".to_owned()).into());
        }
        let text = |text: &String| shown(text, STATUS_MESSAGE_BYTES);
        self.reply = Some(match answer {
            Answer::Allow(Allowed { warnings, object }) => Reply::Allow {
                warnings: warnings.iter().take(WEBHOOK_WARNINGS).map(text).collect(),
                object: parse(object.as_slice(), &mut self.memory.output)?.pop(),
            },
            Answer::Deny(reason) => Reply::Deny(text(&reason)),
            Answer::Converted(objects) => Reply::Converted(parse(&objects, &mut self.memory.output)?),
        });
        Ok(())
    }
}

fn parse(objects: &[String], budget: &mut DocumentBudget) -> Result<Vec<Value>, Stop> {
    if objects.iter().map(String::len).sum::<usize>() > WEBHOOK_ANSWER_BYTES {
        return Err(Stop::BadOutput(format!("the objects in its response exceed {WEBHOOK_ANSWER_BYTES} bytes")));
    }
    let parsed: Result<_, _> = objects.iter().map(|text| budget.parse_json(text)).collect();
    budget.check()?;
    parsed.map_err(|error| Stop::BadOutput(format!("an object in its response is not valid JSON: {error}")))
}
