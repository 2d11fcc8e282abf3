//! Collects the effects of one step.

use crate::effect::{Effect, Work};
use barbless_package::queue::Ticket;
use barbless_release::application::Intent;

pub(super) struct Outbox {
    last_ticket: Ticket,
    entries: Vec<Entry>,
}

enum Entry {
    /// Its intent is known only at the end of the step.
    Work(Ticket, Work),
    Effect(Effect),
}

impl Outbox {
    pub(super) fn after(last_ticket: Ticket) -> Self {
        Self { last_ticket, entries: Vec::new() }
    }

    /// Asks for work, and returns the ticket of its answer.
    pub(super) fn start(&mut self, work: Work) -> Ticket {
        self.last_ticket.0 += 1;
        self.entries.push(Entry::Work(self.last_ticket, work));
        self.last_ticket
    }

    pub(super) fn push(&mut self, effect: Effect) {
        self.entries.push(Entry::Effect(effect));
    }

    pub(super) fn last_ticket(&self) -> Ticket {
        self.last_ticket
    }

    pub(super) fn into_effects(self, intent_for: impl Fn(&Work) -> Intent) -> Vec<Effect> {
        let effects = self.entries.into_iter().map(|entry| match entry {
            Entry::Work(ticket, work) => Effect::Perform { ticket, intent: Box::new(intent_for(&work)), work },
            Entry::Effect(effect) => effect,
        });
        effects.collect()
    }
}
