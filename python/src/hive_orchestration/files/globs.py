"""Finds the files of an output that is a glob. typescript/src/files/globs.ts and hive-worker follow the same rules."""

import re
from collections.abc import Collection, Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import Path

_ESCAPED = re.compile(r"\[([*?\[])\]")
_LITERAL = re.compile(r"(?:[^*?\[]|\[[*?\[]\])*")


def find_matches(folder: Path, pattern: str, inputs: Collection[Path]) -> tuple[Path, Iterator[Path]]:
    """The pattern's leading folders without wildcards, and the matches below them. No match is inside another one, or
    among ``inputs``, which has every path within the input folders too. The iterator raises OSError."""
    *parts, last = pattern.split("/")
    base = folder
    while parts and _LITERAL.fullmatch(parts[0]):
        base /= _ESCAPED.sub(r"\1", parts.pop(0))
        if base in inputs and not _is_real_folder(base):
            return base, iter(())
    if not base.is_dir():
        return base, iter(())
    return base, _search(base, [*parts, "*" if last == "**" else last], {0}, inputs)


def _search(folder: Path, parts: Sequence[str], places: set[int], inputs: Collection[Path]) -> Iterator[Path]:
    """``places`` are the indices of the parts that a name in ``folder`` may match. Each folder is read only once."""
    for place, part in enumerate(parts):
        if part == "**" and place in places:
            places.add(place + 1)
    for path in folder.iterdir():
        if path in inputs and not _is_real_folder(path):
            continue
        matched = [place for place in places if _matches(parts[place], path.name)]
        following = {place + 1 for place in matched if parts[place] != "**"}
        following.update(place for place in matched if parts[place] == "**" and not path.is_symlink())
        if len(parts) in following:
            yield from _without_inputs(path, inputs)
        elif following and path.is_dir():
            yield from _search(path, parts, following, inputs)


def _without_inputs(match: Path, inputs: Collection[Path]) -> Iterator[Path]:
    """The match itself, or the new paths in it if it is an input."""
    if match not in inputs:
        yield match
    elif _is_real_folder(match):
        for path in match.iterdir():
            yield from _without_inputs(path, inputs)


def _is_real_folder(path: Path) -> bool:
    """A link among the inputs is not followed, because it leads to inputs under other names."""
    return not path.is_symlink() and path.is_dir()


def _matches(part: str, name: str) -> bool:
    return (part.startswith(".") or not name.startswith(".")) and fnmatchcase(name, part)
