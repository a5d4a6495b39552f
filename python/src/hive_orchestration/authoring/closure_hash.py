"""A hash of a function with every outer value that it names, followed through all code but that of libraries."""

import copyreg
import dis
import enum
import functools
import hashlib
import inspect
import logging
import os
import sys
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from types import CodeType, FunctionType, MappingProxyType, MethodType, ModuleType
from typing import Any, get_args, get_origin

_VALUES_MAX = 100_000
_DEPTH_MAX = 64
_PICKLE_PROTOCOL = 4
_WITHOUT_DATA = (logging.Logger, type(os.environ), type(threading.Lock()), type(threading.RLock()))
_FIRST_STREAMS = (sys.__stdout__, sys.__stderr__)
_DISPATCHER_CODE = functools.singledispatch(repr).__code__  # type: ignore[attr-defined]
_STANDARD_LIBRARY = Path(inspect.__file__).parent
_HIVE = Path(__file__).parent.parent


class UnhashableError(Exception):
    """A value cannot be read, or the values exceed the limits. The message continues a sentence about the function."""

    def __init__(self, message: str, advice: str = "create that value inside the function") -> None:
        super().__init__(message)
        self.advice = advice


class ClosureHasher:
    """Hashes one function. Equal values give the same hash in every process."""

    def __init__(self, hash_code: Callable[[CodeType], str], own_module: str) -> None:
        """The package of ``own_module`` is no library, even if it is installed."""
        self._hash_code = hash_code
        self._own_package = own_module.partition(".")[0]
        self._enclosing: list[int] = []
        self._count = 0
        # Definitions name each other freely. Each is hashed once and by itself, so the order of visits does not matter.
        self._seen: set[object] = set()
        self._definitions: list[tuple[str, Any]] = []

    def digest(self, function: Any) -> str:
        hashes = [self._hash(function)]
        while self._definitions:
            name, value = self._definitions.pop()
            try:
                hashes.append(self._hash([name, value]))
            except UnhashableError as error:
                raise UnhashableError(f"{error} (in {name})", error.advice) from None
        return hashlib.sha256("".join(sorted(hashes)).encode()).hexdigest()

    def _hash(self, value: Any) -> str:
        self._count += 1
        if self._count > _VALUES_MAX or len(self._enclosing) > _DEPTH_MAX:
            raise UnhashableError(f"uses more than {_VALUES_MAX} values or {_DEPTH_MAX} levels")
        if id(value) in self._enclosing:
            return f"cycle {self._enclosing.index(id(value))}"
        self._enclosing.append(id(value))
        text = " ".join([type(value).__qualname__, *self._texts_of(value)])
        self._enclosing.pop()
        return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()

    def _texts_of(self, value: Any) -> Iterable[str]:
        kind = type(value)
        if value is None or kind in (bool, float, complex, str):
            return [str(value)]
        if kind is int:
            return [hex(value)]  # str() refuses very long numbers
        if kind in (bytes, bytearray, memoryview):
            return [hashlib.sha256(bytes(value)).hexdigest()]
        if kind is CodeType:
            return [self._hash_code(value)]
        if kind in (set, frozenset):
            return sorted(map(self._hash, list(value)))
        return map(self._hash, self._parts_of(value))

    def _parts_of(self, value: Any) -> list[Any]:
        kind = type(value)
        if kind in (list, tuple):
            return list(value)
        if kind in (dict, MappingProxyType):
            return list(value.items())
        if kind is FunctionType:
            return self._parts_of_function(value)
        if issubclass(kind, type):
            return self._parts_of_class(value)
        if issubclass(kind, ModuleType):
            if self._is_own(value) and self._is_new(id(value)):
                members = [(name, one) for name, one in vars(value).items() if not name.startswith("__")]
                self._definitions += [(f"{value.__name__}.{name}", one) for name, one in members]
            return [value.__name__]
        return _parts_of_object(value)

    def _parts_of_function(self, function: FunctionType) -> list[Any]:
        code, variables = function.__code__, function.__globals__
        if code is _DISPATCHER_CODE:  # the rest of its closure only speeds up the lookup
            return [vars(function)["registry"]]
        held = [function.__defaults__, function.__kwdefaults__, *_closure_of(function)]
        if self._is_library(variables.get("__name__")):
            is_exported = getattr(sys.modules.get(function.__module__), function.__name__, None) is function
            if is_exported and self._is_library(function.__module__):
                return [function.__module__, function.__name__]
            return [variables["__name__"], code.co_name, *held]  # it may wrap the user's function
        if self._is_new((code, id(variables))):
            self._definitions += [(name, [code, one]) for name, one in self._globals_of(code, variables).items()]
        return [code, vars(function), *held, *self._annotated_classes(function, variables)]

    def _parts_of_class(self, kind: type) -> list[Any]:
        if self._is_library(kind.__module__):
            return [kind.__module__.partition(".")[0], kind.__qualname__]
        if "<locals>" in kind.__qualname__:  # its name does not identify it
            return [kind.__qualname__, *self._definition_of(kind)]
        if self._is_new(id(kind)):
            self._definitions.append((kind.__qualname__, self._definition_of(kind)))
        return [kind.__qualname__]  # its module has another name where it is run as a script

    def _definition_of(self, kind: type) -> list[Any]:
        variables = getattr(sys.modules.get(kind.__module__), "__dict__", {})
        return [*_members_of(kind), *self._annotated_classes(kind, variables)]

    def _annotated_classes(self, owner: Any, variables: Mapping[str, Any]) -> list[type]:
        """The user's classes in the annotations. Arguments arrive as these, even if the code never names them."""
        pending: list[Any] = []
        with suppress(NameError):  # a deferred annotation names a type that only the type checker imports
            pending += getattr(owner, "__annotations__", {}).values()
        visited: dict[int, Any] = {}
        while pending:
            hint = pending.pop()
            if id(hint) in visited:
                continue
            visited[id(hint)] = hint
            text = getattr(hint, "__forward_arg__", hint)
            with suppress(SyntaxError, ValueError, NameError):  # it is no type that can be resolved
                if isinstance(text, str):
                    pending += self._globals_of(compile(text, "<annotation>", "eval"), variables).values()
                else:
                    pending += [get_origin(hint), *get_args(hint), getattr(hint, "__value__", None)]
        classes = [one for one in visited.values() if isinstance(one, type) and not self._is_library(one.__module__)]
        return sorted(classes, key=lambda one: one.__qualname__)

    def _globals_of(self, code: CodeType, variables: Mapping[str, Any]) -> dict[str, Any]:
        """The global values that the code names. ``settings.LIMIT`` names only that member of a module."""
        found = {}
        for name, *attributes in _paths_in(code):
            if name not in variables or name == "__name__":
                continue
            path, value = name, variables[name]
            for attribute in attributes:
                if type(value) is not ModuleType or not self._is_own(value) or attribute not in vars(value):
                    break
                path, value = f"{path}.{attribute}", vars(value)[attribute]
            found[path] = value
        return found

    def _is_new(self, key: object) -> bool:
        is_new = key not in self._seen
        self._seen.add(key)
        return is_new

    def _is_library(self, module_name: Any) -> bool:
        return module_name in sys.modules and not self._is_own(sys.modules[module_name])

    def _is_own(self, module: ModuleType) -> bool:
        package = module.__name__.partition(".")[0]
        if package == self._own_package:
            return True
        place = vars(module).get("__file__") or next(iter(vars(module).get("__path__", ())), None)
        return not _is_installed(place) if place else package not in sys.builtin_module_names


@functools.lru_cache(maxsize=1024)
def _is_installed(place: str) -> bool:
    folders = Path(place).parents
    return any(one.name in ("site-packages", "dist-packages") or one in (_STANDARD_LIBRARY, _HIVE) for one in folders)


def _paths_in(code: CodeType) -> list[list[str]]:
    """Each read of a global variable, with the attributes that follow it."""
    paths = [path for one in code.co_consts if isinstance(one, CodeType) for path in _paths_in(one)]
    current: list[str] = []
    for instruction in dis.get_instructions(code):
        if instruction.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
            current = [instruction.argval]
            paths.append(current)
        elif instruction.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            current.append(instruction.argval)
        elif instruction.opname != "EXTENDED_ARG":
            current = []
    return paths


def _closure_of(function: FunctionType) -> Iterator[Any]:
    for cell in function.__closure__ or ():
        with suppress(ValueError):  # the variable has no value yet
            yield cell.cell_contents


def _members_of(kind: type) -> list[Any]:
    """The bases, methods, constants and field defaults of a class, without Python's own records."""
    members: list[Any] = list(kind.__bases__)
    for name, member in list(vars(kind).items()):
        is_method = type(member) in (FunctionType, staticmethod, classmethod) and not name.startswith("__annotate")
        if is_method or not name.startswith(("__", "_abc_", "_value2member_map_")):
            members += [name, member]
        elif type(member) is dict and name.endswith("_fields__"):  # the signature hides these defaults
            members += [getattr(field, "default_factory", None) for field in member.values()]
    if issubclass(kind, enum.Enum):
        members += [one.value for one in kind.__members__.values()]
    with suppress(TypeError, ValueError):  # it has no signature
        members += [(one.name, one.default) for one in inspect.signature(kind).parameters.values()]
    return members


def _parts_of_object(value: Any) -> list[Any]:
    kind = type(value)
    if issubclass(kind, _WITHOUT_DATA) or any(value is one for one in (sys.stdout, sys.stderr, *_FIRST_STREAMS)):
        return []
    if hasattr(kind, "_state_for_cache"):
        return [kind, value._state_for_cache()]
    if issubclass(kind, Path) and os.path.exists(value):
        raise UnhashableError(f"uses the path {str(value)!r}, whose content does not count", "take a File argument")
    if kind is MethodType:
        return [value.__func__, value.__self__]
    if kind in (staticmethod, classmethod):
        return [value.__func__]
    if kind is property:
        return [value.fget, value.fset]
    return [kind, inspect.getattr_static(value, "__wrapped__", None), *_state_of(value)]


def _state_of(value: Any) -> list[Any]:
    """What pickle would store."""
    reducer = copyreg.dispatch_table.get(type(value))
    try:
        reduced = reducer(value) if reducer else value.__reduce_ex__(_PICKLE_PROTOCOL)
    except Exception:  # each class refuses in its own way
        raise UnhashableError(f"uses an object of type {type(value).__name__}, whose state cannot be read") from None
    if isinstance(reduced, str):
        return [reduced]
    maker, *state = reduced
    return [getattr(maker, "__name__", ""), *(list(part) if isinstance(part, Iterator) else part for part in state)]
