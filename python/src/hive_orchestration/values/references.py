"""The JSON form of a file, ``{"$file": HASH, "bytes": N}``, and the fields of a TaskSpec that name files."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, ClassVar

from ..errors import InvalidArgumentError

Reference = dict[str, Any]

_HASH = re.compile(r"[0-9a-f]{64}")

file_client: ContextVar[Any] = ContextVar("hive_file_client", default=None)
"""Set inside :class:`FilesAt`."""


class FilesAt:
    """The files that are uploaded or received inside the block use this client instead of the default one."""

    def __init__(self, client: object) -> None:
        self._client = client

    def __enter__(self) -> None:
        self._token = file_client.set(self._client)

    def __exit__(self, *_: object) -> None:
        file_client.reset(self._token)


names_files: ContextVar[bool] = ContextVar("hive_names_files", default=False)
"""Set inside :func:`naming_files`."""


@contextmanager
def naming_files() -> Iterator[None]:
    """Inside the block, the JSON form of a file has its name. Only plans use this, because the form without a name is
    part of the digests in journals."""
    token = names_files.set(True)
    try:
        yield
    finally:
        names_files.reset(token)


class Referable:
    """The base of :class:`File`, for the modules that it imports itself."""

    is_in_use: ClassVar[bool] = False
    """Whether this process has made a File. Until then, payloads need not be searched for one."""

    def __init__(self) -> None:
        Referable.is_in_use = True

    def reference(self) -> Reference:
        """The JSON form."""
        raise NotImplementedError

    @classmethod
    def of(cls, reference: Mapping[str, Any]) -> Referable:
        """The file with this JSON form."""
        raise NotImplementedError


def is_reference(value: Any) -> bool:
    """Whether the value is the JSON form of a file."""
    if not isinstance(value, Mapping) or not isinstance(value.get("bytes"), int):
        return False
    return isinstance(value.get("$file"), str) and _HASH.fullmatch(value["$file"]) is not None


def file_refs_in(value: Any) -> list[dict[str, Any]]:
    """A FileRef for each distinct file in a value. Uploads those that are local."""
    sizes = {one["$file"]: one["bytes"] for one in _references_in(value, set())}
    return [{"tree": tree, "bytes": size} for tree, size in sizes.items()]


def _references_in(value: Any, seen: set[int]) -> Iterator[Mapping[str, Any]]:
    if isinstance(value, Referable):
        yield value.reference()
    elif is_reference(value):
        yield value
    elif isinstance(value, (dict, list, tuple)) and id(value) not in seen:
        seen.add(id(value))
        for part in value.values() if isinstance(value, dict) else value:
            yield from _references_in(part, seen)


def input_files(files: Mapping[str, Any] | Sequence[Any]) -> list[dict[str, Any]]:
    """``TaskSpec.input_files`` for a mapping of paths to files, or to a step's templates and external inputs.

    The files that a list of templates gives keep their names."""
    if not hasattr(files, "items"):
        if not all(isinstance(source, str) and "${{" in source for source in files):
            raise InvalidArgumentError(
                "must be a dict, or a list of templates", field="files", next_step="write {path: File(...)}"
            )
        return [{"source": source, "keeps_name": True} for source in files]
    inputs: list[dict[str, Any]] = []
    for path, source in files.items():
        if isinstance(source, str) and "${{" in source:
            inputs.append({"path": path, "source": source})
        elif isinstance(source, Referable) or is_reference(source):
            inputs.append({"path": path, "file": file_refs_in(source)[0]})
        elif isinstance(source, Mapping) and "external" in source:
            inputs.append({**source, "path": path, "external": str(source["external"])})
        else:
            raise InvalidArgumentError(
                f"must be a File or a template, got {source!r}", field=f"files.{path}", next_step="write File(path)"
            )
    return inputs


def output_specs(outputs: Mapping[str, Any]) -> list[dict[str, Any]]:
    """``TaskSpec.outputs`` for a mapping of names to paths, or to dicts.

    A dict has ``path`` or ``glob``, and may have ``optional`` and ``always``."""
    specs = []
    for name, output in outputs.items():
        fields = dict(output) if isinstance(output, Mapping) else {"path": str(output)}
        if "glob" in fields:
            if "path" in fields:
                raise InvalidArgumentError("cannot have both path and glob", field=f"outputs.{name}")
            fields.update(path=fields.pop("glob"), is_glob=True)
        flags = {f"is_{flag}": fields.pop(flag) for flag in ("optional", "always") if flag in fields}
        specs.append({"name": name, **fields, **flags})
    return specs
