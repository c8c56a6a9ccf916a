"""scripts/changed.py, in a repository of three packages."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

CHANGED = Path(__file__).resolve().parents[2] / "scripts/changed.py"
RULES = "architecture:: manual:: tidy:: words::"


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

    def test_docs_select_only_the_rules(self) -> None:
        self.write("docs/a page.md")
        self.assertEqual(self.selected(), ["", RULES, ""])

    def test_a_file_selects_its_innermost_package_until_the_base_has_it(self) -> None:
        self.write("src/engines/new.rs")
        self.assertEqual(self.selected()[0], "engines")
        self.commit()
        self.assertEqual(self.selected()[0], "")
        self.write("src/lib.rs", "// Changed.\n")
        self.assertEqual(self.selected("HEAD~")[0], "engines palisade")

    def test_the_default_base_is_the_upstream(self) -> None:
        self.git("checkout", "--track", "-b", "work")
        self.write("api/src/new.rs")
        self.commit()
        self.assertEqual(self.selected()[0], "api")

    def test_the_console_and_integration_tests_select_no_package(self) -> None:
        for name in ("api/console/src/App.svelte", "tests/it/servers/life.rs", "tests/it/kill.rs"):
            self.write(name)
        self.assertEqual(self.selected(), ["", "architecture:: kill:: manual:: servers:: tidy:: words::", "console"])

    def test_the_lock_file_selects_every_package(self) -> None:
        self.write("Cargo.lock", "version = 4\n")
        self.assertEqual(self.selected()[0], "api engines palisade")

    def test_a_wrong_base_is_quoted(self) -> None:
        self.assertIn("'mian' is not a commit", self.selected("mian")[-1])
