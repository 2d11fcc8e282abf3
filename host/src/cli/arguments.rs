//! Rewrites a command line in Helm's form into the one that clap parses.
//!
//! Helm takes flags before the command, `--flag=false` for every switch, several files in one `-f`, and the name of a release
//! before the chart. Whatever is not known here is left for clap to report.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use barbless_engine::report::{Exit, Report};
use barbless_engine::setup::context_namespace;
use barbless_package::identity::dns_label;
use barbless_package::reason::Code;
use clap::{Arg, ArgAction, Command, CommandFactory as _};

use super::Cli;
use super::helm_flags::{self, Arity, HELM_COMMANDS, HELM_GET_PARTS, Treatment};

#[cfg(test)]
mod tests;

/// The flags that select a cluster and a namespace. Each has a value, and can precede the command.
const TARGET_FLAGS: [&str; 5] = ["-n", "--namespace", "--kube-context", "--context", "--kubeconfig"];

/// A flag with the value that belongs to it.
struct Flag {
    /// With its dashes.
    spelling: String,
    value: Option<OsString>,
    /// The ID of its argument in the command, if it has one.
    id: Option<String>,
}

/// The arguments after the names of the command and its subcommands.
#[derive(Default)]
struct Arguments {
    flags: Vec<Flag>,
    positionals: Vec<OsString>,
    /// The IDs of the arguments that a dropped flag needs, each with the error for its absence.
    required: Vec<(&'static str, Report)>,
}

/// The arguments of the process, as [`Cli`] parses them.
///
/// # Errors
/// For a flag or a command of Helm that Barbless does not have, with the way to do it.
pub fn from_helm_form(typed: Vec<OsString>) -> Result<Vec<OsString>, Report> {
    let root = Cli::command();
    let Some((program, rest)) = typed.split_first() else { return Ok(typed) };
    if rest.iter().all(|it| it.as_encoded_bytes().starts_with(b"--attach=")) && !rest.is_empty() {
        return Err(Report::new(Code::BadArguments.as_str(), "the command is missing")
            .hint("as a post-renderer of Helm 3, add --post-renderer-args=post-render before --attach")
            .exit(Exit::Usage));
    }
    let mut rest = rest.to_vec();
    let mut path = vec![&root];
    let mut names = Vec::new();
    while let Some(command) = path.last().copied().filter(|it| it.has_subcommands()) {
        let mut positions = positional_indexes(&root, command, &rest).into_iter();
        let Some(index) = positions.next() else { break };
        let name = rest[index].to_string_lossy().into_owned();
        // `get values` alone is the application of that name.
        if command.get_name() == "get" && positions.next().is_none() && !rest.iter().any(is_help) {
            break;
        }
        match command.find_subcommand(&name) {
            Some(subcommand) => path.push(subcommand),
            None if names.is_empty() && name == "version" => return Ok(vec![program.clone(), "--version".into()]),
            None if names.is_empty() && HELM_COMMANDS.contains(&&*name) => return Err(use_helm(&name)),
            None if command.get_name() == "get" && HELM_GET_PARTS.contains(&&*name) => {
                return Err(use_helm(&format!("get {name}")));
            }
            None => break,
        }
        let has_kubeconfig = rest[..index].iter().any(|it| split_flag(it).is_some_and(|(it, _)| it == "--kubeconfig"));
        if has_kubeconfig && matches!(&*name, "dev" | "devcluster") {
            // Their flag of this name overwrites the file.
            return Ok(typed);
        }
        names.push(rest.remove(index));
    }
    let Some(command) = path.last().filter(|it| !names.is_empty() && !it.is_subcommand_required_set()) else {
        return Ok(typed);
    };
    let Some(mut arguments) = Arguments::read(&root, command, rest)? else { return Ok(typed) };
    arguments.read_positionals(command, &names[0])?;
    Ok([program.clone()].into_iter().chain(names).chain(arguments.into_words()).collect())
}

impl Arguments {
    /// `None` if the command line is malformed, or asks for help.
    fn read(root: &Command, command: &Command, words: Vec<OsString>) -> Result<Option<Self>, Report> {
        let mut arguments = Self::default();
        let mut words = words.into_iter();
        while let Some(word) = words.next() {
            if word == "--" {
                arguments.positionals.extend(words.by_ref());
                break;
            }
            let Some((spelling, mut value)) = split_flag(&word) else {
                arguments.positionals.push(word);
                continue;
            };
            let Some(arity) = arity(root, command, &spelling) else {
                if command.get_name() == "test" && matches!(&*spelling, "--logs" | "--timeout") {
                    return Err(use_helm("test"));
                }
                if matches!(command.get_name(), "render" | "plan" | "dev") && arguments.positionals.len() == 2 {
                    // Without the name of the release, so that clap reports the flag and not the chart.
                    arguments.positionals.remove(0);
                    arguments.flags.push(Flag { spelling, value, id: None });
                    return Ok(Some(arguments));
                }
                return Ok(None);
            };
            if arity == Arity::Switch && !spelling.starts_with("--") && value.is_some() {
                // Several short switches in one word.
                return Ok(None);
            }
            if arity == Arity::Value && value.is_none() {
                let Some(next) = words.next().filter(|it| !it.as_encoded_bytes().starts_with(b"--")) else {
                    return Ok(None);
                };
                value = Some(next);
            }
            arguments.add_flag(root, command, &spelling, value)?;
        }
        let required = std::mem::take(&mut arguments.required);
        let is_given = |id: &str| arguments.flags.iter().any(|it| it.id.as_deref() == Some(id));
        match required.into_iter().find(|(id, _)| !is_given(id)) {
            Some((_, refusal)) => Err(refusal),
            None => Ok(Some(arguments)),
        }
    }

    fn add_flag(
        &mut self,
        root: &Command,
        command: &Command,
        spelling: &str,
        value: Option<OsString>,
    ) -> Result<(), Report> {
        if let Some(argument) = own_argument(root, command, spelling) {
            self.add_own_flag(argument, spelling, value);
            return Ok(());
        }
        let Some(flag) = helm_flags::find(command.get_name(), spelling) else {
            // A command that selects no cluster or namespace has the same result for all of them.
            return if command.get_name() == "test" { Err(use_helm("test")) } else { Ok(()) };
        };
        let text = value.as_ref().map_or("true".into(), |it| it.to_string_lossy());
        let refusal =
            |hint| Report::new(Code::BadArguments.as_str(), format!("{spelling} is not supported")).hint(hint);
        match flag.treatment {
            Treatment::NoEffect => Ok(()),
            Treatment::OnlyWith(values, _) if values.contains(&&*text) => Ok(()),
            Treatment::OnlyWith(values, hint) => {
                Err(Report { message: format!("{spelling} can only be {}", values.join(" or ")), ..refusal(hint) })
            }
            Treatment::Refused(_) | Treatment::ImpliedBy(..)
                if flag.arity == Arity::Switch && parse_bool(&text) == Some(false) =>
            {
                Ok(())
            }
            Treatment::ImpliedBy(id, hint) => {
                self.required.push((id, refusal(hint)));
                Ok(())
            }
            Treatment::Refused(hint) => Err(refusal(hint)),
            Treatment::Renamed(own) => {
                let id = own_argument(root, command, own).map(|it| it.get_id().to_string());
                self.flags.push(Flag { spelling: own.to_owned(), value, id });
                Ok(())
            }
        }
    }

    fn add_own_flag(&mut self, argument: &Arg, spelling: &str, value: Option<OsString>) {
        let id = argument.get_id().as_str();
        let flag = |value| Flag { spelling: spelling.to_owned(), value, id: Some(id.to_owned()) };
        let text = value.as_deref().and_then(OsStr::to_str);
        match (argument.get_action(), text) {
            (ArgAction::SetTrue, Some(text)) if parse_bool(text).is_some() => {
                self.flags.retain(|it| it.id.as_deref() != Some(id));
                self.flags.extend((parse_bool(text) == Some(true)).then(|| flag(None)));
            }
            (_, Some(files)) if id == "values" && !Path::new(files).exists() => {
                self.flags.extend(files.split(',').map(|file| flag(Some(file.into()))));
            }
            _ => self.flags.push(flag(value)),
        }
    }

    /// Reads the name of a release where the command has it as a flag, or with its namespace.
    fn read_positionals(&mut self, command: &Command, typed_name: &OsStr) -> Result<(), Report> {
        match (command.get_name(), self.positionals.as_slice()) {
            ("render" | "plan" | "dev", [_, _]) if self.value_of("name").is_none() => {
                let name = self.positionals.remove(0);
                self.flags.push(Flag { spelling: "--name".to_owned(), value: Some(name), id: Some("name".to_owned()) });
            }
            ("uninstall", [_, _, ..]) => {
                return Err(Report::new(Code::BadArguments.as_str(), "uninstall takes one release")
                    .hint("run it once for each, so that each has a plan of its own"));
            }
            ("test", [name]) if name.to_str().is_some_and(is_label) && !Path::new(name).exists() => {
                let name = name.to_string_lossy();
                return Err(Report::new(Code::PackageNotFound.as_str(), "there is no such folder").at(&*name).hint(format!(
                    "pass the folder of a package, or an attachment with --attach; for the tests of a release, run `helm test {name}`"
                )));
            }
            _ => {}
        }
        let names_chart =
            |it: &OsString| Path::new(it).exists() || it.to_str().is_some_and(crate::helm_config::has_repository_of);
        if command.get_name() == "render"
            && (self.value_of("name").is_some()
                || (typed_name == "template" && self.positionals.iter().any(names_chart)))
        {
            if typed_name == "template" {
                self.add_context_namespace()?;
            }
            // As in Helm, a chart is rendered without the cluster.
            self.flags
                .retain(|it| !matches!(it.id.as_deref(), Some("context" | "kubeconfig" | "as_user" | "as_group")));
        }
        let name = match command.get_name() {
            "install" | "upgrade" if self.positionals.len() == 2 => self.positionals.first_mut(),
            "uninstall" => self.positionals.first_mut(),
            "render" | "plan" | "dev" => {
                self.flags.iter_mut().rfind(|it| it.id.as_deref() == Some("name")).and_then(|it| it.value.as_mut())
            }
            _ => None,
        };
        name.and_then(take_namespace).map_or(Ok(()), |namespace| self.set_namespace(namespace))
    }

    fn add_context_namespace(&mut self) -> Result<(), Report> {
        let is_in_name = self.value_of("name").is_some_and(|it| it.as_encoded_bytes().contains(&b'/'));
        let variable = |name| std::env::var(name).ok().filter(|it| !it.is_empty());
        if is_in_name
            || self.value_of("namespace").is_some()
            || variable("BARBLESS_NAMESPACE").or(variable("HELM_NAMESPACE")).is_some()
        {
            return Ok(());
        }
        let context =
            self.value_of("context").map(|it| it.to_string_lossy().into_owned()).or(variable("HELM_KUBECONTEXT"));
        let namespace = context_namespace(self.value_of("kubeconfig").map(Path::new), context.as_deref());
        namespace.map_or(Ok(()), |it| self.set_namespace(it))
    }

    fn set_namespace(&mut self, namespace: String) -> Result<(), Report> {
        if let Some(other) = self.value_of("namespace").filter(|it| **it != *namespace) {
            let message = format!("the name has the namespace '{namespace}', and --namespace is '{}'", other.display());
            return Err(Report::new(Code::BadName.as_str(), message).hint("omit --namespace"));
        }
        self.flags.push(Flag { spelling: "--namespace".to_owned(), value: Some(namespace.into()), id: None });
        Ok(())
    }

    fn value_of(&self, id: &str) -> Option<&OsStr> {
        self.flags.iter().rfind(|it| it.id.as_deref() == Some(id))?.value.as_deref()
    }

    fn into_words(self) -> impl Iterator<Item = OsString> {
        let flags = self.flags.into_iter().map(|Flag { spelling, value, .. }| {
            let mut word = OsString::from(spelling);
            word.extend(value.iter().flat_map(|value| [OsStr::new("="), value]));
            word
        });
        let separator = (!self.positionals.is_empty()).then(|| "--".into());
        flags.chain(separator).chain(self.positionals)
    }
}

/// The indexes of the words that are neither flags nor their values, up to the first flag that is not known.
fn positional_indexes(root: &Command, command: &Command, words: &[OsString]) -> Vec<usize> {
    let mut indexes = Vec::new();
    let mut words = words.iter().enumerate();
    while let Some((index, word)) = words.next() {
        let Some((spelling, value)) = split_flag(word) else {
            indexes.push(index);
            continue;
        };
        match arity(root, command, &spelling) {
            Some(Arity::Value) if value.is_none() => drop(words.next()),
            Some(_) => {}
            None => break,
        }
    }
    indexes
}

/// The spelling of a flag, and the value that is in the same word.
fn split_flag(word: &OsStr) -> Option<(String, Option<OsString>)> {
    let text = word.to_str().filter(|it| it.starts_with('-') && *it != "-")?;
    let length = match text.starts_with("--") {
        true => text.find('=').unwrap_or(text.len()),
        false => text.char_indices().nth(2).map_or(text.len(), |(index, _)| index),
    };
    let (spelling, rest) = text.split_at(length);
    Some((spelling.to_owned(), (!rest.is_empty()).then(|| rest.strip_prefix('=').unwrap_or(rest).into())))
}

fn own_argument<'a>(root: &'a Command, command: &'a Command, spelling: &str) -> Option<&'a Arg> {
    let is_spelled = |argument: &&Arg| match spelling.strip_prefix("--") {
        Some(long) => {
            argument.get_long().into_iter().chain(argument.get_all_aliases().unwrap_or_default()).any(|it| it == long)
        }
        None => argument.get_short().is_some_and(|short| spelling == format!("-{short}")),
    };
    command.get_arguments().chain(root.get_arguments()).find(is_spelled)
}

/// `None` for a flag that neither Barbless nor Helm has for the command.
fn arity(root: &Command, command: &Command, spelling: &str) -> Option<Arity> {
    if let Some(argument) = own_argument(root, command, spelling) {
        let has_value = argument.get_action().takes_values() && !argument.is_require_equals_set();
        return Some(if has_value { Arity::Value } else { Arity::Switch });
    }
    let of_helm = helm_flags::find(command.get_name(), spelling).map(|it| it.arity);
    of_helm.or(TARGET_FLAGS.contains(&spelling).then_some(Arity::Value))
}

/// Removes the namespace from `NAMESPACE/NAME`.
fn take_namespace(name: &mut OsString) -> Option<String> {
    let (namespace, rest) = name.to_str()?.split_once('/').filter(|(namespace, _)| is_label(namespace))?;
    let namespace = namespace.to_owned();
    *name = rest.into();
    Some(namespace)
}

fn is_label(text: &str) -> bool {
    dns_label("name", text).is_ok()
}

fn is_help(word: &OsString) -> bool {
    word == "--help" || word == "-h"
}

/// The spellings are those of Go's `strconv.ParseBool`.
pub(crate) fn parse_bool(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "True" | "TRUE" => Some(true),
        "0" | "f" | "F" | "false" | "False" | "FALSE" => Some(false),
        _ => None,
    }
}

/// The arguments are not repeated, because they can have a password.
fn use_helm(command: &str) -> Report {
    Report::new(
        Code::BadArguments.as_str(),
        "Barbless leaves this to Helm, and shares its repositories, logins and releases",
    )
    .hint(format!("run `helm {command}` with the same arguments"))
}
