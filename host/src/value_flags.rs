//! Values that the user gives: files, then the `--set` family, in Helm's order.

use std::cell::Cell;
use std::io::Read as _;
use std::path::Path;

use barbless_engine::report::{Exit, Report};
use barbless_engine::{bundle, process};
use barbless_package::reason::Code;
use barbless_package::values::sensitive::{REDACTED, has_placeholder};
use barbless_release::release::integers::{self, Integers};
use barbless_template::{self as template, Assigned};
use serde_json::{Map, Value};

use crate::cli::ValueFlags;
use crate::source;

/// Bytes of one file of values.
const FILE_BYTES: u64 = 4 * 1024 * 1024;

/// The merged value flags.
#[derive(Debug)]
pub(crate) struct GivenValues {
    /// For `spec.settings`. Nulls are kept.
    pub(crate) settings: Map<String, Value>,
    /// For `spec.integerSettings`: the whole numbers of `--set`.
    pub(crate) integers: Integers,
}

impl ValueFlags {
    /// The values for the chart or package at this path.
    pub(crate) fn read_for(&self, package: &Path) -> Result<GivenValues, Report> {
        let mut settings =
            if bundle::chart::is_chart(package) { self.chart_values()? } else { self.package_settings()? };
        settings.values_mut().for_each(restore_integers);
        refuse_redacted(&settings)?;
        let mut assigned = Map::new();
        assign(&Self { set: self.set.clone(), ..Self::default() }, &mut assigned)?;
        let integers = integers::remaining(&assigned.into(), &settings.clone().into());
        Ok(GivenValues { settings, integers })
    }

    /// Values with Helm's types: numbers are floats, except the whole numbers of `--set`.
    fn chart_values(&self) -> Result<Map<String, Value>, Report> {
        let mut given = Map::new();
        for path in &self.values {
            let more = template::read_values(&source::shown(path), &text_of(path)?, &template::Limits::default());
            let more = more.map_err(|error| {
                let report = Report::new(error.code(), error.to_string()).exit(Exit::Usage);
                Report { hint: error.hint().map(str::to_owned), ..report }
            })?;
            template::merge(&mut given, more);
        }
        assign(self, &mut given)?;
        Ok(given)
    }

    /// Settings of a package: YAML as Kubernetes reads it.
    fn package_settings(&self) -> Result<Map<String, Value>, Report> {
        let mut given = Map::new();
        for path in &self.values {
            let bad = |code: &str, why: &str| Report::new(code, why).at(source::shown(path));
            let document = barbless_yaml::from_str(&text_of(path)?, barbless_yaml::kubectl_options());
            match document.map_err(|error| bad(Code::BadYaml.as_str(), &error.to_string()).exit(Exit::Usage))? {
                Value::Object(more) => template::merge(&mut given, more),
                Value::Null => {}
                _ => return Err(bad(Code::BadSettings.as_str(), "settings must be an object")),
            }
        }
        assign(self, &mut given)?;
        Ok(given)
    }
}

/// The output of `barbless get values` must not replace a password.
fn refuse_redacted(settings: &Map<String, Value>) -> Result<(), Report> {
    let Some((key, _)) = settings.iter().find(|(_, value)| has_placeholder(value)) else { return Ok(()) };
    Err(Report::new(
        Code::BadSettings.as_str(),
        format!("the value of '{key}' contains {REDACTED} in place of a secret"),
    )
    .hint("print the values with --show-secrets, or keep them with --reuse-values"))
}

/// Writes `2.0` as `2`, as the API server does, so that stored settings compare equal to given ones.
fn restore_integers(value: &mut Value) {
    const EXACT_MAX: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;
    match value {
        Value::Array(items) => items.iter_mut().for_each(restore_integers),
        Value::Object(entries) => entries.values_mut().for_each(restore_integers),
        _ => {
            if let Some(whole) =
                value.as_f64().filter(|it| value.is_f64() && it.fract() == 0.0 && it.abs() <= EXACT_MAX)
            {
                *value = Value::from(whole as i64);
            }
        }
    }
}

fn assign(args: &ValueFlags, given: &mut Map<String, Value>) -> Result<(), Report> {
    // The template library passes on words only, so how it ends is kept beside them.
    let missing = Cell::new(false);
    let read = |name: &str| {
        text_of(Path::new(name)).map_err(|report| {
            missing.set(report.exit == Exit::NotFound);
            format!("{}: {}", source::shown(Path::new(name)), report.message)
        })
    };
    let family: [(&str, &[String], Assigned<'_>); 5] = [
        ("--set-json", &args.set_json, Assigned::Json),
        ("--set", &args.set, Assigned::Typed),
        ("--set-string", &args.set_string, Assigned::Text),
        ("--set-file", &args.set_file, Assigned::File(&read)),
        ("--set-literal", &args.set_literal, Assigned::Literal),
    ];
    for (flag, lines, how) in family {
        for line in lines {
            template::assign(given, line, how).map_err(|message| {
                // The line itself may hold a secret.
                let exit = if missing.get() { Exit::NotFound } else { Exit::Usage };
                Report::new(Code::BadSet.as_str(), format!("failed parsing {flag} data: {message}")).exit(exit)
            })?;
        }
    }
    Ok(())
}

/// It has a thread and a runtime of its own, because values are read both inside and outside of one.
fn download(url: &str) -> Result<Vec<u8>, Report> {
    let work = || process::runtime()?.block_on(source::download(url, FILE_BYTES));
    let downloaded = std::thread::scope(|scope| scope.spawn(work).join());
    let downloaded = downloaded.map_err(|_| Report::new(Code::InternalError.as_str(), "the download has panicked"))?;
    downloaded.map_err(|report| {
        let exit = if report.code == Code::VersionNotFound { Exit::NotFound } else { Exit::Failed };
        Report::new(Code::FileUnreadable.as_str(), report.message).hint("check the URL, and the login in it").exit(exit)
    })
}

/// The text of a file or URL, or of standard input for `-`.
fn text_of(path: &Path) -> Result<String, Report> {
    let place = source::shown(path);
    let url = path.to_str().filter(|it| it.starts_with("http://") || it.starts_with("https://"));
    let bytes = if let Some(url) = url {
        download(url)?
    } else if path == Path::new("-") {
        let mut bytes = Vec::new();
        std::io::stdin()
            .lock()
            .take(FILE_BYTES + 1)
            .read_to_end(&mut bytes)
            .map_err(|error| Report::new(Code::FileUnreadable.as_str(), error.to_string()).at("standard input"))?;
        if bytes.len() as u64 > FILE_BYTES {
            return Err(Report::new(Code::FileTooLarge.as_str(), format!("larger than {FILE_BYTES} bytes"))
                .at("standard input"));
        }
        bytes
    } else {
        bundle::read_bounded(path, FILE_BYTES).map_err(|report| report.at(place.clone()))?
    };
    barbless_yaml::decode(&bytes)
        .map(String::from)
        .map_err(|error| Report::new(Code::NotUtf8.as_str(), error.to_string()).at(place).exit(Exit::Usage))
}
