"""Tests what scripts/test, scripts/bootstrap and CMake tell a newcomer."""

import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "scripts/dev/suites"))
from runner.suites import LONG_SUITES, SMOKE_SUITES

ROOT = Path(__file__).resolve().parents[2]


def run(*command, **options):
    return subprocess.run(command, capture_output=True, text=True, check=False, **options)


class EntryPoints(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_the_list_names_every_suite_and_no_missing_script(self):
        listed = set(re.findall(r"^[a-z.]\S+", run(ROOT / "scripts/test", "--list").stdout, re.MULTILINE))
        assert {name for name in listed if "/" not in name} == {suite.name for suite in SMOKE_SUITES + LONG_SUITES}
        folder = ROOT / "scripts/dev"
        scripts = {str(path.relative_to(folder)) for path in folder.glob("*/test-*") if path.parent.name != "suites"}
        assert scripts - listed == set(), scripts - listed
        assert all((folder / name).exists() for name in listed if "/" in name)

    def test_bootstrap_lets_the_build_go_on_without_apt(self):
        done = run(shutil.which("bash"), ROOT / "scripts/bootstrap", "--tests", env={"PATH": str(self.folder)})
        assert done.returncode == 0, done.stderr
        assert "no apt" in done.stderr

    def test_cmake_names_all_missing_libraries_in_one_error(self):
        hidden = [f"-DCMAKE_FIND_ROOT_PATH_MODE_{kind}=ONLY" for kind in ("INCLUDE", "LIBRARY", "PACKAGE")]
        done = run("cmake", "-GNinja", "-S", ROOT, "-B", self.folder, f"-DCMAKE_FIND_ROOT_PATH={self.folder}", *hidden)
        assert done.stderr.count("CMake Error") == 1, done.stderr
        (libraries,) = re.findall(r"^libraries=\(([^)]+)\)", (ROOT / "scripts/bootstrap").read_text(), re.MULTILINE)
        for package in (*libraries.split(), "libraft-dev"):
            assert package in done.stderr, package


unittest.main()
