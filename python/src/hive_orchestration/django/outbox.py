"""The transactional outbox on Django's connections. This module's functions use the default database.

::

    with transaction.atomic():
        order = Order.objects.create(...)
        key = outbox.submit(send_receipt, order.pk)

Inside ``atomic``, an app's ``submit`` saves a row by itself. The ``task_id`` of its handle begins with ``django-`` and
has 48 characters, or 25 more than your ``idempotency_key``. :func:`find` takes that id or your key. The ``delay`` of a
call with an ``idempotency_key`` counts from the task's creation, so that a repeated call has the same content.

While the row is uncommitted or waits for a relay, the handle's ``status``, ``progress`` and ``is_done`` report a
pending task. Its other calls send a committed row at once. All calls raise NotFoundError for a row that was rolled back
or that another process has not committed yet, and SetAsideError for one that was set aside. In async code, a call such
as ``cancel`` or ``stream`` blocks the event loop once, until the handle has found its task. ``await handle``,
``status_async`` and ``progress_async`` do not.

Of all workers, only ``hive_worker`` relays by default. If a row has waited for a minute, the next commit that submits a
task logs a warning. A database that the outbox does not support gets an empty table, which hive never queries. If
another program has created the table, run ``migrate --fake-initial``.
"""

from dataclasses import dataclass
from typing import Any

from asgiref.sync import sync_to_async
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections

from ..authoring import tasks
from ..authoring.tasks import TaskFunction
from ..base.time_limit import time_limit
from ..client.handles import Handle
from ..client.submit_timeout import or_default
from ..outbox import SetAsideError, Status, finding, maintenance, submitting
from ..outbox.databases import POSTGRES_DEFAULTS, Connect
from .calls import prepare_call
from .transactions import check_default_is_meant

__all__ = ["Outbox", "SetAsideError", "database", "find", "find_async", "status", "submit", "submit_async", "using"]

VENDORS = ("postgresql", "sqlite")


@dataclass(frozen=True)
class Outbox:
    """The outbox of one database. Routers do not apply, because the row must share the caller's transaction."""

    alias: str
    """The key in ``DATABASES`` of the database that gets the rows."""
    is_alias_implied: bool = False
    """True for the module's own functions, whose caller has named no database. :meth:`submit` then raises if a
    transaction is open only on another database."""

    def submit(self, function: Any, /, *args: Any, **kwargs: Any) -> str:
        """Inserts a call of a task of hive or of Django in the current transaction, and returns its key.

        In eager mode, an app's function runs in place instead."""
        if self.is_alias_implied:
            check_default_is_meant("outbox.using({}).submit(...)")
        connection = _connection(self.alias)
        if tasks.submit_hook is not None and isinstance(function, TaskFunction):
            return submitting.submit_eagerly(function, args, kwargs)
        if isinstance(function, TaskFunction) or not hasattr(function, "get_backend"):
            return submitting.submit(connection, function, *args, **kwargs)
        return submitting.submit_spec(connection, prepare_call(function, args, kwargs).spec)

    async def submit_async(self, function: Any, /, *args: Any, **kwargs: Any) -> str:
        """:meth:`submit` on the thread and connection that the ORM's async methods use."""
        return str(await sync_to_async(lambda: self.submit(function, *args, **kwargs))())

    def find(self, key: str, function: Any = None) -> Handle[Any] | None:
        """The task's handle, or None while its row waits. Raises SetAsideError, or NotFoundError for an unknown key."""
        with time_limit(or_default(None)):  # a web request must not wait long for a node that is down
            return finding.find(_connection(self.alias), key, function if isinstance(function, TaskFunction) else None)

    async def find_async(self, key: str, function: Any = None) -> Handle[Any] | None:
        """:meth:`find` for async views."""
        handle: Handle[Any] | None = await sync_to_async(self.find)(key, function)
        return handle

    def status(self) -> Status:
        """The numbers of rows, and the age of the oldest waiting one."""
        return maintenance.status(_connection(self.alias))


def using(alias: str) -> Outbox:
    """The outbox for ``transaction.atomic(using=alias)``."""
    return Outbox(alias)


def database(alias: str | None = None) -> Connect:
    """The argument for ``Worker(outbox=...)`` or ``Relay(...)`` that serves a database in ``DATABASES``."""
    original = _connection(alias or DEFAULT_DB_ALIAS)

    def connect() -> Any:
        settings = original.settings_dict
        defaults = POSTGRES_DEFAULTS if original.vendor == "postgresql" else {}
        options = {**defaults, **settings["OPTIONS"]}
        options.pop("pool", None)  # the relay would never give its connection back
        own = type(original)({**settings, "OPTIONS": options}, original.alias)
        usual = connections[original.alias]
        was_closed = usual.connection is None
        try:
            own.connect()
        finally:
            if was_closed:  # django.contrib.postgres opens it to look up types, and nothing else would close it
                usual.close()
        return own.connection

    return connect


def _connection(alias: str) -> Any:
    if alias not in connections:
        raise ImproperlyConfigured(f"The outbox's database {alias!r} is not in DATABASES.")
    connection = connections[alias]
    if connection.vendor not in VENDORS:
        raise ImproperlyConfigured(
            f"The outbox needs PostgreSQL or SQLite, but the database {alias!r} is {connection.display_name}. "
            "Use submit_on_commit instead."
        )
    return connection


_default = Outbox(DEFAULT_DB_ALIAS, is_alias_implied=True)
submit = _default.submit
submit_async = _default.submit_async
find = _default.find
find_async = _default.find_async
status = _default.status
