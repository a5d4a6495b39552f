"""``python -m hive_orchestration``: runs a worker, a rehearsal, or a node and a worker for development."""

from __future__ import annotations

import argparse
import importlib
import logging
import os
import re
import sys
import traceback
from contextlib import redirect_stdout
from pathlib import Path
from types import ModuleType
from typing import Any, Dict, List, Optional, Sequence, Tuple

from .authoring.tasks import TaskFunction
from .development import ChangeWatcher, MissingModuleError, develop
from .errors import HiveError, InvalidArgumentError
from .worker import LOG_FORMAT, Worker

_MODULE_HELP = "module or file with a Worker or with @task functions, such as app.tasks; MODULE:NAME selects a Worker"
_UNITS = {"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30}


def main(arguments: Sequence[str]) -> int:
    """Run the command, and return its exit status."""
    chosen = vars(_parser().parse_args(arguments))
    command = chosen.pop("command")
    if command == "rehearse":
        return _rehearse(**chosen)
    try:
        if command == "dev":
            worker_arguments = _worker_arguments(chosen)
            return develop(worker_arguments, chosen["data_dir"], chosen["listen"], chosen["http_listen"])
        return _work(chosen)
    except HiveError as failure:
        print(f"error: {failure}", file=sys.stderr)
        return 2 if isinstance(failure, InvalidArgumentError) else 1


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m hive_orchestration", description="Run hive tasks in Python.")
    commands = parser.add_subparsers(dest="command", required=True)

    about = "Run a worker until SIGTERM or Ctrl-C. Flags override the options of the module's Worker."
    worker = commands.add_parser("worker", help="run a worker", description=about, argument_default=argparse.SUPPRESS)
    worker.add_argument("module", metavar="MODULE", help=_MODULE_HELP)
    _add_shared_flags(worker)
    add = worker.add_argument
    add("--name", help="unique name of the worker (default: generated)")
    add("--version", metavar="VERSION", help="version of the code; durable functions stay on the one that began them")
    add("--url", help="nodes, separated by commas (default: HIVE_URL)")
    add("--queue", dest="queues", action="append", metavar="NAME", help="take tasks from this queue only; repeatable")
    add("--capability", dest="capabilities", action="append", metavar="NAME", help="offer a capability; repeatable")
    add("--label", dest="labels", action="append", type=_label, metavar="KEY=VALUE", help="worker label; repeatable")
    pool_help = "pool to offer, as an amount or a list such as [0-3]; replaces a detected one; repeatable"
    add("--resource", dest="resources", action="append", type=_label, metavar="NAME=POOL", help=pool_help)
    add("--cgroup", metavar="DIR", help="cgroup for the memory limits of processes, or none (default: auto)")
    add("--detect", action="store_true", help="print the resources that the worker would offer, and exit")
    add("--idle-exit", type=_seconds, metavar="TIME", help="exit after this long without a task, such as 90 or 5m")
    add("--lifetime", type=_seconds, metavar="TIME", help="drain after this long; take no task that may run longer")
    add("--tasks-per-process-max", type=int, metavar="N", help="replace a process after N tasks")
    add("--process-memory-max", type=_size, metavar="SIZE", help="replace a process that has used more, such as 512M")
    add("--prefetch-max", type=int, metavar="N", help="short tasks to hold beyond the slots (default: 1000)")
    add("--grace", type=float, metavar="SECONDS", help="silence after which the worker is lost (default: the node's)")
    add("--drain-timeout", type=float, metavar="SECONDS", help="time for tasks to finish after SIGTERM (default: 30)")
    add("--kill-grace", type=float, metavar="SECONDS", help="time for a task to stop before it is killed (default: 2)")
    add("--exit-on-change", action="store_true", help=argparse.SUPPRESS)

    about = "Run a node with its dashboard, and a worker that restarts when its source changes."
    dev = commands.add_parser("dev", help="run a node and a reloading worker", description=about)
    dev.add_argument("module", metavar="MODULE", nargs="?", help=_MODULE_HELP)
    _add_shared_flags(dev)
    add = dev.add_argument
    add("--data-dir", metavar="DIR", help="keep the node's data here (default: a temporary directory)")
    add("--http-listen", default="127.0.0.1:7119", metavar="HOST:PORT", help="HTTP address (default: %(default)s)")
    add("--listen", default="127.0.0.1:7117", metavar="HOST:PORT", help="address for hivectl (default: %(default)s)")
    _add_rehearse(commands)
    return parser


def _add_rehearse(commands: Any) -> None:
    about = (
        "Replay the unfinished runs of the module's durable functions, and list those that its code would break. No"
        " step runs, and nothing is recorded."
    )
    statuses = "Exit status: 0 if all runs would continue, 1 if one would warn or meet a bug, 2 if the check failed."
    rehearse = commands.add_parser(
        "rehearse", help="check code before you deploy it", description=about, epilog=statuses
    )
    add = rehearse.add_argument
    add("module", metavar="MODULE", help=_MODULE_HELP)
    add("--url", help="nodes, separated by commas (default: HIVE_URL)")
    add("--version", metavar="VERSION", help='only runs that are pinned to this version; "" for those without a pin')
    add("--with-hooks", action="store_true", help="run the worker's start and stop hooks")
    add("--timeout", type=_seconds, default=120.0, metavar="TIME", help="time for the replay of one run (default: 2m)")
    add("-o", "--output", choices=("text", "json"), default="text", help="output format (default: text)")


def _add_shared_flags(parser: argparse.ArgumentParser) -> None:
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--slots", type=int, metavar="N", help="run N tasks at a time, on threads (default: 1)")
    mode.add_argument("--processes", type=int, metavar="N", help="run N tasks at a time, in child processes")
    start_help = "how processes start; with spawn, each imports MODULE itself and shares no connection (default: fork)"
    parser.add_argument("--start-method", choices=("fork", "spawn"), help=start_help)
    check_help = "fail an attempt that was submitted for another module's function of the same name"
    parser.add_argument("--check-modules", action="store_true", help=check_help)
    parser.add_argument("--capture-output", action="store_true", help="copy print and logging to the task's log")
    levels = ("debug", "info", "warning", "error")
    parser.add_argument("--log-level", choices=levels, help="lowest level to log (default: info)")


def _label(text: str) -> Tuple[str, str]:
    key, equals, value = text.partition("=")
    if not key or not equals:
        raise argparse.ArgumentTypeError(f"must be KEY=VALUE, got {text!r}")
    return key, value


def _seconds(text: str) -> float:
    """Also reads the units of hive-worker, so that one batch script fits both."""
    units = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86_400, "": 1}
    part = r"(\d+(?:\.\d+)?)(ms|s|m|h|d|$)"
    if not re.fullmatch(f"(?:{part})+", text):
        raise argparse.ArgumentTypeError(f"must be seconds, or a duration such as 5m or 1h30m, got {text!r}")
    return sum(float(count) * units[unit] for count, unit in re.findall(part, text))


def _size(text: str) -> int:
    match = re.fullmatch(r"(\d+)(?:([KMG])(?:I?B)?)?", text.upper())
    if match is None:
        raise argparse.ArgumentTypeError(f"must be bytes, or a size such as 512M or 2G, got {text!r}")
    return int(match[1]) * _UNITS[match[2] or ""]


def _worker_arguments(chosen: Dict[str, Any]) -> Optional[List[str]]:
    """The command line of the worker that ``dev`` starts; None without a module."""
    if chosen["module"] is None:
        return None
    flags = [
        f"--{name.replace('_', '-')}={chosen[name]}"
        for name in ("slots", "processes", "start_method", "log_level")
        if chosen[name] is not None
    ]
    switches = [f"--{name.replace('_', '-')}" for name in ("capture_output", "check_modules") if chosen[name]]
    return [chosen["module"], *flags, *switches]


def _work(options: Dict[str, Any]) -> int:
    target, level = options.pop("module"), options.pop("log_level", None)
    watcher = ChangeWatcher() if options.pop("exit_on_change", False) else None
    if "url" in options:
        os.environ["HIVE_URL"] = options["url"]  # for the tasks that the functions create
    if "labels" in options:
        options["labels"] = dict(options["labels"])
    resources, is_detecting = dict(options.pop("resources", ())), options.pop("detect", False)
    if "slots" in options:
        options = {"processes": 0, "tasks_per_process_max": 0, "process_memory_max": 0, "cgroup": "none", **options}
        options.setdefault("start_method", "fork")
    elif options.get("processes"):
        options["slots"] = 1

    def load() -> Worker:
        worker = _find_worker(target)
        logging.basicConfig(level=logging.INFO, format=LOG_FORMAT)  # does nothing if the module has configured logging
        if level:
            logging.root.setLevel(level.upper())
        worker.name = options.pop("name", worker.name)
        worker._override(**options, resources={**worker._options.resources, **resources})
        return worker

    if is_detecting:
        pools = sorted(load()._options.spec()["resources"].items())
        print(*(f"{name}={pool}" for name, pool in pools if pool not in ("0", "[]")), sep="\n")
        return 0
    if watcher is not None:
        return watcher.run(load)
    load().run()
    return 0


def _rehearse(module: str, url: Optional[str], output: str, **options: Any) -> int:
    from .worker import rehearsal_output  # a worker of plain tasks does not need it

    try:
        with redirect_stdout(sys.stderr):  # what the module prints is no part of the output
            if url:
                os.environ["HIVE_URL"] = url
            worker = _find_worker(module)
            if url:
                worker._override(url=url)
            rehearsal = worker.rehearse(**options, progress=rehearsal_output.ProgressLines())
    except HiveError as failure:
        print(f"error: {failure}", file=sys.stderr)
        return 2
    except (Exception, SystemExit):  # from an import or a hook; its own status could be taken for a result
        traceback.print_exc()
        return 2
    print(rehearsal_output.as_json(rehearsal) if output == "json" else rehearsal_output.as_text(rehearsal))
    return rehearsal_output.exit_status(rehearsal)


def _find_worker(target: str) -> Worker:
    name, _, attribute = target.partition(":")
    module = _import(name)
    worker = _worker_of(module, name, attribute)
    worker._imports = [module.__name__]
    return worker


def _worker_of(module: ModuleType, name: str, attribute: str) -> Worker:
    if attribute:
        worker = getattr(module, attribute, None)
        if not isinstance(worker, Worker):
            raise InvalidArgumentError(f"{name} has no Worker named {attribute!r}", field="MODULE")
        return worker
    workers: Dict[Worker, str] = {value: key for key, value in vars(module).items() if issubclass(type(value), Worker)}
    if len(workers) > 1:
        choices = " or ".join(f"{name}:{key}" for key in workers.values())
        raise InvalidArgumentError(f"{name} has several workers", field="MODULE", next_step=f"write {choices}")
    if workers:
        return next(iter(workers))
    # A function can be there twice, under another name or with other options.
    functions = {
        (value.task_type, value.function): value
        for value in reversed(list(vars(module).values()))
        if issubclass(type(value), TaskFunction)
    }
    if not functions:
        raise InvalidArgumentError(
            f"{name} has no Worker and no task functions", field="MODULE", next_step="decorate a function with @task"
        )
    return Worker(tasks=functions.values())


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


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
