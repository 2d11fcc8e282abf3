//! Generates the Go bindings of `wit/`, and compares them with the committed files. `UPDATE_BINDINGS=1` rewrites those.
//!
//! Each Go type has the memory layout that the canonical ABI prescribes, so no value is converted. Bytecode Alliance's
//! generators need a runtime module, which an author's `go.mod` does not require.

use std::io::Write as _;
use std::process::{Command, Stdio};

use wit_parser::{Function, InterfaceId, Resolve, SizeAlign, Type, TypeDefKind, TypeId, TypeOwner};

use super::{has_tools, root};

const FOLDER: &str = "host/languages/go/_replacements/github.com/deckhouse/module-sdk/barbless/host";
const IMPORTS: [&str; 3] = ["log", "cluster", "http"];
const EXPORTS: [&str; 2] = ["process-hooks", "check-settings"];

#[test]
#[ignore = "go: needs Go"]
fn go_bindings_match_the_contract() {
    if !has_tools("go") {
        return;
    }
    let (mut resolve, mut sizes) = (Resolve::default(), SizeAlign::default());
    let (package, _) = resolve.push_dir(root().join("wit")).unwrap();
    sizes.fill(&resolve, resolve.packages[package].worlds["process-component"]).unwrap();
    let generator = Generator { resolve: &resolve, sizes };
    for name in IMPORTS.into_iter().chain(EXPORTS) {
        let tag = if name == "check-settings" { "//go:build barbless_settings\n\n" } else { "" };
        let body = generator.interface(resolve.packages[package].interfaces[name], EXPORTS.contains(&name));
        let text = gofmt(&format!("// Code generated from wit/. DO NOT EDIT.\n\n{tag}package host\n\n{body}"));
        let file = root().join(FOLDER).join(format!("{}_generated.go", name.replace('-', "_")));
        if std::env::var_os("UPDATE_BINDINGS").is_some() {
            std::fs::write(&file, &text).unwrap();
        }
        assert_eq!(
            std::fs::read_to_string(&file).unwrap(),
            text,
            "run UPDATE_BINDINGS=1 tests/run --with go go_bindings"
        );
    }
}

fn gofmt(source: &str) -> String {
    let mut child = Command::new("gofmt").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(source.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{source}");
    String::from_utf8(output.stdout).unwrap()
}

/// `api-version` becomes `ApiVersion`.
fn exported(name: &str) -> String {
    name.split('-').map(|word| word[..1].to_uppercase() + &word[1..]).collect()
}

/// `api-version` becomes `apiVersion`.
fn local(name: &str) -> String {
    name[..1].to_owned() + &exported(name)[1..]
}

fn joined(items: impl Iterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(items).join(separator)
}

/// A parameter of a core function.
struct Flat {
    /// The Go expression that holds it.
    place: String,
    go_type: String,
    core_type: &'static str,
}

struct Generator<'a> {
    resolve: &'a Resolve,
    sizes: SizeAlign,
}

impl Generator<'_> {
    fn interface(&self, id: InterfaceId, is_export: bool) -> String {
        let interface = &self.resolve.interfaces[id];
        let types = interface.types.values().map(|it| self.declaration(*it));
        joined(types.chain(interface.functions.values().map(|it| self.function(id, it, is_export))), "\n\n")
    }

    fn qualified(&self, interface: InterfaceId, name: &str) -> String {
        exported(self.resolve.interfaces[interface].name.as_deref().unwrap()) + &exported(name)
    }

    fn go_type(&self, ty: &Type) -> String {
        let id = match ty {
            Type::Bool => return "bool".to_owned(),
            Type::U8 => return "uint8".to_owned(),
            Type::U16 => return "uint16".to_owned(),
            Type::U32 => return "uint32".to_owned(),
            Type::U64 => return "uint64".to_owned(),
            Type::String => return "String".to_owned(),
            Type::Id(id) => *id,
            other => panic!("the generator does not support {other:?}"),
        };
        let definition = &self.resolve.types[id];
        let list = |types: &[Type]| joined(types.iter().map(|it| self.go_type(it)), ", ");
        match (&definition.name, definition.owner, &definition.kind) {
            (Some(name), TypeOwner::Interface(owner), _) => self.qualified(owner, name),
            (.., TypeDefKind::List(item)) => format!("List[{}]", self.go_type(item)),
            (.., TypeDefKind::Option(item)) => format!("Option[{}]", self.go_type(item)),
            (.., TypeDefKind::Tuple(it)) if it.types.len() == 2 => format!("Pair[{}]", list(&it.types)),
            (.., TypeDefKind::Result(it)) => {
                let cases = [it.ok.unwrap(), it.err.unwrap()];
                format!("Result[{}, {}]", self.payload(&cases), list(&cases))
            }
            (.., other) => panic!("the generator does not support {other:?}"),
        }
    }

    /// An array with the size and alignment of a union of these types.
    fn payload(&self, cases: &[Type]) -> String {
        let size = cases.iter().map(|it| self.sizes.size(it).size_wasm32()).max().unwrap();
        let alignment = cases.iter().map(|it| self.sizes.align(it).align_wasm32()).max().unwrap();
        format!("[{}]uint{}", size.div_ceil(alignment), alignment * 8)
    }

    fn declaration(&self, id: TypeId) -> String {
        let name = self.go_type(&Type::Id(id));
        let constants = |cases: Vec<&String>| {
            let lines = cases.iter().enumerate().map(|(index, case)| format!("{name}{} = {index}\n", exported(case)));
            format!("const (\n{})", joined(lines, ""))
        };
        match &self.resolve.types[id].kind {
            TypeDefKind::Record(record) => {
                let fields =
                    record.fields.iter().map(|it| format!("{} {}\n", exported(&it.name), self.go_type(&it.ty)));
                format!("type {name} struct {{\n{}}}", joined(fields, ""))
            }
            TypeDefKind::Enum(it) => {
                format!("type {name} uint8\n\n{}", constants(it.cases.iter().map(|it| &it.name).collect()))
            }
            TypeDefKind::Variant(variant) => {
                let types = Vec::from_iter(variant.cases.iter().map(|it| it.ty.unwrap()));
                let constants = constants(variant.cases.iter().map(|it| &it.name).collect());
                if types.iter().all(|it| *it == types[0]) {
                    let value = self.go_type(&types[0]);
                    return format!("type {name} struct {{\nCase uint8\nValue {value}\n}}\n\n{constants}");
                }
                let methods = variant.cases.iter().zip(&types).map(|(case, ty)| {
                    let (case, ty) = (exported(&case.name), self.go_type(ty));
                    format!("func (v *{name}) {case}() *{ty} {{ return cast[{ty}](&v.payload) }}")
                });
                let (payload, methods) = (self.payload(&types), joined(methods, "\n\n"));
                format!("type {name} struct {{\nCase uint8\npayload {payload}\n}}\n\n{constants}\n\n{methods}")
            }
            other => panic!("the generator does not support {other:?}"),
        }
    }

    fn flatten(&self, place: &str, ty: &Type) -> Vec<Flat> {
        let one = |core_type| vec![Flat { place: place.to_owned(), go_type: self.go_type(ty), core_type }];
        let span =
            || ["address", "length"].iter().flat_map(|it| self.flatten(&format!("{place}.{it}"), &Type::U32)).collect();
        match ty {
            Type::U8 | Type::U16 | Type::U32 => one("uint32"),
            Type::U64 => one("uint64"),
            Type::String => span(),
            Type::Id(id) => match &self.resolve.types[*id].kind {
                TypeDefKind::Enum(_) => one("uint32"),
                TypeDefKind::List(_) => span(),
                TypeDefKind::Record(record) => record
                    .fields
                    .iter()
                    .flat_map(|it| self.flatten(&format!("{place}.{}", exported(&it.name)), &it.ty))
                    .collect(),
                other => panic!("the generator does not support {other:?} in parameters"),
            },
            other => panic!("the generator does not support {other:?} in parameters"),
        }
    }

    fn function(&self, interface: InterfaceId, function: &Function, is_export: bool) -> String {
        let (name, path) = (self.qualified(interface, &function.name), self.resolve.id_of(interface).unwrap());
        let flat = Vec::from_iter(function.params.iter().flat_map(|it| self.flatten(&local(&it.name), &it.ty)));
        // More parameters would be passed in memory, and a smaller result in a register.
        assert!(flat.len() <= Resolve::MAX_FLAT_PARAMS, "{name}");
        assert!(function.result.is_none_or(|it| self.sizes.size(&it).size_wasm32() > 4 && it != Type::U64), "{name}");
        let declared = || function.params.iter().map(|it| format!("{} {}", local(&it.name), self.go_type(&it.ty)));
        let (parameters, result) = (joined(declared(), ", "), function.result.map(|it| self.go_type(&it)));
        let core = flat.iter().enumerate().map(|(index, it)| format!("p{index} {}", it.core_type));
        let symbol = &function.name;
        if is_export {
            let (core, result) = (joined(core, ", "), result.unwrap());
            let variables = joined(declared().map(|it| format!("var {it}\n")), "");
            let lifted =
                flat.iter().enumerate().map(|(index, it)| format!("{} = {}(p{index})\n", it.place, it.go_type));
            let (lifted, arguments) =
                (joined(lifted, ""), joined(function.params.iter().map(|it| local(&it.name)), ", "));
            return format!(
                "var {name} func({parameters}) {result}\n\n//go:wasmexport {path}#{symbol}\n\
                 func export{name}({core}) uint32 {{\n{variables}{lifted}return NewList({name}({arguments})).address\n}}"
            );
        }
        let core = joined(core.chain(result.iter().map(|_| "result uint32".to_owned())), ", ");
        let arguments = flat.iter().map(|it| format!("{}({})", it.core_type, it.place));
        let call = format!(
            "import{name}({})",
            joined(arguments.chain(result.iter().map(|_| "result.address".to_owned())), ", ")
        );
        let wrapper = match &result {
            Some(result) => {
                format!("{result} {{\nresult := NewList({result}{{}})\n{call}\nreturn result.Items()[0]\n}}")
            }
            None => format!("{{\n{call}\n}}"),
        };
        format!("//go:wasmimport {path} {symbol}\nfunc import{name}({core})\n\nfunc {name}({parameters}) {wrapper}")
    }
}
