//! `barbless package build`, `push` and `pull`. Each prints one line for a bundle: its name and its digest.

use std::fs;
use std::path::Path;

use barbless_catalog::image::{Image, Part, digest};
use barbless_catalog::layout::{Layout, unwritable};
use barbless_catalog::pull::by_tag;
use barbless_catalog::push::{self, Bundle};
use barbless_catalog::registry::{NOT_FOUND, Registry};
use barbless_catalog::{scan, signature};
use barbless_engine::bundle;
use barbless_engine::report::{Exit, Report, failure_of};
use barbless_package::catalogue::repository::{Access, Credentials};
use barbless_package::catalogue::{LOCAL, VersionId, metadata};
use barbless_package::failure::Failure;
use barbless_package::package::module::folder::Folder;
use barbless_package::package::{Package, PackageSource, PackageType};
use barbless_package::reason::Code;
use barbless_template::{Files, Input, check_values};

use crate::cli::package::{Command, Login, Pull, Push};
use crate::output;
use crate::source::credentials;

/// Runs the command.
pub(crate) async fn run(command: &Command) -> Result<Exit, Report> {
    let done = match command {
        Command::Build(args) => {
            crate::local_package::build_all_hooks(&args.package, &crate::ui::Ui::new(true))?;
            let bundle = bundle_of(&args.package, args.include_sensitive_files).await?;
            // The next build would pack this one.
            let absolute = |path: &Path| std::path::absolute(path).unwrap_or_default();
            if let Ok(inner) = absolute(&args.output).strip_prefix(absolute(&args.package))
                && !inner.starts_with("target")
                && (bundle.files.is_chart() || !inner.to_string_lossy().starts_with('.'))
            {
                return Err(usage("the output is inside the package").hint("write to target/, or beside the package"));
            }
            Layout(args.output.clone()).add(&bundle.id, &bundle.image, &[])?;
            tell("", &bundle)
        }
        Command::Push(args) => Box::pin(publish(args)).await,
        Command::Pull(args) => Box::pin(pull(args)).await,
    };
    done.map(|()| Exit::Ok)
        .map_err(|report| if report.code == NOT_FOUND { report.exit(Exit::NotFound) } else { report })
}

async fn publish(args: &Push) -> Result<(), Report> {
    if let Some(channel) = args.channel.iter().find(|it| !scan::is_name(it)) {
        return Err(
            usage(&format!("{channel:?} is not a valid channel name")).hint("for example stable or early-access")
        );
    }
    let registry = Registry::for_push(access(&args.registry, &args.login)?)?;
    let send = async |bundle: Bundle| {
        if VersionId::discovered(LOCAL, bundle.id.package(), &bundle.id.tag()).is_none() {
            tracing::warn!(tag = bundle.id.tag(), "scans find only versions of the form vMAJOR.MINOR.PATCH");
        }
        push::push(&registry, &bundle, &args.channel, args.force).await?;
        tell(&format!("{}/", registry.access.address()), &bundle)
    };
    let Some(layout) = Layout::at(&args.source) else {
        crate::local_package::check_hooks(&args.source)?;
        let bundle = bundle_of(&args.source, args.include_sensitive_files).await?;
        super::lint::tell_findings(&args.source).await;
        return send(bundle).await;
    };
    let mut bundles = layout.bundles()?;
    if bundles.is_empty() {
        return Err(Report::new(NOT_FOUND, "the layout has no entry named PACKAGE:vVERSION")
            .at(args.source.display().to_string()));
    }
    // A channel ends at the highest version of each package.
    bundles.sort();
    for (id, digest) in bundles {
        let bundle = checked(Image::read(&layout, "", Part::Manifest(&digest)).await?.0, Some(&id)).await?;
        send(Bundle { signatures: layout.signatures(&digest).await?, ..bundle }).await?;
    }
    Ok(())
}

async fn pull(args: &Pull) -> Result<(), Report> {
    let (named, pin) =
        args.reference.split_once('@').map_or((args.reference.as_str(), None), |(named, pin)| (named, Some(pin)));
    let parts = named.rsplit_once('/').and_then(|(address, last)| Some((address, last.split_once(':')?)));
    let Some((address, (package, tag))) = parts.filter(|(_, (package, _))| scan::is_name(package)) else {
        return Err(usage("the reference is not HOST/PATH/PACKAGE:VERSION")
            .hint("for example registry.example.com/packages/shop:v1.2.3"));
    };
    let registry = Registry::new(access(address, &args.login)?)?;
    let id = match scan::is_name(tag) {
        true => scan::channel(&registry, package, tag).await?,
        false => VersionId::new(None, package, &tag.replace('_', "+"))?,
    };
    let (image, root) = match pin {
        Some(pin) => Image::read(&registry, package, Part::Manifest(pin)).await?,
        None if scan::is_name(tag) => Image::read(&registry, package, Part::Tag(&id.tag())).await?,
        None => Box::pin(by_tag(&registry, package, tag)).await?,
    };
    let mut bundle = checked(image, Some(&id)).await?;
    if !args.unpack {
        let subject = digest(&bundle.image.manifest);
        let found = Box::pin(signature::find(&registry, package, &subject)).await;
        if let Some(problem) = found.problem {
            tracing::warn!("signatures may be missing from the layout: {}", problem.message);
        }
        if root != subject && found.signatures.is_empty() {
            tracing::warn!(
                "only one manifest of the index is copied, without signatures of the index; sign with --recursive"
            );
        }
        bundle.signatures = found.signatures;
        Layout(args.output.clone()).add(&id, &bundle.image, &bundle.signatures)?;
    } else if fs::read_dir(&args.output).is_ok_and(|mut entries| entries.next().is_some()) {
        // A link in it could lead a file elsewhere.
        return Err(usage("the folder is not empty")
            .at(args.output.display().to_string())
            .hint("unpack into a new folder"));
    } else {
        for (path, bytes) in bundle.files.iter() {
            let path = args.output.join(path);
            let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&path, bytes));
            written.map_err(|error| unwritable(&path, &error))?;
        }
    }
    tell("", &bundle)
}

async fn bundle_of(folder: &Path, include_sensitive_files: bool) -> Result<Bundle, Report> {
    let source = match bundle::chart::is_chart(folder) {
        true => bundle::chart::read(folder)?,
        false => bundle::without_ignored(&bundle::read(folder)?)?,
    };
    if source.is_chart() {
        if !include_sensitive_files {
            bundle::credentials::check(&source).map_err(|report| report.at(folder.display().to_string()))?;
        }
        warn_if_unusable(&source);
    }
    let bundle = checked(Image::of(&source)?, None).await;
    bundle.map_err(|failure| Report::from(failure).at(folder.display().to_string()))
}

/// Catches a forgotten `helm dependency build`. Only a warning: other settings or another cluster may load the chart.
fn warn_if_unusable(chart: &PackageSource) {
    let files = Files(chart.iter().map(|(path, bytes)| (path.to_owned(), bytes.to_vec())).collect());
    let input = Input { skip_schema_validation: true, ..Input::first(&files, "release-name", "default") };
    if let Err(error) = check_values(&input) {
        tracing::warn!("the chart does not load with its default values: {error}");
    }
}

/// Checks an image as a scan will.
async fn checked(image: Image, expected: Option<&VersionId>) -> Result<Bundle, Failure> {
    let files = image.clone().unpack().await?;
    expected.map_or(Ok(()), |id| metadata::confirm(id, &files))?;
    let package = Package::load(files.clone()).map_err(|problems| failure_of(&problems))?;
    for warning in barbless_package::package::deckhouse::ignored::warnings(&package) {
        tracing::warn!("{warning}");
    }
    let mut id = VersionId::new(None, &package.manifest.name, &package.manifest.version.to_string())?;
    if package.manifest.package_type == PackageType::Application {
        metadata::describe(&package, files.get(metadata::CHANGELOG))?;
    } else {
        if expected.is_none() && id.tag() == "v0.0.0" {
            return Err(Code::BadVersion.failure("the module has no version").hint("set `version` in its manifest"));
        }
        id = expected.cloned().unwrap_or(id);
        let loaded = Folder::load_module(id.package(), id.version(), files.clone(), &PackageSource::new(), "", None);
        loaded.map_err(|problems| failure_of(&problems))?;
    }
    Ok(Bundle { id, image, files, signatures: Vec::new() })
}

fn access(address: &str, login: &Login) -> Result<Access, Report> {
    let access =
        Access::to(address.trim_start_matches("oci://")).map_err(|failure| Report::from(failure).exit(Exit::Usage))?;
    let ca = credentials::read_ca(login.ca_file.as_deref())?;
    let credentials = match &login.username {
        Some(user) => Some(Credentials { user: user.clone(), password: credentials::read_password()? }),
        None => credentials::of_docker(&access)?,
    };
    Ok(Access { plain_http: login.plain_http, ca, credentials, ..access })
}

fn tell(prefix: &str, Bundle { id, image, signatures, .. }: &Bundle) -> Result<(), Report> {
    if !signatures.is_empty() {
        output::tell(&format!("signatures copied: {}", signatures.len()));
    }
    output::print(&format!("{prefix}{}:{}@{}\n", id.package(), id.tag(), digest(&image.manifest)))
}

fn usage(message: &str) -> Report {
    Report::new(Code::BadArgument.as_str(), message)
}
