"""``ctx.undo``: compensates for a block that an expected failure or a cancel has ended.

Entering a block records nothing. A replay meets the same results in the same order, and so decides the same.
"""

from __future__ import annotations

import asyncio
from typing import Any, Callable, NamedTuple

from ..base.interpreter import held_by
from ..base.running_loop import running_loop
from ..context import TaskStoppedError
from ..messages.entries import CANCELED
from .bugs import is_bug, text_of
from .extension import Runtime, Script, run_script
from .journal import Journal
from .machine.findings import USAGE
from .machine.protocol import Phase
from .outcomes import Suspended
from .places import Scope, branch_here, in_scope


class _Block(NamedTuple):
    name: str
    after_number: int
    """The last result before it."""
    closure: Any
    """The undo's function, if it has no arguments or defaults to tell it from others of the same code."""
    held: list[Any]
    """The values of that function's variables when the block was entered."""

    def has_become(self, later: _Block) -> bool:
        """Whether a loop has rebound the closure's variables, so that it would repeat the later undo."""
        if self.closure is None or later.closure is None or self.closure.__code__ is not later.closure.__code__:
            return False
        return list(map(id, self.held)) != list(map(id, held_by(self.closure))) == list(map(id, later.held))


class Undos:
    """The undo blocks of one attempt."""

    def __init__(self, journal: Journal, runtime: Runtime) -> None:
        self.journal = journal
        self.has_begun = False
        """An undo has begun, so a retry would build on effects that are gone."""
        self._runtime = runtime
        self._open: dict[Scope, _Block] = {}

    def refuse_restart(self) -> None:
        """Ends the attempt if any branch is inside a block."""
        for name, *_ in list(self._open.values()):
            problem = f"ctx.restart was called inside ctx.undo({name!r}), which could then never run"
            self.journal.note(USAGE, f"{problem}; restart after the block")

    def enter(self, name: str, closure: Any) -> Scope:
        """The calling code enters a block."""
        if not self.journal.policy.owns_work and self._runtime.main_task not in (None, branch_here()):
            self.journal.note(
                USAGE, f"ctx.undo({name!r}) in a branch needs a workflow, whose end waits for its branches"
            )
        self.journal.check_call(f"undo {name!r}")
        scope = Scope(self.journal.context, is_undoable=True)
        with self.journal as machine:
            block = _Block(name, machine.progress.seen_number, closure, list(held_by(closure)))
            if closure is not None and any(earlier.has_become(block) for earlier in list(self._open.values())):
                problem = (
                    f"the functions of ctx.undo({name!r}) share a loop's variable, so all would undo its last value"
                )
                machine.note(USAGE, f"{problem}; pass it as an argument, as in ctx.undo(name, function, item)")
            self._open[scope] = block
        in_scope.set(scope)
        return scope

    def leave(self, scope: Scope, failure: BaseException | None, compensate: Callable[[], Any]) -> Script:
        """The calling code leaves a block, by ``failure`` if there is one."""
        journal, runtime = self.journal, self._runtime
        name, after_number, *_ = self._open[scope]
        in_scope.set(scope.outer)
        cancel = self._swallowed_cancel(scope) if failure is None else None
        failure = failure if cancel is None else cancel
        try:
            if failure is None or not self._is_due(name, scope, failure):
                return
            self.has_begun = True
            with journal.context._front().shield():
                yield from runtime.stop(scope)
                if unfinished := [call for call in scope.calls if call.is_own_work and not call.number]:
                    yield runtime.all(unfinished)
                in_scope.set(Scope(journal.context, persists=journal.policy.undo_persists, undo_after=after_number))
                try:
                    call = compensate()
                finally:
                    in_scope.set(scope.outer)
                yield call
            if cancel is not None:
                raise cancel
        finally:
            del self._open[scope]

    def _swallowed_cancel(self, scope: Scope) -> BaseException | None:
        """The run ends as canceled even if the block has caught that, so the block must not count as done."""
        is_canceled = self.journal.policy.cancel_is_final and self.journal.machine.progress.has_met_cancel
        if not (is_canceled and any(call.entry and call.entry.outcome == CANCELED for call in scope.calls)):
            return None
        return TaskStoppedError() if running_loop() is None else asyncio.CancelledError()

    def _is_due(self, name: str, scope: Scope, failure: BaseException) -> bool:
        journal = self.journal
        if journal.machine.phase > Phase.CLOSING or isinstance(failure, Suspended):
            return False
        if not is_bug(failure, journal.foreseen) or any(one.expects(failure) for one in scope.outwards()):
            return True
        journal.warn_once(
            f"the undo {name!r} does not run, even after a cancel, because {text_of(failure)!r:.200} counts as a bug;"
            " fix the code, or raise TaskError for an expected failure"
        )
        return False


class Undo:
    """One ``with ctx.undo(...):`` or ``async with ctx.undo(...):`` block."""

    _scope: Scope | None = None

    def __init__(self, undos: Undos, name: str, compensate: Callable[[], Any], closure: Any = None) -> None:
        self._closure = closure
        self._undos = undos
        self._name = name
        self._compensate = compensate

    def __enter__(self) -> None:
        if running_loop() is not None:
            self._refuse("needs async with in an async function")
        self._enter()

    async def __aenter__(self) -> None:
        self._enter()

    def __exit__(self, _kind: object, failure: BaseException | None, _traceback: object) -> None:
        if self._needs_leaving():
            run_script(self._leave(failure))

    async def __aexit__(self, _kind: object, failure: BaseException | None, _traceback: object) -> None:
        if self._needs_leaving():
            await run_script(self._leave(failure))

    def __del__(self) -> None:
        if self._scope is None and self._undos.journal.machine.phase is Phase.RUNNING:
            self._refuse("has no block; write it as a with or async with statement around the steps to undo")

    def _enter(self) -> None:
        if self._scope is not None:
            self._refuse("is entered twice; call it once for each block")
        self._scope = self._undos.enter(self._name, self._closure)

    def _needs_leaving(self) -> bool:
        """After the attempt, the garbage collector may close the function in any thread and context."""
        return not self._undos.journal.is_stopped

    def _leave(self, failure: BaseException | None) -> Script:
        assert self._scope is not None
        return self._undos.leave(self._scope, failure, self._compensate)

    def _refuse(self, problem: str) -> None:
        self._undos.journal.note(USAGE, f"ctx.undo({self._name!r}) {problem}")
