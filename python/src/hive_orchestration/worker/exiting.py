"""Ends a worker or child process after its stop hooks, as an interpreter does, but within a time limit."""

import atexit
import logging
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from contextlib import suppress

from . import sentry
from .background_log import background_log

_log = logging.getLogger("hive_orchestration.worker")

THREADS_SECONDS = 5.0
EXIT_SECONDS = 30.0
_SLOW_SECONDS = 0.5
_INTERRUPTED_STATUS = 130  # how a shell shows an end by SIGINT
_MONITORING_IDS = (3, 4)  # Python reserves the others for debuggers, profilers and the like


def finish_process(threads_seconds: float, on_slow: Callable[[], None]) -> None:
    """Waits for non-daemon threads and the jobs of executors, and then runs the exit handlers.

    Calls ``on_slow`` if the threads need more than a moment. If they outlast ``threads_seconds``, another thread runs
    the exit handlers and ends the process, so this function does not return.
    """
    joined = threading.Event()
    exiting = threading.Lock()  # never released: only one thread runs the exit handlers

    def watch() -> None:
        if joined.wait(min(_SLOW_SECONDS, threads_seconds)):
            return
        on_slow()
        if joined.wait(max(threads_seconds - _SLOW_SECONDS, 0.0)):
            return
        exiting.acquire()
        try:
            _warn_of_unfinished()
            atexit._run_exitfuncs()
            flush_streams()
        finally:
            os._exit(0)

    sentry.flush(threads_seconds)  # a forked child does not run the exit handler that it inherits from the SDK
    if threading.active_count() > 1:
        threading.Thread(target=watch, name="hive-exit", daemon=True).start()
        with suppress(RuntimeError):  # an inherited executor tries to join the thread that forked
            threading._shutdown()  # type: ignore[attr-defined]  # as multiprocessing does
    joined.set()
    exiting.acquire()
    atexit._run_exitfuncs()


def _report_exit_status(report: Callable[[int], None]) -> None:
    """Calls ``report`` with the program's exit status when the outermost frame of the caller ends, because Python
    does not reveal that status. Does nothing if other tools have taken the ids of ``sys.monitoring``."""
    monitoring, events = sys.monitoring, sys.monitoring.events
    tool = next((one for one in _MONITORING_IDS if monitoring.get_tool(one) is None), None)
    if tool is None:
        return

    def on_failure(_code: object, _offset: int, failure: BaseException) -> None:
        usual = _INTERRUPTED_STATUS if isinstance(failure, KeyboardInterrupt) else 1
        code = failure.code if isinstance(failure, SystemExit) else usual
        report(code if isinstance(code, int) else int(code is not None))

    *_, (outermost, _) = traceback.walk_stack(sys._getframe())
    monitoring.use_tool_id(tool, "hive")
    monitoring.register_callback(tool, events.PY_RETURN, lambda *_: report(0))
    monitoring.register_callback(tool, events.PY_UNWIND, on_failure)
    monitoring.set_local_events(tool, outermost.f_code, events.PY_RETURN | events.PY_UNWIND)


def limit_exit(status: int) -> None:
    """When the interpreter exits, it joins the threads of executors, and a hung one never ends. After this call, it
    waits only ``THREADS_SECONDS`` for threads, runs the exit handlers, and exits with the program's status.

    An exit handler may wait for the hung thread too, so the process ends after ``EXIT_SECONDS`` in any case. ``status``
    applies if the program's own is unknown."""
    if background_log.is_stalled:
        logging._handlerList.clear()  # type: ignore[attr-defined]  # closing them would wait for the same lock
    exiting, joined = threading.Event(), threading.Event()

    def set_status(code: int) -> None:
        nonlocal status
        status = code % 256

    def watch() -> None:
        exiting.wait()
        if not joined.wait(THREADS_SECONDS):
            try:
                atexit._run_exitfuncs()
                flush_streams()
            finally:
                os._exit(status)

    def give_up() -> None:
        exiting.wait()
        time.sleep(EXIT_SECONDS)
        os._exit(status)

    _report_exit_status(set_status)
    for target in (watch, give_up):
        threading.Thread(target=target, name="hive-exit", daemon=True).start()
    threading._register_atexit(exiting.set)  # type: ignore[attr-defined]  # these run before the threads are joined
    atexit.register(joined.set)


def flush_streams() -> None:
    """Write buffered output: a fork would repeat it, and ``os._exit`` would lose it."""
    for stream in (sys.stdout, sys.stderr):
        try:  # noqa: SIM105 - runs after every task, and suppress() is slower
            stream.flush()
        except AttributeError, OSError, ValueError:
            pass


def _warn_of_unfinished() -> None:
    others = [one for one in threading.enumerate() if one is not threading.main_thread()]
    _log.warning(
        "a worker process exits before its threads have ended; wait for them in the task, end them in an on_stop hook,"
        " or make them daemon threads threads=%s",
        ",".join(one.name for one in others if not one.name.startswith("hive")),
    )
