"""scripts/changed.py, in a repository of three packages."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

CHANGED = Path(__file__).resolve().parents[2] / "scripts/changed.py"


class Selections(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder, name in ((".", "palisade"), ("api", "api"), ("src/engines", "engines")):
            members = '[workspace]\nmembers = ["api", "src/engines"]\n' if folder == "." else ""
            self.write(f"{folder}/Cargo.toml", f'{members}[package]\nname = "{name}"\nedition = "2024"\n')
            self.write(f"{folder}/src/lib.rs")
        self.git("init")
        self.commit()

    def write(self, name: str, text: str = "// Code.\n") -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def git(self, *words: str) -> None:
        identity = ["-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *identity, *words], cwd=self.root, check=True, capture_output=True)

    def commit(self) -> None:
        self.git("add", ".")
        self.git("commit", "--message=Change")

    def selected(self, *base: str) -> list[str]:
        done = subprocess.run([sys.executable, CHANGED, *base], cwd=self.root, check=False, capture_output=True, text=True)
        return (done.stdout if done.returncode == 0 else done.stderr).splitlines()

    def test_docs_select_nothing(self) -> None:
        self.write("docs/a page.md")
        self.assertEqual(self.selected(), [])

    def test_a_file_selects_its_innermost_package_until_the_base_has_it(self) -> None:
        self.write("src/engines/new.rs")
        self.assertEqual(self.selected(), ["format src/engines/new.rs", "package engines"])
        self.commit()
        self.assertEqual(self.selected(), [])
        (self.root / "src/engines/new.rs").rename(self.root / "src/new.rs")
        self.assertEqual(self.selected(), ["format src/new.rs", "package engines", "package palisade"])
        self.assertEqual(self.selected("HEAD~"), ["format src/new.rs", "package palisade"])

    def test_the_default_base_is_the_upstream(self) -> None:
        self.git("checkout", "--track", "-b", "work")
        self.write("api/src/new.txt")
        self.commit()
        self.assertEqual(self.selected(), ["package api"])

    def test_pages_scripts_and_tests_with_root_select_no_package(self) -> None:
        for name in ("api/console/src/A page.svelte", "tests/it/servers/life.txt", "src/engines/tests/stores/a.txt", "scripts/new.sh"):
            self.write(name)
        self.assertEqual(self.selected(), ["console api/console/src/A page.svelte", "module servers::", "scripts", "target stores"])

    def test_a_lab_selects_its_folder(self) -> None:
        self.write("tests/labs/calls/test_new.py")
        self.assertEqual(self.selected(), ["labs tests/labs/calls", "scripts"])

    def test_the_lock_file_selects_every_package(self) -> None:
        self.write("Cargo.lock", "version = 4\n")
        self.assertEqual(self.selected(), ["package api", "package engines", "package palisade"])

    def test_a_wrong_base_is_quoted(self) -> None:
        self.assertIn("'mian' is not a commit", self.selected("mian")[-1])
