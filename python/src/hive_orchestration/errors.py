"""What goes wrong, one class for each canonical code of hive.

Every error says what was wrong and, where known, which ``field`` is to blame and what to do next (``next_step``).
Catch :class:`HiveError` for all of them, or the one that you can do something about.
"""

from __future__ import annotations

from typing import Any, ClassVar, Dict, Mapping, Optional, Type



class HiveError(Exception):
    """A call that failed. ``code`` is the canonical code, the same in every language and over HTTP."""

    code: ClassVar[str] = "internal"
    """The kind of error as a fixed word, which programs can compare. ``message`` is for people."""
    is_from_proxy = False
    """The answer had no error code of hive's, so something in front of the node has given it."""

    def __init__(self, message: str, *, field: str = "", next_step: str = "", retry_after: float = 0.0) -> None:
        super().__init__(message)
        self.message = message
        """Says what went wrong, without the code, field and next step that ``str(error)`` can add."""
        self.field = field
        """The argument or request field at fault, such as ``priority``; empty if there is no single one."""
        self.next_step = next_step
        """Advice for people on how to correct the problem; empty if there is none."""
        self.retry_after = retry_after
        """Seconds after which the node wants to be asked again; 0: it does not say."""
        self.follows_lost_answer = False
        """An earlier try of the same call may have been done, so this may be about its own traces."""

    def __str__(self) -> str:
        text = f"{self.code}: {self.message}"
        if self.field:
            text += f" (field: {self.field})"
        return f"{text}; {self.next_step}" if self.next_step else text

    def _reword(
        self, *, message: Optional[str] = None, field: Optional[str] = None, next_step: Optional[str] = None
    ) -> None:
        """Lets a caller that knows more improve an error on its way up. Its class, cause and traceback stay."""
        if message is not None:
            self.message = message
        if field is not None:
            self.field = field
        if next_step is not None:
            self.next_step = next_step

    def _note_earlier_tries(self, *, has_lost_answer: bool) -> None:
        self.follows_lost_answer = has_lost_answer


class InvalidArgumentError(HiveError, ValueError):
    """The request can never succeed as it is; ``field`` names what to change."""

    code = "invalid_argument"


class NotFoundError(HiveError, LookupError):
    """There is no such task, worker or plan."""

    code = "not_found"


class AlreadyExistsError(HiveError):
    """The idempotency key was used for something else."""

    code = "already_exists"


class FailedPreconditionError(HiveError):
    """Not in this state: the task is final, say, or somebody else's attempt is the current one."""

    code = "failed_precondition"


class ResourceExhaustedError(HiveError):
    """A limit of the node; the same call may succeed later."""

    code = "resource_exhausted"


class UnavailableError(HiveError, ConnectionError):
    """No node could be reached, or none could answer. What was asked may have been done all the same."""

    code = "unavailable"


class NotLeaderError(HiveError):
    """Only the leader may do this, and this node could not pass it on. Nothing was done."""

    code = "not_leader"


class DeadlineExceededError(HiveError, TimeoutError):
    """Not done in time. It may be done later."""

    code = "deadline_exceeded"


class PermissionDeniedError(HiveError, PermissionError):
    """The token, certificate or user may not do this."""

    code = "permission_denied"


class DataLossError(HiveError):
    """The node found its data damaged, or what was asked for is no longer kept."""

    code = "data_loss"


class InternalError(HiveError):
    """A fault of the node."""


class RemoteError(Exception):
    """The cause of a :class:`TaskFailedError`, so that Python prints the worker's traceback above the local one."""


class TaskFailedError(HiveError):
    """The task whose result was wanted has failed. ``task`` tells its state, reason and attempts."""

    code = "task_failed"

    def __init__(self, message: str, task: Optional[Mapping[str, Any]] = None) -> None:
        super().__init__(message)
        self.task: Mapping[str, Any] = task or {}
        """The :class:`Task` with its ``state``, ``reason`` and ``error``. For a workflow's child, only some fields are
        set."""
        error = self.task.get("error") or {}
        self.error_type: str = error.get("type", "")
        """The exception's class on the worker, such as ``ValueError`` or ``app.BillingError``; empty if none."""
        self.remote_traceback: str = error.get("traceback", "")
        """The traceback on the worker, with chained exceptions; empty if no exception ended the task."""
        if self.remote_traceback:
            self.__cause__ = RemoteError("on the worker\n" + self.remote_traceback.rstrip())


class TaskCanceledError(TaskFailedError):
    """The task whose result was wanted was canceled, or is a step that its plan will not run."""

    code = "task_canceled"


class RequestError(HiveError):
    """A request that has no reply. Sending it again with its ``idempotency_key`` does not repeat it."""

    task_id = ""
    """The task that has or had the request; empty if it is unknown."""
    idempotency_key = ""
    """Pass it to ``request`` to wait for the same reply again, without a second request. Empty after ``ctx.ask``."""

    @classmethod
    def _of(cls, task_id: str, idempotency_key: str, message: str, next_step: str = "") -> RequestError:
        failure = cls(message, next_step=next_step)
        failure.task_id, failure.idempotency_key = task_id, idempotency_key
        return failure


class RequestRejectedError(RequestError):
    """The function has rejected the request, or its value did not fit the schema. ``message`` is the reason."""

    code = "request_rejected"


class RequestUnansweredError(RequestError):
    """The task ended or restarted without replying. It may have acted on the request, and a retry of it may reply."""

    code = "request_unanswered"


class RequestTimeoutError(RequestError, DeadlineExceededError):
    """No reply came within the caller's timeout. The request is not withdrawn."""


class SignalTimeoutError(HiveError):
    """In a workflow, ``ctx.signal`` has reached its timeout, and the call has no ``default``. Unless it is
    caught, it triggers ``ctx.undo``, and fails the run without a retry."""

    code = "signal_timeout"


_BY_CODE: Dict[str, Type[HiveError]] = {
    kind.code: kind
    for kind in (
        InvalidArgumentError,
        NotFoundError,
        AlreadyExistsError,
        FailedPreconditionError,
        ResourceExhaustedError,
        UnavailableError,
        NotLeaderError,
        DeadlineExceededError,
        PermissionDeniedError,
        DataLossError,
        InternalError,
    )
}

# For answers that did not come from hive itself, such as those of a proxy between.
_CODE_BY_STATUS = {
    413: "invalid_argument",
    421: "not_leader",
    429: "resource_exhausted",
    502: "unavailable",
    503: "unavailable",
    504: "deadline_exceeded",
}
# Any other status of a proxy, such as 404, says nothing about the request, and counts as an outage.
_PROXY_REFUSALS = {400: InvalidArgumentError, 401: PermissionDeniedError, 403: PermissionDeniedError}


def cache_remedy(message: str) -> str:
    """What to do if the node's message refuses a cache outside a plan; otherwise empty."""
    if not message.endswith("only the steps of a plan can have a cache"):
        return ""
    return "add the function to a PlanBuilder with plan.call, or run it uncached with .with_options(cache=False)"


def error_of(problem: Mapping[str, Any], http_status: int = 0, retry_after: float = 0.0) -> HiveError:
    """The error that a problem body (``detail``) or a status within an answer (``message``) tells of."""
    code = problem.get("code") or _CODE_BY_STATUS.get(http_status, "internal")
    kind = _BY_CODE.get(str(code), InternalError)
    field = str(problem.get("field") or "")
    message: Optional[str] = problem.get("detail") or problem.get("message") or problem.get("title")
    if http_status and http_status not in _CODE_BY_STATUS and not isinstance(problem.get("code"), str):
        refusal = _PROXY_REFUSALS.get(http_status, UnavailableError)(
            f"the answer with HTTP status {http_status} did not come from a node" + (f": {message}" if message else ""),
            next_step="check that the URL points to a node's HTTP API, and check any proxy in front of it",
        )
        refusal.is_from_proxy = True
        return refusal
    failure = kind(
        message or f"the node answered with HTTP status {http_status}",
        field=field[len("spec.") :]
        if field.startswith("spec.")
        else field,  # what it stands in is the call's own business
        next_step=cache_remedy(str(message)) or problem.get("next") or "",
        retry_after=retry_after,
    )
    if kind is DeadlineExceededError and not problem.get("code"):
        failure.is_from_proxy = True
    return failure
