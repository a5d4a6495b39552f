"""Entities, batches and adapters reach the runtime only through its stated interface, as drivers do the machine."""

import ast
from importlib.util import resolve_name
from pathlib import Path

import pytest

from hive_orchestration.durable import extension


@pytest.mark.parametrize("folder", ["durable/extensions", "pydantic_ai"])
def test_an_extension_imports_only_the_stated_names_of_the_runtime(folder):
    package = f"hive_orchestration.{folder.replace('/', '.')}"
    used = set()
    for path in (Path(extension.__file__).parents[1] / folder).glob("*.py"):
        for node in ast.walk(ast.parse(path.read_bytes())):
            if isinstance(node, ast.ImportFrom):
                module = resolve_name("." * node.level + (node.module or ""), package)
                if module.startswith("hive_orchestration.durable") and not module.startswith(package):
                    used.update((module, alias.name) for alias in node.names)
    assert used
    assert used <= {(extension.__name__, name) for name in extension.__all__}


def test_only_the_machine_uses_its_parts():
    files = Path(extension.__file__).parents[1].rglob("*.py")
    assert [path.name for path in files if "machine._" in path.read_text("utf-8")] == []
