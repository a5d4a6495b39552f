"""``ctx.undo``: compensates for a block that an expected failure or a cancel has ended.

A replay meets the same results in the same order, and so decides the same. The record of a block serves only to find
changed code.
"""

import asyncio
import itertools
from collections.abc import Callable, Mapping, Sequence
from types import FunctionType
from typing import Any

from ...base.interpreter import held_by
from ...base.running_loop import running_loop
from ...context import TaskStoppedError
from ...messages.entries import CANCELED, WITHDRAWN
from ..checks.bugs import is_bug, text_of
from ..digests import digest, fingerprint
from ..drivers.places import Scope, in_scope
from ..drivers.replayer import Replayer
from ..extension import Runtime, Script, run_script
from ..machine.findings import MUTATED, USAGE
from ..machine.protocol import Phase
from ..machine.undo_blocks import Block
from ..outcomes import Suspended
from .caller import Caller, spellings_of

_COMPARED_MAX = 20  # so that entering a block takes constant time


class Compensation:
    """The arguments of one ``ctx.undo``, and the journal call that they stand for."""

    def __init__(
        self,
        name: str,
        function: Callable[..., Any],
        args: Sequence[Any],
        kwargs: Mapping[str, Any],
        call: Callable[[], Any],
    ) -> None:
        self.name = name
        self.call = call
        self._function = function
        self._arguments = args, kwargs
        self._fingerprint = fingerprint(args, kwargs)
        self._first_parts = self._parts()

    def identify(self, replayer: Replayer) -> Block:
        """What the journal records of the block. Its arguments count alike by position and by keyword."""
        function, (args, kwargs) = self._function, self._arguments
        spelling = next(spellings_of(replayer, function, args, kwargs), None) if kwargs else None
        return Block.of(self.name, digest(spelling or replayer.fingerprint(args, kwargs), 0))

    def has_other_arguments(self) -> bool:
        """Whether the block has modified the undo's arguments."""
        return fingerprint(*self._arguments) != self._fingerprint

    def has_become(self, later: Compensation) -> bool:
        """Whether a loop has rebound the variables of this undo's function, so that it would only repeat ``later``."""
        return list(map(id, self._first_parts)) != list(map(id, self._parts())) == list(map(id, later._first_parts))

    def _parts(self) -> list[Any]:
        function, (args, kwargs) = self._function, self._arguments
        if not isinstance(function, FunctionType) or not function.__closure__:
            return []
        defaults = *(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()
        return [function.__code__, *held_by(function), *defaults, *args, *kwargs.values()]


class Undos:
    """The undo blocks of one attempt."""

    def __init__(self, caller: Caller, runtime: Runtime) -> None:
        self.replayer = caller.replayer
        self.has_begun = False
        """Whether an undo has begun. A retry would then build on effects that are gone."""
        self._runtime = runtime
        self._caller = caller
        self._open: dict[Scope, tuple[Compensation, int]] = {}  # with the last result before the block
        self._recorded: dict[Scope, Block] = {}

    def refuse_restart(self) -> None:
        """Ends the attempt as a bug if any branch is inside an undo block, whose undo a restart would lose."""
        for undo, _ in list(self._open.values()):
            problem = f"ctx.restart was called inside ctx.undo({undo.name!r}), which could then never run"
            self.replayer.note(USAGE, f"{problem}; restart after the block")

    def refuse_serving(self) -> None:
        """Ends the attempt as a bug if ``ctx.serve`` is called inside an undo block."""
        here = in_scope.get()
        for scope in here.outwards() if here is not None else ():
            if block := self._open.get(scope):
                problem = f"ctx.serve is inside ctx.undo({block[0].name!r}), which cannot outlast the entity's restarts"
                self._runtime.expect_requests()
                self.replayer.note(USAGE, f"{problem}; end the block before ctx.serve, or move it into a handler")

    def enter(self, undo: Compensation) -> Scope:
        """Opens a block around the calling code, and returns its scope."""
        name = undo.name
        self.replayer.check_call(f"undo {name!r}")
        scope = Scope(self.replayer.context, is_undoable=True)
        policy = self.replayer.policy
        block = undo.identify(self.replayer) if policy.has_digests else None
        with self.replayer as machine:
            latest = itertools.islice(reversed(self._open.values()), _COMPARED_MAX)
            if any(earlier.has_become(undo) for earlier, _ in latest):
                problem = (
                    f"the functions of ctx.undo({name!r}) share a loop's variable, so all would undo its last value"
                )
                machine.note(USAGE, f"{problem}; pass it as an argument, as in ctx.undo(name, function, item)")
            self._open[scope] = undo, machine.seen_number
            if block is not None:
                self._recorded[scope] = block
                machine.enter_block(block)
        in_scope.set(scope)
        return scope

    def leave(self, scope: Scope, failure: BaseException | None) -> Script:
        """Closes a block, and runs its undo if that is due. ``failure``: the exception that has ended the block.
        Without one, it first awaits the block's unawaited calls, which can still fail it."""
        in_scope.set(scope.outer)
        try:
            if failure is not None:
                yield from self._undo_if_due(scope, failure)
                return
            try:
                self._raise_swallowed_cancel(scope)
                yield self._caller.join_unawaited(scope.calls)
            except (Exception, asyncio.CancelledError) as late:
                yield from self._undo_if_due(scope, late)
                raise
        finally:
            with self.replayer as machine:
                del self._open[scope]
                if block := self._recorded.pop(scope, None):
                    machine.leave_block(block)

    def _undo_if_due(self, scope: Scope, failure: BaseException) -> Script:
        replayer, runtime = self.replayer, self._runtime
        undo, after_number = self._open[scope]
        if not self._is_due(undo.name, scope, failure):
            return
        self.has_begun = True
        with replayer.context._hive_calls().shield():
            yield from runtime.stop(scope)
            if unfinished := [call for call in scope.calls if call.is_own_work and not call.number]:
                yield runtime.all(unfinished)
            if undo.has_other_arguments():
                problem = f"the block has changed the arguments of the undo {undo.name!r}, which gets their new values"
                replayer.note(MUTATED, f"{problem}; pass a copy, or enter one block for each item")
            in_scope.set(Scope(replayer.context, persists=True, undo_after=after_number))
            try:
                call = undo.call()
            finally:
                in_scope.set(scope.outer)
            yield call

    def _raise_swallowed_cancel(self, scope: Scope) -> None:
        """Raises a cancel from outside again if the block has caught it. The block was cut short, and is not done."""
        is_cut = any(call.entry and call.entry.outcome == WITHDRAWN for call in scope.canceled_from_outside)
        if self.replayer.machine.has_met_final_cancel:
            is_cut |= any(call.entry and call.entry.outcome == CANCELED for call in scope.calls)
        if is_cut:
            raise TaskStoppedError if running_loop() is None else asyncio.CancelledError

    def _is_due(self, name: str, scope: Scope, failure: BaseException) -> bool:
        replayer = self.replayer
        if replayer.machine.phase > Phase.CLOSING or isinstance(failure, Suspended):
            return False
        if not is_bug(failure, replayer.foreseen) or any(one.expects(failure) for one in scope.outwards()):
            return True
        replayer.warn_once(
            f"the undo {name!r} does not run, even after a cancel, because {text_of(failure)!r:.200} counts as a bug;"
            " fix the code, or raise TaskError for an expected failure"
        )
        return False


class Undo:
    """One ``with ctx.undo(...):`` or ``async with ctx.undo(...):`` block."""

    _scope: Scope | None = None

    def __init__(self, undos: Undos, compensation: Compensation) -> None:
        self._undos = undos
        self._compensation = compensation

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
        if self._scope is None and self._undos.replayer.machine.phase is Phase.RUNNING:
            self._refuse("has no block; write it as a with or async with statement around the steps to undo")

    def _enter(self) -> None:
        if self._scope is not None:
            self._refuse("is entered twice; call it once for each block")
        self._scope = self._undos.enter(self._compensation)

    def _needs_leaving(self) -> bool:
        """Whether to close the block. Not once the attempt is stopped, because the garbage collector may then close the
        function in any thread and context."""
        return not self._undos.replayer.is_stopped

    def _leave(self, failure: BaseException | None) -> Script:
        assert self._scope is not None
        return self._undos.leave(self._scope, failure)

    def _refuse(self, problem: str) -> None:
        self._undos.replayer.note(USAGE, f"ctx.undo({self._compensation.name!r}) {problem}")
