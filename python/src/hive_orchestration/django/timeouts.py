"""The default ``submit_timeout`` in a Django project. A default that the project has set itself stays."""

from ..client.submit_timeout import suggest_submit_timeout

_WEB_SECONDS = 5.0  # enough for a cluster to elect a leader


def use_web_timeout() -> None:
    """Keeps a request from blocking for a minute while the node is down."""
    suggest_submit_timeout(_WEB_SECONDS)


def use_worker_timeout() -> None:
    """Lets a task wait for a restart of the node, instead of spending an attempt."""
    suggest_submit_timeout(None)
