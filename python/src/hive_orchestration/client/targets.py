"""What requests, published state and streams share: how they name a task, ask a node and rebuild values."""

import dataclasses
from collections.abc import Callable, Mapping
from typing import Any

from ..base import providers
from ..errors import DeadlineExceededError, FailedPreconditionError, InvalidArgumentError
from ..messages.answers import Task
from ..messages.durations import Duration
from ..messages.exchange import QueryValue, Request, Steps, get, in_path, milliseconds, once, seconds_text, text_of
from ..values.codec import Codec
from .waiting import Deadline, as_poll

LATE_SECONDS = 2.0
"""How long after the caller's timeout a node's answer is still awaited. A short timeout must not cut off a send."""

_KEY_BYTES_MAX = 128
_NODE_TIMEOUTS_MAX = 3


@dataclasses.dataclass(frozen=True)
class Target:
    """A task by its id, or the tasks that hold a unique key. Exactly one of the two is set."""

    task_id: str = ""
    unique_key: str = ""
    runs_eagerly: bool = False
    """Whether eager mode can run the key's function."""

    @classmethod
    def of(cls, task_id: str | None, unique_key: str = "") -> Target:
        """Checks a caller's arguments. Raises InvalidArgumentError."""
        if task_id is None:
            return cls(unique_key=checked_key(unique_key, "unique_key"))
        if unique_key:
            raise InvalidArgumentError("cannot be combined with a task id", field="unique_key", next_step="pass None")
        return cls(task_id=text_of(task_id, "task_id"))

    def __str__(self) -> str:
        return self.task_id or f"the key {self.unique_key!r}"

    def read(self, part: str, query: Mapping[str, QueryValue], deadline: Deadline | None) -> Steps[Any]:
        """Reads ``published`` or ``stream``. With a deadline, the node waits for something new."""
        self.refuse_if_eager()
        path = f"/tasks/{in_path(self.task_id, 'task_id')}/{part}" if self.task_id else f"/{part}"
        query = {"unique_key": self.unique_key, **query}
        return (yield from ask(lambda: get(path, query) if deadline is None else long_poll(path, query, deadline)))

    def refuse_if_eager(self) -> None:
        """A test must not reach a real node by accident."""
        if self.unique_key and not self.runs_eagerly and providers.is_eager():
            raise FailedPreconditionError(
                f"eager mode cannot talk to {self}, because it runs each task to its end when it is submitted",
                next_step="test this with a node, such as the fixture hive_server",
            )


def holder_of(unique_key: str) -> Steps[Task | None]:
    """The task that holds a unique key; None if the key is free."""
    key = checked_key(unique_key, "unique_key")
    page = yield from once(get("/tasks", {"unique_key": key, "with_payload": True, "with_result": True}))
    return next(map(Task.of, page["tasks"]), None)


def checked_key(key: str, field: str) -> str:
    """A unique key or an idempotency key. Raises InvalidArgumentError."""
    if not isinstance(key, str) or not 0 < len(key.encode(errors="replace")) <= _KEY_BYTES_MAX:
        raise InvalidArgumentError(f"must be a string of 1 to {_KEY_BYTES_MAX} bytes, got {key!r:.200}", field=field)
    return key


def checked_wait(timeout: Duration | None) -> Duration | None:
    """A caller's ``timeout``. Raises InvalidArgumentError."""
    if timeout is not None and milliseconds(timeout, "timeout") < 0:
        raise InvalidArgumentError("must not be negative", field="timeout", next_step="omit it to wait without a limit")
    return timeout


def long_poll(path: str, query: Mapping[str, QueryValue], deadline: Deadline) -> Request:
    """A read that the node holds back until there is news, or for a part of the time that is left."""
    wait = deadline.next_wait()
    return as_poll(get(path, {**query, "wait": seconds_text(wait, "wait")}, wait, deadline.ends_at + LATE_SECONDS))


def ask(new_request: Callable[[], Request]) -> Steps[Any]:
    """The JSON that a repeatable request gets. A node's own timeout, as when its leader is lost, is tried again."""
    timeouts = 0
    while True:
        request = new_request()
        try:
            return (yield from once(request))
        except DeadlineExceededError as failure:
            timeouts += 1
            if timeouts == _NODE_TIMEOUTS_MAX or failure.__cause__ is not None:  # with a cause, it is the caller's
                raise


def decoder(result_type: Any, field: str) -> Callable[[Any], Any]:
    """Rebuilds JSON as ``result_type``, and raises InvalidArgumentError if it does not fit."""
    codec = None if result_type is None else Codec.of(result_type, field, is_strict=True)
    return (lambda value: value) if codec is None else codec.decode
