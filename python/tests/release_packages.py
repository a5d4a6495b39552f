"""The Python and TypeScript packages of this tree and of each release, for tests that run programs with several."""

import fcntl
import functools
import json
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class Packages:
    checkout: Path
    interpreter: tuple = ()
    """The command that runs programs, in place of this Python or of Node.js."""

    def invocation(self, program, language):
        """The command and variables for PROGRAM.py or PROGRAM.mjs, which imports the module that ``PACKAGE`` names."""
        if language == "typescript":
            _build_typescript(self.checkout)
            variables = {"PACKAGE": (self.checkout / "typescript/dist/index.js").as_uri()}
            return [*(self.interpreter or ["node"]), f"{program}.mjs"], variables
        variables = {"PYTHONPATH": f"{self.checkout}/python/src:{ROOT}/python/tests"}
        return [*(self.interpreter or [sys.executable]), f"{program}.py"], variables

    def start(self, program, language, arguments, url, log):
        command, variables = self.invocation(program, language)
        environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
        environment |= {**variables, "HIVE_URL": url}
        with open(log, "ab") as output:
            return subprocess.Popen([*command, *map(str, arguments)], env=environment, stdout=output, stderr=output)


TODAY = Packages(ROOT)


@functools.cache
def _build_typescript(checkout):
    if checkout == ROOT:
        subprocess.run([ROOT / "scripts/dev/setup/build-typescript"], check=True)
        return
    _build_typescript(ROOT)  # installs the compiler
    package = checkout / "typescript"
    with open(package / "package.json") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (package / "built").exists():
            (package / "node_modules").unlink(missing_ok=True)
            (package / "node_modules").symlink_to(ROOT / "typescript/node_modules")
            config = json.loads((package / "tsconfig.build.json").read_text())
            config["compilerOptions"]["noCheck"] = True
            (package / "tsconfig.build.json").write_text(json.dumps(config))
            subprocess.run(["npm", "run", "--silent", "build"], cwd=package, check=True)
            (package / "built").touch()


def released(release):
    """Takes the release's packages from git, once. Skips the test in a clone without that commit."""
    rows = [line.split() for line in (ROOT / "tests/releases/releases.txt").read_text().splitlines()]
    (commit,) = (row[1] for row in rows if row[:1] == [release])
    checkout = ROOT / "build-releases" / f"{release}-packages"
    checkout.parent.mkdir(exist_ok=True)
    with open(__file__) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not checkout.exists():
            export = ["git", "archive", commit, "python/src", *(["typescript"] if release != "1.0.0" else [])]
            archive = subprocess.run(export, cwd=ROOT, capture_output=True, check=False)
            if archive.returncode != 0:
                pytest.skip(f"this clone does not have release {release}; run git fetch --unshallow")
            part = checkout.with_suffix(".part")
            shutil.rmtree(part, ignore_errors=True)
            part.mkdir()
            subprocess.run(["tar", "-x", "-C", part], input=archive.stdout, check=True)
            part.rename(checkout)
    return Packages(checkout)
