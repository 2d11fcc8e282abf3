//! The writer of a test case. It keeps the values and lists the operations.

use barbless_package::failure::Failure;
use barbless_package::patch_collector::Operation;
use futures::future::BoxFuture;

use crate::reconciler::hook_run::{Accepted, Destination, Output, Refusal, Results, Settled, Writer};

#[derive(Default)]
pub(crate) struct CaseWriter {
    /// All that were checked, also those that are refused.
    pub(crate) operations: Vec<Operation>,
    /// The refusal of the first of those.
    pub(crate) refused: Option<Failure>,
}

impl Writer for CaseWriter {
    fn destination(&self) -> Destination {
        Destination::TestCluster
    }

    fn goes_on_after(&mut self, operation: &Operation, refusal: Option<&Failure>) -> bool {
        self.operations.push(operation.clone());
        self.refused = self.refused.take().or_else(|| refusal.cloned());
        true
    }

    fn write<'a>(&'a mut self, output: &'a Output<'a>, _: Accepted<'a>) -> BoxFuture<'a, Settled> {
        let verdict = match self.refused.clone() {
            Some(failure) => Err(output.refused(Refusal::Denied(failure)).1),
            None => output.commit(),
        };
        Box::pin(std::future::ready((Results::new(), verdict)))
    }
}
