"""Documents small crates with the real rustdoc, changes them, and checks what the comparison reports."""

from __future__ import annotations

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from compare_items import PublicItems
from list_items import list_items

HERE = Path(__file__).resolve().parent

RELEASED = """
pub mod spec {
    #[derive(Clone, Debug)]
    pub struct Spec { pub name: String }
    impl Spec { pub fn new(name: &str) -> Self { Self { name: name.into() } } }
    impl From<u8> for Spec { fn from(_: u8) -> Self { Self::new("") } }
    pub enum Policy { Keep, Delete { after: u32 } }
    pub trait Source { fn read(&self) -> Spec; }
    pub const LIMIT: usize = 1;
}
pub mod cli { pub struct Flags { pub yes: bool } }
pub use barbless_engine::hidden::Handle;
pub fn check(_: &spec::Spec, _: barbless_engine::Secret) {}
#[doc(hidden)] pub fn internal() {}
"""
ENGINE = """
pub struct Secret;
#[doc(hidden)] pub mod hidden {
    pub struct Handle(u8);
    impl Handle { pub fn stop(&self) {} #[doc(hidden)] pub fn poke(&self) {} }
}
"""


def items(barbless: str, engine: str = ENGINE, engine_name: str = "barbless_engine") -> list[str]:
    """Lists a crate `barbless` and the crate that it depends on."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / f"{engine_name}.rs").write_text(engine)
        (folder / "barbless.rs").write_text(barbless)

        def run(crate: str, *command: str | Path) -> None:
            flags = ["--edition=2024", "--crate-type=lib", "-Awarnings", "--crate-name", crate, "--out-dir", name]
            subprocess.run([*command, *flags, folder / f"{crate}.rs"], check=True, cwd=HERE)

        run(engine_name, "rustc", "--emit=metadata")
        run(engine_name, HERE / "rustdoc-with-json")
        run("barbless", HERE / "rustdoc-with-json", f"--extern=barbless_engine={folder}/lib{engine_name}.rmeta")
        return list_items([folder / "barbless.json", folder / f"{engine_name}.json"])


def edited(source: str, replacements: dict[str, str]) -> str:
    for old, new in replacements.items():
        assert old in source, old
        source = source.replace(old, new)
    return source


class PublicItemsTest(unittest.TestCase):
    released: list[str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.released = items(RELEASED)

    def test_internal_items_are_listed_only_through_a_reexport(self) -> None:
        self.assertIn("fn barbless::Handle::stop(&self)", self.released)
        self.assertIn("fn barbless::check(&barbless::spec::Spec, _::Secret)", self.released)
        self.assertEqual([it for it in self.released if "engine" in it or "internal" in it or "poke" in it], [])

    def test_breaking_changes_are_reported(self) -> None:
        changes = {
            "Clone, Debug": "Debug",
            "pub name: String }": "pub name: String, pub size: u8 }",
            "name.into() }": "name.into(), size: 0 }",
            "From<u8> for Spec { fn from(_: u8)": "From<u16> for Spec { fn from(_: u16)",
            "Keep, ": "",
            "after: u32": "after: u64",
            "-> Spec; }": "-> Spec; fn close(&self); }",
            "pub const": "#[doc(hidden)] pub const",
            "&spec::Spec": "spec::Spec",
            "pub mod cli": "mod cli",
        }
        current = items(edited(RELEASED, changes), edited(ENGINE, {"Handle(u8)": "Handle(std::cell::Cell<u8>)"}))
        expected = [
            "impl Sync for barbless::Handle",
            "fn barbless::check(&barbless::spec::Spec, _::Secret)",
            "mod barbless::cli",
            "struct barbless::cli::Flags",
            "impl Send for barbless::cli::Flags",
            "impl Sync for barbless::cli::Flags",
            "field barbless::cli::Flags::yes: bool",
            "const barbless::spec::LIMIT: usize",
            "field barbless::spec::Policy::Delete::after: u32",
            "variant barbless::spec::Policy::Keep",
            "required barbless::spec::Source { read }",
            "impl From<u8> for barbless::spec::Spec",
            "literal barbless::spec::Spec { name }",
            "impl Clone for barbless::spec::Spec",
        ]
        self.assertEqual(PublicItems(current).missing(self.released), expected)

    def test_additions_and_renames_that_keep_the_old_name_pass(self) -> None:
        changes = {
            "Clone, Debug": "Clone, Debug, PartialEq",
            "pub struct Spec {": "pub struct AppSpec {",
            "pub enum Policy { Keep,": "#[deprecated] pub type Spec = AppSpec; pub enum Policy { Keep, Orphan,",
            "impl Spec { pub fn new(name: &str) -> Self": "impl AppSpec { pub fn new(name: &str) -> AppSpec",
            # rustdoc leaves out an impl of a trait that is written for an alias.
            "for Spec {": "for AppSpec {",
            "-> Spec; }": "-> Spec { 0.into() } fn close(&self) {} }",
            "pub yes: bool": "pub yes: bool, pub wait: bool",
            "pub fn check": "pub use barbless_engine::Secret; pub const fn check",
        }
        self.assertEqual(PublicItems(items(edited(RELEASED, changes))).missing(self.released), [])

    def test_items_can_move_to_another_crate_behind_a_reexport(self) -> None:
        module, rest = RELEASED.split("pub mod cli")
        moved = ENGINE + module.replace("pub mod spec", "pub mod a") + "pub use a::Spec;"
        for reexport in ("pub use barbless_engine::a as spec;", "pub mod spec { pub use barbless_engine::a::*; }"):
            current = items(f"{reexport} pub mod cli{rest}", moved, "barbless_domain")
            self.assertEqual(PublicItems(current).missing(self.released), [])
        # Without the old path, it does not help that the new crate is public.
        current = items(f"use barbless_engine::a as spec; pub mod cli{rest}", moved, "barbless_domain")
        self.assertIn("struct barbless::spec::Spec", PublicItems(current).missing(self.released))

    def test_a_second_path_cannot_be_removed(self) -> None:
        released = items(RELEASED + "pub mod types { pub use crate::spec::Spec; }")
        current = PublicItems(items(RELEASED + "pub mod types {}"))
        self.assertEqual(current.missing(released), ["use barbless::types::Spec = barbless::spec::Spec"])

    def test_the_command_fails_for_a_stale_list_and_for_a_lost_item(self) -> None:
        def compare(*lists: str) -> subprocess.CompletedProcess[str]:
            with tempfile.TemporaryDirectory() as folder:
                files = [Path(folder, name) for name in ("listed", "current", "released")]
                for file, text in zip(files, lists, strict=True):
                    file.write_text(text)
                command = [sys.executable, "-B", str(HERE / "compare_items.py"), *map(str, files)]
                return subprocess.run(command, capture_output=True, text=True)

        one = "mod barbless\n"
        two = "mod barbless\nmod barbless::cli\n"
        self.assertEqual(compare(two, two, one).returncode, 0)
        stale = compare(two, one, one)
        self.assertEqual(stale.returncode, 1)
        self.assertRegex(stale.stderr, r"is stale.*--update.*\n  \+mod barbless::cli\n$")
        lost = compare(one, one, two)
        self.assertEqual(lost.returncode, 1)
        self.assertRegex(lost.stderr, r"gone or changed.*\n  mod barbless::cli\n$")
