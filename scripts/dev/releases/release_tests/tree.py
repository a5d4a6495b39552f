"""Builds a checkout that has a release's tests and manual, and today's packages."""

import dataclasses
import graphlib
import os
import re
import shutil
import subprocess
from pathlib import Path

from upgrade.releases import ROOT, Release, export

from .public import PythonSurface, prune_python, prune_typescript

# The release's sources are not among these, so no test can load them.
FROM_RELEASE = (
    "CONTRIBUTING.md",
    "README.md",
    "docs",
    "examples",
    "proto",
    "python/README.md",
    "python/tests",
    "tests/conformance",
    "tests/docs",
    "tests/generated_clients",
    "tests/releases",
    "typescript/tests",
    "typescript/vitest.config.ts",
)
FROM_TODAY = (
    "LICENSE",
    "cmake",  # scripts/bootstrap reads it
    "deploy",
    "package.json",
    "python/LICENSE",
    "python/pyproject.toml",
    "python/src",
    "scripts",
    "typescript/README.md",
    "typescript/dist",
    "typescript/package-lock.json",
    "typescript/package.json",
    "typescript/src",
    "typescript/tsconfig.build.json",
    "typescript/tsconfig.json",
)
# These files must fit today's tools. Other requirements would reinstall the shared Python environments, and the
# simulation of other systems depends on Python's version.
TEST_SETUP = (
    "python/tests/requirements.txt",
    "python/tests/agents/requirements.txt",
    "python/tests/other_systems.py",
    "typescript/tests/setup.ts",
)


class SetupError(Exception):
    """The tests cannot run as they should. Reported without a traceback."""


def assemble(release: Release, tree: Path) -> None:
    # Some tests take the packages of an earlier release from git.
    subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", ROOT, tree], check=True)
    export(release, _git("ls-tree", "--name-only", release.commit, *FROM_RELEASE).split(), tree)
    for name in (*FROM_TODAY, *(name for name in TEST_SETUP if (tree / name).exists())):
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, tree / name, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(ROOT / name, tree / name)
    for name in ("typescript/node_modules", "tests/docs/node_modules"):
        (tree / name).symlink_to(ROOT / name)
    add_flat_scripts(tree / "scripts/dev")


def add_flat_scripts(folder: Path) -> None:
    """Releases up to 1.2.0 call the scripts without their sub-folder. With a link, a script would miss the root."""
    for script in list(folder.glob("*/*")):
        flat = folder / script.name
        if script.is_file() and os.access(script, os.X_OK) and not flat.exists():
            flat.write_text(f'#!/bin/sh\nexec "$(dirname "$0")/{script.relative_to(folder)}" "$@"\n')
            flat.chmod(0o755)


def _git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True)


def read_surface(release: Release) -> PythonSurface:
    """Later snapshots count too, because those before 1.2.0 lack most of the public modules."""
    recorded = "".join(file.read_text(encoding="utf-8") for file in ROOT.glob("tests/releases/*/surface.txt"))
    init = _git("show", f"{release.commit}:python/src/hive_orchestration/__init__.py")
    return PythonSurface.read(recorded, _git("grep", "-hI", "", release.commit, "--", "python/src"), init)


def remove_internal_tests(surface: PythonSurface, tree: Path) -> dict[str, str]:
    """Returns the id of each removed test, with the reason."""
    files = sorted([*tree.glob("python/tests/**/test_*.py"), *tree.glob("typescript/tests/**/*.test.ts")])
    texts = {file: file.read_text(encoding="utf-8") for file in files}
    by_module = {file.stem: file for file in files}
    imports = {file: [by_module[name] for name in re.findall(r"(?m)^from (test_\w+)", texts[file])] for file in files}
    left_out: dict[str, str] = {}
    for file in graphlib.TopologicalSorter(imports).static_order():
        pruned = prune_python(texts[file], surface) if file.suffix == ".py" else prune_typescript(texts[file])
        file.write_text(pruned.text, encoding="utf-8")
        left_out |= {f"{file.relative_to(tree)}::{test}": f"uses {name}" for test, name in pruned.left_out.items()}
        removed = {f"{file.stem}.{name}" for name in pruned.removed}
        surface = dataclasses.replace(surface, removed=surface.removed | removed)
    return left_out


def todays_version() -> str:
    return str(re.findall(r"^project\(hive VERSION ([\d.]+)", (ROOT / "CMakeLists.txt").read_text(), re.MULTILINE)[0])


def check_versions(tree: Path, programs: Path, python: str) -> list[str]:
    """Asks the programs and packages for their versions, from where the tests run. Returns a line about each."""
    ask_python = "import hive_orchestration as package; print(package.__version__, package.__file__)"
    ask_node = """const require = (await import("node:module")).createRequire(process.cwd() + "/");
        console.log(require("hive-orchestration/package.json").version, require.resolve("hive-orchestration"))"""
    questions: dict[str, tuple[Path, list[str | Path]]] = {
        "hived": (tree, [programs / "hived", "--version"]),
        "hivectl": (tree, [programs / "hivectl", "version"]),
        "hive-worker": (tree, [programs / "hive-worker", "--version"]),
    }
    questions["Python package"] = (tree / "python/src", [python, "-B", "-c", ask_python])
    questions["TypeScript package"] = (tree / "typescript/tests", ["node", "--input-type=module", "-e", ask_node])
    lines = []
    for name, (folder, command) in questions.items():
        answer = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
        if todays_version() not in answer.split() or (name.endswith("package") and str(tree) not in answer):
            raise SetupError(f"expected the {name} of this checkout, version {todays_version()}, but found: {answer}")
        lines.append(f"{name}: {answer}")
    return lines
