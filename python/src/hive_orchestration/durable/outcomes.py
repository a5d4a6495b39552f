"""The results and exceptions that journal calls give to a function."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ..errors import HiveError, RemoteError


class Suspended(BaseException):
    """Unwinds a workflow that cannot go on in this attempt. Let it pass: catching it changes nothing."""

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
