"""The shapes of answers: dicts with typed attributes, texts and lists, each of which may be awaited.

A function of this package blocks and returns its value where no event loop runs, and returns an awaitable of that
value inside ``async def``. A type checker cannot know where a call stands. So every value can be awaited as well and
then gives itself: ``task = get_task(x)`` and ``task = await get_task(x)`` both are a ``Task``, to the checker and
when run.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Dict, Generator, Iterable, List, TypeVar

Self = TypeVar("Self", bound="Awaited")
Item = TypeVar("Item")


class Awaited:
    """A value that gives itself when it is awaited."""

    __slots__ = ()

    def __await__(self: Self) -> Generator[Any, None, Self]:
        yield from ()
        return self


class Id(str, Awaited):
    """The id of a task, worker or plan: a text, such as ``task-0000000000g5m``."""

    __slots__ = ()


EAGER_PREFIX = "eager-"
"""Starts the id of a task that ran in eager mode."""

_TASK_ID = re.compile("task-(?!0{13})[0-9a-f][0-9a-hjkmnp-tv-z]{12}")


def is_task_id(value: object) -> bool:
    """Whether the value has the form of the id of a task or plan."""
    return isinstance(value, str) and _TASK_ID.fullmatch(value) is not None


class Items(List[Item], Awaited):
    """A list of answers."""

    __slots__ = ("counts", "next_page_token")

    def __init__(self, items: Iterable[Item] = (), next_page_token: str = "") -> None:
        super().__init__(items)
        self.next_page_token = next_page_token
        """Where the next page begins; empty: that was all."""
        self.counts: Any = None
        """How many there are of all, if that was asked for: a :class:`TaskCounts`."""

    def _add_page(self, items: Iterable[Item], next_page_token: str, counts: Any) -> None:
        self.extend(items)
        self.next_page_token = next_page_token
        if counts is not None:
            self.counts = counts


class Record(Dict[str, Any], Awaited):
    """A JSON object whose keys are attributes too: ``task.status`` is ``task["status"]``."""

    if not TYPE_CHECKING:  # the subclasses declare their attributes

        def __getattr__(self, name: str) -> Any:
            try:
                return self[name]
            except KeyError:
                raise AttributeError(f"{type(self).__name__} has no attribute {name!r}") from None

    def __repr__(self) -> str:
        told = ", ".join(f"{key}={value!r}" for key, value in self.items() if value not in ("", None, [], {}))
        return f"{type(self).__name__}({told})"
