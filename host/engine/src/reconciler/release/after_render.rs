//! Passes the output of the templates through the package's `afterRender` hooks, and then through each attachment.

use std::sync::Arc;

use barbless_package::attachment::draft::{Change, Draft, Edits, Growth, commit};
use barbless_package::attachment::patch::Patch;
use barbless_package::attachment::{Attachment, Content};
use barbless_package::hook::Stage;
use barbless_package::reason::Code;
use barbless_release::application::Intent;

use super::Release;
use crate::reconciler::hooks::after_render::{self, EditError, RenderInput};
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::patch_collector::render::Editable;

/// One editor of the rendered objects.
pub(crate) enum Step<'a> {
    /// The flag says whether a patch that matches nothing is a warning instead of an error.
    Patch(&'a Attachment, &'a Patch, bool),
    Hook(&'a LoadedPackage, &'a str),
}

/// The editors of a package, in order.
pub(crate) fn steps<'a>(package: &'a Arc<LoadedPackage>, intent: &Intent) -> Vec<Step<'a>> {
    let hooks = |package: &'a Arc<LoadedPackage>| {
        let all =
            package.hooks.iter().filter(|it| !intent.input.requests.skip_hooks.iter().any(|name| name == it.name()));
        let mut hooks =
            Vec::from_iter(all.filter_map(|it| Some((it.declaration.order_at(Stage::AfterRender)?, it.name()))));
        hooks.sort_unstable();
        hooks.into_iter().map(move |(_, name)| Step::Hook(package, name))
    };
    let mut steps = Vec::from_iter(hooks(package));
    for (attachment, package) in package.attachments.iter() {
        if let Content::Patch(patch) = &attachment.content {
            // The patch may be meant for an object that only the version of the spec has.
            steps.push(Step::Patch(attachment, patch, intent.input.is_version_rolled_back()));
        }
        steps.extend(package.into_iter().flat_map(hooks));
    }
    steps
}

/// The objects after all steps, and what each step has changed.
pub(crate) async fn apply(
    release: &Release,
    steps: &[Step<'_>],
    input: &RenderInput<'_>,
    mut objects: Editable,
) -> Result<(Editable, Vec<Change>), EditError> {
    let mut changes = Vec::new();
    let mut growth = Growth::default();
    for step in steps {
        let (edits, by) = match *step {
            Step::Hook(package, hook) => {
                let edits = Box::pin(after_render::run(&release.runner, package, hook, input, &objects)).await?;
                (edits, format!("hook '{hook}'"))
            }
            Step::Patch(attachment, patch, allows_no_match) => {
                let edits;
                (objects, edits) = patched(release, attachment, patch.clone(), allows_no_match, objects).await?;
                (edits, attachment.name.clone())
            }
        };
        growth.add(&objects.all, &edits, &by).map_err(EditError::Rejected)?;
        release.env.instance.redactor.add_rendered(edits.values().flatten());
        objects.crd_count -= edits.range(..objects.crd_count).filter(|(_, it)| it.is_none()).count();
        changes.extend(commit(&mut objects.all, edits, &by));
    }
    Ok((objects, changes))
}

async fn patched(
    release: &Release,
    attachment: &Attachment,
    patch: Patch,
    allows_no_match: bool,
    objects: Editable,
) -> Result<(Editable, Edits), EditError> {
    let namespace = release.env.id.namespace().to_owned();
    let work = release.env.services.sandbox.share().spawn_blocking(move || {
        let mut draft = Draft::new(&namespace, objects.all.iter().map(|it| &it.object)).with_crds(objects.crd_count);
        let warnings = if allows_no_match { patch.apply_where_it_matches(&mut draft) } else { patch.apply(&mut draft) };
        let edits = draft.into_edits();
        warnings.map(|warnings| (objects, edits, warnings))
    });
    let result = work.await.map_err(|error| EditError::Unavailable(Code::InternalError.failure(error.to_string())))?;
    let (objects, edits, warnings) = result.map_err(|failure| EditError::Rejected(attachment.locate(failure)))?;
    warnings.iter().for_each(|it| release.env.caution(format!("{}: {it}", attachment.name)));
    Ok((objects, edits))
}
