"""hive as a Django app: a backend for ``django.tasks``, ``manage.py hive_worker``, and submits that follow a commit.

::

    INSTALLED_APPS += ["hive_orchestration.django"]
    TASKS = {"default": {"BACKEND": "hive_orchestration.django.HiveBackend"}}
"""

from typing import TYPE_CHECKING

from .calls import submit_on_commit, submit_on_commit_of

__all__ = ["HiveBackend", "submit_on_commit", "submit_on_commit_of"]

if TYPE_CHECKING:
    from .backend import HiveBackend
else:

    def __getattr__(name: str) -> object:
        """Imports the backend on demand, because the rest of the app works without Django's tasks API."""
        if name != "HiveBackend":
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from .backend import HiveBackend

        return HiveBackend
