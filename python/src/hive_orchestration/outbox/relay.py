"""The relay: creates a task for each committed row, and then deletes the row."""

import logging
import threading
import time
from contextlib import closing

from ..client import Client, get_client
from ..client.submitter import submitter_client
from ..errors import FailedPreconditionError, HiveError, PermissionDeniedError
from .databases import Database, connector_of
from .maintenance import status
from .sending import Sender
from .stores import Outcomes, Store, open_store
from .table import now_ms

_log = logging.getLogger("hive_orchestration.outbox")

_PAUSE_FIRST_SECONDS = 0.05
_PAUSE_SECONDS_MAX = 5.0
_STOP_SECONDS = 5.0
_WARN_EVERY_SECONDS = 60.0
_OLD_ROW_SECONDS = 60.0
_TOKEN_ADVICE = "set HIVE_SUBMITTER_TOKEN to a valid token with the role submitter"


class Relay:
    """Moves the rows of one database to hive. Any number of relays can serve one table, and any can be killed."""

    def __init__(self, database: Database, client: Client | None = None) -> None:
        """``database`` is a URL, a SQLAlchemy engine, or a function that returns a new connection. In Django,
        it can be ``outbox.database()``. Of an async engine, the relay uses only the URL, so put options such as
        asyncpg's ``ssl=require`` there, and not in ``connect_args``.

        ``client`` gives the nodes and the credentials. The default is the default client, with the token in
        ``HIVE_SUBMITTER_TOKEN`` if that is set. Nothing connects before the relay runs.
        """
        self._connect = connector_of(database)
        self._settings = (client or submitter_client(get_client().settings)).settings
        self._stopping = threading.Event()
        self._thread: threading.Thread | None = None
        self._quiet_until: dict[str, float] = {}
        self._pause = 0.0

    def start(self) -> None:
        """Runs the relay on a daemon thread."""
        if self._thread is not None and self._thread.is_alive():
            raise FailedPreconditionError("the relay is already running")
        self._stopping = threading.Event()  # a thread that outlasted stop() keeps the old one
        self._thread = threading.Thread(target=self._run, args=(self._stopping,), name="hive-outbox", daemon=True)
        self._thread.start()

    def run(self) -> None:
        """Relays on this thread until :meth:`stop`. Failures of the database or the node are logged and retried."""
        self._run(self._stopping)

    def stop(self) -> None:
        """Ends the relay after its current batch, and waits up to 5 s for the thread of :meth:`start`."""
        self._stopping.set()
        thread, self._thread = self._thread, None
        if thread is not None:
            thread.join(_STOP_SECONDS)

    def drain(self) -> int:
        """Sends each due row that no other relay holds, and returns how many the node accepted.

        Unlike :meth:`run`, this raises the failures of the database or the node.
        """
        created, due_ms = 0, now_ms()
        with closing(Sender(self._settings)) as sender, closing(open_store(self._connect)) as store:
            while (outcomes := self._relay_batch(store, sender, due_ms)) != Outcomes():
                created += len(outcomes.created)
        return created

    def check_rights(self) -> None:
        """Raises PermissionDeniedError if the relay may not create tasks, or another HiveError if no node answers."""
        with closing(Sender(self._settings)) as sender:
            try:
                sender.check_rights()
            except PermissionDeniedError as failure:
                message = f"the outbox relay cannot create tasks: {failure.message}"
                raise PermissionDeniedError(message, next_step=_TOKEN_ADVICE) from failure

    def __enter__(self) -> Relay:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _run(self, stopping: threading.Event) -> None:
        with closing(Sender(self._settings)) as sender:
            try:
                sender.check_rights()
            except PermissionDeniedError as failure:
                self._warn_of_node(failure)
            except Exception as failure:  # the first batch reports it, if it lasts
                _log.debug("the outbox relay cannot check its credentials: %s", failure)
            while not stopping.is_set():
                try:
                    with closing(open_store(self._connect)) as store:
                        self._serve(store, sender, stopping)
                except Exception as failure:  # each driver has its own classes, and nothing may end the relay
                    if self._is_time_for(type(failure).__name__):
                        _log.warning("the outbox relay will reconnect: %s", describe_database_failure(failure))
                    self._back_off(stopping)

    def _serve(self, store: Store, sender: Sender, stopping: threading.Event) -> None:
        while not stopping.is_set():
            if self._is_time_for("backlog"):
                _report_backlog(store)
            try:
                outcomes = self._relay_batch(store, sender, now_ms())
            except HiveError as failure:
                self._warn_of_node(failure)
                self._back_off(stopping)
                continue
            self._pause = 0.0
            if outcomes == Outcomes():
                store.wait(stopping)

    def _relay_batch(self, store: Store, sender: Sender, due_ms: int) -> Outcomes:
        outcomes = Outcomes()
        rows = store.claim(due_ms)
        try:
            sender.send(rows, outcomes)
        finally:
            store.settle(outcomes)
            for row, error in outcomes.invalid:
                _log.error("the outbox row %r was set aside: %s", row.key, error)
            for row, error in outcomes.postponed:
                if self._is_time_for(f"postponed {error.code}"):
                    _log.warning("the outbox row %r was refused, and will be retried: %s", row.key, error)
        return outcomes

    def _warn_of_node(self, failure: HiveError) -> None:
        if self._is_time_for(failure.code):
            is_denied = isinstance(failure, PermissionDeniedError)
            advice = f"; {_TOKEN_ADVICE}" if is_denied else ""
            _log.warning("the outbox relay cannot create tasks, so rows wait in the table: %s%s", failure, advice)

    def _back_off(self, stopping: threading.Event) -> None:
        self._pause = min(max(self._pause * 2, _PAUSE_FIRST_SECONDS), _PAUSE_SECONDS_MAX)
        stopping.wait(self._pause)

    def _is_time_for(self, warning: str) -> bool:
        """True at most once a minute for each kind of warning."""
        now = time.monotonic()
        if now < self._quiet_until.get(warning, now):
            return False
        self._quiet_until[warning] = now + _WARN_EVERY_SECONDS
        return True


def describe_database_failure(failure: Exception) -> str:
    """One line about a driver's exception, with the remedy for a missing table."""
    first_line = str(failure).partition("\n")[0]
    text = f"{type(failure).__name__}: {first_line}"
    if type(failure).__name__ == "UndefinedTable" or "no such table" in text:  # SQLite has no code for this
        text += "; run your migrations, or python -m hive_orchestration outbox create DATABASE"
    elif type(failure).__name__ == "ReadOnlySqlTransaction":
        text += "; connect to the primary, or in Django, exclude a replica with a router's allow_migrate"
    return text


def _report_backlog(store: Store) -> None:
    found = status(store.connection)
    if found.oldest_age >= _OLD_ROW_SECONDS or found.set_aside:
        _log.warning("outbox rows: %d waiting, %d set aside; the oldest has waited %.0f s", *found)
