"""What a context needs from the layers above it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Callable, NoReturn, Protocol


class AttemptFiles(Protocol):
    """The folders of an attempt at a worker, and its access to the file store. ``files.attempt`` implements it."""

    scratch: Path
    folder: Path

    def transfer(self, progress: Callable[[int, int], None] | None = None) -> Any: ...


class Messaging(Protocol):
    """Carries out the calls that talk to clients. ``durable.messaging`` implements it."""

    def request(self, name: str, *, timeout: float | timedelta | None, result_type: Any, waits: bool) -> Any: ...

    def publish(self, name: str, value: Any) -> None: ...

    def emit(self, value: Any) -> None: ...

    def should_restart(self) -> bool: ...


class Front(Protocol):
    """Carries out the journal calls that :class:`DurableCalls` describes. ``durable.front`` implements it."""

    @property
    def messaging(self) -> Messaging: ...

    def step_key(self) -> str: ...

    def stop_flag(self) -> Any: ...

    def show_cancel(self) -> None: ...

    def call_directly(self, workflow: Any, function: Callable[[], Any]) -> Any: ...

    def shield(self) -> AbstractContextManager[None]: ...

    def step(
        self, name: str, function: Callable[..., Any], args: Sequence[Any], kwargs: dict[str, Any], *, waits: bool
    ) -> Any: ...

    def sleep(self, name: str, duration: float | timedelta | datetime, *, waits: bool) -> Any: ...

    def approval(
        self, name: str, *, prompt: str, by: Iterable[str], timeout: float | timedelta | None, waits: bool
    ) -> Any: ...

    def signal(
        self, name: str, *, timeout: float | timedelta | None, default: Any, result_type: Any, waits: bool
    ) -> Any: ...

    def call(self, target: Any, args: Sequence[Any], kwargs: dict[str, Any], *, waits: bool) -> Any: ...

    def start(self, method: str, args: Sequence[Any], kwargs: dict[str, Any]) -> Any: ...

    def changed(self, name: str) -> Any: ...

    def all(self, handles: Sequence[Any], *, return_exceptions: bool) -> Any: ...

    def first(self, handles: Sequence[Any]) -> Any: ...

    def restart(self, payload: Any, arguments: Mapping[str, Any]) -> NoReturn: ...

    def batch(self, name: str, **options: Any) -> Any: ...

    def serve(self, state: Any, handlers: Mapping[str, Callable[..., Any]], **options: Any) -> Any: ...
