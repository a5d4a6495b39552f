"""The flags of a worker and of a development node."""

import argparse
import functools
import re
from collections.abc import Mapping
from typing import Any

from ..messages.removed import removal_of

_UNITS = {"": 1, "K": 1 << 10, "M": 1 << 20, "G": 1 << 30}


class _Removed(argparse.Action):
    """A flag that only gives its upgrade step."""

    def __call__(self, parser: argparse.ArgumentParser, _: object, __: object, flag: str | None = None) -> None:
        parser.error(removal_of(str(flag).removeprefix("--").replace("-", "_")))


def add_worker_flags(parser: argparse.ArgumentParser, version_flag: str = "--version") -> None:
    """Adds all flags of a worker. A flag that is not given stays out of the parsed options."""
    add_shared_flags(parser)
    add = functools.partial(parser.add_argument, default=argparse.SUPPRESS)
    add("--name", help="unique name of the worker (default: generated)")
    version_help = "version of the code; workflows stay on the one that began them"
    add(version_flag, dest="version", metavar="VERSION", help=version_help)
    add("--url", help="nodes, separated by commas (default: HIVE_URL)")
    add("--queue", dest="queues", action="append", metavar="NAME", help="take tasks from this queue only; repeatable")
    add("--capability", dest="capabilities", action="append", metavar="NAME", help="offer a capability; repeatable")
    add("--label", dest="labels", action="append", type=_label, metavar="KEY=VALUE", help="worker label; repeatable")
    pool_help = "pool to offer, as an amount or a list such as [0-3]; replaces a detected one; repeatable"
    add("--resource", dest="resources", action="append", type=_label, metavar="NAME=POOL", help=pool_help)
    add("--cgroup", metavar="DIR", help="cgroup for the memory limits of processes, or none (default: auto)")
    add("--cuda-indexes", action="store_true", help="put indexes instead of UUIDs into CUDA_VISIBLE_DEVICES")
    add("--combine-mig-slices", action="store_true", help="let a task that asks for several GPUs have MIG slices")
    add("--detect", action="store_true", help="print the resources that the worker would offer, and exit")
    add("--idle-exit", type=parse_seconds, metavar="TIME", help="exit after this long without a task, such as 90 or 5m")
    add(
        "--lifetime", type=parse_seconds, metavar="TIME", help="drain after this long; take no task that may run longer"
    )
    add("--tasks-per-process-max", type=int, metavar="N", help="replace a process after N tasks")
    add("--process-memory-max", type=_size, metavar="SIZE", help="replace a process that has used more, such as 512M")
    cache_help = "memory for the journals of suspended functions; 0 turns that off (default: 64M)"
    add("--journal-cache-bytes", type=_size, metavar="SIZE", help=cache_help)
    add("--prefetch-max", type=int, metavar="N", help="short tasks to hold beyond the slots (default: 1000)")
    add("--grace", type=_seconds, metavar="TIME", help="lost after at least twice this silence (default: the node's)")
    add("--drain-timeout", type=_seconds, metavar="TIME", help="time for tasks to finish after SIGTERM (default: 30)")
    add("--kill-grace", type=_seconds, metavar="TIME", help="time for a task to stop before it is killed (default: 2)")
    add("--exit-on-change", action="store_true", help=argparse.SUPPRESS)


def add_shared_flags(parser: argparse.ArgumentParser) -> None:
    """Adds the worker's flags that ``dev`` takes too."""
    add = functools.partial(parser.add_argument, default=argparse.SUPPRESS)
    add_mode = functools.partial(parser.add_mutually_exclusive_group().add_argument, default=argparse.SUPPRESS)
    add_mode("--slots", type=int, metavar="N", help="run N tasks at a time, on threads (default: 1)")
    add_mode("--processes", type=int, metavar="N", help="run N tasks at a time, in child processes")
    start_help = "with spawn, each process imports MODULE and shares no connection (default: spawn)"
    add("--start-method", choices=("fork", "spawn"), help=start_help)
    add("--capture-output", action="store_true", help="copy print and logging to the task's log")
    add("--app", "--check-modules", action=_Removed, nargs="?", help=argparse.SUPPRESS)
    add("--no-schedules", dest="schedules", action="store_false", help="do not create or update declared schedules")
    add("--no-sentry", dest="sentry", action="store_false", help="do not report failed tasks to Sentry")
    levels = ("debug", "info", "warning", "error")
    add("--log-level", choices=levels, help="lowest level to log (default: info)")


def add_node_flags(parser: argparse.ArgumentParser) -> None:
    """Adds the flags of a development node."""
    add = parser.add_argument
    add("--data-dir", metavar="DIR", help="keep the node's data here (default: a temporary directory)")
    add("--http-listen", default="127.0.0.1:7119", metavar="HOST:PORT", help="HTTP address (default: %(default)s)")
    add("--listen", default="127.0.0.1:7117", metavar="HOST:PORT", help="address for hivectl (default: %(default)s)")


def worker_options(chosen: Mapping[str, Any]) -> dict[str, Any]:
    """The parsed options that come from the worker's flags."""
    return {flag.dest: chosen[flag.dest] for flag in _worker_flags() if chosen.get(flag.dest) is not None}


def worker_arguments(chosen: Mapping[str, Any], version_flag: str = "--version") -> list[str]:
    """Turns the worker's parsed options back into flags, for another process."""
    arguments = []
    for flag in _worker_flags(version_flag):
        name, value = flag.option_strings[0], chosen.get(flag.dest)
        if flag.nargs == 0:
            arguments += [name] if value == flag.const else []
        elif value is not None:
            values = value if isinstance(value, list) else [value]
            arguments += [f"{name}={'='.join(one) if isinstance(one, tuple) else one}" for one in values]
    return arguments


def _worker_flags(version_flag: str = "--version") -> list[argparse.Action]:
    parser = argparse.ArgumentParser(add_help=False)
    add_worker_flags(parser, version_flag)
    return parser._actions


def _label(text: str) -> tuple[str, str]:
    key, equals, value = text.partition("=")
    if not key or not equals:
        raise argparse.ArgumentTypeError(f"must be KEY=VALUE, got {text!r}")
    return key, value


def parse_seconds(text: str) -> float:
    """Also reads the units of hive-worker, so that one batch script fits both."""
    units = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86_400, "": 1}
    part = r"(\d+(?:\.\d+)?)(ms|s|m|h|d|$)"
    if not re.fullmatch(f"(?:{part})+", text):
        raise argparse.ArgumentTypeError(f"must be seconds, or a duration such as 5m or 1h30m, got {text!r}")
    return sum(float(count) * units[unit] for count, unit in re.findall(part, text))


def _seconds(text: str) -> float:
    """These flags also take any float, such as ``inf``."""
    try:
        return float(text)
    except ValueError:
        return parse_seconds(text)


def _size(text: str) -> int:
    match = re.fullmatch(r"(\d+)(?:([KMG])(?:I?B)?)?", text.upper())
    if match is None:
        raise argparse.ArgumentTypeError(f"must be bytes, or a size such as 512M or 2G, got {text!r}")
    return int(match[1]) * _UNITS[match[2] or ""]
