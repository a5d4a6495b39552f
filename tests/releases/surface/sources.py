"""Reads the public surface of hive's libraries: the Python and TypeScript packages, protobuf and the C++ client."""

import ast
import enum
import importlib
import inspect
import pathlib
import re
import sys
from collections.abc import Callable, Iterator

PACKAGE = "hive_orchestration"
# The modules that the manual shows. Where a name is defined is not public, and is never recorded.
MODULES = ("", "testing", "outbox", "database", "database.operations", "database.schema")
OPERATION_MODULES = ("operations", "operations.plans", "operations.tasks", "operations.workers")
# Importing these needs other libraries, so only their names are read, from the source.
ADAPTER_MODULES = ("django", "django.outbox", "pydantic_ai", "pytest_plugin")
MODEL_MODULES = ("models", "models.plan", "models.run", "models.task", "models.worker")
# Messages between nodes and in storage. The recorded logs and data folders guard those.
INTERNAL_PROTOS = {"array", "command", "family", "operation", "replication", "services"}
# Only the package creates these, from its own internals.
INTERNAL_CONSTRUCTORS = {"KeyedHandle", "Request"}
REQUIRES = " requires:"


def signature(name: str, function: Callable[..., object]) -> Iterator[str]:
    """Every way to pass each parameter, and one line with the parameters that have no default."""
    required = []
    for position, parameter in enumerate(inspect.signature(function).parameters.values()):
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
            yield f"python {name}({'*' if parameter.kind == parameter.VAR_POSITIONAL else '**'})"
            continue
        is_positional = parameter.kind != parameter.KEYWORD_ONLY
        if parameter.name not in ("self", "cls"):
            yield f"python {name}({parameter.name}{f' at {position}' if is_positional else '='})"
            if parameter.kind == parameter.POSITIONAL_OR_KEYWORD:
                yield f"python {name}({parameter.name}=)"
            if parameter.default is parameter.empty:
                required.append(parameter.name)
    yield " ".join([f"python {name}{REQUIRES}", *required])


def class_members(name: str, value: type) -> Iterator[str]:
    own = [base for base in value.__mro__ if base.__module__.startswith(PACKAGE)]
    yield from (f"python {name} is {base.__name__}" for base in value.__mro__[1:] if issubclass(base, Exception))
    members = {member for base in own for member in (*vars(base), *vars(base).get("__annotations__", ()))}
    if issubclass(value, enum.Enum):
        members = set(value.__members__)
    if name in INTERNAL_CONSTRUCTORS:
        members.discard("__init__")
    for member in members:
        if not member.startswith("_") or member in ("__init__", "__call__", "__enter__", "__aenter__", "__await__"):
            yield from python_item(f"{name}.{member}", getattr(value, member, None))


def python_item(name: str, value: object) -> Iterator[str]:
    if inspect.isfunction(value) or inspect.ismethod(value):
        yield from signature(name, value)
        return
    yield f"python {name}"
    if inspect.isclass(value) and value.__module__.startswith(PACKAGE):
        yield from class_members(name, value)


def exported_names(package: pathlib.Path, module: str) -> list[str]:
    """The module's `__all__`, or else its public functions."""
    path = package.joinpath(*module.split("."))
    statements = ast.parse((path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).read_text()).body
    for one in statements:
        if isinstance(one, ast.Assign) and ast.unparse(one.targets[0]) == "__all__":
            return list(ast.literal_eval(one.value))
    return [one.name for one in statements if isinstance(one, ast.FunctionDef) and not one.name.startswith("_")]


def python(source: pathlib.Path) -> Iterator[str]:
    sys.dont_write_bytecode = True
    sys.path.insert(0, str(source / "python/src"))
    for path in (*MODULES, *OPERATION_MODULES):
        module = importlib.import_module(f"{PACKAGE}.{path}".removesuffix("."))
        for name in module.__all__:
            yield from python_item(f"{path}.{name}".removeprefix("."), getattr(module, name))
    # The package also exports models that it imports at their first use. Only type checkers see these lines.
    lazy = re.findall(r"import (\w+) as \1\b", (source / "python/src" / PACKAGE / "__init__.py").read_text())
    yield from (f"python {name}" for name in lazy)
    for path in (*ADAPTER_MODULES, *MODEL_MODULES):
        yield from (f"python {path}.{name}" for name in exported_names(source / "python/src" / PACKAGE, path))


def typescript_members(name: str, modules: str) -> Iterator[str]:
    """The public members of a class or an interface, with those that it inherits. Relies on the formatter's layout."""
    head = rf"^(?:export )?(?:abstract )?(?:class|interface) {name}\b"
    declared = re.search(head + r"(.*?)\{(?:\}|$(.*?)^\})", modules, re.M | re.S)
    if not declared:
        return
    modifiers = "(?:(?:static|async|readonly|override|get|set) )*"
    yield from re.findall(rf"^  (?!constructor){modifiers}\*?(\w+)[?(:<]", declared[2] or "", re.MULTILINE)
    if bases := re.search(r"\bextends (.*?)(?: implements |$)", re.sub(r"<[^{]*?>+", "", declared[1]), re.DOTALL):
        for base in re.findall(r"\w+", bases[1]):
            yield from typescript_members(base, modules)


def typescript(source: pathlib.Path) -> Iterator[str]:
    """What the package exports. The generated types follow the OpenAPI document, which is recorded by itself."""
    folder = source / "typescript/src"
    modules = "\n".join(file.read_text() for file in sorted(folder.rglob("*.ts")) if file.parent.name != "generated")
    for prefix, entry in (("", "index.ts"), ("testing.", "testing.ts"), ("outbox.", "outbox/index.ts")):
        text = (folder / entry).read_text()
        listed = re.findall(r"\w+(?=\s*[,}])", "".join(re.findall(r"^export (?:type )?(\{[^}]*\})", text, re.M)))
        for name in listed + re.findall(
            r"^export (?:(?:type )?\* as|(?:async )?function|class|interface) (\w+)", text, re.M
        ):
            yield f"typescript {prefix}{name}"
            yield from (f"typescript {prefix}{name}.{member}" for member in typescript_members(name, modules))


def protobuf(source: pathlib.Path) -> Iterator[str]:
    """The name, number and type of every field and enum value."""
    token = re.compile(r"(message|enum|oneof|extend)\s+([\w.]+)\s*\{|\}|([^;{}]*?\w+)\s*=\s*(\d+)\s*(?:\[[^\]]*\])?;")
    for file in (source / "proto/hive/v1").glob("*.proto"):
        if file.stem in INTERNAL_PROTOS:
            continue
        scopes: list[str] = []
        for kind, scope, field, number in token.findall(re.sub(r"//.*", "", file.read_text())):
            if kind:
                scopes.append("" if kind == "oneof" else scope)
            elif field:
                yield f"proto {'.'.join(filter(None, scopes))} {number} {' '.join(field.split())}"
            else:
                scopes.pop()


def cpp_calls(source: pathlib.Path) -> Iterator[str]:
    """C++ statements that call every method of the clients, with all arguments and with the required ones."""
    header = re.sub(r"//.*", "", (source / "client/client.hpp").read_text())
    for owner, body in re.findall(r"^class (client|async_client)\b[^;]*?\{(.*?)^ private:", header, re.M | re.S):
        for returned, method, text in re.findall(r"^  ((?:future|\w*result)<[^(;]*>) (\w+)\(([^;]*)\);", body, re.M):
            parameters = [" ".join(one.split()) for one in re.findall(r"(?:[^,<(]|<[^>]*>|\([^)]*\))+", text)]
            types = [one.split(" = ")[0].rsplit(" ", 1)[0].removeprefix("const ").rstrip("&") for one in parameters]
            required = sum(" = " not in one for one in parameters)
            kind = returned.replace("future<", "async_client::future<")
            for count in sorted({required, len(types)}):
                arguments = ", ".join(f"any<{one}>()" for one in types[:count])
                yield f"use<{kind}>(any<{owner}&>().{method}({arguments}));"
