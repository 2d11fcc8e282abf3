//! `barbless new`: writes a package from the files in `host/scaffold`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use barbless_engine::bundle;
use barbless_engine::report::{self, Exit, Report};
use barbless_package::package::module::values_key;
use barbless_package::package::{MANIFEST, PackageSource};
use barbless_package::reason::Code;
use include_dir::{Dir, DirEntry, include_dir};

use crate::cli::authoring::{Language, New};
use crate::output::print;

static SCAFFOLD: Dir<'_> = include_dir!("$CARGO_MANIFEST_DIR/scaffold");

type Files = BTreeMap<PathBuf, Vec<u8>>;

const OPEN: &str = "x-kubernetes-preserve-unknown-fields: true\n";
/// The input of the Go scaffold's unit test.
const GO_VALUES: &str = r#"{"greetingName": "Ada"}"#;

pub(super) fn command(args: &New) -> Result<Exit, Report> {
    let shown = args.folder.display().to_string();
    let refuse = |why: &str| Report::new(Code::BadArguments.as_str(), why).at(&shown);
    if args.folder.symlink_metadata().is_ok() && !args.folder.read_dir().is_ok_and(|mut it| it.next().is_none()) {
        return Err(refuse("it already exists").hint("choose another name"));
    }
    let name = args.folder.file_name().and_then(|it| it.to_str()).unwrap_or_default();
    barbless_package::identity::dns_label("package name", name).map_err(|error| refuse(&error.to_string()))?;
    let files = files(args, name)?;
    let manifest = String::from_utf8_lossy(files.get(Path::new(MANIFEST)).map_or(&[], Vec::as_slice));
    PackageSource::new().with(MANIFEST, &manifest).manifest().map_err(|it| Report::from(report::failure_of(&it)))?;
    for (path, bytes) in files {
        let path = args.folder.join(path);
        let written = path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(&path, bytes));
        written
            .map_err(|error| Report::of(Code::BuildOutputUnwritable.as_str(), &error).at(path.display().to_string()))?;
    }
    let mut steps = Vec::new();
    let tidy = || Command::new("go").args(["mod", "tidy"]).current_dir(args.folder.join("hooks/go")).status();
    if args.lang == Language::Go && !tidy().is_ok_and(|status| status.success()) {
        steps.push(format!("go -C {shown}/hooks/go mod tidy    # needs Go: https://go.dev/dl/"));
    }
    steps.extend([format!("barbless build {shown}"), format!("barbless test {shown}")]);
    steps.extend(args.from_chart.as_ref().map(|_| format!("barbless permissions {shown} --write")));
    steps.push(match args.module {
        true => format!("barbless lint {shown}    # to run it, put it in PLATFORM/modules/, enable it, and run barbless dev PLATFORM"),
        false => format!("barbless dev {shown} --once"),
    });
    print(&format!("created {shown}. Next:\n  {}\n", steps.join("\n  "))).map(|()| Exit::Ok)
}

fn files(args: &New, name: &str) -> Result<Files, Report> {
    let mut files = Files::new();
    let mut version = "0.1.0".to_owned();
    if let Some(chart) = &args.from_chart {
        version = crate::local_package::manifest(chart)?.version.to_string();
        let source = bundle::read_application(chart)?;
        if !source.is_bare_chart() {
            let report =
                Report::new(Code::BadArguments.as_str(), "--from-chart needs a Helm chart without a package manifest");
            return Err(report.at(chart.display().to_string()));
        }
        files.extend(source.iter().map(|(path, bytes)| (path.into(), bytes.to_vec())));
    }
    let (key, is_chart) = (values_key(name), args.from_chart.is_some());
    let when = |condition: bool, text: &str| if condition { text.to_owned() } else { String::new() };
    let object = if args.deckhouse { "d8a-{{ .Application.Instance.Name }}" } else { "{{ .Release.Name }}" };
    let is_plain = !args.module && !args.deckhouse;
    let placeholders = [
        ("@NAME@", name.to_owned()),
        ("@VERSION@", version),
        ("@SDK_VERSION@", env!("CARGO_PKG_VERSION").to_owned()),
        ("@TYPE@", if args.module { "Module" } else { "Application" }.to_owned()),
        ("@OBJECT@", object.to_owned()),
        ("@KEY@", when(args.module, &format!("{key}."))),
        ("@PYTHON_KEY@", when(args.module, &format!("[\"{key}\"]"))),
        ("@GO_VALUES@", if args.module { format!(r#"{{"{key}": {GO_VALUES}}}"#) } else { GO_VALUES.to_owned() }),
        ("@GO_KIND@", when(!args.module, "Application")),
        ("@RELEASE_NAME@", when(is_plain, "releaseName: instance\n")),
        ("@OPEN_SETTINGS@", when(is_chart, OPEN)),
        // So that `values.yaml` can have any key.
        ("@OPEN_VALUES@", when(is_plain, OPEN)),
    ];
    let mut add = |root: &Dir<'_>, from: &str, to: &str| {
        for (path, text) in root.get_dir(from).map(texts).unwrap_or_default() {
            let path = Path::new(to).join(path.strip_prefix(from).unwrap_or(path));
            // The suffix keeps cargo, Go and git from taking the scaffold for a project.
            let path = if path.extension().is_some_and(|it| it == "in") { path.with_extension("") } else { path };
            let text = placeholders.iter().fold(text.to_owned(), |text, (name, value)| text.replace(name, value));
            files.entry(path).or_insert(text.into_bytes());
        }
    };
    add(&SCAFFOLD, "package", "");
    match args.lang {
        Language::Go => add(&SCAFFOLD, "go", ""),
        Language::Python => add(&SCAFFOLD, "python", ""),
        Language::Typescript => {
            add(&SCAFFOLD, "typescript", "");
            add(&crate::build::typescript::TOOLS, "sdk", "hooks/typescript/barbless");
            let (name, text) = super::types::DECLARATIONS;
            files.insert(Path::new("hooks/typescript").join(name), text.into());
        }
        Language::Rust => {
            add(&SCAFFOLD, "rust", "");
            add(&SCAFFOLD, "rust-sdk", "hooks/rust/barbless-sdk");
            let wit = Path::new("hooks/rust/barbless-sdk/wit");
            files.extend(barbless_sandbox::WIT_FILES.map(|(name, text)| (wit.join(name), text.into())));
        }
    }
    Ok(files)
}

fn texts<'a>(folder: &'a Dir<'a>) -> Vec<(&'a Path, &'a str)> {
    let of = |entry: &'a DirEntry<'a>| match entry {
        DirEntry::Dir(inner) => texts(inner),
        DirEntry::File(file) => Vec::from_iter(file.contents_utf8().map(|text| (file.path(), text))),
    };
    folder.entries().iter().flat_map(of).collect()
}
