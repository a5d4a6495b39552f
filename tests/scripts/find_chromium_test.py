"""Tests which browser scripts/dev/setup/find-chromium chooses, and when it installs one."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = "scripts/dev/setup/find-chromium"


def choice(*browsers: str, **variables: str) -> str:
    """The name that the script prints with these browsers on the PATH, or else its error."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / SCRIPT).parent.mkdir(parents=True)
        shutil.copy(Path(__file__).parents[2] / SCRIPT, folder / SCRIPT)
        for program in (*browsers, "scripts/bootstrap"):
            (folder / program).write_text('#!/bin/sh\necho installing; /bin/cp "$0" "$PATH/$1"\n')
            (folder / program).chmod(0o755)
        command = ["/bin/bash", str(folder / SCRIPT)]
        done = subprocess.run(command, env={"PATH": name, **variables}, capture_output=True, text=True, check=False)
        return done.stderr if done.returncode else done.stdout.strip().removeprefix(f"{name}/")


class FindChromiumTest(unittest.TestCase):
    def test_any_chromium_is_accepted(self) -> None:
        for name in ("chromium", "chromium-browser", "google-chrome", "google-chrome-stable", "chrome"):
            assert choice(name) == name

    def test_the_headless_shell_is_preferred_and_installed_if_there_is_no_browser(self) -> None:
        assert choice("chromium", "chromium-headless-shell") == choice() == "chromium-headless-shell"

    def test_the_variable_overrides_the_search(self) -> None:
        assert choice("chromium", "mine", CHROMIUM="mine") == "mine"
        assert "not a program" in choice("chromium", CHROMIUM="missing")


if __name__ == "__main__":
    unittest.main()
