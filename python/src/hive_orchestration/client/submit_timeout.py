"""The option ``submit_timeout``: its default, its clock and its error."""

import math
import time
from types import TracebackType

from ..base.time_limit import begin_limit, end_limit
from ..context import current
from ..errors import DeadlineExceededError, HiveError, InvalidArgumentError, NotLeaderError, UnavailableError
from ..messages.durations import Duration, seconds_of

_SECONDS_MAX = 86_400
_QUICK_REPLY_SECONDS = 0.25
_NO_ANSWER = (UnavailableError, NotLeaderError, DeadlineExceededError)
_MAY_EXIST = "the task may have been created, so submit it again only if it has an idempotency_key or can run twice"

_default: float | None = None
_is_default_chosen = False


class OutsideTasks(float):
    """A timeout that gives way to :func:`set_submit_timeout`. It does not apply in a task, which should rather wait for
    a restart of the node than spend an attempt."""


def set_submit_timeout(timeout: Duration | None) -> None:
    """Sets this process's default for the option ``submit_timeout``, and for a handle's ``status`` and ``progress``.
    It also limits ``published``, and the sending of a request.

    With None, each of their requests has the client's timeout again, which is 60 s unless it was changed.

    The timeout covers a whole submit, with all retries and uploads. With several nodes, a node gets half of the time to
    answer before the client asks the next one. A canceled ``submit_async`` may have created its task. Inside a task or
    step, a submit has the client's timeout by default.

    A keyed handle, which sends messages to a workflow by its key, uses its function's timeout for sending each message.
    The error names the message's idempotency key, with which you can send it again.

    Submits with a timeout are batched only if they come from coroutines that start together. Each thread sends its own
    request.
    """
    global _default, _is_default_chosen
    _default = checked_timeout(timeout, "submit_timeout")
    _is_default_chosen = True


def suggest_submit_timeout(seconds: float | None) -> None:
    """Sets a framework's default, unless the application has called :func:`set_submit_timeout`."""
    global _default
    if not _is_default_chosen:
        _default = seconds


def checked_timeout(timeout: Duration | None, field: str) -> float | None:
    """The timeout in seconds. Raises InvalidArgumentError."""
    seconds = seconds_of(timeout, field)
    if seconds is None:
        return None
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)) or not 0 < seconds <= _SECONDS_MAX:
        raise InvalidArgumentError(
            f"must be more than 0 and at most {_SECONDS_MAX:,} seconds, got {timeout!r}",
            field=field,
            next_step="pass a number or a timedelta, or None for the default",
        )
    return seconds


def or_default(seconds: float | None) -> float | None:
    """``seconds``, or else the process's default."""
    if isinstance(seconds, OutsideTasks) and (_is_default_chosen or current.get(None) is not None):
        return _default
    return _default if seconds is None else seconds


class SubmitClock:
    """The time of one ``submit``, ``map`` or message. All ``with`` blocks share it; it stands still between them."""

    def __init__(self, seconds: float | None, subject: str = "the task", advice: str = _MAY_EXIST) -> None:
        """An error says that no node confirmed ``subject``, and gives ``advice``."""
        self._seconds = or_default(seconds)
        self._subject = subject
        self._advice = advice
        self._spent = 0.0

    @property
    def reply_seconds_max(self) -> float:
        """How long a node may delay its confirmation of a request, to send the reply along. A timeout that the program
        has chosen is all for the sending; only an app's default has time to spare."""
        if self._seconds is None:
            return math.inf
        return _QUICK_REPLY_SECONDS if isinstance(self._seconds, OutsideTasks) else 0.0

    def __enter__(self) -> None:
        if self._seconds is not None:
            self._entered_at = time.monotonic()
            self._limit = begin_limit(self._entered_at + self._seconds - self._spent)

    def __exit__(
        self, kind: type[BaseException] | None, failure: BaseException | None, where: TracebackType | None
    ) -> None:
        if self._seconds is not None:
            end_limit(self._limit)
            self._spent += time.monotonic() - self._entered_at
            if isinstance(failure, _NO_ANSWER):
                raise UnavailableError(
                    f"no node confirmed {self._subject} within the submit_timeout of {self._seconds:g} s:"
                    f" {failure.message}",
                    next_step=self._advice,
                ) from failure
        if isinstance(failure, HiveError) and (isinstance(failure, _NO_ANSWER) or failure.follows_lost_answer):
            failure._reword(next_step=f"{self._advice}; {failure.next_step}" if failure.next_step else self._advice)
