//! One run of an `afterRender` hook.

use std::sync::Arc;

use barbless_package::attachment::draft::Edits;
use barbless_package::failure::Failure;
use barbless_package::run::{LogLevel, RunEnd, SnapshotState};
use barbless_package::values::Computed;
use sha2::{Digest as _, Sha256};

use crate::progress::Notice;
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::hook_run::{self, Call, Callee, HookRunner, Refusal, view};
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::patch_collector::render::{Editable, RenderWriter};
use crate::run_store::shown;

/// What the hooks see of one render. It is the same each time that a revision is rendered.
pub(crate) struct RenderInput<'a> {
    pub(crate) computed: Computed,
    pub(crate) now_unix_ms: u64,
    /// The secret of the release from which each hook's seed is derived.
    pub(crate) seed: &'a str,
}

/// Why the objects were not edited.
pub(crate) enum EditError {
    /// The same input would fail again.
    Rejected(Failure),
    /// It says nothing about the input.
    Unavailable(Failure),
}

impl From<EditError> for Failure {
    fn from((EditError::Rejected(failure) | EditError::Unavailable(failure)): EditError) -> Self {
        failure
    }
}

/// Runs a hook of `package`, and returns its edits.
pub(crate) async fn run(
    runner: &HookRunner,
    package: &LoadedPackage,
    hook: &str,
    render: &RenderInput<'_>,
    objects: &Editable,
) -> Result<Edits, EditError> {
    let application = &runner.env;
    let runner = &runner.of_package(package);
    let view = view::of(&runner.env, package, objects.all.iter().skip(objects.crd_count).map(|it| &it.object));
    let mut call =
        Call::of_render(Callee { runner, package, hook }, render.computed.clone()).map_err(EditError::Unavailable)?;
    let is_synchronised = call.input.snapshots.values().all(|it| matches!(it, SnapshotState::Ready(_)));
    call.input.facts.rendered = Some(Arc::clone(&view.snapshot));
    call.input.now_unix_ms = render.now_unix_ms;
    call.input.seed = Sha256::digest(format!("{} {hook}", render.seed)).into();
    call.crds = objects.crds();
    let mut writer = RenderWriter::new(objects, &view);
    let (record, verdict) = Box::pin(hook_run::run(call, &mut writer, &Stop::default())).await.record();
    runner.env.notice(Notice::Ran(Arc::clone(&record)));
    let warnings = record.log.iter().filter(|it| it.level == LogLevel::Warn);
    application.note_hook_warnings(
        warnings.map(|it| shown::secrets_of(&record, false).mask_text(&format!("hook '{hook}': {}", it.message))),
    );
    let Err(refusal) = verdict else { return Ok(writer.edits) };
    let is_rejected = match &refusal {
        Refusal::Run(_) => is_synchronised && matches!(record.end, RunEnd::HookError(_) | RunEnd::Trap { .. }),
        refusal => !refusal.is_outage(),
    };
    let failure = refusal.into_masked(&shown::secrets_of(&record, false));
    Err(if is_rejected { EditError::Rejected(failure) } else { EditError::Unavailable(failure) })
}
