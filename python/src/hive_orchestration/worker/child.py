"""A child of a worker in process mode: runs one task at a time for its parent.

Messages are marshaled tuples. The parent first sends the grant of the one task that the child is for, or None. Then it
sends an assignment, or nothing to end the child. The child answers its start with READY or BROKEN, and each assignment
with any number of LOG and PROGRESS messages and then one END. Requests to stop a task come on a second connection, so
that they are read while the function runs. A durable function also sends JOURNAL messages; see :mod:`.links.relay`.
After its downloads, a task sends LEASES, and the parent answers with the reason to stop, or with "" once it may start.
A child that is due to be replaced sends LEAVING if its stop hooks have run, but its threads need more time.
WAITING says that a wait for other tasks begins or ends, and STEP how long a try may still run.
On the second connection, the child lists its hung handlers as JSON.
"""

import asyncio
import atexit
import functools
import json
import marshal
import os
import threading
from collections.abc import Callable, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, suppress
from typing import Any, NamedTuple

from ..authoring.tasks import TaskFunction
from ..base.forks import renew_in_children
from ..base.loop_thread import LoopThread
from ..context import current
from ..context.held_end import held_ends
from ..durable.links import relay
from ..durable.links.link import Link
from ..reports.encoding import Report
from ..reports.failures import sendable, traceback_of
from ..resources import shares_of
from ..resources.confinement import Confinement, Meter, peak_memory_bytes
from ..resources.descendants import MARK_VARIABLE
from .channel import Channel
from .exiting import THREADS_SECONDS, finish_process, flush_streams
from .handlers import Handler, Handlers
from .hooks import Hooks
from .host import Host
from .inherited import InheritedFiles
from .monitor_process import NAMED_MAX
from .options import WorkerOptions
from .run import Run
from .thread_jobs import ThreadJobs

READY, BROKEN, LOG, PROGRESS, END, JOURNAL, LEASES, LEAVING, WAITING, STEP = range(10)

_ONE_TASK_THREADS_SECONDS = 2.0
_LOOK_SECONDS = 1.0
_MOMENT_SECONDS = 0.1  # for the idle threads of executors to end


class Program(NamedTuple):
    """What a child runs."""

    functions: Mapping[str, TaskFunction[Any, Any, Any]]
    hooks: Hooks
    options: WorkerOptions


def run_child(load: Callable[[], AbstractContextManager[Program]], files: Sequence[int]) -> None:
    """The life of a child. Returns when the parent ends it, or when it is due to be replaced."""
    parent, stops = Channel(files[0]), Channel(files[1])
    try:
        grant = marshal.loads(parent.recv_bytes())
    except EOFError, OSError:  # the parent has died
        return
    inherited = InheritedFiles()
    with ExitStack() as end:
        try:
            if grant is not None:
                Confinement(shares_of({"grant": grant}), grant.get("gpu_variables"))
            child = Child((parent, stops), *end.enter_context(load()))
            child.start()
        except BaseException as failure:
            parent.send_bytes(marshal.dumps((BROKEN, traceback_of(failure))))
            atexit._run_exitfuncs()
        else:
            child.serve((READY, inherited.connections()), is_for_one_task=grant is not None)
    flush_streams()  # the parent kills this process as soon as its connection closes


class _ChildRun(Run):
    """Leaves log and progress to the parent, which has to go on with the log if this process is killed."""

    __slots__ = ("child", "link")

    def __init__(self, assignment: Mapping[str, Any], host: Host, child: Child) -> None:
        super().__init__(assignment, host.functions[assignment["spec"]["type"]], host)
        self.child = child
        self.link: relay.ChildLink | None = None

    def _new_link(self) -> Link:
        self.link = self.child.link_of(self)
        return self.link

    def await_leases(self) -> None:
        if reason := self.child.ask(self, LEASES):
            self.stop(reason)

    def note_wait(self, task_ids: tuple[str, ...], is_waiting: bool) -> None:
        if self._tell is not None:
            self.child.forward(self, WAITING, task_ids, is_waiting)

    def _hive_note_step(self, name: str, seconds: float) -> None:
        if self._tell is not None:
            self.child.forward(self, STEP, name, seconds)

    def progress(self, fraction: float, message: str = "") -> None:
        if self._tell is not None:
            self.child.forward(self, PROGRESS, self.progress_report(fraction, message))

    def log(self, text: str, stream: str = "stdout") -> None:
        if self._tell is None:
            super().log(text, stream)
        elif self._durable is None or not self._durable.replayer.is_replaying:
            self.child.forward(self, LOG, str.__str__(sendable(text)), str.__str__(stream))


class Child:
    """Runs the hooks and tasks of one child process."""

    def __init__(
        self,
        connections: tuple[Channel, Channel],
        functions: Mapping[str, TaskFunction[Any, Any, Any]],
        hooks: Hooks,
        options: WorkerOptions,
    ) -> None:
        self._parent, self._stops = connections
        for connection in connections:
            connection.adapt()
        self._hooks = hooks
        self._options = options
        around = hooks.around_on(self._loop)
        self._handlers = Handlers()
        self._hung: dict[Handler, bool] = {}  # as the parent knows them
        self._host = Host(
            around=around,
            has_program_hooks=hooks.has_program_hooks,
            settings=options.settings(),
            functions=functions,
            uses_sentry=options.sentry,
            handlers=self._handlers,
            options=options,
        )
        self._loop_thread: LoopThread | None = None
        self._thread_jobs = ThreadJobs()
        self._sending = threading.Lock()
        self._stopping = threading.Lock()  # guards _run and _last_stop
        self._run: _ChildRun | None = None
        self._last_stop = ("", "")  # a request to stop can overtake its assignment
        renew_in_children(self)

    def renew(self) -> None:
        """In a process that a function forks: the parent must see the connections close when this child dies."""
        self._parent.close()
        self._stops.close()
        if self._run is not None:
            self._run.leave_worker()

    def start(self) -> None:
        """Runs the start hooks, and raises if one fails."""
        self._hooks.run_start(self._loop)

    def serve(self, ready: tuple[Any, ...], *, is_for_one_task: bool) -> None:
        """Sends the message ``ready``, runs tasks and then the stop hooks, and finishes the process."""
        threading.Thread(target=self._listen_for_stops, name="hive-stops", daemon=True).start()
        with suppress(EOFError, OSError):  # the parent has died
            self._parent.send_bytes(marshal.dumps(ready))
            self._run_tasks(is_for_one_task=is_for_one_task)
        self._hooks.run_stop(self._loop)
        if is_for_one_task:
            finish_process(self._seconds_to_spare(), lambda: None)
        else:
            finish_process(THREADS_SECONDS, self._announce_leaving)

    def _seconds_to_spare(self) -> float:
        """The report of a child's only task waits for the child's exit, and must still arrive in time."""
        run = self._run
        if run is None or run.stop_reason:
            return _MOMENT_SECONDS
        left = run.seconds_left
        return _ONE_TASK_THREADS_SECONDS if left is None else min(_ONE_TASK_THREADS_SECONDS, left / 4)

    def _announce_leaving(self) -> None:
        with self._sending, suppress(OSError):
            self._parent.send_bytes(marshal.dumps((LEAVING,)))

    def forward(self, run: Run, *message: Any) -> bool:
        """Send a message about ``run``, unless it comes from a thread that has outlived the task."""
        with self._sending:
            if not run.has_ended:
                self._parent.send_bytes(marshal.dumps(message))
            return not run.has_ended

    def ask(self, run: Run, *message: Any) -> Any:
        """As :meth:`forward`, and returns the parent's answer, or None."""
        with self._sending:
            if run.has_ended:
                return None
            self._parent.send_bytes(marshal.dumps(message))
            return marshal.loads(self._parent.recv_bytes())

    def link_of(self, run: Run) -> relay.ChildLink:
        """The way from ``run`` to its journal."""
        send, exchange = functools.partial(self.forward, run, JOURNAL), functools.partial(self.ask, run, JOURNAL)
        return relay.ChildLink(send, exchange)

    def _run_tasks(self, *, is_for_one_task: bool) -> None:
        count = 0
        is_last = False
        while not is_last and (message := self._parent.recv_bytes()):
            assignment = marshal.loads(message)
            run = self._begin(assignment)
            if "grant" in assignment:
                confinement, meter = None if is_for_one_task else Confinement(run.resources), Meter()
                os.environ[MARK_VARIABLE] = assignment["process_mark"]
                report = run.isolate(self._execute)
                report = report.replace(usage=meter.usage())
                os.environ.pop(MARK_VARIABLE, None)
                if confinement is not None:
                    if run.was_stopped(report):
                        self._await_thread_jobs(run)
                    confinement.lift()
            else:
                report = run.isolate(self._execute)
            for await_end in list(held_ends.values()):  # other threads may need the answer, which the END would cut off
                await_end(None)
            run.log_late_warnings()
            count += 1
            is_last = is_for_one_task or self._is_used_up(count)
            if self._handlers.running:  # only this process's end stops such a thread
                is_last = is_last or self._handlers.has_leftovers()
            end = run.pack_end(report, with_failure=bool(self._hooks.failure))
            flush_streams()  # a later task may get this process killed
            with self._sending:
                run.note_ended()
                self._parent.send_bytes(marshal.dumps((END, end, is_last)))
            run.forget_failure()
            if run.link is not None:
                run.link.close()

    def _execute(self, run: Run) -> Report:
        if run.function.is_async:
            return asyncio.run_coroutine_threadsafe(run.execute_async(), self._loop()).result()
        return run.execute()

    def _await_thread_jobs(self, run: Run) -> None:
        """The jobs still use the task's shares. The parent kills this child if they outlast the kill grace."""
        ended = threading.Event()
        self._thread_jobs.call_after(run, ended.set)
        ended.wait()

    def _begin(self, assignment: Mapping[str, Any]) -> _ChildRun:
        run = _ChildRun(assignment, self._host, self)
        current.set(run)
        with self._stopping:
            self._run = run
            self._apply_stop()
        return run

    def _is_used_up(self, count: int) -> bool:
        options = self._options
        return 0 < options.tasks_per_process_max <= count or (
            options.process_memory_max > 0 and peak_memory_bytes() > options.process_memory_max
        )

    def _listen_for_stops(self) -> None:
        with suppress(EOFError, OSError):
            while True:
                self._tell_hung()
                if not self._stops.poll(_LOOK_SECONDS):
                    continue
                stop = marshal.loads(self._stops.recv_bytes())
                if not isinstance(stop[1], str):
                    self._heed_notice(*stop)
                    continue
                with self._stopping:
                    self._last_stop = stop
                    self._apply_stop()

    def _tell_hung(self) -> None:
        """Sends the steps and thread jobs that hang here, if they have changed. The parent kills a hung function."""
        overdue = (one for one in self._handlers.running.copy() if one.is_overdue())
        hung = {one: one.is_awaited() for one in overdue if not (one.step and one.step.is_late)}
        if hung != self._hung:
            new = [(one.describe(), one.stack()) for one in hung if one not in self._hung][:NAMED_MAX]
            entries = [one.entry(keeps_slot=keeps) for one, keeps in hung.items()]
            self._stops.send_bytes(json.dumps([entries, new]).encode())
            self._hung = hung

    def _heed_notice(self, name: str, kind: int, *details: Any) -> None:
        run = self._run
        if run is None or run.name != name or run.link is None:
            return
        if kind == relay.ANSWER:
            run.link.answer(*details)
        elif run.note_cancel is not None:
            run.note_cancel(*details)

    def _apply_stop(self) -> None:
        name, reason = self._last_stop
        if self._run is not None and self._run.name == name:
            self._run.stop(reason)

    def _loop(self) -> asyncio.AbstractEventLoop:
        if self._loop_thread is None:
            self._loop_thread = LoopThread("hive-async")
            self._thread_jobs.serve(self._loop_thread.loop)
        return self._loop_thread.loop
