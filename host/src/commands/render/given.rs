//! Values that the user gives: files, then the `--set` family, in Helm's order.

use std::cell::Cell;
use std::io::Read as _;
use std::path::Path;

use barbless_domain::reason::Code;
use barbless_engine::report::{Exit, Report};
use barbless_engine::{bundle, files};
use barbless_template::{self as template, Assigned};
use serde_json::{Map, Value};

use crate::cli::Render;

/// Bytes of one file of values.
const FILE_BYTES: u64 = 4 * 1024 * 1024;

/// Values of a chart: YAML as Helm reads it.
pub(super) fn values(args: &Render) -> Result<Map<String, Value>, Report> {
    let mut given = Map::new();
    for path in &args.values {
        let place = path.display().to_string();
        let text = text_of(path)?;
        let more = template::read_values(&place, &text, &template::Limits::default())
            .map_err(|error| super::report(&error).exit(Exit::Usage))?;
        template::merge(&mut given, more);
    }
    assign(args, &mut given)?;
    Ok(given)
}

/// Settings of a package: YAML as Kubernetes reads it.
pub(super) fn settings(args: &Render) -> Result<Map<String, Value>, Report> {
    let mut given = Map::new();
    for path in &args.values {
        match files::read_argument(path)? {
            Value::Object(more) => template::merge(&mut given, more),
            Value::Null => {}
            _ => {
                let report = Report::new(Code::BadSettings.as_str(), "settings must be a map");
                return Err(report.at(path.display().to_string()));
            }
        }
    }
    assign(args, &mut given)?;
    Ok(given)
}

fn assign(args: &Render, given: &mut Map<String, Value>) -> Result<(), Report> {
    // The template library passes on words only, so how it ends is kept beside them.
    let missing = Cell::new(false);
    let read = |name: &str| {
        text_of(Path::new(name)).map_err(|report| {
            missing.set(report.exit == Exit::NotFound);
            format!("{name}: {}", report.message)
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

/// The text of a file, or of standard input for `-`.
fn text_of(path: &Path) -> Result<String, Report> {
    let place = path.display().to_string();
    let bytes = if path == Path::new("-") {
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
