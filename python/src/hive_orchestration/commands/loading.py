"""Builds one worker from the modules that a command names."""

import importlib
import os
import re
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from types import ModuleType
from typing import Any

from ..authoring.tasks import TaskFunction
from ..base import system
from ..development import MissingModuleError
from ..errors import InvalidArgumentError
from ..worker import Worker

Function = TaskFunction[Any, Any, Any]


def find_worker(targets: Sequence[str]) -> Worker:
    """Imports each ``MODULE``, ``MODULE:NAME`` or file. Each must have a Worker or task functions."""
    found: list[tuple[ModuleType, Worker | None]] = []
    for target in targets:
        name, attribute = _split(target)
        module = _import(name)
        if found and name.endswith(".py"):
            _check_origin(module, name)
        worker = _worker_in(module, name, attribute)
        if worker is None and not functions_of(module):
            raise InvalidArgumentError(
                f"{name} has no Worker and no task functions",
                field="MODULE",
                next_step="decorate a function with @app.task",
            )
        found.append((module, worker))
    return _combine(found, ())


def worker_of_modules(modules: Iterable[ModuleType], more_functions: Iterable[Function] = ()) -> Worker:
    """The one Worker among the modules, or a new one. It also gets the functions of the modules that have no Worker."""
    return _combine([(module, _worker_in(module, module.__name__, "")) for module in modules], more_functions)


def functions_of(module: ModuleType) -> list[Function]:
    """The task functions among a module's variables."""
    # A function can be there twice, under another name or with other options.
    functions = {
        (value.task_type, value.function): value
        for value in reversed(list(vars(module).values()))
        if issubclass(type(value), TaskFunction)
    }
    return list(functions.values())


def _split(target: str) -> tuple[str, str]:
    """The module or file, and the name after the colon. The colon of a Windows drive belongs to the file."""
    drive = target[:2] if system.IS_WINDOWS and re.match(r"[A-Za-z]:[\\/]", target) else ""
    name, _, attribute = target[len(drive) :].partition(":")
    return drive + name, attribute


def _combine(found: Sequence[tuple[ModuleType, Worker | None]], more_functions: Iterable[Function]) -> Worker:
    homes = {worker: module.__name__ for module, worker in found if worker is not None}
    homes = homes or _apps_of(module for module, _ in found)
    if len(homes) > 1:
        raise InvalidArgumentError(
            f"{' and '.join(homes.values())} have different workers",
            field="MODULE",
            next_step="share one Worker between the modules, or run a command for each",
        )
    worker = next(iter(homes)) if homes else Worker()
    loose = [(function, module) for module, own in found if own is None for function in functions_of(module)]
    loose.sort(key=lambda pair: pair[0].__module__ != pair[1].__name__)  # an imported copy may have other options
    for function in [*(function for function, _ in loose), *more_functions]:
        known = worker._functions.get(function.task_type)
        if known is None or known.function is not function.function:
            worker.add(function)
    worker._import_in_children(module.__name__ for module, _ in found)
    return worker


def _apps_of(modules: Iterable[ModuleType]) -> dict[Worker, str]:
    """The apps of the modules' functions, with their names. A module need not have its app in a variable."""
    links = (function._app for module in modules for function in functions_of(module))
    return {link.worker: link.name for link in links if link is not None and isinstance(link.worker, Worker)}


def _worker_in(module: ModuleType, name: str, attribute: str) -> Worker | None:
    if attribute:
        worker = getattr(module, attribute, None)
        if not isinstance(worker, Worker):
            raise InvalidArgumentError(f"{name} has no Worker named {attribute!r}", field="MODULE")
        return worker
    workers: dict[Worker, str] = {value: key for key, value in vars(module).items() if issubclass(type(value), Worker)}
    if len(workers) > 1:
        choices = " or ".join(f"{name}:{key}" for key in workers.values())
        raise InvalidArgumentError(f"{name} has several workers", field="MODULE", next_step=f"write {choices}")
    return next(iter(workers), None)


def _check_origin(module: ModuleType, path: str) -> None:
    """Python imports a name once, so a second file of that name would be ignored."""
    origin = getattr(module, "__file__", None)
    if not origin or not Path(path).samefile(origin):
        raise InvalidArgumentError(
            f"{path} cannot be imported, because the module {module.__name__} is {origin or 'built in'}",
            field="MODULE",
            next_step="rename the file, or add an __init__.py to its folder",
        )


def _import(name: str) -> ModuleType:
    """Import by the name that the rest of the program uses, so that task types have one module everywhere."""
    sys.path.insert(0, os.getcwd())
    if name.endswith(".py"):
        path = Path(name).absolute()
        if not path.is_file():
            raise MissingModuleError(f"there is no file {name}", field="MODULE")
        parts = [path.stem]
        while (path.parent / "__init__.py").is_file():
            path = path.parent
            parts.insert(0, path.name)
        sys.path.insert(0, str(path.parent))
        name = ".".join(parts).removesuffix(".__init__")
    if not name or name.startswith("."):
        raise MissingModuleError(f"{name!r} is not a module name", field="MODULE")
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError as failure:
        if not f"{name}.".startswith(f"{failure.name}."):
            raise  # the module exists, and one of its imports fails
        raise MissingModuleError(f"there is no module {name} in {os.getcwd()} or on sys.path", field="MODULE") from None
