"""Finds paths among a cached function's arguments. The cache key has their text, but not their content."""

import os
from collections.abc import Iterator, Mapping
from itertools import islice
from pathlib import Path
from typing import Any

from ..context import Context
from ..errors import InvalidArgumentError
from ..values.references import Referable, is_reference

_VALUES_MAX = 1000  # for each argument, because each text costs a system call
_ADVICE = "pass File(path), or an external parameter or column of the plan"


def check_paths(arguments: Mapping[str, Any], spec: Mapping[str, Any]) -> str:
    """Raises InvalidArgumentError for a ``Path`` that the key does not cover. Returns a warning if such a text names a
    file, and otherwise an empty string."""
    covered = [line.partition("\t")[0] for line in spec.get("checked_inputs", "").splitlines()]
    covered += [one["path"] for one in (*spec.get("input_files", ()), *spec.get("outputs", ())) if one.get("path")]
    warning = ""
    for name, argument in arguments.items():
        for value in islice(_values_in(argument), _VALUES_MAX):
            is_path = isinstance(value, Path) or (isinstance(value, str) and os.path.isfile(value))
            if not is_path or any(map(Path(os.path.normpath(value)).is_relative_to, covered)):
                continue
            if isinstance(value, Path):
                raise InvalidArgumentError(
                    f"has the path {str(value)!r}, and the cache would not notice changes to its content",
                    field=f"payload.{name}",
                    next_step=f"{_ADVICE}; if only its name matters, annotate it as PurePath",
                )
            problem = f"{spec['type']} gets a file's path as text in {name}, so the cache does not notice changes to it"
            warning = f"{problem}; {_ADVICE}"
    return warning


def _values_in(argument: Any) -> Iterator[Any]:
    pending = [argument]
    while pending:
        value = pending.pop()
        yield value
        if isinstance(value, (Context, Referable, type)) or is_reference(value):
            continue
        if isinstance(value, dict):
            pending += value.values()
        elif isinstance(value, (list, tuple, set, frozenset)):
            pending += value
        else:
            fields = getattr(value, "__dict__", ()) or getattr(value, "__match_args__", ())
            pending += [getattr(value, field, None) for field in fields]
