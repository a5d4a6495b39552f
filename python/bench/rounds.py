"""What the benchmarks share: options, child processes, checks and the report."""

import argparse
import json
import math
import os
import statistics
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

FOLDER = Path(__file__).resolve().parent
SOURCE = str(Path(os.environ.get("BENCH_CHECKOUT", FOLDER.parents[1]), "python/src"))  # of the package to measure
PATIENCE_SECONDS = 120
Figures = dict[str, float]


def positive(text: str) -> int:
    """The type of a size option."""
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"must be a whole number from 1, got {text!r}")
    return int(text)


def new_parser(description: str) -> argparse.ArgumentParser:
    """A parser with the options that :func:`run_rounds` needs."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_size(parser, "--rounds", 3, "Runs, each with a new node")
    parser.add_argument("--json", action="store_true", help="Print the settings and every round's figures as JSON")
    return parser


def add_size(parser: argparse.ArgumentParser, option: str, default: int, meaning: str) -> None:
    """Adds an option that takes a positive number."""
    parser.add_argument(option, type=positive, default=default, metavar="N", help=f"{meaning} (default: {default:,})")


def check(what: str, found: object, expected: object) -> None:
    """Ends the benchmark if a result is wrong."""
    if found != expected:
        raise RuntimeError(f"{what}: expected {expected!r:.300}, got {found!r:.300}")


def percentile(samples: Sequence[float], percent: int) -> float:
    """The sample of the nearest rank."""
    return sorted(samples)[math.ceil(len(samples) * percent / 100) - 1]


@contextmanager
def child(command: Sequence[str], environment: dict[str, str]) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a program during the block. Its output goes to stderr, so that stdout has only the report."""
    with subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=sys.stderr) as process:
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def hive_worker(url: str, slots: int) -> Iterator[None]:
    """Runs workflows.py as a worker process during the block."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("HIVE_")}
    with child([sys.executable, str(FOLDER / "workflows.py"), url, str(slots)], {**environment, "PYTHONPATH": SOURCE}):
        yield


def run_rounds(systems: dict[str, Callable[[], Figures]], options: argparse.Namespace) -> None:
    """Measures the systems in turn, so that a slow minute affects them all, and prints each figure's median."""
    report: dict[str, dict[str, Any]] = {}
    for _ in range(options.rounds):
        for system, measure in systems.items():
            for name, value in measure().items():
                figure = report.setdefault(name, {}).setdefault(system, {"rounds": []})
                figure["rounds"].append(value)
                figure["median"] = statistics.median(figure["rounds"])
    if options.json:
        print(json.dumps({"settings": vars(options), "figures": report}, indent=2))
        return
    for name, by_system in report.items():
        for system, figure in by_system.items():
            spread = f"{min(figure['rounds']):,.2f} to {max(figure['rounds']):,.2f}"
            print(f"{name}: {system} {figure['median']:,.2f} ({spread})")
