//! Runs the attachments of an input on objects that another program has rendered.

use std::sync::Arc;

use barbless_lifecycle::pipeline::{App, Order};
use barbless_package::failure::Failure;
use barbless_package::hook::{Binding, Stage};
use barbless_package::reason::Code;
use barbless_package::values::digest;
use barbless_release::application::ApplicationInput;
use barbless_release::release::Rendered;

use super::dry_run::{DryRunLoop, Goal};
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::services::Services;
use crate::reconciler::hooks::after_render::RenderInput;
use crate::reconciler::patch_collector::render::Editable;
use crate::reconciler::release::after_render;

/// The objects after the patches and `afterRender` hooks.
///
/// # Errors
/// If an attachment fails, or has a hook with another binding. The failure is not redacted.
pub async fn post_render(
    services: Arc<Services>,
    instance: Instance,
    input: ApplicationInput,
    objects: Vec<Rendered>,
) -> Result<Vec<Rendered>, Failure> {
    let mut run = DryRunLoop::new(services, instance, input, Goal::Load);
    run.proceed(Order::EnsureCrds).await?;
    let parts = &run.performer.parts;
    let package = parts.packages.current()?;
    let is_other = |it: &Binding| !matches!(it, Binding::Lifecycle { stage: Stage::AfterRender, .. });
    if let Some((_, hook)) = package.all_hooks().find(|(_, it)| it.declaration.bindings.iter().any(is_other)) {
        return Err(Code::BadBinding
            .failure(format!(
                "hook '{}' has a binding other than afterRender, which a post-renderer cannot run",
                hook.name()
            ))
            .hint("remove that binding, or use `barbless install --attach`, which runs all of them"));
    }
    let instance = &parts.env.instance;
    let objects = Editable::new(Vec::new(), objects);
    instance.redactor.add_rendered(objects.all.iter().map(|it| &it.object));
    let seed = digest(&instance.seed()?.0.as_slice().into());
    let render = RenderInput { computed: parts.packages.documents(), now_unix_ms: instance.now().0, seed: &seed };
    let steps = after_render::steps(&package, &run.state.read(App::intent));
    let (edited, _) = Box::pin(after_render::apply(&parts.release, &steps, &render, objects)).await?;
    Ok(edited.all)
}
