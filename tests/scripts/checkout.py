"""A small repository with some of the project's scripts, for the tests of these."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class InCheckout(unittest.TestCase):
    def make_checkout(self, *files: str) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.root = self.folder / "checkout"
        self.write(".gitignore", "/target\n__pycache__\n")
        for file in files:
            (self.root / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / file, self.root / file)
        self.git("init", "--quiet")

    def write(self, file: str, text: str) -> None:
        (self.root / file).parent.mkdir(parents=True, exist_ok=True)
        (self.root / file).write_text(text)

    def git(self, *words: str) -> str:
        overrides = {"GIT_CONFIG_GLOBAL": os.devnull, "GIT_COMMITTER_DATE": "2027-01-02T03:04:05+01:00"}
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.net", *words]
        return subprocess.run(command, cwd=self.root, env=os.environ | overrides, check=True, stdout=subprocess.PIPE, text=True).stdout

    def commit(self) -> str:
        """Commits all files, and returns the short name of the commit."""
        self.git("add", "--all")
        self.git("commit", "--quiet", "--allow-empty", "--message", "A commit")
        return self.git("rev-parse", "HEAD")[:8]

    def call(self, *command: str | Path, code: int = 0, **variables: str) -> str:
        """Returns both outputs together."""
        done = subprocess.run(
            command, cwd=self.root, env=os.environ | variables, check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout.strip()
