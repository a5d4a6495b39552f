"""Builds a checkout that has a release's tests and manual, and today's packages."""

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
    "tests/docs",
    "tests/generated_clients",
    "tests/releases",
    "typescript/tests",
    "typescript/vitest.config.ts",
)
FROM_TODAY = (
    "LICENSE",
    "deploy",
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


class SetupError(Exception):
    """The tests cannot run as they should. Reported without a traceback."""


def assemble(release: Release, tree: Path) -> None:
    export(release, FROM_RELEASE, tree)
    for name in FROM_TODAY:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, tree / name, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(ROOT / name, tree / name)
    (tree / "typescript/node_modules").symlink_to(ROOT / "typescript/node_modules")


def _text_of(files: list[Path]) -> str:
    return "\n".join(file.read_text(encoding="utf-8") for file in files)


def remove_internal_tests(release: Release, tree: Path) -> dict[str, str]:
    """Returns the id of each removed test, with the reason."""
    underscored = ["git", "grep", "-hoE", r"\b_[A-Za-z]\w*", release.commit, "--", "python/src"]
    surface = PythonSurface.read(
        (ROOT / "tests/releases" / release.version / "surface.txt").read_text(encoding="utf-8"),
        _text_of([tree / "README.md", tree / "python/README.md", *(tree / "docs").rglob("*.md")]),
        subprocess.run(underscored, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout,
    )
    left_out: dict[str, str] = {}
    for file in sorted([*tree.glob("python/tests/**/test_*.py"), *tree.glob("typescript/tests/*.test.ts")]):
        text = file.read_text(encoding="utf-8")
        pruned = prune_python(text, surface) if file.suffix == ".py" else prune_typescript(text)
        file.write_text(pruned.text, encoding="utf-8")
        left_out |= {f"{file.relative_to(tree)}::{test}": f"uses {name}" for test, name in pruned.left_out.items()}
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
