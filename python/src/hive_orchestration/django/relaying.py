"""The outboxes that hive's backend writes to, and that ``hive_worker`` therefore relays."""

import logging
import sys
import threading

from django.db import connections, router

from ..errors import DeadlineExceededError, NotLeaderError, ResourceExhaustedError, UnavailableError
from ..outbox import Relay
from ..worker.signals import ending_by_signals
from .outbox import VENDORS

_log = logging.getLogger("hive_orchestration.django")

_RETRY_SECONDS = 1.0


def outbox_aliases() -> list[str]:
    """The supported databases in which the routers let ``migrate`` create the table. Opens no connection."""
    return [
        one.alias
        for one in connections.all()
        if one.vendor in VENDORS and router.allow_migrate(one.alias, "hive_orchestration", model_name="outboxrow")
    ]


def required_aliases() -> list[str]:
    """The databases that need a relay even without ``--outbox``."""
    try:
        from .tasks_api import task_backends
    except ImportError:  # Django's tasks API is not installed, and the system check says so
        return []
    return outbox_aliases() if any(hasattr(backend, "enqueue_spec") for backend in task_backends.all()) else []


def require_rights(relay: Relay) -> None:
    """Waits for a node, and raises PermissionDeniedError if the relay may not create tasks. Exits at a signal."""
    ending = threading.Event()
    has_warned = False
    with ending_by_signals(ending.set, ending.set):
        while not ending.is_set():
            try:
                relay.check_rights()
                break
            except (UnavailableError, NotLeaderError, DeadlineExceededError, ResourceExhaustedError) as failure:
                if not has_warned:
                    _log.warning("the worker waits for a node: %s", failure)
                has_warned = True
            ending.wait(_RETRY_SECONDS)
    if ending.is_set():
        sys.exit()
