//! The parts that `tests/run --with` and `--all` add to the default tests.
//!
//! An ignored test names its part in its reason, as in `#[ignore = "programs: needs Helm"]`.

use std::collections::BTreeSet;
use std::process::Command;

use super::sample;

/// The variable with the comma-separated parts.
const PARTS: &str = "BARBLESS_PARTS";
/// Limits all passes to the tests whose names contain one of these comma-separated texts.
const ONLY: &str = "BARBLESS_ONLY";
/// Not empty for `tests/run --sample`.
const SAMPLE: &str = "BARBLESS_SAMPLE";
const RUNNER: &str = "targets::passes";

/// `tests/run --help` describes these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Faults,
    Go,
    Model,
    Programs,
    Python,
    Real,
    RealAll,
    Sweeps,
    TypeScript,
}

impl Part {
    fn parse(name: &str) -> Result<Self, String> {
        Ok(match name {
            "faults" => Self::Faults,
            "go" => Self::Go,
            "model" => Self::Model,
            "programs" => Self::Programs,
            "python" => Self::Python,
            "real" => Self::Real,
            "real-all" => Self::RealAll,
            "sweeps" => Self::Sweeps,
            "typescript" => Self::TypeScript,
            _ => return Err(format!("there is no part '{name}'; `tests/run --help` lists the parts")),
        })
    }
}

/// The tests of one run.
#[derive(Debug, Default)]
pub(super) struct Selection {
    parts: BTreeSet<Part>,
    /// Only tests with certain names are considered.
    pub(super) is_filtered: bool,
    /// See [`sample`].
    pub(super) is_sample: bool,
    /// The tests that are not ignored.
    pub(super) default: Vec<String>,
    /// The ignored tests of the chosen parts.
    pub(super) added: Vec<String>,
    /// The other ignored tests.
    pub(super) left_out: Vec<String>,
    /// The names of their parts.
    pub(super) left_out_parts: BTreeSet<String>,
}

/// A test of this binary, with the reason if it is ignored.
type Listed = (String, Option<String>);

impl Selection {
    pub(super) fn from_environment() -> Self {
        let variable = |name| std::env::var(name).unwrap_or_default();
        let selection = Self::new(list_tests(), &variable(PARTS), &variable(ONLY), !variable(SAMPLE).is_empty());
        selection.unwrap_or_else(|error| panic!("{error}"))
    }

    fn new(tests: Vec<Listed>, parts: &str, only: &str, is_sample: bool) -> Result<Self, String> {
        let parts = parts.split_terminator(',').map(Part::parse).collect::<Result<_, _>>()?;
        let mut selection = Self { parts, is_filtered: !only.is_empty(), is_sample, ..Self::default() };
        for (name, reason) in tests {
            let part = reason.as_deref().map(part_of).transpose().map_err(|error| format!("{name}: {error}"))?;
            match part {
                _ if !only.split(',').any(|text| name.contains(text)) => {}
                None => selection.default.push(name),
                Some((Part::Sweeps, _)) if is_sample && !sample::has_sweep(&name) => selection.left_out.push(name),
                Some((part, _)) if selection.has(part) => selection.added.push(name),
                Some((_, part_name)) => {
                    selection.left_out.push(name);
                    selection.left_out_parts.insert(part_name.to_owned());
                }
            }
        }
        Ok(selection)
    }

    pub(super) fn has(&self, part: Part) -> bool {
        self.parts.contains(&part)
    }
}

/// The part of an ignored test, and its name.
fn part_of(reason: &str) -> Result<(Part, &str), String> {
    let (name, _) = reason.split_once(": ").ok_or(r#"write #[ignore = "PART: REASON"]"#)?;
    Ok((Part::parse(name)?, name))
}

/// All tests except the runner. The harness prints the reason of an ignored test only when it is asked to run it.
fn list_tests() -> Vec<Listed> {
    let harness = |arguments: &[&str]| {
        let output = Command::new(std::env::current_exe().unwrap()).args(arguments).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let names = |list: &str| Vec::from_iter(list.lines().filter_map(|it| it.strip_suffix(": test")).map(str::to_owned));
    let ignored = names(&harness(&["--list", "--format=terse", "--ignored"]));
    let mut arguments = vec!["--exact", "--color=never", "--format=pretty"];
    arguments.extend(ignored.iter().map(String::as_str));
    let results = harness(&arguments);
    let reason_of = |name: &String| {
        let prefix = format!("test {name} ... ignored, ");
        results.lines().find_map(|line| line.strip_prefix(&prefix)).unwrap_or_default().to_owned()
    };

    let mut tests = names(&harness(&["--list", "--format=terse"]));
    tests.retain(|name| name != RUNNER);
    tests.into_iter().map(|name| (name.clone(), ignored.contains(&name).then(|| reason_of(&name)))).collect()
}

#[test]
fn parts_and_names_select_the_ignored_tests() {
    let tests = [("a::plain", None), ("a::helm", Some("programs: needs Helm")), ("b::go", Some("go: needs Go"))];
    let tests = tests.map(|(name, reason)| (name.to_owned(), reason.map(str::to_owned)));
    for (parts, only, expected) in [
        ("", "", ["a::plain", "", "a::helm b::go", "go programs"]),
        ("go,faults", "", ["a::plain", "b::go", "a::helm", "programs"]),
        ("go", "a::", ["a::plain", "", "a::helm", "programs"]),
        ("go,programs", "helm,go", ["", "a::helm b::go", "", ""]),
    ] {
        let selection = Selection::new(tests.to_vec(), parts, only, false).unwrap();
        let parts = Vec::from_iter(selection.left_out_parts);
        assert_eq!([selection.default, selection.added, selection.left_out, parts].map(|it| it.join(" ")), expected);
    }
}

#[test]
fn a_sample_has_some_sweeps_and_every_model_test() {
    let [whole, sample] = [false, true].map(|it| Selection::new(list_tests(), "model,sweeps", "", it).unwrap().added);
    let model = Selection::new(list_tests(), "model", "", false).unwrap().added;
    assert!(model.iter().all(|it| sample.contains(it)));
    assert!(model.len() < sample.len() && sample.len() < whole.len(), "{sample:?}");
}

#[test]
fn an_ignored_test_without_a_part_is_an_error() {
    for (reason, advice) in [("", "PART: REASON"), ("too slow", "PART: REASON"), ("helm: needs it", "no part 'helm'")] {
        let error = Selection::new(vec![("a".to_owned(), Some(reason.to_owned()))], "", "b", false).unwrap_err();
        assert!(error.starts_with("a: ") && error.contains(advice), "{error}");
    }
}

#[test]
fn the_parts_of_all_select_every_test() {
    let help = Command::new(crate::support::root().join("tests/run")).arg("--help").output().unwrap();
    let help = String::from_utf8(help.stdout).unwrap();
    let rows = help.split_once("Parts:\n").unwrap().1.lines().take_while(|line| !line.is_empty());
    let parts = Vec::from_iter(rows.map(|row| row.split_whitespace().next().unwrap()));
    let selection = Selection::new(list_tests(), &parts.join(","), "", false).unwrap();
    assert_eq!(selection.left_out, Vec::<String>::new());
    assert!(selection.added.iter().any(|name| name == "languages::typescript_conforms"));
}
