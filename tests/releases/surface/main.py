"""Records the public surface of a release, or checks that a build still has that of every release."""

import argparse
import pathlib
import re
import socket
import sys

import sources

import programs

RELEASES = pathlib.Path(__file__).resolve().parents[1]
ROOT = RELEASES.parents[1]
# Items that a release described wrongly, and their corrections. These two fields have always been doubles.
CORRECTED = {
    "schema PlanParameter.maximum integer": "schema PlanParameter.maximum number",
    "schema PlanParameter.minimum integer": "schema PlanParameter.minimum number",
}


def read_surface(folder: pathlib.Path, source: pathlib.Path) -> set[str]:
    surface = {*programs.settings(source), *sources.python(source), *sources.protobuf(source)}
    surface.update(sources.typescript(source))
    for program in programs.PROGRAMS:
        surface.update(programs.flags(folder, (program,)))
    with programs.node(folder) as ports:
        surface.update(programs.metrics(ports["metrics"], source))
        if "http" in ports:
            surface.update(programs.openapi(ports["http"]))
    return surface


def find_missing(recorded: set[str], current: set[str]) -> list[str]:
    """The recorded items that are gone. A function may require fewer parameters than it did, but no other ones."""
    required = {}
    for item in current:
        function, found, names = item.partition(sources.REQUIRES)
        if found:
            required[function] = set(names.split())

    def is_kept(item: str) -> bool:
        function, found, names = item.partition(sources.REQUIRES)
        return bool(found) and function in required and required[function] <= set(names.split())

    return sorted(item for item in recorded - current if not is_kept(item) and CORRECTED.get(item) not in current)


def find_breaks(folder: pathlib.Path, current: set[str], release: pathlib.Path) -> list[str]:
    missing = find_missing(set((release / "surface.txt").read_text().splitlines()), current)
    # A setting may have a new name or default, as long as the former line is still accepted.
    if settings := [item for item in missing if item.startswith("setting ")]:
        with programs.node(folder) as ports:
            for item in settings:
                if programs.accepts_setting(folder, item.removeprefix("setting "), f"127.0.0.1:{ports['clients']}"):
                    missing.remove(item)
    with socket.socket() as closed:  # a dry run must work without a node
        closed.bind(("127.0.0.1", 0))
        endpoint = f"127.0.0.1:{closed.getsockname()[1]}"
        for plan in release.glob("*.yaml"):
            checked = programs.run(folder / "hivectl", "plan", "submit", "--dry-run", plan, HIVE_ENDPOINT=endpoint)
            if checked.returncode != 0:
                missing.append(f"plan {checked.stderr.strip()}")
    return missing


def check(folder: pathlib.Path, source: pathlib.Path, releases: pathlib.Path) -> int:
    snapshots = sorted(releases.glob("*/surface.txt"))
    if not snapshots:
        sys.exit(f"{releases} has no snapshots")
    current = read_surface(folder, source)
    breaks = [(file.parent.name, item) for file in snapshots for item in find_breaks(folder, current, file.parent)]
    for version, item in breaks:
        print(f"removed or changed since {version}: {item}")
    print(f"{len(snapshots)} releases checked against {len(current)} items: {len(breaks)} broken")
    return 1 if breaks else 0


def record(folder: pathlib.Path, source: pathlib.Path, release: pathlib.Path) -> int:
    if (release / "surface.txt").exists():
        sys.exit(f"{release} is already recorded, and the snapshot of a release never changes")
    surface = sorted(read_surface(folder, source))
    release.mkdir(exist_ok=True)
    (release / "surface.txt").write_text("\n".join(surface) + "\n")
    (release / "client_calls.inc").write_text("\n".join(sources.cpp_calls(source)) + "\n")
    print(f"recorded {len(surface)} items in {release}")
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--record", metavar="VERSION", help="record a release instead of checking")
    parser.add_argument("--bin", type=pathlib.Path, default=ROOT / "build-quick/bin", help="folder of the programs")
    parser.add_argument("--source", type=pathlib.Path, default=ROOT, help="checkout that they were built from")
    parser.add_argument("--releases", type=pathlib.Path, default=RELEASES, help="folder of the snapshots")
    options = parser.parse_args()
    for program in programs.PROGRAMS:
        if not (options.bin / program).exists():
            parser.error(f"--bin: {options.bin / program} does not exist")
    if options.record is None:
        return check(options.bin, options.source, options.releases)
    if not re.fullmatch(r"\d+\.\d+\.\d+", options.record):
        parser.error("--record needs a version such as 1.2.0")
    return record(options.bin, options.source, options.releases / options.record)


if __name__ == "__main__":
    sys.exit(main())
