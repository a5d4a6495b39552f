"""``python -m hive_orchestration``: runs a worker, a rehearsal, an outbox relay, or a development node."""

import argparse
import io
import os
import sys
import traceback
from collections.abc import Mapping, Sequence
from contextlib import redirect_stdout
from typing import Any

from .base import system
from .commands.flags import add_node_flags, add_shared_flags, add_worker_flags, parse_seconds, worker_arguments
from .commands.loading import find_worker
from .commands.working import exit_status_of, run_worker
from .development import develop
from .errors import HiveError, InvalidArgumentError
from .outbox.commands import add_commands as add_outbox_commands
from .worker import Worker
lazy from .worker import rehearsal_output  # a worker of plain tasks does not need it

_MODULE_HELP = "module or file with a Hive, a Worker or task functions, such as app.tasks; MODULE:NAME selects one"


def main(arguments: Sequence[str]) -> int:
    """Run the command, and return its exit status."""
    parsed = _parser().parse_args(arguments)
    chosen = dict(vars(parsed))
    command = chosen.pop("command")
    if command == "rehearse":
        return _rehearse(**chosen)
    try:
        if command == "dev":
            return _develop(chosen)
        if command == "worker":
            is_own = list(arguments) == sys.argv[1:]
            return run_worker(lambda: _load(chosen["modules"], chosen["outbox"]), chosen, is_command_line=is_own)
        return int(parsed.run_outbox_command(parsed))
    except HiveError as failure:
        print(f"error: {failure}", file=sys.stderr)
        return exit_status_of(failure)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m hive_orchestration", description="Run hive tasks in Python.")
    commands = parser.add_subparsers(dest="command", required=True)

    about = "Run a worker until SIGTERM or Ctrl-C. Flags override the options of the module's Worker."
    worker = commands.add_parser("worker", help="run a worker", description=about)
    worker.add_argument("modules", metavar="MODULE", nargs="+", help=_MODULE_HELP)
    add_worker_flags(worker)

    about = "Run a node with its dashboard, and a worker that restarts when its source changes."
    dev = commands.add_parser("dev", help="run a node and a reloading worker", description=about)
    dev.add_argument("modules", metavar="MODULE", nargs="*", help=_MODULE_HELP)
    add_shared_flags(dev)
    add_node_flags(dev)
    outbox_help = "relay the outbox of this database: postgresql://USER@HOST/NAME or sqlite:///PATH; repeatable"
    for command in (worker, dev):
        command.add_argument("--outbox", action="append", metavar="URL", help=outbox_help)
    _add_rehearse(commands)
    add_outbox_commands(commands)
    return parser


def _add_rehearse(commands: Any) -> None:
    about = (
        "Replay the unfinished runs of the module's workflows, and list those that its code would break. No"
        " step runs, and nothing is recorded."
    )
    statuses = "Exit status: 0 if all runs would continue, 1 if one would warn or meet a bug, 2 if the check failed."
    rehearse = commands.add_parser(
        "rehearse", help="check code before you deploy it", description=about, epilog=statuses
    )
    add = rehearse.add_argument
    add("modules", metavar="MODULE", nargs="+", help=_MODULE_HELP)
    add("--url", help="nodes, separated by commas (default: HIVE_URL)")
    add("--version", metavar="VERSION", help='only runs that are pinned to this version; "" for those without a pin')
    add("--with-hooks", action="store_true", help="run the worker's start and stop hooks")
    add(
        "--timeout",
        type=parse_seconds,
        default=120.0,
        metavar="TIME",
        help="time for the replay of one run (default: 2m)",
    )
    add("-o", "--output", choices=("text", "json"), default="text", help="output format (default: text)")


def _develop(chosen: Mapping[str, Any]) -> int:
    worker = ["-m", "hive_orchestration", "worker", *chosen["modules"], *worker_arguments(chosen)]
    if chosen["outbox"] is not None:
        if not chosen["modules"]:
            raise InvalidArgumentError("needs a worker to run in", field="--outbox", next_step="name a MODULE")
        worker.extend(f"--outbox={url}" for url in chosen["outbox"])
    return develop(worker if chosen["modules"] else None, chosen["data_dir"], chosen["listen"], chosen["http_listen"])


def _load(modules: Sequence[str], outbox: Sequence[str] | None) -> Worker:
    worker = find_worker(modules)
    if outbox is not None:
        worker._override(outbox=outbox)
    return worker


def _rehearse(modules: Sequence[str], url: str | None, output: str, **options: Any) -> int:
    try:
        with redirect_stdout(sys.stderr):  # what the module prints is no part of the output
            if url:
                os.environ["HIVE_URL"] = url
            worker = find_worker(modules)
            if url:
                worker._override(url=url)
            rehearsal = worker.rehearse(**options, progress=rehearsal_output.ProgressLines())
    except HiveError as failure:
        print(f"error: {failure}", file=sys.stderr)
        return 2
    except Exception, SystemExit:  # from an import or a hook; its own status could be taken for a result
        traceback.print_exc()
        return 2
    print(rehearsal_output.as_json(rehearsal) if output == "json" else rehearsal_output.as_text(rehearsal))
    return rehearsal_output.exit_status(rehearsal)


if __name__ == "__main__":
    if system.IS_WINDOWS and isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")  # a pipe has a code page there, which lacks most characters
    sys.exit(main(sys.argv[1:]))
