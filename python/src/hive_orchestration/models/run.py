"""The platform's in-memory model of one attempt of a task."""

from __future__ import annotations

from datetime import datetime
from typing import Any, Optional

from ..messages.statuses import RunStatus
from .base import Entity, Field, now

__all__ = ["Run", "RunStatus"]


class Run(Entity):
    """An attempt in memory."""

    task_id: str
    worker_id: str
    run_number: int
    status: RunStatus = RunStatus.PENDING
    phase: Optional[str] = None
    started_at: datetime = Field(default_factory=now)
    completed_at: Optional[datetime] = None
    result_data: Optional[dict[str, Any]] = None
    error_message: Optional[str] = None
    output_log: Optional[str] = None
    transcript: Optional[str] = None

    @property
    def duration(self) -> Optional[float]:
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

    def succeed(self, result_data: Optional[dict[str, Any]] = None) -> None:
        """Ends the run as ``success``."""
        self._end(RunStatus.SUCCESS, result_data=result_data)

    def fail(self, error_message: str, output_log: Optional[str] = None) -> None:
        """Ends the run as ``failure``."""
        self._end(RunStatus.FAILURE, error_message=error_message, output_log=output_log)

    def timeout(self) -> None:
        """Ends the run as ``timeout``."""
        self._end(RunStatus.TIMEOUT, error_message="Execution timed out")

    def cancel(self, reason: Optional[str] = None) -> None:
        """Ends the run as ``cancelled``."""
        self._end(RunStatus.CANCELLED, error_message=reason)

    def _end(self, status: RunStatus, **fields: Any) -> None:
        self.status, self.completed_at = status, now()
        for name, value in fields.items():
            if value is not None:
                setattr(self, name, value)
