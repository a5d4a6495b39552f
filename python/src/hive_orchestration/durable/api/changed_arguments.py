"""Follows the arguments that steps change, such as a client that logs in at its first use.

A replay skips recorded steps, so it sees such an object in one state throughout. If two calls differ only by a step's
change, the first one could then have the digest of the second, and take its result. The second is therefore recorded
without a digest, and workers of every release match it by its count.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ..digests import encodings, mutable_parts

_IMMUTABLE = frozenset(map(id, (str, int, float, bool, bytes, type(None))))


class Argument(NamedTuple):
    """An argument that a step could change."""

    value: Any
    state: int
    """A hash of its encoding at the call."""
    origin: object
    """Identifies the argument across the changes that steps make to it."""


class ChangedArguments:
    """Decides which calls of one attempt record their digest. The caller holds the replayer's lock."""

    def __init__(self) -> None:
        self._origins: dict[int, object] = {}  # by the argument's latest state
        self._parts: dict[int, set[int]] = {}  # by state: the mutable_parts of the object that a step has left in it
        # By id. The state of these objects may have changed again since it was last read.
        self._in_use: dict[int, Argument] = {}
        self._last_changed: dict[int, Argument] = {}
        self._fingerprints: dict[tuple[object, ...], bytes] = {}  # empty once two have differed

    def note_call(
        self,
        subject: tuple[str, str],
        fingerprint: bytes,
        args: Sequence[Any],
        kwargs: Mapping[str, Any],
        texts: list[str],
    ) -> tuple[bool, list[Argument]]:
        """Returns whether the call records its digest, and the arguments that can change.

        ``subject``: its kind and name. ``texts``: the :func:`encodings` of all its arguments."""
        names = sorted(kwargs)
        origins: list[object] = []
        mutable = []
        for value, state in zip((*args, *(kwargs[name] for name in names)), map(hash, texts), strict=False):
            origin: object = state
            if id(type(value)) not in _IMMUTABLE:
                origin = self._origin_of(value, state)
                mutable.append(Argument(value, state, origin))
            origins.append(origin)
        key = (*subject, *names, *origins)
        if mutable and self._fingerprints.setdefault(key, fingerprint) != fingerprint:
            self._fingerprints[key] = b""
            return False, mutable
        return True, mutable

    def _origin_of(self, value: Any, state: int) -> object:
        if known := self._in_use.get(id(value)) or self._last_changed.get(id(value)):
            return known.origin
        if state in self._parts and self._parts[state].isdisjoint(mutable_parts(value)):
            return state  # a copy, such as the step's result, which a replay sees in this state too
        return self._origins.setdefault(state, object())

    def note_start(self, arguments: Sequence[Argument]) -> None:
        """Marks the arguments as in use by a try that begins."""
        self._in_use.update((id(one.value), one) for one in arguments)

    def note_end(self, arguments: Sequence[Argument], states: Sequence[int]) -> None:
        """Notes the ``states`` in which a try has left its arguments. A changed argument keeps its origin."""
        changed = {}
        for one, state in zip(arguments, states, strict=False):
            self._in_use.pop(id(one.value), None)
            if state != one.state:
                self._origins.pop(one.state, None)  # an object that has the old state from now on is another one
                self._parts.pop(one.state, None)
                self._origins[state], self._parts[state] = one.origin, mutable_parts(one.value)
                changed[id(one.value)] = one
        self._last_changed = changed or self._last_changed


def states_of(arguments: Sequence[Argument]) -> list[int]:
    """The current state of each argument."""
    return [hash(text) for text in encodings([one.value for one in arguments], {})]


def can_change(args: Sequence[Any], kwargs: Mapping[str, Any]) -> bool:
    """Whether a step could change any of the arguments, that is, whether any is not a scalar."""
    return not _IMMUTABLE.issuperset(map(id, map(type, (*args, *kwargs.values()))))


def copied(value: Any, copies: dict[int, Any]) -> Any:
    """The value with new plain lists and dicts, also inside tuples. ``copies`` keeps cycles and shared parts."""
    if id(value) in copies:
        return copies[id(value)]
    if type(value) is tuple:
        return tuple(copied(part, copies) for part in value)
    if type(value) in (list, dict):
        copy = copies[id(value)] = value.copy()
        parts: Any = enumerate(value) if type(value) is list else value.items()
        for key, part in parts:
            if type(part) in (list, dict, tuple):
                copy[key] = copied(part, copies)
    return copies.get(id(value), value)
