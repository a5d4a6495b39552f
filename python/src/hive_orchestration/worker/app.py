"""``Hive``: an application, with its functions, its client and its worker."""

from collections.abc import Callable, Coroutine, Iterable, Sequence
from typing import Any, Concatenate, Literal, ParamSpec, TypeVar, overload

from ..authoring.app_link import AppLink
from ..authoring.durable_options import DURABLE_OPTIONS, WORKFLOW_DEFAULTS
from ..authoring.plan_builder import PlanBuilder
from ..authoring.submission import SubmitHook, check_hook
from ..authoring.tasks import TaskFunction, TaskMaker
from ..client import Client
from ..context import Context
from ..errors import InvalidArgumentError
from ..messages.durations import Duration
from ..messages.removed import check_edition
from ..messages.specs import Limits
from . import Worker
from .options import check_app

P = ParamSpec("P")
Result = TypeVar("Result")
Hook = TypeVar("Hook", bound=SubmitHook)


class Hive(Worker):
    """An application: its tasks and workflows, the client that submits them, and the worker that runs them.

    ::

        app = Hive("shop")

        @app.task
        def ship(item: str) -> str: ...

        ship.submit("a book").result()  # in any process

    Creating an app starts nothing, so a web server can import it. Run its worker with
    ``python -m hive_orchestration worker MODULE``, with :meth:`run`, or in a test inside ``with app:``.
    """

    def __init__(
        self,
        name: str,
        *,
        edition: Literal[2028] = 2028,
        url: str | Sequence[str] | None = None,
        token: str | None = None,
        slots: int = 1,
        processes: int = 0,
        queues: Iterable[str] = (),
        worker_name: str = "",
        **options: Any,
    ) -> None:
        """``name`` begins the names of the app's task types and schedules, as in ``shop.ship``. It has 1 to 64 letters,
        digits, ``-`` and ``_``. ``edition`` has no effect; programs for release 1.4.0 pass it.

        ``url`` and ``token`` serve both the worker and :attr:`client`; default: ``HIVE_URL`` and ``HIVE_TOKEN``.
        ``worker_name`` is the ``name`` of a :class:`Worker`, which describes all other options."""
        check_edition(edition)
        if not name:
            raise InvalidArgumentError("must not be empty", field="name", next_step='name the app, as in "shop"')
        check_app(name, "name")
        of_subclass = set(vars(self))
        self._link = AppLink(name, worker=self)
        options.update(url=url, token=token, slots=slots, processes=processes, queues=queues)
        super().__init__(worker_name, **options)
        self._override(app=name)
        self._own_attributes = {"_own_attributes", *vars(self)} - of_subclass

    @property
    def client(self) -> Client:
        """The client through which the app's functions and plans are submitted. It is that of :func:`get_client`,
        unless the app has its own ``url``, ``token`` or ``submitter_token``."""
        return self._link.client()

    @overload
    def task(  # type: ignore
        self, function: Callable[Concatenate[Context, P], Coroutine[Any, Any, Result]], /
    ) -> TaskFunction[P, Coroutine[Any, Any, Result], Result]: ...
    @overload
    def task(self, function: Callable[Concatenate[Context, P], Result], /) -> TaskFunction[P, Result, Result]: ...
    @overload
    def task(  # type: ignore
        self, function: Callable[P, Coroutine[Any, Any, Result]], /
    ) -> TaskFunction[P, Coroutine[Any, Any, Result], Result]: ...
    @overload
    def task(self, function: Callable[P, Result], /) -> TaskFunction[P, Result, Result]: ...
    @overload
    def task(
        self,
        name: str = "",
        /,
        *,
        max_attempts: int = ...,
        backoff: Duration = ...,
        run_timeout: Duration = ...,
        total_timeout: Duration = ...,
        queue: str = ...,
        limits: Limits = ...,
        cron: str | Sequence[str] | None = ...,
        every: Duration | None = ...,
        prefix: bool = True,
        **options: Any,
    ) -> TaskMaker: ...
    def task(self, name: Any = "", /, **options: Any) -> Any:
        """Makes a function a task of this app: ``@app.task``, or ``@app.task("resize", run_timeout="5m")``.

        Its type is ``APP.NAME``, where the name is the function's unless given. Arguments and results must fit their
        annotations. A task can run more than once. It gets 10 attempts over about four minutes, unless it or its
        queue sets ``max_attempts``; ``TaskError(message, is_retryable=False)`` fails it at once. A ``unique`` key
        is sent as ``TYPE:KEY``. For ``ctx.step`` and other journal calls, use :meth:`workflow`.

        With ``prefix=False``, a function that moves into the app keeps its type, keys and schedule.

        The other options are the defaults of its tasks, as for ``create_task``: ``priority``, ``labels`` and so on.
        They apply to ``submit`` and plans, but not to ``create_task("name")``, which never sees the function. An
        unknown option raises here. A parameter annotated as :class:`Context`, or a first one named ``ctx``, gets the
        context.

        ``submit_timeout`` limits how long ``submit`` or ``map`` takes, with all uploads and retries. They then raise
        UnavailableError, and the task may have been created. ``retry_on``: only these exception types are retried.
        ``no_retry_on``: these are not.

        ``cron`` (with ``time_zone``) or ``every`` declares a schedule, which workers create or update when they start.
        ``schedule`` is a dict of its other settings; see docs/reference/options.md.

        A worker is refused if a live worker of the same queues has a function of the same type from another module. A
        worker also fails an attempt if the call names another module than that of its function.

        The worker cannot check a function in a script that runs as ``__main__``. Nor can it check tasks that carry no
        module: those created by type name, from a stored definition, or from the result of ``PlanBuilder.document()``.
        A call's module is not part of its payload, its idempotency check or its cache key, so moving a function changes
        none of them.
        """
        if given := options.keys() & DURABLE_OPTIONS:
            advice = "declare the function with @app.workflow"
            raise InvalidArgumentError("is not an option here", field=min(given), next_step=advice)
        return self._declare(name, options)

    @overload
    def workflow(  # type: ignore
        self, function: Callable[Concatenate[Context, P], Coroutine[Any, Any, Result]], /
    ) -> TaskFunction[P, Coroutine[Any, Any, Result], Result]: ...
    @overload
    def workflow(self, function: Callable[Concatenate[Context, P], Result], /) -> TaskFunction[P, Result, Result]: ...
    @overload
    def workflow(  # type: ignore
        self, function: Callable[P, Coroutine[Any, Any, Result]], /
    ) -> TaskFunction[P, Coroutine[Any, Any, Result], Result]: ...
    @overload
    def workflow(self, function: Callable[P, Result], /) -> TaskFunction[P, Result, Result]: ...
    @overload
    def workflow(
        self,
        name: str = "",
        /,
        *,
        max_attempts: int = ...,
        backoff: Duration = ...,
        run_timeout: Duration = ...,
        total_timeout: Duration = ...,
        queue: str = ...,
        limits: Limits = ...,
        cron: str | Sequence[str] | None = ...,
        every: Duration | None = ...,
        prefix: bool = True,
        **options: Any,
    ) -> TaskMaker: ...
    def workflow(self, name: Any = "", /, **options: Any) -> Any:
        """Makes a function a workflow of this app. It records its steps, and continues after a crash or a long wait.

        Put every effect into ``ctx.step``, and every compensation into ``ctx.undo``. The options are those of
        :meth:`task`. The retry options apply to each step, and a unique key gets no prefix.

        Any difference between the code and a run's journal parks the run. With ``on_change="fail"``, changed
        arguments are accepted. A run keeps its units of concurrency limits while it waits, unless it has
        ``keep_limits=False``.

        A workflow that calls ``ctx.serve`` is an entity; reach it with ``function.keyed(key)``. An existing entity that
        moves into the app needs ``prefix=False``, because its runs keep their type.

        **Defaults.** When a run receives its input, a signal or a result, it records the defaults that a
        ``default_factory``, a validator or ``__post_init__`` has generated. A replay therefore sees the same values,
        and a restart or a rerun from the beginning generates them again. The records are journal entries named
        ``ctx.seen:...``, so do not generate a secret as a default. A private, excluded or secret field is not
        recorded, and must get the same value each time. A default that a payload could not carry, such as a client, is
        not recorded either. Any other generated default is recorded as a whole.

        A parameter's default and a field's constant are code, so a new value reaches the open runs. That parks a run
        whose finished step got the old value as an argument, also inside an object that the workflow has built.

        **Threads.** The end of a plain ``def`` neither cancels nor awaits its threads, so join them. A thread that
        you start in a ``ctx.undo`` block must end inside it, and each thread must enter its own shield. If several
        threads make calls, the worker looks for skipped entries only when the function returns or restarts.

        **Creating tasks outside steps.** A submit, signal or request outside a step parks the run, unless it has its
        own idempotency key. That key must be the same in every replay, and protects only until its task is purged.
        The worker does not check hooks, raw HTTP requests, or threads that start without the function's context
        variables.

        **Limits and queues.** Lowering or deleting a limit never stops a run that has its units, but a hold on its
        key delays its next attempt. If you set a limit while a run waits without units, it takes them at its next
        attempt. A plan's step keeps its place in ``max_parallel`` along with its units, except between the rounds of
        a ``repeat``. A run keeps its age in the queue when it continues after a wait, unless it is an entity.

        While 10,000 deeper tasks are queued, a function that calls children waits before it starts or resumes, with
        the reason ``throttled``. Pausing a plan stops neither a run that has begun in it nor that run's children. To
        stop them too, cancel the plan or pause the queue.

        **The end of a run.** A run that keeps limits, or has a serial key, waits until the children that its end
        cancels have ended. A step in an asyncio task with a done callback is canceled 5 seconds after the end. A
        branch that catches ``BaseException`` in an endless loop keeps the run from ending. A completed run's message
        names the entries that were still open."""
        return self._declare(name, {**WORKFLOW_DEFAULTS, **options})

    def _declare(self, name: Any, options: dict[str, Any]) -> Any:
        """``name`` is the function itself if the decorator has no parentheses."""
        if not (callable(name) or isinstance(name, str)):
            raise InvalidArgumentError("must be a string", field="task_type", next_step='write @app.task("name")')
        maker = TaskMaker("" if callable(name) else name, {**options, "_app": self._link}, self.add)
        return maker(name) if callable(name) else maker

    def add(self, *functions: Callable[..., Any]) -> None:
        """Lets the app's worker run more functions. A plain function becomes a :meth:`task`. A task function, such as
        a library's, keeps its type and its defaults."""
        for function in functions:
            super().add(function if isinstance(function, TaskFunction) else TaskFunction(function, _app=self._link))

    def on_submit(self, hook: Hook) -> Hook:
        """Decorator: call a plain function with a :class:`Submission` before each call of the app's functions is sent.

        The hook runs in the code that submits, so it can copy a request's context into the task's labels. If it
        raises, the caller gets the exception and nothing is sent. It also runs for ``map``, the outbox, ``plan.call``,
        a workflow's children and each message through ``keyed``, but not for schedules or calls by type name.

        The hook runs for an array too, and at least once for a workflow's child, but not for a direct call. The task
        has no id yet, so link a record of your own to it by a label. A label of None is omitted.
        """
        check_hook(hook)
        self._link.submit_hooks.append(hook)
        return hook

    def plan(self, name: str = "", **options: Any) -> PlanBuilder:
        """A :class:`PlanBuilder` with these options, which submits through :attr:`client`."""
        return PlanBuilder(name, **options, _app=self._link)

    def __enter__(self) -> Hive:
        super().__enter__()
        return self

    def _override(self, **options: Any) -> None:
        super()._override(**options)
        self._point_link()

    def _state_for_cache(self) -> list[Any]:
        """What counts if a cached function names the app: its name, and what the program has stored on it."""
        return [self._link.name, {name: one for name, one in vars(self).items() if name not in self._own_attributes}]

    def _point_link(self) -> None:
        options = self._options
        self._link.point_to(options.url, options.submitter_token or options.token)
