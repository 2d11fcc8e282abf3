//! `barbless build`

use barbless_engine::bundle::platform;
use barbless_engine::report::{Exit, Report};
use barbless_package::reason::Code;

use crate::output::print;
use crate::{build, local_package};

pub(super) fn command(args: &crate::cli::Build) -> Result<Exit, Report> {
    if args.package.is_file() {
        let report =
            Report::new(Code::PackageNotFound.as_str(), "this is a file").at(args.package.display().to_string());
        return Err(report.hint("pass the folder of the package"));
    }
    let options =
        build::Options { force: args.force, target_dir: args.target_dir.clone(), ..build::Options::default() };
    let folders = match !args.crates && platform::is_platform(&args.package) {
        true => platform::packages(&args.package)?,
        false => vec![args.package.clone()],
    };
    let build = if args.crates { build::build_crates } else { build::build_package };
    let mut built = Vec::new();
    for folder in &folders {
        build::overlooked::warnings(folder).iter().for_each(|it| tracing::warn!("{it}"));
        built.extend(build(folder, &options).map_err(|error| local_package::build_report(&error))?);
    }
    for one in &built {
        let how = if one.skipped { "up to date".to_owned() } else { format!("{:.1} s", one.seconds) };
        print(&format!("{}\t{} bytes\t{}\t{how}\n", one.component.display(), one.bytes, one.digest))?;
    }
    if built.is_empty() {
        tracing::warn!(folder = %args.package.display(), "there is nothing to build: hooks/ has no Rust crate, Go module on module-sdk, Python script or TypeScript project");
    }
    Ok(Exit::Ok)
}
