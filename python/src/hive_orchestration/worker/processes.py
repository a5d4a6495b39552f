"""Process mode, the parent's side: each slot's thread hands its task to a child and waits for the end."""

import functools
import json
import logging
import marshal
import os
import signal
import socket
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import nullcontext, suppress
from typing import Any, NamedTuple

from ..authoring.tasks import TaskFunction
from ..base import framework
from ..base.forks import renew_in_children
from ..durable.links.link import in_background
from ..durable.links.relay import Relay
from ..errors import HiveError, InternalError
from ..reports.encoding import Report
from ..resources import names_gpus, shares_of
from ..resources.cgroups import MemoryGroup, MemoryGroups
from ..resources.descendants import Descendants
from ..resources.gpu_assignment import GpuAssignment
from ..resources.lingering import Lingering
from .channel import Channel
from .child import BROKEN, END, JOURNAL, LEASES, LEAVING, LOG, PROGRESS, STEP, WAITING, Program, run_child
from .forker import Forker, kill_group
from .handlers import HUNG_LINE
from .hooks import Hooks
from .inherited import ConnectionWarnings
from .options import WorkerOptions
from .run import Run
from .spawning import Recipe

_log = logging.getLogger("hive_orchestration.worker")

_STOP_HOOKS_SECONDS = 10.0
_BROKEN_PAUSE_SECONDS = 1.0


class _StartError(Exception):
    """An import or a start hook failed in a child. The message is its traceback."""


class _TaskMessage(NamedTuple):
    assignment: bytes
    mark: str  # the assignment's process_mark; empty if the task has no resources


class _Process:
    """One child. Raises OSError or EOFError once it has died."""

    def __init__(self, forker: Forker, grant: Any = None, group: MemoryGroup | None = None) -> None:
        """A child with a ``grant`` applies it before the start hooks, and runs only that task."""
        self._forker = forker
        self.tasks, their_tasks = _connected_pair()
        self._stops, their_stops = _connected_pair()
        renew_in_children(self)
        try:
            with their_tasks, their_stops:
                self._pid = forker.fork([their_tasks.fileno(), their_stops.fileno()])
        except BaseException:
            self.renew()
            raise
        self._lock = threading.Lock()  # guards _is_ended
        self._notifying = threading.Lock()  # guards the writes to _stops
        self._listing = threading.Lock()  # guards the reads, which can wait for the child too
        self._is_ended = False
        self._hung: list[dict[str, Any]] = []
        self.is_ready = False
        self.is_spent = False
        """Whether the child takes no more tasks."""
        self.descendants: Descendants | None = None
        """Set while the child runs a task with resources. They are killed with the child."""
        try:
            if group is not None:
                group.add(self._pid)
            self.reply(grant)
        except OSError:
            self.end(0.0)
            raise

    def renew(self) -> None:
        self.tasks.close()
        self._stops.close()

    def wait_ready(self, warnings: ConnectionWarnings) -> None:
        """Wait for the start hooks."""
        kind, *details = marshal.loads(self.tasks.recv_bytes())
        if kind == BROKEN:
            raise _StartError(*details)
        warnings.warn(*details)
        self.is_ready = True

    def send_task(self, message: _TaskMessage) -> None:
        self.descendants = Descendants(self._pid, message.mark) if message.mark else None
        self.tasks.send_bytes(message.assignment)

    def ask_to_stop(self, run: Run) -> None:
        if self._notifying.locked():  # a large answer waits for the child to read it
            in_background("hive-stop", lambda: self.notify(run.name, run.stop_reason))
        else:
            self.notify(run.name, run.stop_reason)

    def notify(self, *notice: Any) -> None:
        with self._notifying, suppress(OSError):
            self._stops.send_bytes(marshal.dumps(notice))

    def list_hung(self) -> list[dict[str, Any]]:
        """The hung handlers that the child has last listed. Logs the new ones."""
        with self._listing:
            try:
                while self._stops.poll(0.0):
                    self._hung, new = json.loads(self._stops.recv_bytes())
                    for name, stack in new:
                        _log.warning(HUNG_LINE, name, stack)
            except OSError, EOFError:  # it has died
                self._hung = []
        return self._hung

    def reply(self, answer: Any) -> None:
        self.tasks.send_bytes(marshal.dumps(answer))

    def ask_to_exit(self) -> None:
        with suppress(OSError):
            self.tasks.send_bytes(b"")

    def is_leaving(self, deadline: float) -> bool:
        """Waits for a child that takes no more tasks. True if it says that only its threads keep it from exiting."""
        with suppress(OSError, EOFError):
            return self.tasks.poll(deadline - time.monotonic()) and marshal.loads(self.tasks.recv_bytes())[0] == LEAVING
        return False

    def kill(self) -> None:
        with self._lock:
            self.is_spent = True
            if not self._is_ended:
                if descendants := self.descendants:
                    descendants.kill_tree()
                kill_group(self._pid)

    def end(self, seconds: float, await_group: Callable[[int], None] | None = None) -> int | None:
        """Give the child this long to exit, then kill it. Returns its exit code if that is known. ``await_group`` gets
        the id of the killed process group, while that id cannot be reused."""
        with suppress(OSError):
            self.tasks.poll(seconds)
        if await_group is not None:
            self.kill()
            await_group(self._pid)
        if self._notifying.locked() or self._listing.locked():
            self.kill()  # or a message that the child never reads or finishes would keep the lock
        with self._notifying, self._listing, self._lock:
            self._is_ended = True
            self.renew()
        try:
            return self._forker.end(self._pid)
        except OSError:
            if self._forker.has_died:
                kill_group(self._pid)
            return None


class Processes:
    """The children of one worker. Create it before the worker starts a thread."""

    def __init__(
        self,
        functions: Mapping[str, TaskFunction[Any, Any, Any]],
        hooks: Hooks,
        options: WorkerOptions,
        fail: Callable[[HiveError], None],
        recipe: Recipe | None = None,
        *,
        gpus: GpuAssignment,
    ) -> None:
        """Returns when the start hooks have run in every child. Raises InternalError if a child cannot start.
        ``fail`` is called later if no child can ever start again. With a ``recipe``, the children are spawned."""
        self._fail = fail
        self._gpus = gpus
        self._kill_grace = options.kill_grace
        self._warnings = ConnectionWarnings(options.settings().urls)
        if recipe is None:
            if framework.installed is not None:
                framework.installed.before_fork()
            _warn_of_threads()
        load = (lambda: nullcontext(Program(functions, hooks, options))) if recipe is None else recipe.load
        groups = self._groups = MemoryGroups.find(options.cgroup)
        self._forker = Forker(
            functools.partial(run_child, load), groups.remover() if groups else None, is_spawned=recipe is not None
        )
        self._idle: deque[_Process] = deque()
        self._lock = threading.Lock()  # guards _busy and _killed
        self._busy: dict[Run, _Process] = {}
        self._killed: set[Run] = set()
        self._lingering = Lingering()
        self._leaving: set[threading.Thread] = set()  # each waits for a replaced child to exit
        try:
            self._idle.extend(_Process(self._forker) for _ in range(options.processes))
            for process in self._idle:
                process.wait_ready(self._warnings)
        except (_StartError, OSError, EOFError) as failure:
            self.close()
            raise InternalError(f"a worker process did not start: {str(failure) or 'it died'}") from None
        except BaseException:
            self._forker.close()
            raise

    @property
    def limits_memory(self) -> bool:
        """Whether tasks are held to their memory requests."""
        return self._groups is not None

    def call(self, run: Run) -> Report:
        """Run a task in a child, and return the report of its end. One call per slot at a time."""
        return self._call(run, may_resend=True)

    def _call(self, run: Run, *, may_resend: bool) -> Report:
        spec = run._assignment["spec"]
        mark = os.urandom(16).hex() if run.has_grant or names_gpus(spec) else ""
        try:
            assignment = dict(run.complete_assignment())
            if mark:
                assignment["process_mark"] = mark
                assignment.setdefault("grant", {})  # a request for 0 GPUs may get none, but must hide them
            message = _TaskMessage(marshal.dumps(assignment), mark)
        except BaseException as failure:
            return run.failed(failure)
        grant = assignment.get("grant")
        if grant is None:
            return self._call_reused(run, message, may_resend=may_resend)
        shares = shares_of(assignment)
        if conflict := self._lingering.find_conflict(shares):
            return Report("returned", {"why": conflict, "is_workers_cause": True})
        group = self._groups.create(int(shares["memory"].amount)) if self._groups and "memory" in shares else None
        # A process cannot change its GPUs once it has used one, and keeps their memory until it exits.
        if group is None and "gpus" not in shares and "gpus" not in spec.get("resources", ()):
            return self._call_reused(run, message, may_resend=may_resend)
        if "gpus" in shares and shares["gpus"].items:  # a summed pool names no devices
            grant = {**grant, "gpu_variables": self._gpus.variables(shares["gpus"].items)}
        try:
            return self._call_alone(run, message, grant, group)
        finally:
            if group is not None:
                group.remove()

    def _call_reused(self, run: Run, message: _TaskMessage, *, may_resend: bool) -> Report:
        try:
            process = self._send(run, message)
        except (_StartError, OSError, EOFError) as failure:
            return self._give_back(run, failure)
        if process is None:
            return run.stopped()
        try:
            report = self._follow(run, process)
        except (OSError, EOFError) as failure:
            was_killed = self._release(run)
            code = self._end(process, run, 0.0) if run.resources else process.end(0.0)
            if isinstance(failure, ConnectionResetError) and may_resend:  # the child died before it read the task
                return self._call(run, may_resend=False)
            return run.stopped() if was_killed else run.crashed(_describe_exit(code))
        if self._release(run) and run.resources:  # killed just as it reported
            self._end(process, run, 0.0)
        else:
            process.descendants = None
            self._idle.append(process)
        return report

    def _call_alone(self, run: Run, message: _TaskMessage, grant: Any, group: MemoryGroup | None) -> Report:
        """Run a task in a child of its own, which has ended when this returns."""
        try:
            process = _Process(self._forker, grant, group)
        except OSError as failure:
            return self._give_back(run, failure)
        with self._lock:
            self._busy[run] = process
        report, broken = None, None
        try:
            process.wait_ready(self._warnings)
            run.await_leases()
            if not run.stop_reason:
                process.send_task(message)
                report = self._follow(run, process, group)
        except _StartError as failure:
            broken = failure
        except OSError, EOFError:
            pass
        was_killed = self._release(run)
        # Version 1 of cgroups kills only the largest process, and the function may not have noticed.
        if report and group and not run.was_stopped(report) and (why := group.describe_kill()):
            report = run.crashed(why).replace(usage=report.usage)
        elif report and not was_killed and not run.was_stopped(report):
            process.descendants = None  # a task that ends by itself may leave a daemon behind
        code = self._end(process, run, _STOP_HOOKS_SECONDS if report else 0.0)
        if report:
            # Under cgroup v1, the kernel may have killed only a subprocess, such as one command of a pipe.
            if report.kind == "completed" and group and (kill := group.describe_kill()):
                report = run.crashed(kill).replace(usage=report.usage, journal=report.journal)
            if report.usage and group and (peak_bytes := group.peak_bytes()):
                report = report.replace(usage={**report.usage, "peak_memory_bytes": peak_bytes})
            return report
        if was_killed or run.stop_reason:
            return run.stopped()
        if broken is not None:
            return self._give_back(run, broken)
        return run.crashed((group.describe_kill() if group else "") or _describe_exit(code))

    def _end(self, process: _Process, run: Run, seconds: float) -> int | None:
        """As ``process.end``, but also waits for the child's subprocesses, which may still use the task's shares."""

        def await_all(leader: int) -> None:
            others = process.descendants.kill_marked() if process.descendants else ()
            self._lingering.await_group(leader, run.resources, others)

        return process.end(seconds, await_all)

    def stop(self, run: Run) -> None:
        """Pass on the request to stop."""
        process = self._busy.get(run)
        if process is not None:
            process.ask_to_stop(run)

    def list_hung(self) -> list[dict[str, Any]]:
        """The hung steps and thread jobs of all children, as a heartbeat lists them."""
        return [one for process in {*self._idle.copy(), *self._busy.copy().values()} for one in process.list_hung()]

    def kill(self, run: Run) -> None:
        """Kill the child that runs the task."""
        with self._lock:
            if run in self._busy:
                self._killed.add(run)
                self._busy[run].kill()

    def close(self) -> None:
        """Let idle children run the stop hooks, and kill the others."""
        for run in list(self._busy):
            self.kill(run)
        idle = list(self._idle)
        self._idle.clear()
        for process in idle:
            process.ask_to_exit()
        deadline = time.monotonic() + _STOP_HOOKS_SECONDS
        for process in idle:
            process.is_leaving(deadline)
            process.end(deadline - time.monotonic())
        for thread in list(self._leaving):
            thread.join()
        self._forker.close()

    def _send(self, run: Run, message: _TaskMessage) -> _Process | None:
        """Hand the task to an idle child, or to a new one. A child that died while idle is not the task's fault.
        Returns None if the task was asked to stop meanwhile."""
        while True:
            process = self._take_idle() or _Process(self._forker)
            was_idle = process.is_ready
            with self._lock:
                self._busy[run] = process
            try:
                if not was_idle:
                    process.wait_ready(self._warnings)
                run.await_leases()
                if run.stop_reason:  # a later request finds the child in _busy
                    self._release(run)
                    self._idle.append(process)
                    return None
                process.send_task(message)
            except _StartError, OSError, EOFError:
                was_killed = self._release(run)
                process.end(0.0)
                if was_killed or not was_idle:
                    raise
            else:
                return process

    def _take_idle(self) -> _Process | None:
        try:
            process = self._idle.pop()
        except IndexError:
            return None
        if process.is_spent:
            self._retire(process)
            return None
        return process

    def _retire(self, process: _Process) -> None:
        """Waits for a replaced child's stop hooks. Its threads may go on, as they must not use up a task's timeout."""
        deadline = time.monotonic() + _STOP_HOOKS_SECONDS
        if not process.is_leaving(deadline):
            process.end(0.0)
            return

        def end() -> None:
            process.end(deadline - time.monotonic())
            self._leaving.discard(thread)

        thread = threading.Thread(target=end, name="hive-leaving", daemon=True)
        self._leaving.add(thread)
        thread.start()

    def _follow(self, run: Run, process: _Process, group: MemoryGroup | None = None) -> Report:
        relay: Relay | None = None
        deadlines: dict[str, float] = {}
        try:
            while True:
                kind, *details = self._receive(run, process, deadlines)
                if kind == END:
                    end, is_last = details
                    if is_last:
                        process.is_spent = True
                    return run.unpack_end(end)
                if kind == LOG:
                    run.log(*details)
                elif kind == PROGRESS:
                    run.tell("progress", details[0])
                elif kind == WAITING:
                    run.note_wait(*details)
                elif kind == LEASES:
                    run.await_leases()
                    process.reply(run.stop_reason)
                elif kind == JOURNAL:
                    if group and group.describe_kill():  # a wrong result must not get into the journal
                        raise EOFError
                    if relay is None:
                        relay = Relay(run.node_link(), process.reply, functools.partial(process.notify, run.name))
                        run.relay_cancels(relay.note_cancel)
                    relay.serve(*details)
        finally:
            if relay is not None:
                relay.close()

    def _receive(self, run: Run, process: _Process, deadlines: dict[str, float]) -> Any:
        """The child's next message. Kills the child if its workflow has not given a try up by the step's deadline,
        because the try blocks the child, or no undo may overtake it."""
        while not deadlines or process.tasks.poll(min(deadlines.values()) - time.monotonic()):
            message = marshal.loads(process.tasks.recv_bytes())
            if message[0] != STEP:
                return message
            _, step, seconds = message
            deadlines[step] = time.monotonic() + seconds + self._kill_grace
            if not seconds:
                del deadlines[step]
        step = min(deadlines, key=deadlines.__getitem__)
        _log.warning("killing the process of a task that did not stop %s step=%s", run.describe(), step)
        run.log(f"hive: the step {step} has ignored its timeout or cancel, so its process is killed", "stderr")
        process.kill()
        raise EOFError

    def _release(self, run: Run) -> bool:
        """Whether the task's child was killed."""
        with self._lock:
            del self._busy[run]
            was_killed = run in self._killed
            self._killed.discard(run)
        return was_killed

    def _give_back(self, run: Run, failure: Exception) -> Report:
        if run.stop_reason:
            return run.stopped()
        _log.error("a worker process did not start: %s", str(failure) or "it died")
        if self._forker.has_died:
            self._fail(InternalError(str(failure)))
        time.sleep(_BROKEN_PAUSE_SECONDS)
        return Report("returned", {"why": "the worker could not start a process", "is_workers_cause": True})


def _warn_of_threads() -> None:
    """The package's own threads and locks are renewed in a child. The program's are not."""
    others = [one.name for one in threading.enumerate() if one is not threading.current_thread()]
    names = [name for name in others if not name.startswith("hive")]
    if names:
        _log.warning(
            "the worker forks a program that has threads; children lack them, and hang on a lock that one of them"
            ' holds now; start them in an on_start hook, or set start_method="spawn" threads=%s',
            ",".join(names),
        )


def _connected_pair() -> tuple[Channel, socket.socket]:
    ours, theirs = socket.socketpair()
    return Channel(ours.detach()), theirs


def _describe_exit(code: int | None) -> str:
    if code is None:
        return "the task's process died"
    if code >= 0:
        return f"the task's process exited with code {code}"
    return f"the task's process was killed by signal {-code} ({signal.strsignal(-code)})"
