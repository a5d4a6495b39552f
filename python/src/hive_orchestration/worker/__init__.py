"""Workers: processes that execute tasks."""

from __future__ import annotations

import dataclasses
import inspect
import os
import secrets
import threading
import time
from types import TracebackType
from typing import (
    TYPE_CHECKING,
    Any,
    Callable,
    Dict,
    Iterable,
    List,
    Mapping,
    Never,
    Optional,
    Sequence,
    Type,
    TypeVar,
    Union,
)

from ..authoring.tasks import TaskFunction
from ..client.worker_calls import own_name
from ..context import Context
from ..errors import HiveError, InvalidArgumentError
from ..messages.durations import Duration, seconds_of
from ..messages.exchange import milliseconds
from ..messages.removed import refuse_removed, removal_of
from ..resources import amount_texts
from .engine import Engine
from .exiting import limit_exit
from .greenlets import as_signal_handler
from .hooks import Hooks
from .monitor import Supervisor
from .monitor_process import HUNG_STATUS
from .offer import spec_of_functions
from .options import JOURNAL_CACHE_BYTES, WorkerOptions, check_queues, check_version
from .signals import ending_by_signals, wait_handling_signals
from .spawning import Recipe, check_not_importing
from .stderr_logging import LOG_FORMAT as LOG_FORMAT
from .stderr_logging import logging_to_stderr

if TYPE_CHECKING:
    from ..outbox import Database, Relay
    from .rehearsal import Rehearsal

Hook = TypeVar("Hook", bound=Callable[[], Any])
AroundHook = TypeVar("AroundHook", bound=Callable[[Context], Any])
FailureHook = TypeVar("FailureHook", bound=Callable[[Context, Any], Any])

_POLL_SECONDS = 0.05


class Worker:
    """Executes tasks: registers, takes what the node hands it within its slots, calls the functions, reports.

    ::

        with Worker(tasks=[analyze], slots=8):  # a function of an app
            analyze.submit("report.py").result()

    A :class:`Hive` is a worker for all of its functions. Use this class to run some of them with other options.

    Plain functions run on threads, ``async def`` on an event loop of the worker. Tasks outlive a lost connection and
    the death of a node: functions run on, and what they report is told to the next node. The same task may run again
    elsewhere if the node loses this worker: by default about 5 s after the process dies, or up to 15 s after it freezes
    or is cut off. So functions should stand being repeated.
    With ``processes``, functions run in child processes, which can be killed.
    """

    def __init__(
        self,
        name: str = "",
        *,
        capabilities: Iterable[str] = (),
        slots: int = 1,
        role: str = "",
        labels: Optional[Mapping[str, str]] = None,
        queues: Iterable[str] = (),
        tasks: Iterable[TaskFunction[Any, Any, Any]] = (),
        url: Union[str, Sequence[str], None] = None,
        token: Optional[str] = None,
        drain_timeout: Duration = 30.0,
        prefetch_max: int = 1000,
        grace: Duration = 0.0,
        processes: int = 0,
        tasks_per_process_max: int = 0,
        process_memory_max: int = 0,
        kill_grace: Duration = 2.0,
        capture_output: bool = False,
        replay_always: bool = False,
        resources: Optional[Mapping[str, Any]] = None,
        idle_exit: Duration = 0.0,
        lifetime: Duration = 0.0,
        cgroup: str = "auto",
        start_method: str = "spawn",
        version: str = "",
        submitter_token: Optional[str] = None,
        outbox: Database | list[Database] | None = None,
        schedules: bool = True,
        sentry: bool = True,
        journal_cache_bytes: int = JOURNAL_CACHE_BYTES,
        cuda_indexes: bool = False,
        combine_mig_slices: bool = False,
        **unknown: Never,
    ) -> None:
        """``name``: the same name is the same worker; default: one of its own, which it gets at the start. ``slots``:
        tasks at a time, 1 to 4,096. ``queues``: it takes tasks of these alone; none: of all. ``tasks``: functions of
        an app. ``url``, ``token``:
        default: those of the client given to ``set_client``, else of the environment, when the worker starts.
        ``drain_timeout``: seconds that running tasks get to end when the worker is to stop.
        ``prefetch_max``: tasks of a few milliseconds that it may hold beyond its slots, 0 to 1,000.
        ``grace``: in seconds; 0: the node's setting. The node gives a silent worker up after twice this time, counted
        from the end of its request for new tasks, which can stay open for 10 s.

        ``processes``: run tasks in this many child processes, one each at a time; 0: on threads. A child is replaced
        after ``tasks_per_process_max`` tasks, or once it has used more than ``process_memory_max`` bytes; 0: no limit.
        ``start_method``: with "spawn", each child imports the program itself. With "fork", children are copies of this
        program, and share the connections that it has open.
        ``kill_grace``: seconds that a task gets to stop when asked; then its process is killed, or its thread logged.
        A thread is hung once the node's grace period is over too, and then gives its slot back.
        ``capture_output``: copy what functions print and log to their task's log.
        ``replay_always``: for tests; workflows are suspended and replayed after every entry.
        ``journal_cache_bytes``: memory for the journals of suspended functions, which then wake without fetching them;
        default: 64 MiB; 0: none, and no entity is kept in memory.
        ``sentry``: if the program has set up Sentry, send it the final failures that the program does not report.
        ``version``: the version of this code, at most 64 bytes. A workflow that the worker begins then runs
        only on workers of that version.

        ``resources``: pools to offer besides or instead of the detected ones: amounts, or lists of items. In
        process mode, a task's process is confined to its share. ``cgroup``: the folder of the cgroup below which
        memory limits are set; "auto" is the worker's own if no other process is in it, and "none" sets no limits.
        ``cuda_indexes``: in process mode, put indexes instead of UUIDs into ``CUDA_VISIBLE_DEVICES``.
        ``combine_mig_slices``: let a task that asks for several GPUs have MIG slices.
        ``idle_exit``, ``lifetime``: drain after so many seconds without a task, or since the start; 0: never. Running
        tasks may then finish. The worker gets no task whose run timeout ends after its lifetime.

        ``outbox``: a database whose outbox the worker relays, as for :class:`hive_orchestration.outbox.Relay`.
        With a list, it runs one relay for each database.
        ``schedules``: create and update the schedules that the functions declare. ``submitter_token``: the token for
        the relay and the schedules; default: ``HIVE_SUBMITTER_TOKEN``, else the worker's own credentials."""
        refuse_removed(unknown)
        if unknown:
            raise TypeError(f"{type(self).__name__}() got an unexpected keyword argument {min(unknown)!r}")
        self.name = name
        """The name under which the worker registers. If it is empty, the start takes ``HIVE_WORKER_NAME`` or generates
        one."""
        self._generated_name = ""
        self._options = WorkerOptions(
            capabilities=tuple(capabilities),
            slots=slots,
            role=role,
            labels=dict(labels or {}),
            queues=tuple(queues),
            url=url,
            token=token,
            drain_timeout=seconds_of(drain_timeout, "drain_timeout"),
            prefetch_max=prefetch_max,
            grace=seconds_of(grace, "grace"),
            processes=processes,
            tasks_per_process_max=tasks_per_process_max,
            process_memory_max=process_memory_max,
            kill_grace=seconds_of(kill_grace, "kill_grace"),
            capture_output=capture_output,
            replay_always=replay_always,
            resources=amount_texts(resources or {}),
            idle_exit=seconds_of(idle_exit, "idle_exit"),
            lifetime=seconds_of(lifetime, "lifetime"),
            cgroup=cgroup,
            start_method=start_method,
            version=version,
            submitter_token=submitter_token,
            schedules=schedules,
            sentry=sentry,
            journal_cache_bytes=journal_cache_bytes,
            cuda_indexes=cuda_indexes,
            combine_mig_slices=combine_mig_slices,
        )
        self._outbox = outbox  # not among the options, which are pickled for spawned children
        self._functions: Dict[str, TaskFunction[Any, Any, Any]] = {}
        self._hooks = Hooks()
        self._imports: List[str] = []  # for spawned children: the module that the command line names
        self._engine: Optional[Engine] = None
        self._hive_supervisor: Optional[Supervisor] = None
        self.add(*tasks)

    def add(self, *functions: Callable[..., Any]) -> None:
        """Takes on task functions, before the start."""
        for known in functions:
            if not isinstance(known, TaskFunction):
                raise InvalidArgumentError(removal_of("Worker.add(plain function)"), field="tasks")
            if known.task_type in self._functions:
                modules = " and ".join(sorted({self._functions[known.task_type].__module__, known.__module__}))
                raise InvalidArgumentError(
                    f"two functions are registered for {known.task_type!r}",
                    field="tasks",
                    next_step=f'they are in {modules}; give one another type with @app.task("NAME")',
                )
            self._functions[known.task_type] = known

    if not TYPE_CHECKING:  # A type checker would accept every attribute.

        def __getattr__(self, name: str) -> Any:
            missing = f"{type(self).__name__!r} object has no attribute {name!r}"
            raise AttributeError(removal_of(f"Worker.{name}") or missing, name=name, obj=self)

    def on_start(self, hook: Hook) -> Hook:
        """Decorator: call a function, plain or async, before the first task; in process mode, once in each child.
        If it raises, the worker does not start."""
        self._hooks.start.append(hook)
        return hook

    def on_stop(self, hook: Hook) -> Hook:
        """Decorator: call a function, plain or async, after the last task; in process mode, once in each child."""
        self._hooks.stop.append(hook)
        return hook

    def around_task(self, hook: AroundHook) -> AroundHook:
        """Decorator: run each task inside a generator that takes the :class:`Context` and yields once, or inside the
        context manager that a function returns. The task's exception is raised at the ``yield``. The task fails even
        if the hook does not raise it again.

        Either can be async, and then runs on the worker's event loop, also around a plain function."""
        if inspect.iscoroutinefunction(hook):
            raise InvalidArgumentError("must yield once", field="hook", next_step="the task runs at the yield")
        self._hooks.around.append(hook)
        return hook

    def on_failure(self, hook: FailureHook) -> FailureHook:
        """Decorator: call a function, plain or async, with the :class:`Context` and the exception when a task has
        failed for good. It is not called for a failure that is retried, or for a cancel.

        The hook runs in the worker's main process after the node has failed the task, so it cannot change the task.
        A failure without an exception, such as a timeout or a killed process, comes as a :class:`TaskError`. No hook
        runs if the node fails a task that no worker is running, for example at a total timeout during a backoff.

        The hook also gets a ``TaskError`` after a rejected result, or if the exception cannot be pickled. It cannot
        write to the task's log, because the task has ended, so ``ctx.log`` writes to stderr. In process mode, it cannot
        use what a start hook has set up in a child, and gets a pickled copy of the exception, with the traceback as
        text in ``__cause__``.

        A call of the hook is lost if its worker dies or stops first, or if too many calls are waiting. A worker that
        stops waits for its hooks until ``drain_timeout`` ends, but for at least 10 seconds.

        The worker logs a failure as an error as soon as it knows that no retry is left. A cancel at that moment, a lost
        worker or a kill for memory can still give the task another outcome.
        """
        self._hooks.failure.append(hook)
        return hook

    def run(self) -> None:
        """Works until SIGTERM or Ctrl-C, or :meth:`drain`: then takes nothing new, lets what runs end, and returns. A
        second signal cancels what runs. Raises what the nodes refuse the worker for.

        A worker that cannot get rid of its hung handlers drains, and exits the process with status 75. If one blocks
        the whole process, that is killed. On another thread than the main one, this method behaves like :meth:`start`
        and :meth:`wait` instead.

        Logs to stderr, unless the program has configured ``logging``."""
        with logging_to_stderr():
            self._run_in_process(self.wait)

    def _run_in_process(self, wait: Callable[[], object]) -> None:
        """Starts the worker as the owner of its process, and calls ``wait``."""
        engine, supervisor = self._prepare(), self._hive_supervisor
        owns_process = threading.current_thread() is threading.main_thread()

        def end_again() -> None:
            self.stop() if supervisor is None or supervisor.is_hurried() else self.drain()

        try:
            with ending_by_signals(as_signal_handler(self.drain), as_signal_handler(end_again)):
                engine.start(supervisor, owns_process=owns_process)
                wait()
        except HiveError:
            if not (owns_process and engine.has_given_up):
                raise
        finally:
            if owns_process and engine.leaves_handlers:
                limit_exit(HUNG_STATUS if engine.has_given_up else int(engine.failure is not None))
        if engine.has_given_up:
            raise SystemExit(HUNG_STATUS)

    def start(self) -> None:
        """Runs the start hooks, then begins to connect and to work; does not wait. A worker that has ended can start
        again.

        Such a worker never ends its process. It drains if it cannot get rid of its hung handlers, and :meth:`wait` then
        raises FailedPreconditionError."""
        self._prepare().start()

    def rehearse(
        self,
        version: Optional[str] = None,
        *,
        with_hooks: bool = False,
        timeout: Duration = 120.0,
        progress: Optional[Callable[[int, int], object]] = None,
    ) -> Rehearsal:
        """Replays every unfinished journal of this worker's task types against its functions, and returns the runs that
        would warn, meet a bug, or could not be replayed. Blocks, runs no step, and needs only the role ``reader``.

        ``version``: only the runs that are pinned to it; "" for those without a pin. ``with_hooks``: run the start and
        stop hooks around it. ``timeout``: seconds that the replay of one run may take. ``progress`` gets the number of
        runs that are done, and the total. Raises HiveError if the node cannot be read."""
        from .rehearsal import Rehearser, started  # it imports all that durable functions need

        self._check_functions()
        check_version(version or "")
        if milliseconds(timeout, "timeout") <= 0:
            raise InvalidArgumentError(f"must be more than 0, got {timeout!r}", field="timeout")
        with started(self._hooks if with_hooks else Hooks()):
            rehearser = Rehearser(self._functions, self._options.settings(), seconds_of(timeout))
            return rehearser.run(version, progress)

    def _check_functions(self) -> None:
        if not self._functions:
            raise InvalidArgumentError(
                "the worker has no task functions", field="tasks", next_step="declare one with @app.task"
            )

    def _prepare(self) -> Engine:
        check_not_importing()
        if self._engine is not None and not self._engine.done.is_set():
            raise InvalidArgumentError("is already running", field="worker", next_step="call stop() and wait() first")
        self._check_functions()
        self.name = self.name or os.environ.pop("HIVE_WORKER_NAME", "")  # its child processes must not reuse the name
        if self.name in ("", self._generated_name):  # at each start: a forked process starts another worker
            self.name = self._generated_name = f"{own_name()}-{secrets.token_hex(4)}"
        pools, gpus = self._options.detect()
        options = dataclasses.replace(self._settled_options(), resources=pools)
        spec: Dict[str, Any] = {
            **spec_of_functions(self._functions),
            **options.spec(),
            "resources": pools,
            "name": self.name,
            "incarnation": secrets.randbits(62),  # tells a worker that comes back from one that was started anew
        }
        spec["features"] += [*gpus.features, "declared_workflows", "strict_calls"]
        check_queues(options.queues)
        recipe = None
        if options.processes and options.start_method == "spawn":
            recipe = Recipe(self, self._functions, self._hooks, options, self._imports)
        relays = self._new_relays()
        self._engine = Engine(spec, self._functions, self._hooks, options, recipe, gpus=gpus, relays=relays)
        return self._engine

    def _settled_options(self) -> WorkerOptions:
        """The options with the name of the functions' app, and with the lifetime that earlier processes have left."""
        options = self._options
        apps = {one._app.name for one in self._functions.values() if one._app is not None}
        app = options.app or (apps.pop() if len(apps) == 1 else "")
        age = self._hive_supervisor.age if self._hive_supervisor else 0.0
        left = max(options.lifetime - age, 0.001)
        return dataclasses.replace(options, app=app, lifetime=left if options.lifetime else 0.0)

    def _new_relays(self) -> tuple[Relay, ...]:
        if self._outbox is None:
            return ()
        from ..outbox import Relay  # most workers do not need it

        databases = self._outbox if isinstance(self._outbox, list) else [self._outbox]
        return tuple(Relay(database, client=self._options.submitter()) for database in databases)

    def _override(self, **options: Any) -> None:
        """Replace options with those of the command line."""
        self.name = options.pop("name", self.name)
        self._outbox = options.pop("outbox", self._outbox)
        self._options = dataclasses.replace(self._options, **options)

    def _import_in_children(self, modules: Iterable[str]) -> None:
        """Names the modules in which a spawned child finds the worker."""
        self._imports = list(modules)

    def _before_import(self, hook: Callable[[], Any]) -> None:
        """Has a spawned child call ``hook`` before it imports those modules."""
        self._hooks.before_import.append(hook)

    def _on_failure_first(self, hook: Callable[[Context, Any], Any]) -> None:
        """As :meth:`on_failure`, but before the hooks that are there."""
        self._hooks.failure.insert(0, hook)

    def wait(self, timeout: Optional[Duration] = None) -> bool:
        """Blocks until the worker has ended; False if it has not after ``timeout`` seconds. Raises as :meth:`run`."""
        engine = self._started()
        is_done = wait_handling_signals(engine.done, seconds_of(timeout))
        if engine.failure is not None:
            raise engine.failure
        return is_done

    def wait_active(self, timeout: Duration) -> bool:
        """Whether the worker is registered, within ``timeout`` seconds."""
        engine = self._started()
        deadline = time.monotonic() + seconds_of(timeout)
        while not engine.done.is_set() and deadline - time.monotonic() > _POLL_SECONDS:
            if engine.active.wait(_POLL_SECONDS):
                break
        return engine.active.wait(0 if engine.done.is_set() else min(deadline - time.monotonic(), _POLL_SECONDS))

    def drain(self) -> None:
        """Takes nothing new, lets what runs end, then deregisters. Returns at once."""
        self._started().end_on_request(self._options.drain_timeout)

    def stop(self) -> None:
        """Cancels what runs and deregisters; what has not ended 5 s later is queued again. Returns at once."""
        self._started().end_on_request(0.0)

    def __enter__(self) -> Worker:
        self.start()
        return self

    def __exit__(
        self, kind: Optional[Type[BaseException]], failure: Optional[BaseException], where: Optional[TracebackType]
    ) -> None:
        if kind is None:
            self.drain()
        else:
            self.stop()
        self.wait()

    def _started(self) -> Engine:
        if self._engine is None:
            raise InvalidArgumentError("has not been started", field="worker", next_step="call start() or run()")
        return self._engine
