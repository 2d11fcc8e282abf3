//! `release`: the release, the plan and the failure of a lifecycle run. It is linked with `snapshots`.

use barbless_package::run::facts::{ChangeType, ObjectChange, RevisionAction};
use wasmtime::Result;
use wasmtime::component::{HasSelf, Linker};

use crate::contract::barbless::hooks::release as wit;
use crate::state::State;

pub(super) fn link(linker: &mut Linker<State>) -> Result<()> {
    wit::add_to_linker::<State, HasSelf<State>>(linker, |state| state)
}

impl wit::Host for State {
    fn current(&mut self) -> Result<Option<wit::Transition>> {
        Ok(self.run("release.current")?.facts.release.clone().map(|it| wit::Transition {
            action: action(it.action),
            applied: it.applied,
            previous_version: it.previous_version,
            previous_settings: it.previous_settings.map(|settings| settings.to_string()),
        }))
    }

    fn plan(&mut self) -> Result<Option<wit::RevisionPlan>> {
        Ok(self.run("release.plan")?.facts.plan.clone().map(|it| wit::RevisionPlan {
            action: action(it.action),
            revision: it.revision,
            version: it.version,
            changes: it.changes.into_iter().map(change).collect(),
        }))
    }

    fn failure(&mut self) -> Result<Option<wit::RevisionFailure>> {
        Ok(self.run("release.failure")?.facts.failure.clone().map(|it| wit::RevisionFailure {
            revision: it.revision,
            version: it.version,
            reason: it.reason,
            message: it.message,
        }))
    }
}

fn action(action: RevisionAction) -> wit::Action {
    match action {
        RevisionAction::Install => wit::Action::Install,
        RevisionAction::Upgrade => wit::Action::Upgrade,
        RevisionAction::Rollback => wit::Action::Rollback,
    }
}

fn change(ObjectChange { change, api_version, kind, namespace, name }: ObjectChange) -> wit::ObjectChange {
    let change = match change {
        ChangeType::Create => wit::ChangeType::Create,
        ChangeType::Update => wit::ChangeType::Update,
        ChangeType::Delete => wit::ChangeType::Delete,
    };
    wit::ObjectChange { change, api_version, kind, namespace, name }
}
