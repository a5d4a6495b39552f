"""The status words of the platform's API. Each member is also a string."""

from enum import Enum


class TaskStatus(str, Enum):
    """The usual statuses of a task in :mod:`hive_orchestration.operations`, which accepts any other word too."""

    QUEUED = "queued"
    """The task is ready and waits for a worker. Setting this puts a task back into its queue."""
    ASSIGNED = "assigned"
    """Your program has chosen a worker. The node holds the task as running, with this word as its ``stage``."""
    IN_PROGRESS = "in_progress"
    """A worker or your program holds the task. The node calls this ``running``."""
    REVIEW_PENDING = "review_pending"
    """The work waits for your program's review. The node holds the task as running, and asks nobody."""
    APPROVED = "approved"
    """The work has passed your review. The task counts as running until you set ``completed``."""
    REJECTED = "rejected"
    """The work has not passed your review. The task counts as running until you set ``failed``."""
    REWORK_NEEDED = "rework_needed"
    """Your review asks for changes. The task counts as running; set ``queued`` to have it run again."""
    ESCALATED = "escalated"
    """Your program has passed the decision on. The node holds the task as running, and notifies nobody."""
    COMPLETED = "completed"
    """The task has ended with success, so the steps that need it can start."""
    FAILED = "failed"
    """The task has ended with an error, and is not retried automatically."""
    CANCELLED = "cancelled"
    """The task was canceled, or is a skipped step. :class:`Client` spells this status ``canceled``."""


class WorkerStatus(str, Enum):
    """The usual statuses of a worker."""

    ACTIVE = "active"
    """The status after a registration, and the only one that ``operations.get_active_workers`` lists."""
    IDLE = "idle"
    """The worker has said in a heartbeat that it has no work. The node never sets this."""
    OFFLINE = "offline"
    """The worker's heartbeats have stopped, or it has reported this status itself."""
    ERROR = "error"
    """The worker has reported a fault in a heartbeat. The node stores the word, and does not act on it."""


class PlanStatus(str, Enum):
    """The status of a plan."""

    PENDING = "pending"
    """The plan has not started. On a node, it waits for room in its limits."""
    IN_PROGRESS = "in_progress"
    """The plan has started and not ended. This includes one that is paused, failing or being canceled."""
    COMPLETED = "completed"
    """The plan has succeeded. Some steps may have been skipped, or have been allowed to fail."""
    FAILED = "failed"
    """The plan has ended with an error. :meth:`Client.retry_plan` runs the steps again that did not complete."""
    CANCELLED = "cancelled"
    """A cancel has ended the plan. :class:`Client` spells this status ``canceled``."""


class RunStatus(str, Enum):
    """The status of one attempt."""

    PENDING = "pending"
    """The status of a new :class:`models.Run`, until its ``start`` is called."""
    RUNNING = "running"
    """Set by ``Run.start``. The run has no ``duration`` yet."""
    SUCCESS = "success"
    """A final status, set by ``Run.succeed``. Any result is in ``result_data``."""
    FAILURE = "failure"
    """A final status, set by ``Run.fail``. The cause is in ``error_message``."""
    TIMEOUT = "timeout"
    """A final status, set by ``Run.timeout``. The model has no timer, so your program must call that."""
    CANCELLED = "cancelled"
    """A final status, set by ``Run.cancel``. Any reason is in ``error_message``."""


def word_of(status: str) -> str:
    """The plain string of a status, which may be a member of any string enum."""
    return str(status.value) if isinstance(status, Enum) else status
