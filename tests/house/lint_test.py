"""Each linter of scripts/lint.py passes a good file and fails a bad one."""
import subprocess
import tempfile
import unittest
from pathlib import Path

import pytest

pytestmark = pytest.mark.analysis

ROOT = Path(__file__).resolve().parents[2]


def lint(name, text):
    (ROOT / "build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as folder:  # ESLint looks only below its configuration
        Path(folder, name).parent.mkdir(exist_ok=True)
        Path(folder, name).write_text(text, encoding="utf-8")
        Path(folder, "go.mod").write_text("module sample\n\ngo 1.19\n", encoding="utf-8")
        Path(folder, "go.sum").touch()
        done = subprocess.run([ROOT / "scripts" / "lint.py", Path(folder, name)], capture_output=True, text=True, check=False)
    return done.returncode, [line.partition(":")[0] for line in done.stdout.splitlines() if line.endswith("FAILED")]


class Lint(unittest.TestCase):
    def test_GoodFiles_Pass(self):
        for name, text in (("a.py", "def one() -> int:\n    return 1\n"), ("a.mjs", "export const one = 1;\n"), ("a", '#!/bin/sh\necho "$1"\n')):
            self.assertEqual(lint(name, text), (0, []), name)

    def test_UnusedImport_FailsRuff(self):
        self.assertEqual(lint("a.py", "import os\n"), (1, ["ruff"]))

    def test_ScriptWithoutTypes_FailsMypy(self):
        self.assertEqual(lint("a", "#!/usr/bin/python3\ndef one():\n    return 1\n"), (1, ["mypy"]))

    def test_UnknownName_FailsEslint(self):
        self.assertEqual(lint("a.mjs", "export const one = two;\n"), (1, ["ESLint"]))

    def test_UnquotedVariable_FailsShellCheck(self):
        self.assertEqual(lint("a", "#!/bin/sh\nls $1\n"), (1, ["ShellCheck"]))

    def test_UnknownContext_FailsActionlint(self):
        workflow = "on: push\njobs:\n  a:\n    runs-on: ubuntu-24.04\n    steps:\n      - run: echo ${{ github.sha }}\n"
        self.assertEqual(lint("workflows/a.yml", workflow), (0, []))
        self.assertEqual(lint("workflows/a.yml", workflow.replace("github", "gitlab")), (1, ["actionlint"]))

    def test_GoodGoFile_Passes(self):
        self.assertEqual(lint("a.go", "package a\n\nvar One = 1\n"), (0, []))

    def test_UnformattedGo_FailsGofmt(self):
        self.assertEqual(lint("a.go", "package a\n\nvar One=1\n"), (1, ["gofmt"]))

    def test_SelfAssignment_FailsGoVet(self):
        self.assertEqual(lint("a.go", "package a\n\nfunc F(n int) {\n\tn = n\n}\n"), (1, ["go vet"]))
