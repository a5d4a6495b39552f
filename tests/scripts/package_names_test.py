"""The names of hive's packages on PyPI and npm belong to others, so nothing may install a package by those names."""

import json
import re
import sys
import tomllib
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts/dev/checks"))

from project_files import all_files  # noqa: E402

FILES = [ROOT / path for path in all_files(ROOT) if (ROOT / path).is_file() and path.name != Path(__file__).name]
NAME = r"(hive[-_]orchestration([-_]server)?|snakemake-executor-plugin-hive)(?![-\w/]|\.\w)"
COMMAND = (
    r"(?<![-\w])([Ii]nstall|(uv|poetry|npm|pnpm|yarn|bun) (add|i|dlx|exec)|pipx run|uvx|bunx|npx(?! --no-install))"
)
ADVICE = re.compile(rf"""{COMMAND}( [-\w./'"\[\]<>=]*[\w'"\]])* ['"`]*{NAME}""")


def registry_requirements(path: Path) -> list[str]:
    """The packages that an installer would look up by name."""
    if path.name == "pyproject.toml":
        project = tomllib.loads(path.read_text()).get("project", {})
        groups = [project.get("dependencies", []), *project.get("optional-dependencies", {}).values()]
        return [name for group in groups for name in group]
    if path.name == "package.json":
        groups = [group for key, group in json.loads(path.read_text()).items() if key.lower().endswith("dependencies")]
        return [name for group in groups for name, source in group.items() if not source.startswith("file:")]
    return path.read_text().splitlines() if path.match("requirements*.txt") else []


class PackageNames(unittest.TestCase):
    def test_the_pattern_tells_names_from_paths(self) -> None:
        by_name = [
            "pip install -U flask 'hive-orchestration[django]'",
            "install hive-orchestration-server, or set HIVED",
            "npx hive-orchestration relay",
        ]
        by_path = ["pip install hive_orchestration-1.2.0-py3-none-any.whl", "npx --no-install hive-orchestration"]
        assert list(filter(ADVICE.search, by_name + by_path)) == by_name

    def test_no_message_or_page_installs_by_name(self) -> None:
        assert ROOT / "docs/start/install.md" in FILES
        lines = ((path, line) for path in FILES for line in path.read_text(errors="replace").splitlines())
        found = [f"{path}: {line}" for path, line in lines if "hive" in line and ADVICE.search(line)]
        assert not found, found

    def test_only_the_snakemake_plugin_depends_on_such_a_name(self) -> None:
        """Installing it from a folder of wheels or a private index must bring the client, as in release 1.2.0."""
        found = [path for path in FILES for name in registry_requirements(path) if re.match(NAME, name)]
        assert found == [ROOT / "integrations/snakemake/pyproject.toml"], found


if __name__ == "__main__":
    unittest.main()
