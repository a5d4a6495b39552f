"""The members of :class:`Context` that keep a journal."""

from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager
from datetime import datetime
from typing import Any, NoReturn

from ..errors import FailedPreconditionError
from ..messages.durations import Duration
from .interfaces import ContextCalls, UndoBlock

NO_DEFAULT: Any = object()


def emit_outside_step() -> FailedPreconditionError:
    return FailedPreconditionError(
        "ctx.emit was called outside a step, where each replay would repeat it",
        next_step="call it in a step's function; a thread of that step needs contextvars.copy_context().run",
    )


class _StepKey:
    """Not a property, so that a subclass can still have an attribute of this name."""

    def __get__(self, context: DurableCalls | None, owner: object = None) -> str:
        return "" if context is None else context._hive_step_key()


class _ShouldRestart:
    """Not a property, for the same reason."""

    def __get__(self, context: DurableCalls | None, owner: object = None) -> bool:
        return context is not None and context._durable is not None and context._durable.should_restart()


class DurableCalls:
    """When a workflow runs again, each of these calls returns what it returned before. They block in a plain function,
    and are awaited in ``async def``. Names have 1 to 128 bytes and no ``#``, and may repeat.

    A task has only ``step_key`` and :meth:`publish`, and fails at any other call."""

    __slots__ = ()
    _durable: ContextCalls | None

    step_key = _StepKey()
    """Inside a step: an idempotency key that is the same for all its tries. Elsewhere, a workflow raises
    FailedPreconditionError. A task gets one key for all its attempts.

    The key consists of the run, the step's name and its count, and differs between clusters. An undo step has a key
    of its own. A rerun, another round of a plan's repeated step, and a child that a retry creates again get new
    keys."""

    should_restart = _ShouldRestart()
    """True once the function has received 1,000 results or 8 MiB of them, so that :meth:`restart` would make its
    replays cheaper. A replay sees it change at the same place."""

    def _hive_calls(self) -> ContextCalls:
        raise NotImplementedError

    def _hive_step_key(self) -> str:
        return self._hive_calls().step_key()

    def step(self, name: str, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
        """Calls ``function`` unless its result is recorded, and returns the result. That is durable before the next
        step or a client's change begins. With ``max_attempts=1``, it is durable on return.

        The result travels as JSON, and is rebuilt by the function's return annotation or by ``result_type=``. An
        exception is retried by the task's policy, or by ``max_attempts``, ``backoff``, ``backoff_multiplier``,
        ``backoff_max`` and ``backoff_jitter``. After the last try this raises :class:`StepFailed`.

        ``step_timeout`` limits each try to so many seconds. The body is interrupted like a canceled task, and the try
        fails with the type ``StepTimeout``.

        ``raises`` lists exception classes. If the last try raises one of them or a subclass, this raises that class
        instead of StepFailed, with the arguments and JSON fields that it had, up to 16 KiB. To control the retries,
        ``raise TaskError(...) from`` such an exception.

        A function that declares ``step_timeout`` or ``raises`` gets that keyword instead. All other keywords go to the
        function.

        A step has 10 tries by default, and gets copies of plain lists and dicts. With ``max_attempts=1`` it runs at
        most once: if its worker is lost, this raises StepFailed with the ``error_type`` ``OutcomeUnknown``. A step that
        has used up the default tries parks the run and keeps trying, unless ``raises`` lists its error. A try can then
        also succeed up to a minute after its timeout.

        **Arguments in a replay.** A replay compares JSON values, dates and times, enums, decimals, UUIDs, ranges and
        bytes by value, and ignores the order of dicts and sets. A list or tuple counts by its length and its last
        100 items. A dataclass, or a library's model or struct with declared fields, counts by the fields that differ
        from their defaults, so you can add a field with a default. A ``default_factory`` is such a default only if
        it is a built-in type, such as ``list``.

        Other objects are not compared, such as clients, iterators, paths and files. Neither are default parameters,
        options and captured variables, so a closure can hide a token that is rotated. An argument may move between
        position and keyword, unless a decorator hides the parameters. Passing a value that you had left to its
        default is a change.

        Objects other than plain lists and dicts are shared with the step. The worker warns if the step modifies one.

        **Arguments in the journal.** The journal stores only a digest of the arguments, and never their values.

        **Exceptions in raises.** The worker rebuilds a listed exception without calling its constructor. Reading a
        field that was not JSON raises AttributeError. Tuples become lists, and the keys of dicts become strings. A
        class that cannot work like that, such as a validation library's error that is written in native code,
        arrives as StepFailed. Catch it inside the step, and raise a class of your own. A subclass of a listed class
        keeps its own class only if the worker has imported it.

        **Steps that hang.** From 5 seconds after a timeout, the worker adds a slot for the waiting workflow, so that
        other tasks can run. It adds at most as many as its limit of hung handlers, and none in process mode. An
        attempt that outlasts its minute counts toward that limit, and so does one that blocks the event loop or the
        process 5 seconds after its timeout. The workflow goes on without it, which uses up no retry. If it blocks
        its process, or the workflow still waits for it when the worker ends, that costs the step or the workflow an
        attempt.

        The minute after a timeout also covers the thread jobs of an async step, so the next attempt waits for them.
        If a hung attempt occupies the thread of a plain workflow, the worker replays the workflow to let it go on.

        In an undo block, no undo starts until the hung attempt ends or a later one completes, and the workflow keeps
        its slot. After a cancel, the whole step waits for it. A worker that ends gives the run back only once the
        step can no longer run. That needs the worker's monitor process; without one, the undo can begin elsewhere
        while the worker exits."""
        return self._hive_calls().step(name, function, args, kwargs, waits=True)

    def undo(self, name: str, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> UndoBlock:
        """Runs ``function`` as a :meth:`step` if the block ends by an expected failure or a cancel::

            async with ctx.undo("refund", refund_if_charged, order_id):  # in a plain function: with
                await ctx.step("charge", charge, order_id)
                await ctx.call(ship, order_id)

        **It also runs if the effect never happened,** so it must check, by an id that both steps get. Expected
        failures are TaskError, ``no_retry_on``, and the errors of journal calls. A bug undoes nothing. The block's end
        waits for the steps and children that it has started and not awaited.

        It first stops and awaits the block's work. No cancel interrupts it, and it retries until it succeeds,
        unless it has ``max_attempts``. The exception then goes on, and the run is not retried automatically. Nested
        blocks undo in reverse order; in a loop, enter them with an ``ExitStack`` or ``AsyncExitStack``.

        ``function`` can also be ``ctx.send``, ``ctx.ask`` or ``ctx.call``, followed by its arguments.

        The undo's result is dropped. It reads a list or dict among its arguments only when it runs, and warns if the
        block has changed it.

        The journal records the open blocks. New code that lacks such a block, ends it earlier or enters it with other
        arguments parks the run, so restore the block or guard the change. A block that has ended may change freely. A
        function that has made calls from several threads is not checked, and neither is a run in which a retry has
        repeated an undo that other work had followed.

        A bug during the cleanup parks the run. A bug that hive detects, such as changed code, runs no cleanup steps."""
        return self._hive_calls().undo(name, function, args, kwargs)

    def now(self, name: str = "now") -> Any:
        """The node's time as a ``datetime`` in UTC. A replay gets the same time. In ``async def``, await it.

        Only calls from different threads need different names."""
        return self._hive_calls().now(name)

    def uuid(self, name: str = "uuid") -> Any:
        """A random UUID as a string. A replay gets the same one. In ``async def``, await it.

        Only calls from different threads need different names."""
        return self._hive_calls().uuid(name)

    def send(self, target: Any, name: str, value: Any = None, *, delay: Duration | None = None) -> Any:
        """Sends a signal to a run or an entity, exactly once. ``target`` is a task's id, its handle, or
        ``function.keyed(key)``, which starts a run if none holds the key.

        Waits while the target is full, is stopping, or needs an operator. Raises StepFailed if it can never take the
        signal. With a ``delay`` this returns at once, and the node delivers the signal later, even if this run has
        ended."""
        return self._hive_calls().send(target, name, value, delay=delay, waits=True)

    def ask(
        self, target: Any, name: str, value: Any = None, *, timeout: Duration | None = None, result_type: Any = None
    ) -> Any:
        """Sends a request as :meth:`send` does, and returns the reply as ``result_type``. It holds no slot meanwhile.

        Raises RequestRejectedError if the target rejects it, RequestUnansweredError if the target ends without a reply,
        and RequestTimeoutError after ``timeout``. Neither a timeout nor a cancel takes the request back.

        Waiting for a target that is full, is stopping, or needs an operator counts toward ``timeout``, and the error
        says whether the request was delivered. A run cannot ask itself, or a run that needs a concurrency limit that
        the asker keeps."""
        return self._hive_calls().ask(target, name, value, timeout=timeout, result_type=result_type, waits=True)

    def sleep(self, name: str, duration: Duration | datetime) -> Any:
        """Waits for seconds, for a duration such as ``"30d"``, or until a time, without holding a slot.

        A negative duration is due at once, as in every other wait."""
        return self._hive_calls().sleep(name, duration, waits=True)

    def signal(
        self, name: str, *, timeout: Duration | None = None, default: Any = NO_DEFAULT, result_type: Any = None
    ) -> Any:
        """Takes the next signal of this name and returns its value, or ``default`` after ``timeout``.

        Without a ``default``, it then raises SignalTimeoutError.

        A signal without a value gives None. With ``default=False`` and no ``result_type``, that would read like the
        timeout, so it parks the run. Catch SignalTimeoutError instead.

        If the value does not fit ``result_type``, this raises. Unless you catch that error, the journal shows the
        signal as rejected, and the run continues without it. The run is parked instead if an earlier replay had
        accepted the signal. An integer that is too long for Python to read never fits, and the entry's
        ``unreadable`` says so."""
        return self._hive_calls().signal(name, timeout=timeout, default=default, result_type=result_type, waits=True)

    def request(self, name: str, *, timeout: Duration | None = None, result_type: Any = None) -> Any:
        """Takes the next request or signal of this name. Returns a :class:`Request`, or None after ``timeout``
        seconds."""
        return self._hive_calls().request(name, timeout=timeout, result_type=result_type, waits=True)

    def publish(self, name: str, value: Any) -> None:
        """Shows clients a copy of ``value``, from when the function next waits, starts work or ends. None removes the
        name. A task has at most 32 names, with 1 MiB in all. It is not awaited, and raises inside a step. The name
        ``"state"`` is reserved for :meth:`serve`."""
        self._hive_calls().publish(name, value)

    def emit(self, value: Any) -> None:
        """Inside a step: appends a value of at most 64 KiB to the task's stream. If the try ends without a result,
        readers are told to discard its values. It is not awaited, but blocks while 4 MiB wait to be sent.

        Raises TaskStoppedError once the try has timed out, and FailedPreconditionError beyond 64 MiB since the last
        restart. It also raises that after ``current_context()`` in an asyncio task that the step does not await,
        and in a forked process.

        A step may use ``current_context().emit`` in the asyncio tasks that it awaits directly, or through
        ``gather``, ``wait_for`` or a task group. The same holds for a task that only this step watches through
        ``asyncio.wait`` or ``shield``, and for the tools of hive's agent integrations. In another task, such as one
        in ``as_completed``, use the workflow's ``ctx``. A reader that several runs share escapes this check if it
        calls back in a thread, is in a task group that the first step has left open, or is watched only by that
        step.

        Failed attempts count toward the 64 MiB. :attr:`should_restart` does not count emitted values, so a loop that
        emits much must restart by its own count."""
        if self._durable is None:  # so no step has begun, as in every task
            raise emit_outside_step()
        self._durable.emit(value)

    def batch(
        self,
        name: str,
        *,
        max_wait: Duration,
        quiet: Duration | None = None,
        max_size: int = 1000,
        timeout: Duration | None = None,
        result_type: Any = None,
    ) -> Any:
        """Waits for a signal, and collects more until there are ``max_size``, none has come for ``quiet`` seconds, or
        ``max_wait`` seconds have passed since the first. Returns their values: none if no first one has come within
        ``timeout`` seconds.

        A value that does not fit ``result_type`` is skipped and logged. A batch that is canceled, or loses
        :meth:`first`, takes no signal."""
        return self._hive_calls().batch(
            name, max_wait=max_wait, quiet=quiet, max_size=max_size, timeout=timeout, result_type=result_type
        )

    def serve(
        self,
        state: Any,
        handlers: Mapping[str, Callable[..., Any]],
        *,
        idle: Duration | None = None,
        restart_every: int | None = None,
    ) -> Any:
        """Runs an entity: calls ``handlers[name](ctx, state, value)`` for one request or signal at a time, in order of
        arrival. A handler changes ``state`` in place, and returns the reply. The state is published as ``"state"``.

        A TaskError, an error in ``no_retry_on``, a failed step or child, or a value or new state that does not fit its
        annotation rejects that message and restores the state. Objects inside the state are rebuilt from JSON after
        each message, so keep no references to them. A rejection does not take back the handler's steps and messages;
        use :meth:`undo` for those. Only a TaskError or an error in ``no_retry_on`` rejects a signal. In the
        other cases, the entity keeps the signal, and its run fails or is parked.

        The function needs a parameter ``state``, with which this restarts it: when :attr:`should_restart` is true, and
        sooner if that saves replays or the stream has 16 MiB. For handlers that are slow to replay, ``restart_every``
        also restarts it after so many messages, once it has handled those that were waiting when it woke.

        Returns the state after ``idle`` seconds without a message, and otherwise never. The next message then starts a
        new run with the initial state, so save the returned one.

        A change to the state that JSON would lose parks the run, such as an attribute that is no field of the
        dataclass. So does not passing the whole argument ``state``, and a handler that has captured a part of the
        state which has changed since. If that part is meant as a constant, pass a copy. If the parameter's default
        is a dict, this copies it, and fills in the keys that the state lacks. The other arguments count toward the
        state's limit of 1 MiB.

        A rejection cancels the handler's unfinished branches, steps and children, unless they are shielded or
        detached. If a signal's handler has started other work after a step's failure, a retry cannot repeat that
        step, so the run is parked until the handler catches the error. A ``ContextVar`` that a handler sets does not
        reach later messages.

        Do not change the state inside a step. That change is recorded with the state, but in a replay the rest of the
        handler runs without it, and may make other calls than before.

        A step, child or asyncio task that outlasts its handler puts off a restart or a return, and its failure is
        only logged. At 10,000 journal entries or 32 MiB, new messages wait until it has ended. So use a detached
        child for long work."""
        return self._hive_calls().serve(state, handlers, idle=idle, restart_every=restart_every)

    def approval(self, name: str, *, prompt: str = "", by: Iterable[str] = (), timeout: Duration | None = None) -> Any:
        """Waits for a person's answer, and returns an :class:`Approval`. The answer holds only for this ``prompt``.

        ``by`` lists who may answer, such as ``"token release"`` for the API token of that name, or
        ``"claim company:groups=finance"`` for a group. By default, anyone who may change the task can answer."""
        return self._hive_calls().approval(name, prompt=prompt, by=by, timeout=timeout, waits=True)

    def call(self, child: Any = None, /, *args: Any, **kwargs: Any) -> Any:
        """Runs a child and returns its result. Raises TaskFailedError or TaskCanceledError.

        ``child`` is a task function with its arguments, a type with a payload and the options of ``create_task``, or
        a :class:`PlanBuilder`. Without it, ``definition="NAME"`` or ``"NAME@VERSION"`` runs a stored definition with
        ``params``. An array returns its counts and ``task_id``. With ``detach=True``, the child goes on when this task
        ends; a function that has a parameter of that name gets the keyword instead.

        An array or a plan without a result needs ``result=False``, which says that none is expected.

        The journal entry is named after the child's type. To choose another name, pass
        ``child.with_options(name="tax")``, because a keyword ``name`` goes to the child. A replay compares the
        arguments as for a :meth:`step`. An array's items, a plan's payloads and a definition's ``params`` count as
        arguments. A workflow can await only its own children."""
        return self._hive_calls().call(child, args, kwargs, waits=True)

    def start(self, child: Any = None, /, *args: Any, **kwargs: Any) -> Any:
        """Like :meth:`call`, but returns a handle at once, also in a plain function. ``child`` can also be
        ``ctx.step``, ``ctx.sleep``, ``ctx.signal``, ``ctx.request``, ``ctx.approval``, ``ctx.send`` or ``ctx.ask``,
        followed by its arguments.

        Wait with ``handle.result()``, or in ``async def`` with ``await handle``. A handle has ``cancel()``, and a
        child's also has ``id()`` and ``signal(name, value)``.

        ``id()`` and ``signal()`` are recorded as steps, so await them in ``async def``. A handle's ``done()``
        becomes true once the function has received a later result, and so at the same point in every replay.

        A cancel by asyncio, as in a ``TaskGroup``, acts like ``cancel()`` on the call that the branch awaits, or on
        all members of its :meth:`all` or :meth:`first`.

        If a branch that nobody awaits raises an error other than a programming mistake, the worker logs it when the
        run suspends. You can still await the branch and handle the error. Otherwise it becomes the run's error at the
        end, unless the function has raised its own. The same holds if a branch's cleanup fails at the end."""
        calls = self._hive_calls()
        if getattr(child, "__self__", None) is not self:
            return calls.call(child, args, kwargs, waits=False)
        return calls.start(child.__name__, args, kwargs)

    def all(self, handles: Iterable[Any], /, *, return_exceptions: bool = False) -> Any:
        """Waits until all have ended, and returns their results in order. Raises the earliest failure, unless
        ``return_exceptions`` puts failures among the results.

        A member that has failed for good ends the parked work of the others, also in nested groups. A signal or an ask
        that raises at its timeout counts as such a member. A parked step, send or undelivered ask then raises
        StepFailed, and a parked child is canceled and raises TaskFailedError. Work keeps trying in a shield or an undo,
        and with ``return_exceptions``. A child workflow stays parked too."""
        return self._hive_calls().all(list(handles), return_exceptions=return_exceptions)

    def first(self, *handles: Any) -> Any:
        """Waits for the first of several handles, or of one list, and returns that handle; call its ``result()``. The
        others go on, and a signal that loses is not taken. In ``async def``, tasks and coroutines are handles too.

        If you need the result of a task that has lost, await it or race it again before the next wait for its
        signal. If it has ended, call its ``result()``, because hive cannot see an ``await`` of a finished task."""
        is_list = len(handles) == 1 and isinstance(handles[0], Iterable) and not hasattr(handles[0], "wait")
        return self._hive_calls().first(list(handles[0] if is_list else handles))

    def shield(self) -> AbstractContextManager[None]:
        """``with ctx.shield():`` protects the calls in the block, with their retries and children, from the task's
        cancel and total timeout, and from any ``cancel()`` outside the block. The task's end waits for them. A cancel
        that arrives meanwhile reaches the next call after the block.

        The shield covers the asyncio tasks that are created inside it. ``asyncio.shield`` protects no journal call.
        A cancel also reaches :meth:`changed`, so put the guard of a shielded step inside the shield.

        After a cancel, each call outside a shield is refused, and the run ends after 1,000 of them. If such a call
        is in ``except`` or ``finally``, ``hivectl task failures`` lists the run. Add a shield, and a retry makes the
        call.

        A cancel that reaches only an unawaited step runs no ``except`` block, so await the step inside its block.
        Children that had not started never start, at any depth, unless they are detached or shielded. A canceled run
        can end before a child from :meth:`start` has finished its own cleanup."""
        return self._hive_calls().shield()

    def changed(self, name: str) -> Any:
        """False in runs that had passed this point before the call was added. True in all others.

        Later calls with this name give the same answer until the run restarts. An entity's handlers get a new answer
        for each message.

        If you delete the call at which a run is waiting, later guards can stay false for that run."""
        return self._hive_calls().changed(name)

    def restart(self, payload: Any = None, /, **arguments: Any) -> NoReturn:
        """Begins again under the same id, with an empty journal and this payload or these arguments. Signals that were
        not taken move over. The cleanup around this call runs first, as for a ``return``.

        Pass every argument that this run was given. A restart inside :meth:`undo` is a bug.

        From this call on, only shielded waits take signals. A cancel that the function has not met yet reaches the
        first unshielded call after the restart, so put that call inside the undo block. If the function has made
        only shielded calls since it last began, that cancel ends the run here, without cleanup."""
        self._hive_calls().restart(payload, arguments)
