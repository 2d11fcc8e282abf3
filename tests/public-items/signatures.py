"""Prints types and signatures in a form that does not depend on where they are defined or how they are imported.

Parameter names and lifetimes other than 'static are left out, and `Self` is replaced by its type.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from crates import Crate, Item, Json, ListError, Workspace, tagged

# The prefix of a type of ours that has no public path.
UNNAMED = "_::"
STANDARD_CRATES = ("alloc", "core", "std")


def enclose(opening: str, parts: Iterable[str], closing: str = "", separator: str = ", ") -> str:
    """Joins the parts that are not empty. Without any, the result is empty too."""
    text = separator.join(part for part in parts if part)
    return f"{opening}{text}{closing}" if text else ""


def external_name(path: str) -> str:
    """Leaves out the modules, because the defining ones are often private and change between versions."""
    segments = path.split("::")
    if segments[0] not in STANDARD_CRATES:
        return "::".join([segments[0], *segments[1:][-1:]])
    is_ambiguous = segments[-1] in ("Error", "Result", "Write") and segments[1] != "result"
    return f"{segments[1]}::{segments[-1]}" if is_ambiguous else segments[-1]


@dataclass(frozen=True)
class SignaturePrinter:
    """Prints what the document of one crate describes."""

    workspace: Workspace
    crate: Crate
    self_type: str = "Self"

    def path(self, path: Json) -> str:
        target = self.workspace.resolve(self.crate, path)
        if isinstance(target, Item):
            paths = self.workspace.public_paths.get(target)
            name = paths[0] if paths else UNNAMED + target.name
        elif self.workspace.is_ours(target):
            name = UNNAMED + target.split("::")[-1]
        else:
            name = external_name(target)
        return name + self._arguments(path["args"])

    def type(self, type_: Json) -> str:
        match tagged(type_):
            case "resolved_path", path:
                return self.path(path)
            case "generic", "Self":
                return self.self_type
            case "generic" | "primitive", name:
                return str(name)
            case "tuple", types:
                return f"({', '.join(map(self.type, types))}{',' if len(types) == 1 else ''})"
            case "slice", element:
                return f"[{self.type(element)}]"
            case "array", array:
                return f"[{self.type(array['type'])}; {array['len']}]"
            case "borrowed_ref", reference:
                lifetime = "'static " if reference["lifetime"] == "'static" else ""
                return f"&{lifetime}{'mut ' if reference['is_mutable'] else ''}{self.type(reference['type'])}"
            case "raw_pointer", pointer:
                return f"*{'mut' if pointer['is_mutable'] else 'const'} {self.type(pointer['type'])}"
            case "impl_trait", bounds:
                return f"impl {self.bounds(bounds)}"
            case "dyn_trait", dynamic:
                return enclose("dyn ", (self.path(it["trait"]) for it in dynamic["traits"]), separator=" + ")
            case "function_pointer", function:
                return f"fn{self.signature(function['sig'])}"
            case "qualified_path", qualified:
                return f"<{self.type(qualified['self_type'])}>::{qualified['name']}{self._arguments(qualified['args'])}"
        raise ListError(f"cannot print the type {type_}: add its kind to signatures.py")

    def signature(self, signature: Json) -> str:
        inputs = (self._parameter(name, type_) for name, type_ in signature["inputs"])
        return f"({', '.join(inputs)}){self._output(signature['output'])}"

    def bounds(self, bounds: Json) -> str:
        return enclose("", map(self._bound, bounds), separator=" + ")

    def parameters(self, generics: Json) -> str:
        """The generic parameters. Their bounds are in `where_clause`, wherever the source has them."""
        names = []
        for parameter in generics["params"]:
            tag, content = tagged(parameter["kind"])
            if tag == "const":
                names.append(f"const {parameter['name']}: {self.type(content['type'])}")
            elif tag == "type" and not content["is_synthetic"]:
                default = f" = {self.type(content['default'])}" if content["default"] else ""
                names.append(parameter["name"] + default)
        return enclose("<", names, ">")

    def where_clause(self, *all_generics: Json) -> str:
        predicates = []
        for generics in all_generics:
            for parameter in generics["params"]:
                tag, content = tagged(parameter["kind"])
                if tag == "type" and not content["is_synthetic"]:
                    predicates.append(enclose(f"{parameter['name']}: ", [self.bounds(content["bounds"])]))
            for tag, content in map(tagged, generics["where_predicates"]):
                # `#[serde(default)]` adds a bound on the type itself, which says nothing about its users.
                if tag == "bound_predicate" and not self._is_concrete_self(content["type"]):
                    predicates.append(enclose(f"{self.type(content['type'])}: ", [self.bounds(content["bounds"])]))
        return enclose(" where ", predicates)

    def _is_concrete_self(self, type_: Json) -> bool:
        return "resolved_path" in type_ and self.type(type_) == self.self_type

    def _parameter(self, name: str, type_: Json) -> str:
        if name != "self":
            return self.type(type_)
        receiver = SignaturePrinter(self.workspace, self.crate).type(type_)
        return receiver.replace("Self", "self") if receiver in ("Self", "&Self", "&mut Self") else f"self: {receiver}"

    def _output(self, type_: Json) -> str:
        return f" -> {self.type(type_)}" if type_ else ""

    def _bound(self, bound: Json) -> str:
        tag, content = tagged(bound)
        if tag == "trait_bound":
            return ("?" if content["modifier"] == "maybe" else "") + self.path(content["trait"])
        return "'static" if content == "'static" else ""

    def _arguments(self, arguments: Json) -> str:
        if not arguments:
            return ""
        tag, content = tagged(arguments)
        if tag == "parenthesized":
            return f"({', '.join(map(self.type, content['inputs']))}){self._output(content['output'])}"
        parts = [*map(self._argument, content["args"]), *map(self._constraint, content["constraints"])]
        return enclose("<", parts, ">")

    def _argument(self, argument: Json) -> str:
        tag, content = tagged(argument)
        if tag == "type":
            return self.type(content)
        if tag in ("const", "constant"):
            return str(content["expr"])
        return "'static" if content == "'static" else ""

    def _constraint(self, constraint: Json) -> str:
        tag, content = tagged(constraint["binding"])
        if tag == "equality":
            return f"{constraint['name']} = {self._argument(content)}"
        return f"{constraint['name']}: {self.bounds(content)}"
