//! Lets the controllers of a package finish in `dev --once`. The release does not wait for them.

use std::time::Duration;

use barbless_engine::report::Report;
use barbless_lifecycle::pipeline::App;
use barbless_package::reason::Code;

use super::{Session, Ui, wait};

/// The time in which a watch reports a write. Each such report can cause another run.
const QUIET: Duration = Duration::from_millis(300);
/// A controller that repeats itself is never quiet for good.
const ROUNDS_MAX: usize = 20;

/// Fails if a controller fails for an object.
pub(super) async fn settle(session: &mut Session, ui: &mut Ui) -> Result<(), Report> {
    let has_controller = |app: &App| app.loaded().is_some_and(|it| it.hooks.iter().any(|it| it.controller().is_some()));
    if !session.handle.read(has_controller) {
        return Ok(());
    }
    for _ in 0..ROUNDS_MAX {
        let runs = session.runs().len();
        tokio::time::sleep(QUIET).await;
        wait(session, ui, "running the controllers", App::is_idle).await?;
        if session.runs().len() == runs {
            break;
        }
    }
    let mut conditions = session.handle.state().status().conditions.into_iter();
    match conditions.find(|it| it.reason == Code::ObjectsFailing.as_str()) {
        Some(failing) => Err(Code::ObjectsFailing.failure(failing.message).into()),
        None => Ok(()),
    }
}
