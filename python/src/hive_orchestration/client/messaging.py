"""The calls with which a handle talks to a running function."""

from typing import Any

from ..errors import InvalidArgumentError
from ..messages.durations import Duration
from ..messages.specs import Spec
from ..messages.streams import PublishedState
from .core import ClientCore
from .reading import Selection, Stream, Watch, read_published, read_published_state
from .sending import Message, send_request
from .targets import Target

_REFUSED_OPTIONS = {
    "idempotency_key": "pass the idempotency key to signal or request instead",
    "unique": 'the key of keyed() is the unique key; remove it, or pass only {"lasting": "always"}',
    "items": "an array cannot receive signals; start it from the function",
}


class Messaging:
    """The calls that :class:`Handle` and :class:`KeyedHandle` share. ``request``, ``published`` and
    ``published_state`` block, or are awaited in ``async def``."""

    client: ClientCore
    """The :class:`Client` whose nodes, credentials and timeout this handle's calls use."""
    _submit_timeout: float | None = None

    def request(
        self,
        name: str,
        value: Any = None,
        *,
        timeout: Duration | None = None,
        idempotency_key: str = "",
        result_type: Any = None,
    ) -> Any:
        """Sends a request, and returns the function's reply as ``result_type``, or else as plain JSON.

        Raises RequestRejectedError if the function rejects it, and RequestUnansweredError if the task ends or restarts
        without replying. After ``timeout`` seconds it raises RequestTimeoutError, and the request stays with the task.
        Another call with the same ``idempotency_key`` sends nothing, and waits for the same reply.

        That key is refused with another name, and raises AlreadyExistsError with another value. An untaken request
        follows the run through restarts, and from a keyed handle to a successor.
        """
        return send_request(self._message(name, value, idempotency_key, is_request=True), timeout, result_type)

    def published(self, name: str | None = None, default: Any = None, *, result_type: Any = None) -> Any:
        """The value that the function has published under ``name``, or ``default``. Without a name, a dict of all
        values. Needs no worker."""
        return read_published(self.client, self._message_target(), Selection(name, default, result_type))

    def published_state(self, *, after: str = "", timeout: Duration | None = None) -> PublishedState:
        """All published values, with their revision and their place in the stream.

        With an earlier revision as ``after``, it waits for a change, or for the end of a task that is named by its id.
        It raises DeadlineExceededError if neither comes within ``timeout`` seconds.
        """
        return read_published_state(self.client, self._message_target(), after, timeout)

    def watch(
        self, name: str | None = None, default: Any = None, *, timeout: Duration | None = None, result_type: Any = None
    ) -> Watch:
        """Yields what :meth:`published` returns: at once, and again after each change. Use ``for`` or ``async for``.

        It ends with the task, and never for a key. It raises DeadlineExceededError after ``timeout`` seconds without a
        change. A key's next run starts without values, so it yields ``default`` until that run publishes the name.
        """
        return Watch(self.client, self._message_target(), Selection(name, default, result_type), timeout)

    def stream(self, after: str | int = 0, *, timeout: Duration | None = None, result_type: Any = None) -> Stream:
        """Yields each :class:`StreamItem` behind the one whose id is ``after``. Use ``for`` or ``async for``.

        It ends with the task, or for a key when a task ends without a successor. It continues through failovers, and
        raises DeadlineExceededError after ``timeout`` seconds without an item.

        A key's stream waits for its first run. To wait for the next run after the end, pass the iterator's ``after``
        to a new call.

        The node keeps the last two rounds between restarts that have emitted anything, until the task is purged.
        Resuming before them raises FailedPreconditionError; start again from the published state. A rerun's stream
        has no values of the steps that it keeps. If the retry of a plan starts the task over, readers see the values
        of its completed steps twice.
        """
        return Stream(self.client, self._message_target(), after, timeout, result_type)

    def _message_target(self) -> Target:
        raise NotImplementedError

    def _new_start(self) -> Spec | None:
        return None

    def _message(self, name: str, value: Any, idempotency_key: str, *, is_request: bool) -> Message:
        return Message(
            self.client,
            self._message_target(),
            name,
            value,
            idempotency_key,
            is_request=is_request,
            new_start=self._new_start,
            submit_timeout=self._submit_timeout,
        )


def check_start_options(options: dict[str, Any]) -> None:
    """Raises InvalidArgumentError for a task option that cannot go with a key."""
    for name, advice in _REFUSED_OPTIONS.items():
        if name == "unique" and options.get(name) is False:
            continue
        if options.get(name) not in (None, "") and (name, options[name]) != ("unique", {"lasting": "always"}):
            raise InvalidArgumentError("cannot be combined with keyed()", field=name, next_step=advice)
