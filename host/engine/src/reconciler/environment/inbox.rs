//! The channel to the loop of an application. It allocates 32 slots at a time, so the events are boxed.

use barbless_lifecycle::event::Event;
use tokio::sync::mpsc;

#[derive(Debug, Clone)]
pub(crate) struct EventSender(mpsc::Sender<Box<Event>>);

pub(crate) fn channel(capacity: usize) -> (EventSender, mpsc::Receiver<Box<Event>>) {
    let (sender, receiver) = mpsc::channel(capacity);
    (EventSender(sender), receiver)
}

impl EventSender {
    /// Fails if the loop has ended.
    pub(crate) fn send(&self, event: Event) -> impl Future<Output = Result<(), mpsc::error::SendError<Box<Event>>>> {
        self.0.send(Box::new(event))
    }

    /// Waits until the loop has ended.
    pub(crate) async fn closed(&self) {
        self.0.closed().await;
    }
}
