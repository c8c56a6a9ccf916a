"""scripts/releases.py, through the commits of a release."""

import re
import shutil
import tomllib

from checkout import ROOT, InCheckout

OLDER = "## 0.1.0, commit 7280560f\n\n## Before 0.1.0\n"


class Releases(InCheckout):
    def setUp(self) -> None:
        self.make_checkout("scripts/releases.py")

    def begin_with(self, *headings: str) -> str:
        self.write("CHANGELOG.md", "# Changelog\n\n" + "".join(f"## {heading}\n\n" for heading in headings) + OLDER)
        return self.commit()

    def ask(self, question: str, code: int = 0) -> str:
        return self.call("scripts/releases.py", question, code=code)

    def test_versions_rise_from_the_last_release_through_the_next(self) -> None:
        before = self.begin_with("0.2.0, not yet released")
        versions = ["0.1.0~20261230025238.7280560f", self.ask("version")]
        release = self.begin_with(f"0.2.0, the commit after {before}")
        versions.append(self.ask("version"))
        self.assertEqual(self.ask("last"), "7280560f")
        after = self.begin_with("0.3.0, not yet released", f"0.2.0, commit {release}")
        versions.append(self.ask("version"))
        self.assertEqual(self.ask("last"), release)
        self.assertEqual(versions[1:], [f"0.2.0~20270102020405.{before}", "0.2.0", f"0.3.0~20270102020405.{after}"])
        for number, newer in enumerate(versions[1:]):
            self.call("dpkg", "--compare-versions", f"{versions[number]}-1", "lt", f"{newer}-1")

    def test_only_one_commit_has_the_version_of_a_release(self) -> None:
        self.begin_with(f"0.2.0, the commit after {self.begin_with('0.2.0, not yet released')}")
        self.write("new.md", "")
        self.assertEqual(self.ask("version"), "0.2.0+changed")
        later = self.commit()
        self.assertIn(f"{later} is not that commit", self.ask("version", code=1))

    def test_a_release_needs_no_history(self) -> None:
        self.begin_with(f"0.2.0, the commit after {self.begin_with('0.2.0, not yet released')}")
        self.git("clone", "--quiet", "--depth=1", self.root.as_uri(), "../shallow")
        self.root = self.folder / "shallow"
        self.assertEqual(self.ask("version"), "0.2.0")
        shutil.rmtree(self.root / ".git")
        self.assertEqual(self.ask("version"), "0.2.0")
        self.write("CHANGELOG.md", "## 0.2.0, not yet released\n")
        self.assertEqual(self.ask("version"), "0.2.0~0")

    def test_a_wrong_heading_is_refused(self) -> None:
        for headings, message in [
            (["0.2.0 (soon)"], "'## 0.2.0 (soon)' does not name a release"),
            (["0.3.0, not yet released", "0.2.0, not yet released"], "'## 0.2.0, not yet released' does not name a release"),
            ([], "the first heading must be that of the next version"),
        ]:
            self.begin_with(*headings)
            self.assertIn(message, self.ask("last", code=1))

    def test_the_changelog_begins_with_the_version_of_the_program(self) -> None:
        number = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
        self.assertEqual(re.findall(r"^## ([\d.]+)", (ROOT / "CHANGELOG.md").read_text(), re.MULTILINE)[0], number)
        self.assertRegex(self.call(ROOT / "scripts/releases.py", "last"), "^[0-9a-f]{8,40}$")
