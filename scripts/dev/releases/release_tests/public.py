"""Removes the tests of what is not public from a release's test files.

The code is removed rather than skipped, so that a file still loads after an internal module has moved. Lines keep their
numbers.
"""

import ast
import dataclasses
import re
from collections.abc import Iterable, Iterator

PACKAGE = "hive_orchestration"


@dataclasses.dataclass(frozen=True)
class Pruned:
    text: str
    left_out: dict[str, str]  # a test's name, and the internal name that it uses


@dataclasses.dataclass(frozen=True)
class PythonSurface:
    names: frozenset[str]  # exported by the package
    modules: frozenset[str]  # below the package, public with all that they contain
    internal_members: frozenset[str]  # the names with a leading underscore in the package's source

    @classmethod
    def read(cls, surface: str, manual: str, source: str) -> "PythonSurface":
        """From the release's surface.txt, the text of its manual, and the text of its package."""
        shown = re.findall(rf"{PACKAGE}\.(\w+)", manual) + re.findall(r"`(\w+)\.\w+\(\)`", manual)
        names = [*re.findall(r"^python (\w+)", surface, re.MULTILINE), "__version__", "__all__"]
        return cls(frozenset(names), frozenset(["testing", *shown]), frozenset(re.findall(r"\b_[A-Za-z]\w*", source)))

    def is_internal(self, dotted: str) -> bool:
        package, *below = dotted.split(".")
        return package == PACKAGE and bool(below) and below[0] not in self.names | self.modules


def _internal_uses(statement: ast.AST, surface: PythonSurface) -> Iterator[str]:
    """Internal modules and members that a statement imports, reads or patches."""
    for node in ast.walk(statement):
        if isinstance(node, ast.ImportFrom):
            yield from filter(surface.is_internal, (f"{node.module}.{alias.name}" for alias in node.names))
        elif isinstance(node, ast.Import):
            yield from filter(surface.is_internal, (alias.name for alias in node.names))
        elif isinstance(node, ast.Attribute):
            owner = ast.unparse(node.value)
            if node.attr in surface.internal_members and owner not in ("self", "os", "sys"):
                yield node.attr
            elif owner == PACKAGE and not node.attr.startswith("__") and surface.is_internal(f"{owner}.{node.attr}"):
                yield f"{owner}.{node.attr}"
        elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith(("setattr", "patch", "patch.object")):
            targets = (str(one.value) for one in node.args[:2] if isinstance(one, ast.Constant))
            yield from (one for one in targets if one in surface.internal_members or surface.is_internal(one))


def _defined_names(statement: ast.stmt) -> set[str]:
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        return {statement.name}
    return {node.id for node in ast.walk(statement) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}


def _used_names(statement: ast.stmt) -> set[str]:
    """Without its local variables. The parameters of a test or a fixture count, because they name fixtures."""
    names = [node for node in ast.walk(statement) if isinstance(node, ast.Name)]
    local = {node.id for node in names if isinstance(node.ctx, ast.Store)}
    local |= {node.arg for node in ast.walk(statement) if isinstance(node, ast.arg)}
    used = {node.id for node in names} - local
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
        is_fixture = any("fixture" in ast.unparse(one) for one in statement.decorator_list)
        if is_fixture or statement.name.startswith("test"):
            used |= {parameter.arg for parameter in statement.args.args}
    return used


def _public_import(statement: ast.ImportFrom, surface: PythonSurface, internal: dict[str, str]) -> str:
    """The import without its internal names, which are added to `internal`. Public names come from public modules."""
    kept = []
    for alias in statement.names:
        dotted = f"{statement.module}.{alias.name}"
        if not surface.is_internal(dotted):
            kept.append(f"from {statement.module} import {ast.unparse(alias)}")
        elif alias.name in surface.names:
            kept.append(f"from {PACKAGE} import {ast.unparse(alias)}")
        else:
            internal[alias.asname or alias.name] = dotted
    return "; ".join(kept)


def _replace(lines: list[str], statement: ast.stmt, text: str) -> None:
    first = min(node.lineno for node in [statement, *getattr(statement, "decorator_list", [])])
    last = statement.end_lineno or first
    lines[first - 1 : last] = [text, *[""] * (last - first)]


def prune_python(text: str, surface: PythonSurface) -> Pruned:
    """Removes each top-level statement that uses something internal, directly or through another such statement."""
    lines = text.split("\n")
    internal: dict[str, str] = {}  # a name of the file, and the internal name behind it
    remaining = []
    for statement in ast.parse(text).body:
        if not isinstance(statement, ast.ImportFrom):
            remaining.append(statement)
        elif any(_internal_uses(statement, surface)):
            _replace(lines, statement, _public_import(statement, surface, internal))

    def reason_of(statement: ast.stmt) -> str:
        indirect = (internal[name] for name in sorted(_used_names(statement) & internal.keys()))
        return next(_internal_uses(statement, surface), "") or next(indirect, "")

    left_out: dict[str, str] = {}
    while found := [(statement, reason) for statement in remaining if (reason := reason_of(statement))]:
        for statement, reason in found:
            remaining.remove(statement)
            _replace(lines, statement, "")
            internal |= dict.fromkeys(_defined_names(statement), reason)
            left_out |= {name: reason for name in _defined_names(statement) if name.lower().startswith("test")}
    return Pruned("\n".join(lines), left_out)


def _first_used(names: Iterable[str], code: str) -> str:
    return next((name for name in names if re.search(rf"\b{name}\b", code)), "")


def prune_typescript(text: str) -> Pruned:
    """Removes the imports from ../src/, and each top-level test that uses them. Relies on the formatter's layout."""
    internal_import = re.compile(r'^import (?:type )?\{([^}]*)\} from "\.\./src/[^"]*";', re.MULTILINE)
    internal = [
        name.split()[-1] for names in internal_import.findall(text) for name in names.split(",") if name.strip()
    ]
    left_out: dict[str, str] = {}

    def blank(found: re.Match[str]) -> str:
        return "\n" * found[0].count("\n")

    def judge(test: re.Match[str]) -> str:
        if not (name := _first_used(internal, test[0])):
            return test[0]
        title = re.search(r'(?:^test|\))\(\s*"(.*?)",', test[0])
        left_out[title[1] if title else test[0].partition("\n")[0]] = name
        return blank(test)

    pruned = re.sub(r"^test\b.*?^\}?(?:, [\d_]+)?\);$", judge, internal_import.sub(blank, text), flags=re.M | re.S)
    return Pruned(pruned, left_out)
