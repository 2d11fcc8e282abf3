//! The state of an application, for those who look at it from outside.
//!
//! It is where the loop keeps it; nobody makes a copy at each event. Whoever looks holds the lock for a moment.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_lifecycle::pipeline::App;
use barbless_package::identity::ApplicationId;
use tokio::sync::watch;

/// The state of an application, and word of each change. A clone is cheap and shows the same.
#[derive(Debug, Clone)]
pub struct State {
    app: Arc<Slot>,
    changes: watch::Receiver<()>,
}

impl State {
    /// A state, and what tells of its changes; they are over when that is dropped.
    pub(crate) fn new(app: App) -> (Self, Changes) {
        let (told, changes) = watch::channel(());
        let app = Arc::new(Slot { id: app.id().clone(), app: Mutex::new(Some(app)) });
        (Self { app: Arc::clone(&app), changes }, Changes { app, told })
    }

    /// What this makes of the state now. It should take but a moment: the application waits.
    pub fn read<T>(&self, look: impl FnOnce(&App) -> T) -> T {
        self.app.read(look)
    }

    /// A copy of the state now.
    #[must_use]
    pub fn copy(&self) -> Arc<App> {
        Arc::new(self.read(App::clone))
    }

    /// Waits until it satisfies this. Nothing if the application is gone before. States that follow each other within a
    /// moment may be seen as one.
    pub async fn wait_for(&self, mut holds: impl FnMut(&App) -> bool) -> Option<Arc<App>> {
        let mut changes = self.changes.clone();
        let mut satisfying = || self.read(|app| holds(app).then(|| Arc::new(app.clone())));
        loop {
            // Before the look, so that no change after it is missed.
            changes.borrow_and_update();
            if let Some(app) = satisfying() {
                return Some(app);
            }
            if changes.changed().await.is_err() {
                // The last change may have come with the end.
                return satisfying();
            }
        }
    }
}

/// The hand of the loop in the state.
pub(crate) struct Changes {
    app: Arc<Slot>,
    told: watch::Sender<()>,
}

impl Changes {
    /// Looks at the state.
    pub(crate) fn read<T>(&self, look: impl FnOnce(&App) -> T) -> T {
        self.app.read(look)
    }

    /// Makes another state of it.
    pub(crate) fn step<T>(&self, next: impl FnOnce(App) -> (App, T)) -> T {
        let given = {
            let mut app = self.app.lock();
            let (next, given) = next(app.take().unwrap_or_else(|| self.app.unknown()));
            *app = Some(next);
            given
        };
        self.told.send_replace(());
        given
    }
}

#[derive(Debug)]
struct Slot {
    id: ApplicationId,
    /// Empty after a step has panicked, which ends the loop.
    app: Mutex<Option<App>>,
}

impl Slot {
    fn lock(&self) -> MutexGuard<'_, Option<App>> {
        self.app.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn read<T>(&self, look: impl FnOnce(&App) -> T) -> T {
        look(self.lock().get_or_insert_with(|| self.unknown()))
    }

    fn unknown(&self) -> App {
        App::new(self.id.clone())
    }
}

#[cfg(test)]
mod tests {
    use barbless_lifecycle::event::Event;
    use barbless_lifecycle::pipeline;
    use barbless_package::queue::Time;
    use barbless_release::application::ApplicationInput;

    use super::*;

    fn observe(changes: &Changes, generation: i64) {
        let mut input = ApplicationInput::of_version("1.0.0", serde_json::Value::Null);
        input.observed.generation = generation;
        changes.step(|app| pipeline::step(app, Event::Input(Box::new(input)), Time(1)));
    }

    fn generation(app: &App) -> i64 {
        app.status().observed_generation
    }

    #[test]
    fn a_step_that_panics_leaves_an_application_of_which_nothing_is_known() {
        let id = ApplicationId::new("demo", "shop").expect("a valid name");
        let (state, changes) = State::new(App::new(id.clone()));
        observe(&changes, 2);
        let step = std::panic::AssertUnwindSafe(|| changes.step::<()>(|_| panic!("a bug")));
        assert!(std::panic::catch_unwind(step).is_err());
        assert_eq!(state.read(|app| (app.id().clone(), generation(app))), (id, 0));
    }

    #[tokio::test]
    async fn a_change_wakes_who_waits_for_it_and_the_end_does_too() {
        let (state, changes) = State::new(App::new(ApplicationId::new("demo", "shop").expect("a valid name")));
        assert_eq!(state.read(generation), 0);
        let waiting = tokio::spawn({
            let state = state.clone();
            async move { state.wait_for(|app| generation(app) == 2).await.map(|app| generation(&app)) }
        });
        let in_vain = tokio::spawn({
            let state = state.clone();
            async move { state.wait_for(|app| generation(app) == 9).await.is_none() }
        });
        tokio::task::yield_now().await;
        observe(&changes, 1);
        tokio::task::yield_now().await;
        observe(&changes, 2);
        assert_eq!(waiting.await.expect("no panic"), Some(2));
        observe(&changes, 3);
        drop(changes);
        assert!(in_vain.await.expect("no panic"));
        // The last state can still be looked at.
        assert_eq!(state.copy().status().observed_generation, 3);
        assert!(state.wait_for(|app| generation(app) == 3).await.is_some());
    }
}
