#!/usr/bin/env python3
"""Tests that a finding in a header fails the clang-tidy check, and which files CI gives to it."""

import runpy
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts/dev/checks"))


class CheckTidy(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.check = runpy.run_path(str(ROOT / "scripts/dev/checks/check-tidy"))["tidy"].__globals__
        self.check |= {"ROOT": self.folder, "BUILD": self.folder, "TIDY_FOLDER": self.folder}
        shutil.copy(ROOT / ".clang-tidy", self.folder)

    def add(self, name, text=""):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return {"file": str(path), "flags": (f"-I{self.folder}",), "shown": None}

    def test_a_finding_in_a_header_of_any_folder_fails_alone_and_in_a_batch(self):
        header = self.add("new_folder/sub_folder/number.hpp", "#pragma once\ntypedef int number;\n")
        user = self.add("user.cpp", '#include "new_folder/sub_folder/number.hpp"\n')
        only_new = user | {"shown": f"^({header['file']})$"}  # as with --new
        other = self.add("other.cpp")
        for batch in ([user], [user, other], [only_new], [only_new, other]):
            (output,) = (output for _, status, output, _ in self.check["tidy"](batch) if status != 0)
            assert "number.hpp:2:1: error:" in output, output

    def test_changed_files_are_always_due_and_each_other_file_in_one_share(self):
        entries = [self.add(f"{number}.cpp") for number in range(7)]
        identity = ["-c", "user.name=test", "-c", "user.email=test@localhost"]
        for command in (["init", "-q"], ["add", "."], [*identity, "commit", "-qm", "Test"]):
            subprocess.run(["git", *command], cwd=self.folder, check=True)

        def due(base, share):
            return [Path(entry["file"]).stem for entry in self.check["due_entries"](entries, base, share)]

        self.add("3.cpp", "int changed;\n")
        assert ["".join(due("HEAD", f"{index}/3")) for index in (1, 2, 3)] == ["013", "23", "3456"]
        entries.append(self.add("untracked.cpp"))
        assert "untracked" in due("HEAD", "1/3")
        assert len(due("no-such-commit", "1/3")) == len(entries)
        self.add(".clang-tidy", "Checks: '*'\n")
        assert len(due("HEAD", "1/3")) == len(entries)


unittest.main()
