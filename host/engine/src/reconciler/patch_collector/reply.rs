//! The writer of a webhook. It takes the response to the API server, and changes nothing.

use barbless_package::hook::webhook::Reply;
use futures::future::BoxFuture;

use crate::reconciler::hook_run::{Accepted, Destination, Output, Results, Settled, Writer};

#[derive(Default)]
pub(crate) struct ReplyWriter {
    /// `None` unless the run has succeeded.
    pub(crate) reply: Option<Reply>,
}

impl Writer for ReplyWriter {
    fn destination(&self) -> Destination {
        Destination::Reply
    }

    fn write<'a>(&'a mut self, output: &'a Output<'a>, _: Accepted<'a>) -> BoxFuture<'a, Settled> {
        self.reply.clone_from(&output.outcome.reply);
        Box::pin(std::future::ready((Results::new(), Ok(false))))
    }
}
