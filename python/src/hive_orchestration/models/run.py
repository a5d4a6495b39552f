"""The platform's in-memory model of one attempt of a task."""

from datetime import datetime
from typing import Any

from ..messages.statuses import RunStatus
from .base import Entity, Field, now

__all__ = ["Run", "RunStatus"]


class Run(Entity):
    """An attempt in memory."""

    task_id: str
    """The task that this is an attempt of. The model does not check that it exists."""
    worker_id: str
    """The worker that makes the attempt, by any id or name that your program uses."""
    run_number: int
    """The attempt's place among those of its task, as your program counts them."""
    status: RunStatus = RunStatus.PENDING
    """Set by :meth:`start` and the methods that end the run. They do not check the previous status."""
    phase: str | None = None
    """Your program's word for the part of the work that this attempt does, or None. No method changes it."""
    started_at: datetime = Field(default_factory=now)
    """When :meth:`start` was called, or until then when the object was made. In UTC without a time zone."""
    completed_at: datetime | None = None
    """When the run ended, with any outcome, in UTC without a time zone; None until then."""
    result_data: dict[str, Any] | None = None
    """The value that was passed to :meth:`succeed`, or None."""
    error_message: str | None = None
    """The reason that :meth:`fail`, :meth:`timeout` or :meth:`cancel` has recorded, or None."""
    output_log: str | None = None
    """The output that was passed to :meth:`fail`, or None. The model captures nothing itself."""
    transcript: str | None = None
    """A place for a record of the work, such as an agent's conversation; None until your program sets it."""

    @property
    def duration(self) -> float | None:
        """Seconds from the start to the end; None until the run has ended."""
        return None if self.completed_at is None else (self.completed_at - self.started_at).total_seconds()

    def is_running(self) -> bool:
        """Whether the run has started and not ended."""
        return self.status == "running"

    def is_terminal(self) -> bool:
        """Whether the run has ended."""
        return self.status not in {"pending", "running"}

    def start(self) -> None:
        """Sets the status to ``running``, from now."""
        self.status, self.started_at = RunStatus.RUNNING, now()

    def succeed(self, result_data: dict[str, Any] | None = None) -> None:
        """Ends the run as ``success``."""
        self._end(RunStatus.SUCCESS, result_data=result_data)

    def fail(self, error_message: str, output_log: str | None = None) -> None:
        """Ends the run as ``failure``."""
        self._end(RunStatus.FAILURE, error_message=error_message, output_log=output_log)

    def timeout(self) -> None:
        """Ends the run as ``timeout``."""
        self._end(RunStatus.TIMEOUT, error_message="Execution timed out")

    def cancel(self, reason: str | None = None) -> None:
        """Ends the run as ``cancelled``."""
        self._end(RunStatus.CANCELLED, error_message=reason)

    def _end(self, status: RunStatus, **fields: Any) -> None:
        self.status, self.completed_at = status, now()
        for name, value in fields.items():
            if value is not None:
                setattr(self, name, value)
