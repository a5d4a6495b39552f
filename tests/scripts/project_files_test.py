"""Tests scripts/dev/checks/project_files.py, in a source archive and in a clone without history."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/dev/checks"))
from project_files import OLDER_FILES, missing_older_files, new_files

FILES = {
    str(OLDER_FILES): "# A comment.\ncore/old.cpp\n",
    ".gitignore": "/build*/\nnode_modules\n",
    "core/old.cpp": "",
    "core/new.hpp": "",
    "tests/new_test.py": "",
    "scripts/build": "#!/usr/bin/env bash\n",
    "scripts/report": "#!/usr/bin/env python3\n",
    "scripts/notes": "Run this with bash.\n",
    "dashboard/new.tsx": "",
    "dashboard/node_modules/library/index.js": "",
    "build-quick/generated.cpp": "",
}


class Archive(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in FILES.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)

    def new(self, language):
        return [str(path) for path in new_files(language, self.root)]

    def test_new_files_are_found_by_suffix_or_interpreter(self):
        assert self.new("cpp") == ["core/new.hpp"]
        assert self.new("python") == ["scripts/report", "tests/new_test.py"]
        assert self.new("shell") == ["scripts/build"]
        assert self.new("typescript") == ["dashboard/new.tsx"]
        assert missing_older_files(self.root) == []

    def test_a_move_is_reported_until_the_list_follows_it(self):
        (self.root / "core/old.cpp").rename(self.root / "core/moved.cpp")
        assert missing_older_files(self.root) == [Path("core/old.cpp")]
        (self.root / OLDER_FILES).write_text("core/moved.cpp\n")
        assert missing_older_files(self.root) == []
        assert self.new("cpp") == ["core/new.hpp"]


class Clone(Archive):
    def setUp(self):
        super().setUp()
        subprocess.run(["git", "init", "--quiet"], cwd=self.root, check=True)
        subprocess.run(["git", "add", "core"], cwd=self.root, check=True)


unittest.main()
