"""The results and exceptions that journal calls give to a function."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from ..errors import HiveError, RemoteError
from ..messages.entries import Entry, Key


class Suspended(BaseException):
    """Unwinds a workflow that cannot go on in this attempt. Let it pass: catching it changes nothing.

    ``asyncio.wait`` and ``asyncio.gather`` raise it too, even with ``return_exceptions=True``. A canceled branch
    that still waits for its child also gets it, and gets CancelledError in the replay after the child has ended.

    A suspension can arrive as CancelledError instead, so keep the effects of such a handler in steps. That happens
    inside a ``TaskGroup``, and in code that awaits no journal call, but an event or a queue."""

    _outranks_cancel = False  # a function that is stopped or restarted still gets a cancel that is due


class Restarted(Suspended):
    """Unwinds a function that has called ``ctx.restart``. Only a direct call lets it reach the caller."""

    def __init__(self, payload: Any = None) -> None:
        super().__init__(payload)
        self.payload = payload
        """The payload with which the function would begin again, made from the arguments of ``ctx.restart``."""


class StepFailed(HiveError):  # noqa: N818 - the name is the same in every language
    """A step has failed its last try. It is the same live and on replay, so it has no live exception as its cause."""

    code = "step_failed"

    def __init__(self, message: str, step: str = "", error: Mapping[str, Any] | None = None) -> None:
        super().__init__(message)
        self.step = step
        """The step's name and count, such as ``charge#2``."""
        self.error_type: str = (error or {}).get("type", "")
        """The class of the step's exception, such as ``ValueError`` or ``app.BillingError``."""
        if text := (error or {}).get("traceback"):
            self.__cause__ = RemoteError("in the step\n" + text.rstrip())

    def __str__(self) -> str:
        return f"the step {self.step} failed: {self.message}"


class DivergedError(HiveError):
    """The code does not ask for entries that its journal has."""

    code = "diverged"


@dataclass(frozen=True)
class Approval:
    """The answer to ``ctx.approval``. It is true if it approves."""

    approved: bool
    """False after a rejection, and also after a timeout. ``if answer:`` tests this field."""
    timed_out: bool = False
    """True if nobody answered in time, which tells a timeout from a rejection."""
    message: str = ""
    """The comment that came with the answer, such as the reason for a rejection. It can be empty."""
    data: Any = None
    """The JSON value that the approver sent along; None if there was none, and after a timeout."""
    by: str = ""
    """The caller who answered, such as ``user carol``; empty after a timeout, or if the node does not know."""
    at: str = ""
    """When it was answered, in ISO 8601."""

    def __bool__(self) -> bool:
        return self.approved


Answer = Callable[[Key, bool, Any, str | None], Any]
"""A function that answers a request. It takes its key, whether it expects a reply, the value, and the rejection."""


class Request:
    """A signal whose sender may be waiting for an answer. Answer it once, outside steps."""

    def __init__(self, answer: Answer, entry: Entry, value: Any) -> None:
        self.name: str = entry.key.name
        """The name that the sender passed to ``request`` or ``signal``, without a count such as ``#2``."""
        self.value = value
        """The sender's data, rebuilt as the ``result_type`` of ``ctx.request``, or else as plain JSON."""
        self.by: str = entry.fields.get("by", "")
        """Who has sent it; empty if the node does not know."""
        self.expects_reply = bool(entry.fields.get("is_request"))
        """False for a plain signal. Its answer goes nowhere, and is not recorded."""
        self._answer = answer
        self._entry = entry

    def __repr__(self) -> str:
        return f"<Request {self._entry.key}>"

    def reply(self, value: Any = None) -> Any:
        """Gives the sender this value, of at most 1 MiB as JSON. It is recorded as a step, which an ``async def``
        awaits."""
        return self._answer(self._entry.key, self.expects_reply, value, None)

    def reject(self, message: str) -> Any:
        """Like :meth:`reply`, but the sender gets RequestRejectedError with this message."""
        return self._answer(self._entry.key, self.expects_reply, None, str(message))


def entry_of(request: Request) -> Entry:
    """The signal's entry behind a request. This is a function, to keep it out of the public class."""
    return request._entry
