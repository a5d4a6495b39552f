"""Runs the programs in programs/ with the packages of any release."""

from pathlib import Path

import pytest
from release_packages import TODAY, released
from waiting_for import SECONDS

PROGRAMS = Path(__file__).with_name("programs")


@pytest.fixture
def run_program(hive_server, tmp_path):
    """``run_program("1.1.0", "name.py", *arguments)`` returns the lines of the program's stdout and stderr.

    The release can be "today". The node is always today's ``hive_server``.
    """

    def run(release, name, *arguments):
        packages = TODAY if release == "today" else released(release)
        program, log = PROGRAMS / name, tmp_path / "program.log"
        language = "python" if program.suffix == ".py" else "typescript"
        log.write_text("")
        with packages.start(program.with_suffix(""), language, arguments, hive_server.url, log) as process:
            try:
                assert process.wait(2 * SECONDS) == 0, log.read_text()
            finally:
                process.kill()
        return log.read_text().splitlines()

    return run
