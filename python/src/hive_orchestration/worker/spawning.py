"""``start_method="spawn"``: how a child that has inherited nothing gets the worker's functions and hooks.

The child imports the main script, as :mod:`multiprocessing` does. If that or another import creates the worker, the
child takes everything from there, so closures work. Otherwise it unpickles the functions and hooks by their names.
"""

import importlib
import logging
import multiprocessing.spawn
import os
import pickle
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from typing import Any

from ..authoring.tasks import TaskFunction
from ..client import Client, chosen_client, set_client
from ..errors import InvalidArgumentError
from .capture import start_capture
from .child import Program
from .hooks import Hooks
from .options import WorkerOptions
from .stderr_logging import LOG_FORMAT, logging_to_stderr

_MAIN = "__main__"
_NEXT_STEP = "create the Worker, or define its functions and hooks, at the top level of a module"

Functions = Mapping[str, TaskFunction[Any, Any, Any]]


class Recipe:
    """Made in the worker, and pickled for its children. Unpickling it imports none of the program's modules."""

    is_importing = False
    """Whether this process is a child that is importing the program."""

    def __init__(
        self, worker: object, functions: Functions, hooks: Hooks, options: WorkerOptions, imports: Sequence[str]
    ) -> None:
        """``imports``: modules to import besides the main script. Raises InvalidArgumentError if no child could get
        one of the functions or hooks."""
        parts = [*functions.values(), *hooks.start, *hooks.stop, *hooks.around, *hooks.failure]
        self._options = options
        self._before_import = list(hooks.before_import)
        self._imports = list(imports)
        self._preparation = _preparation()
        self._homes = _homes_of(worker, [*imports, _MAIN, *(getattr(part, "__module__", "") for part in parts)])
        self._outline = _outline_of(functions, hooks)
        self._pickled, self._obstacle = b"", ""
        try:
            self._pickled = pickle.dumps((dict(functions), hooks))
        except Exception as failure:
            self._obstacle = str(failure)
            if not self._homes:
                raise _out_of_reach(self._obstacle) from failure
        self._client = _arguments_of(chosen_client())
        self._log_level = logging.root.level if logging.root.handlers else None

    @contextmanager
    def load(self) -> Iterator[Program]:
        """In a child: imports the program, and sets up what a forked child would have inherited."""
        Recipe.is_importing = True
        try:
            functions, hooks = self._import()
        finally:
            Recipe.is_importing = False
        if self._client is not None and self._client != _arguments_of(chosen_client()):
            set_client(Client(**self._client))
        with ExitStack() as logs:
            if self._log_level is None:
                logs.enter_context(logging_to_stderr())
            else:
                logging.basicConfig(format=LOG_FORMAT)  # does nothing if an import has configured logging
                logging.root.setLevel(self._log_level)
            if self._options.capture_output:
                start_capture()
            yield Program(functions, hooks.with_builtins(self._options), self._options)

    def _import(self) -> tuple[Functions, Hooks]:
        multiprocessing.spawn.prepare(self._preparation)
        for hook in self._before_import:
            hook()
        for module in self._imports:
            importlib.import_module(module)
        for module, name in self._homes:
            worker: Any = getattr(importlib.import_module(module), name, None)
            # The program may have created or changed the worker in code that an import does not run.
            if hasattr(worker, "_hooks") and _outline_of(worker._functions, worker._hooks) == self._outline:
                worker._override(url=self._options.url)  # An app's functions submit to the nodes of its worker.
                return worker._functions, worker._hooks
        if not self._pickled:
            raise _out_of_reach(self._obstacle)
        try:
            found: tuple[Functions, Hooks] = pickle.loads(self._pickled)
        except (AttributeError, ImportError) as failure:
            raise _out_of_reach(str(failure)) from failure
        return found


def check_not_importing() -> None:
    """Raises InvalidArgumentError if a worker is about to start because a child imports the program."""
    if Recipe.is_importing:
        raise InvalidArgumentError(
            'is "spawn", so each child imports the program, which starts the worker again',
            field="start_method",
            next_step='start the worker under if __name__ == "__main__":',
        )


def _out_of_reach(why: str) -> InvalidArgumentError:
    return InvalidArgumentError(
        f'is "spawn", but a child cannot import a task function or hook: {why}',
        field="start_method",
        next_step=_NEXT_STEP,
    )


def _preparation() -> dict[str, Any]:
    """The part of ``multiprocessing.spawn.get_preparation_data`` that applies. Calling that function would fix the
    start method of the program's own processes."""
    data = {"sys_path": [os.path.abspath(one) for one in sys.path], "sys_argv": list(sys.argv)}
    main = sys.modules[_MAIN]
    if name := getattr(getattr(main, "__spec__", None), "name", None):
        return {**data, "init_main_from_name": name}
    path = getattr(main, "__file__", None)
    return {**data, "init_main_from_path": os.path.abspath(path)} if path and os.path.isfile(path) else data


def _homes_of(worker: object, modules: Sequence[str]) -> list[tuple[str, str]]:
    """The global variables of these modules that hold the worker."""
    return [
        (module, name)
        for module in dict.fromkeys(modules)
        for name, value in list(getattr(sys.modules.get(module), "__dict__", {}).items())
        if value is worker
    ]


def _outline_of(functions: Functions, hooks: Hooks) -> list[Any]:
    """The names of all functions and hooks, by which a child recognizes the same worker."""

    def name_of(function: object) -> str:
        module = str(getattr(function, "__module__", "")).replace("__mp_main__", _MAIN)
        return f"{module}:{getattr(function, '__qualname__', type(function).__qualname__)}"

    lists: Sequence[Sequence[object]] = (hooks.start, hooks.stop, hooks.around, hooks.failure)
    types = {task_type: name_of(function) for task_type, function in functions.items()}
    return [types, *([name_of(hook) for hook in listed] for listed in lists)]


def _arguments_of(client: Client | None) -> dict[str, Any] | None:
    if client is None:
        return None
    settings = client.settings
    token = settings.credentials.fixed_token
    return {"url": settings.urls, "token": token, "timeout": settings.timeout, "is_blocking": client.is_blocking}
