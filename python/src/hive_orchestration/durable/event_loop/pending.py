"""The futures that journal calls give to async functions. Awaiting one watches its call in the machine."""

import asyncio
import contextvars
import itertools
from collections.abc import Callable, Iterable
from typing import Any

from ...base.awaiters import is_awaited
from ...base.interpreter import callbacks_of, calling_module, waiter_of
from ...messages.entries import SIGNAL
from ..api.handles import Handle, Member, Read
from ..drivers.places import in_scope, in_step
from ..drivers.replayer import Replayer
from ..drivers.restarts import NEEDS_SHIELD
from ..drivers.shields import Shield, shield_here
from ..machine.calls import Call, CancelReached, Group, Wait
from ..machine.findings import CONDITION, LOST_SIGNAL, USAGE, described
from ..machine.protocol import Phase
from ..machine.waits import Agenda
from ..outcomes import Suspended
from ..results.values import is_withdrawal
from .branches import Branches
from .tasks import Branch

_COMPARED_MAX = 100  # so that very many branches take linear time
_LOSER = (
    "a task that has lost a race {} the signal {!r}, which a new wait then misses; cancel that task after the race,"
    " read its result(), or pass the wait itself to ctx.first"
)
_is_done = asyncio.Future.done


class Listeners:
    """The futures that a function is awaiting on one event loop."""

    def __init__(self, replayer: Replayer, branches: Branches) -> None:
        self.replayer = replayer
        self.branches = branches
        self.agenda = Agenda(announces_cancel=True)
        self.awaited: dict[Wait, Pending] = {}
        self.is_spreading_cancel = False
        self._late: list[Pending] = []
        self._unread: dict[str, tuple[Branch, int]] = {}  # by name: a race's loser with a signal, and its read count
        self._ignoring: set[asyncio.Task[Any] | None] = set()  # those that have awaited no call since

    def add(self, pending: Pending) -> None:
        """Watches the call of ``pending`` in the machine, because the function has begun to await it."""
        if pending.watched in self.awaited:
            return
        replayer, machine = self.replayer, self.replayer.machine
        self.awaited[pending.watched] = pending
        pending.shield = shield_here(machine) if machine.shield_count else None
        pending.listener = self.branches.note_caller() or pending.listener
        if machine.phase >= Phase.CLOSING and pending.shield is None:
            self._late.append(pending)
        if self.branches.callers:
            self._ignoring.discard(pending.listener)
            self._check_losers(pending)
        with replayer.lock:
            if replayer.restart is not None:
                replayer.restart.note_caller()
                if machine.is_barred(pending.watched) and replayer.restart.is_cleanup_here(self.branches.main):
                    replayer.note(USAGE, NEEDS_SHIELD)
            machine.watch(pending.watched, self.agenda, is_background=pending.is_background)
        pending.wake()

    def remove(self, pending: Pending) -> bool:
        """Ends :meth:`add`. Returns whether the function was awaiting ``pending``."""
        if self.awaited.pop(pending.watched, None) is None:
            return False
        with self.replayer.lock:
            self.replayer.machine.unwatch(pending.watched, self.agenda)
        return True

    def restore(self, pending: Pending) -> None:
        """Undoes :meth:`remove`. Needs the replayer's lock."""
        self.awaited[pending.watched] = pending
        self.replayer.machine.watch(pending.watched, self.agenda)

    def deliver(self, waits: Iterable[Wait]) -> None:
        """Resolves the futures of these waits."""
        for wait in waits:
            if (pending := self.awaited.pop(wait, None)) is not None:
                if self.branches.has_lost_race(pending.listener):
                    self._note_loser(pending)
                pending.resolve()

    def _check_losers(self, new: Pending) -> None:
        """Reports a task that has lost a race, if it still waits for, or has taken, a signal that ``new`` awaits."""
        if not (names := _awaited_signals(new)):
            return
        for other in itertools.islice(reversed(self.awaited.values()), _COMPARED_MAX):
            if other.listener is not new.listener and self.branches.has_lost_race(other.listener):
                for name in names & _awaited_signals(other):
                    self.replayer.note(LOST_SIGNAL, _LOSER.format("still waits for", name))
        for name in names & self._unread.keys():
            task, read_count = self._unread.pop(name)
            if task.read_count != read_count:
                continue
            if task.done():
                self.replayer.note(LOST_SIGNAL, _LOSER.format("has taken", name))
            elif task is not new.listener and self.branches.has_lost_race(task):
                self.replayer.note_misreading(_LOSER.format("is acting on", name))

    def _note_loser(self, pending: Pending) -> None:
        """Remembers that a task which has lost a race has taken a signal, until the function reads its result or races
        it again. An ``await`` of an ended task cannot be seen."""
        task, entry = pending.listener, pending.wait.entry if isinstance(pending.wait, Call) else None
        if not isinstance(task, Branch) or entry is None or entry.key.kind != SIGNAL:
            return
        self._unread[entry.key.name] = task, task.read_count
        self._ignoring.add(task)

    def warn_of_unread(self) -> None:
        """Warns of the signals that a race's loser has taken to no visible use. Call when the function has returned."""
        for name, (task, read_count) in self._unread.items():
            if task in self._ignoring and task.read_count == read_count:
                problem = f"the signal {name} may be lost: a task that has lost a race has taken it"
                self.replayer.warn(f"{problem}; read its result(), or pass the wait itself to ctx.first")

    def is_only_wait(self) -> bool:
        """Whether the function awaits one journal call directly, and does nothing else."""
        return (
            len(self.awaited) == 1 and self.branches.is_alone() and isinstance(waiter_of(self.branches.main), Pending)
        )

    def unshielded(self) -> list[Pending]:
        """The futures that are awaited outside all shields."""
        return [pending for pending in self.awaited.values() if pending.shield is None]

    def has_twin(self, call: Call) -> bool:
        """Whether another task has lately begun to await a call with the same kind, name and arguments."""
        latest = itertools.islice(reversed(self.awaited.values()), _COMPARED_MAX)
        others = (pending.wait for pending in latest if pending.listener is not asyncio.current_task())
        calls = (one for one in others if isinstance(one, Call))
        return any(one.key[:2] == call.key[:2] and one.fingerprint == call.fingerprint for one in calls)

    def take_late(self) -> list[Pending]:
        """The unshielded futures that were first awaited after the function's end, and still are, each only once."""
        late, self._late = self._late, []
        return [pending for pending in late if pending.watched in self.awaited]

    def spread_cancel(self) -> None:
        """Cancels the function's own task. ``TaskGroup`` and ``gather`` would swallow a cancel that only their branches
        meet. Until :meth:`end_spreading`, journal calls keep waiting, so that children end before the cleanup."""
        if self.branches.main is not None:
            self.branches.note_cancel()
            self.is_spreading_cancel = True
            self.branches.cancel_main()

    def end_spreading(self) -> None:
        """Ends :meth:`spread_cancel`. Call when the code has come to rest."""
        self.is_spreading_cancel = False


def has_ended(future: asyncio.Future[Any]) -> bool:
    """Whether the future is done. Unlike a journal call's own ``done()``, this never delivers a result."""
    return asyncio.Future.done(future) if isinstance(future, Pending) else type(future).done(future)


class Pending(Handle, asyncio.Future[Any]):
    """The result of a journal call in an async function."""

    listener: asyncio.Task[Any] | None = None
    """The task that began to await it."""
    shield: Shield | None = None
    """The shield in which that task began to await it."""
    is_background = False
    """Whether only a task that nobody awaits is waiting for it."""
    is_observed = False
    """Whether that background task has a done callback."""
    is_withdrawn = False
    """Whether it has ended because the function canceled it."""
    _is_cut_short = False
    _awaiters = 0
    _name = _needs_await = ""

    def __init__(
        self, listeners: Listeners, wake: Callable[[], None], wait: Wait, read: Read, *, is_question: bool = False
    ) -> None:
        """``is_question``: it stands for an approval, a signal or a guard, whose answer the function may test."""
        super().__init__()
        self.replayer = listeners.replayer
        self.wake = wake
        """Wakes the driver, which therefore lives as long as any future that can still be awaited."""
        self.wait = wait
        self.read = read
        self.watched = wait
        """The wait that the machine watches. It differs from ``wait`` once the future only awaits canceled work."""
        self._listeners = listeners
        self._is_question = is_question
        self._scope = in_scope.get()

    def __bool__(self) -> bool:
        """True, as for any future. Reports a test of an approval, signal or guard that was never awaited, because
        ``if ctx.approval(...)`` would approve everything."""
        replayer, machine, call = self.replayer, self.replayer.machine, self.wait
        if self._is_question and isinstance(call, Call) and machine.phase <= Phase.CLOSING:
            self._is_question = False
            if not call.number and not machine.was_watched(call):
                what = f"ctx.changed({call.key.name!r})" if call.is_marker else described(call.key)
                message = f"{what} is used as a condition without await, so it is always true"
                replayer.note(CONDITION, f"{message}; await it, or compare the handle with None")
                replayer.raise_if_over()
        return super().__bool__()

    def __str__(self) -> str:
        if self._needs_await:
            self.replayer.note(USAGE, f"{self._needs_await} is used as text without await")
            self.replayer.raise_if_over()
        return repr(self)

    def refuse_as_text(self, call: str) -> None:
        """Makes ``str()`` of this future a bug that names ``call``. Without ``await``, an id that is built from it
        would be the same in all runs."""
        self._needs_await = call

    def get_name(self) -> str:
        """Like ``Task.get_name``, because ``create_task`` can return this future in place of a task."""
        return self._name

    def set_name(self, name: object) -> None:
        """See :meth:`get_name`."""
        self._name = str(name)

    def done(self) -> bool:
        """Whether the future has ended. A call that nobody awaits ends once the function has received a later result,
        so that a replay gives the same answer."""
        if _is_done(self) or in_step.get() is not None:
            return _is_done(self)
        # asyncio.wait asks too, and must not take a signal that has lost its race.
        if not calling_module().startswith("asyncio."):
            with self.replayer as machine:
                if machine.is_order_unknown and any(call.is_signal for call in self.watched.calls()):
                    self.replayer.await_answer(lambda: not machine.is_order_unknown)
                if machine.peek(self.watched):
                    self.resolve()
        return _is_done(self)

    def add_done_callback(self, callback: Callable[[Any], object], /, *, context: Any = None) -> None:
        """Adds the callback, and watches the call in the machine. Every way of awaiting a future comes here."""
        super().add_done_callback(callback, context=contextvars.copy_context() if context is None else context)
        if not _is_done(self):
            self._awaiters += 1
            self._listeners.add(self)

    def remove_done_callback(self, callback: Callable[[Any], object], /) -> int:
        removed = super().remove_done_callback(callback)
        self._awaiters -= removed
        if self._awaiters <= 0:
            self._listeners.remove(self)
        return removed

    def cancel(self, msg: Any = None) -> bool:
        """Cancels the step, wait or child. This returns False, because the future ends only when the work has: with its
        result if that came first, and otherwise as canceled."""
        if self._scope is not None:
            self._scope.note_cancel(self.wait.calls(), in_scope.get())
        if self._listeners.is_spreading_cancel:
            return False  # asyncio then cancels the waiting task when the entry has closed
        with self.replayer as machine:
            if machine.phase > Phase.CLOSING:
                self._listeners.remove(self)
                return super().cancel(msg)
            if self._is_cut_short:
                if shield_here(machine) is not None:  # only the cleanup can cancel what the end has spared
                    self.withdraw()
            elif not _is_done(self):
                self.withdraw()
                if self._is_open_race() and (calls := [call for call in self.wait.calls() if call.is_withdrawn]):
                    self._cancel_after(calls)
        return False

    def cut_short(self) -> None:
        """Cancels this future's calls, which a branch awaits at the function's end. See :meth:`Closing.cut_short`."""
        self._is_cut_short = True
        if self._scope is not None:
            self._scope.note_cancel(self.wait.calls(), None)
        with self.replayer as machine:
            ending = machine.cut_short(self.wait)
            if self._is_open_race() or (len(ending) < len(list(self.wait.calls())) and not self.watched.number):
                self._cancel_after(ending)

    def as_member(self) -> Member:
        return Member(self, self.watched, self.read if self.watched is self.wait else _raise_cancel)

    def resolve(self) -> None:
        self._listeners.remove(self)
        if _is_done(self):
            return
        try:
            self.set_result(self.read() if self.watched is self.wait else _raise_cancel())
        except CancelReached:
            self.reject(asyncio.CancelledError())
        except (Exception, Suspended) as failure:
            self.is_withdrawn = is_withdrawal(failure)
            if self.is_withdrawn:
                super().cancel(getattr(failure, "message", None))
            else:
                self.reject(failure)

    def reject(self, failure: BaseException) -> None:
        """Raises ``failure`` in whoever waits. The journal has it, so asyncio need not warn if nobody does."""
        self._listeners.remove(self)
        self.set_exception(failure)
        self.exception()

    def _is_open_race(self) -> bool:
        """Whether it is an undecided race. Once canceled, that must end when all its work has, and not with the first
        wait that closes."""
        return isinstance(self.watched, Group) and not self.watched.is_all and not self.watched.number

    def _cancel_after(self, calls: list[Call]) -> None:
        is_listening = self._listeners.remove(self)
        self.watched = Group(calls, is_all=True)
        if is_listening:
            self._listeners.add(self)


def _awaited_signals(pending: Pending) -> set[str]:
    return {call.key.name for call in pending.wait.calls() if call.is_signal and not (call.is_withdrawn or call.number)}


def _raise_cancel() -> Any:
    raise CancelReached


class PendingCall(Pending):
    """A future that is also a coroutine, so that ``create_task`` accepts it."""

    _has_task = False

    def send(self, _: None) -> Any:
        """Advances the coroutine for the task that wraps it. This keeps no generator, because several tasks can wrap
        one call."""
        if not _is_done(self):
            self._has_task = True
            task = self._listeners.branches.note_caller()
            self.is_background = not is_awaited(task)
            self.is_observed = self.is_background and bool(callbacks_of(task))
        return next(asyncio.Future.__await__(self))

    def throw(self, failure: Any, *_: Any) -> Any:
        if not self._has_task:  # its task was canceled before it began
            self.cancel()
        raise failure

    def close(self) -> None:
        """Part of the coroutine protocol."""

    def stands_for_task(self, name: str | None) -> bool:
        """Whether ``create_task`` is to return this future itself, because it waits for a signal. A real task would go
        on waiting after it has lost a race, and take the signal."""
        if self._has_task or not _awaited_signals(self):
            return False
        self.set_name(name or "")
        self.__class__ = Pending  # type: ignore[assignment]  # asyncio.wait refuses coroutines, even futures
        return True
