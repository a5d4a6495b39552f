"""Workers: processes that execute tasks."""

from __future__ import annotations

import secrets
from types import TracebackType
from typing import Any, Callable, Dict, Iterable, Mapping, Optional, Sequence, Type, Union

from .errors import InvalidArgumentError
from .exchange import encode
from .settings import read_settings
from .tasks import TaskFunction, TaskMaker
from .worker_calls import own_name
from .worker_engine import Engine
from .worker_signals import ending_by_signals


class Worker:
    """Executes tasks: registers, takes what the node hands it within its slots, calls the functions, reports.

    ::

        worker = Worker(capabilities=["python"], slots=8)

        @worker.task("analysis")
        def analyse(ctx: Context, script: str) -> int: ...

        worker.run()  # until SIGTERM or Ctrl-C

    Plain functions run on threads, ``async def`` on an event loop of the worker. Tasks outlive a lost connection and
    the death of a node: functions run on, and what they report is told to the next node. The same task may run again
    elsewhere if this process is silent for the node's grace (2 s by default), so functions should stand being
    repeated.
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
        drain_timeout: float = 30.0,
        prefetch_max: int = 1000,
    ) -> None:
        """``name``: the same name is the same worker; default: one of its own, which it gets at the start. ``slots``:
        tasks at a time, 1 to 4,096. ``queues``: it takes tasks of these alone; none: of all. ``tasks``: functions made
        with :func:`hive_orchestration.task`. ``url``, ``token``:
        as for a client. ``drain_timeout``: seconds that running tasks get to end when the worker is to stop.
        ``prefetch_max``: tasks of a few milliseconds that it may hold beyond its slots, 0 to 1,000."""
        if not 1 <= slots <= 4096:
            raise InvalidArgumentError("must be 1 to 4096", field="slots")
        if not 0 <= prefetch_max <= 1000:
            raise InvalidArgumentError("must be 0 to 1000", field="prefetch_max")
        self.name = name
        self._spec: Dict[str, Any] = {
            "role": role,
            "capabilities": list(capabilities),
            "labels": dict(labels or {}),
            "slots": slots,
            "queues": list(queues),
        }
        self._settings = read_settings(url, token)
        self._functions: Dict[str, TaskFunction[Any, Any, Any]] = {}
        self._drain_timeout = drain_timeout
        self._prefetch_max = prefetch_max
        self._engine: Optional[Engine] = None
        self.add(*tasks)

    def add(self, *functions: Callable[..., Any]) -> None:
        """Takes on task functions, before the start. A plain function is the type of its name."""
        for function in functions:
            known = function if isinstance(function, TaskFunction) else TaskFunction(function)
            if known.task_type in self._functions:
                raise InvalidArgumentError(f"two functions are registered for {known.task_type!r}", field="tasks")
            self._functions[known.task_type] = known

    def task(self, task_type: str = "", /, **options: Any) -> TaskMaker:
        """Makes a function a task function of this worker: ``@worker.task("resize")``. ``options``: as for
        :func:`hive_orchestration.task`."""
        if not isinstance(task_type, str):
            raise InvalidArgumentError("must be a string", field="task_type", next_step="write @worker.task()")
        return TaskMaker(task_type, options, self.add)

    def run(self) -> None:
        """Works until SIGTERM or Ctrl-C, or :meth:`drain`: then takes nothing new, lets what runs end, and returns. A
        second signal cancels what runs. Raises what the nodes refuse the worker for."""
        self.start()
        with ending_by_signals(self.drain, self.stop):
            self.wait()

    def start(self) -> None:
        """Begins to connect and to work; does not wait."""
        if self._engine is not None:
            raise InvalidArgumentError("has already been started", field="worker", next_step="create a new Worker")
        if not self._functions:
            raise InvalidArgumentError(
                "the worker has no task functions", field="tasks", next_step="decorate one with @worker.task(...)"
            )
        self.name = (
            self.name or f"{own_name()}-{secrets.token_hex(4)}"
        )  # not before: a forked process starts another one
        spec = {
            **self._spec,
            "name": self.name,
            "task_types": list(self._functions),
            "incarnation": secrets.randbits(62),  # tells a worker that comes back from one that was started anew
        }
        self._engine = Engine(self._settings, encode(spec), self._functions, self._spec["slots"], self._prefetch_max)
        self._engine.start()

    def wait(self, timeout: Optional[float] = None) -> bool:
        """Blocks until the worker has ended; False if it has not after ``timeout`` seconds. Raises as :meth:`run`."""
        engine = self._started()
        is_done = engine.done.wait(timeout)
        if engine.failure is not None:
            raise engine.failure
        return is_done

    def wait_active(self, timeout: float) -> bool:
        """Whether the worker is registered, within ``timeout`` seconds."""
        return self._started().active.wait(timeout)

    def drain(self) -> None:
        """Takes nothing new, lets what runs end, then deregisters. Returns at once."""
        self._started().end_within(self._drain_timeout)

    def stop(self) -> None:
        """Cancels what runs and deregisters; what has not ended 5 s later is queued again. Returns at once."""
        self._started().end_within(0.0)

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
