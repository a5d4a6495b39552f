"""What a started worker does: one thread takes tasks, one reports, one sends heartbeats, and the slots run them.

The answer to a task's end brings the next tasks, so a step of a chain costs one request.
"""

from __future__ import annotations

import logging
import math
import sys
import threading
import time
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, Set

from ..authoring.tasks import TaskFunction
from ..base.forks import renew_in_children
from ..durable.links.cache import JournalCache
from ..durable.links.link import Answer, Services
from ..errors import FailedPreconditionError, HiveError, InternalError
from ..messages.exchange import Request
from ..reports.advice import DROP, REPLAY, STOP_ATTEMPT
from ..reports.encoding import Report, name_of
from ..resources.gpu_assignment import GpuAssignment
from ..resources.held_shares import HeldShares
from ..resources.unenforced import UnenforcedRequests
from . import sentry
from .background_log import background_log
from .capture import start_capture, stop_capture
from .final_failures import FinalFailures
from .handlers import Handlers
from .held_ends import HeldEnds
from .hooks import Hooks
from .host import Host
from .modules import module_conflict
from .monitor import Monitor, Supervisor
from .monitor_process import BLOCKED_REASON, STEP_FAILURE
from .options import WorkerOptions
from .outbox import Queued
from .processes import Processes
from .run import CANCELED, SHUT_DOWN, TIMED_OUT, Run
from .schedules.keeper import keeper_of
from .sender import Sender
from .session import Registration, Session
from .slots import Slots
from .spawning import Recipe
from .watchdog import LOOK_SECONDS, LOOP_BLOCKED, Watchdog

if TYPE_CHECKING:
    from ..outbox import Relay

_log = logging.getLogger("hive_orchestration.worker")

_CLAIM_MAX = 1000
_CLAIM_SECONDS = 10.0
_LAST_CLAIM_SECONDS = 1.0  # the answer that nothing more comes may have been lost, and is said again after this time
_NO_NEWS_SECONDS = 0.05
_IN_LINE_SECONDS = 0.2  # what waits longer is given back, for another worker may be free
_START_SECONDS = 0.005  # of a task that ends sooner only the end is told
_LOOK_SECONDS = 0.05
_OVERTIME_SECONDS = 1.0  # the node ends a task whose time is over; so does the worker, if it cannot hear the node
_STOP_SECONDS = 5.0
_UNHURRIED_SECONDS = min(365 * 86_400.0, threading.TIMEOUT_MAX / 2)  # for the tasks of a worker that retires
_UNCONNECTED_IDLE_SECONDS = 30.0  # a slow start or a failover must not look like a lack of work
_HOOKS_SECONDS = 30.0  # a stop hook may wait for something that a hung handler holds
_SILENT = "the worker had no answer from the node for longer than its grace period"
_STARTED = Report("started", {})


class Engine:
    """The life of one worker, from :meth:`start` until ``done``."""

    def __init__(
        self,
        spec: Mapping[str, Any],
        functions: Mapping[str, TaskFunction[Any, Any, Any]],
        hooks: Hooks,
        options: WorkerOptions,
        recipe: Optional[Recipe] = None,
        *,
        gpus: GpuAssignment,
        relays: tuple[Relay, ...] = (),
    ) -> None:
        """Runs the start hooks, and raises if one fails. With a ``recipe``, child processes are spawned."""
        settings = options.settings()
        self.active = threading.Event()
        """Set once the worker has been registered."""
        self.done = threading.Event()
        """Set when it has ended."""
        self.failure: Optional[HiveError] = None
        """Why the nodes refuse this worker for good, or why it has given up."""
        self.has_given_up = False
        """Whether it ends because of its hung handlers, and nobody has asked it to end."""
        self._handlers = Handlers()
        self._watchdog: Watchdog
        self._name = spec["name"]
        self._functions = dict(functions)
        self._options = options
        self._relays = relays
        self._gpus = gpus
        self._schedules = keeper_of(self._functions, options, lambda: self.is_ending)
        if self._schedules is not None:
            spec = {**spec, "labels": {**spec["labels"], **self._schedules.labels}}
        self._hooks = hooks.with_builtins(options)
        self._stop_seconds = max(_STOP_SECONDS, options.kill_grace + 1) if options.processes else _STOP_SECONDS
        self._held: Dict[str, Run] = {}  # by Run.name: all that the node has not acknowledged the end of
        self._released: Set[str] = set()  # what has left _held since the current claim was sent
        self._imposed: Dict[str, Report] = {}  # by Run.name: the failures that the node has asked for
        self._parting: Dict[Run, tuple[bytes, Answer]] = {}  # the end that the monitor sends, and the last answer here
        self._registration = Registration(settings, spec, lambda: list(self._held), self._stop_lost)
        self._sender = Sender(self._registration, self)
        self._outbox = self._sender.outbox
        self._held_ends = HeldEnds(self._outbox)
        self._stops_at: Optional[float] = None  # once it ends: when what still runs is canceled
        self._last_resort: Optional[threading.Timer] = None  # ends it where no node can be reached
        self._busy_at = time.monotonic()
        self._looks_at = 0.0  # for tasks that run too long
        self._taking = threading.Lock()  # to heed a claim's answer, and to decide that none is heeded any more
        self._unenforced = UnenforcedRequests(has_processes=bool(options.processes))
        self._slots = self._open_slots(HeldShares(spec.get("resources", {})), recipe)
        on_failure = self._hooks.failure_on(self._slots.loop)
        self._final_failures = FinalFailures(on_failure, options.slot_count, uses_sentry=options.sentry)
        self._cleanup.callback(self._final_failures.close, lambda: time.monotonic() < (self._stops_at or 0.0))
        for part in (self._schedules, *relays):
            if part is not None:
                self._cleanup.callback(part.stop)
        services = Services(
            self.ask,
            self.ask_soon,
            lambda run, end, answer, mark: self._held_ends.hold(Queued(run, "ask", end, answer), mark),
            self._release_end,
            self._registration.fetch,
            lambda: self.is_ending or self._watchdog.is_paused or self._registration.is_drained_by_node(),
            self._slots.is_full,
            self._registration.holds_leases,
            JournalCache(options.journal_cache_bytes, self._slots.kept.evict) if options.journal_cache_bytes else None,
        )
        self._host = Host(
            tell=self._put_output,
            read_inputs=self._registration.read_inputs,
            around=self._hooks.around_on(self._slots.loop),
            services=services,
            settings=settings,
            functions=self._functions,
            uses_sentry=options.sentry,
            has_program_hooks=self._hooks.has_program_hooks,
            handlers=self._handlers,
            options=options,
        )
        parts = self._handlers, self._slots, self._registration
        needs_loop = not options.processes and all(function.is_async for function in functions.values())
        self._watchdog = Watchdog(self._name, options, parts, self._give_back, functions, needs_loop=needs_loop)
        renew_in_children(self)

    def _open_slots(self, shares: HeldShares, recipe: Optional[Recipe]) -> Slots:
        options = self._options
        with ExitStack() as undo:
            if options.capture_output:
                start_capture()
                undo.callback(stop_capture)
            processes = None
            if options.processes:
                sentry.flush_before_fork()
                processes = Processes(self._functions, self._hooks, options, self._fail, recipe, gpus=self._gpus)
                if processes.limits_memory:
                    self._unenforced.note_memory_limits()
                    self._registration.add_feature("memory_limits")
            holds = self._registration.holds_leases
            count, ahead = options.slot_count, options.prefetch_max
            slots = Slots(count, self._ended, ahead, processes, shares, may_go_on=holds, handlers=self._handlers)
            undo.callback(slots.close)
            if processes is None:
                self._hooks.run_start(slots.loop)
                undo.callback(self._hooks.run_stop, slots.loop)
                undo.callback(slots.kept.close)
            self._cleanup = undo.pop_all()
        return slots

    def start(self, supervisor: Optional[Supervisor] = None, *, owns_process: bool = False) -> None:
        """Begins to connect and work. With ``owns_process``, the process is killed if a hung handler blocks it."""
        self._watchdog.owns_process = owns_process
        if self._options.needs_monitor:
            monitor = self._handlers.monitor = Monitor(self._registration, self._options, supervisor)
            if owns_process:
                monitor.allow_kill()
            self._cleanup.callback(monitor.close)
            self._start_thread(monitor.pulse)
        for relay in self._relays:
            relay.start()  # only now, so that no child process inherits its connections
        retiring = (self._retire,) if self._options.idle_exit or self._options.lifetime else ()
        for work in (self._take_tasks, self._tell, self._sender.send_large_ends, self._watch_node, *retiring):
            self._start_thread(work)
        self._start_thread(self._watch_handlers)

    def _start_thread(self, work: Callable[[], None]) -> None:
        name = "hive_" + work.__name__.lstrip("_")
        threading.Thread(target=self.guard, args=(work,), name=name, daemon=True).start()

    @property
    def leaves_handlers(self) -> bool:
        """Once it has ended: whether handlers still run that must not keep the process from exiting."""
        return self._handlers.has_leftovers()

    def renew(self) -> None:
        """In a forked process: the worker is the parent's, and over here."""
        self.done = threading.Event()
        self.done.set()
        for run in self._held.values():
            run.leave_worker()

    @property
    def is_ending(self) -> bool:
        """Whether it takes nothing new any more."""
        return self._stops_at is not None

    def end_within(self, seconds: float) -> None:
        """Takes nothing new from now on and cancels what still runs after so many seconds."""
        if self.done.is_set():
            return
        now = time.monotonic()
        self._stops_at = min(now + seconds, self._stops_at or float("inf"))
        if self._last_resort is not None:
            self._last_resort.cancel()
        self._last_resort = threading.Timer(self._stops_at - now + self._stop_seconds, self._abort_if_due)
        self._last_resort.daemon = True
        self._last_resort.start()
        self._outbox.poke()

    def _abort_if_due(self) -> None:
        if not self._must_deliver():
            self._registration.abort()

    def _must_deliver(self) -> bool:
        """Whether it waits for a node without a limit, because nobody has asked it to end, and reports are left."""
        return self.has_given_up and self.failure is None and any(run.has_ended for run in list(self._held.values()))

    def end_on_request(self, seconds: float) -> None:
        """As :meth:`end_within`. Hung handlers are then no failure, because the worker was to end anyway."""
        if not self._registration.is_closed:
            self.has_given_up = False
        self.end_within(seconds)

    def ask(self, run: Run, report: bytes) -> Mapping[str, Any]:
        """Sends a report at once, behind the earlier ones, and returns the node's answer to it. A refusal has
        ``status`` and ``advice``. Raises UnavailableError if the worker ends first."""
        answer = Answer()
        self._outbox.put_quietly(self._held_ends.follow(Queued(run, "ask", report, answer)))
        if "gevent.timeout" in sys.modules:  # the caller's timeout would lose the whole request, with others' reports
            self._sender.outbox.hand_over()
        else:
            self._sender.send_here()
        return answer.wait()

    def ask_soon(self, run: Run, report: bytes, answer: Answer) -> None:
        """As :meth:`ask`, without blocking."""
        self._outbox.put_quietly(self._held_ends.follow(Queued(run, "ask", report, answer)))
        self._sender.send_soon(is_only_task=len(self._held) == 1)

    def _release_end(self, run: Run, is_blocking: bool) -> None:  # noqa: FBT001 - a field of Services
        if self._held_ends.release(run) or is_blocking:
            self._sender.send_soon(is_only_task=len(self._held) == 1 and not is_blocking)

    def _put_output(self, run: Run, kind: str, report: bytes) -> None:
        """Marked progress is queued like a log line. It must not take the place of progress from before the end."""
        marked = self._held_ends.follow(Queued(run, "log", report))
        self._outbox.put(run, kind if marked.after is None else "log", marked.text)

    def _retire(self) -> None:
        """Drains the worker once it has been idle too long, or has reached its lifetime. Running tasks finish."""
        options, was_connected = self._options, False
        while not self.is_ending and not self.done.wait(_LOOK_SECONDS):
            now, is_connected = time.monotonic(), self._registration.is_open
            if self._held or (is_connected and not was_connected):
                self._busy_at = now
            was_connected = is_connected
            idle_max = options.idle_exit if is_connected else max(options.idle_exit, _UNCONNECTED_IDLE_SECONDS)
            is_idle = options.idle_exit and now - self._busy_at >= idle_max
            if is_idle or 0 < options.lifetime <= self._registration.age:
                _log.info("the worker %s name=%s", "is idle" if is_idle else "has reached its lifetime", self._name)
                self.end_within(_UNHURRIED_SECONDS)
        self._await_tasks()

    def _await_tasks(self) -> None:
        while not self.done.wait(_LOOK_SECONDS):
            if all(run.has_ended for run in self._awaited()):
                self.end_within(self._options.drain_timeout)  # in case no node takes the last reports
                return

    def _awaited(self) -> List[Run]:
        """The attempts that a drain waits for."""
        held, parting = list(self._held.values()), self._parting
        return [run for run in held if not (parting[run][1].done() if run in parting else self._watchdog.cannot_end(run))]

    def _watch_handlers(self) -> None:
        while not self.done.wait(LOOK_SECONDS) and not self._registration.is_closed:
            held = list(self._held.values())
            if (reason := self._watchdog.look(held)) and not self.is_ending:
                template = "the worker drains, because it cannot get rid of its hung handlers name=%s hung=%d: %s"
                self.has_given_up = True
                self.end_within(_UNHURRIED_SECONDS)
                self._start_thread(self._await_tasks)
                _log.error(template, self._name, len(self._watchdog.news["hung"]), reason)
            for run in held if self._watchdog.news["hung"] else ():
                if not run.stop_reason and any(step.strands_function for step in self._watchdog.hung_steps(run)):
                    self._return_workflow(run)

    def _return_workflow(self, run: Run, *, after_exit: bool = False) -> None:
        """Records a workflow's hung tries as ended, and leaves the rest of it to its next attempt. ``after_exit``: only
        once this process has died, so that no undo on another worker overtakes those tries."""
        steps = self._watchdog.hung_steps(run)
        can_record = all(step.replayer.machine.ending is None for step in steps)
        for step in steps:
            step.abandon(is_attempt_over=True)
        returned = Report("returned", {"why": "a step has ignored its timeout or cancel", "is_workers_cause": True})
        if after_exit:
            self._parting[run] = (returned if can_record else run.crashed(STEP_FAILURE)).encode(run.name), Answer()
            self.ask_soon(run, _STARTED.encode(run.name), self._parting[run][1])  # it follows the tries' records
        self._slots.stop(run, SHUT_DOWN)
        self._slots.free_slot_of(run)
        self._ended(run, returned if can_record else run.crashed(STEP_FAILURE))

    def guard(self, work: Callable[[], None]) -> None:
        """A fault in here must not leave a worker that looks alive."""
        background_log.cover(self._guard, work)

    def _guard(self, work: Callable[[], None]) -> None:
        try:
            work()
        except Exception as fault:
            self.failure = InternalError(f"internal error in hive_orchestration: {type(fault).__name__}: {fault}")
            self.failure.__cause__ = fault
            _log.exception("the worker has failed name=%s", self._name)
            self.end_within(0.0)
            self._registration.close()

    def _fail(self, failure: HiveError) -> None:
        _log.error("the worker cannot continue name=%s: %s", self._name, failure)
        self.failure = failure
        self.end_within(0.0)

    # ---- takes tasks; always within a claim, which also tells the node that the worker lives

    def _take_tasks(self) -> None:
        published = None
        while not self._registration.is_closed:
            if not self._registration.is_open:
                self._give_back(self._slots.take_waiting(), "the worker has lost its session")
            try:
                if self._schedules is not None and not self.active.is_set():
                    self._schedules.check_scope()  # before the node leases it any task
                session = self._registration.open()
            except HiveError as failure:
                if not self._registration.is_closed:
                    self._fail(failure)
                return
            if session is not published and self._handlers.monitor is not None:
                published = session
                self._handlers.monitor.publish()  # the first task may take the interpreter lock before the next pulse
            if not self.active.is_set():
                self._log_start(session.url)
                if self._schedules is not None:
                    self._schedules.start()
                self.active.set()
            asked_at = time.monotonic()
            wait = _LAST_CLAIM_SECONDS if self.is_ending else _CLAIM_SECONDS
            self._released = set()
            try:
                answer = session.claim(_CLAIM_MAX, self._held, wait)
            except HiveError as failure:
                self._registration.note_failure(session, failure)
                continue
            with self._taking:
                if self._registration.is_closed:
                    return  # with the session the node has taken back what came here
                has_news = self._heed_claim(answer, asked_at)
                session.note_claimed(answer)
            if self.is_ending:
                self._outbox.poke()
            if not has_news and time.monotonic() - asked_at < _NO_NEWS_SECONDS:
                self.done.wait(_NO_NEWS_SECONDS)  # the node repeats what is known here

    def _stop_lost(self, kept: Set[str]) -> None:
        for run in list(self._held.values()):
            if run.name not in kept and not run.has_ended:
                run.note_lost()
                self._slots.stop(run, CANCELED)

    def _log_start(self, url: str) -> None:
        unit = "processes" if self._options.processes else "slots"
        types = ",".join(sorted(self._functions))
        _log.info(
            "the worker has started name=%s %s=%d url=%s types=%s",
            self._name,
            unit,
            self._options.slot_count,
            url,
            types,
        )

    def _watch_node(self) -> None:
        while not self._registration.is_closed:
            if self._registration.check_node(self._heed_cancels, lambda: self._watchdog.news):
                self._slots.add(())  # those that have waited for this answer

    def _heed_cancels(self, attempts: Iterable[Mapping[str, Any]]) -> int:
        """How many tasks were not stopping yet."""
        count = 0
        for attempt in attempts:
            held = self._held.get(name_of(attempt))
            if held is not None and not held.stop_reason:
                self._slots.cancel(held)
                count += bool(held.stop_reason)
        return count

    def _heed_claim(self, answer: Mapping[str, Any], asked_at: float, keep: int = 0) -> bool:
        """Whether there was anything new. ``keep``: as in :meth:`Slots.add`."""
        arrived_at, monitor = time.monotonic(), self._handlers.monitor
        ready: List[Run] = []
        news = 0
        for assignment in answer["tasks"]:
            function = self._functions[assignment["spec"]["type"]]
            run = Run(assignment, function, self._host, arrived_at)
            if run.name in self._held or run.name in self._released:
                continue  # it came with the answer to a report while the claim was on its way
            news += 1
            self._busy_at = arrived_at
            self._held[run.name] = run
            if monitor is not None:
                monitor.hold(run.name)
            self._unenforced.warn_of(assignment, self._name)
            if "unreadable" in assignment:
                self._ended(run, run.refused(f"the task's data cannot be read: {assignment['unreadable']}"))
            elif conflict := module_conflict(self._functions, assignment["spec"]):
                self._ended(run, run.misplaced(conflict))
            elif assignment.get("must_confirm_start"):
                self._outbox.put(run, "confirm", _STARTED.encode(run.name))
            else:
                ready.append(run)
        if ready and monitor is not None and monitor.was_blocked_since(asked_at):
            self._give_back(ready, BLOCKED_REASON)  # the answer has lain unread, so these attempts may be over
            ready = []
        self._slots.add(ready, keep)
        news += self._heed_cancels(answer.get("cancel", ()))
        if news:
            self._outbox.poke(_START_SECONDS)  # to look after them
        return news > 0

    def _ended(self, run: Run, report: Report, is_idle: bool = False) -> None:
        """On the thread that ran it. ``is_idle``: that thread's slot has no next task."""
        if self._parting and run in self._parting:
            return
        run.note_ended()
        has_journal = run.note_cancel is not None
        if run.is_lost:  # a restored node can lease the same attempt number again, and must not get this outcome
            report = Report("returned", {"why": "the worker had lost this attempt", "is_workers_cause": True})
        elif self._imposed and (imposed := self._imposed.get(run.name)):
            report = imposed.replace(usage=report.usage)
        elif report.kind == "suspended":
            report = run.node_link().cache_entries(report)
            for record in report.records:
                self._outbox.put_quietly(Queued(run, "ask", record, Answer()))
        elif report.kind == "completed" and has_journal:
            run.log_late_warnings()
        end = Queued(run, "end", report.encode(run.name, run.ran_ms()), None, report)
        if has_journal:
            end = self._held_ends.follow(end)
        elif (monitor := self._handlers.monitor) is not None and report.kind == "completed":
            monitor.add_result(run.name, end.text)  # not a workflow's, which must follow its records
        self._outbox.put_quietly(end)
        if is_idle:
            self._sender.send_here(keep=1)
        else:
            self._sender.send_soon(is_only_task=len(self._held) == 1)

    # ---- tells the node, and looks after what is held

    def _report_until_over(self) -> None:
        is_drain_logged = False
        while not self._is_over():
            has_work = self._held or self.is_ending
            seconds = _START_SECONDS if self._slots.begun else _LOOK_SECONDS
            self._outbox.wait(min(seconds, self._held_ends.release_due()) if has_work or self._slots.begun else None)
            if self.is_ending:
                if not is_drain_logged:
                    is_drain_logged = True
                    _log.info("the worker is draining name=%s tasks=%d", self._name, len(self._held))
                self._registration.drain()
            if self.is_ending or self._watchdog.is_paused:
                self._give_back(self._slots.take_waiting(), "the worker is stopping")
            self._look_after_tasks()
            self._sender.send_waiting()

    def _tell(self) -> None:
        self.guard(self._report_until_over)
        self.guard(self._leave_node)
        self._sender.close()
        if self.has_given_up and self.failure is None:
            self.failure = FailedPreconditionError(
                "the worker has stopped, because it cannot get rid of its hung handlers",
                next_step="restart the process, and give the blocking calls of its tasks timeouts of their own",
            )
        if self.leaves_handlers:
            self._leave_handlers()
        self.guard(self._cleanup.close)
        if self._last_resort is not None:
            self._last_resort.cancel()
        _log.info("the worker has stopped name=%s tasks_unfinished=%d", self._name, len(self._held))
        background_log.flush()
        self.done.set()

    def _can_part(self) -> bool:
        """Whether the monitor can end the session for this worker, once its process has died."""
        return self._watchdog.owns_process and self._handlers.monitor is not None and self._handlers.monitor.is_read

    def _leave_node(self) -> None:
        """Ends the session, or leaves that to the monitor if a step of a workflow that is held can still run."""
        runs = {one.run for one in self._handlers.running.copy() if one.step and one.run.name in self._held}
        has_steps = any(self.has_given_up or self._watchdog.hung_steps(run) for run in runs)
        monitor = self._handlers.monitor if self._can_part() and (self._parting or has_steps) else None
        if monitor is not None:
            monitor.hand_over([end for end, _ in self._parting.values()], self._watchdog.blocker)
        self._registration.end(self._watchdog.blocker, keeps_session=monitor is not None)

    def _leave_handlers(self) -> None:
        for run in list(self._held.values()):
            self._slots.stop(run, SHUT_DOWN)  # a blocked loop may yet come back, when its tasks run elsewhere
        limit = threading.Timer(_HOOKS_SECONDS, self.done.set)
        limit.name, limit.daemon = "hive-stop-hooks", True
        limit.start()

    def _is_over(self) -> bool:
        """Whether there is nothing more to do. If so, no answer of a claim is heeded any more."""
        if self._stops_at is None:
            return False
        with self._taking:
            is_idle = self._registration.is_drained() and not self._awaited()
            for run in list(self._held.values()) if is_idle else ():
                if not run.stop_reason and self._watchdog.hung_steps(run):
                    self._return_workflow(run, after_exit=self._can_part())
                    is_idle = False
            if is_idle or (time.monotonic() > self._stops_at + self._stop_seconds and not self._must_deliver()):
                self._registration.close()
            return self._registration.is_closed

    def _look_after_tasks(self) -> None:
        """Tells of those that have begun, gives back what waits too long, and stops what runs too long."""
        now = time.monotonic()
        begun = self._slots.begun
        while begun and now - begun[0].began_at >= _START_SECONDS:
            run = begun.popleft()
            if run.needs_start_report():
                self._outbox.put(run, "started", _STARTED.encode(run.name))
        if not self._slots.is_full():  # tasks can then only be waiting for the node to confirm the worker's leases
            late = self._slots.take_waiting(max(_IN_LINE_SECONDS, self._registration.grace))
            self._give_back(late, _SILENT)
        elif late := self._slots.take_waiting(_IN_LINE_SECONDS):
            self._slots.pace.slow_down()
            self._give_back(late, "the task was prefetched, but no slot became free in time")
        if now < self._looks_at:
            return
        self._looks_at = now + _LOOK_SECONDS
        self._give_back(self._slots.take_unstarted(math.inf), LOOP_BLOCKED)  # in time, even for a short run timeout
        must_stop = self._stops_at is not None and now >= self._stops_at
        for run in list(self._held.values()):
            if run.has_ended or run.is_overdue:
                continue
            if run.stop_reason:
                if run.began_at and now - run.stop_asked_at > self._options.kill_grace:
                    run.note_overdue()
                    self._slots.force_stop(run)
            elif run.seconds_over > _OVERTIME_SECONDS:
                self._slots.stop(run, TIMED_OUT)
            elif must_stop:
                self._slots.stop(run, SHUT_DOWN)

    def _give_back(self, runs: Sequence[Run], why: str) -> None:
        for run in runs:
            self._ended(run, Report("returned", {"why": why, "is_untouched": True}))

    # ---- for the sender

    def request_for(self, session: Session, reports: Sequence[Queued]) -> Request:
        """The request with these reports. It asks for tasks if they free a slot."""
        frees_slot = not (self.is_ending or self._watchdog.is_paused) and any(one.kind == "end" for one in reports)
        prefetch = self._slots.pace.tasks_ahead(self._options.slot_count) + self._slots.extra
        return session.report_request([report.text for report in reports], prefetch, _CLAIM_MAX if frees_slot else 0)

    def heed_tasks(self, session: Session, answer: Mapping[str, Any], keep: int, sent_at: float) -> None:
        """Starts the tasks in the answer to reports, and those that have waited for an answer."""
        if not answer.get("tasks"):
            self._slots.add((), keep)
            return
        with self._taking:
            if self._registration.is_current(session):
                self._heed_claim(answer, sent_at, keep)

    def heed_answer(self, report: Queued, item: Mapping[str, Any]) -> None:
        """Acts on the node's last answer to a report."""
        run, advice = report.run, item.get("advice")
        if report.after is not None and report.after.has_moved:
            if report.end is not None and report.end.kind == "completed":
                self._ended(run, report.end)
            return  # the answer to its copy counts
        if report.answer is not None:
            if "warning" in item and item["journal"]["entry"]["key"]["count"] == 1:
                name = item["journal"]["entry"]["key"]["name"]
                subject = "a call has a warning" if item["journal"].get("can_start") else "a call may never start"
                _log.warning("%s %s call=%s: %s", subject, run.describe(), name, item["warning"])
            self._held_ends.note_answer(report, item)
            if advice and advice["action"] != STOP_ATTEMPT and not run.has_ended:  # a refused record starts nothing
                self._outbox.put(run, "started", _STARTED.encode(run.name))
            report.answer.set_result(item)
        elif advice and advice["action"] == REPLAY and report.end is not None:
            self._ended(run, self._held_ends.replace(run, report.end))
        elif advice and advice["action"] != DROP:
            self._heed_refusal(report, item)
        elif report.kind == "end":
            if not advice and item.get("state") == "failed":
                self._final_failures.add(run, was_bug=report.end is not None and report.end.kind == "parked")
            self._release(run)
        elif report.kind == "confirm":
            run.note_confirmed()
            self._slots.add([run])

    def _heed_refusal(self, report: Queued, item: Mapping[str, Any]) -> None:
        """Stops or fails the attempt."""
        run, advice = report.run, item["advice"]
        if run.has_ended and report.end is None:
            return  # the answer to its end decides
        must_fail = advice["action"] != STOP_ATTEMPT and run.name not in self._imposed
        if must_fail:
            message = advice.get("message") or f"the node rejected a report: {item['status'].get('message')}"
            self._imposed[run.name] = run.crashed(message) if advice.get("is_retryable") else run.refused(message)
        if report.end is None:
            self._slots.stop(run, CANCELED)
            if report.kind == "confirm":
                self._ended(run, run.stopped())
        elif must_fail:
            self._ended(run, report.end)
        else:
            self._release(run)

    def _release(self, run: Run) -> None:
        """The node has answered the attempt's end."""
        run.forget_failure()
        if run.note_cancel is not None:
            self._held_ends.forget(run)
        self._released.add(run.name)
        self._held.pop(run.name, None)
        if self._handlers.monitor is not None:
            self._handlers.monitor.release(run.name)
        if self._imposed:
            self._imposed.pop(run.name, None)
