"""All groups of calls in one class."""

from .bulk_calls import BulkCalls
from .cluster_calls import ClusterCalls
from .definition_calls import DefinitionCalls
from .journal_calls import JournalCalls
from .limit_calls import LimitCalls
from .message_calls import MessageCalls
from .plan_calls import PlanCalls
from .schedule_calls import ScheduleCalls
from .task_calls import TaskCalls
from .webhook_calls import WebhookCalls
from .worker_calls import WorkerCalls


class ApiClient(
    TaskCalls,
    BulkCalls,
    WorkerCalls,
    PlanCalls,
    DefinitionCalls,
    LimitCalls,
    ScheduleCalls,
    ClusterCalls,
    WebhookCalls,
    JournalCalls,
    MessageCalls,
):
    """The operations of a node's API. The platform's functions use them, and :class:`Client` offers both."""
