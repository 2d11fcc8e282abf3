//! Passes the output of the templates through the package's `afterRender` hooks, and then through each attachment.

use std::sync::Arc;

use barbless_domain::application::Intent;
use barbless_domain::attachment::draft::{Change, Draft, Edits, commit};
use barbless_domain::attachment::patch::Patch;
use barbless_domain::attachment::{Attachment, Content};
use barbless_domain::hook::Stage;
use barbless_domain::reason::Code;
use barbless_domain::release::{Rendered, without_lists};

use super::Release;
use crate::reconciler::hooks::after_render::{self, EditError, RenderInput};
use crate::reconciler::package::LoadedPackage;

/// One editor of the rendered objects.
pub(super) enum Step<'a> {
    Patch(&'a Attachment, &'a Patch),
    Hook(&'a LoadedPackage, &'a str),
}

/// The editors of a package, in order.
pub(super) fn steps<'a>(package: &'a Arc<LoadedPackage>, intent: &Intent) -> Vec<Step<'a>> {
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
            steps.push(Step::Patch(attachment, patch));
        }
        steps.extend(package.into_iter().flat_map(hooks));
    }
    steps
}

/// The objects after all steps, and what each step has changed.
pub(super) async fn apply(
    release: &Release,
    steps: &[Step<'_>],
    input: &RenderInput<'_>,
    objects: Vec<Rendered>,
) -> Result<(Vec<Rendered>, Vec<Change>), EditError> {
    let (mut objects, mut changes) = (without_lists(objects), Vec::new());
    for step in steps {
        let (edits, by) = match *step {
            Step::Hook(package, hook) => {
                let edits = Box::pin(after_render::run(&release.runner, package, hook, input, &objects)).await?;
                (edits, format!("hook '{hook}'"))
            }
            Step::Patch(attachment, patch) => {
                let edits;
                (objects, edits) = patched(release, attachment, patch.clone(), objects).await?;
                (edits, attachment.name.clone())
            }
        };
        release.env.instance.redactor.add_rendered(edits.values().flatten());
        changes.extend(commit(&mut objects, edits, &by));
    }
    Ok((objects, changes))
}

async fn patched(
    release: &Release,
    attachment: &Attachment,
    patch: Patch,
    objects: Vec<Rendered>,
) -> Result<(Vec<Rendered>, Edits), EditError> {
    let namespace = release.env.id.namespace().to_owned();
    let work = release.env.services.sandbox.share().spawn_blocking(move || {
        let mut draft = Draft::new(&namespace, objects.iter().map(|it| &it.object));
        let edits = patch.apply(&mut draft).map(|()| draft.into_edits());
        edits.map(|edits| (objects, edits))
    });
    let result = work.await.map_err(|error| EditError::Unavailable(Code::InternalError.failure(error.to_string())))?;
    result.map_err(|failure| EditError::Rejected(attachment.locate(failure)))
}
