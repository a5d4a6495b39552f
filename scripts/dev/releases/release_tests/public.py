"""Removes the tests of what is not public from a release's test files.

The code is removed rather than skipped, so that a file still loads after an internal module has moved. Lines keep their
numbers.
"""

import ast
import dataclasses
import re
from collections import Counter
from collections.abc import Iterator

PACKAGE = "hive_orchestration"
NESTED_TEST = re.compile(r"(?ms)(?<=^  )test\b.*?;$(?=\n+(?:  \w|\}))")  # inside a describe()


@dataclasses.dataclass(frozen=True)
class Pruned:
    text: str
    left_out: dict[str, str]  # a test's name, and the internal name that it uses
    removed: frozenset[str]  # the names that the file no longer defines


@dataclasses.dataclass(frozen=True)
class PythonSurface:
    names: frozenset[str]  # dotted names below the package, with their modules
    internal_members: frozenset[str]  # the names with a leading underscore in the package's source
    removed: frozenset[str] = frozenset()  # MODULE.NAME of what other test files have lost
    namesakes: frozenset[str] = frozenset()  # names that several classes of the package have
    exported: frozenset[str] = frozenset()  # the full names of what the package imports from its modules

    @classmethod
    def read(cls, surface: str, source: str, init: str = "") -> PythonSurface:
        """From the texts of a surface.txt, of the release's package, and of that package's __init__.py."""
        names = {*re.findall(r"^python ([\w.]+)", surface, re.MULTILINE), "__version__", "__all__"}
        owners = {name.rpartition(".")[0] for name in names}
        classes = Counter(re.findall(r"^class (\w+)", source, re.MULTILINE))
        namesakes = frozenset(name for name, count in classes.items() if count > 1)
        imports = (node for node in ast.walk(ast.parse(init)) if isinstance(node, ast.ImportFrom))
        exported = frozenset(f"{PACKAGE}.{node.module}.{alias.name}" for node in imports for alias in node.names)
        members = frozenset(re.findall(r"\b_[A-Za-z]\w*", source))
        return cls(frozenset(names | owners), members, namesakes=namesakes, exported=exported)

    def is_exported(self, dotted: str) -> bool:
        """Whether the package itself offers this name of an internal module."""
        name = dotted.rpartition(".")[2]
        return name in self.names and (name not in self.namesakes or dotted in self.exported)

    def is_internal(self, dotted: str) -> bool:
        package, _, below = dotted.partition(".")
        return below not in self.names if package == PACKAGE else dotted in self.removed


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


def _autouse_fixtures(statements: list[ast.stmt]) -> set[str]:
    functions = (one for one in statements if isinstance(one, ast.FunctionDef))
    return {one.name for one in functions if any("autouse=True" in ast.unparse(mark) for mark in one.decorator_list)}


def _used_names(statement: ast.stmt, autouse: set[str]) -> set[str]:
    """Without its local variables. The parameters of a test or a fixture count, because they name fixtures."""
    names = [node for node in ast.walk(statement) if isinstance(node, ast.Name)]
    local = {node.id for node in names if isinstance(node.ctx, ast.Store)}
    local |= {node.arg for node in ast.walk(statement) if isinstance(node, ast.arg)}
    used = {node.id for node in names} - local
    if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
        is_fixture = any("fixture" in ast.unparse(one) for one in statement.decorator_list)
        if is_fixture or statement.name.startswith("test"):
            used |= {parameter.arg for parameter in statement.args.args} | autouse
        for mark in statement.decorator_list:
            if isinstance(mark, ast.Call) and ast.unparse(mark.func).endswith("usefixtures"):
                used |= {ast.literal_eval(name) for name in mark.args}
    return used


def _public_import(statement: ast.ImportFrom, surface: PythonSurface, internal: dict[str, str]) -> str:
    """The import without its internal names, which are added to `internal`. Public names come from public modules."""
    kept = []
    for alias in statement.names:
        dotted = f"{statement.module}.{alias.name}"
        if not surface.is_internal(dotted):
            kept.append(f"from {statement.module} import {ast.unparse(alias)}")
        elif dotted.startswith(PACKAGE) and surface.is_exported(dotted):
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
    autouse = _autouse_fixtures(remaining)

    def reason_of(statement: ast.stmt) -> str:
        indirect = (internal[name] for name in sorted(_used_names(statement, autouse) & internal.keys()))
        return next(_internal_uses(statement, surface), "") or next(indirect, "")

    left_out: dict[str, str] = {}
    while found := [(statement, reason) for statement in remaining if (reason := reason_of(statement))]:
        for statement, reason in found:
            remaining.remove(statement)
            _replace(lines, statement, "")
            internal |= dict.fromkeys(_defined_names(statement), reason)
            left_out |= {name: reason for name in _defined_names(statement) if name.lower().startswith("test")}
    return Pruned("\n".join(lines), left_out, frozenset(internal))


def _typescript_names(statement: str) -> set[str]:
    """The names in a statement, without members, quoted text and comments."""
    code = re.sub(r'"(?:\\.|[^"\\\n])*"|//.*|/\*[\s\S]*?\*/', "", statement).replace("...", " ")
    return set(re.findall(r"(?<![.\w])\w+", code))


def prune_typescript(text: str) -> Pruned:
    """Removes the imports from src/, and each top-level statement that uses them, directly or through another one.

    Relies on the formatter's layout: a statement begins in the first column."""
    statements = re.split(r"^(?=[A-Za-z])", text, flags=re.MULTILINE)
    internal: dict[str, str] = {}  # a name of the file, and the internal name behind it
    left_out: dict[str, str] = {}

    def prune(statement: str) -> str:
        if imported := re.match(r'import ([^;]*) from "(?:\.\./)+src/', statement):
            internal.update({name: name for name in re.findall(r"\w+(?=\s*(?:[,}]|$))", imported[1])})
        elif statement.startswith("import ") or not (used := _typescript_names(statement) & internal.keys()):
            return statement
        elif (rest := NESTED_TEST.sub(lambda test: prune(test[0]), statement)) != statement:
            return rest
        elif defined := re.match(r"(?:async )?(?:function\*?|class|const|let|type|interface) (\w+)", statement):
            internal[defined[1]] = internal[min(used)]
        else:
            title = re.search(r'(?:^\w+|\))\(\s*"(.*?)",', statement)
            left_out[title[1] if title else statement.partition("\n")[0]] = internal[min(used)]
        return "\n" * statement.count("\n")

    while (pruned := [prune(statement) for statement in statements]) != statements:
        statements = pruned
    return Pruned("".join(statements), left_out, frozenset(internal))
