"""Talking to a running function without its handle: requests, published state and streams."""

from typing import Any

from ..messages.durations import Duration
from ..messages.exchange import change, in_path, milliseconds
from ..messages.streams import PublishedState
from ..messages.task_tokens import TaskToken
from .core import ClientCore
from .reading import Selection, Stream, Watch, read_published, read_published_state
from .sending import Message, send_request
from .targets import Target


class MessageCalls(ClientCore):
    """The part of :class:`Client` that talks to running functions. Each call takes a task's id, or None and a
    ``unique_key``."""

    def request_task(
        self,
        task_id: str | None,
        name: str,
        value: Any = None,
        *,
        unique_key: str = "",
        timeout: Duration | None = None,
        idempotency_key: str = "",
        result_type: Any = None,
    ) -> Any:
        """Sends a request to an existing task, and returns the reply; see :meth:`Handle.request`."""
        message = Message(self, Target.of(task_id, unique_key), name, value, idempotency_key, is_request=True)
        return send_request(message, timeout, result_type)

    def get_published(
        self,
        task_id: str | None,
        name: str | None = None,
        default: Any = None,
        *,
        unique_key: str = "",
        result_type: Any = None,
    ) -> Any:
        """A published value, or a dict of all; see :meth:`Handle.published`."""
        selection = Selection(name, default, result_type)
        return read_published(self, Target.of(task_id, unique_key), selection)

    def get_published_state(
        self, task_id: str | None, *, unique_key: str = "", after: str = "", timeout: Duration | None = None
    ) -> PublishedState:
        """All published values with their revision, or the next change; see :meth:`Handle.published_state`."""
        return read_published_state(self, Target.of(task_id, unique_key), after, timeout)

    def watch_published(
        self,
        task_id: str | None,
        name: str | None = None,
        default: Any = None,
        *,
        unique_key: str = "",
        timeout: Duration | None = None,
        result_type: Any = None,
    ) -> Watch:
        """Yields a published value and its changes, to ``for`` or ``async for``; see :meth:`Handle.watch`."""
        selection = Selection(name, default, result_type)
        return Watch(self, Target.of(task_id, unique_key), selection, timeout)

    def stream_task(
        self,
        task_id: str | None,
        after: str | int = 0,
        *,
        unique_key: str = "",
        timeout: Duration | None = None,
        result_type: Any = None,
    ) -> Stream:
        """Yields the items of a stream, to ``for`` or ``async for``; see :meth:`Handle.stream`."""
        return Stream(self, Target.of(task_id, unique_key), after, timeout, result_type)

    def create_task_token(self, task_id: str, *, lifetime: Duration = 0.0) -> TaskToken:
        """A token with which a browser can read this task's status, published state and stream, and nothing else.

        ``lifetime``: seconds, at most an hour; default: 15 minutes. The token also ends with this client's own.
        """
        body = {"lifetime_ms": milliseconds(lifetime, "lifetime")}
        return self.ask(
            change("POST", f"/tasks/{in_path(task_id, 'task_id')}/tokens", body, is_repeatable=True), TaskToken
        )
