//! `barbless render`: what a package or a chart becomes without a cluster. Hooks run only if something is attached.

mod attached;
mod global;
mod request;
#[cfg(test)]
mod tests;

use std::path::Path;

use barbless_engine::bundle::{chart, platform};
use barbless_engine::process;
use barbless_engine::report::{Exit, Report};
use barbless_package::identity::ApplicationId;
use barbless_package::package::{MANIFEST, MODULE_MANIFEST};
use barbless_package::reason::Code;
use barbless_template as template;

pub(super) use self::attached::with_hooks;
use self::request::Request;
pub(super) use self::request::release_of_manifest;
use crate::cli::Render;
use crate::output;

/// Runs the command.
///
/// # Errors
/// A report for the user.
pub(crate) fn command(args: &Render) -> Result<Exit, Report> {
    if let Some(name) = application(args)? {
        return process::runtime()?.block_on(crate::commands::debug::render(args, name));
    }
    let chart_source = process::runtime()?.block_on(crate::source::resolve(&args.package, &args.source))?;
    let args = &Render { package: chart_source.path.clone(), ..args.clone() };
    let mut request = Request::new(args)?;
    if let Some(attachments) = args.attachments.read()? {
        attachments.write(&mut request.input.spec);
        output::print(&process::runtime()?.block_on(attached::render(args, request))?)?;
        return Ok(Exit::Ok);
    }
    let rendered = request.render()?;
    for warning in &rendered.warnings {
        tracing::warn!(warning, "rendering");
    }
    let shown = template::Shown {
        hooks: !args.no_hooks,
        tests: !args.skip_tests,
        crds: args.include_crds,
        only: &args.show_only,
    };
    let text = rendered.helm_template(&shown).map_err(|message| {
        Report::new(Code::TemplateNotFound.as_str(), message).hint(
            "use the path relative to the chart, such as templates/web.yaml; templates with no output cannot be \
                 selected",
        )
    })?;
    output::print(&text)?;
    Ok(Exit::Ok)
}

/// The application that is meant. `a/b` can be a path or a chart too; one that exists wins unless a flag of a cluster is given.
fn application(args: &Render) -> Result<Option<&str>, Report> {
    let parts = args.package.to_str().and_then(|text| text.split_once('/')).filter(|_| !args.has_local_flags());
    let is_name =
        |(namespace, name)| namespace == barbless_engine::format::MODULE || ApplicationId::new(namespace, name).is_ok();
    let id = args.package.to_str().filter(|_| parts.is_some_and(is_name));
    if !args.connection.is_given() && args.output.is_none() && !args.show_secrets {
        return Ok(id.filter(|it| !args.package.exists() && !crate::helm_config::has_repository_of(it)));
    }
    id.map(Some).ok_or_else(|| {
        Report::new(
            Code::BadArguments.as_str(),
            "cluster flags require NAMESPACE/NAME and cannot be combined with local rendering flags",
        )
        .hint("to see what other settings would do in a cluster, use barbless plan")
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Package,
    Chart,
}

fn kind(path: &Path) -> Result<Kind, Report> {
    if chart::is_archive(path) || (path.join(MANIFEST).is_file() && chart::is_chart(path)) {
        return Ok(Kind::Chart);
    }
    if path.join(MANIFEST).is_file() || path.join(MODULE_MANIFEST).is_file() {
        return Ok(Kind::Package);
    }
    if path.join("Chart.yaml").is_file() {
        return Ok(Kind::Chart);
    }
    if platform::is_platform(path) || platform::around(path).is_some() {
        return Ok(Kind::Package);
    }
    if !path.exists() {
        return Err(
            Report::new(Code::NoPackage.as_str(), "there is no such file or folder").at(path.display().to_string())
        );
    }
    Err(Report::new(Code::NoPackage.as_str(), "there is neither package.yaml nor Chart.yaml")
        .at(path.display().to_string())
        .hint("pass the folder of a package or of a Helm chart, or a packed chart (.tgz)"))
}
