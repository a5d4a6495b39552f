"""The source of a task function, whose hash is a part of a cached step's key."""

import ast
import functools
import hashlib
import inspect
import linecache
import mmap
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from types import CodeType, FunctionType
from typing import Any

from ..errors import InvalidArgumentError
from ..messages.node_warnings import warn_once
from ..messages.source_hashes import READ_INPUTS
from .closure_hash import ClosureHasher, UnhashableError

_OWN_DECORATORS = ("task", "workflow")
_WITH_CLOSURE = "closure:"  # begins a hash that also covers the values that the function names
_CLOSURE_DIGITS = 40  # leaves room in the field for the hashes of the step's needs
_VARIABLES = {"item_index": "HIVE_ITEM_INDEX", "item_count": "HIVE_ITEM_COUNT", "step_name": "HIVE_STEP"}


class FunctionSource:
    """Reads the function's file at once, because it may be edited while the program runs. Parses it on first use."""

    def __init__(self, function: Callable[..., Any], declared_cache: Any) -> None:
        self._function = function
        self._code_hashes: dict[CodeType, str] = {}
        self._parts: list[tuple[CodeType, list[str]]] = []
        self._version = declared_cache.get("version") if isinstance(declared_cache, Mapping) else None
        with suppress(Exception):  # a callable and its module's loader can be any objects
            for written in _functions_in(function, set()):
                code = written.__code__
                linecache.checkcache(code.co_filename)
                self._parts.append((code, linecache.getlines(code.co_filename, written.__globals__)))
        self._hashes: list[str] = []

    def hash(self) -> str:
        """Equal for equal source text, also across versions of Python. Empty if the source cannot be read."""
        self._hashes = self._hashes or [_hash_of(*part) for part in self._parts]
        text = "".join(self._hashes)
        return hashlib.sha256(text.encode()).hexdigest() if text and len(self._hashes) > 1 else text

    def hash_for(self, policy: Mapping[str, Any]) -> str:
        """What the node compares for a step with this policy: the source, or the version that the function declares."""
        if not policy.get("version"):
            return self.hash()
        return hashlib.sha256(ascii(self._version).encode()).hexdigest() if self._version else ""

    def reported_hash(self, policy: Mapping[str, Any], read_mark: mmap.mmap | None) -> str:
        """What a worker reports for a step with this policy; empty if the node compares nothing."""
        if read_mark is not None and read_mark[0]:
            return READ_INPUTS
        if _WITH_CLOSURE in policy.get("source_hash", ""):
            with suppress(UnhashableError):  # then these are not the submitted values
                if (own := self._hash_with_closure()) in policy["source_hash"]:
                    return own
            warn_once(
                f"a result of {getattr(self._function, '__name__', 'a function')} is not cached, because its code or a"
                " value that it names differs from the program that built the plan; if it names state that changes,"
                ' such as a client, pass cache={"version": ...}'
            )
        return self.hash_for(policy) if policy.get("source_hash") else ""

    def cache_option(self, cache: Any, task_type: str) -> dict[str, Any]:
        """A step's ``cache`` option with the hash. Warns of what the key does not cover."""
        policy = {} if cache is True else dict(cache)
        self._check_variables(policy, task_type)
        version = policy.get("version")
        if policy.get("source_hash", "").startswith(_WITH_CLOSURE):
            return policy  # from hermetic_option()
        if version and version != self._version:
            return policy  # only the call has this version, so no worker can confirm it
        expected = self.hash_for(policy)
        if not version and not (expected and all(self._hashes)):
            warn_once(
                f"the source of {task_type} cannot be read, so its cached results will be reused after it changes; pass"
                ' cache={"version": ...}, and change the version with the function'
            )
        return {**policy, "source_hash": expected} if expected else policy

    def hermetic_option(self, cache: Any, task_type: str) -> dict[str, Any]:
        """The ``cache`` option of a plan's step: the values and the variables that the source names count."""
        policy = {} if cache is True else dict(cache)
        if named := [variable for name, variable in _VARIABLES.items() if name in self._names()]:
            policy["vary"] = list(dict.fromkeys([*(policy.get("vary") or ()), *named]))
        if policy.get("version") or not self._parts:
            return policy
        try:
            return {**policy, "source_hash": self._hash_with_closure()}
        except UnhashableError as error:
            raise InvalidArgumentError(
                f"{task_type} {error}",
                field="cache",
                next_step=f'{error.advice}, or pass cache={{"version": ...}}',
            ) from None

    def _hash_with_closure(self) -> str:
        """Computed anew each time, because the values can change."""
        hasher = ClosureHasher(self._hash_code, getattr(_written_function(self._function), "__module__", None) or "")
        return _WITH_CLOSURE + hasher.digest([self.hash(), self._function])[:_CLOSURE_DIGITS]

    def _hash_code(self, code: CodeType) -> str:
        if code not in self._code_hashes:
            lines = dict(self._parts).get(code) or linecache.getlines(code.co_filename)
            self._code_hashes[code] = _hash_of(code, lines) or _describe(code)
        return self._code_hashes[code]

    def may_read_inputs(self, context_name: str | None) -> bool:
        """Whether the code names ``inputs``, or may hand its context parameter to other code."""
        if not self._parts or self._names() & {"inputs", "current_context"}:
            return True
        if context_name is None:
            return False
        nodes = [node for part in self._parts for outer in _read_nodes(*part)[0] for node in ast.walk(outer)]
        owners = {node.value for node in nodes if isinstance(node, ast.Attribute)}
        uses = {node for node in nodes if isinstance(node, ast.Name) and node.id == context_name}
        return not nodes or not uses <= owners

    def _names(self) -> set[str]:
        return {name for outer, _ in self._parts for code in _codes_in(outer) for name in code.co_names}

    def _check_variables(self, policy: Mapping[str, Any], task_type: str) -> None:
        names = self._names()
        for name, variable in _VARIABLES.items():
            if name in names and variable not in (policy.get("vary") or ()):
                warn_once(
                    f"{task_type} reads {name}, which is not in its cache key; if the result depends on ctx.{name},"
                    f' pass cache={{"vary": ["{variable}"]}}'
                )


def _functions_in(function: Any, seen: set[int]) -> Iterator[Any]:
    """The written function, and those that it holds as a decorator without ``functools.wraps`` does."""
    if id(function) in seen:
        return
    seen.add(id(function))
    written = _written_function(function)
    if not hasattr(written, "__code__"):
        return
    yield written
    wrapper = inspect.unwrap(function)
    held = [] if wrapper is written else list(getattr(wrapper, "__dict__", {}).values())
    for cell in written.__closure__ or ():
        with suppress(ValueError):  # the variable has no value yet
            held.append(cell.cell_contents)
    for one in filter(callable, held):
        is_wrapper = inspect.getattr_static(one, "__wrapped__", None).__class__ is FunctionType
        if is_wrapper or type(one) in (FunctionType, functools.partial):
            yield from _functions_in(one, seen)


def _written_function(function: Any) -> Any:
    """The function behind decorators, partial calls and callable objects."""
    function = inspect.unwrap(function)
    while isinstance(function, functools.partial):
        function = inspect.unwrap(function.func)
    return function if hasattr(function, "__code__") else inspect.unwrap(type(function).__call__)


def _read_nodes(code: CodeType, lines: list[str]) -> tuple[list[ast.stmt | ast.expr], bool]:
    """The function's definition in these lines, if any, and whether that compiles to ``code``."""
    try:
        tree, compiled = _parse("".join(lines), code.co_filename)
    except SyntaxError, ValueError, RecursionError:
        return [], False
    return list(_nodes_of(code, tree)), code in _codes_in(compiled)


def _hash_of(code: CodeType, lines: list[str]) -> str:
    nodes, is_current = _read_nodes(code, lines)
    text = "\n".join(line.rstrip("\r\n") for node in nodes for line in lines[node.lineno - 1 : node.end_lineno])
    if not text:
        return ""
    if not is_current:
        # The file has changed since it was compiled, or an import hook has rewritten the code. Such a function must not
        # pass for the one that the text describes.
        text += _describe(code)
    return hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()


@functools.lru_cache(maxsize=4)
def _parse(text: str, path: str) -> tuple[ast.Module, CodeType]:
    tree = ast.parse(text, path)
    return tree, compile(tree, path, "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, dont_inherit=True)


def _nodes_of(code: CodeType, tree: ast.Module) -> Iterator[ast.stmt | ast.expr]:
    """The definition and its decorators. Those of hive are left out: the node decides which options count."""
    place = code.co_name, code.co_firstlineno
    for node in ast.walk(tree):
        if isinstance(node, ast.Lambda) and place == ("<lambda>", node.lineno):
            yield node
        elif isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
            first = node.decorator_list[0] if node.decorator_list else node
            if place == (node.name, first.lineno):
                yield from (one for one in node.decorator_list if not _is_own_decorator(one))
                yield node


def _is_own_decorator(decorator: ast.expr) -> bool:
    called = decorator.func if isinstance(decorator, ast.Call) else decorator
    return ast.unparse(called).rpartition(".")[2] in _OWN_DECORATORS


def _codes_in(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _codes_in(constant)


def _describe(value: Any) -> str:
    """Compiled code as a text that is the same in every process of one version of Python."""
    if isinstance(value, CodeType):
        return _describe((value.co_code, value.co_names, value.co_varnames, value.co_consts))
    if isinstance(value, tuple):
        return f"({','.join(map(_describe, value))})"
    return repr(sorted(map(_describe, value)) if isinstance(value, frozenset) else value)
