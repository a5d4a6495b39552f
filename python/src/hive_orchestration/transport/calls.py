"""What the groups of calls that make up a client need of it."""

from __future__ import annotations

from contextlib import AbstractContextManager, nullcontext
from typing import Any, Callable, Optional, TypeVar

from ..messages.answers import TaskChange
from ..messages.exchange import Request, Steps
from ..messages.specs import Spec
from .settings import Settings

T = TypeVar("T")

Preparation = Callable[[Settings, Request], Optional[Callable[[], None]]]
"""Returns the blocking work that must be done before a request is sent, if there is any."""


class Calls:
    """Carries operations out; see :class:`hive_orchestration.client.Client`."""

    settings: Settings
    """The nodes that these calls reach, and the credentials for them."""

    def run(self, steps: Steps[T]) -> T:
        """The value of ``steps``, or an awaitable of it where an event loop runs."""
        raise NotImplementedError

    def ask(self, request: Request, parse: Callable[[Any], T]) -> T:
        """The same for one request, whose JSON becomes a value by ``parse``."""
        raise NotImplementedError

    def _create(self, spec: Spec, parse: Callable[[TaskChange], T]) -> T:
        """The same for a task to create, together with others that are created at the same time."""
        raise NotImplementedError

    def _with_files(self) -> AbstractContextManager[None]:
        """Encloses the encoding and decoding of values, which may contain files."""
        return nullcontext()
