"""scripts/reproducible.sh, with a small program that has generated code, C and a library."""

import shutil
from pathlib import Path

from checkout import ROOT, InCheckout

SCRIPT = ROOT / "scripts/reproducible.sh"
BUILD = ("cargo", "build", "--quiet", "--offline", "--release", "--target-dir", "target")
PROGRAM = "target/release/small"
MANIFEST = """
[package]
name = "small"
edition = "2024"

[dependencies]
library = { version = "1" }

[workspace]
"""
# The C names its file and its day. The flags are split as the crate cc does.
BUILD_SCRIPT = r"""
fn main() {
    let out = std::env::var("OUT_DIR").unwrap();
    std::fs::write(format!("{out}/made.rs"), "const MADE: &str = file!();").unwrap();
    std::fs::write(format!("{out}/made.c"), "__FILE__ __DATE__").unwrap();
    let compile = format!("cc {} -E -P \"$0/made.c\" -o \"$0/made.txt\"", std::env::var("CFLAGS").unwrap_or_default());
    assert!(std::process::Command::new("sh").args(["-c", &compile, &out]).status().unwrap().success());
}
"""
MAIN = """
include!(concat!(env!("OUT_DIR"), "/made.rs"));

fn main() {
    println!("{MADE} {} {}", library::FILE, include_str!(concat!(env!("OUT_DIR"), "/made.txt")));
}
"""


class Reproducible(InCheckout):
    def setUp(self) -> None:
        self.make_checkout("rust-toolchain.toml")
        self.write("Cargo.toml", MANIFEST)
        self.write("build.rs", BUILD_SCRIPT)
        self.write("src/main.rs", MAIN)

    def cargo_home(self, home: Path, mirror: str) -> str:
        """With one library where Cargo unpacks those of a registry."""
        registry = home / "registry/src" / mirror
        self.write(f"{home}/config.toml", f"source.crates-io.replace-with = 'own'\nsource.own.directory = '{registry}'\n")
        self.write(f"{registry}/library/Cargo.toml", "package = { name = 'library', version = '1.0.0', edition = '2024' }")
        self.write(f"{registry}/library/.cargo-checksum.json", '{"files": {}}')
        self.write(f"{registry}/library/src/lib.rs", "pub const FILE: &str = file!();")
        self.call("cargo", "generate-lockfile", "--offline", CARGO_HOME=str(home))
        return str(home)

    def test_two_folders_give_the_same_program(self) -> None:
        programs = []
        other = shutil.copytree(self.root, self.folder / "another folder/checkout")
        for root, folder, mirror in [(self.root, self.folder / "home", "one"), (other, other / "home inside", "two")]:
            self.root = root
            home = self.cargo_home(folder, mirror)
            self.call(SCRIPT, "run", *BUILD, CARGO_HOME=home)
            self.call(SCRIPT, "check", PROGRAM, CARGO_HOME=home)
            programs.append((root / PROGRAM).read_bytes())
        self.assertRegex(self.call(PROGRAM), r'^\./target/\S+/made.rs crates/library/src/lib.rs "\./target/\S+/made.c" "Jan  1 1970"$')
        self.assertTrue(programs[0] == programs[1], "the programs differ")

    def test_a_plain_build_is_refused(self) -> None:
        home = self.cargo_home(self.folder / "home", "one")
        self.call(*BUILD, CARGO_HOME=home)
        output = self.call(SCRIPT, "check", PROGRAM, code=1, CARGO_HOME=home)
        self.assertIn(f"holds the path {self.root} ", output)
        self.assertIn(f"holds the path {home}/registry ", output)
        self.assertIn("cannot read", self.call(SCRIPT, "check", "missing", code=2))
