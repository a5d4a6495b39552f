"""The runtimes, and the commands that install them and run workers and tests under them."""

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TOOL = ROOT / "scripts/dev/setup/tool"
TEST_PYTHON = ROOT / "scripts/dev/suites/test-python"

# Test files by the start of their names, in both packages.
TEST_FILES = (
    *("changed_arguments", "cut_short", "deployments", "direct", "durable", "entit", "journal_cache", "rehearsal"),
    *("interpreter", "replayed_", "requests", "saved_journals", "streams", "typed_errors", "workflow_"),
    *("app_hooks", "proxies"),
)

Command = list[str | Path]


def _output_of(*command: str | Path) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


@dataclass(frozen=True)
class Python:
    """`library`: its name for scripts/dev/setup/tool."""

    library: str
    folder = ROOT / "python"

    def install(self) -> dict[str, str]:
        """Returns the environment variables that the commands need."""
        return {"PYTHONPATH": os.pathsep.join([str(HERE), str(ROOT / "python/src"), _output_of(TOOL, self.library)])}

    def drivers(self) -> dict[str, Command]:
        python = _output_of(TEST_PYTHON, "--path")
        return {mode: [python, HERE / "python_runtime.py", mode] for mode in ("threads", "async", "processes")}

    def tests(self, files: list[str], jobs: int, report: Path) -> Command:
        paths = sorted({path for start in files for path in self.folder.glob(f"tests/test_{start}*.py")})
        options = ["-q", "-p", "python_runtime", f"--numprocesses={jobs}", f"--junitxml={report}"]
        options += ["-c", "pyproject.toml"]
        return [TEST_PYTHON, *options, *paths, HERE / "inside_workflow_test.py"] if paths else []


@dataclass(frozen=True)
class JavaScript:
    """`tool`: its name for scripts/dev/setup/tool. `options` stand before the name of a script."""

    tool: str
    options: tuple[str, ...] = ()
    folder = ROOT / "typescript"

    def install(self) -> dict[str, str]:
        """Returns the environment variables that the commands need."""
        subprocess.run([ROOT / "scripts/dev/setup/build-typescript"], check=True)
        return {"DENO_NO_UPDATE_CHECK": "1", "DO_NOT_TRACK": "1"}  # Deno and Bun would contact their makers

    def drivers(self) -> dict[str, Command]:
        return {"typescript": [*self._program(), HERE / "javascript_driver.mjs"]}

    def tests(self, files: list[str], jobs: int, report: Path) -> Command:
        paths = sorted({path for start in files for path in self.folder.glob(f"tests/{start}*.test.ts")})
        paths = [path for path in paths if path.name != "interpreter.test.ts"]  # it tests Node's own internals
        options = [f"--config={HERE / 'vitest.config.mjs'}", f"--maxWorkers={jobs}"]
        options += ["--reporter=dot", "--reporter=junit", f"--outputFile={report}"]
        return [*self._program(), "node_modules/vitest/vitest.mjs", "run", *options, *paths] if paths else []

    def _program(self) -> Command:
        return [_output_of(TOOL, self.tool), *self.options]


Runtime = Python | JavaScript

RUNTIMES: dict[str, Runtime] = {
    "uvloop": Python(library="uvloop-path"),
    "sentry": Python(library="sentry-path"),
    "bun": JavaScript("bun-path", ("--bun", "--no-install")),
    "deno": JavaScript("deno-path", ("run", "--allow-all")),
}
