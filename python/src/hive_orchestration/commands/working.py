"""Runs a worker with the options of a command line."""

import logging
import os
import threading
from collections.abc import Callable, Mapping
from typing import Any

from ..development import ChangeWatcher
from ..errors import FailedPreconditionError, HiveError, InvalidArgumentError
from ..worker import LOG_FORMAT, Worker
from ..worker.monitor import Supervisor
from ..worker.monitor_process import HUNG_STATUS
from .flags import worker_options
from .fresh_processes import FirstProcess, check_code

_THREAD_ID = threading.get_ident  # of the kind of threads that the package's locks and queues were made for


def run_worker(find: Callable[[], Worker], chosen: Mapping[str, Any], *, is_command_line: bool) -> int:
    """Runs the worker that ``find`` imports, with the parsed flags applied, and returns the exit status.

    ``is_command_line``: running this process's command line again starts the same worker. The command then replaces a
    worker that cannot get rid of its hung handlers."""
    supervisor = Supervisor.find()
    first = FirstProcess()
    options = worker_options(chosen)
    level = options.pop("log_level", None)
    watcher = ChangeWatcher() if options.pop("exit_on_change", False) else None
    if "url" in options:
        os.environ["HIVE_URL"] = options["url"]  # for the tasks that the functions create
    if "labels" in options:
        options["labels"] = dict(options["labels"])
    resources, is_detecting = dict(options.pop("resources", ())), options.pop("detect", False)
    if "slots" in options:
        options = {"processes": 0, "tasks_per_process_max": 0, "process_memory_max": 0, "cgroup": "none", **options}
        options = {"cuda_indexes": False, **options}
    elif options.get("processes"):
        options["slots"] = 1

    def load() -> Worker:
        worker = find()
        if threading.get_ident is not _THREAD_ID and not is_detecting:
            raise FailedPreconditionError(
                "an import has replaced Python's threads (monkey patching) after hive_orchestration was loaded, so the"
                " worker would hang",
                next_step="patch at the top of a script that then calls app.run(), or at the top of manage.py",
            )
        logging.basicConfig(level=logging.INFO, format=LOG_FORMAT)  # does nothing if the module has configured logging
        if level:
            logging.root.setLevel(level.upper())
        worker._override(**options, resources={**worker._options.resources, **resources})
        version = worker._options.version if watcher is None else ""  # a reloading worker is meant to run new code
        check_code(version)
        is_first = is_command_line and supervisor is None and not is_detecting and worker._options.needs_monitor
        worker._hive_supervisor = first.prepare(version) if is_first else supervisor
        return worker

    if is_detecting:
        pools = sorted(load()._options.detect()[0].items())
        print(*(f"{name}={pool}" for name, pool in pools if pool not in ("0", "[]")), sep="\n")
        return 0
    if watcher is not None:
        return watcher.run(load)
    try:
        load().run()
    except SystemExit as end:
        if end.code == HUNG_STATUS and first.can_replace_itself:
            first.replace()
        raise
    return 0


def exit_status_of(failure: HiveError) -> int:
    """2 for wrong usage, and 1 for any other failure."""
    return 2 if isinstance(failure, InvalidArgumentError) else 1
