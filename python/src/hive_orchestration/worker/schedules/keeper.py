"""The thread that looks after a worker's declared schedules, so that no trouble with them holds up a task."""

import functools
import logging
import shlex
import threading
from collections.abc import Callable, Mapping
from contextlib import closing

from ...base.time_limit import time_limit
from ...errors import DeadlineExceededError, HiveError, NotLeaderError, PermissionDeniedError, UnavailableError
from ..options import WorkerOptions
from .declarations import Function, declarations_of, labels_of
from .reconciler import Reconciler
from .removed import is_removed, switched_off_names

_log = logging.getLogger("hive_orchestration.worker")

_PAUSE_SECONDS_FIRST = 1.0
_PAUSE_SECONDS_MAX = 60.0
_SCOPE_CHECK_SECONDS = 5.0
_STOP_SECONDS = 1.0
_OUTAGES = (DeadlineExceededError, NotLeaderError, UnavailableError)


def keeper_of(
    functions: Mapping[str, Function], options: WorkerOptions, is_ending: Callable[[], bool]
) -> ScheduleKeeper | None:
    """A worker that declares nothing has a keeper too, because the last declaration may have just left the code.

    Such a worker does without the check if the environment's credentials are unusable.
    """
    if not options.schedules:
        return None
    try:
        return ScheduleKeeper(functions, options, is_ending)
    except HiveError as failure:
        if options.submitter_token is not None or declarations_of(functions.values(), options.app):
            raise
        _log.debug("the worker cannot check the schedules: %s", failure)
        return None


class ScheduleKeeper:
    """Stores the declarations, and then checks them at growing intervals, up to once a minute."""

    def __init__(
        self, functions: Mapping[str, Function], options: WorkerOptions, is_ending: Callable[[], bool]
    ) -> None:
        """Raises InvalidArgumentError for an invalid declaration or submitter token."""
        self._declarations = declarations_of(functions.values(), options.app, options.project)
        self.labels = labels_of(self._declarations)
        """The worker must register with these before :meth:`start`."""
        self._client = options.submitter()
        self._reconciler = Reconciler(
            self._client,
            functools.partial(is_removed, functions=functions, options=options),
            # Without an app, only a module's name ties a schedule to this program, and unrelated projects share those.
            lambda mark: bool(mark.app) or mark.task_type in functions,
        )
        self._switched_off = switched_off_names(functions, options.app)
        self._is_ending = is_ending
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._keep, name="hive-schedules", daemon=True)

    def check_scope(self) -> None:
        """Raises PermissionDeniedError if an app's schedule could never follow its function into the token's scope."""
        try:
            with time_limit(_SCOPE_CHECK_SECONDS):
                names = self._reconciler.find_stranded(self._declarations)
        except HiveError as failure:  # the thread reports it if it lasts
            _log.debug("the worker cannot check the schedules: %s", failure)
            return
        if names:
            commands = "; ".join(f"hivectl schedule delete {shlex.quote(name)}" for name in names)
            raise PermissionDeniedError(
                f"cannot move the schedules {', '.join(names)}: their old queue or type is outside the token's scope",
                field="submitter_token",
                next_step=f"use a token that also covers the old queue and type, or run: {commands}",
            )

    def start(self) -> None:
        """Returns at once."""
        self._thread.start()

    def stop(self) -> None:
        """Waits up to a second for a request that is under way, and then aborts it."""
        self._stopped.set()
        if self._thread.is_alive():
            self._thread.join(_STOP_SECONDS)
            self._client.blocking.abort()
        else:
            self._client.close()

    def _keep(self) -> None:
        pause = _PAUSE_SECONDS_FIRST
        logged: type[Exception] | None = None
        with closing(self._client):
            while True:
                try:
                    if not self._run_round():
                        return
                    logged = None
                except Exception as failure:
                    if not self._declarations or self._is_ending():
                        _log.debug("the worker cannot check the schedules: %s", failure)
                        if self._is_ending() or not isinstance(failure, _OUTAGES):
                            return
                    elif type(failure) is not logged:
                        logged = type(failure)
                        self._log_failure(failure)
                if self._stopped.wait(pause):
                    return
                pause = min(2 * pause, _PAUSE_SECONDS_MAX)

    def _run_round(self) -> bool:
        """Returns whether another round is needed."""
        if not self._declarations and not self._reconciler.may("ListSchedules"):
            return False  # a worker that declares nothing needs no submitter token
        self._reconciler.begin_round()
        self._declarations = [self._reconciler.as_stored(one) for one in self._declarations]
        for declaration in self._declarations:
            if self._is_ending():
                return False
            self._reconciler.reconcile(declaration)
        return self._reconciler.retire_removed(self._declarations, self._switched_off) or bool(self._declarations)

    def _log_failure(self, failure: Exception) -> None:
        advice = "it keeps trying"
        if isinstance(failure, PermissionDeniedError):
            advice = "set HIVE_SUBMITTER_TOKEN to a token from: hivectl token create NAME --role submitter --type TYPE"
        _log.warning(
            "the worker runs tasks, but cannot create or update its declared schedules names=%s: %s; %s",
            ",".join(one.mark.name for one in self._declarations),
            failure.message if isinstance(failure, HiveError) else failure,
            advice,
            exc_info=None if isinstance(failure, HiveError) else failure,
        )
