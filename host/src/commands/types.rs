//! `barbless types`: writes the declarations that a script needs in an editor and for `tsc`.

use std::fs;

use barbless_engine::report::{Exit, Report};
use barbless_package::reason::Code;

use crate::cli::authoring::Types;
use crate::output;

/// The name and the text of the declarations.
pub(super) const DECLARATIONS: (&str, &str) = ("barbless.d.ts", include_str!("../../typescript/types/barbless.d.ts"));
const CONFIGURATION: (&str, &str) = ("tsconfig.json", include_str!("../../typescript/types/tsconfig.script.json"));

pub(super) fn command(args: &Types) -> Result<Exit, Report> {
    let write = |(name, text): (&str, &str)| {
        let path = args.folder.join(name);
        fs::write(&path, text).map_err(|error| {
            Report::of(Code::FileUnwritable.as_str(), &error)
                .at(path.display().to_string())
                .hint("pass the folder of the scripts")
        })?;
        output::print(&format!("wrote {}\n", path.display()))
    };
    let is_own = |text: String| text.lines().next() == DECLARATIONS.1.lines().next();
    let path = args.folder.join(DECLARATIONS.0);
    if path.exists() && !fs::read_to_string(&path).is_ok_and(is_own) {
        let report = Report::new(Code::FileUnwritable.as_str(), "it has other contents, which would be lost");
        return Err(report.at(path.display().to_string()).hint("rename or delete it"));
    }
    write(DECLARATIONS)?;
    if args.folder.join(CONFIGURATION.0).exists() {
        output::tell(
            "tsconfig.json is unchanged. It must include barbless.d.ts, and neither the library `dom` nor the types of Node.js",
        );
    } else {
        write(CONFIGURATION)?;
    }
    Ok(Exit::Ok)
}
